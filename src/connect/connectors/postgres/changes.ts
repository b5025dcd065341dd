// The messages of PostgreSQL's log as events, and the offset behind them.
//
// Promise: what the offset that it begins with has counted makes no event again.

import { Batch } from "../capture/batch.ts";
import { momentOf } from "../capture/envelope.ts";
import { nameFilter } from "../capture/settings.ts";
import { coverage, type Progress } from "../capture/snapshot.ts";
import { TableEvents, type Row, type Table } from "../capture/table-events.ts";
import { TransactionEvents } from "../capture/transaction.ts";
import type { Offset } from "./offset.ts";
import type { Message, Relation } from "./pgoutput.ts";
import type { PostgresContext } from "./settings.ts";
import { messageRecords, postgresSource, sourceBlock, type Circumstances } from "./source-block.ts";

type MessageOf<Kind> = Extract<Message, { kind: Kind }>;

interface Transaction {
  circumstances: Circumstances;
  readonly commitLsn: number;
  readonly events: TransactionEvents | null;
  /** How many of its changes were sent before this task; -1: not even its BEGIN. */
  readonly sent: number;
  changes: number;
}

interface Captured {
  readonly relation: Relation;
  readonly events: TableEvents;
  readonly isCovered: ((row: Row) => boolean) | undefined;
}

export class Changes {
  readonly batch: Batch;
  readonly #context: PostgresContext;
  readonly #progress: Progress | null;
  readonly #tables = new Map<number, Captured>();
  readonly #messageRecord: ReturnType<typeof messageRecords>;
  readonly #isWantedPrefix: (prefix: string) => boolean;
  /** Takes the events that were sent before: they are made again, so that the others get their numbers. */
  readonly #discarded: Batch;
  /** As of the end of the last transaction. */
  #offset: Offset;
  #transaction: Transaction | null = null;

  /** `progress`: of a snapshot that is under way; changes of rows that it has not read are left out. */
  constructor(context: PostgresContext, offset: Offset, progress: Progress | null) {
    const { config } = context;
    this.batch = new Batch(config);
    this.#discarded = new Batch(config);
    this.#context = context;
    this.#offset = offset;
    this.#progress = progress;
    this.#messageRecord = messageRecords(config);
    this.#isWantedPrefix = nameFilter(
      config["message.prefix.include.list"],
      config["message.prefix.exclude.list"],
    );
  }

  /** Behind all that was added to the batch. */
  get offset(): Offset {
    const open = this.#transaction;
    if (open === null || open.changes <= open.sent) return this.#offset;
    return { ...this.#offset, commit: open.commitLsn, changes: open.changes };
  }

  /** The columns that a table has from now on; null: it is not captured. */
  define(relation: Relation, table: Table | null): void {
    if (table === null) return void this.#tables.delete(relation.oid);
    const events = new TableEvents(this.#context, table, postgresSource);
    const isCovered =
      this.#progress === null ? undefined : coverage(this.#context.config, this.#progress, table);
    this.#tables.set(relation.oid, { relation, events, isCovered });
  }

  add(message: Message): void {
    const open = this.#transaction;
    switch (message.kind) {
      case "row":
        return this.#change(message);
      case "message":
        return this.#message(message);
      case "begin":
        return this.#begin(message);
      case "commit":
        return this.#commit(message.lsn);
      case "origin":
        if (open !== null) open.circumstances = { ...open.circumstances, origin: message };
        return;
      case "keepalive":
        if (open === null) this.#moveTo(message.lsn);
        return;
      case "relation":
      case "type":
    }
  }

  #begin({ lsn, commitLsn, timeUs, xid }: MessageOf<"begin">): void {
    const { config } = this.#context;
    const circumstances = this.#circumstances(timeUs, xid);
    const events = config["provide.transaction.metadata"]
      ? new TransactionEvents(config, `${xid}:${lsn}`, circumstances.time.ms)
      : null;
    const sent = this.#offset.commit === commitLsn ? this.#offset.changes : -1;
    this.#transaction = { circumstances, commitLsn, events, sent, changes: 0 };
    if (events !== null && sent < 0) this.batch.add(events.begin());
  }

  #commit(lsn: number): void {
    const { events, circumstances } = this.#transaction!;
    if (events !== null) {
      events.id = `${circumstances.xid}:${lsn}`;
      this.batch.add(events.end());
    }
    this.#transaction = null;
    this.#offset = { ...this.#offset, lsn, lastCommit: lsn, commit: null, changes: 0 };
  }

  /** Counts a change of the open transaction; where its events go. */
  #next(lsn: number): Batch {
    const open = this.#transaction!;
    open.changes += 1;
    if (open.events !== null) open.events.id = `${open.circumstances.xid}:${lsn}`;
    if (open.changes > open.sent) return this.batch;
    this.#discarded.take();
    return this.#discarded;
  }

  #change({ op, oid, before, after, lsn }: MessageOf<"row">): void {
    const batch = this.#next(lsn);
    const table = this.#tables.get(oid);
    if (table === undefined) return;
    const { circumstances, events } = this.#transaction!;
    const source = sourceBlock(circumstances, table.relation, lsn);
    table.events.change(batch, { op, before, after, source, transaction: events }, table.isCovered);
  }

  #message({ lsn, prefix, content }: MessageOf<"message">): void {
    const open = this.#transaction;
    const batch = open === null ? this.batch : this.#next(lsn);
    if (open === null) this.#moveTo(lsn);
    if (!this.#isWantedPrefix(prefix)) return;
    const nowMs = this.#context.world.now();
    const circumstances = open?.circumstances ?? this.#circumstances(nowMs * 1_000, null);
    const source = sourceBlock(circumstances, { schema: "", name: "" }, lsn);
    const transaction = open?.events?.next("LOGICAL_DECODING_MESSAGE") ?? null;
    batch.add(
      this.#messageRecord({ prefix, content, source, transaction, nowMs }),
      4_000 + content.length * 2,
    );
  }

  #moveTo(lsn: number): void {
    if (lsn > this.#offset.lsn) this.#offset = { ...this.#offset, lsn };
  }

  #circumstances(timeUs: number, xid: number | null): Circumstances {
    const { config } = this.#context;
    return {
      config,
      time: momentOf(timeUs),
      snapshot: "false",
      xid,
      lastCommitLsn: this.#offset.lastCommit,
      origin: null,
    };
  }
}
