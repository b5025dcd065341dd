// Moves replicas to other nodes, or calls a move off.

import { theCluster } from "../../authorize.ts";
import type { WantedReplicas } from "../../broker/reassignments.ts";
import { portions } from "../../portions.ts";
import { errorCodes, errorFields } from "../errors.ts";
import { api } from "../api.ts";
import { shortList } from "../request-lists.ts";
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
    // Old metadata would count other replicas, or none.
    const caughtUp = allowReplicationFactorChange ? null : await services.broker.cluster.catchUp();
    const behind = caughtUp?.ok === false ? errorFields(caughtUp) : null;
    const before = new Map<string, readonly ShownLeadership[]>();
    const isResized = ({ topic, partition, nodes }: WantedReplicas): boolean => {
      if (allowReplicationFactorChange || nodes === null) return false;
      const known = before.get(topic) ?? services.realLeaders(topic);
      before.set(topic, known);
      return nodes.length !== (known[partition]?.replicas ?? nodes).length;
    };
    const wanted = await call.budget.each(topics, async ({ name: topic, partitions }) =>
      call.budget.map(partitions, (one) => ({
        topic,
        partition: one.partitionIndex,
        nodes: one.replicas,
      })),
    );
    const outcomes = new Map<WantedReplicas, ReturnType<typeof errorFields>>();
    // Across topics: each portion may wait seconds for the controller or for a leader.
    for (const some of portions(
      behind === null ? wanted.flat() : [],
      stepsPerTurn / stepsPerCall,
    )) {
      await call.budget.spend(some.length * stepsPerCall);
      const fit = some.filter((one) => !isResized(one));
      const moved = await services.broker.cluster.reassign(fit);
      for (const [at, one] of fit.entries()) outcomes.set(one, errorFields(moved[at]));
    }
    const responses = await call.budget.each([...topics.keys()], async (at) => ({
      name: topics[at].name,
      partitions: await call.budget.map(wanted[at], (one) => ({
        partitionIndex: one.partition,
        ...(behind ?? outcomes.get(one) ?? resized),
      })),
    }));
    return { ...told, errorCode: 0, responses };
  },
});

const resized = {
  errorCode: errorCodes.invalidReplicationFactor,
  errorMessage: "The number of replicas would change, which was not asked for",
};
