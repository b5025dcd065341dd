// Partitions whose replicas are on their way to other nodes.

import { theCluster } from "../../authorize.ts";
import { within } from "../../world.ts";
import { errorCodes } from "../errors.ts";
import { api } from "../api.ts";
import { distinctPartitions } from "../request-lists.ts";
import { array, int16, int32, list, string } from "../../schema/field.ts";

/** Then it is answered from what this node has: kafka-topics --describe asks this, and is needed most without a controller. */
const catchUpMsMax = 2_000;

export const listPartitionReassignments = api({
  key: 46,
  name: "ListPartitionReassignments",
  versions: [0, 0],
  flexible: 0,
  isSurvey: true,
  request: {
    timeoutMs: int32({ default: 60000 }),
    topics: array(
      { name: string(), partitionIndexes: list(int32()) },
      { nullable: 0, default: null },
    ),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    topics: array({
      name: string(),
      partitions: array({
        partitionIndex: int32(),
        replicas: list(int32()),
        addingReplicas: list(int32()),
        removingReplicas: list(int32()),
      }),
    }),
  },
  handle: async ({ topics: asked }, { services, ...call }) => {
    if (!call.may("describe", theCluster))
      return { errorCode: errorCodes.clusterAuthorizationFailed, topics: [] };
    // Clients of a gateway see one node, from which nothing can move.
    if (services.addresses.isGateway) return { errorCode: 0, topics: [] };
    // A move that this node has not heard of would read as one that has ended.
    await within(services.world, catchUpMsMax, services.broker.cluster.catchUp());
    const moves = await services.broker.cluster.reassignments();
    const named = new Map<string, Set<number>>();
    await call.budget.map(
      await distinctPartitions(asked ?? [], "partitionIndexes", call.budget),
      (one) => named.set(one.name, new Set(one.partitionIndexes)),
    );
    const wanted = moves.filter(
      ({ topic, partition }) => asked === null || named.get(topic)?.has(partition) === true,
    );
    const topics = Array.from(
      Map.groupBy(wanted, ({ topic }) => topic),
      ([name, own]) => ({
        name,
        partitions: own.map(({ partition: partitionIndex, wanted: nodes, adding, removing }) => ({
          partitionIndex,
          replicas: [...nodes, ...removing],
          addingReplicas: adding,
          removingReplicas: removing,
        })),
      }),
    );
    return { errorCode: 0, topics };
  },
});
