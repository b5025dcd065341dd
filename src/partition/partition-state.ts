// The state of one partition as a pure function of its log: fence token, producers, transactions, idempotency keys.
//
// Promise: state(log) == live state, whoever applies and in whatever pages: apply() reads nothing but the entry, and
// time is the entry's own (a replay over damage apart: passOver()). The snapshot is canonical: equal states give equal bytes. Bounded by limits.ts.
// Left to others: positions (high watermark and log start are the replica's), proposals in flight (pending-state.ts).

import { unpack } from "msgpackr/unpack";

import { assert } from "../assert.ts";
import { int64At } from "../bytes/big-endian.ts";
import { freeBytes } from "../bytes/free.ts";
import { lengthOf } from "../bytes/join.ts";
import { packApart } from "../bytes/pack-apart.ts";
import { keptFromOf, logStartOf } from "../consensus/payload.ts";
import { Fault } from "../errors.ts";
import { entryKinds, type LogEntry } from "../journal/journal.ts";
import {
  batchBytesAt,
  field,
  inspectBatch,
  nextOffsetAt,
  type BatchHeader,
} from "../records/batch-layout.ts";
import { markerAt } from "../records/control-batch.ts";
import {
  endedAtLoss,
  holds,
  inDoubt,
  isLossAt,
  otherProducers,
  staysOpen,
} from "../records/loss-batch.ts";
import type { EndedAtLoss, Outcomes, SettledDoubt } from "../records/loss-batch.ts";
import { abortedColumns, abortedOf, AbortedTransactions } from "./aborted-transactions.ts";
import type { AbortedTransaction, OutcomeAtLoss, Settlement } from "./aborted-transactions.ts";
import { decodeCommand, decodeDataMeta } from "./entry-meta.ts";
import { KeyTable } from "./idempotency.ts";
import { ProducerTable } from "./producers.ts";
import { changeManifest, followLocalStart, logStartWith, type Manifest } from "./tier-manifest.ts";
import { followEviction, tieredEnd, type ManifestChange } from "./tier-manifest.ts";
import { isOwnMarker, type TransactionMarker } from "./transaction-rules.ts";
import { neverSealed, rankOf, type Seal } from "./seal.ts";

/** A partition that never saw a transaction is saved as programs without them read it. */
const snapshotVersions = { plain: 1, withTransactions: 2, tiered: 3, sealed: 4 } as const;
/** Aborted transactions that stay in memory, 24 bytes each in a snapshot; older ones are read from the log. */
const abortedKept = 10_000;

/** What an object of the manifest takes in a snapshot, about. */
const tierObjectBytes = 200;

/** `offset`: where the log ended when it was set. */
type PlacedSeal = Seal & { readonly offset: number };
const firstSeal: PlacedSeal = { ...neverSealed, offset: 0 };

/** A snapshot's fields; number columns travel as little-endian bytes of their Float64Array. */
interface PartitionSnapshot {
  readonly v: number;
  readonly time: number;
  readonly fence: string | null;
  /** Left out: 0. */
  readonly knownCount?: number;
  /** Left out: 0. */
  readonly missedEnd?: number | null;
  readonly keyHashes: Uint8Array;
  readonly keyNumbers: Uint8Array;
  readonly producers: Uint8Array;
  readonly producerBatches: Uint8Array;
  readonly manifest?: Manifest;
  readonly seal?: PlacedSeal;
  readonly transactions?: {
    readonly producers: Uint8Array;
    /** Producer id, first offset, marker's offset of each. */
    readonly aborted: Uint8Array;
    readonly completeFrom: number;
    /** Left out: no batch names its transaction, as before level 4, and no producer is in doubt. */
    readonly serials?: Uint8Array;
    /** Left out: none. */
    readonly settledDoubts?: readonly SettledDoubt[];
    /** As `aborted`. Left out: none. */
    readonly doubts?: Uint8Array;
  };
}

