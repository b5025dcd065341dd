// From a type as it was written to the type that it names.

import { fail } from "./errors.ts";
import type { FieldSyntax, TypeSyntax } from "./syntax.ts";
import { arrayOf, decimal, mapOf, structOf, type SimpleKind, type SqlType } from "./types.ts";

const kinds: Readonly<Record<string, SimpleKind>> = {
  BOOLEAN: "BOOLEAN",
  INT: "INTEGER",
  INTEGER: "INTEGER",
  BIGINT: "BIGINT",
  DOUBLE: "DOUBLE",
  STRING: "STRING",
  VARCHAR: "STRING",
  BYTES: "BYTES",
  DATE: "DATE",
  TIME: "TIME",
  TIMESTAMP: "TIMESTAMP",
};

/** By each of their names. */
export const simpleTypes: ReadonlyMap<string, SqlType> = new Map(
  Object.entries(kinds).map(([name, kind]) => [name, { kind }]),
);

/** Of what bind() has put the types of CREATE TYPE into. Throws SqlError (invalid_type). */
export function resolveType(syntax: TypeSyntax): SqlType {
  switch (syntax.kind) {
    case "decimal":
      return decimal(syntax.precision, syntax.scale);
    case "array":
      return arrayOf(resolveType(syntax.item));
    case "map":
      return mapOf(resolveType(syntax.key), resolveType(syntax.value));
    case "struct":
      return structOf(syntax.fields.map(resolveColumn));
    default:
      return (
        simpleTypes.get(syntax.name.toUpperCase()) ??
        fail("invalid_type", `Cannot resolve unknown type: ${syntax.name}`)
      );
  }
}

export function resolveColumn({ name, type }: FieldSyntax) {
  return { name, type: resolveType(type) };
}
