// Writing: POST .../records, JSON or one raw record (lines: ndjson-write.ts); one path into the broker and one way to
// tell the outcome.
//
//   body -> records -> placed by partition -> one batch a partition -> broker.produce -> receipts in request order
//
// Promise: invalid input appends nothing anywhere; the records of one partition are one batch; every record written has
// its receipt in its own place. Left to others: atomicity, conditions and idempotency (the broker), JSON
// (record-json.ts).

import { ownerOf } from "../../src/authorize.ts";
import type { Answering, HttpAnswer } from "../http/message.ts";
import { createHash } from "node:crypto";
import type {
  Acks,
  Conditions,
  PartitionAppend,
  Produced,
  ProduceRequest,
  SeenOffset,
  TopicView,
} from "../../src/broker/broker.ts";
import { freeBytes } from "../../src/bytes/free.ts";
import { decodeUtf8 } from "../../src/bytes/unicode.ts";
import { doubted, refusalOf, refuse, type Refusal } from "../../src/errors.ts";
import { batchBytes, buildBatch, type BatchProducer } from "../../src/records/batch-builder.ts";
import { headerNames, mediaTypes } from "../contract/names.ts";
import { fenceSchema, offsetSchema, timestampSchema } from "../contract/schemas.ts";
import { idempotencyKeyField } from "./idempotency-key.ts";
import { setReachedHeader } from "./reached.ts";
import { wrongMediaType, type RouteContext } from "./route-context.ts";
import { asUtf8 } from "./charset.ts";
import { writeLines, type LinePlan } from "./ndjson-write.ts";
import {
  placeRecords,
  placementOfFirstAttempt,
  setOnlineHeader,
  type Placed,
  type PlacementView,
} from "./placement.ts";
import { takeObjectTurn, objectsIn, weighObjects } from "./object-turn.ts";
import { problemOf, worstOf } from "./problem.ts";
import { correctedCommand, rawRecord } from "./raw-record.ts";
import { countExpired, receiptText, setIdempotencyHeaders, timestampOf } from "./receipts.ts";
import { writeBatches } from "./record-batches.ts";
import { parseRecords, type RecordsInput } from "./record-json.ts";
import { topicForWrite } from "./topic-for-write.ts";
import { carryTrace, produce, traceField } from "./traces.ts";
import { webhookMechanism } from "./webhook.ts";
import { route, type Answer, type Fields, type Route } from "./route.ts";
import { ownStepBytesMin, partitionsPerStep, stepBytesMin } from "./steps.ts";
import { partitionCountOf } from "./throttling.ts";
import { encodeRecords, usesSchemas } from "./schema-write.ts";

export const writeQuery = {
  acks: {
    schema: {
      type: "string",
      enum: ["all", "all-regions", "1", "0"],
      default: "all",
      description:
        "all: committed; all-regions: also on a disk in each region that has a replica; 1: durable on the leader; 0: nothing is waited for",
    },
  },
  key: { schema: { type: "string", description: "Raw record: its key as text" } },
  keyBase64: { schema: { type: "string", description: "Raw record: its key in base64" } },
  timestamp: { schema: { ...timestampSchema, description: "Raw record: ms since the epoch" } },
  receipts: {
    schema: {
      type: "string",
      enum: ["each", "summary"],
      default: "each",
      description: "Lines: a receipt a line, or ranges at the end only",
    },
  },
} as const satisfies Fields;

export const writeHeaders = {
  [headerNames.trace]: traceField,
  [headerNames.idempotencyKey]: idempotencyKeyField(
    "The same key with the same body is answered again, and nothing is appended; with another body it is 422 where a partition that this request writes to remembers the key",
  ),
  [headerNames.recordHeaders]: {
    schema: {
      type: "string",
      pattern: "^[A-Za-z0-9_-]*$",
      description: "Raw record: base64url of the JSON list of its headers",
    },
  },
} as const satisfies Fields;

const conditionHeaders = {
  ...writeHeaders,
  [headerNames.expectedOffset]: {
    schema: { ...offsetSchema, description: "The log end at which the first record must land" },
  },
  [headerNames.fence]: {
    schema: {
      ...fenceSchema,
      description: "The token that must be the partition's (PUT .../fence)",
    },
  },
  [headerNames.producerId]: {
    schema: { ...offsetSchema, description: "From POST /v1/producers; with epoch and sequence" },
  },
  [headerNames.producerEpoch]: { schema: { type: "integer", minimum: 0, maximum: 32_767 } },
  [headerNames.producerSequence]: {
    schema: {
      type: "integer",
      minimum: 0,
      maximum: 2_147_483_647,
      description: "Of the request's first record; each partition counts for itself, from 0",
    },
  },
} as const satisfies Fields;

