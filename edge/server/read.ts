// Reading: GET .../records of one, several or all partitions, with cursors and long poll.
//
//   start -> positions -> broker.fetch (waits) -> pages (page.ts) -> one object, or lines (read-answer.ts)
//
// Promise: at least one record comes when one is there, however large; never more than maxRecords; the answer says
// where to go on. Left to others: waking (the broker).

import type { Answering, HttpAnswer } from "../http/message.ts";
import { encodeUtf8All } from "../../src/bytes/unicode.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { waitMsSchema } from "../contract/basic-schemas.ts";
import { headerNames, mediaTypes } from "../contract/names.ts";
import type { RouteContext } from "./route-context.ts";
import { weighPartitions } from "./heavy-requests.ts";
import { ReadAnswer, type ReadRequest } from "./read-answer.ts";
import { placeOfBefore, readBackwards } from "./read-backwards.ts";
import { readRawValue } from "./raw-value.ts";
import { readBatches, wantsBatches } from "./record-batches.ts";
import { readFields, resolveStart, unknownTopic, type Start } from "./positions.ts";
import { filterOf } from "./record-filter.ts";
import { respond } from "./response-headers.ts";
import { route, type Answer, type Fields, type Route } from "./route.ts";
import { streamed } from "./streamed.ts";
import { shownAs } from "./record-text.ts";
import { partitionsOf } from "./whole-topic.ts";

const pageFields = {
  ...readFields,
  before: {
    schema: {
      type: "string",
      description:
        "Reads backwards, newest first, from: latest, a cursor, a time as RFC 3339, or an offset of one partition. `last` is then the number of records of all partitions together, within 1 MiB",
    },
  },
  as: {
    schema: {
      ...readFields.as.schema,
      enum: [...readFields.as.schema.enum, "raw"],
      description: `${readFields.as.schema.description}; raw: nothing but the value at \`offset\`, as a download`,
    },
  },
  maxRecords: {
    schema: { type: "integer", minimum: 1, maximum: limits.recordsPerRequestMax, default: 500 },
  },
  maxBytes: {
    schema: {
      type: "integer",
      minimum: 1,
      maximum: limits.responseBytesMax,
      default: 1_048_576,
      description: "Bytes of records in the answer; one always comes, and the last may pass this",
    },
  },
  minBytes: {
    schema: {
      type: "integer",
      minimum: 0,
      maximum: limits.responseBytesMax,
      default: 1,
      description:
        "Stored bytes for which a wait goes on. A full page ends it too: as JSON that is about 128 KiB",
    },
  },
  waitMs: { schema: waitMsSchema },
} as const satisfies Fields;

const { partition: _ofPath, ...partitionFields } = pageFields;

type ReadCall = RouteContext<typeof pageFields>;

const answers: Readonly<Record<number, Answer>> = {
  200: {
    description: `Records, and where to go on. To Accept: ${mediaTypes.lines}: one record a line up to where the log ends now (as many as there are unless maxRecords or maxBytes is given), the last line says where to go on. To Accept: ${mediaTypes.batches}: one partition's record batches as they lie in the log but without producer id and sequence, one behind the other; the first may begin before the offset; the headers say where to go on`,
    shape: "ReadAnswer",
    also: { [mediaTypes.lines]: "ReadLine", [mediaTypes.batches]: null, [mediaTypes.bytes]: null },
    headers: [headerNames.nextOffset, headerNames.highWatermark, headerNames.logStartOffset],
  },
  204: { description: "as=raw: the record is a tombstone", shape: null },
};

export const readRoutes: readonly Route[] = [
  route({
    id: "readRecords",
    method: "GET",
    path: "/v1/topics/{topic}/records",
    summary: "Read records of all partitions, or of those named",
    anyOrigin: true,
    action: "read",
    resource: "topic",
    byKey: true,
    query: pageFields,
    redirects: true,
    answers,
    handle: (call) => handleRead(call as unknown as ReadCall),
  }),
  route({
    id: "readPartitionRecords",
    method: "GET",
    path: "/v1/topics/{topic}/partitions/{partition}/records",
    summary: "Read records of one partition",
    anyOrigin: true,
    action: "read",
    resource: "topic",
    query: partitionFields,
    redirects: true,
    answers,
    handle: (call) => handleRead(call as unknown as ReadCall),
  }),
];

