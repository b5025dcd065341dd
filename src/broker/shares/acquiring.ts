// One request for records of many partitions, at any node: asks their leaders in turn, and waits when none has any.
//
//   due --asked--> something: the answer
//    ^  \--------> nothing: quiet, until its leader tells      \--> trouble: later, on a timer
//    \_________________________________________________________/
//
// Promise: the first partition is drawn by lot, so none starves; a quiet one is not asked; a partition without a leader holds
// up the others for a moment at most, and a silent leader uses up a tenth of their leases at most. Left to others: being woken (waits.ts), what the leader does (led-shares.ts).

import { lengthOf } from "../../bytes/join.ts";
import { codes, type Refusal } from "../../errors.ts";
import type { ShareConfigs } from "../../groups/share/share-configs.ts";
import type { Place } from "../../shares/state-machine.ts";
import { nextTurn, type Timer, type World } from "../../world.ts";
import type { Where } from "../broker.ts";
import type { PartitionLog } from "../partition-log.ts";
import { leaderIn } from "../partition-verbs.ts";
import { stopping, type Shutdown } from "../shutdown.ts";
import type { Topic, Topics } from "../topics.ts";
import { unknownPartition } from "../unknown-names.ts";
import type { Waiter } from "../wait-room.ts";
import type { KnownGroups } from "./known-groups.ts";
import type { LeaseRequest } from "../shares.ts";
import { tooLate } from "./led-share.ts";
import { countOf } from "./led-shares.ts";
import { acquireMs, keyOf, patience, returnsOfAll } from "./share-calls.ts";
import type { Answer, Ask, Demand, Question, Taken } from "./share-calls.ts";
import { acknowledge } from "./settling.ts";
import type { Wait, Waits } from "./waits.ts";

/** How long an election is waited for in one round, ms. */
const electionMs = 1_000;
/** After trouble, ms. */
const laterMs = 500;
/** Rounds that follow at once where leaders were elsewhere. */
const movesMax = 3;
/** So long a request goes on over aborted records, though it does not wait, ms. */
const passingMs = 1_000;

export interface AcquiringParts {
  readonly world: World;
  readonly nodeId: number;
  readonly shutdown: Shutdown;
  readonly topics: Topics;
  readonly known: KnownGroups;
  readonly waits: Waits;
  readonly ask: Ask;
  readonly reaches: (nodeId: number) => boolean;
}

export interface Wanted {
  readonly groupId: string;
  readonly where: Where;
  readonly places: readonly Place[];
  readonly from?: LeaseRequest["from"];
  readonly signal?: LeaseRequest["signal"];
  readonly onAsked?: LeaseRequest["onAsked"];
  /** What is asked for, by the group's configs as they are. */
  readonly demand: (configs: ShareConfigs) => Demand;
}

export interface Acquired {
  readonly ok: true;
  /** Those that brought something, or were refused for good; with "here" also those that are led elsewhere. */
  readonly partitions: readonly (Place & { readonly outcome: Taken | Refusal })[];
  readonly leaseMs: number;
}

/** One partition of the request. */
interface Source extends Omit<Wait, "order"> {
  readonly place: Place;
  readonly topic: Topic;
  readonly log: PartitionLog;
  order: string;
  state: "due" | "asked" | "quiet" | "later";
  trouble: Refusal | null;
}

export class Acquiring {
  readonly #parts: AcquiringParts;
  readonly #wanted: Wanted;
  readonly #sources: Source[] = [];
  readonly #partitions: Acquired["partitions"][number][] = [];
  /** Those whose leader had more to read when it answered. */
  readonly #cutShort = new Set<Source>();
  /** null: it does not wait, or not yet. */
  #waiter: Waiter | null = null;
  #later: Timer | null = null;
  #leaseMs = 0;
  #records = 0;
  #bytes = 0;

  constructor(parts: AcquiringParts, wanted: Wanted) {
    this.#parts = parts;
    this.#wanted = wanted;
    const { places } = wanted;
    const first = Math.floor(parts.world.random() * places.length);
    for (const place of [...places.slice(first), ...places.slice(0, first)]) this.#add(place);
  }

