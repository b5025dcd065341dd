// The cluster as one node sees it: nodes, who leads what, and the wishes of an operator (transfer, removal).
//
// Promise: what is told is knowledge, never a guess: a leader that is not known is null; looking wakes no idle log.
// Left to others: placing replicas and moving them (cluster/), reaching their leaders (partition-log.ts).

import { addressText } from "../address.ts";
import { controllerLogId, type Controller } from "../cluster/controller.ts";
import { placeOf } from "../cluster/initial-members.ts";
import { chosenFactor, idsOf, Layout } from "../cluster/layout.ts";
import { preferLeader } from "../cluster/leaderships.ts";
import { upgradeHere } from "../cluster/level-rise.ts";
import { metadataBarrier } from "../cluster/refresh-metadata.ts";
import type { NodeState } from "../cluster/cluster-state.ts";
import { hangingMs } from "../consensus/liveness/node-health.ts";
import type { ReplicaHost } from "../consensus/replica.ts";
import { doubted, refuse, type Done, type Refusal } from "../errors.ts";
import type { Journal } from "../journal/journal.ts";
import { limits } from "../limits.ts";
import { majorityOf } from "../majority.ts";
import { sleep, type World } from "../world.ts";
import type { Assignments } from "./assignments.ts";
import type {
  ClusterNode,
  ClusterStatus,
  ControllerStatus,
  LogPlace,
  LogStatus,
  PartitionLeader,
  PartitionStatus,
} from "./broker.ts";
import { membersOf } from "../partition/report.ts";
import type { PartitionReports } from "./leader-reports.ts";
import type { PartitionLog } from "./partition-log.ts";
import type { PartitionLogs } from "./partition-logs.ts";
import { lags, seekLeader } from "./regions/regions.ts";
import { describeControllerCall, verbs } from "./partition-verbs.ts";
import { reportsAwake, type Topic, type Topics } from "./topics.ts";
import { unknownTopic } from "./unknown-names.ts";

/** How long another node may take to tell of the controller, ms, ... */
const askMs = 3_000;
/** ... and to hand over a leadership. */
const transferMs = 10_000;

/** The target of a transfer may just have started: how long its leader is asked again, and after what pause, ms. */
const targetWaitMs = 3_000;
const targetPauseMs = 200;

/** Readers are sent to a replica that is no further behind, ms. */
const freshMs = 1_000;

/** What of the cluster is asked for. */
export interface ClusterQuery {
  /** Only this topic's partitions. */
  readonly topic?: string;
  /** Left out: every topic. */
  readonly shows?: (topic: string) => boolean;
  /** Only partitions behind this one, by topic name and partition. */
  readonly after?: { readonly topic: string; readonly partition: number };
  /** Partitions at most; limits.listPageMax when left out. */
  readonly limit?: number;
  /** What this node knows by itself; nobody is asked, nothing is waited for (members only where it leads). */
  readonly local?: boolean;
  /** Tells the nodes' `leads`. Cost: O(partitions); unless `local`, the leaders of those without a replica here are asked. */
  readonly countsLeads?: boolean;
}

export interface ClusterViewParts {
  readonly world: World;
  readonly controller: Controller;
  readonly journal: Pick<Journal, "health">;
  readonly topics: Topics;
  readonly logs: PartitionLogs;
  readonly assignments: Pick<Assignments, "isInDoubt" | "nameOf" | "nodesToAsk">;
  readonly nodeId: number;
  /** replica.lag.time.max.ms. */
  readonly lagMsMax: number;
  /** Whether packets reach a node now, or it is this one. */
  readonly reachable: (nodeId: number) => boolean;
  readonly host: Pick<ReplicaHost, "clock" | "tripMs" | "bootIdOf" | "isUnfit" | "peers">;
}

interface Place {
  readonly topic: Topic;
  readonly partition: number;
}

export class ClusterView {
  readonly #parts: ClusterViewParts;

