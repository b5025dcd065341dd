// Which node leads one partition, as far as this node knows, and finding out when it does not.
//
//   now()      the replica here says (it hears its leader), else what an answer said last; null: unknown
//   moved()    "I do not lead" or no connection: that node is passed over for a moment, the leader that it named is next
//   find()     asks: the preferred replica first, so that a new log's first election is the one that the placement
//              wants, then the replica here, then the other nodes of the assignment in turn
//   offline()  no leader, and none worth waiting for: no majority is in reach, or searches with one have failed for vainMsMax
//
// Promise: a search pauses between its rounds, however fast every answer comes; one search a partition at a time. A
// wrong answer costs a refusal, never a wrong write: the node that is asked knows whether it leads.

import type { Role } from "../consensus/replica.ts";
import { refuse, type Refusal } from "../errors.ts";
import { majorityOf } from "../majority.ts";
import type { Partition } from "../partition/partition.ts";
import { sleep, type Timer, type World } from "../world.ts";
import type { Assignments } from "./assignments.ts";
import { stopping, type Shutdown } from "./shutdown.ts";
import { leaderCall } from "./partition-verbs.ts";
import type { PeerCalls } from "./peer-calls.ts";
import { unknownLog } from "./unknown-names.ts";

/** A node that refused is passed over for this long, ms: an election takes longer. */
const passedOverMs = 200;
/** The replica here refuses while it hands over, which takes a few round trips, ms. */
const handingOverMs = 10;
/** How long one node is asked to wait for an election before the next one is asked, ms ... */
const askMs = 1_000;
/** ... and what its answer may take on top. */
const answerMs = 500;
/** Between two rounds that found nothing, ms. */
const pauseMs = 20;
/** After so much searching in vain a partition is offline, ms: more than a slow election, for a refusal can make kafkajs drop records. */
const vainMsMax = 8_000;
/** A node without a replica hears of no election, so it repeats a search in vain after so long, ms. */
const againMs = 5_000;

export interface FinderParts {
  readonly world: World;
  readonly shutdown: Shutdown;
  readonly peers: PeerCalls;
  readonly assignments: Assignments;
  /** Whether packets reach another node now. */
  readonly reachable: (nodeId: number) => boolean;
  /** Opens the replica here, if one belongs here: null, or a promise of that, or of why nobody can lead. */
  readonly open: () => Promise<Refusal | null> | null;
  /** Why no leader can be reached from this region; null: one may be. */
  readonly cutOff?: () => Refusal | null;
  /** This node's journal writes nothing. Left out: it does. */
  readonly hasStorageFailed?: () => boolean;
}

interface Patience {
  /** It also ends with what offline() says. */
  readonly skipsOffline?: boolean;
  /** Once it is aborted, time is over at the next heard(). */
  readonly signal?: AbortSignal;
}

export class LeaderFinder {
  readonly logId: string;
  readonly #parts: FinderParts;
  readonly #nodeId: number;
  /** The replica here, when there is one and it is open. Set by the owner. */
  here: Partition | null = null;
  /** What an answer said last, and the role of the replica here at that time. */
  #told: { readonly leader: number | null; readonly role: Role | undefined } | null = null;
  /** The last leader that told of the log itself. */
  #confirmed: { readonly leader: number; readonly leaderEpoch: number } | null = null;
  /** Node id -> until when it is passed over, monotonic ms. */
  readonly #passedOver = new Map<number, number>();
  #searching: Promise<Refusal | null> | null = null;
  /** Who waits for the search. A race with a promise that lives long would keep each of them. null: nobody; an
   *  emptied set keeps 256 bytes. */
  #waiting: Set<(refusal: null) => void> | null = null;
  /** How long the last rounds have searched in vain with a majority in reach, ms. null: none has failed since a leader was known. */
  #vainMs: number | null = null;
  #again: Timer | null = null;
  /** Searches begun. */
  searches = 0;