  /** `wait`: called when there is nothing at once; null: no wait is wanted. The caller makes the waiter leave. */
  async run(wait: () => Waiter | Refusal | null): Promise<Acquired | Refusal> {
    try {
      const refusal = await this.#rounds();
      const waiter = this.#isAnswered(refusal) ? null : wait();
      if (waiter !== null && "ok" in waiter) return waiter;
      const last = await (waiter === null ? this.#passOn(refusal) : this.#wait(waiter));
      const hasLeft = last === tooLate && this.#wanted.signal?.aborted === true;
      if (this.#partitions.length === 0 && last !== null && !hasLeft) return last;
      return { ok: true, partitions: this.#partitions, leaseMs: this.#leaseMs };
    } finally {
      this.#later?.cancel();
      for (const source of this.#waiter === null ? [] : this.#sources)
        this.#parts.waits.leave(source, { mayBeMore: source.state !== "quiet" });
    }
  }

  #add(place: Place): void {
    const topic = this.#parts.topics.byId(place.topicId);
    const log = topic?.log(place.partition) ?? null;
    if (topic === null || log === null) {
      const outcome = unknownPartition(topic?.name ?? place.topicId, place.partition);
      return void this.#partitions.push({ ...place, outcome });
    }
    const wake = (): void => {
      source.state = "due";
      this.#waiter?.wake();
    };
    const key = keyOf(this.#wanted.groupId, place);
    const source: Source = { place, topic, log, key, order: "", state: "due", trouble: null, wake };
    this.#sources.push(source);
  }

  #isAnswered(refusal: Refusal | null): boolean {
    if (this.#partitions.length > 0 || this.#parts.shutdown.isOver) return true;
    return refusal !== null && !codes[refusal.code].retryable;
  }

  /** Who waits is told by the leader to go on, and hears of the other partitions meanwhile. */
  async #passOn(first: Refusal | null): Promise<Refusal | null> {
    const { world } = this.#parts;
    let refusal = first;
    const until = world.monotonic() + passingMs;
    while (this.#cutShort.size > 0 && !this.#isAnswered(refusal) && world.monotonic() < until) {
      if (this.#wanted.signal?.aborted) break;
      for (const source of this.#cutShort) source.wake();
      this.#cutShort.clear();
      await nextTurn(world);
      refusal = await this.#rounds();
    }
    return refusal;
  }

  /** The first round has asked no leader to tell: under load, when nobody waits, they need not. */
  async #wait(waiter: Waiter): Promise<Refusal | null> {
    this.#waiter = waiter;
    for (const source of this.#sources) if (source.state === "quiet") source.wake();
    let refusal = this.#trouble();
    while (!this.#isAnswered(refusal)) {
      this.#retryLater();
      await waiter.pause();
      if (waiter.over) break;
      refusal = await this.#rounds();
    }
    return refusal;
  }

  #retryLater(): void {
    if (this.#sources.every(({ state }) => state === "quiet")) return;
    this.#later ??= this.#parts.world.setTimer(laterMs, () => {
      this.#later = null;
      for (const source of this.#sources) if (source.state !== "quiet") source.wake();
    });
  }

  /** Asks all that are due. Why none of the partitions can be asked; null: some can. */
  async #rounds(): Promise<Refusal | null> {
    const { known, shutdown } = this.#parts;
    const { groupId, from } = this.#wanted;
    const topics = new Set(this.#sources.map(({ topic }) => topic));
    for (let round = 0; round <= movesMax; round += 1) {
      if (shutdown.isOver) return stopping();
      const due = this.#sources.filter(({ state }) => state === "due");
      if (round > 0 && (due.length === 0 || this.#partitions.length > 0)) break;
      const configs = await known.use(groupId, topics, from);
      if ("ok" in configs) {
        for (const source of due) this.#troubled(source, configs);
        return configs;
      }
      await this.#round(due, this.#wanted.demand(configs));
    }
    return this.#trouble();
  }

  #trouble(): Refusal | null {
    const isAll = this.#sources.every(({ trouble }) => trouble !== null);
    return isAll ? (this.#sources.at(0)?.trouble ?? null) : null;
  }

  async #round(due: readonly Source[], demand: Demand): Promise<void> {
    const { where, signal } = this.#wanted;
    this.#leaseMs = demand.leaseMs;
    const byLeader = Map.groupBy(due, (source) => this.#leaderOf(source));
    // Begun in any case: others may always have enough.
    const electing = (byLeader.get(null) ?? []).map((source) => this.#elect(source));
    let timer: Timer | null = null;
    const late = Promise.withResolvers<null>();
    for (const [leader, sources] of byLeader) {
      const maxRecords = demand.maxRecords - this.#records;
      const maxBytes = demand.maxBytes - this.#bytes;
      if (leader === null || maxRecords <= 0 || maxBytes <= 0) continue;
      if (this.#records > 0)
        timer ??= this.#parts.world.setTimer(demand.leaseMs * patience, () => late.resolve(null));
      const question = this.#questionFor(leader, sources, { ...demand, maxRecords, maxBytes });
      const asking = this.#parts.ask(leader, question, acquireMs, signal);
      const answer = await Promise.race([asking, late.promise]);
      if (answer === null) {
        void asking.then((told) =>
          acknowledge(this.#parts, { ...returnsOfAll(question, told), where }),
        );
        break;
      }
      this.#heard(leader, sources, answer);
    }
    timer?.cancel();
    if (this.#partitions.length === 0) await Promise.all(electing);
  }

  /** null: none is known that can be reached. */
  #leaderOf({ log: { finder } }: Source): number | null {
    const { nodeId, reaches } = this.#parts;
    if (this.#wanted.where === "here") return nodeId;
    const leader = finder.now();
    if (leader === null || reaches(leader)) return leader;
    finder.moved(leader, null);
    return null;
  }

  async #elect(source: Source): Promise<void> {
    const found = await source.log.finder.find(electionMs, { skipsOffline: true });
    if (typeof found !== "number") this.#refused(source, found);
  }

  #questionFor(leader: number, sources: readonly Source[], demand: Demand): Question<"acquire"> {
    const waits = this.#waiter !== null;
    for (const source of sources) {
      source.state = "asked";
      source.order = demand.order;
      if (waits) this.#parts.waits.expect(source, leader);
    }
    const places = sources.map(({ place }) => place);
    return { kind: "acquire", groupId: this.#wanted.groupId, places, demand, waits };
  }

  #heard(leader: number, sources: readonly Source[], answer: Answer<"acquire"> | Refusal): void {
    if (answer.ok) this.#parts.waits.heard(leader, answer.process);
    for (const [at, source] of sources.entries()) {
      const outcome = answer.ok ? answer.outcomes.at(at) : answer;
      if (outcome?.ok === true) this.#took(source, outcome);
      else if (outcome !== undefined) this.#refusedBy(leader, source, outcome);
    }
  }

  #took(source: Source, taken: Taken): void {
    source.trouble = null;
    this.#wanted.onAsked?.(source.log.logId, null);
    if (taken.isCutShort) this.#cutShort.add(source);
    if (taken.acquired.length > 0) this.#partitions.push({ ...source.place, outcome: taken });
    else if (source.state === "asked") source.state = "quiet";
    this.#records += countOf(taken);
    this.#bytes += lengthOf(taken.batches);
  }

  #refusedBy(leader: number, source: Source, refusal: Refusal): void {
    const { finder } = source.log;
    const hasMoved = this.#wanted.where === "anywhere" && finder.hasMoved(leader, refusal);
    if (hasMoved) finder.moved(leader, leaderIn(refusal));
    else if (refusal.code === "fenced_state_epoch") this.#parts.known.forget(this.#wanted.groupId);
    // With that one its share partition was dropped a moment ago: the next request opens it anew, or hears who leads.
    else if (refusal.code !== "fenced_leader_epoch") return this.#refused(source, refusal);
    source.trouble = refusal;
    source.state = "due";
  }

  #refused(source: Source, outcome: Refusal): void {
    const isElsewhere = this.#wanted.where === "here" && outcome.code === "not_leader_or_follower";
    if (codes[outcome.code].retryable && !isElsewhere) this.#troubled(source, outcome);
    else this.#partitions.push({ ...source.place, outcome });
  }

  #troubled(source: Source, refusal: Refusal): void {
    source.trouble = refusal;
    source.state = "later";
    this.#wanted.onAsked?.(source.log.logId, refusal);
  }
}
