// A record as JSON text, straight from the batch that it lies in.
//
// Promise: what was written comes back: text that is valid UTF-8 as text (a byte order mark stays), everything else in
// base64; as=json gives the stored text itself, digit for digit. Cost: about five strings a record.

import { Buffer, isUtf8 } from "node:buffer";
import { cutUtf8, decodeUtf8, encodeUtf8, type Utf8Text } from "../../src/bytes/unicode.ts";
import { limits } from "../../src/limits.ts";
import type { RecordCursor } from "../../src/records/record-iterator.ts";
import { escapedLength, escapeInto } from "./json-escape.ts";
import { isJson } from "./json-reader.ts";

export type ShownAs = "auto" | "base64" | "json" | "preview";

/** How records are shown where a request does not say. */
export const usualForm = (decode: boolean | undefined): ShownAs => (decode ? "json" : "auto");

/** Of a value with as=preview: more would stall a page that shows it. */
const previewBytesMax = 200_000;

const largeValueBytesMin = 65_536;

interface Source {
  readonly topic: string | null;
  readonly partition: number;
}

/** The record that the cursor stands on; with its topic's name, unless that is null. */
export function recordText(cursor: RecordCursor, source: Source, as: ShownAs): string {
  const value = cursor.decoded?.value
    ? decodedMembers("value", cursor, as)
    : valueMember(cursor.value, as);
  return beforeValue(cursor, source, as) + value + afterValue(cursor);
}

/** The same, but a record with a large text comes as owned bytes. As a string it is copied three times, and only a full
 *  collection gives that memory back. */
export function recordTextOrBytes(cursor: RecordCursor, source: Source, as: ShownAs): Utf8Text {
  if (cursor.decoded?.value) return recordText(cursor, source, as);
  const { value } = cursor;
  const [before, after] = [beforeValue(cursor, source, as), afterValue(cursor)];
  if (as !== "auto" || value === null || value.length < largeValueBytesMin || !isUtf8(value))
    return before + valueMember(value, as) + after;
  const [head, tail] = [encodeUtf8(`${before}"value":"`), encodeUtf8(`"${after}`)];
  const bytes = new Uint8Array(head.length + escapedLength(value) + tail.length);
  bytes.set(head);
  escapeInto(value, bytes.subarray(head.length, -tail.length));
  bytes.set(tail, bytes.length - tail.length);
  return bytes;
}

function beforeValue(cursor: RecordCursor, { topic, partition }: Source, as: ShownAs): string {
  const type =
    cursor.batch.timestampType === "LogAppendTime" ? ',"timestampType":"LogAppendTime"' : "";
  const start = topic === null ? "{" : `{"topic":${JSON.stringify(topic)},`;
  const place = `${start}"partition":${partition},"offset":${cursor.offset},"timestamp":${cursor.timestamp}`;
  const key = cursor.decoded?.key
    ? decodedMembers("key", cursor, as)
    : bytesMember("key", cursor.key, as);
  return `${place}${type},${key},`;
}

/** Its JSON is shown as if that were stored. */
function decodedMembers(name: "key" | "value", cursor: RecordCursor, as: ShownAs): string {
  const { json, schemaId, error } = cursor.decoded![name]!;
  const note =
    json === undefined
      ? `"${name}Error":${JSON.stringify(error)}`
      : `"${name}SchemaId":${schemaId}`;
  if (json !== undefined && as === "json") return `"${name}Json":${json},${note}`;
  const bytes = json === undefined ? cursor[name] : encodeUtf8(json);
  return `${name === "key" ? bytesMember(name, bytes, as) : valueMember(bytes, as)},${note}`;
}

function afterValue(cursor: RecordCursor): string {
  return cursor.headerCount === 0 ? ',"headers":[]}' : `,"headers":${headersText(cursor)}}`;
}

function valueMember(bytes: Uint8Array | null, as: ShownAs): string {
  if (as === "preview" && bytes !== null && bytes.length > previewBytesMax) {
    return `${bytesMember("value", cutUtf8(bytes, previewBytesMax), as)},"valueBytes":${bytes.length}`;
  }
  if (as === "json" && bytes !== null && bytes.length <= limits.jsonValueCharsMax) {
    const text = decodeUtf8(bytes);
    if (text !== null && isJson(text)) return `"valueJson":${text}`;
  }
  return bytesMember("value", bytes, as);
}

function bytesMember(name: "key" | "value", bytes: Uint8Array | null, as: ShownAs): string {
  if (as === "base64") return `"${name}Base64":${bytes === null ? "null" : base64Text(bytes)}`;
  if (bytes === null) return `"${name}":null`;
  const text = decodeUtf8(bytes);
  if (text === null) return `"${name}Base64":${base64Text(bytes)}`;
  return `"${name}":${JSON.stringify(text)}`;
}

function base64Text(bytes: Uint8Array): string {
  return `"${Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length).toString("base64")}"`;
}

function headersText(cursor: RecordCursor): string {
  const texts = cursor.headers().map(([name, value]) => {
    if (value === null) return `[${JSON.stringify(name)},null]`;
    const text = decodeUtf8(value);
    const shown = text === null ? `{"base64":${base64Text(value)}}` : JSON.stringify(text);
    return `[${JSON.stringify(name)},${shown}]`;
  });
  return `[${texts.join(",")}]`;
}
