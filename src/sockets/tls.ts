// TLS under a port, by node:tls on both runtimes: Bun.listen cannot change its certificate while it runs.
//
// Promise: TLS 1.2 and 1.3 with forward secrecy and AEAD only, no renegotiation; a new certificate is used from the next
// handshake on. Handshakes are limited in number, in duration, and in rate for each address. Left to others: where
// certificates come from, what a client's subject may do.

import { X509Certificate } from "node:crypto";
import type { Socket } from "node:net";
import { createServer, type Server, type TlsOptions, type TLSSocket } from "node:tls";
import { networkOf } from "../hosts.ts";
import type { World } from "../world.ts";
import { connectionsMax } from "./connections-max.ts";
import { Crowd, type Member } from "./crowd.ts";
import { boundReads } from "./deno-tls.ts";

/** PEM texts, read anew after each change. */
export interface ServerTls {
  /** The server's own first, intermediates behind it. */
  readonly cert: string;
  readonly key: string;
  /** Authorities of clients' certificates; left out: clients are not asked for one. */
  readonly clientCa?: string | undefined;
  /** Tells of each change until the answer is called. Left out: it never changes. */
  onChange?(listener: () => void): () => void;
}

/** What TLS tells of a connection. */
export interface Secured {
  /** Of the client's certificate as in RFC 2253, "CN=billing,O=shop"; null: it showed none that `clientCa` has issued. */
  readonly subject: string | null;
  /** Of that certificate, ms since the Unix epoch. */
  readonly expiresAt?: number;
}

export const handshakeLimits = {
  /** Unfinished ones at one port; beyond that the address that has most loses its oldest. */
  openMax: 1_024,
  msMax: 10_000,
  /** Begun by one address within a second. Each costs a signature and a key exchange on the main thread. */
  perSecondMax: 500,
} as const;

/** Of TLS 1.2: Mozilla's "intermediate" list without DHE. */
const ciphers = ["AES128-GCM-SHA256", "AES256-GCM-SHA384", "CHACHA20-POLY1305"]
  .flatMap((cipher) => [`ECDHE-ECDSA-${cipher}`, `ECDHE-RSA-${cipher}`])
  .join(":");

/** Not listening yet. It emits "secureConnection"; its close() also ends the handshakes under way. */
export function createTlsServer(tls: ServerTls, world: World, options: TlsOptions): Server {
  const asked = { requestCert: tls.clientCa !== undefined, rejectUnauthorized: false };
  const server = createServer({ ...options, ...asked, ...contextOf(tls) });
  const stopHearing = tls.onChange?.(() => server.setSecureContext(contextOf(tls)));
  const handshakes = new Handshakes(world);
  if ("Deno" in globalThis) server.on("connection", boundReads);
  server.on("connection", (socket: Socket) => handshakes.begin(socket));
  server.on("secureConnection", (socket) => {
    handshakes.end(socket);
    socket.disableRenegotiation?.();
  });
  server.on("tlsClientError", (_, socket) => socket.destroy());
  const close = server.close.bind(server);
  server.close = (done) => {
    stopHearing?.();
    handshakes.dropAll();
    return close(done);
  };
  return server;
}

export function contextOf({ cert, key, clientCa }: ServerTls): TlsOptions {
  // An intermediate authority counts without its root, which would let in the clients of all its other authorities too.
  const ca = clientCa === undefined ? {} : { ca: clientCa, allowPartialTrustChain: true };
  return { cert, key, ...ca, ciphers, honorCipherOrder: true, minVersion: "TLSv1.2" };
}

/** A subject only on Bun: Deno 2.9 calls every resumed session authorized, and escapes nothing in a subject. */
export function securedOf(socket: TLSSocket): Secured {
  const isVerified = "Bun" in globalThis && socket.authorized;
  const raw = isVerified ? socket.getPeerCertificate()?.raw : undefined;
  const certificate = raw === undefined ? null : new X509Certificate(raw);
  if (!certificate?.subject) return { subject: null };
  // One attribute a line, already escaped, in the certificate's order; RFC 2253 has the last one first.
  const subject = certificate.subject.split("\n").toReversed().join(",").replaceAll(" + ", "+");
  return { subject, expiresAt: Date.parse(certificate.validTo) };
}

/** A TLS socket is another object than the one that was accepted: both have this name. */
export const nameOf = ({ remoteAddress, remotePort }: Socket): string =>
  `${remoteAddress} ${remotePort}`;

class Handshakes {
  readonly #world: World;
  readonly #crowd = new Crowd(Math.min(handshakeLimits.openMax, connectionsMax(1 / 16)));
  readonly #open = new Map<string, Member & { forget(): void }>();
  /** Handshakes by address since `#countedFrom`, monotonic ms. */
  readonly #counts = new Map<string, number>();
  #countedFrom = 0;

  constructor(world: World) {
    this.#world = world;
  }

  begin(socket: Socket): void {
    socket.on("error", () => undefined);
    const [address, name] = [networkOf(socket.remoteAddress ?? ""), nameOf(socket)];
    const drop = (): void => void socket.destroy();
    if (this.#count(address) > handshakeLimits.perSecondMax) return drop();
    const timer = this.#world.setTimer(handshakeLimits.msMax, drop);
    const forget = (): void => {
      timer.cancel();
      this.#crowd.leave(handshake);
      if (this.#open.get(name) === handshake) this.#open.delete(name);
    };
    const handshake = { address, drop, forget };
    this.#open.set(name, handshake);
    this.#crowd.take(handshake);
    socket.once("close", forget);
  }

  end(socket: TLSSocket): void {
    this.#open.get(nameOf(socket))?.forget();
  }

  dropAll(): void {
    for (const handshake of this.#open.values()) handshake.drop();
  }

  #count(address: string): number {
    const now = this.#world.monotonic();
    if (now - this.#countedFrom >= 1_000) {
      this.#counts.clear();
      this.#countedFrom = now;
    }
    const count = (this.#counts.get(address) ?? 0) + 1;
    this.#counts.set(address, count);
    return count;
  }
}
