// Topics with their partitions, page by page.

import { describeTopic, visibleTopics } from "../topic-metadata.ts";
import { api } from "../api.ts";
import { errorCodes } from "../errors.ts";
import { distinct } from "../request-lists.ts";
import { stepsPerCall } from "../budget.ts";
import {
  array,
  bool,
  int16,
  int32,
  list,
  string,
  struct,
  uuid,
  noUuid,
} from "../../schema/field.ts";

const place = { topicName: string(), partitionIndex: int32() };
const cursorField = struct(place, { nullable: 0, default: null });

export const describeTopicPartitions = api({
  key: 75,
  name: "DescribeTopicPartitions",
  versions: [0, 0],
  flexible: 0,
  request: {
    topics: array({ name: string() }),
    responsePartitionLimit: int32({ default: 2000 }),
    cursor: cursorField,
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    topics: array({
      errorCode: int16(),
      name: string({ nullable: 0 }),
      topicId: uuid(),
      isInternal: bool({ default: false }),
      partitions: array({
        errorCode: int16(),
        partitionIndex: int32(),
        leaderId: int32(),
        leaderEpoch: int32({ default: -1 }),
        replicaNodes: list(int32()),
        isrNodes: list(int32()),
        eligibleLeaderReplicas: list(int32(), { nullable: 0, default: null }),
        lastKnownElr: list(int32(), { nullable: 0, default: null }),
        offlineReplicas: list(int32()),
      }),
      topicAuthorizedOperations: int32({ default: -2147483648 }),
    }),
    nextCursor: cursorField,
  },
  handle: async ({ topics, responsePartitionLimit, cursor }, call) => {
    if (cursor !== null && cursor.partitionIndex < 0) {
      // The answer has no error of its own.
      const refused = { errorCode: errorCodes.invalidRequest, topicId: noUuid, partitions: [] };
      return { topics: [{ ...refused, name: cursor.topicName }] };
    }
    const names =
      topics.length === 0
        ? await visibleTopics(call)
        : await call.budget.map(topics, ({ name }) => name);
    const sorted = (await distinct(names, String, call.budget)).toSorted();
    const from = cursor === null ? sorted : sorted.filter((name) => name >= cursor.topicName);
    const limit = Math.min(Math.max(responsePartitionLimit, 1), partitionsMax);
    const told = [];
    let left = limit;
    for (const name of from) {
      await call.budget.spend(stepsPerCall);
      const topic = await describeTopic(
        { name, topicId: noUuid },
        { mayCreate: () => false, tellsRights: true, call },
      );
      const first = cursor?.topicName === name ? cursor.partitionIndex : 0;
      // Java's client reads these two even where it could be told that there are none.
      const partitions = topic.partitions
        .slice(first, first + left)
        .map((partition) => ({ ...partition, eligibleLeaderReplicas: [], lastKnownElr: [] }));
      if (partitions.length < topic.partitions.length - first || left === 0) {
        if (partitions.length > 0) told.push({ ...topic, partitions });
        const nextCursor = { topicName: name, partitionIndex: first + partitions.length };
        return { topics: told, nextCursor };
      }
      told.push({ ...topic, partitions });
      left -= partitions.length;
    }
    return { topics: told };
  },
});

/** max.request.partition.size.limit of Kafka. */
const partitionsMax = 2_000;
