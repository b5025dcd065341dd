// One connection to a peer and the lanes on it: made, watched, made again.
//
//   idle -> connecting -> open -> broken -> (back-off) -> connecting ...            stop(): from anywhere, for good
//
// Promise: while it is open each lane has a sender; when it breaks, everything that waited is released before
// onBroken(). Broken by: the connection's or a lane's end, a fault that the peer told, acknowledgements that make no
// sense, or none for stallMs. Back-off doubles, with jitter. Left to others: which connections there are, and what
// their state means for the node and for who reads its log (peer-link.ts).

import { Fault } from "../errors.ts";
import type { Levels } from "../levels.ts";
import type { Timer, World } from "../world.ts";
import type { ChunkPool } from "./chunk-pool.ts";
import { faultIn, shakeHands, type HandshakeSide, type Handshake } from "./handshake-client.ts";
import { seedOf } from "./handshake.ts";
import { Http1Wire } from "./http1-wire.ts";
import { Http2Wire } from "./http2-wire.ts";
import { LaneSender, stalledMsOf } from "./lane-sender.ts";
import type { PeerAuth } from "./peer-auth.ts";
import type { PeerLog } from "./peer-log.ts";
import type { LaneWire, PeerClient, WireTarget } from "./peer-client.ts";
import { type Stripe, StripedWire, stripesOf } from "./stripes.ts";
import type { Lane } from "./transport.ts";

export interface Timings {
  /** No acknowledgement for so long while something is under way: broken. In waking time; outlives a pause of the peer. */
  readonly stallMs: number;
  /** A silent lane says something after so long. */
  readonly pingMs: number;
  /** Another process may take a node's place once the present one has been silent for so long. Above pingMs. */
  readonly takeoverMs: number;
  /** For connecting and hello, twice where the connection was taken; and once more for opening the lanes. */
  readonly connectMsMax: number;
  readonly backOffMsMin: number;
  readonly backOffMsMax: number;
  /** After what will not change soon: another cluster, a wrong secret. */
  readonly refusedMs: number;
  /** On HTTP/1.1 for want of HTTP/2, it is looked so often whether HTTP/2 gets through now. */
  readonly probeMs: number;
}

export const defaultTimings: Timings = {
  stallMs: 5_000,
  pingMs: 2_000,
  takeoverMs: 2_500,
  connectMsMax: 5_000,
  backOffMsMin: 50,
  backOffMsMax: 2_000,
  refusedMs: 5_000,
  probeMs: 60_000,
};

export type Protocol = "auto" | "http2" | "http1";

/** What all connections of a node share. */
export interface Self {
  readonly world: World;
  /** The clock of the watchdogs (waking-time.ts). */
  readonly awakeMs: () => number;
  readonly nodeId: number;
  readonly clusterId: string;
  readonly bootId: string;
  readonly levels: Levels;
  readonly auth: PeerAuth;
  readonly log: PeerLog;
  readonly pool: ChunkPool;
  readonly timings: Timings;
  readonly protocol: Protocol;
  /** A peer does not take this node's connection, for a reason that lasts. */
  readonly onRefused: (peerId: number, why: Fault) => void;
}

export interface ConnectionEvents {
  /** Its lanes are open, to this process of the peer. */
  onOpen(bootId: string, protocol: string): void;
  /** Its lanes are no longer open. */
  onBroken(why: Fault): void;
  /** They could not be opened. */
  onFailed(why: Fault): void;
}

