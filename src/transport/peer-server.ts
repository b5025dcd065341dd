// The peer port: HTTP/2 by prior knowledge or by TLS, and HTTP/1.1 on the same port; node:http2 and node:http on both
// runtimes, over sockets that are our own.
//
//   socket -> (TLS) -> first bytes: HTTP/2 or HTTP/1.1 -> request -> handler -> answer
//
// Why not Bun.serve: it does not tell how many connections there are, and gives a stream a window of 64 KiB, which
// holds a lane over a path of 10 ms to 6 MB/s.
//
// Promise: a connection on which nobody has proven to be a member lives for `strangerMsMax`, and there are
// `strangersMax` of them at most; a member's lives while something is under way on it. Left to others: the routes and
// proofs (peer-routes.ts), lanes on which nothing moves.

import { createServer as createHttp1, type IncomingMessage, type ServerResponse } from "node:http";
import {
  createServer as createHttp2,
  type Http2ServerRequest,
  type Http2Session,
} from "node:http2";
import { createServer as createTcp, type Server, type Socket } from "node:net";
import type { Readable, Writable } from "node:stream";
import { networkOf } from "../hosts.ts";
import { limits } from "../limits.ts";
import { Crowd, type Member } from "../sockets/crowd.ts";
import { createTlsServer, nameOf } from "../sockets/tls.ts";
import type { Timer, World } from "../world.ts";
import type { PeerTls } from "./peer-auth.ts";

export interface PeerRequest {
  readonly method: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: Readable;
  /** Whoever asks has proven to be a member. */
  trust(): void;
  /** Whether its HTTP/1.1 connection has ended since, though both sides meant to keep it. */
  readonly hasHungUp: () => boolean;
}

export interface PeerAnswer {
  readonly status: number;
  /** Whole, or written as it comes. */
  readonly body: Uint8Array | ((to: Writable) => void);
}

export interface PeerServerOptions {
  readonly world: World;
  readonly host: string;
  /** 0: any free one. */
  readonly port: number;
  readonly tls: PeerTls | null;
  /** Connections that have proven nothing yet. */
  readonly strangersMax: number;
  /** Default 10,000: twice what a member takes at the most, for a machine that pauses. */
  readonly strangerMsMax?: number;
  /** Never rejects. */
  readonly answer: (request: PeerRequest) => Promise<PeerAnswer>;
}

const defaultStrangerMsMax = 10_000;
const sweepMs = 500;
const isDeno = "Deno" in globalThis;
/** A member has a hello and four lanes under way. */
const streamsMax = 16;
/** Requests, and pieces of unwanted bodies, that a connection may send without a proof in one turn of the event
 *  loop. One read can hold 10,000 requests. */
const unprovenMax = 256;

export class PeerServer {
  readonly #options: PeerServerOptions;
  readonly #strangerMsMax: number;
  readonly #strangers: Crowd;
  readonly #server: Server;
  /** By the caller's address and port: over TLS a request's socket is another object than the one that was accepted. */
  readonly #connections = new Map<string, Connection>();
  #timer: Timer | null = null;

  constructor(options: PeerServerOptions) {
    this.#options = options;
    this.#strangerMsMax = options.strangerMsMax ?? defaultStrangerMsMax;
    this.#strangers = new Crowd(options.strangersMax, { isOfCallers: false });
    const speak = this.#protocols();
    const { tls, world } = options;
    this.#server =
      tls === null
        ? createTcp(speak)
        : createTlsServer(tls, world, { ALPNProtocols: ["h2", "http/1.1"] }).on(
            "secureConnection",
            speak,
          );
    this.#server.on("connection", (socket) => this.#accept(socket));
  }

