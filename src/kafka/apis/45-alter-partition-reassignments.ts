// Moves replicas to other nodes, or calls a move off.

import { theCluster } from "../../authorize.ts";
import type { Refusal } from "../../errors.ts";
import { controllerErrorCode, errorCodes } from "../errors.ts";
import { api } from "../api.ts";
import { array, bool, int16, int32, list, string } from "../../schema/field.ts";

export const alterPartitionReassignments = api({
  key: 45,
  name: "AlterPartitionReassignments",
  versions: [0, 1],
  flexible: 0,
  request: {
    timeoutMs: int32({ default: 60000 }),
    allowReplicationFactorChange: bool({ from: 1, default: true }),
    topics: array({
      name: string(),
      partitions: array({
        partitionIndex: int32(),
        replicas: list(int32(), { nullable: 0, default: null }),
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
    const wanted = topics.flatMap(({ name: topic, partitions }) =>
      partitions.map(({ partitionIndex: partition, replicas: nodes }) => ({
        topic,
        partition,
        nodes,
      })),
    );
    const names = new Set(topics.map(({ name }) => name));
    const before = new Map(Array.from(names, (name) => [name, services.leaders(name)]));
    const isResized = ({ topic, partition, nodes }: (typeof wanted)[number]): boolean => {
      const known = before.get(topic)?.[partition]?.replicas.length ?? nodes?.length;
      return !allowReplicationFactorChange && nodes !== null && nodes.length !== known;
    };
    const moved = await services.broker.cluster.reassign(wanted.filter((one) => !isResized(one)));
    let next = 0;
    const outcomes = wanted.map((one) => (isResized(one) ? resized : toldOf(moved[next++])));
    let at = 0;
    const responses = topics.map(({ name, partitions }) => ({
      name,
      partitions: partitions.map(({ partitionIndex }) => ({ partitionIndex, ...outcomes[at++] })),
    }));
    return { ...told, errorCode: 0, responses };
  },
});

const resized = {
  errorCode: errorCodes.invalidReplicationFactor,
  errorMessage: "The number of replicas would change, which was not asked for",
};

function toldOf(moved: { readonly ok: true } | Refusal) {
  return moved.ok
    ? { errorCode: 0 }
    : { errorCode: controllerErrorCode(moved), errorMessage: moved.detail };
}
