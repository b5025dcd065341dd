// Steps in words, for EXPLAIN: in the order in which a record passes them, each with what it keeps.

import { printDuration, printExpression, printName, printWindow, printWithin } from "../printer.ts";
import type { Expression } from "../syntax.ts";
import { typeText, type Column } from "../types.ts";
import { joinGraceOf } from "./joins.ts";
import type { Aggregation, Joining, Step } from "./steps.ts";

/** A line for each step; what feeds the right side of a join stands indented below it. */
export function describeSteps(step: Step): string[] {
  const kept = keptBy(step);
  const own = describeStep(step) + (kept === undefined ? "" : `  [keeps ${kept}]`);
  if (step.kind === "read") return [own];
  if (step.kind !== "join") return [...describeSteps(step.input), own];
  return [
    ...describeSteps(step.left),
    own,
    ...describeSteps(step.right).map((line) => `    ${line}`),
  ];
}

const listed = (expressions: readonly Expression[]): string =>
  expressions.map(printExpression).join(", ");

export function describeStep(step: Step): string {
  switch (step.kind) {
    case "read":
      return `read the ${step.source.kind} ${printName(step.source.name)} from the topic ${step.source.topic?.name}`;
    case "filter":
      return `keep the rows where ${printExpression(step.condition)}`;
    case "rekey":
      return step.by.length === 0 ? "drop the key" : `key the rows by ${listed(step.by)}`;
    case "explode":
      return `make a row for each of ${listed(step.calls)}`;
    case "project":
      return `select ${listed(step.expressions)}`;
    case "aggregate":
      return describeAggregation(step);
    default:
      return describeJoin(step);
  }
}

function describeAggregation({ by, calls, windows, final }: Aggregation): string {
  return [
    calls.length === 0 ? "make one row" : `compute ${listed(calls)}`,
    by.length === 0 ? "over all rows" : `for each ${listed(by)}`,
    ...(windows ? [`in windows ${printWindow(windows)}`] : []),
    ...(final ? ["and wait until a window has closed"] : []),
  ].join(" ");
}

function describeJoin({ type, on, within, foreignKey, left, right }: Joining): string {
  const how = within
    ? printWithin(within)
    : foreignKey
      ? "by foreign key"
      : left.yields === "stream"
        ? "as it is at that moment"
        : "by key";
  return `${type} join the ${right.yields} below ${how}, on ${printExpression(on)}`;
}

function keptBy(step: Step): string | undefined {
  if (step.kind === "read") return step.yields === "table" ? "every row" : undefined;
  if (step.kind === "aggregate")
    return step.windows ? "a row for each group and open window" : "a row for each group";
  if (step.kind !== "join") return undefined;
  if (step.within === undefined) return step.yields === "table" ? "both tables" : "the table";
  return `both sides' records for ${printDuration(step.within.beforeMs + step.within.afterMs + joinGraceOf(step.within))}`;
}

export const columnsText = (columns: readonly Column[]): string =>
  `(${columns.map(({ name, type }) => `${printName(name)} ${typeText(type)}`).join(", ")})`;
