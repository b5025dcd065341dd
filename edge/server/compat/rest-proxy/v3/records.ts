// v3's ways to write: a stream of records that is answered by a stream of reports, and a batch.
//
//   {record}{record} ...  -->  what has come is written together  -->  {report}\r\n{report}\r\n ...
//
// Promise: one report a record, in order; a record whose report says 200 is committed. What ends a stream early is its last
// report. Nothing more is read while reports wait for their reader.

import { encodeUtf8 } from "../../../../../src/bytes/unicode.ts";
import { Fault, granted, stoppingFault } from "../../../../../src/errors.ts";
import { limits } from "../../../../../src/limits.ts";
import { members, objectOf, text } from "../../../../../src/registry/json-fields.ts";
import { readPiece } from "../../../body.ts";
import type { RouteContext } from "../../../route-context.ts";
import { isProxied, streamed } from "../../../streamed.ts";
import { payDebt } from "../../../throttling.ts";
import { writableTopic } from "../../kafka-rest/append.ts";
import { listUpTo, parseJson, recordsBody } from "../../kafka-rest/json-body.ts";
import type { Operation, RestCall } from "../../kafka-rest/operation.ts";
import { fail } from "../errors.ts";
import { JsonObjects } from "./json-objects.ts";
import { failureOf, rawMembers, RecordWriter, type Report } from "./record-writer.ts";
import { clusterPath } from "./resources.ts";

export const recordOperations: readonly Operation[] = [
  [`POST ${clusterPath}/topics/{topic}/records`, "write", "topic", produceStream],
  [`POST ${clusterPath}/topics/{topic}/records:batch`, "write", "topic", produceBatch],
];

/** Of a batch, and of what a stream writes together. */
const recordsMax = 500;
/** A stream writes what it has at so many bytes: they become objects in one step. */
const togetherBytes = 262_144;
const idPattern = /^[\w-]{1,80}$/;

async function produceStream({ http }: RestCall) {
  checkJson(http);
  const { request, headers } = http.context;
  if (request.body === null || headers["content-length"] === "0")
    fail("unprocessable", "The body is empty: a record is wanted");
  await writableTopic(http);
  // What is compressed or came through a proxy is read as a whole, within the limit of a body.
  const isWhole = headers["content-encoding"] !== undefined || isProxied(headers);
  const texts = reportTexts(http, isWhole ? [granted(await http.body())] : piecesOf(http));
  const body = new ReadableStream<Uint8Array>(
    {
      async pull(controller) {
        const next = await texts.next();
        if (next.done === true) controller.close();
        else controller.enqueue(encodeUtf8(next.value));
      },
      cancel: () => request.body?.cancel(),
    },
    { highWaterMark: 0 },
  );
  return streamed(http, "application/json", body);
}

async function* reportTexts(
  http: RouteContext,
  pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<string> {
  const writer = new RecordWriter(http);
  try {
    for await (const some of objectsIn(http, pieces)) {
      await payDebt(http, "producer_byte_rate");
      await http.step();
      if (http.services.closing.aborted) throw stoppingFault();
      granted(http.lapsed());
      const place = (http.context.place = http.context.place.another());
      const sent = some.map((bytes) => () => parseJson(bytes, rawMembers));
      yield textOf(await writer.write(sent).finally(() => place.end()));
    }
  } catch (thrown) {
    yield textOf([failureOf(thrown)]);
  }
}

const textOf = (reports: readonly Report[]): string =>
  reports.map((report) => `${JSON.stringify(report)}\r\n`).join("");

/** Those that have come, never none. */
async function* objectsIn(
  http: RouteContext,
  pieces: Iterable<Uint8Array> | AsyncIterable<Uint8Array>,
): AsyncGenerator<readonly Uint8Array[]> {
  const objects = new JsonObjects(limits.requestBodyBytesMax);
  for await (const piece of pieces) {
    // All of it lives until the next one has come.
    http.context.request.body?.keep(objects.heldBytes + piece.length);
    const some: Uint8Array[] = [];
    let bytes = 0;
    try {
      for (const one of objects.take(piece)) {
        bytes += one.length;
        if (some.push(one) < recordsMax && bytes < togetherBytes) continue;
        bytes = 0;
        yield some.splice(0);
      }
    } finally {
      // Also those before something that is no object.
      if (some.length > 0) yield some;
    }
  }
  if (objects.heldBytes > 0) throw new Fault("invalid_request", "The body ends within a record");
}

async function* piecesOf(http: RouteContext): AsyncGenerator<Uint8Array> {
  for (;;) {
    const piece = await readPiece(http);
    if (piece === null) return;
    http.charge("producer_byte_rate", piece.length);
    yield piece;
  }
}

const readBatch = objectOf({ entries: listUpTo(recordsMax, members) });

async function produceBatch({ http }: RestCall) {
  checkJson(http);
  const { entries } = readBatch((await recordsBody(http, rawMembers)) ?? {}, "The body");
  if (entries === undefined) fail("invalid_batch", "entries must not be empty");
  const ids = entries.map(({ id = "" }) => text(id, "id"));
  if (!ids.every((id) => idPattern.test(id)) || new Set(ids).size < ids.length)
    fail("invalid_batch", "Each entry needs an id of its own: 1 to 80 letters, digits, _ or -");
  const reports = await new RecordWriter(http).write(entries.map((entry) => () => entry));
  const named = reports.map((report, at) => ({ id: ids[at], ...report }));
  return http.json(207, {
    successes: named.flatMap(({ error_code: code, ...rest }) => (code === 200 ? [rest] : [])),
    failures: named.filter(({ error_code: code }) => code !== 200),
  });
}

function checkJson({ mediaType }: RouteContext): void {
  if (mediaType !== "application/json")
    fail("unsupported_media_type", "Content-Type must be application/json");
}
