// What the only voter sends its learners in place of entries that its disk has lost. Nobody else has them, and without
// something in their places the log could never have another copy.
//
//   lost    41 | 42 | 43        sent    41: a batch without records, over the offsets of all three | 42, 43: nothing
//
// Readers pass over such a batch, as over what compaction leaves. The last offset may be a loss batch's, which says how open
// transactions end (loss-batch.ts). Promise: terms and offsets are those of the log. Left to others: whether somebody else has
// the entries (consensus), telling people of the loss.

import { joinBytes } from "../bytes/join.ts";
import { privateSlice } from "../bytes/slab-pool.ts";
import { Fault } from "../errors.ts";
import { entryAt } from "./entry-at.ts";
import {
  entryKinds,
  firstWholeIndex,
  type Journal,
  type LogEntry,
  type ReadResult,
  type ReplicaDamage,
  type ReplicaState,
} from "./journal.ts";
import { logIndex, offset, type LocalReplicaId } from "../quantities.ts";
import { writeEmptyBatch } from "../records/batch-builder.ts";
import { batchHeaderBytes, stampBatch } from "../records/batch-layout.ts";
import { inDoubt, lossBatch, otherProducers, type Outcomes } from "../records/loss-batch.ts";
import { cleanedBlock, type Block } from "./block.ts";
import type { DamagedRange } from "./replica-log.ts";

export type { Outcomes };

/** Where any marker may be lost. A transaction that stayed open would end as its producer's next one does. */
export const allInDoubt: Outcomes = new Map([[otherProducers, inDoubt]]);

type Offsets = Pick<DamagedRange, "firstOffset" | "nextOffset">;

/** Entries that one page stands for. */
const entriesMax = 1_000;

export interface LostPage {
  readonly lo: number;
  readonly end: number;
  /** Where the entry at `lo` begins, if the one before it is lost here too and somebody else has it. */
  readonly baseOffset: number | null;
  /** Of the transactions that are open at that offset of the loss; null: nothing is said of them. */
  readonly outcomesAt: (lost: ReplicaDamage, at: number) => Promise<Outcomes | null>;
}

/** A page from `lo` on, below `end`; null: no entry is lost there. Rejects as the journal's read, and as `outcomesAt`. */
export async function inPlaceOfLost(
  journal: Journal,
  replica: LocalReplicaId,
  { lo, end, baseOffset, outcomesAt }: LostPage,
): Promise<ReadResult | null> {
  const state = journal.state(replica);
  const lost = damageAt(state, lo);
  if (lost === undefined) return null;
  const { nextOffset: behind, time } = await whatFollows(journal, state, lost);
  // The first that is sent takes all offsets, also where the loss begins among deleted or compacted entries.
  const start = Math.max(state.logStart.offset, state.cleaned.offset);
  const untaken = lo === firstWholeIndex(state) ? start : behind;
  const begin = lo === lost.index ? lost.baseOffset! : (baseOffset ?? untaken);
  const nextOffset = Math.max(begin, behind);
  const outcomes = await outcomesAt(lost, begin);
  const count = Math.min(lost.lastIndex! + 1, end, lo + entriesMax) - lo;
  const entries = Array.from({ length: count }, (_, i): LogEntry => {
    const index = logIndex(lo + i);
    const firstOffset = i === 0 ? begin : nextOffset;
    const place = { index, term: journal.term(replica, index)!, baseOffset: offset(firstOffset) };
    return emptyEntry({ ...place, offsetCount: nextOffset - firstOffset, time }, outcomes);
  });
  return { entries, release: () => undefined };
}

/** The offset behind the lost entries around that index; null: they took none. Rejects as the journal's read. */
export async function endOfLost(
  journal: Journal,
  replica: LocalReplicaId,
  index: number,
): Promise<number | null> {
  const state = journal.state(replica);
  const lost = damageAt(state, index);
  if (lost === undefined) return null;
  const { nextOffset } = await placeAt(journal, state, lost.lastIndex! + 1);
  return nextOffset > lost.baseOffset! ? nextOffset : null;
}

