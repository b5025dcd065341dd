// How a log's replica is created on a node, and when it may die there: read from the controller's state.
//
// A node may hear of a topic late, when its assignment has changed already. Its replica must then begin as it would
// have begun in time: with the voters that the log was created with. Where one node made up other first voters, two
// majorities could decide apart. So the state keeps what a moved log was created with (topic-state.ts).
//
// Promise: every node that asks for a log's first incarnation gets the same voters, or none; a replica is called gone
// only by a state machine that has seen it come and go, never by one that is merely behind.

import type { ReplicaIdentity } from "../consensus/identity.ts";
import type { InitialMembers } from "../consensus/replica.ts";
import type { ClusterState } from "./cluster-state.ts";
import { includes, withLeaving, type Reassignment, type TopicState } from "./topic-state.ts";

export interface LogPlace {
  readonly topicId: string;
  readonly partition: number;
}

/** "<topicId>/<partition>" */
export function logIdOf({ topicId, partition }: LogPlace): string {
  return `${topicId}/${partition}`;
}

/** All partitions, by topic name. */
export function placesIn(state: ClusterState): readonly LogPlace[] {
  return state.names.flatMap((name) => {
    const { topicId, assignments } = state.topic(name)!;
    return assignments.map((_, partition) => ({ topicId, partition }));
  });
}

/** Those whose assignment was ever changed, by topic name. */
export function* movesIn(state: ClusterState) {
  for (const name of state.names) {
    const topic = state.topic(name)!;
    for (const [partition, move] of topic.moves)
      yield { topic, topicId: topic.topicId, partition, move };
  }
}

/** null: not the log of a partition. */
export function placeOf(logId: string): LogPlace | null {
  const slash = logId.lastIndexOf("/");
  const partition = Number(logId.slice(slash + 1));
  if (slash <= 0 || !Number.isInteger(partition) || partition < 0) return null;
  return { topicId: logId.slice(0, slash), partition };
}

/** How the log's replica on this node begins; null when none belongs here as far as this state knows. A replica that
 *  is leaving is still created: the log may need its vote to let it go. */
export function initialMembersOf(
  state: ClusterState,
  logId: string,
  nodeId: number,
): InitialMembers | null {
  const known = partitionOf(state, logId);
  if (known === null) return null;
  const { topic, partition } = known;
  const move = topic.moves.get(partition);
  const here = withLeaving(topic, partition)
    .filter((replica) => replica.nodeId === nodeId)
    .sort((a, b) => b.incarnation - a.incarnation);
  if (here.length === 0) return null;
  const initial = move?.initial ?? topic.assignments[partition];
  // The newest of them: an older one was damaged, or is about to go. But a first voter that was moved away and back may be
  // needed for the log's first election.
  const own = here.find((replica) => includes(move?.unharmed ?? [], replica)) ?? here[0];
  const { incarnation } = own;
  // A sole voter has let the others in itself. Created again, in a folder from an older copy, it would lead beside them.
  const hasGrown = move?.grown === true;
  const voters = includes(initial, own) && !hasGrown ? initial : [];
  return { incarnation, voters };
}

/** Whether a committed record says that this replica of a partition's log is gone for good: its topic is deleted, or
 *  it was assigned once and is neither assigned nor leaving now. False where this state may be behind. */
export function isGone(state: ClusterState, logId: string, replica: ReplicaIdentity): boolean {
  const place = placeOf(logId);
  if (place === null) return false;
  if (state.deleted.has(place.topicId)) return true;
  const known = partitionOf(state, logId);
  if (known === null) return false;
  const { topic, partition } = known;
  // Incarnations beyond the first come from the state machine's counter: one that it has not given yet is from its
  // future.
  if (replica.incarnation >= state.nextIncarnation) return false;
  return !includes(withLeaving(topic, partition), replica);
}

/** null: the state names no such partition. */
export function partitionOf(
  state: ClusterState,
  logId: string,
): { readonly topic: TopicState; readonly partition: number } | null {
  const place = placeOf(logId);
  const topic = place === null ? null : state.topicById(place.topicId);
  if (place === null || topic === null || place.partition >= topic.assignments.length) return null;
  return { topic, partition: place.partition };
}

/** The log's wanted voters and leaving replicas, on the members other than that node. */
export function replicasElsewhere(
  state: ClusterState,
  logId: string,
  nodeId: number,
): readonly ReplicaIdentity[] {
  const known = partitionOf(state, logId);
  const voters = known?.topic.assignments[known.partition] ?? [];
  const all = [...voters, ...(moveOf(state, logId)?.removing ?? [])];
  return all.filter((one) => one.nodeId !== nodeId && state.nodes.has(one.nodeId));
}

export function moveOf(state: ClusterState, logId: string): Reassignment | undefined {
  const known = partitionOf(state, logId);
  return known?.topic.moves.get(known.partition);
}
