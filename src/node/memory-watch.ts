// Has the garbage collected before it fills the machine.
//
// Why: JavaScriptCore lets its heap grow with the machine's memory, and counts what lies outside it too late: on a machine of
// 24 GB, callers who sent bodies and left took a gigabyte, of which 100 MB were in use.
//
//   above `busyBytes`  the collector is asked to begin beside the work: usually enough, and nobody waits
//   above `fullBytes`  all is collected at once, and what is free goes back: 30 to 50 ms in which nothing else is done
//
// Why two stages: with the second alone it happened four times a second under a crowd, and a tenth of all writes met one.
// Promise: each happens only after the process has grown by `growthBytes` since the last one. Elsewhere than on Bun nothing
// is done.

import process from "node:process";
import { collectInWorkers } from "../journal/worker-port.ts";
import type { Timer, World } from "../world.ts";

const busyBytes = 300e6;
const fullBytes = 370e6;
const growthBytes = 48e6;
/** How often it is looked, from how many bytes on: a crowd of callers brings a gigabyte a second. */
const lookMs = (bytes: number): number =>
  bytes > busyBytes ? 50 : bytes > busyBytes / 2 ? 100 : 500;

export interface Memory {
  /** Resident bytes of the process. */
  bytes(): number;
  /** "beside": other threads do it, some time soon; "now": it is done behind the call. */
  collect(when: "beside" | "now"): void;
}

const ownMemory: Memory = {
  bytes: () => process.memoryUsage.rss(),
  collect(when) {
    collectInWorkers();
    Bun.gc(when === "now");
  },
};

/** Watches until it is disposed of. */
export function watchMemory(world: World, memory: Memory = ownMemory): Disposable {
  let timer: Timer | null = null;
  /** What it was behind the last collection of each kind, or has fallen to since. */
  let [floor, fullFloor] = [0, 0];
  const look = (): void => {
    let bytes = memory.bytes();
    floor = Math.min(floor, bytes);
    fullFloor = Math.min(fullFloor, bytes);
    if (bytes > fullBytes && bytes > fullFloor + growthBytes) {
      memory.collect("now");
      bytes = memory.bytes();
      floor = fullFloor = bytes;
    } else if (bytes > busyBytes && bytes > floor + growthBytes) {
      memory.collect("beside");
      floor = bytes;
    }
    timer = world.setTimer(lookMs(bytes), look);
  };
  if ("Bun" in globalThis) look();
  return { [Symbol.dispose]: () => timer?.cancel() };
}
