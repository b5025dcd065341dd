// The coordinator of one internal partition: runs a machine (machine.ts) on its log.
//
//   ask() --decide()--> records, one batch --> partition.submit() ... committed --> apply() --> answers leave
//                 \---> states as they will be: the next request is decided on them at once
//
// Promise: an answer leaves when everything that was decided before it is committed; what the leader decided is what every
// replica applies. When the term ends, or a batch cannot be written, what is pending is dropped, everybody who waits is
// refused, and the machine takes over anew from what is committed. The log is cut when it is four times as large as the
// states, and 8 MiB. Left to others: rules (the machine), which requests come here and from where (broker).

import { int64At } from "../bytes/big-endian.ts";
import type { Slice, SlabPool } from "../bytes/slab.ts";
import type { Replica, StateSink } from "../consensus/replica.ts";
import {
  doubted,
  Fault,
  isUnexpectedReported,
  refusalOf,
  refuse,
  type Done,
  type Refusal,
} from "../errors.ts";
import type { LogEntry } from "../journal/journal.ts";
import { limits } from "../limits.ts";
import type { AppendRequest } from "../partition/append.ts";
import type { Partition } from "../partition/partition.ts";
import type { RecordMachine } from "../partition/record-machine.ts";
import { batchBytes, buildBatch } from "../records/batch-builder.ts";
import { baseOffsetAt, batchBytesAt, field } from "../records/batch-layout.ts";
import { isControlAt, markerAt } from "../records/control-batch.ts";
import { isLossAt } from "../records/loss-batch.ts";
import { openRecords } from "../records/record-iterator.ts";
import type { Timer, World } from "../world.ts";
import { Deadlines } from "./deadlines.ts";
import type {
  Decision,
  LogRecord,
  Machine,
  MachineTypes,
  Moment,
  ReadStates,
  Outcome,
  Ticket,
  VerifiedProducer,
} from "./machine.ts";
import { savedStates, sinkOfStates } from "./saved-states.ts";
import { StateTable, type Changes } from "./state-table.ts";

/** How long a majority is waited for where an answer needs its word, ms. */
const confirmMs = 5_000;
/** After a batch that could not be written: how soon the machine tries to take over again, ms. */
const resumeMs = 100;
/** A batch that is not committed after so long counts as failed, ms. A caller on this node has no other time limit, and
 *  while a disk hangs each retry would keep a place among the calls of other nodes, or a transaction's batch that no quota counts. */
const commitMsMax = 30_000;
/** A log is cut when it has so many bytes at least ... */
const logBytesMin = 8 * 1024 * 1024;
/** ... and so many times those of the states: each cut makes every replica write them. */
const logPerState = 4;
/** Of a divisible state, encoded at once: each repeats its names, so 20,000 offsets of one group may be 60 MB. */
const pieceRecordsMax = 1_000;

export interface CoordinatorParts<T extends MachineTypes> {
  readonly world: World;
  readonly slabs: SlabPool;
  readonly machine: Machine<T>;
  /** Does a task that the leader of that term has decided on, and says what came of it. Never rejects. */
  readonly perform?: (task: NonNullable<T["task"]>, term: number) => Promise<T["request"]>;
}

type Effects<T extends MachineTypes> = Pick<
  Decision<T>,
  "answers" | "confirm" | "tasks" | "onCommitted"
>;

interface Encoded<T extends MachineTypes> extends LogRecord {
  readonly record: T["record"];
}

/** A batch on its way. */
interface Written<T extends MachineTypes> {
  readonly baseOffset: number;
  /** Monotonic ms. */
  readonly at: number;
  readonly changes: Changes<T["state"]>;
  /** What was decided on it and may leave behind it. */
  readonly behind: Effects<T>[];
}

export class Coordinator<T extends MachineTypes> implements RecordMachine {
  readonly #parts: CoordinatorParts<T>;
  #states = new StateTable<T["state"]>();
  readonly #deadlines: Deadlines;
  /** null: this node does not lead. */
  #partition: Partition | null = null;
  /** null: the machine has not taken over. */
  #memory: T["memory"] | null = null;
  /** Of the last takeover. Not called when a batch fails: the states still take their room, and their transactions are open. */
  #resign: (() => void) | null = null;
  /** Oldest first. */
  #written: Written<T>[] = [];
  /** Due no later than the oldest of those fails. One for many batches: it is not cancelled when they are committed. */
  #overdue: Timer | null = null;
  readonly #waiting = new Map<Ticket, (answer: T["answer"] | Refusal) => void>();
  #tickets = 0;
  /** Time of the newest decision, ms since the epoch. */
  #time = 0;
  /** Of the states as they were saved last. */
  #savedBytes = 0;
  #isCutting = false;
  #willResume = false;

