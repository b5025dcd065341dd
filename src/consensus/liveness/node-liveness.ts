// What the heartbeats of nodes mean for the replicas of this node: the place where node-heartbeats.ts meets the host.
//
//   leader's node gone      --> each replica forgets its leader --(paced: election-throttle.ts)--> campaigns
//   leader told             --> the replica hears a heartbeat of that leader
//   node heard or silent    --> replicas look whether time concerns them (quiescence.ts); where one that was missing makes a
//                               quorum and no leader is known: paced --> campaigns
//   this node unfit         --> every leadership is offered to a fit node, again each heartbeat, 256 a heartbeat; no campaigns;
//                               where its lanes are the reason and an offer fails, the leader steps down; but it leads, and
//                               campaigns, where the other voters have no majority
//   this node's disk full   --> the same offers, to nodes with room; it campaigns, for only a leader can make room
//
// Promise: nothing here costs anything for a replica at rest; one timer while campaigns wait. Left to others: what a
// replica's core does when it is told (hosted-replica.ts).

import type { Message } from "../../../raft/types.ts";
import type { JournalHealth } from "../../journal/journal.ts";
import type { InPacket } from "../../transport/transport.ts";
import { nodeOf } from "../identity.ts";
import type { Replica } from "../replica.ts";
import type { PacketWay } from "../wire/packet-kinds.ts";
import type { Timer, World } from "../../world.ts";
import type { AgreedClock } from "./agreed-clock.ts";
import { ElectionThrottle } from "./election-throttle.ts";
import type { FullDisks } from "./full-disks.ts";
import type { Leadership, LeaderTable } from "./leader-table.ts";
import { heartbeatMs, type PeerView } from "./failure-detector.ts";
import type { UnfitReason } from "./node-health.ts";
import { NodeHeartbeats } from "./node-heartbeats.ts";
import type { NodeTable } from "./quiescence.ts";
import { timeoutMs } from "./round-trips.ts";

/** Leaderships that are offered at a time, and how long until the next are, ms. */
const offersPerBeat = 256;
const offerAgainMs = heartbeatMs;
/** No writer waits for such a flush, and the others may be a majority that this node cannot see. */
const hungFlushMs = 60_000;

/** What a replica is told. Each is cheap and idempotent, and may be told when it is no longer true. */
export interface LivenessListener {
  /** Its leader's node is gone: forget the leader. Its rank among those of its log that may campaign
   *  (election-throttle.ts), to do so when campaignDue() is called; null: it may not. */
  leaderGone(): number | null;
  /** As good as a heartbeat. */
  leaderTold(row: Leadership): void;
  campaignDue(): void;
  /** Offers the leadership to a voter whose node can lead. "waits": it does not lead, an offer is under way, all were just asked, or nobody can lead. */
  handOver(canLead: (nodeId: number) => boolean): "offered" | "waits";
  /** The node table changed. Its rank where it wants to campaign now, as leaderGone() tells it; null: it does not. */
  nodeChanged(nodeId: number): number | null;
}

export interface NodeLivenessOptions<R extends LivenessListener> {
  readonly nodeId: number;
  readonly world: World;
  readonly transport: PacketWay;
  readonly clock: AgreedClock;
  readonly health: () => Pick<JournalHealth, "state" | "oldestFlushMs">;
  /** The replica here with this raft id; null: it is not here. */
  readonly find: (logId: string, raftId: number) => R | null;
  /** The open replica of the log. */
  readonly open: (logId: string) => R | null;
  readonly all: () => Iterable<R>;
  /** Whether a node is heard and hears this one changed. */
  readonly onReach: (nodeId: number, reached: boolean) => void;
}

export class NodeLiveness<R extends LivenessListener> implements NodeTable {
  readonly #options: NodeLivenessOptions<R>;
  readonly #watch: NodeHeartbeats;
  readonly #pace: ElectionThrottle<R>;
  #elections: Timer | null = null;
  #offers: Timer | null = null;
  #stopped = false;

