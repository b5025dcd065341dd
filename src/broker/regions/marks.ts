// How old a replica is, without comparing clocks. A mark says: when this node asked, the leader's log ended at this index.
//
//   follower, at t --"what has changed?"--> leader's node --[log, last index]...--> follower
//   age = now - t of the newest mark whose index is committed here
//
// Promise: a replica of age A has every write that was acknowledged more than A ago. After an election that the old leader has
// not heard of, that may be wrong by the silence of heartbeats, a second. One call a peer, whatever the number of logs.
//
// Why indexes, and not a packet behind the entries in their lane: small packets pass large ones there, catching up takes
// another lane, and a busy follower drops entries.

import { decodeUtf8, encodeUtf8 } from "../../bytes/unicode.ts";
import type { Controller } from "../../cluster/controller.ts";
import { raftIdOf } from "../../consensus/identity.ts";
import type { Replica, ReplicaHost } from "../../consensus/replica.ts";
import { majorityOf } from "../../majority.ts";
import type { CallResult, Calls, IncomingCall } from "../../transport/calls.ts";
import type { Timer, World } from "../../world.ts";
import { flag, list, nullable, number, pair, shape, text } from "../call-fields.ts";
import type { RegionMap } from "./region-map.ts";

/** Between two questions to a node, ms: while ages of its logs are wanted, and else, in a cluster of several regions. There the
 *  `metadata` stays under a second old with a trip of 300 ms, or bounded=1s would cost trips after a rest even at a topic's leader. */
const periodMs = { wanted: 150, metadata: 650, idle: 2_000 };
const wantedForMs = 30_000;
const timeoutMs = 5_000;
/** Kept for a replica that lags. */
const marksMax = 8;

const verb = "marks";
/** `since`: the serial of the last question whose answer arrived. */
const questionIn = shape({ serial: number, since: number });
/** An index of null: the node vouches for that log no more. `isWhole`: nor for any that is left out. */
const answerIn = shape({ isWhole: flag, rows: list(pair(text, nullable(number)), Infinity) });

interface Mark {
  readonly index: number;
  /** Monotonic, ms. */
  readonly at: number;
}

/** What one node has told another one: last indexes by log id. */
interface Told {
  serial: number;
  readonly ends: Map<string, number>;
}

interface Leader extends Told {
  /** The time of all marks in `ends`. */
  markedAt: number;
  askedAt: number;
  wantedAt: number;
  isAsked: boolean;
}

interface MarksParts {
  readonly world: World;
  readonly nodeId: number;
  readonly host: Pick<ReplicaHost, "peers" | "led" | "replica">;
  readonly controller: Pick<Controller, "replica">;
  readonly calls: Calls;
  readonly map: RegionMap;
  /** Called before each round of questions: among regions, every two seconds at least. */
  readonly onRound: () => void;
}

export class Marks {
  readonly #parts: MarksParts;
  /** Both by node id. */
  readonly #leaders = new Map<number, Leader>();
  readonly #followers = new Map<number, Told>();
  /** Marks that newer ones have replaced, oldest first. */
  readonly #earlier = new WeakMap<Replica, readonly Mark[]>();
  /** When trustedAgeMs() first found no age, monotonic ms. */
  readonly #unknownSince = new WeakMap<Replica, number>();
  #timer: Timer | null = null;
  /** A node that was never read does not pay for fresh metadata. */
  #wantsMetadata = false;
  #isClosed = false;

