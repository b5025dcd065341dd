// A fetch loop as a member of its group, for the length of one request.
//
//   token or nothing --> speak(): commits what is done, keeps alive --> what it has now --> token
//
// Promise: what is done is committed before a partition goes to somebody else; a partition that is new to the member begins
// where the group stands. Left to others: the group's rules (the coordinator), records (group-page.ts).

import { hash } from "node:crypto";
import { catchUpWith } from "../../src/broker/late-metadata.ts";
import { ownerOf } from "../../src/authorize.ts";
import { topicsToForbid } from "../../src/broker/forbidden-topics.ts";
import type { AnswerOf, OfTopic, PartitionOffset, RequestOf } from "../../src/broker/groups.ts";
import { unknownPartition } from "../../src/broker/unknown-names.ts";
import { doubted, refuse, type Refusal } from "../../src/errors.ts";
import type { BodyTypes } from "../contract/schemas.ts";
import {
  askGroup,
  byTopic,
  clientOf,
  fenced,
  fetchOffsets,
  refusedPlace,
} from "./group-requests.ts";
import { keyOf, readToken, tokenText, type InHand } from "./group-token.ts";
import { forCaller } from "./leaving.ts";
import type { RouteContext } from "./route-context.ts";
import { partitionsPerStep } from "./steps.ts";

type Wants = BodyTypes["GroupJoin"];
export type From = NonNullable<Wants["from"]>;

/** A member's id ends with the `from` of its join: so every token keeps it, whichever version of a node makes the next. */
const idEndings = { earliest: "", latest: "-latest", none: "-none" };

/** How long a member may go on with records of a partition that another one is to have: Kafka's max.poll.interval.ms. */
const rebalanceTimeoutMs = 300_000;

/** It may still read. With records and a token that is over, it would work on the same ones for ever. */
const hungUp = refuse(
  "invalid_request",
  "A new member leaves when its caller closes its side of the connection: keep it open until the answer",
);

export interface Held extends InHand {
  readonly topic: string;
}

/** A position that the log does not have any more, and where reading goes on. */
export interface Gap {
  readonly topic: string;
  readonly partition: number;
  readonly wanted: number;
  readonly offset: number;
}

type Reached = Exclude<Wants["done"], boolean | undefined>[number];

interface Progress {
  readonly done: readonly Held[];
  readonly owned: readonly OfTopic<number>[];
}

export class GroupMember {
  readonly gaps: Gap[] = [];
  /** How soon it should be heard again, ms. */
  heartbeatMs = 0;
  /** It has come with this request. */
  readonly isNew: boolean;
  readonly #call: RouteContext;
  readonly #wants: Wants;
  readonly #memberId: string;
  #epoch: number;
  #held: readonly Held[];
  /** Of topics that were deleted. The token keeps them until nothing is in hand, for the caller may still name them as done. */
  #deleted: readonly InHand[] = [];
  #assigned: readonly OfTopic<number>[] = [];
  #hasCommitted = false;

  private constructor(
    call: RouteContext,
    wants: Wants,
    token: { readonly memberId: string; readonly epoch: number; readonly held: readonly Held[] },
  ) {
    this.#call = call;
    this.#wants = wants;
    this.#memberId = token.memberId;
    this.#epoch = token.epoch;
    this.#held = token.held;
    this.isNew = token.epoch === 0;
  }

  /** The member of the request's token, or a new one. */
  static async of(call: RouteContext, wants: Wants): Promise<GroupMember | Refusal> {
    const { services, group, caller } = call;
    if (typeof wants.token !== "string") {
      const fault = subscriptionFault(call, wants);
      const id = services.world.randomBytes(16).toHex();
      const memberId = `fetch-${id}${idEndings[wants.from ?? "earliest"]}`;
      return fault ?? new GroupMember(call, wants, { memberId, epoch: 0, held: [] });
    }
    const token = readToken(wants.token, { group, principal: ownerOf(caller) });
    if (token === null) {
      const detail = `The token is none of group ${group} for ${caller.principal}, or was damaged on its way`;
      return refuse("invalid_request", detail);
    }
    const { topics } = services.broker;
    // A topic that is still unknown afterwards was deleted.
    const caughtUp = await catchUpWith(services.broker, token.inHand);
    if (!caughtUp.ok) return caughtUp;
    const held = token.inHand.flatMap((one) => {
      const view = topics.withId(one.topicId);
      return view === null || one.partition >= view.partitions
        ? []
        : [{ ...one, topic: view.name }];
    });
    // Anybody can make a token, so the offsets that it would commit need the same right as any others.
    const forbidden = held.find(({ topic }) => !mayRead(call, topic));
    if (forbidden !== undefined) {
      const name = call.shows(forbidden.topic) ? forbidden.topic : forbidden.topicId;
      return call.denial("read", { type: "topic", name });
    }
    const member = new GroupMember(call, wants, { ...token, held });
    member.#deleted = token.inHand.filter(({ topicId }) => topics.withId(topicId) === null);
    return member;
  }

