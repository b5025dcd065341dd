// One connection: requests are read one after another, and each is answered before the next one is begun.
//
//   bytes -> head (request-head.ts) -> body (incoming-body.ts) -> handler -> answer -> socket
//     ^                                                                        |
//     +------------------------- the next request, which may be here already <-+
//
// Promise: requests that are sent ahead (pipelined) are answered in their order; a caller that has closed its sending side
// gets its answer; a body that nobody reads holds nobody up; an answer is taken from its stream no faster than the caller
// reads, and no request is begun while an answer is unsent. Requests sent ahead are begun one per turn of the event loop.
// What is unsent (outbox.ts) is counted (src/sockets/crowd.ts). Left to others: when it may read (pacing.ts), when a silent
// connection ends (server.ts).

import { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import { freeBytes } from "../../src/bytes/free.ts";
import { networkOf } from "../../src/hosts.ts";
import { limits } from "../../src/limits.ts";
import { headOf, idleSeconds, type DateText, type Framing } from "./answer-head.ts";
import type { Crowd, Member } from "../../src/sockets/crowd.ts";
import type { Wire } from "../../src/sockets/listen.ts";
import { Exchange } from "./exchange.ts";
import { isHttp2, refusalInHttp2 } from "./http2-refusal.ts";
import { IncomingBody } from "./incoming-body.ts";
import type { Answering, HttpAnswer, HttpRequest, LiveBody, LiveSource } from "./message.ts";
import { Outbox } from "./outbox.ts";
import { Pacing, smallBytesMax, type PacingParts } from "./pacing.ts";
import {
  bytesOfFields,
  faultOfLineEnds,
  headEndOf,
  isKafka,
  onlyHttp11,
  parseHead,
  type HeadFault,
  type RequestHead,
} from "./request-head.ts";
import type { UploadQueue } from "./upload-queue.ts";
import { costs } from "../../src/sockets/turn-costs.ts";
import type { TurnBudget } from "../../src/turn-budget.ts";

/** What the connections of a server share. */
export interface ConnectionParts extends PacingParts {
  readonly answer: (request: HttpRequest) => Answering;
  readonly crowd: Crowd;
  /** Of HTTP/2. They take memory as connections do, but no descriptors, of which a port may have very few. */
  readonly streams: Crowd;
  readonly uploads: UploadQueue;
  /** Monotonic ms. */
  readonly now: () => number;
  /** Calls back in the next turn of the event loop. */
  readonly defer: (work: () => void) => void;
  readonly date: DateText;
  readonly isStopping: () => boolean;
  readonly onKafkaClient?: ((address: string) => void) | undefined;
  /** Takes a socket over, and says what to call when the node stops. Left out: HTTP/2 is refused. */
  readonly speakHttp2?:
    ((socket: Socket, parts: ConnectionParts, of: Connection) => () => void) | undefined;
}

export const waits = {
  /** Between requests: longer than the 60 s of common balancers and proxies, which would send into a closed connection. */
  idleMs: 1_000 * idleSeconds,
  /** From a head's first byte to its end. */
  headMs: 10_000,
  /** A caller that takes nothing of its answer, and sends no more of its body. */
  unreadMs: 75_000,
  /** Behind the last answer, for a caller that is still sending: closing at once would destroy the answer on its way. */
  lingerMs: 2_000,
} as const;

const headBytesMax = limits.headerBytesMax + limits.urlBytesMax;
/** Ten thousand connections may each keep one. */
export const smallHeadBytes = 2_048;
/** Before a request, in one read. More are a malformed head. */
const emptyLineBytesMax = 256;

export class Connection implements Member {
  readonly #parts: ConnectionParts;
  readonly secured: Wire["secured"];
  readonly #wire: Wire;
  readonly #outbox: Outbox;
  readonly #pacing: Pacing;
  readonly ip: string;
  readonly address: string;
  /** Received and not yet parsed. */
  #input: Buffer | null = null;
  /** The input waits for the next turn of the event loop. */
  #isDeferred = false;
  /** The socket is not read. */
  #isPaused = false;
  #body: IncomingBody | null = null;
  #exchange: Exchange | null = null;
  /** Where the answer under way comes from. */
  #source: ReadableStreamDefaultReader<Uint8Array> | null = null;
  #live: LiveSource | null = null;
  /** Of the last answer, until the socket has all of it. */
  #withheld: HttpAnswer["withheld"];
  /** The answer goes on until one of both sides ends the connection. */
  #isEndless = false;
  /** Set: HTTP/2 has taken the socket over. */
  #finishHttp2: (() => void) | null = null;
  /** It takes part of the memory for callers. */
  #isHolding = false;
  #drained: () => void = () => undefined;
  #state: "open" | "ending" | "closed" = "open";
  /** The caller sends no more. */
  #isHalfClosed = false;
  /** A head was refused, so nobody knows how much follows it. */
  #isRefused = false;
  /** Of the request under way, as far as it is worth counting. */
  #headBytes = 0;
  /** Callers send the same head again and again. */
  #knownText = "";
  #knownHead: RequestHead | null = null;
  /** Monotonic ms at which it has been silent for too long. */
  dueAt: number;
  isLoggedIn = false;
  answers = 0;

  constructor(parts: ConnectionParts, wire: Wire) {
    this.#parts = parts;
    this.#wire = wire;
    this.ip = wire.remoteAddress;
    this.address = networkOf(this.ip);
    this.secured = wire.secured;
    this.dueAt = parts.now() + waits.idleMs;
    this.#outbox = new Outbox(wire, this);
    this.#pacing = new Pacing(parts, this);
    this.#pacing.open();
  }

  get sentBytes(): number {
    return this.#exchange === null ? 0 : (this.#body?.sentBytes ?? 0);
  }

  get awaitsSender(): boolean {
    return !this.#isPaused && this.#body?.isWhole === false;
  }

  /** For small requests. */
  get steadyBudget(): TurnBudget {
    return this.#pacing.budgets.budget;
  }

  get uploadBudget(): TurnBudget {
    return this.#pacing.budgets.uploadBudget;
  }

  readonly loggedIn = (): void => {
    if (this.isLoggedIn || this.#state === "closed") return;
    this.isLoggedIn = true;
    this.#pacing.loggedIn();
    this.#parts.crowd.take(this);
    this.counted();
  };

  /** The socket brings bytes, which are the connection's from now on. */
  data(bytes: Buffer): void {
    if (this.#state !== "open" || this.#isHalfClosed) {
      this.#pacing.chargeDiscarded(bytes.length);
      return freeBytes(bytes);
    }
    this.#input = this.#input === null ? bytes : Buffer.concat([this.#input, bytes]);
    const { length } = bytes;
    this.#pacing.received(length);
    // Python's `requests` reads nothing before it has sent all, however long that takes.
    if (this.#outbox.unsentBytes > 0 && this.#body?.isWhole === false)
      this.dueAt = this.#parts.now() + waits.unreadMs;
    this.#advance();
    if (length < smallBytesMax) return;
    const sendsMore = this.#input !== null || this.#body?.isWhole === false;
    this.#pacing.chargeLargeRead(length, { sendsMore });
  }

  /** For the request that is next, or under way. */
  get #budget(): TurnBudget {
    const isSmall = (this.#input?.length ?? 0) + this.#headBytes < smallBytesMax;
    if (!isSmall) return this.#pacing.budgets.dearBudget;
    return this.#knownHead === null ? this.#pacing.newcomerBudget : this.steadyBudget;
  }

  /** Reports the bytes held for this caller, and stops reading the socket while enough of them wait. */
  counted(): void {
    if (this.#state === "closed") return;
    if (this.#exchange === null && this.#outbox.unsentBytes === 0) this.#withheld = undefined;
    const input = this.#input?.length ?? 0;
    const bytes = this.#outbox.unsentBytes + input + this.#headBytes + (this.#body?.heldBytes ?? 0);
    if (bytes > 0) this.#parts.held.take(this, bytes);
    else if (this.#isHolding) this.#parts.held.leave(this);
    this.#isHolding = bytes > 0;
    const isBodyFull = this.#body?.isFull === true || this.#parts.uploads.isWaiting(this);
    const isFull = this.#state === "open" && (input > headBytesMax || isBodyFull);
    if ((isFull || this.#pacing.isHeldBack) === this.#isPaused) return;
    this.#isPaused = !this.#isPaused;
    if (this.#isPaused) this.#wire.pause();
    else this.#wire.resume();
  }

  /** The caller sends no more; it may still read. */
  end(): void {
    const budget = this.#parts.dearBudget;
    if (this.#state === "closed") return;
    if (budget.isSpent) return this.#pacing.later(budget, () => this.end());
    if (
      this.#state === "ending" &&
      this.#live?.receive !== undefined &&
      this.#outbox.unsentBytes === 0
    )
      return this.#wire.end();
    this.#isHalfClosed = true;
    if (this.#exchange !== null && this.#isEndless) this.#wire.terminate();
    else {
      // Most callers that do this have left, and no later event says so: a long poll should end now.
      this.#exchange?.leave();
      this.#advance();
    }
    budget.spend(costs.end);
  }

  /** The socket has not taken all that was written. */
  stalled(): void {
    this.dueAt = this.#parts.now() + waits.unreadMs;
    this.counted();
  }

  /** Bun may tell no close of a paused socket that was reset. Not at once: whoever writes is in the midst of an answer. */
  broken(): void {
    this.#parts.defer(() => this.#wire.terminate());
  }

  /** The socket takes bytes again. */
  drain(): void {
    this.#outbox.drain();
    this.counted();
    if (this.#outbox.unsentBytes > 0) return;
    // Whoever has taken all may be silent again.
    if (this.#exchange !== null) this.dueAt = Infinity;
    this.#drained();
    this.#advance();
  }

  /** The socket is gone. */
  closed(): void {
    if (this.#state === "closed") return;
    this.#state = "closed";
    this.#pacing.close();
    this.#parts.held.leave(this);
    this.#parts.uploads.leave(this);
    this.#body?.close();
    if (this.#input !== null) freeBytes(this.#input);
    this.#input = null;
    this.#outbox.close();
    this.#exchange?.leave();
    this.#source?.cancel().catch(() => undefined);
    this.#live?.left();
    [this.#exchange, this.#live, this.#withheld] = [null, null, undefined];
    this.#drained();
  }

  /** Others need the room: for connections, or for bytes that wait. */
  drop(): void {
    this.#withheld?.();
    this.#parts.slowed.refused(this.address, this.#body?.heldBytes ?? 0);
    this.#wire.terminate();
    // node:net reports the close later; until then its bytes must not be counted again, or others are dropped for them.
    this.closed();
  }

  /** The node stops: what is under way is answered first. */
  finish(): void {
    if (this.#finishHttp2 !== null) this.#finishHttp2();
    else if (this.#exchange === null && this.#input === null) this.close();
  }

  /** `dueAt` has passed. */
  expire(): void {
    const waitsForHead =
      this.#input !== null && this.#exchange === null && this.#outbox.unsentBytes === 0;
    if (this.#state === "open" && waitsForHead)
      return this.#refuse({ status: 408, detail: "The head did not come in time" });
    this.#wire.terminate();
  }

  /** What was answered is sent, then the connection ends. */
  close(): void {
    if (this.#state !== "open") return;
    this.#state = "ending";
    if (this.#outbox.unsentBytes === 0) this.#finish();
    else this.#drained = () => this.#finish();
  }

  #finish(): void {
    if (this.#state === "closed") return;
    this.counted();
    const maySend = this.#body?.isWhole === false || this.#live?.receive !== undefined;
    const lingers = (maySend || this.#isRefused) && !this.#isHalfClosed;
    // Under TLS and on Deno the runtime may still hold the end of the answer. It closes the socket when that is sent.
    this.dueAt = this.#parts.now() + (lingers ? waits.lingerMs : waits.unreadMs);
    if (lingers) this.#wire.shutdown();
    else this.#wire.end();
  }

  /** Parses as much of the input as one turn of the event loop allows: a part of a body, and at most one request. */
  #advance(): void {
    // A part of a body whose length is known is only handed on.
    const parses = this.#exchange === null || this.#body?.left === Infinity || this.#isEndless;
    if (this.#input !== null && parses && this.#budget.isSpent) this.#advanceLater();
    if (this.#state === "open" && !this.#isDeferred) {
      if (this.#body?.isWhole === false) this.#fill(this.#body);
      if (this.#input !== null && this.#live?.receive !== undefined) this.#passOn(this.#input);
      const isFree =
        this.#exchange === null && this.#outbox.unsentBytes === 0 && this.#state === "open";
      if (isFree && !this.#isDeferred) this.#next();
    }
    this.counted();
  }

  /** One read of a socket can hold ten thousand requests or chunks: other connections go first. */
  #advanceLater(): void {
    if (this.#isDeferred) return;
    this.#isDeferred = true;
    const advance = (): void => {
      this.#isDeferred = false;
      this.#advance();
    };
    const budget = this.#budget;
    if (budget.isSpent) this.#pacing.later(budget, advance);
    else this.#parts.defer(advance);
  }

  /** To the protocol that was switched to. */
  #passOn(input: Buffer): void {
    const taken = this.#live!.receive!(input);
    if (this.#state === "closed") return;
    this.#input = rest(input, taken);
    this.#parts.crowd.take(this);
    this.#budget.spend(costs.request);
    if (taken > 0 && this.#input !== null) this.#advanceLater();
  }

  /** Moves input into the body. false: its chunks are malformed, so nothing that follows can be understood. */
  #fill(body: IncomingBody): boolean {
    const input = this.#input;
    const taken = input === null ? 0 : body.fill(input);
    if (taken > 0 && body.heldBytes >= smallBytesMax)
      this.#parts.uploads.received(this, { bytes: taken, left: body.left });
    this.#input = input === null || taken < 0 ? null : rest(input, taken);
    if (taken < 0) this.#isHalfClosed = true;
    if (body.isWhole) return true;
    if (this.#input !== null) {
      this.#budget.spend(costs.chunks);
      this.#advanceLater();
    } else if (this.#isHalfClosed) body.breakOff();
    return taken >= 0;
  }

  /** Begins the next request, if its head is here. The last one's body is whole (#isKept). */
  #next(): void {
    this.#body = null;
    const head = this.#takeHead();
    if (head === null) return this.#isHalfClosed ? this.close() : undefined;
    if ("status" in head) this.#refuse(head);
    else this.#begin(head);
  }

  /** null: it is not whole yet. */
  #takeHead(): RequestHead | HeadFault | null {
    if (this.#input === null) this.dueAt = this.#parts.now() + waits.idleMs;
    else this.#input = withoutEmptyLines(this.#input);
    const input = this.#input;
    if (input === null) return null;
    if (isHttp2(input)) return this.#meetHttp2(input);
    if (isKafka(input)) return this.#refuseKafka();
    const headEnd = headEndOf(input);
    const end = input.indexOf(headEnd);
    if (end < 0 || end > headBytesMax) return this.#waitForHead(input);
    const text = input.toString("latin1", 0, end);
    const cost = this.#knownHead === null ? costs.firstRequest : costs.request;
    this.#budget.spend(cost + end * costs.byte);
    this.#input = rest(input, end + headEnd.length);
    if (this.#input === null) freeBytes(input);
    if (text === this.#knownText && this.#knownHead !== null) return this.#knownHead;
    const head = parseHead(text);
    if ("status" in head) return head;
    const bytes = text.length + bytesOfFields(Object.keys(head.headers).length);
    if (bytes <= smallHeadBytes) [this.#knownText, this.#knownHead] = [text, head];
    else this.#headBytes = bytes;
    return head;
  }

  #waitForHead(input: Buffer): HeadFault | null {
    if (input.length > headBytesMax)
      return { status: 431, detail: `A head may have ${headBytesMax} bytes` };
    const start = input.toString("latin1", 0, 16);
    // TLS and what else knocks: nothing that follows would make it HTTP/1.1.
    if (!/^[A-Z]/i.test(start)) return { status: 400, detail: onlyHttp11 };
    this.dueAt = Math.min(this.dueAt, this.#parts.now() + waits.headMs);
    return faultOfLineEnds(input);
  }

  /** null: as for any head that is not whole. */
  #meetHttp2(input: Buffer): null {
    const { speakHttp2 } = this.#parts;
    if (speakHttp2 !== undefined) {
      this.#input = null;
      this.#finishHttp2 = speakHttp2(this.#wire.release!(input), this.#parts, this);
      return null;
    }
    const answer = refusalInHttp2(input, problemText({ status: 505, detail: onlyHttp11 }));
    if (answer === null && input.length <= headBytesMax) {
      this.dueAt = Math.min(this.dueAt, this.#parts.now() + waits.headMs);
      return null;
    }
    if (answer !== null) this.#outbox.write(answer);
    this.#input = null;
    this.close();
    return null;
  }

  /** Without an answer: the client would read "HTTP" as a length of 1.2 GB, and Java's allocates it. */
  #refuseKafka(): null {
    this.#parts.onKafkaClient?.(this.ip);
    this.#input = null;
    this.close();
    return null;
  }

  #begin(head: RequestHead): void {
    this.#parts.crowd.take(this);
    this.dueAt = Infinity;
    const body = head.bodyBytes === 0 ? null : new IncomingBody(head.bodyBytes, this);
    if (body !== null && !this.#fill(body))
      return this.#refuse({ status: 400, detail: "The chunked encoding of the body is malformed" });
    if (body !== null) body.hasNoRoom = this.#parts.uploads.hasNoRoomFor(this);
    this.#body = body;
    const exchange = new Exchange(head, body, this);
    this.#exchange = exchange;
    if (this.#isHalfClosed) exchange.leave();
    const answering = this.#parts.answer(exchange);
    if (!(answering instanceof Promise)) return this.#send(exchange, answering);
    void answering.then((answer) => this.#send(exchange, answer));
  }

  /** IncomingBody asks for its first byte. */
  wanted(): void {
    if (this.#exchange?.head.expectsContinue === true && this.#body?.isWhole === false)
      this.#outbox.write("HTTP/1.1 100 Continue\r\n\r\n");
  }

  #send(exchange: Exchange, answer: HttpAnswer): void {
    const { body } = answer;
    if (answer.status === 503) this.#parts.slowed.refused(this.address, exchange.head.bodyBytes);
    if (this.#state !== "open") {
      this.#body?.cancel();
      if (body instanceof ReadableStream) void body.cancel().catch(() => undefined);
      return answer.withheld?.();
    }
    this.#withheld = answer.withheld;
    const keep = this.#isKept(exchange, answer);
    if (body instanceof ReadableStream) return void this.#stream(exchange, { answer, body, keep });
    if (typeof body === "function") return this.#follow(exchange, answer, body);
    const isText = typeof body === "string";
    const length = body === null ? 0 : isText ? Buffer.byteLength(body) : body.length;
    const budget = length < smallBytesMax ? this.#budget : this.#pacing.budgets.dearBudget;
    budget.spend(length * costs.byte);
    const head = headOf(answer, { framing: length, keep, date: this.#parts.date.text });
    if (exchange.method === "HEAD" || body === null) this.#outbox.write(head);
    else this.#outbox.writeAnswer(head, body, length);
    this.#answered(keep);
  }

  #isKept({ head }: Exchange, { headers }: HttpAnswer): boolean {
    if (!head.keepAlive || headers["connection"] === "close" || this.#parts.isStopping())
      return false;
    // Who has its answer may leave the rest of the body out. HAProxy 2.6 then sends another caller's request in its place: with
    // that head passed over, its body would be read as requests, which can swallow the next caller's key.
    return this.#body?.isWhole ?? true;
  }

  /** In chunks where they are understood: without, Python's `requests` shows nothing until its buffer is full. */
  #follow(exchange: Exchange, answer: HttpAnswer, body: LiveBody): void {
    const isHead = exchange.method === "HEAD";
    const isChunked = exchange.head.takesChunks && !isHead && answer.status !== 101;
    const framing: Framing = isChunked ? "chunked" : "close";
    this.#outbox.write(headOf(answer, { framing, keep: false, date: this.#parts.date.text }));
    if (isHead) return this.#answered(false);
    this.#isEndless = true;
    this.#drained = () =>
      this.#pacing.afterDrain(() => {
        if (this.#state === "open" && this.#outbox.unsentBytes === 0) this.#live?.drained();
      });
    this.#live = body({
      write: (bytes) => {
        if (isChunked) this.#outbox.writeSharedChunk(bytes);
        else this.#outbox.write(bytes);
        return this.#outbox.unsentBytes === 0;
      },
      end: () => {
        if (isChunked) this.#outbox.writeChunk(null);
        this.#answered(false);
      },
    });
    // Its first write may have taken more memory than there is for callers.
    if (this.#state === "closed") this.#live.left();
    else if (this.#input !== null) this.#advanceLater();
  }

  async #stream(
    exchange: Exchange,
    sent: { answer: HttpAnswer; body: ReadableStream<Uint8Array>; keep: boolean },
  ): Promise<void> {
    const { answer, body } = sent;
    const framing: Framing = exchange.head.takesChunks ? "chunked" : "close";
    const keep = sent.keep && framing === "chunked";
    // The stream may read the body, and 100 Continue cannot follow this head.
    if (exchange.head.expectsContinue) exchange.body?.want();
    this.#outbox.write(headOf(answer, { framing, keep, date: this.#parts.date.text }));
    if (exchange.method === "HEAD") void body.cancel().catch(() => undefined);
    else if (!(await this.#pump(body, framing))) return this.#wire.terminate();
    this.#answered(keep);
  }

  /** false: the answer could not be sent whole. */
  async #pump(body: ReadableStream<Uint8Array>, framing: Framing): Promise<boolean> {
    const reader = body.getReader();
    this.#source = reader;
    try {
      for (;;) {
        const { done, value } = await reader.read();
        if (this.#state !== "open") break;
        if (framing === "chunked") this.#outbox.writeChunk(done ? null : value);
        else if (!done) this.#outbox.write(value);
        if (done) return true;
        // To a body that goes on, each piece is the answer for what has come.
        if (this.#body?.isWhole === false) {
          this.#body.sentBytes = 0;
          this.answers += 1;
        }
        this.#outbox.freeUnlessUnsent(value);
        if (this.#outbox.unsentBytes > 0)
          await new Promise<void>((resolve) => {
            this.#drained = resolve;
          });
        freeBytes(value);
      }
      await reader.cancel();
    } catch {
      // What its source could not tell in the answer itself is told by an answer that breaks off.
    } finally {
      this.#source = null;
    }
    return false;
  }

  #answered(keep: boolean): void {
    this.answers += 1;
    this.#exchange = null;
    this.#headBytes = 0;
    this.#parts.uploads.leave(this);
    this.#body?.cancel();
    // What was sent ahead of an answer that ends the connection is not begun.
    if (!keep || this.#parts.isStopping()) return this.close();
    this.counted();
    this.dueAt = this.#parts.now() + waits.idleMs;
    if (this.#input !== null || this.#isHalfClosed) this.#advanceLater();
  }

  #refuse(fault: HeadFault): void {
    const body = problemText(fault);
    const answer = { ...fault, headers: { "content-type": "application/problem+json" }, body };
    const framing = Buffer.byteLength(body);
    const head = headOf(answer, { framing, keep: false, date: this.#parts.date.text });
    this.#outbox.writeAnswer(head, body, framing);
    this.#isRefused = true;
    this.close();
  }
}

function problemText({ status, detail }: HeadFault): string {
  return `${JSON.stringify({ status, detail, code: "invalid_request" })}\n`;
}

/** The bytes from `from` on; null for none. A small rest of a large read is copied, so that the read can be freed. */
function rest(input: Buffer, from: number): Buffer | null {
  if (from >= input.length) return null;
  const view = input.subarray(from);
  return view.byteOffset > Math.max(view.length, smallBytesMax) ? Buffer.from(view) : view;
}

/** Empty lines before a request are ignored (RFC 9112 section 2.2). */
function withoutEmptyLines(input: Buffer): Buffer | null {
  let at = 0;
  while (at < emptyLineBytesMax && (input[at] === 0x0d || input[at] === 0x0a)) at += 1;
  return at === 0 ? input : rest(input, at);
}
