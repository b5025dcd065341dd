// One page of a read: what one fetch brings, taken fairly from the partitions, as JSON texts.
//
// Promise: at least one record comes when a wanted one is there, however large; never more than the page has room for;
// the positions go on behind what was taken or passed over. Left to others: waiting for more (read.ts), streams of
// pages (read-answer.ts).

import {
  readEnd,
  storedBytes,
  type FetchedPartition,
  type FetchRequest,
  type FetchResponse,
  type Isolation,
  type ReadConsistency,
  type RecordVerbs,
  type TopicView,
} from "../../src/broker/broker.ts";
import { utf8Length, type Utf8Text } from "../../src/bytes/unicode.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { recordCountAt } from "../../src/records/batch-layout.ts";
import type { RecordCursor } from "../../src/records/record-iterator.ts";
import { rotate } from "../../src/rotation.ts";
import { costs } from "../../src/sockets/turn-costs.ts";
import type { Position } from "../../src/records/cursor.ts";
import { filterAhead } from "./filter-ahead.ts";
import type { Read } from "./large-reads.ts";
import { passedBytesOf, RecordReader, sessionOffset } from "./record-reader.ts";
import { outOfRange } from "./positions.ts";
import type { RecordFilter } from "./record-filter.ts";
import {
  projectedBytes,
  projectedBytesMax,
  recordTextOrBytes,
  type ShownAs,
} from "./record-text.ts";
import { endTurn, type RequestContext } from "./request-context.ts";
import type { RouteContext } from "./route-context.ts";
import type { Services } from "./services.ts";
import { stepBytesMin, type Steps } from "./steps.ts";
import { largeBytesMin } from "./turns.ts";
import { decodeAhead } from "./decode-ahead.ts";

/** What a page may hold, and how. */
export interface PageRoom {
  readonly maxRecords: number;
  /** Bytes of record texts; one record always comes ... */
  readonly maxBytes: number;
  /** ... unless it has more than this: for a page that continues an answer. */
  readonly firstBytesMax?: number;
  readonly as: ShownAs;
  readonly decode?: boolean | undefined;
  readonly filter: RecordFilter | null;
}

export interface PageRequest extends PageRoom {
  /** Whose work it is. A large page takes a turn, which it keeps. */
  readonly context: Pick<RequestContext, "request" | "path" | "turn" | "caller">;
  readonly view: TopicView;
  /** In order of partition. */
  readonly positions: readonly Position[];
  /** Stored bytes that are fetched at most. */
  readonly fetchBytes: number;
  /** Stored bytes of the page before, if this one does not wait for records. */
  readonly likelyBytes?: number;
  readonly minBytes: number;
  readonly waitMs: number;
  /** undefined: as the leaders have it. */
  readonly consistency: ReadConsistency | undefined;
  readonly seen?: FetchRequest["seen"];
  readonly isolation: Isolation | undefined;
  readonly signal: AbortSignal;
  readonly history?: FetchRequest["history"];
  /** Nobody reads it any more. */
  readonly isLeft: () => boolean;
}

export interface PagePart {
  readonly partition: number;
  readonly nextOffset: number;
  readonly highWatermark: number;
  readonly logStartOffset: number;
  /** Before which this read ends: the high watermark, or an open transaction. */
  readonly end: number;
  /** Term of the leader that told. */
  readonly leaderEpoch: number;
  /** What a session needs to see this page again. */
  readonly seen: number;
}

export interface Page {
  readonly ok: true;
  /** JSON texts. */
  readonly records: readonly Utf8Text[];
  /** Of the texts, a byte between them each. */
  readonly bytes: number;
  /** A wanted record was left, as there was no room for it. */
  readonly full: boolean;
  /** Stored bytes that were fetched, and those of them that were shown or filtered. */
  readonly scannedBytes: number;
  readonly passedBytes: number;
  readonly historyAgeMs: FetchResponse["historyAgeMs"];
  /** In order of partition. */
  readonly parts: readonly PagePart[];
}

