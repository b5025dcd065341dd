// Rivulet's client: everything over fetch, the same in Workers, browsers, Bun, Deno and Node 20.
//
//   const rivulet = connect("http://127.0.0.1:7480");
//   await rivulet.send("orders", { key: "o-1", value: { total: 12 } });
//   for await (const record of rivulet.consume("orders", { from: "earliest" })) console.log(record.json());
//   await rivulet.group("billing").consume("orders", (record) => bill(record.json()));
//
// Promise: no dependency, nothing of a runtime but what the web platform has; connect() itself asks nothing.

import { Admin, type CallOptions } from "./admin.ts";
import {
  commit,
  encode,
  type AtomicOptions,
  type AtomicReceipt,
  type AtomicRecord,
  type Fence,
} from "./atomic.ts";
import { isDate } from "./built-ins.ts";
import { Consumer } from "./consumer.ts";
import { Group } from "./group.ts";
import { defaultEnvironment, type Environment, type Fetch } from "./environment.ts";
import { RivuletError, type Receipt } from "./errors.ts";
import { recordText, type NewRecord } from "./new-record.ts";
import { headerTable, refuseUnknown, type HeaderFields } from "./options.ts";
import { keyForWrite } from "./placement.ts";
import { Producer, type ProducerOptions } from "./producer.ts";
import {
  pageOf,
  readAsk,
  type BackwardOptions,
  type BackwardPage,
  type Page,
  type ReadOptions,
} from "./reading.ts";
import type { ConsumeOptions } from "./tail-follower.ts";
import type { TokenSource } from "./tokens.ts";
import { segment, Transport, type Ask } from "./transport.ts";
import { conditionHeaders, placesOf, warnOfExpiredOnce, writeAsk, type Acks } from "./writing.ts";

export type {
  Admin,
  CallOptions,
  ListOptions,
  Partition,
  PartitionOffset,
  Restriction,
  Topic,
  TopicConfig,
  TopicOptions,
} from "./admin.ts";
export type { AtomicOptions, AtomicReceipt, AtomicRecord, Fence } from "./atomic.ts";
export type { ClusterView } from "./cluster-view.ts";
export type { Consumer } from "./consumer.ts";
export type { ConsumeOptions, Gap } from "./tail-follower.ts";
export type { Fetch } from "./environment.ts";
export { clientCodes, RivuletError } from "./errors.ts";
export type { Problem, Receipt, SideEffects } from "./errors.ts";
export type { Group, Output } from "./group.ts";
export type { GroupConsumer, GroupOptions, GroupTopics } from "./group-consumer.ts";
export type { GroupRecord } from "./group-record.ts";
export type { GroupLag, GroupView, LagHistory } from "./group-view.ts";
export type { HeaderValue, NewRecord } from "./new-record.ts";
export type { Producer, ProducerOptions } from "./producer.ts";
export type { ReadRecord } from "./read-record.ts";
export type { BackwardOptions, BackwardPage, Page, ReadOptions, Start } from "./reading.ts";
export type {
  Histogram,
  HistogramOptions,
  LiveStats,
  Stats,
  StatsOptions,
  TopicStats,
  Written,
} from "./stats.ts";
export { mintToken, renewing } from "./tokens.ts";
export type { Right, TokenOptions, TokenSource } from "./tokens.ts";
export type { Acks } from "./writing.ts";

export interface ConnectOptions {
  /** An API key or a token, sent as `Authorization: Bearer`. A function is asked for each attempt: see renewing(). */
  readonly token?: string | TokenSource;
  /** Also use the nodes that the cluster names, asked every five minutes. For long-lived processes that reach the nodes at
   *  their own addresses and may describe the cluster. Default false. */
  readonly discover?: boolean;
  /** Instead of the platform's. */
  readonly fetch?: Fetch;
  /** Sent with every request. */
  readonly headers?: HeaderFields;
  /** Ends everything that this client does. */
  readonly signal?: AbortSignal;
  /** Time for one attempt, ms; default 30,000 (Kafka's request.timeout.ms). */
  readonly attemptMsMax?: number;
  /** Time for all attempts of one request, ms; default 120,000 (Kafka's delivery.timeout.ms). A consumer comes back for as long as it is read. */
  readonly retryMsMax?: number;
  /** Told before each wait for another attempt. */
  readonly onRetry?: (error: RivuletError, delayMs: number) => void;
  /** Told when so many records of a write to these topics have a timestamp older than `retention.ms`: they are written, and deleted
   *  within minutes. Default: console.warn, once. */
  readonly onExpired?: (count: number, topics: readonly string[]) => void;
}

