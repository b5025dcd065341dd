// What a watcher knows of a cluster: which node is down since when, who leads what, and how long nobody led.
//
//   a node says "I lead orders-0 in term 4"      proof that it was led just then      proof, proof, proof, ...
//   the node dies                                                                     no proof
//   another one says "I lead it in term 5"       the gap is over: from the last proof of term 4 to this one
//
// A claim counts only from the node that leads: what others believe of a leader may be old. So a gap is what a writer
// at this place could have seen, give or take the time between two questions. Promise: pure; told times in, state and
// events out. Left to others: asking (watch.ts), showing (watch-view.ts).

import { regionsOf, type RegionView } from "../../edge/client/region-view.ts";
import { partitionName, type ClusterAnswer, type PartitionsAnswer } from "./cluster-answers.ts";
import type { ConsumerLag, GroupRow, MemberRow, NodeRow } from "./cluster-answers.ts";

/** One answer of one node, as it knows things by itself. */
export interface Sight {
  readonly cluster: ClusterAnswer;
  readonly partitions: PartitionsAnswer;
  /** Monotonic ms at which the answer came. */
  readonly at: number;
}

export interface WatchedNode {
  row: NodeRow;
  /** "unheard": it does not answer here, but the others hear it. */
  state: "up" | "down" | "unheard";
  /** When the state began, monotonic ms. */
  since: number;
}

export interface WatchedRegion {
  nodeIds: readonly number[];
  /** "cut off": its nodes answer here, and say so. "down": none answers here or is heard by a node that does. */
  state: "up" | "cut off" | "down";
  /** Monotonic ms. */
  since: number;
}

/** How long nobody led a group. */
export interface Gap {
  /** Monotonic ms of its end. */
  readonly at: number;
  readonly ms: number;
  /** How long the watcher itself stood still in that time: so much less it may have been. */
  readonly ownMs: number;
  readonly from: number;
  readonly to: number;
}

export interface WatchedLog {
  /** "controller", "orders-0" */
  readonly name: string;
  /** Empty for the controller. */
  readonly topic: string;
  leader: number | null;
  term: number;
  /** Newest proof that it is led. */
  provenAt: number;
  /** How long the watcher has stood still since then. */
  ownMs: number;
  members: readonly MemberRow[];
  assigned: readonly number[];
  /** By its leader's own word, for what others pass on may be older; null: not heard yet. */
  replicas: Replicas | null;
  gap: Gap | null;
  /** When it was found without a leader; null: it has one. */
  lostAt: number | null;
}

/** Node ids, ascending. */
export interface Replicas {
  readonly voters: readonly number[];
  readonly learners: readonly number[];
}

export type WatchEvent =
  | {
      readonly kind: "region";
      readonly at: number;
      readonly region: string;
      readonly state: WatchedRegion["state"];
    }
  | { readonly kind: "nodeDown"; readonly at: number; readonly nodeId: number }
  | {
      readonly kind: "nodeUp";
      readonly at: number;
      readonly nodeId: number;
      /** null: it was down before the watch began. */
      readonly ms: number | null;
    }
  | { readonly kind: "nodeJoined"; readonly at: number; readonly nodeId: number }
  | { readonly kind: "nodeGone"; readonly at: number; readonly nodeId: number }
  | {
      readonly kind: "leaderLost";
      readonly at: number;
      readonly group: string;
      readonly from: number;
    }
  | {
      readonly kind: "moved";
      readonly at: number;
      readonly group: string;
      readonly from: Replicas;
      readonly to: Replicas;
    }
  | ({ readonly kind: "leader"; readonly group: string; readonly term: number } & Gap);

export const controllerName = "controller";

/** Between two questions to a node, and between two looks at what is known. */
export const lookMs = 100;
/** A look that comes so much too late was held up here. */
const pauseMsMin = 300;
/** Without a proof for so long a group counts as leaderless: three questions that were not answered. */
const proofMsMax = 450;
/** The others notice within about a second that a node is gone: what they hear for longer lives. */
const closedWayMs = 3_000;
/** A node that neither answers nor is heard for so long is down. */
const silenceMsMax = 450;