export class PartitionState {
  readonly producers = new ProducerTable();
  readonly keys = new KeyTable();
  #fence: string | null = null;
  #knownCount = 0;
  #time = 0;
  #aborted = new AbortedTransactions();
  #doubts = new AbortedTransactions();
  #settledDoubts: readonly SettledDoubt[] = [];
  #appliedEnd = 0;
  #markersEnd = 0;
  /** Behind the last records that this state has missed, by damage or because it began without a state; null: it has not begun.
   *  An object may have them, if it was uploaded before they were lost. Its entry lies behind them, perhaps behind a snapshot too. */
  #missedEnd: number | null = null;
  /** Where a replay without a state began. Compaction keeps its last batch also if that was aborted: it may lie before, and what ends it
   *  behind. Not saved, for the replay meets that end before a state can be. */
  #beganAt = 0;
  #manifest: Manifest | null = null;
  #seal = firstSeal;
  readonly #onOutcome: ((outcome: OutcomeAtLoss) => void) | undefined;

  constructor(onOutcome?: (outcome: OutcomeAtLoss) => void) {
    this.#onOutcome = onOutcome;
  }

  get seal(): PlacedSeal {
    return this.#seal;
  }

  /** null: the partition was never tiered. */
  get manifest(): Manifest | null {
    return this.#manifest;
  }

  get aborted(): AbortedTransactions {
    return this.#aborted;
  }

  /** Those aborts at a loss of which nobody knows whether they are true. Kept until they are settled, or their records go. */
  get doubts(): AbortedTransactions {
    return this.#doubts;
  }

  /** For those who follow the log's markers: a loss batch may have these in doubt. Kept as long as their records. Of two that hold
   *  an offset, the first counts. */
  get settledDoubts(): readonly SettledDoubt[] {
    return this.#settledDoubts;
  }

  /** Offset behind the last entry that apply() saw; a restored state may reach further. */
  get appliedEnd(): number {
    return this.#appliedEnd;
  }

  /** No transaction's marker lies at or behind this offset. A snapshot does not say where they lie: after one with transactions it
   *  is Infinity, and then where the next entry begins. */
  get markersEnd(): number {
    return this.#markersEnd;
  }

  /** The fence token that conditional appends must show; null for none. */
  get fence(): string | null {
    return this.#fence;
  }

  /** The topic's count of partitions that keyed appends must have known when they were placed; 0: any. */
  get knownCount(): number {
    return this.#knownCount;
  }

  /** Time of the newest applied entry, ms. */
  get time(): number {
    return this.#time;
  }

  /** Entries are lost that held the offsets before this one, and perhaps markers, and this state has never seen them. Every
   *  open transaction is in doubt, until its own marker comes: else it would end as its producer's next one does. */
  passOver(nextOffset: number): void {
    this.#missedEnd = nextOffset;
    this.#aborted.mayLackBefore(this.#beganAt);
    for (const [producerId, firstOffset] of this.producers.open)
      this.#endAtLoss({ producerId, firstOffset, type: "abort", isInDoubt: true }, nextOffset);
  }