  /** Partitions whose position is known, in the order of the assignment. */
  get held(): readonly Held[] {
    return this.#held;
  }

  /** Where it begins without an offset. Its partitions may come with any request after the one that joined. */
  get from(): From {
    const ofJoin = (["latest", "none"] as const).find((one) =>
      this.#memberId.endsWith(idEndings[one]),
    );
    return this.#wants.from ?? ofJoin ?? "earliest";
  }

  /** 0: it has not joined yet. */
  get epoch(): number {
    return this.#epoch;
  }

  get token(): string {
    const { group, caller } = this.#call;
    const inHand = [...this.#held, ...this.#deleted];
    const token = { memberId: this.#memberId, epoch: this.#epoch, inHand };
    return tokenText(token, { group, principal: ownerOf(caller) });
  }

  get assignment(): readonly { readonly topic: string; readonly partitions: readonly number[] }[] {
    return this.#assigned.map(({ topic, partitions }) => ({ topic, partitions }));
  }

  /** Takes the caller's word for what is done: everything, nothing, or up to the offsets given. */
  async finish(done: Wants["done"] = true): Promise<Refusal | null> {
    if (!Array.isArray(done)) {
      this.#held = this.#held.map((one) => (done === true ? one : { ...one, next: one.start }));
      return null;
    }
    const offsets = new Map(done.map((one) => [`${one.topic}/${one.partition}`, one.offset]));
    const before = this.#held;
    this.#held = before.map((one) => {
      const name = `${one.topic}/${one.partition}`;
      const next = offsets.get(name) ?? one.start;
      offsets.delete(name);
      return { ...one, next };
    });
    const [strange] = offsets.keys();
    if (strange !== undefined && this.#deleted.length === 0)
      return refuse("invalid_request", `done names ${strange}, of which the token has nothing`);
    // Whoever reads by other routes may have got further than the token knows, but not beyond the log.
    const further = this.#held.filter(
      ({ start, next }, at) => next < start || next > before[at].next,
    );
    return await offsetFault(this.#call, further);
  }

  /** Nothing is in hand: commits what is done, and takes over what the group gives. */
  async speak(): Promise<Refusal | null> {
    const done = this.#held.filter(isUncommitted);
    const ask = () => this.#ask({ done, owned: [] });
    // Behind its repeat it would release what that one has handed out. A join must hear its answer, to leave again if nobody is told.
    const answer = await (this.#epoch === 0 ? ask() : forCaller(this.#call, ask));
    if (!answer.ok) return await this.#fenced(answer, done);
    const had = new Map(this.#held.map((one) => [keyOf(one), one]));
    // Others may have read on in what it lost and got again, when an answer did not come: there the group knows better.
    for (const { topicId, partitions, since } of answer.assignment)
      for (const [at, partition] of partitions.entries())
        if (since[at] > this.#epoch) had.delete(keyOf({ topicId, partition }));
    this.#heard(answer);
    this.#deleted = [];
    this.#held = this.#assigned.flatMap(({ topicId, partitions }) =>
      partitions.flatMap((partition) => {
        const one = had.get(keyOf({ topicId, partition }));
        return one === undefined ? [] : [{ ...one, start: one.next, isUnconfirmed: false }];
      }),
    );
    return null;
  }

  /** As speak(), but among regions it does not wait while the coordinator's last word holds (group-commits.ts). */
  async speakSoon(): Promise<Refusal | null> {
    const { broker, groupCommits, world } = this.#call.services;
    if (!broker.cluster.spansRegions() || this.#deleted.length > 0) return await this.speak();
    // It goes on reading them, so none may be taken for released.
    const owned = byTopic(this.#held, ({ partition }) => partition);
    const standing = this.#standing(this.#epoch, owned);
    const request = this.#pollRequest({ done: this.#held.filter(isUncommitted), owned });
    const heartbeatMs = groupCommits.sendBehind(this.#key, standing, async () => {
      const answer = await broker.groups.ask(request, { where: "anywhere" });
      return (
        answer.ok &&
        this.#toForbid(answer) === null &&
        this.#standing(answer.memberEpoch, answer.assignment) === standing
      );
    });
    if (heartbeatMs !== null) {
      [this.heartbeatMs, this.#assigned] = [heartbeatMs, owned];
      this.#hasCommitted ||= request.done.length > 0;
      this.#held = this.#held.map((one) => ({
        ...one,
        start: one.next,
        isUnconfirmed: isUncommitted(one),
      }));
      return null;
    }
    const at = world.monotonic();
    const refusal = await this.speak();
    if (refusal === null)
      groupCommits.confirm(this.#key, {
        standing: this.#standing(this.#epoch, this.#assigned),
        heartbeatMs: this.heartbeatMs,
        at,
      });
    return refusal;
  }

  /** The caller still works on what it has: commits how far it got, and keeps alive. Returns what it should finish soon, for
   *  others wait for it. */
  async keepAlive(reached: readonly Reached[] = []): Promise<readonly OfTopic<number>[] | Refusal> {
    const before = this.#held;
    const refusal = await this.finish(reached);
    if (refusal !== null) return refusal;
    const done = this.#held.filter(isUncommitted);
    const owned = byTopic(before, ({ partition }) => partition);
    const answer = await forCaller(this.#call, () => this.#ask({ done, owned }));
    if (!answer.ok) return await this.#fenced(answer, before);
    this.#heard(answer);
    this.#held = this.#held.map((one, at) => {
      return {
        ...one,
        start: one.next,
        next: Math.max(one.next, before[at].next),
        isUnconfirmed: false,
      };
    });
    return without(owned, keysOf(answer.assignment));
  }

