// Deleted topics inside the controller's state: who may still hold their data, and who may still write to them.
//
//   deleted --(no quorum is left that has not confirmed it)--> its name is free --(every holder has dropped it)--> forgotten
//
// Writes do not ask the metadata's majority. So nodes that have not heard of a deletion go on committing to the topic, and
// if a new one had its name by then, they would acknowledge records that their writers take for the new one's.
//
// Promise: pure; a name is free only when no partition of its former topics can commit, but with nodes that were removed.
// Left to others: when a node confirms (broker/deletion-confirmer.ts), when it has dropped its data (broker/retention.ts).

import { refuse, type Refusal } from "../errors.ts";
import type { TopicState } from "./topic-state.ts";

/** A topic whose replicas are to be dropped: data dies only when a committed record says so. */
export interface DeletedTopic {
  readonly topicId: string;
  readonly name: string;
  readonly partitions: number;
  readonly deletedAt: number;
  /** Members that may still hold replicas of it, by ascending id. */
  readonly holders: readonly number[];
  /** Who could still commit to one of its partitions. None: its name is free. */
  readonly quorums: readonly Quorum[];
}

/** Any `size` of these nodes, which have not confirmed the deletion. Invariant: there are that many, by ascending id. */
export interface Quorum {
  readonly size: number;
  readonly nodes: readonly number[];
}

export class DeletedTopics {
  readonly #all = new Map<string, DeletedTopic>();
  /** Invariant: those of #all that have quorums. */
  readonly #unconfirmed = new Map<string, DeletedTopic>();

  /** By topic id. */
  get all(): ReadonlyMap<string, DeletedTopic> {
    return this.#all;
  }

  add(topic: DeletedTopic): void {
    this.#all.set(topic.topicId, topic);
    if (topic.quorums.length > 0) this.#unconfirmed.set(topic.topicId, topic);
    else this.#unconfirmed.delete(topic.topicId);
  }

  /** topic_being_deleted while a former topic of that name may still commit; else null. */
  nameHeld(name: string): Refusal | null {
    const former = [...this.#unconfirmed.values()].filter((topic) => topic.name === name);
    if (former.length === 0) return null;
    const waitingFor = ascending(former.flatMap(({ quorums }) => quorums.flatMap((q) => q.nodes)));
    const nodes = `node${waitingFor.length === 1 ? "" : "s"} ${waitingFor.join(", ")}`;
    const detail = `Cannot create topic ${name} yet: the deletion of the former one is not confirmed by ${nodes}, where it may still take writes. Try again when the cluster is whole, or give up a node that is lost: rivulet cluster remove NODE`;
    return refuse("topic_being_deleted", detail, { retryAfterMs: 1_000, members: { waitingFor } });
  }

  /** Ids of the topics whose names wait for that node. */
  awaiting(nodeId: number): readonly string[] {
    return [...this.#unconfirmed.values()]
      .filter(({ quorums }) => quorums.some(({ nodes }) => nodes.includes(nodeId)))
      .map(({ topicId }) => topicId);
  }

  /** The node takes no part in the topic's logs ever again. */
  confirm(topicId: string, nodeId: number): void {
    const topic = this.#unconfirmed.get(topicId);
    if (topic === undefined) return;
    this.#update({ ...topic, quorums: among(topic.quorums, (other) => other !== nodeId) });
  }

  /** The node holds nothing of the topic any more; left out: none does. */
  forget(topicId: string, nodeId?: number): void {
    const topic = this.#all.get(topicId);
    if (topic === undefined) return;
    const holders = nodeId === undefined ? [] : topic.holders.filter((other) => other !== nodeId);
    this.#update({ ...topic, holders });
  }

  /** The node is no member any more. */
  removeNode(nodeId: number): void {
    for (const topicId of this.#all.keys()) {
      this.confirm(topicId, nodeId);
      this.forget(topicId, nodeId);
    }
  }

  #update(topic: DeletedTopic): void {
    this.add(topic);
    if (topic.holders.length + topic.quorums.length === 0) this.#all.delete(topic.topicId);
  }
}

/** The nodes with replicas of the topic, by ascending id. */
export function holdersOf({ assignments, moves }: TopicState): readonly number[] {
  const others = [...moves.values()].flatMap((move) => [move.removing, move.readers]);
  return ascending([assignments, others].flat(2).map(({ nodeId }) => nodeId));
}

/** Who of the nodes that count can commit to a partition of the topic; equal quorums once. */
export function quorumsOf(
  topic: TopicState,
  counts: (nodeId: number) => boolean,
): readonly Quorum[] {
  const quorums = topic.assignments.map((_, partition) => quorumOf(topic, partition));
  const distinct = new Map(
    among(quorums, counts).map((q) => [`${q.size} of ${q.nodes.join()}`, q]),
  );
  return [...distinct.values()];
}

/** During a move the log's configuration is not known here, so this is the smallest that it may have: two voters, or one
 *  where it had or gets a sole voter, or where a voter makes room for a successor on its node (reconfiguration-step.ts). */
function quorumOf({ assignments, moves }: TopicState, partition: number): Quorum {
  const [assigned, move] = [assignments[partition], moves.get(partition)];
  if (move === undefined || move.settled) {
    const nodes = ascending(assigned.map(({ nodeId }) => nodeId));
    return { size: Math.floor(nodes.length / 2) + 1, nodes };
  }
  const replicas = [...assigned, ...move.removing];
  const nodes = ascending(replicas.map(({ nodeId }) => nodeId));
  const mayBeAlone =
    assigned.length === 1 || move.sole.length > 0 || nodes.length < replicas.length;
  return { size: mayBeAlone ? 1 : 2, nodes };
}

/** What is left of the quorums with only the nodes that count. */
function among(quorums: readonly Quorum[], counts: (nodeId: number) => boolean): readonly Quorum[] {
  return quorums
    .map(({ size, nodes }) => ({ size, nodes: nodes.filter(counts) }))
    .filter(({ size, nodes }) => nodes.length >= size);
}

const ascending = (nodeIds: readonly number[]): readonly number[] =>
  [...new Set(nodeIds)].sort((a, b) => a - b);
