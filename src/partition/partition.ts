// One partition: the state machine over one replica, and what the broker calls.
//
//   append() --> Appender --> Replica.propose() ... journal ... --> apply() --> state, answers, wake-ups
//   fetch()  --> Reader   --> journal (cache or disk), below the replica's high watermark
//
// Promise: appends are atomic a batch, conditional ones are decided against everything before them; reads need no
// leadership, and uncommitted ones no state, so they work on a partition that was only opened; nothing here rejects,
// refusals are returned.
// Left to others: topics, limits, waiting (broker), Raft (consensus).

import type { SlabPool } from "../bytes/slab.ts";
import { AppendQuota } from "../consensus/append-quota.ts";
import type { InitialMembers, Provenance, Replica, ReplicaHost } from "../consensus/replica.ts";
import { isDamaged, refusalOf, refuse, type Done, type Fault, type Refusal } from "../errors.ts";
import type { Journal, LogStart, Settled } from "../journal/journal.ts";
import { limits } from "../limits.ts";
import { logIndex, type LocalReplicaId } from "../quantities.ts";
import { stampLogAppendTime } from "../records/batch-layout.ts";
import { buildControlBatch, controlBatchBytes } from "../records/control-batch.ts";
import type { OnAbortedAtLoss, Ruling, Settlement } from "./aborted-transactions.ts";
import type {
  AppendOutcome,
  AppendRequest,
  LogFetch,
  PartitionBounds,
  ReadConsistency,
  KeyQuestion,
} from "./append.ts";
import { Appender } from "./appender.ts";
import {
  CommittedReader,
  type CommittedReaderParts,
  isLoaded,
  lastStableOffset,
  settledIn,
} from "./committed-reader.ts";
import { isAlone, PartitionMachine } from "./partition-machine.ts";
import type { LargeBatches } from "./large-batches.ts";
import type { ProducerCount, ProducerRoom } from "./producer-room.ts";
import { checkSequence, hasOpen, type KnownProducer } from "./producers.ts";
import {
  nothing,
  Reader,
  type FetchedBatches,
  type FoundRecord,
  type SoughtRecord,
  type TierAccess,
} from "./reader.ts";
import type { RecordMachine } from "./record-machine.ts";
import { membersOf, type PartitionReport } from "./report.ts";
import { confirmed, stands } from "./standing-refusal.ts";
import { tieredEnd, type Manifest, type ManifestChange } from "./tier-manifest.ts";
import {
  hasEnded,
  isOpenIn,
  refuseBatch,
  refuseMarker,
  type TransactionMarker,
  type VerifiedProducer,
} from "./transaction-rules.ts";
import { WriteOrigins } from "./write-origins.ts";
import { otherEpoch, rankOf, type Seal, type SealedEnd } from "./seal.ts";

export interface PartitionOptions {
  readonly host: ReplicaHost;
  readonly journal: Journal;
  readonly slabs: SlabPool;
  /** "<topicId>/<partition>" */
  readonly logId: string;
  /** Its topic's name and its number, for messages. */
  readonly place?: CommittedReaderParts["place"];
  /** By its topic's configs as they are now; left out: it is not. */
  readonly isCompacted?: () => boolean;
  /** replica.lag.time.max.ms; its default when left out. */
  readonly lagMsMax?: number;
  /** What its records mean, where the node itself wants to know; left out: nothing but records. */
  readonly records?: RecordMachine;
  readonly provenance?: Provenance | undefined;
  /** Unpacks what takes long; left out: all is unpacked here. */
  readonly large?: LargeBatches;
  readonly tier?: TierAccess;
  readonly room?: ProducerRoom;
  /** Of the node's appends that wait for a replica to get ready; left out: one of its own. Not the journal's quota, or a replay
   *  that hangs would stop all partitions. */
  readonly unready?: AppendQuota;
  readonly onAbortedAtLoss?: OnAbortedAtLoss;
}