  /** Rejects with what the runtime says, e.g. when the port is in use. */
  listen(): Promise<number> {
    const { host, port } = this.#options;
    return new Promise((resolve, reject) => {
      this.#server.once("error", reject);
      this.#server.listen(port, host, () => {
        const address = this.#server.address();
        resolve(typeof address === "object" ? (address?.port ?? port) : port);
      });
    });
  }

  /** Ends every connection. Idempotent. */
  async stop(): Promise<void> {
    this.#timer?.cancel();
    const closed = new Promise((resolve) => this.#server.close(resolve));
    for (const connection of this.#connections.values()) connection.drop();
    await closed;
  }

  #accept(socket: Socket): void {
    const { world } = this.#options;
    const key = nameOf(socket);
    const connection: Connection = {
      address: networkOf(socket.remoteAddress ?? ""),
      drop: () => socket.destroy(),
      underWay: 0,
      unproven: 0,
      isClosed: false,
      dueAt: world.monotonic() + this.#strangerMsMax,
    };
    this.#strangers.take(connection);
    this.#connections.set(key, connection);
    socket.on("error", () => undefined);
    socket.on("close", () => {
      connection.isClosed = true;
      this.#strangers.leave(connection);
      this.#connections.delete(key);
    });
    this.#timer ??= world.setTimer(sweepMs, this.#sweep);
  }

  readonly #sweep = (): void => {
    const { world } = this.#options;
    const now = world.monotonic();
    for (const one of this.#connections.values()) if (one.dueAt <= now) one.drop();
    this.#timer = this.#connections.size > 0 ? world.setTimer(sweepMs, this.#sweep) : null;
  };

  /** Hands a socket to the protocol that its first bytes are of. */
  #protocols(): (socket: Socket) => void {
    const settings = { initialWindowSize: limits.laneWindowBytesMax };
    const http2 = createHttp2({ settings: { ...settings, maxConcurrentStreams: streamsMax } });
    const http1 = createHttp1();
    http2.on("session", (session) => {
      session.on("error", () => undefined);
      if (isDeno) destroyBetweenEvents(session, this.#options.world);
      session.setLocalWindowSize(2 * limits.laneWindowBytesMax);
    });
    for (const server of [http2, http1]) {
      server.on("request", (request: Incoming, response: ServerResponse) => {
        void this.#answer(request, response);
      });
    }
    http1.on("clientError", (_, socket) => socket.destroy());
    return (socket) => {
      socket.on("error", () => undefined);
      socket.once("data", (first: Buffer) => {
        socket.pause();
        socket.unshift(first);
        const isHttp2 = first.toString("latin1", 0, 3) === "PRI";
        (isHttp2 ? http2 : http1).emit("connection", socket);
        socket.resume();
      });
    };
  }

  async #answer(request: Incoming, response: ServerResponse): Promise<void> {
    const connection = this.#connections.get(nameOf(request.socket));
    request.on("error", () => undefined);
    response.on("error", () => undefined);
    if (connection === undefined || !this.#tolerate(connection)) return;
    // Deno 2.9 resets an HTTP/1.1 connection that it was handed at its second request.
    const isLast = isDeno && request.httpVersionMajor === 1;
    const isKept = !isLast && request.headers.connection === "keep-alive";
    const { status, body } = await this.#options.answer({
      method: request.method ?? "",
      path: request.url ?? "",
      headers: request.headers,
      body: request,
      trust: () => this.#trust(connection, response),
      hasHungUp: () => isKept && connection.isClosed,
    });
    const type = { "content-type": "application/octet-stream" };
    response.writeHead(status, isLast ? { ...type, connection: "close" } : type);
    if (typeof body === "function") return body(response);
    response.end(body);
    // What nobody wants is read all the same: the answer would be lost with a connection that is closed over it.
    request.on("data", () => this.#tolerate(connection));
    request.resume();
  }

  /** Counts one more piece of work without a proof. false: it was too much, and the connection is dropped. */
  #tolerate(connection: Connection): boolean {
    if (connection.underWay > 0) return true;
    if (connection.unproven === 0) this.#options.world.defer(() => (connection.unproven = 0));
    if (++connection.unproven <= unprovenMax) return true;
    connection.drop();
    return false;
  }

  #trust(connection: Connection, response: ServerResponse): void {
    const { world } = this.#options;
    this.#strangers.leave(connection);
    connection.underWay += 1;
    connection.dueAt = Infinity;
    let isOver = false;
    const over = (): void => {
      if (isOver) return;
      isOver = true;
      connection.underWay -= 1;
      if (connection.underWay === 0) connection.dueAt = world.monotonic() + this.#strangerMsMax;
    };
    response.on("finish", over);
    response.on("close", over);
  }
}

/** Deno 2.9 destroys a session from within nghttp2's callbacks, which go on with what was freed: a GOAWAY or a wrong frame beside open
 *  streams, from anybody, ended the process. */
function destroyBetweenEvents(session: Http2Session, world: World): void {
  const destroy = session.destroy.bind(session);
  session.destroy = (...why) => world.defer(() => destroy(...why));
}

type Incoming = IncomingMessage | Http2ServerRequest;

interface Connection extends Member {
  /** Requests that have proven to be a member's. */
  underWay: number;
  /** Counts towards `unprovenMax` in this turn of the event loop. */
  unproven: number;
  /** Monotonic ms at which it ends. */
  dueAt: number;
  isClosed: boolean;
}
