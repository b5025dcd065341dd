// Share groups at one node, put together: the verbs (../shares.ts), and the answers to other nodes.
//
//   a door --> lease(), fetch() --> acquiring.ts --a call, or none--> led-shares.ts --> led-share.ts --> the log
//              settle(), acknowledge() --> settling.ts --^                                          \--> __share_group_state

import { refuse, type Done, type Refusal } from "../../errors.ts";
import type { ShareConfigs } from "../../groups/share/share-configs.ts";
import { limits } from "../../limits.ts";
import type { Acknowledgement } from "../../shares/share-partition.ts";
import type { Place } from "../../shares/state-machine.ts";
import type { CallResult } from "../../transport/calls.ts";
import { tooManyWaiters } from "../fetch.ts";
import type { GroupVerbs } from "../groups.ts";
import type { BrokerParts } from "../local-broker.ts";
import {
  leaseLimits,
  type Leased,
  type LeaseRequest,
  type Settled,
  type SettleRequest,
  type ShareFetch,
  type ShareVerbs,
} from "../shares.ts";
import { stopping } from "../shutdown.ts";
import type { Topic } from "../topics.ts";
import { unknownTopic } from "../unknown-names.ts";
import { WaitRoom, type Waiter } from "../wait-room.ts";
import { Acquiring, type Acquired, type AcquiringParts, type Wanted } from "./acquiring.ts";
import { KnownGroups } from "./known-groups.ts";
import { leasedRecords, outside, readSettlement, refuseLease } from "./leases.ts";
import type { LedParts } from "./led-share.ts";
import { LedShares } from "./led-shares.ts";
import { RecordRoom } from "./record-room.ts";
import { acknowledge, releaseAll } from "./settling.ts";
import { asking, placesOf, returnsOfAll } from "./share-calls.ts";
import type { Answer, AnyQuestion, Demand, Question } from "./share-calls.ts";
import * as offsets from "./share-offsets.ts";
import { Waits } from "./waits.ts";

/** How long a node may take to forget a group, ms. */
const forgetMs = 2_000;
/** Of a fetch. franz-go hangs up 5 s behind its maxWaitMs, and one request may fetch twice (src/kafka/leasing.ts). */
const lineMs = 1_000;
/** Of one answer; one batch may come on top. */
const answerBytesMax = limits.responseBytesMax / 2;

export type ShareParts = BrokerParts &
  Omit<LedParts, "recordRoom"> & { readonly groups: GroupVerbs };

type Waiting = Pick<LeaseRequest, "waitMs" | "signal" | "internal"> & {
  readonly hasGrown?: () => boolean;
};

/** `at`: its position in the request. */
type NumberedAck = Place & { readonly ack: Acknowledgement; readonly at: number };

export class ShareService implements ShareVerbs {
  readonly #parts: ShareParts & AcquiringParts & offsets.OffsetsParts;
  readonly #led: LedShares;
  readonly #recordRoom: RecordRoom;
  /** For the node's own waits. */
  readonly #ownRoom = new WaitRoom(Infinity);
  /** Leases that wait, and whether their topics have new partitions: then they begin again. */
  readonly #leasing = new Map<Waiter, () => boolean>();
  readonly #stopHearing: () => void;

