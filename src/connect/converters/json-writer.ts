// Values as JSON text, checked against their schema on the way.
//
// A schema is turned once into a tree of small functions, so that a record costs no look at its schema.
// Source: Kafka's JsonConverter. Formats that go by way of JSON (Avro, Protobuf) differ in a few leaves: a Dialect.

import { Mismatch, valueDepthMax, within } from "../../registry/codec.ts";
import { isStruct, kindOf, logical, oncePerSchema, scaleOf, type Schema } from "../data.ts";
import { decimalText, decimalToBytes, unscaledOf } from "../decimal.ts";
import { floatText } from "./value-text.ts";

/** Throws Mismatch. */
export type Writer = (value: unknown) => string;

export interface WriterDialect {
  /** Null is written as the schema's default, where it has one. "missing": only what is absent, or may not be null. */
  readonly defaults: boolean | "missing";
  readonly decimals: "BASE64" | "NUMERIC";
  /** A map whose keys are no strings is a list of [key, value], or of {key, value}. */
  readonly entries: "pairs" | "objects";
  /** A writer of the dialect's own for values of this schema that are not null. */
  own?(schema: Schema): Writer | undefined;
}

/** The writer for each schema, made at its first use; without a schema, `anyJson`. */
export function writersOf(dialect: WriterDialect): (schema: Schema | undefined) => Writer {
  const writerOf = oncePerSchema((schema) => nullable(schema, dialect));
  return (schema) => (schema === undefined ? anyJson : writerOf(schema));
}

/** A value without a schema: bytes in base64, a bigint digit for digit, a Date as RFC 3339. Throws Mismatch. */
export function anyJson(value: unknown): string {
  return isPlain(value, 0) ? JSON.stringify(value) : anyWithin(value, 0);
}

/** JSON.stringify, which is much faster, would write it as we do. */
function isPlain(value: unknown, depth: number): boolean {
  if (typeof value === "string" || typeof value === "boolean" || value === null) return true;
  if (typeof value === "number") return Number.isFinite(value);
  if (depth > valueDepthMax) return false;
  if (Array.isArray(value)) return value.every((item) => isPlain(item, depth + 1));
  if (!isStruct(value)) return false;
  for (const name in value) if (!isPlain(value[name], depth + 1)) return false;
  return true;
}

function anyWithin(value: unknown, depth: number): string {
  if (value === null || value === undefined) return "null";
  if (typeof value === "string") return quoted(value);
  if (typeof value === "number") return Number.isFinite(value) ? String(value) : `"${value}"`;
  if (typeof value === "boolean" || typeof value === "bigint") return String(value);
  if (typeof value !== "object") throw wrong("a value of JSON", value);
  if (depth > valueDepthMax) throw new Mismatch(`is nested deeper than ${valueDepthMax}`);
  if (value instanceof Uint8Array) return `"${value.toBase64()}"`;
  if (value instanceof Date) return JSON.stringify(value);
  if (Array.isArray(value)) return `[${value.map((item) => anyWithin(item, depth + 1)).join()}]`;
  if (value instanceof Map) {
    const isObject = value.keys().every((key) => typeof key === "string");
    return anyWithin(isObject ? Object.fromEntries(value) : [...value], depth);
  }
  let text = "";
  for (const name of Object.keys(value)) {
    const member = anyWithin((value as Record<string, unknown>)[name], depth + 1);
    text += `${text === "" ? "" : ","}${quoted(name)}:${member}`;
  }
  return `{${text}}`;
}

function nullable(schema: Schema, dialect: WriterDialect): Writer {
  const write = dialect.own?.(schema) ?? present(schema, dialect);
  const keepsNull = dialect.defaults === "missing" && schema.optional;
  const standIn = dialect.defaults ? (schema.default ?? null) : null;
  const nothing = standIn !== null ? write(standIn) : schema.optional ? "null" : null;
  return (value) => {
    if (value !== null && value !== undefined) return write(value);
    if (value === null && keepsNull) return "null";
    if (nothing === null) throw new Mismatch("is null, but is required and has no default");
    return nothing;
  };
}

