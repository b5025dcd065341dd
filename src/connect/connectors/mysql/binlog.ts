// The binary log from an offset on, as the few kinds of entries that change events are made of.
//
// Promise: an event that cannot be read ends the stream with an error; none is passed over.

import type { Buffer } from "node:buffer";
import type { Socket } from "node:net";
import type ZongJi from "@vlasky/zongji";
import type { AnyBinlogEvent, BinlogEventByTypeName, TableMapEntry } from "@vlasky/zongji";
import type { ConnectionOptions, RowDataPacket } from "mysql2";
import { quotedEnd } from "../../../bytes/quoted.ts";
import { GapError } from "../capture/capture.ts";
import { Inbox } from "../capture/inbox.ts";
import type { Row } from "../capture/table-events.ts";
import type { Layout } from "./catalog.ts";
import { hasTable } from "./charset.ts";
import { explained, patience } from "./connection.ts";
import type { Offset } from "./offset.ts";
import { tableFilter, type MysqlContext } from "./settings.ts";
import { otherLibrary, watchTypes, type TableMap, type Zongji } from "./zongji.ts";

/** `pos` and `end`: where it lies in the present file. `timeMs`: in whole seconds. */
export type Entry = { readonly pos: number; readonly end: number; readonly timeMs: number } & (
  | {
      readonly kind: "begin";
      readonly gtid: string | null;
      readonly serverId: number | null;
      readonly isStandalone: boolean | null;
    }
  | {
      readonly kind: "statement";
      readonly sql: string;
      readonly database: string;
      readonly thread: number;
    }
  | { readonly kind: "table"; readonly tableId: number; readonly layout: Layout }
  | {
      readonly kind: "rows";
      readonly op: "c" | "u" | "d";
      readonly tableId: number;
      readonly rows: readonly RowChange[];
    }
  | { readonly kind: "commit" }
  /** The server says that its log lacks changes. */
  | { readonly kind: "incident" }
  /** Comes first: whose log this is. */
  | { readonly kind: "server"; readonly id: number }
  /** A new file, or a sign of life: the server has sent all before `end` of `file`. */
  | { readonly kind: "place"; readonly file: string }
);

export type RowChange = readonly [before: Row | null, after: Row | null];

const headerBytes = 19;
const heartbeatNs = 1e9;
const silenceMsMax = 60_000;
/** ER_SOURCE_FATAL_ERROR_READING_BINLOG */
const unreadableLog = 1_236;
const incidentType = 26;
/** The types of events that the library cannot read, with the settings that make them. */
const unreadableTypes = new Map([
  [39, "binlog_row_value_options"],
  [40, "binlog_transaction_compression"],
]);
/** They change no rows. Events are told by the names of their classes, which a bundler may change. */
const idleEvents =
  /^(Format|PreviousGtids|IntVar|RowsQuery|AnnotateRows|BinlogCheckpoint|MariadbGtidList|StartEncryption|Unknown)$/;

export class Binlog {
  readonly entries: Inbox<Entry>;
  readonly #reader: ZongJi;
  /** Of the event that is being read. */
  #type = 0;