  constructor(parts: CoordinatorParts<T>) {
    this.#parts = parts;
    this.#deadlines = new Deadlines(parts.world, () => this.#expire());
  }

  /** The machine's answer, or why there is none: not_leader_or_follower, and as appends are refused. A request may wait
   *  as long as the machine lets it. Never rejects. */
  ask(request: T["request"]): Promise<T["answer"] | Refusal> {
    return new Promise((answer) => {
      const moment = this.#moment();
      if ("ok" in moment) return answer(moment);
      const ticket = (this.#tickets += 1);
      this.#waiting.set(ticket, answer);
      this.#guard(() => this.#take(this.#parts.machine.decide(request, moment, ticket)), answer);
    });
  }

  appendMarker(request: AppendRequest): Promise<Done> {
    return new Promise((answer) => {
      const moment = this.#moment();
      if ("ok" in moment) answer(moment);
      else this.#submit(request, this.#changesOf(request.marker!), answer);
    });
  }

  /** As they are here: of a leader with all that it has decided, elsewhere as far as the log is applied. */
  get states(): ReadStates<T["state"]> {
    return this.#states;
  }

  apply(entry: LogEntry): void {
    const bytes = entry.batch?.bytes;
    if (bytes === undefined) return;
    for (let at = 0; at < bytes.length; at += batchBytesAt(bytes, at)) {
      const [written] = this.#written;
      if (written?.baseOffset !== baseOffsetAt(bytes, at)) {
        this.#applyBatch(bytes, at);
        continue;
      }
      this.#written.shift();
      this.#states.commit(written.changes);
      for (const told of written.behind) this.#tell(told);
    }
    this.#cutWhenLong();
  }

  end(outcome: Outcome): void {
    this.#states.commit(this.#changesOf(outcome));
  }

  snapshot(): Iterable<Uint8Array> {
    return this.#saved(this.#states.committed());
  }

  restore(): StateSink {
    const states = new StateTable<T["state"]>();
    const take = (records: readonly LogRecord[]): void => this.#applyRecords(states, records, -1);
    return sinkOfStates(take, () => void (this.#states = states));
  }

  lead(partition: Partition): void {
    this.#partition = partition;
    this.#takeOver();
  }

  lost(refusal: Refusal): void {
    this.#partition = null;
    this.#resign?.();
    this.#resign = null;
    this.#drop(refusal);
  }

  #moment(): Moment<T> | Refusal {
    const partition = this.#partition;
    if (partition === null) return notLeading;
    if (this.#memory === null) this.#takeOver();
    if (this.#memory === null) return notReady;
    return { ...this.#now(partition), memory: this.#memory };
  }

  #now(partition: Partition): Omit<Moment<T>, "memory"> {
    this.#time = Math.max(this.#time, partition.replica.clock());
    const replicas = partition.replica.members.voters.length;
    return { states: this.#states, time: this.#time, now: this.#parts.world.monotonic(), replicas };
  }

  /** Once all that was written before is known to have come, or not to come. */
  #takeOver(): void {
    const partition = this.#partition;
    if (partition === null) return;
    const { logEndOffset, highWatermark } = partition.bounds();
    if (logEndOffset > highWatermark) return;
    const { memory, deadlines } = this.#parts.machine.takeOver(this.#now(partition));
    this.#resign?.();
    this.#resign = () => this.#parts.machine.resign?.(memory);
    this.#memory = memory;
    this.#schedule({ deadlines });
  }

  /** One group's bug must not end the node, and then each successor. It is logged, and the memory, which may be half changed,
   *  is made anew from the log. `answer`: of the request that met it. */
  #guard(decide: () => void, answer?: (refusal: Refusal) => void): void {
    try {
      decide();
    } catch (thrown) {
      if (!isUnexpectedReported()) throw thrown;
      const refusal = refusalOf(thrown);
      answer?.(doubted(refusal));
      this.#fail(startsOver);
    }
  }

  #take(decision: Decision<T>): void {
    this.#schedule(decision);
    const { transaction, answers = [], immediateAnswers } = decision;
    if (immediateAnswers !== undefined) this.#answer(immediateAnswers);
    const refusal = transaction === undefined ? null : this.#partition!.refuseProducer(transaction);
    if (refusal !== null) return this.#answer(answers.map(([to]) => [to, refusal]));
    for (const records of this.#batchesOf(decision.records ?? []))
      if (!this.#write(records, transaction)) return;
    const newest = this.#written.at(-1);
    if (newest === undefined) this.#tell(decision);
    else newest.behind.push(decision);
  }

  #schedule({ deadlines = [] }: Pick<Decision<T>, "deadlines">): void {
    for (const [name, at] of deadlines) this.#deadlines.set(name, at);
  }

  /** Each fits into one entry of the log, unless a record alone does not. */
  *#batchesOf(records: readonly T["record"][]): Generator<readonly Encoded<T>[], void, undefined> {
    let batch: Encoded<T>[] = [];
    let bytes = 0;
    for (const record of records) {
      const { key, value } = this.#parts.machine.encode(record);
      const length = key.length + (value?.length ?? 0);
      if (batch.length > 0 && bytes + length > limits.entryBytesMax) {
        yield batch;
        batch = [];
        bytes = 0;
      }
      batch.push({ record, key, value });
      bytes += length;
    }
    if (batch.length > 0) yield batch;
  }

  /** False: it could not be written, and everybody has heard so. */
  #write(encoded: readonly Encoded<T>[], verification: VerifiedProducer | undefined): boolean {
    const partition = this.#partition!;
    const { machine } = this.#parts;
    const baseOffset = partition.bounds().logEndOffset;
    const records = encoded.map(({ record }) => record);
    const changes = this.#states.draft((states) => machine.apply(states, records, { baseOffset }));
    const batch = this.#batchOf(encoded, verification);
    const isUnderWay = this.#submit({ batch, acks: "all", isOwn: true, verification }, changes);
    batch.release();
    return isUnderWay;
  }

  #submit(
    request: AppendRequest,
    changes: Changes<T["state"]>,
    answer?: (outcome: Done) => void,
  ): boolean {
    const partition = this.#partition!;
    const written: Written<T> = {
      baseOffset: partition.bounds().logEndOffset,
      at: this.#parts.world.monotonic(),
      changes,
      behind: [],
    };
    this.#states.propose(changes);
    this.#written.push(written);
    if (this.#overdue === null) this.#watchOldest();
    partition.submit(request, (outcome) => {
      if (!outcome.ok && this.#written.includes(written)) this.#fail(outcome);
      answer?.(outcome);
    });
    return this.#written.includes(written);
  }

  #watchOldest(): void {
    const { world } = this.#parts;
    this.#overdue = null;
    if (this.#written.length === 0) return;
    const leftMs = Math.ceil(this.#written[0].at + commitMsMax - world.monotonic());
    if (leftMs <= 0) this.#fail(uncommitted);
    else this.#overdue = world.setTimer(leftMs, () => this.#watchOldest());
  }

  /** The machine decides nothing until it has taken over again. */
  #fail(refusal: Refusal): void {
    // The refusal speaks of one batch. Those who wait may have others that are committed, or will be.
    this.#drop(doubted(refusal));
    this.#resumeLater();
  }

  /** One timer however many batches fail: each try may end in another failure. */
  #resumeLater(): void {
    if (this.#willResume) return;
    this.#willResume = true;
    this.#parts.world.setTimer(resumeMs, () => {
      this.#willResume = false;
      if (this.#partition === null || this.#memory !== null) return;
      this.#takeOver();
      this.#resumeLater();
    });
  }

  #drop(refusal: Refusal): void {
    this.#memory = null;
    this.#written = [];
    this.#overdue?.cancel();
    this.#overdue = null;
    this.#states.drop();
    this.#deadlines.clear();
    const waiting = [...this.#waiting.values()];
    this.#waiting.clear();
    for (const answer of waiting) answer(refusal);
  }

  #tell({ answers = [], confirm = false, tasks = [], onCommitted }: Effects<T>): void {
    onCommitted?.();
    for (const task of tasks) void this.#perform(task);
    if (answers.length === 0) return;
    const { replica } = this.#partition!;
    if (!confirm || replica.members.voters.length === 1) this.#answer(answers);
    else void this.#confirm(replica, answers);
  }

