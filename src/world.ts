// World is the only door to clock, timers and random; the simulator is a second implementation of it.
//
// Promise: no other file of the broker reads a clock, sets a timer or draws a random number, so that a whole node
// runs in virtual time from one seed. Files and sockets have their own adapters (journal/disk, edge/serve).

import { uptime } from "node:os";
import process from "node:process";

/** A pending timer. cancel() is idempotent and safe after it has fired. */
export interface Timer {
  cancel(): void;
}

export interface World {
  /** Wall clock, integer ms since the Unix epoch. It may jump; never used for durations. */
  now(): number;
  /** Monotonic clock, fractional ms from an arbitrary start. For durations and deadlines. */
  monotonic(): number;
  /** Time since the machine was started, ms, in steps of up to a second. It goes on while the machine sleeps, which the
   *  monotonic clock does not. */
  uptime(): number;
  /** CPU time that the process has used, in all its threads, ms. A simulated world has none. */
  readonly cpuMs?: () => number;
  /** Above 0 while callers make memory short (node/memory-watch.ts): long work rests so many times as long as it has run.
   *  At 4 large requests wait before they begin. At 5, the most, long work stands still for a moment. */
  readonly memoryShortage?: () => number;
  /** Memory is short, and callers of this address were cut off in numbers (node/offenders.ts). */
  readonly isOffender?: (address: string) => boolean;
  /** A number in [0, 1). Not for secrets. */
  random(): number;
  /** Fresh random bytes, owned by the caller; cryptographic in the real world. */
  randomBytes(length: number): Uint8Array;
  /** Calls fn once after at least delayMs. A timer does not keep the process alive. */
  setTimer(delayMs: number, fn: () => void): Timer;
  /** Calls fn at the end of this turn of the event loop, after all I/O callbacks that are ready now. */
  defer(fn: () => void): void;
}

/** Resolves after at least `ms`. */
export function sleep(world: Pick<World, "setTimer">, ms: number): Promise<void> {
  return new Promise((resolve) => void world.setTimer(ms, resolve));
}

/** Rejects with the signal's reason as soon as it aborts. The wait goes on unheard, so it must change nothing that is kept. */
export function unlessAborted<T>(wait: Promise<T>, signal: AbortSignal | undefined): Promise<T> {
  if (signal === undefined) return wait;
  return new Promise((resolve, reject) => {
    const abort = (): void => reject(signal.reason as Error);
    if (signal.aborted) abort();
    signal.addEventListener("abort", abort);
    void wait.then(resolve, reject).finally(() => signal.removeEventListener("abort", abort));
  });
}

/** As sleep(), but resolves as soon as the signal aborts. */
export function pause(
  world: Pick<World, "setTimer">,
  ms: number,
  signal: AbortSignal,
): Promise<void> {
  if (signal.aborted) return Promise.resolve();
  return new Promise((resolve) => {
    const end = (): void => {
      timer.cancel();
      signal.removeEventListener("abort", end);
      resolve();
    };
    const timer = world.setTimer(ms, end);
    signal.addEventListener("abort", end);
  });
}

/** As the promise, or undefined once `ms` have passed. Its work goes on then; nothing of the wait is left behind. */
export function within<T>(
  world: Pick<World, "setTimer">,
  ms: number,
  promise: Promise<T>,
): Promise<T | undefined> {
  return new Promise((resolve, reject) => {
    const waits = openWaits.get(promise) ?? listenTo(promise);
    const timer = world.setTimer(ms, () => {
      waits.delete(wait);
      resolve(undefined);
    });
    const wait: Wait = { resolve, reject, timer };
    waits.add(wait);
  });
}

interface Wait {
  resolve(value: unknown): void;
  reject(reason: unknown): void;
  readonly timer: Timer;
}

/** A promise keeps each then() until it settles: a silent push query, awaited anew every 4 s, took 14 MB a day. */
const openWaits = new WeakMap<Promise<unknown>, Set<Wait>>();

function listenTo(promise: Promise<unknown>): Set<Wait> {
  const waits = new Set<Wait>();
  const settle = (how: "resolve" | "reject") => (outcome: unknown) => {
    openWaits.delete(promise);
    for (const wait of waits) {
      wait.timer.cancel();
      wait[how](outcome);
    }
  };
  openWaits.set(promise, waits);
  promise.then(settle("resolve"), settle("reject"));
  return waits;
}

