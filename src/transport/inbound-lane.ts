// A lane of a peer, as it comes in: by one long request (HTTP/2), or by one short request after the other (batches).
//
//   acknowledgements, as they go down:  | int64: bytes of the lane taken so far | ...
//                                       | int64: -n | n bytes: a fault           |  then the end
//
// Promise: bytes reach the receiver in their order; acknowledgements are sent together: after ackBytes, or ackMs. The
// end is told once. Left to others: who may open a lane (peer-routes.ts).

import type { Readable, Writable } from "node:stream";
import { putInt64 } from "../bytes/big-endian.ts";
import { type Refusal, refuse } from "../errors.ts";
import type { Timer, World } from "../world.ts";
import { encodeFault } from "./call-message.ts";
import type { LaneReceiver } from "./lane-receiver.ts";
import type { PeerRequest } from "./peer-server.ts";
import { StripedBytes, type StripeName } from "./stripes.ts";
import type { Lane } from "./transport.ts";

/** An acknowledgement at once after so many bytes: well below limits.laneWindowBytes ... */
const ackBytes = 128 * 1024;
/** ... and at the latest after so long. It frees the sender's window and chunks, no packet waits for it. */
const ackMs = 20;
/** Bytes of acknowledgements that may lie unread before the lane is given up. */
const unreadAckBytesMax = 32_768;

export interface InboundLaneOptions {
  readonly world: World;
  readonly awakeMs: () => number;
  readonly lane: Lane;
  readonly from: number;
  readonly receiver: LaneReceiver;
  /** In place of ackMs. */
  readonly ackMs?: number;
  /** The lane ended, because of `why` or because the peer ended it (null). Called once. */
  readonly onEnd: (why: Refusal | null) => void;
}

export class InboundLane {
  readonly lane: Lane;
  readonly from: number;
  /** Of its last batch. The lane goes on: a proxy may bring the next one by another connection. */
  hasHungUp = (): boolean => false;
  readonly #options: InboundLaneOptions;
  /** null: of batches, which are acknowledged by their answers. */
  #acks: Writable | null = null;
  /** Their answers, which carry nothing but their end. */
  readonly #stripes = new Map<StripeName, Writable>();
  #striped: StripedBytes | null = null;
  #ackTimer: Timer | null = null;
  #ackedBytes = 0;
  #heardAt: number;
  #heardAtAwake: number;
  #busy = false;
  #ended = false;

  constructor(options: InboundLaneOptions) {
    this.#options = options;
    this.lane = options.lane;
    this.from = options.from;
    this.#heardAt = options.world.monotonic();
    this.#heardAtAwake = options.awakeMs();
  }

  get ended(): boolean {
    return this.#ended;
  }

  get arriving(): readonly Uint8Array[] {
    return this.#options.receiver.arriving;
  }

  /** How long nothing came while this node was awake to hear it, ms. */
  get silentMs(): number {
    return this.#options.awakeMs() - this.#heardAtAwake;
  }

  /** With this node's pauses, ms: what was heard before one does not show that its sender still lives. */
  get sinceHeardMs(): number {
    return this.#options.world.monotonic() - this.#heardAt;
  }

  /** Reads one long body, and writes acknowledgements as it goes. */
  stream(body: Readable, acks: Writable): void {
    this.#acks = acks;
    acks.on("close", () => this.end(null));
    // The first bytes carry the answer's head: a lane is open once they are there.
    acks.write(int64(0));
    void this.#read(body).then(() => this.end(null));
  }

  /** Reads one of the lane's stripes, each once. When one breaks, the sender ends the lane. */
  stripe(name: StripeName, body: Readable, answer: Writable): void {
    if (this.#ended || this.#stripes.has(name)) return void answer.end();
    this.#stripes.set(name, answer);
    const read = (this.#striped ??= new StripedBytes()).reader();
    answer.write(int64(0));
    body.on("data", (chunk: Uint8Array) => {
      if (this.#ended) return;
      if (read(chunk)) this.#takeStriped();
      else this.end(refuse("corrupt_message", `Stripe ${name} is beyond the lane's window`));
    });
  }

  /** Takes one batch of the lane's bytes. Answers how many bytes were taken of the lane, or what is wrong. */
  async batch({ body, hasHungUp }: PeerRequest): Promise<number | Refusal> {
    if (this.#busy || this.#ended)
      return refuse("invalid_request", "Cannot take batch: the lane ended, or one is under way");
    this.#busy = true;
    this.hasHungUp = hasHungUp;
    const whole = await this.#read(body);
    this.#busy = false;
    if (!whole) this.end(null);
    if (this.#ended) return refuse("corrupt_message", "Cannot take batch: the lane ended");
    return this.#options.receiver.receivedBytes;
  }

  /** Ends the lane; `why` is told to the peer. Idempotent. */
  end(why: Refusal | null): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#ackTimer?.cancel();
    if (why !== null) this.#tell(why);
    this.#acks?.end();
    for (const answer of this.#stripes.values()) answer.end();
    this.#stripes.clear();
    this.#striped = null;
    // The session remembers the lane for a while, so that it is not opened twice.
    this.#options.receiver.close();
    this.#options.onEnd(why);
  }

  /** Whether the body came to its end. */
  #read(body: Readable): Promise<boolean> {
    return new Promise((resolve) => {
      body.on("data", (chunk: Uint8Array) => {
        if (!this.#ended) this.#take(chunk);
        this.#takeStriped();
      });
      body.on("end", () => resolve(true));
      body.on("close", () => resolve(false));
    });
  }

  #takeStriped(): void {
    const next = () => this.#striped?.take(this.#options.receiver.receivedBytes);
    for (let piece = next(); piece !== undefined; piece = next()) this.#take(piece);
  }

  #take(chunk: Uint8Array): void {
    this.#heardAt = this.#options.world.monotonic();
    this.#heardAtAwake = this.#options.awakeMs();
    const wrong = this.#options.receiver.push(chunk);
    if (wrong !== null) return this.end(wrong);
    if (this.#acks === null) return;
    const unacked = this.#options.receiver.receivedBytes - this.#ackedBytes;
    if (unacked >= ackBytes) this.#ack();
    else
      this.#ackTimer ??= this.#options.world.setTimer(this.#options.ackMs ?? ackMs, () =>
        this.#ack(),
      );
  }

  #ack(): void {
    this.#ackTimer?.cancel();
    this.#ackTimer = null;
    const { receivedBytes } = this.#options.receiver;
    if (this.#ended || this.#acks === null || receivedBytes === this.#ackedBytes) return;
    if (this.#acks.writableLength > unreadAckBytesMax)
      return this.end(refuse("invalid_request", "Acknowledgements are not read"));
    this.#ackedBytes = receivedBytes;
    this.#acks.write(int64(receivedBytes));
  }

  #tell(why: Refusal): void {
    const fault = encodeFault(why);
    this.#acks?.write(int64(-fault.length));
    this.#acks?.write(fault);
  }
}

function int64(value: number): Uint8Array {
  const bytes = new Uint8Array(8);
  putInt64(bytes, 0, value);
  return bytes;
}
