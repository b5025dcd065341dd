// What the records of __jobs say: the jobs, and where their tasks are. Pure.
//
//   key                   value, as JSON; a tombstone removes it
//   spec/KIND/NAME        JobSpec
//   places/KIND/NAME      a Place for each task

import type { TextRecord } from "../broker/folded-log.ts";
import type { JobName, JobSpec, TaskName } from "./job.ts";

export interface Place {
  readonly nodeId: number;
  /** Where it was before, and may still run. */
  readonly from: number | null;
}

export const jobKey = ({ kind, name }: JobName): string => `${kind}/${name}`;

export function specRecord(job: JobName, spec: JobSpec | null): TextRecord {
  return { key: `spec/${jobKey(job)}`, value: spec && JSON.stringify(spec) };
}

export function placesRecord(job: JobName, places: readonly Place[] | null): TextRecord {
  return { key: `places/${jobKey(job)}`, value: places && JSON.stringify(places) };
}

export class JobTable {
  /** By jobKey(). */
  readonly specs = new Map<string, JobSpec>();
  readonly #places = new Map<string, readonly Place[]>();

  /** A key that a later version writes is passed over. */
  apply({ key, value }: TextRecord): void {
    const [type] = key.split("/", 1);
    const table: Map<string, unknown> | null =
      type === "spec" ? this.specs : type === "places" ? this.#places : null;
    if (value === null) table?.delete(key.slice(type.length + 1));
    else table?.set(key.slice(type.length + 1), JSON.parse(value));
  }

  /** Until the leader has planned again, there may be more or fewer than the job has tasks. */
  placesOf(job: JobName): readonly Place[] {
    return this.#places.get(jobKey(job)) ?? [];
  }

  /** Whether that revision's task is to run on the node. */
  owns(task: TaskName & Pick<JobSpec, "revision">, nodeId: number): boolean {
    const isNewest = this.specs.get(jobKey(task))?.revision === task.revision;
    return isNewest && this.placesOf(task).at(task.task)?.nodeId === nodeId;
  }
}
