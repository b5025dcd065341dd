// The sockets under both ports, as each runtime has them: Bun.listen, and node:net for Deno, which takes twice the CPU for the
// bytes that come in (0.83 s a GB on Bun, December 2026).
//
// Promise: write() says how much is on its way, and what is not stays with the connection, which counts it. Left to others: how
// many connections there may be (connection-table.ts), what is spoken on them.

import { Buffer } from "node:buffer";
import { createServer, type Server, type Socket } from "node:net";
import { systemWorld, type World } from "../world.ts";
import { keepAccepting } from "./deno-accepts.ts";
import type { Secured, ServerTls } from "./tls.ts";

export interface Place {
  readonly hostname: string;
  /** 0: any free port. */
  readonly port: number;
  /** Whoever closes the sending side still gets an answer. */
  readonly allowHalfOpen: boolean;
  /** Left out: plain text. */
  readonly tls?: ServerTls | undefined;
  /** Hears who has sent something other than TLS to a port that has it. Deno tells no address. */
  readonly onPlainText?: (from: string | undefined) => void;
  /** TLS offers it, and wires can be released to node:http2. */
  readonly http2?: boolean;
}

/** The part of a socket that a connection needs; Bun.Socket is one. */
export interface Wire {
  readonly remoteAddress: string;
  readonly localAddress: string;
  readonly localPort: number;
  /** Left out: plain text. */
  readonly secured?: Secured | undefined;
  /** Bytes that the socket took; less than all: drain() follows. Below 0: it is closed. */
  write(data: string | Uint8Array): number;
  pause(): void;
  resume(): void;
  /** Sends no more; what comes is still taken. */
  shutdown(): void;
  end(): void;
  terminate(): void;
  /** Gives up its socket, paused, with these bytes to be read again. Only its close is still told. */
  release?(unread: Buffer): Socket;
}

/** What a connection hears of its socket. */
export interface Listener {
  /** The bytes are the listener's from now on: both runtimes allocate for each read. */
  data(bytes: Uint8Array): void;
  /** The socket takes bytes again. */
  drain(): void;
  /** The other side sends no more. */
  end?(): void;
}

/** What a runtime tells of its sockets. */
export interface SocketEvents<Connection extends Listener> {
  open(wire: Wire): Connection;
  closed(connection: Connection): void;
}

export interface Sockets {
  readonly port: number;
  /** Takes no new connection. */
  stop(): void;
}

export type Listen = <Connection extends Listener>(events: SocketEvents<Connection>) => Sockets;

/** As this runtime does it. Throws what the runtime throws when the port cannot be bound (`code` EADDRINUSE, EACCES): Bun at the
 *  call of the answer, others here. */
export async function bind(place: Place, world: World = systemWorld): Promise<Listen> {
  if (place.tls !== undefined) return await overTls(place, place.tls, world);
  return "Bun" in globalThis && !place.http2 ? onBun(place) : await onNode(place, world);
}

/** Binds when it is listened. Throws what Bun throws when the port cannot be bound. */
export function onBun({ hostname, port, allowHalfOpen }: Place): Listen {
  return <Connection extends Listener>(events: SocketEvents<Connection>) => {
    const listener = listenOnBun<Connection>({
      hostname,
      port,
      allowHalfOpen,
      socket: {
        open: (socket) => {
          socket.data = events.open(socket);
        },
        data: (socket, bytes) => socket.data.data(bytes),
        drain: (socket) => socket.data.drain(),
        end: (socket) => socket.data.end?.(),
        close: (socket) => events.closed(socket.data),
        // close() follows.
        error: () => undefined,
      },
    });
    return { port: listener.port, stop: () => listener.stop(false) };
  };
}

/** Bun's own message names the host alone. */
function listenOnBun<Data>(options: Bun.TCPSocketListenOptions<Data>): Bun.TCPSocketListener<Data> {
  try {
    return Bun.listen(options);
  } catch (thrown) {
    const fault = thrown as NodeJS.ErrnoException;
    if (fault.code === "EADDRINUSE")
      fault.message = `Cannot listen on ${options.hostname}:${options.port}: the port is taken`;
    throw fault;
  }
}

/** Binds now. Rejects with what node:net says when the port cannot be bound; listen in the same turn. */
export async function onNode(place: Place, world: World = systemWorld): Promise<Listen> {
  const server = createServer({ allowHalfOpen: place.allowHalfOpen, noDelay: true });
  const sockets = await listenAt(server, place, world);
  return (events) => {
    server.on("connection", (socket) => follow(socket, events));
    return sockets;
  };
}

