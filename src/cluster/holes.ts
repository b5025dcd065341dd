// The copy that a recovery keeps is the longest, and may have lost entries that a shorter one has whole (recovery.ts).
//
//   its node fetches them from the others --> what is still missing, each of the others sets aside --> they may be replaced
//
// It is the mending of consensus/mending.ts, but by calls: that gives a page little time, as it can fall back on a whole copy, and
// here a page that is late refuses the recovery. Promise: only damaged entries change, so it does no harm where the recovery does
// not take place; nothing comes in that was not committed. Left to others: which entries can be mended (journal/log-copies.ts).

import { committedIn } from "../consensus/committed-index.ts";
import { decodeConfiguration, participants } from "../consensus/configuration.ts";
import { replicaOf, type ReplicaIdentity } from "../consensus/identity.ts";
import { keepRecords, type KeepBatches } from "../consensus/keep-records.ts";
import { hasLostVote } from "../consensus/recollection.ts";
import type { ReplicaHost } from "../consensus/replica.ts";
import { compareEnds } from "../consensus/vote-floor.ts";
import { decodeBlocks, encodeBlocks } from "../consensus/wire/block-pages.ts";
import { Fault } from "../errors.ts";
import { blocksOfEntries, entriesIn, type Block } from "../journal/block.ts";
import type { IndexRange, Journal, ReplicaState } from "../journal/journal.ts";
import { damageAt } from "../journal/lost-entries.ts";
import { logIndex } from "../quantities.ts";
import type { Calls } from "../transport/calls.ts";
import type { Candidate } from "./lost-majority.ts";

/** Outlasts a journal that cannot seal, and two in a row end within a survivor's halt. What is filled later counts for the next command. */
const askMs = 12_000;
const verbs = { fill: "recovery-fill", page: "recovery-page", keep: "recovery-keep" } as const;
/** The next command may get the entries. */
const unanswered: ReadonlySet<Fault["code"]> = new Set([
  "node_unreachable",
  "request_timed_out",
  "overloaded",
  "shutting_down",
]);

export interface HolesParts {
  readonly journal: Journal;
  readonly host: Pick<ReplicaHost, "stored" | "replica">;
  readonly nodeId: number;
  readonly calls: Calls;
  /** Left out: this node has no folder. */
  readonly keep?: KeepBatches | undefined;
}

export interface HoledCopy extends Candidate {
  /** Left out by older programs, which neither take entries nor give any, and where no replica is stored. */
  readonly holes?: readonly Hole[];
}

export interface OffsetRange {
  readonly offset: number;
  readonly endOffset: number;
}

/** Entries that a copy has lost, and the offsets of their records. */
export type Hole = IndexRange & OffsetRange;

/** Of the replica on the node that is asked. */
interface Question {
  readonly logId: string;
  readonly replica: ReplicaIdentity;
}
type Fill = Question & { readonly others: readonly ReplicaIdentity[] };
/** `termBehind`: the asker only guesses the terms of the range; this is that of its next whole entry, 0 without one. */
type Page = Question & IndexRange & { readonly termBehind?: number };
type Keep = Question & { readonly holes: readonly IndexRange[] };

export const holesIn = ({ damage }: ReplicaState): readonly Hole[] =>
  damage.flatMap(({ index, lastIndex, baseOffset: offset, offsetCount }) =>
    index === null || offset === null
      ? []
      : { index, endIndex: lastIndex! + 1, offset, endOffset: offset + offsetCount },
  );

/** Nothing is compacted, no term is guessed, and its holes are known to be committed. */
export const canTrade = (log: ReplicaState): boolean =>
  log.cleaned.index === 0 &&
  !hasLostVote(log) &&
  holesIn(log).every(({ endIndex }) => endIndex - 1 <= log.hardState.commit);

/** The offsets of the records in these holes, in order; holes that touch or overlap make one range. */
export function lostOffsets(holes: readonly Hole[]): readonly OffsetRange[] {
  const ranges: { offset: number; endOffset: number }[] = [];
  for (const { offset, endOffset } of holes.toSorted((a, b) => a.offset - b.offset)) {
    const last = ranges.at(-1);
    if (last !== undefined && offset <= last.endOffset)
      last.endOffset = Math.max(last.endOffset, endOffset);
    else if (offset < endOffset) ranges.push({ offset, endOffset });
  }
  return ranges;
}

export class Holes {
  readonly #parts: HolesParts;

