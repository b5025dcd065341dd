// The commit index that a journal proves.

import { firstWholeIndex, type ReplicaState } from "../journal/journal.ts";
import { logIndex, type LogIndex } from "../quantities.ts";

/** Recorded, or covered by a durable snapshot, or deleted, or cleaned. A snapshot that the recorded commit does not
 *  reach came from a leader, ahead of the entries that it speaks of (a snapshot of the own state machine is written with
 *  its commit index): they follow as ordinary appends, and prove nothing before. */
export function committedIn(
  state: Pick<ReplicaState, "hardState" | "snapshotIndex" | "lastIndex" | "logStart" | "cleaned">,
): LogIndex {
  const { hardState, snapshotIndex, lastIndex } = state;
  const covered = snapshotIndex <= lastIndex ? snapshotIndex : 0;
  return logIndex(Math.max(hardState.commit, covered, firstWholeIndex(state) - 1));
}

/** Committed entries are missing behind the log's end. */
export const endsBeforeCommit = (state: ReplicaState): boolean =>
  committedIn(state) > state.lastIndex;
