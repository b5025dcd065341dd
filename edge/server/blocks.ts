// GET /v1/topic-ids/{id}/partitions/{p}/blocks/{n}.ndjson: the offsets from n * 1,000 on, in a form that a CDN can keep.
//
//   {"partition":0,"offset":7000,...}                    a line for each committed record
//   {"done":true,"nextOffset":8000,"next":"8.ndjson"}    `next` is a relative URL; null: the log ends in this block
//
// Promise: an answer that says `immutable` has the same bytes at every node, and no header names the node. One that cannot be
// finished breaks off, so that no cache keeps it.

import type { FetchedPartition, TopicView } from "../../src/broker/broker.ts";
import { encodeUtf8All, utf8Length, type Utf8Text } from "../../src/bytes/unicode.ts";
import { granted, refuse, type Refusal } from "../../src/errors.ts";
import { baseOffsetAt, nextOffsetAt, recordCountAt } from "../../src/records/batch-layout.ts";
import { incarnationOf } from "../../src/records/incarnation.ts";
import { mediaTypes } from "../contract/names.ts";
import { offsetSchema } from "../contract/schemas.ts";
import type { HttpAnswer } from "../http/message.ts";
import { withFetched } from "./page.ts";
import { outOfRange, unknownTopic } from "./positions.ts";
import { unknownPartition } from "./placement.ts";
import { RecordReader } from "./record-reader.ts";
import { recordTextOrBytes } from "./record-text.ts";
import { endTurn } from "./request-context.ts";
import type { RouteContext } from "./route-context.ts";
import { route } from "./route.ts";
import { followingConsistency } from "./session.ts";
import { lengthHeaders, readableOf } from "./streamed.ts";
import { payDebt } from "./throttling.ts";

const blockOffsets = 1_000;
/** An answer ends with the record that passes it. */
const answerBytesMax = 8 * 1_048_576;
const fetchBytes = 131_072;
const yearSeconds = 31_536_000;

export const blockRoute = route({
  id: "readBlockById",
  method: "GET",
  path: "/v1/topic-ids/{topicId}/partitions/{partition}/blocks/{block}",
  summary:
    "Read 1,000 offsets in a form that a CDN can keep; block 7.ndjson begins at offset 7,000",
  action: "read",
  resource: "topic",
  anyOrigin: true,
  query: {
    offset: {
      schema: { ...offsetSchema, description: "From `next`: the rest of a block of over 8 MiB" },
    },
  },
  answers: {
    200: {
      description:
        "A record a line, then where to go on. A full block is immutable while retention keeps it; any other, and those of compacted topics, may be kept for a second",
      shape: "BlockLine",
      mediaType: mediaTypes.lines,
      headers: ["cache-control", "cache-tag", "etag"],
    },
    304: { description: "If-None-Match names this full block", shape: null },
  },
  async handle(call) {
    const block = await openBlock(call, call.query.offset);
    if ("ok" in block) return call.refuse(block);
    const first = await block.next();
    return "ok" in first ? call.refuse(first) : await answer(call, block, first);
  },
});

async function openBlock(
  call: RouteContext,
  asked: number | undefined,
): Promise<BlockReader | Refusal> {
  const { services, topic, partition } = call;
  const number = /\/(0|[1-9]\d{0,11})\.ndjson$/.exec(call.context.path)?.[1];
  if (number === undefined) return refuse("invalid_request", "A block is named like 7.ndjson");
  const base = Number(number) * blockOffsets;
  const [offset, blockEnd] = [asked ?? base, base + blockOffsets];
  if (offset < base || offset >= blockEnd)
    return refuse("invalid_request", `offset must be ${base} to ${blockEnd - 1}, got ${offset}`);
  const view = services.broker.topics.withId(call.topicId);
  if (view === null) return unknownTopic(call);
  if (partition >= view.partitions) return unknownPartition(topic, partition, view);
  call.consistency = await followingConsistency(call, [{ topic, partitions: [partition] }]);
  const bounds = await services.broker.records.currentBounds(
    topic,
    [partition],
    call.consistency,
    call.seen,
  );
  if ("ok" in bounds) return bounds;
  const [{ logStartOffset, lastStableOffset }] = bounds;
  if (blockEnd <= logStartOffset)
    return outOfRange(services, topic, { partition, offset }, { ...bounds[0] });
  const [start, end] = [Math.max(offset, logStartOffset), Math.min(blockEnd, lastStableOffset)];
  const isFinal = start === offset && end === blockEnd && !view.compacted;
  return new BlockReader(call, { view, start, end, blockEnd, isFinal });
}

interface Span {
  readonly view: TopicView;
  readonly start: number;
  readonly end: number;
  readonly blockEnd: number;
  /** Its records will never be others. */
  readonly isFinal: boolean;
}

class BlockReader {
  readonly span: Span;
  /** Retention cuts from the front, so it takes no record before this one's time is over. */
  firstTimestamp: number | null = null;
  isOver = false;
  readonly #call: RouteContext;
  #offset: number;
  #bytes = 0;

  constructor(call: RouteContext, span: Span) {
    this.#call = call;
    this.span = span;
    this.#offset = span.start;
  }

