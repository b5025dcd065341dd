// Writing a stream of lines: records go in as they come, receipts come out as they are made, on one request.
//
//   body -> intake -> lines -> one batch a partition -> broker.produce -> receipts -> answer
//             ^                                                              |
//             +--- not read on while 1 MB of receipts lies unread <----------+
//
// A body with a Content-Length is no conversation: nginx passes on no more of it once the answer has begun, and Python's
// `requests` reads nothing before it has sent all. Its receipts wait in a backlog until it is over, or that is full.
// No body that came through a proxy is read on once its answer has begun (streamed.ts says why).
//
// Promise: one batch is under way at a time, of all lines that came meanwhile, so that lines are appended in order and
// a failure leaves nothing behind it in its partition; each line appended has its receipt, in order, unless ranges were
// asked for; the last line says how it ended. A first line that is refused is an ordinary problem.

import type { HttpAnswer } from "../http/message.ts";
import type {
  Conditions,
  Acks,
  PartitionAppend,
  Produced,
  TopicView,
} from "../../src/broker/broker.ts";
import { deletedTopic } from "../../src/broker/unknown-names.ts";
import { encodeUtf8 } from "../../src/bytes/unicode.ts";
import { doubted, refuse, refusalOf, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { batchBytes, buildBatch, type BatchProducer } from "../../src/records/batch-builder.ts";
import { requestBytes } from "../../src/sockets/under-way.ts";
import { headerNames, mediaTypes } from "../contract/names.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";
import { tooMuchUnderWay } from "./body.ts";
import type { ChunkConverter } from "./charset.ts";
import { bodyEncoding } from "./content-encoding.ts";
import type { Deadline } from "./deadlines.ts";
import { isProxied, streamed } from "./streamed.ts";
import { LineIntake } from "./ndjson-intake.ts";
import { cutBefore, cutToFit, LineRecords, parseJsonLine } from "./ndjson-records.ts";
import type { LineBatch, ParseLine } from "./ndjson-records.ts";
import { objectBytes, objectsIn } from "./object-turn.ts";
import {
  checkRecords,
  nextOnlinePartition,
  placeRecords,
  refuseMisfits,
  type Placed,
} from "./placement.ts";
import { problemOf } from "./problem.ts";
import { ReceiptBacklog } from "./receipt-backlog.ts";
import { countExpired, ReceiptRanges, receiptText, timestampOf } from "./receipts.ts";
import { carryingTrace, produce } from "./traces.ts";
import { catchUpForWrite, topicForWrite } from "./topic-for-write.ts";
import { payDebt } from "./throttling.ts";
import { applySchemas, schemaViolation, usesSchemas, type PlacedHolder } from "./schema-write.ts";

/** What the request asks of every batch of its stream. */
export interface LinePlan {
  readonly acks: Acks;
  readonly receipts: "each" | "summary";
  /** Of the first batch; those that follow go on behind it. */
  readonly conditions: Conditions | undefined;
  readonly producer: BatchProducer | undefined;
  /** What a line becomes; left out: it holds a record as JSON. */
  readonly parse?: ParseLine;
  /** Left out: the body is cut into lines as it is. */
  readonly converter?: ChunkConverter;
  /** Answer when all is over, and by the status how: for senders that read nothing else. */
  readonly atEnd?: boolean;
}

/** Answers the request whose body is lines. */
export async function writeLines(call: RouteContext, plan: LinePlan): Promise<HttpAnswer> {
  const encoding = bodyEncoding(call.context.headers["content-encoding"]);
  if (encoding !== null && typeof encoding === "object") return call.refuse(encoding);
  const { request, headers } = call.context;
  // It may wait for lines for ever: each batch of them counts by itself.
  call.context.place.stepAside(request.signal);
  const backlog = new ReceiptBacklog(request.body);
  const source = { address: request.address, body: backlog.body, converter: plan.converter };
  const intake = new LineIntake(call.services, source, encoding);
  const writer = new LineWriter(call, plan, { intake, backlog });
  const first = await writer.begin();
  if (first.refused !== null) {
    writer.end(first.refused);
    return call.refuse(first.refused);
  }
  const mayBeCut = isProxied(headers);
  // A sender that names no length may be waiting for receipts before it goes on.
  if (plan.atEnd !== true && !("content-length" in headers) && !mayBeCut)
    return streamed(call, mediaTypes.lines, writer.stream(first));
  const last = await writer.gather(first, mayBeCut ? tooManyBehindProxy : null);
  if (plan.atEnd === true && last.failed !== null) return call.refuse(last.failed);
  if (!last.over || backlog.text === null)
    return streamed(call, mediaTypes.lines, writer.stream(last));
  return respond(call.context, { status: 200, type: mediaTypes.lines }, backlog.text + last.text);
}

interface Step {
  /** Receipts, then perhaps the last line; each with its line end. */
  readonly text: string;
  /** It holds the last line. */
  readonly over: boolean;
  /** Nothing was appended by the whole request, for this reason. */
  readonly refused: Refusal | null;
  /** Why it is over before the end of the body, whatever was appended. */
  readonly failed: Refusal | null;
}

class LineWriter {
  readonly #call: RouteContext;
  readonly #plan: LinePlan;
  readonly #intake: LineIntake;
  readonly #backlog: ReceiptBacklog;
  readonly #lines: LineRecords;
  readonly #ranges = new ReceiptRanges();
  #view: TopicView | null = null;
  /** Where records without key and partition go: one partition a request. */
  #keyless = -1;
  /** Lines appended. */
  #count = 0;
  /** Of them, those that retention takes at once. */
  #expired = 0;
  #conditions: Conditions | undefined;
  #producer: BatchProducer | undefined;
  #cancelled = false;
  /** The backlog was full before the end of the body. */
  #answersEarly = false;
  #unwatch: () => void = () => undefined;
  #pulled: (isRead: boolean) => void = () => undefined;

  constructor(
    call: RouteContext,
    plan: LinePlan,
    { intake, backlog }: { readonly intake: LineIntake; readonly backlog: ReceiptBacklog },
  ) {
    this.#call = call;
    this.#plan = plan;
    this.#intake = intake;
    this.#backlog = backlog;
    const { broker } = call.services;
    this.#lines = new LineRecords(intake, call, {
      recordBytesMax: () => broker.topics.messageBytesMax(call.topic),
      parse: carryingTrace(call, plan.parse ?? parseJsonLine),
    });
    this.#conditions = plan.conditions;
    this.#producer = plan.producer;
  }

  /** The first batch, so that what is refused at once has a status of its own. */
  async begin(): Promise<Step> {
    const { closing } = this.#call.services;
    closing.addEventListener("abort", this.#stopping);
    this.#unwatch = this.#call.watch((why) => this.#intake.stop(why));
    const first = await this.#lines.first();
    if (first === "end") return this.#ending("end", { line: 0, receipts: "" });
    if (first !== null) return this.#ending(first, { line: this.#lines.line + 1, receipts: "" });
    const view = await topicForWrite(this.#call);
    if ("ok" in view) return this.#ending(view, { line: this.#lines.line + 1, receipts: "" });
    this.#view = view;
    if (view.created) this.#call.setHeader(headerNames.topicCreated, "true");
    const step = await this.#step();
    // The head leaves before the other lines come.
    if (step.refused === null) this.#call.setSessionHeader(view.topicId, null);
    return step;
  }

  /** The answer: the backlog, then from this step on. */
  stream(first: Step): ReadableStream<Uint8Array> {
    return new ReadableStream<Uint8Array>(
      {
        start: (controller) => void this.#pump(controller, first),
        pull: () => this.#pulled(true),
        cancel: () => {
          this.#cancelled = true;
          this.#intake.stop(notRead);
          this.#pulled(false);
        },
      },
      new ByteLengthQueuingStrategy({ highWaterMark: limits.unreadReceiptBytesMax }),
    );
  }

  async #pump(controller: ReadableStreamDefaultController<Uint8Array>, first: Step): Promise<void> {
    await this.#catchUp(controller);
    let step = first;
    for (;;) {
      if (this.#cancelled) return this.#left();
      if (step.text !== "") controller.enqueue(encodeUtf8(step.text));
      if (step.over) break;
      const isRead = await this.#room(controller);
      if (this.#cancelled) return this.#left();
      await this.#throttle();
      step = isRead ? await this.#step() : this.#unread();
    }
    controller.close();
    this.#left();
  }

  /** Hands out the backlog, no faster than it is read. */
  async #catchUp(controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> {
    while (this.#backlog.bytes > 0 && !this.#cancelled) {
      controller.enqueue(this.#backlog.shift());
      await this.#call.step();
      // One that is still sending comes to read only when the rest of its body is thrown away.
      while (!this.#cancelled && !(await this.#room(controller))) this.#intake.stop(notRead);
    }
  }

  /** Waits until the caller has read on; false when it did not in time, or left. */
  async #room(controller: ReadableStreamDefaultController<Uint8Array>): Promise<boolean> {
    if ((controller.desiredSize ?? 0) > 0) return true;
    const { deadlines, world } = this.#call.services;
    const waiting = Promise.withResolvers<boolean>();
    const dueAt = world.monotonic() + limits.receiptsWaitMsMax;
    const deadline: Deadline = { dueAt, expire: () => waiting.resolve(false) };
    this.#pulled = waiting.resolve;
    deadlines.add(deadline);
    const isRead = await waiting.promise;
    deadlines.remove(deadline);
    return isRead;
  }

  /** Steps until it is over or the backlog is full. Returns the last one, whose text is not in the backlog.
   *  `whenFull`: what ends it then; null: it goes on beside its answer. */
  async gather(first: Step, whenFull: Refusal | null): Promise<Step> {
    let step = first;
    while (!step.over && this.#backlog.bytes < limits.receiptBacklogBytesMax) {
      this.#backlog.add(step.text);
      await this.#throttle();
      step = await this.#step();
    }
    if (!step.over && whenFull !== null)
      step = this.#ending(whenFull, { line: this.#lines.line + 1, receipts: step.text });
    if (step.failed !== null) this.end(step.failed);
    else if (step.over) this.#left();
    else this.#answersEarly = true;
    return step;
  }

  /** The rest of the body is thrown away. */
  end(reason: Refusal): void {
    this.#intake.stop(reason);
    this.#left();
  }

  readonly #stopping = (): void => this.#intake.stop(stopping);

  #left(): void {
    this.#unwatch();
    this.#call.services.closing.removeEventListener("abort", this.#stopping);
  }

  #unread(): Step {
    this.#intake.stop(notRead);
    return this.#ending(notRead, { line: this.#lines.line + 1, receipts: "" });
  }

  /** The end of the answer does not wait for the quota: only further records do. */
  async #throttle(): Promise<void> {
    if (this.#call.charge("producer_byte_rate", 0) > 0 && (await this.#lines.first()) === null)
      await payDebt(this.#call, "producer_byte_rate");
  }

  /** One batch of lines, appended and told. */
  async #step(): Promise<Step> {
    const place = this.#call.context.place.another();
    const holder: PlacedHolder = { turn: null, place };
    // For a fault that is thrown: the first line that was read and has no receipt, and the receipts before it.
    let line: number | undefined;
    let receipts = "";
    try {
      const { topics } = this.#call.services.broker;
      const { name, topicId } = this.#view!;
      const room = Math.min(topics.messageBytesMax(name), limits.messageBytesMax);
      const lines = await this.#lines.next(room);
      line = lines.lines[0];
      const turn = (holder.turn = lines.turn);
      if (turn !== null) await this.#call.step();
      if (lines.records.length === 0) return this.#told(lines, []);
      if (turn === null && !place.take(weightOf(lines)))
        return this.#ending(tooMuchUnderWay, { line, receipts });
      const caughtUp = await catchUpForWrite(this.#call, lines.records);
      if (caughtUp?.ok === false) return this.#ending(caughtUp, { line, receipts });
      // Only now: the lines may have been long in coming.
      const view = topics.withId(topicId);
      if (view === null) return this.#ending(deletedTopic(name), { line, receipts });
      if (!usesSchemas(view, lines.records)) return await this.#write(lines, view);
      const parts = cutToFit(await this.#encoded(lines, view, holder), room);
      for (let at = 0; ; at += 1) {
        line = parts[at].lines[0];
        const step = await this.#write(parts[at], view);
        receipts += step.text;
        if (step.over || at === parts.length - 1) return { ...step, text: receipts };
      }
    } catch (thrown) {
      return this.#ending(refusalOf(thrown), { line: line ?? this.#lines.line + 1, receipts });
    } finally {
      holder.turn?.end();
      place.end();
    }
  }

  async #write(lines: LineBatch, view: TopicView): Promise<Step> {
    const batch = this.#placeable(this.#permitted(lines), view);
    if (batch.records.length === 0) return this.#told(batch, []);
    const placed = this.#call.lapsed() ?? placeRecords(this.#call, view, batch.records);
    if (!placed.ok) return this.#ending(placed, { line: batch.lines[0], receipts: "" });
    const outcomes = await this.#append(view, placed);
    if (batch.turn !== null) await this.#call.step();
    return this.#told(batch, outcomesByPlace(placed, outcomes));
  }

  /** Ends before the first record that does not fit its schema. */
  async #encoded(batch: LineBatch, view: TopicView, holder: PlacedHolder): Promise<LineBatch> {
    const first = await applySchemas(this.#call, view, { records: batch.records, holder }).then(
      (all) => all.at(0),
      refusalOf,
    );
    if (first === undefined) return batch;
    if ("ok" in first) return cutBefore(batch, 0, first);
    const { index, ...violation } = first;
    return cutBefore(batch, index, schemaViolation(view.name, [violation]));
  }

  /** Ends before the first record that the caller's token does not cover. */
  #permitted(batch: LineBatch): LineBatch {
    const foreign = this.#call.keys?.refusedRecord(this.#call, batch.records);
    return foreign ? cutBefore(batch, foreign.index, { ...foreign.refusal, members: {} }) : batch;
  }

  /** Ends before the first record that the topic cannot take; keyless records stay together. */
  #placeable(batch: LineBatch, view: TopicView): LineBatch {
    const { partition } = this.#call;
    for (const record of batch.records) {
      if (record.key !== null || record.partition >= 0 || partition >= 0) continue;
      if (this.#keyless < 0) this.#keyless = nextOnlinePartition(this.#call, view);
      record.partition = this.#keyless;
    }
    const fault = checkRecords(this.#call, view, batch.records)[0];
    if (fault === undefined) return batch;
    const { index = 0, code, detail } = fault;
    return cutBefore(batch, index, refuseMisfits([{ code, detail }]));
  }

  async #append(view: TopicView, placed: Placed): Promise<readonly Produced[]> {
    const { slabs, steps, options } = this.#call.services;
    const { address } = this.#call.context.request;
    const conditions = this.#conditions;
    const appends = placed.appends.map(({ partition, records }): PartitionAppend => {
      const batch = slabs.allocate(batchBytes(records));
      buildBatch(batch.bytes, records, { producer: this.#producer });
      this.#call.charge("producer_byte_rate", batch.bytes.length);
      return { topic: view.name, topicId: view.topicId, partition, batch, conditions };
    });
    try {
      const outcomes = await steps.overPartitions(address, appends, (some) =>
        produce(this.#call, {
          acks: this.#plan.acks,
          timeoutMs: options.requestTimeoutMs,
          appends: some,
          trusted: true,
          caller: address,
        }),
      );
      this.#goOn(outcomes);
      return outcomes;
    } finally {
      for (const { batch } of appends) batch.release();
    }
  }

  /** Conditions come on the partition's route alone: what holds for one batch is asked of the next behind it. */
  #goOn([outcome]: readonly Produced[]): void {
    if (!outcome.ok) return;
    const { baseOffset, recordCount } = outcome;
    if (this.#conditions?.expectedOffset !== undefined) {
      this.#conditions = { ...this.#conditions, expectedOffset: baseOffset + recordCount };
    }
    if (this.#producer === undefined) return;
    const baseSequence = (this.#producer.baseSequence + recordCount) % sequencesEnd;
    this.#producer = { ...this.#producer, baseSequence };
  }

  /** Receipts up to the first line that failed. */
  #told(batch: LineBatch, outcomes: readonly PlaceOutcome[]): Step {
    const { records, lines } = batch;
    const failed = outcomes.findIndex((outcome) => !outcome.of.ok);
    const good = failed < 0 ? records.length : failed;
    const texts: string[] = [];
    for (let i = 0; i < good; i++) {
      const { of, at } = outcomes[i];
      if (!of.ok) break;
      const offset = of.baseOffset + at;
      if (this.#plan.receipts === "summary") this.#ranges.add(of.partition, offset);
      else texts.push(`${receiptText(of.partition, offset, timestampOf(of, records[i]))}\n`);
    }
    this.#count += good;
    const { world, metrics } = this.#call.services;
    this.#expired += countExpired(records.slice(0, good), this.#view!, world);
    metrics.recordsWritten += good;
    const receipts = texts.join("");
    if (failed >= 0)
      return this.#ending(failureOf(outcomes, failed), { line: lines[failed], receipts });
    if (batch.follows === "more")
      return { text: receipts, over: false, refused: null, failed: null };
    return this.#ending(batch.follows, { line: batch.line, receipts });
  }

  /** The last line, behind what is told before it. */
  #ending(why: "end" | Refusal, at: { readonly line: number; readonly receipts: string }): Step {
    const summary = this.#plan.receipts === "summary";
    const counted = summary ? `,"count":${this.#count},"ranges":[${this.#ranges.texts()}]` : "";
    if (why === "end") {
      const expired = this.#expired === 0 ? "" : `,"expired":${this.#expired}`;
      const rest = `${summary ? counted : `,"count":${this.#count}`}${expired}`;
      return {
        text: `${at.receipts}{"done":true${rest}}\n`,
        over: true,
        refused: null,
        failed: null,
      };
    }
    const isHeldUp = this.#answersEarly && why.code === "request_body_timeout";
    const problem = JSON.stringify(
      problemOf(isHeldUp ? heldUp : why, this.#call.context.requestId),
    );
    const text = `${at.receipts}{"error":${problem},"line":${at.line}${counted}}\n`;
    const refused = { ...why, members: { ...why.members, line: at.line } };
    if (this.#count === 0) return { text, over: true, refused, failed: refused };
    return { text, over: true, refused: null, failed: doubted(refused) };
  }
}

const weightOf = ({ bytes, records }: LineBatch): number =>
  requestBytes + bytes + objectsIn(records) * objectBytes;

/** Sequences are 31 bits and begin anew. */
const sequencesEnd = 2 ** 31;

const stopping = refuse("shutting_down", "The node is stopping; what was receipted is appended", {
  retryAfterMs: 1_000,
});

const notRead = refuse(
  "receipts_not_read",
  `More than ${limits.unreadReceiptBytesMax} bytes of receipts lay unread for ${limits.receiptsWaitMsMax} ms; read them while you write, or ask for receipts=summary`,
);

const tooManyBehindProxy = refuse(
  "receipts_not_read",
  "Behind a proxy the receipts wait for the end of the body, and there is no room for more: ask for receipts=summary, and go on at this line",
);

const heldUp = refuse(
  "request_body_timeout",
  `Nothing came for ${limits.bodyMsMax} ms. Too many receipts had to wait, so the answer began before the end of the body, and some proxies pass on no more then: ask for receipts=summary`,
);

/** What became of one record: its batch's outcome, and its place in it. */
interface PlaceOutcome {
  readonly of: Produced;
  readonly at: number;
}

function outcomesByPlace(placed: Placed, outcomes: readonly Produced[]): readonly PlaceOutcome[] {
  const found = Array.from<PlaceOutcome>({ length: placed.records.length });
  placed.appends.forEach(({ places }, append) => {
    const of = outcomes[append];
    for (const [at, place] of places.entries()) found[place] = { of, at };
  });
  return found;
}

/** Lines behind it may have been appended in other partitions: then whoever writes them again writes them twice. */
function failureOf(outcomes: readonly PlaceOutcome[], failed: number): Refusal {
  const refusal = outcomes[failed].of as Refusal;
  const more = outcomes.slice(failed).some(({ of }) => of.ok || of.sideEffects === "unknown");
  return more ? doubted(refusal) : refusal;
}