export type WriteCall = RouteContext<typeof writeQuery, typeof conditionHeaders>;

const bodies = {
  [mediaTypes.json]: "WriteRequest",
  [mediaTypes.lines]: "RecordWritten",
  [mediaTypes.bytes]: null,
  [mediaTypes.text]: null,
} as const;

/** Batches are made for a partition: nobody can part them by keys. */
const partitionBodies = { ...bodies, [mediaTypes.batches]: null } as const;

export const answers: Readonly<Record<number, Answer>> = {
  200: {
    description:
      "All are committed; receipts in request order. Lines: one receipt a line, the last line says how it ended; without it the outcome is unknown",
    shape: "WriteAnswer",
    also: { [mediaTypes.lines]: "WriteLine" },
    headers: [
      headerNames.topicCreated,
      headerNames.recordsExpired,
      headerNames.idempotencyReplayed,
      headerNames.idempotencyExpires,
      headerNames.reached,
      headerNames.online,
    ],
  },
  202: { description: "acks=0: taken, nothing is promised", shape: "AcceptedAnswer" },
  207: {
    description: "Some are committed; a failed place holds its problem",
    shape: "PartialWriteAnswer",
  },
};

export const writeRoutes: readonly Route[] = [
  route({
    id: "writeRecords",
    method: "POST",
    path: "/v1/topics/{topic}/records",
    summary: "Write records; keys choose the partition",
    action: "write",
    resource: "topic",
    byKey: true,
    query: writeQuery,
    headers: writeHeaders,
    redirects: true,
    bodies,
    answers,
    handle: (call) => handleWrite(call as unknown as WriteCall),
  }),
  route({
    id: "writePartitionRecords",
    method: "POST",
    path: "/v1/topics/{topic}/partitions/{partition}/records",
    summary: "Write records to one partition, on conditions if wanted",
    action: "write",
    resource: "topic",
    query: writeQuery,
    headers: conditionHeaders,
    redirects: true,
    bodies: partitionBodies,
    answers,
    handle: handleWrite,
  }),
];

function handleWrite(call: WriteCall): Answering {
  const refused = contradiction(call);
  if (refused !== null) return call.refuse(refused);
  if (call.mediaType === mediaTypes.batches)
    return writeBatches(call, {
      ...planOf(call),
      idempotency: (view, body) => idempotencyOf(call, view, body),
    });
  if (call.mediaType === mediaTypes.lines) return writeLines(call, planOf(call));
  const body = call.body();
  return body instanceof Promise
    ? body.then((late) => writeWhole(call, parseBody, late))
    : writeWhole(call, parseBody, body);
}

type Parse = (call: WriteCall, bytes: Uint8Array) => RecordsInput | Promise<RecordsInput>;

/** One body, written as one request to the broker. */
export async function writeWhole(
  call: WriteCall,
  parse: Parse,
  bytes: Uint8Array | Refusal,
): Promise<HttpAnswer> {
  if (!(bytes instanceof Uint8Array)) return call.refuse(bytes);
  const isJson = parse === parseBody && call.mediaType === mediaTypes.json;
  const partitions = isJson && call.partition < 0 ? partitionCountOf(call) : 1;
  const isDear = isJson && (bytes.length >= stepBytesMin || partitions > partitionsPerStep);
  const crowded = isDear ? await takeObjectTurn(call, bytes, partitions) : null;
  if (crowded !== null) return call.refuse(crowded);
  for (let tries = 1, isInDoubt = false; ; tries += 1) {
    const answer = await writeBody(call, parse, { bytes, isInDoubt });
    // A topic that was deleted meanwhile is created anew by whoever writes to it.
    if ("status" in answer || tries === triesMax) {
      freeBytes(bytes);
      return "status" in answer ? answer : call.refuse(answer);
    }
    if (answer.sideEffects === "unknown") isInDoubt = true;
  }
}

