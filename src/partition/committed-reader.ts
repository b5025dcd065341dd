// Committed reads of one partition: batches below the last stable offset, with the aborted transactions among them.
//
//   log start ...... complete from ................ last stable offset ...... high watermark
//      | aborts are read from the log | aborts are in memory |   a transaction is open   |
//
// Promise: no batch of an open transaction is returned, and none of an aborted one without being listed, however many
// aborts the log holds. A batch of a transaction in doubt is a refusal, as damage is, and what lies before it is served.
// Where nothing was aborted it costs what a plain read costs. Left to others: finding batches
// (reader.ts), leaving the aborted ones out (the broker, or Kafka's clients).

import { int32At, int64At } from "../bytes/big-endian.ts";
import type { Replica } from "../consensus/replica.ts";
import { refusalOf, refuse, type Refusal } from "../errors.ts";
import type { Settled } from "../journal/journal.ts";
import { limits } from "../limits.ts";
import { baseOffsetAt, field, nextOffsetAt } from "../records/batch-layout.ts";
import { isControlAt, markerAt, isTransactionData } from "../records/control-batch.ts";
import type { MarkerType } from "../records/control-batch.ts";
import { endedAtLoss, holds, isLossAt } from "../records/loss-batch.ts";
import { AbortedTransactions, endAtLoss, refuseDoubt } from "./aborted-transactions.ts";
import type { AbortedAtLoss, AbortedTransaction } from "./aborted-transactions.ts";
import type { LogFetch } from "./append.ts";
import type { PartitionState } from "./partition-state.ts";
import type { FetchedBatches, Reader } from "./reader.ts";

export interface CommittedReaderParts {
  readonly replica: Replica;
  readonly reader: Reader;
  readonly state: PartitionState;
  /** As a person names it. */
  readonly place?: { readonly topic: string; readonly partition: number } | undefined;
}

type Read = FetchedBatches | Refusal;

/** The batches of one transaction in a part of the log. */
interface Run {
  /** Left out: there are none. */
  readonly firstOffset?: number;
  readonly isBeginning: boolean;
}

/** A transaction, from the first batch that a scan met to its marker. */
type Ended = AbortedTransaction & { readonly type: MarkerType };

/** A new replica has its leader's state before the entries, and compaction may overtake a scan. */
const notAtHand = refuse("not_leader_or_follower", "Cannot read yet: a marker is not at hand");

/** Aborted transactions of one read: their list must fit into the head of a call between nodes. */
const listedMax = 5_000;
/** Markers that scans have met behind their pages, and that are remembered for the next ones. */
const seenAheadMax = 256;

/** First offset of the oldest open transaction, else the high watermark. While the state is not loaded, a lower bound. */
export function lastStableOffset(replica: Replica, state: PartitionState): number {
  const { highWatermark, logStart } = replica;
  const stable =
    state.producers.firstOpenOffset ?? (isLoaded(replica) ? highWatermark : state.appliedEnd);
  return Math.min(highWatermark, Math.max(logStart.offset, stable));
}

/** What compaction may go by: a transaction in doubt holds it up as an open one does. */
export function settledIn(replica: Replica, state: PartitionState): Settled {
  let stableOffset = lastStableOffset(replica, state);
  for (const { firstOffset } of state.doubts.all)
    stableOffset = Math.min(stableOffset, Math.max(firstOffset, replica.logStart.offset));
  return { stableOffset, settledDoubts: state.settledDoubts };
}

/** Its state has seen all that is committed here. */
export function isLoaded({ appliedIndex, commitIndex }: Replica): boolean {
  return appliedIndex >= commitIndex;
}

export class CommittedReader {
  readonly #parts: CommittedReaderParts;
  /** Else each page of a long transaction reads all the rest of it. */
  #ahead: { readonly term: number; readonly settled: object; readonly seen: Ended[] } | null = null;

  constructor(parts: CommittedReaderParts) {
    this.#parts = parts;
  }

  /** As Reader.fetch(). The first one after a start loads the state, without an election. */
  fetch(from: LogFetch): Read | Promise<Read> {
    return isLoaded(this.#parts.replica) ? this.#fetch(from) : this.#loadAndFetch(from);
  }

  /** The transaction in doubt that holds the producer's record at that offset; null: there is none. The state must be loaded.
   *  Refuses as fetch(). */
  async doubtAt(producerId: number, offset: number): Promise<AbortedTransaction | Refusal | null> {
    const { replica, state } = this.#parts;
    const known = state.doubts.all.find((one) => holds(one, producerId, offset));
    const end = Math.min(state.aborted.completeFrom, lastStableOffset(replica, state));
    if (known !== undefined || offset >= end) return known ?? null;
    const found = await this.#scan(offset, offset + 1, []);
    if ("ok" in found) return found;
    const doubt = found.find((one) => one.isInDoubt === true && one.producerId === producerId);
    return doubt === undefined ? null : await this.#fromItsBeginning(doubt);
  }

  /** A scan knows a transaction only from where it began to read. One that may have begun before the log's start counts from 0:
   *  another replica may know its first offset. Cost: the log back to the beginning, twice at most. */
  async #fromItsBeginning(part: AbortedTransaction): Promise<AbortedTransaction | Refusal> {
    const { reader } = this.#parts;
    let { firstOffset } = part;
    for (let end = firstOffset + 1, span = 1; end > reader.logStart; end -= span, span *= 2) {
      const from = Math.max(reader.logStart, end - span);
      const found = await this.#lastRun(part.producerId, { from, end });
      if ("ok" in found) return found;
      firstOffset = found.firstOffset ?? firstOffset;
      if (found.isBeginning) return { ...part, firstOffset };
    }
    return { ...part, firstOffset: 0 };
  }

