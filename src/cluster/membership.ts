// Becoming a member of a cluster and leaving it: what a node that wants to join asks, and what it is told.
//
// Promise: types and bounds alone; joining the same cluster by the same request gives the same node id. Left to others:
// carrying the question (the transport's peer port), answering it (member-service.ts).

import type { Refusal } from "../errors.ts";
import type { Peer } from "../transport/transport.ts";
import type { Maintenance, NodeInfo, PeerAddress } from "./commands.ts";

export interface JoinRequest extends NodeInfo {
  /** Chosen once by the joining node and kept in its data folder, 8 to 255 characters: a retry gets the same node id.
   *  */
  readonly requestId: string;
  readonly peer: PeerAddress;
  /** The cluster that the node's data folder belongs to; null: to none yet. */
  readonly clusterId: string | null;
  /** Node id of a member that has lost what it held, and comes back as itself with new replicas. */
  readonly renews?: number | null;
  /** Node id of a silent member whose place it takes, at whatever address. */
  readonly replaces?: number | null;
  /** With `replaces`: what that member alone has is given up. Older programs pass it over, and refuse. */
  readonly acceptsLoss?: boolean;
  /** Its data folder holds a journal still, though one that cannot be used: others must have all of it. */
  readonly holds?: boolean;
  /** The least recovery number of the cluster that it means: a node that was left behind must not ask its like. */
  readonly recovery?: number;
}

export interface Joined {
  readonly ok: true;
  readonly clusterId: string;
  readonly nodeId: number;
  /** Of the new node's replica of the controller's log; it is created with no voters and is told its configuration. */
  readonly incarnation: number;
  /** How often the cluster was recovered; left out: never. */
  readonly recovery?: number;
  /** The other members. */
  readonly peers: readonly Peer[];
  /** Of a member that begins anew; left out by older programs. */
  readonly sole?: readonly SoleReplica[];
}

/** A replica that has just been replaced, of a partition of which no other member has one. Its data may stay, for a recovery to take back. */
export interface SoleReplica {
  readonly logId: string;
  readonly topic: string;
  readonly partition: number;
  readonly incarnation: number;
  /** Its records must not stay, only how far its offsets had come. */
  readonly isEmptied?: boolean;
}

export type JoinAnswer = Joined | Refusal;

/** What became of a wish to remove a node. */
export interface Removing {
  readonly ok: true;
  /** draining: it is removed when its replicas have moved and no deletion waits for it. */
  readonly state: "draining" | "removed";
}

/** How far a member is out of service. */
export interface MaintenanceStatus {
  readonly nodeId: number;
  readonly mode: Maintenance;
  /** Leaderships and replicas that are still to leave it; 0 only when the new leaders can tell who is behind. */
  readonly pending: number;
  /** On it, with those that are leaving. */
  readonly replicas: number;
  /** Partitions, and the controller as one more, that have no majority of reachable voters without it, or fewer than
   *  min.insync.replicas. Voters that take no records or are behind do not count, nor do those of its region if all of that is drained. */
  readonly neededBy: number;
  /** Which replicas of a drained node stay, and which partitions need it. */
  readonly obstacles: readonly Obstacle[];
}

/** Why partitions of one topic keep a node from stopping. */
export interface Obstacle {
  /** null: the controller. */
  readonly topic: string | null;
  readonly partitions: readonly number[];
  readonly kind: "stays" | "needed";
  /** For a person. */
  readonly detail: string;
}
