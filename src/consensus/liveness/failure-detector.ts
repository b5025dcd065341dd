// Which nodes live, as this node can tell: by their heartbeats, by its connections with them, and by whether they hear
// it.
//
//   unknown ---heartbeat---> live ---no heartbeat for silentMs, or every connection ended, or another boot---> silent
//                         ^                                                                            |
//                         +-------------------------------- heartbeat -------------------------------------+
//
// Silence is measured in this node's own waking time, so whatever arrived during a pause is heard before anybody is declared silent.
//
// Promise: pure, told the time; O(peers) a tick. A live node is never declared silent because of a pause of up to
// silentMs - 2 heartbeats, on either side. Left to others: sending (node-heartbeats.ts), sums of leaderships
// (leader-table.ts), what the replicas do about it (host).

import { WakingTime } from "../../waking-time.ts";
import type { Heartbeat, LedSum } from "./heartbeat.ts";
import { flushMsMax, isSlowFlush } from "./node-health.ts";
import { RoundTrips, timeoutMs } from "./round-trips.ts";

/** Between two heartbeats, ms. */
export const heartbeatMs = 150;
/** A node that was not heard for this long, in waking time, is taken for gone, ms; a far one after five trips. */
export const silentMs = timeoutMs("silence");
/** Longer than any silence that is waited out, shorter than clocks may differ. */
const recentMsMax = 30_000;
/** Differing sums must last this many heartbeats before they are asked about: leaders change while heartbeats travel. */
const differingBeatsMin = 2;
/** Heartbeats between two questions of which the second has nothing new to ask. */
const questionBeatsMax = 32;
/** Heartbeats whose time of sending is remembered, far more than fit into silentMs. */
const sentKept = 64;
/** Every so many heartbeats carry this node's trips. */
const tripsEveryBeats = 8;

export interface DetectorActions {
  /** Nodes that are gone: whatever replicas they led has no leader now. */
  readonly silent: readonly number[];
  /** Nodes that are heard (again). */
  readonly restored: readonly number[];
  /** Nodes to be asked what they lead. */
  readonly ask: readonly number[];
}

/** What is known of a peer, for status and for choosing a successor. */
export interface PeerView {
  readonly nodeId: number;
  readonly live: boolean;
  /** It heard us within silentMs: what check-quorum counts. */
  readonly hearsUs: boolean;
  /** It says of itself that it can lead. */
  readonly healthy: boolean;
  /** It has said otherwise for seconds, and not for a disk that is merely slow: nothing is committed with its help. */
  readonly isStuck: boolean;
  /** It says that its disk takes no records. */
  readonly isFull: boolean;
  /** How many peers it reaches, as it said last; undefined: it does not tell. */
  readonly reachedCount: number | undefined;
  /** Waking time since its last heartbeat, ms; Infinity before the first. */
  readonly silentMs: number;
  /** Since the newest of our heartbeats that it echoed was sent, ms; unlike waking time it includes our own pauses. */
  readonly unheardMs: number;
  /** It has heard us throughout the last silentMs, so we know of any election that it took part in before. */
  readonly isSteady: boolean;
}

interface Peer {
  live: boolean;
  /** Newest heartbeat; null before the first. */
  heartbeat: Heartbeat | null;
  /** In waking time. */
  heardAt: number;
  /** The same moment, monotonic. */
  heardAtMs: number;
  /** When it was last heard to be healthy or merely slow, or anew; in waking time. */
  workedAt: number;
  /** When the newest of our heartbeats that it echoed was sent, in waking time. */
  hearsUsSince: number;
  /** The same moment, monotonic. */
  hearsUsSinceMs: number;
  /** When its echoes began, or resumed after a silence; monotonic. */
  resumedAtMs: number;
  differing: number;
  /** Differing heartbeats that the next question waits for. */
  questionAt: number;
  /** What the sums were when it was asked last. */
  asked: { readonly theirs: LedSum; readonly ours: LedSum } | null;
}

export interface FailureDetectorOptions {
  /** Random number of this process, > 0. */
  readonly bootId: number;
  /** Monotonic, ms. */
  readonly nowMs: number;
  /** World.uptime(); left out: the machine never sleeps. */
  readonly uptimeMs?: number;
}

export class FailureDetector {
  readonly trips = new RoundTrips();
  readonly #bootId: number;
  readonly #peers = new Map<number, Peer>();
  readonly #awake: WakingTime;
  #sequence = 0;
  /** Peers that were active at the last tick. */
  #reachedCount = 0;
  /** When heartbeat n was sent, at n % sentKept. */
  readonly #sent: Moment[] = [];
  readonly #startedAtUptime: number;

  constructor({ bootId, nowMs, uptimeMs = nowMs }: FailureDetectorOptions) {
    this.#startedAtUptime = uptimeMs;
    this.#bootId = bootId;
    this.#awake = new WakingTime({ tickMs: heartbeatMs, nowMs });
  }

  get bootId(): number {
    return this.#bootId;
  }

