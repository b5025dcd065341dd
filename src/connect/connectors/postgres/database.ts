// PostgreSQL as a database whose changes are captured: a publication, a slot, views at a point of the log, the stream.

import { pause, type Position, type SourceBatch } from "../../plugin.ts";
import type { CatchUp, Database, View } from "../capture/capture.ts";
import { momentOf } from "../capture/envelope.ts";
import { nameFilter } from "../capture/settings.ts";
import { Catalog, type CatalogTable } from "./catalog.ts";
import { Changes } from "./changes.ts";
import { Connection, quoteTable, quoteText } from "./connection.ts";
import { historyOf, isStandby, type History } from "./history.ts";
import { offsetOf, positionOf, type Offset } from "./offset.ts";
import { lsnOf, type Message } from "./pgoutput.ts";
import { isSent, preparePublication } from "./publication.ts";
import { Replication } from "./replication.ts";
import { scanOf } from "./scan.ts";
import { isCaptured, type PostgresContext } from "./settings.ts";
import { Slot } from "./slot.ts";

/** What join() has found. */
interface Joined {
  readonly connection: Connection;
  readonly catalog: Catalog;
  readonly slot: Slot;
  readonly watchPublication: () => Promise<void>;
  readonly history: History;
  /** server_version_num */
  readonly version: number;
}

const watchMs = 60_000;
/** Bounded, for the synchronous standby that a commit waits for may be this very task. */
const commitWaitMsMax = 3_000;
const commitPauseMs = 10;
/** Of the table `c`: what an ALTER TABLE changes when it rewrites the rows. */
const shape = `(c.oid, c.relam, c.relpersistence,
  ARRAY(SELECT a.xmin FROM pg_attribute a WHERE a.attrelid = c.oid ORDER BY a.attnum))::text AS shape`;

export class PostgresDatabase implements Database {
  readonly #context: PostgresContext;
  readonly #connections: Connection[] = [];
  #joined: Joined | null = null;

  constructor(context: PostgresContext) {
    this.#context = context;
  }

