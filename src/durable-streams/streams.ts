// Streams by their paths: looking at one, reading it through its forks' sources, appending to it.
//
// Promise: a call sees all that was answered before it, at whichever node. Offsets are the stream's: a fork's go on from its
// source's. Methods reject with a Rejection or a Fault. Left to others: creation.ts, lifetimes.ts, who may ask (the door).

import { catchUpWith } from "../broker/late-metadata.ts";
import { appendMs } from "../broker/conditional-append.ts";
import type { LocalBroker } from "../broker/local-broker.ts";
import { joinBytes } from "../bytes/join.ts";
import { Fault, granted } from "../errors.ts";
import type { CallResult, IncomingCall } from "../transport/calls.ts";
import type { World } from "../world.ts";
import type { Stream, Catalog } from "./catalog-table.ts";
import type { Append } from "./head.ts";
import { appendVerb } from "./verb.ts";
import type { Lifetimes } from "./lifetimes.ts";
import { streamLimits } from "./limits.ts";
import { topicOf } from "./names.ts";
import { invalid, recordsGone, Rejection } from "./rejection.ts";
import { StreamLog, type Outcome, type Range } from "./stream-log.ts";

export interface StreamParts {
  readonly world: World;
  readonly broker: LocalBroker;
  readonly catalog: Catalog;
  readonly lifetimes: Lifetimes;
}

/** A stream at one moment. */
export interface Extent {
  readonly stream: Stream;
  readonly start: number;
  readonly tail: number;
  readonly isClosed: boolean;
}

export interface Page {
  readonly values: readonly Uint8Array[];
  readonly next: number;
}

type Reading = Pick<Range, "records" | "step">;
type Place = Pick<Stream, "path" | "topicId">;
/** The head of the call that hands an append to the leader of its topic; the values are the call's body. */
type Forwarded = Place & Omit<Append, "values"> & { readonly lengths: readonly number[] };

export const baseOf = ({ fork }: Stream): number => fork?.base ?? 0;

export class Streams {
  readonly #parts: StreamParts;
  /** By topic id. */
  readonly #logs = new Map<string, StreamLog>();

  constructor(parts: StreamParts) {
    this.#parts = parts;
  }

  async find(path: string): Promise<Stream> {
    const stream = await this.#parts.lifetimes.settled(path);
    if (stream?.state === "live") return stream;
    if (stream?.state === "deleted") throw new Rejection("GONE", `The stream ${path} was deleted`);
    throw notFound(path);
  }

  /** As find(), for a read or a write: its TTL begins anew. */
  async use(path: string): Promise<Stream> {
    const stream = await this.find(path);
    await this.#parts.lifetimes.use(stream);
    return stream;
  }

  async extentOf(stream: Stream): Promise<Extent> {
    const log = this.logOf(stream);
    const { tail, isClosed } = await log.head();
    const start = stream.fork === null ? log.startOffset : 0;
    return { stream, start, tail: baseOf(stream) + tail, isClosed };
  }

  /** From the offset toward the tail, about streamLimits.pageBytes. */
  async read({ stream, tail }: Extent, from: number, reading?: Reading): Promise<Page> {
    if (from > tail) throw invalid(`The offset lies beyond the end of the stream ${stream.path}`);
    const pages: (readonly Uint8Array[])[] = [];
    let [next, bytes] = [from, 0];
    for (const { part, end } of this.#partsOf(stream, tail)) {
      if (next >= end) continue;
      const page = await this.#readPart(part, { from: next, to: end, ...reading });
      pages.push(page.values);
      next = page.next;
      bytes += page.values.reduce((sum, { length }) => sum + length, 0);
      if (next < end || bytes >= streamLimits.pageBytes) break;
    }
    return { values: pages.length === 1 ? pages[0] : pages.flat(), next };
  }

