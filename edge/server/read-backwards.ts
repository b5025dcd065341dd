// Reading backwards: GET .../records?before=latest&last=50 gives the newest records of all partitions, merged by timestamp.
//
// Promise: following the cursor gives each wanted record once, each partition's by falling offset, and every page moves
// on. A page reads one window of each partition and at most limits.scannedBytesMax more. Left to others: one partition's
// windows (backward-reader.ts).

import { countWhile } from "../../src/binary-search.ts";
import {
  readEnd,
  storedBytes,
  type PartitionBounds,
  type TopicView,
} from "../../src/broker/broker.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import type { HttpAnswer } from "../http/message.ts";
import { BackwardReader } from "./backward-reader.ts";
import { CursorWriter, readCursor } from "../../src/records/cursor.ts";
import { filterAhead } from "./filter-ahead.ts";
import { partText, withFetched, type PageRoom } from "./page.ts";
import { boundsOf, logStartBehind, outOfRange, parseTime } from "./positions.ts";
import type { Start, StartQuery } from "./positions.ts";
import type { RouteContext } from "./route-context.ts";
import { decodeAhead } from "./decode-ahead.ts";
import { sessionOffset, type DecodedPartition } from "./record-reader.ts";

/** Of a page's records, and of those that wait for their turn: the answer is made in one piece. */
const pageBytesMax = 1_048_576;
const fetchBytes = 131_072;
/** What a fetch counts for, however little it brings. */
const fetchBytesMin = 4_096;

export interface BackwardRequest extends PageRoom {
  readonly view: TopicView;
  /** Records before these positions are wanted. */
  readonly end: Start;
}

/** `before` as the start of a read forwards, which is the same place. */
export function placeOfBefore(before: string): StartQuery | Refusal {
  if (before === "latest") return { from: before };
  if (/^\d{1,16}$/.test(before)) return { offset: Number(before) };
  if (parseTime(before) !== null) return { timestamp: before };
  if (readCursor(before) !== null) return { cursor: before };
  return refuse(
    "invalid_request",
    "before must be latest, an offset, a time as RFC 3339 (2026-01-31T00:00:00Z) or an undamaged cursor",
  );
}

export async function readBackwards(
  call: RouteContext,
  request: BackwardRequest,
): Promise<HttpAnswer> {
  const { view, end, filter, maxRecords } = request;
  const { services } = call;
  // Not asked again: beside newer bounds, a record or the end of a transaction that came since would be missing without a sign.
  const bounds = end.bounds ?? (await boundsAround(call, request));
  if ("ok" in bounds) return call.refuse(bounds);
  // What cannot be shown yet comes behind endCursor.
  const ends = end.positions.map(({ partition, offset }, i) => {
    return { partition, offset: Math.min(offset, readEnd(bounds[i], call.isolation)) };
  });
  const width = Math.ceil(maxRecords / ends.length);
  const readers = ends.map(
    ({ offset }, i) => new BackwardReader(bounds[i], { end: offset, width }),
  );
  const records = await merge(call, request, readers);
  if ("ok" in records) return call.refuse(records);
  services.metrics.recordsRead += records.length;
  const seen = end.positions.map(({ partition, offset }, i) => {
    return { partition, offset: Math.max(offset, readers[i].seen) };
  });
  call.setSessionHeader(view.topicId, seen);
  const cursors = new CursorWriter(view.topicId, end.all ? "all" : "some", filter?.sum);
  const cursor = cursors.write(
    readers.map((one) => ({ partition: one.partition, offset: one.position })),
  );
  const parts = (call.keys === null ? readers : []).map(
    ({ position: nextOffset, logStartOffset }, i) =>
      partText({
        ...bounds[i],
        logStartOffset,
        nextOffset,
        end: readEnd(bounds[i], call.isolation),
      }),
  );
  const more = readers.some(({ hasMore }) => hasMore);
  return call.text(
    200,
    `{"records":[${records.join(",")}],"cursor":"${cursor}","more":${more},"endCursor":"${cursors.write(ends)}","partitions":[${parts.join(",")}]}\n`,
  );
}

