// Joining a cluster and leaving it, as any node of it is asked for either.
//
//   join    a fresh node id, a learner of the controller's log; what was to be raised is raised by the planner
//   renew   a member that lost what it held joins as itself: each of its replicas is replaced by a new one, which takes
//           everything from the others. A new folder at a silent member's address is such a member: its disk was replaced.
//           That is a guess, and is not acted on while the member alone has a partition
//   repeat  a request that has made a member comes again: its answer was lost, or the folder is a copy from that moment, and
//           the member has voted since. Nobody can tell which, so it is a restored node: the same id, in quarantine.ts
//   remove  drained first: its replicas move away, then it is removed. A node that is down is removed likewise, when others
//           have all that it has and no deletion waits for it (deleted-topics.ts)
//
// Promise: no answer names an incarnation that an earlier process was given; nothing that exists on one node alone is given
// up unless it is forced; the last node and the controller's majority stay; a node of another cluster is refused. Left to
// others: carrying the question (the transport's peer port), moving what there is (planner.ts, reconciler.ts).

import { refuse, type Refusal } from "../errors.ts";
import { releaseCaller } from "../leaving.ts";
import { portions } from "../portions.ts";
import type { Peer } from "../transport/transport.ts";
import type { World } from "../world.ts";
import type { ClusterState, NodeState } from "./cluster-state.ts";
import type { Command } from "./commands.ts";
import type { Controller } from "./controller.ts";
import { logIdOf, placesIn } from "./initial-members.ts";
import type { JoinAnswer, Joined, JoinRequest, Removing, SoleReplica } from "./membership.ts";
import { admissionOf, malformedNode, registrationOf } from "./node-registry.ts";
import { soleHoldings } from "./placement.ts";
import { refreshMetadata } from "./refresh-metadata.ts";
import { regionOf } from "./regions.ts";
import { isInternalTopic } from "./topic-names.ts";
import { includes, withLeaving } from "./topic-state.ts";
import type { Journal } from "../journal/journal.ts";
import { cutDamagedMetadata } from "./damaged-metadata.ts";

/** How long removeNode() waits for the end before it answers that the node is draining. */
const removeMsMax = 5_000;
/** Commands that are under way together. */
const replacedAtOnce = 100;
/** Partitions that a refusal names. */
const namedMax = 20;

export interface MemberServiceParts {
  readonly world: World;
  readonly controller: Controller;
  readonly journal: Journal;
  readonly nodeId: number;
  /** How often the cluster was recovered, as this node knows. */
  readonly recovery: number;
  /** Whether packets reach the node now. */
  readonly reachable: (nodeId: number) => boolean;
}

export class MemberService {
  readonly #parts: MemberServiceParts;

  constructor(parts: MemberServiceParts) {
    this.#parts = parts;
  }

