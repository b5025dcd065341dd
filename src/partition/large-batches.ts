// Batches that take long to look into: 2 KB of zstd can hold 64 MiB, which cost 190 ms of a thread that serves all others.
//
//   up to unpackedBytesMax      here, at once
//   more, or nobody can tell    a Worker, one after the other; it sees the same memory
//
// Promise: this thread never unpacks more than unpackedBytesMax of a batch; the Worker comes with the first one that needs it
// and ends when it has rested. Left to others: what a batch may be (src/records).

import { int16At } from "../bytes/big-endian.ts";
import type { Slice } from "../bytes/slab.ts";
import { privateSlice } from "../bytes/slab-pool.ts";
import type { Refusal } from "../errors.ts";
import { limits } from "../limits.ts";
import { WorkerPort } from "../journal/worker-port.ts";
import {
  attribute,
  batchHeaderBytes,
  field,
  inspectBatch,
  nextOffsetAt,
  type Codec,
} from "../records/batch-layout.ts";
import { validateBatch, type BatchRules, type ValidBatch } from "../records/batch-validator.ts";
import { decompress } from "../records/compression.ts";
import { plainBatch } from "../records/plain-batch.ts";
import { recodeBatch } from "../records/recode.ts";
import type { Timer, World } from "../world.ts";
import type { LargeBatchVerbs, SeenBytes } from "./large-batch-worker.ts";

/** Unpacked here: about a millisecond. */
const unpackedBytesMax = 256 * 1024;
/** A compressed batch of this size holds more than that nearly always. */
const storedBytesMax = 128 * 1024;
/** One without compression is only walked. */
const walkedBytesMax = 2 * 1024 * 1024;
/** What one read gets of all its batches, unpacked. */
const readBytesMax = 1024 * 1024;
/** The Worker holds the batch that it unpacked last. */
const restMs = 10_000;

export class LargeBatches {
  readonly #world: World;
  #worker: WorkerPort<LargeBatchVerbs> | null = null;
  #rest: Timer | null = null;

  constructor(world: World) {
    this.#world = world;
  }

  /** validateBatch(), elsewhere when it may take long. The batch is held by the caller until then. Rejects when the Worker
   *  fails. */
  check(
    { bytes }: Pick<Slice, "bytes">,
    rules: BatchRules,
  ): ValidBatch | Refusal | Promise<ValidBatch | Refusal> {
    if (bytes.length > rules.maxMessageBytes) return validateBatch(bytes, rules);
    const isPacked = !isPlain(bytes);
    if (bytes.length > (isPacked ? storedBytesMax : walkedBytesMax))
      return this.#checkElsewhere(bytes, rules);
    const decodedBytesMax = isPacked ? unpackedBytesMax : rules.decodedBytesMax;
    const checked = validateBatch(bytes, { ...rules, decodedBytesMax });
    const isMore = isPacked && !checked.ok && checked.code === "message_too_large";
    return isMore ? this.#checkElsewhere(bytes, rules) : checked;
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
    const of = { from, to, decodedBytesMax: limits.decodedBytesMax };
    return this.#ask((worker) => worker.call("recode", { ...seen(bytes), of })).then((recoded) =>
      recoded instanceof Uint8Array ? privateSlice(recoded) : recoded,
    );
  }

  /** The batches without compression, the first one from `fromOffset` on; fewer when they unpack to much: reading goes on
   *  behind the last one. What is not compressed comes as it is. */
  async plain(
    batches: readonly Uint8Array[],
    fromOffset: number,
  ): Promise<readonly Uint8Array[] | Refusal> {
    const plain: Uint8Array[] = [];
    let bytes = 0;
    for (const batch of batches) {
      const part = isPlain(batch) ? batch : await this.#plain(batch, fromOffset);
      if (!(part instanceof Uint8Array)) return part;
      plain.push(part);
      bytes += part.length;
      const isCut = nextOffsetAt(part, 0) < nextOffsetAt(batch, 0);
      if (isCut || bytes > readBytesMax) break;
    }
    return plain;
  }

  close(): void {
    this.#rest?.cancel();
    this.#worker?.terminate();
    this.#worker = null;
  }

  #checkElsewhere(bytes: Uint8Array, rules: BatchRules): Promise<ValidBatch | Refusal> {
    return this.#ask((worker) => worker.call("check", { ...seen(bytes), rules }));
  }

  #plain(
    batch: Uint8Array,
    fromOffset: number,
  ): Uint8Array | Refusal | Promise<Uint8Array | Refusal> {
    const header = inspectBatch(batch);
    if (!header.ok) return header;
    if (batch.length <= storedBytesMax && header.codec !== null) {
      const records = decompress(header.codec, batch.subarray(batchHeaderBytes), unpackedBytesMax);
      if (records instanceof Uint8Array) return plainBatch(batch, [records], header);
      if (records.code !== "message_too_large") return records;
    }
    const wanted = { ...seen(batch), fromOffset, bytesMax: unpackedBytesMax };
    return this.#ask((worker) => worker.call("part", wanted));
  }

  async #ask<T>(asked: (worker: WorkerPort<LargeBatchVerbs>) => Promise<T>): Promise<T> {
    this.#rest?.cancel();
    const worker = (this.#worker ??= new WorkerPort<LargeBatchVerbs>("large-batch-worker"));
    try {
      return await asked(worker);
    } finally {
      // After a death the next one gets another.
      if (this.#worker === worker && worker.dead) this.#worker = null;
      else if (this.#worker === worker && worker.pending === 0)
        this.#rest = this.#world.setTimer(restMs, () => this.close());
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
