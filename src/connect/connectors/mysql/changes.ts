// The entries of the binary log as events, and the offset behind them.
//
// Promise: what the offset that it begins with has counted makes no event again.

import { Batch } from "../capture/batch.ts";
import { momentOf } from "../capture/envelope.ts";
import { coverage, type Progress } from "../capture/snapshot.ts";
import { TableEvents, type Row, type Table } from "../capture/table-events.ts";
import { TransactionEvents } from "../capture/transaction.ts";
import type { Entry } from "./binlog.ts";
import type { Catalog, Layout } from "./catalog.ts";
import type { Offset } from "./offset.ts";
import { asScanned } from "./scan.ts";
import type { Server } from "./server.ts";
import { tableFilter, type MysqlContext, type TableName } from "./settings.ts";
import { sourceBlock, sourceSchemas, type Circumstances } from "./source-block.ts";
import type { Zongji } from "./zongji.ts";

type EntryOf<Kind> = Extract<Entry, { kind: Kind }>;

export interface ChangesOptions {
  readonly zongji: Zongji;
  readonly server: Server;
  readonly catalog: Catalog;
  readonly offset: Offset;
  /** Of a snapshot that is under way; changes of rows that it has not read are left out. */
  readonly progress: Progress | null;
}

interface Transaction {
  /** As Offset.transaction. */
  readonly id: string;
  readonly gtid: string | null;
  readonly serverId: number;
  /** How many of its rows were sent before this task; -1: not even its BEGIN. */
  readonly sent: number;
  /** The same by table, if the offset tells it. */
  readonly tableSent: Readonly<Record<string, number>> | null;
  readonly tableRows: Record<string, number>;
  /** One statement without BEGIN and COMMIT. */
  isStandalone: boolean;
  events: TransactionEvents | null;
  thread: number | null;
  rows: number;
}

interface Captured {
  readonly name: TableName;
  readonly events: TableEvents;
  readonly decode: (row: Row) => Row;
  readonly isCovered: ((row: Row) => boolean) | undefined;
}

