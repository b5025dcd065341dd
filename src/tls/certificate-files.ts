// A port's certificate, key and authorities from the operator's files, read again while the node runs.
//
// Promise: what cannot be used never replaces what works, and is logged once. The files are polled and compared by
// content: certbot and Kubernetes replace links, of which a file watcher tells nothing.

import { X509Certificate } from "node:crypto";
import { readFileSync } from "node:fs";
import { createSecureContext } from "node:tls";
import {
  certificatesIn,
  chainEnd,
  hasRootOf,
  isForServers,
  trustedLeaf,
} from "../certificate-chain.ts";
import { Fault, messageOf } from "../errors.ts";
import { contextOf, type ServerTls } from "../sockets/tls.ts";
import type { PeerTls } from "../transport/peer-auth.ts";
import type { PeerLog } from "../transport/peer-log.ts";
import type { World } from "../world.ts";
import { isValidFor, pairFault, validityOf } from "./certificate.ts";

type Part = "cert" | "key" | "ca" | "clientCa";
type Texts = Partial<Record<Part, string>>;
/** Left out or null: there is no such file. */
export type CertificatePaths = Readonly<Partial<Record<Part, string | null>>>;

const pollMs = 2_000;
const dayMs = 86_400_000;
const warningDays = 14;
const damaged = "it is cut short, or a certificate in it cannot be read";

export class CertificateFiles implements PeerTls {
  /** Sees the new texts of a reload, and throws if they do not go with another port's. */
  guard: (texts: Texts) => void = () => undefined;
  /** Of a peer port: the host name or IP address by which the other nodes call it, if that is known. */
  host: string | null = null;

  readonly #paths: CertificatePaths;
  readonly #fallback: ServerTls | null;
  readonly #listeners = new Set<() => void>();
  #texts: Texts;
  /** Why the last reload failed. */
  #refused: string | null = null;
  #warnedAt = -Infinity;

  /** `fallback` gives certificate and key where no file does. Throws Fault invalid_config. */
  constructor(paths: CertificatePaths, fallback: ServerTls | null = null) {
    this.#paths = paths;
    this.#fallback = fallback;
    this.#texts = this.#checked(this.#read());
  }

  get cert(): string {
    return this.#texts.cert ?? this.#fallback?.cert ?? "";
  }
  get key(): string {
    return this.#texts.key ?? this.#fallback?.key ?? "";
  }
  get ca(): string {
    return this.#texts.ca ?? "";
  }
  get clientCa(): string | undefined {
    return this.#texts.clientCa;
  }

  onChange(listener: () => void): () => void {
    this.#listeners.add(listener);
    const stopFallback = this.#fallback?.onChange?.(listener);
    return () => {
      this.#listeners.delete(listener);
      stopFallback?.();
    };
  }

  /** For the life of the process. */
  watch(world: World, log: PeerLog): void {
    this.reload(world.now(), log);
    this.#warnOfExpiry(world.now(), log);
    world.setTimer(pollMs, () => this.watch(world, log));
  }

