// What a replica on this disk may do in an election, and who else may.
//
// Promise: reads the journal's state, and opens nothing. Left to others: what follows for its log (lost-majority.ts).

import { decodeConfiguration } from "../consensus/configuration.ts";
import { replicaOf } from "../consensus/identity.ts";
import { hasLostVote } from "../consensus/recollection.ts";
import { damageOf } from "../consensus/replica-faults.ts";
import type { Journal, ReplicaState } from "../journal/journal.ts";
import type { Candidate } from "./lost-majority.ts";

export function standingOf(
  of: { readonly journal: Journal; readonly nodeId: number },
  log: ReplicaState,
): Pick<Candidate, "part" | "voters" | "floor"> {
  const { configuration, replica, voteFloor: floor } = log;
  if (configuration === null) return { part: "leads", voters: [] };
  const { voters, votersOutgoing } = decodeConfiguration(configuration).state;
  const halves = [voters, votersOutgoing].filter((half) => half.length > 0);
  const lostState = of.journal.stateCopies.lost.includes(log) ? { votes: true } : null;
  // A sole voter goes on past damaged entries, but not without its state.
  const damage = voters.length === 1 ? lostState : damageOf(of, replica);
  const part = damage === null ? "leads" : damage.votes ? "votes" : "none";
  return { part, voters: halves.map((half) => half.map(replicaOf)), ...(floor && { floor }) };
}

/** A term begins with its leader's no-op, or with a jump of the offsets. */
export function noopsOf(log: ReplicaState): Pick<Candidate, "beforeNoops"> {
  const { epochs, lastIndex, nextOffset, logStart, damage } = log;
  // The terms of lost flushes are guessed, so a term may seem to begin later than it did.
  if (hasLostVote(log) && damage.some(({ index }) => index !== null)) return {};
  const at = epochs.findIndex(
    ({ term, index, offset }, n) =>
      term > logStart.prevTerm && offset === nextOffset && lastIndex - index < epochs.length - n,
  );
  if (at < 0) return {};
  const lastTerm = epochs[at - 1]?.term ?? logStart.prevTerm;
  return { beforeNoops: { lastTerm, lastIndex: epochs[at].index - 1 } };
}