export class WatchModel {
  readonly nodes = new Map<number, WatchedNode>();
  /** Empty where there is only one. */
  readonly regions = new Map<string, WatchedRegion>();
  readonly groups = new Map<string, WatchedLog>();
  /** Consumer groups, the first ones by name. */
  consumers: readonly ConsumerLag[] = [];
  clusterId = "";
  /** Monotonic ms of the first answer. What has been so since then may have been so for much longer. */
  beganAt = Infinity;
  /** Of all topics; more than what is watched when there are very many. */
  partitions = 0;
  readonly #answeredAt = new Map<number, number>();
  readonly #answered = new Set<number>();
  /** Who was said to be up by somebody else, and when. */
  readonly #heardAt = new Map<number, number>();
  /** Nodes whose last answer said that their region is cut off. */
  readonly #cutOff = new Set<number>();
  /** Longest trip between regions: so much later an answer from afar may come. */
  #tripMs = 0;
  #events: WatchEvent[] = [];
  /** Newest look or answer. */
  #awakeAt = -Infinity;
  /** Before this nobody counts as silent. */
  #graceEnd = -Infinity;

  /** The events since the last call. */
  takeEvents(): readonly WatchEvent[] {
    return this.#events.splice(0);
  }

  /** A node has answered. */
  saw({ cluster, partitions, at }: Sight): void {
    this.#passOverOwnPause(at);
    const { nodeId, nodes, controller } = cluster;
    this.clusterId = cluster.clusterId;
    this.beganAt = Math.min(this.beganAt, at);
    this.#answeredAt.set(nodeId, at);
    this.#answered.add(nodeId);
    const regions = regionsOf(cluster);
    if (regions.some(({ state }) => state === "cut off")) this.#cutOff.add(nodeId);
    else this.#cutOff.delete(nodeId);
    for (const row of nodes)
      if (row.state === "up" && row.nodeId !== nodeId) this.#heardAt.set(row.nodeId, at);
    const { leader } = controller;
    const mayLag = leader !== null && leader !== nodeId && this.isInformed(leader);
    if (this.nodes.size === 0 || !(mayLag || this.#cutOff.has(nodeId))) {
      // A node that is cut off has not heard who came and went since; a follower hears it after its leader.
      // The list counts only those that the key may describe.
      this.partitions = Math.max(partitions.total, cluster.partitions);
      this.#takeNodes(nodes, at);
      this.#takeRegions(regions, at);
    }
    this.#take({ ...controller, name: controllerName, topic: "", assigned: [] }, nodeId, at);
    for (const one of partitions.items)
      this.#take({ ...one, name: partitionName(one) }, nodeId, at);
    // A follower's list may lack a new topic.
    this.#forget(partitions, (group) => group.leader === nodeId);
  }

  /** Whether the node answers, and from a region that can ask the leaders. */
  isInformed(nodeId: number): boolean {
    return this.nodes.get(nodeId)?.state === "up" && !this.#cutOff.has(nodeId);
  }

  /** What leaders told of members and lags; of a node that asked them. */
  sawLags(partitions: PartitionsAnswer, cluster: ClusterAnswer): void {
    const told = [
      ...partitions.items.map((one) => ({ name: partitionName(one), members: one.members })),
      { name: controllerName, members: cluster.controller.members },
    ];
    for (const { name, members } of told) {
      const group = this.groups.get(name);
      if (group !== undefined && members.length > 0) group.members = members;
    }
    for (const one of partitions.items) this.#takeReport(partitionName(one), one);
    // Without members it is only what a follower believes.
    if (cluster.controller.members.length > 0) this.#takeReport(controllerName, cluster.controller);
    this.#forget(partitions, () => true);
  }

  /** Time has passed: who is silent is down, what nobody claims is leaderless. To be called each `lookMs`. */
  look(at: number): void {
    this.#passOverOwnPause(at);
    if (at < this.#graceEnd) return;
    for (const node of this.nodes.values()) this.#judgeNode(node, at);
    for (const [name, region] of this.regions) this.#judgeRegion(name, region, at);
    for (const group of this.groups.values()) {
      if (group.leader === null || group.lostAt !== null || !this.#isSilent(group, at)) continue;
      group.lostAt = group.provenAt;
      this.#events.push({ kind: "leaderLost", at, group: group.name, from: group.leader });
    }
  }

  /** The watcher itself stood still (a busy machine): nobody is called silent before it has asked again. */
  #passOverOwnPause(at: number): void {
    const pausedMs = at - this.#awakeAt - lookMs;
    this.#awakeAt = at;
    if (pausedMs < pauseMsMin || pausedMs === Infinity) return;
    this.#graceEnd = at + proofMsMax + this.#tripMs;
    for (const group of this.groups.values()) group.ownMs += pausedMs;
  }

  /** A leader whose door cannot be asked from here proves nothing: the others' word must do. */
  #isSilent({ leader, provenAt }: WatchedLog, at: number): boolean {
    if (at - provenAt < proofMsMax + this.#tripMs) return false;
    return leader === null || !this.#isOutOfReach(leader, at);
  }

  /** The others hear it, and this watcher does not: never did, or for so long that it is the way that is closed. */
  #isOutOfReach(nodeId: number, at: number): boolean {
    const node = this.nodes.get(nodeId);
    if (node?.state !== "unheard") return false;
    return !this.#answered.has(nodeId) || at - node.since > closedWayMs;
  }

  #takeNodes(rows: readonly NodeRow[], at: number): void {
    const isFirst = this.nodes.size === 0;
    for (const row of rows) {
      const known = this.nodes.get(row.nodeId);
      if (known !== undefined) known.row = row;
      else {
        // It has not been asked yet: its silence counts from now on.
        this.#answeredAt.set(row.nodeId, row.state === "up" ? at : -Infinity);
        this.nodes.set(row.nodeId, { row, state: row.state, since: at });
        if (!isFirst) this.#events.push({ kind: "nodeJoined", at, nodeId: row.nodeId });
      }
    }
    this.#dropGone(rows, at);
  }

