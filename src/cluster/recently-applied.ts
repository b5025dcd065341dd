// What one replica of the controller's log remembers beside the state: outcomes of commands, and deletions of topics.
//
// In memory and bounded: the oldest is forgotten first. A replica that begins anew begins with none.

import type { Refusal } from "../errors.ts";
import { unknownTopic, type Applied, type ClusterState } from "./cluster-state.ts";
import type { Command } from "./commands.ts";

const outcomesMax = 1_000;
const deletionsMax = 10_000;

export class RecentlyApplied {
  /** By log index, for submitters on this node whose command was applied here before they heard of its index. */
  readonly outcomes = new Map<number, Applied>();
  /** Topic ids. The state names a deleted topic only until those who were to hold it have dropped it, which does not count
   *  a node that was away while its replica moved on. */
  readonly deletions = new Set<string>();

  noteOutcome(index: number, applied: Applied): void {
    this.outcomes.set(index, applied);
    trim(this.outcomes, outcomesMax);
  }

  noteDeletion(topicId: string): void {
    this.deletions.add(topicId);
    trim(this.deletions, deletionsMax);
  }

  /** A late try of a creation would bring back a deleted topic that the state has forgotten. A restore, which names an
   *  owner, may want the id again. */
  refuseRevival(command: Command): Refusal | null {
    if (command.kind !== "createTopic" || command.owner) return null;
    return this.deletions.has(command.topicId) ? unknownTopic(command.topicId) : null;
  }

  /** `after` is a later snapshot of the same log, so what it lacks was deleted by a command. */
  noteSkip(before: ClusterState, after: ClusterState): void {
    for (const { topicId } of before.data().topics)
      if (after.topicById(topicId) === null) this.noteDeletion(topicId);
  }
}

function trim<Key>(kept: Map<Key, unknown> | Set<Key>, max: number): void {
  const [oldest] = kept.keys();
  if (kept.size > max) kept.delete(oldest);
}
