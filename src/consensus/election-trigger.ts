// When a replica with peers campaigns, and when it hands its leadership over; a sole voter campaigns at first use.
//
//   used, no leader known    the first in the order of the voters that live at once, the second after a random 0-150 ms,
//                            the third after 150 ms more; the order begins with the log's first voter, or, where that
//                            one's node is gone, turns from log to log
//   a quorum is heard again  as the liveness paces it, where no leader is known: nodes that started together would wait for
//                            the core's timeout, because their first questions found nobody
//   leader's node gone       as the liveness paces it (node-liveness.ts); when it is used meanwhile, the first does not wait
//   election of another      not at all for a moment: that one is about to lead
//   election lost            the core's own timeout, which grows while elections fail (election-backoff.ts)
//
// Promise: no campaign of a node that should not lead, and no paced one where no quorum of nodes is heard; a campaign that is no
// longer wanted when its time has come is left out. Left to others: elections (raft/election.ts).

import type { Message, RawNode } from "../../raft/index.ts";
import type { Applier } from "./applier.ts";
import { campaignSpreadMs, campaignRank } from "./liveness/election-throttle.ts";
import { ElectionBackoff } from "./election-backoff.ts";
import { nodeOf } from "./identity.ts";
import { withMargin } from "./liveness/round-trips.ts";
import type { Payload } from "./payload.ts";
import { keptMs } from "./pending-vote-requests.ts";
import type { RaftDriver } from "./raft-driver.ts";
import type { Configurations } from "./configurations.ts";
import { isQuorum, votersOf } from "./configuration.ts";
import { hasQuorum } from "./liveness/quiescence.ts";
import type { ReplicaParts } from "./replica-context.ts";
import { successorOf } from "./liveness/successor.ts";
import { StandIn } from "./stand-in.ts";

/** At most so often for being used: elections that fail are repeated by the core's own timeout. */
const pauseMs = 1_000;
/** Whoever has reached a new term is its leader soon. Who campaigned within this time would take that one's votes away:
 *  a handover with writers at the former leader, whom they made campaign, went back and forth for seconds. */
const electingTicks = 5;
/** From the last offer of a round that nobody took to the next round. Each offer refuses proposals for an election timeout, also
 *  those that would free a full disk. */
const offersPauseMs = 5_000;
/** Ten seconds without the page of its own log that a leader waits for: its disk holds the read, or fails it each time. */
const stalledTicksMax = 100;
/** In a later term, for a replay that still waits. Without any, replicas whose replays all wait elect at each tick. */
const againTicksMax = 20;
/** From the first failed read of a client to a handover, and between handovers: no replica may do better. */
const failingMs = 10_000;
/** Failures are remembered for so long, so that a preferred leader that gets its log back gives it up at the next one. */
const failuresKeptMs = 10 * 60_000;

/** Nodes that were offered the leadership of a term, and have not taken it; when the last one was, monotonic ms. */
interface Offers {
  readonly term: number;
  readonly nodeIds: readonly number[];
  readonly at: number;
}

/** Its place among those that campaign as the liveness paces it, until due(). */
interface Turn {
  /** From 0; null: it waits for no turn. Whoever campaigned before its turn would split the votes. */
  readonly rank: number | null;
  /** The node of the leader that it has lost; 0: none. */
  readonly former: number;
  /** It grants a pre-vote that came too soon, so it waits one turn longer: else both would win theirs, and split the votes. */
  readonly isPreceded: boolean;
}

const noTurn: Turn = { rank: null, former: 0, isPreceded: false };
const noOffer: Offers = { term: 0, nodeIds: [], at: -Infinity };
const noFailure = { lastAt: -Infinity, dueAt: Infinity };

export interface ElectionTriggerParts extends ReplicaParts {
  /** Of a log that was just created: the node that shall lead it. */
  readonly preferred: number | undefined;
  readonly driver: RaftDriver;
  readonly configurations: Configurations;
  readonly changed: () => void;
}

export class ElectionTrigger {
  /** When a damaged replica campaigns all the same. */
  readonly standIn: StandIn;
  readonly #parts: ElectionTriggerParts;
  readonly #backoff = new ElectionBackoff();
  /** As soon as the core has started. */
  #wanted = false;
  #campaignedAt = -Infinity;
  /** The election of this term is over: the core began with it, or its leader was known and is gone. */
  #overTerm = 0;
  #turn = noTurn;
  /** The last pre-vote that came while a leader was known here, and until when it is worth an answer, monotonic ms. */
  #early: { readonly message: Message<Payload>; readonly until: number } | null = null;
  #offered = noOffer;
  /** The read that it last waited for as the leader, in which term, for how long, and how long it may. */
  #stalled = { read: 0, term: 0, ticks: 0, ticksMax: stalledTicksMax };
  /** When a client's read has failed last, and from when on that means a handover; monotonic ms. */
  #failures = noFailure;