  /** null: the peer was not heard lately. */
  bootIdOf(node: number): number | null {
    const peer = this.#peers.get(node);
    return peer?.live ? peer.heartbeat!.bootId : null;
  }

  /** The other nodes of the cluster. One that is left out is forgotten; it counts as silent if it lived. */
  setPeers(nodeIds: readonly number[]): DetectorActions {
    const silent: number[] = [];
    for (const [node, peer] of this.#peers) {
      if (nodeIds.includes(node)) continue;
      this.#peers.delete(node);
      this.trips.forget(node);
      if (peer.live) silent.push(node);
    }
    for (const node of nodeIds) if (!this.#peers.has(node)) this.#peers.set(node, newPeer());
    return { ...noActions, silent };
  }

  /** Once each heartbeatMs: time for heartbeats to every peer. Whoever was not heard for too long is silent now. */
  tick(nowMs: number, uptimeMs = nowMs): DetectorActions {
    this.#sequence += 1;
    this.#sent[this.#sequence % sentKept] = { awakeMs: this.#awake.tick(nowMs), nowMs, uptimeMs };
    this.#reachedCount = [...this.#peers.keys()].filter((node) => this.active(node, nowMs)).length;
    return this.expire(nowMs);
  }

  /** Between ticks too: whoever was not heard for too long is silent now. */
  expire(nowMs: number): DetectorActions {
    const awake = this.#awake.at(nowMs);
    const silent: number[] = [];
    for (const [node, peer] of this.#peers) {
      if (!peer.live || awake - peer.heardAt < this.#silenceMs(node)) continue;
      this.#end(peer);
      silent.push(node);
    }
    return { ...noActions, silent };
  }

  /** Until the next peer is silent unless it is heard, ms; Infinity: none lives. */
  expiresInMs(nowMs: number): number {
    let first = Infinity;
    for (const [node, { live, heardAt }] of this.#peers)
      if (live) first = Math.min(first, heardAt + this.#silenceMs(node));
    return first - this.#awake.at(nowMs);
  }

  /** The heartbeat for a peer, after tick(). `led`: what this node leads there. */
  beatFor(
    node: number,
    own: Omit<Heartbeat, "bootId" | "sequence" | "echoBootId" | "echoSequence">,
  ): Heartbeat {
    const heard = this.#peers.get(node)?.heartbeat ?? null;
    return {
      ...own,
      reachedCount: this.#reachedCount,
      bootId: this.#bootId,
      sequence: this.#sequence,
      echoBootId: heard?.bootId ?? 0,
      echoSequence: heard?.sequence ?? 0,
    };
  }

  /** What a heartbeat that leaves now tells for the measuring of trips. */
  timingFor(node: number, nowMs: number): Pick<Heartbeat, "heldMs" | "trips"> {
    return {
      heldMs: nowMs - (this.#peers.get(node)?.heardAtMs ?? nowMs),
      trips: this.#sequence % tripsEveryBeats === 0 ? [...this.trips.own] : [],
    };
  }

  /** A heartbeat of a peer. `believed`: what is believed here to be led by it. One of an unknown node, or one that is
   *  not newer than the last, changes nothing. */
  hear(from: number, heartbeat: Heartbeat, { believed, nowMs }: Heard): DetectorActions {
    const peer = this.#peers.get(from);
    if (peer === undefined) return noActions;
    const sameBoot = peer.heartbeat?.bootId === heartbeat.bootId;
    if (sameBoot && heartbeat.sequence <= peer.heartbeat!.sequence) return noActions;
    const awake = this.#awake.at(nowMs);
    const restarted = peer.live && !sameBoot;
    const restored = restarted || !peer.live;
    if (!sameBoot) peer.hearsUsSince = -Infinity;
    peer.live = true;
    peer.heartbeat = heartbeat;
    peer.heardAt = awake;
    peer.heardAtMs = nowMs;
    if (restored || heartbeat.healthy || isSlowFlush(heartbeat.oldestFlushMs))
      peer.workedAt = awake;
    this.#hearEcho(from, peer, heartbeat);
    if (heartbeat.trips?.[0] !== undefined) this.trips.told(from, heartbeat.trips);
    const ask = this.#differs(peer, { theirs: heartbeat.led, ours: believed, atOnce: restored });
    return {
      silent: restarted ? [from] : [],
      restored: restored ? [from] : [],
      ask: ask ? [from] : [],
    };
  }

  /** Every connection with the peer has ended. */
  linkDown(node: number): DetectorActions {
    const peer = this.#peers.get(node);
    if (peer === undefined || !peer.live) return noActions;
    this.#end(peer);
    return { ...noActions, silent: [node] };
  }

  /** Heard lately, as far as this node was awake to hear. */
  live(node: number): boolean {
    return this.#peers.get(node)?.live ?? false;
  }

  /** Lives, and hears this node: what an answer to a heartbeat would prove. */
  active(node: number, nowMs: number): boolean {
    const peer = this.#peers.get(node);
    if (peer === undefined || !peer.live) return false;
    return this.#awake.at(nowMs) - peer.hearsUsSince < this.#silenceMs(node);
  }

  /** Whether it provably has not waited long, wherever: it is younger than what it echoes, and than this process. */
  isRecent(heartbeat: Heartbeat, uptimeMs: number): boolean {
    const earliest = this.#echoed(heartbeat)?.uptimeMs ?? this.#startedAtUptime;
    return uptimeMs - earliest <= recentMsMax;
  }

  /** Lives and says that it can lead. */
  canLead(node: number): boolean {
    const peer = this.#peers.get(node);
    return peer !== undefined && peer.live && peer.heartbeat!.healthy;
  }

  /** How long its appends and calls to this node have made no progress, as it said last, ms. */
  stalledMsOf(node: number): number {
    const peer = this.#peers.get(node);
    return peer?.live === true ? peer.heartbeat!.appendStalledMs : 0;
  }

  peers(nowMs: number): PeerView[] {
    const awake = this.#awake.at(nowMs);
    return [...this.#peers].map(
      ([nodeId, { live, heartbeat, heardAt, workedAt, hearsUsSinceMs, resumedAtMs }]) => ({
        nodeId,
        live,
        hearsUs: this.active(nodeId, nowMs),
        healthy: live && heartbeat!.healthy,
        isStuck: live && heardAt - workedAt > flushMsMax,
        isFull: live && heartbeat!.isFull === true,
        reachedCount: heartbeat?.reachedCount,
        silentMs: awake - heardAt,
        unheardMs: nowMs - hearsUsSinceMs,
        isSteady:
          nowMs - hearsUsSinceMs < this.#silenceMs(nodeId) && nowMs - resumedAtMs >= silentMs,
      }),
    );
  }

  #silenceMs(node: number): number {
    return timeoutMs("silence", this.trips.own.get(node));
  }

  #end(peer: Peer): void {
    peer.live = false;
    peer.differing = 0;
    peer.asked = null;
  }

  /** When the heartbeat that it echoes was sent; null: that is not known. */
  #echoed({ echoBootId, echoSequence }: Heartbeat): Moment | null {
    const known = echoSequence > this.#sequence - sentKept && echoSequence <= this.#sequence;
    const isOwn = echoBootId === this.#bootId && echoSequence >= 1;
    return isOwn && known ? this.#sent[echoSequence % sentKept] : null;
  }

  #hearEcho(from: number, peer: Peer, heartbeat: Heartbeat): void {
    const sent = this.#echoed(heartbeat);
    if (sent === null) return;
    const { heldMs } = heartbeat;
    peer.hearsUsSince = Math.max(peer.hearsUsSince, sent.awakeMs);
    if (peer.heardAtMs - peer.hearsUsSinceMs >= this.#silenceMs(from))
      peer.resumedAtMs = peer.heardAtMs;
    peer.hearsUsSinceMs = sent.nowMs;
    if (heldMs === undefined) return;
    this.trips.sampled(from, peer.heardAtMs - peer.hearsUsSinceMs - heldMs);
  }

  /** True when it is time to ask: a difference that lasts; the same one again after twice as long each time. */
  #differs(
    peer: Peer,
    { theirs, ours, atOnce }: { theirs: LedSum; ours: LedSum; atOnce: boolean },
  ): boolean {
    if (equalSums(theirs, ours)) {
      peer.differing = 0;
      peer.asked = null;
      return false;
    }
    const { asked } = peer;
    const nothingNew =
      asked !== null && equalSums(asked.theirs, theirs) && equalSums(asked.ours, ours);
    if (!nothingNew) peer.questionAt = Math.min(peer.questionAt, differingBeatsMin);
    peer.differing += 1;
    if (peer.differing < peer.questionAt && !atOnce) return false;
    peer.differing = 0;
    peer.questionAt = nothingNew
      ? Math.min(2 * peer.questionAt, questionBeatsMax)
      : differingBeatsMin;
    peer.asked = { theirs, ours };
    return true;
  }
}

/** In waking time, monotonic, and by the machine's uptime, which alone counts its sleep. */
type Moment = Readonly<Record<"awakeMs" | "nowMs" | "uptimeMs", number>>;

interface Heard {
  readonly believed: LedSum;
  /** Monotonic, ms. */
  readonly nowMs: number;
}

const noActions: DetectorActions = { silent: [], restored: [], ask: [] };

function newPeer(): Peer {
  return {
    live: false,
    heartbeat: null,
    heardAt: -Infinity,
    heardAtMs: 0,
    workedAt: 0,
    hearsUsSince: -Infinity,
    hearsUsSinceMs: -Infinity,
    resumedAtMs: Infinity,
    differing: 0,
    questionAt: differingBeatsMin,
    asked: null,
  };
}

function equalSums(x: LedSum, y: LedSum): boolean {
  return x.count === y.count && x.a === y.a && x.b === y.b;
}