export interface SendOptions {
  /** Where all of them go. */
  readonly partition?: number;
  /** The offset that the first record must get; else `expected_offset_mismatch`. Wants `partition`. */
  readonly expectedOffset?: number;
  /** The token that must be the partition's (`admin.setFence()`); else `fence_mismatch`. Wants `partition`. */
  readonly fence?: string;
  /** The same key with the same records is written once, by whomever. Default: a new one. */
  readonly idempotencyKey?: string;
  readonly acks?: Acks;
  readonly signal?: AbortSignal;
}

/** A client of one node, or of the nearest of several that works: a list, or URLs separated by commas as in RIVULET_URL. Throws TypeError
 *  for anything but http(s) URLs. */
export function connect(urls: string | readonly string[], options: ConnectOptions = {}): Client {
  return new Client(urls, options);
}

export class Client {
  readonly admin: Admin;
  readonly #transport: Transport;

  constructor(
    urls: string | readonly string[],
    options: ConnectOptions,
    environment: Environment = defaultEnvironment,
  ) {
    refuseUnknown(options, [
      "token",
      "discover",
      "fetch",
      "headers",
      "signal",
      "attemptMsMax",
      "retryMsMax",
      "onRetry",
      "onExpired",
    ]);
    const { fetch = environment.fetch, attemptMsMax = 30_000, retryMsMax = 120_000 } = options;
    this.#transport = new Transport(
      { ...environment, fetch },
      {
        ...options,
        urls: String(urls)
          .split(/, *(?=http)/)
          .map(baseUrl),
        headers: headerTable(options.headers),
        onExpired: options.onExpired ?? warnOfExpiredOnce(),
        attemptMsMax,
        retryMsMax,
      },
    );
    this.admin = new Admin(this.#transport);
  }

