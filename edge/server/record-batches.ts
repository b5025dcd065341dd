// Record batches as they lie in the log (Kafka's RecordBatch v2), in and out: for whoever copies logs, or packs and compresses
// records at the edge.
//
//   POST .../partitions/{p}/records   batch | batch | ...   ->  {"ranges":[{...},{...}]}, one for each
//   GET  .../partitions/{p}/records   Accept names them     ->  batch | batch | ..., headers say where to go on
//
// Promise: a batch is judged by the rules that Kafka's clients meet, and appended whole or not at all; what is read names
// no producer, so that a copy is never taken for a retry.
// Left to others: what a batch may hold (src/records), sequences and conditions (the partition).

import type { HttpAnswer } from "../http/message.ts";
import {
  storedBytes,
  type Appended,
  type FetchedPartition,
  type PartitionAppend,
  type Produced,
  type ProduceRequest,
  type TopicView,
} from "../../src/broker/broker.ts";
import { visibleBatches } from "../../src/broker/visible-batches.ts";
import { joinBytes } from "../../src/bytes/join.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import {
  batchBytesAt,
  clearProducer,
  eachBatch,
  nextOffsetAt,
  recordCountAt,
  stampBatch,
  type BatchHeader,
} from "../../src/records/batch-layout.ts";
import { headerNames, mediaTypes } from "../contract/names.ts";
import type { Position } from "../../src/records/cursor.ts";
import { LongPoll } from "./long-poll.ts";
import { fetchInTurn } from "./page.ts";
import { outOfRange } from "./positions.ts";
import { sessionOffset } from "./record-reader.ts";
import { problemOf, worstOf } from "./problem.ts";
import { setReachedHeader } from "./reached.ts";
import { countExpired, setIdempotencyHeaders } from "./receipts.ts";
import { respond } from "./response-headers.ts";
import type { RouteContext } from "./route-context.ts";
import { produce } from "./traces.ts";
import { topicForWrite } from "./topic-for-write.ts";
import { tellHistoryAge } from "./whole-topic.ts";

/** What the write's headers and query ask for, whatever its body is. */
export interface BatchesPlan {
  readonly acks: ProduceRequest["acks"];
  readonly conditions: PartitionAppend["conditions"];
  /** Of a body that is one batch. */
  readonly idempotency: (view: TopicView, body: Uint8Array) => ProduceRequest["idempotency"];
}

export async function writeBatches(call: RouteContext, plan: BatchesPlan): Promise<HttpAnswer> {
  if (call.context.headers[headerNames.producerId] !== undefined)
    return call.refuse(refuse("invalid_request", "A record batch names its producer itself"));
  if (call.context.headers[headerNames.trace] !== undefined)
    return call.refuse(refuse("invalid_request", "Rivulet-Trace cannot add to a record batch"));
  const body = await call.body();
  if (!(body instanceof Uint8Array)) return call.refuse(body);
  const batches = batchesOf(body);
  if ("ok" in batches) return call.refuse(batches);
  if (batches.length > 1 && call.context.headers[headerNames.idempotencyKey] !== undefined)
    return call.refuse(severalUnderOneKey(batches.length));
  const view = await topicForWrite(call);
  if ("ok" in view) return call.refuse(view);
  const appends = batches.map((_, at) => appendOf(call, { view, body, batches, at, plan }));
  const write = plan.conditions?.expectedOffset === undefined ? produce : produceInTurn;
  try {
    const outcomes = await write(call, {
      acks: plan.acks,
      timeoutMs: call.services.options.requestTimeoutMs,
      appends,
      trusted: false,
      sender: appends,
      caller: call.context.request.address,
      idempotency: plan.idempotency(view, body),
    });
    return tellWritten(call, view, { outcomes, acks: plan.acks });
  } finally {
    for (const { batch } of appends) batch.release();
  }
}

/** Each batch behind the success of the one before: else another writer may move the log end to where a later one is wanted. */
async function produceInTurn(call: RouteContext, request: ProduceRequest): Promise<Produced[]> {
  const { world } = call.services;
  const until = world.monotonic() + request.timeoutMs;
  const outcomes: Produced[] = [];
  for (const append of request.appends) {
    const last = outcomes.at(-1);
    const timeoutMs = last === undefined ? request.timeoutMs : Math.ceil(until - world.monotonic());
    if (last?.ok === false || timeoutMs <= 0) outcomes.push(notTried(last!));
    else outcomes.push(...(await produce(call, { ...request, timeoutMs, appends: [append] })));
  }
  return outcomes;
}

