// HTTP/2 on a connection that began with its preface, by node:http2: for a port whose clients need it (S2's
// sessions). Requests reach the door as those of HTTP/1.1 do.
//
// Promise: an answer is taken from its stream no faster than the caller reads; what waits for a caller is counted with the
// server's other connections. Left to others: how many connections there may be, and closing the silent ones (server.ts).

import { Buffer } from "node:buffer";
import { constants, createServer, type IncomingHttpHeaders } from "node:http2";
import type { ServerHttp2Session, ServerHttp2Stream } from "node:http2";
import type { Socket } from "node:net";
import { Duplex } from "node:stream";
import { freeBytes } from "../../src/bytes/free.ts";
import { appendPiece } from "../../src/bytes/join.ts";
import { objectFrom } from "../../src/bytes/numeric-names.ts";
import type { Member } from "../../src/sockets/crowd.ts";
import { smallHeadBytes, waits, type Connection, type ConnectionParts } from "./connection.ts";
import type {
  HeaderTable,
  HttpAnswer,
  HttpBody,
  HttpRequest,
  LiveBody,
  LiveSource,
} from "./message.ts";
import { costs } from "../../src/sockets/turn-costs.ts";
import { budgetOfRead, smallBytesMax } from "./pacing.ts";
import { bytesOfFields, percentEncoded } from "./request-head.ts";

const streamsMax = 100;
/** What a stream's caller may send ahead; as much again may wait here. */
const windowBytes = 262_144;
/** What the runtime takes for a frame that waits there, beside its bytes: a caller may send them one by one. */
const frameCostBytes = 100;

/** The answer ends the session once what is under way is answered. */
export function speakHttp2(
  socket: Socket,
  parts: ConnectionParts,
  connection: Connection,
): () => void {
  const settings = { maxConcurrentStreams: streamsMax, initialWindowSize: windowBytes };
  const server = createServer({ settings });
  let session: ServerHttp2Session | undefined;
  const underWay = new Set<Exchange>();
  server.on("session", (opened) => {
    session = opened;
    opened.on("error", () => undefined);
    // No more than a stream's: Bun 1.4 renews a stream's window when half of this one is used, and larger uploads stalled.
    opened.setLocalWindowSize(windowBytes);
  });
  server.on("stream", (stream: ServerHttp2Stream, headers: IncomingHttpHeaders, flags: number) => {
    stream.on("error", () => undefined);
    // A stream that is reset frees its place at once, but its work goes on (CVE-2023-44487).
    if (underWay.size === 2 * streamsMax) return connection.drop();
    connection.dueAt = Infinity;
    parts.crowd.take(connection);
    const hasBody = (flags & constants.NGHTTP2_FLAG_END_STREAM) === 0;
    const exchange = new Exchange(stream, { parts, connection, headers, hasBody });
    underWay.add(exchange);
    void exchange.answer().finally(() => {
      underWay.delete(exchange);
      if (underWay.size === 0) connection.dueAt = parts.now() + waits.idleMs;
    });
  });
  const inner = paced(socket, parts, connection);
  inner.on("piece", () => {
    for (const exchange of underWay) exchange.countFrames();
  });
  server.emit("connection", inner);
  // A closed session ends its side, but a caller that keeps it in a pool never looks at it. Until then the runtime holds answers.
  const linger = (): void => void (connection.dueAt = parts.now() + waits.lingerMs);
  return () => {
    session?.close();
    if (socket.writableFinished) linger();
    else socket.once("finish", linger);
  };
}

/** The socket, read piece by piece as the budget allows. Given the socket itself, the runtime parses all that has come at once:
 *  twenty callers with frames of one byte made turns of seconds. Emits "piece" behind each. */
