// After a restart of all its nodes nobody leads a partition until it is used, and only a leader fills a replica that missed records.
//
// Promise: each log that has records here is seen with a leader once after the start. That begins a minute later and goes slowly,
// so that a start stays fast. A log that is led already is not opened. Left to others: electing (leader-finder.ts).

import { pause, type World } from "../world.ts";
import type { PartitionLogs } from "./partition-logs.ts";

const roundMs = 60_000;
/** So many logs are looked at in a step; a step waits so long for their leaders, and rests as long. */
const [stepLogs, stepMs] = [64, 1_000];

/** Ends when all were seen with a leader, or at the signal. */
export async function wakeLeaderless(
  logs: PartitionLogs,
  world: World,
  signal: AbortSignal,
): Promise<void> {
  const left = new Set(logs.logIds());
  while (left.size > 0 && !signal.aborted) {
    await pause(world, roundMs, signal);
    if (signal.aborted) return;
    for (const logId of left)
      if (logs.bytes(logId) === 0 || !logs.isReplicated(logId)) left.delete(logId);
    const electable = [...left].filter((logId) => logs.canElect(logId));
    while (electable.length > 0 && !signal.aborted) {
      const step = electable.splice(0, stepLogs);
      for (const logId of (await logs.reports(step)).keys()) left.delete(logId);
      const leaderless = step.filter((logId) => left.has(logId));
      await logs.untilLed(leaderless, stepMs);
      await pause(world, stepMs, signal);
    }
  }
}
