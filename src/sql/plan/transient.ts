// A SELECT by itself: with EMIT it is a push query, without it a pull query, over views or over what a stream holds now.

import { fail } from "../errors.ts";
import type { Planning, PullPlan, PushPlan } from "../plan.ts";
import { printName, printQuery } from "../printer.ts";
import type { Query, Relation } from "../syntax.ts";
import { startOf } from "./properties.ts";
import { outputsOf } from "./result.ts";
import { analyse, relationsMax } from "./select.ts";
import { readsOf, stepsOf } from "./steps.ts";

export const planSelect = (query: Query, context: Planning): PushPlan | PullPlan =>
  planPull(query, context.catalogue) ?? pushPlan(query, context);

/** null: it is not over views. Compiles nothing, so a node's own thread may call it. */
export function planPull(query: Query, catalogue: Planning["catalogue"]): PullPlan | null {
  if (query.emit !== undefined) return null;
  const views = [...namesRead(query)];
  if (views.length > relationsMax)
    fail("limit_exceeded", `A query may read ${relationsMax} sources, found ${views.length}`);
  const sources = views.flatMap((name) => catalogue.sources.get(name) ?? []);
  if (sources.some(({ kind }) => kind === "stream")) return null;
  const bare = sources.find(({ view }) => view === undefined);
  if (bare !== undefined) {
    const name = printName(bare.name);
    fail(
      "invalid_statement",
      `No query keeps the rows of ${name}, so they cannot be asked: add EMIT CHANGES to follow them, or keep them with CREATE VIEW .. AS SELECT * FROM ${name}`,
    );
  }
  return { kind: "pull", query, views };
}

/** The names in FROM and JOIN, at any depth, that no WITH has given. */
function namesRead(tree: Query): Set<string> {
  const [found, given] = [new Set<string>(), new Set<string>()];
  const visit = (part: unknown): void => {
    if (typeof part !== "object" || part === null) return;
    const relation = part as Relation;
    if (relation.kind === "source" && !given.has(relation.name)) found.add(relation.name);
    if (!Object.hasOwn(part, "with")) return Object.values(part).forEach(visit);
    const { with: named, ...rest } = part as Query;
    const own = named.filter(({ name }) => !given.has(name));
    for (const { name, query } of named) {
      visit(query);
      given.add(name);
    }
    visit(rest);
    for (const { name } of own) given.delete(name);
  };
  visit(tree);
  return found;
}

function pushPlan(query: Query, { catalogue, environment, settings }: Planning): PushPlan {
  const untilEnd = query.emit === undefined;
  const { step, outputs } = analyse(query, {
    sources: catalogue.sources,
    environment,
    dialect: "ksql",
  });
  if (
    untilEnd &&
    (query.partitionBy.length > 0 ||
      stepsOf(step).some(({ kind }) => kind === "aggregate" || kind === "join"))
  )
    fail(
      "unsupported",
      "A pull query over a stream can only filter and select: add EMIT CHANGES, or make a view of the query and ask that",
    );
  const keys = step.key.flatMap((part) => outputsOf(part, outputs));
  const { limit } = query;
  if (limit !== undefined && (limit.kind !== "integer" || limit.text.startsWith("-")))
    fail("invalid_statement", "LIMIT takes a whole number that is not negative");
  return {
    kind: "push",
    query: {
      select: printQuery(query),
      reads: readsOf(step, catalogue.sources),
      from: untilEnd ? "earliest" : (startOf(settings) ?? "latest"),
      settings,
    },
    columns: outputs.map((output) => ({
      name: output.name,
      type: output.type,
      key: keys.includes(output),
    })),
    yields: step.yields,
    ...(limit && { limit: Number(limit.text) }),
    untilEnd,
    resumes:
      step.yields === "stream" &&
      stepsOf(step).every(
        (each) => each.kind !== "aggregate" && !(each.kind === "join" && each.within),
      ),
  };
}