  /** How the transactions end that are open before this offset, which the state has passed. It remembers no commits: what is
   *  neither aborted nor open was committed, unless aborts behind the offset are forgotten. */
  outcomesAt(offset: number): Outcomes {
    const outcomes = new Map<number, number>();
    if (this.#aborted.completeFrom > offset) outcomes.set(otherProducers, inDoubt);
    for (const { producerId, firstOffset, markerOffset } of this.#aborted.all)
      if (firstOffset < offset) outcomes.set(producerId, markerOffset);
    for (const { producerId, firstOffset, markerOffset } of this.#doubts.all)
      if (firstOffset < offset && offset <= markerOffset) outcomes.set(producerId, inDoubt);
    for (const [producerId, firstOffset] of this.producers.open)
      if (firstOffset < offset) outcomes.set(producerId, staysOpen);
    return outcomes;
  }

  doubtsOf(producerId: number): readonly AbortedTransaction[] {
    return this.#doubts.all.filter((one) => one.producerId === producerId);
  }

  /** The settled doubt that holds the producer's record at that offset. */
  settledAt(producerId: number, offset: number): SettledDoubt | undefined {
    return this.#settledDoubts.find((one) => holds(one, producerId, offset));
  }

  /** The parts in doubt of the marker's own transaction. */
  doubtsEndedBy(
    marker: Omit<TransactionMarker, "coordinatorEpoch">,
  ): readonly AbortedTransaction[] {
    const state = this.producers.get(marker.producerId);
    const from = state?.transaction?.doubtedOffset;
    if (from === undefined || !isOwnMarker(state, marker)) return [];
    return this.doubtsOf(marker.producerId).filter(({ firstOffset }) => firstOffset >= from);
  }

  /** One committed entry. Cost: the number of batches plus receipts; nothing per record. */
  apply(entry: LogEntry): void {
    assert(entry.time >= this.#time, () => `Entry time ran back: ${this.#time} to ${entry.time}`);
    this.#time = entry.time;
    if (this.#appliedEnd === 0) this.#forgetFrom(entry.baseOffset);
    if (this.#missedEnd === null) this.#beganAt = entry.baseOffset;
    this.#missedEnd ??= entry.baseOffset;
    this.#markersEnd = Math.min(this.#markersEnd, entry.baseOffset);
    this.keys.expire(entry.time);
    this.producers.expire(entry.time);
    if (entry.kind === entryKinds.command) this.#applyCommand(entry);
    if (entry.kind === entryKinds.data) this.#applyData(entry);
    if (entry.kind === entryKinds.logStart) this.#applyLogStart(entry);
    this.#appliedEnd = entry.baseOffset + entry.offsetCount;
  }

  /** Owned by the caller. Cost: a copy of the columns. */
  snapshot(): Uint8Array {
    const keys = this.keys.columns();
    const producers = this.producers.columns();
    const state: PartitionSnapshot = {
      v: snapshotVersions.plain,
      time: this.#time,
      fence: this.#fence,
      ...(this.#knownCount === 0 ? {} : { knownCount: this.#knownCount }),
      ...(this.#missedEnd === 0 ? {} : { missedEnd: this.#missedEnd }),
      keyHashes: keys.hashes,
      keyNumbers: bytesOf(keys.numbers),
      producers: bytesOf(producers.producers),
      producerBatches: bytesOf(producers.batches),
    };
    const transactions = this.#savedTransactions();
    const columns = [...Object.values(state), ...Object.values(transactions ?? {})].filter(
      (one) => one instanceof Uint8Array,
    );
    const manifestBytes = tierObjectBytes * (this.#manifest?.objects.length ?? 0);
    const bytes = packApart(
      {
        ...state,
        ...(transactions && { v: snapshotVersions.withTransactions, transactions }),
        ...(this.#manifest && { v: snapshotVersions.tiered, manifest: this.#manifest }),
        ...(rankOf(this.#seal) > 0 && { v: snapshotVersions.sealed, seal: this.#seal }),
      },
      lengthOf(columns) + manifestBytes,
    );
    [state.keyHashes, state.keyNumbers].forEach(freeBytes);
    return bytes;
  }

  /** Becomes what the snapshot says, whatever it was before. Throws storage_damaged for a snapshot of a newer version. */
  restore(bytes: Uint8Array): void {
    const state = unpack(bytes) as PartitionSnapshot;
    if (!Object.values<number>(snapshotVersions).includes(state.v)) {
      const detail = `Cannot restore partition state: version must be 1 to 4, got ${state.v}`;
      throw new Fault("storage_damaged", detail);
    }
    this.#time = state.time;
    this.#fence = state.fence;
    this.#seal = state.seal ?? firstSeal;
    this.#manifest = state.manifest ?? null;
    this.#knownCount = state.knownCount ?? 0;
    this.keys.restore({ hashes: state.keyHashes, numbers: numbersOf(state.keyNumbers) });
    this.producers.restore({
      producers: numbersOf(state.producers),
      batches: numbersOf(state.producerBatches),
    });
    this.#restoreTransactions(state);
  }

  /** After an accepted loss, before the replica runs. If it has other objects, their aborted transactions are read from them. */
  takeManifest(manifest: Manifest): void {
    const end = manifest.objects === this.#manifest?.objects ? null : tieredEnd(manifest);
    this.#manifest = manifest;
    if (end === null) return;
    this.#aborted.forgetBefore(end);
    this.#doubts.forgetBefore(end);
    this.#aborted.mayLackBefore(end);
  }

  #savedTransactions(): PartitionSnapshot["transactions"] {
    const producers = this.producers.transactionColumns();
    const { all, completeFrom } = this.#aborted;
    if (producers.length + all.length + completeFrom + this.#settledDoubts.length === 0)
      return undefined;
    const aborted = Float64Array.from(abortedColumns(all));
    const doubts = Float64Array.from(abortedColumns(this.#doubts.all));
    const saved = { producers: bytesOf(producers), aborted: bytesOf(aborted), completeFrom };
    const serials = this.producers.serialColumns();
    return {
      ...saved,
      ...(serials.length > 0 && { serials: bytesOf(serials) }),
      ...(this.#settledDoubts.length > 0 && { settledDoubts: this.#settledDoubts }),
      ...(doubts.length > 0 && { doubts: bytesOf(doubts) }),
    };
  }

  #restoreTransactions({ transactions, missedEnd = 0 }: PartitionSnapshot): void {
    this.#appliedEnd = 0;
    this.#missedEnd = missedEnd;
    this.#beganAt = 0;
    this.#markersEnd = transactions === undefined ? 0 : Infinity;
    this.#aborted = new AbortedTransactions(
      listIn(transactions?.aborted),
      transactions?.completeFrom,
    );
    this.#doubts = new AbortedTransactions(listIn(transactions?.doubts));
    this.#settledDoubts = transactions?.settledDoubts ?? [];
    if (transactions === undefined) return;
    this.producers.restoreTransactions(numbersOf(transactions.producers));
    if (transactions.serials) this.producers.restoreSerials(numbersOf(transactions.serials));
  }

  /** A leader's state arrives ahead of the records that it covers. If a recovery went on without those, the first entry after
   *  it begins at their offsets, and their retries must be written instead of being called duplicates. */
  #forgetFrom(offset: number): void {
    this.keys.forgetFrom(offset);
    this.producers.forgetFrom(offset);
  }

  #applyLogStart(entry: LogEntry): void {
    const [{ offset }, keptFrom] = [logStartOf(entry), keptFromOf(entry)];
    this.#manifest =
      keptFrom === null
        ? followLocalStart(this.#manifest, offset)
        : followEviction(this.#manifest, { offset, keptFrom, time: entry.time });
    const start = logStartWith(this.#manifest, offset);
    this.#aborted.forgetBefore(start);
    this.#doubts.forgetBefore(start);
    this.#settledDoubts = this.#settledDoubts.filter(({ markerOffset }) => markerOffset >= start);
  }

  #applyCommand(entry: LogEntry): void {
    const command = decodeCommand(entry);
    if (command.kind === "fence") this.#fence = command.token;
    else if (command.kind === "tier") this.#changeManifest(command.change);
    else if (command.kind === "knownCount") this.#knownCount = command.count;
    else if (command.kind === "settle") this.#settle(command);
    else if (rankOf(command.seal) > rankOf(this.#seal))
      this.#seal = { ...command.seal, offset: entry.baseOffset };
  }

  /** The tier may serve records that this state has never seen. Whether they were aborted is then read from their markers. */
  #changeManifest(change: ManifestChange): void {
    this.#manifest = changeManifest(this.#manifest, change);
    const end = this.#missedEnd ?? 0;
    if (change.kind === "add" && change.object.firstOffset < end) this.#aborted.mayLackBefore(end);
  }

  #applyData(entry: LogEntry): void {
    const { receipts, serials, batchSerials } = decodeDataMeta(entry);
    for (const receipt of receipts) this.keys.apply(receipt, entry.time);
    const bytes = entry.batch?.bytes;
    if (bytes === undefined) return;
    for (let at = 0, markers = 0; at < bytes.length; at += batchBytesAt(bytes, at)) {
      if (isLossAt(bytes, at)) this.#applyLoss(bytes.subarray(at));
      if (!hasProducer(bytes, at)) continue;
      const header = inspectBatch(bytes, at);
      assert(header.ok, () => `Entry ${entry.index} holds no batch at ${at}`);
      const { baseOffset, maxTimestamp, control } = header;
      const marker = control ? { ...markerAt(bytes, at), serial: serials[markers++] } : undefined;
      if (control) this.#markersEnd = baseOffset + 1;
      if (marker?.type === "abort") this.#abort(header);
      if (marker !== undefined && this.#doubts.all.length > 0)
        this.#settle({ type: marker.type, doubts: this.doubtsEndedBy({ ...header, ...marker }) });
      const serial = batchSerials?.get(baseOffset);
      this.producers.apply(header, { baseOffset, maxTimestamp, time: entry.time, marker, serial });
    }
  }

  #applyLoss(batch: Uint8Array): void {
    this.#missedEnd = nextOffsetAt(batch, 0);
    this.#aborted.mayLackBefore(this.#beganAt);
    for (const ended of endedAtLoss(batch, this.producers.open))
      this.#endAtLoss(ended, nextOffsetAt(batch, 0));
  }

  #endAtLoss(ended: EndedAtLoss, nextOffset: number): void {
    const { producerId, type } = ended;
    const firstOffset = ended.isInDoubt ? this.#joinEarlierPart(ended) : ended.firstOffset;
    const markerOffset = nextOffset - 1;
    this.producers.end(ended);
    if (type === "abort") this.#addAborted({ producerId, firstOffset, markerOffset });
    if (ended.isInDoubt) this.#doubts.add({ producerId, firstOffset, markerOffset });
    this.#markersEnd = Math.max(this.#markersEnd, nextOffset);
    this.#onOutcome?.({ ...ended, firstOffset, markerOffset });
  }

  /** A transaction that goes on behind one loss and meets another is one doubt, or its parts could be settled differently. Takes
   *  the earlier part out, and answers where the whole begins. */
  #joinEarlierPart({ producerId, firstOffset }: EndedAtLoss): number {
    const { serial, doubtedOffset } = this.producers.get(producerId)!.transaction!;
    const earlier = this.doubtsOf(producerId).at(-1);
    // Batches from before level 4 name no transaction: they may be of two.
    if (serial === undefined || earlier === undefined) return firstOffset;
    if (earlier.firstOffset < (doubtedOffset ?? Infinity)) return firstOffset;
    // An abort between the parts has ended the first. And a producer's aborts must not overlap, or a search misses some.
    if ((this.#aborted.lastOf(producerId)?.firstOffset ?? 0) > earlier.firstOffset)
      return firstOffset;
    this.#doubts.remove(earlier);
    this.#aborted.remove(earlier);
    return earlier.firstOffset;
  }

  /** Other damage may have moved the bounds of a doubt, but within those that are named its producer had one transaction. */
  #settle({ type, doubts }: Settlement): void {
    for (const named of doubts) {
      const met = this.#doubts.all.filter((one) => holds(named, one.producerId, one.firstOffset));
      for (const doubt of met) {
        this.#doubts.remove(doubt);
        if (type === "commit") this.#aborted.remove(doubt);
        this.#onOutcome?.({ ...doubt, type: type === "commit" ? "withdrawn" : "upheld" });
      }
      // As named, so that it is the same on all replicas: a state that was sent ahead of a loss batch has not met its doubts.
      this.#settledDoubts = [...this.#settledDoubts, { ...named, type }];
    }
  }

  #abort({ producerId, baseOffset: markerOffset }: BatchHeader): void {
    this.#aborted.mayLackBefore(this.#beganAt);
    const firstOffset = this.producers.get(producerId)?.transaction?.firstOffset ?? -1;
    if (firstOffset >= 0) this.#addAborted({ producerId, firstOffset, markerOffset });
  }

  #addAborted(aborted: AbortedTransaction): void {
    this.#aborted.add(aborted);
    this.#aborted.forgetBefore(this.#aborted.all.at(-abortedKept)?.markerOffset ?? 0);
  }
}

/** Whether the batch at bytes[at...] names a producer. Cost: one field. */
export function hasProducer(bytes: Uint8Array, at: number): boolean {
  return int64At(bytes, at + field.producerId) >= 0;
}

function bytesOf(numbers: Float64Array): Uint8Array {
  return new Uint8Array(numbers.buffer, numbers.byteOffset, numbers.byteLength);
}

function listIn(bytes: Uint8Array | undefined): AbortedTransaction[] {
  return bytes === undefined ? [] : abortedOf(numbersOf(bytes));
}

/** Copies: an unpacked view need not be aligned to eight bytes. */
function numbersOf(bytes: Uint8Array): Float64Array {
  return new Float64Array(new Uint8Array(bytes).buffer);
}
