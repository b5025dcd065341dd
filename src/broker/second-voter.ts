// One trip to a far leader instead of two: the node that asks is itself the second voter (raft/leader-ack.ts).
//
//   asker ---- append -----------------> leader: appends, sends the entry to all, flushes
//   asker <--- entry ------------------- the asker's replica flushes it too
//   asker <--- receipt and LeaderAck --- both disks have it: the asker commits it, and answers the writer
//
// A linearizable read takes a LeaderAck too, and is served here. A node without a vote sends its appends through a voter near it.
//
// Promise: where the acknowledgement cannot be counted in time, the leader's own commit decides. The price: for half a trip a
// write is answered and not committed at the leader, so a default read elsewhere may miss it. Therefore near leaders are asked
// the usual way. Left to others: who leads, and asking again (ordered-appends.ts, partition-log.ts).

import { nearMs, type TripTimes } from "../consensus/liveness/round-trips.ts";
import { codes, doubted, refuse } from "../errors.ts";
import type { AppendOutcome, PartitionBounds } from "../partition/append.ts";
import type { Partition } from "../partition/partition.ts";
import type { Partitions } from "../partition/partitions.ts";
import type { CallRequest } from "../transport/calls.ts";
import type { World } from "../world.ts";
import type { Assignments } from "./assignments.ts";
import { appendCall, verbs, type AppendQuestion } from "./partition-verbs.ts";
import type { Asked, PeerCalls } from "./peer-calls.ts";

/** How long the replica here may take for the entry once its acknowledgement has come, ms. */
const countMs = 250;
/** A relay through which an append has failed is left out for so long, ms. */
const relayRestMs = 5_000;

export interface SecondVoterParts {
  readonly world: World;
  readonly nodeId: number;
  readonly peers: PeerCalls;
  readonly trips: TripTimes;
  readonly partitions: Partitions;
  readonly assignments: Assignments;
}

type AskedLeader = Required<Asked>;
type Body = Pick<CallRequest, "body" | "release" | "flow">;

/** The way of one log's appends that are under way. */
interface Route {
  /** 0: none. */
  readonly relay: number;
  underWay: number;
  /** Of those, with acks=all-regions: they may wait for a lost region, so nothing is held behind them. */
  forAllRegions: number;
  /** Appends that are to take another way, in order. */
  readonly held: (() => void)[];
}

const heldTooLong = refuse("request_timed_out", "Cannot append: earlier appends got no answer");

export class SecondVoter {
  readonly #parts: SecondVoterParts;
  /** By log. Appends keep their way while one is under way, or they could pass each other. */
  readonly #routes = new Map<string, Route>();
  /** By node, monotonic ms. */
  readonly #restsUntil = new Map<number, number>();
  /** Answered after one trip, and those that had to ask again. */
  readonly counters = { writes: 0, reads: 0, fallbacks: 0 };

  constructor(parts: SecondVoterParts) {
    this.#parts = parts;
  }