  constructor(parts: HolesParts) {
    this.#parts = parts;
    const { calls } = parts;
    calls.serve(verbs.fill, async ({ head }) => ({ head: await this.#fill(head as Fill) }));
    calls.serve(verbs.keep, async ({ head }) => ({ head: await this.#keep(head as Keep) }));
    calls.serve(verbs.page, async ({ head }) => ({
      head: null,
      body: [await this.#page(head as Page)],
    }));
  }

  /** Resolves when `copies` may be given up for `best`, which is one of them: with `best` and the holes that it has then. Rejects
   *  with Fault where one does not answer, or cannot set its records aside. */
  async save<C extends HoledCopy>(logId: string, best: C, copies: readonly C[]): Promise<C> {
    const others = copies
      .filter((copy) => copy !== best && copy.holes !== undefined)
      .toSorted((a, b) => compareEnds(b, a))
      .map(({ replica }) => replica);
    if ((best.holes ?? []).length === 0 || others.length === 0) return best;
    const fill = { logId, replica: best.replica, others };
    const holes = await this.#at(verbs.fill, fill, (own) => this.#fill(own));
    const keep = (replica: ReplicaIdentity) =>
      this.#at(verbs.keep, { logId, replica, holes }, (own) => this.#keep(own));
    if (holes.length > 0) await Promise.all(others.map(keep));
    return { ...best, holes };
  }

  async #at<Q extends Question, A>(verb: string, head: Q, here: (own: Q) => Promise<A>) {
    const { calls, nodeId } = this.#parts;
    const to = head.replica.nodeId;
    if (to === nodeId) return await here(head);
    return (await calls.call({ to, verb, head, timeoutMs: askMs })).head as A;
  }

  /** Resolves with the holes that are left. */
  async #fill(asked: Fill): Promise<readonly Hole[]> {
    const { copies } = this.#parts.journal;
    const log = this.#stored(asked);
    if (log.configuration === null) return holesIn(log);
    // A former one may have been left behind by a recovery, which gives the same indexes and terms to other entries.
    const members = participants(decodeConfiguration(log.configuration).state).map(replicaOf);
    const others = asked.others.filter(({ nodeId, incarnation }) =>
      members.some((one) => one.nodeId === nodeId && one.incarnation <= incarnation),
    );
    // One by one: a hole that cannot be filled must keep no other open.
    for (const hole of holesIn(log)) {
      if (!copies.isMendable(log.replica, hole)) continue;
      try {
        await copies.mend(log.replica, (range) => this.#fetch(log, others, range), hole);
      } catch (error) {
        if (!(error instanceof Fault) || unanswered.has(error.code)) throw error;
      }
    }
    return holesIn(log);
  }

  /** A page of the first that has some, as far as its terms are those here. */
  async #fetch(log: ReplicaState, others: Fill["others"], range: IndexRange): Promise<Block[]> {
    const { journal, calls } = this.#parts;
    const { logId } = log;
    // Lost flushes take the terms along: their entries are given that of the one before (journal/log-table.ts).
    const guess = hasLostVote(log) && { termBehind: wholeTermFrom(journal, log, range.endIndex) };
    for (const replica of others) {
      const head: Page = { logId, replica, ...range, ...guess };
      const asked = { to: replica.nodeId, verb: verbs.page, head, timeoutMs: askMs };
      const entries = entriesIn(decodeBlocks(logId, (await calls.call(asked)).body));
      const end = entries.findIndex(({ index, term }) => journal.term(log.replica, index) !== term);
      const own = end < 0 ? entries : entries.slice(0, end);
      if (own.length > 0) return blocksOfEntries(own);
    }
    return [];
  }

  /** What a deposed leader never committed would fit a guessed term. Logs with an entry of one term are the same before it. */
  async #page(asked: Page): Promise<Uint8Array> {
    const { logId, index, termBehind } = asked;
    const log = this.#stored(asked);
    const isSame = termBehind === undefined || log.epochs.some(({ term }) => term === termBehind);
    const endIndex = Math.min(asked.endIndex, isSame ? Infinity : committedIn(log) + 1);
    const blocks = await this.#parts.journal.copies.readRange(log.replica, { index, endIndex });
    return encodeBlocks(logId, blocks);
  }

  async #keep(asked: Keep): Promise<null> {
    const { journal, keep } = this.#parts;
    const log = this.#stored(asked);
    if (keep !== undefined)
      for (const hole of asked.holes) await keepRecords({ journal, keep }, log, hole);
    return null;
  }

  #stored({ logId, replica }: Question): ReplicaState {
    const log = this.#parts.host.stored(logId);
    if (log?.incarnation === replica.incarnation) return log;
    const detail = `Cannot recover: a replica of ${logId} has changed meanwhile; run the command again`;
    throw new Fault("policy_violation", detail);
  }
}

/** That of the first whole entry from the index on; 0: there is none. */
function wholeTermFrom(journal: Journal, log: ReplicaState, index: number): number {
  const lost = damageAt(log, index);
  if (lost !== undefined) return wholeTermFrom(journal, log, lost.lastIndex! + 1);
  return journal.term(log.replica, logIndex(index)) ?? 0;
}
