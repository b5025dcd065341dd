// Has the garbage collected before it fills the machine, and tells when callers make memory short.
//
// Why: JavaScriptCore counts what lies outside its heap too late, and an idle Worker never collects. The usual work is the
// collector's own (../launcher/collector.ts).
//
// Why stages: collections that this thread waits for were the p99 of every other caller, so they come last.
// Before it comes a shortage: caches shrink and long work rests, so that the collector keeps up by itself. At its worst, large
// requests wait before they begin (edge/server/turns.ts). A crowd that no budget cuts off is left to last-resort.ts.
// Promise: a process that is large by its own needs, and cuts nobody off, is never short. At most one stage runs in a turn of the
// event loop. On Deno the thread waits for every collection.

import { collectGarbage } from "../collect-garbage.ts";
import { collectInWorkers } from "../journal/worker-port.ts";
import { residentBytes } from "../resident-bytes.ts";
import { allConnections } from "../sockets/connection-table.ts";
import { takeDropped, type Dropped } from "../sockets/crowd.ts";
import type { Timer, World } from "../world.ts";
import { beginFullCollection } from "./full-collection.ts";
import { LastResort, type Process } from "./last-resort.ts";
import { Offenders } from "./offenders.ts";

const busyBytes = 250e6;
/** The dearest request takes 80 MB, and must still fit below 500. */
const criticalBytes = 405e6;
/** On Deno the thread waits for a collection that is meant to run beside the work. And that gives back pages which a light load takes
 *  again within seconds, so with less it would follow at the end of every rest. */
const besideGrowthBytes = "Deno" in globalThis ? 56e6 : 16e6;

interface Stage {
  readonly part: "workers" | "beside" | "all";
  readonly aboveBytes: number;
  /** Since it last ran. */
  readonly growthBytes: number;
  readonly restMs: number;
  /** Given: only in a shortage of at least, or at most, so much. */
  readonly leastShortage?: number;
  readonly mostShortage?: number;
}

const stages: readonly Stage[] = [
  { part: "workers", aboveBytes: busyBytes, growthBytes: 24e6, restMs: 0 },
  // This heap too, while the work goes on: its last pause takes 40 ms. The collector counts the journal's cache as living, and by
  // itself let 70 MB die old before it began.
  {
    part: "beside",
    aboveBytes: busyBytes,
    growthBytes: besideGrowthBytes,
    restMs: 10_000,
    mostShortage: 0,
  },
  { part: "beside", aboveBytes: 425e6, growthBytes: 16e6, restMs: 500, leastShortage: 1 },
  // Large work waits now, and with it the allocations that would set off the collection which it waits for.
  {
    part: "beside",
    aboveBytes: criticalBytes,
    growthBytes: -Infinity,
    restMs: 5_000,
    leastShortage: 4,
  },
  // 60 to 300 ms in which this thread does nothing else. Without a rest they took half of its time, and freed little.
  // One step of a dear body may add 40 MB before the next look.
  { part: "all", aboveBytes: 458e6, growthBytes: 25e6, restMs: 400, mostShortage: 0 },
  // Beside a crowd, one that follows sooner frees only what the nursery's next collection would.
  { part: "all", aboveBytes: 458e6, growthBytes: 25e6, restMs: 4_000, leastShortage: 1 },
  // A dear body beside a crowd: 45 MB came during one rest.
  { part: "all", aboveBytes: 475e6, growthBytes: 8e6, restMs: 100, leastShortage: 1 },
  // Under a steady load what dies old, as all in the journal's cache does, lies for many minutes. Not so under a crowd.
  { part: "all", aboveBytes: busyBytes, growthBytes: 16e6, restMs: 60_000, mostShortage: 0 },
];

/** One stage has done what another would do. No full collection is begun right behind another one, unless it is the last stage. */
const serves = (ran: number, other: number): boolean =>
  stages[other].part === "beside"
    ? stages[ran].part !== "workers"
    : stages[other].part === stages[ran].part && other <= ran;

/** Within `sinceMs` after a caller was cut off for want of room, and while that is remembered, the worst that applies counts.
 *  `forMs`: a cache that is filled and emptied again and again is garbage too.
 *
 *  At 3 less is held for callers, and whoever is cut off by that does not count (../sockets/crowd.ts). So after half a minute or a whole one it
 *  falls to 2, which shows whether the crowd is still there; long work rests meanwhile. A fall to 0 at 430 MB was followed by 552. */
const shortages = [
  { shortage: 1, aboveBytes: 300e6, sinceMs: 30_000, forMs: 30_000 },
  { shortage: 2, aboveBytes: 345e6, sinceMs: Infinity, forMs: 3_000 },
  { shortage: 3, aboveBytes: 345e6, sinceMs: 30_000, forMs: 3_000 },
  { shortage: 3, aboveBytes: 400e6, sinceMs: 60_000, forMs: 3_000 },
  { shortage: 4, aboveBytes: criticalBytes, sinceMs: Infinity, forMs: 50 },
] as const;

/** How long a cut-off is remembered; `again`: an offender's, if they have gone on for `againAfterMs`. A crowd that is slowed fills no room for
 *  minutes, and one that was forgotten meanwhile took the node to 662 MB. */
