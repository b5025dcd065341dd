// PUT, POST and DELETE of a stream (the protocol's sections 4.2 and 5.1 to 5.4).

import { unreachable } from "../../../../src/assert.ts";
import type { Wish } from "../../../../src/durable-streams/creation.ts";
import type { Producer } from "../../../../src/durable-streams/head.ts";
import {
  checkedPath,
  mediaTypeOf,
  parseOffset,
  topicOf,
} from "../../../../src/durable-streams/names.ts";
import { invalid, Rejection } from "../../../../src/durable-streams/rejection.ts";
import type { Outcome } from "../../../../src/durable-streams/stream-log.ts";
import { granted } from "../../../../src/errors.ts";
import { parseIsoTime } from "../../../../src/iso-time.ts";
import type { HttpAnswer } from "../../../http/message.ts";
import { reachedAt } from "../../request-context.ts";
import type { RouteContext } from "../../route-context.ts";
import { throttle } from "../../throttling.ts";
import {
  bare,
  decoded,
  demand,
  numberHeader,
  setEnd,
  streamsRoot,
  textHeader,
  type Call,
} from "./call.ts";
import { valuesOf } from "./content.ts";
import { durableStreamsPath } from "./path.ts";

/** A hundred years. */
const ttlSecondsMax = 3_153_600_000;
const rfc3339 = /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d+)?(?:Z|[+-]\d\d:\d\d)$/i;

export async function createStream({ http, durable, path }: Call): Promise<HttpAnswer> {
  const asked = { path, contentType: contentTypeOf(http), closes: closes(http), ...expiryOf(http) };
  const fork = forkOf(http);
  granted(await throttle(http, "controller_mutation_rate"));
  const body = await bodyOf(http);
  demand(http, "create", path);
  if (body.length > 0) demand(http, "write", path);
  if (fork !== null) demand(http, "read", fork.source);
  http.charge("producer_byte_rate", body.length);
  let values: readonly Uint8Array[] = [];
  const made = await durable.create({
    ...asked,
    fork,
    valuesFor: async (type) => (values = await valuesOf(http, body, type)),
  });
  setEnd(http, made);
  http.setHeader("rivulet-topic", topicOf(path));
  if (!made.isNew) return bare(http, 200, made.stream.contentType);
  http.services.metrics.recordsWritten += values.length;
  http.charge("controller_mutation_rate", 1);
  http.setHeader("location", reachedAt(http.context) + http.context.path);
  return bare(http, 201, made.stream.contentType);
}

export async function appendToStream({ http, durable, path }: Call): Promise<HttpAnswer> {
  checkUnconditional(http);
  const marks = {
    producer: producerOf(http),
    seq: textHeader(http, "Stream-Seq"),
    closes: closes(http),
  };
  const body = await bodyOf(http);
  // The caller chose how long the body took.
  demand(http, "write", path);
  const stream = await durable.streams.use(path);
  if (body.length === 0 && !marks.closes)
    throw invalid("An append needs a body, or Stream-Closed: true");
  const contentType = body.length === 0 ? stream.contentType : contentTypeOf(http);
  if (contentType === null) throw invalid("An append needs a Content-Type");
  if (mediaTypeOf(contentType) !== mediaTypeOf(stream.contentType)) {
    const extent = await durable.streams.extentOf(stream);
    if (extent.isClosed) return answer(http, { kind: "closed", ...extent }, null);
    throw new Rejection(
      "CONTENT_TYPE_MISMATCH",
      `${path} has ${stream.contentType}, got ${contentType}`,
    );
  }
  const values = await valuesOf(http, body, contentType);
  demand(http, "write", path);
  if (body.length > 0 && values.length === 0) throw invalid("An empty list appends nothing");
  const outcome = await durable.streams.append(stream, { ...marks, values });
  return answer(http, outcome, marks.producer, values.length);
}

export async function deleteStream({ http, durable, path }: Call): Promise<HttpAnswer> {
  checkUnconditional(http);
  granted(await throttle(http, "controller_mutation_rate"));
  await durable.lifetimes.delete(await durable.streams.find(path));
  http.charge("controller_mutation_rate", 1);
  return bare(http, 204);
}

/** Reads have an ETag, but the protocol has no conditions. "If it exists" holds of all that can be changed. */
function checkUnconditional({ context }: RouteContext): void {
  if ((context.headers["if-match"] ?? "*") !== "*")
    throw invalid("If-Match is not supported; nothing was changed. Stream-Seq orders writers");
}

