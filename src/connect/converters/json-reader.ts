// JSON text as values of a schema: the way back from json-writer.ts.
//
// Promise: no digit of an int64 or a decimal is lost. Unlike Kafka's JsonConverter, which reads "abc" as the number 0 and
// 300 as the int8 44, a value that does not fit its schema is refused.

import { digitsMax } from "../../bytes/decimal.ts";
import { objectFrom, parseAnyNames, setMember } from "../../bytes/numeric-names.ts";
import { Mismatch, parseValue, valueDepthMax } from "../../registry/codec.ts";
import { digitsOf, isJsonObject } from "../../registry/exact-json.ts";
import { int64, logical, oncePerSchema, scaleOf } from "../data.ts";
import type { Field, Schema } from "../data.ts";
import { decimalFromBytes, decimalText, unscaledOf } from "../decimal.ts";
import { fail, member, wrong } from "./json-writer.ts";

/** Of parsed JSON. Throws Mismatch. */
export type Reader = (json: unknown) => unknown;

export interface ReaderDialect {
  /** Null is read as the schema's default, where it has one. "missing": only what is absent, or may not be null. */
  readonly defaults: boolean | "missing";
  /** A reader of the dialect's own for JSON of this schema that is not null. */
  own?(schema: Schema): Reader | undefined;
}

/** For each schema, what reads a JSON text; without a schema, `parseJson`. It throws Mismatch. */
export function textReadersOf(
  dialect: ReaderDialect,
): (schema: Schema | undefined) => (text: string) => unknown {
  const textReaderOf = oncePerSchema((schema) => {
    const read = readerOf(schema, dialect);
    const mayRound = hasDecimal(schema);
    // A double would round a decimal that is written as a number.
    return (text: string) =>
      read(mayRound && /\.(?<=\d\.)\d/.test(text) ? parseValue(text) : parseJson(text));
  });
  return (schema) => (schema === undefined ? parseJson : textReaderOf(schema));
}

const wholeNumber = new RegExp(`^-?\\d{1,${digitsMax}}$`);

/** JSON.parse, but an integer beyond 2^53 is a bigint. Throws Mismatch.
 *
 *  Every change event has such a number (`ts_ns`), and a reviver is ten times slower than JSON.parse. So the long integers
 *  are collected from the text, and the doubles that they became are exchanged afterwards. */
export function parseJson(text: string): unknown {
  const exact = new Map<number, bigint>();
  // With a lookahead, a long run before a point would be tried again from each of its digits.
  for (const digits of text.match(/-?\d{16,}[.eE]?/g) ?? []) {
    const rounded = Number(digits);
    if (/[.eE]/.test(digits) || Number.isSafeInteger(rounded)) continue;
    if (!Number.isFinite(rounded) || (exact.get(rounded) ?? BigInt(digits)) !== BigInt(digits))
      return parseValue(text, exactNumber);
    exact.set(rounded, BigInt(digits));
  }
  try {
    const json: unknown = parseAnyNames(text);
    return exact.size === 0 ? json : withExact(json, exact, 0);
  } catch (thrown) {
    if (thrown instanceof Mismatch) throw thrown;
    throw new Mismatch("is not JSON. Name the converter that wrote it, such as StringConverter");
  }
}

function exactNumber(source: string): number | bigint {
  if (wholeNumber.test(source)) return int64(source);
  if (/[.eE]/.test(source)) return Number(source);
  throw new RangeError(`a whole number may have ${digitsMax} digits`);
}

function withExact(json: unknown, exact: ReadonlyMap<number, bigint>, depth: number): unknown {
  if (typeof json === "number") return Math.abs(json) < 2 ** 53 ? json : (exact.get(json) ?? json);
  if (typeof json !== "object" || json === null) return json;
  if (depth > valueDepthMax) throw new Mismatch(`is nested deeper than ${valueDepthMax}`);
  const members = json as Record<string, unknown>;
  for (const name of Object.keys(members)) {
    const member = withExact(members[name], exact, depth + 1);
    if (typeof member === "bigint") members[name] = member;
  }
  return json;
}

export function readerOf(schema: Schema, dialect: ReaderDialect): Reader {
  const read = dialect.own?.(schema) ?? present(schema, dialect);
  const keepsNull = dialect.defaults === "missing" && schema.optional;
  const standIn = dialect.defaults ? (schema.default ?? null) : null;
  return (json) => {
    if (json !== null && json !== undefined) return read(json);
    if (json === null && keepsNull) return null;
    if (standIn !== null || schema.optional) return standIn;
    throw new Mismatch("is null, but is required and has no default");
  };
}

