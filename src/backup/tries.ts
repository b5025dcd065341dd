// How the commands wait: requests with a time limit, tried again for about a minute, and a few at once.

import { reasonOf } from "../../edge/client/attempt.ts";
import { RivuletError } from "../../edge/client/errors.ts";
import type { World } from "../world.ts";

export interface Patience {
  readonly world: World;
  /** Keeps the process alive meanwhile. */
  readonly pause: (ms: number) => Promise<void>;
  /** Hears why a request keeps failing, once for each. */
  readonly say?: (words: string) => void;
}

const triesMax = 12;
/** Longer than an election. */
const quietMs = 5_000;
/** After a try that was late there is more time: the lanes share one line, and with objects of 12 MiB they then need 105 KB/s. */
const requestMs = { first: 120_000, afterLate: 480_000 };
/** For a peer that is silent: 26 minutes. */
const lateTriesMax = 4;
/** Each holds an object and a page, twice while they are copied: this bounds the memory. */
const lanes = 4;

/** Throws what the last try threw. */
export async function tryPatiently<T>(
  { world, pause, say }: Patience,
  request: (signal: AbortSignal) => Promise<T>,
  mayPass: (thrown: unknown, tries: number) => boolean,
): Promise<T> {
  let sayAt = world.monotonic() + quietMs;
  for (let tries = 1, lateTries = 0; ; tries += 1) {
    const ms = lateTries === 0 ? requestMs.first : requestMs.afterLate;
    const abort = new AbortController();
    const late = () => abort.abort(new Error(`no answer within ${ms} ms`));
    const timer = world.setTimer(ms, late);
    try {
      return await request(abort.signal);
    } catch (thrown) {
      if (abort.signal.aborted) lateTries += 1;
      if (tries === triesMax || lateTries === lateTriesMax || !mayPass(thrown, tries)) throw thrown;
      if (world.monotonic() >= sayAt) {
        // The client's own errors quote their causes already.
        const reason = thrown instanceof RivuletError ? thrown.message : reasonOf(thrown);
        say?.(`Still trying: ${reason}`);
        sayAt = Infinity;
      }
    } finally {
      timer.cancel();
    }
    await pause(Math.min(50 * 2 ** tries, 10_000));
  }
}

/** In order. After a failure nothing more begins, and it is thrown once nothing is under way. */
export async function inLanes<T, R>(
  items: readonly T[],
  work: (item: T) => Promise<R>,
): Promise<R[]> {
  const done: R[] = [];
  const waiting = [...items.entries()].reverse();
  const all = Array.from({ length: lanes }, async () => {
    try {
      for (let next = waiting.pop(); next !== undefined; next = waiting.pop())
        done[next[0]] = await work(next[1]);
    } finally {
      waiting.length = 0;
    }
  });
  await Promise.allSettled(all);
  await Promise.all(all);
  return done;
}
