// The `may` rows of a token: what they leave of its principal's rights.
//
//   {"do": "read", "topic": "orders", "key": "c-1042"}      {"do": "write", "topicPrefix": "carts."}
//
// Promise: names are compared as they are, there is no wildcard; a row with a key covers only a question that is asked
// `byKey`, and implies nothing. No row names the cluster, so no token can make a key or an ACL that outlives it.

import type { Action, Resource, ResourceType, Right } from "../authorize.ts";
import { impliedBy } from "./acl-matcher.ts";

const rowsMax = 32;
const tokenActions: readonly string[] = [
  "read",
  "write",
  "create",
  "delete",
  "alter",
  "describe",
  "describe_configs",
  "alter_configs",
];

/** The fields that name a resource: exactly, and by prefix. */
const resourceFields: Partial<Record<Resource["type"], readonly [keyof Right, keyof Right]>> = {
  topic: ["topic", "topicPrefix"],
  group: ["group", "groupPrefix"],
  transactional_id: ["transactionalId", "transactionalIdPrefix"],
};
const nameFields: readonly string[] = Object.values(resourceFields).flat();
const keyFields = ["key", "keyPrefix"];

export function covers(rights: readonly Right[], action: Action, resource: Resource): boolean {
  return rights.some((right) => rowCovers(right, action, resource));
}

/** Whether they cover the action on some whole resource of the type. */
export function coversAny(rights: readonly Right[], action: Action, type: ResourceType): boolean {
  return rights.some((right) =>
    resourceFields[type]?.some((field) =>
      rowCovers(right, action, { type, name: right[field] ?? "" }),
    ),
  );
}

/** The rows by which records of the topic may be read or written. */
export function rowsFor(rights: readonly Right[], action: Action, topic: string): readonly Right[] {
  const resource = { type: "topic", name: topic, byKey: true } as const;
  return rights.filter((right) => rowCovers(right, action, resource));
}

/** What the rows let read of the topics that begin with the prefix, and nothing else. */
export function readsBelow(rights: readonly Right[], prefix: string): readonly Right[] {
  return rights.flatMap((right) => {
    const { topic, topicPrefix } = right;
    if (right.do !== "read") return [];
    if ((topicPrefix ?? topic)?.startsWith(prefix)) return [right];
    const isWider = topicPrefix !== undefined && prefix.startsWith(topicPrefix);
    return isWider ? [{ ...right, topicPrefix: prefix }] : [];
  });
}

export const hasKey = ({ key, keyPrefix }: Right): boolean => (key ?? keyPrefix) !== undefined;

function rowCovers(right: Right, action: Action, resource: Resource): boolean {
  const fields = resourceFields[resource.type];
  if (fields === undefined || !("name" in resource)) return false;
  const prefix = right[fields[1]];
  if (prefix === undefined ? right[fields[0]] !== resource.name : !resource.name.startsWith(prefix))
    return false;
  if (hasKey(right)) return right.do === action && resource.byKey === true;
  return right.do === action || impliedBy[action]?.includes(right.do) === true;
}

/** Why a claim is no list of rights, for a person; null: it is one. */
export function rightsFault(may: unknown): string | null {
  if (!Array.isArray(may) || may.length === 0 || may.length > rowsMax)
    return `may must be a list of 1 to ${rowsMax} rights`;
  for (const [i, row] of may.entries()) {
    const fault = rowFault(Object(row) as Record<string, unknown>);
    if (fault !== null) return `may[${i}]: ${fault}`;
  }
  return null;
}

function rowFault(row: Readonly<Record<string, unknown>>): string | null {
  for (const [name, value] of Object.entries(row)) {
    if (!["do", ...nameFields, ...keyFields].includes(name))
      return `the field ${JSON.stringify(name.slice(0, 40))} is unknown`;
    // In UTF-8 all lone surrogates are the same bytes: two customers would share a key.
    if (typeof value !== "string" || value === "" || !value.isWellFormed())
      return `${name} must be a well-formed text, not empty`;
  }
  const action = String(row["do"]);
  if (!tokenActions.includes(action)) return `do must be one of ${tokenActions.join(", ")}`;
  const [names, keys] = [nameFields, keyFields].map((all) => all.filter((name) => name in row));
  if (names.length !== 1) return `exactly one of ${nameFields.join(", ")} is wanted`;
  if (keys.length > 1) return "only one of key and keyPrefix is wanted";
  const isOfRecords = names[0].startsWith("topic") && (action === "read" || action === "write");
  return keys.length === 0 || isOfRecords ? null : `${keys[0]} goes with read or write on topics`;
}
