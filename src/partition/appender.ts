// The write side of one partition on its leader: conditions, order, entries, answers.
//
//   submit() -> queue --(turn: nothing unflushed, or an entry's worth waits)--> entries under way -> committed
//               offsets are given here                proposed                  leader: flushed     all: applied
//
// Promise: appends get dense offsets in the order of submit(); entries grow with load: what was submitted while the
// previous flush was under way, and while linger.ts waits, goes into one entry of at most 1 MiB or one batch; every
// submit() is answered exactly once, and "all" never before the commit. Left to others: becoming leader (partition.ts),
// the state (partition-state.ts).

import { assert } from "../assert.ts";
import type { SlabPool } from "../bytes/slab.ts";
import { topicIdOf } from "../consensus/identity.ts";
import { Proposer, type Proposal } from "../consensus/proposer.ts";
import type { Replica } from "../consensus/replica.ts";
import { doubted, refuse, type Done, type Refusal } from "../errors.ts";
import type { LogEntry } from "../journal/journal.ts";
import type { Levels } from "../levels.ts";
import { limits } from "../limits.ts";
import type { LogIndex } from "../quantities.ts";
import { inspectBatch, type BatchHeader } from "../records/batch-layout.ts";
import type { Settlement } from "./aborted-transactions.ts";
import {
  decide,
  keyExpiry,
  type AppendedBatch,
  type AppendOutcome,
  type AppendRequest,
  type Decision,
  type KeyQuestion,
} from "./append.ts";
import { commandDraft, dataDraft, entryLength } from "./entry-draft.ts";
import type { PartitionState } from "./partition-state.ts";
import { Linger } from "./linger.ts";
import { keyHashOf } from "./idempotency.ts";
import {
  PendingState,
  type Pending,
  type PendingAppend,
  type PendingCommand,
  type PendingKey,
} from "./pending-state.ts";
import { noRoomForProducer, type ProducerRoom } from "./producer-room.ts";
import type { ProducerBatch, ProducerState } from "./producers.ts";
import { behindEarlier, RefusedBatches } from "./refused-batches.ts";
import { isInSync } from "./report.ts";
import { confirmed, stands } from "./standing-refusal.ts";
import { logStartWith, type ManifestChange } from "./tier-manifest.ts";
import { otherEpoch, rankOf, type Seal } from "./seal.ts";

/** Proposed in one turn at most, so that one partition's copies do not hold up the others. */
const turnBytesMax = 2 * limits.entryBytesMax;

/** Longer than a commit takes across any regions, ms. */
const stallMs = 1_000;

/** An entry that was proposed, with the appends or the command in it. */
type EntryUnderWay = Proposal<readonly Pending[]>;

export interface AppenderParts {
  readonly replica: Replica;
  readonly slabs: SlabPool;
  readonly state: PartitionState;
  readonly levels: Levels;
  /** replica.lag.time.max.ms. */
  readonly lagMsMax: number;
  readonly room?: ProducerRoom;
}

export class Appender {
  readonly #parts: AppenderParts;
  readonly #pendingState: PendingState;
  readonly #refused = new RefusedBatches();
  #queue: Pending[] = [];
  #queueBytes = 0;
  readonly #linger = new Linger();
  readonly #proposer = new Proposer<readonly Pending[]>();
  /** Index of the newest entry that is durable here. */
  #flushed = 0;
  #nextOffset = 0;
  #wakeWanted = false;
  #topicId: string | null = null;

  constructor(parts: AppenderParts) {
    this.#parts = parts;
    this.#pendingState = new PendingState(parts.state);
  }

  /** Offset that the next record gets; only while the replica is ready. */
  get logEnd(): number {
    return this.#nextOffset;
  }

  get stalls(): boolean {
    const { open } = this.#proposer;
    return open.length > 0 && this.#now() - open[0].time > stallMs;
  }

  /** As it will be when all that is under way has committed; only while the replica is ready. */
  producer(producerId: number): ProducerState | undefined {
    return this.#pendingState.producer(producerId);
  }

