// A record as JSON text, straight from the batch that it lies in.
//
// Promise: what was written comes back: text that is valid UTF-8 as text (a byte order mark stays), everything else in
// base64; as=json gives the stored text itself, digit for digit. Text that swells (json-escape.ts) comes in base64 too,
// and long names among over a MiB of headers are cut. Cost: about five strings a record.

import { Buffer, isUtf8 } from "node:buffer";
import {
  cutUtf8,
  decodeUtf8,
  decodeUtf8Lenient,
  encodeUtf8,
  type Utf8Text,
} from "../../src/bytes/unicode.ts";
import type { Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import type { RecordView } from "../../src/records/record-iterator.ts";
import { escapedLength, escapeInto, headersLength, lenientText, swells } from "./json-escape.ts";
import { isJson } from "./json-reader.ts";
import { parseProjection, type Projection } from "./projection.ts";

type Form = "auto" | "base64" | "json" | "preview";

/** A form, for all of a value or for some of its fields. */
export type ShownAs = Form | { readonly form: Form; readonly fields: Projection };

/** How a request wants its records shown, or what is wrong with its `fields`. */
export function shownAs(asked: {
  readonly as?: Form | undefined;
  readonly decode?: boolean | undefined;
  readonly fields?: string | undefined;
}): { readonly ok: true; readonly as: ShownAs } | Refusal {
  if (asked.fields === undefined)
    return { ok: true, as: asked.as ?? (asked.decode ? "json" : "auto") };
  const fields = parseProjection(asked.fields);
  return "ok" in fields ? fields : { ok: true, as: { form: asked.as ?? "json", fields } };
}

/** Bytes of values that are projected in one go: the size of what comes out does not bound that work. */
export const projectedBytesMax = 262_144;

/** What the record counts towards projectedBytesMax. */
export function projectedBytes(cursor: RecordView, as: ShownAs): number {
  if (typeof as === "string") return 0;
  return cursor.decoded?.value?.json?.length ?? Math.max(0, cursor.valueLength);
}

/** Of a value with as=preview: more would stall a page that shows it. */
const previewBytesMax = 200_000;

const largeValueBytesMin = 65_536;

interface Source {
  readonly topic: string | null;
  readonly partition: number;
}

/** The record that the cursor stands on; with its topic's name, unless that is null. */
export function recordText(cursor: RecordView, source: Source, as: ShownAs): string {
  if (typeof as !== "string")
    return beforeValue(cursor, source, as.form) + projectedMembers(cursor, as) + afterValue(cursor);
  const value = cursor.decoded?.value
    ? decodedMembers("value", cursor, as)
    : valueMember(cursor.value, as);
  return beforeValue(cursor, source, as) + value + afterValue(cursor);
}

/** The same, but a record with a large text comes as owned bytes. As a string it is copied three times, and only a full
 *  collection gives that memory back. */
export function recordTextOrBytes(cursor: RecordView, source: Source, as: ShownAs): Utf8Text {
  if (cursor.decoded?.value || typeof as !== "string") return recordText(cursor, source, as);
  const { value } = cursor;
  const [before, after] = [beforeValue(cursor, source, as), afterValue(cursor)];
  if (as !== "auto" || value === null || value.length < largeValueBytesMin || !isUtf8(value))
    return before + valueMember(value, as) + after;
  const length = escapedLength(value);
  if (swells(value, value.length, length)) return before + valueMember(value, "base64") + after;
  const [head, tail] = [encodeUtf8(`${before}"value":"`), encodeUtf8(`"${after}`)];
  const bytes = new Uint8Array(head.length + length + tail.length);
  bytes.set(head);
  escapeInto(value, bytes.subarray(head.length, -tail.length));
  bytes.set(tail, bytes.length - tail.length);
  return bytes;
}

/** as=json puts a stored text in as it is, and JSON may hold line ends between its tokens: there any white space means
 *  the same, and inside a string there can be none. */
export function oneLine(record: string): string {
  if (!/[\r\n]/.test(record)) return record;
  if (record.length < largeValueBytesMin) return record.replaceAll(/[\r\n]+/g, " ");
  // Two million matches would hold the thread for a third of a second.
  const bytes = Buffer.from(record);
  for (let i = 0; i < bytes.length; i++)
    if (bytes[i] === 0x0a || bytes[i] === 0x0d) bytes[i] = 0x20;
  return bytes.toString();
}

function beforeValue(cursor: RecordView, { topic, partition }: Source, as: Form): string {
  const type =
    cursor.batch?.timestampType === "LogAppendTime" ? ',"timestampType":"LogAppendTime"' : "";
  const start = topic === null ? "{" : `{"topic":${JSON.stringify(topic)},`;
  const place = `${start}"partition":${partition},"offset":${cursor.offset},"timestamp":${cursor.timestamp}`;
  const key = cursor.decoded?.key
    ? decodedMembers("key", cursor, as)
    : bytesMember("key", cursor.key, as);
  return `${place}${type},${key},`;
}

/** Its JSON is shown as if that were stored. */
function decodedMembers(name: "key" | "value", cursor: RecordView, as: Form): string {
  const { json, schemaId, error } = cursor.decoded![name]!;
  const note =
    json === undefined
      ? `"${name}Error":${JSON.stringify(error)}`
      : `"${name}SchemaId":${schemaId}`;
  if (json !== undefined && as === "json") return `"${name}Json":${json},${note}`;
  const bytes = json === undefined ? cursor[name] : encodeUtf8(json);
  return `${name === "key" ? bytesMember(name, bytes, as) : valueMember(bytes, as)},${note}`;
}

/** A value that has no fields comes as it is, and says so: without it the record would look like a tombstone. */
function projectedMembers(
  { value, decoded }: RecordView,
  { form, fields }: Exclude<ShownAs, Form>,
): string {
  if (value === null) return valueMember(null, form);
  const { json, schemaId, error = notProjected } = decoded?.value ?? {};
  const isRead = decoded?.value === undefined && value.length <= limits.jsonValueCharsMax;
  const text = isRead ? decodeUtf8(value) : (json ?? null);
  const kept = text === null ? null : fields.apply(text);
  const note = schemaId === undefined ? "" : `,"valueSchemaId":${schemaId}`;
  if (kept !== null)
    return (form === "json" ? `"valueJson":${kept}` : valueMember(encodeUtf8(kept), form)) + note;
  const whole = valueMember(json === undefined ? value : encodeUtf8(json), form);
  return `${whole}${note},"valueError":${JSON.stringify(error)}`;
}

const notProjected =
  "The value is shown whole: fields needs a JSON object or list of at most 4 MiB";

function afterValue(cursor: RecordView): string {
  return cursor.headerCount === 0 ? ',"headers":[]}' : `,"headers":${headersText(cursor)}}`;
}

function valueMember(bytes: Uint8Array | null, as: Form): string {
  if (as === "preview" && bytes !== null && bytes.length > previewBytesMax) {
    return `${bytesMember("value", cutUtf8(bytes, previewBytesMax), as)},"valueBytes":${bytes.length}`;
  }
  if (as === "json" && bytes !== null && bytes.length <= limits.jsonValueCharsMax) {
    const text = decodeUtf8(bytes);
    if (text !== null && isJson(text)) return `"valueJson":${text}`;
  }
  return bytesMember("value", bytes, as);
}

function bytesMember(name: "key" | "value", bytes: Uint8Array | null, as: Form): string {
  if (as === "base64") return `"${name}Base64":${bytes === null ? "null" : base64Text(bytes)}`;
  if (bytes === null) return `"${name}":null`;
  const text = textOf(bytes, bytes.length);
  if (text === null) return `"${name}Base64":${base64Text(bytes)}`;
  return `"${name}":${JSON.stringify(text)}`;
}

/** null: it comes in base64. */
function textOf(bytes: Uint8Array, among: number): string | null {
  return isUtf8(bytes) && !swells(bytes, among) ? decodeUtf8Lenient(bytes) : null;
}

function base64Text(bytes: Uint8Array): string {
  return `"${Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64")}"`;
}

function headersText(cursor: RecordView): string {
  const headers = cursor.headers();
  const among = headersLength(headers);
  const texts = headers.map(([stored, value]) => {
    const name = lenientText(stored, among);
    if (value === null) return `[${JSON.stringify(name)},null]`;
    const text = textOf(value, among);
    const shown = text === null ? `{"base64":${base64Text(value)}}` : JSON.stringify(text);
    return `[${JSON.stringify(name)},${shown}]`;
  });
  return `[${texts.join(",")}]`;
}
