// HEAD and GET of a stream: catching up, long polls and server-sent events (the protocol's sections 5.5 to 5.8, and 10).

import { joinBytes, lengthOf } from "../../../../src/bytes/join.ts";
import { encodeUtf8, encodeUtf8All } from "../../../../src/bytes/unicode.ts";
import {
  isJsonType,
  offsetText,
  parseOffset,
  topicOf,
} from "../../../../src/durable-streams/names.ts";
import { invalid, Rejection } from "../../../../src/durable-streams/rejection.ts";
import type { Extent } from "../../../../src/durable-streams/streams.ts";
import { granted } from "../../../../src/errors.ts";
import { incarnationOf } from "../../../../src/records/incarnation.ts";
import type { World } from "../../../../src/world.ts";
import type { HttpAnswer, LiveBody } from "../../../http/message.ts";
import { LongPoll } from "../../long-poll.ts";
import { readInTurn } from "../../page.ts";
import { respond } from "../../response-headers.ts";
import { lengthHeaders, readableOf } from "../../streamed.ts";
import { respondWithEvents } from "../../tail.ts";
import { payDebt, throttle } from "../../throttling.ts";
import { bare, demand, setEnd, type Call } from "./call.ts";
import { bodyRender, eventRender, needsBase64, type Render } from "./content.ts";

/** The protocol leaves it to the server. Proxies end what is silent for 30 s, and the protocol's suite waits for 20. */
const longPollMs = 15_000;
/** Then the reader comes back, and a CDN can join it with others. */
const eventsMs = 60_000;
/** Cursors count intervals of 20 s from this day on. */
const cursorEpoch = Date.UTC(2024, 9, 9);
const cursorMs = 20_000;

interface Read extends Call {
  readonly from: number;
  /** The one that the reader was given last. */
  readonly cursor: string | null;
  readonly render: Render;
  /** Its render makes characters of the bytes. */
  readonly decodes: boolean;
}

interface Page {
  /** Whoever sends them takes them out: a slow reader must hold only what its connection counts. */
  readonly pieces: Uint8Array[];
  readonly next: number;
}

export async function describeStream({ http, durable, path }: Call): Promise<HttpAnswer> {
  const stream = await durable.streams.find(path);
  setEnd(http, await durable.streams.extentOf(stream));
  http.setHeader("rivulet-topic", topicOf(path));
  if (stream.ttlSeconds !== null) http.setHeader("stream-ttl", String(stream.ttlSeconds));
  if (stream.expiresAt !== null) http.setHeader("stream-expires-at", stream.expiresAt);
  return bare(http, 200, stream.contentType);
}

export async function readStream(call: Call): Promise<HttpAnswer> {
  const { http, durable, path } = call;
  const { offset, live, cursor } = queryOf(http.context.search);
  granted(await throttle(http, "consumer_byte_rate"));
  let extent = await durable.streams.extentOf(await durable.streams.use(path));
  const from = offset === "now" ? extent.tail : offset === "start" ? extent.start : offset;
  const type = extent.stream.contentType;
  const render = (live === "sse" ? eventRender : bodyRender)(type);
  const read = { ...call, from, cursor, render, decodes: live === "sse" && !needsBase64(type) };
  if (live === "sse") return events(read, extent, await pageOf(read, extent, from));
  if (live !== null && from === extent.tail && !extent.isClosed) {
    const [poll, before] = [new LongPoll(http, longPollMs), extent];
    extent = await poll.during(() => durable.streams.grown(before, poll), rightOf(call));
    demand(http, "read", path);
  }
  const first = await pageOf(read, extent, from);
  // The protocol allows less, but its clients with `live: false` take the first answer for the whole stream.
  const page = live === null ? { ...first, next: extent.tail } : first;
  const isEmpty = live !== null && page.next === from;
  const caching =
    isEmpty || offset === "now"
      ? null
      : cacheHeaders(read, extent, { page, isLive: live !== null });
  const isKnown = caching !== null && http.context.headers["if-none-match"]?.includes(caching.etag);
  const isList = isJsonType(type);
  if (isList) first.pieces.unshift(encodeUtf8("["));
  // Before any header is set: a failure must not tell of the answer that does not come.
  const paged = first.next < page.next && !isKnown ? await pagedBody(read, extent, first) : null;
  const { isUpToDate, isEnd } = standing(extent, page);
  setEnd(http, { tail: page.next, isClosed: isEnd });
  if (isUpToDate) http.setHeader("stream-up-to-date", "true");
  if (live !== null && !isEnd)
    http.setHeader("stream-cursor", nextCursor(http.services.world, cursor));
  Object.assign(http.context.ownHeaders, caching, paged?.headers);
  if (isEmpty) return bare(http, 204);
  if (isKnown) return bare(http, 304);
  if (paged !== null) return respond(http.context, { status: 200, type }, readableOf(paged.pages));
  if (isList) first.pieces.push(encodeUtf8("]"));
  return respond(http.context, { status: 200, type, isText: isList }, take(first));
}

