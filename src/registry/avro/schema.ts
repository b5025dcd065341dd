// An Avro schema as a graph: a named type is one object wherever it is used, so a recursive schema has cycles.
// Source: Apache Avro 1.12, Specification.

import type { JsonForm } from "../format.ts";

export const primitives = [
  "null",
  "boolean",
  "int",
  "long",
  "float",
  "double",
  "bytes",
  "string",
] as const;

/** Attributes that Avro itself does not define, logicalType among them. Numbers are as exact-json.ts parses them. */
export type Properties = Record<string, unknown>;

interface Named {
  /** With its namespace, as are the aliases. */
  readonly name: string;
  readonly aliases: readonly string[];
  readonly doc: string | undefined;
  readonly properties: Properties;
}

export interface AvroField {
  readonly name: string;
  readonly type: AvroType;
  readonly aliases: readonly string[];
  readonly doc: string | undefined;
  /** undefined: it has none. */
  readonly default: unknown;
  readonly order: string;
  readonly properties: Properties;
}

export interface AvroRecord extends Named {
  readonly kind: "record";
  readonly isError: boolean;
  readonly fields: readonly AvroField[];
}

export interface AvroEnum extends Named {
  readonly kind: "enum";
  readonly symbols: readonly string[];
  readonly default: string | undefined;
}

export interface AvroFixed extends Named {
  readonly kind: "fixed";
  readonly size: number;
}

export interface AvroUnion {
  readonly kind: "union";
  readonly branches: readonly AvroType[];
}

export type NamedType = AvroRecord | AvroEnum | AvroFixed;

export type AvroType =
  | { readonly kind: (typeof primitives)[number]; readonly properties: Properties }
  | { readonly kind: "array"; readonly items: AvroType; readonly properties: Properties }
  | { readonly kind: "map"; readonly values: AvroType; readonly properties: Properties }
  | AvroUnion
  | NamedType;

export interface AvroSchema {
  readonly root: AvroType;
  /** Every named type by its full name. */
  readonly named: ReadonlyMap<string, NamedType>;
  /** Full names of those that its references define. */
  readonly imported: ReadonlySet<string>;
  /** Every copy of each type that a text names without defining it. Parsers differ in which one that means. */
  readonly candidates: readonly NamedType[];
}

/** By which a union tells its branches apart. */
export const nameOf = (type: AvroType): string => ("name" in type ? type.name : type.kind);

export const simpleName = (name: string): string => name.slice(name.lastIndexOf(".") + 1);

export const namespaceOf = (name: string): string =>
  name.slice(0, Math.max(0, name.lastIndexOf(".")));

/** Whether JSON shows a value of this branch as {"its.Name": value}. Plain JSON does where another is an object too. */
export function isWrapped({ branches }: AvroUnion, branch: AvroType, form?: JsonForm): boolean {
  // The usual union, asked about for each value.
  if (branches.length === 2 && branches[0].kind === "null") return false;
  const counts = form === "named" ? isPresent : isObject;
  return counts(branch) && branches.some((other) => other !== branch && counts(other));
}

/** A union as a struct: the branches but null, each by its simple name, or by `longName` where that is taken. */
export function membersOf({ branches }: AvroUnion): { name: string; type: AvroType }[] {
  const taken = new Set<string>();
  return branches.filter(isPresent).map((type) => {
    const simple = simpleName(nameOf(type));
    const name = taken.has(simple) ? longName(nameOf(type)) : simple;
    taken.add(name);
    return { name, type };
  });
}

/** "shop.v2.Paid" is "shop_v2_Paid". */
export const longName = (name: string): string =>
  `${namespaceOf(name).replaceAll(/[.-]/g, "_")}_${simpleName(name)}`;

export const entryName = "io.confluent.connect.avro.MapEntry";

/** Whether a list of these stands for a map, as Kafka Connect and ksqlDB write one. */
export function isEntry(type: AvroType): type is AvroRecord {
  if (type.kind !== "record" || type.fields.map(({ name }) => name).join() !== "key,value")
    return false;
  return type.properties["connect.internal.type"] === "MapEntry" || type.name.startsWith(entryName);
}

const isPresent = ({ kind }: AvroType): boolean => kind !== "null";

const isObject = ({ kind }: AvroType): boolean => kind === "record" || kind === "map";

/** Digits in all and behind the point; null: not a decimal, or an invalid one, which Avro takes as its bytes. */
export function decimalOf(
  type: AvroType,
): { readonly precision: number; readonly scale: number } | null {
  if (type.kind !== "bytes" && type.kind !== "fixed") return null;
  const { logicalType, precision, scale = 0 } = type.properties;
  if (logicalType !== "decimal" || typeof precision !== "number" || typeof scale !== "number")
    return null;
  const isValid = Number.isInteger(scale) && scale >= 0 && scale <= precision && precision <= 1_000;
  return isValid ? { precision, scale } : null;
}

/** The types directly within it. */
export function partsOf(type: AvroType): readonly AvroType[] {
  if (type.kind === "record") return type.fields.map((field) => field.type);
  if (type.kind === "union") return type.branches;
  return type.kind === "array" ? [type.items] : type.kind === "map" ? [type.values] : [];
}
