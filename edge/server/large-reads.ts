// Reads that wait for a turn (turns.ts), by their address (offenders are one) and what they read: the next of that kind is likely to be large too.
//
// Why: a read is known to be large only when it was fetched, and is thrown away if it must wait. From the disk each has a copy of
// its own, so 200 callers made 800 MB of garbage in a second. The guess may be wrong, so it is made only while memory is short.

import { Semaphore } from "../../src/semaphore.ts";
import { isOffender, shortageOf, within, type World } from "../../src/world.ts";
import type { Size, Turn, Turns } from "./turns.ts";

export interface Read {
  readonly address: string;
  /** A path, or topics. */
  readonly source: string;
}

interface Kind {
  readonly looks: Semaphore;
  /** Those that look or wait. */
  count: number;
  waiting: number;
  /** Of the last that came to wait. */
  bytes: number;
}

/** Of one kind at once: a crowd has all come before the first has found how large it is. */
const looksMax = 8;
/** A read may wait ten seconds for a lost leader, or for cold storage, and all tails behind a proxy have one address.
 *  While memory is short the disk is read slowly on purpose. */
const holdUpMsMax = { usual: 250, short: 1_000 } as const;

export class LargeReads {
  readonly #world: World;
  readonly #turns: Turns;
  readonly #kinds = new Map<string, Kind>();

  constructor(world: World, turns: Turns) {
    this.#world = world;
    this.#turns = turns;
  }

  /** A read should look() first. */
  get isSparing(): boolean {
    return shortageOf(this.#world) > 0;
  }

  /** What `fetch` brings, once only a few of its kind are under way. It must not wait for records. One that takes long
   *  counts no more. */
  few<T>(read: Read, fetch: (kind: Readonly<Kind>) => Promise<T>): Promise<T> {
    return this.#among(read, (kind) =>
      kind.looks.runUntil(
        () => fetch(kind),
        (fetching) => this.#whileCounted(fetching),
      ),
    );
  }

  /** As few() while memory is short; or for how many bytes it had better wait(). Those who have left are soon refused their
   *  turn, so nobody waits: without their own rule each of a crowd would be fetched, and thrown away. */
  look<T extends object>(
    read: Read,
    fetch: () => Promise<T>,
    left: AbortSignal,
  ): Promise<T | number> {
    return this.few(read, async ({ waiting, bytes }) =>
      waiting > 0 || (left.aborted && bytes > 0) ? bytes : await fetch(),
    );
  }

  /** A turn for a read that holds nothing meanwhile, unless it says so; null: its caller has left, or too much is held. */
  wait(read: Read, { bytes, heldBytes = 0 }: Size, signal: AbortSignal): Promise<Turn | null> {
    return this.#among(read, async (kind) => {
      kind.waiting += 1;
      kind.bytes = bytes;
      const turn = await this.#turns.take(read.address, { bytes, heldBytes }, { left: signal });
      kind.waiting -= 1;
      return turn;
    });
  }

  async #whileCounted(fetching: Promise<unknown>): Promise<void> {
    const ms = holdUpMsMax[this.isSparing ? "short" : "usual"];
    await within(this.#world, ms, fetching).catch(() => undefined);
  }

  async #among<T>({ address, source }: Read, work: (kind: Kind) => Promise<T>): Promise<T> {
    const name = `${isOffender(this.#world, address) ? "offenders" : address} ${source}`;
    const kind = this.#kinds.get(name) ?? {
      looks: new Semaphore(looksMax),
      count: 0,
      waiting: 0,
      bytes: 0,
    };
    this.#kinds.set(name, kind);
    kind.count += 1;
    try {
      return await work(kind);
    } finally {
      if (--kind.count === 0) this.#kinds.delete(name);
    }
  }
}
