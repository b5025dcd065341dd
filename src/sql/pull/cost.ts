// Which queries and conditions may be compiled and run on the node's thread.
//
// Promise: a part counts as often as its value is worked through: the operand of BETWEEN twice, and an alias at each use.

import type { ViewColumn } from "../../views/table.ts";
import type { Expression, Query, SelectItem } from "../syntax.ts";
import type { SqlType } from "../types.ts";

const lightCostMax = 300;
/** Of all columns of one view, or all fields of one struct. */
const starCost = 30;
/** Each part may work through a whole type: `s IN (s, s, ..)` over 4,900 fields took 2 s. */
const workedCharsMax = 1_000_000;

/** Whether planning it and one row of it are sure to cost little. `columns`: all that it may use. */
export function isLight(tree: Query | Expression, columns: readonly ViewColumn[]): boolean {
  const chars = nestedChars(columns.map(({ declared }) => declared));
  const costMax = Math.min(lightCostMax, workedCharsMax / chars);
  const cost = costOf(tree);
  return cost <= costMax && cost + ("select" in tree ? outputsCost(tree) : 0) <= costMax;
}

/** Of a cell that a light condition may read. Each part may work through all of it, at up to 3 ns a character. */
export const cellCharsMaxOf = (condition: Expression): number =>
  Math.floor(100_000_000 / costOf(condition));

const typeChars = new WeakMap<object, number>();

/** Of the ARRAYs, MAPs and STRUCTs among these, as JSON: some 40 a field. Any writer of a changelog may have declared them. */
export function nestedChars(types: readonly unknown[]): number {
  let chars = 0;
  for (const type of types as readonly (SqlType | undefined)[]) {
    if (type?.kind !== "ARRAY" && type?.kind !== "MAP" && type?.kind !== "STRUCT") continue;
    if (!typeChars.has(type)) typeChars.set(type, JSON.stringify(type).length);
    chars += typeChars.get(type)!;
  }
  return chars;
}

/** What stars stand for, and the names and numbers of outputs in later clauses. */
function outputsCost({ select, joins, groupBy, having, orderBy }: Query): number {
  const stars = select.filter(({ kind }) => kind === "all").length;
  const dearest = Math.max(...select.map((item) => costOf(item) - 1));
  return starCost * stars * (1 + joins.length) + dearest * costOf([groupBy, having, orderBy]);
}

function costOf(part: unknown): number {
  if (typeof part === "string") return part.length >> 6;
  if (typeof part !== "object" || part === null) return 0;
  if ("query" in part) return Infinity;
  const node = part as Expression | SelectItem;
  let cost = "kind" in part ? 1 + extraCost(node) : 0;
  for (const [name, inner] of Object.entries(part))
    cost += costOf(inner) * (name === "operand" ? usesOfOperand(node) : 1);
  return cost;
}

function usesOfOperand(node: Expression | SelectItem): number {
  if (node.kind === "case") return node.branches.length;
  return node.kind === "between" ? 2 : 1;
}

function extraCost(node: Expression | SelectItem): number {
  if (node.kind === "call") return Infinity;
  if (node.kind === "cast") return 19;
  if (node.kind === "fields") return node.base.kind === "column" ? starCost : Infinity;
  return node.kind === "like" ? likeCost(node) : 0;
}

/** It takes the text's length times the pattern's, and `a + a + a` is a longer text than any row has. */
function likeCost({ operand, pattern }: Extract<Expression, { kind: "like" }>): number {
  const isPlain = operand.kind === "column" || operand.kind === "string";
  return isPlain && pattern.kind === "string" ? 3 * pattern.value.length : Infinity;
}