const quotedName = '`(?:[^`]|``)+`|"(?:[^"]|"")+"';
const namePattern = `(${quotedName}|[^\\s.;\`"]+)`;
/** A name may hold what looks like a comment. */
const nameOrComment = /(`[^`]*`|"[^"]*")|\/\*(?!!).*?\*\/|(?:#|--(?=\s))[^\n]*/gs;
const truncation = new RegExp(
  `^TRUNCATE\\s*(?:TABLE(?=[\\s\`"])\\s*)?(?:${namePattern}\\s*\\.\\s*)?${namePattern}`,
  "i",
);

export class Changes {
  readonly batch: Batch;
  readonly #context: MysqlContext;
  readonly #options: ChangesOptions;
  /** By the JSON of their layouts, until the next statement that may have changed the catalogue. */
  readonly #layouts = new Map<string, Captured>();
  /** By the numbers that they have in the open transaction. */
  readonly #tables = new Map<number, Captured>();
  readonly #gtids: { add(gtid: string): void; toString(): string } | null;
  /** Takes the events that were sent before: they are made again, so that the others get their numbers. */
  readonly #discarded: Batch;
  /** As of the end of the last transaction, but for its GTIDs. */
  #offset: Offset;
  #transaction: Transaction | null = null;

  constructor(context: MysqlContext, options: ChangesOptions) {
    const { offset, server } = options;
    this.batch = new Batch(context.config);
    this.#discarded = new Batch(context.config);
    this.#context = context;
    this.#options = options;
    this.#gtids = gtidsOf(options);
    // Asked by GTIDs, the server tells which of its files it begins with.
    this.#offset = {
      ...offset,
      serverId: server.id,
      ...(offset.gtids === null ? {} : { file: "", pos: 0 }),
    };
  }

  /** The end of the last transaction in this server's log. */
  get place(): Pick<Offset, "file" | "pos"> {
    return this.#offset;
  }

  /** Behind all that was added to the batch. */
  offset(): Offset {
    const open = this.#transaction;
    const offset = { ...this.#offset, gtids: this.#gtids?.toString() ?? null };
    if (open === null || (open.tableSent === null && open.rows <= open.sent)) return offset;
    const counts = { ...open.tableSent };
    for (const [id, rows] of Object.entries(open.tableRows))
      counts[id] = Math.max(rows, counts[id] ?? 0);
    const rows = Math.max(open.rows, open.sent);
    return { ...offset, transaction: open.id, rows, tableRows: JSON.stringify(counts) };
  }

  /** Stops after each row that fills the batch, and waits where it must ask the catalogue. */
  async *add(entries: readonly Entry[], isEnd: () => boolean): AsyncGenerator<void> {
    for (const entry of entries) {
      if (isEnd()) return;
      if (entry.kind === "rows") {
        const circumstances = this.#circumstances(entry);
        for (let row = 0; row < entry.rows.length; row += 1) {
          this.#row(entry, row, circumstances);
          if (this.batch.isFull) yield;
        }
      } else if (entry.kind === "table") {
        const key = JSON.stringify(entry.layout);
        this.#tables.set(
          entry.tableId,
          this.#layouts.get(key) ?? (await this.#learn(key, entry.layout)),
        );
      } else if (entry.kind === "statement") await this.#statement(entry);
      else if (entry.kind === "server") this.#meet(entry);
      else if (entry.kind === "begin") this.#begin(entry);
      else if (entry.kind === "commit") this.#commit(entry);
      else if (entry.kind === "incident") this.#incident(entry);
      else if (this.#transaction === null)
        this.#offset = { ...this.#offset, file: entry.file, pos: entry.end };
      if (this.batch.isFull) yield;
    }
  }

  /** A name may lead to another server by now, in whose files the offset and a view's place mean nothing. */
  #meet({ id }: EntryOf<"server">): void {
    const { server, progress } = this.#options;
    if (id !== server.id && (this.#gtids === null || progress !== null))
      throw new Error(
        `Cannot follow the binary log: the server must be ${server.id}, as when the task began, got ${id}`,
      );
    this.#offset = { ...this.#offset, serverId: id };
  }

  #begin({ gtid, serverId, isStandalone, pos, timeMs }: EntryOf<"begin">): void {
    const id = gtid ?? `file=${this.#offset.file},pos=${pos}`;
    const sent = this.#offset.transaction === id ? this.#offset.rows : -1;
    const { tableRows } = this.#offset;
    const origin = serverId ?? this.#options.server.id;
    this.#transaction = {
      id,
      gtid,
      serverId: origin,
      sent,
      tableSent: sent >= 0 && tableRows ? (JSON.parse(tableRows) as Record<string, number>) : null,
      tableRows: {},
      isStandalone: true,
      events: null,
      thread: null,
      rows: 0,
    };
    if (isStandalone === false) this.#open(timeMs);
  }

  #open(timeMs: number): void {
    const { config } = this.#context;
    const open = this.#transaction!;
    open.isStandalone = false;
    if (!config["provide.transaction.metadata"]) return;
    open.events = new TransactionEvents(config, open.id, timeMs);
    if (open.sent < 0) this.batch.add(open.events.begin());
  }

  #commit({ end }: Entry): void {
    const open = this.#transaction;
    if (open === null) return;
    if (open.events !== null) this.batch.add(open.events.end());
    if (open.gtid !== null) this.#gtids?.add(open.gtid);
    // Another server may have the transaction that was sent in part at a later place.
    const whole = open.sent < 0 ? {} : { transaction: null, rows: 0, tableRows: null };
    this.#offset = { ...this.#offset, pos: end, ...whole };
    this.#transaction = null;
    this.#tables.clear();
  }

  /** No gap, for it names no table: it may be one that is not captured. */
  #incident(entry: Entry): void {
    this.#context.warn(
      "incident",
      `The server could not log some changes before ${this.#offset.file}:${entry.end}, and they make no events. Its error log says why`,
    );
    if (this.#transaction?.isStandalone) this.#commit(entry);
  }

  async #statement(entry: EntryOf<"statement">): Promise<void> {
    const open = this.#transaction;
    if (open === null) return;
    const sql = entry.sql.replaceAll(nameOrComment, (_, name?: string) => name ?? " ").trim();
    // The server writes these itself, the last behind a CREATE TABLE whose texts may hold a #.
    if (/^(BEGIN|XA START)\b|\bSTART TRANSACTION$/i.test(entry.sql) && open.isStandalone) {
      open.thread = entry.thread;
      return this.#open(entry.timeMs);
    }
    if (/^ROLLBACK\b/i.test(sql) && open.rows > 0)
      this.#context.warn(
        "rollback",
        `The transaction ${open.id} was logged with a rollback, so events of ${Object.keys(open.tableRows).slice(0, 10).join(", ")} may tell of changes that were undone`,
      );
    if (/^(COMMIT|ROLLBACK)$/i.test(sql)) return this.#commit(entry);
    if (/^(INSERT|UPDATE|DELETE|REPLACE|LOAD)\b/i.test(sql))
      this.#context.warn(
        "statements",
        `A session with binlog_format other than ROW has changed rows at ${this.#offset.file}:${entry.pos}; such changes make no events`,
      );
    const truncated = truncation.exec(sql);
    if (truncated !== null)
      await this.#truncate(entry, {
        database: this.#options.server.storedName(unquote(truncated[1] ?? entry.database)),
        name: this.#options.server.storedName(unquote(truncated[2])),
      });
    if (!open.isStandalone) return;
    this.#layouts.clear();
    this.#commit(entry);
  }

  async #truncate(entry: Entry, name: TableName): Promise<void> {
    if (!tableFilter(this.#context.config)(name)) return;
    const table = await this.#options.catalog.ofTable(name, { withKey: false });
    const { events } = this.#captured(name, table);
    const source = sourceBlock(this.#circumstances(entry), name, 0);
    events.change(this.batch, { op: "t", before: null, after: null, source, transaction: null });
  }

  #row({ op, tableId, rows }: EntryOf<"rows">, row: number, circumstances: Circumstances): void {
    const open = this.#transaction!;
    const { name, events, decode, isCovered } = this.#tables.get(tableId)!;
    const [before, after] = rows[row];
    open.rows += 1;
    const { id } = events.table;
    open.tableRows[id] = (open.tableRows[id] ?? 0) + 1;
    const wasSent =
      open.tableSent === null
        ? open.rows <= open.sent
        : open.tableRows[id] <= (open.tableSent[id] ?? 0);
    const source = sourceBlock(circumstances, name, row);
    events.change(
      wasSent ? this.#discarded : this.batch,
      {
        op,
        before: before && decode(before),
        after: after && decode(after),
        source,
        transaction: open.events,
      },
      isCovered,
    );
    if (wasSent) this.#discarded.take();
  }

  async #learn(key: string, layout: Layout): Promise<Captured> {
    const { table, decode } = await this.#options.catalog.ofLayout(layout);
    const captured = { ...this.#captured(layout, table), decode };
    this.#layouts.set(key, captured);
    return captured;
  }

  #captured(name: TableName, table: Table): Omit<Captured, "decode"> {
    const { progress, server } = this.#options;
    const events = new TableEvents(this.#context, table, sourceSchemas[server.flavor]);
    return {
      name,
      events,
      isCovered:
        progress === null ? undefined : coverage(this.#context.config, progress, asScanned(table)),
    };
  }

  #circumstances({ pos, timeMs }: Entry): Circumstances {
    if (this.#transaction === null)
      throw new Error(
        "Cannot follow the binary log: the offset must be at the start of a transaction",
      );
    const { gtid, serverId, thread } = this.#transaction;
    const [{ config }, { flavor }] = [this.#context, this.#options.server];
    return {
      config,
      flavor,
      time: momentOf(timeMs * 1_000),
      snapshot: "false",
      serverId,
      gtid,
      file: this.#offset.file,
      pos,
      thread,
    };
  }
}

/** null: the offset goes by file and position. */
function gtidsOf({
  zongji,
  server,
  offset,
}: ChangesOptions): { add(gtid: string): void; toString(): string } | null {
  if (offset.gtids === null) return null;
  if (server.flavor === "mysql") return zongji.GtidSet.parse(offset.gtids);
  const position = zongji.MariadbGtidPosition.parse(offset.gtids);
  const add = (gtid: string): void => {
    const [domainId, serverId, seqNo] = gtid.split("-");
    position.add({ domainId: Number(domainId), serverId: Number(serverId), seqNo });
  };
  return { add, toString: () => position.toString() };
}

const unquote = (name: string): string =>
  /^[`"]/.test(name) ? name.slice(1, -1).replaceAll(name[0].repeat(2), name[0]) : name;
