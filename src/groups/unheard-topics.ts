// A new coordinator whose node lags behind the metadata: the log names topics or partitions that it does not know.
//
// They may be deleted, or too new, and a topic of that name that it does know may be the former one or the next. Taking the
// one for the other would drop a commit, or tell a consumer that it has none.
//
// Promise: offsets of such a group are neither told, changed nor swept until the node has all the metadata that the
// coordinators before it had. Other groups, and a log without such topics, do not wait for the controller.

import { refuse } from "../errors.ts";
import { offsetsOf } from "./group-offsets.ts";
import { groupIds, groupState, offsetsState } from "./group-state.ts";
import { pendingOffsets } from "./pending-offsets.ts";
import type { Turn } from "./turn.ts";

export interface Unheard {
  readonly groupIds: ReadonlySet<string>;
  readonly isCaughtUp: () => boolean;
}

export const behindMetadata = refuse(
  "coordinator_load_in_progress",
  "The group's coordinator waits for the cluster's metadata",
  { retryAfterMs: 100 },
);

/** At a takeover; null: all is known. Cost: the offsets and the members. */
export function findUnheard(turn: Turn): Unheard | null {
  const found = new Set<string>();
  for (const groupId of groupIds(turn.states)) if (hasUnheard(turn, groupId)) found.add(groupId);
  for (const { key, value } of pendingOffsets(turn.states))
    if (value !== null && !knows(turn, value.topicId, key.partition)) found.add(key.group);
  return found.size === 0 ? null : { groupIds: found, isCaughtUp: turn.topics.catchUp() };
}

export function awaitsMetadata({ memory: { unheard } }: Turn, groupId: string): boolean {
  return unheard !== null && unheard.groupIds.has(groupId) && !unheard.isCaughtUp();
}

function hasUnheard(turn: Turn, groupId: string): boolean {
  for (const offsets of offsetsState(turn.states, groupId)?.topics.values() ?? [])
    for (const { partition } of offsetsOf(offsets))
      if (!knows(turn, offsets.topicId, partition)) return true;
  const state = groupState(turn.states, groupId);
  for (const { current, target } of state?.type === "consumer" ? state.members.values() : [])
    for (const { topicId, partitions } of [
      ...target,
      ...current.assignedPartitions,
      ...current.partitionsPendingRevocation,
    ])
      if (!partitions.every((partition) => knows(turn, topicId, partition))) return true;
  return false;
}

function knows({ topics }: Turn, topicId: string, partition: number): boolean {
  return partition < (topics.withId(topicId)?.partitions ?? 0);
}