  /** Makes the asking node a member. Never rejects. */
  async join(request: JoinRequest): Promise<JoinAnswer> {
    const { controller } = this.#parts;
    const { clusterId, renews = null, replaces = null, recovery = 0 } = request;
    const stranger = this.#joinFault(clusterId, recovery) ?? malformedNode("join", request);
    if (stranger !== null) return stranger;
    // A replica that the metadata here does not know yet would keep its name, and vote with an empty log.
    const returns = replaces !== null || this.#former(request, renews) !== null;
    const isCurrent = returns && (await refreshMetadata(controller));
    const fault = this.#replaceFault(request);
    if (fault !== null) return fault;
    const cut = await cutDamagedMetadata(controller, this.#parts.journal);
    if (!cut.ok) return cut;
    const former = this.#former(request, renews ?? replaces);
    if (former !== null)
      return (
        replacedFault(former, request) ??
        this.#regionFault(former, request) ??
        (await this.#renew(former, request, isCurrent))
      );
    const applied = await controller.submit(admissionOf(request));
    if (!applied.ok) return applied;
    const { state } = controller;
    const node = state.nodeOfRequest(request.requestId);
    if (node === null || node.removedAt !== null)
      return refuse("policy_violation", "Cannot join: the node was removed again at once");
    const isNew = applied.change.kind === "nodeChanged" && applied.change.before === null;
    // The metadata here was behind. The next try is taken for the repetition that it is.
    if (!isNew) return refuse("not_leader_or_follower", "Cannot join: the request came before");
    return this.#welcome(node);
  }

  /** The member that asks to join, if it is one. */
  #former({ requestId, peer }: JoinRequest, renews: number | null): NodeState | null {
    const { state } = this.#parts.controller;
    if (renews !== null) return state.nodes.get(renews) ?? null;
    const known = state.nodeOfRequest(requestId);
    if (known !== null) return state.nodes.get(known.nodeId) ?? null;
    return [...state.nodes.values()].find((node) => isAt(node, peer)) ?? null;
  }

  /** The controller's replica comes last: a node whose metadata names that one knows of all others too, and makes none
   *  anew that has voted before. */
  async #renew(former: NodeState, request: JoinRequest, isCurrent: boolean): Promise<JoinAnswer> {
    const { nodeId } = former;
    const { controller, reachable } = this.#parts;
    const what = `Cannot take node ${nodeId} in anew`;
    if (nodeId === this.#parts.nodeId || reachable(nodeId))
      return refuse(
        "node_unreachable",
        `${what}: it is heard still. If this is another node, give it an address of its own: --peer, --advertise-peer`,
      );
    const sole = request.holds === true ? soleHoldings(controller.state, nodeId) : [];
    if (sole.length > 0) {
      // A folder without an identity names no cluster, and --accept-loss salvages only what is known to be the node's own.
      const advice =
        request.clusterId === null
          ? `It has no readable identity.json of this cluster: restore that from a copy. Without one, or if this is a new disk that was started without --join, move all that the folder holds into DIR/set-aside/old, start once with --accept-loss --replace ${nodeId} --join URL, and go on without these records: rivulet cluster recover. They are printed by rivulet consume TOPIC --file DIR/set-aside/old --accept-loss`
          : `Restore it from a copy; or start once with --accept-loss --replace ${nodeId} --join URL, which sets the journal aside, and go on with what is left: rivulet cluster recover shows it. Records that it does not show are printed by rivulet consume TOPIC --file DIR/set-aside/TIME --accept-loss`;
      const detail = `${what}: what its damaged folder holds of ${namesOf(sole)} is nowhere else, so delete nothing. ${advice}`;
      const mayPass = areMoving(controller.state, sole);
      return refuse("policy_violation", detail, { members: { nodeId, mayPass } });
    }
    if (!isCurrent)
      return refuse("not_leader_or_follower", `${what}: no majority of the cluster answers`);
    const unasked = addressFault(controller.state, former, request);
    if (unasked !== null) return unasked;
    for (const command of newMachine(controller.state, nodeId, request)) {
      const outcome = await controller.submit(command);
      if (outcome.ok) continue;
      // An earlier try may have been faster: the node must ask again.
      const isOvertaken = outcome.code === "precondition_failed";
      return isOvertaken ? refuse("not_leader_or_follower", outcome.detail) : outcome;
    }
    const before = controller.state.nodes.get(nodeId) ?? former;
    // After a lost answer, replacing would leave partitions of one or two voters without a majority, though nothing is lost.
    const quarantined = isRepeated(former, request);
    const replicas = quarantined ? [] : soleReplicas(controller.state, nodeId);
    const commands = quarantined ? [] : replacements(controller.state, nodeId);
    for (const page of portions(commands, replacedAtOnce)) {
      const outcomes = await Promise.all(page.map((command) => controller.submit(command)));
      // A topic that was deleted meanwhile has nothing to replace.
      for (const outcome of outcomes)
        if (!outcome.ok && outcome.code !== "unknown_topic_or_partition") return outcome;
    }
    const replaced = await controller.submit({
      kind: "replaceControllerReplica",
      nodeId,
      incarnation: before.controllerIncarnation,
      quarantined,
    });
    if (!replaced.ok) return replaced;
    const node = controller.state.nodes.get(nodeId);
    if (node === undefined) return refuse("policy_violation", `${what}: it was removed`);
    // The old machine came back, or a second new one asked: it may have voted under the new names. The next try gives others.
    if (node.registeredAt !== before.registeredAt || !isOn(node, request))
      return refuse("not_leader_or_follower", `${what}: another machine has claimed it meanwhile`);
    return { ...this.#welcome(node), sole: replicas };
  }

  #welcome({ nodeId, controllerIncarnation: incarnation }: NodeState): Joined {
    const { controller, recovery } = this.#parts;
    const { state } = controller;
    const peers = peersOf(state).filter((peer) => peer.nodeId !== nodeId);
    return { ok: true, clusterId: state.clusterId!, nodeId, incarnation, recovery, peers };
  }

  /** Empties a node and removes it; `force` removes it at once, with whatever it alone has. Never rejects. */
  async remove(nodeId: number, options: { readonly force: boolean }): Promise<Removing | Refusal> {
    const { controller } = this.#parts;
    if (controller.state.removedNodes.has(nodeId)) return { ok: true, state: "removed" };
    const refusal = this.#runs(nodeId)
      ? this.#lastRunning(nodeId)
      : options.force
        ? null
        : this.#soleHolder(nodeId);
    if (refusal !== null) return refusal;
    const drained = await controller.submit({ kind: "drainNode", nodeId });
    if (!drained.ok) return drained;
    releaseCaller();
    if (options.force) return await this.#removeNow(nodeId);
    const removed = await this.#soon(({ removedNodes }) => removedNodes.has(nodeId));
    return { ok: true, state: removed ? "removed" : "draining" };
  }

  async #removeNow(nodeId: number): Promise<Removing | Refusal> {
    const { controller } = this.#parts;
    // A removed node is heard no more, and the controller's majority may need one that runs.
    const isVoting = (): boolean =>
      this.#runs(nodeId) &&
      controller.replica.members.voters.some((voter) => voter.nodeId === nodeId);
    await this.#soon(({ controllerVoters }) => !controllerVoters.includes(nodeId) && !isVoting());
    if (isVoting()) {
      const detail = `Cannot remove node ${nodeId} at once: it runs, and no other has taken its vote in the controller yet. Its removal has begun: without --force the command says what that waits for. If it must go now, and most voters run without it, stop it or cut it off, and repeat this`;
      return refuse("policy_violation", detail, { members: { nodeId } });
    }
    const removed = await controller.submit({ kind: "removeNode", nodeId });
    return removed.ok ? { ok: true, state: "removed" } : removed;
  }

