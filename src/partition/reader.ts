// The read side of one partition: whole batches below the high watermark, offsets by time, positions for retention.
//
//   log start ........................ high watermark ........ log end
//      | batches as they lie, from the journal  |  empty        |  beyond: offset_out_of_range
//
// Promise: nothing uncommitted is seen; from the cache a fetch is synchronous and copies nothing; damage is a refusal
// that names the row, and what is whole before it is served. Left to others: waiting (broker), the journal's cache.

import { Fault, refusalOf, refuse, type Refusal } from "../errors.ts";
import type { Replica } from "../consensus/replica.ts";
import type { Journal, LogStart, ReadFrom, ReadResult, ReplicaState } from "../journal/journal.ts";
import { limits } from "../limits.ts";
import { logIndex, offset, term, type LogIndex } from "../quantities.ts";
import {
  batchBytesAt,
  maxTimestampAt,
  nextOffsetAt,
  splitBatches,
} from "../records/batch-layout.ts";
import type { LargeBatches } from "./large-batches.ts";
import type { PartitionState } from "./partition-state.ts";
import { isControlAt } from "../records/control-batch.ts";
import { findRecordIn, type FoundRecord } from "../records/find-record.ts";
import { Semaphore } from "../semaphore.ts";
import type { AbortedTransaction } from "./aborted-transactions.ts";
import { logStartWith, type ReadTier, type TieredBlock } from "./tier-manifest.ts";

/** Offsets of markers and aborted records that one search passes over. */
const hiddenMax = 10_000;

export interface FetchedBatches {
  readonly ok: true;
  /** Whole batches, views; the first may begin before the wanted offset. Valid until release(). */
  readonly batches: readonly Uint8Array[];
  /** Of a committed read: the aborted transactions with records among them, in their order; left out: none. */
  readonly aborted?: readonly AbortedTransaction[];
  /** The caller is done with the bytes; called exactly once. */
  release(): void;
}

/** The first record, in offset order, whose timestamp is at least this, or at or behind this offset; the latter is
 *  neither a marker nor aborted. */
export type SoughtRecord = { readonly timestamp: number } | { readonly offset: number };

export type { FoundRecord };

/** One for all partitions of a node. */
export interface TierAccess {
  /** null: the node has no --tier. */
  read: ReadTier | null;
}

export interface ReaderParts {
  readonly tier?: TierAccess | undefined;
  readonly replica: Replica;
  /** As a person names it. */
  readonly place?: { readonly topic: string; readonly partition: number } | undefined;
  readonly isCompacted?: (() => boolean) | undefined;
  readonly journal: Journal;
  /** Log end, in-flight appends included. */
  readonly logEnd: () => number;
  readonly state: PartitionState;
  /** null: all is unpacked here. */
  readonly large: LargeBatches | null;
}

/** An entry of the journal, or a block of the tier. */
interface BatchRun {
  readonly baseOffset: number;
  readonly maxTimestamp: number;
  readonly batch: { readonly bytes: Uint8Array } | null;
}

export class Reader {
  readonly #parts: ReaderParts;
  /** Kept, for the replica may be dropped while a search waits. */
  readonly #stored: ReplicaState;
  /** null: nobody has searched yet. */
  #searches: Semaphore | null = null;

  constructor(parts: ReaderParts) {
    this.#parts = parts;
    this.#stored = parts.journal.state(parts.replica.number);
  }

