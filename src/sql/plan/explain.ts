// EXPLAIN: what a statement would do, or what a query does, as text for a person.
//
//   Query CTAS_REVENUE_4 begins at the earliest records.
//     read the stream ORDERS from the topic orders
//     compute SUM(ORDERS.TOTAL) for each ORDERS.COUNTRY  [keeps a row for each group]
//     write the table REVENUE to the topic REVENUE (key KAFKA, value JSON)
//     keep its rows in the view REVENUE, for pull queries
//   Columns:
//     COUNTRY STRING (key) = ORDERS.COUNTRY
//     TOTAL BIGINT = SUM(ORDERS.TOTAL)

import { plural } from "../../plural.ts";
import type { PersistentQuery } from "../catalogue.ts";
import { fail } from "../errors.ts";
import type { ChangePlan, ExplainPlan, Plan, Planning } from "../plan.ts";
import { printExpression, printName, printQuery } from "../printer.ts";
import { typeText } from "../types.ts";
import { describeSteps } from "./describe-steps.ts";
import { persistentResult, selectionOf } from "./result.ts";
import type { Output } from "./select.ts";

export function explainQuery(id: string, context: Planning): ExplainPlan {
  const query =
    context.catalogue.queries.get(id) ??
    fail("unknown_source", `No query has the id ${id}: SHOW QUERIES lists them`);
  return { ...explained(queryLines(query, context), namesRead(query)), query };
}

export function explainPlan(plan: Plan, context: Planning): ExplainPlan {
  switch (plan.kind) {
    case "explain":
      return plan;
    case "change":
      return explainChange(plan, context);
    case "insert":
      return explained([`Writes records to the topic ${plan.topic}.`], []);
    case "pull":
      return explained(
        [
          `A pull query: asks ${plan.views.map(printName).join(", ")} once, as they are now.`,
          `  ${printQuery(plan.query)}`,
        ],
        plan.views,
      );
    default: {
      const { step, outputs } = selectionOf(plan.query, {
        environment: context.environment,
        dialect: "ksql",
      });
      const end = plan.untilEnd ? "at the end of the topic" : "when it is closed";
      const lines = [
        `A ${plan.untilEnd ? "pull" : "push"} query: begins at the ${plan.query.from} records, and ends ${plan.limit === undefined ? end : `after ${plural(plan.limit, "row")}`}.`,
        ...indented(describeSteps(step)),
        ...columnLines(
          outputs,
          outputs.filter((_, at) => plan.columns[at].key),
        ),
      ];
      return explained(lines, namesRead(plan.query));
    }
  }
}

function explainChange(plan: ChangePlan, context: Planning): ExplainPlan {
  const queries = plan.changes.flatMap((each) => (each.of === "queries" ? (each.value ?? []) : []));
  const nouns = { sources: "source", types: "type", queries: "query" };
  const lines = [
    ...plan.createTopics.map(
      ({ name, partitions }) =>
        `Creates the topic ${name}, with ${plural(partitions, "partition")}.`,
    ),
    ...plan.registerSchemas.map(({ subject }) => `Registers a schema under ${subject}.`),
    ...plan.changes.map(
      ({ of, name, value }) =>
        `${value === null ? "Drops" : "Defines"} the ${nouns[of]} ${printName(name)}.`,
    ),
    ...plan.deleteTopics.map((name) => `Deletes the topic ${name}.`),
    ...queries.flatMap((query) => queryLines(query, context)),
  ];
  return explained(
    lines.length > 0 ? lines : [`Does nothing. ${plan.message}.`],
    queries.flatMap(namesRead),
  );
}

function queryLines(query: PersistentQuery, { environment }: Planning): string[] {
  const { step, keys, values } = persistentResult(query, environment);
  const { kind, name, topic, view } = query.sink;
  const ends = [
    topic &&
      query.role !== "keep" &&
      `write the ${kind} ${printName(name)} to the topic ${topic.name} (key ${topic.keyFormat.name}, value ${topic.valueFormat.name})`,
    view && `keep its rows in the view ${printName(name)}, for pull queries`,
  ];
  return [
    `Query ${query.id} begins at the ${query.from} records.`,
    ...indented([...describeSteps(step), ...ends.filter((line) => typeof line === "string")]),
    ...columnLines([...keys, ...values], keys),
  ];
}

function columnLines(outputs: readonly Output[], keys: readonly Output[]): string[] {
  const lines = outputs.map(
    (output) =>
      `${printName(output.name)} ${typeText(output.type)}${keys.includes(output) ? " (key)" : ""} = ${printExpression(output.expression)}`,
  );
  return ["Columns:", ...indented(lines)];
}

const namesRead = ({ reads }: Pick<PersistentQuery, "reads">): string[] =>
  reads.map(({ name }) => name);

const indented = (lines: readonly string[]): string[] => lines.map((line) => `  ${line}`);

const explained = (lines: readonly string[], sources: readonly string[]): ExplainPlan => ({
  kind: "explain",
  text: lines.join("\n"),
  sources,
});
