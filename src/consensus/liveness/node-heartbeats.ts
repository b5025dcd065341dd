// The shell around liveness: sends this node's heartbeats, hears the others', and tells the host what follows for
// replicas.
//
//   every 150 ms        journal, lanes --> health --> heartbeat to each peer            (node-health.ts, heartbeat.ts)
//   heartbeat of a peer      --> liveness --> sums differ for a while: question         (failure-detector.ts)
//   question of a peer  --> the logs led here, where the sums differ: pages      (leader-table.ts, leader-lists.ts)
//   page of a peer      --> leaders that replicas here do not know; leaders that are none
//   peer is silent      --> every log that it led has no leader
//   a link is stalled   --> probes on the others, which are echoed                      (blocked-links.ts)
//
// Promise: one timer a node, a second just before a peer counts as silent, and no message a log; nothing here waits for the disk; packets that cannot be read are
// counted and dropped. Left to others: what a replica does without its leader, or with one that it hears of (host).

import type { JournalHealth } from "../../journal/journal.ts";
import type { InPacket, LinkState, OutPacket } from "../../transport/transport.ts";
import type { Timer, World } from "../../world.ts";
import type { AgreedClock } from "./agreed-clock.ts";
import { BlockedLinks, encodeProbe } from "./blocked-links.ts";
import { FullDisks } from "./full-disks.ts";
import { bootIdFrom, decodeHeartbeat, encodeHeartbeat } from "./heartbeat.ts";
import { LeaderTable, type Leadership } from "./leader-table.ts";
import { decodeList, decodeDigest, encodeLists, encodeDigest } from "./leader-lists.ts";
import {
  heartbeatMs,
  FailureDetector,
  type DetectorActions,
  type PeerView,
} from "./failure-detector.ts";
import { NodeHealth, type UnfitReason } from "./node-health.ts";
import { packetKinds, type PacketWay } from "../wire/packet-kinds.ts";
import type { RoundTrips } from "./round-trips.ts";

export interface HeartbeatEvents {
  /** Replicas here believed in a leader of these logs that is gone, or says that it is none. */
  onLeaderGone(logIds: readonly string[]): void;
  /** A living node leads this log, and the replica here does not know. As good as a heartbeat of that leader. */
  onLeaderTold(row: Leadership): void;
  /** A node was heard again, or is silent: leaders here count their quorums anew. */
  onNode(nodeId: number): void;
  /** Whether a node is heard and hears this one changed; told first when both are so. */
  onReach(nodeId: number, reached: boolean): void;
  /** Whether this node may lead changed: null, or why not. */
  onFitness(reason: UnfitReason | null): void;
  /** This node's disk is full; told with each heartbeat. */
  onFull(): void;
}

export interface NodeHeartbeatsOptions {
  readonly nodeId: number;
  readonly world: World;
  readonly transport: PacketWay;
  /** Hears what the others' clocks say. */
  readonly clock: AgreedClock;
  /** Of the journal; asked each heartbeat. */
  readonly health: () => Pick<JournalHealth, "state" | "oldestFlushMs">;
  readonly events: HeartbeatEvents;
}

/** The least time between two answers to one node: an answer looks at all logs that are led here. */
const answerMsMin = heartbeatMs / 2;

export class NodeHeartbeats {
  /** Kept current by the host. */
  readonly leaders = new LeaderTable();
  readonly fullDisks = new FullDisks(
    (nodeId) => nodeId === this.#options.nodeId || (this.active(nodeId) && this.canLead(nodeId)),
  );
  readonly #options: NodeHeartbeatsOptions;
  readonly #detector: FailureDetector;
  readonly #health = new NodeHealth();
  readonly #blocked = new BlockedLinks();
  readonly #answeredAt = new Map<number, number>();
  /** By node: the last question, until a page comes. Lost: the node heard no heartbeat behind it. */
  readonly #questions = new Map<number, "open" | "lost">();
  readonly #reached = new Set<number>();
  #timer: Timer | null = null;
  #expiry: Timer | null = null;
  readonly #counters = { sent: 0, heard: 0, silent: 0, questions: 0, pages: 0, refused: 0 };

