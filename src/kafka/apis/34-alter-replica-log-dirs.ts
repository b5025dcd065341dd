// Says in which folder replicas are to lie. A node has one, so nothing ever moves.
//
// kafka-reassign-partitions asks this for its own rollback file, which names each replica's folder.

import { theCluster } from "../../authorize.ts";
import { errorCodes } from "../errors.ts";
import { api } from "../api.ts";
import { array, int16, int32, list, string } from "../../schema/field.ts";

export const alterReplicaLogDirs = api({
  key: 34,
  name: "AlterReplicaLogDirs",
  versions: [1, 2],
  flexible: 2,
  since: 4,
  request: {
    dirs: array({ path: string(), topics: array({ name: string(), partitions: list(int32()) }) }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    results: array({
      topicName: string(),
      partitions: array({ partitionIndex: int32(), errorCode: int16() }),
    }),
  },
  handle: async ({ dirs }, { services, ...call }) => {
    const isAllowed = call.may("alter", theCluster);
    const errorOf = (path: string, topic: string, partition: number): number => {
      if (!isAllowed) return errorCodes.clusterAuthorizationFailed;
      if (path !== services.logDir) return errorCodes.logDirNotFound;
      // Also of a replica that is yet to come: it can go nowhere else.
      const count = services.broker.topics.named(topic)?.partitions ?? 0;
      return partition >= 0 && partition < count ? 0 : errorCodes.unknownTopicOrPartition;
    };
    const results = await call.budget.each(dirs, ({ path, topics }) =>
      call.budget.each(topics, async ({ name, partitions }) => ({
        topicName: name,
        partitions: await call.budget.map(partitions, (partitionIndex) => ({
          partitionIndex,
          errorCode: errorOf(path, name, partitionIndex),
        })),
      })),
    );
    return { results: results.flat() };
  },
});
