// The groups in which jobs keep their progress without being members, for whoever watches their lag.

import { type ConnectorSpec } from "../connect/connector-spec.ts";
import { groupOf } from "../connector-names.ts";
import type { PersistentQuery } from "../sql/catalogue.ts";
import { appOf } from "../sql/server/stored-catalogue.ts";
import type { JobSpec } from "./job.ts";

/** None of a job that is not meant to run, or reads no topic. */
export function readersOf(spec: JobSpec) {
  if (spec.target !== "running" || spec.tasks === 0) return [];
  if (spec.kind !== "connector") {
    const group = spec.kind === "sql" ? appOf(spec as JobSpec<PersistentQuery>) : spec.name;
    return [{ group, reads: () => true }];
  }
  const { type, settings } = spec.config as ConnectorSpec;
  if (type !== "sink") return [];
  const named = settings["topics"]?.match(/[^,\s]+/g);
  // topics.regex is not tried: anybody's pattern must not run in the node's own thread.
  const reads = (topic: string): boolean =>
    named?.includes(topic) ?? topic !== settings["errors.deadletterqueue.topic.name"];
  return [{ group: groupOf(spec.name), reads }];
}
