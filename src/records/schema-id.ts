// How a record names its schema, in Confluent's wire format.
//
//   in front of the key or value       | 0 | id: i32 | payload |
//   in the header __value_schema_id    | 1 | GUID: 16 bytes | start of the payload |     (Confluent 8; either form in either place)
//
// Protobuf's payload starts with the place of its message in the schema.

import { Buffer } from "node:buffer";
import { int32At, putInt32 } from "../bytes/big-endian.ts";
import type { RecordHeader } from "./batch-builder.ts";
import { uuidText } from "../bytes/uuid-text.ts";

export const recordParts = ["key", "value"] as const;
export type RecordPart = (typeof recordParts)[number];

/** A number in the subject's context, or a GUID. */
export type SchemaId = number | string;

export const schemaPrefixBytes = 5;
const schemaHeaders = { key: "__key_schema_id", value: "__value_schema_id" };

export interface Framed {
  readonly id: SchemaId;
  /** Borrowed. */
  readonly payload: Uint8Array;
}

/** A copy of the payload, behind the id. */
export function frame(id: number, payload: Uint8Array): Uint8Array {
  const bytes = new Uint8Array(schemaPrefixBytes + payload.length);
  putInt32(bytes, 1, id);
  bytes.set(payload, schemaPrefixBytes);
  return bytes;
}

/** null: the record names no schema for this part, or has a header that is no id: validation must not pass that on to others' readers. */
export function unframe(
  part: RecordPart,
  bytes: Uint8Array,
  headers: readonly RecordHeader[],
): Framed | null {
  const header = headers.findLast(([name]) => name === schemaHeaders[part])?.[1];
  const framed = splitId(header ?? bytes);
  // Every small 64-bit number begins so. Only readers that expect a schema take it for an imported id.
  if (framed?.id === 0) return null;
  return header && framed
    ? { id: framed.id, payload: Buffer.concat([framed.payload, bytes]) }
    : framed;
}

/** As clients have a key, a value or a header's value: a string stands for its UTF-8. */
type Payload = string | Uint8Array | null;
type Header = readonly [name: string, value: Payload];

/** The payload as it would be had its writer not put the id into a header. One that is no id is passed over. */
export function withIdInFront(
  part: RecordPart,
  payload: Payload,
  headers: readonly Header[],
): Payload {
  const header = headers.findLast(([name]) => name === schemaHeaders[part])?.[1];
  if (payload === null || !header) return payload;
  const front = Buffer.from(header);
  return splitId(front) ? Buffer.concat([front, Buffer.from(payload)]) : payload;
}

/** For parts that are encoded anew: readers believe a header before an id in front. */
export function withoutIds<H extends Header>(
  parts: readonly RecordPart[],
  headers: readonly H[],
): H[] {
  return headers.filter(([name]) => !parts.some((part) => name === schemaHeaders[part]));
}

/** In the registry's REST API. */
export const schemaPath = (id: SchemaId): string =>
  `/schemas/${typeof id === "number" ? "ids" : "guids"}/${id}`;

/** For the id of a record: it counts in the context of that subject, and each context has its own id 1. */
export const schemaPathIn = (subject: string, id: SchemaId): string =>
  `${schemaPath(id)}?subject=${encodeURIComponent(subject)}`;

export const subjectPath = (subject: string): string => `/subjects/${encodeURIComponent(subject)}`;

/** null: there is no id in front. */
export function splitId(bytes: Uint8Array): Framed | null {
  if (bytes[0] === 0 && bytes.length >= schemaPrefixBytes) {
    const id = int32At(bytes, 1);
    return id >= 0 ? { id, payload: bytes.subarray(schemaPrefixBytes) } : null;
  }
  if (bytes[0] !== 1 || bytes.length < 17) return null;
  return { id: uuidText(bytes.subarray(1, 17)), payload: bytes.subarray(17) };
}

/** The first record of a batch that names this schema; `id` null: that names none. */
export interface SchemaUse {
  readonly index: number;
  readonly part: RecordPart;
  readonly id: SchemaId | null;
}

/** Different schemas in one batch or request: each may cost a question to the registry. */
export const schemaUsesMax = 256;

/** Adds to `uses` what is new, up to one more than schemaUsesMax. */
export function noteUse(uses: SchemaUse[], use: SchemaUse): void {
  if (uses.length > schemaUsesMax) return;
  if (!uses.some(({ part, id }) => id === use.id && part === use.part)) uses.push(use);
}
