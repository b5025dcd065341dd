// How a member tells a machine that another has taken its place: in the answer to its news (address-change.ts),
// or to its search for a leader if it was running all the while (peer-search.ts).
//
// The answer stops that node for good, and a join's handshake does not prove who answers. Promise: it is signed with the member's key,
// for one process of one recovery. Left to others: the verdict (replacementOf()), stopping (peer-side.ts).

import { sign } from "node:crypto";
import type { Refusal } from "../errors.ts";
import { isSignedBy, type NodeKey } from "../node-key.ts";
import type { AddressChange } from "./address-change.ts";

interface Subject {
  readonly news: AddressChange;
  /** Its name between nodes, with the recovery number. */
  readonly cluster: string;
}

export function signReplacement(refusal: Refusal, subject: Subject, key: NodeKey | null): Refusal {
  const signature = key && sign(null, messageOf(subject), key.privateKey).toString("base64");
  return { ...refusal, members: { ...refusal.members, signature } };
}

/** Whether the holder of that public key has signed the answer. */
export function provesReplacement(answer: unknown, subject: Subject, publicKey = ""): boolean {
  const signature = (answer as Refusal | null)?.members?.["signature"];
  if (typeof signature !== "string") return false;
  const signed = { message: messageOf(subject), signature: Buffer.from(signature, "base64") };
  return isSignedBy(publicKey, signed);
}

/** All that the verdict rests on, because anybody may ask about any node. */
function messageOf({ news, cluster }: Subject): Uint8Array {
  const { moved, incarnation, bootId, registeredAt } = news;
  const { nodeId, key, peer, kernel } = moved;
  const facts = [cluster, nodeId, key, incarnation, peer.host, peer.port, bootId];
  if (registeredAt !== undefined) facts.push(registeredAt, kernel);
  return Buffer.from(`rivulet replaced\n${JSON.stringify(facts)}`);
}
