// From a type as it was written to the type that it names.

import { fail } from "./errors.ts";
import type { TypeSyntax } from "./syntax.ts";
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

/** What CREATE TYPE made under a name. */
export type NamedTypes = (name: string) => SqlType | undefined;

/** Throws SqlError (invalid_type). */
export function resolveType(syntax: TypeSyntax, named?: NamedTypes): SqlType {
  const resolve = (part: TypeSyntax) => resolveType(part, named);
  switch (syntax.kind) {
    case "decimal":
      return decimal(syntax.precision, syntax.scale);
    case "array":
      return arrayOf(resolve(syntax.item));
    case "map":
      return mapOf(resolve(syntax.key), resolve(syntax.value));
    case "struct":
      return structOf(syntax.fields.map(({ name, type }) => ({ name, type: resolve(type) })));
    default:
      return (
        simpleTypes.get(syntax.name.toUpperCase()) ??
        named?.(syntax.name) ??
        fail("invalid_type", `Cannot resolve unknown type: ${syntax.name}`)
      );
  }
}
