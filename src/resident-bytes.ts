// The memory that the process takes.
//
// Why not process.memoryUsage.rss(): on Linux it opens a file, and throws when descriptors have run out.

import process from "node:process";

let lastBytes = 0;

/** Never throws: what cannot be asked just now is as it was last, or 0. */
export function residentBytes(): number {
  try {
    lastBytes = process.memoryUsage.rss();
  } catch {
    // It is asked again soon.
  }
  return lastBytes;
}