export async function readPage(services: Services, request: PageRequest): Promise<Page | Refusal> {
  const { context, likelyBytes = 0 } = request;
  const fetch: Fetch = (again) => {
    if (again && request.isLeft()) return Promise.resolve(left);
    return fetchRecords(services, again ? { ...request, waitMs: 0 } : request);
  };
  // What is fetched while others wait for a turn would only be thrown away.
  const fetched = await (likelyBytes > stepBytesMin && services.pageTurns.isAwaited(likelyBytes)
    ? fetchAfterWait(services, context, { fetch, bytes: likelyBytes })
    : fetchInTurn(services, context, { fetch, minBytes: request.minBytes }));
  if ("ok" in fetched) return fetched;
  const rotated = rotate(request.positions, offsetOf);
  try {
    const partitions = request.decode
      ? await decodeAhead({ services, context }, fetched.partitions, {
          ranges: rotated.map(({ offset }) => ({ topic: request.view.name, offset })),
          maxRecords: request.filter === null ? request.maxRecords : Infinity,
        })
      : fetched.partitions;
    if ("ok" in partitions) return partitions;
    const readers: RecordReader[] = [];
    for (const [i, part] of partitions.entries()) {
      if (!part.ok)
        return refusedPart(services, request.view, { refusal: part, position: rotated[i] });
      readers.push(new RecordReader(part, rotated[i].offset));
    }
    const { address } = context.request;
    // A small batch may unpack to much, and few bytes of it be shown.
    if (typeof request.as !== "string" && request.likelyBytes) await services.steps.next(address);
    if (context.turn === null) await services.pageBudget.take(address, costOf(fetched, request));
    const filter =
      request.filter &&
      (await filterAhead(services, partitions, { ...request, address, ranges: rotated }));
    const taken = takeFairly(
      readers,
      filter === null ? request : { ...request, filter },
      recordTextOrBytes,
    );
    readers.sort((a, b) => a.partition - b.partition);
    return {
      ok: true,
      ...taken,
      scannedBytes: storedBytes(fetched.partitions),
      passedBytes: Math.max(passedBytesOf(readers), filter?.passedBytes ?? 0),
      parts: readers.map((reader) => partOf(reader, request.isolation)),
      historyAgeMs: fetched.historyAgeMs,
    };
  } finally {
    fetched.release();
  }
}

/** In the units of turn-costs.ts. A filter may look at every record. */
export function costOf(
  { partitions }: FetchResponse,
  { maxRecords, filter }: Pick<PageRoom, "maxRecords" | "filter">,
): number {
  let [bytes, records] = [0, 0];
  for (const part of partitions)
    for (const batch of part.ok ? part.batches : []) {
      bytes += batch.length;
      records += recordCountAt(batch, 0);
    }
  if (filter === null) records = Math.min(records, maxRecords);
  return 1 + bytes * costs.pageByte + records * costs.pageRecord;
}

/** What `use` makes of one fetch from one position, without a wait; the bytes are borrowed. Other requests have their turn
 *  first, so it may be called in a loop. `use` charges the quota. */
export async function withFetched<T>(
  { services, context, consistency, seen, isolation }: RouteContext,
  {
    view,
    position,
    fetchBytes,
    history,
  }: Pick<PageRequest, "view" | "fetchBytes" | "history"> & { readonly position: Position },
  use: (part: FetchedPartition) => T | Promise<T>,
): Promise<T | Refusal> {
  endTurn(context);
  await services.steps.next(context.request.address);
  const atOnce = { minBytes: 0, waitMs: 0, signal: services.closing };
  const request = {
    view,
    positions: [position],
    fetchBytes,
    consistency,
    seen,
    history,
    isolation,
    ...atOnce,
  };
  const fetched = await fetchInTurn(services, context, {
    fetch: () => fetchRecords(services, request),
    minBytes: 0,
  });
  if ("ok" in fetched) return fetched;
  try {
    const [part] = fetched.partitions;
    return part.ok ? await use(part) : refusedPart(services, view, { refusal: part, position });
  } finally {
    fetched.release();
  }
}

/** `again`: it holds a turn or others wait for it, so it must not wait for records. */
type Fetch = (again: boolean) => Promise<FetchResponse | Refusal>;

function fetchOf({ broker }: Services, request: FetchRequest): Fetch {
  return (again) => broker.records.fetch(again ? { ...request, maxWaitMs: 0 } : request);
}

interface Wanted {
  readonly fetch: Fetch;
  /** Stored bytes that it waits for. */
  readonly minBytes: number;
}

/** What `fetch` brings, once it may be read: what is large has its turn first, which the request keeps. */
export function fetchInTurn(
  services: Services,
  context: PageRequest["context"],
  { fetch, minBytes }: Wanted,
): Promise<FetchResponse | Refusal> {
  if (services.largeReads.isSparing) return fetchSparingly(services, context, { fetch, minBytes });
  return keepInTurn(services, context, { fetch, first: fetch(false) });
}

