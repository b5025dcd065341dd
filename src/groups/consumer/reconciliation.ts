// How a member gets from the partitions that it has to those that it shall have (KIP-848): one step a heartbeat.
//
//   stable  -- target changed, something must go -->  unrevoked    the member is told the smaller assignment, and keeps
//                                                        |         its epoch until it no longer names what must go
//                                                        v
//   stable  <-- all that it shall have is free --  unreleased      it has the new epoch, and gets the rest when others let go
//
// Promise: a partition is given to a member only when nobody else has it, or still has to give it up. Left to others: the
// target (assignment.ts), who is dropped for being slow (consumer-heartbeat.ts).

import {
  blankMember,
  type ConsumerState,
  type MemberState,
  type OwnedPartitions,
  type TopicPartitions,
} from "../group-state.ts";
import type { OwnedByMember } from "../requests.ts";
import { perShard } from "../shared-map.ts";

export const memberStates = { stable: 0, unrevoked: 1, unreleased: 2 } as const;

type Current = MemberState["current"];

interface Goal {
  readonly epoch: number;
  readonly target: TopicPartitions;
  /** The epoch that the member spoke in: it may miss this answer too, and do so again. */
  readonly spokenEpoch: number;
  /** What the member says that it has; null: it did not say. */
  readonly owned: readonly OwnedByMember[] | null;
  /** What is left of these when others keep what they have. */
  readonly free: (missing: TopicPartitions) => TopicPartitions;
}

/** What the member has after this step: the same object when nothing changes. */
export function reconciled(current: Current, goal: Goal): Current {
  const { stable, unrevoked, unreleased } = memberStates;
  const { assignedPartitions: had, partitionsPendingRevocation: leaving } = current;
  if (current.state === unrevoked && hasAny(goal.owned, leaving)) return current;
  const kept = overlap(had, goal.target, true);
  const revoked = without(had, goal.target);
  if (revoked.length > 0 && hasAny(goal.owned, revoked))
    return {
      ...current,
      state: unrevoked,
      assignedPartitions: kept,
      partitionsPendingRevocation: revoked,
    };
  const { gained, isComplete } = gain(kept, goal);
  const state = isComplete ? stable : unreleased;
  const isSame = current.state === state && current.memberEpoch === goal.epoch;
  if (isSame && gained.length === 0 && revoked.length === 0) return current;
  return {
    memberEpoch: goal.epoch,
    previousMemberEpoch: goal.spokenEpoch,
    state,
    assignedPartitions: joined(kept, gained),
    partitionsPendingRevocation: [],
  };
}

/** Whether the member may still work on one of these: it does unless it says otherwise. */
function hasAny(owned: readonly OwnedByMember[] | null, of: OwnedPartitions): boolean {
  return owned === null || overlap(of, owned, true).length > 0;
}

/** Whether these are all, and no others. */
export function hasExactly(owned: readonly OwnedByMember[], of: OwnedPartitions): boolean {
  return partitionCount(owned) === partitionCount(of) && without(of, owned).length === 0;
}

export function without(had: OwnedPartitions, these: TopicPartitions): OwnedPartitions {
  return overlap(had, these, false);
}

/** Those of `had` that are in the target, or those that are not. The target may name a topic twice. */
function overlap(
  had: OwnedPartitions,
  target: TopicPartitions,
  isWanted: boolean,
): OwnedPartitions {
  const byTopic = Map.groupBy(target, ({ topicId }) => topicId);
  return had.flatMap((owned) => {
    const { topicId, partitions } = owned;
    const wanted = new Set(byTopic.get(topicId)?.flatMap((one) => one.partitions));
    const places = [...partitions.keys()].filter((at) => wanted.has(partitions[at]) === isWanted);
    if (places.length === 0) return [];
    const epochs = epochsOf(owned);
    return [
      {
        topicId,
        partitions: places.map((at) => partitions[at]),
        assignmentEpochs: places.map((at) => epochs[at]),
      },
    ];
  });
}

