// What a caller may do with a resource, as the APIs that describe one tell it (KIP-430).

import type { Action, Resource } from "../authorize.ts";
import type { Call } from "./api.ts";
import { operationNumber } from "./acl-bindings.ts";

/** The resources that have each operation. */
const operations: readonly (readonly [Action, readonly Resource["type"][]])[] = [
  ["read", ["topic", "group"]],
  ["write", ["topic"]],
  ["create", ["topic", "cluster"]],
  ["delete", ["topic", "group"]],
  ["alter", ["topic", "cluster"]],
  ["describe", ["topic", "group", "cluster"]],
  ["cluster_action", ["cluster"]],
  ["describe_configs", ["topic", "group", "cluster"]],
  ["alter_configs", ["topic", "group", "cluster"]],
  ["idempotent_write", ["cluster"]],
];

/** A bit for each operation that the caller may do; none for who may not describe the resource. */
export function authorizedOperations(resource: Resource, call: Call): number {
  if (!call.allows("describe", resource)) return 0;
  return operations
    .filter(([action, types]) => types.includes(resource.type) && call.allows(action, resource))
    .reduce((bits, [action]) => bits | (1 << operationNumber(action)), 0);
}
