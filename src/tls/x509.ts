// Makes certificates (RFC 5280): the cluster's authority and its nodes'. ECDSA P-256, which every client accepts.
//
// Loaded only when one is made; reading them is node:crypto's work.

// oxlint-disable-next-line no-unassigned-import -- @peculiar/x509 needs the polyfill before it loads.
import "reflect-metadata";
import * as x509 from "@peculiar/x509";
import { createPrivateKey, generateKeyPairSync } from "node:crypto";
import { isIP } from "node:net";
import { nodeSubject } from "./certificate.ts";

/** PEM texts. */
export interface Authority {
  readonly cert: string;
  readonly key: string;
}

export interface CertificateRequest {
  readonly nodeId: number;
  /** SPKI as PEM. */
  readonly publicKey: string;
  /** Host names and IP addresses. */
  readonly names: readonly string[];
}

const dayMs = 86_400_000;
const algorithm = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };

/** Both as PEM. */
export function newKeyPair(): { readonly publicKey: string; readonly privateKey: string } {
  return generateKeyPairSync("ec", {
    namedCurve: "P-256",
    publicKeyEncoding: { type: "spki", format: "pem" },
    privateKeyEncoding: { type: "pkcs8", format: "pem" },
  });
}

/** Valid for 20 years from `now`, ms. */
export async function newAuthority(now: number): Promise<Authority> {
  const pair = newKeyPair();
  const publicKey = new x509.PublicKey(pair.publicKey);
  const id = await x509.SubjectKeyIdentifierExtension.create(publicKey);
  // A client may trust several clusters.
  const name = `CN=Rivulet CA ${id.keyId.slice(0, 8)}`;
  const cert = await x509.X509CertificateGenerator.create({
    subject: name,
    issuer: name,
    publicKey,
    ...validity(now, 20 * 365),
    ...(await signedWith(pair.privateKey)),
    extensions: [
      new x509.BasicConstraintsExtension(true, 0, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.keyCertSign, true),
      id,
    ],
  });
  return { cert: `${cert.toString("pem")}\n`, key: pair.privateKey };
}

/** A server's certificate as PEM, valid for 90 days from `now`, ms. Rejects for a key that cannot be read. */
export async function issue(
  authority: Authority,
  { nodeId, publicKey, names }: CertificateRequest,
  now: number,
): Promise<string> {
  const issuer = new x509.X509Certificate(authority.cert);
  const cert = await x509.X509CertificateGenerator.create({
    subject: nodeSubject(nodeId),
    issuer: issuer.subjectName,
    publicKey: new x509.PublicKey(publicKey),
    ...validity(now, 90),
    ...(await signedWith(authority.key)),
    extensions: [
      new x509.BasicConstraintsExtension(false, undefined, true),
      new x509.KeyUsagesExtension(x509.KeyUsageFlags.digitalSignature, true),
      new x509.ExtendedKeyUsageExtension([x509.ExtendedKeyUsage.serverAuth]),
      new x509.SubjectAlternativeNameExtension(
        names.map((value) => ({ type: isIP(value) === 0 ? "dns" : "ip", value }) as const),
      ),
      await x509.AuthorityKeyIdentifierExtension.create(issuer.publicKey),
    ],
  });
  return `${cert.toString("pem")}\n`;
}

/** From a day earlier, for clients whose clock is behind. */
function validity(now: number, days: number) {
  return { notBefore: new Date(now - dayMs), notAfter: new Date(now + days * dayMs) };
}

async function signedWith(pem: string) {
  const der = new Uint8Array(createPrivateKey(pem).export({ type: "pkcs8", format: "der" }));
  const signingKey = await crypto.subtle.importKey("pkcs8", der, algorithm, false, ["sign"]);
  return { signingKey, signingAlgorithm: algorithm };
}
