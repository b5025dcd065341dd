// Deleted topics inside the controller's state: who may still hold their data, and who may still write to them.
//
//   deleted --(no quorum is left that has not confirmed it)--> its name is free --(every holder has dropped it)--> forgotten
//
// Writes do not ask the metadata's majority. So nodes that have not heard of a deletion go on committing to the topic, and
// if a new one had its name by then, they would acknowledge records that their writers take for the new one's.
//
// Promise: pure; a name is free only when no partition of its former topics can commit, but with nodes that were removed.
// Left to others: when a node confirms (broker/deletion-confirmer.ts), when it has dropped its data (broker/retention.ts),
// that a node which is awaited is removed only by force (planner.ts).

import { refuse, type Refusal } from "../errors.ts";
import { majorityOf } from "../majority.ts";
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
  /** Ids of those that have quorums, by name and by each node of these: thousands may wait for a node that is away. */
  readonly #byName = new Index<string>();
  readonly #byNode = new Index<number>();

  /** By topic id. */
  get all(): ReadonlyMap<string, DeletedTopic> {
    return this.#all;
  }

  add(topic: DeletedTopic): void {
    const { topicId, name } = topic;
    this.#all.set(topicId, topic);
    if (topic.quorums.length > 0) this.#byName.add(name, topicId);
    for (const nodeId of awaitedBy(topic)) this.#byNode.add(nodeId, topicId);
  }

  /** topic_being_deleted while a former topic of that name may still commit; else null. */
  nameHeld(name: string): Refusal | null {
    const former = [...this.#byName.get(name)].map((topicId) => this.#all.get(topicId)!);
    if (former.length === 0) return null;
    const waitingFor = ascending(former.flatMap(awaitedBy));
    const [nodes, lost] =
      waitingFor.length === 1
        ? [`node ${waitingFor[0]}`, waitingFor[0]]
        : [`nodes ${waitingFor.join(", ")}`, "NODE"];
    const detail = `Cannot create topic ${name} yet: the deletion of the former one is not confirmed by ${nodes}, where it may still take writes. Try again when the cluster is whole; or stop a node that is lost and give it up, with all that it alone has: rivulet cluster remove ${lost} --force`;
    return refuse("topic_being_deleted", detail, { retryAfterMs: 1_000, members: { waitingFor } });
  }

  /** Ids of the topics whose names wait for that node; borrowed. */
  awaiting(nodeId: number): ReadonlySet<string> {
    return this.#byNode.get(nodeId);
  }

  /** The node takes no part in the topic's logs ever again. */
  confirm(topicId: string, nodeId: number): void {
    if (!this.awaiting(nodeId).has(topicId)) return;
    const topic = this.#all.get(topicId)!;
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
    const { topicId, name, holders, quorums } = topic;
    this.#byName.delete(name, topicId);
    for (const nodeId of awaitedBy(this.#all.get(topicId)!)) this.#byNode.delete(nodeId, topicId);
    if (holders.length + quorums.length === 0) this.#all.delete(topicId);
    else this.add(topic);
  }
}

/** Topic ids by key. Invariant: no key has none. */
class Index<Key> {
  readonly #ids = new Map<Key, Set<string>>();

  get(key: Key): ReadonlySet<string> {
    return this.#ids.get(key) ?? none;
  }

  add(key: Key, topicId: string): void {
    this.#ids.set(key, (this.#ids.get(key) ?? new Set<string>()).add(topicId));
  }

  delete(key: Key, topicId: string): void {
    const ids = this.#ids.get(key);
    ids?.delete(topicId);
    if (ids?.size === 0) this.#ids.delete(key);
  }
}

const none: ReadonlySet<string> = new Set();

const awaitedBy = ({ quorums }: DeletedTopic): readonly number[] =>
  quorums.flatMap(({ nodes }) => nodes);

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
    return { size: majorityOf(nodes.length), nodes };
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