/** As onNode(); a connection opens when its handshake is done. */
async function overTls(place: Place, tls: ServerTls, world: World): Promise<Listen> {
  const { createTlsServer, securedOf } = await import("./tls.ts");
  const server = createTlsServer(tls, world, {
    allowHalfOpen: place.allowHalfOpen,
    noDelay: true,
    ...(place.http2 && { ALPNProtocols: ["h2", "http/1.1"] }),
  });
  // First: a socket that is destroyed forgets its address.
  server.prependListener("tlsClientError", (fault: NodeJS.ErrnoException, socket: Socket) => {
    if (fault.code === "ERR_SSL_WRONG_VERSION_NUMBER") place.onPlainText?.(socket.remoteAddress);
  });
  const sockets = await listenAt(server, place, world);
  return (events) => {
    server.on("secureConnection", (socket) => follow(socket, events, securedOf(socket)));
    return sockets;
  };
}

function listenAt(server: Server, { hostname, port }: Place, world: World): Promise<Sockets> {
  return new Promise((resolve, reject) => {
    const fail = (fault: Error): void => {
      server.close();
      reject(fault);
    };
    server.once("error", fail);
    server.listen(port, hostname, () => {
      server.off("error", fail);
      keepAccepting(server, world);
      resolve({ port: portOf(server), stop: () => void server.close() });
    });
  });
}

function follow(socket: Socket, events: SocketEvents<Listener>, secured?: Secured): void {
  keepOneRead(socket);
  const wire = new NodeWire(socket, secured);
  const connection = events.open(wire);
  socket.on("data", (wire.onData = (bytes) => connection.data(bytes)));
  socket.on("drain", () => {
    if (wire.isAwaited) connection.drain();
  });
  socket.on("end", () => connection.end?.());
  socket.on("close", () => events.closed(connection));
  // close follows.
  socket.on("error", () => undefined);
}

/** A paused socket would read on for 64 KB, which nobody counts, and keep an array for each read: 6 MB if the bytes come one by
 *  one. The public option would lessen what may be written too. */
export function keepOneRead(socket: Socket): void {
  (Reflect.get(socket, "_readableState") as { highWaterMark: number }).highWaterMark = 1;
}

/** The runtime keeps all that it is given: more than this at once would escape whoever counts what is unsent. */
const pieceBytes = 65_536;

class NodeWire implements Wire {
  readonly #socket: Socket;
  readonly remoteAddress: string;
  readonly secured: Secured | undefined;
  /** Not all was taken: whoever writes waits for drain(). */
  isAwaited = false;
  onData: (bytes: Buffer) => void = () => undefined;

  constructor(socket: Socket, secured?: Secured) {
    this.secured = secured;
    this.#socket = socket;
    this.remoteAddress = socket.remoteAddress ?? "";
  }

  get localAddress(): string {
    return this.#socket.localAddress ?? "";
  }
  get localPort(): number {
    return this.#socket.localPort ?? 0;
  }

  /** Bytes are copied: they are borrowed only until they count as written. */
  write(data: string | Uint8Array): number {
    const socket = this.#socket;
    if (socket.destroyed) return -1;
    const bytes = typeof data === "string" ? Buffer.from(data) : data;
    let at = 0;
    while (at < bytes.length && !socket.writableNeedDrain) {
      socket.write(Buffer.from(bytes.subarray(at, at + pieceBytes)));
      at += pieceBytes;
    }
    this.isAwaited = at < bytes.length;
    return Math.min(at, bytes.length);
  }

  pause(): void {
    this.#socket.pause();
  }
  resume(): void {
    this.#socket.resume();
  }
  shutdown(): void {
    this.#socket.end();
  }
  /** A half-open socket would wait for the other side for ever. */
  end(): void {
    if (this.#socket.allowHalfOpen) this.#socket.destroySoon();
    else this.#socket.end();
  }
  terminate(): void {
    this.#socket.destroy();
  }
  release(unread: Buffer): Socket {
    this.#socket.pause().off("data", this.onData).unshift(unread);
    return this.#socket;
  }
}

function portOf(server: Server): number {
  const address = server.address();
  return typeof address === "object" && address !== null ? address.port : 0;
}
