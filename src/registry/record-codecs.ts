// Encodes and decodes records' data in a Worker (codec-worker.ts).
//
// Promise: no schema and no value is parsed on this thread. Topics take turns, a slice of work each; a slice that takes
// too long ends the Worker and fails alone. The Worker comes with the first job and ends when it has rested.

import { isDeepStrictEqual } from "node:util";
import { Fault } from "../errors.ts";
import { WorkerPort } from "../journal/worker-port.ts";
import type { Timer, World } from "../world.ts";
import type { CodecVerbs, Decoded, Job, Misfit } from "./codec-worker.ts";
import type { FoundSchema } from "./lookup.ts";
import { sliceMsMax } from "./codec.ts";

const restMs = 60_000;
/** Of the schemas that one Worker has compiled: beyond it a new one begins. */
const schemaCharsMax = 8 * 1_048_576;
/** What a codec counts for, however short its schema is. */
const schemaCharsMin = 4_096;
/** Copied for one slice, unless one value is larger. */
const jobBytesMax = 262_144;

export interface Datum {
  readonly schema: FoundSchema;
  /** JSON to encode, or a payload to decode. Borrowed until the answer. */
  readonly bytes: Uint8Array;
}

/** Both verbs answer for the first of the data, at least one. They reject with Fault `schema_too_costly`. */
export class RecordCodecs {
  readonly #world: World;
  #worker: WorkerPort<CodecVerbs> | null = null;
  /** The schemas that the Worker has, by slot. */
  #sent: FoundSchema[] = [];
  #sentChars = 0;
  #rest: Timer | null = null;
  #isClosed = false;
  /** The last job of each topic. A topic has one at a time in #line. */
  readonly #topics = new Map<string, Promise<unknown>>();
  #line: Promise<unknown> = Promise.resolve();

  constructor(world: World) {
    this.#world = world;
  }

  /** Each with its schema's id in front. */
  async encode(topic: string, data: readonly Datum[]): Promise<(Uint8Array | Misfit)[]> {
    const { bytes, sizes } = await this.#inTurn(topic, (worker) =>
      worker.call("encode", this.#jobOf(data)),
    );
    let at = 0;
    return sizes.map((size) =>
      typeof size === "number" ? bytes.subarray(at, (at += size)) : size,
    );
  }

  decode(topic: string, data: readonly Datum[]): Promise<Decoded[]> {
    return this.#inTurn(topic, (worker) => worker.call("decode", this.#jobOf(data)));
  }

  close(): void {
    this.#isClosed = true;
    this.#endWorker();
  }

  async #inTurn<T>(topic: string, ask: (worker: WorkerPort<CodecVerbs>) => Promise<T>): Promise<T> {
    const run = (): Promise<T> => this.#run(ask);
    const enter = (): Promise<T> => (this.#line = this.#line.then(run, run));
    const job = this.#topics.get(topic)?.then(enter, enter) ?? enter();
    this.#topics.set(topic, job);
    try {
      return await job;
    } finally {
      if (this.#topics.get(topic) === job) this.#topics.delete(topic);
    }
  }

  async #run<T>(ask: (worker: WorkerPort<CodecVerbs>) => Promise<T>): Promise<T> {
    if (this.#isClosed) throw stopping();
    this.#rest?.cancel();
    if (this.#worker?.dead || this.#sentChars > schemaCharsMax) this.#endWorker();
    const worker = (this.#worker ??= new WorkerPort<CodecVerbs>("codec-worker"));
    let limit: Timer | null = null;
    try {
      // Its start is not the job's time.
      if (this.#sent.length === 0) await worker.call("ready");
      limit = this.#world.setTimer(sliceMsMax, () => this.#endWorker());
      return await ask(worker);
    } catch (thrown) {
      if (this.#isClosed) throw stopping();
      if (this.#worker === worker) throw thrown;
      throw new Fault(
        "schema_too_costly",
        `Cannot apply the schema to a record within ${sliceMsMax} ms`,
      );
    } finally {
      limit?.cancel();
      if (this.#worker !== null) this.#rest = this.#world.setTimer(restMs, () => this.#endWorker());
    }
  }

  /** One buffer: a message of many small ones costs more than the work. */
  #jobOf(data: readonly Datum[]): Job {
    let [count, length] = [0, 0];
    while (count < data.length && length < jobBytesMax) length += data[count++].bytes.length;
    const [bytes, ends, uses] = [
      new Uint8Array(length),
      new Int32Array(count),
      new Int32Array(count),
    ];
    const schemas: FoundSchema[] = [];
    for (let i = 0, at = 0; i < count; i++) {
      bytes.set(data[i].bytes, at);
      ends[i] = at += data[i].bytes.length;
      if (!schemas.includes(data[i].schema)) schemas.push(data[i].schema);
      uses[i] = schemas.indexOf(data[i].schema);
    }
    return { bytes, ends, uses, schemas: schemas.map((schema) => this.#toSend(schema)) };
  }

  #toSend({ id, guid, source }: FoundSchema): Job["schemas"][number] {
    // In two contexts one GUID may stand for different references.
    const slot = this.#sent.findIndex(
      (one) => one.guid === guid && isDeepStrictEqual(one.source, source),
    );
    if (slot >= 0) return { id, slot };
    for (const { text } of [source, ...source.references])
      this.#sentChars += Math.max(text.length, schemaCharsMin);
    return { id, slot: this.#sent.push({ id, guid, source }) - 1, source };
  }

  #endWorker(): void {
    this.#rest?.cancel();
    this.#worker?.terminate();
    this.#worker = null;
    this.#sent = [];
    this.#sentChars = 0;
  }
}

const stopping = (): Fault => new Fault("shutting_down", "The node is stopping");
