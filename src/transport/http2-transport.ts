// The transport between real nodes: HTTP/2 lanes both ways, as transport.ts promises them.
//
//   this node                                         peer
//   PeerLink   --- control | append, call | bulk -->  PeerRoutes      each direction has connections of its own
//   PeerRoutes   <-- control | append, call | bulk ---  PeerLink
//
// Promise: no event before open() or after close(), none from within send(); onDown() once nothing is open in either
// direction, which after kill -9 of the peer takes as long as its sockets take to close. Without secret and
// certificates only loopback is bound. Left to others: who the peers are (setPeers), which nodes may connect (admit).

import { isLoopback } from "../address.ts";
import { assert } from "../assert.ts";
import { Fault, messageOf } from "../errors.ts";
import { Levels } from "../levels.ts";
import { connectionsMax } from "../sockets/connections-max.ts";
import { WakingTime } from "../waking-time.ts";
import type { Timer, World } from "../world.ts";
import { ChunkPool } from "./chunk-pool.ts";
import { checkedBytesOf } from "./packet.ts";
import { PeerAuth, type PeerAuthOptions, type PeerTls } from "./peer-auth.ts";
import { defaultTimings, type Timings, type Protocol, type Self } from "./peer-connection.ts";
import { type Admission, PeerRoutes } from "./peer-routes.ts";
import { PeerLink } from "./peer-link.ts";
import type { PeerLog } from "./peer-log.ts";
import { peerBindRefusal } from "./peer-security.ts";
import { type PeerAnswer, type PeerRequest, PeerServer } from "./peer-server.ts";
import type {
  InPacket,
  Lane,
  LinkState,
  OutPacket,
  Peer,
  Transport,
  TransportEvents,
} from "./transport.ts";

export interface Http2TransportOptions extends PeerAuthOptions, Partial<Admission> {
  readonly world: World;
  readonly nodeId: number;
  readonly clusterId: string;
  /** Of this process alone: another one at each start, at most 255 characters. */
  readonly bootId: string;
  /** What the node's program can do; left out: this one. */
  readonly levels?: Levels;
  /** Port 0: any free one. */
  readonly listen: { readonly host: string; readonly port: number };
  readonly log: PeerLog;
  /** A peer refuses this node for a reason that lasts, e.g. because it was removed: unproven, unless it is a Dismissal.
   *  precondition_failed: it has heard another process of this node for twice takeoverMs. */
  readonly onRefused?: (peerId: number, why: Fault) => void;
  /** As in PeerServerOptions. */
  readonly onDistrusted?: (() => void) | undefined;
  readonly timings?: Partial<Timings>;
  /** auto: HTTP/1.1 where HTTP/2 does not get through. */
  readonly protocol?: Protocol;
}

/** Connections that have proven nothing: a cluster that starts has as many for a moment. */
const strangersMax = 256;
/** How often connections are looked after, ms. */
const tickMs = 500;
/** Between log lines about errors that a stranger can repeat at will. */
const logPauseMs = 1_000;

/** Throws Fault invalid_config where peerBindRefusal() refuses. */
export function createHttp2Transport(options: Http2TransportOptions): Transport {
  return new Http2Transport(options);
}

