// Work queues: records are leased one by one, by as many workers as you like. An import of its own: rivulet/client/queues.
//
//   await lease(connect(url), { group: "mailer", topics: ["mails"], concurrency: 8 }, (record) => send(record.json()));
//
// Promise: a record is acknowledged when its handler has returned, and handed back when it has thrown; meanwhile its lease is
// extended. What a worker that dies has in hand comes again when its lease ends. Left to others: who gets which record (the node).

import type { Client } from "./client.ts";
import { defaultEnvironment as environment, pause } from "./environment.ts";
import type { RivuletError } from "./errors.ts";
import { HeldLeases, LeasedRecord, type LeasedRecordJson } from "./held-leases.ts";
import { tellError, textOf } from "./on-error.ts";
import { refuseUnknown } from "./options.ts";
import { decoding } from "./reading.ts";

export type { LeasedRecord };

export interface LeaseOptions {
  /** A share group; it is made when there is none. */
  readonly group: string;
  readonly topics: readonly string[];
  /** Handlers at a time; default 1. */
  readonly concurrency?: number;
  /** Records of one request. Default: `concurrency` in lease(), at least 10 in leaseOnce(). */
  readonly maxRecords?: number;
  /** How soon others get the records of a worker that died, ms; default: the group's, 30,000. */
  readonly leaseMs?: number;
  /** How long a handler may keep a record's lease, ms; default 300,000. */
  readonly workMsMax?: number;
  /** No record is handled while an earlier one of its key is not done. */
  readonly keyOrder?: boolean;
  /** Where a new group begins; default: its `share.auto.offset.reset` if that is set, else "earliest". */
  readonly from?: "earliest" | "latest";
  /** Records of Avro, Protobuf or JSON Schema come as JSON. */
  readonly schema?: boolean;
  /** Only these members of JSON values. */
  readonly fields?: readonly string[];
  /** When a record comes again whose handler has thrown, ms. Default: after a second, doubled each time, up to a minute. */
  readonly retryDelayMs?: (record: LeasedRecord) => number;
  /** Hears what a handler throws, and with null what fails between here and the node. Default: console.error. */
  readonly onError?: (error: unknown, record: LeasedRecord | null) => void;
  /** No more is leased; what is in hand is finished and settled. */
  readonly signal?: AbortSignal;
}

export type LeaseHandler = (record: LeasedRecord) => unknown;

/** How many records. `lost`: their leases ended first, so they may be handled again. */
export interface Worked {
  readonly acknowledged: number;
  readonly failed: number;
  readonly lost: number;
}

const leaseOptions: readonly (keyof LeaseOptions)[] = [
  "group",
  "topics",
  "concurrency",
  "maxRecords",
  "leaseMs",
  "workMsMax",
  "keyOrder",
  "from",
  "schema",
  "fields",
  "retryDelayMs",
  "onError",
  "signal",
];

/** Of one request. */
const recordsMax = 2_000;
const pollMs = 20_000;
/** While a handler works, however short `idleMs` is. */
const busyPollMs = 250;

/** Works until `signal` aborts, or until nothing has come for `idleMs`. It outlasts nodes that are away and waits for topics
 *  that are not there yet, of which `onError` hears once; it rejects with the RivuletError of any other refusal. */
export async function lease(
  client: Client,
  options: LeaseOptions & { readonly idleMs?: number },
  handler: LeaseHandler,
): Promise<Worked> {
  const {
    concurrency = 1,
    maxRecords = Math.min(concurrency, recordsMax),
    idleMs = Infinity,
    signal,
  } = options;
  refuseUnknown(options, [...leaseOptions, "idleMs"], refuse);
  const worker = new Worker(client, options, handler);
  let activeAt = environment.monotonic();
  const idleIn = (): number => activeAt + idleMs - environment.monotonic();
  const isStopped = (): boolean => signal?.aborted === true;
  try {
    while (!isStopped()) {
      await worker.room();
      const wasBusy = worker.isBusy;
      if (wasBusy) activeAt = environment.monotonic();
      const waitMsMin = wasBusy ? busyPollMs : 0;
      const waitMs = Math.ceil(Math.max(waitMsMin, Math.min(pollMs, idleIn())));
      const count = await worker
        .lease(Math.max(1, maxRecords - worker.inHand), waitMs)
        .catch((thrown: unknown) => worker.outlast(thrown));
      if (count > 0 || worker.isBusy) activeAt = environment.monotonic();
      else if (!wasBusy && idleIn() <= 0) break;
    }
  } finally {
    await worker.finish();
  }
  return worker.worked;
}

/** For a function that is called now and then: one lease, waited for up to `waitMs` (default 0, at most 30,000). Resolves when
 *  its records are handled and settled. Rejects with RivuletError. */
export async function leaseOnce(
  client: Client,
  options: LeaseOptions & { readonly waitMs?: number },
  handler: LeaseHandler,
): Promise<Worked> {
  const {
    concurrency = 1,
    maxRecords = Math.min(Math.max(10, concurrency), recordsMax),
    waitMs = 0,
  } = options;
  refuseUnknown(options, [...leaseOptions, "waitMs"], refuse);
  const worker = new Worker(client, options, handler);
  await worker.lease(maxRecords, waitMs);
  await worker.finish();
  return worker.worked;
}

