// Parts the columns of a SELECT into the key and the value of the rows that a persistent query writes.

import {
  isSystemColumn,
  windowBounds,
  type PersistentQuery,
  type StreamingQuery,
} from "../catalogue.ts";
import { fail } from "../errors.ts";

import { printExpression, printName } from "../printer.ts";

import { analyse, reopened, type Dialect, type Output, type Selection } from "./select.ts";
import { asStored, sameExpression, type Environment, type KeyPart, type Step } from "./steps.ts";

export interface Result {
  readonly step: Step;
  /** One for each part of the step's key; none where a view does not select them all. */
  readonly keys: readonly Output[];
  readonly values: readonly Output[];
}

/** The steps of a query that was planned before. */
export function selectionOf(
  query: StreamingQuery,
  context: { environment: Environment; dialect: Dialect },
): Selection {
  const { query: tree, sources } = reopened(query);
  return analyse(tree, { ...context, sources, environment: asStored(context.environment) });
}

export function persistentResult(query: PersistentQuery, environment: Environment): Result {
  const hasTopic = query.sink.kind !== "view" && query.role !== "keep";
  return hasTopic
    ? topicResult(selectionOf(query, { environment, dialect: "ksql" }))
    : viewResult(selectionOf(query, { environment, dialect: "standard" }));
}

/** For a topic, whose records' keys hold the key columns and nothing else. Throws SqlError. */
export function topicResult({ step, outputs }: Selection): Result {
  if (step.yields === "table" && step.key.length === 0)
    fail(
      "invalid_statement",
      "A table needs a key, so its aggregates need a GROUP BY. For a single row of totals, use CREATE VIEW",
    );
  const keys = step.key.map((part) => {
    const found = outputsOf(part, outputs);
    if (found.length > 1)
      fail(
        "invalid_statement",
        `A key column is selected twice, as ${found.map(({ name }) => printName(name)).join(" and ")}: copy it into the value with AS_VALUE()`,
      );
    const wanted = part.spellings.map(printExpression).join(" or ") || "the key of its subquery";
    return (
      found[0] ??
      fail("invalid_statement", `The key is missing from the SELECT list: add ${wanted}`)
    );
  });
  const values = outputs.filter(
    (output) => !keys.includes(output) && !(output.starred && isBound(output, step)),
  );
  refuseReserved([...keys, ...values]);
  if (values.length === 0)
    fail("invalid_statement", "The SELECT list has only key columns: add one for the value");
  return { step, keys, values };
}

/** For a view, which has the bounds of its windows whether they are selected or not. Throws SqlError. */
export function viewResult({ step, outputs }: Selection): Result {
  const columns = outputs.filter((output) => !isBound(output, step));
  const found = step.key.flatMap((part) => outputsOf(part, columns).slice(0, 1));
  const keys = new Set(found).size === step.key.length ? found : [];
  refuseReserved(columns);
  return { step, keys, values: columns.filter((output) => !keys.includes(output)) };
}

/** Those that select the part, by the first of its spellings that is selected at all. */
export function outputsOf({ spellings }: KeyPart, outputs: readonly Output[]): Output[] {
  const bySpelling = spellings.map((spelling) =>
    outputs.filter(({ expression }) => sameExpression(expression, spelling)),
  );
  return bySpelling.find((found) => found.length > 0) ?? [];
}

const isBound = ({ name }: Output, step: Step): boolean =>
  step.window !== undefined && windowBounds.includes(name);

function refuseReserved(outputs: readonly Output[]): void {
  const reserved = outputs.find(({ name }) => isSystemColumn(name));
  if (reserved !== undefined)
    fail(
      "invalid_statement",
      `${reserved.name} is a reserved column name: leave it out, or give it another with AS`,
    );
}
