// The controller's state: cluster id, nodes (node-registry.ts), topics, deleted topics (deleted-topics.ts), producer ids,
// incarnations, keys and ACLs (security-state.ts).
//
// Promise: apply() is a pure function of (state, command, entry time), so that replay(log) equals the live state on
// every node; describe is a map look-up, and names are kept in order, so that a list never sorts. A TopicState is
// replaced, never changed: whoever holds one holds a consistent picture.
// Left to others: how commands get here (controller.ts), what a changed topic means for replicas (broker/).

import { unreachable } from "../assert.ts";
import { countWhile } from "../binary-search.ts";
import { refuse, type Refusal } from "../errors.ts";
import { firstLevel } from "../levels.ts";
import { limits } from "../limits.ts";
import { levelFault, raiseFault, type CommittedLevel } from "./committed-level.ts";
import { commandRows, type Assignment, type Command } from "./commands.ts";
import { DeletedTopics, holdersOf, quorumsOf, type DeletedTopic } from "./deleted-topics.ts";
import {
  NodeRegistry,
  noNodes,
  type NodeData,
  type NodeOutcome,
  type NodeState,
} from "./node-registry.ts";
import { SecurityState, type SecurityData } from "./security-state.ts";
import { collisionKey } from "../legal-topic-name.ts";
import { changeConfigs, type ConfigValues } from "./topic-settings.ts";
import {
  confirm,
  nodesLeaving,
  reassign,
  release,
  replace,
  replicasOf,
  type TopicState,
} from "./topic-state.ts";
import { refuseMirrored, refuseRevision } from "./topic-owner.ts";

export type { NodeState } from "./node-registry.ts";
export type { EarlierCount, Reassignment, TopicState } from "./topic-state.ts";

/** Replicas on a node, as they are wanted. */
export interface NodeLoad {
  readonly replicas: number;
  /** Partitions that it shall lead. */
  readonly leads: number;
}

export interface TopicChange {
  readonly kind: "topicChanged";
  readonly topic: TopicState;
  readonly before: TopicState;
  /** All of `topic` that may differ or are new, ascending. A new disk costs commands for each of a topic's thousands. */
  readonly partitions: readonly number[];
}

/** What an applied command changed. */
export type Change =
  | { readonly kind: "none" }
  | { readonly kind: "topicCreated"; readonly topic: TopicState }
  | TopicChange
  | { readonly kind: "topicDeleted"; readonly topic: TopicState }
  | { readonly kind: "producerIds"; readonly first: number; readonly count: number }
  /** A node is new (before: null), has told anew of itself, drains, or was removed. */
  | { readonly kind: "nodeChanged"; readonly node: NodeState; readonly before: NodeState | null }
  /** The cluster works in another level, or its rise is held. */
  | { readonly kind: "level"; readonly level: CommittedLevel }
  /** The security tables have a new epoch. */
  | { readonly kind: "security" }
  /** Wanted members of the controller's log are others. */
  | { readonly kind: "controllerVoters"; readonly voters: readonly number[] };

/** `first`: what the command changed before that. */
export type Applied =
  { readonly ok: true; readonly change: Change; readonly first?: Change } | Refusal;

const unchanged: Applied = { ok: true, change: { kind: "none" } };

/** Everything that a snapshot holds. */
export interface ClusterData {
  readonly clusterId: string | null;
  readonly nodes: NodeData;
  readonly topics: readonly TopicState[];
  readonly deleted: readonly DeletedTopic[];
  readonly nextProducerId: number;
  readonly nextIncarnation: number;
  readonly level: CommittedLevel;
  readonly security: SecurityData;
  readonly placementDefaults: ConfigValues;
  readonly rebalancePaused: boolean;
}