  #joinFault(clusterId: string | null, recovery: number): Refusal | null {
    const { state } = this.#parts.controller;
    if (recovery > this.#parts.recovery)
      return refuse("not_leader_or_follower", "Cannot join: the cluster went on without this node");
    if (state.clusterId === null)
      return refuse(
        "not_leader_or_follower",
        "Cannot join: this node is no member of a cluster yet",
      );
    if (clusterId !== null && clusterId !== state.clusterId) {
      const detail = `Cannot join cluster ${state.clusterId}: the node's data folder belongs to cluster ${clusterId}. Move that folder aside and keep it. Start with an empty one`;
      return refuse("policy_violation", detail);
    }
    const mute = [...state.nodes.values()].find(({ peer }) => peer === null);
    if (mute === undefined) return null;
    const detail = `Cannot join: node ${mute.nodeId} runs without --peer, so that others cannot reach it`;
    return refuse("policy_violation", detail, { members: { nodeId: mute.nodeId } });
  }

  /** Final, so that the node does not ask on until it finds a member that happens not to hear the other. */
  #replaceFault({
    replaces: nodeId = null,
    renews = null,
    region = null,
    acceptsLoss,
  }: JoinRequest): Refusal | null {
    if (nodeId === null || renews !== null) return null;
    const refusal = (why: string, mayPass = false) =>
      refuse("policy_violation", `Cannot replace node ${nodeId}: ${why}`, {
        members: { nodeId, final: true, mayPass },
      });
    const { state } = this.#parts.controller;
    const node = state.nodes.get(nodeId);
    if (node === undefined)
      return refusal("it is no member. Without --replace this one joins as a new node");
    if (this.#parts.reachable(nodeId)) return refusal("it is running");
    if (!fitsRegion(node, region)) return refusal(`its replicas belong in --region ${node.region}`);
    if (acceptsLoss === true) return null;
    const way = waysToGiveUp(nodeId);
    const why = soleReason(state, nodeId, {
      lost: `Or go on without these records: ${way}. Then: rivulet cluster recover`,
      recovered: way,
    });
    return why === null ? null : refusal(why, areMoving(state, soleHoldings(state, nodeId)));
  }

  /** A new disk is sent all that the member had, which placement.only may forbid in another region. */
  #regionFault(node: NodeState, { renews = null, region = null }: JoinRequest): Refusal | null {
    if (renews !== null || fitsRegion(node, region)) return null;
    const { nodeId } = node;
    const detail = `Cannot join at the address of node ${nodeId}: its replicas belong in --region ${node.region}. Start with that region or at another address, or first: rivulet cluster remove ${nodeId}`;
    return refuse("policy_violation", detail, { members: { nodeId, final: true } });
  }

  #soleHolder(nodeId: number): Refusal | null {
    const way = "force its removal (--force, or ?force=true)";
    const why = soleReason(this.#parts.controller.state, nodeId, {
      lost: `Or ${way}: their records are lost then`,
      recovered: way,
    });
    if (why === null) return null;
    const detail = `Cannot remove node ${nodeId}: it is down, and ${why}`;
    return refuse("policy_violation", detail, { members: { nodeId } });
  }

  /** A removal cannot be taken back, and this one could not end. With no other to stay at all, node-registry.ts refuses. */
  #lastRunning(nodeId: number): Refusal | null {
    const staying = [...this.#parts.controller.state.nodes.values()]
      .filter(({ draining }) => !draining)
      .map((node) => node.nodeId);
    const others = staying.filter((other) => other !== nodeId);
    const isNew = staying.includes(nodeId);
    if (!isNew || others.length === 0 || others.some((other) => this.#runs(other))) return null;
    const detail = `Cannot remove node ${nodeId}: none of the nodes that would stay can be reached (${others.join(", ")}). Start one of them or add a node first`;
    return refuse("policy_violation", detail, { members: { nodeId } });
  }

  #runs(nodeId: number): boolean {
    return nodeId === this.#parts.nodeId || this.#parts.reachable(nodeId);
  }

  /** Whether it comes true in time. */
  #soon(condition: (state: ClusterState) => boolean): Promise<boolean> {
    const { controller, world } = this.#parts;
    return controller.until(() => condition(controller.state), world, removeMsMax);
  }
}

