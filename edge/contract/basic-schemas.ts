// Values that every part of the contract has: offsets, partitions, nodes, times.

import { limits } from "../../src/limits.ts";
import type { Schema } from "./json-schema.ts";

const offsetMax = Number.MAX_SAFE_INTEGER;
export const offsetSchema = {
  type: "integer",
  minimum: 0,
  maximum: offsetMax,
} as const satisfies Schema;
export const partitionSchema = {
  type: "integer",
  minimum: 0,
  maximum: 2_147_483_647,
} as const satisfies Schema;
/** Ids above are a replica's second incarnation (consensus/identity.ts). */
export const nodeIdSchema = {
  type: "integer",
  minimum: 1,
  maximum: 1_048_575,
} as const satisfies Schema;
export const timestampSchema = {
  type: "integer",
  minimum: 0,
  maximum: offsetMax,
  description: "ms since the Unix epoch",
} as const satisfies Schema;

export const fieldsSchema = {
  type: "string",
  description:
    "Only these members of JSON values, like id,address.city,items.sku; `as` defaults to json",
} as const satisfies Schema;

export const decodeSchema = {
  type: "boolean",
  default: false,
  description:
    "Keys and values that name a schema of the registry are shown as JSON, and `as` defaults to json",
} as const satisfies Schema;

export const waitMsSchema = {
  type: "integer",
  minimum: 0,
  maximum: limits.waitMsMax,
  default: 0,
  description: "How long an empty answer waits for a record",
} as const;
