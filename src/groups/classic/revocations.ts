// A cooperative rebalance (KIP-429) has two rounds. The first assigns a partition that shall move to nobody; its owner gives
// it up, and joins again for the second. In between the group is Stable, and only the members' own bytes tell of it.

import {
  consumerProtocolType,
  readAssignment,
  readSubscription,
  type NamedPartitions,
} from "../consumer-protocol.ts";
import type { ClassicGroup } from "./classic-group.ts";

/** By id of the members that have any: what they owned when they joined, and nobody is assigned. Cost: reads the whole group. */
export function pendingRevocations(group: ClassicGroup): ReadonlyMap<string, NamedPartitions> {
  const pending = new Map<string, NamedPartitions>();
  if (group.protocolType !== consumerProtocolType) return pending;
  const assigned = assignedPartitions(group);
  for (const member of group.members.values()) {
    const left = (readSubscription(group.metadataOf(member))?.ownedPartitions ?? [])
      .map(({ topic, partitions }) => ({
        topic,
        partitions: partitions.filter((one) => !assigned.get(topic)?.has(one)),
      }))
      .filter(({ partitions }) => partitions.length > 0);
    if (left.length > 0) pending.set(member.memberId, left);
  }
  return pending;
}

function assignedPartitions({ members }: ClassicGroup): ReadonlyMap<string, ReadonlySet<number>> {
  const assigned = new Map<string, Set<number>>();
  for (const { assignment } of members.values())
    for (const { topic, partitions } of readAssignment(assignment)?.assignedPartitions ?? []) {
      const ofTopic = assigned.get(topic) ?? new Set();
      for (const partition of partitions) ofTopic.add(partition);
      assigned.set(topic, ofTopic);
    }
  return assigned;
}