export class ClusterState {
  #clusterId: string | null = null;
  /** Invariant: every member can do it, but for those that were left behind by name. */
  #level: CommittedLevel = { ...firstLevel, held: false };
  #nodes = NodeRegistry.of(noNodes);
  #byName = new Map<string, TopicState>();
  #byId = new Map<string, TopicState>();
  /** Names in code point order. Invariant: exactly the keys of #byName. */
  #names: string[] = [];
  /** Collision key -> name. Invariant: one entry a topic. */
  #collisions = new Map<string, string>();
  readonly #deleted = new DeletedTopics();
  /** Invariant: the sum of all topics' partitions. */
  #partitions = 0;
  #nextProducerId = 0;
  /** Invariant: above every incarnation that was ever given; the first one, 1, is for replicas that a log or the
   *  cluster is created with. */
  #nextIncarnation = 2;
  /** Invariant: the number of moves, of all topics, that are not settled. */
  #unsettled = 0;
  /** By node id. Invariant: the sum over all assignments. */
  #loads = new Map<number, NodeLoad>();
  /** By node id. Invariant: the partitions that want no replica there, and have one that has not left yet. */
  #leaving = new Map<number, number>();
  #security = new SecurityState();
  #placementDefaults: ConfigValues = {};
  #rebalancePaused = false;

