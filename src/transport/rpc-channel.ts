// Questions and answers over the `call` lane of a Transport.
//
//   caller                                     callee
//   call(verb)   -- question(id) ----------->  handler(call)
//                <- answer(id) | fault(id) --
//   time over    -- cancel(id) ------------->  call.signal aborts
//   lane broke   -- lost ------------------->  its questions to us may be unanswerable: they fail; ours are aborted
//
// Promise: calls.ts. Every call settles once. What a broken lane may have swallowed settles at once and not by its
// timeout: the sender of a swallowed question knows it, and the sender of a swallowed answer tells the asker as soon
// as the lane is there again. Ids start at random, so that the answer to a former process' question finds nobody.
// Left to others: the wiring: every event of the transport comes here too, packets of other lanes are passed over.

import { assert } from "../assert.ts";
import { lengthOf } from "../bytes/join.ts";
import { Fault, refusalOf } from "../errors.ts";
import { limits } from "../limits.ts";
import type { World } from "../world.ts";
import {
  type CallMessage,
  decodeCallMessage,
  decodeFault,
  encodeCallMessage,
  encodeFault,
  encodeHead,
} from "./call-message.ts";
import type {
  CallAnswer,
  CallHandler,
  CallRequest,
  CallResult,
  Calls,
  IncomingCall,
} from "./calls.ts";
import { ExpiringCalls } from "./expiring-calls.ts";
import { unpackFromPeer } from "../bytes/message-pack.ts";
import type { PeerLog } from "./peer-log.ts";
import type { InPacket, Lane, OutPacket, Transport, TransportEvents } from "./transport.ts";

export interface CallsOptions {
  readonly world: World;
  readonly transport: Pick<Transport, "send" | "links" | "arriving">;
  readonly nodeId: number;
  /** Told of what a handler throws that is no Fault. */
  readonly log?: PeerLog;
  /** Default limits.callsUnderWayMax, each way. */
  readonly callsMax?: number;
  /** Default limits.callBytesMax, each way. */
  readonly bytesMax?: number;
}

/** Calls, and what the transport tells them. */
export interface RpcChannel extends Calls, TransportEvents {
  /** Not reached: the node is silent, or deaf, although its connections stand. Nobody waits for its answers any more,
   *  and nothing is asked of it until it is reached; a node that nothing was told of counts as reached. */
  onReach(nodeId: number, reached: boolean): void;
  /** Fails every call under way with shutting_down, aborts those of others, and refuses new ones. Idempotent. */
  close(): void;
  /** Gauges and counters by name. */
  metrics(): Readonly<Record<string, number>>;
}

export function createCalls(options: CallsOptions): RpcChannel {
  return new LaneCalls(options);
}

interface Outgoing {
  readonly to: number;
  readonly verb: string;
  readonly giveUp: (why: string) => void;
  resolve(answer: CallAnswer): void;
  reject(fault: Fault): void;
}

/** A question under way here. Few handlers wait, so its signal is made when one asks for it. */
class Incoming implements IncomingCall {
  readonly from: number;
  readonly verb: string;
  readonly head: unknown;
  readonly body: Uint8Array;
  #controller: AbortController | null = null;

  constructor(from: number, verb: string, head: unknown, body: Uint8Array) {
    this.verb = verb;
    this.from = from;
    this.head = head;
    this.body = body;
  }

