// What lies in the node's data folder, partition by partition. User interfaces show a cluster without this as offline.

import { theCluster } from "../../authorize.ts";
import { errorCodes } from "../errors.ts";
import type { Services } from "../services.ts";
import { api } from "../api.ts";
import { distinctPartitions, longList } from "../request-lists.ts";
import { array, bool, int16, int32, int64, list, string } from "../../schema/field.ts";

export const describeLogDirs = api({
  key: 35,
  name: "DescribeLogDirs",
  versions: [1, 5],
  flexible: 2,
  isSurvey: true,
  request: {
    topics: array({ topic: string(), partitions: list(int32(), longList) }, { nullable: 0 }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16({ from: 3 }),
    results: array({
      errorCode: int16(),
      logDir: string(),
      topics: array({
        name: string(),
        partitions: array({
          partitionIndex: int32(),
          partitionSize: int64(),
          offsetLag: int64(),
          isFutureKey: bool(),
        }),
      }),
      totalBytes: int64({ from: 4, default: -1 }),
      usableBytes: int64({ from: 4, default: -1 }),
      isCordoned: bool({ from: 5, default: false }),
    }),
  },
  handle: async ({ topics }, { services, ...call }) => {
    if (!call.may("describe", theCluster))
      return { errorCode: errorCodes.clusterAuthorizationFailed, results: [] };
    const asked =
      topics === null
        ? services.broker.topics.names().map((topic) => ({ topic, partitions: null }))
        : await distinctPartitions(topics, "partitions", call.budget);
    const told = await call.budget.each(asked, (one: Asked) => sizesOf(one, services));
    const shown = told.filter(({ partitions }) => partitions.length > 0);
    return { errorCode: 0, results: [{ errorCode: 0, logDir: services.logDir, topics: shown }] };
  },
});

interface Asked {
  readonly topic: string;
  /** null: all. */
  readonly partitions: readonly number[] | null;
}

async function sizesOf({ topic, partitions }: Asked, { broker, addresses }: Services) {
  const wanted = partitions && new Set(partitions);
  // A gateway stands for all nodes.
  const found = addresses.isGateway
    ? await broker.topics.describePartitions(topic)
    : broker.topics.sizesHere(topic);
  const here = "ok" in found ? [] : found.filter(isTold);
  return {
    name: topic,
    partitions: here
      .filter(({ partition }) => wanted?.has(partition) ?? true)
      .map(({ partition, bytes }) => ({
        partitionIndex: partition,
        partitionSize: bytes,
        offsetLag: 0,
        isFutureKey: false,
      })),
  };
}

/** A size that no leader has told is 0, which would read as empty. */
const isTold = (one: { readonly bytes: number; readonly inSyncReplicas?: readonly number[] }) =>
  one.inSyncReplicas?.length !== 0;
