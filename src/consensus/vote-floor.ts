// How a replica that may have forgotten votes and entries takes part again, where its log cannot replace it without its vote.
//
// It asks every other replica, as in the recovery of Viewstamped Replication, and then promises more than it can have forgotten:
//
//   a vote, a term      the candidate or leader had that term, so it goes on in one above all that it was told. It votes in no
//                       term twice, and follows no leader that counts on what it has acknowledged before
//   an entry            the leader had it, or if it led itself, a follower has what was committed. Then so has the longest log,
//                       and any that is as up to date (thesis 3.6). Where that ends is the floor: it votes for nobody below
//                       it, itself included
//
// To refuse a vote and to raise a term is always safe, and neither reason depends on who the voters are: so this holds in a joint
// configuration, and against a candidate with an outdated one. It does not hold for what the replica has committed alone, or
// only with replicas that have forgotten too or are gone. Only the newest voters need to be counted for that: former ones commit
// nothing behind a change (Config.commitsStopAtChange), except for what a new leader finds in its log behind one.
// The floor is kept in memory, and the mark on the disk: after a restart, or in a copy of the folder, the replica is silent again,
// unless it is one of two voters at most.
// Left to others: asking, and who gets a floor (cluster/quarantine.ts, cluster/replica-verdict.ts).

import type { Message } from "../../raft/types.ts";
import type { Journal, LogEnd, ReplicaState } from "../journal/journal.ts";
import { decodeConfiguration, votersOf } from "./configuration.ts";
import { controllerLogId } from "./identity.ts";
import type { Payload } from "./payload.ts";
import { asksForVote } from "./pending-vote-requests.ts";
import { hasLostVote } from "./recollection.ts";
import { isSilenced } from "./replica-faults.ts";

/** Whether the replica's own log, or the one that ends at `end`, must not get its vote. */
export function isBelowFloor(state: ReplicaState, end: LogEnd = state): boolean {
  return state.voteFloor !== null && compareEnds(end, state.voteFloor) < 0;
}

/** Whether the message asks for a vote that the replica must not give. */
export function asksBelowFloor(state: ReplicaState, message: Message<Payload>): boolean {
  const { logTerm: lastTerm, index: lastIndex } = message;
  return (
    asksForVote(message) &&
    (isBelowFloor(state, { lastTerm, lastIndex }) || isStranger(state, message))
  );
}

/** One of two voters needs no floor because nobody is elected without the other. A voter that has missed its removal would be. */
function isStranger(
  { voteFloor, configuration }: ReplicaState,
  { from, known }: Message<Payload>,
): boolean {
  if (voteFloor?.lastIndex !== 0 || configuration === null) return false;
  const { state, index } = decodeConfiguration(configuration);
  const isVoter = votersOf(state).includes(from);
  // One that has got its vote since knows of a later commit.
  return state.voters.length <= 2 && !isVoter && known < index;
}

/** A partition's replica begins to take part. A mark that does no harm now does none later in this run: it hears of further voters
 *  only from a log that has what it may have lost. Else any look for damage would silence it in the middle of a change. */
export function keepVoting(
  { journal, nodeId }: { readonly journal: Journal; readonly nodeId: number },
  state: ReplicaState,
): void {
  if (state.logId === controllerLogId || !hasLostVote(state) || isSilenced(state, nodeId)) return;
  journal.setVoteFloor(state.replica, state.voteFloor ?? { lastTerm: 0, lastIndex: 0 });
}

/** Above 0: `a` is more up to date. */
export function compareEnds(a: LogEnd, b: LogEnd): number {
  return a.lastTerm - b.lastTerm || a.lastIndex - b.lastIndex;
}
