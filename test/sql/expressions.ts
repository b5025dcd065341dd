// Expressions over one made-up row, for tables of tests.

import { textOf } from "../../src/sql/cast.ts";
import { compile, type Scope } from "../../src/sql/compile.ts";
import { SqlError } from "../../src/sql/errors.ts";
import { parseExpression, parseType } from "../../src/sql/parser.ts";
import { resolveType } from "../../src/sql/resolve-type.ts";
import type { Column, StructType } from "../../src/sql/types.ts";

/** As in CREATE STREAM: "A INT, B STRING". */
export const columnsOf = (text: string): readonly Column[] =>
  (resolveType(parseType(`STRUCT<${text}>`)) as StructType).fields;

export function scopeOf(columns: readonly Column[], more: Partial<Scope> = {}): Scope {
  return {
    slotOf(node) {
      const index = columns.findIndex(({ name }) => node.kind === "column" && node.name === name);
      return index < 0 ? undefined : { index, type: columns[index].type };
    },
    clock: { now: () => 86_400_001, random: () => 0.25 },
    ...more,
  };
}

const columns = columnsOf(
  "NO_INT INT, NO_TEXT STRING, NO_BOOL BOOLEAN, BIG BIGINT, PRICE DECIMAL(4, 2), ROWTIME BIGINT",
);
const row = [null, null, null, 9007199254740993n, "12.50", 86_400_000];

/** The value as CAST gives it; "null!" where it was logged why; the code of a refusal. */
export function outcomeOf(text: string, more: Partial<Scope> = {}): string {
  const errors: SqlError[] = [];
  try {
    const { type, evaluate } = compile(
      parseExpression(text),
      scopeOf(columns, { ...more, log: (error) => errors.push(error) }),
    );
    return textOf(evaluate(row), type!) + (errors.length > 0 ? "!" : "");
  } catch (thrown) {
    if (thrown instanceof SqlError) return thrown.code;
    throw thrown;
  }
}

/** Lines of `expression  ==>  outcome`. */
export const casesOf = (table: string): string[][] =>
  table
    .trim()
    .split("\n")
    .filter(Boolean)
    .map((line) => line.split(" ==>").map((side) => side.trim()));
