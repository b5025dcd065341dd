// Batches that take long to look into: 2 KB of zstd can hold 64 MiB, which cost 190 ms of a thread that serves all others.
//
//   up to unpackedBytesMax      here, at once
//   more, or nobody can tell    a Worker, which sees the same memory; reads, searches and each topic's writes take turns
//
// Promise: this thread never unpacks more than unpackedBytesMax of a batch; reads and searches take turns with all other work;
// the Worker comes with the first batch that needs it and ends when it has rested. Left to others: what a batch may be (src/records).

import { int16At } from "../bytes/big-endian.ts";
import type { Slice } from "../bytes/slab.ts";
import { privateSlice } from "../bytes/slab-pool.ts";
import { Fault, refuse, type Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import { collectInWorkers, WorkerPort } from "../journal/worker-port.ts";
import { endedWorkersLeak } from "../ended-workers.ts";
import {
  attribute,
  batchHeaderBytes,
  field,
  inspectBatch,
  nextOffsetAt,
  type Codec,
} from "../records/batch-layout.ts";
import { validateBatch, type BatchRules, type ValidBatch } from "../records/batch-validator.ts";
import { decompress, type DecoderCalls } from "../records/compression.ts";
import { findRecordIn, type FoundRecord } from "../records/find-record.ts";
import { plainBatch } from "../records/plain-batch.ts";
import { recodeBatch } from "../records/recode.ts";
import { Rounds } from "../rounds.ts";
import { Semaphore } from "../semaphore.ts";
import { TurnBudget } from "../turn-budget.ts";
import { isVeryShort, sleep, type Timer, type World } from "../world.ts";
import type { LargeBatchVerbs, SeenBytes } from "./large-batch-worker.ts";
import { SearchLines } from "./search-lines.ts";

/** Unpacked here: about a millisecond. */
const unpackedBytesMax = 256 * 1024;
/** A compressed batch of this size holds more than that nearly always. */
const storedBytesMax = 128 * 1024;
/** One without compression is only walked. */
const walkedBytesMax = 2 * 1024 * 1024;
/** What one read gets of all its batches, unpacked. */
const readBytesMax = 1024 * 1024;
/** A call to a decoder counts as so much, however little it gives. */
const callBytes = 1024;
/** What reads and searches look through in one turn of the event loop. */
const turnBytesMax = 2 * readBytesMax;
/** Each holds an entry of the journal, or a block of the tier, while it waits for its turn. */
const searchesMax = 16;
/** At the Worker, so that it need not wait for the next. */
const callsMax = 2;
/** The Worker holds the batch that it unpacked last. */
const restMs = endedWorkersLeak ? Infinity : 10_000;
/** To find that there is no room has made 18 MB of garbage. Without a pause, a hundred such batches took a core and 70 MB. */
const refusalMs = 200;

const noRoom = refuse(
  "overloaded",
  `Cannot unpack a batch of more than ${limits.shortBytesMax} bytes while memory is short`,
  { retryAfterMs: 5_000, sideEffects: "none" },
);

/** What one read may still unpack. */
interface Room {
  bytes: number;
}

type Asked<T> = (worker: WorkerPort<LargeBatchVerbs>, decodedBytesMax: number) => Promise<T>;

interface Read {
  readonly batches: readonly Uint8Array[];
  readonly fromOffset: number;
}

type Plain = readonly Uint8Array[] | Refusal;

export class LargeBatches {
  readonly searchLines = new SearchLines();
  /** For whoever reads batches in order to find() in them. */
  readonly searches = new Semaphore(searchesMax);
  /** Likewise in the tier: a store that hangs holds up no search on the disk. */
  readonly tierSearches = new Semaphore(searchesMax);
  readonly #world: World;
  readonly #turn: TurnBudget;
  /** Of plain(). A lease calls it for each batch: in one line with reads, it would wait for a whole read each time. */
  readonly #batchTurn: TurnBudget;
  readonly #waiting = new Rounds<() => Promise<void>>();
  readonly #calls = new Semaphore(callsMax);
  #isClosed = false;
  #worker: WorkerPort<LargeBatchVerbs> | null = null;
  #rest: Timer | null = null;

  constructor(world: World) {
    this.#world = world;
    this.#turn = new TurnBudget((work) => world.defer(work), turnBytesMax);
    this.#batchTurn = new TurnBudget((work) => world.defer(work), readBytesMax);
  }

  /** validateBatch(), elsewhere when it may take long. The batch is held by the caller until then. Rejects when the Worker
   *  fails. */
  check(
    { bytes }: Pick<Slice, "bytes">,
    rules: BatchRules,
    topic = "",
  ): ValidBatch | Refusal | Promise<ValidBatch | Refusal> {
    if (bytes.length > rules.maxMessageBytes) return validateBatch(bytes, rules);
    const isPacked = !isPlain(bytes);
    if (bytes.length > (isPacked ? storedBytesMax : walkedBytesMax))
      return this.#checkElsewhere(bytes, rules, topic);
    const decodedBytesMax = Math.min(isPacked ? unpackedBytesMax : Infinity, rules.decodedBytesMax);
    const checked = validateBatch(bytes, { ...rules, decodedBytesMax });
    const isMore = isPacked && !checked.ok && checked.code === "message_too_large";
    return isMore ? this.#checkElsewhere(bytes, rules, topic) : checked;
  }

  /** The checked batch in this codec: itself when it has it. What takes long is done elsewhere. */
  recode(batch: Slice, to: Codec): Slice | Refusal | Promise<Slice | Refusal> {
    const { bytes } = batch;
    const header = inspectBatch(bytes);
    if (!header.ok) return header;
    const { codec: from } = header;
    if (from === null || from === to) return batch;
    const isSmall = bytes.length <= (from === "none" ? unpackedBytesMax : storedBytesMax);
    if (isSmall) {
      const recoded = recodeBatch(bytes, { from, to, decodedBytesMax: unpackedBytesMax });
      if (recoded instanceof Uint8Array) return privateSlice(recoded);
    }
    return this.#ask("recode", (worker, decodedBytesMax) =>
      worker.call("recode", { ...seen(bytes), of: { from, to, decodedBytesMax } }),
    ).then((recoded) => (recoded instanceof Uint8Array ? privateSlice(recoded) : recoded));
  }

  /** findRecordIn(), in its turn or elsewhere. */
  async find(batch: Uint8Array, least: FoundRecord): Promise<FoundRecord | null | Refusal> {
    if (batch.length <= (isPlain(batch) ? walkedBytesMax : storedBytesMax)) {
      const bytesMax = isPlain(batch) ? batch.length : unpackedBytesMax;
      await this.#turn.take("searches", bytesMax);
      const found = findRecordIn(batch, least, bytesMax);
      if (found === null || !("ok" in found) || found.code !== "message_too_large") return found;
    }
    return await this.#ask("find", (worker, decodedBytesMax) =>
      worker.call("find", { ...seen(batch), least, decodedBytesMax }),
    );
  }

  /** plain() for each partition of one read, in its turn. They share one room, so later ones may get no batch. Nor does one for
   *  which memory is too short; it is refused only when no other has a batch. */
  async plainEach(reads: readonly Read[]): Promise<readonly Plain[]> {
    const all = await this.#plainInTurn(reads, this.#turn);
    const hasSome = all.some((one) => !("ok" in one) && one.length > 0);
    return hasSome ? all.map((one) => (one === noRoom ? [] : one)) : all;
  }

  /** The batches without compression, the first one from `fromOffset` on; fewer when they unpack to much: reading goes on
   *  behind the last one. What is not compressed comes as it is, and all else in its turn. */
  async plain(batches: readonly Uint8Array[], fromOffset: number): Promise<Plain> {
    if (batches.every(isPlain)) return batches;
    const [plain] = await this.#plainInTurn([{ batches, fromOffset }], this.#batchTurn);
    return plain;
  }

  async #plainInTurn(reads: readonly Read[], turn: TurnBudget): Promise<readonly Plain[]> {
    await turn.take("reads", readBytesMax);
    const room = { bytes: readBytesMax };
    const all: Plain[] = [];
    for (const read of reads)
      all.push(read.batches.every(isPlain) ? read.batches : await this.#plainWithin(read, room));
    turn.refund(Math.max(0, room.bytes));
    return all;
  }

  async #plainWithin({ batches, fromOffset }: Read, room: Room): Promise<Plain> {
    const plain: Uint8Array[] = [];
    for (const batch of batches) {
      if (room.bytes < 0) break;
      const calls = { count: 0 };
      const part = isPlain(batch) ? batch : await this.#plain(batch, fromOffset, calls);
      if (part === noRoom && plain.length > 0) break;
      if (!(part instanceof Uint8Array)) return part;
      plain.push(part);
      room.bytes -= Math.max(
        part.length,
        Math.min(batch.length, storedBytesMax),
        calls.count * callBytes,
      );
      if (nextOffsetAt(part, 0) < nextOffsetAt(batch, 0)) break;
    }
    return plain;
  }

  /** What is under way or waits is rejected. */
  close(): void {
    this.#isClosed = true;
    this.#endWorker();
  }

  #endWorker(): void {
    this.#rest?.cancel();
    this.#worker?.terminate();
    this.#worker = null;
  }

  #checkElsewhere(
    bytes: Uint8Array,
    rules: BatchRules,
    topic: string,
  ): Promise<ValidBatch | Refusal> {
    return this.#ask(
      `check ${topic}`,
      (worker, decodedBytesMax) =>
        worker.call("check", { ...seen(bytes), rules: { ...rules, decodedBytesMax } }),
      rules.decodedBytesMax,
    );
  }

  #plain(
    batch: Uint8Array,
    fromOffset: number,
    calls: DecoderCalls,
  ): Uint8Array | Refusal | Promise<Uint8Array | Refusal> {
    const header = inspectBatch(batch);
    if (!header.ok) return header;
    if (batch.length <= storedBytesMax && header.codec !== null) {
      const records = decompress(
        header.codec,
        batch.subarray(batchHeaderBytes),
        unpackedBytesMax,
        calls,
      );
      if (records instanceof Uint8Array) return plainBatch(batch, [records], header);
      if (records.code !== "message_too_large") return records;
    }
    const wanted = { fromOffset, bytesMax: unpackedBytesMax };
    return this.#ask("part", (worker, decodedBytesMax) =>
      worker.call("part", { ...seen(batch), ...wanted, decodedBytesMax }),
    );
  }

  /** Kinds of work take turns. `bytesMax`: what the caller lets a batch unpack to. */
  #ask<T extends object | null>(
    kind: string,
    asked: Asked<T>,
    bytesMax: number = limits.decodedBytesMax,
  ): Promise<T | Refusal> {
    return new Promise((resolve, reject) => {
      this.#waiting.add(kind, () => this.#call(asked, bytesMax).then(resolve, reject));
      void this.#calls.run(() => this.#waiting.take()!());
    });
  }

  async #call<T extends object | null>(asked: Asked<T>, bytesMax: number): Promise<T | Refusal> {
    if (this.#isClosed) throw new Fault("shutting_down", "Cannot unpack a batch: the node stops");
    this.#rest?.cancel();
    const worker = (this.#worker ??= new WorkerPort<LargeBatchVerbs>("large-batch-worker"));
    try {
      if (!isVeryShort(this.#world) || bytesMax <= limits.shortBytesMax)
        return await asked(worker, Math.min(bytesMax, limits.decodedBytesMax));
      const made = await asked(worker, limits.shortBytesMax);
      if (made === null || !("code" in made) || made.code !== "message_too_large") return made;
      collectInWorkers();
      await sleep(this.#world, refusalMs);
      return noRoom;
    } finally {
      this.#rest?.cancel();
      // After a death the next one gets another.
      if (this.#worker === worker && worker.dead) this.#worker = null;
      else if (this.#worker === worker && worker.pending === 0)
        this.#rest = this.#world.setTimer(restMs, () => this.#endWorker());
    }
  }
}

/** It is not compressed. */
export function isPlain(batch: Uint8Array): boolean {
  return (int16At(batch, field.attributes) & attribute.codec) === 0;
}

/** Shared memory is seen by both threads; anything else is copied on its way, so no more than the batch. */
function seen(bytes: Uint8Array): SeenBytes {
  const isShared = bytes.buffer instanceof SharedArrayBuffer;
  const { buffer, byteOffset: at, length } = isShared ? bytes : new Uint8Array(bytes);
  return { buffer, at, length };
}