  async #perform(task: NonNullable<T["task"]>): Promise<void> {
    const { term } = this.#partition!.replica.role;
    // apply() must return before replicas are asked for more.
    await Promise.resolve();
    await this.ask(await this.#parts.perform!(task, term));
  }

  /** Where the term ends meanwhile, they have been refused already. */
  async #confirm(replica: Replica, answers: NonNullable<Effects<T>["answers"]>): Promise<void> {
    const barrier = await replica.readBarrier(confirmMs);
    this.#answer(barrier.ok ? answers : answers.map(([to]) => [to, barrier] as const));
  }

  #answer(answers: readonly (readonly [Ticket, T["answer"] | Refusal])[]): void {
    for (const [ticket, answer] of answers) {
      const waiting = this.#waiting.get(ticket);
      this.#waiting.delete(ticket);
      waiting?.(answer);
    }
  }

  /** Ends with a batch that is refused. Taking over here would bring back the deadline that caused it: on a full disk for ever. */
  #expire(): void {
    while (this.#memory !== null) {
      const name = this.#deadlines.due();
      if (name === null) return;
      const moment = { ...this.#now(this.#partition!), memory: this.#memory };
      this.#guard(() => this.#take(this.#parts.machine.expire(name, moment)));
    }
  }

  #batchOf(encoded: readonly LogRecord[], of: VerifiedProducer | undefined): Slice {
    const timestamp = this.#time;
    const records = encoded.map(({ key, value }) => ({ key, value, headers: [], timestamp }));
    const batch = this.#parts.slabs.allocate(batchBytes(records));
    const producer = of && { id: of.producerId, epoch: of.producerEpoch, baseSequence: -1 };
    buildBatch(batch.bytes, records, { producer, transactional: of !== undefined });
    return batch;
  }

  #applyBatch(bytes: Uint8Array, at: number): void {
    if (!isControlAt(bytes, at))
      return this.#applyRecords(this.#states, recordsIn(bytes, at), baseOffsetAt(bytes, at));
    if (isLossAt(bytes, at)) return;
    const producerId = int64At(bytes, at + field.producerId);
    this.end({ producerId, ...markerAt(bytes, at) });
  }

  #changesOf(marker: Outcome): Changes<T["state"]> {
    return this.#states.draft((states) => this.#parts.machine.applyMarker?.(states, marker));
  }

  /** By the same way as the leader's own, so that every replica has its states in one order. */
  #applyRecords(
    into: StateTable<T["state"]>,
    encoded: readonly LogRecord[],
    baseOffset: number,
  ): void {
    const { machine } = this.#parts;
    const records = encoded.flatMap((record) => machine.decode(record) ?? []);
    into.commit(into.draft((states) => machine.apply(states, records, { baseOffset })));
  }

  *#saved(
    states: readonly (readonly [string, T["state"]])[],
  ): Generator<Uint8Array, void, undefined> {
    const { machine } = this.#parts;
    let bytes = 0;
    for (const part of savedStates(encodedStates(machine, states))) {
      bytes += part.length;
      yield part;
    }
    this.#savedBytes = bytes;
  }

  #cutWhenLong(): void {
    const partition = this.#partition;
    if (partition === null || this.#isCutting) return;
    if (partition.bytes < Math.max(logBytesMin, logPerState * this.#savedBytes)) return;
    this.#isCutting = true;
    void this.#cut(partition);
  }

  /** What is refused is tried again behind the next batch. */
  async #cut(partition: Partition): Promise<void> {
    // apply() must return before the replica is asked for more.
    await Promise.resolve();
    await partition.deleteRecords(-1);
    this.#isCutting = false;
  }
}

