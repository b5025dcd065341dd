// A connection to a peer port over HTTP/1.1, for where HTTP/2 does not get through (a proxy between).
//
//   lane   POST /peer/v1/batches/{lane}  bytes that wait  ->  the answer is the acknowledgement  -> the next POST
//
// Promise: peer-client.ts. One request of a lane is under way at a time, over connections that are kept alive: correct,
// and slower by a round trip a batch. The peer notices the end of this process only by its silence, or when another takes its place.

import { Agent as HttpAgent, type ClientRequest, request as httpRequest } from "node:http";
import { Agent as HttpsAgent, request as httpsRequest } from "node:https";
import { appendPiece, lengthOf } from "../bytes/join.ts";
import { sendOnce } from "../deno-resends.ts";
import { Fault } from "../errors.ts";
import { boundInterim } from "../interim-answers.ts";
import { limits } from "../limits.ts";
import type { World } from "../world.ts";
import { unpackFromPeer } from "../bytes/message-pack.ts";
import { faultIn } from "./handshake-client.ts";
import { chunkBytes } from "./chunk-pool.ts";
import {
  answeredFault,
  clientTls,
  type Headers,
  type LaneEvents,
  type LaneWire,
  type PeerClient,
  unreachable,
  type WireAnswer,
  type WireTarget,
} from "./peer-client.ts";
import type { Lane } from "./transport.ts";

const batchBytesMax = 1024 * 1024;
/** Nothing of a batch is acknowledged before its end, so a long one on a slow line would count as a stall, each time. It has what
 *  the last one would have carried in `batchMs` and a round trip, and grows by steps: a line may let a first burst pass. */
const [batchMs, growthMax] = [1_000, 4];

export class Http1Wire implements PeerClient {
  readonly protocol = "HTTP/1.1";
  readonly #target: WireTarget;
  readonly #world: World;
  readonly #agent: HttpAgent | HttpsAgent;
  readonly #requests = new Set<ClientRequest>();
  readonly #lanes = new Set<(why: Fault) => void>();
  #closed = false;
  #reached = false;

  constructor(target: WireTarget, world: World) {
    this.#world = world;
    this.#target = target;
    this.#agent =
      target.tls === null
        ? new HttpAgent({ keepAlive: true })
        : new HttpsAgent({ ...clientTls(target.tls), keepAlive: true });
  }

  get reached(): boolean {
    return this.#reached;
  }

  ask(path: string, headers: Headers, body: Uint8Array, bytesMax?: number): Promise<WireAnswer> {
    return this.#post(path, headers, [body], bytesMax);
  }

  async openLane(lane: Lane, headers: Headers, events: LaneEvents): Promise<LaneWire> {
    const batches = new Batches((parts) => this.#batch(lane, headers, parts), events, this.#world);
    await batches.open();
    this.#lanes.add((why) => batches.end(why));
    return batches;
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    const why = unreachable(this.#target, "this node ended the connection");
    for (const request of this.#requests) request.destroy();
    this.#agent.destroy();
    for (const end of this.#lanes) end(why);
  }

  /** Bytes of the lane that the peer has taken. */
  async #batch(lane: Lane, headers: Headers, parts: readonly Uint8Array[]): Promise<number> {
    const answer = await this.#post(`/peer/v1/batches/${lane}`, headers, parts);
    const read = unpackFromPeer(answer.body);
    if (answer.status !== 200 || !read.ok || typeof read.value !== "number")
      throw answeredFault(this.#target, answer);
    return read.value;
  }

  #post(
    path: string,
    headers: Headers,
    parts: readonly Uint8Array[],
    bytesMax: number = limits.helloBytesMax,
  ): Promise<WireAnswer> {
    const { host, port, tls } = this.#target;
    if (this.#closed) return Promise.reject(unreachable(this.#target, "the connection ended"));
    return new Promise((resolve, reject) => {
      const post = tls === null ? httpRequest : httpsRequest;
      const length = { "content-length": String(lengthOf(parts)) };
      const options = { host, port, path, method: "POST", agent: this.#agent };
      const request = sendOnce(post({ ...options, headers: { ...headers, ...length } }));
      const fail = (why: unknown): void => {
        this.#requests.delete(request);
        reject(unreachable(this.#target, why));
      };
      this.#requests.add(request);
      boundInterim(request).on("error", fail);
      request.on("close", () => fail("the connection ended"));
      request.on("response", (response) => {
        this.#reached = true;
        const got: Uint8Array[] = [];
        let bytes = 0;
        response.on("data", (part: Uint8Array) => {
          appendPiece(got, Buffer.from(part));
          bytes += part.length;
          if (bytes > bytesMax) request.destroy();
        });
        response.on("error", fail);
        response.on("end", () => {
          this.#requests.delete(request);
          resolve({ status: response.statusCode ?? 0, body: Buffer.concat(got) });
        });
      });
      for (const part of parts) request.write(part);
      request.end();
    });
  }
}

/** A lane's bytes, one batch after the other. */
class Batches implements LaneWire {
  readonly #send: (parts: readonly Uint8Array[]) => Promise<number>;
  readonly #events: LaneEvents;
  readonly #world: World;
  #batchBytes = chunkBytes;
  #tripMs = 0;
  #waiting: Uint8Array[] = [];
  #busy = false;
  #ended = false;

  constructor(
    send: (parts: readonly Uint8Array[]) => Promise<number>,
    events: LaneEvents,
    world: World,
  ) {
    this.#world = world;
    this.#send = send;
    this.#events = events;
  }

  async open(): Promise<void> {
    const began = this.#world.monotonic();
    await this.#send([]);
    this.#tripMs = Math.min(this.#world.monotonic() - began, batchMs);
  }

  write(bytes: Uint8Array): void {
    if (this.#ended) return;
    this.#waiting.push(bytes);
    if (!this.#busy) void this.#run();
  }

  end(why: Fault): void {
    if (this.#ended) return;
    this.#ended = true;
    this.#waiting = [];
    this.#events.onEnd(why);
  }

  async #run(): Promise<void> {
    this.#busy = true;
    while (this.#waiting.length > 0 && !this.#ended) {
      const [batch, began] = [this.#nextBatch(), this.#world.monotonic()];
      const taken = await this.#send(batch).catch((thrown: unknown) => faultIn(thrown));
      this.#resize(lengthOf(batch), this.#world.monotonic() - began);
      if (taken instanceof Fault) this.end(taken);
      else if (!this.#ended) this.#events.onAck(taken);
    }
    this.#busy = false;
  }

  /** Only a late batch shortens the next: the first of every burst is short, and says nothing of the line. */
  #resize(bytes: number, tookMs: number): void {
    const growth = Math.min((batchMs + this.#tripMs) / tookMs, growthMax);
    const least = growth < 1 ? chunkBytes : this.#batchBytes;
    this.#batchBytes = Math.min(Math.max(growth * bytes, least), batchBytesMax);
  }

  #nextBatch(): Uint8Array[] {
    const batch: Uint8Array[] = [];
    for (let bytes = 0; bytes < this.#batchBytes && this.#waiting.length > 0;) {
      const part = this.#waiting.shift()!;
      batch.push(part);
      bytes += part.length;
    }
    return batch;
  }
}