  /** A new term begins: nothing of an earlier one is pending any more. */
  begin(): void {
    assert(this.#queue.length === 0, () => `${this.#queue.length} appends outlived their term`);
    this.#pendingState.clear();
    this.#nextOffset = this.#parts.replica.nextOffset;
    // As a follower it may have flushed entries that were replaced.
    this.#flushed = 0;
    // A turn that was wanted when the last term ended came to a replica that led no longer, and went by.
    this.#wakeWanted = false;
  }

  /** Decides and queues. The replica is ready. Answers by the callback, perhaps within this call. */
  submit(request: AppendRequest, answer: (outcome: AppendOutcome) => void): void {
    const header = inspectOne(request.batch.bytes);
    if (!header.ok) return answer(header);
    // The source of a copy has checked its sequence.
    const producer = header.producerId >= 0 && !isCopy(request) ? header : null;
    const key = this.#keyOf(request);
    const { conditions, verification, marker } = request;
    if (marker !== undefined) {
      const refusal = this.#refuseAppend(request, header);
      if (refusal !== null) return answer(refusal);
      return this.#push(this.#pendingOf(request, header, { producer: header, key: null }, answer));
    }
    const refusedBefore = producer === null ? null : this.#refused.before(producer, this.#now());
    const logEnd = this.#nextOffset;
    const candidate = { producer, refusedBefore, key, conditions, verification, logEnd };
    const decision = decide(this.#parts.state, this.#pendingState, candidate);
    if (decision.kind === "refused")
      return this.#answerRefused(decision.refusal, header.totalBytes, (refusal) => {
        // The door holds that one. If both did, each would begin a new minute for the other's sake, for ever.
        if (producer !== null && decision.refusal !== behindEarlier)
          this.#refused.refused(producer, refusal, this.#now());
        answer(refusal);
      });
    const refusal =
      decision.kind === "append"
        ? (this.#refuseNewProducer(request, producer) ?? this.#refuseAppend(request, header))
        : null;
    if (refusal !== null) return this.turnAway(request, refusal, answer);
    if (producer !== null) this.#refused.appended(producer);
    if (decision.kind !== "append") return this.#answerAtOnce(decision, header, answer);
    const pending = this.#pendingOf(request, header, { producer, key }, answer);
    this.#push(pending);
    if (request.acks === "none") this.#answerAppend(pending, this.#unproposed());
  }

  /** Answers with a refusal, and remembers it for the producer's batches behind this one. */
  turnAway(
    { batch }: AppendRequest,
    refusal: Refusal,
    answer: (outcome: AppendOutcome) => void,
  ): void {
    const header = inspectOne(batch.bytes);
    if (header.ok && header.producerId >= 0) this.#refused.refused(header, refusal, this.#now());
    answer(refusal);
  }

  /** Queues a change of the fence, in order with the appends around it. */
  submitFence(change: {
    readonly token: string | null;
    /** The token that must be set now; undefined asks nothing. */
    readonly expected?: string | null;
    readonly answer: (outcome: Done) => void;
  }): void {
    const { token, expected, answer } = change;
    const current = this.#pendingState.fence;
    if (expected !== undefined && expected !== current) {
      const detail = `Cannot set fence: it must be ${JSON.stringify(expected)}, found ${JSON.stringify(current)}`;
      const members = { expectedFence: expected, currentFence: current };
      return this.#answerRefused(refuse("fence_mismatch", detail, { members }), 0, answer);
    }
    this.#push({ kind: "fence", token, answer });
  }

  /** As it will be when all that is under way has committed. */
  get seal(): Seal {
    return this.#pendingState.seal;
  }

  /** Answers once it is committed. Refuses precondition_failed behind a later one. A repetition adds no entry: a mirror tries
   *  again for as long as a disk is full. */
  submitSeal(seal: Seal, answer: PendingCommand["answer"]): void {
    if (rankOf(seal) < rankOf(this.seal)) answer(otherEpoch(this.seal, seal.epoch));
    else if (rankOf(seal) > rankOf(this.seal)) this.#push({ kind: "seal", seal, answer });
    else answerBehind(this.#pendingState.sealing, answer);
  }

  changeManifest(change: ManifestChange, answer: PendingCommand["answer"]): void {
    this.#push({ kind: "tier", change, answer });
  }

  /** Answers once it is committed. Refuses unsupported_version. */
  settle(settlement: Settlement, answer: PendingCommand["answer"]): void {
    const refusal = this.#parts.levels.refusal("the settling of transactions in doubt", 4);
    if (refusal === null) this.#push({ kind: "settle", ...settlement, answer });
    else answer(refusal);
  }

  /** From now on refuses keyed appends that were placed without knowing that count. Answers once that is committed. */
  raiseKnownCount(count: number, answer: PendingCommand["answer"]): void {
    const { knownCount, raising } = this.#pendingState;
    if (count > knownCount) this.#push({ kind: "knownCount", count, answer });
    else answerBehind(count > this.#parts.state.knownCount ? raising : null, answer);
  }

  /** The partition count by which the append of this key was placed, committed or under way; -1: there is none. */
  countOfKey(asked: KeyQuestion): number {
    const keyHash = this.#hashOf(asked);
    const known =
      this.#pendingState.key(keyHash)?.key ?? this.#parts.state.keys.get(keyHash, this.#now());
    return known?.partitionCount ?? -1;
  }

  /** The host's turn: proposes what may go. */
  propose(): void {
    this.#wakeWanted = false;
    if (!this.#mayPropose(0)) return;
    if (this.#lingers()) return this.#wake();
    let at = 0;
    let bytes = 0;
    while (at < this.#queue.length && bytes < turnBytesMax && this.#mayPropose(bytes)) {
      const count = entryLength(this.#queue, at);
      const items = this.#queue.slice(at, at + count);
      const refusal = this.#proposeEntry(items);
      if (refusal !== null) {
        this.#queue.splice(0, at);
        this.#refuseQueue(refusal);
        return;
      }
      at += count;
      const taken = bytesOf(items);
      bytes += taken;
      this.#queueBytes -= taken;
    }
    this.#queue.splice(0, at);
    if (this.#mayPropose(0)) this.#wake();
  }

  /** Entries up to `index` are durable here. */
  flushed(index: LogIndex): void {
    const before = this.#flushed;
    this.#flushed = Math.max(before, index);
    // A sole voter commits in its next turn and answers then: as in Kafka, the writer can read what was acknowledged.
    const isSoleVoter = this.#parts.replica.members.voters.length === 1;
    for (const entry of this.#proposer.open) {
      if (isSoleVoter || entry.index > index) break;
      if (entry.index > before) for (const item of entry.meant) this.#answerFlushed(item, entry);
    }
    if (this.#queue.length > 0) this.#wake();
  }

  /** An entry was committed and the state holds it. */
  applied(entry: LogEntry): void {
    const proposed = this.#proposer.applied(entry);
    if (proposed !== null) for (const item of proposed.meant) this.#commit(item, proposed);
  }

  /** What was proposed at and above `index` may or may not come to be; what was only queued will not. */
  lost(index: LogIndex, refusal: Refusal): void {
    const lost = this.#proposer.lost(index);
    this.#pendingState.clear();
    this.#flushed = 0;
    for (const entry of lost) for (const item of entry.meant) this.#refuse(item, refusal);
    this.#refuseQueue({ ...refusal, sideEffects: "none" });
  }

  /** A mismatch waits for what is under way: a retry reads from it that its first try was written. */
  #answerRefused(refusal: Refusal, bytes: number, answer: (refusal: Refusal) => void): void {
    const newest = this.#queue.at(-1) ?? this.#proposer.open.at(-1)?.meant.at(-1);
    if (newest === undefined || !isMismatch(refusal)) return this.#answerStanding(refusal, answer);
    this.#wait((newest.dependents ??= []), bytes, (lost) => {
      if (lost === null) this.#answerStanding(refusal, answer);
      else answer({ ...lost, sideEffects: "none" });
    });
  }

  /** Who waits for another's commit holds a batch too. Uncounted, retries would fill the memory while a disk hangs. */
  #wait<T>(waiting: ((end: T) => void)[], bytes: number, tell: (end: T | Refusal) => void): void {
    const { replica } = this.#parts;
    const refusal = replica.admit(bytes);
    if (refusal !== null) return tell(refusal);
    waiting.push((end) => {
      replica.leave(bytes);
      tell(end);
    });
  }

  /** What the state refuses is true of a leader alone: this replica may have been deposed without knowing it. */
  #answerStanding(refusal: Refusal, answer: (refusal: Refusal) => void): void {
    const { replica } = this.#parts;
    if (stands(replica, refusal)) answer(refusal);
    else void confirmed(replica, refusal).then(answer);
  }

  #now(): number {
    return this.#parts.replica.clock();
  }

  /** To refuse one in a transaction would save nothing: the marker of its abort makes it known. */
  #refuseNewProducer({ caller }: AppendRequest, batch: ProducerBatch | null): Refusal | null {
    if (batch === null || batch.transactional === true) return null;
    const { room, state } = this.#parts;
    if (room === undefined || this.producer(batch.producerId) !== undefined) return null;
    return room.admits(state, this.#now(), caller) ? null : noRoomForProducer;
  }

  #refuseAppend(request: AppendRequest, { totalBytes }: BatchHeader): Refusal | null {
    const { acks, minInsyncReplicas = 1 } = request;
    const tooFew = minInsyncReplicas > 1 && (acks === "all" || acks === "all-regions");
    const refusal = tooFew ? this.#refuseOutOfSync(minInsyncReplicas) : null;
    return refusal ?? this.#parts.replica.admit(request.isOwn === true ? 0 : totalBytes);
  }

  #refuseOutOfSync(wanted: number): Refusal | null {
    const { replica, lagMsMax } = this.#parts;
    const found = replica.progress().filter((one) => isInSync(one, lagMsMax)).length;
    if (found >= wanted) return null;
    const detail = `Cannot append with acks=all: min.insync.replicas wants ${wanted} replicas, ${found} in sync`;
    return refuse("not_enough_replicas", detail);
  }

