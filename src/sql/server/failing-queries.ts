// The warning of a pull query whose tables stand still, because a query that leads to them fails.
//
// Cost: a node asks after each such query once a second at most. Pull queries are answered from this node's copies, so they
// wait only briefly for a node that is silent, and then go without the warning.

import { anonymous } from "../../authorize.ts";
import type { JobSpec } from "../../jobs/job.ts";
import { within } from "../../world.ts";
import type { PersistentQuery } from "../catalogue.ts";
import type { QueryFacts } from "./events.ts";
import { factsOf } from "./queries.ts";
import { factsFor, showsQuery } from "./rights.ts";
import type { ScriptParts } from "./script.ts";

type Spec = JobSpec<PersistentQuery>;

const freshMs = 1_000;
const waitMsMax = 250;
/** A node has one object for each revision of a query. */
const looks = new WeakMap<Spec, { until: number; facts: Promise<QueryFacts | undefined> }>();

/** For the sources of these names; null: no query is known to fail. Only who may see the query hears which. */
export async function warningOfFailure(
  parts: ScriptParts,
  queries: readonly Spec[],
  names: readonly string[],
): Promise<string | null> {
  const specs = leadingTo(names, queries);
  const all = await Promise.all(specs.map((spec) => lookAt(parts, spec)));
  const at = all.findIndex((facts) => facts?.trace);
  if (at < 0) return null;
  const { config, principal } = specs[at];
  if (!showsQuery(parts.rights, config))
    return "These rows may be old: a query that leads to them fails. SHOW QUERIES tells its owner why";
  const why = factsFor(parts.rights, all[at]!).trace!.split("\n")[0];
  const remake = config.role === "create" ? "CREATE OR REPLACE it" : "end it and make it again";
  const cure =
    principal === anonymous.principal && parts.owner.principal !== principal
      ? `It runs as ${principal}: to give it your rights, ${remake}`
      : "Unless it must be made again, it goes on by itself once that is mended";
  return `These rows may be old: the query ${config.id} fails (${why}). ${cure}`;
}

function leadingTo(names: readonly string[], queries: readonly Spec[]): Spec[] {
  const writers = Map.groupBy(queries, ({ config }) => config.sink.name);
  const sources = new Set(names);
  for (const name of sources)
    for (const { config } of writers.get(name) ?? [])
      for (const source of config.reads) sources.add(source.name);
  return [...sources].flatMap((name) => writers.get(name) ?? []);
}

function lookAt({ jobs, world }: ScriptParts, spec: Spec): Promise<QueryFacts | undefined> {
  const last = looks.get(spec);
  if (last !== undefined && world.monotonic() < last.until) return last.facts;
  const facts = within(
    world,
    waitMsMax,
    factsOf(jobs, spec).catch(() => undefined),
  );
  looks.set(spec, { until: world.monotonic() + freshMs, facts });
  return facts;
}
