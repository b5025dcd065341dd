// How one node proves to another who it is. A member shows its own key. What all nodes share (a secret, certificates of
// one authority, or both) only lets a node join.
//
//   node key      Ed25519(node's key, label | transcript)
//   shared        HMAC-SHA256(secret, label | transcript)   and / or   signature(certificate's key, label | transcript)
//
// The transcript holds fresh random bytes of both sides, so no proof is of use twice; the label says what is proven.
// Certificates are checked here and not by TLS alone: Deno.serve cannot ask a client for one, and Bun is known to let
// clients in that it should not (Bun issue 16254). Promise: neither secret nor key is ever sent. Left to others: the
// transcript (handshake.ts), encryption (TLS).

import {
  createHmac,
  createPrivateKey,
  createPublicKey,
  type KeyObject,
  sign,
  timingSafeEqual,
  verify,
  type X509Certificate,
} from "node:crypto";
import { certificatesIn, trustedLeaf } from "../certificate-chain.ts";
import { type Refusal, refuse } from "../errors.ts";
import { isSignedBy, type NodeKey } from "../node-key.ts";
import type { ServerTls } from "../sockets/tls.ts";
import { MemberKeys } from "./member-keys.ts";

/** `cert` and `key` are "" while a node that joins has none; `ca` is every authority that is believed. */
export interface PeerTls extends ServerTls {
  readonly ca: string;
}

export interface PeerAuthOptions {
  /** At least secretCharsMin characters. */
  readonly secret?: string | null;
  readonly tls?: PeerTls | null;
  /** Without one the node knows no keys, and believes whoever shows what is shared: for tests of the lanes alone. */
  readonly key?: NodeKey | null;
  /** Left out: new ones. */
  readonly members?: MemberKeys;
  /** Given where the cluster issues its own certificates. A removed node keeps its one, so a certificate lets nobody
   *  join: that takes the secret or an invitation. `own`: the secret of this node's invitation, or "". */
  readonly invitations?: { readonly own: string; check?(secret: string): Refusal | null };
}

export const secretCharsMin = 16;

/** What one side shows; empty where a way is not used. */
export interface Proof {
  readonly mac: Uint8Array;
  readonly signature: Uint8Array;
  /** The node's public key (32 bytes), then its signature. */
  readonly node?: Uint8Array;
  /** Only with a wish to join, over TLS to a node of the known authority. */
  readonly invitation?: string;
}

export interface Shown {
  readonly label: string;
  readonly transcript: Uint8Array;
  readonly proof: Proof;
  readonly certificate: string;
}

/** Who asks a question outside the lanes, as far as it is proven. */
export interface Asker {
  /** The node key that it holds; null: it showed none. */
  readonly key: string | null;
  /** Why what it showed would not let it join; null: it would. */
  readonly unproven: Refusal | null;
}

const publicKeyBytes = 32;

export class PeerAuth {
  readonly members: MemberKeys;
  readonly #secret: string | null;
  readonly #tls: PeerTls | null;
  readonly #nodeKey: NodeKey | null;
  readonly #invitations: PeerAuthOptions["invitations"];
  readonly #now: () => number;
  /** The certificate's key as it was last read. */
  #parsed: { readonly pem: string; readonly key: KeyObject } | null = null;

  /** `now`: wall clock, ms. */
  constructor(
    { secret = null, tls = null, key = null, members, invitations }: PeerAuthOptions,
    now: () => number,
  ) {
    this.members = members ?? new MemberKeys();
    this.#secret = secret;
    this.#tls = tls;
    this.#nodeKey = key;
    this.#invitations = invitations;
    this.#now = now;
  }

  /** Own certificate as it is shown to others; "" without. */
  get certificate(): string {
    return this.#tls?.cert ?? "";
  }