  #lingers(): boolean {
    return this.#queueBytes < limits.entryBytesMax && this.#linger.goesOn(this.#queue.length);
  }

  #mayPropose(bytesThisTurn: number): boolean {
    if (this.#queue.length === 0) return false;
    const newest = this.#proposer.open.at(-1);
    const allFlushed = newest === undefined || newest.index <= this.#flushed;
    return allFlushed || bytesThisTurn > 0 || this.#queueBytes >= limits.entryBytesMax;
  }

  #push(pending: Pending): void {
    this.#pendingState.add(pending, this.#now());
    this.#queue.push(pending);
    if (pending.kind === "append") {
      this.#nextOffset += pending.recordCount;
      this.#queueBytes += pending.batch.bytes.length;
    }
    if (!this.#wakeWanted && this.#mayPropose(0)) this.#wake();
  }

  #wake(): void {
    this.#wakeWanted = true;
    this.#parts.replica.wake();
  }

  #proposeEntry(items: readonly Pending[]): Refusal | null {
    const { replica, slabs } = this.#parts;
    const { term } = replica.role;
    const draft = isAppends(items)
      ? dataDraft(items, { leaderEpoch: term, now: replica.clock() }, slabs)
      : commandDraft(items[0] as PendingCommand, replica.nextOffset);
    const refusal = this.#proposer.propose(replica, draft, { term, meant: items });
    draft.batch?.release();
    if (refusal !== null) return refusal;
    for (const item of items) if (item.kind === "append") item.batch.release();
    this.#linger.proposed(items.length);
    return null;
  }

  #commit(item: Pending, entry: EntryUnderWay): void {
    this.#pendingState.remove(item);
    item.dependents?.forEach((tell) => tell(null));
    if (item.kind !== "append") return item.answer({ ok: true });
    this.#parts.replica.leave(item.admitted);
    this.#answerAppend(item, entry);
    for (const follow of item.followers ?? []) {
      follow({ ...this.#outcome(item, entry), duplicate: true });
    }
  }

  /** Term and time that the next entry will have, for an answer that does not wait for it. */
  #unproposed(): Pick<EntryUnderWay, "term" | "time"> {
    const { replica } = this.#parts;
    return { term: replica.role.term, time: replica.clock() };
  }

  /** Answers who waits for this disk alone. */
  #answerFlushed(item: Pending, entry: EntryUnderWay): void {
    if (item.kind !== "append") return;
    if (item.acks === "leader") return this.#answerAppend(item, entry);
    if (item.voter === undefined || item.answered) return;
    const leaderAck = this.#parts.replica.acks.leaderAck(item.voter, entry.index);
    if (leaderAck === null) return;
    item.answered = true;
    item.answer({ ...this.#outcome(item, entry), leaderAck });
  }

  #answerAppend(item: PendingAppend, entry: Pick<EntryUnderWay, "term" | "time">): void {
    if (item.answered) return;
    item.answered = true;
    item.answer(this.#outcome(item, entry));
  }

  #refuse(item: Pending, refusal: Refusal): void {
    item.dependents?.forEach((tell) => tell(refusal));
    if (item.kind === "append") {
      if (item.producer !== null) this.#refused.refused(item.producer, refusal, this.#now());
      this.#parts.replica.leave(item.admitted);
      for (const follow of item.followers ?? []) follow(refusal);
      if (item.answered) return;
      item.answered = true;
    }
    item.answer(refusal);
  }

  /** What was never proposed. The log end falls back, so nothing that was given an offset behind it may stay. */
  #refuseQueue(refusal: Refusal): void {
    const queue = this.#queue;
    this.#queue = [];
    this.#queueBytes = 0;
    this.#nextOffset = this.#parts.replica.nextOffset;
    const underWay = this.#proposer.open.flatMap(({ meant }) => meant);
    this.#pendingState.keep(underWay, this.#now());
    for (const item of queue) {
      this.#refuse(item, refusal);
      if (item.kind === "append") item.batch.release();
    }
  }

  #outcome(item: PendingAppend, entry: Pick<EntryUnderWay, "term" | "time">): AppendedBatch {
    const { baseOffset, recordCount, logAppendTime, maxTimestamp, key } = item;
    return {
      ok: true,
      baseOffset,
      recordCount,
      logAppendTime,
      maxTimestamp,
      leaderEpoch: entry.term,
      logStartOffset: logStartWith(this.#parts.state.manifest, this.#parts.replica.logStart.offset),
      duplicate: false,
      idempotencyExpires: key === null ? null : keyExpiry(entry.time),
    };
  }

  #answerAtOnce(
    decision: Exclude<Decision, { kind: "append" | "refused" }>,
    header: BatchHeader,
    answer: (outcome: AppendOutcome) => void,
  ): void {
    switch (decision.kind) {
      case "follow":
        return this.#wait((decision.original.followers ??= []), header.totalBytes, answer);
      case "repeatSequence": {
        const repeated = this.#repeat(header, { ...decision.written, expires: null });
        if (!header.transactional) return answer(repeated);
        // A successor may have ended the transaction: then these are other records under the same sequence.
        const { replica } = this.#parts;
        const refusal = replica.admit(header.totalBytes);
        if (refusal !== null) return answer(doubted(refusal));
        return void confirmed(replica, repeated).then((outcome) => {
          replica.leave(header.totalBytes);
          return answer(doubted(outcome));
        });
      }
      case "repeatKey": {
        const { remembered } = decision;
        const expires = keyExpiry(remembered.time);
        return answer(this.#repeat(header, { ...remembered, expires }));
      }
    }
  }

  /** The answer of an earlier append. The batch itself is not read: its append time is its largest timestamp. */
  #repeat(
    header: BatchHeader,
    earlier: {
      readonly baseOffset: number;
      readonly maxTimestamp: number;
      readonly expires: number | null;
      readonly recordCount?: number;
    },
  ): AppendedBatch {
    const { replica } = this.#parts;
    const { baseOffset, maxTimestamp, expires } = earlier;
    return {
      ok: true,
      baseOffset,
      recordCount: earlier.recordCount ?? header.recordCount,
      logAppendTime: header.timestampType === "LogAppendTime" ? maxTimestamp : -1,
      maxTimestamp,
      leaderEpoch: replica.confirmedTerm,
      logStartOffset: logStartWith(this.#parts.state.manifest, replica.logStart.offset),
      duplicate: true,
      idempotencyExpires: expires,
    };
  }

  #pendingOf(
    request: AppendRequest,
    header: BatchHeader,
    of: Pick<PendingAppend, "producer" | "key">,
    answer: (outcome: AppendOutcome) => void,
  ): PendingAppend {
    const { batch, acks, stampTime = false } = request;
    batch.retain();
    return {
      kind: "append",
      batch,
      admitted: request.isOwn === true ? 0 : header.totalBytes,
      acks,
      voter: request.asVoter === true ? request.origin : undefined,
      baseOffset: this.#nextOffset,
      // A copy may have holes, or be one.
      recordCount: isCopy(request) ? header.lastOffsetDelta + 1 : header.recordCount,
      maxTimestamp: header.maxTimestamp,
      logAppendTime: stampTime ? header.maxTimestamp : -1,
      producer: of.producer,
      key: of.key,
      marker: request.marker,
      serial: this.#serialOf(request, of.producer),
      answer,
      followers: null,
      answered: false,
    };
  }

  /** A batch without a verification goes on with the transaction that is open. */
  #serialOf(request: AppendRequest, batch: ProducerBatch | null): number | undefined {
    if (batch?.transactional !== true || request.marker !== undefined) return undefined;
    if (!this.#parts.levels.writes("serials of batches", 4)) return undefined;
    return request.verification?.serial ?? this.producer(batch.producerId)?.transaction?.serial;
  }

  #keyOf(request: AppendRequest): PendingKey | null {
    const { idempotency } = request;
    if (idempotency === undefined) return null;
    const { bodyHash, partitionCount, knownCount } = idempotency;
    const keyHash = this.#hashOf(idempotency);
    return { keyHash, bodyHash, partitionCount, knownCount, askedAt: this.#now() };
  }

  #hashOf({ principal, key }: Pick<KeyQuestion, "principal" | "key">): Uint8Array {
    this.#topicId ??= topicIdOf(this.#parts.replica.logId);
    return keyHashOf({ principal, key, topic: this.#topicId });
  }
}

/** The bytes must be one batch, wholly: what follows it would get no offset. */
function inspectOne(bytes: Uint8Array): BatchHeader | Refusal {
  const header = inspectBatch(bytes);
  if (!header.ok || header.totalBytes === bytes.length) return header;
  const detail = `Cannot append: the batch's length must be ${bytes.length} bytes, got ${header.totalBytes}`;
  return refuse("invalid_record", detail);
}

/** For who asks what that command does already; null: it is committed. */
function answerBehind(command: Pending | null, answer: PendingCommand["answer"]): void {
  if (command === null) answer({ ok: true });
  else (command.dependents ??= []).push((lost) => answer(lost ?? { ok: true }));
}

const isMismatch = ({ code }: Refusal): boolean =>
  code === "expected_offset_mismatch" || code === "fence_mismatch";

const isCopy = ({ conditions }: AppendRequest): boolean => conditions?.copiedIn !== undefined;

function isAppends(items: readonly Pending[]): items is readonly PendingAppend[] {
  return items[0].kind === "append";
}

function bytesOf(items: readonly Pending[]): number {
  return items.reduce(
    (sum, item) => sum + (item.kind === "append" ? item.batch.bytes.length : 0),
    0,
  );
}