  /** Commits what is done; its partitions go to the others at once. Twice is as good as once. */
  async leave(): Promise<Refusal | null> {
    const done = this.#held.filter(isUncommitted);
    if (done.length > 0) {
      // Not forCaller(): it also speaks for one who has hung up.
      const answer = await this.#ask({ done, owned: [] });
      const refusal = answer.ok ? null : await this.#fenced(answer, done);
      if (refusal !== null && !isHarmless(refusal)) return refusal;
    }
    await this.#call.services.groupCommits.forget(this.#key);
    const gone = await askGroup(this.#call, { ...this.#words(), memberEpoch: -1 });
    return gone.ok || isHarmless(fenced(gone, [])) ? null : gone;
  }

  /** A new member whose caller gets no token, because it is refused or has hung up, gives its partitions back. It commits
   *  nothing: nobody has seen what was read for it. Returns what the caller is to hear; null: its answer. */
  async leaveIfUntold(refusal: Refusal | null): Promise<Refusal | null> {
    if (!this.isNew || this.#epoch === 0) return refusal;
    if (refusal === null && !this.#call.context.request.signal.aborted) return null;
    await this.finish(false);
    await this.leave();
    return refusal ?? hungUp;
  }

  /** The refusal as its caller must hear it: what the request has committed before stays so. */
  told(refusal: Refusal): Refusal {
    return this.#hasCommitted ? doubted(refusal) : refusal;
  }

  /** The position goes back: the log does not reach so far any more. */
  takeBack(position: Held): Promise<Refusal | null> {
    return this.commit(offsetsOf([position]));
  }

  /** Any offsets of partitions that it has. */
  async commit(topics: readonly OfTopic<PartitionOffset>[]): Promise<Refusal | null> {
    const request = this.commitRequest(topics);
    if ("ok" in request) return request;
    await this.#call.services.groupCommits.forget(this.#key);
    const answer = await forCaller(this.#call, () => askGroup(this.#call, request));
    this.#hasCommitted ||= answer.ok;
    return answer.ok ? refusedPlace(answer.topics) : fenced(answer, placesOf(topics));
  }

  /** The offsets behind the records that it has in hand. */
  get positions(): readonly OfTopic<PartitionOffset>[] {
    return offsetsOf(this.#held.filter(({ start, next }) => next > start));
  }

  /** What the coordinator is asked by commit(), or in a transaction. */
  commitRequest(topics: readonly OfTopic<PartitionOffset>[]): RequestOf<"commitOffsets"> | Refusal {
    const held = new Set(this.#held.map(keyOf));
    const strange = placesOf(topics).find((place) => !held.has(keyOf(place)));
    if (strange !== undefined) {
      const { topic, partition } = strange;
      const detail = `Cannot commit ${topic}-${partition}: the token does not have it`;
      return refuse("fenced_member_epoch", detail, { members: { topic, partition } });
    }
    return {
      kind: "commitOffsets",
      groupId: this.#call.group,
      memberId: this.#memberId,
      generation: this.#epoch,
      instanceId: null,
      knowsEpochs: true,
      isByToken: true,
      topics,
    };
  }

  /** Assigned partitions whose position is not known yet. */
  get missing(): readonly OfTopic<number>[] {
    return this.assignedBut(this.#held);
  }

  assignedBut(some: readonly Held[]): readonly OfTopic<number>[] {
    return without(this.#assigned, some.map(keyOf));
  }

  /** Reading begins or goes on there. */
  place(positions: readonly Held[]): void {
    const placed = new Set(positions.map(keyOf));
    const rest = this.#held.filter((one) => !placed.has(keyOf(one)));
    this.#held = [...rest, ...positions].sort(byPlace);
  }

  /** Reading ends there. */
  forget(deletedTopicId: string): void {
    const isOfIt = ({ topicId }: { readonly topicId: string }) => topicId === deletedTopicId;
    this.#deleted = [...this.#deleted, ...this.#held.filter(isOfIt)];
    this.#held = this.#held.filter((one) => !isOfIt(one));
    this.#assigned = this.#assigned.filter((one) => !isOfIt(one));
  }

  /** What the caller hears whose membership is over. What is committed is not lost: an earlier try may have done it, whose answer
   *  did not come, or whoever took the partition over. */
  async #fenced(refusal: Refusal, done: readonly Held[]): Promise<Refusal> {
    const told = fenced(refusal, done);
    if (told === refusal || done.length === 0) return told;
    const topics = byTopic(done, ({ partition }) => partition);
    const stored = await fetchOffsets(this.#call, topics);
    if (!stored.ok) return stored;
    const offsets = stored.topics.flatMap(({ partitions }) => partitions);
    const lost = done.filter(({ next }, at) => next > offsets[at].offset);
    return fenced(refusal, lost);
  }

  #heard({ memberEpoch, heartbeatIntervalMs, assignment }: AnswerOf<"poll"> & { ok: true }): void {
    const { broker } = this.#call.services;
    this.#epoch = memberEpoch;
    this.heartbeatMs = heartbeatIntervalMs;
    this.#assigned = assignment.flatMap(({ topicId, partitions }) => {
      const topic = broker.topics.withId(topicId)?.name;
      return topic === undefined || !mayRead(this.#call, topic)
        ? []
        : [{ topic, topicId, partitions: partitions.toSorted((a, b) => a - b) }];
    });
  }

  get #key(): string {
    return `${this.#memberId} ${this.#call.group}`;
  }

  #standing(epoch: number, assignment: readonly Omit<OfTopic<number>, "topic">[]): string {
    const places = keysOf(assignment);
    const { topics, pattern } = this.#wants;
    return hash("sha256", JSON.stringify([epoch, places.sort(), topics, pattern]), "base64");
  }

  #pollRequest(of: Progress): RequestOf<"poll"> {
    const owned = of.owned.map(({ topicId, partitions }) => ({ topicId, partitions }));
    return { ...this.#words(), kind: "poll", done: offsetsOf(of.done), owned };
  }

  #toForbid(answer: AnswerOf<"poll"> & { ok: true }) {
    return topicsToForbid(
      answer,
      (topicId) => this.#call.services.broker.topics.withId(topicId)?.name,
      (name) => this.#call.may("read", { type: "topic", name }),
    );
  }

  async #ask(of: Progress): Promise<AnswerOf<"poll">> {
    const call = this.#call;
    await call.services.groupCommits.forget(this.#key);
    const answer = await askGroup(call, this.#pollRequest(of));
    if (!answer.ok) return answer;
    this.#hasCommitted ||= of.done.length > 0;
    const topics = this.#toForbid(answer);
    const who = { groupId: call.group, memberId: this.#memberId };
    // If this is refused, the next poll tries again.
    if (topics !== null) await askGroup(call, { kind: "forbidTopics", ...who, topics });
    return answer;
  }

  #words(): RequestOf<"consumerHeartbeat"> {
    const { topics = null, pattern = null, instanceId = null, sessionTimeoutMs = -1 } = this.#wants;
    return {
      kind: "consumerHeartbeat",
      groupId: this.#call.group,
      ...clientOf(this.#call),
      memberId: this.#memberId,
      memberEpoch: this.#epoch,
      instanceId: this.isNew ? instanceId : null,
      rackId: this.isNew ? this.#call.services.broker.status().region : null,
      rebalanceTimeoutMs,
      // Either takes the place of the other; null would leave that as it was.
      topics:
        topics?.filter((topic) => mayRead(this.#call, topic)) ?? (pattern === null ? null : []),
      pattern: pattern ?? (topics === null ? null : ""),
      assignor: null,
      owned: [],
      sessionTimeoutMs,
    };
  }
}

const isUncommitted = ({ start, next, isUnconfirmed = false }: Held): boolean =>
  next > start || isUnconfirmed;

function byPlace(a: Held, b: Held): number {
  if (a.topic !== b.topic) return a.topic < b.topic ? -1 : 1;
  return a.partition - b.partition;
}

function keysOf(topics: readonly Omit<OfTopic<number>, "topic">[]): string[] {
  return topics.flatMap(({ topicId, partitions }) =>
    partitions.map((partition) => keyOf({ topicId, partition })),
  );
}

function without(topics: readonly OfTopic<number>[], keys: readonly string[]) {
  const gone = new Set(keys);
  return topics.flatMap(({ topic, topicId, partitions }) => {
    const left = partitions.filter((partition) => !gone.has(keyOf({ topicId, partition })));
    return left.length === 0 ? [] : [{ topic, topicId, partitions: left }];
  });
}

/** The member is gone, and has lost nothing. */
function isHarmless({ code, members }: Refusal): boolean {
  const { lost = [] } = members ?? {};
  return code === "fenced_member_epoch" && Array.isArray(lost) && lost.length === 0;
}

function mayRead(call: RouteContext, name: string): boolean {
  return call.forbidden("read", { type: "topic", name }) === null;
}

type Position = Pick<Held, "topic" | "partition" | "next">;

/** An offset that the partition's log cannot have. Many are asked at once: a far trip for each would outlast a member's session. */
export async function offsetFault(
  call: RouteContext,
  wanted: readonly Position[],
): Promise<Refusal | null> {
  for (let at = 0; at < wanted.length; at += partitionsPerStep) {
    const some = Map.groupBy(wanted.slice(at, at + partitionsPerStep), ({ topic }) => topic);
    const faults = await Promise.all(Array.from(some.values(), (own) => faultInTopic(call, own)));
    const fault = faults.find((one) => one !== null);
    if (fault !== undefined) return fault;
  }
  return null;
}

async function faultInTopic(
  { services }: RouteContext,
  wanted: readonly Position[],
): Promise<Refusal | null> {
  const [{ topic }] = wanted;
  // The member may have read them at a replica that is ahead of the leader's word.
  const seen = new Map<number, number>();
  for (const { partition, next } of wanted)
    seen.set(partition, Math.max(next, seen.get(partition) ?? 0));
  const all = await services.broker.records.currentBounds(topic, [...seen.keys()], "leader", seen);
  if ("ok" in all) return all;
  for (const [partition, next] of seen) {
    const bounds = all.find((one) => one.partition === partition);
    if (bounds === undefined) return unknownPartition(topic, partition);
    const { logStartOffset, highWatermark } = bounds;
    if (next <= highWatermark) continue;
    const detail = `Cannot commit offset ${next} for ${topic}-${partition}: its log ends at ${highWatermark}`;
    const members = { topic, partition, logStartOffset, highWatermark };
    return refuse("offset_out_of_range", detail, { members });
  }
  return null;
}

function subscriptionFault(call: RouteContext, { topics, pattern }: Wants): Refusal | null {
  if ((topics === undefined) === (pattern === undefined)) {
    const detail = "A new member says what it reads: topics or pattern, one of them";
    return refuse("invalid_request", detail);
  }
  if (topics?.length === 0) return refuse("invalid_request", "topics is an empty list");
  if (topics === undefined || topics.some((topic) => mayRead(call, topic))) return null;
  const detail = `${call.caller.principal} may read none of ${topics.join(", ")}`;
  return refuse("topic_authorization_failed", detail);
}

export function placesOf(topics: readonly OfTopic<PartitionOffset>[]) {
  return topics.flatMap(({ topic, topicId, partitions }) =>
    partitions.map(({ partition }) => ({ topic, topicId, partition })),
  );
}

function offsetsOf(held: readonly Held[]): RequestOf<"poll">["done"] {
  return byTopic(held, ({ partition, start, next: offset }) => {
    return {
      partition,
      offset,
      leaderEpoch: -1,
      metadata: "",
      ...(start < 0 && { isBeginning: true as const }),
    };
  });
}
