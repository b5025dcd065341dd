// Feeds the record list: first the newest records, then live from exactly there, and older ones when they are asked for.
//
//   older() <- before=cursor -- [ the list, newest first ] -- cursor=endCursor, long poll -> waiting -> the list
//
// Promise: the list has no gap and no record twice, and its memory is bounded. When it is full, or more is written than
// it can read, it begins again at the newest. While it is held nothing moves: what is new waits and is counted.

import { signal } from "@preact/signals";
import { pause } from "./polling.ts";
import { get, v1, type Problem, type Query } from "./request.ts";
import { sum } from "./series.ts";
import type { LogRecord, OlderPage, RecordPage } from "./shapes.ts";

export interface Selection {
  readonly topic: string;
  readonly where: string;
  /** Empty: all. */
  readonly partitions: readonly number[];
  /** As the node takes it; "latest" is followed live. */
  readonly before: string;
}

const pageRecords = 200;
const pollRecords = 1_000;
const recordsMax = 20_000;
const charsMax = 32_000_000;

export class RecordFeed {
  /** Newest first. */
  readonly records = signal<readonly LogRecord[]>([]);
  /** What came while the list was held, newest first. */
  readonly waiting = signal<readonly LogRecord[]>([]);
  /** More has come than can wait. */
  readonly hasOverflowed = signal(false);
  /** The last page read backwards; null: the first has not come. */
  readonly oldest = signal<OlderPage | null>(null);
  /** Of reading backwards; "stopped": by the reader. */
  readonly search = signal<"idle" | "running" | "stopped">("idle");
  readonly hasNewer = signal(false);
  readonly problem = signal<Problem | null>(null);
  /** A partition that an open transaction has held up at one offset for seconds. */
  readonly heldUp = signal<RecordPage["partitions"][number] | undefined>(undefined);
  /** Those that came live, and when. */
  readonly arrivals = new WeakMap<LogRecord, number>();
  readonly selection: Selection;
  #run = new AbortController();
  #searching = new AbortController();
  #newestCursor = "";
  #watched: { readonly at: number; readonly partitions: RecordPage["partitions"] } | null = null;
  #chars = 0;
  #isHeld = false;

  constructor(selection: Selection) {
    this.selection = selection;
  }

  get isLive(): boolean {
    return this.selection.before === "latest";
  }

  get isFull(): boolean {
    const records = this.records.value.length + this.waiting.value.length;
    return records >= recordsMax || this.#chars >= charsMax;
  }

  /** Begins, or begins again: what is shown stays until the first page has come. */
  async start(): Promise<void> {
    this.close();
    const { signal } = (this.#run = new AbortController());
    this.hasOverflowed.value = false;
    this.search.value = "running";
    const { before, partitions: partition } = this.selection;
    const page = await this.#read<OlderPage>({ before, partition, last: pageRecords }, signal);
    if (page === null) return;
    this.#chars = charsOf(page);
    this.#newestCursor = page.endCursor;
    this.#watchTransactions(page);
    this.records.value = page.records;
    this.waiting.value = [];
    this.oldest.value = page;
    this.search.value = "idle";
    this.hasNewer.value = !this.isLive;
    if (this.isLive) void this.#follow(signal);
  }

  close(): void {
    this.#run.abort();
    this.#searching.abort();
  }

  /** One page further back; with a filter it may add nothing. */
  async older(): Promise<void> {
    const from = this.oldest.value;
    if (!from?.more || this.isFull || this.search.value === "running") return;
    this.search.value = "running";
    const { signal } = (this.#searching = new AbortController());
    const page = await this.#read<OlderPage>({ before: from.cursor, last: pageRecords }, signal);
    if (page === null) return;
    this.#chars += charsOf(page);
    this.records.value = [...this.records.value, ...page.records];
    this.oldest.value = page;
    this.search.value = "idle";
  }

  stopSearch(): void {
    this.#searching.abort();
    this.search.value = "stopped";
  }

  /** One page further on, of a list that is not live. */
  async newer(): Promise<void> {
    if (!this.hasNewer.value) return;
    this.hasNewer.value = false;
    const page = await this.#readOn({ maxRecords: 20 }, this.#run.signal);
    if (page === null) return;
    this.#showWaiting();
    this.hasNewer.value = unreadOf(page) > 0 && !this.isFull;
  }

  hold(): void {
    this.#isHeld = true;
  }

  release(): void {
    this.#isHeld = false;
    if (this.hasOverflowed.value) void this.start();
    else this.#showWaiting();
  }

  async #follow(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const page = await this.#readOn({ maxRecords: pollRecords, waitMs: 3_000 }, signal);
      if (page === null) return;
      if (!this.#isHeld) this.#showWaiting();
      // A person reads no faster.
      await pause(200);
      const isOverrun = page.records.length > 0 && unreadOf(page) > pollRecords;
      if (signal.aborted || !(this.isFull || isOverrun)) continue;
      this.hasOverflowed.value = true;
      return this.#isHeld ? undefined : this.release();
    }
  }

  async #readOn(query: Query, signal: AbortSignal): Promise<RecordPage | null> {
    const page = await this.#read<RecordPage>({ ...query, cursor: this.#newestCursor }, signal);
    if (page === null) return null;
    this.#newestCursor = page.cursor;
    this.#watchTransactions(page);
    this.#chars += charsOf(page);
    const records = page.records.toReversed();
    if (page.partitions.length > 1) records.sort((a, b) => b.timestamp - a.timestamp);
    for (const record of records) this.arrivals.set(record, performance.now());
    if (records.length > 0) this.waiting.value = [...records, ...this.waiting.value];
    return page;
  }

  #watchTransactions({ partitions }: RecordPage): void {
    const [before, at] = [this.#watched, performance.now()];
    if (before !== null && at - before.at < 2_500 && this.heldUp.value === undefined) return;
    this.#watched = { at, partitions };
    this.heldUp.value = partitions.find(
      ({ lastStableOffset: end }, i) =>
        end !== undefined && end === before?.partitions[i]?.lastStableOffset,
    );
  }

  #showWaiting(): void {
    if (this.waiting.value.length === 0) return;
    this.records.value = [...this.waiting.value, ...this.records.value];
    this.waiting.value = [];
  }

  /** Asks until the node answers; null: it is not wanted any more, or refused for good. */
  async #read<T>(query: Query, signal: AbortSignal): Promise<T | null> {
    const { topic, where } = this.selection;
    const path = v1(["topics", topic, "records"], { ...query, where, as: "preview", decode: true });
    while (!signal.aborted) {
      try {
        const page = await get<T>(path, signal);
        if (signal.aborted) break;
        this.problem.value = null;
        return page;
      } catch (thrown) {
        if (signal.aborted) break;
        // An offset that is not written yet, as that of a group that keeps up.
        if ((thrown as Problem).code === "offset_out_of_range" && Number(query["before"]) > 0)
          return await this.#read({ ...query, before: "latest" }, signal);
        this.problem.value = thrown as Problem;
        if (this.problem.value.retryable) await pause(1_000);
        else this.close();
      }
    }
    return null;
  }
}

const charsOf = ({ records }: RecordPage): number => JSON.stringify(records).length;

const unreadOf = ({ partitions }: RecordPage): number =>
  sum(partitions.map((one) => (one.lastStableOffset ?? one.highWatermark) - one.nextOffset));