/** For a caller that takes no chunks the pages are read twice, first for their length. */
async function pagedBody(read: Read, extent: Extent, first: Page) {
  const pages = pagesOf(read, extent, first);
  if (read.http.context.request.takesChunks !== false) return { headers: {}, pages };
  const headers = await lengthHeaders(read.http, pages);
  const type = extent.stream.contentType;
  const opening = { pieces: isJsonType(type) ? [encodeUtf8("[")] : [], next: read.from };
  return { headers, pages: pagesOf({ ...read, render: bodyRender(type) }, extent, opening) };
}

const take = ({ pieces }: Page): Uint8Array => encodeUtf8All(pieces.splice(0));

/** Up to the extent's tail. What goes wrong on the way breaks the answer off, so that nobody takes it for whole. */
async function* pagesOf(read: Read, extent: Extent, page: Page) {
  const { http, path } = read;
  yield take(page);
  while (page.next < extent.tail) {
    await payDebt(http, "consumer_byte_rate");
    await http.step();
    page = await pageOf(read, extent, page.next);
    demand(http, "read", path);
    yield take(page);
  }
  if (isJsonType(extent.stream.contentType)) yield encodeUtf8("]");
}

function queryOf(search: string) {
  const query = new URLSearchParams(search);
  const [text, live] = [query.get("offset"), query.get("live")];
  if (query.getAll("offset").length > 1) throw invalid("offset may be given once");
  if (live !== null && live !== "long-poll" && live !== "sse")
    throw invalid("live must be long-poll or sse");
  if (live !== null && text === null) throw invalid(`live=${live} needs an offset`);
  const offset =
    text === null || text === "-1" ? "start" : text === "now" ? text : parseOffset(text);
  return { offset, live, cursor: query.get("cursor") } as const;
}

/** A large one is read and made in its turn: its messages weigh many times their bytes. */
function pageOf(read: Read, extent: Extent, from: number): Promise<Page> {
  const { http, durable, render } = read;
  return readInTurn(http, async (records) => {
    const reading = { records, step: () => http.step() };
    const between = async (start: number, tail: number) => {
      const page = await durable.streams.read({ ...extent, tail }, start, reading);
      http.charge("consumer_byte_rate", lengthOf(page.values));
      return page;
    };
    const { values, next } = await between(from, extent.tail);
    // It resumes within a character: the render is shown how that begins, and its event is dropped.
    if (read.decodes && from === read.from && (values[0]?.[0] & 0xc0) === 0x80)
      Array.from(render([await bytesBefore(from, (at) => between(at, at + 1))]));
    http.services.metrics.recordsRead += values.length;
    return { pieces: await http.map(render(values), (piece) => piece), next };
  });
}

/** The last three at least, unless they are deleted: a character has four at most. */
async function bytesBefore(
  end: number,
  readAt: (offset: number) => Promise<{ values: readonly Uint8Array[] }>,
): Promise<Uint8Array> {
  const ends: Uint8Array[] = [];
  try {
    for (let at = end - 1; at >= Math.max(0, end - 3) && lengthOf(ends) < 3; at--)
      ends.unshift(...(await readAt(at)).values.map((value) => value.subarray(-3)));
  } catch (thrown) {
    if (!(thrown instanceof Rejection && thrown.code === "GONE")) throw thrown;
  }
  return joinBytes(ends);
}