  /** Of the producer's transaction that is open at `end`: its first batch in the range, and whether it has none before. */
  async #lastRun(
    producerId: number,
    { from, end }: { readonly from: number; readonly end: number },
  ): Promise<Run | Refusal> {
    let run: Run = { isBeginning: false };
    const take = (batch: Uint8Array): void => {
      if (baseOffsetAt(batch, 0) < end) run = runWith(run, batch, producerId);
    };
    for (let start = from; ;) {
      const stop = await this.#walk(start, (offset) => offset < end, take);
      if (stop === null) return run;
      // What a sole voter has lost does not come back, and no reader follows a transaction over it.
      const { refusal, offset } = stop;
      start = refusal.code === "storage_damaged" ? Number(refusal.members?.["nextOffset"]) : 0;
      if (this.#parts.replica.members.voters.length > 1 || !(start > offset)) return refusal;
      run = { isBeginning: true };
    }
  }

  /** Lends each batch to `take`, page by page, while the next page's offset is wanted. Null: nothing has stopped it before. */
  async #walk(
    from: number,
    isWanted: (offset: number) => boolean,
    take: (batch: Uint8Array) => void,
  ): Promise<{ readonly refusal: Refusal; readonly offset: number } | null> {
    for (let offset = from; isWanted(offset);) {
      const read = await this.#parts.reader.fetch({ offset, maxBytes: limits.entryBytesMax });
      if (!read.ok) return { refusal: read, offset };
      for (const batch of read.batches) {
        take(batch);
        offset = nextOffsetAt(batch, 0);
      }
      read.release();
      if (read.batches.length === 0) return { refusal: notAtHand, offset };
    }
    return null;
  }

  async #loadAndFetch(from: LogFetch): Promise<Read> {
    const { replica } = this.#parts;
    const fault = await replica.load();
    if (fault === null || from.offset < lastStableOffset(replica, this.#parts.state))
      return await this.#fetch(from);
    const detail = `Cannot tell what is committed, which isolation=uncommitted does not ask: ${fault.message}`;
    return { ...refusalOf(fault), detail };
  }

  #fetch(from: LogFetch): Read | Promise<Read> {
    const { replica, reader, state } = this.#parts;
    const read = reader.fetch(from, lastStableOffset(replica, state));
    return read instanceof Promise
      ? read.then((late) => this.#withAborted(late, from))
      : this.#withAborted(read, from);
  }

  #withAborted(whole: Read, from: LogFetch): Read | Promise<Read> {
    const read = this.#beforeDoubt(whole, this.#parts.state.doubts);
    if (!read.ok) return read;
    const { aborted } = this.#parts.state;
    if (from.offset < aborted.completeFrom && read.batches.some(isTransactionData))
      return this.#withForgotten(read, from);
    return aborted.all.length === 0 ? read : listing(read, aborted);
  }

  #beforeDoubt(read: Read, doubts: AbortedTransactions): Read {
    if (!read.ok || doubts.all.length === 0) return read;
    const at = read.batches.findIndex((batch) => doubts.of(batch) !== null);
    if (at !== 0) return at < 0 ? read : { ...read, batches: read.batches.slice(0, at) };
    const [first] = read.batches;
    const { replica, place = { topic: "", partition: 0 } } = this.#parts;
    const refusal = refuseDoubt(
      { log: replica.logId, ...place },
      baseOffsetAt(first, 0),
      doubts.of(first)!,
    );
    read.release();
    return refusal;
  }

  /** The batches are read again behind the scan: of those that compaction has left, the scan has seen the markers. */
  async #withForgotten(first: FetchedBatches, from: LogFetch): Promise<Read> {
    const end = nextOffsetAt(first.batches.at(-1)!, 0);
    first.release();
    const found = await this.#scan(from.offset, end, this.#seenAhead());
    if ("ok" in found) return found;
    // A state that was sent ahead of a loss batch has not met its doubts.
    const doubts = new AbortedTransactions(found.filter(({ isInDoubt }) => isInDoubt));
    const read = this.#beforeDoubt(await this.#parts.reader.fetch(from, end), doubts);
    if (!read.ok) return read;
    if (read.batches.length > 0) return listing(read, new AbortedTransactions(found));
    // Compaction has left none of them. An empty answer would say that nothing follows.
    read.release();
    return await this.fetch(from);
  }

  /** A recovery may use offsets again, and a settlement may overrule a marker that was lost since. */
  #seenAhead(): Ended[] {
    const { replica, state } = this.#parts;
    const [{ term }, settled] = [replica.role, state.settledDoubts];
    if (this.#ahead?.term !== term || this.#ahead.settled !== settled)
      this.#ahead = { term, settled, seen: [] };
    return this.#ahead.seen;
  }

  /** Reads on until every transaction with a batch before `end` has met its marker, or is among `seen`, to which it adds. */
  async #scan(
    from: number,
    end: number,
    seen: Ended[],
  ): Promise<readonly AbortedAtLoss[] | Refusal> {
    const found: AbortedAtLoss[] = [];
    const open = new Map<number, number>();
    const close = ({ type, ...transaction }: Ended): void => {
      open.delete(transaction.producerId);
      if (type === "abort") found.push(transaction);
    };
    const take = (batch: Uint8Array): void => {
      const [producerId, at] = [int64At(batch, field.producerId), baseOffsetAt(batch, 0)];
      const firstOffset = open.get(producerId);
      if (isLossAt(batch, 0)) {
        found.push(...endAtLoss(batch, open, this.#parts.state.settledDoubts));
      } else if (firstOffset === undefined) {
        if (at < end && isTransactionData(batch)) open.set(producerId, at);
      } else if (isControlAt(batch, 0)) {
        const ended = { producerId, firstOffset, markerOffset: at, type: markerAt(batch, 0).type };
        close(ended);
        if (at >= end && seen.push(ended) > seenAheadMax) seen.shift();
      }
    };
    const isWanted = (offset: number): boolean => {
      if (offset < end) return true;
      for (const ended of seen) {
        const firstOffset = open.get(ended.producerId) ?? -1;
        if (holds(ended, ended.producerId, firstOffset)) close({ ...ended, firstOffset });
      }
      return open.size > 0;
    };
    const stop = await this.#walk(from, isWanted, take);
    if (stop === null) return found;
    const isBehind = stop.refusal.code === "storage_damaged" && stop.offset >= end;
    const aborted = isBehind ? this.#settledAborts(open) : null;
    return aborted === null ? stop.refusal : [...found, ...aborted];
  }

  /** Of the transactions that are open at damage, by first offsets; null: not all of them were settled. */
  #settledAborts(open: ReadonlyMap<number, number>): readonly AbortedTransaction[] | null {
    const aborted: AbortedTransaction[] = [];
    for (const [producerId, firstOffset] of open) {
      const settled = this.#parts.state.settledAt(producerId, firstOffset);
      if (settled === undefined) return null;
      const { type, markerOffset } = settled;
      if (type === "abort") aborted.push({ producerId, firstOffset, markerOffset });
    }
    return aborted;
  }
}

