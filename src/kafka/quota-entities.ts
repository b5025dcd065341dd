// Whose a quota is, as Kafka's protocol writes it.

import { refuse, type Refusal } from "../errors.ts";
import { array, string } from "../schema/field.ts";
import type { QuotaEntity } from "../security/quota-table.ts";
import { shortList } from "./request-lists.ts";

export const entityField = array(
  { entityType: string(), entityName: string({ nullable: 0 }) },
  shortList,
);

/** By Kafka's entity type. */
export const entityParts: ReadonlyMap<string, keyof QuotaEntity> = new Map([
  ["user", "user"],
  ["client-id", "clientId"],
]);

export function entityRows(entity: QuotaEntity) {
  return [...entityParts].flatMap(([entityType, part]) => {
    const entityName = entity[part];
    return entityName === undefined ? [] : [{ entityType, entityName }];
  });
}

/** null: each is known, and named once. */
export function refuseEntityTypes(
  rows: readonly { readonly entityType: string }[],
): Refusal | null {
  const known = new Set(rows.map(({ entityType }) => entityParts.get(entityType)));
  if (known.size === rows.length && !known.has(undefined)) return null;
  return refuse(
    "invalid_request",
    "A quota is for a user, a client-id or both; there are none for an ip",
  );
}
