// MySQL or MariaDB as a database whose changes are captured: views at a point of the binary log, and the stream.

import type { Position, SourceBatch } from "../../plugin.ts";
import { refuseOrWarn, type CatchUp, type Database, type View } from "../capture/capture.ts";
import { momentOf } from "../capture/envelope.ts";
import { nameFilter } from "../capture/settings.ts";
import { chosenKey } from "../capture/table-events.ts";
import { Binlog } from "./binlog.ts";
import { Catalog } from "./catalog.ts";
import { Changes } from "./changes.ts";
import { Connection, quoteTable } from "./connection.ts";
import { isBefore, offsetOf } from "./offset.ts";
import { scanOf } from "./scan.ts";
import { beginReading, Server } from "./server.ts";
import type { MysqlContext, TableName } from "./settings.ts";
import { loadZongji } from "./zongji.ts";

/** How often the offset moves while only other tables change, so that it does not fall behind the oldest log. */
const idleOffsetMs = 10_000;

export class MysqlDatabase implements Database {
  readonly #context: MysqlContext;
  readonly #opened: { close(): void }[] = [];
  #joined: { readonly connection: Connection; readonly server: Server } | null = null;

  constructor(context: MysqlContext) {
    this.#context = context;
  }

  async check(): Promise<void> {
    const { file } = offsetOf(await this.join(null));
    // In MySQL this takes the right to follow the log. To follow it would end a task of the same server id.
    await this.#joined!.connection.query("SHOW BINLOG EVENTS IN ? LIMIT 1", [file]);
    this.#joined = null;
  }

  async join(from: Position | null): Promise<Position> {
    this.close();
    const connection = await this.#open();
    const server = await Server.of(connection);
    server.checkSettings();
    const catalog = new Catalog(this.#context.config, connection, server.flavor);
    const unlogged = (await server.unlogged(await catalog.tables())).slice(0, 10).join(", ");
    this.#context.warn(
      "unlogged",
      unlogged === ""
        ? null
        : `No changes come from ${unlogged}: see to the server's binlog-do-db and binlog-ignore-db`,
    );
    this.#context.warn(
      "replica",
      (await server.hidesReplicated())
        ? "Changes that this server replicates from another make no events: start it with --log-slave-updates"
        : null,
    );
    const versioned = (await catalog.versionedByIds()).slice(0, 10).join(", ");
    const fault = `No changes come from tables that are versioned by transaction ids: ${versioned}. Version them by time, or leave them out of the captured tables`;
    refuseOrWarn(this.#context, "versioned", versioned === "" ? null : fault);
    this.#joined = { connection, server };
    if (from === null) return await server.end();
    await server.checkOffset(offsetOf(from));
    return offsetOf(from);
  }

  async view(): Promise<View> {
    const { config, world } = this.#context;
    const connection = await this.#open();
    const { flavor } = await Server.of(connection);
    const catalog = new Catalog(config, connection, flavor);
    const lockSeconds = Math.ceil(config["snapshot.lock.timeout.ms"] / 1_000);
    const offset = await this.#joined?.server.beginView(
      connection,
      await catalog.tables(),
      lockSeconds,
    );
    if (offset === undefined) await beginReading(connection);
    const place = {
      file: offset?.file ?? "",
      pos: offset?.pos ?? 0,
      serverId: 0,
      gtid: null,
      thread: null,
    };
    const circumstances = {
      config,
      flavor,
      time: momentOf(world.now() * 1_000),
      snapshot: "true",
      ...place,
    } as const;
    const tables = [];
    for (const name of await catalog.tables()) {
      // From now on its columns cannot change until the transaction ends.
      await connection.query(`SELECT 1 FROM ${quoteTable(name)} LIMIT 1`);
      const table = await catalog.ofTable(name);
      if (offset !== undefined && table.primaryKey.length === 0)
        await this.#checkKeyless(catalog, name);
      tables.push(scanOf(this.#context, { connection, circumstances, name, table }));
    }
    return { position: offset ?? {}, tables, close: () => connection.close() };
  }

  async *stream(from: Position, catchUp: CatchUp | null): AsyncGenerator<SourceBatch> {
    const { config, world, signal } = this.#context;
    const { connection, server } = this.#joined!;
    const zongji = await loadZongji();
    signal.throwIfAborted();
    const [offset, catalog] = [offsetOf(from), new Catalog(config, connection, server.flavor)];
    const changes = new Changes(this.#context, {
      zongji,
      server,
      catalog,
      offset,
      progress: catchUp?.progress ?? null,
    });
    const binlog = new Binlog(this.#context, { zongji, options: connection.options, offset });
    this.#opened.push(binlog);
    const end = catchUp === null ? null : offsetOf(catchUp.end);
    const isEnd = (): boolean => end !== null && !isBefore(changes.place, end);
    let [sentPlace, sentMs] = [changes.place, world.monotonic()];
    const flush = (): SourceBatch => {
      [sentPlace, sentMs] = [changes.place, world.monotonic()];
      return { records: changes.batch.take(), offset: changes.offset() };
    };
    try {
      for await (const entries of binlog.entries) {
        for await (const _ of changes.add(entries, isEnd)) yield flush();
        if (isEnd()) {
          yield flush();
          return;
        }
        const isDue =
          world.monotonic() - sentMs >= idleOffsetMs && isBefore(sentPlace, changes.place);
        yield !changes.batch.isEmpty || isDue ? flush() : { records: [] };
      }
    } finally {
      binlog.close();
    }
  }

  close(): void {
    for (const opened of this.#opened.splice(0)) opened.close();
  }

  /** The log has the key whatever the user may see, so no change would replace a snapshot's row. */
  async #checkKeyless(catalog: Catalog, table: TableName): Promise<void> {
    const { config } = this.#context;
    const id = `${table.database}.${table.name}`;
    const isRead = nameFilter(config["snapshot.include.collection.list"])(id);
    if (!isRead || chosenKey(config, id).length > 0) return;
    const fault = `A snapshot of ${id} lacks the key that its changes have, for the user does not see all of it. Grant SELECT on its columns (a generated one needs show_gipk_in_create_table_and_information_schema), or set message.key.columns`;
    const isHidden = await catalog.hidesKey(table);
    refuseOrWarn(this.#context, `hidden key of ${id}`, isHidden ? fault : null);
  }

  async #open(): Promise<Connection> {
    const connection = await Connection.open(this.#context);
    this.#opened.push(connection);
    this.#context.signal.throwIfAborted();
    return connection;
  }
}