  constructor(options: NodeLivenessOptions<R>) {
    this.#options = options;
    const { nodeId, world, transport, clock, health, find } = options;
    this.#pace = new ElectionThrottle(
      () => world.random(),
      () => this.candidateStepMs,
    );
    this.#watch = new NodeHeartbeats({
      nodeId,
      world,
      transport,
      clock,
      health,
      events: {
        onLeaderGone: (logIds) => this.#onLeaderGone(logIds),
        onLeaderTold: (row) => find(row.logId, row.member)?.leaderTold(row),
        onNode: (node) => this.#onNode(node),
        onReach: options.onReach,
        onFitness: () => this.#offer(),
        onFull: () => this.#onFull(),
      },
    });
  }

  /** Kept current by the replicas. */
  get leaders(): LeaderTable {
    return this.#watch.leaders;
  }

  get fullDisks(): FullDisks {
    return this.#watch.fullDisks;
  }

  /** This node may lead and campaign. */
  get fit(): boolean {
    return this.#watch.fit;
  }

  /** Why it may not; null: it may. */
  get unfit(): UnfitReason | null {
    return this.#watch.unfit;
  }

  /** Unfit only for what it does not receive: its own appends arrive. */
  get isUnfitToReceive(): boolean {
    return this.#watch.isUnfitToReceive;
  }

  /** Unfit for a flush that may still end. */
  get isDiskSlow(): boolean {
    return this.unfit === "flush" && this.#options.health().oldestFlushMs < hungFlushMs;
  }

  live(nodeId: number): boolean {
    return this.#watch.live(nodeId);
  }

  /** Lives, and says that it can lead. */
  canLead(nodeId: number): boolean {
    return this.#watch.canLead(nodeId);
  }

  isUnfit(nodeId: number): boolean {
    return nodeId === this.#options.nodeId ? !this.fit : this.live(nodeId) && !this.canLead(nodeId);
  }

  active(nodeId: number): boolean {
    return this.#watch.active(nodeId);
  }

  /** As TripTimes tells it. */
  tripBetween(from: number, to: number): number | null {
    return from === to ? 0 : (this.#tripsOf(from)?.get(to) ?? this.#tripsOf(to)?.get(from) ?? null);
  }

  /** To a node that lives, ms. Cost: O(peers). */
  get longestTripMs(): number {
    let longest = 0;
    for (const [nodeId, ms] of this.#watch.trips.own)
      if (ms > longest && this.live(nodeId)) longest = ms;
    return longest;
  }

  get candidateStepMs(): number {
    return timeoutMs("candidateStep", this.longestTripMs);
  }

  peers(): PeerView[] {
    return this.#watch.peers();
  }

  /** True when the packet was for the watch. */
  onPacket(packet: InPacket): boolean {
    return this.#watch.onPacket(packet);
  }

  /** The first connection begins the watch: a node alone has nobody to tell. */
  onUp(nodeId: number): void {
    if (this.#stopped) return;
    this.#watch.start();
    this.#watch.onUp(nodeId);
  }

  /** Replicas may campaign that had to wait. */
  look(): void {
    this.#onNode(this.#options.nodeId);
  }

  onDown(nodeId: number): void {
    this.#watch.onDown(nodeId);
  }

  /** For a replica without a core. True: the message is its leader's, and leaderGone() will tell when that one is none. A late
   *  message of a silent node does not count, for nothing would take it back. */
  followSender(
    { logId, role }: Pick<Replica, "logId" | "role">,
    { type, from, to, term }: Message<unknown>,
  ): boolean {
    if (type !== "MsgApp" && type !== "MsgHeartbeat") return false;
    if (term < role.term || !this.live(nodeOf(from))) return false;
    this.leaders.follow({ logId, leader: from, member: to, term });
    return true;
  }

  /** The replica is gone. */
  forget(replica: R, logId: string): void {
    this.#pace.cancel(replica);
    this.leaders.cease(logId);
    this.leaders.unfollow(logId);
  }

  stop(): void {
    this.#stopped = true;
    this.#watch.stop();
    this.#elections?.cancel();
    this.#offers?.cancel();
  }

  bootIdOf(nodeId: number): number | null {
    const { boots } = this.#watch;
    return nodeId === this.#options.nodeId ? boots.bootId : boots.bootIdOf(nodeId);
  }

  metrics(): Readonly<Record<string, number>> {
    return { ...this.#watch.metrics(), consensus_campaigns_waiting: this.#pace.size };
  }

  #tripsOf(nodeId: number): ReadonlyMap<number, number> | undefined {
    const { trips } = this.#watch;
    return nodeId === this.#options.nodeId ? trips.own : trips.of(nodeId);
  }

  #onLeaderGone(logIds: readonly string[]): void {
    const nowMs = this.#options.world.monotonic();
    const among = logIds.length;
    for (const logId of logIds) {
      const replica = this.#options.open(logId);
      const rank = replica?.leaderGone() ?? null;
      if (rank !== null) this.#pace.add(replica!, nowMs, { rank, among });
    }
    this.#planCampaigns();
  }

  #onNode(nodeId: number): void {
    const nowMs = this.#options.world.monotonic();
    const ranks: (readonly [R, number])[] = [];
    for (const replica of this.#options.all()) {
      const rank = replica.nodeChanged(nodeId);
      if (rank !== null) ranks.push([replica, rank]);
    }
    const among = ranks.length;
    for (const [replica, rank] of ranks) this.#pace.add(replica, nowMs, { rank, among });
    this.#planCampaigns();
  }

  #planCampaigns(): void {
    const waitMs = this.#pace.waitMs(this.#options.world.monotonic());
    if (waitMs === null || this.#elections !== null || this.#stopped) return;
    this.#elections = this.#options.world.setTimer(waitMs, () => {
      this.#elections = null;
      for (const replica of this.#pace.due(this.#options.world.monotonic())) replica.campaignDue();
      this.#planCampaigns();
    });
  }

  #onFull(): void {
    if (this.fit) this.#offerTo((nodeId) => this.canLead(nodeId) && !this.fullDisks.has(nodeId));
  }

  #offer(): void {
    this.#offers?.cancel();
    this.#offers = null;
    if (this.fit || this.#stopped) return;
    this.#offerTo((nodeId) => this.canLead(nodeId));
    // Also while it leads nothing: it may still be elected where the others cannot do without it.
    this.#offers = this.#options.world.setTimer(offerAgainMs, () => this.#offer());
  }

  #offerTo(canLead: (nodeId: number) => boolean): void {
    let offered = 0;
    for (const replica of this.#options.all()) {
      if (offered === offersPerBeat) break;
      if (replica.handOver(canLead) === "offered") offered += 1;
    }
  }
}
