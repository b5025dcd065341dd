// Has the garbage collected before it fills the machine.
//
// Why: JavaScriptCore counts what lies outside its heap too late, and an idle Worker never collects. The usual work is the
// collector's own (../launcher/collector.ts).
//
// Why stages: collections that this thread waits for were the p99 of every other caller, so they are the last resort.
// Promise: nothing runs unless the process has grown by a stage's `growthBytes` since that last ran, and at most one stage in a
// turn of the event loop. Elsewhere than on Bun nothing is done.

import process from "node:process";
import { collectInWorkers } from "../journal/worker-port.ts";
import type { Timer, World } from "../world.ts";

const busyBytes = 250e6;

const stages = [
  // The Workers' heaps, and as much of this one as its collector finds due, while the work goes on.
  { part: "beside", aboveBytes: busyBytes, growthBytes: 24e6, restMs: 0 },
  // What was allocated since the last collection: a millisecond, after the wait for a collection that is under way.
  { part: "young", aboveBytes: 420e6, growthBytes: 8e6, restMs: 0 },
  // 30 to 100 ms in which this thread does nothing else.
  { part: "all", aboveBytes: 440e6, growthBytes: 40e6, restMs: 0 },
  // Under a steady load what dies old, as all in the journal's cache does, lies for many minutes.
  { part: "all", aboveBytes: busyBytes, growthBytes: 16e6, restMs: 60_000 },
] as const;

/** How often it is looked, from how many bytes on: a crowd of callers brings a gigabyte a second. */
const lookMs = (bytes: number): number =>
  bytes > busyBytes ? 10 : bytes > busyBytes / 2 ? 100 : 500;

export interface Memory {
  /** Resident bytes of the process. */
  bytes(): number;
  collect(part: (typeof stages)[number]["part"]): void;
}

const jsc = () => process.getBuiltinModule("bun:jsc") as typeof import("bun:jsc");

const ownMemory: Memory = {
  bytes: () => process.memoryUsage.rss(),
  collect(part) {
    if (part === "young") jsc().edenGC();
    else {
      collectInWorkers();
      Bun.gc(part === "all");
    }
  },
};

/** Watches until it is disposed of. */
export function watchMemory(world: World, memory: Memory = ownMemory): Disposable {
  let timer: Timer | null = null;
  /** For each stage: the bytes after it last ran, or what they have fallen to since. */
  const floors = stages.map(() => 0);
  const ranAt = stages.map(() => world.monotonic());
  const look = (): void => {
    let bytes = memory.bytes();
    for (const [i, floor] of floors.entries()) floors[i] = Math.min(floor, bytes);
    const due = stages.findLastIndex(
      ({ aboveBytes, growthBytes, restMs }, i) =>
        world.monotonic() >= ranAt[i] + restMs &&
        bytes > Math.max(aboveBytes, floors[i] + growthBytes),
    );
    if (due >= 0) {
      memory.collect(stages[due].part);
      ranAt[due] = world.monotonic();
      floors[due] = bytes = memory.bytes();
    }
    timer = world.setTimer(lookMs(bytes), look);
  };
  if ("Bun" in globalThis) look();
  return { [Symbol.dispose]: () => timer?.cancel() };
}
