// What a caller needs for a statement, in the words of ACLs. Records are read and written with the caller's own rights
// besides, so these checks guard the catalogue, and refuse at once what would fail later.
//
//   to name a source, or see it      describe   its topic; of a view, view.NAME
//   to compute a view again          describe   the topics that it reads
//   to name a type, or see it        describe   sql.NAME
//   to hear why a query fails        read       the topics that it reads
//   to ask a view                    read       view.NAME
//   to change NAME, or its queries   alter      sql.NAME
//   to start a query                 read what it reads, write what it writes

import type { Action } from "../../authorize.ts";
import { withoutQuotes } from "../../jobs/job.ts";
import { topicOfView } from "../../views/table.ts";
import type { Catalogue, CatalogueChange, PersistentQuery, Source } from "../catalogue.ts";
import { planPull } from "../plan/transient.ts";
import type { Statement } from "../syntax.ts";
import type { QueryFacts } from "./events.ts";
import { aclNameOf } from "./stored-catalogue.ts";

export interface Rights {
  /** For lists: not audited. */
  may(action: Action, topic: string): boolean;
  /** Throws the Fault that tells the caller what it lacks. `of`: what the caller has named, told in place of a topic that it may not see. */
  demand(action: Action, topic: string, of?: string): void;
}

const topicOf = ({ name, topic }: Source): string => topic?.name ?? topicOfView(name);

export const showsSource = (rights: Pick<Rights, "may">, source: Source): boolean =>
  rights.may("describe", topicOf(source));

/** Its text names what it reads. */
export const showsQuery = (
  rights: Pick<Rights, "may">,
  { sink, reads }: PersistentQuery,
): boolean => [sink, ...reads].every((source) => showsSource(rights, source));

/** Its trace and its warnings may quote a record. */
export function factsFor(rights: Pick<Rights, "may">, facts: QueryFacts): QueryFacts {
  const mayRead = facts.query.reads.every((source) => rights.may("read", topicOf(source)));
  return mayRead ? facts : withoutQuotes(facts, "who may read all its inputs");
}

/** Before it is planned: a refusal of the planner may tell a source's columns. */
export function demandToName(rights: Rights, statement: Statement, catalogue: Catalogue): void {
  const { sources, types, queries } = catalogue;
  if (statement.kind === "explain") return demandToName(rights, statement.statement, catalogue);
  for (const name of new Set(typeNamesIn(statement)))
    if (types.has(name)) rights.demand("describe", aclNameOf(name));
  const explained = statement.kind === "explainQuery" ? queries.get(statement.id) : undefined;
  const named = [...new Set(namesIn(statement))].flatMap((name) => sources.get(name) ?? []);
  for (const source of explained === undefined ? named : [explained.sink, ...explained.reads])
    rights.demand("describe", topicOf(source), explained?.id ?? (source.topic && source.name));
  for (const { name, definition } of sourcesFollowedBy(statement, catalogue))
    for (const { topic } of definition?.reads ?? [])
      if (topic !== undefined) rights.demand("describe", topic.name, name);
}

/** Those of a query over topics. Its plan and its refusals tell what the views among them read. */
function sourcesFollowedBy(statement: Statement, catalogue: Catalogue): Source[] {
  if (!("query" in statement)) return [];
  if (statement.kind === "select" && planPull(statement.query, catalogue) !== null) return [];
  return [...new Set(namesIn(statement.query))].flatMap(
    (name) => catalogue.sources.get(name) ?? [],
  );
}

export function demandToChange(
  rights: Rights,
  changes: readonly CatalogueChange[],
  before: Catalogue,
): void {
  for (const change of changes) {
    const query =
      change.of === "queries" ? (change.value ?? before.queries.get(change.name)) : undefined;
    rights.demand("alter", aclNameOf(query?.sink.name ?? change.name));
    if (change.of === "sources" && change.value !== null)
      rights.demand("describe", topicOf(change.value));
    if (query === undefined || change.value === null) continue;
    for (const source of query.reads) rights.demand("read", topicOf(source));
    if (query.role !== "keep") rights.demand("write", topicOf(query.sink));
  }
}

const namingKinds = ["source", "createSource", "createAs", "dropSource", "alterSource", "describe"];

/** Of sources, at any depth. */
export function namesIn(tree: unknown): string[] {
  const names: string[] = [];
  visitNodes(tree, ({ kind = "", name, target }) => {
    if (typeof target === "string") names.push(target);
    if (typeof name === "string" && namingKinds.includes(kind)) names.push(name);
  });
  return names;
}

/** Of types, at any depth: those of the language too. */
export function typeNamesIn(tree: unknown): string[] {
  const names: string[] = [];
  visitNodes(tree, ({ kind, name }) => {
    if (typeof name === "string" && (kind === "named" || kind === "createType")) names.push(name);
  });
  return names;
}

/** No generator, which would hand each name up through every level. */
function visitNodes(
  part: unknown,
  visit: (node: { kind?: string; name?: unknown; target?: unknown }) => void,
): void {
  if (typeof part !== "object" || part === null) return;
  visit(part);
  for (const each of Object.values(part)) visitNodes(each, visit);
}
