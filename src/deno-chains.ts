// Where node:tls of Deno 2.9 cannot parse a server's certificate (version 1, or any flaw in the DER), it only compares the
// issuers' names, and takes the handshake's signature on trust (Deno pull request 36248). Anybody could pass for any server, by
// a forged certificate or by the real one with a byte appended. Its fetch is sound.
//
// Promise: a server's chain is signed by a trusted authority, and holds nothing that a stranger has spelled anew. Drivers make
// their own sockets and take no such check, so this reaches into Deno's handles. Left to Deno: names, constraints.

import { Buffer } from "node:buffer";
import { X509Certificate } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import process from "node:process";
import tls from "node:tls";
import {
  certificatesIn,
  chainMax,
  contentsOf,
  isForServers,
  trustedLeaf,
} from "./certificate-chain.ts";
import { systemWorld } from "./world.ts";

interface DenoSocket {
  readonly _tlsOptions: { readonly isServer?: boolean };
  readonly _handle: {
    readonly _secureContext: { readonly context: { readonly ca?: string | string[] } };
    /** "": none. */
    verifyError(): string;
    getPeerCertificateChain(): { readonly certificates: Uint8Array[] } | null;
  };
  emit: (this: DenoSocket, event: string, ...rest: unknown[]) => boolean;
  destroy(error: Error): void;
}

let usualAuthorities: string | undefined;

/** Called once, by the entry of each thread that calls servers or loads plugins. Does nothing on Bun. */
export function verifyChainsOnDeno(): void {
  if (!("Deno" in globalThis)) return;
  const sockets = tls.TLSSocket.prototype as unknown as DenoSocket;
  const { emit } = sockets;
  // The event is Node's, and drivers depend on it. A private method could be renamed, and the check be gone unnoticed.
  sockets.emit = function (event, ...rest) {
    try {
      if (event === "secure" && !this._tlsOptions.isServer) verify(this);
    } catch (cause) {
      const why = "Cannot verify a server's certificate on this Deno: use Deno 2.9 or Bun";
      this.destroy(new Error(why, { cause }));
      return false;
    }
    return emit.call(this, event, ...rest);
  };
}

function verify({ _handle: handle }: DenoSocket): void {
  const { ca = (usualAuthorities ??= readUsualAuthorities()) } = handle._secureContext.context;
  const shown = handle.getPeerCertificateChain()?.certificates ?? [];
  const fault = handle.verifyError() || chainFault(shown, [ca].flat().join("\n"));
  handle.verifyError = () => fault ?? "";
}

function readUsualAuthorities(): string {
  const { DENO_CERT: file = "" } = process.env;
  const own = existsSync(file) ? readFileSync(file, "utf8") : "";
  return [own, ...tls.getCACertificates("default")].join("\n");
}

/** Null: none. `shown`: as it came, the leaf first and the rest in any order. `ca`: PEM; it may hold the leaf itself. */
export function chainFault(shown: readonly Uint8Array[], ca: string): string | null {
  // Deno goes on to parse them all, and one that it cannot would end the process.
  if (shown.length > chainMax) return `it must show at most ${chainMax} certificates`;
  try {
    const all = shown.map((bytes) => strictCertificate(Buffer.from(bytes)));
    const links = new Set([all[0]]);
    for (const link of links) links.add(all.find((one) => one.subject === link.issuer) ?? link);
    const unfit = [...links].find((link) => !isForServers(link));
    if (unfit !== undefined) return `the certificate of ${unfit.subject} is not for servers`;
    const leaf = trustedLeaf([...links].join("\n"), ca, systemWorld.now());
    if (typeof leaf !== "string") return null;
    if (certificatesIn(ca).some(({ raw }) => raw.equals(shown[0]))) return null;
    return `${leaf}, or Deno cannot verify its kind (docs/tls.md)`;
  } catch {
    return "on Deno its certificates must be X.509 version 3 in strict DER";
  }
}

/** Throws unless all that the signature does not cover has its one right spelling (RFC 5280, 4.1). */
function strictCertificate(bytes: Buffer): X509Certificate {
  const [signed, , signature] = contentsOf(contentsOf(bytes)[0]);
  const [version, , algorithm] = contentsOf(signed);
  const bits = der(0x03, Buffer.of(0), signature.subarray(1));
  const right = der(0x30, der(0x30, signed), der(0x30, algorithm), bits);
  if (!right.equals(bytes) || !version.equals(der(0x02, Buffer.of(2)))) throw new RangeError();
  return new X509Certificate(bytes);
}

/** Throws from 32 KiB on: a padded signature must not make a certificate too long for Deno's parser. */
function der(tag: number, ...parts: Buffer[]): Buffer {
  const content = Buffer.concat(parts);
  const { length } = content;
  if (length >= 32_768) throw new RangeError();
  const long = length < 256 ? [0x81, length] : [0x82, length >> 8, length & 255];
  return Buffer.concat([Buffer.of(tag, ...(length < 128 ? [length] : long)), content]);
}