  /** At least one line. */
  async next(): Promise<Uint8Array | Refusal> {
    const call = this.#call;
    const texts: Utf8Text[] = [];
    while (texts.length === 0 && this.#hasMore) {
      const position = { partition: call.partition, offset: this.#offset };
      const wanted = { view: this.span.view, position, fetchBytes, history: { records: 0 } };
      const read = await withFetched(call, wanted, (part) => this.#take(part, texts)).finally(() =>
        endTurn(call.context),
      );
      const refusal = read ?? call.recheck();
      if (refusal !== null) return refusal;
    }
    this.isOver = !this.#hasMore;
    return encodeUtf8All(this.isOver ? [...texts, this.#lastLine()] : texts);
  }

  get #hasMore(): boolean {
    return this.#offset < this.span.end && this.#bytes < answerBytesMax;
  }

  #take(part: FetchedPartition, texts: Utf8Text[]): Refusal | null {
    if (part.batches.length === 0) return behind;
    const reader = new RecordReader(part, this.#offset);
    const { end, blockEnd } = this.span;
    while (this.#hasMore) {
      const record = reader.peek();
      if (record === null || record.offset >= end) {
        this.#offset = Math.min(record?.offset ?? reader.next, end);
        if (this.#offset === blockEnd) this.#offset = pastEmptyBlocks(part.batches, blockEnd);
        break;
      }
      const text = recordTextOrBytes(record, reader, "auto");
      texts.push(text, "\n");
      this.firstTimestamp ??= record.timestamp;
      this.#bytes += utf8Length(text) + 1;
      this.#offset = record.offset + 1;
      this.#call.services.metrics.recordsRead += 1;
      reader.take();
    }
    this.#call.charge("consumer_byte_rate", reader.passedBytes);
    return null;
  }

  #lastLine(): string {
    const nextOffset = this.#offset;
    const name = `${Math.floor(nextOffset / blockOffsets)}.ndjson`;
    const rest = this.#bytes >= answerBytesMax ? `${name}?offset=${nextOffset}` : null;
    return `${JSON.stringify({ done: true, nextOffset, next: nextOffset >= this.span.blockEnd ? name : rest })}\n`;
  }
}

/** Where the next block to read begins: a jump of the offsets has two million empty ones. It goes by the one batch that ends this
 *  block, for nodes differ in how many more a fetch brings. */
function pastEmptyBlocks(batches: readonly Uint8Array[], blockEnd: number): number {
  const last = batches.find((batch) => nextOffsetAt(batch, 0) >= blockEnd)!;
  const holeEnd = (recordCountAt(last, 0) === 0 ? nextOffsetAt : baseOffsetAt)(last, 0);
  return Math.max(blockEnd, holeEnd - (holeEnd % blockOffsets));
}

const behind = refuse(
  "not_leader_or_follower",
  "The replica has changed, and lacks the block as yet",
);

async function answer(
  call: RouteContext,
  block: BlockReader,
  first: Uint8Array,
): Promise<HttpAnswer> {
  const headers = headersOf(call, block);
  const { headers: asked, takesChunks } = call.context.request;
  if (block.span.isFinal && asked["if-none-match"]?.includes(headers["etag"]))
    return { status: 304, headers, body: null };
  if (block.isOver) return { status: 200, headers, body: first };
  let pieces = piecesOf(call, block, [first]);
  if (block.span.isFinal && takesChunks === false) {
    Object.assign(headers, await lengthHeaders(call, pieces));
    pieces = piecesOf(call, new BlockReader(call, block.span), []);
  }
  return { status: 200, headers, body: readableOf(pieces) };
}

/** It empties `made`: a slow reader must hold only what its connection counts. */
async function* piecesOf(call: RouteContext, block: BlockReader, made: Uint8Array[]) {
  yield* made.splice(0);
  while (!block.isOver) {
    await payDebt(call, "consumer_byte_rate");
    yield granted(await block.next());
  }
}

function headersOf(
  { services, context, partition }: RouteContext,
  { span, firstTimestamp }: BlockReader,
): Record<string, string> {
  const { name, topicId, retentionMs } = span.view;
  const history = incarnationOf(span.view);
  // A cache serves every address alike.
  const isPublic = services.security.allowsEverybody("read", { type: "topic", name });
  const ageMs = Math.max(0, services.world.now() - (firstTimestamp ?? Infinity));
  const leftSeconds = Math.min(
    yearSeconds,
    Math.floor(((retentionMs ?? Infinity) - ageMs) / 1_000),
  );
  const life = span.isFinal && leftSeconds > 1 ? `max-age=${leftSeconds}, immutable` : "max-age=1";
  const cors = Object.entries(context.ownHeaders).filter(([one]) =>
    one.startsWith("access-control-"),
  );
  return {
    ...(span.isFinal
      ? { ...Object.fromEntries(cors), etag: `"${history}-${partition}-${span.start}"` }
      : context.heads.of(context, null)),
    "content-type": mediaTypes.lines,
    "x-content-type-options": "nosniff",
    "cache-control": `${isPublic ? "public" : "private"}, ${life}`,
    "cache-tag": topicId,
    vary: isPublic ? "Origin" : "Origin, Authorization, Cookie",
  };
}