/** What of the target is new and nobody else's. */
function gain(kept: OwnedPartitions, { target, epoch, free }: Goal) {
  const wanted = target.map((one) => ({ ...one, assignmentEpochs: null }));
  const missing = without(wanted, kept);
  const open = missing.length === 0 ? missing : free(missing);
  const gained = open.map((one) => ({ ...one, assignmentEpochs: one.partitions.map(() => epoch) }));
  return { gained, isComplete: partitionCount(open) === partitionCount(missing) };
}

export function partitionCount(of: TopicPartitions): number {
  return of.reduce((count, { partitions }) => count + partitions.length, 0);
}

/** Both together, one entry a topic. */
export function joined(a: OwnedPartitions, b: OwnedPartitions): OwnedPartitions {
  if (b.length === 0) return a;
  const of = new Map(a.map((one) => [one.topicId, one]));
  for (const { topicId, partitions, assignmentEpochs } of b) {
    const one = of.get(topicId);
    of.set(topicId, {
      topicId,
      partitions: [...(one?.partitions ?? []), ...partitions],
      assignmentEpochs: [...epochsOf(one), ...(assignmentEpochs ?? [])],
    });
  }
  return [...of.values()];
}

/** Kafka before 4.3 did not write them: since ever, then. */
export function epochsOf(owned: OwnedPartitions[number] | undefined): readonly number[] {
  if (owned === undefined) return [];
  const { partitions, assignmentEpochs: epochs } = owned;
  return epochs?.length === partitions.length ? epochs : partitions.map(() => 0);
}

/** Without partitions that a member other than this one has, or still has to give up. Cost: the partitions of these topics. */
export function withoutTaken(
  { members }: ConsumerState,
  memberId: string,
  wanted: TopicPartitions,
): TopicPartitions {
  const left = new Map(wanted.map(({ topicId, partitions }) => [topicId, new Set(partitions)]));
  for (const taken of takenByShard(members.with([[memberId, blankMember]])))
    for (const topicId of (left.size < taken.size ? left : taken).keys()) {
      const ofTopic = left.get(topicId);
      for (const partition of taken.get(topicId) ?? []) ofTopic?.delete(partition);
    }
  return Array.from(left, ([topicId, partitions]) => ({
    topicId,
    partitions: [...partitions],
  })).filter(({ partitions }) => partitions.length > 0);
}

const takenByShard = perShard((shard: ReadonlyMap<string, MemberState>) => {
  const taken = new Map<string, number[]>();
  for (const { current } of shard.values())
    for (const owned of [...current.assignedPartitions, ...current.partitionsPendingRevocation]) {
      const ofTopic = taken.get(owned.topicId) ?? [];
      for (const partition of owned.partitions) ofTopic.push(partition);
      taken.set(owned.topicId, ofTopic);
    }
  return taken;
});

/** Tells whether the member has had a partition since that epoch; it may still have to give it up. */
export function heldSince({ current }: MemberState, epoch: number) {
  const held = new Map<string, Set<number>>();
  for (const owned of [...current.assignedPartitions, ...current.partitionsPendingRevocation]) {
    const own = held.get(owned.topicId) ?? new Set();
    for (const [at, since] of epochsOf(owned).entries())
      if (since <= epoch) own.add(owned.partitions[at]);
    held.set(owned.topicId, own);
  }
  return (topicId: string, partition: number): boolean =>
    held.get(topicId)?.has(partition) ?? false;
}

/** What the member was given in later epochs than that one; it may have to give it up already. */
export function gainedAfter({ current }: MemberState, epoch: number): OwnedPartitions {
  const all = [...current.assignedPartitions, ...current.partitionsPendingRevocation];
  const later = all.map((owned) => {
    const since = epochsOf(owned);
    return { ...owned, partitions: owned.partitions.filter((_, at) => since[at] > epoch) };
  });
  return overlap(all, later, true);
}
