// A node's own Ed25519 key (RFC 8032). Its public part is in the node's member row, so every member can check what it signs:
// hellos, invitations, sessions and tickets.
//
// Left to others: keeping it (node/key-file.ts); starting each kind of message differently, so that none passes for another.

import { createPublicKey, generateKeyPairSync, type KeyObject, verify } from "node:crypto";

export interface NodeKey {
  /** 32 bytes as base64url: the `x` of a JWK (RFC 8037). */
  readonly publicKey: string;
  readonly privateKey: KeyObject;
}

export function newNodeKey(): NodeKey {
  return nodeKeyOf(generateKeyPairSync("ed25519").privateKey);
}

export function nodeKeyOf(privateKey: KeyObject): NodeKey {
  return { publicKey: createPublicKey(privateKey).export({ format: "jwk" }).x!, privateKey };
}

/** Throws for a text that is no NodeKey.publicKey. */
export function publicKeyOf(text: string): KeyObject {
  return createPublicKey({ key: { kty: "OKP", crv: "Ed25519", x: text }, format: "jwk" });
}

/** Never throws. */
export function isSignedBy(
  publicKey: string,
  { message, signature }: { readonly message: Uint8Array; readonly signature: Uint8Array },
): boolean {
  try {
    return verify(null, message, publicKeyOf(publicKey), signature);
  } catch {
    return false;
  }
}
