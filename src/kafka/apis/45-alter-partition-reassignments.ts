// Moves replicas to other nodes, or calls a move off.

import { theCluster } from "../../authorize.ts";
import { errorCodes, errorFields } from "../errors.ts";
import { api } from "../api.ts";
import { portions, shortList } from "../request-lists.ts";
import { stepsPerCall, stepsPerTurn } from "../budget.ts";
import type { ShownLeadership } from "../services.ts";
import { array, bool, int16, int32, list, string } from "../../schema/field.ts";

export const alterPartitionReassignments = api({
  key: 45,
  name: "AlterPartitionReassignments",
  versions: [0, 1],
  flexible: 0,
  mayUndo: "change",
  request: {
    timeoutMs: int32({ default: 60000 }),
    allowReplicationFactorChange: bool({ from: 1, default: true }),
    topics: array({
      name: string(),
      partitions: array({
        partitionIndex: int32(),
        replicas: list(int32(), { nullable: 0, default: null, ...shortList }),
      }),
    }),
  },
  response: {
    throttleTimeMs: int32({ default: 0 }),
    allowReplicationFactorChange: bool({ from: 1, default: true }),
    errorCode: int16(),
    errorMessage: string({ nullable: 0, default: null }),
    responses: array({
      name: string(),
      partitions: array({
        partitionIndex: int32(),
        errorCode: int16(),
        errorMessage: string({ nullable: 0, default: null }),
      }),
    }),
  },
  handle: async ({ topics, allowReplicationFactorChange }, { services, ...call }) => {
    const told = { allowReplicationFactorChange, responses: [] };
    if (!call.may("alter", theCluster))
      return { ...told, errorCode: errorCodes.clusterAuthorizationFailed };
    const before = new Map<string, readonly ShownLeadership[]>();
    const responses = [];
    for (const { name: topic, partitions } of topics) {
      const wanted = await call.budget.map(
        partitions,
        ({ partitionIndex: partition, replicas: nodes }) => ({ topic, partition, nodes }),
      );
      const known = before.get(topic) ?? services.realLeaders(topic);
      before.set(topic, known);
      const isResized = ({ partition, nodes }: (typeof wanted)[number]): boolean =>
        !allowReplicationFactorChange &&
        nodes !== null &&
        nodes.length !== (known[partition]?.replicas ?? nodes).length;
      const outcomes = [];
      for (const some of portions(wanted, stepsPerTurn / stepsPerCall)) {
        await call.budget.spend(some.length * stepsPerCall);
        const moved = await services.broker.cluster.reassign(some.filter((one) => !isResized(one)));
        let next = 0;
        for (const one of some)
          outcomes.push({
            partitionIndex: one.partition,
            ...(isResized(one) ? resized : errorFields(moved[next++])),
          });
      }
      responses.push({ name: topic, partitions: outcomes });
    }
    return { ...told, errorCode: 0, responses };
  },
});

const resized = {
  errorCode: errorCodes.invalidReplicationFactor,
  errorMessage: "The number of replicas would change, which was not asked for",
};
