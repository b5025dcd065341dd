// GET /streams/{stream}/records: one batch as JSON or Protocol Buffers, or a session, as server-sent events or in frames.

import { Buffer } from "node:buffer";
import { s2Error } from "../../../../src/s2/errors.ts";
import { Reading, type ReadBatch, type ReadRequest } from "../../../../src/s2/reading.ts";
import { batchLimits } from "../../../../src/s2/records.ts";
import { tailOf } from "../../../../src/s2/stream-log.ts";
import { mediaTypes } from "../../../contract/names.ts";
import type { HttpAnswer } from "../../../http/message.ts";
import { readInTurn } from "../../page.ts";
import { respond } from "../../response-headers.ts";
import { waitInDebt } from "../../throttling.ts";
import { numberOf, type Call } from "./call.ts";
import { answerSession, formatOf, isProto, Lingering, streamOf } from "./stream-call.ts";
import { protoType, sessionType } from "./stream-call.ts";
import { batchAsFrame, batchAsJson, batchAsProto, terminalFrameOf, type Format } from "./wire.ts";

const unaryWaitMsMax = 60_000;
/** S2 promises a sign of life within 15 s. */
const heartbeatMs = 10_000;
/** Likewise in a wait for the quota, which one for records may follow. */
const debtHeartbeatMs = 5_000;

interface Read {
  readonly http: Call["http"];
  readonly reading: Reading;
  readonly lingering: Lingering;
  readonly waitMs: number;
}

/** What a reader that comes back has had before. */
interface Resumed {
  readonly seqNum: number;
  readonly count: number;
  readonly bytes: number;
}

export async function checkTail(call: Call): Promise<HttpAnswer> {
  const { log } = call.s2.streams.open(await streamOf(call, "describe"));
  return call.http.json(200, { tail: tailOf(await log.end()) });
}

export async function read(call: Call): Promise<HttpAnswer> {
  const { http } = call;
  const { accept = "" } = http.context.headers;
  const inFrames = http.mediaType === sessionType;
  const asEvents = !inFrames && accept.includes(mediaTypes.events);
  const format = formatOf(call);
  const resumed = asEvents ? resumedOf(call) : null;
  const asked = requestOf(call, resumed);
  const request = inFrames || asEvents ? asked : ofOneBatch(asked);
  const stream = await streamOf(call, "read");
  const reading = await Reading.open(call.s2.streams.open(stream).log, request);
  const lingering = new Lingering(call, "read", stream);
  const session = { http, reading, lingering, waitMs: request.waitMs };
  if (inFrames)
    return answerSession(call, framesOf(session), { type: sessionType, failure: terminalFrameOf });
  if (asEvents)
    return answerSession(call, eventsOf(session, format, resumed), {
      type: mediaTypes.events,
      failure: ({ body }) => Buffer.from(`event: error\ndata: ${JSON.stringify(body)}\n\n`),
    });
  let batch: ReadBatch = { records: [] };
  for await (batch of batchesOf(session)) if (batch.records.length > 0) break;
  if (!isProto(accept)) return http.text(200, batchAsJson(batch, format));
  return respond(http.context, { status: 200, type: protoType }, batchAsProto(batch));
}

function requestOf(call: Call, resumed: Resumed | null): ReadRequest {
  const starts = (["seq_num", "timestamp", "tail_offset"] as const).flatMap((by) => {
    const value = numberOf(call, by);
    return value === undefined ? [] : [{ by, value }];
  });
  if (starts.length > 1)
    throw s2Error("invalid", "Only one of seq_num, timestamp and tail_offset is wanted");
  const [count, bytes, until] = ["count", "bytes", "until"].map(
    (name) => numberOf(call, name) ?? Infinity,
  );
  const isBounded = Math.min(count, bytes, until) < Infinity;
  const asked = starts[0] ?? { by: "tail_offset", value: 0 };
  return {
    from: resumed === null ? asked : { by: "seq_num", value: resumed.seqNum + 1 },
    clamp: call.query.get("clamp") === "true",
    count: Math.max(0, count - (resumed?.count ?? 0)),
    bytes: Math.max(0, bytes - (resumed?.bytes ?? 0)),
    until,
    waitMs: 1_000 * (numberOf(call, "wait") ?? (isBounded ? 0 : Infinity)),
  };
}

