// The one way out: HTTP requests to a place that a user names, made from within the operator's network.
//
// Promise: an address that is not public is refused, in whatever form it is written, unless the operator allows it; a name
// is resolved once and only those addresses are connected to; no redirect is followed; time, answer and idle connections
// are bounded; no message holds more of the URL than its host, for the rest may be a secret.
// Left to others: what a status means.

import { lookup } from "node:dns/promises";
import {
  Agent,
  request,
  type ClientRequest,
  type IncomingHttpHeaders,
  type IncomingMessage,
} from "node:http";
import { Agent as TlsAgent, request as tlsRequest } from "node:https";
import { Buffer, isUtf8 } from "node:buffer";
import { BlockList, isIP } from "node:net";
import type { Duplex } from "node:stream";
import { sendOnce } from "./deno-resends.ts";
import { messageOf } from "./errors.ts";
import { boundInterim } from "./interim-answers.ts";
import { unbracketed } from "./hosts.ts";
import { abortAfter, within, type World } from "./world.ts";

export interface OutboundOptions {
  readonly world: World;
  /** Names, addresses and networks ("10.0.0.0/8") that may be called though they are not public. */
  readonly allowPrivate: readonly string[];
  /** The flag that fills it, for the refusal; default: allow-private. */
  readonly allowFlag?: string;
  /** Default: 32 MiB. */
  readonly answerBytesMax?: number;
  /** Connections that wait for another request; default: 512, as many as push has under way. */
  readonly idleMax?: number;
  /** Ends all requests. */
  readonly signal: AbortSignal;
  /** Of one request, from the name's resolution to the answer's last byte. */
  readonly timeoutMs: number;
  /** PEM: who signs the servers' certificates, in place of the public authorities. */
  readonly authority?: string | undefined;
  /** A name's addresses; default: the system's resolver. */
  readonly resolve?: (name: string) => Promise<readonly string[]>;
}

export interface OutboundRequest {
  readonly method: string;
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | undefined;
  /** In place of the usual one. */
  readonly timeoutMs?: number;
  /** True: an answer with this status counts, with an empty text, though its body is too large, too slow or broken off. */
  readonly statusSuffices?: (status: number) => boolean;
}

export interface OutboundAnswer {
  readonly status: number;
  /** By their names in lower case. */
  readonly headers: IncomingHttpHeaders;
  readonly text: string;
}

/** After `timeout` and `unreachable`, the request may or may not have had its effect. */
export class OutboundError extends Error {
  override readonly name = "OutboundError";
  readonly reason: "forbidden" | "timeout" | "unreachable" | "too_large";

  constructor(reason: OutboundError["reason"], message: string, options?: ErrorOptions) {
    super(message, options);
    this.reason = reason;
  }
}

/** IANA's registries of special purposes, and Azure's address for a machine's own settings. */
const special = listOf(
  `0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 168.63.129.16 169.254.0.0/16 172.16.0.0/12 192.0.0.0/24 192.0.2.0/24
  192.88.99.0/24 192.168.0.0/16 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 224.0.0.0/3
  2001::/23 2001:db8::/32 2002::/16 3fff::/20`.split(/\s+/),
);

/** Of a name, so many are tried. */
const addressesMax = 4;
/** What a shorter chunk counts as: 512 KiB in single bytes held the thread for 0.7 s. */
const chunkBytesMin = 64;
/** No connection came about, so nothing was sent. */
const notConnected = new Set(["ECONNREFUSED", "EHOSTUNREACH", "ENETUNREACH", "EADDRNOTAVAIL"]);

interface Begun {
  readonly sent: ClientRequest;
  readonly response: IncomingMessage;
}

