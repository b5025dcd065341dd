// Whether a partition can still have a leader, by what all nodes that are left say of their copies.
//
//   copy      can lead           its records are whole
//             votes              a record is damaged, or a sole voter's state: it knows where its log ends, and for whom it voted
//             takes no part      its vote may be lost, or its log has parted from its leader's
//   no copy   may do anything    the node is a member and silent: it may come back
//             nothing            the node was removed from the cluster
//
// Promise: pure; a log counts as lost only where no return of a silent member could help, so that nobody gives up records
// that a restart would bring back. Left to others: what becomes of a lost one (recovery.ts).

import type { ReplicaIdentity } from "../consensus/identity.ts";
import { compareEnds } from "../consensus/vote-floor.ts";
import type { IndexRange, LogEnd } from "../journal/journal.ts";
import { majorityOf } from "../majority.ts";
import { includes, isSame } from "./topic-state.ts";

export interface Candidate extends LogEnd {
  readonly replica: ReplicaIdentity;
  readonly part: "leads" | "votes" | "none";
  /** The voters that it knows, each half of a joint configuration; none: it waits to be told. */
  readonly voters: readonly (readonly ReplicaIdentity[])[];
  /** It votes for no log that ends before, nor campaigns with one (consensus/vote-floor.ts). */
  readonly floor?: LogEnd;
  /** Its log is cut, and its saved state was found damaged (scrub.ts). */
  readonly hasLostState?: true;
  /** Where it ends without the last terms that hold only their leaders' no-ops. Left out: it has none, or does not tell. */
  readonly beforeNoops?: LogEnd;
  /** Entries that it has lost (holes.ts). */
  readonly holes?: readonly IndexRange[];
  /** Of two such copies each can take from the other what it has lost. Left out by older programs. */
  readonly canTrade?: boolean;
}

/** What a silent node may have. */
const everything: LogEnd = { lastTerm: Infinity, lastIndex: Infinity };

/** As in an election; of two equal ones a sole voter, which may commit more by itself, else the one whose records are whole.
 *  Last comes one without its state, which no other copy can give it. null: there is none. */
export function bestOf<C extends Candidate>(copies: readonly C[]): C | null {
  const isBetter = (a: C, b: C): boolean =>
    isFurther(a, b) || (!isFurther(b, a) && rankOf(a) > rankOf(b));
  return copies.reduce<C | null>(
    (best, copy) => (best === null || isBetter(copy, best) ? copy : best),
    null,
  );
}

/** The copy that a partition goes on with: bestOf(), unless that is damaged and only no-ops make it the longest, as those of
 *  consensus/stand-in.ts. Never a shorter one with holes that may stay. */
export function keptCopyOf<C extends Candidate>(copies: readonly C[]): C | null {
  const best = bestOf(copies);
  if (best === null || rankOf(best) > 0) return best;
  const becomesWhole = ({ holes, part, canTrade }: C): boolean =>
    (holes === undefined ? part === "leads" : holes.length === 0) ||
    (canTrade === true && best.canTrade === true);
  return copies
    .filter(becomesWhole)
    .filter((copy) => compareEnds(copy.beforeNoops ?? copy, best.beforeNoops ?? best) === 0)
    .reduce((kept, copy) => (rankOf(copy) > rankOf(kept) ? copy : kept), best);
}

/** `silent`: members that nobody reaches now. */
export function isLost(copies: readonly Candidate[], silent: ReadonlySet<number>): boolean {
  const best = bestOf(copies);
  // Nobody who is left has ever had anything of it.
  if (best === null || best.voters.length === 0) return silent.size === 0;
  const copyOf = (voter: ReplicaIdentity) => copies.find(({ replica }) => isSame(replica, voter));
  const votesFor = (voter: ReplicaIdentity, end: LogEnd): boolean => {
    const copy = copyOf(voter);
    if (copy === undefined) return silent.has(voter.nodeId);
    return copy.part !== "none" && !isFurther(copy, end) && !isFurther(copy.floor ?? end, end);
  };
  const isElected = (end: LogEnd, halves = best.voters): boolean =>
    halves.every(
      (half) => half.filter((one) => votesFor(one, end)).length >= majorityOf(half.length),
    );
  return !best.voters.flat().some((voter) => {
    const copy = copyOf(voter);
    if (copy === undefined) return silent.has(voter.nodeId) && isElected(everything);
    if (copy.part !== "leads" || !votesFor(voter, copy) || !isElected(copy)) return false;
    if (!isFurther(best, copy)) return true;
    // It campaigns among the voters that it knows. After a restore those may be earlier ones, and only a leader could tell it.
    return includes(copy.voters.flat(), voter) && isElected(copy, copy.voters);
  });
}

/** The copies can elect a leader by themselves, so the best of them has all that was committed. */
export function isIntact(copies: readonly Candidate[]): boolean {
  return bestOf(copies)?.part === "leads" && !isLost(copies, new Set());
}

function rankOf({ part, voters, replica, hasLostState }: Candidate): number {
  const isAlone = voters.length > 0 && voters.flat().every((voter) => isSame(voter, replica));
  if (part === "leads" && isAlone) return 2;
  return hasLostState === true ? -1 : Number(part === "leads");
}

const isFurther = (a: LogEnd, b: LogEnd): boolean => compareEnds(a, b) > 0;