/** For positions that the caller has named; refuses one beyond the end of its log. */
async function boundsAround(
  call: RouteContext,
  request: BackwardRequest,
): Promise<readonly PartitionBounds[] | Refusal> {
  const { view, end } = request;
  const { services, consistency } = call;
  const partitions = end.positions.map(({ partition }) => partition);
  const bounds = await boundsOf(services, { view, partitions, consistency, seen: call.seen });
  if ("ok" in bounds) return bounds;
  const isAhead = end.positions.some(
    ({ offset }, i) => offset > readEnd(bounds[i], call.isolation),
  );
  // A replica that lags, or a leader that is deposed, cannot say that an offset is wrong, or a transaction open.
  if (isAhead && consistency !== "linearizable") {
    call.consistency = "linearizable";
    return await boundsAround(call, request);
  }
  const beyond = end.positions.findIndex(({ offset }, i) => offset > bounds[i].highWatermark);
  if (beyond < 0) return bounds;
  return outOfRange(services, view.name, end.positions[beyond], { ...bounds[beyond] });
}

/** JSON texts, newest first. The reader whose next record may be the newest hands it out, or reads its next window. */
async function merge(
  call: RouteContext,
  request: BackwardRequest,
  readers: readonly BackwardReader[],
): Promise<readonly string[] | Refusal> {
  const maxBytes = Math.min(request.maxBytes, pageBytesMax);
  const queue = readers.filter(({ hasMore }) => hasMore);
  const records: string[] = [];
  let [bytes, heldBytes, scannedBytes, hasMoved] = [0, 0, 0, false];
  while (queue.length > 0 && records.length < request.maxRecords) {
    const reader = queue.pop()!;
    const { newest, position, hasBegun } = reader;
    heldBytes -= reader.heldBytes;
    if (newest === undefined) {
      // Each letter typed into a filter leaves a search behind. Its caller may have closed only its sending side, and gets a page.
      const isLeft = request.filter !== null && call.context.request.signal.aborted;
      if (hasMoved && scannedBytes >= (isLeft ? fetchBytesMin : limits.scannedBytesMax)) break;
      const read = await readWindow(call, request, reader);
      if (typeof read !== "number") return read;
      if (hasBegun) scannedBytes += Math.max(read, fetchBytesMin);
    } else {
      bytes += newest.bytes;
      if (records.length > 0 && bytes > maxBytes) break;
      records.push(newest.text);
      reader.take();
    }
    hasMoved ||= reader.position < position;
    if (reader.hasMore) enqueue(queue, reader);
    if (queue.at(-1) !== reader && heldBytes + reader.heldBytes > pageBytesMax) reader.release();
    heldBytes += reader.heldBytes;
  }
  return records;
}

/** Resolves to the stored bytes that were fetched. */
async function readWindow(
  call: RouteContext,
  request: BackwardRequest,
  reader: BackwardReader,
): Promise<number | Refusal> {
  const position = { partition: reader.partition, offset: reader.windowStart };
  const read = await withFetched(
    call,
    { view: request.view, position, fetchBytes },
    async (fetched) => {
      call.charge("consumer_byte_rate", storedBytes([fetched]));
      // What it cannot give yet would be taken for a hole, and passed over. The bounds may be later than the batches,
      // and behind each hole lies a batch.
      const isShort = readEnd(fetched, call.isolation) < reader.position;
      if (isShort || fetched.batches.length === 0) return behind;
      const { address } = call.context.request;
      const range = { topic: request.view.name, offset: position.offset, end: reader.position };
      const parts = request.decode
        ? await decodeAhead(call, [fetched], { ranges: [range] })
        : [fetched];
      if ("ok" in parts) return parts;
      const part = parts[0] as DecodedPartition;
      const ranges = [{ ...range, offset: reader.startIn(part) }];
      const scan = { filter: request.filter, address, ranges, maxBytes: Infinity };
      const filter = await filterAhead(call.services, [part], scan);
      reader.seen = Math.max(reader.seen, sessionOffset(part, reader.position, call.isolation));
      reader.read(part, { as: request.as, filter });
      return storedBytes(parts);
    },
  );
  if (typeof read === "number" || read.code !== "offset_out_of_range") return read;
  const logStartOffset = logStartBehind(read, position.offset);
  if (logStartOffset === null) return read;
  // Retention has moved the log start meanwhile.
  reader.logStartOffset = logStartOffset;
  return 0;
}

const behind = refuse("not_leader_or_follower", "The partition's new leader is not ready yet");

/** By rising timestamp, behind its equals. */
function enqueue(queue: BackwardReader[], reader: BackwardReader): void {
  const at = countWhile(queue, ({ timestamp }) => timestamp <= reader.timestamp);
  queue.splice(at, 0, reader);
}
