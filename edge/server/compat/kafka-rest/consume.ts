// The next records of a consumer instance.
//
//   find --> take part in the group, or look up what is assigned --> read, waiting at most until the next heartbeat
//        --> note "handing out" --> the answer goes out --> commit, if it commits by itself --> note the new positions
//
// These APIs have no acknowledgement: who asks again gets the next records. Promise: the positions move only once the whole
// answer has gone out, so records come again if the node dies or the caller hangs up before. Left to others: one page
// (record-page.ts).

import { encodeUtf8 } from "../../../../src/bytes/unicode.ts";
import { codes, Fault, faultOf, granted, refusalOf, type Refusal } from "../../../../src/errors.ts";
import { limits } from "../../../../src/limits.ts";
import { pause } from "../../../../src/world.ts";
import type { HttpAnswer } from "../../../http/message.ts";
import { GroupMember, type Held } from "../../group-member.ts";
import { againMs, hasMoved } from "../../group-page.ts";
import { placeNew } from "../../group-start.ts";
import { takeGroupTurn, weightOfJoin, weightOfPartitions } from "../../heavy-requests.ts";
import { LongPoll } from "../../long-poll.ts";
import { logStartBehind } from "../../positions.ts";
import { respond } from "../../response-headers.ts";
import { throttle } from "../../throttling.ts";
import { moved, nowhere, type Consumer, type Standing } from "./consumer.ts";
import type { Instance, StoredInstance } from "./instances.ts";
import type { Place } from "./json-body.ts";
import { committedAt, existing, keyOf, offsetsAt } from "./places.ts";
import { pageBytesMax, readRecordPage, type RecordForm, type RecordPage } from "./record-page.ts";

export interface Consuming {
  readonly form: RecordForm;
  readonly mediaType: string;
  /** More than limits.waitMsMax counts as that. */
  readonly waitMs: number;
  readonly maxBytes?: number | undefined;
}

/** How often a request that waits looks whether its instance has changed, where no heartbeat is due, ms. */
const lookMs = 5_000;

/** Answers a JSON list, which is empty when the time is over. Throws a Fault. */
export async function consume(consumer: Consumer, wanted: Consuming): Promise<HttpAnswer> {
  const { http } = consumer;
  granted(await throttle(http, "consumer_byte_rate"));
  const first = await findInTurn(consumer);
  const wait = new LongPoll(http, Math.min(wanted.waitMs, limits.waitMsMax));
  const polling = new Polling(consumer, wanted, wait);
  const body = await wait.during(() => polling.run(first));
  http.setHeader("cache-control", "no-store");
  return respond(http.context, { status: 200, type: wanted.mediaType }, body);
}

interface Found {
  readonly instance: StoredInstance;
  readonly standing: Standing;
}

async function find(consumer: Consumer): Promise<Found> {
  const instance = await consumer.get();
  return { instance, standing: await consumer.standingOf(instance) };
}

/** null: it had to wait for its turn, and the instance may have changed meanwhile. */
async function findInTurn(consumer: Consumer): Promise<Found | null> {
  const found = await find(consumer);
  const waiting = takeGroupTurn(consumer.http, weightOf(consumer, found));
  // No await: this function would keep what it found alive.
  return waiting?.then(granted) ?? found;
}

function weightOf({ http }: Consumer, { instance: { reads }, standing }: Found): number {
  if (reads.kind === "nothing") return 0;
  if (reads.kind === "partitions") return weightOfPartitions(reads.partitions.length);
  return standing.epoch === 0
    ? weightOfJoin(http, reads)
    : weightOfPartitions(standing.held.length);
}

class Polling {
  readonly #consumer: Consumer;
  readonly #wanted: Consuming;
  readonly #wait: LongPoll;
  /** Of the round under way: how long it may wait, ms. */
  #roundMs = lookMs;

  constructor(consumer: Consumer, wanted: Consuming, wait: LongPoll) {
    this.#consumer = consumer;
    this.#wanted = wanted;
    this.#wait = wait;
  }

