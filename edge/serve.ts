// Puts a door on a port. Sockets, their limits and stopping are the HTTP server's (http/server.ts), the same on Bun and Deno.
//
// Promise: connections that send nothing, or drip their head, are closed; a head may have limits.headerBytesMax; stop()
// takes no new connection, lets answers under way finish within graceMs, then closes what is left. Left to others: what
// is answered (server/door.ts), how long a body may take (server/body.ts).

import { addressText, isWildcard } from "../src/address.ts";
import { limits } from "../src/limits.ts";
import { doorConnectionsMax } from "../src/sockets/connections-max.ts";
import { lessWhenShort } from "../src/sockets/crowd.ts";
import { bind } from "../src/sockets/listen.ts";
import type { ServerTls } from "../src/sockets/tls.ts";
import type { World } from "../src/world.ts";
import { HttpServer } from "./http/server.ts";
import type { Door } from "./server/door.ts";

export interface ServeOptions {
  readonly door: Pick<Door, "answer" | "close"> & Partial<Pick<Door, "precedence">>;
  /** The node's: it tells when memory is short, and who the offenders are. */
  readonly world: World;
  /** Left out: limits.heldBytesMax, and less while memory is short. */
  readonly heldBytesMax?: () => number;
  /** Address to bind; 127.0.0.1 unless the operator decided otherwise. */
  readonly host: string;
  /** 0: any free port. */
  readonly port: number;
  /** Left out: plain text. */
  readonly tls?: ServerTls | undefined;
  /** IP addresses and networks of proxies (http/forwarded.ts). */
  readonly proxies?: readonly string[] | undefined;
  /** HTTP/2 is spoken beside HTTP/1.1: by prior knowledge, or as TLS has agreed. */
  readonly http2?: boolean;
  /** Half of the process's descriptors unless given. */
  readonly connectionsMax?: number;
  /** Hears the address of each Kafka client that has come to the wrong port. */
  readonly onKafkaClient?: ((address: string) => void) | undefined;
}

export interface Served {
  /** "http://127.0.0.1:7480" */
  readonly url: string;
  readonly port: number;
  /** Closes the door, waits for answers under way at most graceMs, then closes every connection. Idempotent. */
  stop(options: { readonly graceMs: number }): Promise<void>;
}

/** Binds and answers. Throws what the runtime throws when the port cannot be bound (`code` EADDRINUSE, EACCES). */
export async function serve({
  door,
  host,
  port,
  tls,
  proxies = [],
  onKafkaClient,
  http2 = false,
  world,
  heldBytesMax,
  connectionsMax = doorConnectionsMax().http,
}: ServeOptions): Promise<Served> {
  const direct: Door["answer"] = (request) => door.answer(request);
  const answer =
    proxies.length === 0
      ? direct
      : (await import("./http/forwarded.ts")).behindProxies(proxies, direct);
  const speakHttp2 = http2 ? (await import("./http/http2.ts")).speakHttp2 : undefined;
  const server = new HttpServer({
    speakHttp2,
    listen: await bind({ hostname: host, port, allowHalfOpen: true, tls, http2 }, world),
    world,
    connectionsMax,
    heldBytesMax: heldBytesMax ?? lessWhenShort(world, limits.heldBytesMax),
    answer,
    deferDear: door.precedence?.defer,
    onKafkaClient,
  });
  let stopping: Promise<void> | null = null;
  const stop = (graceMs: number): Promise<void> => {
    door.close();
    return server.stop(graceMs);
  };
  return {
    url: urlOf(host, server.port, tls === undefined ? "http" : "https"),
    port: server.port,
    stop: ({ graceMs }) => (stopping ??= stop(graceMs)),
  };
}

/** The address as a URL's host: IPv6 in brackets, "any" as loopback. */
export function urlOf(host: string, port: number, scheme = "http"): string {
  return `${scheme}://${addressText({ host: isWildcard(host) ? "127.0.0.1" : host, port })}`;
}
