// What the conditions of a pull query say about single columns: `total > 100`, `id IN (1, 2)`, `c.id = o.customer`. By
// these SQLite reads fewer rows, and a join finds its partners.
//
// Promise: they only narrow. No row that a condition lets pass falls outside them, and the condition still decides.

import type { SqlValue } from "../../journal/sqlite.ts";
import type { ViewColumn } from "../../views/table.ts";
import { cellOf, cellTypeOf, typeOfColumn } from "../cells.ts";
import { coercionOf } from "../coerce.ts";
import type { Compiled } from "../compile.ts";
import type { Expression } from "../syntax.ts";
import { parseTimestamp } from "../time-text.ts";
import { BIGINT, type Row, type SqlType, type Value } from "../types.ts";
import { isVolatile, nodesOf } from "../walk.ts";
import type { Frame, Input } from "./frame.ts";
import type { Bound } from "./scan.ts";

/** A column of an input against values that are known before that input is read. "=" with several is IN. */
export interface Restriction {
  readonly column: number;
  readonly operator: Bound["operator"];
  readonly operands: readonly Expression[];
  /** Whether the values are the same for every row. */
  readonly isConstant: boolean;
}

const mirrored: Readonly<Partial<Record<string, Bound["operator"]>>> = {
  "=": "=",
  "<": ">",
  "<=": ">=",
  ">": "<",
  ">=": "<=",
};
/** SQLite takes so many values and so deep a condition, with room to spare. */
const operandsMax = 1_000;
const restrictionsMax = 20;

export function restrictionsOf(
  condition: Expression | undefined,
  input: Input,
  frame: Frame,
): Restriction[] {
  const place = frame.inputs.indexOf(input);
  const isKnown = (node: Expression) => {
    if (node.kind !== "column")
      return !("query" in node) && node.kind !== "lambda" && !isVolatile(node);
    const found = frame.find(node);
    return found === undefined || frame.inputs.indexOf(found.input) < place;
  };
  const restriction = (
    side: Expression,
    operator: Bound["operator"],
    operands: readonly Expression[],
  ): Restriction[] => {
    const found = side.kind === "column" ? frame.find(side) : undefined;
    const nodes = operands.flatMap(nodesOf);
    if (found?.input !== input || operands.length > operandsMax || !nodes.every(isKnown)) return [];
    return [
      {
        column: found.at,
        operator,
        operands,
        isConstant: nodes.every(({ kind }) => kind !== "column"),
      },
    ];
  };
  const of = (node: Expression): Restriction[] => {
    if (node.kind === "in") return restriction(node.operand, "=", node.list);
    if (node.kind === "between")
      return [
        ...restriction(node.operand, ">=", [node.low]),
        ...restriction(node.operand, "<=", [node.high]),
      ];
    if (node.kind === "logical")
      return (node.operator === "AND" ? both : either)(of(node.left), of(node.right));
    const reverse = node.kind === "comparison" ? mirrored[node.operator] : undefined;
    if (node.kind !== "comparison" || reverse === undefined) return [];
    return [
      ...restriction(node.left, mirrored[reverse]!, [node.right]),
      ...restriction(node.right, reverse, [node.left]),
    ];
  };
  return condition === undefined ? [] : of(condition).slice(0, restrictionsMax);
}

const both = (left: Restriction[], right: Restriction[]): Restriction[] => [...left, ...right];

/** `id = 1 OR id = 2` is an IN. */
function either(left: Restriction[], right: Restriction[]): Restriction[] {
  return left.flatMap((one) => {
    const other = right.find(({ column, operator }) => column === one.column && operator === "=");
    if (
      one.operator !== "=" ||
      other === undefined ||
      one.operands.length + other.operands.length > operandsMax
    )
      return [];
    return [
      {
        ...one,
        operands: [...one.operands, ...other.operands],
        isConstant: one.isConstant && other.isConstant,
      },
    ];
  });
}

/** What gives the bound for the row at hand; that gives undefined where cells would compare otherwise than values. */
export function boundOf(
  restriction: Restriction,
  { column, operands }: { column: ViewColumn; operands: readonly Compiled[] },
): ((row: Row) => Bound | undefined) | undefined {
  const type = typeOfColumn(column);
  const { operator } = restriction;
  const conversions = operands.map((operand) =>
    conversionTo(type, { from: operand.type, name: column.name }),
  );
  if (cellTypeOf(type) === "json" || (operator !== "=" && !sortsAsCells(type))) return undefined;
  if (conversions.includes(undefined)) return undefined;
  const cell = cellOf(type);
  // Strings are compared in UTF-16 and lie in UTF-8. An app's numbers are read as doubles and may lie as integers.
  const isDoubtful = (value: Value) =>
    typeof value === "string"
      ? (operator !== "=" || !value.isWellFormed()) && /[\ud800-\uffff]/.test(value)
      : type.kind === "DOUBLE" && value !== null && !(Math.abs(value as number) < 2 ** 53);
  return (row) => {
    try {
      const values = operands.map(({ evaluate }, at) => conversions[at]!(evaluate(row)));
      return values.some(isDoubtful)
        ? undefined
        : { column: restriction.column, operator, cells: values.map(cell) as SqlValue[] };
    } catch {
      // The column's type does not hold it exactly.
      return undefined;
    }
  };
}

export function sortsAsCells(type: SqlType): boolean {
  const cellType = cellTypeOf(type);
  return cellType !== "json" && (type.kind !== "DECIMAL" || cellType === "integer");
}

function conversionTo(
  type: SqlType,
  { from, name }: { from: SqlType | null; name: string },
): ((value: Value) => Value) | undefined {
  if (
    type.kind === "BIGINT" &&
    from?.kind === "STRING" &&
    /^(?:ROWTIME|WINDOWSTART|WINDOWEND)$/.test(name)
  )
    return (text) => parseTimestamp(text as string);
  return coercionOf(from, type.kind === "INTEGER" ? BIGINT : type);
}