  async check(): Promise<void> {
    await checkServer(await this.#open("queries"));
    await this.#open("replication");
    this.close();
  }

  async join(from: Position | null): Promise<Position> {
    this.close();
    const context = this.#context;
    const connection = await this.#open("queries");
    const version = await checkServer(connection);
    const replication = await this.#open("replication");
    const offset = from === null ? null : offsetOf(from);
    const history = await historyOf(replication, offset);
    const [catalog, slot] = [
      new Catalog(context.config, connection),
      new Slot(context, connection),
    ];
    if (offset !== null) await slot.check(offset);
    // Before the slot is made: the log is decoded with the catalogue of its time, which must know the publication.
    const watchPublication = await preparePublication(context, connection, catalog);
    const start = offset ?? offsetAt(await slot.ensure(replication, version));
    replication.close();
    this.#joined = { connection, catalog, slot, watchPublication, history, version };
    return positionOf({ ...start, ...history });
  }

  async view(): Promise<View> {
    const { config, world } = this.#context;
    const connection = await this.#open("queries");
    const catalog = new Catalog(config, connection);
    const lsn = await this.#beginView(connection, catalog);
    const entries = await this.#tablesOf(catalog);
    if (entries.length > 0) await this.#lock(connection, entries);
    const [{ xid }] = await connection.query(
      "SELECT txid_snapshot_xmax(txid_current_snapshot()) AS xid",
    );
    const time = momentOf(world.now() * 1_000);
    const circumstances = {
      config,
      time,
      snapshot: "true",
      xid: Number(xid),
      lastCommitLsn: null,
      origin: null,
    } as const;
    const tables = [];
    for (const entry of entries)
      tables.push(
        scanOf(this.#context, {
          connection,
          circumstances,
          lsn,
          entry,
          table: await catalog.ofTable(entry),
        }),
      );
    const position = positionOf({ ...offsetAt(lsn), ...this.#joined?.history });
    return { position, tables, close: () => connection.close() };
  }

  async *stream(from: Position, catchUp: CatchUp | null): AsyncGenerator<SourceBatch> {
    const { config, world } = this.#context;
    const { connection, catalog, slot, watchPublication } = this.#joined!;
    const endLsn = catchUp === null ? Infinity : offsetOf(catchUp.end).lsn;
    const changes = new Changes(this.#context, offsetOf(from), catchUp?.progress ?? null);
    // A standby's stream goes on into a new timeline without a word, and the offset would name the old one.
    const standby = (await isStandby(connection)) ? await this.#open("replication") : null;
    const replication = await this.#replicate(changes.offset);
    let [sentLsn, sentMs, watchedMs] = [0, -Infinity, -Infinity];
    /** The open transaction, until it has been waited for. */
    let xid: number | null = null;
    const flush = (): SourceBatch => {
      const { offset } = changes;
      [sentLsn, sentMs] = [offset.lsn, world.monotonic()];
      const committed = (): void => replication.acknowledge(offset.lsn);
      return { records: changes.batch.take(), offset: positionOf(offset), committed };
    };
    try {
      for await (const messages of replication.messages) {
        if (standby !== null && messages.length > 0) await this.#checkTimeline(standby, null);
        let isAsked = false;
        for (const message of messages) {
          if (isBeyond(message, endLsn)) {
            yield flush();
            return;
          }
          if (message.kind === "keepalive") isAsked ||= message.wantsReply;
          if (message.kind === "begin") xid = message.xid;
          if (message.kind === "relation") {
            const { relation } = message;
            if (xid !== null) await this.#awaitCommit(catalog, xid);
            xid = null;
            changes.define(
              relation,
              isCaptured(config, relation) ? await catalog.ofRelation(relation) : null,
            );
          }
          changes.add(message);
          if (changes.batch.isFull || changes.offset.lsn >= endLsn) yield flush();
          if (changes.offset.lsn >= endLsn) return;
        }
        // The position moves also while other tables or databases are written, or the slot would hold all of that.
        const isDue = isAsked || world.monotonic() - sentMs >= config["status.update.interval.ms"];
        yield !changes.batch.isEmpty || (isDue && changes.offset.lsn > sentLsn)
          ? flush()
          : { records: [] };
        if (isAsked) replication.answer();
        if (world.monotonic() - watchedMs < watchMs) continue;
        watchedMs = world.monotonic();
        await slot.watch();
        await watchPublication();
      }
    } finally {
      standby?.close();
      replication.close();
    }
  }

  async beat(): Promise<void> {
    const sql = this.#context.config["heartbeat.action.query"];
    if (sql !== null) await this.#joined!.connection.run(sql);
  }

  close(): void {
    for (const connection of this.#connections.splice(0)) connection.close();
  }

  /** A commit is sent a moment before other sessions see it. Until then the catalogue lacks the columns and keys that it made. */
  async #awaitCommit(catalog: Catalog, xid: number): Promise<void> {
    const { world, signal } = this.#context;
    const endMs = world.monotonic() + commitWaitMsMax;
    while (!signal.aborted && world.monotonic() < endMs && !(await catalog.shows(xid)))
      await pause(this.#context, commitPauseMs);
  }

  /** Opens a transaction that sees exactly the commits before an LSN, which it returns. */
  async #beginView(connection: Connection, catalog: Catalog): Promise<number> {
    const begin = "BEGIN ISOLATION LEVEL REPEATABLE READ READ ONLY";
    if (this.#joined === null) {
      // Locks before the view. A slot could not be made under them: it would wait for a writer that waits for them.
      const lock = lockOf(await this.#tablesOf(catalog));
      await connection.begin(`${begin}; SET LOCAL statement_timeout = 0; ${lock}`);
      return 0;
    }
    // Only the making of a slot ties a snapshot to a point of the log. This one ends with its connection.
    const replication = await this.#open("replication");
    const name = `rivulet_${this.#context.world.randomBytes(8).toHex()}`;
    const [made] = await replication.query(
      `CREATE_REPLICATION_SLOT ${name} TEMPORARY LOGICAL pgoutput EXPORT_SNAPSHOT`,
    );
    await connection.begin(`${begin}; SET TRANSACTION SNAPSHOT ${quoteText(made.snapshot_name)}`);
    replication.close();
    return lsnOf(made.consistent_point);
  }

  async #tablesOf(catalog: Catalog): Promise<CatalogTable[]> {
    const viaRoot = this.#context.config["publish.via.partition.root"];
    return (await catalog.tables()).filter((entry) =>
      this.#joined === null ? isSent(entry, { viaRoot }) : entry.published !== null,
    );
  }

  /** A table that is truncated or rewritten behind the view's point looks empty in it. */
  async #lock(connection: Connection, tables: readonly CatalogTable[]): Promise<void> {
    await connection.query(lockOf(tables));
    const isRead = nameFilter(this.#context.config["snapshot.include.collection.list"]);
    const oids = tables.filter((one) => isRead(`${one.schema}.${one.name}`)).map(({ oid }) => oid);
    // The column is as of the view, the function as of now.
    const moved = await connection.query(`
      SELECT c.oid, c.oid::regclass AS name, ${shape} FROM unnest('{${oids.join()}}'::oid[]) root
      LEFT JOIN pg_partition_tree(root) part ON true JOIN pg_class c ON c.oid = coalesce(part.relid::oid, root)
      WHERE c.relfilenode <> pg_relation_filenode(c.oid)`);
    if (moved.length === 0) return;
    // VACUUM FULL hides no rows, and those behind a TRUNCATE come by the stream. Either may recur at each try.
    const present = await this.#joined?.connection.query(
      `SELECT ${shape} FROM pg_class c WHERE c.oid IN (${moved.map(({ oid }) => oid).join()})`,
    );
    const shapes = new Set(present?.map((one) => one.shape));
    const late = moved.find((one) => !shapes.has(one.shape));
    if (late !== undefined)
      throw new Error(
        `${late.name} was rewritten or truncated as the snapshot began: the task begins again. If this repeats, leave it out by snapshot.include.collection.list`,
      );
  }

  async #replicate(offset: Offset): Promise<Replication> {
    const { slot, version } = this.#joined!;
    const connection = await this.#open("replication");
    // Again, for a snapshot may have taken hours, and a name may lead to another server by now.
    await this.#checkTimeline(connection, offset);
    await slot.check(offset);
    const [{ setting }] = await connection.query(
      "SELECT 1000 * extract(epoch FROM current_setting('wal_sender_timeout')::interval) AS setting",
    );
    const start = { lsn: offset.lsn, version, senderTimeoutMs: Number(setting) };
    return new Replication(this.#context, connection, start);
  }

  async #checkTimeline(replication: Connection, offset: Offset | null): Promise<void> {
    const { timeline } = await historyOf(replication, offset);
    if (timeline !== this.#joined!.history.timeline)
      throw new Error(`PostgreSQL has failed over to timeline ${timeline}: the task begins again`);
  }

  async #open(kind: "queries" | "replication"): Promise<Connection> {
    const connection = await Connection.open(this.#context, kind);
    this.#connections.push(connection);
    this.#context.signal.throwIfAborted();
    return connection;
  }
}

const lockOf = (tables: readonly CatalogTable[]): string =>
  tables.length === 0 ? "" : `LOCK TABLE ${tables.map(quoteTable).join(", ")} IN ACCESS SHARE MODE`;

const offsetAt = (lsn: number): Offset => ({
  systemId: null,
  timeline: null,
  lsn,
  lastCommit: null,
  commit: null,
  changes: 0,
});

/** It belongs behind a view at `endLsn`. */
function isBeyond(message: Message, endLsn: number): boolean {
  if (message.kind === "begin") return message.commitLsn >= endLsn;
  return (message.kind === "message" || message.kind === "keepalive") && message.lsn > endLsn;
}

/** Its server_version_num. */
async function checkServer(connection: Connection): Promise<number> {
  const [{ level, version }] = await connection.query(
    "SELECT current_setting('wal_level') AS level, current_setting('server_version_num') AS version",
  );
  if (Number(version) < 120_000)
    throw new Error(`Cannot capture changes: PostgreSQL must be 12 or newer, got ${version}`);
  if (level === "logical") return Number(version);
  throw new Error(
    `Cannot capture changes: wal_level must be logical, got ${level}. Run ALTER SYSTEM SET wal_level = logical, and restart PostgreSQL`,
  );
}
