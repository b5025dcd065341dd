// Encodes and decodes records' data in two Workers.
//
//   every topic --> the fast one --(a job over 250 ms: it is done again, and its topic follows)--> the slow one, 5 s a job
//
// Promise: no schema and no value is parsed on this thread. In each Worker topics take turns, a slice of work each. So a
// topic with a hostile schema holds up the others once, and from then on only topics that are slow themselves.

import { Fault } from "../errors.ts";
import type { Timer, World } from "../world.ts";
import { Backlog } from "./backlog.ts";
import { CodecPort, type Ask, type Datum, type Overdue } from "./codec-port.ts";
import type { Decoded, Misfit } from "./codec-worker.ts";
import { FairQueue } from "../fair-queue.ts";
import { jobMibMax } from "./job-watch.ts";

export const codecLimits = {
  /** Of a job. It is meant to take 20 ms, but cannot end within a value. */
  fastMsMax: 250,
  slowMsMax: 5_000,
  /** So long a topic stays with the slow Worker. */
  slowForMs: 300_000,
  /** Held by the writes that wait for a Worker ... */
  backlogBytesMax: 64 * 1_048_576,
  /** ... of which none counts for more: large ones have turns, which bound them. */
  countedBytesMax: 131_072,
  /** Held by the requests that wait for the slow Worker. */
  slowBytesMax: 32 * 1_048_576,
} as const;

export interface Asker {
  /** Or the list of them, for a group's poll: a slow one must not give the others a bad name. */
  readonly topic: string;
  /** The wait may be long: gives up what other requests wait for, and returns the bytes that the request still holds. */
  readonly stepAside: () => number;
}

export interface Reader extends Asker {
  /** Its caller has left, or has only closed its sending side and still wants the answer: few of those may wait. */
  readonly left?: AbortSignal | undefined;
}

export interface Writer extends Asker {
  /** What the request holds. */
  readonly heldBytes: number;
}

interface Waiter extends Asker {
  readonly unwanted?: Promise<never>;
}

const askEncode = ((worker, job) => worker.call("encode", job)) satisfies Ask<unknown>;
const askDecode = ((worker, job) => worker.call("decode", job)) satisfies Ask<unknown>;
const tooCostly = `takes its schema more than ${codecLimits.slowMsMax} ms or ${jobMibMax} MiB`;

/** Both verbs answer for the first of the data, at least one. They reject with the Faults overloaded and shutting_down. */
export class RecordCodecs {
  readonly #world: World;
  readonly #fast: { readonly queue: FairQueue; readonly port: CodecPort };
  readonly #slow: { readonly queue: FairQueue; readonly port: CodecPort };
  readonly #slowTopics = new Map<string, Timer>();
  readonly #backlog = new Backlog(codecLimits.backlogBytesMax);
  readonly #leftReaders = new Backlog(codecLimits.backlogBytesMax);
  #slowBytes = 0;

  constructor(world: World) {
    this.#world = world;
    this.#fast = { queue: new FairQueue(), port: new CodecPort(world, codecLimits.fastMsMax) };
    this.#slow = { queue: new FairQueue(), port: new CodecPort(world, codecLimits.slowMsMax) };
  }

  /** Each with its schema's id in front. Also rejects with the Fault schema_too_costly. */
  async encode(asker: Writer, data: readonly Datum[]): Promise<(Uint8Array | Misfit)[]> {
    const bytes = Math.min(asker.heldBytes, codecLimits.countedBytesMax);
    using _ = this.#backlog.enter(asker.topic, bytes);
    const done = await this.#run(asker, data, askEncode);
    if ("overdueAt" in done) throw new Fault("schema_too_costly", `A record ${tooCostly}`);
    let at = 0;
    return done.sizes.map((size) =>
      typeof size === "number" ? done.bytes.subarray(at, (at += size)) : size,
    );
  }

  /** A value that takes too long is a Misfit: it is in the log, and its readers must get past it. */
  async decode(asker: Reader, data: readonly Datum[]): Promise<Decoded[]> {
    using watch = this.#watch(asker);
    const done = await this.#run({ ...asker, unwanted: watch.unwanted }, data, askDecode);
    if (!("overdueAt" in done)) return done;
    const { overdueAt } = done;
    const before = overdueAt === 0 ? [] : await this.decode(asker, data.slice(0, overdueAt));
    return before.length < overdueAt ? before : [...before, { message: tooCostly, path: "" }];
  }

  close(): void {
    this.#fast.port.close();
    this.#slow.port.close();
    for (const timer of this.#slowTopics.values()) timer.cancel();
  }

  /** `unwanted` rejects when the reader has left, and too many such wait. */
  #watch({ topic, left }: Reader): Disposable & { readonly unwanted: Promise<never> } {
    const { promise: unwanted, reject } = Promise.withResolvers<never>();
    let place: Disposable | undefined;
    const leave = (): void => {
      try {
        place = this.#leftReaders.enter(topic, codecLimits.countedBytesMax);
      } catch (thrown) {
        reject(thrown);
      }
    };
    if (left?.aborted === true) leave();
    else left?.addEventListener("abort", leave);
    const end = (): void => {
      left?.removeEventListener("abort", leave);
      place?.[Symbol.dispose]();
    };
    return { unwanted, [Symbol.dispose]: end };
  }

  async #run<T extends object>(
    asker: Waiter,
    data: readonly Datum[],
    ask: Ask<T>,
  ): Promise<T | Overdue> {
    const { topic } = asker;
    const tryFast = async (): Promise<T | null> => {
      if (this.#slowTopics.has(topic)) return null;
      const done = await this.#fast.port.run(data, ask);
      if (!("overdueAt" in done)) return done;
      const forget = (): void => void this.#slowTopics.delete(topic);
      this.#slowTopics.set(topic, this.#world.setTimer(codecLimits.slowForMs, forget));
      return null;
    };
    const fast = await this.#fast.queue.run(topic, tryFast, asker.unwanted);
    return fast ?? (await this.#runSlowly(asker, data, ask));
  }

  async #runSlowly<T>(
    { topic, stepAside, unwanted }: Waiter,
    data: readonly Datum[],
    ask: Ask<T>,
  ): Promise<T | Overdue> {
    if (this.#slowBytes > codecLimits.slowBytesMax) throw crowded();
    const bytes = stepAside();
    // Nobody waits for the answer any more by then.
    const deadline = this.#world.monotonic() + 4 * codecLimits.slowMsMax;
    this.#slowBytes += bytes;
    try {
      const trySlowly = (): Promise<T | Overdue> => {
        if (this.#world.monotonic() > deadline) throw crowded();
        return this.#slow.port.run(data, ask);
      };
      return await this.#slow.queue.run(topic, trySlowly, unwanted);
    } finally {
      this.#slowBytes -= bytes;
    }
  }
}

const crowded = (): Fault => new Fault("overloaded", "Too many records wait for slow schemas");
