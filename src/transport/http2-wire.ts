// A connection to a peer port over HTTP/2, by node:http2's client, which Bun and Deno both have.
//
// Promise: peer-client.ts. The end of the connection ends its lanes at once (measured 5-10 ms after kill -9 of the
// peer).
// Left to others: hello and proofs, reconnecting, deadlines.

import { subscribe } from "node:diagnostics_channel";
import { type ClientHttp2Session, type ClientHttp2Stream, connect } from "node:http2";
import type { Socket } from "node:net";
import { appendPiece } from "../bytes/join.ts";
import type { Fault } from "../errors.ts";
import { limits } from "../limits.ts";
import type { World } from "../world.ts";
import { AckReader } from "./acks.ts";
import {
  answeredFault,
  clientTls,
  type Headers,
  type LaneEvents,
  type LaneWire,
  originOf,
  type PeerClient,
  unreachable,
  type WireAnswer,
  type WireTarget,
} from "./peer-client.ts";
import { readAsEvents, screenReads } from "./screened-reads.ts";
import type { Stripe, StripeName } from "./stripes.ts";
import type { Lane } from "./transport.ts";

// Whoever listens at a peer's address can open a stream, which has an even id. Bun 1.4 makes one of a mere head and shows it
// only here, just before its error would end the process.
subscribe("http2.client.stream.error", (message) => {
  const { stream } = message as { stream: ClientHttp2Stream };
  if (stream.id !== undefined && stream.id % 2 === 0) stream.on("error", () => undefined);
});

export class Http2Wire implements PeerClient {
  readonly protocol = "HTTP/2";
  readonly #target: WireTarget;
  readonly #world: World;
  /** Null: it could not begin, and has ended. */
  readonly #session: ClientHttp2Session | null = null;
  /** Ends of what is under way, by the connection's end. */
  readonly #ends = new Set<(why: Fault) => void>();
  #ended: Fault | null = null;
  #reached = false;
  /** What may still arrive, frames and all. Infinity once the callee has proven itself. */
  #bytesLeft = 0;

