// One Worker with codecs (codec-worker.ts), and the schemas that it has.
//
// Promise: a job that takes too much time or memory ends the Worker and fails alone. The Worker comes with the first job and ends when it
// has rested. Left to others: that there is one job at a time (record-codecs.ts).

import { isDeepStrictEqual } from "node:util";
import { stoppingFault } from "../errors.ts";
import { WorkerPort } from "../journal/worker-port.ts";
import type { Timer, World } from "../world.ts";
import type { CodecSetup, CodecVerbs, Job } from "./codec-worker.ts";
import { watchJob } from "./job-watch.ts";
import type { FoundSchema } from "./lookup.ts";

const restMs = 60_000;
/** Of the schemas that one Worker has compiled: beyond it a new one begins. */
const schemaCharsMax = 8 * 1_048_576;
/** What a codec counts for, however short its schema is. */
const schemaCharsMin = 4_096;
/** Copied for one job, unless one value is larger. */
const jobBytesMax = 262_144;

export interface Datum {
  readonly schema: FoundSchema;
  /** JSON to encode, or a payload to decode. Borrowed until the answer. */
  readonly bytes: Uint8Array;
}

export type Ask<T> = (worker: WorkerPort<CodecVerbs>, job: Job) => Promise<T>;

/** The time was over at the datum with this index. */
export interface Overdue {
  readonly overdueAt: number;
}

export class CodecPort {
  readonly #world: World;
  readonly #setup: CodecSetup;
  #worker: WorkerPort<CodecVerbs> | null = null;
  /** The schemas that the Worker has, by slot. */
  #sent: FoundSchema[] = [];
  #sentChars = 0;
  #rest: Timer | null = null;
  #isClosed = false;

  constructor(world: World, jobMsMax: number) {
    this.#world = world;
    this.#setup = { jobMsMax, progress: new Int32Array(new SharedArrayBuffer(4)) };
  }

  /** A job of the first of the data, at least one. Rejects with the Fault shutting_down. */
  async run<T>(data: readonly Datum[], ask: Ask<T>): Promise<T | Overdue> {
    if (this.#isClosed) throw stoppingFault();
    this.#rest?.cancel();
    if (this.#worker?.dead || this.#sentChars > schemaCharsMax) this.#endWorker();
    const { jobMsMax, progress } = this.#setup;
    const worker = (this.#worker ??= new WorkerPort<CodecVerbs>("codec-worker", this.#setup));
    let limit: Timer | null = null;
    try {
      // Its start is not the job's time.
      if (this.#sent.length === 0) await worker.call("ready");
      const job = this.#jobOf(data);
      progress[0] = 0;
      limit = watchJob(this.#world, { msMax: jobMsMax }, () => this.#endWorker());
      return await ask(worker, job);
    } catch (thrown) {
      if (this.#isClosed) throw stoppingFault();
      if (this.#worker === worker) throw thrown;
      return { overdueAt: Atomics.load(progress, 0) };
    } finally {
      limit?.cancel();
      if (this.#worker !== null) this.#rest = this.#world.setTimer(restMs, () => this.#endWorker());
    }
  }

  close(): void {
    this.#isClosed = true;
    this.#endWorker();
  }

  /** One buffer: a message of many small ones costs more than the work. */
  #jobOf(data: readonly Datum[]): Job {
    const used: FoundSchema[] = [];
    const schemas = [];
    let [count, length] = [0, 0];
    for (const { schema, bytes } of data) {
      if (length >= jobBytesMax) break;
      if (!used.includes(schema)) {
        // Hundreds of short schemas may each refer to the same megabytes.
        if (this.#sentChars > schemaCharsMax) break;
        used.push(schema);
        schemas.push(this.#toSend(schema));
      }
      length += bytes.length;
      count += 1;
    }
    const bytes = new Uint8Array(length);
    const [ends, uses] = [new Int32Array(count), new Int32Array(count)];
    for (let i = 0, at = 0; i < count; i++) {
      bytes.set(data[i].bytes, at);
      ends[i] = at += data[i].bytes.length;
      uses[i] = used.indexOf(data[i].schema);
    }
    return { bytes, ends, uses, schemas };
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
