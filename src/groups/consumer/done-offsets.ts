// What a fetch loop says is done, before it is committed: whose it still is, and what of it is new.

import { refuse, type Refusal } from "../../errors.ts";
import { offsetOf } from "../group-offsets.ts";
import { offsetsState, type MemberState } from "../group-state.ts";
import { pendingOffsetOf } from "../pending-offsets.ts";
import type { OfTopic, PartitionOffset, RequestOf } from "../requests.ts";
import type { Turn } from "../turn.ts";
import { heldSince } from "./reconciliation.ts";

type Poll = RequestOf<"poll">;

/** Why the member may not go on; null: it may. `lost`: what of its work others have had meanwhile. */
export function fencedPoll(
  { topics }: Turn,
  { groupId, memberId, memberEpoch, done, owned }: Poll,
  member: MemberState | undefined,
): Refusal | null {
  const code = "fenced_member_epoch";
  if (member === undefined || memberEpoch > member.current.memberEpoch)
    return refuse(code, `Group ${groupId} has no member ${memberId} in epoch ${memberEpoch}`);
  const worked = [
    ...(owned ?? []),
    ...done.map(({ topicId, partitions }) => {
      return { topicId, partitions: partitions.map(({ partition }) => partition) };
    }),
  ];
  const has = heldSince(member, memberEpoch);
  const lost = worked.flatMap(({ topicId, partitions }) => {
    const topic = topics.withId(topicId)?.name ?? "";
    const gone = partitions.filter((partition) => !has(topicId, partition));
    return gone.map((partition) => ({ topic, partition }));
  });
  if (lost.length === 0) return null;
  const names = lost.map(({ topic, partition }) => `${topic}-${partition}`).join(", ");
  const detail = `Member ${memberId} of group ${groupId} has not had ${names} since epoch ${memberEpoch}`;
  return refuse(code, detail, { members: { lost } });
}

/** Without what is committed already: a request that was overtaken by the next one must not take its commit back. Nor
 *  may it replace a larger offset in an open transaction, whose records would then count without it. */
export function newlyDone(
  { states }: Turn,
  { groupId, done }: Poll,
): readonly OfTopic<PartitionOffset>[] {
  const stored = offsetsState(states, groupId)?.topics;
  const pendingOffset = pendingOffsetOf(states, groupId);
  return done.flatMap(({ topic, topicId, partitions }) => {
    const ofTopic = stored?.get(topic)?.topicId === topicId ? stored.get(topic) : undefined;
    const further = partitions.filter(({ partition, offset, isBeginning = false }) => {
      const committed = offsetOf(ofTopic, partition)?.offset ?? -1;
      if (isBeginning && committed >= 0) return false;
      return offset > committed && offset >= (pendingOffset(topic, partition) ?? -1);
    });
    return further.length === 0 ? [] : [{ topic, topicId, partitions: further }];
  });
}