  constructor(target: WireTarget, world: World) {
    this.#target = target;
    this.#world = world;
    const { tls } = target;
    try {
      this.#session = connect(originOf(target), {
        ...(tls !== null && clientTls(tls)),
        settings: { enablePush: false },
      });
    } catch (why) {
      // No URL can name the host. One mistyped address in the metadata must not end every member, at every start.
      this.#ended = unreachable(target, why);
      return;
    }
    const session = this.#session;
    session.on("connect", (_, socket: Socket) => {
      this.#reached = true;
      if (this.#bytesLeft !== Infinity) this.#countBytes(session, socket);
    });
    session.on("error", (error) => this.#end(unreachable(target, error)));
    session.on("close", () => this.#end(unreachable(target, "the connection ended")));
  }

  /** Frames that no request shows would else be parsed as fast as they come: nothing else got a turn, and Bun kept 70 bytes for
   *  each byte that opened streams. */
  #countBytes(session: ClientHttp2Session, socket: Socket): void {
    screenReads(socket, {
      // Before the parser: one read can hold 50,000 frames.
      read: (bytes, parse) => {
        this.#bytesLeft -= bytes.length;
        if (this.#bytesLeft >= 0) return parse(bytes);
        this.#end(unreachable(this.#target, "it sends more than it was asked for"));
        socket.destroy();
      },
      proven: () => (this.#bytesLeft === Infinity ? session : undefined),
    });
    readAsEvents(session);
  }

  get reached(): boolean {
    return this.#reached;
  }

  ask(
    path: string,
    headers: Headers,
    body: Uint8Array,
    bytesMax: number = limits.helloBytesMax,
  ): Promise<WireAnswer> {
    return new Promise((resolve, reject) => {
      const stream = this.#request(path, headers, reject);
      if (stream === null) return;
      this.#bytesLeft += 2 * bytesMax;
      let status = 0;
      const parts: Uint8Array[] = [];
      let bytes = 0;
      stream.on("response", (answer) => {
        status = answer[":status"] ?? 0;
      });
      stream.on("data", (part: Uint8Array) => {
        bytes += part.length;
        if (bytes <= bytesMax) appendPiece(parts, Buffer.from(part));
        else this.#end(unreachable(this.#target, `an answer is over ${bytesMax} bytes`));
      });
      stream.on("end", () => {
        this.#ends.delete(reject);
        if (status === 0) reject(unreachable(this.#target, "the connection ended"));
        else resolve({ status, body: Buffer.concat(parts) });
      });
      stream.end(body);
    });
  }

  openLane(lane: Lane, headers: Headers, events: LaneEvents): Promise<LaneWire> {
    // A lane is asked for only behind a hello.
    this.#bytesLeft = Infinity;
    return this.#open(`lanes/${lane}`, headers, events);
  }

  /** As openLane(), of a lane that is open on another connection. */
  async openStripe(
    name: StripeName,
    headers: Headers,
    onEnd: LaneEvents["onEnd"],
  ): Promise<Stripe> {
    this.#bytesLeft = 2 * limits.helloBytesMax;
    const stripe = await this.#open(`stripes/${name}`, headers, { onAck: () => undefined, onEnd });
    return { write: (bytes) => stripe.write(bytes), trust: () => (this.#bytesLeft = Infinity) };
  }

  #open(route: string, headers: Headers, events: LaneEvents): Promise<LaneWire> {
    return new Promise((resolve, reject) => {
      let isOpen = false;
      let isOver = false;
      const over = (why: Fault): void => {
        if (isOver) return;
        isOver = true;
        this.#ends.delete(over);
        if (isOpen) events.onEnd(why);
        else reject(why);
      };
      const stream = this.#request(`/peer/v1/${route}`, headers, over);
      if (stream === null) return;
      const acks = new AckReader((bytes) => {
        if (!isOver) events.onAck(bytes);
      });
      stream.on("response", (answer) => {
        const status = answer[":status"] ?? 0;
        if (status !== 200) return this.#refused(stream, status, over);
        isOpen = true;
        resolve(new StreamWriter(stream));
        stream.on("data", (part: Uint8Array) => {
          const told = acks.push(part);
          if (told !== null) over(told);
        });
      });
      stream.on("end", () => over(unreachable(this.#target, `${route} ended`)));
    });
  }

  close(): void {
    this.#end(unreachable(this.#target, "this node ended the connection"));
  }

  /** `onEnd` hears of the end of stream or connection, also at once when that is over. */
  #request(path: string, headers: Headers, onEnd: (why: Fault) => void): ClientHttp2Stream | null {
    if (this.#ended !== null) {
      onEnd(this.#ended);
      return null;
    }
    this.#ends.add(onEnd);
    const stream = this.#session!.request({ ":method": "POST", ":path": path, ...headers });
    const end = (why: unknown): void => {
      this.#ends.delete(onEnd);
      onEnd(unreachable(this.#target, why));
    };
    stream.on("error", end);
    stream.on("close", () => end("the stream was closed"));
    return stream;
  }

  /** Reads why a lane was not taken. */
  #refused(stream: ClientHttp2Stream, status: number, over: (why: Fault) => void): void {
    const parts: Uint8Array[] = [];
    stream.on("data", (part: Uint8Array) => {
      if (parts.length < 16) parts.push(Buffer.from(part));
    });
    stream.removeAllListeners("end");
    stream.on("end", () =>
      over(answeredFault(this.#target, { status, body: Buffer.concat(parts) })),
    );
  }

  #end(why: Fault): void {
    if (this.#ended !== null) return;
    this.#ended = why;
    for (const end of this.#ends) end(why);
    this.#ends.clear();
    // Never from within one of its events: on Deno 2.9 that aborts the process (an assertion of nghttp2's, when the
    // event is a GOAWAY).
    this.#world.defer(() => {
      if (this.#session?.destroyed === false) this.#session.destroy();
    });
  }
}

/** One write at a time: what a stream holds beyond that, it joins into one piece, which took a fifth of the sender's
 *  CPU time. */
class StreamWriter implements LaneWire {
  readonly #stream: ClientHttp2Stream;
  #waiting: Uint8Array[] = [];
  #isBusy = false;

  constructor(stream: ClientHttp2Stream) {
    this.#stream = stream;
  }

  write(bytes: Uint8Array): void {
    if (this.#isBusy) this.#waiting.push(bytes);
    else this.#send(bytes);
  }

  #send(bytes: Uint8Array): void {
    if (this.#stream.destroyed) return;
    this.#isBusy = true;
    this.#stream.write(bytes, () => {
      this.#isBusy = false;
      const next = this.#waiting.shift();
      if (next !== undefined) this.#send(next);
    });
  }
}