function answer(http: RouteContext, outcome: Outcome, producer: Producer | null, count = 0) {
  const tell = (name: string, number: number | null | undefined): void => {
    if (typeof number === "number") http.setHeader(name, String(number));
  };
  if (outcome.kind === "written") http.services.metrics.recordsWritten += count;
  switch (outcome.kind) {
    case "written":
    case "duplicate":
      setEnd(http, outcome);
      tell("producer-epoch", producer?.epoch);
      tell("producer-seq", outcome.kind === "duplicate" ? outcome.seq : producer?.seq);
      return bare(http, outcome.kind === "written" && producer !== null && count > 0 ? 200 : 204);
    case "closed":
      setEnd(http, outcome);
      throw new Rejection("STREAM_CLOSED", "The stream is closed");
    case "stale_epoch":
      tell("producer-epoch", outcome.epoch);
      throw new Rejection("STALE_EPOCH", `The producer goes on in epoch ${outcome.epoch}`);
    case "gap":
      tell("producer-expected-seq", outcome.expectedSeq);
      tell("producer-received-seq", producer?.seq);
      throw new Rejection("SEQUENCE_GAP", `Producer-Seq must be ${outcome.expectedSeq}`);
    case "epoch_not_begun":
      throw invalid("A new Producer-Epoch must begin with Producer-Seq 0");
    case "seq_conflict":
      throw new Rejection("SEQUENCE_CONFLICT", "Stream-Seq must sort behind the last one");
    default:
      return unreachable(outcome);
  }
}

/** A request that names a type and no length is one without a body here: clients send their type with every request. */
async function bodyOf(http: RouteContext): Promise<Uint8Array> {
  if (http.context.request.body === null) return new Uint8Array(0);
  granted(await throttle(http, "producer_byte_rate"));
  return granted(await http.body());
}

const closes = ({ context }: RouteContext): boolean =>
  context.headers["stream-closed"]?.toLowerCase() === "true";

function contentTypeOf(http: RouteContext): string | null {
  const text = textHeader(http, "Content-Type") || null;
  if (text === null || /^[\w!#$&^.+-]+\/[\w!#$&^.+-]+ *(?:;[ -~]*)?$/.test(text)) return text;
  throw invalid(`Content-Type must be a media type, got "${text}"`);
}

function expiryOf(http: RouteContext): Pick<Wish, "ttlSeconds" | "expiresAt"> {
  const ttlSeconds = numberHeader(http, "Stream-TTL");
  const expiresAt = textHeader(http, "Stream-Expires-At");
  if (ttlSeconds !== null && expiresAt !== null)
    throw invalid("Stream-TTL and Stream-Expires-At cannot both be given");
  if ((ttlSeconds ?? 0) > ttlSecondsMax)
    throw invalid(`Stream-TTL may be ${ttlSecondsMax} at most`);
  if (expiresAt !== null && (!rfc3339.test(expiresAt) || parseIsoTime(expiresAt) === null))
    throw invalid(`Stream-Expires-At must be a time as in RFC 3339, got "${expiresAt}"`);
  return { ttlSeconds, expiresAt };
}

function forkOf(http: RouteContext): Wish["fork"] {
  const from = http.context.headers["stream-forked-from"];
  const offset = textHeader(http, "Stream-Fork-Offset");
  const subOffset = numberHeader(http, "Stream-Fork-Sub-Offset");
  if (from === undefined) {
    if (offset === null && subOffset === null) return null;
    throw invalid("The offset of a fork needs Stream-Forked-From");
  }
  if (offset === null && (subOffset ?? 0) > 0)
    throw invalid("Stream-Fork-Sub-Offset needs Stream-Fork-Offset");
  // A client that takes the mount for the server leaves the mount out.
  const root = [durableStreamsPath + streamsRoot, streamsRoot].find((one) => from.startsWith(one));
  if (root === undefined) throw invalid(`Stream-Forked-From must begin with ${streamsRoot}`);
  return {
    source: checkedPath(decoded(from.slice(root.length))),
    offset: offset === null ? null : offset === "-1" ? 0 : parseOffset(offset),
    subOffset: subOffset ?? 0,
  };
}

function producerOf(http: RouteContext): Producer | null {
  const id = textHeader(http, "Producer-Id");
  const [epoch, seq] = [numberHeader(http, "Producer-Epoch"), numberHeader(http, "Producer-Seq")];
  if (id === null && epoch === null && seq === null) return null;
  if (id && epoch !== null && seq !== null) return { id, epoch, seq };
  throw invalid("Producer-Id, Producer-Epoch and Producer-Seq go together, and none may be empty");
}
