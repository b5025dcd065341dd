// What is read from a certificate in PEM. Of several in one text the first counts.

import { createHash, X509Certificate } from "node:crypto";
import { isIP } from "node:net";
import { checkServerIdentity } from "node:tls";
import { certificatesIn } from "../certificate-chain.ts";
import { keyFits } from "../transport/peer-auth.ts";

/** "sha256:" and 64 hexadecimal digits. Throws for a text that is no certificate, as all here do but isSelfSigned() and pairFault(). */
export function fingerprintOf(pem: string): string {
  return `sha256:${createHash("sha256").update(new X509Certificate(pem).raw).digest("hex")}`;
}

/** Whether it bears the signature of its own key, which nearly any flipped bit breaks. Never throws. */
export function isSelfSigned(pem: string): boolean {
  try {
    const certificate = new X509Certificate(pem);
    return certificate.verify(certificate.publicKey);
  } catch {
    return false;
  }
}

/** Of the certificate that the cluster's authority issues to that node. */
export const nodeSubject = (nodeId: number): string => `CN=Rivulet node ${nodeId}`;

/** Ms since the Unix epoch. */
export function validityOf(pem: string): { readonly from: number; readonly to: number } {
  const { validFrom, validTo } = new X509Certificate(pem);
  return { from: Date.parse(validFrom), to: Date.parse(validTo) };
}

/** Whether it has each of these host names and IP addresses, as the cluster's authority spells them. */
export function hasNames(pem: string, names: readonly string[]): boolean {
  const cert = new X509Certificate(pem);
  return names.every((name) => (isIP(name) === 0 ? cert.checkHost(name) : cert.checkIP(name)));
}

/** Whether a client that calls this host name or IP address takes it. Deno's checkHost() knows no wildcards and no capitals. */
export function isValidFor(pem: string, host: string): boolean {
  if (isIP(host) !== 0) return hasNames(pem, [host]);
  return checkServerIdentity(host, new X509Certificate(pem).toLegacyObject()) === undefined;
}

/** Whether a client's certificate might pass for a node's, by all authorities in both texts. One whose issuer is not given
 *  may stand anywhere below those of the nodes. Keys are compared: a renewed authority has another certificate. */
export function mayShareAuthority(pems: Partial<Record<"clients" | "nodes", string>>): boolean {
  const [clients, nodes] = [pems.clients, pems.nodes].map((pem = "") => certificatesIn(pem));
  const lacksRoot = clients.some(({ issuer }) => !clients.some((one) => one.subject === issuer));
  return nodes.some(
    (node) => lacksRoot || clients.some((one) => one.publicKey.equals(node.publicKey)),
  );
}

/** Why the two cannot be used together; null: they can. `issuer`: who must have signed it. Never quotes the key. */
export function pairFault(
  pair: { readonly cert: string; readonly key: string },
  issuer?: string,
): string | null {
  try {
    if (!keyFits(pair)) return "the key does not belong to the certificate";
    if (issuer === undefined) return null;
    const isIssued = new X509Certificate(pair.cert).verify(new X509Certificate(issuer).publicKey);
    return isIssued ? null : "the certificate is of another authority";
  } catch {
    return "certificate and key must be PEM, and the key must have no passphrase";
  }
}