/** The producer's last run, behind one more batch of the log. */
function runWith(run: Run, batch: Uint8Array, producerId: number): Run {
  const offset = baseOffsetAt(batch, 0);
  if (isLossAt(batch, 0))
    return endedAtLoss(batch, [[producerId, offset]]).length > 0 ? { isBeginning: true } : run;
  if (int64At(batch, field.producerId) !== producerId) return run;
  if (isControlAt(batch, 0)) return { isBeginning: true };
  if (!isTransactionData(batch)) return run;
  // No transaction outlasts its epoch. Without this, a producer's first one would be looked for back to the log's start.
  const isFirstOfEpoch = int32At(batch, field.baseSequence) === 0;
  return isFirstOfEpoch
    ? { firstOffset: offset, isBeginning: true }
    : { firstOffset: offset, ...run };
}

function listing(read: FetchedBatches, known: AbortedTransactions): FetchedBatches {
  const { batches } = read;
  const aborted = known.among(batches);
  if (aborted.length === 0) return { ...read, aborted };
  const count = aborted.length > listedMax ? listedMax : countReadRight(batches, known);
  if (count === batches.length) return { ...read, aborted };
  return listing({ ...read, batches: batches.slice(0, count) }, known);
}

/** Kafka's clients drop a listed producer's batches until they meet its abort marker, or the page ends. Where a sole voter's
 *  disk has lost that marker (journal/lost-entries.ts), the page must end before the producer's next transaction, also an
 *  aborted one: librdkafka takes one abort off its list for each marker, and would drop the commits behind it. */
function countReadRight(batches: readonly Uint8Array[], known: AbortedTransactions): number {
  const dropped = new Map<number, AbortedTransaction>();
  for (const [at, batch] of batches.entries()) {
    const producerId = int64At(batch, field.producerId);
    const aborted = known.of(batch);
    if (aborted !== null && (dropped.get(producerId) ?? aborted) === aborted)
      dropped.set(producerId, aborted);
    else if (!dropped.has(producerId)) continue;
    else if (isTransactionData(batch)) return at;
    else if (isControlAt(batch, 0) && markerAt(batch, 0).type === "abort")
      dropped.delete(producerId);
  }
  return batches.length;
}
