// A sole voter's disk has lost the last entries of a log. Before the log is opened it takes them back from its learners,
// or gives them up. Nothing need tell that it had any: the note of their commit may be lost with them.
//
//   voter     40 41 | lost         its commit index is 43, or a start has found flushes lost (this one, or one that did not open the log)
//   learner   40 41   42 43
//
// Promise: only entries of the voter's current term are taken. It made those itself, and has made no others at their indexes.
// A voter from an older copy uses terms a second time: the entries of its former life are told by their earlier times.
// Left to others: a log that even then ends before its commit index (host.ts, lost-commands.ts); holes (learner-entries.ts).

import { offsetsBehindLoss, type LogEntry, type ReplicaState } from "../journal/journal.ts";
import { allInDoubt, emptyEntry } from "../journal/lost-entries.ts";
import { logIndex, offset, offsetsSkipped, term, type LocalReplicaId } from "../quantities.ts";
import { committedIn, endsBeforeCommit } from "./committed-index.ts";
import { nobody } from "./configuration.ts";
import { asSoleVoter, Configurations } from "./configurations.ts";
import { controllerLogId } from "./identity.ts";
import { hasLostVote } from "./recollection.ts";
import type { ReplicaContext } from "./replica-context.ts";
import type { StateMachine } from "./replica.ts";
import { entryOf } from "./replica-storage.ts";

/** Asked for at a time. */
const entriesMax = 1_000;

export const mayLackTail = (state: ReplicaState): boolean =>
  hasLostVote(state) || endsBeforeCommit(state);

/** The controller's log gives out no offsets. */
const isEndUnsure = ({ logId, lossesAtEnd }: ReplicaState): boolean =>
  lossesAtEnd > 0 && logId !== controllerLogId;

/** Fetches the tail. Where lost flushes may have held more of a partition's than any learner has, offsets go on far behind. What
 *  is known to have been committed counts as damage then. A copy goes on where it ends. Rejects as the journal's writes. */
export async function restoreTail(
  context: ReplicaContext,
  state: ReplicaState,
  { provenance }: StateMachine,
): Promise<void> {
  const isCopy = provenance?.isCopy === true;
  const { journal, nodeId, levels } = context;
  // What learners give ends the doubt in the journal, but they may have been behind.
  const [wasUnsure, offsetCount] = [isEndUnsure(state), offsetsBehindLoss(state)];
  const hasLearners = tailHolders(context, state).length > 0;
  if (hasLearners && !(await fetchTail(context, state))) return;
  const known = asSoleVoter(state, nodeId);
  if (state.logId === controllerLogId || known === null) return;
  // A learner may have entries of a former term, which were not taken.
  if (hasLearners && state.lastTerm < state.hardState.term) return;
  if (endsBeforeCommit(state)) {
    if (!hasLostVote(state)) return;
    // Not from a log start behind the end: that may lie within a batch, which would never be copied.
    if (isCopy && state.logStart.offset <= state.nextOffset)
      return await skipOffsets(context, state, 0);
    const isNamed = state.hardState.commit === committedIn(state) && levels.writes("lost tail", 4);
    await (isNamed ? journal.giveUpTail(state.replica) : skipOffsets(context, state, offsetCount));
  } else if (wasUnsure && !isCopy && !(hasLearners && known.changes.length > 0))
    await skipOffsets(context, state, offsetCount);
}

/** A log of which the disk may have lost every write: it begins far behind. Rejects as the journal's writes. */
export async function createLostLog(
  context: ReplicaContext,
  identity: { readonly logId: string; readonly incarnation: number },
): Promise<LocalReplicaId> {
  const { journal } = context;
  const replica = journal.createReplica(identity);
  await skipOffsets(context, journal.state(replica), offsetsSkipped);
  return replica;
}

/** Appends an entry without records, which readers pass over, and no-ops up to the commit index. They get a term of their own: the
 *  lost entries had these indexes. */
async function skipOffsets(
  { journal, clock, levels, nodeId }: ReplicaContext,
  state: ReplicaState,
  offsetCount: number,
): Promise<void> {
  const { replica, logStart, lastIndex, lastTerm, hardState: before } = state;
  const startsBehindEnd = logStart.index > lastIndex + 1;
  const first = Math.max(lastIndex + 1, logStart.index);
  const from = startsBehindEnd ? logStart.offset : state.nextOffset;
  const newTerm = term(Math.max(before.term, lastTerm, logStart.prevTerm) + 1);
  const stamp = { term: newTerm, time: Math.max(state.lastTime, clock.now()) };
  const length = Math.max(1, committedIn(state) - first + 1);
  const outcomes = levels.writes("loss batch", 4) ? allInDoubt : null;
  const entries = Array.from({ length }, (_, i) =>
    emptyEntry(
      {
        ...stamp,
        index: logIndex(first + i),
        baseOffset: offset(i === 0 ? from : from + offsetCount),
        offsetCount: i === 0 ? offsetCount : 0,
      },
      outcomes,
    ),
  );
  await journal.enqueue({
    replica,
    ...(startsBehindEnd && { reset: logStart }),
    entries,
    hardState: { ...before, term: newTerm, vote: 0 },
    configuration: asSoleVoter(state, nodeId)!.encoded(),
    usesReserve: true,
  });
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
