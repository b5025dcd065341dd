// What the log says of a share group (KIP-932): its epoch and its members. How far it is lies elsewhere (src/shares).
//
// Promise: values are replaced, never changed; shareRecords() gives back the records of which a state was made.

import type { GroupRecord, ValueOf } from "../record-types.ts";
import { SharedMap } from "../shared-map.ts";

export interface ShareMember {
  readonly metadata: ValueOf<"shareMember">;
  readonly current: ValueOf<"shareAssignment">;
}

export interface ShareState {
  readonly type: "share";
  readonly epoch: number;
  readonly members: SharedMap<ShareMember>;
}

export type ShareRecord = Extract<
  GroupRecord,
  { readonly type: "shareGroup" | "shareMember" | "shareAssignment" }
>;

const blankGroup: ShareState = { type: "share", epoch: 0, members: SharedMap.of() };
export const blankShareMember: ShareMember = {
  metadata: { rackId: null, clientId: "", clientHost: "", subscribedTopicNames: [] },
  current: { memberEpoch: 0, previousMemberEpoch: 0, state: 0, assignedPartitions: [] },
};

export function isShareRecord(record: GroupRecord): record is ShareRecord {
  const { type } = record;
  return type === "shareGroup" || type === "shareMember" || type === "shareAssignment";
}

/** The group behind the record; undefined: there is none any more. */
export function withShareRecord(
  before: ShareState | undefined,
  record: ShareRecord,
): ShareState | undefined {
  const group = before ?? blankGroup;
  if (record.type === "shareGroup")
    return record.value === null ? undefined : { ...group, epoch: record.value.epoch };
  const { memberId } = record.key;
  if (record.value === null)
    return before && { ...group, members: group.members.with([[memberId, undefined]]) };
  const part =
    record.type === "shareMember" ? { metadata: record.value } : { current: record.value };
  const member = { ...(group.members.get(memberId) ?? blankShareMember), ...part };
  return { ...group, members: group.members.with([[memberId, member]]) };
}

export function epochRecord(groupId: string, epoch: number): ShareRecord {
  return { type: "shareGroup", key: { groupId }, value: { epoch, metadataHash: 0 } };
}

/** null: it is gone. */
export function shareMemberRecords(
  key: { readonly groupId: string; readonly memberId: string },
  member: ShareMember | null,
): readonly ShareRecord[] {
  return [
    { type: "shareMember", key, value: member?.metadata ?? null },
    { type: "shareAssignment", key, value: member?.current ?? null },
  ];
}

export function* shareRecords(
  groupId: string,
  { epoch, members }: ShareState,
): Generator<ShareRecord, void, undefined> {
  yield epochRecord(groupId, epoch);
  for (const [memberId, member] of members)
    yield* shareMemberRecords({ groupId, memberId }, member);
}