  /** Writes in one request; one receipt a record, in order. The records of one partition are one atomic batch. Rejects
   *  with RivuletError; one whose `receipts` is not null tells of a write that succeeded in part. */
  async send(topic: string, record: NewRecord, options?: SendOptions): Promise<Receipt>;
  async send(
    topic: string,
    records: readonly NewRecord[],
    options?: SendOptions,
  ): Promise<readonly Receipt[]>;
  async send(
    topic: string,
    records: NewRecord | readonly NewRecord[],
    options: SendOptions = {},
  ): Promise<Receipt | readonly Receipt[]> {
    refuseUnknown(options, [
      "partition",
      "expectedOffset",
      "fence",
      "idempotencyKey",
      "acks",
      "signal",
    ]);
    const list = (Array.isArray(records) ? records : [records]) as readonly NewRecord[];
    const { partition, acks, signal } = options;
    // Also for null, as `headers.get()` gives it: under the key "null" equal records would be written only once.
    const idempotencyKey =
      options.idempotencyKey ??
      keyForWrite(this.#transport.environment, this.#transport.sessions.online.get(topic));
    const headers = conditionHeaders({ ...options, idempotencyKey });
    if (list.length === 0) return [];
    const body = `{"records":[${list.map(recordText).join(",")}]}`;
    const ask = writeAsk({ topic, partition: partition ?? null, body, headers, acks, signal });
    const places = placesOf(await this.#transport.request(ask), list.length);
    return (Array.isArray(records) ? places : places[0]) as Receipt | readonly Receipt[];
  }

  /** Commits records of any topics, and what the options name, all or nothing; one receipt a record, in order. At most 100,000
   *  records and 32 MiB. Rejects with RivuletError: with `sideEffects` "none" nothing was committed, else perhaps all. */
  async atomically(
    records: readonly AtomicRecord[],
    options: AtomicOptions = {},
  ): Promise<readonly AtomicReceipt[]> {
    if (!Array.isArray(records))
      throw new TypeError("Wanted: atomically([{ topic, value }], options)");
    return await commit(this.#transport, records.map(encode), options);
  }

  /** Makes the caller the only writer under the id: commits with an earlier fence are complete by now, or are refused. */
  async raiseFence(id: string, { signal }: CallOptions = {}): Promise<Fence> {
    const path = `/v1/transactions/fences/${segment(id)}`;
    const ask = { method: "POST", path, repeatable: true, signal } as const;
    return { id, epoch: (await this.#transport.json<Fence>(ask)).epoch };
  }

  /** For many records: batches, back-pressure, flush(). In a Worker make one for each request: flush() refuses a shared one. */
  producer(options: ProducerOptions = {}): Producer {
    return new Producer(this.#transport, options);
  }

  /** Follows a topic; nothing is asked before the first next(), or open(). */
  consume(topic: string, options: ConsumeOptions = {}): Consumer {
    return new Consumer(this.#transport, topic, options);
  }

  /** A consumer group: its members share the records of its topics, whoever they are and wherever they run. */
  group(name: string): Group {
    return new Group(this.#transport, name);
  }

  /** One page, from the earliest on unless told otherwise; go on at its cursor. */
  async read(topic: string, options: ReadOptions = {}): Promise<Page> {
    return pageOf(await this.#transport.request(readAsk(topic, options)));
  }

  /** One page of the newest records, of all partitions by timestamp, at most 1 MiB; go on before its cursor. */
  async readBackwards(
    topic: string,
    { before = "latest", ...options }: BackwardOptions = {},
  ): Promise<BackwardPage> {
    const from = { before: isDate(before) ? before.toISOString() : before };
    const answer = await this.#transport.request(readAsk(topic, { ...options, from }));
    return pageOf(answer) as BackwardPage;
  }

  /** One record's value as it is stored; null: a tombstone. Rejects with `record_not_found` or `offset_out_of_range`. */
  async readValue(
    topic: string,
    { partition, offset, signal }: Pick<Receipt, "partition" | "offset"> & CallOptions,
  ): Promise<Uint8Array | null> {
    const ask = readAsk(topic, { signal, from: { offset }, partitions: [partition] });
    ask.query?.set("as", "raw");
    const { status, bytes } = await this.#transport.request({ ...ask, raw: true });
    return status === 204 ? null : bytes!;
  }

  /** @internal JSON to a route that has no method here. Unlike fetch() it leaves a node that hangs, and rejects with refusals. */
  ask({
    body,
    ...ask
  }: Omit<Ask, "body" | "headers"> & { readonly body?: object }): Promise<unknown> {
    return this.#transport.json(ask, body);
  }

  /** What has no method here (GET /v1/openapi.json lists all that a node does): one request, and the answer as it comes,
   *  a refusal too. Of several nodes, one that does not answer is passed over. Rejects with RivuletError when none does. */
  async fetch(path: string, { method = "GET", ...options }: FetchOptions = {}): Promise<Response> {
    if (!path.startsWith("/")) throw new TypeError(`No path: ${path}`);
    const headers = headerTable(options.headers);
    return await this.#transport.pass({
      method,
      path,
      repeatable: method === "GET",
      ...options,
      headers,
    });
  }
}

/** What of RequestInit a request to a node has. */
export interface FetchOptions {
  /** Default: GET. */
  readonly method?: "GET" | "POST" | "PUT" | "PATCH" | "DELETE" | undefined;
  readonly headers?: HeaderFields;
  readonly body?: string | Uint8Array | undefined;
  readonly signal?: AbortSignal | undefined;
}

/** Without the slash at its end: paths begin with one. */
function baseUrl(text: string): string {
  if (!/^https?:\/\/[^/@]+(?:\/|$)/i.test(text)) {
    const found = text.replace(/.*@/, "...@");
    throw new TypeError(`Cannot connect to ${found}: wanted http(s)://HOST:PORT`);
  }
  const { origin, pathname } = new URL(text);
  return origin + pathname.replace(/\/+$/, "");
}
