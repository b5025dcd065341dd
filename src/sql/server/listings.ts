// SHOW and DESCRIBE, where the catalogue has the answer. A list has only what its caller may see.

import type { Broker } from "../../broker/broker.ts";
import type { Jobs } from "../../jobs/job.ts";
import { sourceNamed, type PersistentQuery, type Source } from "../catalogue.ts";
import type { Listing, QueryFacts, SourceFacts } from "./events.ts";
import { factsOf } from "./queries.ts";
import { factsFor, showsQuery, showsSource, type Rights } from "./rights.ts";
import type { StoredCatalogue } from "./stored-catalogue.ts";

export interface Lister {
  readonly broker: Broker;
  readonly jobs: Jobs;
  readonly rights: Rights;
  readonly stored: StoredCatalogue;
}

export async function listSources(
  lister: Lister,
  { kind, extended }: { kind: Source["kind"]; extended: boolean },
): Promise<Listing> {
  const shown = [...lister.stored.catalogue.sources.values()].filter(
    (source) => source.kind === kind && showsSource(lister.rights, source),
  );
  const queries = extended ? await queriesOf(lister, () => true) : [];
  return {
    of: "sources",
    kind,
    extended,
    sources: shown.map((source) => sourceFacts(lister, source, queries)),
  };
}

export async function describeSource(
  lister: Lister,
  { name, extended }: { name: string; extended: boolean },
): Promise<Listing> {
  const source = sourceNamed(lister.stored.catalogue.sources, name);
  const queries = await queriesOf(
    lister,
    (query) => reads(query, name) || query.sink.name === name,
  );
  return { of: "source", extended, source: sourceFacts(lister, source, queries) };
}

export function queriesOf(
  { stored, rights, jobs }: Lister,
  isWanted: (query: PersistentQuery) => boolean,
): Promise<QueryFacts[]> {
  const shown = stored.queries.filter(
    ({ config }) => isWanted(config) && showsQuery(rights, config),
  );
  return Promise.all(shown.map(async (spec) => factsFor(rights, await factsOf(jobs, spec))));
}

export function listTopics({ broker, rights }: Lister, which: "topics" | "all topics"): Listing {
  const internal = which === "all topics";
  const shows = (name: string): boolean =>
    (internal || !/^(?:sql\..*-changelog$|view\.)/.test(name)) && rights.may("describe", name);
  const { items } = broker.topics.list({
    prefix: "",
    after: "",
    limit: topicsMax,
    internal,
    shows,
  });
  return { of: "topics", topics: items };
}

const topicsMax = 10_000;

function sourceFacts(
  { broker }: Lister,
  source: Source,
  queries: readonly QueryFacts[],
): SourceFacts {
  const topic = source.topic && broker.topics.describe(source.topic.name);
  return {
    source,
    topic: topic === undefined || "ok" in topic ? undefined : topic,
    readers: queries.filter(({ query }) => reads(query, source.name)),
    writers: queries.filter(({ query }) => query.sink.name === source.name),
  };
}

const reads = (query: PersistentQuery, name: string): boolean =>
  query.role !== "keep" && query.reads.some((source) => source.name === name);
