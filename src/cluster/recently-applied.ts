// What one replica of the controller's log remembers beside the state: deletions of topics.
//
// In memory and bounded: the oldest is forgotten first. A replica that begins anew begins with none.

import type { Refusal } from "../errors.ts";
import { unknownTopic, type ClusterState } from "./cluster-state.ts";
import type { Command } from "./commands.ts";

const deletionsMax = 10_000;

export class RecentlyApplied {
  /** Topic ids. The state names a deleted topic only until those who were to hold it have dropped it, which does not count
   *  a node that was away while its replica moved on. */
  readonly deletions = new Set<string>();

  noteDeletion(topicId: string): void {
    this.deletions.add(topicId);
    const [oldest] = this.deletions;
    if (this.deletions.size > deletionsMax) this.deletions.delete(oldest);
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