  /** The first offset that can be read, here or from the tier. */
  get logStart(): number {
    return logStartWith(this.#parts.state.manifest, this.#parts.replica.logStart.offset);
  }

  /** Batches from the one that holds `offset` on, before `end`; at least one when there is one, more within maxBytes. */
  fetch(
    from: {
      readonly offset: number;
      readonly maxBytes: number;
    },
    end: number = this.#parts.replica.highWatermark,
  ): FetchedBatches | Refusal | Promise<FetchedBatches | Refusal> {
    const refusal = this.#refuseOffset(from.offset);
    if (refusal !== null) return refusal;
    if (from.offset >= end) return nothing;
    if (from.offset < this.#parts.replica.logStart.offset) return this.#fetchTiered(from, end);
    try {
      const found = this.#read({ offset: offset(from.offset) }, from.maxBytes);
      return found instanceof Promise
        ? found.then(
            (read) => this.#batchesOf(read, from, end),
            (thrown: unknown) =>
              this.#isEvicted(from.offset)
                ? this.#fetchTiered(from, end)
                : (this.#refuseOffset(from.offset) ?? this.#refuseRead(thrown)),
          )
        : this.#batchesOf(found, from, end);
    } catch (thrown) {
      return this.#refuseRead(thrown);
    }
  }

  /** The journal names damage by log id and index, which tell a consumer nothing. */
  #refuseRead(thrown: unknown): Refusal {
    const refusal = this.#reported(thrown);
    const { offset: first, nextOffset } = refusal.members ?? {};
    if (refusal.code !== "storage_damaged" || typeof first !== "number") return refusal;
    const { place, replica } = this.#parts;
    const name = place === undefined ? replica.logId : `${place.topic}-${place.partition}`;
    const go =
      replica.members.voters.length > 1
        ? "Another replica most likely has it: ask again in a few seconds. Only if it stays so, go"
        : "Go";
    const advice = Number(nextOffset) > first ? `. ${go} on from offset ${Number(nextOffset)}` : "";
    const detail = `Cannot read offset ${first} of ${name}: it is damaged (${refusal.detail})${advice}`;
    return { ...refusal, detail };
  }

  /** What cannot be read is not compacted either: a reader who went on at a successor might miss tombstones. */
  #reported(thrown: unknown): Refusal {
    const { replica, isCompacted } = this.#parts;
    const refusal = refusalOf(thrown);
    if (refusal.code === "storage_failed")
      replica.readFailed(refusal.detail, { mayHandOver: isCompacted?.() !== true });
    return refusal;
  }

  /** null: there is none. */
  find(sought: SoughtRecord): Promise<FoundRecord | null | Refusal> {
    const { large, replica } = this.#parts;
    const search = () => this.#find(sought);
    return large?.searchLines.run(replica.logId, search) ?? search();
  }

  async #find(sought: SoughtRecord): Promise<FoundRecord | null | Refusal> {
    const least = { offset: 0, timestamp: -Infinity, ...sought };
    for (;;) {
      const localStart = this.#parts.replica.logStart.offset;
      const tiered =
        this.logStart < localStart ? await this.#findTiered(least).catch(refusalOf) : null;
      const found =
        tiered ?? (await this.#inTurn(this.#parts.large?.searches, () => this.#findLocal(sought)));
      // Records that left the disk meanwhile were in neither search.
      if (tiered !== null || !this.#isEvicted(Math.max(localStart, this.logStart))) return found;
    }
  }

  /** One at a time, so that a crowd at this partition takes only one of the node's places. */
  #inTurn<T>(places: Semaphore | undefined, find: () => Promise<T>): Promise<T> {
    this.#searches ??= new Semaphore(1);
    return this.#searches.run(() => places?.run(find) ?? find());
  }

  async #findLocal(sought: SoughtRecord): Promise<FoundRecord | null | Refusal> {
    const { replica } = this.#parts;
    const [start, storedStart] = [replica.logStart.offset, this.#stored.logStart];
    try {
      if ("offset" in sought) {
        const from = { offset: offset(Math.max(start, sought.offset)) };
        if (from.offset >= replica.highWatermark) return null;
        return await this.#scan(from, { offset: from.offset, timestamp: -Infinity });
      }
      const first = await this.#entrySince(sought.timestamp);
      const record = await this.#scan(first, { offset: start, ...sought });
      await this.#checkBefore(record?.offset ?? replica.highWatermark);
      return record;
    } catch (thrown) {
      const refusal = this.#reported(thrown);
      // Retention or a deletion has taken the entry at which it stood.
      const isOvertaken =
        refusal.code === "offset_out_of_range" && this.#stored.logStart !== storedStart;
      return isOvertaken ? await this.#findLocal(sought) : refusal;
    }
  }

  /** Throws if the record before that offset is lost: its time is lost with it, so a search may have passed over what it sought. */
  async #checkBefore(end: number): Promise<void> {
    if (end <= this.#parts.replica.logStart.offset || this.#stored.damage.length === 0) return;
    (await this.#read({ offset: offset(end - 1) }, 1)).release();
  }

  /** The log start that makes `before` (at most the high watermark) the first readable offset. */
  async startAt(before: number): Promise<LogStart> {
    const { replica, journal } = this.#parts;
    const at = { offset: offset(before) };
    if (before >= replica.highWatermark) {
      const index = logIndex(replica.commitIndex + 1);
      return { ...at, index, prevTerm: replica.confirmedTerm };
    }
    const bounds = { endIndex: logIndex(replica.commitIndex + 1), maxBytes: 1, dataOnly: false };
    const reading = journal.read({ replica: replica.number, from: at, ...bounds });
    const read = await Promise.resolve(reading).catch((thrown: unknown) => {
      this.#reported(thrown);
      throw thrown;
    });
    const [entry] = read.entries;
    // Other replicas may still have single entries where this one has a cleaned run: none of them may go.
    const index = logIndex(Math.max(entry.firstIndex ?? entry.index, replica.logStart.index));
    read.release();
    const prevTerm = journal.term(replica.number, logIndex(index - 1)) ?? term(0);
    return { ...at, index, prevTerm };
  }

  /** Only the tier has it. */
  #isEvicted(wanted: number): boolean {
    return wanted >= this.logStart && wanted < this.#parts.replica.logStart.offset;
  }

  async #fetchTiered(
    from: { readonly offset: number; readonly maxBytes: number },
    end: number,
  ): Promise<FetchedBatches | Refusal> {
    try {
      const block = await this.#readTier({ offset: from.offset, timestamp: -Infinity });
      const entries = block === null ? [] : [{ batch: { bytes: block.batches } }];
      return this.#batchesOf({ entries, release: () => undefined }, from, end);
    } catch (thrown) {
      // Retention may have deleted the object meanwhile.
      return this.#refuseOffset(from.offset) ?? refusalOf(thrown);
    }
  }