  constructor(parts: ElectionTriggerParts) {
    this.#parts = parts;
    this.standIn = new StandIn(parts.context.world);
  }

  /** No campaign, also not by the core's timeout: a peer may still tell that the disk had more, or this node is unfit. Bad lanes
   *  count only where the others can do without it: all voters may stand on this side of the bad line. */
  waits(node: RawNode<unknown>): boolean {
    const { context, number } = this.#parts;
    if (node.core.role === "leader") return false;
    if (context.recollection?.waits(number) === true) return true;
    const unfit = context.liveness?.unfit ?? null;
    return unfit === "lanes" ? this.#othersCanElect(node) : unfit !== null;
  }

  /** At each tick: whether the core is to get it. */
  ticks(node: RawNode<unknown>): boolean {
    return !this.waits(node) && this.#backoff.passesTick(node);
  }

  /** The replica is used: starts the core, and an election where no leader is known. */
  use(): void {
    const node = this.#parts.driver.start();
    if (node === null) this.#wanted = true;
    else this.#ifLeaderless(node);
  }

  /** It is damaged and stays without a leader: a voter that has missed its promotion would never campaign. */
  askVoters(): void {
    const { configurations, raftId, driver } = this.#parts;
    if (driver.node !== null && !isLeaderless(driver.node)) return;
    const { index, state } = configurations;
    if (!votersOf(state).includes(raftId)) return;
    const others = this.#left().filter((id) => id !== raftId);
    if (index === 0 || others.length === 0) return;
    driver.start();
    driver.inTurn((node) => this.standIn.inquire(node, others, index));
  }

