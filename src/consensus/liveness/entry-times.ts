// What the times of entries say about the present: an entry proves that its time has passed, unless a node stamped it without
// another clock to compare with. Left to others: which clock is right (agreed-clock.ts).

import type { ConfState } from "../../../raft/types.ts";
import type { ReplicaState } from "../../journal/journal.ts";
import { decodeConfiguration } from "../configuration.ts";
import { controllerLogId } from "../identity.ts";

/** Not so a sole voter's log, nor the metadata, which the first node begins alone: either may be weeks ahead. */
export function provesTime(logId: string, { voters }: ConfState): boolean {
  return logId !== controllerLogId && voters.length > 1;
}

/** The time of the newest entry, and of the newest that proves its time, ms; 0: there is none. Cost: O(replicas). */
export function entryTimesOf(replicas: Iterable<ReplicaState>): {
  readonly newest: number;
  readonly proven: number;
} {
  let [newest, proven] = [0, 0];
  for (const { logId, lastTime, configuration } of replicas) {
    newest = Math.max(newest, lastTime);
    if (lastTime <= proven || configuration === null) continue;
    if (provesTime(logId, decodeConfiguration(configuration).state)) proven = lastTime;
  }
  return { newest, proven };
}
