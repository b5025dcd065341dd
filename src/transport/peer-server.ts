// The peer port: HTTP/2 by prior knowledge or by TLS, and HTTP/1.1 on the same port; node:http2 and node:http on both
// runtimes, over sockets that are our own.
//
//   socket -> (TLS) -> first bytes: HTTP/2 or HTTP/1.1 -> request -> handler -> answer
//
// Why not Bun.serve: it does not tell how many connections there are, and gives a stream a window of 64 KiB, which
// holds a lane over a path of 10 ms to 6 MB/s.
//
// Promise: a connection on which nobody has proven to be a member lives for `strangerMsMax` and makes little work, there are
// `strangersMax` of them at most, and one begins in a turn of the event loop; a member's lives while something is under way on it.
// Left to others: the routes and proofs (peer-routes.ts), lanes on which nothing moves.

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
import { keepAccepting } from "../sockets/deno-accepts.ts";
import { DutyCycle } from "../sockets/duty-cycle.ts";
import { keepOneRead } from "../sockets/listen.ts";
import { createTlsServer, nameOf } from "../sockets/tls.ts";
import { TurnBudget } from "../turn-budget.ts";
import type { Timer, World } from "../world.ts";
import { readAsEvents, screenReads } from "./screened-reads.ts";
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
  /** Default 10,000: as long as a member waits for the answer to its hello. */
  readonly strangerMsMax?: number;
  /** Somebody has seen the certificate and broken off, as a node of another authority does. Anybody can. */
  readonly onDistrusted?: (() => void) | undefined;
  /** Never rejects. */
  readonly answer: (request: PeerRequest) => Promise<PeerAnswer>;
}

const defaultStrangerMsMax = 10_000;
const sweepMs = 500;
const isDeno = "Deno" in globalThis;
/** A member has a hello and four lanes under way. */
const streamsMax = 16;
/** The work that a connection may make without a proof. One read can hold 10,000 requests, or 50,000 frames. */
const unprovenMax = 512;
const floodersMax = 16_384;
const work = { request: 16, frame: 2, frameByte: 1 / 256, line: 1 } as const;
/** Without a proof, so much is parsed at once. */
const sliceBytes = 1_024;
/** RFC 9113, 3.4 and 4.1. */
const [prefaceBytes, frameHeadBytes, frameLengthBytes] = [24, 9, 3];

export class PeerServer {
  readonly #options: PeerServerOptions;
  readonly #strangerMsMax: number;
  readonly #strangers: Crowd;
  readonly #newcomers: TurnBudget;
  /** In its place for `#flooders`. */
  readonly #slowNewcomers: TurnBudget;
  /** Addresses of connections that made too much work, until a member proves itself from there. */
  readonly #flooders = new Set<string>();
  readonly #server: Server;
  /** By the caller's address and port: over TLS a request's socket is another object than the one that was accepted. */
  readonly #connections = new Map<string, Connection>();
  #timer: Timer | null = null;

