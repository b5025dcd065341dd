// What a caller may do with a resource, as the APIs that describe one tell it (KIP-430).

import type { Action, Resource } from "../authorize.ts";
import type { Call } from "./api.ts";

/** Kafka's number of each operation, and the resources that have it. */
const operations: readonly (readonly [Action, number, readonly Resource["type"][]])[] = [
  ["read", 3, ["topic", "group"]],
  ["write", 4, ["topic"]],
  ["create", 5, ["topic", "cluster"]],
  ["delete", 6, ["topic", "group"]],
  ["alter", 7, ["topic", "cluster"]],
  ["describe", 8, ["topic", "group", "cluster"]],
  ["cluster_action", 9, ["cluster"]],
  ["describe_configs", 10, ["topic", "group", "cluster"]],
  ["alter_configs", 11, ["topic", "group", "cluster"]],
  ["idempotent_write", 12, ["cluster"]],
];

/** A bit for each operation that the caller may do. */
export function authorizedOperations(resource: Resource, call: Call): number {
  return operations
    .filter(([action, , types]) => types.includes(resource.type) && call.may(action, resource))
    .reduce((bits, [, operation]) => bits | (1 << operation), 0);
}
