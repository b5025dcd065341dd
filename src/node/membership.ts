// Who a node is from this start on: alone as before, the first of a cluster, a member that comes back, or a newcomer
// that is let in.
//
//   folder          --peer --join   becomes
//   new             no              node 1, alone
//   new             yes     no      node 1, the first of its cluster
//   new             yes     yes     what the cluster says (joining.ts)
//   alone           yes     no      the first of its cluster, with all that it has
//   alone           yes     yes     refused: it has a cluster of its own
//   member          yes     any     itself: --join is for the first start
//   member, but the journal or the identity is gone or damaged
//                   yes     any     itself with new replicas, which take everything from the others; asked are those that
//                                   it knew, and --join if that names its cluster or it knew nobody. What the folder held
//                                   is set aside (former-data.ts). Refused while it has a partition's only replica,
//                                   but with --accept-loss --replace: then it keeps what is left of those
//   member          no              itself while it is the only one; else refused, for nobody could reach it
//
// With durability "os" only who is alone and never was a member: after a power cut a voter would have forgotten what it
// acknowledged, and the others would count on it.
//
// A new folder at the address of a member that is silent is that member: its disk was replaced. With --replace it is
// that member at any address. Both are refused while it alone has a partition, but with --accept-loss --replace.
//
// Promise: an identity is on the disk before anybody is told of it; a node that was refused leaves none behind; nothing
// is set aside before the others have agreed; a join that breaks off can be done again, and keeps as much.

import { addressText } from "../address.ts";
import type { BrokerTier } from "../broker/tiering.ts";
import { Fault } from "../errors.ts";
import type { LevelRange } from "../levels.ts";
import { uuidV4 } from "../cluster/uuid.ts";
import type { Joined, JoinRequest } from "../cluster/membership.ts";
import type { NodeKey } from "../node-key.ts";
import type { Peer } from "../transport/transport.ts";
import type { World } from "../world.ts";
import {
  becomeMember,
  isFounder,
  isMember,
  newcomer,
  openIdentity,
  type Identity,
} from "./data-folder.ts";
import {
  askMembers,
  findMembers,
  forgetRequest,
  isUnanswered,
  joinAdvice,
  joinRequestId,
  lastResortAdvice,
  membersOf,
  otherCluster,
  type Joining,
  type PeerPlace,
} from "./joining.ts";
import { hasJournal, setFormerAside, setTwinAside } from "./former-data.ts";
import { forgetLevel } from "./known-level.ts";
import { writePeers } from "./known-peers.ts";
import type { Log } from "./logs.ts";
import type { PeerNetwork, PeerOptions } from "./peering.ts";
import { forgetOrder } from "./recovering.ts";
import { forgetRefusal, readRefusal } from "./refused-folder.ts";
import { peek, type Opened, type Storage } from "./storage.ts";

export interface Membership {
  readonly identity: Identity;
  /** This start made it a member: its replica of the controller's log is to be created. */
  readonly joined: boolean;
  /** The other members as far as they are known before the controller is. */
  readonly peers: readonly Peer[];
}

export interface MembershipNeeds {
  readonly world: World;
  readonly log: Log;
  readonly version: string;
  /** What its program can do. */
  readonly levels: LevelRange;
  readonly peer: PeerOptions | null;
  /** null: the node is alone. */
  readonly network: PeerNetwork | null;
  /** Where clients reach the node's HTTP door; null: nowhere that others could name. */
  readonly http: string | null;
  /** Why what the folder holds cannot be used, so that the node begins anew; null: it is not known to be so. */
  readonly lost: Fault | null;
  readonly durability: "full" | "os";
  readonly acceptLoss?: boolean | undefined;
  readonly tier?: BrokerTier | undefined;
  /** Left out or null: it has none. */
  readonly key?: NodeKey | null;
}

/** Peer ports of the cluster to join; null: nothing is to be joined. Asked before the folder is touched. */
export async function placesToJoin(
  storage: Storage,
  { world, log, peer, lost }: MembershipNeeds,
): Promise<readonly PeerPlace[] | null> {
  if (peer === null) return null;
  const joining = { world, log, urls: peer.join, fetch: peer.fetch };
  const { identity, peers } = peek(storage);
  const isSettled = identity !== null && isMember(identity) && !isFounder(identity);
  if (isSettled && (peer.replaces ?? identity.nodeId) !== identity.nodeId)
    throw new Fault(
      "invalid_config",
      `Cannot replace node ${peer.replaces}: this folder is node ${identity.nodeId}. Start with an empty one`,
    );
  if (isSettled && lost === null) {
    await checkJoin(joining, identity, peers.length);
    return null;
  }
  const invited = peer.invitation?.peer;
  if (invited !== undefined) return [{ host: invited.host, port: invited.port }, ...peers];
  if (peers.length === 0) return peer.join.length === 0 ? null : await findMembers(joining);
  // All those that it knew may have moved, or been removed.
  const clusterId = identity?.clusterId ?? null;
  const present = clusterId === null ? [] : await membersOf(joining, clusterId);
  return [...new Map([...present, ...peers].map((place) => [addressText(place), place])).values()];
}

