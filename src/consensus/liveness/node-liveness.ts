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
import { nodeOf } from "../identity.ts";
import type { Replica } from "../replica.ts";
import type { Timer } from "../../world.ts";
import { ElectionThrottle } from "./election-throttle.ts";
import type { Leadership } from "./leader-table.ts";
import { heartbeatMs } from "./failure-detector.ts";
import { NodeHeartbeats, type NodeHeartbeatsOptions } from "./node-heartbeats.ts";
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

export interface NodeLivenessOptions<R extends LivenessListener> extends Omit<
  NodeHeartbeatsOptions,
  "events"
> {
  /** The replica here with this raft id; null: it is not here. */
  readonly find: (logId: string, raftId: number) => R | null;
  /** The open replica of the log. */
  readonly open: (logId: string) => R | null;
  readonly all: () => Iterable<R>;
  /** Whether a node is heard and hears this one changed. */
  readonly onReach: (nodeId: number, reached: boolean) => void;
}

export class NodeLiveness<R extends LivenessListener> extends NodeHeartbeats {
  readonly #options: NodeLivenessOptions<R>;
  readonly #pace: ElectionThrottle<R>;
  #elections: Timer | null = null;
  #offers: Timer | null = null;
  #stopped = false;

  constructor(options: NodeLivenessOptions<R>) {
    super({
      ...options,
      events: {
        onLeaderGone: (logIds) => this.#onLeaderGone(logIds),
        onLeaderTold: (row) => options.find(row.logId, row.member)?.leaderTold(row),
        onNode: (node) => this.#onNode(node),
        onReach: options.onReach,
        onFitness: () => this.#offer(),
        onFull: () => this.#onFull(),
      },
    });
    this.#options = options;
    this.#pace = new ElectionThrottle(
      () => options.world.random(),
      () => this.candidateStepMs,
    );
  }

  /** Unfit for a flush that may still end. */
  get isDiskSlow(): boolean {
    return this.unfit === "flush" && this.#options.health().oldestFlushMs < hungFlushMs;
  }

  isUnfit(nodeId: number): boolean {
    return nodeId === this.#options.nodeId ? !this.fit : this.live(nodeId) && !this.canLead(nodeId);
  }

  /** As TripTimes tells it. */
  tripBetween(from: number, to: number): number | null {
    return from === to ? 0 : (this.#tripsOf(from)?.get(to) ?? this.#tripsOf(to)?.get(from) ?? null);
  }

  /** To a node that lives, ms. Cost: O(peers). */
  get longestTripMs(): number {
    let longest = 0;
    for (const [nodeId, ms] of this.trips.own) if (ms > longest && this.live(nodeId)) longest = ms;
    return longest;
  }

  get candidateStepMs(): number {
    return timeoutMs("candidateStep", this.longestTripMs);
  }

  /** The first connection begins the watch: a node alone has nobody to tell. */
  override onUp(nodeId: number): void {
    if (this.#stopped) return;
    this.start();
    super.onUp(nodeId);
  }

  /** Replicas may campaign that had to wait. */
  look(): void {
    this.#onNode(this.#options.nodeId);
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

  override stop(): void {
    this.#stopped = true;
    super.stop();
    this.#elections?.cancel();
    this.#offers?.cancel();
  }

  override metrics(): Readonly<Record<string, number>> {
    return { ...super.metrics(), consensus_campaigns_waiting: this.#pace.size };
  }

  #tripsOf(nodeId: number): ReadonlyMap<number, number> | undefined {
    return nodeId === this.#options.nodeId ? this.trips.own : this.trips.of(nodeId);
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
    if (waitMs === null || this.#stopped) return;
    this.#elections?.cancel();
    this.#elections = this.#options.world.setTimer(waitMs, () => {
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