/** A refusal: the topic was deleted or has grown since its view was taken. `isInDoubt`: an earlier try may have been read. */
async function writeBody(
  call: WriteCall,
  parse: Parse,
  { bytes, isInDoubt }: { readonly bytes: Uint8Array; readonly isInDoubt: boolean },
): Promise<HttpAnswer | Refusal> {
  const refused = (why: Refusal) => call.refuse(isInDoubt ? doubted(why) : why);
  const parsed = parse(call, bytes);
  const input = parsed instanceof Promise ? await parsed : parsed;
  if (!input.ok) return refused(input);
  const foreign = call.keys?.refusedRecord(call, input.records);
  if (foreign) return refused(foreign.refusal);
  const isLong = bytes.length >= stepBytesMin;
  weighObjects(call, { bytes: bytes.length, objects: objectsIn(input.records) });
  if (isLong) await call.step();
  const found = topicForWrite(call, input.records);
  const view = found instanceof Promise ? await found : found;
  if ("ok" in view) return refused(view);
  const encoding = usesSchemas(view, input.records) && encodeRecords(call, view, input.records);
  const misfit = encoding && (await (isInDoubt ? encoding.catch(refusalOf) : encoding));
  if (misfit) return refused(misfit);
  carryTrace(call, input.records);
  const first = placementOfFirstAttempt(call, view, input.records);
  const tried = first instanceof Promise ? await first : first;
  if ("ok" in tried) {
    setOnlineHeader(call, view.name);
    return refused(tried);
  }
  const placed = placeRecords(call, tried, input.records);
  if (!placed.ok) return refused(placed);
  const request = requestOf(call, tried, { placed, bytes });
  if ("ok" in request) return refused(request);
  const { broker, steps, precedence } = call.services;
  if (!isLong) precedence.begin();
  try {
    const produced = await steps.overPartitions(
      call.context.request.address,
      request.appends,
      (appends) => produce(call, appends === request.appends ? request : { ...request, appends }),
    );
    const outcomes = isInDoubt ? produced.map(doubted) : produced;
    if (outcomes.every(isWithoutTopic)) return worstOf(outcomes);
    if (outcomes.every(isStale) && (await broker.cluster.catchUp()).ok) return worstOf(outcomes);
    if (isLong && input.records.length > shortAnswerRecordsMax) await call.step();
    return answerOutcomes(call, tried, { placed, outcomes });
  } finally {
    if (!isLong) precedence.end();
    for (const { batch } of request.appends) batch.release();
  }
}

/** An answer for so few records is no long work, however large they are. */
const shortAnswerRecordsMax = 256;

/** How often a write is tried while others delete or grow its topic. */
const triesMax = 3;

const isWithoutTopic = (outcome: Produced): outcome is Refusal & { readonly partition: number } =>
  !outcome.ok && outcome.code === "unknown_topic_or_partition";

const isStale = (outcome: Produced): outcome is Refusal & { readonly partition: number } =>
  !outcome.ok && outcome.code === "stale_partition_count";

/** What cannot be meant, told before the body is read. */
function contradiction(call: WriteCall): Refusal | null {
  const type = call.mediaType;
  if (type === mediaTypes.form)
    return refuse("unsupported_media_type", correctedCommand(call.context));
  const raw = type === mediaTypes.bytes || type === mediaTypes.text || type === "";
  const lines = type === mediaTypes.lines;
  const batches = type === mediaTypes.batches && call.partition >= 0;
  if (!raw && !lines && !batches && type !== mediaTypes.json) {
    const refusal = wrongMediaType(type, call.route);
    const detail = `${refusal.detail}. Any other body is taken as it is by POST /v1/topics/${call.topic}/webhook`;
    return refuse(refusal.code, detail);
  }
  const { key, keyBase64, timestamp } = call.query;
  const ofRaw = key ?? keyBase64 ?? timestamp ?? call.header[headerNames.recordHeaders];
  if (!raw && ofRaw !== undefined) {
    const detail = `key, keyBase64, timestamp and Rivulet-Headers are for one raw record (${mediaTypes.bytes} or ${mediaTypes.text}); in JSON they are fields of the record`;
    return refuse("invalid_request", detail);
  }
  const refused = refusedOptions(call);
  if (refused !== null) return refused;
  return lines ? notOfLines(call) : ofLines(call);
}

/** What contradicts itself whatever the body is. */
export function refusedOptions(call: WriteCall): Refusal | null {
  const { key, keyBase64, acks } = call.query;
  if (key !== undefined && keyBase64 !== undefined) {
    return refuse("invalid_request", "Only one of key and keyBase64 is wanted");
  }
  if (acks === "0" && call.header[headerNames.idempotencyKey] !== undefined) {
    return refuse(
      "invalid_request",
      "Idempotency-Key wants an answer: acks must be all or 1, got 0",
    );
  }
  const producer = producerOf(call);
  return producer !== undefined && "ok" in producer ? producer : null;
}