  prove(label: string, transcript: Uint8Array): Proof {
    const message = messageOf(label, transcript);
    const own = this.#invitations?.own;
    // Any stranger gets the callee's proof, and could guess the secret from it at home.
    const mac = own !== undefined && label === "callee" ? new Uint8Array(0) : this.#mac(message);
    const invited =
      own !== undefined && label.startsWith("caller join ") ? { invitation: own } : {};
    const shared = { mac, signature: this.#signed(message), ...invited };
    if (this.#nodeKey === null) return shared;
    const { publicKey, privateKey } = this.#nodeKey;
    const parts = [Buffer.from(publicKey, "base64url"), sign(null, message, privateKey)];
    return { ...shared, node: Buffer.concat(parts) };
  }

  /** Null when the proof is of that member. The refusal has `key: "other"` when the member is known by another key, and
   *  `key: "unknown"` when no such member is known although the shared proof holds: this node's metadata may be behind. */
  checkMember(nodeId: number, shown: Shown): Refusal | null {
    const key = this.#nodeKey === null ? "keyless" : this.members.judge(nodeId, keyIn(shown));
    if (key === "own") return null;
    if (key === "other") return unproven(`it must show the key of node ${nodeId}`, { key, nodeId });
    const refused = this.check(shown);
    if (refused !== null || key === "keyless") return refused;
    return unproven(`node ${nodeId} is not known as a member`, { key, nodeId });
  }

  askerOf(shown: Shown): Asker {
    const key = keyIn(shown);
    if (this.#invitations?.check === undefined) return { key, unproven: this.check(shown) };
    if (this.#hasSecret(shown)) return { key, unproven: null };
    return { key, unproven: this.#invitations.check(shown.proof.invitation ?? "") };
  }

  /** Null when the shared proof holds in every way that this side uses. */
  check(shown: Shown): Refusal | null {
    const { proof, certificate } = shown;
    const message = messageOf(shown.label, shown.transcript);
    if (this.#secret !== null && this.#invitations === undefined && !this.#hasSecret(shown))
      return unproven("it must show the cluster's secret, got none or another");
    if (this.#tls === null) return null;
    const chain = trustedLeaf(certificate, this.#tls.ca, this.#now());
    if (typeof chain === "string") return unproven(chain);
    return verified(message, chain, proof.signature)
      ? null
      : unproven("the certificate is not its own: its signature does not verify");
  }

  #hasSecret({ label, transcript, proof }: Shown): boolean {
    return this.#secret !== null && equal(proof.mac, this.#mac(messageOf(label, transcript)));
  }

  #signed(message: Uint8Array): Uint8Array {
    const pem = this.#tls?.key ?? "";
    if (pem === "") return new Uint8Array(0);
    if (this.#parsed?.pem !== pem) this.#parsed = { pem, key: createPrivateKey(pem) };
    return sign(digestOf(this.#parsed.key), message, this.#parsed.key);
  }

  #mac(message: Uint8Array): Uint8Array {
    if (this.#secret === null) return new Uint8Array(0);
    return createHmac("sha256", this.#secret).update(message).digest();
  }
}

function messageOf(label: string, transcript: Uint8Array): Uint8Array {
  return Buffer.concat([Buffer.from(`rivulet peer ${label}\n`), transcript]);
}

/** The node key that has signed the proof; null: none has. */
function keyIn({ label, transcript, proof: { node } }: Shown): string | null {
  if (node === undefined || node.length <= publicKeyBytes) return null;
  const key = Buffer.from(node.subarray(0, publicKeyBytes)).toString("base64url");
  const signature = node.subarray(publicKeyBytes);
  return isSignedBy(key, { message: messageOf(label, transcript), signature }) ? key : null;
}

function verified(message: Uint8Array, signer: X509Certificate, signature: Uint8Array): boolean {
  try {
    const key = signer.publicKey;
    return verify(digestOf(key), message, key, signature);
  } catch {
    return false;
  }
}

/** Ed25519 and Ed448 have their own digest. */
const digestOf = (key: KeyObject): string | null =>
  key.asymmetricKeyType === "ed25519" || key.asymmetricKeyType === "ed448" ? null : "sha256";

function equal(a: Uint8Array, b: Uint8Array): boolean {
  return a.length === b.length && timingSafeEqual(a, b);
}

const unproven = (why: string, members: Refusal["members"] = {}): Refusal =>
  refuse("peer_authentication_failed", `Cannot talk to this peer: ${why}`, { members });

/** Whether a key belongs to a certificate; throws about texts that are neither. */
export function keyFits({ cert, key }: ServerTls): boolean {
  const [leaf] = certificatesIn(cert);
  const own = createPublicKey(createPrivateKey(key)).export({ type: "spki", format: "der" });
  return leaf.publicKey.export({ type: "spki", format: "der" }).equals(own);
}