const notLeading = refuse("not_leader_or_follower", "This node does not coordinate it");
const startsOver = refuse(
  "coordinator_not_available",
  "The coordinator starts over after an error",
);
const notReady = refuse("coordinator_load_in_progress", "The coordinator is about to take over", {
  retryAfterMs: resumeMs,
});
const uncommitted = { ...notReady, detail: "The coordinator's records were not stored in time" };

function* encodedStates<T extends MachineTypes>(
  machine: Machine<T>,
  states: readonly (readonly [string, T["state"]])[],
): Generator<readonly LogRecord[], void, undefined> {
  for (const [key, state] of states) {
    const recordsMax = machine.isDivisible?.(state) === true ? pieceRecordsMax : Infinity;
    const piece: LogRecord[] = [];
    for (const record of machine.recordsOf(key, state)) {
      if (piece.length === recordsMax) yield piece.splice(0);
      piece.push(machine.encode(record));
    }
    yield piece;
  }
}

/** Copies: the batch is borrowed, and what a machine keeps of a record must not hold it all. */
function recordsIn(bytes: Uint8Array, at: number): readonly LogRecord[] {
  const cursor = openRecords(bytes, at);
  if (!cursor.ok) throw new Fault("storage_damaged", cursor.detail);
  const records: LogRecord[] = [];
  while (cursor.next())
    if (cursor.key !== null)
      records.push({ key: cursor.key.slice(), value: cursor.value?.slice() ?? null });
  return records;
}
