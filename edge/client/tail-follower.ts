// One tail of a topic, which comes back where it was: of all its partitions, or of those that are named.
//
//   next() -> events at hand? -> a record: the cursor moves behind it, the caller has it
//          -> none: read on  -> broken, silent or ended -> wait -> tail again from the cursor
//
// Promise: each record from the start on is handed out once by this consumer, in order within its partition, over any
// number of broken connections. Nothing is read ahead of the caller but what the platform has received. Records that
// retention took before they were read are told, never passed over in silence.
// Why the tail and not long polls: only the tail tells a cursor behind each record, gaps, and partitions made later.
// Left to others: topics of more partitions than one tail follows (consumer.ts).

import type { LinkedSignal } from "./attempt.ts";
import { pause } from "./environment.ts";
import { awaited, RivuletError } from "./errors.ts";
import type { ServerEvent } from "./event-parser.ts";
import { ReadRecord, type RecordJson } from "./read-record.ts";
import { startQuery, type Showing, type Start } from "./reading.ts";
import { problemError, TailConnection } from "./tail-connection.ts";
import { get, topicPath, type Transport } from "./transport.ts";

export interface Gap {
  readonly partition: number;
  /** The offset that was next. */
  readonly wanted: number;
  /** The first that is left. */
  readonly logStartOffset: number;
}

export interface ConsumeOptions extends Showing {
  /** Default: latest. */
  readonly from?: Start;
  /** Default: all, those that are made later included. */
  readonly partitions?: readonly number[];
  /** Only records that match, chosen at the node: `state:paid total>100`. A cursor goes on with the same filter only. */
  readonly where?: string | undefined;
  readonly signal?: AbortSignal;
  /** Retention passed the position. Absent: next() rejects with `gap`. A function: it is told, and reading goes on. */
  readonly onGap?: (gap: Gap) => void;
}

/** null: there will be no more. */
type Next = ReadRecord | null;

/** Its caller makes one call at a time, and closes it when one rejects. */
export class TailFollower {
  /** Behind the last record that was handed out. null until the position is known. */
  cursor: string | null = null;
  /** Where it begins while it has no cursor. */
  from: Start;
  /** The iteration ended because the topic was deleted. */
  topicDeleted = false;
  readonly #transport: Transport;
  readonly #topic: string;
  readonly #options: ConsumeOptions;
  /** Aborts when this consumer ends, for whatever reason. */
  readonly #life: LinkedSignal;
  #connection: TailConnection | null = null;
  /** Read and not yet handed out: what one piece from the connection held. */
  #events: ServerEvent[] = [];
  /** Failures since a connection held. */
  #failures = 0;
  #isOver = false;

  constructor(transport: Transport, topic: string, options: ConsumeOptions) {
    this.#transport = transport;
    this.#topic = topic;
    this.#options = options;
    this.from = options.from ?? "latest";
    this.#life = transport.linked(options.signal);
  }

  /** Connects. Resolves when the position is known. Rejects as next() does. */
  async open(): Promise<void> {
    while (!this.#isOver && this.cursor === null) {
      await this.#readOn();
      if (this.#events[0]?.type === "checkpoint") this.cursor = this.#events[0].id;
    }
  }

  /** The next record. Rejects with RivuletError, or with the reason of an abort. */
  async next(): Promise<Next> {
    while (!this.#isOver) {
      this.#life.signal.throwIfAborted();
      const event = this.#events.shift();
      if (event === undefined) {
        await this.#readOn();
        continue;
      }
      const record = this.#take(event);
      if (record !== null) return record;
    }
    return null;
  }

  /** Ends it and its connection. Idempotent. */
  close(): void {
    this.#isOver = true;
    this.#events = [];
    this.#disconnect();
    this.#life.release();
    this.#life.abort();
  }

  #endAsDeleted(): void {
    this.topicDeleted = true;
    this.close();
  }

  #disconnect(): void {
    this.#connection?.close();
    this.#connection = null;
  }

  /** What an event means; a record, or null. */
  #take({ type, data, id }: ServerEvent): ReadRecord | null {
    if (id !== "") this.cursor = id;
    if (type === "message") return new ReadRecord(JSON.parse(data) as RecordJson);
    if (type === "gap") this.#gap(JSON.parse(data) as Gap);
    if (type === "end") this.#endAsDeleted();
    if (type === "problem") throw problemError(data);
    return null;
  }

  #gap(gap: Gap): void {
    if (this.#options.onGap !== undefined) return this.#options.onGap(gap);
    const { partition, wanted, logStartOffset } = gap;
    const where = `${this.#topic}-${partition}`;
    throw new RivuletError(
      `Retention passed ${where}: wanted offset ${wanted}, the log starts at ${logStartOffset}`,
      { code: "gap" },
    );
  }

  /** Brings events, or waits before the next attempt. */
  async #readOn(): Promise<void> {
    try {
      this.#connection ??= await this.#connect();
      const events = await this.#connection.events();
      // The greeting alone is no success: a node that greets and leaves would be asked without a pause.
      if (this.#connection.heard > 1) this.#failures = 0;
      const at = events.findIndex(
        ({ type, data }) => type === "problem" && problemError(data).retryable,
      );
      this.#events.push(...(at < 0 ? events : events.slice(0, at)));
      if (at >= 0) throw problemError(events[at].data);
    } catch (thrown) {
      await this.#recover(thrown);
    }
  }

  #connect(): Promise<TailConnection> {
    const last = this.#events.findLast(({ id }) => id !== "")?.id ?? this.cursor;
    const start = last === null ? this.from : { cursor: last };
    const query = startQuery(start, this.#options);
    return TailConnection.open(this.#transport, {
      ...get(`${topicPath(this.#topic)}/tail`, this.#life.signal, query),
      headers: { accept: "text/event-stream" },
    });
  }

  async #recover(thrown: unknown): Promise<void> {
    this.#disconnect();
    if (this.#isOver) return;
    this.#life.signal.throwIfAborted();
    if (!(thrown instanceof RivuletError)) throw thrown;
    if (thrown.code === "unknown_topic_or_partition") {
      const count = thrown.problem?.partitions ?? 0;
      if (this.cursor !== null && count === 0) return this.#endAsDeleted();
      if (this.from === "latest" || (this.from as { last?: number }).last !== undefined) {
        // All that the missing partitions will hold is new. A tail has one start, which would repeat the others.
        if (this.#options.partitions?.some((partition) => partition < count)) throw thrown;
        this.from = "earliest";
      }
    }
    const error = awaited(thrown);
    const before = this.#failures++;
    const delayMs = this.#transport.delayAfter(error, { before, repeatable: true });
    if (delayMs === null) throw error;
    try {
      await pause(this.#transport.environment, delayMs, this.#life.signal);
    } catch (reason) {
      // close() while it waited is no failure.
      if (!this.#isOver) throw reason;
    }
  }
}