  constructor(parts: ClusterViewParts) {
    this.#parts = parts;
  }

  leaderOf(name: string, partition: number): PartitionLeader | null {
    const { topics, controller, assignments, reachable } = this.#parts;
    const topic = topics.byName(name);
    const nodeId = topic?.leaderOf(partition) ?? null;
    if (topic === null || nodeId === null) return null;
    // Without a replica here it is only remembered, and who is sent there brings no answer that would correct it.
    const mayLead = assignments.nodesToAsk(topic.logId(partition)).includes(nodeId);
    if (!mayLead || !reachable(nodeId)) return null;
    const { leaderEpoch } = topic.bounds(partition);
    return { nodeId, leaderEpoch, http: controller.state.nodes.get(nodeId)?.http ?? null };
  }

  freshReplicas(name: string, partition: number): readonly number[] {
    const members = this.#parts.topics.byName(name)?.log(partition)?.here?.replica.progress() ?? [];
    const fresh = members.filter(
      ({ behindMs, follows, identity }) =>
        follows && behindMs < freshMs && this.reaches(identity.nodeId),
    );
    return fresh.map(({ identity }) => identity.nodeId);
  }

  followerState(name: string, partition: number): "serving" | "lagging" | null {
    const { topics, logs } = this.#parts;
    const log = topics.byName(name)?.log(partition);
    if (!log?.here || log.isLedHere) return null;
    // No look, but a read: it is served or refused here, so nothing else would begin an election.
    seekLeader(log);
    return lags([log], logs.regions.marks.trustedAgeMs(log.here.replica)) ? "lagging" : "serving";
  }