/** A member passes --join over. But whoever is alone in its cluster and names another one believes that it joins that:
 *  it would take writes that nobody there sees. */
async function checkJoin(
  joining: Joining,
  { nodeId, clusterId }: Identity,
  others: number,
): Promise<void> {
  if (joining.urls.length === 0 || clusterId === null) return;
  const words = (other: string): string =>
    `--join names cluster ${other}, and this node's data folder belongs to cluster ${clusterId}`;
  const asked = otherCluster(joining, clusterId);
  if (others === 0) {
    // Any other node has joined a cluster, though it may have lost its list of peers.
    const other = await (nodeId === 1 ? asked : asked.catch(() => null));
    if (other === null) return;
    throw new Fault(
      "policy_violation",
      `Cannot join: ${words(other)}. Move that folder aside and keep it, for its records are in no other. Start with an empty one`,
    );
  }
  // Nobody waits for a word that changes nothing.
  void asked.then(
    (other) =>
      other && joining.log.write("warn", "A member passes --join over", { detail: words(other) }),
    () => undefined,
  );
}

/** The caller holds the folder's lock. Throws Fault: invalid_config, and why the cluster has refused the node. */
export async function settleMembership(
  opened: Opened,
  places: readonly PeerPlace[] | null,
  needs: MembershipNeeds,
): Promise<Membership> {
  const { dir, peers } = opened;
  const known = opened.identity ?? newcomer;
  const { peer, network, durability } = needs;
  if (durability === "os" && (peer !== null || isMember(known))) throw needsFull(dir);
  if (peer === null || network === null) {
    if (peers.length > 0 || opened.hasUnknownPeers === true) throw needsPeer(known);
    const refusal = dir === null ? null : readRefusal(dir);
    if (refusal !== null) throw refusal;
    return { identity: dir === null ? known : openIdentity(dir), joined: false, peers: [] };
  }
  const isSettled = isMember(known) && (places === null || !isFounder(known));
  if (isSettled && needs.lost === null) return { identity: known, joined: false, peers };
  if (places !== null) return await join(opened, places, { ...needs, peer, network });
  const lost = needs.lost ?? opened.damage ?? null;
  if (lost !== null) throw lost;
  const clusterId = known.clusterId ?? uuidV4(needs.world);
  const { nodeId, controllerIncarnation } = known;
  const unborn = known.clusterId === null ? ({ unborn: true } as const) : {};
  const identity = remember(dir, { nodeId, clusterId, controllerIncarnation, ...unborn });
  return { identity, joined: false, peers: [] };
}

/** A member that is damaged, or was left behind by a recovery, takes everything from the others. */
export function isRenewable(
  fault: unknown,
  membership: Membership | null,
  { peer = null, storage }: { readonly peer?: PeerOptions | null; readonly storage: Storage },
): fault is Fault {
  if (!(fault instanceof Fault)) return false;
  if (fault.code === "wrong_cluster") return fault.members.recovery !== undefined;
  if (fault.code !== "storage_damaged" || fault.members["isOnlyVoter"] === true) return false;
  if (membership === null || !isMember(membership.identity) || !("dir" in storage)) return false;
  return membership.peers.length > 0 || (peer !== null && peer.join.length > 0);
}

/** With --accept-loss: should its journal be of no use, the member gives up the last records of the partitions that it alone has. */
export const replacesItself = (identity: Identity | null, peer: PeerOptions | null): boolean =>
  identity !== null && isMember(identity) && peer?.replaces === identity.nodeId;

function needsPeer({ nodeId, clusterId }: Identity): Fault {
  const detail = `This folder is node ${nodeId} of cluster ${clusterId}, which has other nodes: start it with --peer HOST:PORT, as before`;
  return new Fault("invalid_config", detail);
}

function needsFull(dir: string | null): Fault {
  const detail =
    `Cannot use ${dir ?? "this disk"} with durability os: it is a cluster's member, and a power cut would take records ` +
    "that it acknowledged to the others. Start it with --durability full";
  return new Fault("invalid_config", detail);
}

