// POST /v1/groups/{group}/poll, the whole loop of a consumer: says what is done, keeps alive, brings the next records.
//
//   speak --> positions of what is new --> read --records--> answer
//     ^                                     \--none, time left: wait, at most until the next heartbeat--\
//     \__________________________________________________________________________________________________/
//
// Promise: while it waits the caller is a member like any other, so partitions come and go with nothing in its hands; one
// who joined and hung up or was refused leaves at once, for nobody has its token. Left to others: membership
// (group-member.ts), one page (group-page.ts).

import { pause } from "../../src/world.ts";
import type { HttpAnswer } from "../http/message.ts";
import { codes, doubted, type Refusal } from "../../src/errors.ts";
import type { BodyTypes } from "../contract/schemas.ts";
import { GroupMember, type Held } from "./group-member.ts";
import { againMs, hasMoved, readGroupPage, watchForEnd, type GroupPage } from "./group-page.ts";
import { placeAgain, placeNew } from "./group-start.ts";
import { followingConsistency } from "./session.ts";
import { takeGroupTurn, weightOfJoin, weightOfPartitions } from "./heavy-requests.ts";
import { LongPoll } from "./long-poll.ts";
import { unknownTopic } from "./positions.ts";
import type { RouteContext } from "./route-context.ts";
import { shownAs, type ShownAs } from "./record-text.ts";
import { throttle } from "./throttling.ts";

type Poll = Omit<BodyTypes["GroupPoll"], "as"> & { readonly as: ShownAs };

/** Text that is made in one go. */
const pageBytes = 131_072;

/** The member that a request is about, when it wants something that there is. */
export async function memberOf(
  call: RouteContext,
  wants: BodyTypes["GroupJoin"],
): Promise<GroupMember | Refusal> {
  // A join assigns every partition.
  if (typeof wants.token !== "string" && weightOfJoin(call, wants) > 0) await call.step();
  const member = await GroupMember.of(call, wants);
  if ("ok" in member) return member;
  const { topics } = call.services.broker;
  const isUnknown = (): boolean =>
    wants.topics?.every((name) => topics.named(name) === null) ?? false;
  if (member.isNew && isUnknown()) {
    const caughtUp = await call.services.broker.cluster.catchUp();
    if (!caughtUp.ok) return caughtUp;
    if (isUnknown()) return unknownTopic(call, wants.topics?.[0]);
  }
  return (await member.finish(wants.done)) ?? member;
}

export async function handlePoll(call: RouteContext): Promise<HttpAnswer> {
  const throttled = await throttle(call, "consumer_byte_rate");
  const body = await call.jsonBody("GroupPoll");
  if (!body.ok) return call.refuse(body);
  const shown = shownAs(body.value);
  if (!shown.ok) return call.refuse(shown);
  if (throttled !== null && typeof body.value.token !== "string") return call.refuse(throttled);
  const member = await memberOf(call, body.value);
  if ("ok" in member) return call.refuse(member);
  const poll = new GroupPolling(call, { ...body.value, as: shown.as }, member);
  const assigned = () => member.assignment.map(({ topic }) => topic);
  const unreadable = () => call.forbiddenTopics("read", assigned());
  const bytes = member.isNew
    ? weightOfJoin(call, body.value)
    : weightOfPartitions(member.held.length);
  const refusal =
    (await takeGroupTurn(call, bytes)) ??
    (throttled && (await commitInDebt(member, throttled))) ??
    (await poll.wait.during(() => poll.run(), unreadable)) ??
    call.lapsed() ??
    unreadable();
  const why = await member.leaveIfUntold(refusal);
  return why === null ? call.text(200, poll.answer()) : call.refuse(member.told(why));
}

/** A debt may outlast the session: without this commit the same records would come, and be paid for, for ever. */
async function commitInDebt(member: GroupMember, throttled: Refusal): Promise<Refusal> {
  const kept = await member.keepAlive(member.held.map((one) => ({ ...one, offset: one.next })));
  return "ok" in kept ? kept : doubted(throttled);
}

class GroupPolling {
  readonly #call: RouteContext;
  readonly #poll: Poll;
  readonly #member: GroupMember;
  /** Of the token that the caller has; 0: it has none. */
  readonly #toldEpoch: number;
  readonly wait: LongPoll;
  readonly #records: string[] = [];
  #bytes = 0;
  #lastPage: Pick<GroupPage, "held" | "lag"> = { held: [], lag: 0 };
  /** A position has moved beside a partition that cannot be read. */
  #hasMoved = false;

  constructor(call: RouteContext, poll: Poll, member: GroupMember) {
    this.#call = call;
    this.#poll = poll;
    this.#member = member;
    this.#toldEpoch = member.epoch;
    this.wait = new LongPoll(call, poll.waitMs ?? 0);
  }