  async status(of: ClusterQuery = {}): Promise<ClusterStatus | Refusal> {
    const { controller, topics, nodeId, logs } = this.#parts;
    const named = of.topic === undefined ? null : topics.byName(of.topic);
    if (of.topic !== undefined && named === null) return unknownTopic(of.topic);
    const all = named === null || of.countsLeads === true ? topics.all() : [];
    const asked = named === null ? all.filter(({ name }) => of.shows?.(name) !== false) : [named];
    const shown = pageOf(asked, of);
    const logIds = shown.map(({ topic, partition }) => topic.logId(partition));
    const isLocal = of.local === true;
    const [controllerGroup, reports] = await Promise.all([
      this.controllerGroup(isLocal),
      isLocal ? logs.reportsHere(logIds) : reportsAwake(logs, logIds),
      !isLocal && of.countsLeads === true ? this.#learnLeaders(all) : null,
    ]);
    if (!isLocal) logs.noteLeaders(reports);
    const leads = of.countsLeads === true ? this.#leads(all) : null;
    return {
      clusterId: controller.state.clusterId ?? "",
      nodeId,
      nodes: this.nodes().map((node) => ({
        ...node,
        leads: leads && (leads.get(node.nodeId) ?? 0),
      })),
      level: upgradeHere(controller),
      controller: controllerGroup,
      partitions: shown.map((place) => this.#partition(place, reports, of)),
      partitionsTotal: asked.reduce((sum, { partitions }) => sum + partitions, 0),
    };
  }

  async transferLeadership(of: LogPlace, toNode: number, order?: "kept"): Promise<Done> {
    if (of === "controller") return await this.#transferController(toNode);
    const { topics, controller } = this.#parts;
    const log = topics.logOf(of.topic, of.partition);
    if ("ok" in log) return log;
    const moved = await this.#transferPartition(log, toNode);
    if (!moved.ok || order === "kept") return moved;
    const place = placeOf(log.logId)!;
    // Another node may just have changed which replica is preferred.
    const current = await metadataBarrier(controller, transferMs);
    const preferred = current.ok ? await preferLeader(controller, place, toNode) : current;
    if (preferred.ok) return moved;
    const detail = `Node ${toNode} leads, but may give the leadership back. ${preferred.detail}`;
    return doubted({ ...preferred, detail });
  }

  reaches(nodeId: number): boolean {
    return this.#parts.reachable(nodeId);
  }

  isInMinority(): boolean {
    return !this.#reachesMost(this.#controllerVoters);
  }

  strandedPeers(): readonly number[] {
    const heard = this.#parts.host.peers().filter(({ live }) => live);
    const most = majorityOf(heard.length + 1);
    return idsOf(heard.filter(({ reachedCount = Infinity }) => reachedCount + 1 < most));
  }

  mayFallBehind(): boolean {
    const { journal, host } = this.#parts;
    const { state, isStopped, oldestFlushMs } = journal.health();
    if (isStopped !== true && oldestFlushMs < hangingMs) return false;
    const voters = this.#controllerVoters;
    const fit = host.peers().filter((peer) => peer.hearsUs && peer.healthy);
    // Where all disks are full, callers must get in to make room. Else a full one counts: it may still take metadata.
    if (state === "full" && fit.every((peer) => peer.isFull)) return false;
    return fit.filter(({ nodeId }) => voters.includes(nodeId)).length >= majorityOf(voters.length);
  }

  needs(nodeIds: readonly number[]): boolean {
    return this.#parts.topics
      .all()
      .some(({ state }) =>
        state.assignments.some(
          (all) =>
            all.filter(({ nodeId }) => !nodeIds.includes(nodeId)).length < majorityOf(all.length),
        ),
      );
  }

  likelyLeader(voters: readonly number[]): number {
    const { controller, logs, nodeId, reachable, host } = this.#parts;
    const { map } = logs.regions;
    // Not one of another region: the readers of a region that is cut off stay at home.
    const isNear = (one: number) => controller.state.nodes.has(one) && map.of(one) === map.own;
    const beyond = this.beyondCut(voters).find(isNear);
    const fit = voters.find((one) => reachable(one) && !host.isUnfit(one));
    return beyond ?? fit ?? voters.find(reachable) ?? nodeId;
  }

  /** The voters of a log (left out: of the controller) that may have a leader among them of which this node cannot hear.
   *  Empty unless it is in a minority, both of them and of the cluster. */
  beyondCut(voters: readonly number[] = this.#controllerVoters): readonly number[] {
    if (this.#reachesMost(voters) || !this.isInMinority()) return [];
    return voters.filter((one) => !this.reaches(one));
  }

  get #controllerVoters(): readonly number[] {
    return idsOf(this.#parts.controller.replica.members.voters);
  }

  #reachesMost(nodeIds: readonly number[]): boolean {
    return nodeIds.filter(this.#parts.reachable).length >= majorityOf(nodeIds.length);
  }

  /** What this node, as the controller's leader, tells of it; null: it does not lead. */
  controllerHere(): ControllerStatus | null {
    const { controller, nodeId, lagMsMax } = this.#parts;
    if (!controller.leads) return null;
    const { role, members, lastIndex } = controller.replica;
    const told = membersOf(controller.replica, lagMsMax);
    return { leader: nodeId, term: role.term, joint: members.joint, members: told, lastIndex };
  }

  /** Why this node is cut off though it knows the controller's leader: it only hears that one; null: it is not. */
  unheardReason(): string | null {
    const { controller, reachable } = this.#parts;
    if (controller.reachesLeader || !this.isInMinority()) return null;
    const away = new Set(this.#controllerVoters.filter((nodeId) => !reachable(nodeId)));
    return `node ${controller.leaderId} leads the controller, but this node reaches neither it nor a majority (no connection to node ${[...away].sort((a, b) => a - b).join(" and ")})`;
  }

  /** Why the controller commits nothing though it has a leader, whom the heartbeats of stuck nodes keep in office; null: it can. */
  noMajorityReason(): string | null {
    const { host, reachable } = this.#parts;
    const voters = this.#controllerVoters;
    const stuck = idsOf(host.peers().filter((one) => one.isStuck && voters.includes(one.nodeId)));
    const able = voters.filter((nodeId) => reachable(nodeId) && !stuck.includes(nodeId));
    const majority = majorityOf(voters.length);
    if (stuck.length === 0 || able.length >= majority) return null;
    const away = voters.filter((nodeId) => !reachable(nodeId));
    const missing = away.length === 0 ? "" : `; no connection to node ${away.join(" and ")}`;
    return `${able.length} of the controller's ${voters.length} voters can write, ${majority} are needed (the disk or the line of node ${stuck.join(" and ")} has failed or hangs${missing})`;
  }

  /** Why the controller has no leader, as far as this node can tell: whom it reaches of those who vote. `full`: nodes without
   *  room on their disks. */
  noLeaderReason(full: readonly number[]): string {
    const { reachable } = this.#parts;
    const voters = [...new Set(this.#controllerVoters)];
    const away = voters.filter((nodeId) => !reachable(nodeId));
    const majority = majorityOf(voters.length);
    const here = voters.length - away.length;
    const withoutRoom = voters.filter((nodeId) => full.includes(nodeId) && reachable(nodeId));
    if (here >= majority && here - withoutRoom.length < majority)
      return `the controller has no leader, and the disk of node ${withoutRoom.join(" and ")} is full: a vote needs a few bytes there. Make room, but delete no file of the data folder`;
    if (away.length === 0)
      return "the controller has no leader; an election is under way. If this lasts, too many voters are damaged: rivulet cluster recover shows what is left";
    const named = away.join(" and ");
    if (here >= majority)
      return `the controller has no leader; an election is under way, or its leader is out of reach (no connection to node ${named})`;
    return `the controller has no leader: ${here} of its ${voters.length} voters can be reached, ${majority} are needed (no connection to node ${named}). Start what is down; if addresses have changed, with --join and the new URL of another node. Only if it is lost for good: rivulet cluster recover`;
  }

  async #transferPartition(log: PartitionLog, toNode: number): Promise<Done> {
    const { world, assignments } = this.#parts;
    const until = world.monotonic() + targetWaitMs;
    for (;;) {
      const moved = await log.atLeader(verbs.transfer, { toNode });
      if (moved.ok) return moved;
      if (moved.code !== "not_enough_replicas" || world.monotonic() >= until)
        return { ...moved, detail: moved.detail.replace(log.logId, assignments.nameOf(log.logId)) };
      await sleep(world, targetPauseMs);
    }
  }

  async #transferController(toNode: number): Promise<Done> {
    const { controller, logs, nodeId } = this.#parts;
    const { leaderId, replica } = controller;
    if (controller.leads)
      return toNode === nodeId ? { ok: true } : await replica.transferLeadership(toNode);
    if (leaderId === toNode) return { ok: true };
    // Just elected, it is named the leader before it can act as one.
    if (leaderId === 0 || leaderId === nodeId)
      return refuse("not_leader_or_follower", "The controller has no leader that could hand over");
    const asked = { to: leaderId, logId: controllerLogId, timeoutMs: transferMs };
    return await logs.peers.ask(verbs.transfer, { toNode }, asked, { expires: true });
  }

  /** As its leader tells; without members if that one does not, or is another node and `isLocal`. */
  async controllerGroup(isLocal: boolean): Promise<ControllerStatus> {
    const here = this.controllerHere();
    if (here !== null) return here;
    const { controller, logs, nodeId } = this.#parts;
    const { leaderId } = controller;
    const { term } = controller.replica.role;
    const unknown = { leader: leaderId === 0 ? null : leaderId, term, joint: false, members: [] };
    if (isLocal || leaderId === 0 || leaderId === nodeId) return unknown;
    const asked = { to: leaderId, timeoutMs: askMs };
    const told = await logs.peers.ask(describeControllerCall, {}, asked);
    return told.ok ? told.status : unknown;
  }

  nodes(): readonly Omit<ClusterNode, "leads">[] {
    const { controller, reachable, host, nodeId: own } = this.#parts;
    const { state } = controller;
    return [...state.nodes.values()]
      .sort((a, b) => a.nodeId - b.nodeId)
      .map((node) => ({
        ...shownOf(node),
        state: reachable(node.nodeId) ? ("up" as const) : ("down" as const),
        replicas: state.replicasOn(node.nodeId),
        unconfirmedDeletions: state.deletionsAwaiting(node.nodeId).size,
        bootId: host.bootIdOf(node.nodeId),
        tripMs: host.tripMs(node.nodeId),
        clockAheadMs:
          node.nodeId === own ? host.clock.aheadMs : host.clock.peerAheadMs(node.nodeId),
      }));
  }

  /** By node: how many partitions it is known to lead. */
  #leads(topics: readonly Topic[]): ReadonlyMap<number, number> {
    const leads = new Map<number, number>();
    for (const topic of topics)
      for (const logId of topic.logIds()) {
        const leader = this.#parts.logs.reachedLeaderOf(logId);
        if (leader !== null) leads.set(leader, (leads.get(leader) ?? 0) + 1);
      }
    return leads;
  }

  /** Asks who leads the logs of which this node does not hear by itself. Of more than a page only those without a known
   *  leader: a watcher asks each second. */
  async #learnLeaders(topics: readonly Topic[]): Promise<void> {
    const { logs } = this.#parts;
    const unheard = topics
      .flatMap((topic) => topic.logIds())
      .filter((logId) => !logs.isFollowed(logId));
    const isFew = unheard.length <= limits.listPageMax;
    await logs.learnLeaders(unheard.filter((id) => isFew || logs.reachedLeaderOf(id) === null));
  }

  #partition(
    { topic, partition }: Place,
    reports: PartitionReports,
    of: ClusterQuery,
  ): PartitionStatus {
    const logId = topic.logId(partition);
    const report = reports.get(logId);
    const bounds = report?.bounds ?? topic.bounds(partition);
    const { state } = this.#parts.controller;
    const layout = Layout.of(state, topic.state.configs);
    const assigned = topic.state.assignments[partition];
    const status: LogStatus = {
      leader:
        report?.leader ?? (of.local === true ? this.#parts.logs.reachedLeaderOf(logId) : null),
      term: report?.term ?? this.#parts.logs.termOf(logId) ?? bounds.leaderEpoch,
      joint: report?.joint ?? false,
      members: (report?.members ?? []).map((member) => ({
        ...member,
        voter: member.voter && !this.#parts.assignments.isInDoubt(logId, member),
      })),
    };
    return {
      topic: topic.name,
      partition,
      assigned: idsOf(assigned),
      replicationFactor: layout.factor(chosenFactor(topic.state, partition)),
      logStartOffset: bounds.logStartOffset,
      highWatermark: bounds.highWatermark,
      ...status,
    };
  }
}

function shownOf(node: NodeState) {
  const { nodeId, version, levels, http, peer, region, kafka, registeredAt, maintenance, absent } =
    node;
  const address = peer === null ? null : addressText(peer);
  return {
    nodeId,
    version,
    levels,
    http,
    peer: address,
    region,
    kafka,
    registeredAt,
    maintenance,
    absent,
    removing: node.draining,
  };
}

/** `topics` are in order of name. */
function pageOf(topics: readonly Topic[], query: ClusterQuery): readonly Place[] {
  const { after = { topic: "", partition: -1 }, limit = limits.listPageMax } = query;
  const places: Place[] = [];
  for (const topic of topics) {
    if (topic.name < after.topic) continue;
    const first = topic.name === after.topic ? after.partition + 1 : 0;
    for (let partition = first; partition < topic.partitions; partition += 1) {
      if (places.length >= Math.min(limit, limits.listPageMax + 1)) return places;
      places.push({ topic, partition });
    }
  }
  return places;
}
