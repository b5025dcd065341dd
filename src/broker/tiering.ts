// How a broker gets its tier. One without --tier loads nothing of src/tier.

import type { ClusterState } from "../cluster/cluster-state.ts";
import { logIdOf } from "../cluster/initial-members.ts";
import type { Fault } from "../errors.ts";
import type { TierOptions } from "../tier/object-store.ts";
import { within } from "../world.ts";
import type { RoundsParts, TierRounds } from "./tier-rounds.ts";

/** A full disk may hold up a partition; the node must start all the same. */
const loadMsMax = 30_000;

export interface BrokerTier extends TierOptions {
  /** Hears of a failure in the background, once a round's interval at most. */
  readonly onFault: (fault: Fault) => void;
}

type Parts = Omit<RoundsParts, "buckets" | keyof BrokerTier>;

/** From now on the partitions read from the buckets. Null without a tier. */
export async function startTiering(parts: Parts, tier?: BrokerTier): Promise<TierRounds | null> {
  const tiered = tieredLogIds(parts.controller.state);
  if (tiered.length > 0) await within(parts.world, loadMsMax, loadManifests(parts, tiered));
  if (tier === undefined) return null;
  return (await import("./tier-rounds.ts")).startRounds(parts, tier);
}

/** For a node without --tier. It has no rounds that could fail, so nothing else tells why its disk fills. Cost: every topic. */
export function noTierWarning(state: ClusterState): readonly string[] {
  const [first, ...more] = tieredNames(state);
  if (first === undefined) return [];
  const others = more.length === 0 ? "" : ` and ${more.length} more`;
  return [
    `this node was started without --tier, so it neither uploads nor reads tiered records: ${first}${others}`,
  ];
}

const tieredNames = (state: ClusterState): string[] =>
  state.names.filter((name) => state.topic(name)!.configs["remote.storage.enable"] === "true");

const tieredLogIds = (state: ClusterState): string[] =>
  tieredNames(state).flatMap((name) => {
    const { topicId, assignments } = state.topic(name)!;
    return assignments.map((_, partition) => logIdOf({ topicId, partition }));
  });

/** Without its state a partition would call its local start the log start, and readers from the beginning would skip the tier. */
async function loadManifests(
  { logs, partitions }: Parts,
  logIds: readonly string[],
): Promise<void> {
  const evicted = logIds.filter(
    (logId) => (partitions.peek(logId)?.bounds.logStartOffset ?? 0) > 0,
  );
  await Promise.all(evicted.map(async (logId) => await (await logs.wake(logId))?.load()));
}