/** Registries hold many defaults that are not of their field's type, such as "null". Those are left out. */
export function withDefault(schema: Schema, json: unknown): Schema {
  if (json === null) return schema;
  try {
    return { ...schema, default: readerOf(schema, { defaults: true })(json) };
  } catch {
    return schema;
  }
}

function present(schema: Schema, dialect: ReaderDialect): Reader {
  switch (schema.type) {
    case "boolean":
    case "string":
      return (json) => (typeof json === schema.type ? json : fail(`a ${schema.type}`, json));
    case "float32":
    case "float64":
      return float;
    case "bytes":
      return schema.name === logical.decimal ? decimal(scaleOf(schema)) : bytes;
    case "array":
      return list(readerOf(schema.items!, dialect));
    case "map":
      return map(schema, dialect);
    case "struct":
      return struct(schema, dialect);
    default:
      return integer(Number(schema.type.slice(3)));
  }
}

function integer(bits: number): Reader {
  const end = 2 ** (bits - 1);
  return (json) => {
    const digits = typeof json === "object" ? digitsOf(json) : null;
    const value = digits === null ? json : wholeNumber.test(digits) ? BigInt(digits) : +digits;
    if (typeof value === "bigint" && BigInt.asIntN(bits, value) === value) return int64(value);
    if (typeof value !== "number" || !Number.isInteger(value) || value >= end || value < -end)
      throw wrong(`an int${bits}`, json);
    return Number.isSafeInteger(value) ? value : BigInt(value);
  };
}

function float(json: unknown): number {
  if (typeof json === "number" || typeof json === "bigint") return Number(json);
  if (json === "NaN" || json === "Infinity" || json === "-Infinity") return Number(json);
  return Number(digitsOf(json) ?? fail("a number", json));
}

function decimal(scale: number): Reader {
  return (json) => {
    if (typeof json === "string") return decimalFromBytes(bytes(json), scale);
    const digits = typeof json === "bigint" ? String(json) : digitsOf(json);
    return decimalText(unscaledOf(digits ?? fail("a decimal", json), scale), scale);
  };
}

function bytes(json: unknown): Uint8Array {
  try {
    return Uint8Array.fromBase64(json as string);
  } catch {
    throw wrong("bytes in base64", json);
  }
}

function list(read: Reader): Reader {
  return (json) => {
    if (!Array.isArray(json)) throw wrong("an array", json);
    return json.map((item, index) => member(index, read, item));
  };
}

function map({ keys, values }: Schema, dialect: ReaderDialect): Reader {
  const [readKey, readValue] = [readerOf(keys!, dialect), readerOf(values!, dialect)];
  const readEntry: Reader = (entry) => {
    const pair = isJsonObject(entry) ? [entry["key"], entry["value"]] : entry;
    if (!Array.isArray(pair) || pair.length !== 2) throw wrong("a key and a value", entry);
    return [readKey(pair[0]), readValue(pair[1])];
  };
  if (keys!.type !== "string")
    return (json) => new Map(list(readEntry)(json) as [unknown, unknown][]);
  return (json) => {
    if (!isJsonObject(json)) throw wrong("an object", json);
    const entries = Object.entries(json);
    return objectFrom(entries.map(([key, item]) => [key, member(key, readValue, item)]));
  };
}

/** By their fields, which all uses of a named type share: a kilobyte of such types may stand for 100,000 fields. */
const structs = new WeakMap<readonly Field[], { dialect: ReaderDialect; read: Reader }>();

function struct({ fields = [] }: Schema, dialect: ReaderDialect): Reader {
  if (structs.get(fields)?.dialect !== dialect)
    structs.set(fields, { dialect, read: newStruct(fields, dialect) });
  return structs.get(fields)!.read;
}

function newStruct(fields: readonly Field[], dialect: ReaderDialect): Reader {
  const readers = fields.map(({ name, schema }) => ({ name, read: readerOf(schema, dialect) }));
  return (json) => {
    if (!isJsonObject(json)) throw wrong("an object", json);
    const value: Record<string, unknown> = {};
    for (const { name, read } of readers)
      setMember(
        value,
        name,
        member(name, read, Object.hasOwn(json, name) ? json[name] : undefined),
      );
    return value;
  };
}

function hasDecimal({ name, items, keys, values, fields = [] }: Schema): boolean {
  const parts = [items, keys, values, ...fields.map(({ schema }) => schema)];
  return name === logical.decimal || parts.some((part) => part !== undefined && hasDecimal(part));
}
