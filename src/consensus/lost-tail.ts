// A sole voter's disk has lost the last entries of a log. Before the log is opened it takes them back from its learners,
// or gives them up.
//
//   voter     40 41 | lost         its commit index is 43, or a start has found flushes lost (this one, or one that did not open the log)
//   learner   40 41   42 43
//
// Promise: only entries of the voter's current term are taken. It made those itself, and has made no others at their indexes.
// A voter from an older copy uses terms a second time: the entries of its former life are told by their earlier times.
// Left to others: a log that even then ends before its commit index (host.ts, lost-commands.ts); holes (learner-entries.ts).

import type { LogEntry, ReplicaState } from "../journal/journal.ts";
import { endsBeforeCommit } from "./committed-index.ts";
import { nobody } from "./configuration.ts";
import { asSoleVoter, Configurations } from "./configurations.ts";
import { controllerLogId } from "./identity.ts";
import { hasLostVote } from "./recollection.ts";
import type { ReplicaContext } from "./replica-context.ts";
import { entryOf } from "./replica-storage.ts";

/** Asked for at a time. */
const entriesMax = 1_000;

export const mayLackTail = (state: ReplicaState): boolean =>
  hasLostVote(state) || endsBeforeCommit(state);

/** Fetches the tail. Where lost flushes have held a partition's, and no learner has it, it is given up: it counts as damage, and
 *  offsets go on far behind. Rejects as the journal's writes. */
export async function restoreTail(context: ReplicaContext, state: ReplicaState): Promise<void> {
  const { journal, nodeId } = context;
  const hasLearners = tailHolders(context, state).length > 0;
  if (hasLearners && !(await fetchTail(context, state))) return;
  if (state.logId === controllerLogId || !hasLostVote(state)) return;
  // A learner may have entries of a former term, which were not taken.
  if (hasLearners && state.lastTerm < state.hardState.term) return;
  if (asSoleVoter(state, nodeId) !== null && state.hardState.commit > state.lastIndex)
    await journal.giveUpTail(state.replica);
}

/** Raft ids of the learners that may have entries behind the log's end; none where another replica votes. */
export function tailHolders({ nodeId }: ReplicaContext, state: ReplicaState): readonly number[] {
  if (!mayLackTail(state)) return [];
  return asSoleVoter(state, nodeId)?.state.learners ?? [];
}

/** Appends what they give. False: one has not answered, for some seconds. Rejects as the journal's writes. */
export async function fetchTail(context: ReplicaContext, state: ReplicaState): Promise<boolean> {
  const { journal, mending } = context;
  const { replica } = state;
  const peers = tailHolders(context, state);
  const isOwn = ({ index, term, time, baseOffset }: LogEntry): boolean =>
    term === state.hardState.term &&
    time >= state.lastTime &&
    (index > state.lastIndex + 1 || baseOffset === state.nextOffset);
  for (;;) {
    const range = { index: state.lastIndex + 1, endIndex: state.lastIndex + 1 + entriesMax };
    const entries = await mending.entriesOf(replica, { ...range, peers, isOwn });
    if (entries === null || entries.length === 0) return entries !== null;
    const known = new Configurations(state.configuration, nobody);
    known.appended(entries.map(entryOf));
    await journal.enqueue({ replica, entries, configuration: known.encoded(), usesReserve: true });
  }
}
