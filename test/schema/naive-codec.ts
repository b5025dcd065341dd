// Kafka's encoding by a plain walk over the table of fields: what the compiled functions are compared with.

import { Buffer } from "node:buffer";
import * as fc from "fast-check";
import { unreachable } from "../../src/assert.ts";
import type { Field, Fields } from "../../src/schema/field.ts";
import type { Version } from "../../src/schema/compiler.ts";

type Value = Readonly<Record<string, unknown>>;

const isField = (of: Field["of"]): of is Field => of !== null && typeof of["kind"] === "string";
const has = (field: Field, version: number): boolean =>
  field.from <= version && version <= field.to;

function uvarint(value: number): number[] {
  return value < 128 ? [value] : [(value % 128) + 128, ...uvarint(Math.floor(value / 128))];
}

function integer(value: number, bytes: number): number[] {
  const all = Buffer.alloc(8);
  all.writeBigInt64BE(BigInt(value));
  return [...all.subarray(8 - bytes)];
}

export function encodeNaively(fields: Fields, value: Value, at: Version): number[] {
  const known = Object.entries(fields).filter(([, field]) => has(field, at.version));
  const inPlace = known.filter(([, { tag }]) => tag === null);
  const bytes = inPlace.flatMap(([name, field]) => encodeOne(field, value[name], at));
  if (!at.isFlexible) return bytes;
  const tagged = known
    .filter(([name, field]) => field.tag !== null && !isDefault(field, value[name]))
    .sort(([, a], [, b]) => a.tag! - b.tag!)
    .map(([name, field]) => {
      const one = encodeOne(field, value[name], at);
      return [...uvarint(field.tag!), ...uvarint(one.length), ...one];
    });
  return [...bytes, ...uvarint(tagged.length), ...tagged.flat()];
}

function isDefault(field: Field, value: unknown): boolean {
  if (field.kind === "array") return Array.isArray(value) && value.length === 0;
  if (field.kind === "struct" && value === null) return field.default === null;
  if (field.kind !== "struct") return value === field.default;
  const inner = Object.entries(field.of as Fields);
  return inner.every(([name, one]) => isDefault(one, (value as Value)[name]));
}

function encodeOne(field: Field, value: unknown, at: Version): number[] {
  const { kind, of } = field;
  const length = (count: number, fixed = 4): number[] =>
    at.isFlexible ? uvarint(count + 1) : integer(count, fixed);
  switch (kind) {
    case "bool":
      return [value === true ? 1 : 0];
    case "int8":
      return integer(value as number, 1);
    case "int16":
    case "uint16":
      return integer(value as number, 2);
    case "int32":
      return integer(value as number, 4);
    case "int64":
      return integer(value as number, 8);
    case "float64":
      return [...Buffer.from(Float64Array.of(value as number).buffer).swap64()];
    case "uuid":
      return [...Buffer.from((value as string).replaceAll("-", ""), "hex")];
    case "string": {
      const text = value === null ? null : Buffer.from(value as string);
      return text === null ? length(-1, 2) : [...length(text.length, 2), ...text];
    }
    case "bytes":
      return value === null
        ? length(-1)
        : [...length((value as Uint8Array).length), ...(value as Uint8Array)];
    case "records": {
      const all = value === null ? null : Buffer.concat(value as Uint8Array[]);
      return all === null ? length(-1) : [...length(all.length), ...all];
    }
    case "array": {
      if (value === null) return length(-1);
      const one = (element: unknown): number[] =>
        isField(of)
          ? encodeOne(of, element, at)
          : encodeNaively(of as Fields, element as Value, at);
      return [...length((value as unknown[]).length), ...(value as unknown[]).flatMap(one)];
    }
    case "struct": {
      const mark = field.nullable <= at.version ? [value === null ? 255 : 1] : [];
      return value === null ? mark : [...mark, ...encodeNaively(of as Fields, value as Value, at)];
    }
    default:
      return unreachable(kind);
  }
}

/** Any value that this version can hold; what it lacks is left out. */
export function valuesOf(fields: Fields, version: number): fc.Arbitrary<Value> {
  const known = Object.entries(fields).filter(([, field]) => has(field, version));
  return fc.record(Object.fromEntries(known.map(([name, field]) => [name, anyOf(field, version)])));
}

function anyOf(field: Field, version: number): fc.Arbitrary<unknown> {
  const some = someOf(field, version);
  return field.nullable <= version ? fc.option(some, { nil: null }) : some;
}

const ints = (bits: number): fc.Arbitrary<number> =>
  fc.integer({ min: -(2 ** (bits - 1)), max: 2 ** (bits - 1) - 1 });

function someOf({ kind, of }: Field, version: number): fc.Arbitrary<unknown> {
  switch (kind) {
    case "bool":
      return fc.boolean();
    case "int8":
      return ints(8);
    case "int16":
      return ints(16);
    case "uint16":
      return fc.integer({ min: 0, max: 65_535 });
    case "int32":
      return ints(32);
    case "int64":
      return fc.maxSafeInteger();
    case "float64":
      return fc.double({ noNaN: true });
    case "uuid":
      return fc.uuid();
    case "string":
      return fc.string({ unit: "grapheme", maxLength: 80 });
    case "bytes":
      return fc.uint8Array();
    case "records":
      return fc.array(fc.uint8Array({ minLength: 1 }), { maxLength: 2 });
    case "array":
      return fc.array(isField(of) ? anyOf(of, version) : valuesOf(of as Fields, version), {
        maxLength: 2,
      });
    case "struct":
      return valuesOf(of as Fields, version);
    default:
      return unreachable(kind);
  }
}