function paced(socket: Socket, parts: ConnectionParts, connection: Connection): Duplex {
  const [{ held }, { address }] = [parts, connection];
  const closed = new AbortController();
  const inner = new Duplex({
    read: () => undefined,
    writev: (all, done) =>
      void socket.write(Buffer.concat(all.map(({ chunk }) => chunk as Buffer)), done),
    final: (done) => void socket.end(done),
  });
  const waiting: Member = {
    address,
    get isLoggedIn() {
      return connection.isLoggedIn;
    },
    drop: () => connection.drop(),
  };
  let drained: (() => void) | undefined;
  for (const event of ["drain", "close"]) inner.on(event, () => drained?.());
  const pass = async (bytes: Buffer): Promise<void> => {
    socket.pause();
    held.take(waiting, bytes.length);
    for (let at = 0; at < bytes.length && !inner.destroyed; at += smallBytesMax) {
      const piece = bytes.subarray(at, at + smallBytesMax);
      // Else the answers to PINGs would pile up for a caller that reads nothing.
      if (inner.writableNeedDrain) await new Promise<void>((resolve) => (drained = resolve));
      const budget = budgetOfRead(parts, { address, bytes: bytes.length }, connection.uploadBudget);
      await budget.take(address, piece.length * costs.byte, closed.signal);
      inner.push(piece);
      inner.emit("piece");
    }
    held.leave(waiting);
    socket.resume();
  };
  let passing = Promise.resolve();
  socket.on("data", (bytes: Buffer) => void (passing = pass(bytes)));
  socket.on("end", () => void passing.then(() => inner.push(null)));
  socket.on("close", () => inner.destroy());
  inner.on("close", () => {
    closed.abort();
    socket.destroy();
  });
  // close follows.
  inner.on("error", () => undefined);
  socket.resume();
  return inner;
}

interface Begun {
  readonly parts: ConnectionParts;
  readonly connection: Connection;
  readonly headers: IncomingHttpHeaders;
  readonly hasBody: boolean;
}

/** One stream: the request, and its body. */
class Exchange implements HttpRequest, HttpBody, Member {
  readonly method: string;
  readonly target: string;
  readonly headers: HeaderTable;
  readonly body: HttpBody | null;
  readonly ip: string;
  readonly address: string;
  readonly secured: HttpRequest["secured"];
  readonly #connection: Connection;
  readonly #stream: ServerHttp2Stream;
  readonly #parts: ConnectionParts;
  readonly #left = new AbortController();
  #unread: Uint8Array[] = [];
  readonly #held = { head: 0, unread: 0, frames: 0, kept: 0, unsent: 0 };
  #state: "open" | "whole" | "broken" = "open";
  /** A read() waits for more of the body, or a write for the caller. */
  #wakeReader = (): void => undefined;
  #wakeWriter = (): void => undefined;

