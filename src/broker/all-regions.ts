// acks=all-regions: behind the commit, the leader waits until one replica in each region of the partition has the append on its
// disk. Learners count, and so does a region whose replica is assigned and not there yet, or that placement.readers
// wants and that has none so far.
//
// Promise: a repeated append waits like the first; whoever is refused here hears sideEffects unknown, for the append is
// committed. Left to others: the append (partition).

import { idsOf } from "../cluster/layout.ts";
import { deposed } from "../consensus/replica-faults.ts";
import type { Replica } from "../consensus/replica.ts";
import { refuse } from "../errors.ts";
import type { AppendOutcome, AppendRequest } from "../partition/append.ts";
import type { Partition } from "../partition/partition.ts";
import type { World } from "../world.ts";
import type { Assignments } from "./assignments.ts";

/** Of the request's time; in the rest its writer hears which regions are missing. */
const waitShare = 0.9;

/** As Partition.append(). Refuses request_timed_out with members {reached, missing}. */
export async function appendInAllRegions(
  { world, assignments }: { readonly world: World; readonly assignments: Assignments },
  partition: Partition,
  request: AppendRequest & { readonly timeoutMs: number },
): Promise<AppendOutcome> {
  const until = world.monotonic() + waitShare * request.timeoutMs;
  const outcome = await partition.append(request);
  if (!outcome.ok) return outcome;
  const { replica } = partition;
  const { commitIndex, acks } = replica;
  const regions = regionsOf(replica, assignments);
  const waiting = new Map(regions);
  await acks.until(Math.max(0, until - world.monotonic()), () => {
    if (!replica.ready) return true;
    for (const [region, nodes] of waiting)
      if (nodes.some((nodeId) => acks.isStoredAt(nodeId, commitIndex))) waiting.delete(region);
    return waiting.size === 0;
  });
  const reached = [...regions.keys()].filter((region) => !waiting.has(region)).sort();
  if (waiting.size === 0) return { ...outcome, reached };
  if (!replica.ready) return deposed(replica.logId);
  const missing = [...waiting.keys()].sort();
  const detail = `The append is committed at offset ${outcome.baseOffset}, but has not reached region ${missing.join(", ")} in time. To wait again, repeat it with the same Idempotency-Key`;
  return refuse("request_timed_out", detail, {
    sideEffects: "unknown",
    members: { reached, missing },
  });
}

/** Node ids by region; nodes without one are left out. */
function regionsOf({ members, logId }: Replica, assignments: Assignments): Map<string, number[]> {
  const replicas = [...members.voters, ...members.learners, ...assignments.of(logId)];
  const nodes = new Set(idsOf([...replicas, ...assignments.possibleReaders(logId)]));
  const regions = Map.groupBy(nodes, (nodeId) => assignments.regionOf(nodeId));
  regions.delete("");
  return regions;
}
