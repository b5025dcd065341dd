// An Avro schema as a graph: a named type is one object wherever it is used, so a recursive schema has cycles.
// Source: Apache Avro 1.12, Specification.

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
}

/** By which a union tells its branches apart. */
export const nameOf = (type: AvroType): string => ("name" in type ? type.name : type.kind);

export const simpleName = (name: string): string => name.slice(name.lastIndexOf(".") + 1);

export const namespaceOf = (name: string): string =>
  name.slice(0, Math.max(0, name.lastIndexOf(".")));

/** Whether plain JSON shows a value of this branch as {"its.Name": value}: another branch is an object too. */
export function isWrapped({ branches }: AvroUnion, branch: AvroType): boolean {
  return isObject(branch) && branches.some((other) => other !== branch && isObject(other));
}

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
