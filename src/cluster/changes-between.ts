// What a snapshot that a leader sent has changed: the state skipped the commands in between, its listeners must not.
//
// Promise: pure; whoever follows the changes ends where the later state is, deletions first, so that a name is free
// before it is taken again. Cost: the topics.

import { nodeRow, topicRow } from "./cluster-snapshot.ts";
import type { Change, ClusterState } from "./cluster-state.ts";
import { sameNumbers } from "./node-registry.ts";

export function changesBetween(before: ClusterState, after: ClusterState): readonly Change[] {
  return [
    ...levelChanges(before, after),
    ...nodeChanges(before, after),
    ...topicChanges(before, after),
    ...securityChanges(before, after),
  ];
}

function* levelChanges(before: ClusterState, { level }: ClusterState): Generator<Change> {
  if (!isEqual(before.level, level)) yield { kind: "level", level };
}

function* nodeChanges(before: ClusterState, after: ClusterState): Generator<Change> {
  for (const nodes of [after.nodes, after.removedNodes])
    for (const node of nodes.values()) {
      const known = before.nodes.get(node.nodeId) ?? before.removedNodes.get(node.nodeId) ?? null;
      if (known === null || !isEqual(nodeRow(known), nodeRow(node)))
        yield { kind: "nodeChanged", node, before: known };
    }
  if (!sameNumbers(before.controllerVoters, after.controllerVoters))
    yield { kind: "controllerVoters", voters: after.controllerVoters };
}

function* topicChanges(before: ClusterState, after: ClusterState): Generator<Change> {
  for (const name of before.names) {
    const topic = before.topic(name)!;
    if (after.topicById(topic.topicId) === null) yield { kind: "topicDeleted", topic };
  }
  for (const name of after.names) {
    const topic = after.topic(name)!;
    const known = before.topicById(topic.topicId);
    if (known === null) yield { kind: "topicCreated", topic };
    else if (!isEqual(topicRow(known), topicRow(topic)))
      yield {
        kind: "topicChanged",
        topic,
        before: known,
        partitions: [...topic.assignments.keys()],
      };
  }
}

/** By content: after a recovery the same epoch may stand for other rows. */
function* securityChanges(before: ClusterState, after: ClusterState): Generator<Change> {
  if (!isEqual(before.security.data(), after.security.data())) yield { kind: "security" };
}

/** Of what snapshots hold: arrays of plain values, in one order. */
function isEqual(a: unknown, b: unknown): boolean {
  return JSON.stringify(a) === JSON.stringify(b);
}