/** The request is the one by which the member first joined. */
const isRepeated = (
  node: NodeState,
  { requestId, renews = null, replaces = null }: JoinRequest,
): boolean => node.requestId === requestId && (renews ?? replaces) === null;

/** An old folder of a replaced machine must not take the node from its successor while that is down. */
function replacedFault(node: NodeState, request: JoinRequest): Refusal | null {
  const { nodeId, key } = node;
  const isOther = key !== null && key !== request.key && !isAt(node, request.peer);
  if (!isOther || !isRepeated(node, request)) return null;
  const detail = `Cannot join as node ${nodeId}: another machine has replaced it. Start again to join as a new node`;
  return refuse("policy_violation", detail, { members: { nodeId, final: true } });
}

/** Only its address says that the newcomer is this member, which may be about to return at another. */
function addressFault(state: ClusterState, node: NodeState, request: JoinRequest): Refusal | null {
  const { nodeId } = node;
  if ((request.renews ?? request.replaces) === nodeId || isRepeated(node, request)) return null;
  const lost = soleHoldings(state, nodeId).filter((place) => !goesOnEmpty(state, nodeId, place));
  if (lost.length === 0) return null;
  const detail = `Cannot join at the address of node ${nodeId}: nobody else has ${namesOf(lost)}. If its folder still exists, start it on that first. If its disk is lost, go on without these records: ${waysToGiveUp(nodeId)}. Then: rivulet cluster recover`;
  const mayPass = areMoving(state, lost);
  return refuse("policy_violation", detail, { members: { nodeId, final: true, mayPass } });
}

/** The second is for a node whose command line is fixed, as in a StatefulSet. */
const waysToGiveUp = (nodeId: number): string =>
  `start this node once with --accept-loss --replace ${nodeId}; or run rivulet cluster remove ${nodeId} --force, and join as a new node`;

/** A new disk has a new key, and perhaps a new address. None when the member has both already. */
function newMachine(
  state: ClusterState,
  nodeId: number,
  { key = null, peer }: Pick<JoinRequest, "key" | "peer">,
): readonly Command[] {
  const node = state.nodes.get(nodeId);
  if (node === undefined || isOn(node, { key, peer })) return [];
  return [registrationOf({ ...node, key, peer }, node)];
}

/** The row names that machine. */
const isOn = (node: NodeState, { key, peer }: Pick<JoinRequest, "key" | "peer">): boolean =>
  (key ?? node.key) === node.key && isAt(node, peer);