/** A node may hear only while it reads that the topic was deleted and made again. An offset may be one of the former topic. */
function handleRead(call: ReadCall): Answering {
  const { topics, cluster } = call.services.broker;
  const former = topics.named(call.topic)?.topicId;
  const answering = readNearest(call, call.query.waitMs ?? 0);
  if (!(answering instanceof Promise) || call.topicId !== "" || call.query.offset !== undefined)
    return answering;
  return answering.then(async (answer) => {
    if (answer.status !== 404 || !(await cluster.catchUp()).ok) return answer;
    const isAnother = (topics.named(call.topic)?.topicId ?? former) !== former;
    return isAnother ? await readNearest(call, beginAgain(call)) : answer;
  });
}

function readNearest(call: ReadCall, waitMs: number): Answering {
  const { from = "earliest", offset, cursor, last, timestamp, before } = call.query;
  if (from === "latest" || (offset ?? cursor ?? before) !== undefined) return read(call, waitMs);
  // Where the log starts is history too, unless it has just moved.
  const isHistory =
    (last ?? timestamp) === undefined && call.services.broker.cluster.spansRegions();
  return readAnew(
    call,
    read(call, waitMs, isHistory ? "local" : call.consistency),
    startRetriesMax,
  );
}

const startRetriesMax = 3;

/** Records may be deleted between the search for the start and the fetch. The caller has named no offset that could be wrong. */
function readAnew(call: ReadCall, answering: Answering, retries: number): Answering {
  if (retries === 0 || !(answering instanceof Promise)) return answering;
  return answering.then((answer) =>
    answer.status === 416 ? readAnew(call, read(call, beginAgain(call)), retries - 1) : answer,
  );
}

/** Takes back the refusal's header, and gives what is left of waitMs. */
function beginAgain({ context, query, services }: ReadCall): number {
  delete context.ownHeaders["cache-control"];
  const spentMs = Math.floor(services.world.monotonic() - context.startedAt);
  return Math.max(0, (query.waitMs ?? 0) - spentMs);
}

/** `consistency`: of the start alone. */
function read(call: ReadCall, waitMs: number, consistency = call.consistency): Answering {
  const { services, query } = call;
  const view = services.broker.topics.named(call.topic);
  if (view === null) return call.refuse(unknownTopic(call));
  const conflict = conflictIn(call);
  if (conflict !== null) return call.refuse(conflict);
  const filter = filterOf(call);
  if (filter !== null && "ok" in filter) return call.refuse(filter);
  const partitions = partitionsOf(call);
  const otherwise = "earliest";
  const { seen, isolation } = call;
  const place = query.before === undefined ? query : placeOfBefore(query.before);
  if ("ok" in place) return call.refuse(place);
  const asked = {
    view,
    query: place,
    partitions,
    otherwise,
    filter,
    consistency,
    seen,
    isolation,
    waitMs,
  } as const;
  const start = resolveStart(services, asked);
  return start instanceof Promise
    ? start.then((late) => readFrom(call, late, asked))
    : readFrom(call, start, asked);
}

function readFrom(
  call: ReadCall,
  start: Start | Refusal,
  { view, filter, waitMs }: Pick<ReadRequest, "view" | "filter" | "waitMs">,
): Answering {
  const { query } = call;
  if (!start.ok) return call.refuse(start);
  if (query.as === "raw") return readRawValue(call, view, start.positions[0]);
  const { decode, fields } = query;
  const shown = shownAs({ as: query.as, decode, fields });
  if (!shown.ok) return call.refuse(shown);
  const { as } = shown;
  if (query.before !== undefined) {
    const { last = Infinity, maxBytes = Infinity } = query;
    const { maximum, default: usual } = pageFields.maxRecords.schema;
    const maxRecords = Math.min(last, query.maxRecords ?? (last === Infinity ? usual : maximum));
    return readBackwards(call, { view, end: start, as, decode, filter, maxRecords, maxBytes });
  }
  weighPartitions(call, start.positions.length);
  return readForwards(call, start, { view, as, filter, waitMs });
}

