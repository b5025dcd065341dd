// Has the garbage collected before it fills the machine.
//
// Why: JavaScriptCore lets its heap grow with the machine's memory, and counts what lies outside it too late: on a machine of
// 24 GB, callers who sent bodies and left took a gigabyte, of which 100 MB were in use.
//
// Why stages: with full collections alone there were four a second under a crowd, and they were the p99 of every other caller.
// Promise: nothing runs unless the process has grown by a stage's `growthBytes` since that last ran, and at most one stage in a
// turn of the event loop: each first waits for a collection that is under way. Elsewhere than on Bun nothing is done.

import process from "node:process";
import { collectInWorkers } from "../journal/worker-port.ts";
import type { Timer, World } from "../world.ts";

const busyBytes = 250e6;

const stages = [
  // What was allocated since the last collection: about a millisecond, and usually enough.
  { part: "young", aboveBytes: busyBytes, growthBytes: 4e6 },
  // The Workers' heaps, and as much of this one as its collector finds due, while the work goes on.
  { part: "beside", aboveBytes: busyBytes, growthBytes: 32e6 },
  // 30 to 100 ms in which this thread does nothing else.
  { part: "all", aboveBytes: 390e6, growthBytes: 40e6 },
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
  /** The stage of the last look; -1: none. */
  let last = -1;
  const look = (): void => {
    let bytes = memory.bytes();
    for (const [i, floor] of floors.entries()) floors[i] = Math.min(floor, bytes);
    const due = stages.findLastIndex(
      ({ aboveBytes, growthBytes }, i) => bytes > Math.max(aboveBytes, floors[i] + growthBytes),
    );
    // The cheapest first; if that was not enough, the most thorough one that is due, which includes those before it.
    last = last === 0 ? due : Math.min(due, 0);
    if (last >= 0) {
      memory.collect(stages[last].part);
      bytes = memory.bytes();
      floors.fill(bytes, 0, last + 1);
    }
    timer = world.setTimer(lookMs(bytes), look);
  };
  if ("Bun" in globalThis) look();
  return { [Symbol.dispose]: () => timer?.cancel() };
}