  get clusterId(): string | null {
    return this.#clusterId;
  }
  /** In which everything is written. */
  get level(): CommittedLevel {
    return this.#level;
  }
  get security(): SecurityState {
    return this.#security;
  }
  /** The placement configs of topics that do not set them; replaced, never changed. */
  get placementDefaults(): ConfigValues {
    return this.#placementDefaults;
  }
  get rebalancePaused(): boolean {
    return this.#rebalancePaused;
  }
  get partitions(): number {
    return this.#partitions;
  }
  /** Topic names in code point order; borrowed, valid until the next apply(). */
  get names(): readonly string[] {
    return this.#names;
  }
  get deleted(): ReadonlyMap<string, DeletedTopic> {
    return this.#deleted.all;
  }
  /** Ids of the deleted topics whose names are not free before that node, or others, have confirmed; borrowed. */
  deletionsAwaiting(nodeId: number): ReadonlySet<string> {
    return this.#deleted.awaiting(nodeId);
  }
  /** topic_being_deleted while a former topic of that name may still commit; else null. */
  nameHeld(name: string): Refusal | null {
    return this.#deleted.nameHeld(name);
  }
  /** Members alone. */
  get nodes(): ReadonlyMap<number, NodeState> {
    return this.#nodes.members;
  }
  /** Nodes that were members once. */
  get removedNodes(): ReadonlyMap<number, NodeState> {
    return this.#nodes.removed;
  }
  /** Wanted voters of the controller's log, node ids ascending. */
  get controllerVoters(): readonly number[] {
    return this.#nodes.controllerVoters;
  }
  /** Wanted configuration of the controller's log. */
  controllerTarget(): ReturnType<NodeRegistry["controllerTarget"]> {
    return this.#nodes.controllerTarget();
  }
  /** The node that joined by this request, member or removed. */
  nodeOfRequest(requestId: string): NodeState | null {
    return this.#nodes.byRequest(requestId);
  }
  get nextIncarnation(): number {
    return this.#nextIncarnation;
  }
  /** Partitions whose logs are not yet what they shall be, as far as their leaders have told. */
  get unsettled(): number {
    return this.#unsettled;
  }
  /** Wanted replicas on a node. */
  load(nodeId: number): NodeLoad {
    return this.#loads.get(nodeId) ?? noLoad;
  }
  /** Wanted replicas on a node, and those that it keeps until their moves end. */
  replicasOn(nodeId: number): number {
    return this.load(nodeId).replicas + (this.#leaving.get(nodeId) ?? 0);
  }
  topic(name: string): TopicState | null {
    return this.#byName.get(name) ?? null;
  }
  topicById(topicId: string): TopicState | null {
    return this.#byId.get(topicId) ?? null;
  }
  /** Position of the first name that is not below `name`. Cost: log n. */
  position(name: string): number {
    return countWhile(this.#names, (other) => other < name);
  }
  /** Applies one committed command. `time` is the entry's, the only clock of a state machine. A refusal changes
   *  nothing. */
  apply(command: Command, time: number): Applied {
    switch (command.kind) {
      case "formatCluster":
        return this.#format(command);
      case "raiseLevel":
        return this.#raise(command);
      case "holdLevel":
        return this.#levelIs({ ...this.#level, held: true });
      case "registerNode":
        return levelFault(command, this.#level) ?? nodeChange(this.#nodes.register(command, time));
      case "joinNode":
        return this.#join(command, time);
      case "drainNode":
        return nodeChange(this.#nodes.drain(command.nodeId));
      case "markNode":
        return nodeChange(this.#nodes.mark(command));
      case "pauseRebalance":
        this.#rebalancePaused = command.paused;
        return unchanged;
      case "removeNode":
        return this.#remove(command.nodeId, time);
      case "setControllerVoters":
        return this.#setVoters(command);
      case "replaceControllerReplica":
        return this.#replaceController(command);
      case "endQuarantine":
        return nodeChange(this.#nodes.endQuarantine(command));
      case "createTopic":
        return this.#create(command, time);
      case "setTopicOwner":
        return this.#setOwner(command);
      case "deleteTopic":
        return this.#delete(command.topicId, time);
      case "confirmDeletions":
        for (const topicId of command.topicIds) this.#deleted.confirm(topicId, command.nodeId);
        return unchanged;
      case "forgetTopics":
        for (const topicId of command.topicIds) this.#deleted.forget(topicId, command.nodeId);
        return unchanged;
      case "addPartitions":
        return this.#addPartitions(command, time);
      case "assignReplicas":
        return this.#assign(command);
      case "replaceReplica":
        return this.#replaceReplica(command);
      case "releaseReplicas":
      case "confirmReplicas":
        return this.#advanceMove(command);
      case "alterConfigs":
        return this.#alterConfigs(command);
      case "alterPlacement":
        this.#placementDefaults = changeConfigs(this.#placementDefaults, command.changes);
        return unchanged;
      case "changeSecurity":
        return this.#security.apply(command.changes) ?? { ok: true, change: { kind: "security" } };
      case "allocateProducerIds":
        return this.#allocateProducerIds(command.count);
      default:
        return unreachable(command);
    }
  }

  /** The whole state, in an order that depends on the state alone. */
  data(): ClusterData {
    return {
      clusterId: this.#clusterId,
      nodes: this.#nodes.data(),
      topics: this.#names.map((name) => this.#byName.get(name)!),
      deleted: [...this.deleted.values()].sort((a, b) => (a.topicId < b.topicId ? -1 : 1)),
      nextProducerId: this.#nextProducerId,
      nextIncarnation: this.#nextIncarnation,
      level: this.#level,
      security: this.#security.data(),
      placementDefaults: this.#placementDefaults,
      rebalancePaused: this.#rebalancePaused,
    };
  }

  /** The state that data() told. */
  static of(data: ClusterData): ClusterState {
    const state = new ClusterState();
    state.#clusterId = data.clusterId;
    state.#nodes = NodeRegistry.of(data.nodes);
    for (const topic of data.topics) state.#insert(topic);
    for (const topic of data.deleted) state.#deleted.add(topic);
    state.#nextProducerId = data.nextProducerId;
    state.#nextIncarnation = data.nextIncarnation;
    state.#level = data.level;
    state.#security = new SecurityState(data.security);
    state.#placementDefaults = data.placementDefaults;
    state.#rebalancePaused = data.rebalancePaused;
    return state;
  }

  #format({ clusterId, level = firstLevel }: Command & { kind: "formatCluster" }): Applied {
    if (this.#clusterId !== null)
      return refuse("policy_violation", `Cannot format: the cluster is ${this.#clusterId}`);
    this.#clusterId = clusterId;
    return this.#levelIs({ ...level, held: false });
  }

  #raise(command: Command & { kind: "raiseLevel" }): Applied {
    const { level, version } = command;
    // Told again: who asks may not have heard the first answer.
    if (level === this.#level.level) return unchanged;
    const refusal = raiseFault(command, this.#level, this.#nodes);
    return refusal ?? this.#levelIs({ level, version, held: false });
  }

  #levelIs(level: CommittedLevel): Applied {
    this.#level = level;
    return { ok: true, change: { kind: "level", level } };
  }

  #join(command: Command & { kind: "joinNode" }, time: number): Applied {
    const refusal = levelFault(command, this.#level);
    if (refusal !== null) return refusal;
    const outcome = this.#nodes.join(command, time, this.#nextIncarnation);
    if (outcome.ok && outcome.before === null) this.#nextIncarnation += 1;
    return nodeChange(outcome);
  }

  #remove(nodeId: number, time: number): Applied {
    const outcome = this.#nodes.remove(nodeId, time);
    if (outcome.ok && outcome.node !== null) this.#deleted.removeNode(nodeId);
    return nodeChange(outcome);
  }

  #setVoters(command: Command & { kind: "setControllerVoters" }): Applied {
    const outcome = this.#nodes.setVoters(command);
    if (!outcome.ok) return outcome;
    return { ok: true, change: { kind: "controllerVoters", voters: this.controllerVoters } };
  }

  #replaceController(command: Command & { kind: "replaceControllerReplica" }): Applied {
    const outcome = this.#nodes.replaceController(command, this.#nextIncarnation);
    if (outcome.ok && outcome.node !== outcome.before) this.#nextIncarnation += 1;
    return nodeChange(outcome);
  }

  #create(command: Command & { kind: "createTopic" }, time: number): Applied {
    const { name, topicId, assignments, owner } = command;
    // The same command again: its first try was committed, and its sender did not hear of it.
    const known = this.#byId.get(topicId);
    if (known?.name === name) return unchanged;
    // It was, and somebody has deleted the topic since: its replicas are being dropped.
    if (this.deleted.has(topicId)) return unknownTopic(topicId);
    const replaced = this.#byId.get(command.replaces ?? "");
    const refusal =
      idTaken(name, known) ??
      // A copy that is replaced takes no writes: it is sealed (mirror/ownership.ts).
      (replaced
        ? refuseRevision(replaced, owner!.revision - 1)
        : (this.nameTaken(name) ?? this.nameHeld(name))) ??
      this.tooManyPartitions(name, assignments.length) ??
      this.#removedFault(name, assignments);
    if (refusal !== null) return refusal;
    const factor = command.explicitFactor === true ? (assignments[0]?.length ?? 1) : null;
    const topic: TopicState = {
      name,
      topicId,
      createdAt: time,
      assignments,
      configs: changeConfigs({}, command.configs),
      earlierCounts: [],
      factor,
      moves: new Map(),
      ...(owner && { owner }),
    };
    const deleted = replaced && this.#delete(replaced.topicId, time);
    this.#insert(topic);
    return {
      ok: true,
      change: { kind: "topicCreated", topic },
      ...(deleted?.ok && { first: deleted.change }),
    };
  }

  #setOwner({ topicId, partitions, owner }: Command & { kind: "setTopicOwner" }): Applied {
    const before = this.#byId.get(topicId);
    if (before === undefined) return unknownTopic(topicId);
    if (before.assignments.length !== partitions)
      return refuse(
        "precondition_failed",
        `Cannot change the owner of ${before.name}: it has grown`,
      );
    return (
      refuseRevision(before, owner.revision - 1) ?? this.#replace(before, { ...before, owner })
    );
  }

  /** A node was removed after the proposer had chosen it. */
  #removedFault(name: string, assignments: readonly Assignment[]): Refusal | null {
    if (this.removedNodes.size === 0) return null;
    for (const assignment of assignments)
      for (const { nodeId } of assignment)
        if (this.removedNodes.has(nodeId)) return placedOnRemoved(name, nodeId);
    return null;
  }