  constructor(stream: ServerHttp2Stream, { parts, connection, headers, hasBody }: Begun) {
    this.#stream = stream;
    this.#parts = parts;
    this.method = headers[":method"] ?? "";
    this.target = percentEncoded(headers[":path"] ?? "");
    this.headers = tableOf(headers);
    this.body = hasBody ? this : null;
    this.ip = connection.ip;
    this.address = connection.address;
    this.secured = connection.secured;
    this.#connection = connection;
    stream.on("data", (bytes: Buffer) => this.#receive(bytes));
    stream.on("end", () => this.#settle(stream.aborted || stream.rstCode ? "broken" : "whole"));
    stream.on("close", () => this.#leave());
    parts.streams.take(this);
    // HPACK makes a head of 64 KB from 20 bytes.
    const fields = Object.entries(headers);
    const headBytes = fields.join().length + bytesOfFields(fields.length);
    if (headBytes > smallHeadBytes) this.#hold("head", headBytes);
  }

  readonly loggedIn = (): void => {
    this.#connection.loggedIn();
    if (!this.signal.aborted) this.#parts.streams.take(this);
  };

  get isLoggedIn(): boolean {
    return this.#connection.isLoggedIn;
  }

  get signal(): AbortSignal {
    return this.#left.signal;
  }

  /** Never rejects. */
  async answer(): Promise<void> {
    await this.#connection.steadyBudget.take(this.address, costs.request);
    try {
      if (!this.signal.aborted) await this.#send(await this.#parts.answer(this));
    } catch {
      this.drop();
    }
    this.cancel();
  }

  drop(): void {
    // Without an error the reset says NO_ERROR, and the caller takes the answer for whole.
    this.#stream.destroy(new Error("The answer broke off"));
    this.#leave();
  }

  whole(): null {
    return null;
  }

  async read(): Promise<Uint8Array | null> {
    while (this.#unread.length === 0 && this.#state === "open")
      await new Promise<void>((resolve) => (this.#wakeReader = resolve));
    if (this.#state === "broken") throw new Error("The body broke off");
    const bytes = this.#unread.length === 0 ? null : Buffer.concat(this.#unread);
    this.#forgetUnread();
    return bytes;
  }

  keep(bytes: number): void {
    this.#hold("kept", bytes);
  }

  onGone(listener: () => void): void {
    this.signal.addEventListener("abort", listener);
  }

  cancel(): void {
    this.#settle("whole");
    this.#forgetUnread();
  }

  /** Those that have come while the stream is paused; no event tells of them. */
  countFrames(): void {
    if (!this.#stream.isPaused()) return;
    const { readableBuffer } = this.#stream as unknown as { readableBuffer: readonly unknown[] };
    const bytes = readableBuffer.length * frameCostBytes;
    if (bytes !== this.#held.frames) this.#hold("frames", bytes);
  }

  async #send({ status, headers, body }: HttpAnswer): Promise<void> {
    const sent = sendable(body);
    const reader = sent instanceof ReadableStream ? sent.getReader() : null;
    const cancel = (): void => void reader?.cancel().catch(() => undefined);
    if (this.signal.aborted) return cancel();
    this.onGone(cancel);
    const { connection: _ofHttp1, ...own } = headers;
    const endStream = sent === null || this.method === "HEAD";
    this.#stream.respond({ ...own, ":status": status }, { endStream });
    if (endStream) return;
    if (!(sent instanceof ReadableStream)) await this.#write(Buffer.from(sent));
    for (let piece = await reader?.read(); piece?.value; piece = await reader?.read()) {
      await this.#write(piece.value);
      // A live body's bytes are shared, and a write that was broken off may still be with the runtime.
      if (body === sent && !this.signal.aborted) freeBytes(piece.value);
    }
    // A caller that still sends is told to stop (RFC 9113 section 8.1), or its stream would stay open for good.
    const isSending = this.body !== null && !this.#stream.readableEnded;
    this.#stream.end(() => isSending && this.#stream.close());
  }

  async #write(bytes: Uint8Array): Promise<void> {
    this.#hold("unsent", bytes.length);
    if (this.signal.aborted) return;
    await new Promise<void>((resolve) => {
      this.#wakeWriter = resolve;
      this.#stream.write(bytes, () => resolve());
    });
    this.#hold("unsent", 0);
  }

  #receive(bytes: Buffer): void {
    if (this.#state !== "open") return;
    appendPiece(this.#unread, bytes);
    this.#hold("unread", this.#held.unread + bytes.length);
    if (this.#held.unread >= windowBytes) this.#stream.pause();
    this.#wakeReader();
  }

  #forgetUnread(): void {
    this.#unread = [];
    this.#held.frames = 0;
    this.#hold("unread", 0);
    this.#stream.resume();
  }

  #settle(state: "whole" | "broken"): void {
    if (this.#state === "open") this.#state = state;
    this.#wakeReader();
  }

  #leave(): void {
    this.#settle("broken");
    this.#left.abort();
    this.#parts.streams.leave(this);
    this.#parts.held.leave(this);
    this.#wakeWriter();
  }

  #hold(what: "head" | "unread" | "frames" | "kept" | "unsent", bytes: number): void {
    this.#held[what] = bytes;
    const { head, unread, frames, kept, unsent } = this.#held;
    const all = head + unread + frames + kept + unsent;
    if (all === 0 || this.signal.aborted) this.#parts.held.leave(this);
    else this.#parts.held.take(this, all);
  }
}

function tableOf(headers: IncomingHttpHeaders): HeaderTable {
  const fields = Object.entries(headers).filter(([name]) => !name.startsWith(":"));
  const table = objectFrom(fields.map(([name, value]) => [name, [value].flat().join(", ")]));
  return { ...table, host: headers[":authority"] ?? headers.host ?? "" };
}

/** A live body as a stream that has room for one piece. */
export function sendable(body: HttpAnswer["body"]): Exclude<HttpAnswer["body"], LiveBody> {
  if (typeof body !== "function") return body;
  let source: LiveSource;
  return new ReadableStream<Uint8Array>(
    {
      start(controller) {
        source = body({
          write(bytes) {
            controller.enqueue(bytes);
            return (controller.desiredSize ?? 0) > 0;
          },
          end: () => controller.close(),
        });
      },
      pull: () => source.drained(),
      cancel: () => source.left(),
    },
    { highWaterMark: 1 },
  );
}
