// BSON as the JSON text that Debezium puts into events, which is that of MongoDB's Java driver, blank for blank.
//
// Promise: read from the bytes, so that fields keep their order and numbers their type. Source: bsonspec.org 1.1, and
// MongoDB's Extended JSON.

import { Buffer } from "node:buffer";
import { floatText } from "../../converters/value-text.ts";

/** One value, borrowed. */
export interface Element {
  /** BSON's number for it. */
  readonly type: number;
  readonly bytes: Buffer;
}

export interface Style {
  /** strict: Extended JSON version 1, which documents have. relaxed: version 2, which keys and updated fields have. */
  readonly mode: "strict" | "relaxed";
  readonly comma: "," | ", ";
  /** Of a Decimal128's 16 bytes. */
  decimalText(bytes: Buffer): string;
  /** Takes a field's path, such as "customer.card" or "items.0.price". */
  readonly isHidden?: ((path: string) => boolean) | undefined;
}

export const documentOf = (bytes: Uint8Array): Element => ({
  type: 0x03,
  bytes: Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length),
});

/** Of a document or an array, in their order. */
export function fieldsOf({ bytes }: Element): Map<string, Element> {
  const fields = new Map<string, Element>();
  for (let at = 4; at < bytes.length - 1;) {
    const type = bytes[at];
    const start = bytes.indexOf(0, at + 1) + 1;
    const end = start + lengthOf(type, bytes, start);
    if (start === 0 || end < start) throw new Error("Cannot read a document: it is damaged");
    fields.set(bytes.toString("utf8", at + 1, start - 1), {
      type,
      bytes: bytes.subarray(start, end),
    });
    at = end;
  }
  return fields;
}

const fixedLengths: Readonly<Record<number, number>> = {
  1: 8,
  6: 0,
  7: 12,
  8: 1,
  9: 8,
  10: 0,
  16: 4,
  17: 8,
  18: 8,
  19: 16,
  127: 0,
  255: 0,
};
/** What a type has besides the length that it begins with. */
const extraLengths: Readonly<Record<number, number>> = {
  2: 4,
  3: 0,
  4: 0,
  5: 5,
  12: 16,
  13: 4,
  14: 4,
  15: 0,
};

function lengthOf(type: number, bytes: Buffer, start: number): number {
  if (type === 0x0b) return bytes.indexOf(0, bytes.indexOf(0, start) + 1) + 1 - start;
  if (type in extraLengths) return bytes.readInt32LE(start) + extraLengths[type];
  if (type in fixedLengths) return fixedLengths[type];
  throw new Error(`Cannot read a document: BSON's type ${type} is not known`);
}

/** Of a string. */
export const stringOf = ({ bytes }: Element): string =>
  bytes.toString("utf8", 4, 3 + bytes.readInt32LE(0));

/** `path`: of the element, with a dot behind it. */
export function jsonOf(element: Element, style: Style, path = ""): string {
  const { type, bytes } = element;
  switch (type) {
    case 0x01:
      return doubleJson(bytes.readDoubleLE(0), style);
    case 0x02:
      return quote(stringOf(element));
    case 0x03:
    case 0x04: {
      const shown = [...fieldsOf(element)].filter(
        ([name]) => style.isHidden?.(path + name) !== true,
      );
      const texts = shown.map(
        ([name, value]) =>
          (type === 0x03 ? `${quote(name)}: ` : "") + jsonOf(value, style, `${path}${name}.`),
      );
      return type === 0x03 ? `{${texts.join(style.comma)}}` : `[${texts.join(style.comma)}]`;
    }
    case 0x08:
      return String(bytes[0] !== 0);
    case 0x0a:
      return "null";
    case 0x10:
      return String(bytes.readInt32LE(0));
    case 0x12:
      return style.mode === "strict"
        ? `{"$numberLong": "${bytes.readBigInt64LE(0)}"}`
        : String(bytes.readBigInt64LE(0));
    default:
      return `{${markedJson(element, style)}}`;
  }
}

/** The members of the object that stands for a type which JSON lacks. */
function markedJson(element: Element, style: Style): string {
  const { type, bytes } = element;
  const { comma } = style;
  const isStrict = style.mode === "strict";
  switch (type) {
    case 0x05: {
      const [data, kind] = [
        bytes.toString("base64", bytes[4] === 2 ? 9 : 5),
        bytes.toString("hex", 4, 5).toUpperCase(),
      ];
      return isStrict
        ? `"$binary": "${data}"${comma}"$type": "${kind}"`
        : `"$binary": {"base64": "${data}"${comma}"subType": "${kind}"}`;
    }
    case 0x07:
      return `"$oid": "${bytes.toString("hex")}"`;
    case 0x09:
      return `"$date": ${dateJson(bytes.readBigInt64LE(0), style)}`;
    case 0x0b: {
      const [pattern, options] = bytes.toString().split("\0").map(quote);
      return isStrict
        ? `"$regex": ${pattern}${comma}"$options": ${options}`
        : `"$regularExpression": {"pattern": ${pattern}${comma}"options": ${options}}`;
    }
    case 0x0c:
      return `"$ref": ${quote(stringOf(element))}${comma}"$id": {"$oid": "${bytes.toString("hex", bytes.length - 12)}"}`;
    case 0x0d:
      return `"$code": ${quote(stringOf(element))}`;
    case 0x0e:
      return `"$symbol": ${quote(stringOf(element))}`;
    case 0x0f: {
      const scope = documentOf(bytes.subarray(8 + bytes.readInt32LE(4)));
      return `"$code": ${quote(stringOf({ type, bytes: bytes.subarray(4) }))}${comma}"$scope": ${jsonOf(scope, style)}`;
    }
    case 0x11:
      return `"$timestamp": {"t": ${bytes.readUInt32LE(4)}${comma}"i": ${bytes.readUInt32LE(0)}}`;
    case 0x13:
      return `"$numberDecimal": "${style.decimalText(bytes)}"`;
    case 0x7f:
      return '"$maxKey": 1';
    case 0xff:
      return '"$minKey": 1';
    default:
      return '"$undefined": true';
  }
}

function dateJson(ms: bigint, { mode }: Style): string {
  if (mode === "strict") return String(ms);
  if (ms < 0n || ms > 253_402_300_799_999n) return `{"$numberLong": "${ms}"}`;
  return `"${new Date(Number(ms)).toISOString().replace(/\.?0*Z$/, "Z")}"`;
}

function doubleJson(value: number, { mode }: Style): string {
  const text = floatText(value, "float64");
  return Number.isFinite(value) || mode === "strict" ? text : `{"$numberDouble": "${text}"}`;
}

/** Java's driver escapes, by UTF-16 units, all but letters, numbers, punctuation, symbols and blanks. */
function quote(text: string): string {
  return JSON.stringify(text).replaceAll(
    /[\p{C}\p{M}\p{Lm}\p{Zl}\p{Zp}\u{10000}-\u{10ffff}]/gu,
    (character) =>
      character.replaceAll(
        /./gs,
        (unit) => `\\u${unit.charCodeAt(0).toString(16).padStart(4, "0")}`,
      ),
  );
}
