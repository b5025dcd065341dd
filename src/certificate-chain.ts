// Whether a chain of certificates leads to a trusted authority. Left to others: names, and who holds the key.

import { X509Certificate } from "node:crypto";

/** The leaf of a chain (PEM) that ends at an authority of `ca` and is valid at `now` (ms), or what is wrong. */
export function trustedLeaf(pem: string, ca: string, now: number): X509Certificate | string {
  try {
    return leafOf(certificatesIn(pem, chainMax), ca, now);
  } catch {
    // Keys and names are decoded only when they are used, so any step may throw.
    return "it must show a certificate, got something else";
  }
}

function leafOf(chain: X509Certificate[], ca: string, now: number): X509Certificate | string {
  if (chain.length === 0) return "it must show a certificate, got none";
  const [leaf] = chain;
  const authorities = authoritiesIn(ca);
  const top = chain.findIndex((link) =>
    authorities.some((authority) => issued(link, authority) && isCurrent(authority, now)),
  );
  const links = top < 0 ? [leaf] : chain.slice(0, top + 1);
  const outdated = links.find((link) => !isCurrent(link, now));
  if (outdated !== undefined) return `the certificate of ${outdated.subject} is not valid now`;
  // From the authority down: a stranger would choose keys that are slow to verify with.
  let at = top;
  while (at > 0 && issued(chain[at - 1], chain[at])) at -= 1;
  return at === 0 ? leaf : `the certificate of ${leaf.subject} is of another authority`;
}

/** Whether any way up from the leaf ends at a root in `ca`: Bun's TLS stops at no intermediate. Verifies no signature. */
export function hasRootOf({ cert, ca }: { readonly cert: string; readonly ca: string }): boolean {
  const [[leaf, ...shown], trusted] = [certificatesIn(cert), authoritiesIn(ca)];
  const [links, all] = [new Set([leaf]), [...trusted, ...shown]];
  for (const link of links) for (const one of all) if (link.checkIssued(one)) links.add(one);
  return trusted.some((one) => links.has(one) && one.subject === one.issuer);
}

/** When the first of a leaf and its issuers in `cert` and `ca` ends (ms). As for whoever verifies, an issuer in `ca`
 *  goes before one in `cert`. Verifies no signature, and throws only about a leaf that cannot be read. */
export function chainEnd({ cert, ca }: { readonly cert: string; readonly ca?: string }): number {
  const links = new Set([new X509Certificate(cert)]);
  try {
    const [shown, trusted] = [certificatesIn(cert), ca ? authoritiesIn(ca) : []];
    for (const link of links) {
      const isIssuer = (one: X509Certificate): boolean => link.checkIssued(one);
      const latestFirst = trusted.filter(isIssuer).sort((a, b) => endOf(b) - endOf(a));
      links.add(latestFirst.at(0) ?? shown.find(isIssuer) ?? link);
    }
  } catch {
    // A damaged issuer must not cost the node its metrics.
  }
  return Math.min(...[...links].map(endOf));
}

const endOf = ({ validTo }: X509Certificate): number => Date.parse(validTo);

/** Any stranger has it looked at, and parsing a system's 120 authorities takes 3 ms. */
let lastBundle = { pem: "", authorities: [] as readonly X509Certificate[] };

function authoritiesIn(pem: string): readonly X509Certificate[] {
  if (lastBundle.pem !== pem) lastBundle = { pem, authorities: certificatesIn(pem) };
  return lastBundle.authorities;
}

function isCurrent({ validFrom, validTo }: X509Certificate, now: number): boolean {
  return Date.parse(validFrom) <= now && now <= Date.parse(validTo);
}

function issued(leaf: X509Certificate, authority: X509Certificate): boolean {
  return authority.ca && leaf.checkIssued(authority) && leaf.verify(authority.publicKey);
}

/** Every certificate of a PEM text, in order; at most `max`. Throws about one that cannot be read. */
export function certificatesIn(pem: string, max = Infinity): X509Certificate[] {
  const found =
    pem.match(/-----BEGIN (X509 )?CERTIFICATE-----[^-]+-----END \1CERTIFICATE-----/g) ?? [];
  return found.slice(0, max).map((one) => new X509Certificate(one));
}

export const chainMax = 16;

/** By the extended key usage (RFC 5280, 4.2.1.12), which Deno's X509Certificate does not tell. */
export function isForServers({ raw }: X509Certificate): boolean {
  const [extendedKeyUsage, anyPurpose, serverAuth] = ["551d25", "551d2500", "2b06010505070301"];
  const fields = contentsOf(listIn(raw)[0], Infinity);
  // Seven fields are always there; extensions come last.
  const extensions = fields.length > 7 ? listIn(fields.at(-1)!) : [];
  return extensions
    .map((extension) => contentsOf(extension))
    .filter(([id]) => id.toString("hex") === extendedKeyUsage)
    .map((parts) => listIn(parts.at(-1)!).map((id) => id.toString("hex")))
    .every((purposes) => purposes.includes(serverAuth) || purposes.includes(anyPurpose));
}

const listIn = (sequence: Buffer): Buffer[] => contentsOf(contentsOf(sequence)[0], Infinity);

/** Of the first `max` elements of DER. */
export function contentsOf(bytes: Buffer, max = 3): Buffer[] {
  const contents: Buffer[] = [];
  for (let at = 0; at < bytes.length && contents.length < max;) {
    const lengthBytes = Math.max(0, bytes[at + 1] - 0x80);
    const start = at + 2 + lengthBytes;
    at = start + (lengthBytes === 0 ? bytes[at + 1] : bytes.readUIntBE(at + 2, lengthBytes));
    contents.push(bytes.subarray(start, at));
  }
  return contents;
}