  constructor(options: NodeHeartbeatsOptions) {
    this.#options = options;
    const { world } = options;
    this.#detector = new FailureDetector({
      bootId: bootIdFrom(world.random()),
      nowMs: world.monotonic(),
      uptimeMs: world.uptime(),
    });
  }

  /** Begins to heartbeat. */
  start(): void {
    if (this.#timer === null) this.#heartbeat();
  }

  stop(): void {
    this.#timer?.cancel();
    this.#expiry?.cancel();
    this.#timer = null;
  }

  /** This node may lead and campaign. */
  get fit(): boolean {
    return this.#health.fit;
  }

  /** Why it may not; null: it may. */
  get unfit(): UnfitReason | null {
    return this.#health.reason;
  }

  /** Unfit only for what it does not receive: its own appends arrive. */
  get isUnfitToReceive(): boolean {
    return this.unfit === "lanes" && this.#blocked.isOutboundClear;
  }

  bootIdOf(nodeId: number): number | null {
    const detector = this.#detector;
    return nodeId === this.#options.nodeId ? detector.bootId : detector.bootIdOf(nodeId);
  }

  get trips(): RoundTrips {
    return this.#detector.trips;
  }

  /** Heard lately. */
  live(nodeId: number): boolean {
    return this.#detector.live(nodeId);
  }

  /** Heard lately, and hears this node: RawNode.reportActive for each of its replicas. */
  active(nodeId: number): boolean {
    return this.#detector.active(nodeId, this.#options.world.monotonic());
  }

  /** Lives, and says that it can lead: whom to hand leaders to. */
  canLead(nodeId: number): boolean {
    return this.#detector.canLead(nodeId);
  }

  peers(): PeerView[] {
    return this.#detector.peers(this.#options.world.monotonic());
  }

  /** True when the packet was a heartbeat, a question, a page or a probe. */
  onPacket(packet: InPacket): boolean {
    switch (packet.head[0]) {
      case packetKinds.heartbeat:
        this.#onBeat(packet);
        return true;
      case packetKinds.question:
      case packetKinds.briefQuestion:
        this.#onQuestion(packet);
        return true;
      case packetKinds.page:
        this.#onPage(packet);
        return true;
      case packetKinds.probe:
        this.#options.transport.send(packet.from, "append", encodeProbe("probeEcho"));
        return true;
      case packetKinds.probeEcho:
        return true;
      default:
        return false;
    }
  }

  /** A connection is open: the peer hears of this node at once, not at the next heartbeat. */
  onUp(nodeId: number): void {
    this.#perform(this.#detector.setPeers(this.#peerIds()));
    if (this.#timer !== null) this.#sendBeat(nodeId, 0);
  }

  onDown(nodeId: number): void {
    this.#perform(this.#detector.linkDown(nodeId));
  }

  /** Gauges and counters by name. Cost: O(1). */
  metrics(): Readonly<Record<string, number>> {
    const { sent, heard, silent, questions, pages, refused } = this.#counters;
    return {
      consensus_heartbeats_sent_total: sent,
      consensus_heartbeats_heard_total: heard,
      consensus_nodes_silent_total: silent,
      consensus_led_questions_total: questions,
      consensus_led_pages_total: pages,
      consensus_watch_packets_refused_total: refused,
      consensus_fit: this.fit ? 1 : 0,
    };
  }

  #heartbeat(): void {
    const { world, transport } = this.#options;
    this.#timer = world.setTimer(heartbeatMs, () => this.#heartbeat());
    const links = transport.links();
    this.#observeHealth(links);
    this.#perform(this.#detector.setPeers(links.map((link) => link.nodeId)));
    this.#perform(this.#detector.tick(world.monotonic(), world.uptime()));
    for (const link of links) {
      if (link.connected) this.#sendBeat(link.nodeId, link.appendStalledMs);
    }
    this.#awaitSilence();
  }

  /** All nodes must miss a leader at the same moment. By their own ticks they did up to 150 ms apart: the first candidate was
   *  refused by one that still had a leader, and then both campaigned together and split the votes. */
  #awaitSilence(): void {
    const { world } = this.#options;
    const waitMs = this.#detector.expiresInMs(world.monotonic());
    this.#expiry?.cancel();
    if (waitMs >= heartbeatMs) return;
    this.#expiry = world.setTimer(Math.floor(waitMs) + 1, () => {
      this.#perform(this.#detector.expire(world.monotonic()));
      this.#awaitSilence();
    });
  }

  #tellReach(): void {
    for (const nodeId of this.#peerIds()) {
      const reached = this.active(nodeId);
      if (reached === this.#reached.has(nodeId)) continue;
      if (reached) this.#reached.add(nodeId);
      else this.#reached.delete(nodeId);
      this.#options.events.onReach(nodeId, reached);
    }
  }

  #observeHealth(links: readonly LinkState[]): void {
    const before = this.#health.reason;
    const { state, oldestFlushMs } = this.#options.health();
    const storageFailed = state === "failed";
    const nowMs = this.#options.world.monotonic();
    const stalledMs = links.map((link) => (link.connected ? link.appendStalledMs : 0));
    const bothWays = links.map(({ nodeId, appendStalledMs }) => ({
      nodeId,
      stalledMs: appendStalledMs,
      inboundStalledMs: this.#detector.stalledMsOf(nodeId),
      isActive: this.active(nodeId),
      canLead: this.canLead(nodeId),
      tripMs: this.trips.own.get(nodeId) ?? 0,
    }));
    const isBlocked = this.#blocked.observe(bothWays, nowMs);
    for (const nodeId of this.#blocked.probes)
      this.#options.transport.send(nodeId, "append", encodeProbe("probe"));
    this.#health.observe({ storageFailed, oldestFlushMs, stalledMs, isBlocked }, nowMs);
    const { reason } = this.#health;
    if (reason !== before) this.#options.events.onFitness(reason);
    if (state === "full") this.#options.events.onFull();
  }

  #sendBeat(nodeId: number, appendStalledMs: number): void {
    const { state, oldestFlushMs } = this.#options.health();
    const heartbeat = this.#detector.beatFor(nodeId, {
      led: this.leaders.ledToward(nodeId),
      healthy: this.fit,
      isFull: state === "full",
      ...(this.fullDisks.has(nodeId) && {
        withRoom: this.#peerIds().filter((peer) => this.fullDisks.hasRoom(peer)),
      }),
      oldestFlushMs,
      appendStalledMs,
      time: this.#options.world.now(),
      ...this.#detector.timingFor(nodeId, this.#options.world.monotonic()),
    });
    this.#counters.sent += 1;
    const { head, body } = encodeHeartbeat(heartbeat);
    this.#send(nodeId, { head, body: [body] });
  }

  #onBeat({ from, head, body }: InPacket): void {
    const heartbeat = decodeHeartbeat({ head, body });
    if (!heartbeat.ok) {
      this.#counters.refused += 1;
      return;
    }
    this.#counters.heard += 1;
    const nowMs = this.#options.world.monotonic();
    const believed = this.leaders.believedOf(from);
    this.#perform(this.#detector.hear(from, heartbeat, { believed, nowMs }));
    if (!this.live(from)) return;
    this.fullDisks.hear(from, heartbeat);
    if (heartbeat.time !== null && this.#detector.isRecent(heartbeat, this.#options.world.uptime()))
      this.#options.clock.hear(from, heartbeat.time);
  }

  #onQuestion({ from, head, body }: InPacket): void {
    const question = decodeDigest(head, body);
    if (!question.ok) {
      this.#counters.refused += 1;
      return;
    }
    const nowMs = this.#options.world.monotonic();
    if (nowMs - (this.#answeredAt.get(from) ?? -Infinity) < answerMsMin) return;
    this.#answeredAt.set(from, nowMs);
    const differing = this.leaders.answer(from, question.sums);
    for (const page of encodeLists(question.asOf, differing)) {
      this.#counters.pages += 1;
      this.#send(from, page);
    }
  }

  #onPage({ from, head, body }: InPacket): void {
    const page = decodeList({ from, head, body }, this.#options.nodeId);
    if (!page.ok) {
      this.#counters.refused += 1;
      return;
    }
    this.#questions.delete(from);
    const { news, gone } = this.leaders.learn(from, page);
    this.#lose(gone);
    for (const row of news) this.#options.events.onLeaderTold(row);
  }

  #perform({ silent, restored, ask }: DetectorActions): void {
    const { events } = this.#options;
    for (const node of silent) {
      this.#counters.silent += 1;
      this.#options.clock.forget(node);
      this.fullDisks.forget(node);
      this.#lose(this.leaders.followedOf(node));
      events.onNode(node);
    }
    for (const node of restored) events.onNode(node);
    this.#tellReach();
    for (const node of ask) {
      // A deaf node answers nothing: replicas here would wait for it as long as it is heard.
      if (!this.active(node)) this.#lose(this.leaders.followedOf(node));
      this.#ask(node);
    }
  }

  /** On a line that loses large packets the sums hold up the heartbeats, and would again after each reconnection: the node would
   *  take this one for dead, and never give way. */
  #ask(node: number): void {
    const last = this.#questions.get(node);
    const isLost = last === "lost" || (last === "open" && !this.active(node));
    this.#questions.set(node, isLost ? "lost" : "open");
    this.#counters.questions += 1;
    const { asOf, sums } = this.leaders.question(node);
    // There is no brief question before level 4.
    if (isLost && this.#send(node, encodeDigest({ asOf, sums: null }))) return;
    this.#send(node, encodeDigest({ asOf, sums }));
  }

  #lose(logIds: readonly string[]): void {
    if (logIds.length === 0) return;
    for (const logId of logIds) this.leaders.unfollow(logId);
    this.#options.events.onLeaderGone(logIds);
  }

  #send(nodeId: number, packet: OutPacket): boolean {
    return this.#options.transport.send(nodeId, "control", packet);
  }

  #peerIds(): number[] {
    return this.#options.transport.links().map((link) => link.nodeId);
  }
}
