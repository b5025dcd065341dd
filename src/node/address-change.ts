// A member that is reached elsewhere than before: a machine with a new address, a peer port that was changed.
//
//   it    --lanes-->   the others        it still knows them, and they take its connections
//   it    <--lanes--   nobody            they call where it was: no leader is heard here, no answer to a call comes
//   it    --POST /peer/v1/join: "node 3 is here now"-->  any of them  --registerNode-->  everybody calls it here
//
// So it asks by the one question whose answer comes back the same way, until it hears a leader. Promise: nothing is
// asked where a leader is known; a node that is no member, or of another cluster, changes no metadata. A member whose key
// the others do not know tells them the same way, and so does one that a peer has never heard of.
// Left to others: who may say so (peer-side.ts).

import type { NodeInfo, PeerAddress } from "../cluster/commands.ts";
import type { Applied, ClusterState, NodeState } from "../cluster/cluster-state.ts";
import type { Controller } from "../cluster/controller.ts";
import { isAt } from "../cluster/member-service.ts";
import { malformedNode, registrationOf } from "../cluster/node-registry.ts";
import { refreshMetadata } from "../cluster/refresh-metadata.ts";
import { refuse, type Refusal } from "../errors.ts";
import type { NodeKey } from "../node-key.ts";
import type { Peer } from "../transport/transport.ts";
import { sleep, type World } from "../world.ts";
import type { Log } from "./logs.ts";
import type { PeerNetwork } from "./peering.ts";

/** What such a node says of itself. */
export interface AddressChange {
  readonly moved: NodeInfo & {
    readonly nodeId: number;
    readonly clusterId: string;
    readonly peer: PeerAddress;
  };
  /** It wants to hear where the others are, and nothing written down (peer-search.ts). */
  readonly searches?: boolean;
  /** The asked node does not know it, and it introduces itself: its cluster's name between nodes, with the recovery number. */
  readonly memberOf?: string;
  /** Of the controller's replica with which its folder joined. */
  readonly incarnation?: number;
  /** Of its process, so that no signed answer serves twice. */
  readonly bootId?: string;
  /** Of the node's row, when this process saw that current metadata named its machine. Only with `searches`. */
  readonly registeredAt?: number;
}

/** Between two questions, ms: the first leaves time to an ordinary start. */
const pauseMs = 2_000;

export interface Telling {
  readonly world: World;
  readonly log: Log;
  readonly network: PeerNetwork;
  readonly news: AddressChange;
  readonly key: NodeKey | null;
  /** Whom to tell, and where they are now. None: it is over. */
  readonly peers: () => readonly Peer[];
  /** A leader is heard, or the node stops. */
  readonly isOver: () => boolean;
  /** What came back from that peer's address; anybody may have said it. */
  readonly onAnswer?: (peerId: number, answer: unknown) => void;
}

/** Tells one peer after the other where this node is. Never rejects. */
export async function announceAddress(telling: Telling): Promise<void> {
  const { world, log, network, news, key, peers, isOver } = telling;
  let isSaid = false;
  for (let turn = 0; peers().length > 0; turn += 1) {
    await sleep(world, pauseMs);
    const known = peers();
    if (isOver() || known.length === 0) return;
    const { nodeId, host, port } = known[turn % known.length];
    const answer = await network.join({ host, port }, news, key).catch((fault: unknown) => fault);
    const { ok, code, detail, message } = (answer ?? {}) as Partial<Record<string, unknown>>;
    const taken = ok === true;
    telling.onAnswer?.(nodeId, answer);
    // Removed or replaced: nothing else tells the person who started it why it is not let in.
    if (code === "policy_violation" && !isSaid) {
      isSaid = true;
      log.write("warn", "This node is not let in", { peer: nodeId, why: detail ?? message });
    }
    const level = taken ? "info" : "debug";
    log.write(level, "Told a peer where this node is", { peer: nodeId, taken });
  }
}

/** Whether a question on the peer port is such news, and not a wish to join. */
export function isAddressChange(request: unknown): request is AddressChange {
  const { moved } = (request ?? {}) as { readonly moved?: Partial<AddressChange["moved"]> };
  if (typeof moved !== "object" || moved === null) return false;
  const { nodeId, clusterId, version, peer, http = null, region = null, levels = [] } = moved;
  const texts = [clusterId, version, peer?.host, http ?? "", region ?? ""];
  return (
    Number.isSafeInteger(nodeId) &&
    Number.isSafeInteger(peer?.port) &&
    Array.isArray(levels) &&
    texts.every((text) => typeof text === "string")
  );
}

