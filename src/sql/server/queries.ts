// The life of persistent queries, as the node that took the statement sees it: their start, their state, what they leave.

import { namesOf } from "../../app-names.ts";
import type { Broker } from "../../broker/broker.ts";
import { granted, messageOf } from "../../errors.ts";
import { firstOf, type Jobs, type JobSpec } from "../../jobs/job.ts";
import { topicOfView } from "../../views/table.ts";
import type { Views } from "../../views/views.ts";
import type { PersistentQuery } from "../catalogue.ts";
import { fail } from "../errors.ts";
import { printName } from "../printer.ts";
import type { QueryFacts } from "./events.ts";
import { aclNameOf, appOf, jobOfQuery, StoredCatalogue } from "./stored-catalogue.ts";

interface ViewParts {
  readonly broker: Broker;
  readonly views: () => Promise<Views>;
}

type RemovalParts = ViewParts & { readonly jobs: Jobs };

/** One that was terminated meanwhile is "stopped". Rejects with a Fault. */
export async function factsOf(jobs: Jobs, spec: JobSpec<PersistentQuery>): Promise<QueryFacts> {
  const status = await jobs.status(spec);
  const gone = { state: "stopped", nodeId: null, trace: null, warnings: [], report: {} } as const;
  return {
    ...(!status.ok && status.code === "job_not_found" ? gone : granted(status).tasks[0]),
    query: spec.config,
    group: namesOf(appOf(spec)).lagGroup,
  };
}

/** Resolves once it knows where it begins in its topics, and its view can be asked; else with why it has not started. */
export async function awaitStart(
  jobs: Jobs,
  spec: JobSpec<PersistentQuery>,
  signal: AbortSignal,
): Promise<string | null> {
  try {
    await firstOf(jobs.ask(jobOfQuery(spec.config.id), "started", signal));
    return null;
  } catch (thrown) {
    const status = await jobs.status(spec);
    const trace = status.ok ? status.tasks[0].trace : null;
    return trace?.split("\n")[0] ?? messageOf(thrown);
  }
}

/**
 * Deletes the state of every query of that sink that the catalogue no longer has, and its view's name. A query that lives loses nothing.
 * Called before a query is made, too: the node that dropped the last one may have died half-way, or be at it still. Rejects with a Fault.
 */
export async function removeLeftovers(parts: RemovalParts, sink: string): Promise<void> {
  await removeStates(parts, sink);
  await removeViewName(parts, sink);
}

async function removeStates({ broker, jobs }: RemovalParts, sink: string): Promise<void> {
  const prefix = `${aclNameOf(sink)}.`;
  // Topics first: the catalogue that is read afterwards has every query that made one of them.
  const { items } = broker.topics.list({ prefix, after: "", limit: 1_000, internal: false });
  const apps = items.flatMap(({ name }) => /^(sql\.[\w-]+\.\d+)-changelog$/.exec(name)?.[1] ?? []);
  if (apps.length === 0) return;
  const stored = await StoredCatalogue.read(jobs);
  const living = new Set(stored.queries.map(appOf));
  for (const names of apps.filter((app) => !living.has(app)).map(namesOf)) {
    await deleteTopic(broker, names.changelog);
    // Who looks at lags would see it fall behind for a week.
    await broker.groups.ask(
      { kind: "deleteGroup", groupId: names.lagGroup },
      { where: "anywhere" },
    );
  }
}

/** The topic by which a name finds its view, if it leads to a former query of that sink: the node's rights reach other people's too. */
async function removeViewName({ broker, jobs, views }: RemovalParts, sink: string): Promise<void> {
  // Its id first: a query that is made meanwhile deletes this topic itself, and claims the name in a new one.
  const topic = broker.topics.named(topicOfView(sink));
  if (topic === null) return;
  const app = await (await views()).appOf(sink);
  if (app?.replace(/\.\d+$/, "") !== aclNameOf(sink)) return;
  const { queries } = await StoredCatalogue.read(jobs);
  if (!queries.map(appOf).includes(app)) await deleteTopic(broker, topic.name, topic.topicId);
}

/** Throws SqlError (already_exists) while a Streams app has a view of that name. */
export async function checkViewName({ broker, views }: ViewParts, name: string): Promise<void> {
  if (broker.topics.named(topicOfView(name)) === null) return;
  const app = await (await views()).appOf(name);
  if (app === null || app.startsWith(`${aclNameOf(name)}.`)) return;
  if (broker.topics.named(namesOf(app).changelog) !== null)
    fail("already_exists", `A Streams app has a view called ${printName(name)} already`);
}

async function deleteTopic(
  broker: Broker,
  name: string,
  topicId = broker.topics.named(name)?.topicId,
): Promise<void> {
  const deleted = await broker.topics.delete(name, { topicId, isLeftover: true });
  if (deleted.ok || deleted.code !== "unknown_topic_or_partition") granted(deleted);
}
