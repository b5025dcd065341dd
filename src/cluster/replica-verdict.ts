// What becomes of a partition's replica that may have forgotten votes and entries, given the copies on the other nodes.
//
// Forgetting does harm in one way: the replica completes a quorum in which nobody has the longest log. That takes a third replica.
//
//   nobody is ahead of it      it goes on
//   it is the only voter       it goes on without the learners that are ahead: what it lost had one copy. Not if it knows
//                              other voters, or one that is ahead may have been one
//   there is one other         it goes on: nobody is elected without that one
//   there are more             it is replaced. Where the log needs its vote for that, it votes above a floor, if a safe one is known
//
// Promise: pure. Left to others: which replicas are in doubt, and who must have answered (quarantine.ts).

import { isQuorum, votersOf, type KnownConfiguration } from "../consensus/configuration.ts";
import { compareEnds } from "../consensus/vote-floor.ts";
import type { LogEnd } from "../journal/journal.ts";

/** A replica as it is on its node's disk. */
export interface LogCopy {
  readonly raftId: number;
  readonly lastTerm: number;
  readonly lastIndex: number;
  readonly configuration: KnownConfiguration;
  /** Of a peer's; an older version does not tell it. */
  readonly reach?: Reach;
  /** Likewise: nothing says that it has forgotten anything. */
  readonly remembers?: boolean;
  /** Likewise: those of its configuration's changes that may take a vote away without a joint configuration. */
  readonly removals?: readonly Removal[];
  /** Likewise: of its stored state. One from a leader may lie beyond the log's end. */
  readonly stateIndex?: number;
}

export interface Removal {
  /** The entry's index. */
  readonly at: number;
  /** Null: the entry cannot be read. */
  readonly raftId: number | null;
}

/** How far a replica has come, with what is not durable yet. */
export interface Reach extends LogEnd {
  readonly term: number;
}

export type Verdict =
  | { readonly kind: "wait" | "replace" }
  /** It is not on the disk. It is put there empty, to be marked: the log may need its vote. It knows only the first voters:
   *  with newer ones it would look up to date after a crash. */
  | { readonly kind: "create" }
  /** It has the mark of a lost vote, and takes part until it is replaced (consensus/vote-floor.ts). */
  | { readonly kind: "vote"; readonly floor: Reach; readonly configuration: KnownConfiguration }
  | {
      readonly kind: "admit";
      /** To be stored first: the replica's own names voters that no longer decide. */
      readonly configuration?: KnownConfiguration;
      /** Raft ids of learners to be replaced first. */
      readonly ahead?: readonly number[];
    };

/** `own`: of a replica that is not on the disk, the empty log that it would begin with. `hasThird`: the metadata names more than one
 *  other replica. Null: its vote could do harm, so it gets the mark of a lost vote, and floorFor() decides. */
export function verdictOn(
  own: LogCopy,
  others: readonly LogCopy[],
  hasThird: boolean,
): Verdict | null {
  const ahead = others.filter((other) => compareEnds(other, own) > 0 || knowsLater(other, own));
  const misled = others.filter((other) => !ahead.includes(other) && isMisled(other, own));
  const without = (learners: readonly LogCopy[]): Verdict => ({
    kind: "admit",
    ahead: [...learners, ...misled].map(({ raftId }) => raftId),
  });
  if (ahead.length === 0) return without([]);
  const configuration = newestConfiguration([own, ...ahead]);
  const voters = votersOf(configuration.state);
  if (voters.length === 1 && voters[0] === own.raftId) {
    const hasFormerVoters = votersOf(own.configuration.state).some((id) => id !== own.raftId);
    const mayHaveVoted = (one: LogCopy): boolean =>
      !configuration.state.learners.includes(one.raftId) ||
      endsBehindChange(one, configuration.index);
    if (hasFormerVoters || ahead.some(mayHaveVoted)) return null;
    return without(ahead);
  }
  // Whatever the newest configuration says: a third may have missed its removal, or have been promoted since.
  if (hasThird || voters.length > 2) return null;
  if (!voters.includes(own.raftId)) return { kind: isVoter(own) ? "wait" : "admit" };
  // Also a learner's: it would catch up through former configurations, and lead in one in which it was alone.
  const isOutdated = configuration !== own.configuration;
  return isOutdated ? { kind: "admit", configuration } : { kind: "admit" };
}

/** A new learner is told the voters before it has the entries. But a recovery leaves a sole voter, and copies that know no voters,
 *  at indexes that say nothing of which came later. */
function knowsLater(other: LogCopy, own: LogCopy): boolean {
  return !isAlone(own) && wasToldBeyond(other, own);
}