  /** As asking the leader, by the quickest way. Never rejects. */
  append(question: AppendQuestion, asked: AskedLeader, body: Body): Promise<AppendOutcome> {
    const { world } = this.#parts;
    const route = this.#routes.get(asked.logId);
    if (route === undefined || !this.#holds(route)) return this.#send(question, asked, body);
    const until = world.monotonic() + asked.timeoutMs;
    return new Promise((resolve) => {
      route.held.push(() => {
        const timeoutMs = until - world.monotonic();
        if (timeoutMs > 0) return resolve(this.#send(question, { ...asked, timeoutMs }, body));
        body.release?.();
        resolve(heldTooLong);
      });
    });
  }

  /** As append(), through nobody else. */
  async appendAsVoter(
    question: AppendQuestion,
    asked: AskedLeader,
    body: Body,
  ): Promise<AppendOutcome> {
    const { peers } = this.#parts;
    // Who copies a log asks the leader for its end, and goes on there.
    const mayCount = question.acks === "all" && question.conditions?.copiedIn === undefined;
    const here = mayCount ? this.voterHere(asked) : null;
    if (here === null) return await peers.ask(appendCall, question, asked, body);
    const answer = await peers.ask(appendCall, { ...question, asVoter: true }, asked, body);
    if (!answer.ok || answer.leaderAck === undefined) return answer;
    const { leaderAck: entry, ...receipt } = answer;
    const isCounted = await here.replica.acks.count(entry, countMs);
    this.counters[isCounted ? "writes" : "fallbacks"] += 1;
    if (isCounted) return receipt;
    const commit = await peers.ask(verbs.awaitCommit, { entry, waitMs: asked.timeoutMs }, asked);
    return commit.ok ? receipt : doubted(commit);
  }

  /** Bounds for a linearizable read; as a rule the replica here has all below them. Null: ask the usual way. */
  async bounds(here: Partition, asked: AskedLeader): Promise<PartitionBounds | null> {
    const { peers, nodeId } = this.#parts;
    const told = await peers.ask(verbs.boundsForVoter, { nodeId }, asked);
    if (!told.ok) return null;
    if (told.leaderAck === undefined) return told.bounds;
    const isCounted = await here.replica.acks.count(told.leaderAck, countMs);
    this.counters[isCounted ? "reads" : "fallbacks"] += 1;
    if (!isCounted || (await here.replica.load()) !== null) return null;
    const own = here.bounds();
    // Conditions are checked against the log end, appends under way included.
    return { ...own, logEndOffset: Math.max(own.logEndOffset, told.bounds.logEndOffset) };
  }

  /** The replica here, if it votes and that leader is far. */
  voterHere({ to, logId }: Omit<AskedLeader, "timeoutMs">): Partition | null {
    const { partitions, trips, nodeId } = this.#parts;
    const here = (trips.tripMs(to) ?? 0) < nearMs ? null : partitions.opened(logId);
    return here?.replica.members.voters.some((one) => one.nodeId === nodeId) === true ? here : null;
  }

  #holds({ relay, forAllRegions, held }: Route): boolean {
    return held.length > 0 || (forAllRegions === 0 && this.#rests(relay));
  }

  async #send(question: AppendQuestion, asked: AskedLeader, body: Body): Promise<AppendOutcome> {
    const { peers, world } = this.#parts;
    const { logId } = asked;
    const route = this.#routes.get(logId) ?? {
      relay: this.#relayFor(asked),
      underWay: 0,
      forAllRegions: 0,
      held: [],
    };
    this.#routes.set(logId, route);
    const forAllRegions = question.acks === "all-regions" ? 1 : 0;
    route.underWay += 1;
    route.forAllRegions += forAllRegions;
    const { relay } = route;
    const isDirect = relay === 0 || relay === asked.to;
    const outcome = await (isDirect
      ? this.appendAsVoter(question, asked, body)
      : peers.ask(appendCall, { ...question, relayTo: asked.to }, { ...asked, to: relay }, body));
    if (!isDirect && !outcome.ok && codes[outcome.code].retryable)
      this.#restsUntil.set(relay, world.monotonic() + relayRestMs);
    route.forAllRegions -= forAllRegions;
    if (--route.underWay > 0) return outcome;
    this.#routes.delete(logId);
    for (const send of route.held) send();
    return outcome;
  }

  #relayFor(asked: AskedLeader): number {
    const { assignments, trips, nodeId: own } = this.#parts;
    const leaderMs = trips.tripMs(asked.to) ?? 0;
    if (leaderMs < nearMs || this.voterHere(asked) !== null) return 0;
    const voters = assignments.of(asked.logId).map(({ nodeId }) => nodeId);
    if (voters.length > 3 || voters.includes(own)) return 0;
    const isNear = (nodeId: number): boolean => (trips.tripMs(nodeId) ?? Infinity) < leaderMs / 4;
    return voters.find((nodeId) => isNear(nodeId) && !this.#rests(nodeId)) ?? 0;
  }

  #rests(nodeId: number): boolean {
    return (this.#restsUntil.get(nodeId) ?? 0) > this.#parts.world.monotonic();
  }
}