  /** Never throws. */
  reload(now: number, log: PeerLog): void {
    try {
      const texts = this.#read();
      if (JSON.stringify(texts) !== JSON.stringify(this.#texts)) {
        this.guard(this.#checked(texts));
        this.#refuseWorse(texts, now);
        this.#texts = texts;
        for (const listener of this.#listeners) listener();
        log.write("info", "New TLS files are in use", { files: this.#names });
      }
      this.#refused = null;
    } catch (fault) {
      const why = messageOf(fault);
      if (why !== this.#refused) log.write("warn", "The old TLS files stay in use", { why });
      this.#refused = why;
    }
  }

  /** Not at a start: there is nothing better then, and the clock may be what is wrong. */
  #refuseWorse(texts: Texts, now: number): void {
    for (const part of ["ca", "clientCa"] as const)
      if (isDamaged(texts[part]) && !isDamaged(this.#texts[part]))
        throw new Fault("invalid_config", `Cannot use ${this.#paths[part]}: ${damaged}`);
    const { cert } = texts;
    const why = cert === undefined ? null : whyClientsRefuse(cert, now);
    if (why !== null && whyClientsRefuse(this.cert, now) === null)
      throw new Fault("invalid_config", `Cannot use ${this.#paths.cert}: ${why}`);
    // Open connections would go on, and nothing would show it until they break.
    const whyPeers = this.#whyPeersRefuse(texts, now);
    if (whyPeers !== null && this.#whyPeersRefuse(this.#texts, now) === null)
      throw new Fault("invalid_config", `Cannot use ${this.#names}: ${whyPeers}`);
  }

  /** Those that have the same authorities. */
  #whyPeersRefuse({ cert, ca }: Texts, now: number): string | null {
    if (cert === undefined || ca === undefined) return null;
    const leaf = trustedLeaf(cert, ca, now);
    if (typeof leaf === "string") return leaf;
    if (!hasRootOf({ cert, ca })) return "the authorities must include the certificate's root";
    if (!isForServers(leaf)) return "the certificate must be for servers (serverAuth)";
    if (this.host === null || isValidFor(cert, this.host)) return null;
    return `the certificate must name ${this.host}, where the other nodes call this one`;
  }

  #warnOfExpiry(now: number, log: PeerLog): void {
    if (this.#texts.cert === undefined || now - this.#warnedAt < dayMs) return;
    this.#warnedAt = now;
    const daysLeft = Math.floor((chainEnd(this) - now) / dayMs);
    if (daysLeft < warningDays)
      log.write("warn", "The certificate or one of its issuers must be renewed", {
        file: this.#paths.cert,
        daysLeft,
      });
  }

  get #names(): string {
    return Object.values(this.#paths).filter(Boolean).join(", ");
  }

  #read(): Texts {
    const given = Object.entries(this.#paths).filter(([, path]) => path !== null);
    return Object.fromEntries(given.map(([part, path]) => [part, readPem(path!)]));
  }

  #checked(texts: Texts): Texts {
    const why = faultIn(texts);
    if (why === null) return texts;
    throw new Fault("invalid_config", `Cannot use ${this.#names}: ${why}`);
  }
}

function faultIn({ cert, key = "", ca, clientCa }: Texts): string | null {
  const misfit = cert === undefined ? null : pairFault({ cert, key });
  if (misfit !== null) return misfit;
  try {
    for (const pem of [ca, clientCa]) if (pem !== undefined) void new X509Certificate(pem);
    if (cert !== undefined) createSecureContext(contextOf({ cert, key, clientCa }));
    return null;
  } catch (fault) {
    return `a certificate cannot be read (${messageOf(fault)})`;
  }
}

function whyClientsRefuse(cert: string, now: number): string | null {
  const { from, to } = validityOf(cert);
  if (now < from) return `it is not valid before ${new Date(from).toISOString()}`;
  if (now > to) return `it has expired at ${new Date(to).toISOString()}`;
  return isDamaged(cert) ? damaged : null;
}

/** The runtime would use the certificates before the damage, without a word. */
function isDamaged(pem: string | undefined): boolean {
  if (pem === undefined) return false;
  const begin = "-----BEGIN";
  const lastLine = pem.slice(pem.lastIndexOf("\n") + 1);
  if (lastLine !== "" && begin.startsWith(lastLine)) return true;
  const [head, ...ends] = pem.split(begin).map((part) => part.match(/-----END [^-]+-----/g) ?? []);
  if (head.length > 0 || ends.some(({ length }) => length !== 1)) return true;
  try {
    certificatesIn(pem);
    return false;
  } catch {
    return true;
  }
}

/** Throws Fault invalid_config. */
export function readPem(path: string): string {
  // Somebody gave the text in place of the path: it must not be repeated.
  if (path.includes("-----BEGIN"))
    throw new Fault("invalid_config", "A path is wanted, got PEM text");
  try {
    return readFileSync(path, "utf8");
  } catch (cause) {
    const { code } = cause as NodeJS.ErrnoException;
    throw new Fault("invalid_config", `Cannot read ${path}: ${code}`, { cause });
  }
}