const fitsRegion = (node: NodeState, region: string | null): boolean =>
  node.region === null || regionOf(node.region) === regionOf(region);

export const isAt = (node: NodeState, { host, port }: JoinRequest["peer"]): boolean =>
  node.peer?.host === host && node.peer.port === port;

/** Why a node that is down is not given up unasked, and the `ways` to do so; null: it has nothing alone. */
function soleReason(
  state: ClusterState,
  nodeId: number,
  ways: { readonly lost: string; readonly recovered: string },
): string | null {
  const alone = soleHoldings(state, nodeId);
  const lost = alone.filter((place) => !goesOnEmpty(state, nodeId, place));
  const wait = areMoving(state, lost)
    ? " They are being moved, which may show other copies: try again in a minute."
    : "";
  if (lost.length > 0)
    return `nobody else has ${namesOf(lost)}.${wait} Start it again. ${ways.lost}`;
  if (alone.length === 0) return null;
  return `a recovery has let ${namesOf(alone)} go on without the records that only its folder has. Start it again, and it keeps them in set-aside/. Or keep the folder, and ${ways.recovered}: nothing that was written since is lost by that`;
}

type Holding = ReturnType<typeof soleHoldings>[number];

/** The moves may end without the node, and so show that others have the partitions. */
const areMoving = (state: ClusterState, places: readonly Holding[]): boolean =>
  places.every(
    ({ topic, partition }) => state.topic(topic)!.moves.get(partition)?.settled === false,
  );

/** The node has not been back since a recovery began the log anew on another: only that gives a first incarnation to a node which
 *  the log did not begin with (recovery.ts). */
function goesOnEmpty(state: ClusterState, nodeId: number, { topic, partition }: Holding): boolean {
  const { sole = [], initial = [] } = state.topic(topic)!.moves.get(partition) ?? {};
  const isAnew = sole.length === 1 && sole[0].incarnation === 1 && !includes(initial, sole[0]);
  return isAnew && sole[0].nodeId !== nodeId && state.nodes.get(nodeId)?.quarantined === true;
}

/** "orders-0, orders-1". */
function namesOf(places: readonly Holding[]): string {
  const named = places.slice(0, namedMax).map(({ topic, partition }) => `${topic}-${partition}`);
  const more = places.length > namedMax ? ` and ${places.length - namedMax} more` : "";
  return `${named.join(", ")}${more}`;
}

/** Not beside any other replica: a salvaged copy skips terms, and would pass for the better one. Emptied for coordinators, which would
 *  act on an old state; and before level 4, which alone can put the transactions in doubt whose markers may be lost. */
function soleReplicas(state: ClusterState, nodeId: number): readonly SoleReplica[] {
  return soleHoldings(state, nodeId).flatMap(({ topic: name, partition }) => {
    const topic = state.topic(name)!;
    const left = withLeaving(topic, partition).filter((one) => state.nodes.has(one.nodeId));
    if (left.some((one) => one.nodeId !== nodeId)) return [];
    const logId = logIdOf({ topicId: topic.topicId, partition });
    const isEmptied = isInternalTopic(name) || state.level.level < 4;
    return left
      .slice(0, 1)
      .map(({ incarnation }) => ({ logId, topic: name, partition, incarnation, isEmptied }));
  });
}

/** One for each replica of a partition that the node is to have, or that is leaving it. */
export function replacements(
  state: ClusterState,
  nodeId: number,
): readonly (Command & { readonly kind: "replaceReplica" })[] {
  return placesIn(state).flatMap(({ topicId, partition }) => {
    const topic = state.topicById(topicId)!;
    return withLeaving(topic, partition)
      .filter((replica) => replica.nodeId === nodeId)
      .map((replica) => ({ kind: "replaceReplica", topicId, partition, replica, lost: true }));
  });
}

/** Members that can be reached by others. */
export function peersOf(state: ClusterState): readonly Peer[] {
  return [...state.nodes.values()].flatMap(addressOf);
}

/** One peer; none for a node that runs without a peer port. */
export function addressOf({ nodeId, peer, key, keySince }: NodeState): readonly Peer[] {
  return peer === null ? [] : [{ nodeId, ...peer, ...(key === null ? {} : { key, keySince }) }];
}
