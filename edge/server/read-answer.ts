// The answer to a read, made page by page as it is taken: one object, or one record a line.
//
//   object   {"records":[{...},{...}],"cursor":"...","partitions":[...]}
//   lines    {"partition":0,"offset":7,...}                                    one a record
//            {"done":true,"count":2,"cursor":"...","partitions":[...]}         the last line; or {"error":problem,"cursor":"..."}
//
// Promise: a page is made only when the connection asks for one, so that one page waits here at most, whatever was
// asked for and however slowly it is read; at least one record comes when one is there; the cursor goes on behind what
// was sent, also after an error. An object is whole JSON whatever happens: what fails on the way ends it where it is.
// Lines without the last one say that the rest is unknown.

import type { ReadConsistency, SeenOffsets, TopicView } from "../../src/broker/broker.ts";
import { encodeUtf8All, type Utf8Text } from "../../src/bytes/unicode.ts";
import { refuse, refusalOf, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import type { ChunkEncoder } from "./content-encoding.ts";
import { scanBytes } from "./filter-ahead.ts";
import { LongPoll } from "./long-poll.ts";
import type { RouteContext } from "./route-context.ts";
import { CursorWriter, type Position } from "../../src/records/cursor.ts";
import { partText, positionsOf, readPage, type Page, type PagePart } from "./page.ts";
import { problemOf } from "./problem.ts";
import type { RecordFilter } from "./record-filter.ts";
import { endTurn } from "./request-context.ts";
import { oneLine, type ShownAs } from "./record-text.ts";
import { payDebt } from "./throttling.ts";
import { tellHistoryAge } from "./whole-topic.ts";

/** Text of a page. */
const pageBytes = 131_072;
/** An object ends rather than wait longer for its quota: a client that gives up would begin at the same place again. */
const debtMsMax = 10_000;

export interface ReadRequest {
  readonly view: TopicView;
  readonly positions: readonly Position[];
  /** Partitions made later belong to the cursor too. */
  readonly all: boolean;
  /** It begins where the logs end, which its caller may have come to learn: so it does not begin with history. */
  readonly isFromEnd: boolean;
  readonly as: ShownAs;
  readonly decode?: boolean | undefined;
  readonly filter: RecordFilter | null;
  /** Infinity: as many as there are. */
  readonly maxRecords: number;
  readonly maxBytes: number;
  readonly minBytes: number;
  /** How long the first record is waited for. */
  readonly waitMs: number;
  readonly consistency: ReadConsistency | undefined;
  readonly form: "object" | "lines";
}

/** A piece of the answer. */
export interface Piece {
  readonly ok: true;
  /** One behind another. */
  readonly texts: readonly Utf8Text[];
  /** It is the last one. */
  readonly over: boolean;
}

/** A piece as it is sent. */
export interface Encoded {
  readonly bytes: Uint8Array;
  readonly isLast: boolean;
}

export class ReadAnswer {
  readonly #call: RouteContext;
  readonly #request: ReadRequest;
  readonly #cursors: CursorWriter;
  /** For the first record. */
  readonly wait: LongPoll;
  #positions: readonly Position[];
  #parts: readonly PagePart[] = [];
  /** Where the log ended at the beginning: a reader that is slower than the writers comes to an end too. */
  #ends: ReadonlyMap<number, number> | null = null;
  /** Whose ends they are. "due": those of this region's replicas are reached, and the next page asks the leaders. */
  #endsBy: "replicas" | "due" | "leaders";
  #count = 0;
  #bytes = 0;
  #scannedBytes = 0;
  #lastScannedBytes = 0;
  /** Sum of the waits that the quota asked for behind each page. */
  #debtMs = 0;
  #begun = false;
  /** The page under way has all the room that is left to the request. */
  #isLastRoom = false;
  /** The caller has left. (A request's signal does not tell: Deno aborts it after every answer.) */
  #cancelled = false;

  constructor(call: RouteContext, request: ReadRequest) {
    const { view, all, filter, waitMs } = request;
    this.#call = call;
    this.#request = request;
    this.#positions = request.positions;
    this.#endsBy = request.isFromEnd ? "due" : "replicas";
    this.#cursors = new CursorWriter(view.topicId, all ? "all" : "some", filter?.sum);
    this.wait = new LongPoll(call, waitMs);
  }

  /** Where reading goes on behind what was made so far. */
  get cursor(): string {
    return this.#cursors.write(this.#positions);
  }

  /** What the last page told of each partition. */
  get parts(): readonly PagePart[] {
    return this.#parts;
  }

  /** Says how far the answer shows the topic that begins with this piece: what comes behind it is not known yet. */
  setSessionHeader({ over }: Piece): void {
    const offsets = this.#parts.map(({ partition, seen, highWatermark }) => {
      return { partition, offset: over ? seen : highWatermark };
    });
    this.#call.setSessionHeader(this.#request.view.topicId, offsets);
  }

  /** What was made first, and what is behind it, each piece made when it is asked for. The encoder is closed with it.
   *
   *  Not async: the parameters of an async function live as long as the functions that it made, and 260 readers who waited for their
   *  second page each kept the text of the first. */
  stream(first: Encoded, encoder: ChunkEncoder | null): ReadableStream<Uint8Array> {
    let ready: Encoded | null = first;
    return new ReadableStream<Uint8Array>(
      {
        pull: async (controller) => {
          const { bytes, isLast } = ready ?? (await this.#make(encoder));
          ready = null;
          if (this.#cancelled) return;
          controller.enqueue(bytes);
          if (isLast) controller.close();
        },
        cancel: () => {
          this.#cancelled = true;
          encoder?.close();
        },
      },
      // None is made ahead: thousands of callers may read slowly.
      { highWaterMark: 0 },
    );
  }

  /** A large page has its turn until it is encoded. */
  async #make(encoder: ChunkEncoder | null): Promise<Encoded> {
    try {
      await payDebt(this.#call, "consumer_byte_rate");
      const piece = await this.next().catch((thrown: unknown) => refusalOf(thrown));
      return await this.encoded(piece, encoder);
    } finally {
      endTurn(this.#call.context);
    }
  }

  async encoded(piece: Piece | Refusal, encoder: ChunkEncoder | null): Promise<Encoded> {
    const bytes = encodeUtf8All(piece.ok ? piece.texts : [this.#failure(piece)]);
    const isLast = !piece.ok || piece.over;
    const encoded = await (isLast ? encoder?.end(bytes) : encoder?.encode(bytes));
    return { bytes: encoded ?? bytes, isLast };
  }

  /** The records of the next page that has any, and the end when it was the last. The first record is waited for as long
   *  as the request says. */
  async next(): Promise<Piece | Refusal> {
    const { context } = this.#call;
    const { metrics, steps } = this.#call.services;
    for (;;) {
      const waitMs = this.wait.leftMs;
      const page = await this.#read(waitMs);
      if (!page.ok) return page;
      const lapsed = this.#call.lapsed();
      if (lapsed !== null) return lapsed;
      this.#parts = page.historyAgeMs === undefined ? page.parts : withEndsOf(this.#parts, page);
      this.#positions = positionsOf(page);
      this.#count += page.records.length;
      this.#bytes += page.bytes;
      this.#scannedBytes += page.scannedBytes;
      this.#lastScannedBytes = page.scannedBytes;
      metrics.recordsRead += page.records.length;
      const isWhole = this.#request.filter === null && typeof this.#request.as === "string";
      const paidBytes = isWhole ? page.bytes : page.passedBytes;
      this.#debtMs += this.#call.charge("consumer_byte_rate", paidBytes);
      const over = this.#isOver(page, waitMs === 0 || this.wait.signal.aborted);
      if (over || page.records.length > 0) {
        if (page.historyAgeMs !== undefined) tellHistoryAge(this.#call, page.historyAgeMs);
        const texts = this.#textsOf(page);
        if (over) texts.push(this.#end());
        return { ok: true, texts, over };
      }
      endTurn(this.#call.context);
      await payDebt(this.#call, "consumer_byte_rate");
      // Pages without a wanted record come out of memory: others are to have their turn between them.
      await steps.next(context.request.address);
      if (this.#cancelled) return { ok: true, texts: [], over: true };
      // While nothing is sent, a caller that has left cannot be told from one that has only closed its sending side.
      if (this.#scannedBytes >= limits.scannedBytesMax && context.request.signal.aborted)
        return abandoned;
    }
  }

  #read(waitMs: number): Promise<Page | Refusal> {
    const { view, as, filter, maxRecords, maxBytes, minBytes, consistency } = this.#request;
    const { services } = this.#call;
    if (services.closing.aborted) return Promise.resolve(stopping);
    const room = maxBytes - this.#bytes;
    this.#isLastRoom = room <= pageBytes;
    return readPage(services, {
      context: this.#call.context,
      view,
      positions: this.#positions,
      maxRecords: maxRecords - this.#count,
      maxBytes: Math.min(pageBytes, room),
      fetchBytes:
        filter === null ? Math.min(pageBytes, maxBytes) : Math.ceil(scanBytes / filter.passes),
      likelyBytes: this.#count > 0 ? this.#lastScannedBytes : 0,
      minBytes,
      waitMs: this.#count > 0 ? 0 : waitMs,
      as,
      decode: this.#request.decode,
      filter,
      consistency,
      seen: this.#seen,
      isolation: this.#call.isolation,
      history:
        this.#endsBy === "due"
          ? undefined
          : { records: filter === null ? maxRecords - this.#count : Infinity },
      signal: this.wait.signal,
      isLeft: () => this.#cancelled,
    });
  }

  /** Nobody confirms the pages of a local answer, so they are held to the ends that it began with: a replica that has gone back
   *  meanwhile would end it early, as if that were all. */
  get #seen(): SeenOffsets | undefined {
    const { seen } = this.#call;
    if (this.#ends === null || this.#request.consistency !== "local") return seen;
    return new Map(
      Array.from(this.#ends, ([one, end]) => [one, Math.max(end, seen?.get(one) ?? 0)]),
    );
  }

  /** It is full, has looked through its share, or the end is reached; there it waits on for the first record unless it
   *  is `late`: a wake-up may bring markers, or nothing that is wanted. */
  #isOver({ parts, full, scannedBytes, historyAgeMs }: Page, late: boolean): boolean {
    const { maxRecords, maxBytes, form } = this.#request;
    if (this.#count >= maxRecords || this.#bytes >= maxBytes) return true;
    if (full && this.#isLastRoom) return true;
    if (form === "object" && this.#scannedBytes >= limits.scannedBytesMax) return true;
    if (form === "object" && scannedBytes > 0 && this.#debtMs > debtMsMax) return true;
    if (historyAgeMs === undefined && this.#endsBy !== "leaders")
      [this.#ends, this.#endsBy] = [null, "leaders"];
    const ends = (this.#ends ??= new Map(parts.map((part) => [part.partition, part.end])));
    const atEnd =
      scannedBytes === 0 ||
      parts.every(({ partition, nextOffset }) => nextOffset >= (ends.get(partition) ?? 0));
    if (this.#endsBy !== "leaders") {
      if (atEnd) this.#endsBy = "due";
      return false;
    }
    if (atEnd && this.#count === 0) this.#ends = null;
    return atEnd && (this.#count > 0 || late);
  }

  /** The page's records in the answer's form. */
  #textsOf({ records }: Page): Utf8Text[] {
    const texts: Utf8Text[] = [];
    if (this.#request.form === "lines") {
      for (const record of records)
        texts.push(typeof record === "string" ? oneLine(record) : record, "\n");
      return texts;
    }
    for (const record of records) texts.push(",", record);
    if (!this.#begun) texts[0] = '{"records":[';
    this.#begun = true;
    return texts;
  }

  #end(): string {
    const parts = this.#call.keys === null ? this.#parts : [];
    const rest = `"cursor":"${this.cursor}","partitions":[${parts.map(partText).join(",")}]}\n`;
    return this.#request.form === "object"
      ? `],${rest}`
      : `{"done":true,"count":${this.#count},${rest}`;
  }

  /** What is told of a failure behind records that were sent. */
  #failure(refusal: Refusal): string {
    if (this.#request.form === "object") return this.#end();
    const problem = JSON.stringify(problemOf(refusal, this.#call.context.requestId));
    return `{"error":${problem},"cursor":"${this.cursor}"}\n`;
  }
}

/** The head has told whose ends the answer has: a replica that takes over on the way must not put its own in their place. */
function withEndsOf(before: readonly PagePart[], { parts }: Page): readonly PagePart[] {
  return parts.map((part, i) => {
    const { end, highWatermark } = before.at(i) ?? part;
    return {
      ...part,
      end: Math.max(end, part.end),
      highWatermark: Math.max(highWatermark, part.highWatermark),
    };
  });
}

const abandoned = refuse(
  "invalid_request",
  "A long search ends when its caller closes its side of the connection",
);

const stopping = refuse("shutting_down", "The node is stopping; go on at the cursor", {
  retryAfterMs: 1_000,
});