export class PeerConnection {
  readonly lanes: readonly Lane[];
  readonly #self: Self;
  readonly #peerId: number;
  readonly #target: WireTarget;
  readonly #events: ConnectionEvents;
  readonly #senders = new Map<Lane, LaneSender>();
  /** Lanes that may still be striped, and how. It is tried once while the connection lasts. */
  readonly #unstriped = new Map<Lane, () => Promise<void>>();
  readonly #stripes: Http2Wire[] = [];
  #wire: PeerClient | null = null;
  #state: "idle" | "connecting" | "open" | "stopped" = "idle";
  #failures = 0;
  /** Why it is not open; null: it is, was never tried, or was ended by this node. */
  #trouble: Fault | null = null;
  /** What end() was told last: no word of the peer's. */
  #ownEnd: Fault | null = null;
  /** When the peer first said that another process runs as this node, monotonic ms; null: not since it was last open. */
  #occupiedAt: number | null = null;
  /** When this attempt asked for its lanes, monotonic ms; null: the peer has not proven who it is. */
  #askedAt: number | null = null;
  #timer: Timer | null = null;
  /** Attempts in a row in which something was reached that did not speak HTTP/2 to the end. */
  #http2Failures = 0;
  /** One of them had no answer to its hello. Else a probe proves nothing: a proxy may pass hellos and hold lanes back. */
  #isWorthProbing = false;
  #bootId: string | null = null;
  /** When HTTP/2 was last tried. */
  #probedAt = 0;
  /** Why a lane ended before all were open. */
  #early: Fault | null = null;

  constructor(
    self: Self,
    peer: { readonly nodeId: number; readonly target: WireTarget; readonly lanes: readonly Lane[] },
    events: ConnectionEvents,
  ) {
    this.#self = self;
    this.#peerId = peer.nodeId;
    this.#target = peer.target;
    this.lanes = peer.lanes;
    this.#events = events;
  }

  get isOpen(): boolean {
    return this.#state === "open";
  }

  /** The peer's process at the other end; null while not open. */
  get bootId(): string | null {
    return this.#bootId;
  }