/** A learner was told the members at an index that its sole voter has lost. It would pass over each change up to there, its own
 *  promotion too: it would acknowledge records as a voter, and still look like a learner that nobody has counted on. */
function isMisled(other: LogCopy, own: LogCopy): boolean {
  return (isAlone(own) && !isVoter(other) && wasToldBeyond(other, own)) || hasLostState(other, own);
}

/** A learner got a state from its sole voter, at an index which that has lost. It would pass over the new entries up to there. */
export function hasLostState(other: LogCopy, own: LogCopy): boolean {
  const isLearner = other.configuration.state.voters.length > 0 && !isVoter(other);
  return isAlone(own) && isLearner && (other.stateIndex ?? 0) > own.lastIndex;
}

function wasToldBeyond({ configuration }: LogCopy, own: LogCopy): boolean {
  const known = Math.max(own.lastIndex, own.configuration.index);
  return votersOf(configuration.state).length > 0 && configuration.index > known;
}

/** Of a replica that the mark of a lost vote keeps from taking part, in a log without a leader; `others` are all that there are.
 *  Null: it stays silent. Voters may be changed without it, so that holds for the moment only. */
export function floorFor(
  own: LogCopy & { readonly isEndUnsure: boolean },
  others: readonly LogCopy[],
): Reach | null {
  const reaches = others.flatMap(({ reach }) => reach ?? []);
  if (reaches.length < others.length) return null;
  const { state } = newestConfiguration([own, ...others]);
  const isOther = (id: number): boolean => id !== own.raftId;
  if (votersOf(state).every(isOther)) return null;
  // The others may not have heard that the newest is committed.
  const known = [state, ...others.map(({ configuration }) => configuration.state)];
  if (known.every((one) => isQuorum(one, isOther))) return null;
  const { lastTerm, lastIndex } = [own, ...reaches].sort(compareEnds).at(-1)!;
  const isLongest = (end: LogEnd): boolean => compareEnds(end, { lastTerm, lastIndex }) === 0;
  // It could vote for nobody, and a recovery would count on its vote.
  if (!isLongest(own) && !others.some((one) => isVoter(one) && isLongest(one.reach!))) return null;
  const mayLack = own.isEndUnsure || !isLongest(own);
  // Nobody can tell what it has committed alone.
  if (state.voters.some(isOther) ? !isWitnessed(own, others, mayLack) : mayLack) return null;
  return { term: Math.max(0, ...reaches.map(({ term }) => term)), lastTerm, lastIndex };
}

/** Whether each quorum that may have committed last has a replica that has answered and remembers. */
function isWitnessed(own: LogCopy, others: readonly LogCopy[], mayLack: boolean): boolean {
  const copies = [own, ...others];
  const { state, index } = newestConfiguration(copies);
  // Nobody has the entries before that configuration, or more than the next one may be in effect.
  const isUnclear =
    copies.every(({ lastIndex }) => lastIndex < index) ||
    copies.some(({ configuration }) => configuration.changes.filter((at) => at > index).length > 1);
  if (isUnclear) return false;
  const forgets = (id: number): boolean =>
    !others.some(({ raftId, remembers }) => raftId === id && remembers === true);
  // The next change may be in effect: the end of a joint one, a promotion, or the removal of a voter that remembers.
  const takesWitness = ({ at, raftId }: Removal): boolean =>
    at > index && (raftId === null || (state.voters.includes(raftId) && !forgets(raftId)));
  const mayHaveShrunk = mayLack && others.some(({ removals }) => removals?.some(takesWitness));
  if (mayHaveShrunk && state.voters.filter(forgets).length * 2 >= state.voters.length) return false;
  const voters = [
    ...state.voters,
    ...(isChanging(copies, index) ? state.learners.filter(forgets) : []),
  ];
  return !isQuorum({ ...state, voters, votersOutgoing: [] }, forgets);
}

/** One of them has a change of configuration behind that index. */
const isChanging = (copies: readonly LogCopy[], index: number): boolean =>
  copies.some(({ configuration }) => configuration.changes.some((at) => at > index));

/** It has entries behind a change after that index. If that was its promotion, they may have been committed with its help. */
const endsBehindChange = ({ configuration, lastIndex }: LogCopy, index: number): boolean =>
  configuration.changes.some((at) => at > index && at < lastIndex);

export const isVoter = ({ raftId, configuration }: LogCopy): boolean =>
  votersOf(configuration.state).includes(raftId);

export const isAlone = (copy: LogCopy): boolean =>
  votersOf(copy.configuration.state).length === 1 && isVoter(copy);

export function newestConfiguration(copies: readonly LogCopy[]): KnownConfiguration {
  return copies
    .map((copy) => copy.configuration)
    .reduce((newest, next) => (next.index > newest.index ? next : newest));
}
