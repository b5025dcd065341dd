// Where the cluster's metadata wants the replicas of a log, as this node's state of it says.
//
// Promise: a few map look-ups; a log that is not there has no nodes. Left to others: changing it, and how replicas are
// created and removed (cluster/), what the log's own configuration says by now (consensus).

import {
  initialMembersOf,
  isGone,
  moveOf,
  partitionOf,
  placeOf,
} from "../cluster/initial-members.ts";
import type { NodeState } from "../cluster/cluster-state.ts";
import type { Controller } from "../cluster/controller.ts";
import { defaultFactorMax, idsOf, Layout } from "../cluster/layout.ts";
import type { Quarantine } from "../cluster/quarantine.ts";
import type { Survivor } from "../cluster/recovery.ts";
import { regionOf } from "../cluster/regions.ts";
import { isCopy } from "../cluster/topic-owner.ts";
import { settingsOf, type ConfigValues } from "../cluster/topic-settings.ts";
import { replicasOf, type TopicState } from "../cluster/topic-state.ts";
import { type ReplicaIdentity, topicIdOf } from "../consensus/identity.ts";
import type { InitialMembers, Provenance } from "../consensus/replica.ts";

type Metadata = Pick<Controller, "state" | "isDeleted">;

export class Assignments {
  readonly nodeId: number;
  readonly #metadata: Metadata;
  readonly #quarantine: Quarantine | null;
  readonly #survivor: Survivor | null;

  constructor(
    metadata: Metadata,
    nodeId: number,
    quarantine: Quarantine | null = null,
    survivor: Survivor | null = null,
  ) {
    this.#survivor = survivor;
    this.#quarantine = quarantine;
    this.#metadata = metadata;
    this.nodeId = nodeId;
  }

  /** This node is the whole cluster. */
  get isAlone(): boolean {
    return this.#metadata.state.nodes.size < 2;
  }

  /** It leads the log as soon as that is used. Not so one that needs a node which was removed by force. */
  leadsAlone(logId: string): boolean {
    if (!this.isAlone) return false;
    if (this.#metadata.state.removedNodes.size === 0) return true;
    const voters = this.settled(logId);
    return voters.length === 1 && voters[0].nodeId === this.nodeId;
  }

  /** Wanted replicas, the preferred leader first; empty for a log that is not there (any more). */
  of(logId: string): readonly ReplicaIdentity[] {
    const place = placeOf(logId);
    if (place === null) return [];
    return this.#metadata.state.topicById(place.topicId)?.assignments[place.partition] ?? [];
  }

  /** of(), where those are known to be the voters; none during a move, or after a recovery while lost nodes are still wanted. */
  settled(logId: string): readonly ReplicaIdentity[] {
    return moveOf(this.#metadata.state, logId)?.settled === false ? [] : this.of(logId);
  }

  /** Nodes that may lead or know who does: those of of(), then those that are not wanted and may still vote, as during a move
   *  or after a recovery. */
  nodesToAsk(logId: string): readonly number[] {
    const leaving = moveOf(this.#metadata.state, logId)?.removing ?? [];
    return [...new Set(idsOf([...this.of(logId), ...leaving]))];
  }

  /** of(), and the learners behind them. */
  withReaders(logId: string): readonly ReplicaIdentity[] {
    const known = partitionOf(this.#metadata.state, logId);
    return known === null ? [] : replicasOf(known.topic, known.partition);
  }

  /** All nodes of the regions in which placement.readers wants a replica, also silent ones, but none that is drained. */
  possibleReaders(logId: string): readonly NodeState[] {
    const { state } = this.#metadata;
    const topic = this.#topicStateOf(logId);
    if (topic === null || this.of(logId).length < defaultFactorMax) return [];
    const { nodes, readerRegions } = Layout.of(state, topic.configs);
    return nodes.filter(
      ({ region, maintenance }) =>
        maintenance !== "drain" && readerRegions.includes(regionOf(region) ?? ""),
    );
  }

  /** The log is there, or was: asking again later would tell nothing else. */
  knows(logId: string): boolean {
    const place = placeOf(logId);
    if (place === null || this.#metadata.state.deleted.has(place.topicId)) return true;
    return this.of(logId).length > 0;
  }

  /** Name of the log's topic; "" where it is not there (any more). */
  topicOf(logId: string): string {
    return this.#topicStateOf(logId)?.name ?? "";
  }

  /** Of the log's topic (topic-owner.ts). */
  provenanceOf(logId: string): Provenance | undefined {
    const topic = this.#topicStateOf(logId);
    if (!topic?.owner) return undefined;
    return { isCopy: isCopy(topic), termBase: topic.owner.termBase ?? 0 };
  }

  /** Its topic may have records before the local start, which only a replica's state tells. */
  isTiered(logId: string): boolean {
    const topic = this.#topicStateOf(logId);
    return topic?.configs["remote.storage.enable"] === "true";
  }

  isCompacted(logId: string, defaults: ConfigValues): boolean {
    const topic = this.#topicStateOf(logId);
    return topic !== null && settingsOf(topic.configs, defaults).compaction !== null;
  }

  /** For a person: "orders-0"; the log's id where the topic is not there (any more). */
  nameOf(logId: string): string {
    const place = placeOf(logId);
    const topic = place === null ? null : this.#metadata.state.topicById(place.topicId);
    return place === null || topic === null ? logId : `${topic.name}-${place.partition}`;
  }

  /** How the replica on this node is created; null: none belongs here. */
  initialMembersHere(logId: string): InitialMembers | null {
    return initialMembersOf(this.#metadata.state, logId, this.nodeId);
  }

  /** The replica on this node must be neither opened nor created for now. */
  isQuarantined(logId: string): boolean {
    return this.#quarantine?.holds(logId) === true;
  }

  /** A committed record says that this node's replica of that incarnation is out of the log for good, and no recovery is
   *  about to take it back. */
  isGone(logId: string, incarnation: number): boolean {
    if (this.#metadata.isDeleted(topicIdOf(logId))) return true;
    if (!isGone(this.#metadata.state, logId, { nodeId: this.nodeId, incarnation })) return false;
    return this.of(logId).length === 0 || this.#survivor?.keeps(logId) !== true;
  }

  isInDoubt(logId: string, replica: ReplicaIdentity): boolean {
    return isInDoubt(replica, this.of(logId), this.#metadata.state.nodes);
  }

  /** Without its zone; "" when it told none. */
  regionOf(nodeId: number): string {
    return regionOf(this.#metadata.state.nodes.get(nodeId)?.region ?? null) ?? "";
  }

  #topicStateOf(logId: string): TopicState | null {
    return this.#metadata.state.topicById(topicIdOf(logId));
  }
}

/** Whether a replica has a successor among those that are assigned, or is from before its node's quarantine. */
export function isInDoubt(
  { nodeId, incarnation }: ReplicaIdentity,
  assigned: readonly ReplicaIdentity[],
  nodes: ReadonlyMap<number, NodeState>,
): boolean {
  const node = nodes.get(nodeId);
  // Both come from one counter.
  if (node?.quarantined === true && incarnation < node.controllerIncarnation) return true;
  return assigned.some((one) => one.nodeId === nodeId && one.incarnation > incarnation);
}