  async run(): Promise<Refusal | null> {
    for (;;) {
      const refusal =
        (await this.#member.speakSoon()) ??
        (await placeNew(this.#call, this.#member)) ??
        (await this.#read());
      if (refusal !== null || this.#records.length > 0 || this.#left <= 0) return refusal;
    }
  }

  answer(): string {
    const { token, assignment, heartbeatMs, gaps } = this.#member;
    const { held, lag } = this.#lastPage;
    // Each counts as one record: else a loop that polls until the lag is 0 would end before theirs.
    const unread = this.#member.assignedBut(held).flatMap(({ partitions }) => partitions);
    const rest = {
      token,
      assignment,
      heartbeatMs,
      lag: lag + unread.length,
      ...(gaps.length > 0 && { gaps }),
    };
    return `{"records":[${this.#records.join(",")}],${JSON.stringify(rest).slice(1)}\n`;
  }

  get #left(): number {
    return this.wait.signal.aborted ? 0 : this.wait.leftMs;
  }

  /** Pages until there is enough; for the first record it waits, at most until the member has to be heard again. */
  async #read(): Promise<Refusal | null> {
    const { maxRecords = 500, maxBytes = 1_048_576, decode, as } = this.#poll;
    const consistency = await followingConsistency(this.#call, this.#member.assignment);
    const isAtEnd = watchForEnd();
    for (;;) {
      const { missing, heartbeatMs } = this.#member;
      const waitMsMax = missing.length > 0 ? againMs : heartbeatMs;
      const waitMs = this.#records.length > 0 ? 0 : Math.min(this.#left, waitMsMax);
      const { held } = this.#member;
      if (held.length === 0) {
        if (waitMs > 0) await pause(this.#call.services.world, waitMs, this.wait.signal);
        return null;
      }
      const page = await readGroupPage(this.#call, {
        held,
        maxRecords: maxRecords - this.#records.length,
        maxBytes: Math.min(pageBytes, maxBytes - this.#bytes),
        firstBytesMax: this.#records.length > 0 ? maxBytes - this.#bytes : Infinity,
        as,
        decode,
        isolation: this.#poll.isolation,
        filter: null,
        consistency,
        waitMs,
        signal: this.wait.signal,
      });
      if ("ok" in page) return page;
      this.#take(page);
      if (page.refused.length > 0) {
        const mended = await this.#mend(page, held);
        if (mended !== "placed") return mended;
        continue;
      }
      const isFull = this.#records.length >= maxRecords || this.#bytes >= maxBytes;
      if (isFull || isAtEnd(page)) return null;
      if (typeof as !== "string") await this.#call.step();
    }
  }

  #take({ records, bytes, held, skipped, lag }: GroupPage): void {
    this.#records.push(...records);
    this.#call.services.metrics.recordsRead += records.length;
    this.#bytes += bytes;
    this.#lastPage = { held, lag };
    this.#member.place(held);
    // A caller who lists what is done cannot name these, and would be put back before the same aborted records for ever.
    if (skipped.length > 0)
      this.#member.place(skipped.map((one) => ({ ...one, start: one.next, isUnconfirmed: true })));
  }

  /** What cannot be read now is tried again while there is time; the caller hears of it when nothing else has come. */
  async #mend(page: GroupPage, before: readonly Held[]): Promise<Refusal | "placed" | null> {
    const { topics } = this.#call.services.broker;
    const isDeleted = (topicId: string): boolean => topics.withId(topicId) === null;
    for (const topicId of new Set(page.refused.map(({ held }) => held.topicId)))
      if (isDeleted(topicId)) this.#member.forget(topicId);
    const refused = page.refused.filter(({ held }) => !isDeleted(held.topicId));
    const gapsBefore = this.#member.gaps.length;
    for (const { held, refusal } of refused) {
      if (refusal.code !== "offset_out_of_range") continue;
      const failed = await placeAgain(this.#call, this.#member, { held, refusal });
      if (failed !== null) return failed;
    }
    const other = refused.find(({ refusal }) => refusal.code !== "offset_out_of_range");
    if (other === undefined) return "placed";
    if (this.#records.length > 0) return null;
    if (hasMoved(page, before) || this.#member.gaps.length > gapsBefore) {
      this.#hasMoved = true;
      return null;
    }
    const { refusal, held } = other;
    const { retryable } = codes[refusal.code];
    if (retryable && this.#left > 0)
      await pause(this.#call.services.world, againMs, this.wait.signal);
    if (retryable && this.#left > 0) return null;
    // A refusal carries no token: the caller would begin at its old positions each time, or join again and rebalance the group.
    const isRebalanced = this.#member.epoch !== this.#toldEpoch;
    if (retryable && this.#hasMoved) return null;
    if (refusal.code === "not_leader_or_follower" && isRebalanced) return null;
    return { ...refusal, members: { topic: held.topic, partition: held.partition } };
  }
}