  constructor(parts: MarksParts) {
    this.#parts = parts;
    parts.calls.serve(verb, (call) => Promise.resolve(this.#answer(call)));
  }

  /** Of the oldest, ms; Infinity: not known. Cost: O(peers) each. */
  ageMs(replicas: readonly Replica[]): number {
    const now = this.#parts.world.monotonic();
    const steady = this.#steadyNodes();
    const isAlone = this.#parts.host.peers().length === 0;
    let oldest = now;
    for (const replica of replicas) {
      if (!isAlone) this.#want(replica.role.leaderId, now);
      if (vouches(replica, steady)) continue;
      oldest = Math.min(oldest, this.#completeAt(replica));
    }
    return Math.ceil(now - oldest);
  }

  /** It leads, and can have missed no election but one of the last second. Cost: O(peers). */
  isSurelyLed(replica: Replica): boolean {
    return vouches(replica, this.#steadyNodes());
  }

  /** Of this node's replica of the controller's log. */
  metadataAgeMs(): number {
    this.#wantsMetadata = true;
    return this.ageMs([this.#parts.controller.replica]);
  }

  /** For a reader whom the leader has sent here: until a first mark is reached, the age counts from the first such reader. A
   *  replica that is cut off or stuck never reaches one. */
  trustedAgeMs(replica: Replica): number {
    const ageMs = this.ageMs([replica]);
    if (ageMs < Infinity) return ageMs;
    const now = this.#parts.world.monotonic();
    if (!this.#unknownSince.has(replica)) this.#unknownSince.set(replica, now);
    return now - this.#unknownSince.get(replica)!;
  }

  /** Begins to ask if the cluster has several regions: an age must be known before a region is cut off. Idempotent. */
  start(): void {
    if (this.#timer === null && this.#parts.map.areSeveral) this.#tick();
  }

  close(): void {
    this.#isClosed = true;
    this.#timer?.cancel();
  }

  #completeAt(replica: Replica): number {
    let newest = -Infinity;
    for (const { index, at } of this.#earlier.get(replica) ?? [])
      if (has(replica, index)) newest = Math.max(newest, at);
    for (const { ends, markedAt } of this.#leaders.values()) {
      const index = ends.get(replica.logId);
      if (index !== undefined && has(replica, index)) newest = Math.max(newest, markedAt);
    }
    return newest;
  }

  #want(nodeId: number, now: number): void {
    if (nodeId === 0) return;
    const leader = this.#leader(nodeId);
    const wasIdle = now - leader.wantedAt >= wantedForMs;
    leader.wantedAt = now;
    if (wasIdle) this.#tick();
  }

  #tick(): void {
    const { world, host, nodeId: own } = this.#parts;
    this.#timer?.cancel();
    this.#timer = null;
    if (this.#isClosed) return;
    this.#parts.onRound();
    const now = world.monotonic();
    let nextMs = Infinity;
    // This node too: a leader that is cut off needs its own last mark.
    for (const { nodeId, hearsUs } of [{ nodeId: own, hearsUs: true }, ...host.peers()]) {
      const leader = this.#leader(nodeId);
      const isWanted = now - leader.wantedAt < wantedForMs;
      const everyMs = isWanted ? periodMs.wanted : this.#restingPeriodMs(nodeId);
      nextMs = Math.min(nextMs, everyMs);
      const isDue = isWanted || now - leader.askedAt > everyMs - periodMs.wanted;
      if (isDue && hearsUs && !leader.isAsked) void this.#ask(nodeId, leader);
    }
    if (nextMs < Infinity) this.#timer = world.setTimer(nextMs, () => this.#tick());
  }

  #restingPeriodMs(nodeId: number): number {
    const { map, controller } = this.#parts;
    if (!map.areSeveral) return Infinity;
    const isOfMetadata = this.#wantsMetadata && nodeId === controller.replica.role.leaderId;
    return isOfMetadata ? periodMs.metadata : periodMs.idle;
  }

  async #ask(to: number, leader: Leader): Promise<void> {
    const { world, calls, nodeId } = this.#parts;
    leader.askedAt = world.monotonic();
    const head = { serial: world.random(), since: leader.serial };
    if (to === nodeId) return this.#take(leader, head.serial, this.#changes(to, head));
    leader.isAsked = true;
    try {
      const { body } = await calls.call({ to, verb, head, timeoutMs });
      this.#take(leader, head.serial, answerIn(JSON.parse(decodeUtf8(body) ?? ""), verb));
    } catch {
      // Its logs grow older until it answers.
    }
    leader.isAsked = false;
  }

  #take(leader: Leader, serial: number, { isWhole, rows }: ReturnType<typeof answerIn>): void {
    if (isWhole) for (const logId of leader.ends.keys()) this.#retire(leader, logId);
    for (const [logId, index] of rows) {
      this.#retire(leader, logId);
      if (index !== null) leader.ends.set(logId, index);
    }
    leader.serial = serial;
    leader.markedAt = leader.askedAt;
  }

  #retire({ ends, markedAt: at }: Leader, logId: string): void {
    const index = ends.get(logId);
    const replica = this.#parts.host.replica(logId);
    ends.delete(logId);
    if (index === undefined || replica === null) return;
    const marks = [...(this.#earlier.get(replica) ?? []), { index, at }].sort(
      (a, b) => a.at - b.at,
    );
    const reached = Math.max(
      0,
      marks.findLastIndex((mark) => has(replica, mark.index)),
    );
    this.#earlier.set(replica, marks.slice(reached, reached + marksMax));
  }

  /** In the body: a head has no room for thousands of logs. */
  #answer({ from, head }: IncomingCall): CallResult {
    const changes = this.#changes(from, questionIn(head, verb));
    return { head: {}, body: [encodeUtf8(JSON.stringify(changes))] };
  }

  /** Cost: O(open replicas). */
  #changes(
    asker: number,
    { serial, since }: ReturnType<typeof questionIn>,
  ): ReturnType<typeof answerIn> {
    const told = this.#followers.get(asker);
    const isWhole = told?.serial !== since;
    const ends = isWhole ? new Map<string, number>() : told.ends;
    this.#followers.set(asker, { serial, ends });
    const { host } = this.#parts;
    const steady = this.#steadyNodes();
    const isAsker = ({ nodeId }: { readonly nodeId: number }): boolean => nodeId === asker;
    const isTold = (replica: Replica | null): boolean =>
      replica !== null &&
      (replica.members.voters.some(isAsker) || replica.members.learners.some(isAsker)) &&
      vouches(replica, steady);
    const rows: [string, number | null][] = [];
    let count = 0;
    for (const replica of host.led()) {
      if (!isTold(replica)) continue;
      count += 1;
      // Not the commit index: a write may be acknowledged before its leader knows that it is committed.
      const { logId, lastIndex } = replica;
      if (ends.get(logId) === lastIndex) continue;
      ends.set(logId, lastIndex);
      rows.push([logId, lastIndex]);
    }
    for (const logId of count < ends.size ? ends.keys() : [])
      if (!isTold(host.replica(logId)) && ends.delete(logId)) rows.push([logId, null]);
    return { isWhole, rows };
  }

  #steadyNodes(): readonly number[] {
    const { host, nodeId } = this.#parts;
    return [nodeId, ...host.peers().flatMap((peer) => (peer.isSteady ? [peer.nodeId] : []))];
  }

  #leader(nodeId: number): Leader {
    if (!this.#leaders.has(nodeId)) {
      const never = { markedAt: -Infinity, askedAt: -Infinity, wantedAt: -Infinity };
      this.#leaders.set(nodeId, { serial: -1, ends: new Map(), isAsked: false, ...never });
    }
    return this.#leaders.get(nodeId)!;
  }
}

const has = ({ commitIndex }: Replica, index: number): boolean => commitIndex >= index;

/** It leads, and a majority has heard its node within the last second; while voters change, all of them. */
function vouches(
  { ready, members: { voters, joint }, identity }: Replica,
  steady: readonly number[],
): boolean {
  // A replica that is being copied may find its node's former one as the only voter.
  if (voters.length === 1) return raftIdOf(voters[0]) === raftIdOf(identity);
  let heard = 0;
  for (const { nodeId } of voters) if (steady.includes(nodeId)) heard += 1;
  return ready && (joint ? heard === voters.length : heard >= majorityOf(voters.length));
}