function readForwards(
  call: ReadCall,
  start: Start,
  { view, as, filter, waitMs }: Pick<ReadRequest, "view" | "as" | "filter" | "waitMs">,
): Promise<HttpAnswer> | HttpAnswer {
  const { query, consistency } = call;
  const { minBytes } = query;
  // With 0 no fetch would wait, and the answer or its caller would ask again and again.
  const least = minBytes || pageFields.minBytes.schema.default;
  if (wantsBatches(call)) {
    const { positions } = start;
    const { maxBytes = pageFields.maxBytes.schema.default } = query;
    return readBatches(call, { view, positions, maxBytes, minBytes: least, waitMs });
  }
  const form = wantsLines(call) ? "lines" : "object";
  if (form === "lines" && (query.waitMs ?? minBytes) !== undefined) return call.refuse(notOfLines);
  const unbounded = form === "lines" ? Infinity : undefined;
  const answer = new ReadAnswer(call, {
    view,
    positions: start.positions,
    all: start.all,
    isFromEnd: query.from === "latest",
    as,
    decode: query.decode,
    filter,
    maxRecords: Math.min(
      query.maxRecords ?? unbounded ?? pageFields.maxRecords.schema.default,
      // What is written while the read is under way is not among the last.
      (query.last || Infinity) * start.positions.length,
    ),
    maxBytes: query.maxBytes ?? unbounded ?? pageFields.maxBytes.schema.default,
    minBytes: least,
    waitMs,
    consistency,
    form,
  });
  return answer.wait.during(() => respondWith(call, answer, form));
}

const ofRaw = new Set(["as", "offset", "partition", "isolation"]);
const ofForwards = new Set(["from", "offset", "timestamp", "cursor", "waitMs", "minBytes"]);

/** What as=raw and before would pass over in silence. */
function conflictIn(call: ReadCall): Refusal | null {
  const { query } = call;
  const isRaw = query.as === "raw";
  if (!isRaw && query.before === undefined) return null;
  if (isRaw && query.offset === undefined)
    return refuse("invalid_request", "as=raw gives one record: name its offset");
  const other =
    wantsLines(call) || wantsBatches(call)
      ? "An answer in lines or batches"
      : Object.keys(pageFields)
          .filter((name) => query[name as keyof typeof query] !== undefined)
          .find((name) => (isRaw ? !ofRaw.has(name) : ofForwards.has(name)));
  if (other === undefined) return null;
  return refuse("invalid_request", `${other} does not go with ${isRaw ? "as=raw" : "before"}`);
}

const notOfLines = refuse(
  "invalid_request",
  "waitMs and minBytes are for answers in one piece; lines end where the log ends now",
);

/** What fits into one piece is answered whole, with its length. */
async function respondWith(
  call: ReadCall,
  answer: ReadAnswer,
  form: "object" | "lines",
): Promise<HttpAnswer> {
  const first = await answer.next();
  if (!first.ok) return call.refuse(first);
  answer.setSessionHeader(first);
  call.readsOn = !first.over;
  const { parts } = answer;
  if (form === "object" && parts.length === 1)
    call.setTermHeader(parts[0].partition, parts[0].leaderEpoch);
  const { context, services } = call;
  const isWhole = form === "object" && first.over;
  // A large one has its turn until it is encoded.
  const { texts } = first;
  if (isWhole && context.turn === null && texts.every((text) => typeof text === "string"))
    return call.text(200, texts.join(""));
  const type = form === "lines" ? mediaTypes.lines : mediaTypes.json;
  const encoder = services.encoders.open(context.headers["accept-encoding"]);
  if (encoder !== null) call.setHeader("content-encoding", encoder.encoding);
  else if (isWhole) return respond(context, { status: 200, type }, encodeUtf8All(texts));
  const encoded = await answer.encoded(first, encoder);
  return streamed(call, type, answer.stream(encoded, encoder));
}

/** The caller names lines; who takes anything gets one object. */
function wantsLines({ context }: ReadCall): boolean {
  const { accept } = context.headers;
  return accept !== undefined && accept.toLowerCase().includes(mediaTypes.lines);
}
