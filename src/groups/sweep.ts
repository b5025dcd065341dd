// The end of offsets and groups that nobody uses any more (offsets.retention.minutes).
//
//   committed by whom                    counts from
//   a group with members                 the commit, and only for topics that no member reads
//   a group that is empty                the later of the commit and the last member's leaving
//   nobody's member, or a deleted topic  the commit
//
// Promise: a sweep writes a bounded batch and goes on soon; a group without members and offsets goes with it.

import { isSinkGroup } from "../connector-names.ts";
import { limits } from "../limits.ts";
import { groupTombstones, subscribedTopics, tombstoneOf } from "./administration.ts";
import { consumerState, followReplicas } from "./consumer/assignment.ts";
import { awaitsSearch } from "./consumer/patterns.ts";
import { offsetsOf, type GroupOffsets } from "./group-offsets.ts";
import { groupIds, groupState, offsetsState } from "./group-state.ts";
import { pendingOffsets } from "./pending-offsets.ts";
import type { GroupRecord } from "./record-types.ts";
import type { Turn } from "./turn.ts";
import { awaitsMetadata } from "./unheard-topics.ts";

const recordsMax = 1_000;

export function sweep(turn: Turn): void {
  const records: GroupRecord[] = [];
  // A tombstone would take along what a transaction is about to commit.
  const inUse = new Set(pendingOffsets(turn.states).map(({ key }) => key.group));
  const time = Math.min(turn.time, turn.passed());
  for (const groupId of groupIds(turn.states)) {
    if (inUse.has(groupId) || awaitsMetadata(turn, groupId) || awaitsSearch(turn, groupId))
      continue;
    records.push(...expired(turn, groupId, time));
    if (records.length >= recordsMax) break;
  }
  if (records.length > 0) turn.write(records);
  const isDone = records.length < recordsMax;
  if (isDone) followReplicas(turn);
  turn.remind("sweep", "", "", isDone ? turn.settings.sweepIntervalMs : 100);
}

function expired(turn: Turn, groupId: string, time: number): readonly GroupRecord[] {
  const offsets = offsetsState(turn.states, groupId);
  const gone = offsets
    ? [...expiredOffsets(turn, offsets, { groupId, time }).take(recordsMax)]
    : [];
  let left = -gone.length;
  for (const { columns } of offsets?.topics.values() ?? []) left += columns.length / 4;
  const isEmpty = left === 0 && !turn.memory.classic.has(groupId) && !hasMembers(turn, groupId);
  return isEmpty ? [...gone, ...groupTombstones(turn, groupId)] : gone;
}

/** Who was only told an id has not said yet what it reads, and is none. */
function hasMembers(turn: Turn, groupId: string): boolean {
  const group = consumerState(turn, groupId) ?? turn.memory.classic.get(groupId);
  return group !== undefined && group.members.size > 0;
}

function* expiredOffsets(
  turn: Turn,
  { topics }: GroupOffsets,
  { groupId, time }: { readonly groupId: string; readonly time: number },
): Generator<GroupRecord, void, undefined> {
  const { settings } = turn;
  const read = subscribedTopics(turn, groupId);
  // Amid a rebalance readers may be about to come back, and no record says yet when the last one left.
  const { phase = "Empty" } = turn.memory.classic.get(groupId) ?? {};
  if (read === null || (phase !== "Empty" && phase !== "Stable")) return;
  const since = emptySince(turn, groupId);
  // The group of a sink has no members even while it runs: it commits anew once an hour, and not while its target is away.
  const keptMsMin = isSinkGroup(groupId) ? limits.connectorKeptMsMin : 0;
  const retentionMs = Math.max(turn.retentionMs(), keptMsMin);
  for (const [topic, offsets] of topics) {
    // A node may not know a new topic yet; one that is unknown for so long was deleted.
    const isGone = turn.topics.withId(offsets.topicId) === null;
    const ageMsMax = isGone ? settings.sweepIntervalMs : retentionMs;
    if (read.has(topic) && !isGone) continue;
    if (time < (offsets.keptUntil ?? -1) && !isGone) continue;
    for (const committed of offsetsOf(offsets)) {
      const from = isGone ? committed.time : Math.max(committed.time, since);
      if (time - from >= ageMsMax) yield tombstoneOf(groupId, topic, committed.partition);
    }
  }
}

/** When the last member left; 0: unknown, or there are some. */
function emptySince(turn: Turn, groupId: string): number {
  const state = groupState(turn.states, groupId);
  if (state === undefined || hasMembers(turn, groupId)) return 0;
  return state.type === "consumer" ? state.group.rebalanceTime : state.value.currentStateTimestamp;
}