/** How long a read waits for a majority's word that this node leads, ms. */
const barrierMs = 10_000;
/** Kafka's default of replica.lag.time.max.ms. */
const lagMsDefault = 30_000;

/** What retention keeps: records at least this young, about this many bytes from the end. null: no bound. */
export interface Keep {
  readonly timestampMin: number | null;
  readonly bytesMax: number | null;
}

const termEnded = refuse("not_leader_or_follower", "Cannot append: the term ended meanwhile");

/** A new partition, empty. Nothing is written before its first append. `initialMembers`: see ReplicaHost.create(). */
export function createPartition(
  options: PartitionOptions,
  initialMembers?: InitialMembers,
): Partition {
  const machine = new PartitionMachine(options);
  const replica = options.host.create(options.logId, machine, initialMembers);
  return new Partition(options, machine, replica);
}

/** A partition that the journal holds. Cost: O(1) unless its tail was left uncommitted. Rejects with a Fault
 *  storage_damaged when acknowledged entries are gone. */
export async function openPartition(options: PartitionOptions): Promise<Partition> {
  const machine = new PartitionMachine(options);
  const replica = await options.host.open(options.logId, machine);
  return new Partition(options, machine, replica);
}

export class Partition {
  readonly logId: string;
  /** Offset at which its log ended when it was opened here. */
  readonly endWhenOpened: number;
  /** Who leads, who takes part, how far they are; proposals go through the partition alone. */
  readonly replica: Replica;
  readonly origins = new WriteOrigins();
  readonly #journal: Journal;
  readonly #machine: PartitionMachine;
  readonly #appender: Appender;
  readonly #reader: Reader;
  readonly #committed: CommittedReader;
  readonly #slabs: SlabPool;
  readonly #lagMsMax: number;
  readonly #unready: AppendQuota;
  /** Appends that wait for the replica to get ready. */
  #waiting = 0;
  /** The last that was stamped: its append may wait in a queue, so that no entry carries it yet. */
  #appendTime = 0;