  /** topic_already_exists, or invalid_topic_exception for a name that collides; null when the name is free. */
  nameTaken(name: string): Refusal | null {
    // Kafka's words, to the full stop: Wolverine, MassTransit and many applications look for them instead of the code.
    if (this.#byName.has(name))
      return refuse("topic_already_exists", `Topic '${name}' already exists.`);
    const other = this.#collisions.get(collisionKey(name));
    if (other === undefined) return null;
    const detail = `Cannot create topic ${name}: it collides with ${other}, "." and "_" count as the same`;
    return refuse("invalid_topic_exception", detail);
  }

  /** invalid_partitions when `more` would pass the node's limit. */
  tooManyPartitions(name: string, more: number): Refusal | null {
    const max = limits.partitionsPerNodeMax;
    if (this.#partitions + more <= max) return null;
    const detail = `Cannot give topic ${name} ${more} more partitions: ${this.#partitions} of ${max} are in use`;
    return refuse("invalid_partitions", detail, { members: { partitionsPerNodeMax: max } });
  }

  #delete(topicId: string, time: number): Applied {
    const topic = this.#byId.get(topicId);
    if (topic === undefined) return unknownTopic(topicId);
    this.#byName.delete(topic.name);
    this.#byId.delete(topicId);
    this.#names.splice(this.position(topic.name), 1);
    this.#collisions.delete(collisionKey(topic.name));
    this.#partitions -= topic.assignments.length;
    const partitions = topic.assignments.length;
    this.#weigh(topic, -1);
    const counts = (nodeId: number): boolean => !this.removedNodes.has(nodeId);
    const holders = holdersOf(topic).filter(counts);
    // A node alone knows of each of its deletions, and in a lower level nobody can confirm one.
    const waits = this.nodes.size > 1 && this.#level.level >= commandRows.confirmDeletions.since;
    const quorums = waits ? quorumsOf(topic, counts) : [];
    this.#deleted.add({ topicId, name: topic.name, partitions, deletedAt: time, holders, quorums });
    return { ok: true, change: { kind: "topicDeleted", topic } };
  }

  #addPartitions(command: Command & { kind: "addPartitions" }, time: number): Applied {
    const before = this.#byId.get(command.topicId);
    if (before === undefined) return unknownTopic(command.topicId);
    if (before.assignments.length !== command.first) {
      const detail = `Cannot add partitions to ${before.name}: it must have ${command.first}, it has ${before.assignments.length}`;
      return refuse("invalid_partitions", detail);
    }
    const refusal =
      (command.ownerRevision === undefined
        ? refuseMirrored(before, "add partitions to")
        : refuseRevision(before, command.ownerRevision)) ??
      this.tooManyPartitions(before.name, command.assignments.length) ??
      this.#removedFault(before.name, command.assignments);
    if (refusal !== null) return refusal;
    this.#partitions += command.assignments.length;
    const assignments = [...before.assignments, ...command.assignments];
    const earlierCounts = [
      ...before.earlierCounts.filter(({ until }) => until + limits.idempotencyKeyAgeMsMax > time),
      { partitions: command.first, until: time },
    ];
    return this.#replace(before, { ...before, assignments, earlierCounts });
  }