  onStarted(node: RawNode<unknown>): void {
    this.#overTerm = node.core.term;
    if (this.#wanted) this.#ifLeaderless(node);
  }

  /** Its rank among the voters that are left; null: it may not campaign. `early`: takeEarlyRequest(), to be answered next. */
  leaderGone(early: Message<Payload> | null): number | null {
    const { driver, changed } = this.#parts;
    const node = driver.start();
    if (node === null) return driver.startWanted ? this.#pace() : null;
    const { core } = node;
    if (core.role !== "follower") return null;
    this.#overTerm = core.term;
    this.#turn = { ...this.#turn, former: nodeOf(core.lead), isPreceded: isWorthy(node, early) };
    driver.guarded(() => node.forgetLeader());
    changed();
    return core.promotable() ? this.#pace() : null;
  }

  /** The core has heard the message. It ignores a pre-vote while it believes in its leader, and the voter nearest to a lost leader
   *  misses it first. That one would ask again only at the core's timeout, and with the longest log it refuses all others. */
  heard({ core }: RawNode<unknown>, message: Message<Payload>): void {
    if (message.type !== "MsgPreVote" || core.lead === 0) return;
    this.#early = { message, until: this.#parts.context.world.monotonic() + keptMs };
  }

  /** Its leader is gone: the pre-vote that came a moment too soon, once; null: none did. */
  takeEarlyRequest(): Message<Payload> | null {
    const early = this.#early;
    this.#early = null;
    const isFresh = early !== null && early.until >= this.#parts.context.world.monotonic();
    return isFresh ? early.message : null;
  }

  /** A node is heard again, or silent: the replica's rank where it knows no leader and hears a quorum; null: nothing follows. */
  nodeHeard(): number | null {
    const { node } = this.#parts.driver;
    if (node === null || !isAsking(node) || !node.core.promotable()) return null;
    return this.#hearsQuorum(node) ? this.#pace() : null;
  }

  due(): void {
    const { driver, context } = this.#parts;
    this.#turn = noTurn;
    const { node } = driver;
    if (node === null || !isAsking(node) || !this.#hearsQuorum(node)) return;
    this.#campaignedAt = context.world.monotonic();
    this.#campaign(node);
  }

  handOver(canLead: (nodeId: number) => boolean): "offered" | "waits" {
    const { driver, configurations, raftId, changed } = this.#parts;
    const { node } = driver;
    const leads = node !== null && node.core.role === "leader";
    if (!leads || configurations.isAlone(raftId)) return "waits";
    if (this.#shouldStepDown(node)) {
      driver.guarded(() => node.stepDown());
      changed();
      return "offered";
    }
    // A successor that needs this replica could not send it a record.
    const { liveness } = this.#parts.context;
    if (liveness?.isUnfitToReceive === true && !this.#othersCanElect(node)) return "waits";
    // Nor get its vote in time, for that needs a flush: nobody would lead.
    if (liveness?.isDiskSlow === true && this.#isIndispensable(node)) return "waits";
    const to = this.#nextSuccessor(node, canLead);
    if (to === 0) return "waits";
    driver.guarded(() => node.transferLeader(to));
    changed();
    return "offered";
  }

  /** At each tick: a leader that cannot read its log, for its own replay or for a follower, hands over. Only this log is handed
   *  over, for the fault may lie in one file. True: it waits for a read, so the ticks must go on. */
  watchReads({ core }: RawNode<unknown>, feed: Pick<Applier, "loaded" | "applied">): boolean {
    const { driver } = this.#parts;
    const read = feed.loaded ? driver.awaitedRead : feed.applied + 1;
    if (core.role !== "leader" || read === 0) return false;
    const [before, anew] = [this.#stalled, { read, term: core.term, ticks: 0 }];
    if (read !== before.read) this.#stalled = { ...anew, ticksMax: stalledTicksMax };
    // Its successor did no better. A handover stops the writes and throws a follower's page away; a replay goes on, and takes none.
    else if (core.term !== before.term)
      this.#stalled = { ...anew, ticksMax: feed.loaded ? 2 * before.ticksMax : againTicksMax };
    else if (++before.ticks > before.ticksMax) this.#handOverToAny();
    return true;
  }

  /** The disk has failed a client's read. Clients ask the leader, so one whose reads go on failing hands over. */
  readFailed(): void {
    const now = this.#parts.context.world.monotonic();
    const { lastAt, dueAt } = this.#failures;
    const isFirst = now - lastAt > failuresKeptMs;
    const waitsAnew = isFirst || (now >= dueAt && this.#handOverToAny() === "offered");
    this.#failures = { lastAt: now, dueAt: waitsAnew ? now + failingMs : dueAt };
  }

  #handOverToAny(): "offered" | "waits" {
    return this.handOver((nodeId) => this.#parts.context.liveness?.canLead(nodeId) === true);
  }

  /** A successor needs the very appends that do not arrive. So when an offer has failed, the others elect one among themselves,
   *  if they can: this replica's log is the longest, and it would refuse them its vote. */
  #shouldStepDown(node: RawNode<unknown>): boolean {
    const { term, leadTransferee } = node.core;
    if (this.#parts.context.liveness?.unfit !== "lanes") return false;
    return this.#offered.term === term && leadTransferee === 0 && this.#othersCanElect(node);
  }

  #othersCanElect({ core }: RawNode<unknown>): boolean {
    const { liveness } = this.#parts.context;
    return isQuorum(core.tracker.confState(), (id) => liveness?.canLead(nodeOf(id)) === true);
  }

  /** The other voters that live are no majority, and no peer reaches more nodes than this one does. */
  #isIndispensable({ core }: RawNode<unknown>): boolean {
    const { log, pendingConfIndex } = core;
    // The others may count by a change that waits for the disk here.
    if (log.applied < pendingConfIndex && pendingConfIndex <= log.committed) return false;
    const liveness = this.#parts.context.liveness!;
    if (isQuorum(core.tracker.confState(), (id) => liveness.live(nodeOf(id)))) return false;
    const peers = liveness.peers().filter(({ live }) => live);
    return peers.every(({ reachedCount = Infinity }) => reachedCount <= peers.length);
  }

  /** Voters take turns: one may ignore every offer, because it is damaged, or has applied its removal while this leader's disk
   *  hangs. */
  #nextSuccessor(node: RawNode<unknown>, canLead: (nodeId: number) => boolean): number {
    const { term } = node.core;
    const now = this.#parts.context.world.monotonic();
    const { nodeIds: tried, at } = this.#offered.term === term ? this.#offered : noOffer;
    const untried = successorOf(node, (nodeId) => canLead(nodeId) && !tried.includes(nodeId));
    if (untried === 0 && now - at < offersPauseMs) return 0;
    const to = untried === 0 ? successorOf(node, canLead) : untried;
    if (to !== 0)
      this.#offered = { term, nodeIds: [...(to === untried ? tried : []), nodeOf(to)], at: now };
    return to;
  }

  #hearsQuorum(node: RawNode<unknown>): boolean {
    const { liveness } = this.#parts.context;
    return liveness !== null && hasQuorum(node, (nodeId) => liveness.live(nodeId));
  }

  #pace(): number | null {
    this.#turn = { ...this.#turn, rank: this.#rankInTurn(this.#turn) };
    return this.#turn.rank;
  }

  /** Leaders stand near their writers, so the voters near the former leader's node come first. */
  #rankInTurn({ former, isPreceded }: Turn): number | null {
    const { logId, raftId } = this.#parts;
    const left = this.#left();
    if (!left.includes(raftId)) return null;
    const near = this.#nearest(left, former);
    const far = left.filter((id) => !near.includes(id));
    const rank = near.includes(raftId)
      ? campaignRank(logId, raftId, near)
      : near.length + campaignRank(logId, raftId, far);
    return isPreceded ? rank + 1 : rank;
  }

