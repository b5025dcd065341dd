// About how many bytes of a coordinator's memory offsets and members take: what clients control, and a fixed part each.
//
// Left to others: how much is allowed (bounds.ts).

import type { ClassicGroup, ClassicMember } from "./classic/classic-group.ts";
import type { GroupState, MemberState } from "./group-state.ts";
import type { ClassicProtocol } from "./requests.ts";
import type { ShareMember } from "./share/share-state.ts";

/** Without its metadata. */
export const offsetBytes = 32;
/** Beside the characters of a name: an empty one is not free. */
const nameBytes = 16;

/** A classic group counts as its leader has it in memory (classicGroupBytes). */
export function stateBytes(state: GroupState | undefined): number {
  if (state?.type === "consumer") return sumOf(state.members.values(), consumerMemberBytes);
  if (state?.type === "share") return sumOf(state.members.values(), shareMemberBytes);
  if (state?.type === "pending")
    return sumOf(state.records, ({ value }) => offsetBytes + (value?.metadata.length ?? 0));
  if (state?.type !== "offsets") return 0;
  return sumOf(
    state.topics.values(),
    ({ columns, metadata }) => columns.byteLength + sumOf(metadata ?? [], ({ length }) => length),
  );
}

export function classicGroupBytes({ members }: ClassicGroup): number {
  return sumOf(members.values(), (one) => classicMemberBytes(one) + one.assignment.length);
}

export function classicMemberBytes(
  member: Pick<ClassicMember, "clientId" | "clientHost" | "instanceId" | "memberId" | "protocols">,
): number {
  const { clientId, clientHost, instanceId, memberId, protocols } = member;
  return namesBytes([clientId, clientHost, instanceId, memberId]) + protocolsBytes(protocols);
}

export function consumerMemberBytes({ metadata }: Pick<MemberState, "metadata">): number {
  const { clientId, clientHost, instanceId, rackId, subscribedTopicRegex } = metadata;
  return (
    namesBytes([clientId, clientHost, instanceId, rackId, subscribedTopicRegex]) +
    namesBytes(metadata.subscribedTopicNames) +
    namesBytes(metadata.forbiddenTopics) +
    protocolsBytes(metadata.classicMemberMetadata?.supportedProtocols ?? [])
  );
}

export function shareMemberBytes({ metadata, current }: ShareMember): number {
  const { clientId, clientHost, rackId, subscribedTopicNames } = metadata;
  return (
    namesBytes([clientId, clientHost, rackId, ...subscribedTopicNames]) +
    sumOf(current.assignedPartitions, ({ partitions }) => 4 * partitions.length)
  );
}

function protocolsBytes(protocols: readonly ClassicProtocol[]): number {
  return sumOf(protocols, ({ name, metadata }) => nameBytes + name.length + metadata.length);
}

function namesBytes(names: readonly (string | null)[]): number {
  return sumOf(names, (name) => nameBytes + (name?.length ?? 0));
}

export function sumOf<T>(items: Iterable<T>, sizeOf: (item: T) => number): number {
  let sum = 0;
  for (const item of items) sum += sizeOf(item);
  return sum;
}
