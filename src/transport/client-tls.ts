// The options of node:tls with which a node calls a peer.
//
// Deno 2.9 accepts an X.509 version 1 certificate that merely names a trusted issuer, whoever signed it. So there the chain
// is verified a second time, and the peer's certificate must have alternative names, which version 1 has not.

import { X509Certificate } from "node:crypto";
import { checkServerIdentity, type DetailedPeerCertificate, type PeerCertificate } from "node:tls";
import { systemWorld } from "../world.ts";
import { type PeerTls, trustedLeaf } from "./peer-auth.ts";

/** The own certificate is for a proxy that asks for one. */
export function clientTls({ cert, key, ca }: PeerTls) {
  const options = { ...(cert === "" ? {} : { cert, key }), ca, rejectUnauthorized: true };
  return "Bun" in globalThis ? options : { ...options, checkServerIdentity: verify.bind(null, ca) };
}

function verify(ca: string, host: string, shown: PeerCertificate): Error | undefined {
  const leaf = trustedLeaf(chainOf(shown), ca, systemWorld.now());
  if (typeof leaf === "string") return new Error(leaf);
  if (!leaf.subjectAltName) return new Error("its certificate must have a subjectAltName");
  return checkServerIdentity(host, shown);
}

/** As PEM, the leaf first; "" when one cannot be read. */
function chainOf(shown: PeerCertificate): string {
  // A root is its own issuer, which ends the walk.
  const links = new Set([shown as DetailedPeerCertificate]);
  for (const { issuerCertificate } of links) if (issuerCertificate) links.add(issuerCertificate);
  try {
    return [...links].map(({ raw }) => new X509Certificate(raw).toString()).join("\n");
  } catch {
    return "";
  }
}