  /** `first`: the instance as it was found a moment ago. */
  async run(first: Found | null): Promise<HttpAnswer["body"]> {
    for (let found = first; ; found = null) {
      const body = await this.#round(found ?? (await find(this.#consumer)));
      if (body !== null) return body;
      granted(this.#consumer.http.lapsed());
      if (this.#leftMs === 0) return "[]";
    }
  }

  get #leftMs(): number {
    return this.#wait.signal.aborted ? 0 : this.#wait.leftMs;
  }

  /** null: no records, or another request has changed the instance meanwhile. */
  async #round(found: Found): Promise<ReadableStream<Uint8Array> | null> {
    const consumer = this.#consumer;
    const { http } = consumer;
    const standing = await this.#standing(found);
    const instance = await this.#note(found.instance, standing);
    if (instance === undefined) return null;
    const page = await this.#read(instance, standing.held);
    const read = page.held.map((one) => ({ ...one, offset: one.next }));
    const mended = await this.#mended(instance, page, standing.held);
    const behind = { ...standing, held: moved(standing.held, [...read, ...mended]) };
    if (page.records.length === 0) {
      await this.#note(instance, behind);
      return null;
    }
    const topics = new Set(behind.held.map(({ topic }) => topic));
    granted(http.lapsed() ?? http.forbiddenTopics("read", topics));
    if (http.context.request.signal.aborted) return null;
    const handing = await consumer.replace(instance, { isHandingOut: true });
    if (handing === undefined) return null;
    return handedOut(`[${page.records.join(",")}]`, {
      sent: () => consumer.settle({ ...handing, token: consumer.tokenOf(behind) }, behind),
      broken: () => consumer.replace(handing, { isHandingOut: false }),
    });
  }

  async #note(instance: StoredInstance, standing: Standing): Promise<StoredInstance | undefined> {
    if (this.#consumer.tokenOf(standing) === instance.token) return instance;
    const noted = await this.#consumer.move(instance, standing);
    if (noted === undefined) await this.#consumer.leaveIfUnsubscribed(standing);
    return noted;
  }

  /** With the partitions that it has now. */
  async #standing({ instance, standing }: Found): Promise<Standing> {
    const { reads } = instance;
    this.#roundMs = lookMs;
    if (reads.kind === "nothing")
      throw new Fault("precondition_failed", "The instance has no subscription and no assignment");
    if (reads.kind === "partitions")
      return { epoch: 0, held: await this.#assigned(instance, reads.partitions, standing.held) };
    return await this.#asMember(instance, standing);
  }

