// Bounds the time and memory of a job in a Worker. A Worker's heap has no limit of its own, and a schema of 1 KB can make a
// validator collect 2^30 errors; so the growth of the whole process is taken for the job's.

import { residentBytes } from "../resident-bytes.ts";
import type { Timer, World } from "../world.ts";

/** The costliest schemas that are accepted take some 200 MB. */
export const jobMibMax = 256;
/** Most jobs are over before the first look. */
const lookMs = 10;

/** Calls `end` when the job has had `msMax`, or too much memory. To be cancelled when the job is over. */
export function watchJob(
  world: World,
  {
    msMax,
    bytesUsed = residentBytes,
  }: { readonly msMax: number; readonly bytesUsed?: () => number },
  end: () => void,
): Timer {
  let least = Infinity;
  const look = (): void => {
    const bytes = bytesUsed();
    least = Math.min(least, bytes);
    if (bytes - least > jobMibMax * 1_048_576) end();
    else looking = world.setTimer(lookMs, look);
  };
  let looking = world.setTimer(lookMs, look);
  const limit = world.setTimer(msMax, end);
  return {
    cancel() {
      looking.cancel();
      limit.cancel();
    },
  };
}
