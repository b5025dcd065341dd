// Which placement rules bind the state file of a task: it holds what its changelog does.

import { namesOf } from "../app-names.ts";
import type { ClusterState } from "../cluster/cluster-state.ts";
import { rulesOf, type PlacementRules } from "../cluster/placement-rules.ts";
import type { PersistentQuery } from "../sql/catalogue.ts";
import { appOf } from "../sql/server/stored-catalogue.ts";
import type { JobSpec } from "./job.ts";

/** Until its first task has made the changelog: a query's are those of its inputs; an app's inputs are known to its code alone. */
export function stateRulesOf(spec: JobSpec, state: ClusterState): PlacementRules[] {
  if (spec.kind === "connector" || spec.tasks === 0) return [];
  const query = spec.kind === "sql" ? (spec as JobSpec<PersistentQuery>) : null;
  const changelog = state.topic(namesOf(query ? appOf(query) : spec.name).changelog);
  if (changelog) return [rulesOf(state, changelog.configs)];
  const inputs = query?.config.reads.flatMap(
    ({ topic }) => (topic && state.topic(topic.name)) ?? [],
  );
  return (inputs ?? []).map(({ configs }) => rulesOf(state, configs));
}