const rememberedMs = { first: 120_000, again: 600_000 } as const;
const againAfterMs = 30_000;

/** A collection beside the work takes so long. While memory is critical long work stands still meanwhile (a shortage of 5): else it
 *  outruns the collector, and then everybody waits. */
const besideMs = 350;

/** A process that took more for so long before anybody was cut off needs it for itself: to let requests wait would not bring it down. */
const [promisedBytes, ownNeedMs] = [500e6, 60_000];

/** How often it is looked, from how many bytes on: a crowd of callers brings a gigabyte a second. */
const lookMs = (bytes: number): number =>
  bytes > busyBytes ? 10 : bytes > busyBytes / 2 ? 100 : 500;

export interface Memory extends Process {
  /** Callers that were cut off since the last call. */
  dropped(): Dropped;
  collect(part: Stage["part"]): void;
}

const ownMemory = (world: World): Memory => ({
  bytes: residentBytes,
  connections: allConnections,
  dropped: takeDropped,
  collect(part) {
    collectInWorkers();
    if (part === "beside" && "Bun" in globalThis) beginFullCollection(world);
    else if (part !== "workers") collectGarbage();
  },
});

export interface MemoryWatch extends Disposable {
  /** For World. */
  readonly shortage: () => number;
  readonly isOffender: (address: string) => boolean;
}

/** Watches until it is disposed of. */
export function watchMemory(world: World, memory = ownMemory(world)): MemoryWatch {
  const shortage = new Shortage();
  const offenders = new Offenders();
  const lastResort = new LastResort(world, memory);
  let timer: Timer | null = null;
  /** For each stage: the bytes after it last ran, or what they have fallen to since. */
  const floors = stages.map(() => 0);
  const ranAt = stages.map(() => world.monotonic());
  const look = (): void => {
    let bytes = memory.bytes();
    const [{ isRoomFull, byAddress }, now] = [memory.dropped(), world.monotonic()];
    for (const [address, cutOff] of byAddress) offenders.note(address, cutOff, now);
    const isCrowd = byAddress.keys().some((address) => offenders.has(address, now));
    if (isRoomFull) shortage.noteCutOff({ isCrowd, now });
    shortage.note({ bytes, now });
    for (const [i, floor] of floors.entries()) floors[i] = Math.min(floor, bytes);
    const due = stages.findLastIndex(
      ({ aboveBytes, growthBytes, restMs, leastShortage = 0, mostShortage = Infinity }, i) =>
        leastShortage <= shortage.level &&
        shortage.level <= mostShortage &&
        world.monotonic() >= ranAt[i] + restMs &&
        bytes > Math.max(aboveBytes, floors[i] + growthBytes),
    );
    if (!lastResort.look(bytes) && due >= 0) {
      memory.collect(stages[due].part);
      if (stages[due].part === "beside") shortage.collectsUntil = now + besideMs;
      bytes = memory.bytes();
      for (const i of stages.keys())
        if (serves(due, i)) [ranAt[i], floors[i]] = [world.monotonic(), bytes];
    }
    timer = world.setTimer(lookMs(bytes), look);
  };
  look();
  return {
    shortage: () => shortage.level,
    // When an offence ends, thousands of waiting connections go on at once. They may, until memory is critical.
    isOffender: (address) =>
      shortage.level > 3
        ? offenders.hadLately(address, world.monotonic())
        : shortage.level > 0 && offenders.has(address, world.monotonic()),
    [Symbol.dispose]: () => timer?.cancel(),
  };
}

class Shortage {
  level = 0;
  /** Monotonic ms. */
  collectsUntil = -Infinity;
  #droppedAt = -Infinity;
  #forgetsAt = -Infinity;
  /** Of the first cut-off after a long calm. */
  #beganAt = -Infinity;
  /** When it last took no more than `promisedBytes`. */
  #smallAt = -Infinity;
  #isLargeByItself = false;
  readonly #until = shortages.map(() => -Infinity);

  noteCutOff({ isCrowd, now }: { isCrowd: boolean; now: number }): void {
    if (now > this.#droppedAt + rememberedMs.again) this.#beganAt = now;
    this.#droppedAt = now;
    const isAgain = isCrowd && now > this.#beganAt + againAfterMs;
    this.#forgetsAt = Math.max(this.#forgetsAt, now + rememberedMs[isAgain ? "again" : "first"]);
  }

  note({ bytes, now }: { bytes: number; now: number }): void {
    for (const [i, { aboveBytes, sinceMs, forMs }] of shortages.entries())
      if (bytes > aboveBytes && now < Math.min(this.#droppedAt + sinceMs, this.#forgetsAt))
        this.#until[i] = now + forMs;
    const level = shortages.findLast((_, i) => now <= this.#until[i])?.shortage ?? 0;
    if (bytes <= promisedBytes) this.#smallAt = now;
    if (level === 0) this.#isLargeByItself = now > this.#smallAt + ownNeedMs;
    this.level = this.#isLargeByItself ? Math.min(level, 3) : level;
    if (this.level === 4 && now < this.collectsUntil) this.level = 5;
  }
}