/** A signal that aborts after `ms`, unless it is disposed of before. */
export function abortAfter(world: World, ms: number): Disposable & { signal: AbortSignal } {
  const late = new AbortController();
  const timer = world.setTimer(ms, () => late.abort());
  return { signal: late.signal, [Symbol.dispose]: () => timer.cancel() };
}

/** Resolves at the end of this turn of the event loop, so that others are served. */
export function nextTurn(world: Pick<World, "defer">): Promise<void> {
  return new Promise((resolve) => world.defer(resolve));
}

/** Keeps the process from ending for want of work, which timers do not, until the answer is called. */
export function keepProcessAlive(): () => void {
  const handle = setInterval(() => undefined, 2 ** 30);
  return () => clearInterval(handle);
}

export const shortageOf = (world: World): number => world.memoryShortage?.() ?? 0;

export const isVeryShort = (world: World): boolean => shortageOf(world) > 1;

export const isOffender = (world: World, address: string): boolean =>
  world.isOffender?.(address) ?? false;

/** What a cache may hold just now: a quarter of its bytes while memory is short. */
export const cacheLimit = (world: World, bytesMax: number) => (): number =>
  bytesMax / (shortageOf(world) > 0 ? 4 : 1);

/** The same world with another wall clock. */
export function withWallClock(world: World, now: () => number): World {
  return {
    now,
    monotonic: world.monotonic.bind(world),
    uptime: world.uptime.bind(world),
    ...(world.cpuMs && { cpuMs: world.cpuMs }),
    ...(world.memoryShortage && { memoryShortage: world.memoryShortage }),
    ...(world.isOffender && { isOffender: world.isOffender }),
    random: world.random.bind(world),
    randomBytes: world.randomBytes.bind(world),
    setTimer: world.setTimer.bind(world),
    defer: world.defer.bind(world),
  };
}

/** The real clock, timers and random source of this process. */
export const systemWorld: World = {
  now: () => Date.now(),
  monotonic: () => performance.now(),
  uptime: () => uptime() * 1_000,
  cpuMs() {
    const { user, system } = process.cpuUsage();
    return (user + system) / 1_000;
  },
  random: () => Math.random(),
  randomBytes: (length) => crypto.getRandomValues(new Uint8Array(length)),
  setTimer(delayMs, fn) {
    // A deadline may have passed already, and the runtime warns of a negative delay. One beyond 31 bits it takes for 1 ms.
    const handle = setTimeout(fn, Math.min(Math.max(0, delayMs), 2 ** 31 - 1));
    if (typeof handle === "object" && "unref" in handle) handle.unref();
    return { cancel: () => clearTimeout(handle) };
  },
  defer: "Deno" in globalThis ? deferOnDeno() : (fn) => void setImmediate(fn),
};

/** While one immediate follows another, Deno 2.9 looks at its sockets only in every 61st turn (tokio's event interval), but runs
 *  timers: work in slices made a node deaf, and it took its peers for gone. So once turns have followed each other for
 *  `busyMsMax`, deferred work waits, in its order, for that many empty ones. They take 0.1 ms together. */
function deferOnDeno(): World["defer"] {
  const [busyMsMax, emptyTurns] = [2, 64];
  const held: (() => void)[] = [];
  /** Since when every turn has deferred something; null: the last one has not. */
  let busySince: number | null = null;
  let hasDeferred = false;
  const watch = (): void => {
    if (hasDeferred) setImmediate(watch);
    else busySince = null;
    hasDeferred = false;
  };
  const releaseAfter = (turns: number): void => {
    if (turns > 0) setImmediate(releaseAfter, turns - 1);
    else for (const fn of held.splice(0)) defer(fn);
  };
  const defer = (fn: () => void): void => {
    const now = performance.now();
    if (held.length > 0 || now - (busySince ?? now) > busyMsMax) {
      if (held.push(fn) === 1) releaseAfter(emptyTurns);
      return;
    }
    setImmediate(fn);
    if (busySince === null) setImmediate(watch);
    busySince ??= now;
    hasDeferred = true;
  };
  return defer;
}