function notTried(last: Produced): Produced {
  const refusal = last.ok
    ? refuse("request_timed_out", "Not appended: the batches before it took all of the time")
    : refuse(last.code, "Not appended, as the batch before it failed");
  return { ...refusal, partition: last.partition };
}

/** Where each batch begins and what it says of itself. */
function batchesOf(body: Uint8Array): readonly BatchHeader[] | Refusal {
  const batches: BatchHeader[] = [];
  for (const batch of eachBatch(body)) {
    if (!batch.ok) return batch;
    if (batch.recordCount <= batch.lastOffsetDelta || batch.timestampType === "LogAppendTime")
      return notCopied(batch);
    batches.push(batch);
    if (batches.length > limits.batchesPerRequestMax) {
      const detail = `A request may bring ${limits.batchesPerRequestMax} batches, got more`;
      return refuse("invalid_request", detail);
    }
  }
  return batches.length > 0 ? batches : refuse("invalid_request", "The body holds no record batch");
}

/** For the whole body: the batches around this one would make a copy with records missing. */
function notCopied({ baseOffset }: BatchHeader): Refusal {
  const detail = `Cannot append the batch of offset ${baseOffset}: it has holes from compaction, or LogAppendTime. Copy its records instead: rivulet consume --format json | rivulet produce --format json`;
  return refuse("invalid_record", detail);
}

function severalUnderOneKey(count: number): Refusal {
  const detail = `Idempotency-Key is for one batch, got ${count}; batches with a producer id and sequences are recognised by those`;
  return refuse("invalid_request", detail);
}

/** A batch that was read has its place in the log, and whoever writes it gives it another. An expected offset is the
 *  first batch's: the others are wanted right behind it. */
function appendOf(
  call: RouteContext,
  of: {
    readonly view: TopicView;
    readonly body: Uint8Array;
    readonly batches: readonly BatchHeader[];
    readonly at: number;
    readonly plan: BatchesPlan;
  },
): PartitionAppend {
  const { view, body, batches, at, plan } = of;
  const batch = batches[at];
  const slice = call.services.slabs.allocate(batch.totalBytes);
  slice.bytes.set(body.subarray(batch.at, batch.at + batch.totalBytes));
  stampBatch(slice.bytes, 0, { baseOffset: 0, leaderEpoch: -1 });
  const append = {
    topic: view.name,
    topicId: view.topicId,
    partition: call.partition,
    batch: slice,
  };
  const { conditions } = plan;
  if (conditions?.expectedOffset === undefined) return { ...append, conditions };
  const before = countOf(batches.slice(0, at));
  const expectedOffset = conditions.expectedOffset + before;
  return { ...append, conditions: { ...conditions, expectedOffset } };
}

const countOf = (batches: readonly { readonly recordCount: number }[]): number =>
  batches.reduce((sum, { recordCount }) => sum + recordCount, 0);

function tellWritten(
  call: RouteContext,
  view: TopicView,
  { outcomes, acks }: Pick<BatchesPlan, "acks"> & { readonly outcomes: readonly Produced[] },
): HttpAnswer {
  if (view.created) call.setHeader(headerNames.topicCreated, "true");
  if (acks === "all-regions") setReachedHeader(call, outcomes);
  const appended = outcomes.filter((one) => one.ok);
  if (appended.length === 0) return call.refuse(worstOf(outcomes.filter((one) => !one.ok)));
  if (acks === "none") return call.json(202, { accepted: countOf(appended) });
  call.services.metrics.recordsWritten += countOf(appended);
  // A batch stays for as long as its newest record.
  const expired = appended.filter(
    (one) => countExpired([{ timestamp: one.maxTimestamp }], view, call.services.world) > 0,
  );
  if (expired.length > 0) call.setHeader(headerNames.recordsExpired, String(countOf(expired)));
  const { partition, baseOffset, recordCount, leaderEpoch } = appended.at(-1)!;
  call.setTermHeader(partition, leaderEpoch);
  call.setSessionHeader(view.topicId, [{ partition, offset: baseOffset + recordCount }]);
  setIdempotencyHeaders(call, appended);
  const ranges = outcomes.map((one) =>
    one.ok ? rangeOf(one) : { error: problemOf(one, call.context.requestId) },
  );
  return call.json(appended.length === outcomes.length ? 200 : 207, { ranges });
}