  constructor(parts: FinderParts, logId: string) {
    this.#parts = parts;
    this.#nodeId = parts.assignments.nodeId;
    this.logId = logId;
  }

  /** Node id of a leader that can be asked, or null. Cost: a few comparisons. */
  now(): number | null {
    const leader = this.#askable();
    if (leader !== null) this.#vainMs = null;
    return leader;
  }

  #askable(): number | null {
    const { here } = this;
    if (here !== null) {
      if (here.isConfirmedLeader && !this.#isPassedOver(this.#nodeId)) return this.#nodeId;
      const { leaderId } = here.replica.role;
      if (leaderId !== 0 && leaderId !== this.#nodeId && !this.#isPassedOver(leaderId))
        return leaderId;
    }
    const told = this.#leaderHint ?? this.#hintAfterFailure;
    if (told === null || told === this.#nodeId || this.#isPassedOver(told)) return null;
    return told;
  }

  /** Somebody wanted a leader, and there is none yet. For a person: sooner than offline(), and it begins no search. */
  get leaderless(): boolean {
    if (this.#vainMs === null || this.now() !== null) return false;
    return this.#vainMs >= askMs || !this.#reachesMajority();
  }

  /** Like now(), for a person: also a leader that was passed over for a moment. */
  known(): number | null {
    const leaderId = this.here?.replica.role.leaderId ?? 0;
    if (leaderId !== 0) return leaderId;
    // Whether this node leads, only its replica can say: a hint outlives the term.
    return this.#leaderHint === this.#nodeId ? null : this.#leaderHint;
  }

  /** A leader's node id as soon as one is known; not_leader_or_follower when time is over, unknown_topic_or_partition
   *  when the metadata has no such log, shutting_down. */
  async find(
    timeoutMs: number,
    { skipsOffline, signal }: Patience = {},
  ): Promise<number | Refusal> {
    const { world, assignments, shutdown } = this.#parts;
    const until = world.monotonic() + timeoutMs;
    for (;;) {
      const known = this.now();
      if (known !== null) return known;
      if (shutdown.isOver) return stopping();
      if (assignments.of(this.logId).length === 0) return unknownLog(this.logId);
      const hopeless = this.#parts.cutOff?.() ?? (skipsOffline ? this.offline() : null);
      if (hopeless) return hopeless;
      const left = until - world.monotonic();
      if (left <= 0 || signal?.aborted === true)
        return this.#nobody(`could be reached within ${Math.round(timeoutMs)} ms`);
      const refusal = await this.#atMost(left, this.#sharedSearch());
      if (refusal !== null) return refusal;
    }
  }

  /** Why a leader is not worth waiting for; a search then goes on in the background. null: there is one, or an election may bring one. */
  offline(): Refusal | null {
    const { assignments, cutOff } = this.#parts;
    const leader = this.now();
    if (leader !== null && !this.#isAway(leader)) return null;
    if (assignments.of(this.logId).length === 0) return null;
    if ((this.#vainMs ?? 0) < vainMsMax && this.#reachesMajority()) return null;
    if (leader !== null) this.moved(leader, null);
    void this.#sharedSearch();
    return cutOff?.() ?? this.#nobody("can be reached");
  }

  /** A leader that this node hears is known. One that it does not hear is forgotten: nothing else may correct an old answer. */
  checkReach(): boolean {
    const leader = this.now();
    if (leader === null || !this.#isAway(leader)) return leader !== null;
    this.moved(leader, null);
    return false;
  }

  /** find(), for who only names the leader to a client: no refusal would ever correct what an answer said last. */
  findAnew(timeoutMs: number): Promise<number | Refusal> {
    if (this.here === null) this.#leaderHint = null;
    return this.find(timeoutMs);
  }

  /** The replica here may have heard of another leader, or the node stops: who searches looks again. */
  heard(): void {
    // Else failed searches would count against the next election, unless somebody asks in between.
    if (this.#vainMs !== null) this.now();
    if (this.#again !== null && this.#parts.shutdown.isOver) this.#again.cancel();
    if (this.#waiting !== null) for (const wake of this.#waiting) wake(null);
  }

  /** Another node than `from` may be able to do what that one refused. */
  hasMoved(from: number, { code }: Refusal): boolean {
    if (code === "not_leader_or_follower" || code === "node_unreachable") return true;
    if (from === this.#nodeId) return false;
    // It has not heard of the topic yet, or is about to stop.
    const isKnownHere = this.#parts.assignments.of(this.logId).length > 0;
    return code === "shutting_down" || (code === "unknown_topic_or_partition" && isKnownHere);
  }

  /** That node does not lead, or cannot be reached; `leader` is who does, as it believes. */
  moved(from: number, leader: number | null): void {
    const ms = from === this.#nodeId ? handingOverMs : passedOverMs;
    this.#passedOver.set(from, this.#parts.world.monotonic() + ms);
    if (this.#told?.leader === from) this.#leaderHint = null;
    if (leader !== null && leader !== from) this.#leaderHint = leader;
  }

  /** The replica here was dropped. What was told before it came would count again, and two nodes could name each other. */
  forget(): void {
    this.#told = null;
  }

  /** That node has just told that it leads. */
  confirmed(leader: number, leaderEpoch: number): void {
    this.#leaderHint = leader;
    this.#confirmed = { leader, leaderEpoch };
    this.#vainMs = null;
  }

  /** The epoch that known() told last; -1: it has told none. */
  get confirmedEpoch(): number {
    return this.#confirmed?.leader === this.known() ? this.#confirmed.leaderEpoch : -1;
  }

  /** For a request that only this node may answer: who leads. */
  elsewhere(leader: number): Refusal {
    const { role } = this.here?.replica ?? {};
    const leaderEpoch = role?.leaderId === leader ? role.term : 0;
    const detail = `Partition ${this.#parts.assignments.nameOf(this.logId)} is led by node ${leader}`;
    return refuse("not_leader_or_follower", detail, { members: { leader, leaderEpoch } });
  }

  /** Void once the replica here has learnt something newer, such as that its leader is gone. */
  get #leaderHint(): number | null {
    const told = this.#told;
    return told !== null && told.role === this.here?.replica.role ? told.leader : null;
  }

  set #leaderHint(leader: number | null) {
    this.#told = { leader, role: this.here?.replica.role };
  }

  /** A replica that cannot write forgets its leader at each message from it, which says nothing about that leader. */
  get #hintAfterFailure(): number | null {
    return this.#told !== null && this.#parts.hasStorageFailed?.() ? this.#told.leader : null;
  }

  #sharedSearch(): Promise<Refusal | null> {
    return (this.#searching ??= this.#search().finally(() => {
      this.#searching = null;
    }));
  }

  /** One round. Ends early only when now() has an answer, or with why nobody can lead. */
  async #search(): Promise<Refusal | null> {
    this.searches += 1;
    const opening = this.#parts.open();
    const refusal = opening === null ? null : await opening;
    const isGone = this.#parts.assignments.of(this.logId).length === 0;
    if (refusal !== null || isGone || this.now() !== null) return refusal;
    const { world, shutdown } = this.#parts;
    const [began, hadMajority] = [world.monotonic(), this.#reachesMajority()];
    await this.#askAround();
    if (this.now() === null && !shutdown.isOver) await sleep(world, pauseMs * (1 + world.random()));
    if (this.now() !== null || shutdown.isOver) return null;
    if (hadMajority && this.#reachesMajority()) this.#countVain(world.monotonic() - began);
    else this.#vainMs = 0;
    return null;
  }

  #countVain(ms: number): void {
    this.#vainMs = (this.#vainMs ?? 0) + ms;
    if (this.here !== null) return;
    this.#again ??= this.#parts.world.setTimer(againMs, () => {
      this.#again = null;
      if (this.#vainMs !== null) void this.#sharedSearch();
    });
  }

  async #askAround(): Promise<void> {
    const nodes = this.#parts.assignments.nodesToAsk(this.logId);
    const { here } = this;
    // The others too: after a restore the replica here may know no voters, and theirs sleep until they are asked.
    for (const nodeId of new Set([nodes[0], this.#nodeId, ...nodes])) {
      if (nodeId !== this.#nodeId) await this.#ask(nodeId);
      else if (here !== null) await this.#askHere(here);
      if (this.now() !== null) return;
    }
  }

  async #askHere(here: Partition): Promise<void> {
    try {
      const leader = await here.replica.leader(askMs);
      if (leader !== this.#nodeId) this.#leaderHint = leader;
    } catch {
      // No election has succeeded yet; the search goes on, or its time is over.
    }
  }

  async #ask(nodeId: number): Promise<void> {
    const asked = { to: nodeId, logId: this.logId, timeoutMs: askMs + answerMs };
    // One that is down, or too busy, says nothing: the next one is asked.
    const question = { waitMs: askMs, isFirstRound: this.#vainMs === null };
    const answer = await this.#parts.peers.ask(leaderCall, question, asked);
    if (answer.ok && answer.leader > 0) this.#leaderHint = answer.leader;
  }

  /** A replica that is to take another's place does not vote yet, and must not make up for that one. */
  #reachesMajority(): boolean {
    const { assignments } = this.#parts;
    const away = assignments.nodesToAsk(this.logId).filter((nodeId) => this.#isAway(nodeId));
    const voters = assignments.of(this.logId);
    return voters.length - away.length >= majorityOf(voters.length);
  }

  #isAway(nodeId: number): boolean {
    return nodeId !== this.#nodeId && !this.#parts.reachable(nodeId);
  }

  #isPassedOver(nodeId: number): boolean {
    const until = this.#passedOver.get(nodeId);
    if (until === undefined) return false;
    if (until > this.#parts.world.monotonic()) return true;
    this.#passedOver.delete(nodeId);
    return false;
  }

  async #atMost(ms: number, work: Promise<Refusal | null>): Promise<Refusal | null> {
    const { promise: woken, resolve } = Promise.withResolvers<null>();
    const timer = this.#parts.world.setTimer(ms, () => resolve(null));
    const waiting = (this.#waiting ??= new Set());
    waiting.add(resolve);
    const first = await Promise.race([work, woken]);
    waiting.delete(resolve);
    if (waiting.size === 0) this.#waiting = null;
    timer.cancel();
    return first;
  }

  #nobody(reached: string): Refusal {
    const detail = `Partition ${this.#parts.assignments.nameOf(this.logId)} has no leader that ${reached}; ${this.whyLeaderless()}`;
    return refuse("not_leader_or_follower", detail, { retryAfterMs: 1_000 });
  }

  /** For a person, behind a semicolon: where the replicas are, and which of them this node does not reach. */
  whyLeaderless(): string {
    const { assignments } = this.#parts;
    const nodes = assignments.nodesToAsk(this.logId);
    const wanted = assignments.of(this.logId).map(({ nodeId }) => nodeId);
    const leaving = nodes.filter((nodeId) => !wanted.includes(nodeId));
    const away = nodes.filter((nodeId) => this.#isAway(nodeId));
    const reach =
      away.length > 0
        ? `Node ${this.#nodeId} has no connection to node ${away.join(" and ")}`
        : "All can be reached";
    // One that is out of reach may well lead the others: no reason to give up data. One that leaves may be gone for good.
    const advice = away.some((nodeId) => wanted.includes(nodeId))
      ? ""
      : `. If this lasts though their disks have room, too many replicas are ${away.length > 0 ? "down or " : ""}damaged: rivulet cluster recover shows what is left`;
    // Who votes during a move, only the log itself can tell.
    const majority =
      leaving.length > 0
        ? ` and leaving node ${leaving.join(", ")}, and a majority of those that vote`
        : ", and a majority of them";
    return `its replicas are on node ${wanted.join(", ")}${majority} must run. ${reach}${advice}`;
  }
}