/** A stream is answered line by line, and nobody can hold it whole to answer it again. */
export function notOfLines({ query, header }: WriteCall): Refusal | null {
  if (header[headerNames.idempotencyKey] !== undefined) {
    const detail = `Idempotency-Key is for whole bodies; a stream of lines goes on behind its last receipt`;
    return refuse("invalid_request", detail);
  }
  if (query.acks !== "0") return null;
  return refuse("invalid_request", `Lines are answered with receipts: acks must be all or 1`);
}

function ofLines({ query }: WriteCall): Refusal | null {
  if (query.receipts === undefined) return null;
  return refuse("invalid_request", `receipts is for bodies of ${mediaTypes.lines}`);
}

/** What holds for every batch of the request; contradiction() has passed. */
export function planOf(call: WriteCall): LinePlan {
  const producer = producerOf(call);
  return {
    acks: acksOf[call.query.acks ?? "all"],
    receipts: call.query.receipts ?? "each",
    conditions: conditionsOf(call),
    producer: producer === undefined || "ok" in producer ? undefined : producer,
  };
}

function conditionsOf({ header }: WriteCall): Conditions | undefined {
  const expectedOffset = header[headerNames.expectedOffset];
  const fence = header[headerNames.fence];
  if (expectedOffset === undefined && fence === undefined) return undefined;
  return {
    ...(expectedOffset === undefined ? {} : { expectedOffset }),
    ...(fence === undefined ? {} : { fence }),
  };
}

/** The three producer headers, all or none. */
function producerOf(call: WriteCall): BatchProducer | Refusal | undefined {
  const id = call.header[headerNames.producerId];
  const epoch = call.header[headerNames.producerEpoch];
  const baseSequence = call.header[headerNames.producerSequence];
  if (id !== undefined && epoch !== undefined && baseSequence !== undefined) {
    if (call.header[headerNames.idempotencyKey] === undefined) return { id, epoch, baseSequence };
    return refuse("invalid_request", "Either Idempotency-Key or the producer headers, not both");
  }
  if (id === undefined && epoch === undefined && baseSequence === undefined) return undefined;
  const detail =
    "Rivulet-Producer-Id, Rivulet-Producer-Epoch and Rivulet-Producer-Sequence come together";
  return refuse("invalid_request", detail);
}

const notUtf8 =
  "The body is not valid UTF-8 (PowerShell sends it with -ContentType 'application/json; charset=utf-8')";

function parseBody(call: WriteCall, sent: Uint8Array): RecordsInput | Promise<RecordsInput> {
  const isText = call.mediaType === mediaTypes.json || call.mediaType === mediaTypes.text;
  const bytes = isText ? asUtf8(sent, call.context.headers[headerNames.contentType]) : sent;
  if (call.mediaType !== mediaTypes.json) return rawRecord(call, bytes);
  const text = decodeUtf8(bytes);
  if (text === null) return refuse("invalid_request", notUtf8);
  const messageBytesMax = call.services.broker.topics.messageBytesMax(call.topic);
  const parse = () => parseRecords(text, { messageBytesMax, step: () => call.step() });
  return bytes.length > ownStepBytesMin ? call.step().then(parse) : parse();
}

const acksOf: Readonly<Record<string, Acks>> = {
  all: "all",
  "all-regions": "all-regions",
  "1": "leader",
  "0": "none",
};

/** The caller releases the batches. */
function requestOf(
  call: WriteCall,
  view: PlacementView,
  { placed, bytes }: { placed: Placed; bytes: Uint8Array },
): ProduceRequest | Refusal {
  const appends = buildAppends(call, view, placed);
  if ("ok" in appends) return appends;
  if (!call.services.security.quotas.isEmpty)
    for (const { batch } of appends) call.chargeStored(batch.bytes.length);
  return {
    acks: acksOf[call.query.acks ?? "all"],
    timeoutMs: call.services.options.requestTimeoutMs,
    appends,
    trusted: true,
    caller: call.context.request.address,
    idempotency: idempotencyOf(call, view, bytes),
  };
}

