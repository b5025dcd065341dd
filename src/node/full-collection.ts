// A full garbage collection that runs beside the program.
//
// Bun has no call for it: Bun.gc(true) stops the thread for 200 ms, and Bun.gc(false) is full only if much has survived the
// collection before (../launcher/collector.ts). So a ballast survives one. Its pages are never touched, and take no memory.

import { Buffer } from "node:buffer";
import type { World } from "../world.ts";

/** Two collections of the nursery are over by then, as a rule. Else this try fails, and the caller's next one follows. */
const nurseryMs = 40;
/** Enough for a heap of 600 MB. */
const ballastBytes = 256 * 1_048_576;

/** Bun only. Cost: two collections of the nursery. */
export function beginFullCollection(world: Pick<World, "setTimer">): void {
  const ballast = Buffer.allocUnsafeSlow(ballastBytes).buffer;
  Bun.gc(false);
  // Not edenGC(), which would wait for a full collection that is under way.
  world.setTimer(nurseryMs, () => {
    ballast.transfer(0);
    Bun.gc(false);
  });
}