function present(schema: Schema, dialect: WriterDialect): Writer {
  switch (schema.type) {
    case "boolean":
      return (value) => (typeof value === "boolean" ? String(value) : fail("a boolean", value));
    case "string":
      return (value) => (typeof value === "string" ? quoted(value) : fail("a string", value));
    case "int8":
    case "int16":
    case "int32":
    case "int64":
      return integer(Number(schema.type.slice(3)));
    case "float32":
    case "float64":
      return float(schema.type);
    case "bytes":
      return schema.name === logical.decimal ? decimal(scaleOf(schema), dialect) : base64;
    case "array":
      return list(nullable(schema.items!, dialect));
    case "map":
      return map(schema, dialect);
    case "struct":
      return struct(schema, dialect);
    default:
      throw new Mismatch(`has a schema of the unknown type ${String(schema.type)}`);
  }
}

function integer(bits: number): Writer {
  const end = 2 ** (bits - 1);
  return (value) => {
    const fits =
      typeof value === "number"
        ? Number.isSafeInteger(value) && value < end && value >= -end
        : typeof value === "bigint" && BigInt.asIntN(bits, value) === value;
    return fits ? String(value) : fail(`an int${bits}`, value);
  };
}

function float(type: "float32" | "float64"): Writer {
  return (value) => {
    if (typeof value !== "number") throw wrong("a number", value);
    const text = floatText(value, type);
    return Number.isFinite(type === "float32" ? Math.fround(value) : value) ? text : `"${text}"`;
  };
}

function decimal(scale: number, { decimals }: WriterDialect): Writer {
  return (value) => {
    if (typeof value !== "string") throw wrong("a decimal's text", value);
    if (decimals === "BASE64") return base64(decimalToBytes(value, scale));
    return decimalText(unscaledOf(value, scale), scale);
  };
}

const base64: Writer = (value) =>
  value instanceof Uint8Array ? `"${value.toBase64()}"` : fail("bytes", value);

function list(write: Writer): Writer {
  return (value) => {
    if (!Array.isArray(value)) throw wrong("an array", value);
    return `[${value.map((item, index) => member(index, write, item)).join()}]`;
  };
}

function map({ keys, values }: Schema, dialect: WriterDialect): Writer {
  const [writeKey, writeValue] = [nullable(keys!, dialect), nullable(values!, dialect)];
  const isObject = keys!.type === "string";
  const pairs = dialect.entries === "pairs" ? ["[", ",", "]"] : ['{"key":', ',"value":', "}"];
  const [before, between, behind] = isObject ? ["", ":", ""] : pairs;
  return (value) => {
    if (!(value instanceof Map) && !isStruct(value)) throw wrong("a map", value);
    const entries = (value instanceof Map ? [...value] : Object.entries(value)).map(
      ([key, item]) => before + writeKey(key) + between + member(key, writeValue, item) + behind,
    );
    return isObject ? `{${entries.join()}}` : `[${entries.join()}]`;
  };
}

const unwritten = Symbol("unwritten");

function struct({ fields = [] }: Schema, dialect: WriterDialect): Writer {
  const names = fields.map(({ name }) => name);
  const heads = names.map((name, index) => `${index === 0 ? "" : ","}${quoted(name)}:`);
  const writers = fields.map(({ schema }) => nullable(schema, dialect));
  const isInherited = names.map((name) => name in Object.prototype);
  // The last struct's members and their texts. Most of a change event's are those of the event before; and one join is
  // cheaper than the hundred pieces that `+` leaves to be joined later.
  const last: unknown[] = names.map(() => unwritten);
  const texts = ["{", ...heads, "}"];
  return (value) => {
    if (typeof value !== "object" || Array.isArray(value)) throw wrong("a struct", value);
    const members = value as Record<string, unknown>;
    let index = 0;
    try {
      for (; index < names.length; index++) {
        const isAbsent = isInherited[index] && !Object.hasOwn(members, names[index]);
        const member = isAbsent ? null : members[names[index]];
        if (Object.is(member, last[index])) continue;
        texts[index + 1] = heads[index] + writers[index](member);
        last[index] = typeof member === "object" && member !== null ? unwritten : member;
      }
    } catch (thrown) {
      throw within(names[index], thrown);
    }
    return texts.join("");
  };
}

/** `convert(value)`; a Mismatch gets the step into its path. */
export function member<T>(step: unknown, convert: (value: unknown) => T, value: unknown): T {
  try {
    return convert(value);
  } catch (thrown) {
    throw within(String(step), thrown);
  }
}

const quoted = (text: string): string => JSON.stringify(text);

/** The value itself is not shown: messages go to logs and statuses, which others may read. */
export const wrong = (wanted: string, value: unknown): Mismatch =>
  new Mismatch(`must be ${wanted}, got ${kindOf(value)}`);

export function fail(wanted: string, value: unknown): never {
  throw wrong(wanted, value);
}