  constructor(options: PeerServerOptions) {
    this.#options = options;
    this.#strangerMsMax = options.strangerMsMax ?? defaultStrangerMsMax;
    this.#strangers = new Crowd(options.strangersMax, { isOfCallers: false });
    this.#newcomers = new TurnBudget((renew) => options.world.defer(renew), 1);
    this.#slowNewcomers = new TurnBudget(new DutyCycle(options.world).defer, 1);
    const speak = this.#protocols();
    const { tls, world } = options;
    this.#server =
      tls === null
        ? createTcp(speak)
        : createTlsServer(tls, world, { ALPNProtocols: ["h2", "http/1.1"] }).on(
            "secureConnection",
            speak,
          );
    if (options.onDistrusted !== undefined) watchDistrust(this.#server, options.onDistrusted);
    this.#server.on("connection", (socket) => this.#accept(socket));
  }

  /** Rejects with what the runtime says, e.g. when the port is in use. */
  listen(): Promise<number> {
    const { host, port, world } = this.#options;
    return new Promise((resolve, reject) => {
      this.#server.once("error", reject);
      this.#server.listen(port, host, () => {
        keepAccepting(this.#server, world);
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
    // One port can call two addresses of this machine. Neither a sweep nor stop() would find the first of them.
    if (this.#connections.has(key)) return void socket.destroy();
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
      // Streams beyond `streamsMax` are refused by the runtime, and cannot be counted.
      if (connection.unproven < streamsMax * work.request) return;
      if (this.#flooders.size >= floodersMax) this.#flooders.clear();
      this.#flooders.add(connection.address);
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
      const connection = this.#connections.get(nameOf(session.socket));
      if (connection === undefined) return;
      connection.session = session;
      readAsEvents(session);
    });
    for (const server of [http2, http1]) {
      server.on("request", (request: Incoming, response: ServerResponse) => {
        void this.#answer(request, response);
      });
    }
    http1.on("clientError", (_, socket) => socket.destroy());
    const handOver = async (socket: Socket, first: Buffer): Promise<void> => {
      const connection = this.#connections.get(nameOf(socket));
      if (connection === undefined) return;
      const closed = new AbortController();
      socket.once("close", () => closed.abort());
      socket.pause();
      socket.unshift(first);
      const budget = this.#flooders.has(connection.address) ? this.#slowNewcomers : this.#newcomers;
      await budget.take(connection.address, 1, closed.signal);
      if (socket.destroyed) return;
      const isHttp2 = first.toString("latin1", 0, 3) === "PRI";
      parseInSlices(socket, connection, isHttp2 ? frameCounter() : countLines);
      (isHttp2 ? http2 : http1).emit("connection", socket);
      socket.resume();
    };
    return (socket) => {
      keepOneRead(socket);
      socket.on("error", () => undefined);
      socket.once("data", (first: Buffer) => void handOver(socket, first));
    };
  }

  async #answer(request: Incoming, response: ServerResponse): Promise<void> {
    const connection = this.#connections.get(nameOf(request.socket));
    request.on("error", () => undefined);
    response.on("error", () => undefined);
    if (connection === undefined || !tolerate(connection, work.request)) return;
    // Deno 2.9 resets an HTTP/1.1 connection that it was handed at its second request.
    const isLast = isDeno && request.httpVersionMajor === 1;
    const isKept = !isLast && request.headers.connection === "keep-alive";
    const answering = this.#options.answer({
      method: request.method ?? "",
      path: request.url ?? "",
      headers: request.headers,
      body: request,
      trust: () => this.#trust(connection, response),
      hasHungUp: () => isKept && connection.isClosed,
    });
    if (connection.underWay === 0) request.on("data", () => tolerate(connection, work.frame));
    const { status, body } = await answering;
    const type = { "content-type": "application/octet-stream" };
    response.writeHead(status, isLast ? { ...type, connection: "close" } : type);
    if (typeof body === "function") return body(response);
    response.end(body);
    // What nobody wants is read all the same: the answer would be lost with a connection that is closed over it.
    request.resume();
  }

  #trust(connection: Connection, response: ServerResponse): void {
    const { world } = this.#options;
    this.#strangers.leave(connection);
    this.#flooders.delete(connection.address);
    connection.underWay += 1;
    connection.unproven = 0;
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

/** Bun's client sends no alert, so its error is that of a probe which only connects. But only a real hello makes keys, which are not looked at. */
function watchDistrust(server: Server, tell: () => void): void {
  const greeted = new WeakSet<Socket>();
  server.on("keylog", (_: Buffer, socket: Socket) => greeted.add(socket));
  server.on("tlsClientError", (_: Error, socket: Socket) => greeted.has(socket) && tell());
}

/** Counts work without a proof. false: it was too much, and the connection is dropped. */
function tolerate(connection: Connection, amount: number): boolean {
  if (connection.underWay > 0) return true;
  connection.unproven += amount;
  if (connection.unproven <= unprovenMax) return true;
  // Else the rest of the read would still be parsed.
  connection.session?.destroy();
  connection.drop();
  return false;
}

/** The runtime parses all that it is given, and tells neither of requests that were sent ahead nor of most frames. */
function parseInSlices(
  socket: Socket,
  connection: Connection,
  workOf: (slice: Buffer) => number,
): void {
  screenReads(socket, {
    read(bytes, parse) {
      for (let rest = bytes; rest.length > 0;) {
        const slice = connection.underWay > 0 ? rest : rest.subarray(0, sliceBytes);
        rest = rest.subarray(slice.length);
        parse(slice);
        if (connection.underWay === 0 && !tolerate(connection, workOf(slice))) return;
      }
    },
    proven: () => (connection.underWay > 0 ? connection.session : undefined),
  });
}

const countLines = (slice: Buffer): number =>
  (slice.toString("latin1").split("\r\n").length - 1) * work.line;

/** The work in each next slice of an HTTP/2 connection, from its first byte on. */
function frameCounter(): (slice: Buffer) => number {
  let [at, length, lengthBytes] = [prefaceBytes, 0, 0];
  return (slice) => {
    let frames = 0;
    while (at < slice.length) {
      length = length * 256 + slice[at++];
      if (++lengthBytes < frameLengthBytes) continue;
      at += frameHeadBytes - frameLengthBytes + length;
      [frames, length, lengthBytes] = [frames + 1, 0, 0];
    }
    at -= slice.length;
    return frames * work.frame + slice.length * work.frameByte;
  };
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
  /** Work since its last proof; counts towards `unprovenMax`. */
  unproven: number;
  session?: Http2Session;
  /** Monotonic ms at which it ends. */
  dueAt: number;
  isClosed: boolean;
}
