// Produce: checks a batch against its topic, hands it to the partition's log, waits as `acks` asks.
//
// Promise: each append is judged by itself, in request order; what is refused here left nothing behind; what timed out
// says sideEffects unknown, because it may still commit. Never rejects.
// Left to others: conditions, idempotency, sequences, offsets, append time (the log), building batches (the doors).

import { privateSlice } from "../bytes/slab-pool.ts";
import type { Slice } from "../bytes/slab.ts";
import { Durations } from "../durations.ts";
import { refuse, refusalOf, type Refusal } from "../errors.ts";
import type { Journal } from "../journal/journal.ts";
import { limits } from "../limits.ts";
import { clearHugeTimestamps, maxTimestampAt, stampMaxTimestamp } from "../records/batch-layout.ts";
import { isTransactionData } from "../records/control-batch.ts";
import { refuseSize, type BatchRules, type ValidBatch } from "../records/batch-validator.ts";
import { foreignRecords, schemasTopic, writerConfig } from "../registry/topic.ts";
import type { World } from "../world.ts";
import type { PartitionAppend, Produced, ProduceRequest } from "./broker.ts";
import { stopping, type Shutdown } from "./shutdown.ts";
import type { AppendOutcome } from "../partition/append.ts";
import { isPlain, type LargeBatches } from "../partition/large-batches.ts";
import type { Regions } from "./regions/regions.ts";
import { unknownPartition, unknownTopic } from "./unknown-names.ts";
import { Timeouts, type Expiring } from "./timeouts.ts";
import type { Topic, Topics } from "./topics.ts";
import { verifyProduce, type Verified } from "./transactional-produce.ts";
import type { TransactionVerbs } from "./transactions.ts";
import type { Schemas } from "../registry/lookup.ts";
import { refuseForeign } from "../registry/topic-schemas.ts";
import { refuseMirrored } from "../cluster/topic-owner.ts";

export interface ProducingParts {
  readonly world: World;
  readonly journal: Pick<Journal, "health">;
  readonly topics: Topics;
  readonly shutdown: Shutdown;
  readonly large: LargeBatches;
  readonly regions: Regions;
  readonly transactions: TransactionVerbs;
  readonly schemas: Schemas;
}

/** The batch as it is to be stored; the value itself unless that takes long. */
type Prepared = Slice | Refusal | Promise<Slice | Refusal>;

/** A compressed batch takes up to a millisecond. */
const lateChecksPerTurn = 16;

/** A flush that takes longer holds batches up, ms. It is looked at as often. */
const stallMs = 100;

/** Own batches that cross regions are compressed from so many bytes on, if at most this share of them is left. */
const crossing = { bytesMin: 4_096, shareMax: 0.8 };

export class Producing {
  readonly #parts: ProducingParts;
  readonly #timeouts: Timeouts;
  #underWay = 0;
  /** Of batches that had to wait, in this turn of the event loop. */
  #lateChecks = 0;
  #idle: (() => void)[] = [];
  /** Slabs, with how many of their batches wait here behind their request's answer: the doors count those no longer, and their
   *  logs not yet. The smallest keeps all of its slab, which is a request's whole frame at least. */
  readonly #overdue = new Map<ArrayBufferLike, number>();
  /** Of those slabs. */
  #overdueBytes = 0;
  /** While the disk stalls, or their commits, logs get copies: they count a batch's own bytes, and would keep its slab. */
  #disk = { stalls: false, seenAt: -Infinity };
  readonly counters = { requests: 0, batches: 0, bytes: 0, refused: 0 };
  /** From a request to its answer. */
  readonly durations = new Durations();

  /** Of senders with a batch under check: settles when their last batch was handed over. */
  readonly #lines = new Map<object, Promise<void>>();

  constructor(parts: ProducingParts) {
    this.#parts = parts;
    this.#timeouts = new Timeouts(parts.world);
  }

