// What a registered schema means to SQL. The registry's codecs speak a JSON of their own for each schema language; a
// shape names the SQL type of a part of a schema, and turns that JSON into the plain one of json-values.ts and back.

import { objectFrom } from "../../bytes/numeric-names.ts";
import type { Codec } from "../../registry/codec.ts";
import { isJsonObject, parseExact } from "../../registry/exact-json.ts";
import type { SchemaSource, SchemaType } from "../../registry/format.ts";
import { fail } from "../errors.ts";
import { arrayOf, mapOf, STRING, type SqlType } from "../types.ts";
import type { FormatSpec } from "./format.ts";

/** Of JSON that is not null. */
type Change = (json: never) => unknown;

export interface Shape {
  /** With names as the schema has them. undefined: SQL has no such type, as for a recursive one. */
  readonly type: SqlType | undefined;
  /** Absent: the two are alike. */
  readonly toPlain?: Change | undefined;
  readonly fromPlain?: Change | undefined;
  /** What is written for null; default: null. A member that is undefined is left out. */
  readonly forNull?: { readonly json: unknown };
  /** Of a struct. */
  readonly members?: readonly Member[];
  /** Where data does not name its branch of a union: how many parts of it this one would lose. Infinity: it is of another kind. */
  readonly lossOf?: (json: unknown) => number;
}

/** A schema language. */
export interface Language {
  readonly type: SchemaType;
  codecOf(source: SchemaSource): Codec;
  /** The further checks of a schema that print() made. Throws InvalidSchema. */
  validate?(source: SchemaSource): void;
  /** The schema of values of a type. */
  print(type: SqlType, spec: FormatSpec): string;
  /** `name`: of the message that is meant, where a schema has several. */
  shapeOf(source: SchemaSource, name: string | undefined): Shape;
}

export const unknownShape: Shape = { type: undefined };

/** An object of any members is its JSON text. */
export const objectTextShape: Shape = {
  type: STRING,
  fromPlain: (json: unknown) => (typeof json === "string" ? parseExact(json) : json),
};

export function toPlain(shape: Shape, json: unknown): unknown {
  return json === null || json === undefined || !shape.toPlain
    ? json
    : shape.toPlain(json as never);
}

export function fromPlain(shape: Shape, json: unknown): unknown {
  if (json === null || json === undefined) return shape.forNull ? shape.forNull.json : null;
  return shape.fromPlain ? shape.fromPlain(json as never) : json;
}

export function arrayShape(item: Shape): Shape {
  return {
    type: item.type && arrayOf(item.type),
    toPlain: item.toPlain && ((items: unknown[]) => items.map((one) => toPlain(item, one))),
    fromPlain: (items: unknown[]) => items.map((one) => fromPlain(item, one) ?? null),
  };
}

/** A map as an object. */
export function mapShape(value: Shape): Shape {
  const each = (change: typeof toPlain) => (map: object) =>
    objectFrom(Object.entries(map).map(([key, item]) => [key, change(value, item) ?? null]));
  return {
    type: value.type && mapOf(STRING, value.type),
    toPlain: value.toPlain && each(toPlain),
    fromPlain: each(fromPlain),
  };
}

/** A map as a list of { key, value }, as Kafka Connect writes it. Keys become strings. */
export function entriesShape(key: Shape, value: Shape): Shape {
  const kind = key.type?.kind ?? "";
  const isKey = ["STRING", "INTEGER", "BIGINT", "BOOLEAN"].includes(kind);
  return {
    type: isKey ? mapShape(value).type : undefined,
    toPlain: (entries: { key: unknown; value: unknown }[]) =>
      objectFrom(entries.map((entry) => [keyText(entry.key), toPlain(value, entry.value)])),
    fromPlain: (map: object) =>
      Object.entries(map).map(([name, item]) => ({
        key: kind === "STRING" ? name : parseExact(name),
        value: fromPlain(value, item),
      })),
  };
}

const keyText = (key: unknown): string =>
  typeof key === "string" ? key : (JSON.stringify(key) ?? "undefined");

export interface Member {
  readonly name: string;
  readonly shape: Shape;
  /** An object without it is of another branch. */
  readonly isRequired?: boolean;
}

/** A column is written to the member of its name, or of its name in another case. */
export function placesAmong(members: readonly { name: string }[]) {
  const places = new Map(members.map(({ name }, at) => [name.toUpperCase(), at]));
  for (const [at, { name }] of members.entries()) places.set(name, at);
  return (name: string) => places.get(name) ?? places.get(name.replaceAll(".", "_"));
}

/** To write a column that has no member to itself is an error. */
export function structShape(members: readonly Member[]): Shape {
  const fields = members.flatMap(({ name, shape: { type } }) => (type ? [{ name, type }] : []));
  const changed = members.filter(({ shape }) => shape.toPlain !== undefined);
  const placeOf = placesAmong(members);
  const read = (json: Record<string, unknown>) => {
    for (const { name, shape } of changed)
      if (Object.hasOwn(json, name)) json[name] = toPlain(shape, json[name]);
    return json;
  };
  return {
    type: { kind: "STRUCT", fields },
    members,
    toPlain: changed.length === 0 ? undefined : read,
    fromPlain(json: object) {
      const values: unknown[] = [];
      for (const [name, value] of Object.entries(json)) {
        const at = placeOf(name);
        if (at === undefined || at in values)
          fail("invalid_value", `The registered schema has no field ${name}`);
        values[at] = value;
      }
      return objectFrom(members.map(({ name, shape }, at) => [name, fromPlain(shape, values[at])]));
    },
  };
}

export interface Branch extends Member {
  wrap?(json: unknown): unknown;
}

/** A choice of several types is a struct with a field for each, of which one is set. `pick`: the index of the
 *  branch that JSON of the union is of, or -1, and its value there. */
export function unionShape(
  branches: readonly Branch[],
  pick: (json: unknown) => [at: number, value: unknown],
): Shape {
  return {
    type: structShape(branches).type,
    toPlain(json: unknown) {
      const [at, value] = pick(json);
      return at < 0 ? null : { [branches[at].name]: toPlain(branches[at].shape, value) };
    },
    fromPlain(json: unknown) {
      const [name, value] =
        Object.entries(isJsonObject(json) ? json : {}).find((member) => member[1] !== null) ?? [];
      const branch = branches.find((one) => one.name.toUpperCase() === name?.toUpperCase());
      if (branch === undefined) return null;
      return branch.wrap?.(fromPlain(branch.shape, value)) ?? fromPlain(branch.shape, value);
    },
  };
}

/** A few named types that use each other twice stand for millions of fields. */
const partsMax = 20_000;

/** `make` for the parts of one schema: a part within itself has no type. Throws SqlError (limit_exceeded). */
export function shaping<Part>(
  make: (part: Part, shapeOf: (part: Part) => Shape) => Shape,
): (part: Part) => Shape {
  const open = new Set<Part>();
  let count = 0;
  const shapeOf = (part: Part): Shape => {
    if (open.has(part)) return unknownShape;
    if (++count > partsMax) fail("limit_exceeded", `A schema may stand for ${partsMax} fields`);
    open.add(part);
    const shape = make(part, shapeOf);
    open.delete(part);
    return shape;
  };
  return shapeOf;
}