  get signal(): AbortSignal {
    return (this.#controller ??= new AbortController()).signal;
  }

  abort(): void {
    (this.#controller ??= new AbortController()).abort();
  }
}

class LaneCalls implements RpcChannel {
  readonly #world: World;
  readonly #transport: CallsOptions["transport"];
  readonly #nodeId: number;
  readonly #log: PeerLog | undefined;
  readonly #callsMax: number;
  readonly #bytesMax: number;
  readonly #expiring: ExpiringCalls;
  readonly #handlers = new Map<string, CallHandler>();
  readonly #outgoing = new Map<number, Outgoing>();
  readonly #incoming = new Map<string, Incoming>();
  /** Those whose askers have given up, by verb. They take places from that verb alone: a handler may wait for ever, as
   *  for followers whose disks hang. Their bytes still count for all. */
  readonly #abandoned = new Map<string, Set<Incoming>>();
  /** Nodes that have yet to be told that something to them was lost. */
  readonly #untold = new Set<number>();
  readonly #counts = { calls_made: 0, calls_failed: 0, calls_served: 0, calls_refused: 0 };
  /** Nodes that are connected and have not been heard for a while. */
  readonly #silent = new Set<number>();
  /** The calls under way that each signal gives up. */
  readonly #signals = new WeakMap<AbortSignal, Set<Outgoing>>();
  #nextId: number;
  #outgoingBytes = 0;
  #incomingBytes = 0;
  #closed = false;

  constructor(options: CallsOptions) {
    this.#world = options.world;
    this.#transport = options.transport;
    this.#nodeId = options.nodeId;
    this.#log = options.log;
    this.#callsMax = options.callsMax ?? limits.callsUnderWayMax;
    this.#bytesMax = options.bytesMax ?? limits.callBytesMax;
    this.#expiring = new ExpiringCalls(options.world);
    this.#nextId = randomStart(options.world);
  }

  serve(verb: string, handler: CallHandler): void {
    assert(/^[a-z-]+$/.test(verb), `A verb is of a-z and -, got ${verb}`);
    assert(!this.#handlers.has(verb), `Cannot serve ${verb}: it has a handler`);
    this.#handlers.set(verb, handler);
    this.#abandoned.set(verb, new Set());
  }

  call(request: CallRequest): Promise<CallAnswer> {
    if (request.expires !== true) return this.#ask(request);
    return this.#expiring.call(request, (one, deadline) => this.#ask(one, deadline));
  }

  #ask(request: CallRequest, time?: number): Promise<CallAnswer> {
    const { to, verb, body = [] } = request;
    assert(to !== this.#nodeId, `Cannot call ${verb} of node ${to}: it is this node`);
    const head = encodeHead(request.head);
    const bytes = head.length + lengthOf(body);
    const refused = this.#refusal(request, bytes);
    if (refused !== null) {
      request.release?.();
      return Promise.reject(refused);
    }
    this.#counts.calls_made += 1;
    return new Promise((resolve, reject) => {
      const id = this.#nextId++;
      const call = this.#begin(id, request, bytes, { resolve, reject });
      const message: CallMessage = { kind: "question", id, verb, headLength: head.length, time };
      const packet = { body: [head, ...body], release: request.release, flow: request.flow };
      if (!this.#send(to, message, packet)) call.reject(this.#unsent(to, verb));
    });
  }

  onPacket(packet: InPacket): void {
    if (packet.lane !== "call" || this.#closed) return;
    const message = decodeCallMessage(packet.head);
    if (message === null || message.headLength > packet.body.length) return;
    switch (message.kind) {
      case "question":
        this.#serve(packet, message);
        break;
      case "answer":
        this.#answered(packet, message);
        break;
      case "fault":
        this.#asked(packet, message)?.reject(decodeFault(packet.body));
        break;
      case "cancel":
        this.#abandon(keyOf(packet.from, message.id));
        break;
      case "lost":
        this.#connectionLost(packet.from, "The other node lost packets of the call lane");
        break;
    }
  }

  onUp(nodeId: number): void {
    if (this.#untold.has(nodeId)) this.#tellLost(nodeId);
  }

  onBroken(nodeId: number, lane: Lane): void {
    if (lane !== "call" || this.#closed) return;
    this.#connectionLost(nodeId, "The connection broke");
    this.#tellLost(nodeId);
  }

  onDown(nodeId: number): void {
    // Its process is gone or will begin anew: it remembers no question of ours, and has forgotten its own.
    this.#connectionLost(nodeId, "Every connection with the node ended");
  }

  onReach(nodeId: number, reached: boolean): void {
    if (reached) this.#silent.delete(nodeId);
    else {
      this.#silent.add(nodeId);
      this.#endCalls(nodeId, "It has fallen silent");
    }
  }

  close(): void {
    if (this.#closed) return;
    this.#closed = true;
    for (const call of this.#outgoing.values())
      call.reject(
        new Fault("shutting_down", `Call ${call.verb} of node ${call.to}: this node is stopping`, {
          sideEffects: "unknown",
        }),
      );
    for (const call of this.#incoming.values()) call.abort();
  }

  metrics(): Readonly<Record<string, number>> {
    return {
      ...this.#counts,
      calls_outgoing: this.#outgoing.size,
      calls_incoming: this.#abandoned
        .values()
        .reduce((sum, { size }) => sum + size, this.#incoming.size),
      calls_outgoing_bytes: this.#outgoingBytes,
      calls_incoming_bytes: this.#incomingBytes,
    };
  }

  // The caller's side.

  #refusal({ to, verb, signal }: CallRequest, bytes: number): Fault | null {
    const what = `Cannot call ${verb} of node ${to}`;
    if (this.#closed) return new Fault("shutting_down", `${what}: this node is stopping`);
    if (signal?.aborted === true)
      return new Fault("request_timed_out", `${what}: the request was given up`);
    if (this.#silent.has(to)) return new Fault("node_unreachable", `${what}: it is silent`);
    if (bytes > limits.packetBodyBytesMax)
      return new Fault("message_too_large", `${what}: ${tooLarge(bytes)}`);
    if (this.#outgoing.size >= this.#callsMax || this.#outgoingBytes + bytes > this.#bytesMax)
      return new Fault(
        "overloaded",
        `${what}: at most ${this.#callsMax} calls and ${this.#bytesMax} bytes may be under way, ` +
          `found ${this.#outgoing.size} and ${this.#outgoingBytes}`,
      );
    return null;
  }

  #begin(
    id: number,
    request: CallRequest,
    bytes: number,
    promise: { resolve(answer: CallAnswer): void; reject(fault: Fault): void },
  ): Outgoing {
    const { to, verb, timeoutMs, signal, flow, isPatient } = request;
    const giveUp = (why: string): void => {
      this.#send(to, { kind: "cancel", id, verb: "", headLength: 0 }, { body: [], flow });
      const detail = `Call ${verb} of node ${to} was given up: ${why}`;
      call.reject(new Fault("request_timed_out", detail, { sideEffects: "unknown" }));
    };
    const onTime = (): void => {
      if (isPatient && this.#isArriving(to, id)) timer = this.#world.setTimer(timeoutMs, onTime);
      else giveUp(`an answer is wanted within ${Math.round(timeoutMs)} ms`);
    };
    let timer = this.#world.setTimer(timeoutMs, onTime);
    const end = (): void => {
      if (!this.#outgoing.delete(id)) return;
      this.#outgoingBytes -= bytes;
      timer.cancel();
      unwatch?.();
    };
    const call: Outgoing = {
      to,
      verb,
      giveUp,
      resolve: (answer) => {
        end();
        promise.resolve(answer);
      },
      reject: (fault) => {
        this.#counts.calls_failed += 1;
        end();
        promise.reject(fault);
      },
    };
    const unwatch = signal && this.#watch(signal, call);
    this.#outgoing.set(id, call);
    this.#outgoingBytes += bytes;
    return call;
  }

  /** Its answer, or an earlier one behind which it may wait. Later ones do not count: they could excuse a hung handler for ever. */
  #isArriving(from: number, id: number): boolean {
    const messages = this.#transport.arriving?.(from, "call").map(decodeCallMessage) ?? [];
    return messages.some((one) => one?.kind === "answer" && one.id <= id);
  }

  /** One listener a signal: thousands of calls share the signal of the node's stop, and adding a listener to it or
   *  removing one walks all the others. None without calls: it would keep a signal of AbortSignal.any() until that aborts. */
  #watch(signal: AbortSignal, call: Outgoing): () => void {
    const calls = this.#signals.get(signal) ?? new Set();
    if (calls.size === 0) {
      this.#signals.set(signal, calls);
      signal.addEventListener("abort", this.#onAbort);
    }
    calls.add(call);
    return () => {
      calls.delete(call);
      if (calls.size === 0) signal.removeEventListener("abort", this.#onAbort);
    };
  }

  readonly #onAbort = ({ target }: Event): void => {
    for (const call of this.#signals.get(target as AbortSignal)!)
      call.giveUp("nobody waits for it any more");
  };

  /** The call to which an answer or a fault belongs. */
  #asked({ from }: InPacket, { id, time }: CallMessage): Outgoing | null {
    const call = this.#outgoing.get(id);
    if (call?.to !== from) return null;
    this.#expiring.heard(from, time);
    return call;
  }

  #answered(packet: InPacket, message: CallMessage): void {
    const call = this.#asked(packet, message);
    if (call === null) return;
    const { headLength } = message;
    // One copy for both: what is decoded refers to the bytes that it was decoded from.
    const owned = new Uint8Array(packet.body);
    const head = unpackFromPeer(owned.subarray(0, headLength));
    if (head.ok) call.resolve({ head: head.value, body: owned.subarray(headLength) });
    else call.reject(new Fault("corrupt_message", unreadable(call), { sideEffects: "unknown" }));
  }

  // The callee's side.

  #serve(packet: InPacket, { id, verb, headLength, time }: CallMessage): void {
    const { from, body } = packet;
    const late = this.#expiring.refusal(time);
    if (late !== null) return this.#sendFault(from, id, late);
    const handler = this.#handlers.get(verb);
    const taken = this.#incoming.size + (this.#abandoned.get(verb)?.size ?? 0);
    const full = taken >= this.#callsMax || this.#incomingBytes + body.length > this.#bytesMax;
    if (full) return this.#refuse(packet, id, new Fault("overloaded", busy(this.#nodeId, verb)));
    const owned = new Uint8Array(body);
    const head = unpackFromPeer(owned.subarray(0, headLength));
    if (handler === undefined || !head.ok)
      return this.#refuse(packet, id, new Fault("invalid_request", unknown(this.#nodeId, verb)));
    this.#counts.calls_served += 1;
    const call = new Incoming(from, verb, head.value, owned.subarray(headLength));
    void this.#run(handler, call, { id, bytes: body.length });
  }

  async #run(
    handler: CallHandler,
    call: Incoming,
    { id, bytes }: { id: number; bytes: number },
  ): Promise<void> {
    const { from } = call;
    const key = keyOf(from, id);
    this.#incoming.set(key, call);
    this.#incomingBytes += bytes;
    try {
      this.#answer(call, id, await handler(call));
    } catch (thrown) {
      this.#sendFault(from, id, thrown);
    } finally {
      this.#incoming.delete(key);
      this.#abandoned.get(call.verb)!.delete(call);
      this.#incomingBytes -= bytes;
    }
  }

  #abandon(key: string): void {
    const call = this.#incoming.get(key);
    if (call === undefined) return;
    this.#incoming.delete(key);
    this.#abandoned.get(call.verb)!.add(call);
    call.abort();
  }

  /** Throws where it has not left. */
  #answer({ from }: Incoming, id: number, result: CallResult): void {
    const { head, body = [], release, onUnsent } = result;
    let isHandedOver = false;
    try {
      const headBytes = encodeHead(head);
      const bytes = headBytes.length + lengthOf(body);
      const doubt = { sideEffects: "unknown" } as const;
      if (bytes > limits.packetBodyBytesMax)
        throw new Fault("message_too_large", `Cannot answer: ${tooLarge(bytes)}`, doubt);
      const message = this.#reply("answer", id, headBytes.length);
      isHandedOver = true;
      if (this.#send(from, message, { body: [headBytes, ...body], release })) return;
      // A few large pages fill the queue, and "lost" would fail every call. At this code a reader pauses and asks again.
      const detail = `Cannot answer with ${bytes} bytes: the queue of node ${this.#nodeId} is full`;
      throw new Fault("node_unreachable", detail, doubt);
    } catch (thrown) {
      if (!isHandedOver) release?.();
      onUnsent?.();
      throw thrown;
    }
  }

  #refuse({ from }: InPacket, id: number, fault: Fault): void {
    this.#counts.calls_refused += 1;
    this.#sendFault(from, id, fault);
  }

  #sendFault(to: number, id: number, thrown: unknown): void {
    if (!(thrown instanceof Fault))
      this.#log?.write("error", "A call failed", { from: to, cause: thrown });
    const message = this.#reply("fault", id, 0);
    if (!this.#send(to, message, { body: [encodeFault(refusalOf(thrown))] })) this.#untold.add(to);
  }

  #reply(kind: "answer" | "fault", id: number, headLength: number): CallMessage {
    return { kind, id, verb: "", headLength, time: Math.floor(this.#world.monotonic()) };
  }

  // Both.

  /** Whether it was queued; `release` is called in either case. */
  #send(
    to: number,
    message: CallMessage,
    { body, release, flow = message.id }: Omit<OutPacket, "head">,
  ): boolean {
    if (this.#closed || (this.#untold.has(to) && !this.#tellLost(to))) {
      release?.();
      return false;
    }
    // A long call lets others pass, what belongs to it keeps its order.
    const head = encodeCallMessage(message);
    return this.#transport.send(to, "call", { head, body, release, flow });
  }

  /** Says that packets to this node were lost; kept in mind until it is said. */
  #tellLost(nodeId: number): boolean {
    const head = encodeCallMessage({ kind: "lost", id: 0, verb: "", headLength: 0 });
    const told = this.#transport.send(nodeId, "call", { head, body: [] });
    if (told) this.#untold.delete(nodeId);
    else this.#untold.add(nodeId);
    return told;
  }

  #connectionLost(nodeId: number, why: string): void {
    this.#expiring.forget(nodeId);
    this.#endCalls(nodeId, why);
  }

  #endCalls(nodeId: number, why: string): void {
    for (const [key, { from }] of this.#incoming) if (from === nodeId) this.#abandon(key);
    for (const call of this.#outgoing.values()) {
      if (call.to !== nodeId) continue;
      const detail = `Call ${call.verb} of node ${nodeId} failed: ${why.toLowerCase()}`;
      call.reject(new Fault("node_unreachable", detail, { sideEffects: "unknown" }));
    }
  }

  #unsent(to: number, verb: string): Fault {
    const link = this.#transport.links().find(({ nodeId }) => nodeId === to);
    return link?.connected === true
      ? new Fault("overloaded", `Cannot call ${verb} of node ${to}: its queue is full`)
      : new Fault("node_unreachable", `Cannot call ${verb} of node ${to}: it is not connected`);
  }
}

/** Below 2^48, so that counting on stays exact for longer than any process lives. */
function randomStart(world: World): number {
  return world.randomBytes(6).reduce((sum, byte) => sum * 256 + byte, 0) + 1;
}

const keyOf = (from: number, id: number): string => `${from}:${id}`;

const tooLarge = (bytes: number): string =>
  `head and body are at most ${limits.packetBodyBytesMax} bytes, got ${bytes}`;
const unreadable = ({ verb, to }: Outgoing): string =>
  `Cannot read the answer to ${verb} of node ${to}: its head is no MessagePack`;
const busy = (nodeId: number, verb: string): string =>
  `Cannot serve ${verb}: node ${nodeId} has as many calls under way as it takes`;
const unknown = (nodeId: number, verb: string): string =>
  `Cannot serve ${verb}: node ${nodeId} knows no such verb with such a head`;