export class Outbound {
  readonly #options: OutboundOptions;
  readonly #mayCall: Guard;
  readonly #agents = {
    "http:": new Agent({ keepAlive: true }),
    "https:": new TlsAgent({ keepAlive: true }),
  };

  constructor(options: OutboundOptions) {
    this.#options = options;
    this.#mayCall = guardOf(options.allowPrivate);
    boundIdle(Object.values(this.#agents), options.idleMax ?? 512);
  }

  /** `url`: http or https. Rejects with OutboundError. */
  async send(url: URL, asked: OutboundRequest): Promise<OutboundAnswer> {
    const { world } = this.#options;
    const { timeoutMs = this.#options.timeoutMs } = asked;
    using late = abortAfter(world, timeoutMs);
    const signal = AbortSignal.any([late.signal, this.#options.signal]);
    const ended = Promise.withResolvers<never>();
    const end = () => ended.reject(new Error("it was broken off"));
    signal.addEventListener("abort", end);
    let head: OutboundAnswer | undefined;
    try {
      const { sent, response } = await Promise.race([
        this.#begin(url, asked, signal),
        ended.promise,
      ]);
      head = { status: response.statusCode!, headers: response.headers, text: "" };
      const closed = new Promise((resolve) => sent.once("close", resolve));
      const text = await Promise.race([textOf(response), ended.promise]);
      // A server may answer and never read: the connection and the body would be held for ever.
      if (!sent.writableFinished && head.status >= 300) sent.destroy();
      if (!sent.writableFinished && !sent.destroyed)
        await Promise.race([closed, ended.promise]).catch(() => sent.destroy());
      return { ...head, text };
    } catch (cause) {
      if (head !== undefined && asked.statusSuffices?.(head.status)) return head;
      if (cause instanceof OutboundError) throw cause;
      if (late.signal.aborted)
        throw new OutboundError("timeout", `${url.host} did not answer within ${timeoutMs} ms`);
      const why = `Cannot reach ${url.host}: ${messageOf(cause)}`;
      throw new OutboundError("unreachable", why, { cause });
    } finally {
      signal.removeEventListener("abort", end);
    }
  }

  /** Why send() would refuse the URL now; null: it would not, or the name has no address yet. */
  async forbids({ hostname }: URL): Promise<string | null> {
    const { world, timeoutMs } = this.#options;
    const checked = this.#addressesOf(unbracketed(hostname)).then(
      () => null,
      (thrown: unknown) => (thrown instanceof OutboundError ? thrown.message : null),
    );
    return (await within(world, timeoutMs, checked)) ?? null;
  }

  /** Closes the connections that wait for another request. */
  close(): void {
    for (const agent of Object.values(this.#agents)) agent.destroy();
  }

  /** Until the answer's head. */
  async #begin(url: URL, asked: OutboundRequest, signal: AbortSignal): Promise<Begun> {
    const { protocol, hostname } = url;
    if (protocol !== "http:" && protocol !== "https:")
      throw new OutboundError("forbidden", `Cannot call ${protocol} URLs, only http: and https:`);
    const name = unbracketed(hostname);
    const length =
      asked.body === undefined ? {} : { "content-length": Buffer.byteLength(asked.body) };
    const options = {
      port: url.port || (protocol === "https:" ? 443 : 80),
      path: url.pathname + url.search,
      method: asked.method,
      headers: { ...asked.headers, ...length, host: url.host },
      servername: isIP(name) === 0 ? name : "",
      ca: this.#options.authority,
      agent: this.#agents[protocol],
      signal,
    };
    let firstFailure: unknown;
    for (const host of await this.#addressesOf(name)) {
      signal.throwIfAborted();
      try {
        return await new Promise<Begun>((resolve, reject) => {
          const sent = (protocol === "https:" ? tlsRequest : request)(
            { ...options, host },
            (response) => {
              boundBody(response, url, this.#options.answerBytesMax);
              resolve({ sent, response });
            },
          );
          boundInterim(sendOnce(sent)).on("error", reject).end(asked.body);
        });
      } catch (thrown) {
        if (!notConnected.has((thrown as { code?: string }).code ?? "")) throw thrown;
        firstFailure ??= thrown;
      }
    }
    throw firstFailure;
  }

  /** Those that may be called, at least one. */
  async #addressesOf(name: string): Promise<string[]> {
    const { resolve = addressesOf, allowFlag = "allow-private" } = this.#options;
    const addresses = isIP(name) === 0 ? await resolve(name) : [name];
    const usable = addresses.filter((address) => this.#mayCall({ name, address }));
    // Many machines have an IPv6 address in the DNS and no route to it.
    if (usable.length > 0) return usable.sort((a, b) => isIP(a) - isIP(b)).slice(0, addressesMax);
    throw new OutboundError(
      "forbidden",
      `Cannot call ${name}: its address is not public. The nodes' operator allows it by --${allowFlag} ${name}`,
    );
  }
}

/** Whether a host, as its URL names it, may be called at one of its addresses. */
type Guard = (host: { readonly name: string; readonly address: string }) => boolean;

/** Pure. */
export function guardOf(allowPrivate: readonly string[]): Guard {
  const names = new Set(allowPrivate.map((allowed) => allowed.toLowerCase()));
  // To Bun, ::/0 holds all of IPv4 too.
  const ipv4 = listOf(allowPrivate.filter((allowed) => allowed.includes(".")));
  const networks = { ipv4, ipv6: listOf(allowPrivate) };
  return ({ name, address }) => {
    const plain = plainOf(address);
    const family = familyOf(plain);
    return names.has(name) || isPublic(plain) || networks[family].check(plain, family);
  };
}

/** For a setting's `check`: what is wrong with a URL; null: nothing. */
export function urlFault(text: string): string | null {
  const url = URL.parse(text);
  if (url === null || !/^https?:$/.test(url.protocol))
    return "must be a URL that begins with http:// or https://";
  return url.username + url.password === "" ? null : "must not hold a user or a password";
}

/** An agent bounds them only for each host and port, of which a user can name any number. The oldest is closed, and so is one
 *  that speaks unasked: Deno would read that for ever. */
function boundIdle(agents: readonly Agent[], idleMax: number): void {
  const idle = new Set<Duplex>();
  function drop(this: Duplex): void {
    idle.delete(this.destroy());
  }
  for (const agent of agents) {
    const [keep, reuse] = [agent.keepSocketAlive.bind(agent), agent.reuseSocket.bind(agent)];
    agent.keepSocketAlive = (socket) => {
      idle.add(socket.on("data", drop).on("close", drop));
      if (idle.size > idleMax) drop.call(idle.values().next().value!);
      return keep(socket);
    };
    agent.reuseSocket = (socket, sent) => {
      idle.delete(socket.off("data", drop).off("close", drop));
      reuse(socket, sent);
    };
  }
}

async function addressesOf(name: string): Promise<string[]> {
  return (await lookup(name, { all: true })).map(({ address }) => address);
}

/** Counts as the parser delivers: Deno parses megabytes before a reader has its turn. */
function boundBody(response: IncomingMessage, { host }: URL, bytesMax = 32 * 1_048_576): void {
  const push = response.push.bind(response);
  let bytes = 0;
  response.push = (chunk: Buffer | null) => {
    if (response.destroyed) return false;
    if (chunk !== null) bytes += Math.max(chunk.length, chunkBytesMin);
    if (bytes <= bytesMax) return push(chunk);
    const why = `${host} answers with more than ${bytesMax} bytes, or in too many chunks`;
    response.destroy(new OutboundError("too_large", why));
    return false;
  };
}

async function textOf(response: IncomingMessage): Promise<string> {
  const chunks: Buffer[] = [];
  for await (const chunk of response as AsyncIterable<Buffer>) chunks.push(chunk);
  const bytes = Buffer.concat(chunks);
  // Many servers declare ISO-8859-1 and send UTF-8. As by fetch, a byte order mark is left out.
  return (isUtf8(bytes) ? new TextDecoder() : declaredDecoderOf(response)).decode(bytes);
}

function declaredDecoderOf({ headers }: IncomingMessage) {
  const charset = /;\s*charset="?([\w.:-]+)/i.exec(headers["content-type"] ?? "")?.[1];
  try {
    return new TextDecoder(charset);
  } catch {
    return new TextDecoder();
  }
}

/** Of IPv6, only 2000::/3 is given out. */
const isPublic = (address: string): boolean =>
  (isIP(address) === 4 || /^[23][\da-f]{3}:/.test(address)) &&
  !special.check(address, familyOf(address));

/** An address in its one spelling; for ::ffff:0:0/96 and 64:ff9b::/96, the IPv4 address that it leads to. */
function plainOf(address: string): string {
  if (isIP(address) === 4) return address;
  const short = new URL(`http://[${address.split("%")[0]}]`).hostname.slice(1, -1);
  const found = /^(?:::ffff:|64:ff9b::)([\da-f]{1,4}):([\da-f]{1,4})$/.exec(short);
  if (found === null) return short;
  return Uint8Array.fromHex(found[1].padStart(4, "0") + found[2].padStart(4, "0")).join(".");
}

/** Names among them are passed over. */
function listOf(networks: readonly string[]): BlockList {
  const list = new BlockList();
  for (const [address, bits] of networks.map((network) => network.split("/")))
    if (isIP(address) !== 0)
      list.addSubnet(address, Number(bits || (isIP(address) === 4 ? 32 : 128)), familyOf(address));
  return list;
}

function familyOf(address: string): "ipv4" | "ipv6" {
  return isIP(address) === 4 ? "ipv4" : "ipv6";
}