class Http2Transport implements Transport {
  readonly #options: Http2TransportOptions;
  readonly #tls: PeerTls | null;
  readonly #self: Self;
  readonly #door: PeerRoutes;
  readonly #awake: WakingTime;
  readonly #links = new Map<number, PeerLink>();
  readonly #counts = {
    packets_sent: 0,
    packets_received: 0,
    bytes_sent: 0,
    bytes_received: 0,
    lanes_broken: 0,
  };
  /** Nodes that were up or sent something since they were last down: whose end is worth telling. */
  readonly #heard = new Set<number>();
  #events: TransportEvents | null = null;
  #server: PeerServer | null = null;
  #port = 0;
  /** Errors since the last one that was logged, and the monotonic ms until which they are only counted. */
  #unlogged = { times: 0, until: -Infinity };
  #ticker: Timer | null = null;
  #closing: Promise<void> | null = null;

  constructor(options: Http2TransportOptions) {
    const { world, nodeId, clusterId, bootId, log, listen, secret = null, tls = null } = options;
    const { host } = listen;
    const refused = peerBindRefusal({ host, loopback: isLoopback(host), secret, tls });
    if (refused !== null) throw new Fault(refused.code, refused.detail);
    this.#options = options;
    this.#tls = tls;
    const auth = new PeerAuth(options, () => world.now());
    auth.members.onWithdrawn = (other) => this.#reconnect(other);
    const timings = { ...defaultTimings, ...options.timings };
    const protocol = options.protocol ?? "auto";
    const pool = new ChunkPool();
    const onRefused = options.onRefused ?? (() => undefined);
    const levels = options.levels ?? new Levels();
    this.#awake = new WakingTime({ tickMs, nowMs: world.monotonic() });
    const awakeMs = (): number => this.#awake.at(world.monotonic());
    const shared = { world, awakeMs, nodeId, clusterId, bootId, levels, auth, log };
    this.#self = { ...shared, pool, timings, protocol, onRefused };
    this.#door = new PeerRoutes({
      ...options,
      ...shared,
      controlAckMs: timings.stallMs / 10,
      takeoverMs: timings.takeoverMs,
      authority: options.invitations === undefined ? null : (tls?.ca ?? null),
      onPacket: (packet) => this.#received(packet),
      onProcess: (from, boot) => this.#links.get(from)?.processIs(boot),
      onLanes: (from) => this.#lanesChanged(from),
    });
  }

  get address(): { readonly host: string; readonly port: number } {
    assert(this.#server !== null, "The address of a transport is known once open() has resolved");
    return { host: this.#options.listen.host, port: this.#port };
  }

  async open(events: TransportEvents): Promise<void> {
    assert(this.#events === null, "Cannot open transport: it was opened");
    this.#events = events;
    const { world, listen } = this.#options;
    const server = new PeerServer({
      world,
      ...listen,
      tls: this.#tls,
      strangersMax: Math.min(strangersMax, connectionsMax(1 / 16)),
      onDistrusted: this.#options.onDistrusted,
      answer: (request) => this.#answer(request),
    });
    this.#server = server;
    try {
      this.#port = await server.listen();
    } catch (thrown) {
      const detail = `Cannot open peer port ${listen.host}:${listen.port}: ${messageOf(thrown)}`;
      throw new Fault("invalid_config", detail, { cause: thrown });
    }
    this.#tick();
  }

  /** A throw ends an unproven request alone. After the proof it ends the process, as on a long lane: state may be half changed. */
  #answer(request: PeerRequest): Promise<PeerAnswer> {
    let isProven = false;
    const trust = (): void => {
      isProven = true;
      request.trust();
    };
    return this.#door.answer({ ...request, trust }).catch((thrown: unknown) => {
      if (isProven)
        this.#options.world.defer(() => {
          throw thrown;
        });
      else this.#logUnexpected(thrown);
      return { status: 500, body: new Uint8Array(0) };
    });
  }

  #logUnexpected(cause: unknown): void {
    const { world, log } = this.#options;
    const times = ++this.#unlogged.times;
    if (world.monotonic() < this.#unlogged.until) return;
    this.#unlogged = { times: 0, until: world.monotonic() + logPauseMs };
    log.write("error", "A request at the peer port met an unexpected error", { cause, times });
  }

  setPeers(peers: readonly Peer[]): void {
    if (this.#closing !== null) return;
    const wanted = new Map(peers.map((peer) => [peer.nodeId, peer]));
    wanted.delete(this.#options.nodeId);
    const rekeyed = this.#self.auth.members.set([...wanted.values()]);
    for (const [nodeId, link] of this.#links) {
      const peer = wanted.get(nodeId);
      const isGone = peer === undefined || rekeyed.includes(nodeId);
      if (!isGone && peer.host === link.peer.host && peer.port === link.peer.port) continue;
      this.#leave(nodeId, link);
      if (isGone) this.#door.endFrom(nodeId, null);
    }
    for (const [nodeId, peer] of wanted)
      if (!this.#links.has(nodeId)) this.#links.set(nodeId, this.#newLink(peer));
  }

  send(to: number, lane: Lane, packet: OutPacket): boolean {
    const bytes = checkedBytesOf(packet);
    const sender = this.#links.get(to)?.sender(lane);
    if (sender === undefined || sender.room < bytes) {
      packet.release?.();
      return false;
    }
    this.#counts.packets_sent += 1;
    this.#counts.bytes_sent += bytes;
    sender.push(packet, bytes);
    return true;
  }

  links(): readonly LinkState[] {
    return [...this.#links.values()].map((link) => link.state());
  }

  arriving(from: number, lane: Lane): readonly Uint8Array[] {
    return this.#door.arriving(from, lane);
  }

  metrics(): Readonly<Record<string, number>> {
    const states = this.links();
    return {
      ...this.#counts,
      links: states.length,
      links_connected: states.filter((state) => state.connected).length,
      lanes_inbound: this.#door.lanes,
      hellos_kept: this.#door.sessions,
      queued_bytes: states.reduce((sum, state) => sum + state.queuedBytes, 0),
    };
  }

  close(): Promise<void> {
    this.#closing ??= this.#close();
    return this.#closing;
  }

  async #close(): Promise<void> {
    this.#events = null;
    this.#ticker?.cancel();
    for (const link of this.#links.values()) link.stop();
    this.#links.clear();
    this.#door.close();
    await this.#server?.stop();
  }

  #newLink(peer: Peer): PeerLink {
    const { nodeId } = peer;
    return new PeerLink(this.#self, peer, this.#tls, {
      onConnected: () => {
        this.#heard.add(nodeId);
        this.#events?.onUp(nodeId);
      },
      onBroken: (lanes) => this.#broken(nodeId, lanes),
    });
  }

  /** Both directions must prove their keys again. */
  #reconnect(nodeId: number): void {
    const link = this.#links.get(nodeId);
    if (link === undefined) return;
    this.#leave(nodeId, link);
    this.#links.set(nodeId, this.#newLink(link.peer));
    this.#door.endFrom(nodeId, null);
  }

  /** Not from within setPeers(): its caller does not expect to be called back. */
  #leave(nodeId: number, link: PeerLink): void {
    this.#links.delete(nodeId);
    const lanes = link.stop();
    if (lanes.length > 0) this.#options.world.defer(() => this.#broken(nodeId, lanes));
  }

  #broken(nodeId: number, lanes: readonly Lane[]): void {
    this.#counts.lanes_broken += lanes.length;
    for (const lane of lanes) this.#events?.onBroken(nodeId, lane);
    this.#tellIfDown(nodeId);
  }

  #lanesChanged(nodeId: number): void {
    if (this.#door.lanesFrom(nodeId) === 0) this.#tellIfDown(nodeId);
    else this.#links.get(nodeId)?.retryNow();
  }

  /** After something with this node ended. */
  #tellIfDown(nodeId: number): void {
    if (this.#links.get(nodeId)?.isAlive === true || this.#door.lanesFrom(nodeId) > 0) return;
    if (this.#heard.delete(nodeId)) this.#events?.onDown(nodeId);
  }

  #received(packet: InPacket): void {
    if (this.#events === null) return;
    this.#heard.add(packet.from);
    this.#counts.packets_received += 1;
    this.#counts.bytes_received += packet.head.length + packet.body.length;
    this.#events.onPacket(packet);
  }

  #tick(): void {
    this.#awake.tick(this.#options.world.monotonic());
    this.#ticker = this.#options.world.setTimer(tickMs, () => {
      for (const link of this.#links.values()) link.tick();
      this.#door.tick();
      this.#tick();
    });
  }
}