  #nearest(voters: readonly number[], nodeId: number): readonly number[] {
    const { liveness } = this.#parts.context;
    const trips = voters.map((id) => liveness?.tripBetween(nodeOf(id), nodeId) ?? null);
    if (!trips.every((ms) => ms !== null)) return voters;
    const msMax = withMargin(Math.min(...trips));
    return voters.filter((_, at) => trips[at] <= msMax);
  }

  /** Voters whose nodes live, this one among them if it is a voter; ascending. */
  #left(): readonly number[] {
    const { context, configurations, raftId } = this.#parts;
    const { liveness } = context;
    return configurations.state.voters.filter(
      (id) => id === raftId || liveness?.live(nodeOf(id)) === true,
    );
  }

  #rankAtUse(): number {
    const { configurations, logId, raftId, preferred, driver } = this.#parts;
    const left = this.#left();
    // One that is no voter as far as it knows has no say: the core does not let it campaign.
    if (!left.includes(raftId)) return left.length;
    const first = left.findIndex((id) => nodeOf(id) === preferred);
    if (first >= 0 && driver.node?.core.term === 0)
      return (left.indexOf(raftId) - first + left.length) % left.length;
    const isFirstLeft = left[0] === configurations.state.voters[0];
    return isFirstLeft ? left.indexOf(raftId) : campaignRank(logId, raftId, left);
  }

  #ifLeaderless(node: RawNode<unknown>): void {
    this.#wanted = false;
    const { context, raftId, driver, configurations } = this.#parts;
    if (configurations.isAlone(raftId)) {
      // It may believe in a leader that was a member once, and that nobody takes back from it.
      driver.guarded(() => takeOver(node));
      this.#parts.changed();
      return;
    }
    if (!isLeaderless(node) || this.#hasLostElection(node)) return;
    const { world } = context;
    const now = world.monotonic();
    if (now - this.#campaignedAt < pauseMs || (this.#turn.rank ?? 0) > 0) return;
    this.#campaignedAt = now;
    const rank = this.#turn.rank ?? this.#rankAtUse();
    if (rank === 0) {
      this.#campaign(node);
      return;
    }
    // Between far nodes even the second must wait until the first one's request can have arrived.
    const stepMs = context.liveness?.candidateStepMs ?? campaignSpreadMs;
    const waitMs = rank * stepMs - (1 - world.random()) * campaignSpreadMs;
    world.setTimer(waitMs, () => {
      if (driver.node === node && isLeaderless(node)) this.#campaign(node);
    });
  }

  #campaign(node: RawNode<unknown>): void {
    const { raftId, driver, configurations, changed } = this.#parts;
    const mayNot = this.waits(node) || this.#isElecting(node);
    if (mayNot && !configurations.isAlone(raftId)) return;
    driver.guarded(() => node.campaign());
    changed();
  }

  /** Only the core's random timeout tries again: two far voters that were used at a steady pace split their votes for minutes. */
  #hasLostElection({ core }: RawNode<unknown>): boolean {
    const stood = core.term !== this.#overTerm && core.vote === core.id;
    return stood && core.log.lastTerm() < core.term;
  }

  /** Another replica reached this term a moment ago, and nobody has led in it yet. */
  #isElecting({ core }: RawNode<unknown>): boolean {
    return core.term !== this.#overTerm && core.electionElapsed < electingTicks;
  }
}

/** No leader is to be waited for: no effect on one that leads. */
export function takeOver(node: RawNode<unknown>): void {
  node.forgetLeader();
  node.campaign();
}

/** The pre-vote's sender wants to lead, and has the term and the log for it. */
function isWorthy({ core }: RawNode<unknown>, request: Message<Payload> | null): boolean {
  if (request === null || request.context !== 0 || request.term <= core.term) return false;
  return core.log.isUpToDate({ index: request.index, term: request.logTerm });
}

/** It knows no leader, and has not raised its term: asking once more costs the others nothing. */
function isAsking(node: RawNode<unknown>): boolean {
  return isLeaderless(node) || node.core.role === "preCandidate";
}

function isLeaderless(node: RawNode<unknown>): boolean {
  return node.core.lead === 0 && node.core.role === "follower";
}
