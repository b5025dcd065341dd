// A SELECT within an expression of a pull query: one value, EXISTS, or IN. It runs when its value is asked for: once, or
// for each row if it names columns of the SELECTs around it.

import { castOf } from "../cast.ts";
import { comparedType } from "../coerce.ts";
import { compile, type Scope, type Slot } from "../compile.ts";
import { fail } from "../errors.ts";
import { printExpression } from "../printer.ts";
import type { Expression } from "../syntax.ts";
import { BOOLEAN, typeText, type Row, type Value } from "../types.ts";
import { identityOf } from "../values.ts";
import type { Frame } from "./frame.ts";
import { select, type Context } from "./select.ts";

type Subquery = Extract<Expression, { query: unknown }>;

/** Throws SqlError. */
export function subquerySlot(
  node: Subquery,
  { frame, scope, context }: { frame: Frame; scope: Scope; context: Context },
): Slot {
  const selection = select(node.query, context, (column) => {
    const slot = scope.slotOf(column)!;
    return "read" in slot ? slot : { type: slot.type, read: () => frame.row[slot.index] };
  });
  const { columns, isCorrelated } = selection;
  const answer = <T>(of: (rows: IteratorObject<Row>) => T): (() => T | null) => {
    let known: { value: T } | undefined;
    return () => {
      try {
        if (known === undefined || isCorrelated)
          known = { value: of(Iterator.from(selection.rows())) };
        return known.value;
      } catch (thrown) {
        context.end(thrown);
        return null;
      }
    };
  };
  if (node.kind === "exists")
    return { type: BOOLEAN, read: answer((rows) => rows.some(() => true)) };
  if (columns.length !== 1)
    fail("invalid_statement", `This subquery must have one column, got ${columns.length}`);
  if (node.kind === "subquery") return { type: columns[0].type, read: answer(onlyValue) };
  const operand = compile(node.operand, scope);
  const type =
    comparedType(operand.type ?? columns[0].type, columns[0].type) ??
    fail(
      "type_mismatch",
      `Cannot compare ${printExpression(node.operand)} (${typeText(operand.type)}) to ${typeText(columns[0].type)} with IN`,
    );
  const [identity, ofOperand, ofColumn] = [
    identityOf(type),
    castOf(operand.type, type),
    castOf(columns[0].type, type),
  ];
  const members = answer((rows) => new Set(rows.map(([value]) => identity(ofColumn(value)))));
  return {
    type: BOOLEAN,
    read() {
      const value = operand.evaluate(frame.row);
      // A Set has NaN, though it equals nothing.
      if (value === null || Number.isNaN(value)) return false;
      return members()?.has(identity(ofOperand(value))) ?? false;
    },
  };
}

function onlyValue(rows: IteratorObject<Row>): Value {
  const [first, second] = rows.take(2).toArray();
  if (second !== undefined)
    fail("invalid_value", "A subquery that stands for one value gave several rows");
  return first?.[0] ?? null;
}
