// What clients have written to a topic and read from it through this node, since its start.
//
// Promise: a request counts at the node that took it, not at a leader that it was carried to, so the nodes' counts add up.

import type { AppendOutcome } from "../partition/append.ts";

export class TopicTraffic {
  /** One for each partition of a request, refused or not. */
  appends = 0;
  appendsRefused = 0;
  recordsIn = 0;
  bytesIn = 0;
  /** Likewise. */
  reads = 0;
  readsRefused = 0;
  /** Offsets: markers and the holes of compaction are among them. */
  recordsOut = 0;
  bytesOut = 0;

  appended(outcome: AppendOutcome, bytes: number): void {
    this.appends += 1;
    if (!outcome.ok) this.appendsRefused += 1;
    else if (!outcome.duplicate) {
      this.recordsIn += outcome.recordCount;
      this.bytesIn += bytes;
    }
  }
}