  /** The stream once it has grown or is closed, or as it was when the wait is over. It does not expire meanwhile. */
  async grown(
    before: Extent,
    wait: { readonly leftMs: number; readonly signal: AbortSignal },
  ): Promise<Extent> {
    const { path, topicId, ttlSeconds } = before.stream;
    const renewMs = ttlSeconds === null ? Infinity : Math.max(ttlSeconds * 500, 100);
    while (wait.leftMs > 0) {
      const until = { maxWaitMs: Math.min(wait.leftMs, renewMs), signal: wait.signal };
      await this.logOf(before.stream).wait(before.tail - baseOf(before.stream), until);
      if (wait.signal.aborted) break;
      const stream = await this.use(path);
      if (stream.topicId !== topicId) throw notFound(path);
      const extent = await this.extentOf(stream);
      if (extent.tail > before.tail || extent.isClosed) return extent;
    }
    return before;
  }

  async append(stream: Stream, append: Append): Promise<Outcome> {
    const outcome =
      (await this.#forward(stream, append)) ?? (await this.logOf(stream).append(append));
    return { ...outcome, tail: baseOf(stream) + outcome.tail };
  }

  /** Another node's append. */
  async answer({ head, body }: IncomingCall): Promise<CallResult> {
    const { path, topicId, lengths, ...marks } = head as Forwarded;
    granted(await catchUpWith(this.#parts.broker, [{ topicId }]));
    let end = 0;
    const values = lengths.map((length) => body.subarray(end, (end += length)));
    return { head: await this.logOf({ path, topicId }).append({ ...marks, values }) };
  }

  logOf({ path, topicId }: Place): StreamLog {
    const log =
      this.#logs.get(topicId) ?? new StreamLog(this.#parts, { topic: topicOf(path), topicId });
    this.#logs.set(topicId, log);
    return log;
  }

  forgetDeleted(): void {
    for (const topicId of this.#logs.keys())
      if (this.#parts.broker.topics.withId(topicId) === null) this.#logs.delete(topicId);
  }

  /** The stream and those that it was forked from, the oldest first. */
  ancestry(stream: Stream): Stream[] {
    if (stream.fork === null) return [stream];
    const { streams } = this.#parts.catalog.known();
    const source = streams.get(stream.fork.source);
    // Only the fork's row keeps that path for its source. A slow reader may outlast both.
    if (source === undefined || streams.get(stream.path)?.topicId !== stream.topicId)
      throw notFound(stream.path);
    return [...this.ancestry(source), stream];
  }

  /** In whose topics the stream lies, and up to which offset in each. */
  #partsOf(stream: Stream, tail: number) {
    const parts = this.ancestry(stream);
    return parts.map((part, at) => ({
      part,
      end: Math.min(tail, ...parts.slice(at + 1).map(baseOf)),
    }));
  }

  async #readPart(part: Stream, { from, to, ...reading }: Range): Promise<Page> {
    const base = baseOf(part);
    try {
      const { values, next } = await this.logOf(part).read({
        from: from - base,
        to: to - base,
        ...reading,
      });
      return { values, next: base + next };
    } catch (fault) {
      const codes = ["offset_out_of_range", "unknown_topic_or_partition"];
      if (!(fault instanceof Fault) || !codes.includes(fault.code)) throw fault;
      throw recordsGone();
    }
  }

  /** Going to the leader only keeps nodes from overtaking each other. null: this node must try by itself. */
  async #forward({ path, topicId }: Place, { values, ...marks }: Append): Promise<Outcome | null> {
    const { cluster, internals } = this.#parts.broker;
    const to = cluster.leaderIdOf(topicOf(path), 0);
    if (to === null || to === internals.nodeId || !cluster.reaches(to)) return null;
    const head: Forwarded = { path, topicId, ...marks, lengths: values.map((one) => one.length) };
    const call = { to, verb: appendVerb, head, body: [joinBytes(values)], flow: topicId };
    try {
      return (await internals.calls.call({ ...call, timeoutMs: 2 * appendMs })).head as Outcome;
    } catch (fault) {
      if (fault instanceof Fault && fault.sideEffects === "none" && fault.code !== "overloaded")
        return null;
      throw fault;
    }
  }
}

const notFound = (path: string): Rejection =>
  new Rejection("STREAM_NOT_FOUND", `There is no stream ${path}`);
