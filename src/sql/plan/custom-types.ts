// CREATE TYPE and DROP TYPE. A name is replaced by its type wherever it is used, so dropping it changes no source.

import { resolveType, simpleTypes } from "../resolve-type.ts";
import type { Catalogue } from "../catalogue.ts";
import { fail } from "../errors.ts";
import { parseType } from "../parser.ts";
import type { ChangePlan } from "../plan.ts";
import { printName } from "../printer.ts";
import type { Statement } from "../syntax.ts";
import { typesIn, typeText, type SqlType } from "../types.ts";
import { change } from "./change.ts";

export function createType(
  statement: Extract<Statement, { kind: "createType" }>,
  catalogue: Catalogue,
): ChangePlan {
  const { name } = statement;
  if (simpleTypes.has(name.toUpperCase()))
    fail("already_exists", `${name} is a type of the language`);
  const existing = catalogue.types.get(name);
  if (existing !== undefined) {
    const message = `The type ${printName(name)} exists already, as ${typeText(existing)}`;
    return statement.ifNotExists ? change(message) : fail("already_exists", message);
  }
  const value = bounded(resolveType(statement.type));
  // Made of other types, it may be nested deeper than the parser, which reads it at each use, allows.
  parseType(typeText(value));
  return change(`Type ${printName(name)} created`, { changes: [{ of: "types", name, value }] });
}

const typePartsMax = 5_000;

/** A type, or a subquery's column, may be made of two of the one before it, and so double with each. Throws SqlError. */
export function bounded(type: SqlType): SqlType {
  if (typesIn(type).drop(typePartsMax).next().done) return type;
  return fail("limit_exceeded", `A type may have ${typePartsMax} parts`);
}

export function dropType(
  { name, ifExists }: Extract<Statement, { kind: "dropType" }>,
  catalogue: Catalogue,
): ChangePlan {
  if (catalogue.types.has(name))
    return change(`Type ${printName(name)} dropped`, {
      changes: [{ of: "types", name, value: null }],
    });
  const message = `The type ${printName(name)} does not exist`;
  return ifExists ? change(message) : fail("invalid_type", message);
}