/** Commits the news. By old metadata a machine that was replaced would take its name back. Never rejects. */
export async function registerAddress(
  controller: Controller,
  news: AddressChange,
): Promise<Applied> {
  // As it is when the news comes: a later row may be of the asker's successor. One that lives asks again.
  const before = controller.state.nodes.get(news.moved.nodeId);
  if (before === undefined || !(await refreshMetadata(controller)))
    return refuse("not_leader_or_follower", "Cannot take the news: the metadata here may be old");
  const fault = addressChangeFault(news, controller.state) ?? malformedNode("register", news.moved);
  return fault ?? (await controller.submit(registrationOf(news.moved, before)));
}

/** The refusal of a machine that was replaced; null: it was not, or the metadata here may be old. Never rejects. */
export async function replacementOf(
  controller: Controller,
  news: AddressChange,
): Promise<Refusal | null> {
  const look = (): Refusal | null => {
    const fault = addressChangeFault(news, controller.state);
    return fault?.members?.["replaced"] === true ? fault : null;
  };
  return look() !== null && (await refreshMetadata(controller)) ? look() : null;
}

/** The row's registeredAt at a moment when current metadata named this process's machine; undefined: try again. Never rejects.
 *  It registers also where the row is right: that voids the news of a former process which a member has yet to commit. */
export async function confirmRegistration(
  controller: Controller,
  news: AddressChange,
): Promise<number | undefined> {
  const { moved } = news;
  if (controller.state.nodes.size > 1 && controller.levels.writes("registerNode.expected", 4)) {
    const done = await registerAddress(controller, news);
    return done.ok && done.change.kind === "nodeChanged"
      ? done.change.node.registeredAt
      : undefined;
  }
  const look = (): number | undefined => {
    const row = controller.state.nodes.get(moved.nodeId);
    return row === undefined || isElsewhere(row, moved) ? undefined : row.registeredAt;
  };
  const isCurrent = look() !== undefined && (await refreshMetadata(controller));
  return isCurrent ? look() : undefined;
}

/** The row names another address; or the same, on another machine or before a reboot. */
export function isElsewhere(row: NodeState, { peer, kernel }: AddressChange["moved"]): boolean {
  return !isAt(row, peer) || (row.kernel !== null && (kernel ?? row.kernel) !== row.kernel);
}

/** Of two machines with copies of one folder, the one that is heard keeps the name. */
export function stillRuns(
  { moved }: AddressChange,
  state: ClusterState,
  connected: readonly number[],
): Refusal | null {
  const row = state.nodes.get(moved.nodeId)!;
  if (!isElsewhere(row, moved) || !connected.includes(moved.nodeId)) return null;
  return refuse("node_unreachable", `Node ${moved.nodeId} still runs on another machine`);
}

/** Why the news is not for this cluster; null: it is. */
export function addressChangeFault(
  { moved, incarnation = Infinity, registeredAt = Infinity }: AddressChange,
  state: ClusterState,
): Refusal | null {
  const { nodeId, clusterId } = moved;
  const what = `Cannot take the news of node ${nodeId}`;
  if (clusterId !== state.clusterId)
    return refuse("wrong_cluster", `${what}: cluster must be ${state.clusterId}, got ${clusterId}`);
  if (state.removedNodes.has(nodeId)) {
    const members = { nodeId, removed: true };
    return refuse("policy_violation", `${what}: it was removed from the cluster`, { members });
  }
  const row = state.nodes.get(nodeId);
  if (row === undefined)
    return refuse("policy_violation", `${what}: it is no member of the cluster`);
  // Else it would take the name back whenever its successor restarts, without knowing what that has acknowledged.
  const isReplaced =
    incarnation < row.controllerIncarnation &&
    row.key !== null &&
    moved.key !== row.key &&
    !isAt(row, moved.peer);
  // A copy of its folder has its key. The time tells that from metadata here that came back from an older copy.
  const isSuperseded = row.registeredAt > registeredAt && isElsewhere(row, moved);
  if (!isReplaced && !isSuperseded) return null;
  const members = { replaced: true };
  return refuse("policy_violation", `${what}: another machine has replaced it`, { members });
}
