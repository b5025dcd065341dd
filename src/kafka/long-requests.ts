// Which requests with long lists are worked on now; the others wait as bytes, and their addresses take turns.
//
// Why: a list as objects, with its answer, is many times its size on the wire. When all connections advanced side by side,
// 200 requests of 236 KB took 730 MB, and 1,300 writes to 1,000 partitions made one turn last for seconds.
//
// Promise: a request that waits for records, a rebalance or a flush keeps nobody out; those that wait for reads do once they have
// 32,768 elements together. Of clients that have left only a few
// writes stay queued. Left to others: the work of one turn (budget.ts), the bytes that wait (connection.ts).

import { limits } from "../limits.ts";
import { elementsPerPause } from "../schema/compiler.ts";
import { Rounds } from "../rounds.ts";
import type { TimeSlices } from "../time-slices.ts";
import type { World } from "../world.ts";
import { ConnectionEnd } from "./api.ts";
import type { Budget } from "./budget.ts";

/** Elements of the requests that are worked on in one turn ... */
const busyElementsMax = 1_024;
/** ... of which one counts for at most so many: the rest of it is for later turns. */
const countedElementsMax = 512;
/** Those of a request that waits for reads count for less: it takes no time, but its memory. */
const readingWeight = 1 / 32;
/** Of one: how many the longest have is not known. */
const readingElementsMax = 4_096;
/** With acks=0 a client may leave as soon as it has sent its writes. */
const orphanBytesMax = 16 * 1024 * 1024;

interface LongRequest {
  readonly address: string;
  readonly budget: Budget;
  /** Its connection ends; null: it goes on in any case. */
  readonly signal: AbortSignal | null;
  /** Its size if it is a write; else null. */
  readonly writeBytes: number | null;
}

interface Queued {
  readonly request: LongRequest;
  readonly elements: number;
  admit(): void;
}

export interface Queues {
  readonly long: LongRequests;
  /** Those that are not read in one turn may be busy for hundreds: the others do not wait behind them. */
  readonly longest: LongRequests;
  /** One record may end hundreds of waits. These are objects already: they do not wait behind those that are bytes. */
  readonly resumed: LongRequests;
}

/** One request's place among the long ones. */
export class Admission {
  /** What it has to wait for; undefined: nothing. */
  turn: Promise<void> | undefined;
  #request: LongRequest;
  readonly #queues: Queues;
  #entered: LongRequests | null = null;
  #elements = 0;

  constructor(request: LongRequest, queues: Queues) {
    this.#request = request;
    this.#queues = queues;
  }

  /** As LongRequests.enter(), once its elements together are too many for a short one. */
  widen(elements: number): Promise<void> | undefined {
    this.#elements += elements;
    if (this.#entered !== null || this.#elements <= limits.shortElementsMax) return this.turn;
    this.#entered = this.#elements > elementsPerPause ? this.#queues.longest : this.#queues.long;
    this.turn = this.#entered.enter(this.#request, this.#elements);
    return this.turn;
  }

  /** As TimeSlices.take(); rejects with ConnectionEnd. A long request keeps its room meanwhile, so it does not wait behind the
   *  short ones of its address. */
  begin(slices: TimeSlices): Promise<void> | undefined {
    const { address, budget, signal } = this.#request;
    const turn = slices.take({
      address: this.#entered === null ? address : "long",
      signal: signal!,
    });
    if (turn === null) return undefined;
    return budget
      .inLine(turn)
      .then((mayBegin) =>
        mayBegin
          ? undefined
          : Promise.reject(
              new ConnectionEnd("A request was given up while it waited behind others"),
            ),
      );
  }

  /** What the reads bring. */
  reading<T>(reads: Promise<T>): Promise<T> {
    return this.#entered?.reading(reads, this.#elements) ?? reads;
  }

  /** Its wait is over: resolves when it may go on, and never rejects. */
  resume(): Promise<void> | undefined {
    if (this.#entered === null) return undefined;
    this.leave();
    this.#request = { ...this.#request, signal: null };
    this.#entered = this.#queues.resumed;
    return this.#entered.enter(this.#request, this.#elements);
  }

  leave(): void {
    this.#entered?.leave(this.#request);
  }
}

export class LongRequests {
  readonly #world: Pick<World, "defer">;
  /** With the elements that each counts for. */
  readonly #begun = new Map<LongRequest, number>();
  readonly #queue = new Rounds<Queued>();
  /** Elements that may still begin in this turn. */
  #room = busyElementsMax;
  #isTurnAwaited = false;
  /** Elements of the requests that wait for reads. */
  #reading = 0;
  /** Of queued writes whose clients have left. */
  #orphanBytes = 0;

  constructor(world: Pick<World, "defer">) {
    this.#world = world;
  }

  /** Resolves when the request may go on; undefined: at once. Rejects with ConnectionEnd when its connection ends while there
   *  is no room. */
  enter(request: LongRequest, elements: number): Promise<void> | undefined {
    this.#awaitTurn();
    if (this.#hasRoom && this.#queue.isEmpty) return this.#begin(request, elements);
    const { address, signal, writeBytes } = request;
    const { promise, resolve, reject } = Promise.withResolvers<void>();
    let orphanBytes = 0;
    const admit = (): void => {
      signal?.removeEventListener("abort", left);
      this.#orphanBytes -= orphanBytes;
      resolve();
    };
    const queued = { request, elements, admit };
    const left = (): void => {
      if (writeBytes !== null && this.#orphanBytes + writeBytes <= orphanBytesMax) {
        orphanBytes = writeBytes;
        this.#orphanBytes += writeBytes;
        return;
      }
      this.#queue.remove(address, queued);
      reject(new ConnectionEnd("A long request was given up while it waited behind others"));
    };
    this.#queue.add(address, queued);
    if (signal?.aborted === true) left();
    else signal?.addEventListener("abort", left);
    return promise;
  }

  async reading<T>(reads: Promise<T>, elements: number): Promise<T> {
    const counted = Math.min(elements, readingElementsMax);
    this.#reading += counted;
    try {
      return await reads;
    } finally {
      this.#reading -= counted;
      if (!this.#queue.isEmpty) this.#awaitTurn();
    }
  }

  get #hasRoom(): boolean {
    return this.#room > this.#reading * readingWeight;
  }

  /** The request is answered. Does nothing for one that never entered. */
  leave(request: LongRequest): void {
    this.#begun.delete(request);
  }

  #begin(request: LongRequest, elements: number): undefined {
    const counted = Math.min(elements, countedElementsMax);
    this.#room -= counted;
    this.#begun.set(request, counted);
  }

  #awaitTurn(): void {
    if (this.#isTurnAwaited) return;
    this.#isTurnAwaited = true;
    this.#world.defer(() => this.#admit());
  }

  #admit(): void {
    this.#isTurnAwaited = false;
    this.#room = busyElementsMax;
    for (const [{ budget }, counted] of this.#begun) if (budget.isUsedUp) this.#room -= counted;
    while (this.#hasRoom && !this.#queue.isEmpty) {
      const next = this.#queue.take()!;
      this.#begin(next.request, next.elements);
      next.admit();
    }
    if (this.#room < busyElementsMax) this.#awaitTurn();
  }
}
