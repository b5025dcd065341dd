// DIR/refused.txt: why the node stopped when it learned that its folder is older than its cluster.
//
// Only a peer can tell it so, and at the next start that peer may be down. Promise: the file is written before the node stops,
// and stays until the node joins anew or a person deletes it. Left to others: refusing the start (peer-side.ts, membership.ts).

import { rmSync } from "node:fs";
import { join } from "node:path";
import { Fault } from "../errors.ts";
import { readOrNull, writeWhole } from "./data-folder.ts";

const refusalFile = (dir: string): string => join(dir, "refused.txt");

/** Keeps the first reason. Throws what the disk does. */
export function writeRefusal(dir: string, why: Fault): void {
  if (readRefusal(dir) === null) writeWhole(dir, refusalFile(dir), `${why.message}\n`);
}

/** Null: the folder was never refused. */
export function readRefusal(dir: string): Fault | null {
  const why = readOrNull(refusalFile(dir));
  if (why === null) return null;
  const detail = `${why}An earlier start found this. To serve from this folder all the same, without the other nodes' data, delete ${refusalFile(dir)}`;
  return new Fault("policy_violation", detail);
}

export function forgetRefusal(dir: string): void {
  rmSync(refusalFile(dir), { force: true });
}

export const removedReason = (nodeId: number): string =>
  `node ${nodeId} was removed from its cluster: stop it; to join anew, start it with an empty data folder and --join (with --secure: --invite-file)`;

/** `more`: one of the two sentences below, or nothing. */
export function dismissed(nodeId: number, peerId: number, more: string): Fault {
  const detail = `Node ${nodeId} was removed from its cluster, or replaced (node ${peerId} says so). Keep this folder: it may have records that no other node has. To join anew, start with an empty one and --join (with --secure: --invite-file)${more}`;
  return new Fault("policy_violation", detail);
}

/** A member judges by key and address (address-change.ts): a node that has lost its key and moved may look the same. */
export const unlessKeyLost =
  ". But if no machine has replaced it, and it has lost its node.key and moved, keep this folder and delete refused.txt in it. " +
  'Start once with its former address as --advertise-peer, until the log has "Told a peer where this node is"; then start as now';

/** For a process that was running while its node was registered elsewhere. */
export const runsElsewhere =
  ". Another machine has started as this node while this one was running, as after a restore of its folder there";

/** The folder is a cluster of one, which may have begun on a member's new disk while the other members were off (founding.ts). */
export function secondCluster(nodeId: number, clusterId: string): Fault {
  const detail =
    `This address is known to cluster ${clusterId}: its node ${nodeId} calls this node a member, but this folder is a cluster of its own. ` +
    "Did it begin on a new disk while the others were off? Move the folder aside and keep it: what was written here is in no other. " +
    "Then start with an empty folder and --join URL. Put into set-aside/ of that one, it can be read by rivulet consume TOPIC --file.\n" +
    "If two clusters are meant, delete refused.txt in the folder, and give it another --peer HOST:PORT";
  return new Fault("policy_violation", detail);
}

export function secondProcess(nodeId: number, peerId: number): Fault {
  const detail =
    `Another process runs as node ${nodeId} (node ${peerId} hears it). Is this folder a copy? To add a node, start with an empty folder and --join. ` +
    "To move the node here, stop the other process for good, and copy its folder then";
  return new Fault("policy_violation", detail);
}

/** A node calls that the folder does not know. After a recovery it may be a survivor that had no metadata to offer,
 *  where cluster/late-survivor.ts could not tell, as with an older program. */
export function forgottenMember(
  nodeId: number,
  { knowsNobody, isRecovered }: { readonly knowsNobody: boolean; readonly isRecovered: boolean },
): Fault {
  const knows = knowsNobody ? "knows of no other node" : "does not know it";
  const older =
    `Node ${nodeId} is a member of this cluster, and this folder ${knows}. Did it come back from an older copy? ` +
    "Move it aside: the others lack what was written to it since this start. Then start with an empty folder and --join URL";
  const recovered =
    `. But if it is no copy, and cluster recover went on with its metadata, keep this folder: stop node ${nodeId}, delete refused.txt here, ` +
    `and start this node again. Then move the folder of node ${nodeId} aside, and let it join anew`;
  return new Fault("policy_violation", isRecovered ? older + recovered : older);
}