function remember(dir: string | null, of: Parameters<typeof becomeMember>[1]): Identity {
  // In memory the caller keeps it (RunningNode.identity).
  return dir === null ? { formatVersion: 2, ...of } : becomeMember(dir, of);
}

type JoinNeeds = MembershipNeeds & { readonly peer: PeerOptions; readonly network: PeerNetwork };

async function join(
  opened: Opened,
  places: readonly PeerPlace[],
  needs: JoinNeeds,
): Promise<Membership> {
  const { dir } = opened;
  const { world, log, peer } = needs;
  const answer = await askToJoin(opened, places, needs);
  const { nodeId, clusterId, incarnation, recovery = 0, peers, sole = [] } = answer;
  // What a node that was left behind holds is of a history that the cluster has given up.
  const isLeftBehind =
    needs.lost?.members.recovery !== undefined || recovery !== (opened.identity?.recovery ?? 0);
  // An empty folder, or another node's, has a journal too, and nothing of these replicas.
  const isOwn = opened.identity?.clusterId === clusterId && replacesItself(opened.identity, peer);
  const isSalvaged = sole.length > 0 && isOwn && !isLeftBehind;
  const kept = dir === null ? null : (isSalvaged ? setTwinAside : setFormerAside)(dir, world.now());
  if (dir !== null) {
    // Without their keys the next start would let none of them in.
    writePeers(dir, peers);
    forgetRefusal(dir);
    if (opened.identity?.clusterId !== clusterId) forgetLevel(dir);
    // It names replicas that were just set aside.
    forgetOrder(dir);
  }
  if (dir !== null && kept !== null && isSalvaged) {
    const { salvageSoleReplicas } = await import("./accept-loss.ts");
    await salvageSoleReplicas({ ...opened, dir }, sole, needs);
  }
  const of = { nodeId, clusterId, controllerIncarnation: incarnation, unborn: true } as const;
  const identity = remember(dir, recovery === 0 ? of : { ...of, recovery });
  if (dir !== null) forgetRequest(dir);
  log.write("info", "Joined", { nodeId, clusterId });
  if (kept !== null) log.write("warn", "What the folder held is set aside", { folder: kept });
  return { identity, joined: true, peers };
}

/** Rejects with Fault: why the node is not let in, and what may help. */
async function askToJoin(
  opened: Opened,
  places: readonly PeerPlace[],
  needs: JoinNeeds,
): Promise<Joined> {
  const { dir } = opened;
  const { world, log, peer, network, key = null } = needs;
  const request = { ...requestOf(opened, needs), ...(key === null ? {} : { key: key.publicKey }) };
  const joining: Joining = { world, log, urls: peer.join };
  try {
    return await askMembers(joining, places, (place) => network.join(place, request, key));
  } catch (fault) {
    if (!(fault instanceof Fault)) throw fault;
    // A refusal is the last word; without one the next start asks for the same again.
    if (!fault.retryable && dir !== null) forgetRequest(dir);
    const { code, message, sideEffects } = fault;
    const isNotGiven = needs.lost?.members["isNewestLost"] === true && isUnanswered(fault);
    const clusterId = opened.identity?.clusterId ?? null;
    const detail = message + (isNotGiven ? lastResortAdvice(clusterId) : joinAdvice(fault));
    const members = { ...fault.members, isNotGiven };
    throw new Fault(code, detail, { cause: fault, members, sideEffects });
  }
}

function requestOf({ dir, identity }: Opened, needs: JoinNeeds): JoinRequest {
  const { world, version, levels, peer, http, lost } = needs;
  const behind = lost?.members.recovery;
  const isGivenUp = needs.acceptLoss === true && replacesItself(identity, peer);
  return {
    requestId: dir === null ? world.randomBytes(16).toHex() : joinRequestId(dir, world),
    version,
    levels,
    http,
    peer: peer.advertisePeer ?? { host: peer.listen.host, port: peer.listen.port },
    region: peer.region,
    machine: peer.machine ?? null,
    kernel: peer.kernel ?? null,
    clusterId: identity === null || isFounder(identity) ? null : identity.clusterId,
    renews: lost === null ? null : (identity?.nodeId ?? null),
    replaces: peer.replaces ?? null,
    acceptsLoss: needs.acceptLoss === true,
    // What a node left behind holds beyond the others is gone for the cluster: it is set aside, and asked for by
    // nobody.
    holds: behind === undefined && !isGivenUp && dir !== null && hasJournal(dir),
    recovery: typeof behind === "number" ? behind : (identity?.recovery ?? 0),
  };
}