function standing({ tail, isClosed }: Extent, { next }: Page) {
  return { isUpToDate: next === tail, isEnd: next === tail && isClosed };
}

function cacheHeaders(
  { http, from }: Read,
  extent: Extent,
  { page, isLive }: { page: Page; isLive: boolean },
) {
  const { isUpToDate, isEnd } = standing(extent, page);
  const topic = http.services.broker.topics.withId(extent.stream.topicId) ?? extent.stream;
  const etag = `"${incarnationOf(topic)}:${from}:${page.next}${isEnd ? ":c" : ""}"`;
  const scope = http.services.security.mode === "off" ? "public" : "private";
  // "Up to date" from a cache would hide newer appends from a reader that does not go on live.
  const age = isUpToDate && !isLive ? "no-cache" : "max-age=60, stale-while-revalidate=300";
  return { etag, "cache-control": `${scope}, ${age}` };
}

/** Always beyond the one that was sent, so that a cache cannot answer a reader with its own last answer. */
function nextCursor(world: World, sent: string | null): string {
  const current = Math.floor((world.now() - cursorEpoch) / cursorMs);
  if (sent === null || !/^\d{1,15}$/.test(sent) || Number(sent) < current) return String(current);
  return String(Number(sent) + 1 + Math.floor(world.random() * (3_600_000 / cursorMs)));
}

const rightOf =
  ({ http, path }: Call) =>
  () =>
    http.may("read", { type: "topic", name: topicOf(path) })
      ? null
      : http.forbiddenTopics("read", [topicOf(path)]);

/** Whatever goes wrong after the first page ends the answer: the reader comes back, and hears it as a status. */
function events(read: Read, extent: Extent, page: Page): HttpAnswer {
  const { http } = read;
  const body: LiveBody = (line) => {
    const poll = new LongPoll(http, eventsMs);
    let isThere = true;
    let goOn: (() => void) | undefined;
    poll.signal.addEventListener("abort", () => goOn?.());
    const send = async (): Promise<void> => {
      for await (const event of eventsOf(read, poll, { extent, page })) {
        if (poll.signal.aborted) return;
        // Before the write, which may itself have the reader cut off.
        const drained = new Promise<void>((resolve) => (goOn = resolve));
        if (!line.write(take(event))) await drained;
      }
    };
    const end = (): void => (isThere ? line.end() : undefined);
    poll.during(send, rightOf(read)).then(end, end);
    return {
      drained: () => goOn?.(),
      left() {
        isThere = false;
        poll.drop();
      },
    };
  };
  if (needsBase64(extent.stream.contentType)) http.setHeader("stream-sse-data-encoding", "base64");
  return respondWithEvents(http, body);
}

async function* eventsOf(read: Read, poll: LongPoll, first: { extent: Extent; page: Page }) {
  const { http, durable } = read;
  let { extent, page } = first;
  // Within one answer it must not go back, as a fresh jitter could make it.
  const least = Number(nextCursor(http.services.world, read.cursor));
  for (;;) {
    const { isUpToDate, isEnd } = standing(extent, page);
    const streamCursor = String(Math.max(least, Number(nextCursor(http.services.world, null))));
    const control = {
      streamNextOffset: offsetText(page.next),
      ...(isEnd ? { streamClosed: true } : { streamCursor }),
      ...(isUpToDate && { upToDate: true }),
    };
    page.pieces.push(encodeUtf8(`event: control\ndata:${JSON.stringify(control)}\n\n`));
    yield page;
    if (isEnd) return;
    await payDebt(http, "consumer_byte_rate");
    if (isUpToDate) extent = await durable.streams.grown(extent, poll);
    if (poll.leftMs === 0 || poll.signal.aborted) return;
    page = await pageOf(read, extent, page.next);
  }
}