/** The lost range that holds the entry. */
export const damageAt = ({ damage }: ReplicaState, index: number): ReplicaDamage | undefined =>
  damage.find((one) => (one.index ?? Infinity) <= index && index <= one.lastIndex!);

/** Where the entry behind the loss begins, and the time of the first whole one: times never run back in a log. */
async function whatFollows(
  journal: Journal,
  state: ReplicaState,
  lost: ReplicaDamage,
): Promise<{ readonly nextOffset: number; readonly time: number }> {
  let index = lost.lastIndex! + 1;
  const { nextOffset, time: own } = await placeAt(journal, state, index);
  let time = own;
  while (time === null) ({ time } = await placeAt(journal, state, ++index));
  return { nextOffset, time };
}

/** Where that entry begins, or the log ends. `time` null: the entry is lost too; inside a lost range only an earlier offset is known. */
async function placeAt(
  journal: Journal,
  state: ReplicaState,
  index: number,
): Promise<{ readonly nextOffset: number; readonly time: number | null }> {
  const { replica, lastIndex, nextOffset, lastTime } = state;
  if (index > lastIndex) return { nextOffset, time: lastTime };
  try {
    const { baseOffset, time } = (await entryAt(journal, replica, index))!;
    return { nextOffset: baseOffset, time };
  } catch (error) {
    const found = error instanceof Fault ? error.members["offset"] : null;
    if (typeof found !== "number") throw error;
    // Neighbours that were noted one by one are a single hole to segments, which tell where that begins.
    const noted = damageAt(state, index);
    return { nextOffset: noted?.index === index ? noted.baseOffset! : found, time: null };
  }
}

/** An entry that takes its offsets and has no record for a reader. Its batch is private memory. */
export function emptyEntry(
  place: Pick<LogEntry, "index" | "term" | "baseOffset" | "offsetCount" | "time">,
  outcomes: Outcomes | null = null,
): LogEntry {
  const { term, baseOffset, offsetCount } = place;
  const nothing = { maxTimestamp: -1, meta: null };
  if (offsetCount === 0) return { ...place, ...nothing, kind: entryKinds.noop, batch: null };
  const over = { firstOffset: baseOffset, nextOffset: baseOffset + offsetCount };
  const bytes = outcomes === null ? emptyBatch(over, term) : endingWithLoss(over, term, outcomes);
  return { ...place, ...nothing, kind: entryKinds.data, batch: privateSlice(bytes) };
}

/** The same for a lost range of a compacted log; `last` is of its last entry. */
export function blockInPlaceOf(lost: DamagedRange, last: Pick<LogEntry, "term" | "time">): Block {
  const batches = lost.nextOffset > lost.firstOffset ? [emptyBatch(lost, last.term)] : [];
  return cleanedBlock({ ...lost, ...last, maxTimestamp: -1 }, batches);
}

/** The record takes the last offset: clients go on behind the last record that they have seen. */
function endingWithLoss(
  { firstOffset, nextOffset }: Offsets,
  leaderEpoch: number,
  outcomes: Outcomes,
): Uint8Array {
  const [loss, baseOffset] = [lossBatch(outcomes), nextOffset - 1];
  stampBatch(loss, 0, { baseOffset, leaderEpoch });
  if (baseOffset === firstOffset) return loss;
  return joinBytes([emptyBatch({ firstOffset, nextOffset: baseOffset }, leaderEpoch), loss]);
}

function emptyBatch(over: Offsets, leaderEpoch: number): Uint8Array {
  const bytes = new Uint8Array(batchHeaderBytes);
  // A batch counts its offsets in 31 bits; a cleaned block may stand for more.
  const baseOffset = Math.max(over.firstOffset, over.nextOffset - (2 ** 31 - 1));
  writeEmptyBatch(bytes, over.nextOffset - baseOffset);
  stampBatch(bytes, 0, { baseOffset, leaderEpoch });
  return bytes;
}
