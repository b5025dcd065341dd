// A line of text made into the JSON of one record to write, and a record that was read made into a line.
//
//   produce --format value    line            {"value": line}, or valueBase64 when the line is no UTF-8
//   with --key-separator      key SEP value   {"key": ..., "value": ...}
//   produce --format json     a JSON object   the same text; of what consume printed, what only its place had falls out
//   consume --format value|kv|json            the value; key SEP value; the JSON as it came

import type { RecordJson } from "../../edge/client/read-record.ts";
import { Failure } from "./failure.ts";
import { unframe } from "../records/schema-id.ts";
import { parseExact } from "../registry/exact-json.ts";

const decoder = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true });

export interface LineFormat {
  readonly as: "value" | "json";
  readonly keySeparator: string | null;
  readonly partition: number | null;
  /** keySchemaId and valueSchemaId for every record. */
  readonly schemaIds?: Readonly<Record<string, number>>;
}

export interface PrintFormat {
  readonly as: "value" | "json" | "kv";
  readonly keySeparator: string;
  /** Printed first, as Kafka's console consumer does. */
  readonly labels?: readonly (keyof typeof labelNames)[];
  /** Given: a key or value is followed by it and its schema's id. */
  readonly idSeparator?: string;
}

const labelNames = { timestamp: "CreateTime", partition: "Partition", offset: "Offset" };

export interface LineRecord {
  /** As JSON. */
  readonly text: string;
  /** It was read from a topic: its partition is that one's. */
  readonly copied: boolean;
}

/** The record that the line stands for; null for a blank line between JSON objects. Throws Failure. */
export function recordOfLine(
  line: Uint8Array,
  number: number,
  format: LineFormat,
): LineRecord | null {
  const record =
    format.as === "json"
      ? recordOfJson(line, number, format.partition)
      : { text: recordOfText(line, number, format), copied: false };
  if (record === null || Object.keys(format.schemaIds ?? {}).length === 0) return record;
  return { ...record, text: JSON.stringify({ ...parseObject(record.text), ...format.schemaIds }) };
}

function recordOfText(line: Uint8Array, number: number, format: LineFormat): string {
  const placed = format.partition === null ? {} : { partition: format.partition };
  if (format.keySeparator === null) return JSON.stringify({ ...field("value", line), ...placed });
  const separator = new TextEncoder().encode(format.keySeparator);
  const at = Buffer.from(line.buffer, line.byteOffset, line.length).indexOf(separator);
  if (at < 0)
    throw new Failure(`Line ${number} has no key: it does not hold "${format.keySeparator}"`);
  const key = field("key", line.subarray(0, at));
  return JSON.stringify({
    ...key,
    ...field("value", line.subarray(at + separator.length)),
    ...placed,
  });
}

function recordOfJson(
  line: Uint8Array,
  number: number,
  partition: number | null,
): LineRecord | null {
  const text = textOf(line)?.trim();
  if (text === "") return null;
  const record = text === undefined ? undefined : parseObject(text);
  if (record === undefined) throw new Failure(`Line ${number} is not a JSON object`);
  if (partition !== null) {
    const written = record.offset === undefined ? record : copyOf(record);
    return { text: JSON.stringify({ ...written, partition }), copied: false };
  }
  if (record.offset !== undefined) return { text: JSON.stringify(copyOf(record)), copied: true };
  // The text itself, so that a number in valueJson keeps its digits.
  return { text: text ?? "", copied: false };
}

/** What consume and queue lease print beside the record itself. */
const readOnlyMembers = ["topic", "offset", "timestampType", "lease", "deliveryCount"];

/** A record that consume printed. Its key places it, as in the topic that it comes from; one without keeps its partition. */
function copyOf(record: Readonly<Record<string, unknown>>): Record<string, unknown> {
  const { timestamp, partition, ...written }: Record<string, unknown> = record;
  for (const name of readOnlyMembers) delete written[name];
  const keyed = typeof (written.key ?? written.keyBase64) === "string";
  return {
    ...written,
    // -1: it had none.
    ...(timestamp === -1 ? {} : { timestamp }),
    ...(keyed ? {} : { partition }),
  };
}

/** The same copied records for a topic of fewer partitions: what lay together stays together. */
export function wrapped(records: readonly string[], partitions: number): readonly string[] {
  return records.map((text) => {
    const record = parseExactly(text) as { readonly partition?: number };
    const { partition = 0 } = record;
    if (partition < partitions) return text;
    return JSON.stringify({ ...record, partition: partition % partitions });
  });
}

function parseObject(text: string): Record<string, unknown> | undefined {
  try {
    const value = parseExactly(text);
    const object = typeof value === "object" && value !== null && text.startsWith("{");
    return object ? (value as Record<string, unknown>) : undefined;
  } catch {
    return undefined;
  }
}

/** As JSON.parse, but JSON.stringify gives every number its digits back: a 64-bit id does not fit into a double. */
function parseExactly(text: string): unknown {
  return /"(?:key|value)Json"/.test(text) ? parseExact(text) : JSON.parse(text);
}

function field(name: "key" | "value", bytes: Uint8Array): Record<string, string> {
  const text = textOf(bytes);
  return text === null
    ? { [`${name}Base64`]: Buffer.from(bytes).toString("base64") }
    : { [name]: text };
}

function textOf(bytes: Uint8Array): string | null {
  try {
    return decoder.decode(bytes);
  } catch {
    return null;
  }
}

/** The bytes that consume prints for a record, line feed included. */
export function lineOfRecord(record: RecordJson, format: PrintFormat): Uint8Array {
  if (format.as === "json") return Buffer.from(`${JSON.stringify(record)}\n`);
  const value = bytesOf(record.value, record.valueBase64);
  const key = bytesOf(record.key, record.keyBase64);
  const { keySeparator, idSeparator, labels = [] } = format;
  const idText = (id: number | undefined): string =>
    idSeparator === undefined ? "" : `${idSeparator}${id ?? null}`;
  const first = labels.map((name) =>
    Buffer.from(`${labelNames[name]}:${record[name]}${keySeparator}`),
  );
  const before =
    format.as === "kv" ? [key, Buffer.from(idText(record.keySchemaId) + keySeparator)] : [];
  return Buffer.concat([
    ...first,
    ...before,
    value,
    Buffer.from(`${idText(record.valueSchemaId)}\n`),
  ]);
}

/** The value begins as those do that were written by a schema of the registry. */
export function hasSchemaId({ value, valueBase64 }: RecordJson): boolean {
  return unframe("value", bytesOf(value, valueBase64), []) !== null;
}

/** Null prints as null, as Kafka's own consumer does. */
function bytesOf(text: string | null | undefined, base64: string | null | undefined): Uint8Array {
  return base64 === undefined || base64 === null
    ? Buffer.from(text ?? "null")
    : Buffer.from(base64, "base64");
}