  async #findTiered(sought: FoundRecord): Promise<FoundRecord | null> {
    const least = { ...sought, offset: Math.max(sought.offset, this.logStart) };
    for (let baseOffset = least.offset; baseOffset < this.#parts.replica.logStart.offset;) {
      const from = { ...least, offset: baseOffset };
      // A search holds no place while the store hangs, and no block while it waits: that one is left to the cache.
      const found = await this.#readTier(from).then((block) => {
        const scan = async () =>
          this.#scanBlock(block ?? (await this.#readTier(from)), { from, least });
        const turn = block && this.#inTurn(this.#parts.large?.tierSearches, scan);
        // With a free place the scan has taken it by now.
        block = null;
        return turn;
      });
      if (typeof found !== "number") return found;
      baseOffset = found;
    }
    return null;
  }

  /** A number: the search goes on at that offset. */
  async #scanBlock(
    block: TieredBlock | null,
    { from, least }: Readonly<Record<"from" | "least", FoundRecord>>,
  ): Promise<FoundRecord | number | null> {
    if (block === null) return null;
    const run = {
      baseOffset: from.offset,
      maxTimestamp: Infinity,
      batch: { bytes: block.batches },
    };
    return (await this.#scanEntry(run, least)) ?? block.nextOffset;
  }

  #readTier(least: FoundRecord): Promise<TieredBlock | null> {
    const { replica, state, tier } = this.#parts;
    if (tier?.read) return tier.read(replica.logId, state.manifest!, least);
    const detail = `Cannot read offset ${least.offset}: it is tiered, and node ${replica.identity.nodeId} was started without --tier`;
    throw new Fault("tier_unavailable", detail);
  }

  #read(from: ReadFrom, maxBytes: number): ReadResult | Promise<ReadResult> {
    const { replica, journal } = this.#parts;
    const endIndex = logIndex(replica.commitIndex + 1);
    return journal.read({ replica: replica.number, from, endIndex, maxBytes, dataOnly: true });
  }

  #refuseOffset(wanted: number): Refusal | null {
    const { replica, logEnd } = this.#parts;
    const logStartOffset = this.logStart;
    if (wanted >= logStartOffset && wanted <= logEnd()) return null;
    return outOfRange(wanted, { logStartOffset, highWatermark: replica.highWatermark });
  }

  /** Entries were read whole; the page is cut at batches. */
  #batchesOf(
    { entries, release }: { entries: readonly Pick<BatchRun, "batch">[]; release: () => void },
    from: { readonly offset: number; readonly maxBytes: number },
    endOffset: number,
  ): FetchedBatches {
    const batches: Uint8Array[] = [];
    let left = from.maxBytes;
    for (const entry of entries) {
      const bytes = entry.batch?.bytes ?? noBytes;
      for (let at = 0, end = 0; at < bytes.length; at = end) {
        end = at + batchBytesAt(bytes, at);
        // Passed over without a view of it: an entry written under load holds dozens of batches.
        const nextOffset = nextOffsetAt(bytes, at);
        if (nextOffset <= from.offset) continue;
        if (nextOffset > endOffset) return { ok: true, batches, release };
        left -= end - at;
        if (left < 0 && batches.length > 0) return { ok: true, batches, release };
        batches.push(bytes.subarray(at, end));
      }
    }
    return { ok: true, batches, release };
  }

  #entrySince(timestamp: number, fromIndex?: LogIndex): Promise<ReadFrom | null> {
    const { replica, journal } = this.#parts;
    const endIndex = logIndex(replica.commitIndex + 1);
    return journal.findTimestamp(replica.number, timestamp, endIndex, fromIndex);
  }

  /** Nearly always the first entry has it. */
  async #scan(first: ReadFrom | null, least: FoundRecord): Promise<FoundRecord | null> {
    const { replica } = this.#parts;
    for (let from = first; from !== null;) {
      const read = await this.#read(from, 1);
      try {
        const entry = read.entries.at(0);
        const found = entry === undefined ? null : await this.#scanEntry(entry, least);
        if (found !== null || entry === undefined || entry.index >= replica.commitIndex)
          return found;
        const index = logIndex(entry.index + 1);
        // Behind a match that was deleted, all the rest of the log may be too old.
        const isOld = entry.maxTimestamp < least.timestamp;
        from = isOld ? await this.#entrySince(least.timestamp, index) : { index };
      } finally {
        read.release();
      }
    }
    return null;
  }

  async #scanEntry(entry: BatchRun, least: FoundRecord): Promise<FoundRecord | null> {
    if (entry.maxTimestamp < least.timestamp) return null;
    for (const batch of splitBatches(entry.batch?.bytes ?? noBytes)) {
      const mayHide = least.timestamp === -Infinity && entry.baseOffset < least.offset + hiddenMax;
      if (mayHide && (isControlAt(batch, 0) || this.#parts.state.aborted.of(batch) !== null))
        continue;
      const found =
        maxTimestampAt(batch, 0) < least.timestamp ? null : await this.#scanBatch(batch, least);
      if (found !== null) return found;
    }
    return null;
  }

  async #scanBatch(batch: Uint8Array, least: FoundRecord): Promise<FoundRecord | null> {
    if (nextOffsetAt(batch, 0) <= least.offset) return null;
    const found = await (this.#parts.large?.find(batch, least) ??
      findRecordIn(batch, least, limits.decodedBytesMax));
    if (found === null || !("ok" in found)) return found;
    // No memory, or no codec: that says nothing about the batch.
    const mayPass = found.code === "overloaded" || found.code === "storage_failed";
    const code = mayPass ? found.code : "storage_damaged";
    throw new Fault(code, found.detail, { members: found.members });
  }
}

const noBytes = new Uint8Array(0);
export const nothing: FetchedBatches = { ok: true, batches: [], release: () => {} };

export function outOfRange(
  wanted: number,
  { logStartOffset, highWatermark }: Record<"logStartOffset" | "highWatermark", number>,
): Refusal {
  const detail = `Cannot read offset ${wanted}: the log holds ${logStartOffset} to ${highWatermark}`;
  return refuse("offset_out_of_range", detail, { members: { logStartOffset, highWatermark } });
}
