// An invitation: the one line with which a node joins a cluster that runs with --secure.
//
//   10.0.0.1:7490/sha256:9f86.../1.1798182000000.SIGNATURE
//   a peer port  /the authority /the secret: who invites, until when, signed with that node's key
//
// Promise: nothing is stored. It ends after an hour, and as soon as any node is removed: a removed node must not come
// back with the line that let it in.

import { sign } from "node:crypto";
import { addressText, parseAddress, type Address } from "../address.ts";
import type { ClusterState } from "../cluster/cluster-state.ts";
import { refuse, type Refusal } from "../errors.ts";
import { isSignedBy, type NodeKey } from "../node-key.ts";

export interface Invitation {
  readonly peer: Pick<Address, "host" | "port">;
  readonly fingerprint: string;
  readonly secret: string;
}

type Members = Pick<ClusterState, "clusterId" | "nodes" | "removedNodes">;

export const invitationMs = 3_600_000;

export function invitationText({ peer, fingerprint, secret }: Invitation): string {
  return `${addressText(peer)}/${fingerprint}/${secret}`;
}

/** null: it is none. */
export function parseInvitation(text: string): Invitation | null {
  const [, address = "", fingerprint, secret] =
    /^([^/]+)\/(sha256:[\da-f]{64})\/(\d+\.\d+\.[\w-]{86})$/.exec(text) ?? [];
  const peer = parseAddress(address);
  return peer === null ? null : { peer, fingerprint, secret };
}

/** `expiresAt`: ms since the Unix epoch. */
export function invitationSecret(
  state: Members,
  { nodeId, key }: { readonly nodeId: number; readonly key: NodeKey },
  expiresAt: number,
): string {
  const signature = sign(null, messageOf(state, expiresAt), key.privateKey);
  return `${nodeId}.${expiresAt}.${signature.toString("base64url")}`;
}

/** null: the secret lets a node join now. */
export function invitationRefusal(state: Members, secret: string, now: number): Refusal | null {
  if (secret === "")
    return uninvited("the node has neither an invitation nor the cluster's secret");
  const [nodeId, expiresAt, signed = ""] = secret.split(".");
  const key = state.nodes.get(Number(nodeId))?.key ?? null;
  const message = messageOf(state, Number(expiresAt));
  if (key === null || !isSignedBy(key, { message, signature: Buffer.from(signed, "base64url") }))
    return uninvited(
      "the invitation is not of this cluster, or a node was removed since it was made",
    );
  return now < Number(expiresAt) ? null : uninvited("the invitation has expired");
}

function messageOf({ clusterId, removedNodes }: Members, expiresAt: number): Uint8Array {
  return Buffer.from(`rivulet invitation\n${clusterId} ${removedNodes.size} ${expiresAt}`);
}

function uninvited(why: string): Refusal {
  const detail = `Cannot join: ${why}. Get an invitation at a member: rivulet cluster invite`;
  return refuse("peer_authentication_failed", detail, { members: { invitation: true } });
}