  produce(request: ProduceRequest): Promise<readonly Produced[]> {
    this.counters.requests += 1;
    const began = this.#parts.world.monotonic();
    if (began - this.#disk.seenAt > stallMs)
      this.#disk = { stalls: this.#parts.journal.health().oldestFlushMs > stallMs, seenAt: began };
    return new Promise((answer) => {
      const pending = new PendingProduce(request, (ended) => {
        this.#timeouts.end(timeout);
        this.#underWay -= 1;
        ended.held?.forEach((batch) => this.#countOverdue(batch, 1));
        answer(this.#produced(ended, began));
        if (this.#underWay === 0) for (const wake of this.#idle.splice(0)) wake();
      });
      const verifying = verifyProduce(this.#parts, request);
      const hasRoom = this.#hasRoom(request, verifying);
      if (verifying !== null && hasRoom) this.#holdUntil(verifying, pending);
      for (let at = 0; at < request.appends.length; at += 1)
        if (hasRoom) this.#appendOne(pending, at);
        else pending.settle(at, tooManyOverdue);
      if (pending.left === 0) return answer(this.#produced(pending, began));
      pending.isWaitedFor = true;
      this.#underWay += 1;
      const timeout = this.#timeouts.begin(request.timeoutMs, pending);
    });
  }

  /** Resolves when nothing is under way. */
  idle(): Promise<void> {
    if (this.#underWay === 0) return Promise.resolve();
    return new Promise((resolve) => void this.#idle.push(resolve));
  }

  /** The first of a sender gets room that the crowd behind a stuck one cannot take. */
  #hasRoom(request: ProduceRequest, verifying: object | null): boolean {
    const bytesMax = limits.journalQueueBytesMax;
    if (this.#overdueBytes < bytesMax) return true;
    if (this.#lines.has(request.sender ?? request)) return false;
    return verifying === null || this.#overdueBytes < 2 * bytesMax;
  }

  #countOverdue({ bytes: { buffer } }: Slice, change: 1 | -1): void {
    const before = this.#overdue.get(buffer) ?? 0;
    if (before + change === 0) this.#overdue.delete(buffer);
    else this.#overdue.set(buffer, before + change);
    if (before === 0 || before + change === 0) this.#overdueBytes += change * buffer.byteLength;
  }

  /** The request's batches, and those that its sender sends behind them, wait for the coordinator's answer. */
  #holdUntil(verifying: Promise<Verified | Refusal>, pending: PendingProduce): void {
    const sender = pending.request.sender ?? pending.request;
    const both = Promise.all([verifying, this.#lines.get(sender)]);
    this.#lines.set(
      sender,
      both.then(([verified]) => void (pending.verified = verified)),
    );
  }

  /** A batch whose check takes long is waited for by those that its sender sent behind it, and by no others. */
  #appendOne(pending: PendingProduce, at: number): void {
    const { request } = pending;
    const append = request.appends[at];
    pending.topics[at] = this.#parts.topics.meant(append);
    const sender = request.sender ?? request;
    const ahead = this.#lines.size === 0 ? undefined : this.#lines.get(sender);
    const checked =
      ahead === undefined
        ? this.#prepare(pending, at)
        : ahead.then(() => this.#pause()).then(() => this.#prepare(pending, at));
    if (!(checked instanceof Promise)) return this.#submit(pending, at, checked);
    // Its request may be over before.
    append.batch.retain();
    const held = (pending.held ??= new Map()).set(at, append.batch);
    const end = (batch: Slice | Refusal): void => {
      held.delete(at);
      if (pending.link.to === null) this.#countOverdue(append.batch, -1);
      this.#submit(pending, at, batch);
      append.batch.release();
      if (this.#lines.get(sender) === line) this.#lines.delete(sender);
    };
    const line = checked.then(end, (thrown: unknown) => end(refusalOf(thrown)));
    this.#lines.set(sender, line);
  }

  /** Batches that waited are checked in one chain of promises: now and then it lets other clients be served. */
  #pause(): Promise<void> | null {
    if (this.#lateChecks === 0) this.#parts.world.defer(() => (this.#lateChecks = 0));
    if (++this.#lateChecks <= lateChecksPerTurn) return null;
    return new Promise((resolve) => this.#parts.world.defer(resolve));
  }

  /** Hands the batch to its log: up to there without an await while this node leads, so what was checked still holds. */
  #submit(pending: PendingProduce, at: number, batch: Slice | Refusal): void {
    const { request, verified, link } = pending;
    const { acks, idempotency, timeoutMs, where, transaction, caller, skipsOffline } = request;
    const { topic: name, partition, conditions } = request.appends[at];
    const answer = (outcome: AppendOutcome): void => link.to?.settle(at, outcome);
    if ("ok" in batch) return answer(batch);
    if (this.#parts.shutdown.isOver) return answer(stopping());
    const topic = pending.topics[at];
    if (topic === null || topic.deleted) return answer(unknownTopic(name));
    const mirrored = refuseMirrored(topic.state, "write to");
    if (mirrored !== null) return answer(mirrored);
    const log = topic.log(partition);
    if (log === null) return answer(unknownPartition(name, partition));
    if (transaction === undefined && isTransactionData(batch.bytes)) return answer(noTransaction);
    if (verified?.ok === false) return answer(verified);
    const verification = verified?.logs.has(log) === true ? verified.verification : undefined;
    const { timestampType, minInsyncReplicas } = topic.settings;
    const stampTime = timestampType === "LogAppendTime";
    const stalls = this.#disk.stalls || log.here?.stalls === true;
    log.append(
      {
        batch: stalls ? privateSlice(new Uint8Array(batch.bytes)) : batch,
        acks,
        conditions,
        idempotency,
        stampTime,
        isStampedHere: request.trusted && !stampTime,
        minInsyncReplicas,
        timeoutMs,
        where,
        skipsOffline,
        sender: request.sender,
        verification,
        caller,
      },
      answer,
    );
  }

  #prepare({ request, topics }: PendingProduce, at: number): Prepared {
    const append = request.appends[at];
    const topic = topics[at];
    if (topic === null) return unknownTopic(append.topic);
    const checked = this.#check(request, append, topic);
    if (!request.trusted || append.batch.bytes.length < crossing.bytesMin) return checked;
    return checked instanceof Promise
      ? checked.then((late) => this.#forCrossing(late, topic, append.partition))
      : this.#forCrossing(checked, topic, append.partition);
  }

  /** Compressed once for all links, disks and readers, unless compression.type decides. With gzip, because nobody chose a
   *  codec and it is the only one that every Kafka client reads without a plug-in. */
  #forCrossing(batch: Slice | Refusal, topic: Topic, partition: number): Prepared {
    const { regions, large } = this.#parts;
    if ("ok" in batch || topic.settings.codec !== null || topic.isInternal) return batch;
    if (!regions.isSpread(topic.logId(partition)) || !isPlain(batch.bytes)) return batch;
    const smaller = (made: Slice | Refusal): Slice =>
      "ok" in made || made.bytes.length > crossing.shareMax * batch.bytes.length ? batch : made;
    const made = large.recode(batch, "gzip");
    return made instanceof Promise ? made.then(smaller) : smaller(made);
  }

  /** A trusted batch is walked only when a bound is in doubt. */
  #check(
    { trusted, internal, hasOwnTimes }: ProduceRequest,
    { topic: name, partition, batch }: PartitionAppend,
    topic: Topic,
  ): Prepared {
    if (topic.isInternal && internal !== true) return ownRecords(name);
    if (
      name === schemasTopic &&
      internal !== true &&
      topic.state.configs[writerConfig] === "rivulet"
    )
      return foreignRecords;
    if (!topic.has(partition)) return unknownPartition(name, partition);
    const now = this.#parts.world.now();
    if (trusted && withinRules(batch.bytes, topic, now)) return this.#recoded(batch, topic);
    if (topic.settings.timestampType === "LogAppendTime") clearHugeTimestamps(batch.bytes);
    const rules = rulesOf(topic, now);
    const held = hasOwnTimes ? { ...rules, timestampBeforeMaxMs: Infinity } : rules;
    const valid = this.#parts.large.check(batch, held, topic.view.name);
    return valid instanceof Promise
      ? valid.then((late) => this.#judge(batch, late, topic))
      : this.#judge(batch, valid, topic);
  }

  /** In the codec that the topic's compression.type names. It may have grown. */
  #recoded(batch: Slice, { settings }: Topic): Prepared {
    const { codec, maxMessageBytes } = settings;
    if (codec === null) return batch;
    const bounded = (made: Slice | Refusal): Slice | Refusal =>
      "ok" in made ? made : (refuseSize(made.bytes.length, maxMessageBytes) ?? made);
    const recoded = this.#parts.large.recode(batch, codec);
    return recoded instanceof Promise ? recoded.then(bounded) : bounded(recoded);
  }

  /** Corrects a wrong max timestamp in place, as Kafka does. */
  #judge(batch: Slice, valid: ValidBatch | Refusal, topic: Topic): Prepared {
    if (!valid.ok) return valid;
    if (valid.maxTimestamp !== valid.header.maxTimestamp)
      stampMaxTimestamp(batch.bytes, 0, valid.maxTimestamp);
    if (valid.schemaUses.length === 0) return this.#recoded(batch, topic);
    return refuseForeign(this.#parts.schemas, topic.view, valid.schemaUses).then(
      (refusal) => refusal ?? this.#recoded(batch, topic),
    );
  }

  #produced(pending: PendingProduce, began: number): Produced[] {
    this.durations.add(this.#parts.world.monotonic() - began);
    const { appends, timeoutMs } = pending.request;
    return appends.map((append, at) => {
      const outcome = pending.outcomes[at] ?? timedOut(timeoutMs);
      pending.topics[at]?.traffic.appended(outcome, append.batch.bytes.length);
      return this.#count(append, outcome);
    });
  }

  /** Named one by one: a spread of the outcome costs four times as much. */
  #count({ partition, batch }: PartitionAppend, outcome: AppendOutcome): Produced {
    if (!outcome.ok) {
      this.counters.refused += 1;
      return { ...outcome, partition };
    }
    this.counters.batches += 1;
    this.counters.bytes += batch.bytes.length;
    return {
      ok: true,
      partition,
      baseOffset: outcome.baseOffset,
      recordCount: outcome.recordCount,
      logAppendTime: outcome.logAppendTime,
      maxTimestamp: outcome.maxTimestamp,
      leaderEpoch: outcome.leaderEpoch,
      logStartOffset: outcome.logStartOffset,
      duplicate: outcome.duplicate,
      idempotencyExpires: outcome.idempotencyExpires,
      reached: outcome.reached,
    };
  }
}

/** The appends of one request until all have settled or its time is over. */
class PendingProduce implements Expiring {
  readonly request: ProduceRequest;
  /** Of each append, looked up once: it is checked against the topic that it is written to. null: there is none. */
  readonly topics: (Topic | null)[] = [];
  /** Each in its place, once it has settled. */
  readonly outcomes: (AppendOutcome | undefined)[] = [];
  /** Appends that have not settled. */
  left: number;
  /** Its caller sleeps: the last append to settle ends it. */
  isWaitedFor = false;
  /** What its transaction's coordinator has said; null: it was not asked. */
  verified: Verified | Refusal | null = null;
  /** Its batches that have not been handed to their logs yet, by place. null: none had to wait. */
  held: Map<number, Slice> | null = null;
  /** Cut at the end: a log keeps its callback until the commit, and the request would keep its frame from the collector. */
  readonly link: { to: PendingProduce | null } = { to: this };
  readonly #onEnd: (pending: PendingProduce) => void;

  /** `onEnd` is called once, if it is waited for. */
  constructor(request: ProduceRequest, onEnd: (pending: PendingProduce) => void) {
    this.request = request;
    this.left = request.appends.length;
    this.#onEnd = onEnd;
  }

  settle(at: number, outcome: AppendOutcome): void {
    this.outcomes[at] = outcome;
    this.left -= 1;
    if (this.left === 0) this.expire();
  }

  expire(): void {
    this.link.to = null;
    if (this.isWaitedFor) this.#onEnd(this);
  }
}

function rulesOf({ settings }: Topic, now: number): BatchRules {
  return {
    maxMessageBytes: settings.maxMessageBytes,
    decodedBytesMax: limits.decodedBytesMax,
    timestampType: settings.timestampType,
    now,
    timestampBeforeMaxMs: settings.timestampBeforeMaxMs,
    timestampAfterMaxMs: settings.timestampAfterMaxMs,
    compacted: settings.compaction !== null,
    schemaParts: settings.schemas?.validated,
  };
}

/** Whether a batch of our own builder needs no walk: it fits, needs no keys, and no record can be too old or too young. */
function withinRules(bytes: Uint8Array, { settings: rules }: Topic, now: number): boolean {
  if (bytes.length > rules.maxMessageBytes || rules.compaction !== null) return false;
  if (rules.schemas !== null && rules.schemas.validated.length > 0) return false;
  if (rules.timestampType === "LogAppendTime") return true;
  const tooYoung = maxTimestampAt(bytes, 0) > now + rules.timestampAfterMaxMs;
  return !tooYoung && rules.timestampBeforeMaxMs >= now;
}

const noTransaction = refuse(
  "invalid_txn_state",
  "Cannot append a transactional batch without a transactional id",
);

const tooManyOverdue = refuse(
  "overloaded",
  "Cannot append: too many batches that have timed out still wait for a coordinator or a check",
);

export function ownRecords(name: string): Refusal {
  return refuse("invalid_topic_exception", `Cannot write to ${name}: the node itself does`);
}

function timedOut(timeoutMs: number): Refusal {
  const detail = `The append was not acknowledged within ${Math.round(timeoutMs)} ms; it may still be written`;
  return refuse("request_timed_out", detail, { sideEffects: "unknown" });
}
