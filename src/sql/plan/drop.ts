// DROP STREAM, TABLE and VIEW. The query that made a source goes with it; others that need it go only with CASCADE.

import {
  sourceNamed,
  type Catalogue,
  type CatalogueChange,
  type PersistentQuery,
  type Source,
} from "../catalogue.ts";
import { fail } from "../errors.ts";
import type { ChangePlan } from "../plan.ts";
import { printName } from "../printer.ts";
import type { DropSource } from "../syntax.ts";
import { change, titleOf } from "./change.ts";

export function dropSource(statement: DropSource, catalogue: Catalogue): ChangePlan {
  const { name, source: kind } = statement;
  if (statement.ifExists && !catalogue.sources.has(name))
    return change(`${printName(name)} does not exist`);
  const source = sourceNamed(catalogue.sources, name);
  if (source.kind !== kind)
    fail(
      "invalid_statement",
      `${printName(name)} is a ${source.kind}: use DROP ${source.kind.toUpperCase()}`,
    );
  const { names, queries } = fallingWith(name, catalogue);
  const others = queries.filter(({ sink, role }) => sink.name !== name || role === "insert");
  const dependents = [...names].slice(1).map(printName);
  const effects = [
    ...(others.length > 0 ? [`the queries ${others.map(({ id }) => id).join(", ")}`] : []),
    ...(dependents.length > 0 ? [`what they made, ${dependents.join(", ")}`] : []),
  ].join(" and ");
  if (others.length > 0 && !statement.cascade)
    fail(
      "invalid_statement",
      `${printName(name)} is in use. DROP ${kind.toUpperCase()} .. CASCADE would also drop ${effects}`,
    );
  const changes: CatalogueChange[] = [
    ...queries.map(({ id }) => ({ of: "queries" as const, name: id, value: null })),
    ...[...names].map((each) => ({ of: "sources" as const, name: each, value: null })),
  ];
  const deleteTopics = statement.deleteTopic ? [topicToDelete(source, { names, catalogue })] : [];
  return change(`${titleOf(kind)} ${printName(name)} dropped${effects && `, with ${effects}`}`, {
    changes,
    deleteTopics,
  });
}

/** The source, the queries that read or write it, what those have made, and so on. */
function fallingWith(
  name: string,
  catalogue: Catalogue,
): { names: Set<string>; queries: PersistentQuery[] } {
  const names = new Set([name]);
  const queries = new Set<PersistentQuery>();
  for (const each of names)
    for (const query of catalogue.queries.values()) {
      if (query.sink.name !== each && !query.reads.some((read) => read.name === each)) continue;
      queries.add(query);
      if (query.role === "create") names.add(query.sink.name);
    }
  return { names, queries: [...queries] };
}

/** Only that of the source that was named: CASCADE leaves the topics of the others. */
function topicToDelete(
  source: Source,
  { names, catalogue }: { names: Set<string>; catalogue: Catalogue },
): string {
  const topic =
    source.topic?.name ?? fail("invalid_statement", "A view has no topic: leave out DELETE TOPIC");
  if (source.readOnly)
    fail(
      "invalid_statement",
      `${printName(source.name)} is read-only, so its topic cannot be deleted with it`,
    );
  const sharer = catalogue.sources
    .values()
    .find((other) => other.topic?.name === topic && !names.has(other.name));
  if (sharer !== undefined)
    fail(
      "invalid_statement",
      `The topic ${topic} cannot be deleted: ${printName(sharer.name)} uses it too`,
    );
  return topic;
}
