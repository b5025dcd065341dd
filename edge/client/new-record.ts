// A record as a program writes it, and the JSON text under which it travels.
//
//   value   a string: its text · bytes: as they are · null: a tombstone · anything else: as JSON
//
// Promise: nothing that a program gave is left out in silence: what has no place in a record is refused; the text is made
// once, so that what a program changes afterwards changes nothing. Left to others: what is valid (the node says).

import { toBase64 } from "./base64.ts";
import { bytesOf, isDate } from "./built-ins.ts";
import { RivuletError } from "./errors.ts";
import { jsonText } from "./json-text.ts";

type Bytes = Uint8Array | ArrayBuffer;
/** A header's value: text, bytes, or none. */
export type HeaderValue = string | Uint8Array | null;

export interface NewRecord {
  /** Text or bytes; absent or null: no key. Records of one key keep their order. */
  readonly key?: string | Bytes | null;
  /** Text, bytes, null (a tombstone), or a value that is written as JSON. */
  readonly value: unknown;
  /** Pairs keep their order and may repeat a name; `Headers` and a Map are such pairs. */
  readonly headers?:
    Readonly<Record<string, HeaderValue>> | Iterable<readonly [string, HeaderValue]>;
  /** ms since the Unix epoch, or a Date; absent: the node's clock. */
  readonly timestamp?: number | Date;
  /** Absent: the key decides. */
  readonly partition?: number | undefined;
  /** Id of the schema by which the node encodes the value. Absent: the latest, if the topic has value.schema.subject. */
  readonly schema?: number | undefined;
}

/** What a record may hold; `offset` is of one that was read, which may be written as it is, with its `topic`. */
const members = new Set(["key", "value", "headers", "timestamp", "partition", "schema", "offset"]);

/** The record's JSON text. Throws RivuletError `invalid_record` for what has no place in it. */
export function recordText(record: NewRecord): string {
  if (!record || typeof record !== "object") refuse("it must be { value: ... }");
  const { key, headers, timestamp, partition, schema } = record;
  // A mistyped `key` would cost the order, and nobody would notice.
  const unknown = Object.keys(record).find((name) =>
    name === "topic" ? !("offset" in record) : !members.has(name),
  );
  if (unknown !== undefined) {
    refuse(`it has no member "${unknown}", only ${[...members].slice(0, 6).join(", ")}`);
  }
  const fields = [valueField(record.value)];
  if (key !== undefined && key !== null) fields.push(keyField(key));
  if (headers) fields.push(`"headers":${JSON.stringify(headerList(headers))}`);
  // -1: it was read, and had none.
  if (timestamp !== undefined && timestamp !== -1) fields.push(timestampField(timestamp));
  if (partition !== undefined) fields.push(`"partition":${numberText("partition", partition)}`);
  if (schema !== undefined) fields.push(`"valueSchemaId":${numberText("schema", schema)}`);
  return `{${fields.join(",")}}`;
}

function valueField(value: unknown): string {
  if (typeof value === "string" || value === null) return `"value":${JSON.stringify(value)}`;
  const bytes = bytesOf(value);
  if (bytes !== null) return `"valueBase64":"${toBase64(bytes)}"`;
  return `"valueJson":${jsonText(value, "value", refuse)}`;
}

function keyField(key: string | Bytes): string {
  const bytes = bytesOf(key);
  if (bytes !== null) return `"keyBase64":"${toBase64(bytes)}"`;
  if (typeof key === "string") return `"key":${JSON.stringify(key)}`;
  return refuse(`its key must be text or bytes, got ${typeof key}`);
}

function headerList(headers: NonNullable<NewRecord["headers"]>): unknown[] {
  const wanted = "its headers must be { name: value } or [[name, value]]";
  if (typeof headers !== "object") refuse(wanted);
  const pairs: Iterable<readonly [string, HeaderValue]> =
    Symbol.iterator in headers ? headers : Object.entries(headers);
  return Array.from(pairs, (pair) => {
    // Of a string, the first two characters would be taken.
    if (!Array.isArray(pair) || pair.length !== 2) refuse(wanted);
    const [name, value] = pair;
    const bytes = bytesOf(value);
    if (bytes !== null) return [name, { base64: toBase64(bytes) }];
    if (typeof value === "string" || value === null) return [name, value];
    return refuse(`its header "${name}" must be text, bytes or null, got ${typeof value}`);
  });
}

function timestampField(timestamp: number | Date): string {
  const ms = isDate(timestamp) ? timestamp.getTime() : timestamp;
  if (Number.isSafeInteger(ms)) return `"timestamp":${ms}`;
  return refuse(`its timestamp must be whole ms or a valid Date, got ${String(timestamp)}`);
}

/** JSON has null for NaN, which leaves the choice to the node. */
function numberText(name: string, number: number): string {
  if (Number.isInteger(number ?? 0)) return String(number);
  return refuse(`its ${name} must be a whole number, got ${number}`);
}

function refuse(why: string): never {
  throw new RivuletError(`Cannot write the record: ${why}`, { code: "invalid_record" });
}

/** A key's bytes, which decide its partition; undefined: no key. Owned: the record may have to wait for its place. */
export function keyBytes({ key }: NewRecord): Uint8Array | undefined {
  return typeof key === "string" ? new TextEncoder().encode(key) : bytesOf(key)?.slice();
}