/** One batch a partition in the pool's memory, held by the caller; or why one of them is too large. */
function buildAppends(
  call: WriteCall,
  view: TopicView,
  placed: Placed,
): PartitionAppend[] | Refusal {
  const sizes = placed.appends.map(({ records }) => batchBytes(records));
  const large = sizes.findIndex((bytes) => bytes > view.maxMessageBytes);
  if (large >= 0) {
    const { partition, records } = placed.appends[large];
    const way = records.length === 1 ? "raise it" : "send fewer records a request or raise it";
    const detail = `Cannot append ${sizes[large]} bytes to ${view.name}-${partition} as one batch: max.message.bytes is ${view.maxMessageBytes}; ${way}`;
    return refuse("message_too_large", detail, { members: { partition } });
  }
  const { conditions, producer } = planOf(call);
  return placed.appends.map(({ partition, records }, at) => {
    const batch = call.services.slabs.allocate(sizes[at]);
    buildBatch(batch.bytes, records, { producer });
    return { topic: view.name, topicId: view.topicId, partition, batch, conditions };
  });
}

/** The hash tells a replay from another request under the same key: everything that decides what is appended. */
function idempotencyOf(
  call: WriteCall,
  view: PlacementView,
  body: Uint8Array,
): ProduceRequest["idempotency"] {
  const key = call.header[headerNames.idempotencyKey];
  if (key === undefined) return undefined;
  const { context, query } = call;
  const raw = [
    query.key,
    query.keyBase64,
    query.timestamp,
    context.headers[headerNames.recordHeaders],
  ];
  const request = [view.topicId, call.partition, call.mediaType, ...raw];
  const digest = createHash("sha256");
  // A sender's event is the same when it comes again, though Stripe's body is not.
  if (call.caller.mechanism !== webhookMechanism)
    digest.update(JSON.stringify(request)).update("\n").update(body);
  const bodyHash = new Uint8Array(digest.digest().subarray(0, 16));
  const principal = ownerOf(call.caller);
  const knownCount = call.partition >= 0 ? undefined : (view.knownCount ?? view.partitions);
  return { principal, key, bodyHash, partitionCount: view.partitions, knownCount };
}

function answerOutcomes(
  call: WriteCall,
  view: TopicView,
  { placed, outcomes }: { placed: Placed; outcomes: readonly Produced[] },
): HttpAnswer {
  setOnlineHeader(call, view.name);
  if (view.created) call.setHeader(headerNames.topicCreated, "true");
  if (call.query.acks === "all-regions") setReachedHeader(call, outcomes);
  const failed = outcomes.filter((outcome) => !outcome.ok);
  const first = failed[0];
  const alike = failed.every((refusal) => refusal.code === first?.code);
  if (first !== undefined && failed.length === outcomes.length && alike)
    return call.refuse(worstOf(failed));
  const accepted = outcomes.reduce((sum, one) => sum + (one.ok ? one.recordCount : 0), 0);
  if (call.query.acks === "0") return call.json(202, { accepted });
  call.services.metrics.recordsWritten += accepted;
  const expired = countExpired(placed.records, view, call.services.world);
  if (expired > 0) call.setHeader(headerNames.recordsExpired, String(expired));
  setIdempotencyHeaders(call, outcomes);
  if (outcomes.length === 1 && outcomes[0].ok)
    call.setTermHeader(outcomes[0].partition, outcomes[0].leaderEpoch);
  call.setSessionHeader(view.topicId, writtenBy(outcomes));
  const receipts = receiptsOf(call, placed, outcomes);
  return call.text(first === undefined ? 200 : 207, `{"receipts":[${receipts}]}\n`);
}

/** Receipts in request order as JSON text, joined by commas. */
function receiptsOf(call: WriteCall, placed: Placed, outcomes: readonly Produced[]): string {
  const texts = placed.records.map(() => "");
  placed.appends.forEach(({ partition, records, places }, at) => {
    const outcome = outcomes[at];
    const problem = outcome.ok
      ? ""
      : `{"error":${JSON.stringify(problemOf(outcome, call.context.requestId))}}`;
    for (let i = 0; i < records.length; i++) {
      texts[places[i]] = outcome.ok
        ? receiptText(partition, outcome.baseOffset + i, timestampOf(outcome, records[i]))
        : problem;
    }
  });
  return texts.join(",");
}

/** How far the partitions go that were written. */
function writtenBy(outcomes: readonly Produced[]): readonly SeenOffset[] {
  const seen: SeenOffset[] = [];
  for (const one of outcomes)
    if (one.ok) seen.push({ partition: one.partition, offset: one.baseOffset + one.recordCount });
  return seen;
}