  async #asMember(instance: StoredInstance, standing: Standing): Promise<Standing> {
    const { http } = this.#consumer;
    const { reads, settings } = instance;
    const topics = reads.kind === "topics" ? reads.topics : [];
    const pattern = reads.kind === "pattern" ? reads.pattern : "";
    granted(http.forbiddenTopics("read", topics));
    const token = this.#consumer.tokenOf(standing);
    const { from, idleMsMax: sessionTimeoutMs } = settings;
    const wants = { token, topics, pattern, from, sessionTimeoutMs };
    const member = granted(await GroupMember.of(http, wants));
    const refusal = (await member.speak()) ?? (await placeNew(http, member));
    if (refusal?.code === "fenced_member_epoch" && standing.epoch > 0)
      return await this.#asMember(instance, nowhere);
    // It may have joined, and must be able to leave.
    if (refusal !== null && member.epoch > 0) await this.#note(instance, member);
    granted(refusal);
    this.#roundMs = member.missing.length > 0 ? againMs : member.heartbeatMs;
    return { epoch: member.epoch, held: member.held };
  }

  /** A partition without a position begins where the group stands. One that is gone is passed over. */
  async #assigned(
    { settings: { from } }: Instance,
    partitions: readonly Place[],
    held: readonly Held[],
  ): Promise<readonly Held[]> {
    const { http } = this.#consumer;
    granted(http.forbiddenTopics("read", new Set(partitions.map(({ topic }) => topic))));
    const placed = new Set(held.map(keyOf));
    const { topics, records } = http.services.broker;
    const unplaced = partitions.filter((one) => !placed.has(keyOf(one)) && topics.named(one.topic));
    const missing = await existing(http, unplaced);
    if (missing.length === 0) return held;
    const told = await committedAt(http, missing);
    const stable = told.filter(({ isUnstable }) => isUnstable !== true);
    if (stable.length < told.length) this.#roundMs = againMs;
    const unset = stable.filter(({ offset }) => offset < 0);
    if (unset.length === 0) return moved(held, stable);
    if (from === "none") {
      const detail = `Group ${http.group} has committed no offset for ${keyOf(unset[0])}, and auto.offset.reset is none`;
      throw new Fault("no_committed_offset", detail);
    }
    const online = unset.filter(({ topic, partition }) => !records.isOffline(topic, partition));
    if (online.length < unset.length) this.#roundMs = againMs;
    // With nothing else to read it waits for a leader, and is told if none comes.
    const begun = unset.length - online.length === partitions.length ? unset : online;
    const edges = await offsetsAt(http, begun, () => from);
    const committed = stable.filter(({ offset }) => offset >= 0);
    return moved(held, [...committed, ...begun.map((one, i) => ({ ...one, offset: edges[i] }))]);
  }

  async #read({ settings }: Instance, held: readonly Held[]): Promise<RecordPage> {
    const { http } = this.#consumer;
    const { signal } = this.#wait;
    const waitMs = Math.min(this.#leftMs, this.#roundMs);
    if (held.length === 0) {
      await pause(http.services.world, waitMs, signal);
      return { records: [], held, refused: [] };
    }
    const maxBytes = Math.min(this.#wanted.maxBytes ?? Infinity, pageBytesMax);
    // With 0 no round would wait.
    const minBytes = Math.min(settings.minBytes || 1, maxBytes);
    const { form } = this.#wanted;
    return await readRecordPage(http, { form, held, maxBytes, minBytes, waitMs, signal });
  }

  /** New positions for those that lie outside their logs. Any other refusal is told when no position has moved, unless it
   *  may pass in the time that is left, or its topic was deleted. */
  async #mended({ settings: { from } }: Instance, page: RecordPage, before: readonly Held[]) {
    const { http } = this.#consumer;
    const offsets = [];
    const others: Refusal[] = [];
    for (const { held, refusal } of page.refused) {
      if (http.services.broker.topics.withId(held.topicId) === null) continue;
      if (refusal.code === "offset_out_of_range" && from !== "none") {
        // Behind retention it goes on with the oldest record that is left, as a group's poll does.
        const start = logStartBehind(refusal, held.next);
        const offset = start ?? (await offsetsAt(http, [held], () => from))[0];
        offsets.push({ ...held, offset });
      } else others.push(refusal);
    }
    if (others.length === 0 || offsets.length > 0 || hasMoved(page, before)) return offsets;
    const told = others.find(({ code }) => this.#leftMs <= againMs || !codes[code].retryable);
    if (told !== undefined) throw faultOf(told);
    await pause(http.services.world, againMs, this.#wait.signal);
    return offsets;
  }
}

/** A body that tells how it fared: the server asks for more only when all of the text has gone out. */
function handedOut(
  text: string,
  then: Readonly<Record<"sent" | "broken", () => Promise<unknown>>>,
): ReadableStream<Uint8Array> {
  let isTaken = false;
  return new ReadableStream(
    {
      pull(controller) {
        if (isTaken) {
          controller.close();
          run(then.sent);
        } else controller.enqueue(encodeUtf8(text));
        isTaken = true;
      },
      cancel: () => run(then.broken),
    },
    { highWaterMark: 0 },
  );
}

/** Nobody is left to tell of a fault: the next request finds the positions as they were. */
const run = (step: () => Promise<unknown>): void => void step().catch(refusalOf);