  #dropGone(rows: readonly NodeRow[], at: number): void {
    if (rows.length === 0) return;
    for (const nodeId of this.nodes.keys()) {
      if (rows.some((row) => row.nodeId === nodeId)) continue;
      this.nodes.delete(nodeId);
      this.#events.push({ kind: "nodeGone", at, nodeId });
    }
  }

  #takeRegions(told: readonly RegionView[], at: number): void {
    for (const name of this.regions.keys())
      if (!told.some((one) => one.name === name)) this.regions.delete(name);
    for (const { name, nodeIds, state, tripMs } of told) {
      const first = { state: state === "unreachable" ? "down" : state, since: at } as const;
      this.regions.set(name, { ...(this.regions.get(name) ?? first), nodeIds });
      this.#tripMs = Math.min(silenceMsMax, Math.max(this.#tripMs, tripMs ?? 0));
    }
  }

  #judgeRegion(name: string, region: WatchedRegion, at: number): void {
    const living = region.nodeIds.filter((id) => this.nodes.get(id)?.state !== "down");
    const isCutOff =
      living.some((id) => this.#cutOff.has(id)) && !living.some((id) => this.isInformed(id));
    const state = living.length === 0 ? "down" : isCutOff ? "cut off" : "up";
    if (state === region.state) return;
    region.state = state;
    region.since = at;
    this.#events.push({ kind: "region", at, region: name, state });
  }

  #judgeNode(node: WatchedNode, at: number): void {
    const { nodeId } = node.row;
    const isFresh = (seen: number | undefined): boolean =>
      seen !== undefined && at - seen < silenceMsMax + this.#tripMs;
    const answers = isFresh(this.#answeredAt.get(nodeId));
    const heard = isFresh(this.#heardAt.get(nodeId));
    const state = answers ? "up" : heard ? "unheard" : "down";
    if (state === node.state) return;
    const { state: before, since } = node;
    node.state = state;
    // It went down when it was last seen, not when that was noticed.
    const lastSeen = Math.max(this.#answeredAt.get(nodeId) ?? 0, this.#heardAt.get(nodeId) ?? 0);
    node.since = state === "down" && lastSeen > 0 ? lastSeen : at;
    const ms = since > this.beganAt ? at - since : null;
    if (state === "down") this.#events.push({ kind: "nodeDown", at, nodeId });
    else if (before === "down") this.#events.push({ kind: "nodeUp", at, nodeId, ms });
  }

  #take(
    told: {
      readonly name: string;
      readonly topic: string;
      readonly leader: number | null;
      readonly term: number;
      readonly members: readonly MemberRow[];
      readonly assigned: readonly number[];
    },
    from: number,
    at: number,
  ): void {
    const known = this.groups.get(told.name);
    if (known === undefined) {
      const { name, topic, leader, term, members, assigned } = told;
      const provenAt = at;
      this.groups.set(name, {
        name,
        topic,
        leader,
        term,
        provenAt,
        ownMs: 0,
        members,
        assigned,
        replicas: leader === from ? replicasOf(members) : null,
        gap: null,
        lostAt: null,
      });
      return;
    }
    known.assigned = told.assigned;
    if (told.leader === null || told.term < known.term) return;
    if (told.leader !== from && !this.#isOutOfReach(told.leader, at)) return;
    if (told.members.length > 0) known.members = told.members;
    this.#proven(known, { leader: told.leader, term: told.term, at, isOwn: told.leader === from });
    if (told.leader === from) this.#placed(known, replicasOf(told.members), at);
  }

  /** A node knows by itself only the leaders of its own replicas. For the others a report must do, until their leader speaks. */
  #takeReport(name: string, { leader, term }: GroupRow): void {
    const [group, at] = [this.groups.get(name), this.#awakeAt];
    if (group === undefined || leader === null) return;
    // Nobody claims the higher term any more: the topic was made again, or the log recovered from an older copy.
    if (group.lostAt !== null) group.term = Math.min(group.term, term);
    if (term < group.term) return;
    if (group.leader === null || this.#isOutOfReach(leader, at))
      this.#proven(group, { leader, term, at, isOwn: false });
  }

  #placed(group: WatchedLog, to: Replicas | null, at: number): void {
    const { name, replicas: from } = group;
    if (to === null) return;
    group.replicas = to;
    if (from !== null && JSON.stringify(from) !== JSON.stringify(to))
      this.#events.push({ kind: "moved", at, group: name, from, to });
  }

  #proven(
    group: WatchedLog,
    { leader, term, at, isOwn }: { leader: number; term: number; at: number; isOwn: boolean },
  ): void {
    const { leader: from, provenAt, ownMs } = group;
    group.provenAt = at;
    group.ownMs = 0;
    group.term = term;
    const wasLost = group.lostAt !== null;
    group.lostAt = null;
    if (from === leader && (!wasLost || !isOwn)) return;
    group.leader = leader;
    if (from === null) return;
    group.gap = { at, ms: at - provenAt, ownMs: Math.round(ownMs), from, to: leader };
    this.#events.push({ kind: "leader", group: group.name, term, ...group.gap });
  }

  /** Groups of deleted topics are forgotten, when the whole list was told by who `wouldKnow` them. */
  #forget({ items, total }: PartitionsAnswer, wouldKnow: (group: WatchedLog) => boolean): void {
    if (items.length < total) return;
    const told = new Set([controllerName, ...items.map(partitionName)]);
    for (const [name, group] of this.groups)
      if (!told.has(name) && wouldKnow(group)) this.groups.delete(name);
  }
}

function replicasOf(members: readonly MemberRow[]): Replicas | null {
  if (members.length === 0) return null;
  const sorted = members.toSorted((a, b) => a.nodeId - b.nodeId);
  return {
    voters: sorted.flatMap(({ nodeId, voter }) => (voter ? nodeId : [])),
    learners: sorted.flatMap(({ nodeId, voter }) => (voter ? [] : nodeId)),
  };
}