  /** How long it has made no progress although something is under way, ms. */
  get stalledMs(): number {
    return stalledMsOf([...this.#senders.values()]);
  }

  sender(lane: Lane): LaneSender | undefined {
    return this.#senders.get(lane);
  }

  start(): void {
    void this.#connect();
  }

  /** Ends it without a word to the owner. Idempotent. */
  stop(): void {
    this.#state = "stopped";
    this.#timer?.cancel();
    this.#wire?.close();
    this.#dropLanes();
  }

  /** Ends it as a fault does. */
  end(why: Fault): void {
    this.#ownEnd = why;
    if (this.#state === "open") this.#broken(why);
  }

  /** There is reason to believe that the peer is there: does not wait any longer to try again. */
  retryNow(): void {
    if (this.#state !== "idle" || this.#timer === null || isLasting(this.#trouble)) return;
    this.#timer.cancel();
    this.start();
  }

  /** To be called several times a second: watches and keeps alive. */
  tick(): void {
    const { stallMs, pingMs } = this.#self.timings;
    if (this.stalledMs > stallMs) {
      const detail = `Lane ${this.lanes.join(" or ")} stalled: an acknowledgement is wanted within ${stallMs} ms`;
      return this.#broken(new Fault("request_timed_out", detail));
    }
    for (const [lane, sender] of this.#senders) {
      if (sender.silentMs > pingMs) sender.ping();
      if (sender.isBackedUp) void this.#unstriped.get(lane)?.();
    }
    const { protocol, world } = this.#self;
    const isFallback = protocol === "auto" && this.#wire?.protocol === "HTTP/1.1";
    const isDue = world.monotonic() - this.#probedAt > this.#self.timings.probeMs;
    if (isFallback && isDue && this.#isWorthProbing) void this.#probe();
  }

  /** Goes back to HTTP/2 where it gets through: a peer that stood still may have made it look as if it did not. */
  async #probe(): Promise<void> {
    const { world, auth, timings } = this.#self;
    this.#probedAt = world.monotonic();
    const http1 = this.#wire;
    const wire = new Http2Wire(this.#target, world);
    const late = world.setTimer(timings.connectMsMax, () => wire.close());
    const answered = await shakeHands(wire, this.#who, { world, auth, target: this.#target }).then(
      () => true,
      () => false,
    );
    late.cancel();
    wire.close();
    if (answered && this.#wire === http1)
      this.end(new Fault("node_unreachable", "HTTP/2 gets through: HTTP/1.1 is left"));
  }

  get #who(): HandshakeSide {
    const { clusterId, nodeId, bootId, levels } = this.#self;
    return { levels, purpose: "lanes", clusterId, from: nodeId, to: this.#peerId, bootId };
  }

  async #connect(): Promise<void> {
    const { world, auth, timings } = this.#self;
    this.#state = "connecting";
    this.#timer = null;
    this.#early = null;
    this.#askedAt = null;
    const wire = this.#newWire();
    this.#wire = wire;
    const closeLate = (): Timer => world.setTimer(timings.connectMsMax, () => wire.close());
    // A peer that is short of CPU takes many turns for a hello. Giving up makes it begin anew, and ends in HTTP/1.1.
    let late = world.setTimer(timings.connectMsMax, () => {
      if (wire.reached) late = closeLate();
      else wire.close();
    });
    try {
      const handshake = await shakeHands(wire, this.#who, { world, auth, target: this.#target });
      late.cancel();
      late = closeLate();
      this.#askedAt = world.monotonic();
      await this.#openLanes(wire, handshake);
      if (this.#wire !== wire || this.#state !== "connecting") return wire.close();
      if (this.#early !== null) throw this.#early;
      this.#opened(wire, handshake.answer.bootId);
    } catch (thrown) {
      wire.close();
      if (this.#wire === wire) this.#failed(wire, faultIn(thrown));
    } finally {
      late.cancel();
    }
  }

  #newWire(): PeerClient {
    const { protocol, world } = this.#self;
    const http1 =
      protocol === "http1" || (protocol === "auto" && this.#http2Failures >= http2FailuresMax);
    return http1 ? new Http1Wire(this.#target, world) : new Http2Wire(this.#target, world);
  }

  async #openLanes(wire: PeerClient, handshake: Handshake): Promise<void> {
    const { world, awakeMs, pool } = this.#self;
    const opened = await Promise.all(
      this.lanes.map(async (lane) => {
        // Between the answer's head and the sender there may be an acknowledgement: of nothing.
        let sender: LaneSender | null = null;
        const laneWire: LaneWire = await wire.openLane(lane, handshake.headersFor(lane), {
          onAck: (bytes) => {
            if (sender === null) return;
            if (sender.acked(bytes)) striped.acked(bytes);
            else
              this.#laneEnded(
                wire,
                new Fault("corrupt_message", `Lane ${lane}: no such acknowledgement`),
              );
          },
          onEnd: (why) => this.#laneEnded(wire, why),
        });
        const striped = new StripedWire(laneWire);
        if (wire.protocol === "HTTP/2" && this.#wire === wire)
          this.#unstriped.set(lane, async () => {
            striped.stripes = await this.#openStripes(wire, handshake, lane);
          });
        sender = new LaneSender({
          seed: seedOf(handshake.transcript, lane),
          pool,
          now: () => world.monotonic(),
          awakeMs,
          defer: (fn) => world.defer(fn),
          write: (bytes) => striped.write(bytes),
        });
        return [lane, sender] as const;
      }),
    );
    if (this.#wire !== wire) return;
    for (const [lane, sender] of opened) this.#senders.set(lane, sender);
  }

  /** Null: the lane goes on without them. Once they are open, the end of one is the end of the connection. */
  async #openStripes(main: PeerClient, handshake: Handshake, lane: Lane): Promise<Stripe[] | null> {
    this.#unstriped.delete(lane);
    const names = stripesOf(lane);
    const wires = names.map(() => new Http2Wire(this.#target, this.#self.world));
    this.#stripes.push(...wires);
    let isGivenUp = false;
    const onEnd = (why: Fault): void => {
      if (!isGivenUp) this.#laneEnded(main, why);
    };
    try {
      return await Promise.all(
        names.map((name, at) => wires[at].openStripe(name, handshake.headersFor(name), onEnd)),
      );
    } catch {
      isGivenUp = true;
      for (const wire of wires) wire.close();
      return null;
    }
  }

  #laneEnded(wire: PeerClient, why: Fault): void {
    if (this.#wire !== wire) return;
    if (this.#state === "open") return this.#broken(why);
    this.#early ??= why;
    wire.close();
  }

  #opened({ protocol }: PeerClient, bootId: string): void {
    this.#state = "open";
    this.#bootId = bootId;
    this.#probedAt = this.#self.world.monotonic();
    this.#failures = 0;
    this.#occupiedAt = null;
    this.#http2Failures = 0;
    this.#trouble = null;
    this.#events.onOpen(bootId, protocol);
  }

  #broken(why: Fault): void {
    const wire = this.#wire;
    this.#retreat(why);
    // Only now: the end of the wire is the end of its other lanes, and each would tell.
    wire?.close();
    this.#dropLanes();
    this.#events.onBroken(why);
  }

  #failed(wire: PeerClient, why: Fault): void {
    if (this.#state === "stopped") return;
    this.#dropLanes();
    // Something is there that HTTP/2 does not get through: then HTTP/1.1 has its turn, once, and so on.
    const isDeaf =
      wire.reached && why.code === "node_unreachable" && this.#http2Failures < http2FailuresMax;
    if (this.#http2Failures === 0) this.#isWorthProbing = false;
    if (this.#askedAt === null) this.#isWorthProbing = true;
    this.#http2Failures = isDeaf ? this.#http2Failures + 1 : 0;
    this.#retreat(why);
    this.#events.onFailed(why);
  }

  #retreat(why: Fault): void {
    const { world, timings } = this.#self;
    this.#state = "idle";
    this.#wire = null;
    this.#bootId = null;
    const doubled = Math.min(timings.backOffMsMin * 2 ** this.#failures, timings.backOffMsMax);
    this.#trouble = why === this.#ownEnd ? null : why;
    const longest = isLasting(this.#trouble) ? timings.refusedMs : doubled;
    this.#failures += 1;
    const isRefusal = lasting.has(why.code) && why !== this.#ownEnd;
    if (isRefusal || this.#staysOccupied(why)) this.#self.onRefused(this.#peerId, why);
    const waitMs = longest * (0.5 + world.random() / 2);
    this.#timer = world.setTimer(waitMs, () => this.start());
  }

  /** A process that had ended before the first such refusal would long be silent: the other one lives. It counts when this
   *  one asked, for an answer may be read after a pause. */
  #staysOccupied(why: Fault): boolean {
    if (why.code !== "precondition_failed" || this.#askedAt === null) return false;
    this.#occupiedAt ??= this.#self.world.monotonic();
    return this.#askedAt - this.#occupiedAt > 2 * this.#self.timings.takeoverMs;
  }

  #dropLanes(): void {
    for (const sender of this.#senders.values()) sender.close();
    this.#senders.clear();
    this.#unstriped.clear();
    for (const stripe of this.#stripes.splice(0)) stripe.close();
  }
}

/** So often HTTP/2 is tried; more than once, because a peer that is just starting or ending fails like that too. */
const http2FailuresMax = 3;

/** What a new attempt at once would not change. */
const lasting: ReadonlySet<string> = new Set([
  "wrong_cluster",
  "wrong_node",
  "replaced_process",
  "unsupported_version",
  "peer_authentication_failed",
  // A node that was removed.
  "policy_violation",
]);

/** A refused key is tried again soon: the metadata that names it may be on its way. */
export const isLasting = (why: Fault | null): boolean =>
  why !== null && lasting.has(why.code) && why.members["key"] === undefined;