  /** Starts the stream. */
  constructor(
    context: MysqlContext,
    start: { zongji: Zongji; options: ConnectionOptions; offset: Offset },
  ) {
    const { config, world } = context;
    const { gtids, file, pos } = start.offset;
    const isCaptured = tableFilter(config);
    // The library has fixed lists of names alone; by this it passes over other tables without decoding their rows.
    const skipping = {
      _skipSchema: (database: string, name: string) => !isCaptured({ database, name }),
    };
    const reader = Object.assign(new start.zongji.default(start.options), skipping);
    this.#reader = reader;
    reader.start({
      serverId: config["database.server.id"],
      ...(gtids === null ? { filename: file, position: pos } : { gtidSet: gtids }),
    });
    if (reader.connection === null)
      throw new Error(`Cannot read the offset: ${gtids} is no set of GTIDs`);
    this.entries = new Inbox({ world, socket: reader.connection, silenceMsMax });
    const fail = (cause: unknown): void => this.entries.end(failureOf(cause, { hasBegun }));
    let hasBegun = false;
    reader.connection.query(
      `SET @master_heartbeat_period = ${heartbeatNs}, @source_heartbeat_period = ${heartbeatNs},
        @master_binlog_checksum = @@global.binlog_checksum, ${patience}`,
      (error) => error && fail(error),
    );
    reader.connection.query<RowDataPacket[]>("SELECT @@server_id AS id", (error, rows) => {
      if (error) return fail(error);
      this.entries.push({ kind: "server", id: Number(rows[0].id), pos: 0, end: 0, timeMs: 0 }, 100);
    });
    // The library's second connection is idle, and its end would be told as the stream's.
    reader.ctrlConnection?.query("SET wait_timeout = 2147483", () => {});
    reader.on("error", fail);
    watchTypes(reader, (type) => this.#hear(type));
    reader.on("binlog", (event) => {
      try {
        const entry = entryOf(event, reader, this.#type);
        hasBegun ||= entry?.kind === "begin";
        if (entry !== null) this.entries.push(entry, event.size + 100);
      } catch (error) {
        this.entries.end(error as Error);
      }
    });
  }

  close(): void {
    this.entries.end(new Error("The connection was closed"));
    const socket = (this.#reader.connection as unknown as { stream: Socket } | null)?.stream;
    this.#reader.stop();
    // The driver only half closes it, which a server that is still writing does not notice.
    socket?.destroy();
  }

  #hear(type: number): void {
    this.#type = type;
    // Another table's transaction may take minutes to pass, and no heartbeat comes meanwhile.
    this.entries.hear();
    const setting = unreadableTypes.get(type);
    if (setting !== undefined)
      this.entries.end(
        new GapError(`A change was logged by a session with ${setting} set, so it cannot be read`),
      );
  }
}

/** The server has one code for a log that lacks the offset and for a second reader of our id; the first is told at once. */
function failureOf(cause: unknown, { hasBegun }: { readonly hasBegun: boolean }): Error {
  if (cause instanceof GapError) return cause;
  const { errno, message } = cause as { errno?: number; message: string };
  const isRival = /same server_(uu)?id/.test(message);
  if (isRival)
    return new Error(
      "Another reader of the binary log has taken this one's place. Give each its own database.server.id",
      { cause },
    );
  if (errno !== unreadableLog || hasBegun) return explained("follow the binary log", cause);
  return new GapError(
    `The server cannot send the changes behind the offset (${message.replace(/\.$/, "")})`,
    { cause },
  );
}

type Event<Name extends ReturnType<AnyBinlogEvent["getTypeName"]>> = BinlogEventByTypeName<Name>;

export function entryOf(
  event: AnyBinlogEvent,
  { tableMap: tables, useChecksum }: ZongJi,
  type?: number,
): Entry | null {
  const end = event.nextPosition;
  const bytes = headerBytes + event.size + (useChecksum ? 4 : 0);
  const at = { pos: Math.max(0, end - bytes), end, timeMs: event.timestamp };
  const name = event.getTypeName();
  switch (name) {
    case "WriteRows":
    case "UpdateRows":
    case "DeleteRows":
      return { ...at, ...rowsOf(event as Event<typeof name>, tables) };
    case "TableMap": {
      const map = event as Event<typeof name>;
      return {
        ...at,
        kind: "table",
        tableId: map.tableId,
        layout: layoutOf(map, tables[map.tableId]),
      };
    }
    case "Gtid":
    case "AnonymousGtid":
      return {
        ...at,
        kind: "begin",
        gtid: name === "Gtid" ? event.gtid! : null,
        serverId: null,
        isStandalone: null,
      };
    case "MariadbGtid": {
      const { gtid, serverId, standalone } = event as Event<typeof name>;
      return { ...at, kind: "begin", gtid, serverId, isStandalone: standalone };
    }
    case "Query": {
      const { query, schema, slaveProxyId } = event as Event<typeof name>;
      return { ...at, kind: "statement", sql: query, database: schema, thread: slaveProxyId };
    }
    case "Xid":
    case "XaPrepare":
      return { ...at, kind: "commit" };
    case "Rotate":
    case "Heartbeat": {
      const { binlogName, position } = event as Event<typeof name>;
      return { ...at, kind: "place", file: binlogName, end: Number(position ?? end) };
    }
    default:
      if (type === incidentType) return { ...at, kind: "incident" };
      if (idleEvents.test(name)) return null;
      throw otherLibrary(`has an unknown kind of event, ${name}`);
  }
}

function layoutOf(map: Event<"TableMap">, table: TableMapEntry): Layout {
  const { schemaName: database, tableName: name, columnNames } = map;
  if (columnNames === undefined)
    throw new GapError(
      `A change of ${database}.${name} was logged while binlog_row_metadata was not FULL, so its columns are not known`,
    );
  // The library keeps such a table's columns by its number, which after a restart of the server may be another layout's.
  const inner = map as unknown as TableMap;
  if (inner.hasAmbiguousTemporalColumns()) inner.updateColumnInfo();
  const columns = table.columnSchemas.map((column, at) => ({
    name: column.COLUMN_NAME,
    type: column.COLUMN_TYPE,
    ...(hasTable(column.CHARACTER_SET_NAME) && leaveUndecoded(map, table, at)),
  }));
  return {
    database,
    name,
    columns,
    primaryKey: (map.primaryKey ?? []).map((index) => columnNames[index]),
  };
}

/** Makes the library hand over a column's bytes as they are. */
function leaveUndecoded(map: Event<"TableMap">, table: TableMapEntry, at: number) {
  const column = table.columnSchemas[at];
  const charset = column.CHARACTER_SET_NAME!;
  table.columns![at].charset = "binary";
  const kind = /^(enum|set)/.exec(column.COLUMN_TYPE)?.[0];
  if (kind === undefined) return { charset };
  const labels = (column.ENUM_VALUES ?? column.SET_VALUES)!;
  const logged = (map as unknown as { _enumSetValues: Buffer[][] })._enumSetValues[at];
  for (const [index, bytes] of logged.entries()) labels[index] = bytes.toString("latin1");
  return {
    charset,
    type: `${kind}(${labels.map((one) => `'${one.replaceAll("'", "''")}'`).join()})`,
  };
}

function rowsOf(
  event: Event<"WriteRows" | "UpdateRows" | "DeleteRows">,
  tables: Readonly<Record<number, TableMapEntry>>,
) {
  const { tableId } = event;
  const { columnSchemas, parentSchema, tableName } = tables[tableId];
  const bitmaps = event as {
    columns_present_bitmap?: Uint8Array;
    columns_present_bitmap2?: Uint8Array;
  };
  for (const present of [bitmaps.columns_present_bitmap, bitmaps.columns_present_bitmap2])
    if (
      present !== undefined &&
      columnSchemas.some((_, at) => (present[at >> 3] & (1 << (at & 7))) === 0)
    )
      throw new GapError(
        `A change of ${parentSchema}.${tableName} was logged by a session whose binlog_row_image was not FULL, so it lacks columns`,
      );

  const cells = (row: Readonly<Record<string, unknown>>): Row =>
    columnSchemas.map(({ COLUMN_NAME, COLUMN_TYPE }) => cellOf(row[COLUMN_NAME], COLUMN_TYPE));
  const changes = (op: "c" | "u" | "d", rows: RowChange[]) =>
    ({ kind: "rows", op, tableId, rows }) as const;
  const name = event.getTypeName();
  if (name === "UpdateRows")
    return changes(
      "u",
      (event as Event<typeof name>).rows.map(({ before, after }) => [cells(before), cells(after)]),
    );
  const { rows } = event as Event<typeof name>;
  return name === "WriteRows"
    ? changes(
        "c",
        rows.map((row) => [null, cells(row)]),
      )
    : changes(
        "d",
        rows.map((row) => [cells(row), null]),
      );
}

/** Of a value as the library reads it. */
export function cellOf(value: unknown, type: string): Row[number] {
  // The library has undefined for the empty text that an ENUM holds in place of a wrong value.
  if (value === undefined) return "";
  if (type === "json" && typeof value === "string") return withoutBlanks(value);
  if (type.startsWith("time") && typeof value === "string") return withCarry(value);
  // The server writes no comma behind an empty first member.
  if (type.startsWith("set") && typeof value === "string") return value.replace(/^,+/, "");
  return value as Row[number];
}

/** The library negates a time's fields of six bits without a carry: -08:00:00 comes as -07:63:64. */
function withCarry(time: string): string {
  return time.replace(/(\d+):64/, carried).replace(/(\d+):64/, carried);
}

const carried = (_: string, before: string): string => `${String(+before + 1).padStart(2, "0")}:00`;

/** As Debezium writes JSON. */
function withoutBlanks(json: string): string {
  const parts: string[] = [];
  let start = 0;
  for (let at = 0; at < json.length; at = json[at] === '"' ? quotedEnd(json, at) : at + 1) {
    if (json[at] !== " ") continue;
    parts.push(json.slice(start, at));
    start = at + 1;
  }
  return parts.join("") + json.slice(start);
}
