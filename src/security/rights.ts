// What the rows of a token leave of its principal's rights.

import type { Action, Resource, Right } from "../authorize.ts";

/** Whether a row covers the action on the whole resource. A row with a key never does. */
export function covers(rights: readonly Right[], action: Action, resource: Resource): boolean {
  if (resource.type !== "topic") return false;
  const { name } = resource;
  return rights.some(
    (right) =>
      right.do === action &&
      (right.key ?? right.keyPrefix) === undefined &&
      (right.topicPrefix === undefined ? right.topic === name : name.startsWith(right.topicPrefix)),
  );
}