  /** Use createPartition() or openPartition(). */
  constructor(options: PartitionOptions, machine: PartitionMachine, replica: Replica) {
    const { journal, slabs, logId, lagMsMax = lagMsDefault, large = null, tier } = options;
    this.#lagMsMax = lagMsMax;
    this.#unready = options.unready ?? new AppendQuota(journal);
    this.logId = logId;
    this.endWhenOpened = replica.nextOffset;
    this.#journal = journal;
    this.#slabs = slabs;
    this.#machine = machine;
    this.replica = replica;
    const { state } = machine;
    const { host, place, room, isCompacted } = options;
    this.#appender = new Appender({ replica, slabs, state, lagMsMax, room, levels: host.levels });
    const logEnd = () => this.#logEnd();
    const reader = new Reader({ replica, journal, logEnd, state, large, tier, place, isCompacted });
    this.#reader = reader;
    this.#committed = new CommittedReader({ replica, reader, state, place });
    machine.attach(this, this.#appender);
  }

  /** The replica's number in the journal. */
  get number(): LocalReplicaId {
    return this.replica.number;
  }

  /** This node leads, or is the only one that can. */
  get leads(): boolean {
    const { role, identity } = this.replica;
    return role.leaderId === identity.nodeId;
  }

  /** It leads and has everything that was committed before; or it is the only replica, which has
   *  committed its tail when it was opened. */
  get isConfirmedLeader(): boolean {
    return this.replica.ready || (isAlone(this.replica) && this.leads);
  }

  /** Damage keeps it from loading its state, so it would call tiered records deleted. Other replicas know better. */
  get lacksLogStart(): boolean {
    const { replica } = this;
    return replica.damaged && replica.logStart.offset > 0 && !isLoaded(replica);
  }

  /** Live batch bytes on this node. */
  get bytes(): number {
    return this.#journal.liveBytes(this.number);
  }

  get producerCount(): ProducerCount {
    return this.#machine.state;
  }

  /** What the leader tells of its log. */
  report(): PartitionReport {
    const { role, members, identity } = this.replica;
    return {
      leader: identity.nodeId,
      term: role.term,
      joint: members.joint,
      members: membersOf(this.replica, this.#lagMsMax),
      bounds: this.bounds(),
      bytes: this.bytes,
    };
  }

  /** While the disk does not give its state, the start and the last stable offset are lower bounds. Cost: one object. */
  bounds(): PartitionBounds {
    const { highWatermark, logStart, confirmedTerm, isLoading, appliedIndex } = this.replica;
    const bounds = {
      logStartOffset: this.#reader.logStart,
      highWatermark,
      lastStableOffset: lastStableOffset(this.replica, this.#machine.state),
      logEndOffset: this.#logEnd(),
      leaderEpoch: confirmedTerm,
      markersEnd: Math.min(this.#machine.state.markersEnd, highWatermark) || undefined,
    };
    // The local start would call tiered records deleted.
    if (isLoading && appliedIndex < logStart.index - 1)
      return { ...bounds, logStartOffset: 0, lastStableOffset: 0 };
    const endOffset = tieredEnd(this.manifest);
    if (endOffset === null) return bounds;
    return { ...bounds, tier: { localStartOffset: logStart.offset, endOffset } };
  }

  /** What compaction must know of transactions, once the state is loaded. */
  settled(): Settled {
    return settledIn(this.replica, this.#machine.state);
  }

  /** What lies in the tier, once the state is loaded; null: nothing ever did. */
  get manifest(): Manifest | null {
    return this.#machine.state.manifest;
  }

  /** Only while the replica is ready. Committed when it resolves. */
  changeManifest(change: ManifestChange): Promise<Done> {
    if (!this.replica.ready) return Promise.resolve(termEnded);
    return new Promise((answer) => this.#appender.changeManifest(change, answer));
  }

  /** Where the journal's log would start, were that offset its first. Rejects as the journal does. */
  localStartAt(offset: number): Promise<LogStart> {
    return this.#reader.startAt(offset);
  }

  /** bounds() once the state is loaded, with "linearizable" behind a majority's word that this node leads. */
  leaderBounds(
    consistency?: ReadConsistency,
  ): PartitionBounds | Promise<PartitionBounds | Refusal> {
    if (consistency === "linearizable") return this.#linearizable(() => this.bounds());
    if (isLoaded(this.replica)) return this.bounds();
    return this.replica.load().then((fault) => {
      const refusal = this.#refusalAfter(fault);
      if (refusal !== null) return refusal;
      const bounds = this.bounds();
      // Its state is lost for good. At a lower end readers would stop, and not meet the refusal of their reads.
      const isLost = fault !== null && isAlone(this.replica);
      return isLost ? { ...bounds, lastStableOffset: bounds.highWatermark } : bounds;
    });
  }

  /** What its records mean here, when it was opened with that. */
  get records(): RecordMachine | null {
    return this.#machine.records;
  }

  /** Appends one batch. Never rejects. The first append after a start elects this replica. Refusals: conditions
   *  (append.ts), not_leader_or_follower, overloaded, storage_full, storage_failed, shutting_down; sideEffects is
   *  "unknown" when the batch was proposed and its fate is not known. */
  append(request: AppendRequest): Promise<AppendOutcome> {
    return new Promise((answer) => this.submit(request, answer));
  }

  /** append() without a promise: answers once, perhaps within this call. */
  submit(request: AppendRequest, answer: (outcome: AppendOutcome) => void): void {
    if (request.isOwn !== true) this.origins.count(request.origin);
    if (this.replica.ready) return this.#appender.submit(this.#stamped(request), answer);
    void this.#appendWhenReady(request, answer);
  }

  /** Commits are overdue, as while followers' disks hang: what is appended stays in memory, with its whole slab. */
  get stalls(): boolean {
    return this.#appender.stalls;
  }

  /** This replica leads, and takes the producer's next batch without a verification. */
  isInTransaction(producerId: number, producerEpoch: number): boolean {
    return this.replica.ready && isOpenIn(this.#appender.producer(producerId), producerEpoch);
  }

  /** Why a batch without a sequence would be refused now in this transaction; only while the replica is ready. */
  refuseProducer(producer: VerifiedProducer): Refusal | null {
    const state = this.#appender.producer(producer.producerId);
    const batch = { ...producer, baseSequence: -1, recordCount: 1, transactional: true };
    const verdict = checkSequence(state, batch);
    return verdict.kind === "refused" ? verdict.refusal : refuseBatch(state, batch, producer);
  }

  /** Appends the marker, unless the log has it already; committed when it resolves. An administrator's settles no doubt.
   *  Refuses as refuseMarker() and append() do. */
  async endTransaction(marker: TransactionMarker): Promise<Done> {
    const led = this.replica.ready ? null : await this.warm();
    if (led?.ok === false) return led;
    if (!this.replica.ready) return termEnded;
    const { producerId, serial } = marker;
    if (hasEnded(this.#machine.state.producers.get(producerId), serial)) return { ok: true };
    const refusal = refuseMarker(this.#appender.producer(producerId), marker);
    if (refusal !== null) return refusal;
    if (this.#appender.seal.sealed && !hasOpen(this.#appender.producer(producerId))) {
      const doubts = this.#machine.state.doubtsEndedBy(marker);
      const settled = doubts.length > 0 ? await this.#settle({ type: marker.type, doubts }) : null;
      return settled?.ok === false ? settled : await this.#endWithoutMarker(producerId);
    }
    const batch = this.#slabs.allocate(controlBatchBytes);
    buildControlBatch(batch.bytes, { ...marker, timestamp: Math.floor(this.replica.clock()) });
    const request = { batch, acks: "all", isOwn: true, marker } as const;
    const outcome = await (this.records?.appendMarker(request) ?? this.append(request));
    batch.release();
    return outcome.ok ? { ok: true } : outcome;
  }

  /** Settles one doubt, and touches nothing that is open; committed when it resolves. `isUnderWay`: the producer's coordinator has
   *  a transaction that has not ended. Refuses invalid_txn_state where there is no such doubt, concurrent_transactions while its
   *  own marker may still come, and unsupported_version. */
  async settleDoubt(ruling: Ruling & { readonly isUnderWay: boolean }): Promise<Done> {
    const led = await this.warm();
    // A leader that was deposed and does not know it may not say that there is none.
    return led.ok ? await this.#behindBarrier(() => this.#settleDoubt(ruling)) : led;
  }

  /** Batches from the one that holds `offset` on, up to readEnd(): at least one when there is one, more within
   *  maxBytes; a value at once when the cache has them. Below the log start or above the log end:
   *  offset_out_of_range. */
  fetch(from: LogFetch): FetchedBatches | Refusal | Promise<FetchedBatches | Refusal> {
    const { offset, consistency } = from;
    const reader = from.isolation === "uncommitted" ? this.#reader : this.#committed;
    if (consistency === "linearizable") return this.#linearizable(() => reader.fetch(from));
    // Only the state knows whether the tier has it.
    if (offset < this.replica.logStart.offset && !isLoaded(this.replica))
      return this.#load().then((refusal) => refusal ?? reader.fetch(from));
    if (offset <= this.replica.highWatermark) return reader.fetch(from);
    // Beyond the log end of a follower lies what it has not got yet.
    if (consistency === "local" && !this.leads) return nothing;
    // A leader that was deposed and does not know it may not say that an offset of its successor's is wrong.
    const isDoubtful = this.replica.members.voters.length > 1 && offset > this.#logEnd();
    return isDoubtful ? this.#behindBarrier(() => reader.fetch(from)) : reader.fetch(from);
  }

  /** Calls wake after each advance of the high watermark or of the log start, until the answer is called. */
  onAdvance(wake: () => void): () => void {
    return this.#machine.advances.watch(wake);
  }

  /** null: there is none. */
  async findRecord(sought: SoughtRecord): Promise<FoundRecord | null | Refusal> {
    // The state knows what was aborted, and what lies in the tier.
    const needsState = "offset" in sought || this.replica.logStart.offset > 0;
    const refusal = needsState && !isLoaded(this.replica) ? await this.#load() : null;
    return refusal ?? (await this.#reader.find(sought));
  }

  /** Makes `before` the first readable offset; -1 is the high watermark. Durable when it resolves. */
  async deleteRecords(
    before: number,
  ): Promise<{ readonly ok: true; readonly logStartOffset: number } | Refusal> {
    // Only the state knows what lies in the tier.
    const unread = isLoaded(this.replica) ? null : await this.#load();
    if (unread !== null) return unread;
    // A second voter, or a later leader, may have acknowledged records that are not committed here.
    const mayBeBehind = before === -1 || before > this.replica.highWatermark;
    if (mayBeBehind && !isAlone(this.replica)) {
      const barrier = await this.replica.readBarrier(barrierMs);
      if (!barrier.ok) return barrier;
    }
    const { highWatermark } = this.replica;
    const wanted = before === -1 ? highWatermark : before;
    if (wanted < 0 || wanted > highWatermark) {
      const detail = `Cannot delete records before ${before}: the high watermark is ${highWatermark}`;
      const members = { logStartOffset: this.#reader.logStart, highWatermark };
      const refusal = refuse("offset_out_of_range", detail, { members });
      return stands(this.replica, refusal) ? refusal : await confirmed(this.replica, refusal);
    }
    let done = await this.#startAt(wanted);
    // Behind the cut: a manifest that is opened later begins there by itself.
    if (done.ok && wanted > (this.manifest?.startOffset ?? wanted)) {
      done = await this.warm();
      if (done.ok) done = await this.changeManifest({ kind: "trim", offset: wanted });
    }
    return done.ok ? { ok: true, logStartOffset: this.#reader.logStart } : done;
  }

  /** Drops whole entries from the front by age and size, where that frees something. */
  async applyRetention(keep: Keep): Promise<Done> {
    try {
      const endIndex = logIndex(this.replica.commitIndex + 1);
      const start = await this.#journal.retentionPoint(this.replica.number, keep, endIndex);
      if (start === null) return { ok: true };
      await this.replica.lead();
      // Timestamps need not ascend: the tier may hold younger records, and it expires first.
      if (keep.timestampMin !== null && tieredEnd(this.manifest) !== null)
        return await this.applyRetention({ ...keep, timestampMin: null });
      return await this.replica.advanceLogStart(start);
    } catch (thrown) {
      return refusalOf(thrown);
    }
  }

  /** Who has written with a producer id and is remembered. Leads first, for the state answers. */
  async producers(): Promise<
    { readonly ok: true; readonly producers: readonly KnownProducer[] } | Refusal
  > {
    const led = await this.warm();
    return led.ok ? { ok: true, producers: this.#machine.state.producers.list() } : led;
  }

  /** Sets (null: clears) the fence token, if the one set now is `expected` (undefined asks nothing). In order with
   *  appends. Refuses invalid_request beyond 64 bytes, fence_mismatch. */
  setFence(token: string | null, expected?: string | null): Promise<Done> {
    if (token !== null && new TextEncoder().encode(token).length > limits.fenceBytesMax) {
      const detail = `Cannot set fence: at most ${limits.fenceBytesMax} bytes are allowed`;
      return Promise.resolve(refuse("invalid_request", detail));
    }
    return this.#command((answer) => this.#appender.submitFence({ token, answer, expected }));
  }

  /** The partition count by which the append of a key, committed or under way, was placed. -1: there is none, and none
   *  will be taken that was placed without knowing `knownCount`. Cost: one entry when that count is new here. */
  async countOfKey(asked: KeyQuestion): Promise<number | Refusal> {
    const raised = await this.#command((end) =>
      this.#appender.raiseKnownCount(asked.knownCount, end),
    );
    return raised.ok ? this.#appender.countOfKey(asked) : raised;
  }

  /** In order with appends; committed when it resolves. Refuses precondition_failed behind a later seal. */
  async setSeal(wanted: Seal): Promise<SealedEnd | Refusal> {
    const done = await this.#command((answer) => this.#appender.submitSeal(wanted, answer));
    if (!done.ok) return done;
    const { seal, producers } = this.#machine.state;
    if (rankOf(seal) !== rankOf(wanted)) return otherEpoch(seal, wanted.epoch);
    const end = this.replica.highWatermark;
    const isFinal = producers.firstOpenOffset === undefined && end === this.#logEnd();
    return { ok: true, offset: seal.sealed ? end : seal.offset, isFinal };
  }

  /** Hands the leadership to the voter on that node; settles once it leads. */
  async transfer(toNode: number): Promise<Done> {
    if (toNode === this.replica.identity.nodeId && this.isConfirmedLeader) return { ok: true };
    return await this.replica.transferLeadership(toNode);
  }

  /** Becomes leader and restores the state ahead of the first append. */
  warm(): Promise<Done> {
    return this.replica.lead().then(() => ({ ok: true }) as const, refusalOf);
  }

  /** Its time, ms, is at least that of every entry and of every append stamped before: append times never run back
   *  though the clock does. Only while the replica is ready: before, the time may not be known. */
  #stamped(request: AppendRequest): AppendRequest {
    if (request.stampTime !== true) return request;
    this.#appendTime = Math.max(this.replica.clock(), this.#appendTime);
    stampLogAppendTime(request.batch.bytes, 0, this.#appendTime);
    return request;
  }

  async #load(): Promise<Refusal | null> {
    return this.#refusalAfter(await this.replica.load());
  }

  /** Refuses where a later load may succeed, or other replicas know better. Without its state it would call tiered
   *  records deleted, and tell committed readers an end that is too early. */
  #refusalAfter(fault: Fault | null): Refusal | null {
    return fault !== null && (!isDamaged(fault) || this.lacksLogStart) ? refusalOf(fault) : null;
  }

  async #behindBarrier<T>(
    read: () => T | Promise<T>,
    passing = this.replica.readBarrier(barrierMs),
  ): Promise<T | Refusal> {
    const barrier = await passing;
    return barrier.ok ? await read() : barrier;
  }

  /** A leader's barrier ends when it steps down: the reader may reach a successor that this node does not. */
  #linearizable<T>(read: () => T | Promise<T>): Promise<T | Refusal> {
    if (!this.isConfirmedLeader) return this.#behindBarrier(read);
    const { promise, resolve } = Promise.withResolvers<Done>();
    const stopHearing = this.onAdvance(() => {
      if (this.isConfirmedLeader) return;
      const members = { leader: this.replica.role.leaderId };
      resolve(
        refuse("not_leader_or_follower", "Cannot read: the term ended meanwhile", { members }),
      );
    });
    const passing = Promise.race([this.replica.readBarrier(barrierMs), promise]);
    return this.#behindBarrier(read, passing.finally(stopHearing));
  }

  async #settleDoubt(ruling: Ruling & { readonly isUnderWay: boolean }): Promise<Done> {
    const [{ type, producerId, offset, isUnderWay }, { state }] = [ruling, this.#machine];
    const action = `Cannot settle the transaction of producer ${producerId} at offset ${offset}`;
    const doubt = await this.#committed.doubtAt(producerId, offset);
    if (!this.replica.ready) return termEnded;
    const none = (): Refusal => {
      const ended = state.settledAt(producerId, offset)?.type;
      const why = ended === undefined ? "" : `, for it has ended with ${ended}, which is final`;
      return refuse("invalid_txn_state", `${action}: none is in doubt there${why}`);
    };
    if (doubt === null || "ok" in doubt) return doubt ?? none();
    const producer = state.producers.get(producerId);
    const isLast = doubt.firstOffset >= (producer?.transaction?.doubtedOffset ?? Infinity);
    if (isLast && (isUnderWay || hasOpen(producer))) {
      const detail = `${action}: it may still be open, and then its own end settles it. Stop its producer and let its transaction end`;
      return refuse("concurrent_transactions", detail);
    }
    const done = await this.#settle({ type, doubts: [doubt] });
    // Of two that are asked at once, the first counts.
    const isOverruled = (state.settledAt(producerId, offset)?.type ?? type) !== type;
    return done.ok && isOverruled ? none() : done;
  }

  /** By a command, which takes no offset, and names what it ends: a later replay may have more doubts. */
  #settle(settlement: Settlement): Promise<Done> {
    return new Promise((answer) => this.#appender.settle(settlement, answer));
  }

  /** In a sealed log it would take an offset that belongs to the next owner. But a seal that is lost with its leader, or that a
   *  later one has lifted, lets a delayed batch open a transaction that nobody ends. */
  #endWithoutMarker(producerId: number): Promise<Done> {
    return this.#behindBarrier((): Done => {
      const { seal, producers } = this.#machine.state;
      if (seal.sealed && !hasOpen(producers.get(producerId))) return { ok: true };
      const detail = `Cannot end the transaction of producer ${producerId}: the partition is changing its owner`;
      return refuse("concurrent_transactions", detail);
    });
  }

  async #startAt(before: number): Promise<Done> {
    const { replica } = this;
    if (before <= replica.logStart.offset) return await replica.advanceLogStart(replica.logStart);
    try {
      await replica.lead();
      return await replica.advanceLogStart(await this.#reader.startAt(before));
    } catch (thrown) {
      // Retention or another deletion may have gone further meanwhile.
      return before < replica.logStart.offset ? await this.#startAt(before) : refusalOf(thrown);
    }
  }

  #command(submit: (answer: (done: Done) => void) => void): Promise<Done> {
    return new Promise(
      (answer) =>
        void this.#whenReady((refusal) => (refusal === null ? submit(answer) : answer(refusal))),
    );
  }

  /** Checks are made in the turn in which they are used: after the wait the replica may have lost its term again. */
  async #whenReady(goOn: (refusal: Refusal | null) => void): Promise<void> {
    try {
      if (!this.replica.ready) await this.replica.lead();
    } catch (thrown) {
      return goOn(refusalOf(thrown));
    }
    goOn(this.replica.ready ? null : termEnded);
  }

  /** The batch is held while it waits: the caller may give up before. Uncounted, retries would fill the memory while a disk hangs. */
  async #appendWhenReady(
    request: AppendRequest,
    answer: (outcome: AppendOutcome) => void,
  ): Promise<void> {
    const bytes = request.isOwn === true ? 0 : request.batch.bytes.length;
    // The first wakes the replica, so it gets room that the crowd at a stuck one cannot take.
    const bytesMax = (bytes === 0 || this.#waiting === 0 ? 2 : 1) * limits.journalQueueBytesMax;
    // An election would wait for room on a full disk; who wants to append hears of it now.
    const noRoom = this.replica.admit(0) ?? this.#unready.admit(bytes, bytesMax);
    if (noRoom !== null) return this.#appender.turnAway(request, noRoom, answer);
    request.batch.retain();
    this.#waiting += 1;
    await this.#whenReady((refusal) => {
      this.#waiting -= 1;
      this.#unready.leave(bytes);
      if (refusal === null) this.#appender.submit(this.#stamped(request), answer);
      else this.#appender.turnAway(request, refusal, answer);
    });
    request.batch.release();
  }

  /** A leader's snapshot may put the log start, and so the high watermark, beyond the entries that have come so far. */
  #logEnd(): number {
    const { ready, nextOffset, highWatermark } = this.replica;
    return ready ? this.#appender.logEnd : Math.max(nextOffset, highWatermark);
  }
}