function ofOneBatch({ count, waitMs, ...request }: ReadRequest): ReadRequest {
  return {
    ...request,
    count: Math.min(count, batchLimits.recordsMax),
    waitMs: waitMs === Infinity ? 0 : Math.min(waitMs, unaryWaitMsMax),
  };
}

function resumedOf({ http }: Call): Resumed | null {
  const id = http.context.headers["last-event-id"];
  if (id === undefined) return null;
  if (!/^\d{1,16},\d{1,16},\d{1,16}$/.test(id))
    throw s2Error("bad_header", "Last-Event-ID must be seq_num,count,bytes");
  const [seqNum, count, bytes] = id.split(",").map(Number);
  return { seqNum, count, bytes };
}

/** Until a bound is reached, or no record has come for waitMs. An empty batch is a sign of life, with the tail: when that is
 *  first reached, and while nothing comes. */
async function* batchesOf({ http, reading, lingering, waitMs }: Read): AsyncGenerator<ReadBatch> {
  const { world, metrics } = http.services;
  const { signal } = lingering;
  /** Monotonic ms; null: the tail is not reached yet. */
  let until: number | null = null;
  while (!reading.isOver) {
    const bytesBefore = reading.bytes;
    const ms = Math.ceil(Math.min(heartbeatMs, (until ?? 0) - world.monotonic()));
    const wait = ms > 0 ? { ms, signal } : undefined;
    const batch = await lingering.during(() =>
      readInTurn(http, (records) => reading.next({ wait, records })),
    );
    const [count, { tail }] = [batch.records.length, batch];
    metrics.recordsRead += count;
    http.charge("consumer_byte_rate", reading.bytes - bytesBefore);
    if (count > 0) yield batch;
    if (reading.isOver) return;
    lingering.check();
    const isFirstAtTail: boolean = until === null && tail !== undefined;
    if (isFirstAtTail || (until !== null && count > 0)) until = world.monotonic() + waitMs;
    if (tail !== undefined && world.monotonic() >= until!) return;
    if (isFirstAtTail || count === 0) yield { records: [], tail };
    // No tail while it is behind: the SDKs would take that for having caught up.
    for await (const waitedMs of waitInDebt(http, "consumer_byte_rate"))
      if (waitedMs % debtHeartbeatMs === 0) yield { records: [], tail };
    lingering.check();
    // One append may wake thousands, and batches may come out of memory without end.
    await http.step();
  }
}

async function* framesOf(session: Read): AsyncGenerator<Uint8Array, void> {
  for await (const batch of batchesOf(session)) yield emptying(batch, () => batchAsFrame(batch));
}

/** What `encode` gives. A generator keeps its last batch while it waits, and nobody counts that. */
function emptying({ records }: ReadBatch, encode: () => Uint8Array): Uint8Array {
  const bytes = encode();
  records.length = 0;
  return bytes;
}

async function* eventsOf(session: Read, format: Format, resumed: Resumed | null) {
  const { http, reading } = session;
  for await (const batch of batchesOf(session)) {
    const last = batch.records.at(-1)?.seq_num;
    if (last === undefined) {
      const ping = { timestamp: http.services.world.now(), tail: batch.tail };
      yield Buffer.from(`event: ping\ndata: ${JSON.stringify(ping)}\n\n`);
      continue;
    }
    const id = [last, reading.count + (resumed?.count ?? 0), reading.bytes + (resumed?.bytes ?? 0)];
    yield emptying(batch, () =>
      Buffer.from(`event: batch\nid: ${id.join()}\ndata: ${batchAsJson(batch, format)}\n\n`),
    );
  }
  yield Buffer.from("data: [DONE]\n\n");
}