async function fetchSparingly(
  services: Services,
  context: PageRequest["context"],
  { fetch, minBytes }: Wanted,
): Promise<FetchResponse | Refusal> {
  const found = await services.largeReads
    .look(readOf(context), () => fetch(true), context.request.signal)
    .then((first) =>
      typeof first === "number"
        ? fetchAfterWait(services, context, { fetch, bytes: first })
        : keepInTurn(services, context, { fetch, first }),
    );
  // A large page goes out also where more was asked for: to wait would be to fetch it again, out of turn.
  if ("ok" in found || storedBytes(found.partitions) >= Math.min(minBytes, stepBytesMin))
    return found;
  // It may want to wait for records.
  found.release();
  endTurn(context);
  return keepInTurn(services, context, { fetch, first: fetch(false) });
}

type Fetched = FetchResponse | Refusal;

interface Begun {
  readonly fetch: Fetch;
  readonly first: Fetched | Promise<Fetched>;
  /** Of the same page, in the turn that the request has. */
  readonly bytesBefore?: number;
}

/** What was fetched first, if that is small or has a turn at once. */
async function keepInTurn(
  services: Services,
  context: PageRequest["context"],
  { fetch, first, bytesBefore = 0 }: Begun,
): Promise<FetchResponse | Refusal> {
  const { steps, pageTurns } = services;
  const { address } = context.request;
  const fetched = await first;
  const bytes = "ok" in fetched ? 0 : storedBytes(fetched.partitions);
  if ("ok" in fetched || bytes <= stepBytesMin) return fetched;
  if (bytesBefore > 0 && bytes < largeBytesMin) context.turn?.weigh?.(bytesBefore + bytes);
  else {
    // A request has one turn at a time: an earlier one that was overwritten would never be given back.
    endTurn(context);
    context.turn = pageTurns.now(address, bytes);
  }
  if (context.turn !== null) {
    await stepOfPage(steps, context, bytes);
    return fetched;
  }
  // Hundreds of callers who ask for large records had 400 MB waiting.
  fetched.release();
  // No await: this function would keep `fetched` alive, and what came from the disk is freed by the collector alone.
  return fetchAfterWait(services, context, { fetch, bytes });
}

/** What `read` makes of fetches that are large only in their turn. Whoever shows it does so at once: the turn is over. */
export async function readInTurn<T>(
  { services, context }: { readonly services: Services; readonly context: PageRequest["context"] },
  read: (records: Pick<RecordVerbs, "fetch">) => Promise<T>,
): Promise<T> {
  /** Stored bytes that were fetched in the turn that it has. */
  let bytes = 0;
  const fetch: RecordVerbs["fetch"] = async (request) => {
    const { turn } = context;
    const once = fetchOf(services, request);
    // Else all of a crowd would stand in line with half a page, which nobody counts: a thousand took 900 MB.
    const goesOn = turn !== null && bytes > 0 && bytes < largeBytesMin;
    const fetched = await (goesOn
      ? keepInTurn(services, context, { fetch: once, first: once(false), bytesBefore: bytes })
      : fetchInTurn(services, context, { fetch: once, minBytes: request.minBytes }));
    if ("ok" in fetched) return fetched;
    bytes = (context.turn === turn ? bytes : 0) + storedBytes(fetched.partitions);
    if (context.turn !== null) return fetched;
    // One small append may wake thousands.
    const cost = costOf(fetched, { maxRecords: Infinity, filter: null });
    await services.pageBudget.take(context.request.address, cost);
    return fetched;
  };
  try {
    const made = await read({ fetch });
    // To show it is most of the work, and the step of its last large fetch may be long over.
    if (context.turn !== null) await stepOfPage(services.steps, context, 0);
    return made;
  } finally {
    endTurn(context);
  }
}

/** For who fetches several at once, or waits for other things before it answers: each turn ends with its fetch, and has one step. */
export function recordsInTurn({ services, context }: RouteContext): Pick<RecordVerbs, "fetch"> {
  /** Large ones that are not released. Who has one takes steps alone: else all of a crowd would stand in line with a page each. */
  const held = new Set<FetchResponse>();
  return {
    async fetch(request) {
      const own = { ...context, turn: null };
      const fetch = fetchOf(services, request);
      const wanted = { fetch, minBytes: request.minBytes };
      const goesOn = held.size > 0;
      const fetching = goesOn ? fetch(false) : fetchInTurn(services, own, wanted);
      const fetched = await fetching.finally(() => endTurn(own));
      if ("ok" in fetched || storedBytes(fetched.partitions) <= stepBytesMin) return fetched;
      if (goesOn) await stepOfPage(services.steps, own, storedBytes(fetched.partitions));
      held.add(fetched);
      return { ...fetched, release: () => void (held.delete(fetched) && fetched.release()) };
    },
  };
}

