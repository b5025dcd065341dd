// Members of a consumer group that go: of their own accord, or because nobody hears them any more.

import type { ConsumerState } from "../group-state.ts";
import type { AnswerOf, RequestOf } from "../requests.ts";
import type { Turn } from "../turn.ts";
import { assignWhenDue, consumerState, refresh } from "./assignment.ts";
import { canBecomeClassic, convertToClassic } from "./conversion.ts";
import { epochs, memberOf, tombstonesOf } from "./consumer-heartbeat.ts";
import { memberStates } from "./reconciliation.ts";

/** A heartbeat with a negative epoch. */
export function leaveConsumerGroup(
  turn: Turn,
  group: ConsumerState,
  request: RequestOf<"consumerHeartbeat">,
): AnswerOf<"consumerHeartbeat"> {
  const { groupId, memberId, memberEpoch, instanceId } = request;
  const member = memberOf(group, request);
  if ("ok" in member) return member;
  if (memberEpoch === epochs.leaveForNow) {
    // Its partitions stay its own until it comes back, under whatever epoch, or its session ends.
    const assignedPartitions = member.current.assignedPartitions.map((owned) => ({
      ...owned,
      assignmentEpochs: owned.partitions.map(() => 0),
    }));
    const value = {
      ...member.current,
      memberEpoch,
      // Or a delayed heartbeat would pass for a repeat, and take the place again.
      previousMemberEpoch: memberEpoch,
      state: memberStates.stable,
      assignedPartitions,
      partitionsPendingRevocation: [],
    };
    turn.remind("revoke", groupId, memberId, null);
    delete turn.sessionOf(groupId, memberId)?.untaken;
    turn.write([{ type: "memberAssignment", key: { groupId, memberId }, value }]);
  } else removeMembers(turn, groupId, [memberId], `${instanceId ?? memberId} left`);
  return { ok: true, memberId, memberEpoch, heartbeatIntervalMs: 0, assignment: null };
}

/** Their partitions go to the others. When only classic members are left, the group becomes theirs. */
export function removeMembers(
  turn: Turn,
  groupId: string,
  memberIds: readonly string[],
  reason: string,
): void {
  for (const memberId of memberIds) {
    turn.remind("session", groupId, memberId, null);
    turn.remind("revoke", groupId, memberId, null);
  }
  turn.write(memberIds.flatMap((memberId) => tombstonesOf(groupId, memberId)));
  const group = consumerState(turn, groupId);
  if (group === null) return;
  if (canBecomeClassic(group)) return convertToClassic(turn, groupId, { group, reason });
  refresh(turn, groupId, reason);
  if (group.members.size > 0) assignWhenDue(turn, groupId);
  else {
    // The next member need not wait for the interval.
    const value = { assignmentEpoch: group.group.epoch + 1, assignmentTimestamp: 0 };
    turn.write([{ type: "targetAssignment", key: { groupId }, value }]);
    turn.memory.seen.delete(groupId);
  }
}