  #assign(command: Command & { kind: "assignReplicas" }): Applied {
    const before = this.#byId.get(command.topicId);
    if (before === undefined) return unknownTopic(command.topicId);
    for (const { nodes, readers = [] } of command.changes) {
      const stranger = [...nodes, ...readers].find((nodeId) => !this.nodes.has(nodeId));
      if (stranger !== undefined) return placedOnRemoved(before.name, stranger);
    }
    const changed = reassign(before, command, {
      fresh: () => this.#nextIncarnation++,
      retains: this.#level.level >= commandRows.releaseReplicas.since,
    });
    const partitions = new Set(command.changes.map(({ partition }) => partition));
    return changed.ok ? this.#replace(before, changed.topic, partitions) : changed;
  }

  #replaceReplica(command: Command & { kind: "replaceReplica" }): Applied {
    const before = this.#byId.get(command.topicId);
    if (before === undefined) return unknownTopic(command.topicId);
    const topic = replace(before, command, () => this.#nextIncarnation++);
    return topic === null ? unchanged : this.#replace(before, topic, [command.partition]);
  }

  #advanceMove(command: Command & { kind: "releaseReplicas" | "confirmReplicas" }): Applied {
    const before = this.#byId.get(command.topicId);
    if (before === undefined) return unknownTopic(command.topicId);
    const topic =
      command.kind === "releaseReplicas" ? release(before, command) : confirm(before, command);
    if (topic === null) return unchanged;
    return "ok" in topic ? topic : this.#replace(before, topic, [command.partition]);
  }

  #alterConfigs(command: Command & { kind: "alterConfigs" }): Applied {
    const before = this.#byId.get(command.topicId);
    if (before === undefined) return unknownTopic(command.topicId);
    const late = command.ownerRevision && refuseRevision(before, command.ownerRevision);
    if (late) return late;
    const configs = changeConfigs(before.configs, command.changes);
    return this.#replace(before, { ...before, configs });
  }

  #allocateProducerIds(count: number): Applied {
    const first = this.#nextProducerId;
    this.#nextProducerId += count;
    return { ok: true, change: { kind: "producerIds", first, count } };
  }

  #insert(topic: TopicState): void {
    this.#names.splice(this.position(topic.name), 0, topic.name);
    this.#byName.set(topic.name, topic);
    this.#byId.set(topic.topicId, topic);
    this.#collisions.set(collisionKey(topic.name), topic.name);
    this.#partitions += topic.assignments.length;
    this.#weigh(topic, 1);
  }

  /** `touched`: all partitions that may differ, each once; left out: any. */
  #replace(before: TopicState, topic: TopicState, touched?: Iterable<number>): Applied {
    const partitions = [...(touched ?? topic.assignments.keys())].sort((a, b) => a - b);
    this.#weigh(before, -1, partitions);
    this.#weigh(topic, 1, partitions);
    this.#byName.set(topic.name, topic);
    this.#byId.set(topic.topicId, topic);
    return { ok: true, change: { kind: "topicChanged", topic, before, partitions } };
  }

  #weigh(topic: TopicState, sign: 1 | -1, partitions?: readonly number[]): void {
    for (const partition of partitions ?? topic.assignments.keys()) {
      if (topic.moves.get(partition)?.settled === false) this.#unsettled += sign;
      replicasOf(topic, partition).forEach(({ nodeId }, place) => {
        const { replicas, leads } = this.load(nodeId);
        const load = { replicas: replicas + sign, leads: leads + (place === 0 ? sign : 0) };
        if (load.replicas === 0) this.#loads.delete(nodeId);
        else this.#loads.set(nodeId, load);
      });
      for (const nodeId of nodesLeaving(topic, partition))
        this.#leaving.set(nodeId, (this.#leaving.get(nodeId) ?? 0) + sign);
    }
  }
}

const noLoad: NodeLoad = { replicas: 0, leads: 0 };

function nodeChange(outcome: NodeOutcome): Applied {
  if (!outcome.ok) return outcome;
  const { node, before } = outcome;
  return node === null ? unchanged : { ok: true, change: { kind: "nodeChanged", node, before } };
}

function idTaken(name: string, known: TopicState | undefined): Refusal | null {
  if (known === undefined) return null;
  const detail = `Cannot create topic ${name}: its id ${known.topicId} is that of ${known.name}`;
  return refuse("topic_already_exists", detail);
}

function placedOnRemoved(name: string, nodeId: number): Refusal {
  const detail = `Cannot place partitions of ${name} on node ${nodeId}: it is no member of the cluster`;
  return refuse("policy_violation", detail, { members: { nodeId } });
}

export function unknownTopic(topicId: string): Refusal {
  return refuse(
    "unknown_topic_or_partition",
    `The topic with id ${topicId} was deleted or never was`,
  );
}