class Worker {
  readonly #options: LeaseOptions;
  readonly #handler: LeaseHandler;
  readonly #held: HeldLeases;
  readonly #waiting: LeasedRecord[] = [];
  #running = 0;
  #hasMissedTopic = false;
  #wake = (): void => undefined;

  constructor(client: Client, options: LeaseOptions, handler: LeaseHandler) {
    const { concurrency = 1, group, workMsMax = 300_000 } = options;
    if (typeof group !== "string") refuse(`group must be a name, got ${typeof group}`);
    // Every record would fail, and be given up in the end.
    if (typeof handler !== "function")
      refuse(`The handler must be a function, got ${typeof handler}`);
    if (!Number.isInteger(concurrency) || concurrency < 1)
      refuse(`concurrency must be a whole number from 1, got ${concurrency}`);
    this.#options = options;
    this.#handler = handler;
    const onError = (error: unknown): void => tellError(options, error, null);
    this.#held = new HeldLeases(client, { group, workMsMax, onError });
  }

  get inHand(): number {
    return this.#waiting.length + this.#running;
  }

  /** Until the node has heard of a record, the next one of its key cannot come. */
  get isBusy(): boolean {
    return this.inHand > 0 || this.#held.isSettling;
  }

  get worked(): Worked {
    return this.#held.counts;
  }

  /** Resolves when a handler has nothing to do. */
  async room(): Promise<void> {
    await this.#until(() => this.inHand < (this.#options.concurrency ?? 1));
    if (this.#held.isBehind) await this.#held.settled();
  }

  /** How many have come. */
  async lease(maxRecords: number, waitMs: number): Promise<number> {
    const { topics, leaseMs, keyOrder, from, signal } = this.#options;
    const body = {
      topics,
      maxRecords,
      waitMs,
      leaseMs,
      keyOrder,
      // All that an awaited topic holds is new. Of several, others may be old.
      from: this.#hasMissedTopic && topics.length === 1 ? "earliest" : from,
      ...decoding(this.#options),
    };
    try {
      const answer = await this.#held.ask<{ records: LeasedRecordJson[]; leaseMs: number }>(
        "lease",
        { body, waitMs, signal },
      );
      const records = answer.records.map((json) => new LeasedRecord(json));
      this.#held.hold(records, answer.leaseMs);
      this.#waiting.push(...records);
      this.#handleNext();
      return records.length;
    } catch (thrown) {
      if (signal?.aborted === true) return 0;
      throw thrown;
    }
  }

  /** Waits a moment after what may pass, and throws the rest. */
  async outlast(thrown: unknown): Promise<0> {
    const { retryable, code } = thrown as Partial<RivuletError>;
    if (retryable !== true && code !== "unknown_topic_or_partition") throw thrown;
    // Once, for it may be a typing error.
    if (retryable === true || !this.#hasMissedTopic) tellError(this.#options, thrown, null);
    this.#hasMissedTopic ||= retryable !== true;
    await pause(environment, 1_000, this.#options.signal).catch(() => undefined);
    return 0;
  }

  async finish(): Promise<void> {
    await this.#until(() => this.inHand === 0);
    await this.#held.settled();
  }

  async #until(holds: () => boolean): Promise<void> {
    while (!holds()) await new Promise<void>((resolve) => (this.#wake = resolve));
  }

  #handleNext(): void {
    while (this.#running < (this.#options.concurrency ?? 1) && this.#waiting.length > 0) {
      this.#running += 1;
      void this.#handle(this.#waiting.shift()!).finally(() => {
        this.#running -= 1;
        this.#handleNext();
        this.#wake();
      });
    }
  }

  async #handle(record: LeasedRecord): Promise<void> {
    this.#held.begin(record);
    // Under handlers that await nothing no timer runs: nothing would be extended or settled before all leases are over.
    while (this.#held.isOverdue(record)) await pause(environment, 10, undefined);
    try {
      if (!record.signal.aborted) await this.#handler(record);
      const reason = record.rejection;
      this.#held.settle(record, reason === null ? null : { reject: true, reason });
    } catch (thrown) {
      this.#held.settle(record, { delayMs: this.#delayMs(record), reason: textOf(thrown) });
      tellError(this.#options, thrown, record);
    }
  }

  #delayMs(record: LeasedRecord): number {
    try {
      const ms = Math.ceil(this.#options.retryDelayMs?.(record) ?? NaN);
      if (!Number.isNaN(ms)) return Math.max(0, Math.min(ms, delayMsMax));
    } catch (thrown) {
      tellError(this.#options, thrown, record);
    }
    return backOffMs(record);
  }
}

/** Not a RivuletError: this module is bundled apart, so its class would not be the client's. */
function refuse(why: string): never {
  throw new TypeError(why);
}

/** A node refuses more. */
const delayMsMax = 12 * 3_600_000;

const backOffMs = ({ deliveryCount }: LeasedRecord): number =>
  Math.min(60_000, 1_000 * 2 ** (deliveryCount - 1));