  constructor(parts: ShareParts) {
    const ask = asking(parts, (question, signal) => this.answer(parts.nodeId, question, signal));
    const waits = new Waits({ ...parts, ask });
    this.#parts = {
      ...parts,
      ask,
      waits,
      known: new KnownGroups(parts),
      reaches: (nodeId) => parts.cluster.reaches(nodeId),
      forget: (groupId, places) => this.forgetEverywhere({ groupId, what: "offsets", places }),
    };
    this.#recordRoom = new RecordRoom(parts.settings.stateBytesMax);
    this.#led = new LedShares({ ...parts, recordRoom: this.#recordRoom }, waits.wake);
    this.#stopHearing = parts.controller.onChange((change) => {
      if (change.kind !== "topicChanged") return;
      const { topic, before } = change;
      if (topic.assignments.length === before.assignments.length) return;
      for (const [waiter, hasGrown] of this.#leasing) if (hasGrown()) waiter.end();
    });
  }

  async lease(request: LeaseRequest): Promise<Leased | Refusal> {
    const { world, shutdown } = this.#parts;
    const until = world.monotonic() + request.waitMs;
    const refusal = this.#refusal() ?? refuseLease(request);
    if (refusal !== null) return refusal;
    for (let { waitMs } = request; ; waitMs = Math.max(0, until - world.monotonic())) {
      const named = await this.#named(request.topics);
      if ("ok" in named) return named;
      const before = partitionsOf(named);
      const hasGrown = (): boolean => partitionsOf(named) > before;
      const leased = await this.#lease({ ...request, waitMs, hasGrown }, named);
      const isOver = shutdown.isOver || request.signal?.aborted === true;
      if (!leased.ok || leased.records.length > 0 || !hasGrown() || isOver) return leased;
    }
  }

  readonly begin: ShareVerbs["begin"] = async ({ groupId, topics, from }) => {
    const { known } = this.#parts;
    const named = this.#refusal() ?? (await this.#named(topics));
    if ("ok" in named) return named;
    known.forget(groupId);
    const used = await known.use(groupId, named, from);
    return "ok" in used ? used : { ok: true };
  };

  async settle({ groupId, settlements, allows }: SettleRequest): Promise<Settled | Refusal> {
    const refusal =
      this.#refusal() ??
      outside("The number of leases", settlements.length, [0, leaseLimits.settlementsMax]);
    if (refusal !== null) return refusal;
    const outcomes: (Refusal | null)[] = settlements.map(() => null);
    const [known, unknown]: NumberedAck[][] = [[], []];
    for (const [at, read] of settlements.map(readSettlement).entries()) {
      if ("ok" in read) outcomes[at] = read;
      else (this.#topicOf(read) === null ? unknown : known).push({ ...read, at });
    }
    const bring = async (acks: readonly NumberedAck[], ofUnknown: Refusal): Promise<void> => {
      for (const one of acks) outcomes[one.at] = this.#refusePlace(one, allows, ofUnknown);
      const allowed = acks.filter(({ at }) => outcomes[at] === null);
      const all = [...Map.groupBy(allowed, (one) => `${one.topicId}/${one.partition}`).values()];
      const partitions = all.map((own) => {
        const [{ topicId, partition }] = own;
        return { topicId, partition, acks: own.map(({ ack }) => ack) };
      });
      const request = { groupId, where: "anywhere", isAtomic: false, partitions } as const;
      for (const [index, told] of (await acknowledge(this.#parts, request)).entries())
        for (const [nth, { at }] of all[index].entries())
          outcomes[at] = told.ok ? (told.counted[nth] ? null : leaseIsOver) : told;
    };
    // Another node may have leased from a topic or partition of which this one has not heard yet. The other leases would run out
    // if they waited for that too.
    const catchingUp = unknown.length > 0 ? this.#parts.sessions.catchUp() : null;
    await Promise.all([
      bring(known, leaseIsOver),
      catchingUp?.then((caughtUp) => bring(unknown, caughtUp.ok ? leaseIsOver : caughtUp)),
    ]);
    return { ok: true, outcomes };
  }

  async fetch(request: ShareFetch): Promise<Acquired | Refusal> {
    const form = request.isRecordLimit ? "batches" : "whole batches";
    const demand = (configs: ShareConfigs): Demand => ({
      ...demandOf(configs, { ...request, form }),
      lineMs,
    });
    return this.#refusal() ?? (await this.#acquire({ ...request, demand }, request));
  }

  readonly acknowledge: ShareVerbs["acknowledge"] = async (request) => {
    const told = await acknowledge(this.#parts, { ...request, isAtomic: true });
    return told.map((one) => (one.ok ? (one.counted.includes(false) ? leaseIsOver : null) : one));
  };

  readonly release: ShareVerbs["release"] = (request) => releaseAll(this.#parts, request);

  async configs(groupId: string): Promise<ShareConfigs | Refusal> {
    return this.#refusal() ?? (await this.#parts.known.use(groupId, []));
  }

  readonly progress: ShareVerbs["progress"] = async (groupId) =>
    this.#refusal() ?? (await offsets.progress(this.#parts, groupId));

  readonly setOffsets: ShareVerbs["setOffsets"] = async (groupId, wanted) =>
    this.#refusal() ?? (await offsets.setOffsets(this.#parts, groupId, wanted));

  readonly deleteOffsets: ShareVerbs["deleteOffsets"] = async (groupId, topicIds) =>
    this.#refusal() ?? (await offsets.deleteOffsets(this.#parts, groupId, topicIds));

  deleteAllOffsets(groupId: string): Promise<Done> {
    return offsets.deleteAllOffsets(this.#parts, groupId);
  }

  /** A node that does not hear it finds out later (led-shares.ts, known-groups.ts). */
  async forgetEverywhere(what: Omit<Question<"forget">, "kind">): Promise<void> {
    const { controller, reaches, ask } = this.#parts;
    const nodes = [...controller.state.nodes.keys()].filter(reaches);
    await Promise.all(nodes.map((to) => ask(to, { kind: "forget", ...what }, forgetMs)));
  }

  /** For another node. Many large answers at once fill the queue to it: records would be given up that no worker has seen. */
  async serve(from: number, question: AnyQuestion): Promise<CallResult> {
    const head = await this.answer(from, question);
    if (question.kind !== "acquire") return { head };
    const returns = () => returnsOfAll(question, head as Answer<"acquire"> | Refusal);
    return { head, onUnsent: () => void this.#led.acknowledge(returns()) };
  }

  async answer(from: number, question: AnyQuestion, signal?: AbortSignal): Promise<object> {
    if (this.#parts.shutdown.isOver) return stopping();
    switch (question.kind) {
      case "acquire":
        return await this.#led.acquire(from, question, signal);
      case "acknowledge":
        return await this.#led.acknowledge(question);
      case "release":
        return await this.#led.release(question);
      case "news":
        return await this.#led.news(from, question);
    }
    this.#parts.known.forget(question.groupId);
    if (question.what === "offsets") this.#led.drop(question.groupId, question.places);
    return { ok: true };
  }

  warnings(): readonly string[] {
    return [...this.#led.warnings(), ...this.#recordRoom.warnings()];
  }

  close(): void {
    this.#stopHearing();
    this.#ownRoom.close();
    this.#led.close();
  }

  async #named(names: readonly string[]): Promise<readonly Topic[] | Refusal> {
    const { topics, sessions } = this.#parts;
    const isMissing = (name: string): boolean => topics.byName(name) === null;
    const behind = names.some(isMissing) && (await sessions.catchUp());
    if (behind && !behind.ok) return behind;
    const missing = names.find(isMissing);
    if (missing !== undefined) return unknownTopic(missing);
    return [...new Set(names)].map((name) => topics.byName(name)!);
  }

  #refusal(): Refusal | null {
    const { shutdown, host } = this.#parts;
    return shutdown.isOver ? stopping() : host.levels.refusal("share groups", 3);
  }

  #topicOf({ topicId, partition }: Place): Topic | null {
    const topic = this.#parts.topics.byId(topicId);
    return topic?.has(partition) === true ? topic : null;
  }

  #refusePlace(place: Place, allows: SettleRequest["allows"], ofUnknown: Refusal): Refusal | null {
    const topic = this.#topicOf(place);
    if (topic === null) return ofUnknown;
    if (allows?.(topic.name) !== false) return null;
    return refuse("topic_authorization_failed", "Cannot settle a lease of that topic");
  }

  async #lease(
    request: LeaseRequest & Waiting,
    topics: readonly Topic[],
  ): Promise<Leased | Refusal> {
    const { groupId, from, signal, onAsked } = request;
    const holder = Buffer.from(this.#parts.world.randomBytes(12)).toString("base64url");
    const demand = (configs: ShareConfigs) =>
      demandOf(configs, { ...request, holder, form: "records" });
    const places = topics.flatMap(placesOf);
    const names = new Map(topics.map(({ state }) => [state.topicId, state.name]));
    const acquired = await this.#acquire(
      { groupId, where: "anywhere", places, from, demand, signal, onAsked },
      request,
    );
    if (!acquired.ok) return acquired;
    const records = acquired.partitions.flatMap(({ outcome, ...place }) =>
      outcome.ok
        ? leasedRecords(outcome, { ...place, topic: names.get(place.topicId)!, holder })
        : [],
    );
    const { leaseMs } = acquired;
    const refused = acquired.partitions.at(0)?.outcome;
    if (records.length === 0 && refused?.ok === false) return refused;
    if (signal?.aborted !== true) return { ok: true, records, leaseMs };
    const settlements = records.map(({ lease }) => ({ lease, type: "return" }) as const);
    await this.settle({ groupId, settlements });
    return { ok: true, records: [], leaseMs };
  }

  async #acquire(wanted: Wanted, { waitMs: ms, signal, internal, hasGrown }: Waiting) {
    const room = internal ? this.#ownRoom : this.#parts.room;
    const { world } = this.#parts;
    const until = world.monotonic() + ms;
    using leaving = new DisposableStack();
    return await new Acquiring(this.#parts, wanted).run(() => {
      const left = until - world.monotonic();
      if (left <= 0 || hasGrown?.() === true) return null;
      const waiter = room.enter(world, { ms: left, signal });
      if (waiter === null) return tooManyWaiters(room.count);
      if (hasGrown) this.#leasing.set(waiter, hasGrown);
      leaving.defer(() => {
        this.#leasing.delete(waiter);
        waiter.leave();
      });
      return waiter;
    });
  }
}

const leaseIsOver = refuse(
  "invalid_record_state",
  "This group has no such lease: its time was up, it was settled before, another node leads, or it is another group's",
);

const partitionsOf = (topics: readonly Topic[]): number =>
  topics.reduce((sum, { partitions }) => sum + partitions, 0);

function demandOf(
  configs: ShareConfigs,
  asked: Pick<Demand, "holder" | "form" | "maxRecords" | "maxBytes"> & Partial<LeaseRequest>,
): Demand {
  const { slotsMax, isolation, copiesRecord } = configs;
  return {
    slotsMax,
    isolation,
    copiesRecord,
    holder: asked.holder,
    form: asked.form,
    maxRecords: asked.maxRecords,
    maxBytes: Math.min(asked.maxBytes, answerBytesMax),
    order: asked.order ?? "none",
    leaseMs: asked.leaseMs ?? configs.leaseMs,
    deliveryLimit: asked.deliveryLimit ?? configs.deliveryLimit,
    deadLetterTopic: asked.deadLetterTopic ?? configs.deadLetterTopic,
  };
}