function rangeOf({ partition, baseOffset, recordCount: count }: Appended) {
  return { partition, firstOffset: baseOffset, lastOffset: baseOffset + count - 1, count };
}

export interface BatchesWanted {
  readonly view: TopicView;
  readonly positions: readonly Position[];
  readonly maxBytes: number;
  readonly minBytes: number;
  readonly waitMs: number;
}

/** The caller takes nothing else. */
export function wantsBatches({ context }: RouteContext): boolean {
  return (context.headers["accept"] ?? "").toLowerCase().startsWith(mediaTypes.batches);
}

/** What chooses single records has no meaning for whole batches. */
const ofRecords = [
  "maxRecords",
  "as",
  "decode",
  "fields",
  "key",
  "keyPrefix",
  "header",
  "where",
] as const;

/** One fetch; the first batch comes whole, also when it begins before the position. */
export async function readBatches(call: RouteContext, wanted: BatchesWanted): Promise<HttpAnswer> {
  const chosen = ofRecords.find((name) => call.query[name] !== undefined);
  if (chosen !== undefined)
    return call.refuse(refuse("invalid_request", `${chosen} is for records, not for batches`));
  if (wanted.positions.length !== 1)
    return call.refuse(refuse("invalid_request", "Batches are read from one partition at a time"));
  const wait = new LongPoll(call, wanted.waitMs);
  return await wait.during(() => fetchBatches(call, wanted, wait.signal));
}

async function fetchBatches(
  call: RouteContext,
  wanted: BatchesWanted,
  signal: AbortSignal,
): Promise<HttpAnswer> {
  const { view, positions, maxBytes, minBytes, waitMs } = wanted;
  const { name: topic, topicId } = view;
  const { services, consistency, seen, isolation } = call;
  const fetched = await fetchInTurn(services, call.context, {
    minBytes,
    fetch: (again) =>
      services.broker.records.fetch({
        consistency,
        seen,
        positions: positions.map((position) => ({ topic, topicId, ...position, maxBytes })),
        maxBytes,
        minBytes,
        isolation,
        history: { records: Infinity },
        maxWaitMs: again ? 0 : waitMs,
        ...(waitMs === 0 ? {} : { signal }),
      }),
  });
  if ("ok" in fetched) return call.refuse(fetched);
  if (fetched.historyAgeMs !== undefined) tellHistoryAge(call, fetched.historyAgeMs);
  call.charge("consumer_byte_rate", storedBytes(fetched.partitions));
  try {
    const lapsed = call.lapsed();
    if (lapsed !== null) return call.refuse(lapsed);
    const [part] = fetched.partitions;
    if (part.ok) return tellRead(call, wanted, part);
    const isOutside = part.code === "offset_out_of_range";
    return call.refuse(
      isOutside ? outOfRange(services, view.name, positions[0], part.members) : part,
    );
  } finally {
    fetched.release();
  }
}

function tellRead(
  call: RouteContext,
  { view, positions }: BatchesWanted,
  fetched: FetchedPartition,
): HttpAnswer {
  const { batches, aborted, partition, leaderEpoch, highWatermark, logStartOffset } = fetched;
  const last = batches.at(-1);
  const nextOffset = last === undefined ? positions[0].offset : nextOffsetAt(last, 0);
  call.setTermHeader(partition, leaderEpoch);
  const offset = sessionOffset(fetched, nextOffset, call.isolation);
  call.setSessionHeader(view.topicId, [{ partition, offset }]);
  call.setHeader(headerNames.nextOffset, String(nextOffset));
  call.setHeader(headerNames.highWatermark, String(highWatermark));
  call.setHeader(headerNames.logStartOffset, String(logStartOffset));
  const head = { status: 200, type: mediaTypes.batches };
  // A copy: the log's own memory is shared, and released before the caller has read.
  const body = joinBytes(visibleBatches({ batches, aborted }));
  for (let at = 0; at < body.length; at += batchBytesAt(body, at)) {
    clearProducer(body, at);
    call.services.metrics.recordsRead += recordCountAt(body, at);
  }
  return respond(call.context, head, body);
}