async function fetchAfterWait(
  { steps, largeReads }: Services,
  context: PageRequest["context"],
  { fetch, bytes }: { readonly fetch: Fetch; readonly bytes: number },
): Promise<FetchResponse | Refusal> {
  const { request } = context;
  endTurn(context);
  context.turn = await largeReads.wait(readOf(context), { bytes }, request.signal);
  if (context.turn === null) return left;
  const fetched = await fetch(true);
  await stepOfPage(steps, context, bytes);
  return fetched;
}

/** Nearly all who have left are gone: while memory is very short, their pages are made as slowly as large ones. */
function stepOfPage(
  steps: Steps,
  { request }: PageRequest["context"],
  bytes: number,
): Promise<void> {
  const kind = bytes < largeBytesMin && !request.signal.aborted ? "page" : "large";
  return steps.next(request.address, { kind });
}

const readOf = ({ request: { address }, path }: PageRequest["context"]): Read => ({
  address,
  source: path,
});

export const left = refuse("overloaded", "The caller left before its turn came");

function fetchRecords(
  { broker }: Services,
  request: Omit<PageRequest, keyof PageRoom | "context" | "isLeft">,
): Promise<FetchResponse | Refusal> {
  const { view, positions, fetchBytes, minBytes, waitMs, consistency, signal } = request;
  return broker.records.fetch({
    consistency,
    seen: request.seen,
    positions: rotate(positions, offsetOf).map(({ partition, offset }) => ({
      topic: view.name,
      topicId: view.topicId,
      partition,
      offset,
      maxBytes: fetchBytes,
    })),
    maxBytes: fetchBytes,
    minBytes,
    maxWaitMs: waitMs,
    isolation: request.isolation,
    plain: true,
    history: request.history,
    signal: waitMs === 0 ? undefined : signal,
  });
}

export function positionsOf({ parts }: Page): readonly Position[] {
  return parts.map(({ partition, nextOffset }) => ({ partition, offset: nextOffset }));
}

export function partText(part: Omit<PagePart, "leaderEpoch" | "seen">): string {
  const { partition, nextOffset, highWatermark, logStartOffset, end } = part;
  const stable = end < highWatermark ? `,"lastStableOffset":${end}` : "";
  return `{"partition":${partition},"nextOffset":${nextOffset},"highWatermark":${highWatermark},"logStartOffset":${logStartOffset}${stable}}`;
}

const offsetOf = ({ offset }: Position): number => offset;

function refusedPart(
  services: Services,
  view: TopicView,
  { refusal, position }: { refusal: Refusal; position: Position },
): Refusal {
  if (refusal.code === "offset_out_of_range")
    return outOfRange(services, view.name, position, refusal.members);
  const members = { partition: position.partition, ...refusal.members };
  return { ...refusal, members };
}

/** Each partition gives its share in turn, then what is left of the room goes round again. It may end before the room
 *  does, when much was projected. */
export function takeFairly<Text extends Utf8Text>(
  readers: readonly RecordReader[],
  room: PageRoom,
  textOf: (cursor: RecordCursor, reader: RecordReader, as: ShownAs) => Text,
): Pick<Page, "bytes" | "full"> & { readonly records: readonly Text[] } {
  const { maxRecords, maxBytes, firstBytesMax = Infinity, as, filter } = room;
  const records: Text[] = [];
  const share = Math.max(1, Math.floor(maxRecords / Math.max(1, readers.length)));
  let [bytes, projected] = [0, 0];
  for (let before = -1; before < records.length;) {
    before = records.length;
    for (const reader of readers) {
      for (let taken = 0; taken < share; taken++) {
        const cursor = reader.peekWanted(filter);
        if (cursor === null) break;
        if (records.length >= maxRecords) return { records, bytes, full: true };
        if (projected >= projectedBytesMax) return { records, bytes, full: false };
        projected += projectedBytes(cursor, as);
        const text = textOf(cursor, reader, as);
        const more = utf8Length(text) + 1;
        if (bytes + more > (records.length > 0 ? maxBytes : firstBytesMax))
          return { records, bytes, full: true };
        bytes += more;
        reader.take();
        records.push(text);
      }
    }
  }
  return { records, bytes, full: false };
}

function partOf(
  { partition, next, fetched }: RecordReader,
  isolation: Isolation | undefined,
): PagePart {
  const { highWatermark, logStartOffset, leaderEpoch } = fetched;
  const end = readEnd(fetched, isolation);
  const seen = sessionOffset(fetched, next, isolation);
  return { partition, nextOffset: next, end, highWatermark, logStartOffset, leaderEpoch, seen };
}
