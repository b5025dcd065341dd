// What a server's own settings must not change of what is read and written.

import { afterAll, afterEach, describe, expect, spyOn, test } from "bun:test";
import { existsSync } from "node:fs";
import { $ } from "bun";
import { Client, type QueryResult } from "pg";
import { postgres } from "../../src/connect/connectors/postgres/postgres.ts";
import { decimalSchema, structSchema } from "../../src/connect/data.ts";
import { postgresPrograms, startPostgres, type PostgresServer } from "./servers/postgres.ts";
import { mysql } from "../../src/connect/connectors/mysql/mysql.ts";
import { sqlSink } from "../../src/connect/connectors/sql/sink.ts";
import { sqlSource } from "../../src/connect/connectors/sql/source.ts";
import { readSource, writeSink } from "../../src/connect/harness.ts";
import { Reading } from "./capture/reading.ts";
import { mysqlConfig, postgresConfig } from "./capture/sites.ts";
import { items, story } from "./capture/table-suite.ts";
import {
  mariadbPrograms,
  mysqlPrograms,
  startMariadb,
  startMysql,
  type MysqlServer,
} from "./servers/mysql.ts";
import { isFound } from "./servers/packages.ts";
import { failureOf } from "./sinks/open-sink.ts";

for (const [name, programs, start] of [
  ["MySQL", await mysqlPrograms(), startMysql],
  ["MariaDB", await mariadbPrograms(), startMariadb],
] as const) {
  if (!isFound(name, programs)) continue;
  const server = await start(programs, [
    "--binlog-row-metadata=FULL",
    "--binlog-ignore-db=unlogged",
    "--log-slave-updates=OFF",
  ]);
  // init_connect spares root.
  await server.query(`CREATE USER IF NOT EXISTS plain@localhost; GRANT ALL ON shop.* TO plain@localhost;
    GRANT SELECT, RELOAD, REPLICATION SLAVE, REPLICATION CLIENT ON *.* TO plain@localhost`);
  describe(name, () => {
    afterAll(() => server.stop());
    afterEach(() => server.query("SET GLOBAL init_connect = ''"));
    sqlTests(server);
    captureTests(server);
    replicaTest(server, name);
  });
}

const mariadb = await mariadbPrograms();
if (isFound("MariaDB", mariadb))
  test("with lower_case_table_names and a compressed log, a truncate is in its table's topic", async () => {
    await using server = await startMariadb(mariadb, [
      "--binlog-row-metadata=FULL",
      "--lower-case-table-names=1",
      "--log-bin-compress",
      "--log-bin-compress-min-len=10",
    ]);
    await server.query(`CREATE DATABASE shop; USE shop; ${items}`);
    await using reading = await new Reading(mysql, {
      ...mysqlConfig(server, "shop"),
      "skipped.operations": "none",
    }).start();
    await server.query("UPDATE Shop.Items SET version = 1; TRUNCATE Shop.Items");
    await reading.until(() => story(reading).length === 3);
    expect([...new Set(reading.records.map(({ topic }) => topic))]).toEqual(["shop.shop.items"]);
  });

const programs = await postgresPrograms();
if (isFound("PostgreSQL", programs)) {
  // Below the server's data.
  process.env.LOCPATH = ".";
  const server = await startPostgres(programs, {
    array_nulls: "off",
    IntervalStyle: "sql_standard",
  });
  describe("PostgreSQL", () => {
    afterAll(() => server.stop());
    postgresTests(server);
    publicationTests(server);
    poolerTests(server);
  });
}

function postgresTests(server: PostgresServer): void {
  const connection = { "connection.url": server.url() };
  test("with array_nulls off, a null in an array is not written as a text", async () => {
    const valueSchema = structSchema(undefined, [
      ["v", { type: "array", items: { type: "string", optional: true } }],
    ]);
    await server.query("CREATE TABLE lists (v text[])");
    await writeSink(sqlSink, connection, [{ topic: "lists", value: { v: [null] }, valueSchema }]);
    expect(await server.query("SELECT v[1] FROM lists")).toEqual([{ v: null }]);
  });

  test("the node's PGOPTIONS do not lead to another table or role", async () => {
    await server.query(
      `CREATE SCHEMA other; CREATE TABLE other.t (id int); CREATE TABLE t (id int)`,
    );
    {
      using _ = variable("PGOPTIONS", "-c search_path=other");
      await writeSink(sqlSink, connection, [{ topic: "t", value: { id: 1 } }]);
    }
    expect(await server.query("SELECT * FROM t")).toEqual([{ id: 1 }]);
    using _ = variable("PGOPTIONS", "-c role=nobody");
    await new Reading(postgres, postgresConfig(server, "postgres")).run({ preview: true });
  });

  test("an interval is polled as a text that every server reads alike", async () => {
    const query = "SELECT interval 'P-1DT-2H' AS v";
    const settings = { ...connection, mode: "bulk", "topic.prefix": "t", query };
    const { records } = await readSource(sqlSource, settings, { count: 1 });
    expect(records[0].value).toEqual({ v: "-1 days -02:00:00" });
  });

  test.skipIf(!existsSync("/usr/share/i18n/locales/de_DE")).each([
    ["en_US", "-92233720368547758.08"],
    ["de_DE", "-1234.56"],
    ["ja_JP", "1234.00"],
    ["vi_VN", "1234.00"],
    ["ar_KW", "0.012"],
  ])("with lc_monetary = %s, %s is written, found and captured as that", async (locale, v) => {
    await $`localedef -i ${locale} -f UTF-8 ${server.folder}/data/${locale}.UTF-8`;
    const database = locale.toLowerCase();
    const run = (sql: string) => server.query(sql, database);
    await server.query(`CREATE DATABASE ${database}`);
    await run(`ALTER DATABASE ${database} SET lc_monetary = '${locale}.UTF-8';
        CREATE TABLE prices (v money PRIMARY KEY, many money[], told money)`);
    const [{ told }] = await run(`SELECT (${v})::money AS told`);
    const valueSchema = structSchema(undefined, [
      ["many", { type: "array", items: decimalSchema(3) }],
      ["told", { type: "string" }],
    ]);
    const record = { topic: "prices", key: { v }, value: { many: [v], told }, valueSchema };
    const settings = {
      "connection.url": server.url(database),
      "pk.mode": "record_key",
      "offsets.table": "",
    };
    await writeSink(sqlSink, settings, [record]);
    await using reading = await new Reading(postgres, postgresConfig(server, database)).start();
    expect(await run("SELECT v FROM prices")).toEqual([{ v: told }]);
    await writeSink(sqlSink, { ...settings, "insert.mode": "update" }, [record]);
    await reading.until(() => reading.events().length === 2);
    for (const { after } of reading.events()) expect(after).toEqual({ v, many: [v], told: v });
  });
}

function publicationTests(server: PostgresServer): void {
  const captureOf = async (database: string, setup: string, more = {}) => {
    await server.query(`CREATE DATABASE ${database}`);
    await server.query(`${items}; ${setup}`, database);
    return new Reading(postgres, { ...postgresConfig(server, database), ...more });
  };

  test.each([
    ["t", "update, delete"],
    ["none", "update, delete, truncate"],
    ["u,d,t", undefined],
  ])("with %s skipped, a publication of inserts is said to lack %s", async (skipped, lacking) => {
    await using reading = await captureOf(
      `skips_${skipped[0]}`,
      "CREATE PUBLICATION dbz_publication FOR ALL TABLES WITH (publish = 'insert')",
      { "skipped.operations": skipped },
    );
    await reading.start();
    expect(reading.warnings.get("operations")?.split(/[:.] /)[1]).toBe(lacking);
  });

  test.each(["all_tables", "filtered"])("with %s, unlogged tables are warned of", async (mode) => {
    await using reading = await captureOf(
      mode,
      `CREATE UNLOGGED TABLE fast (id int); CREATE UNLOGGED TABLE bystander (id int);
       CREATE TABLE parts (id int PRIMARY KEY) PARTITION BY LIST (id); CREATE UNLOGGED TABLE part PARTITION OF parts DEFAULT`,
      {
        "publication.autocreate.mode": mode,
        "publish.via.partition.root": "true",
        "table.include.list": "public.(items|fast|parts)",
      },
    );
    await reading.start();
    expect([...reading.warnings.keys()]).toEqual(["unlogged"]);
    expect(reading.warnings.get("unlogged")).toContain(": public.fast, public.parts.");
  });

  test("row security stops a snapshot, and the cure is told", async () => {
    await using reading = await captureOf(
      "secured",
      `CREATE ROLE reader LOGIN REPLICATION; GRANT SELECT ON items TO reader;
       ALTER TABLE items ENABLE ROW LEVEL SECURITY; CREATE PUBLICATION dbz_publication FOR TABLE items`,
      { "database.user": "reader" },
    );
    expect(await failureOf(reading.run({ snapshotOnly: true }))).toContain("BYPASSRLS");
    await server.query("ALTER ROLE reader BYPASSRLS");
    await reading.run({ snapshotOnly: true });
    expect(story(reading)).toEqual(["r1"]);
  });

  test("changes of a time without the publication are a gap", async () => {
    await using reading = await captureOf(
      "dropped",
      "ALTER DATABASE dropped SET client_min_messages = error",
    );
    await reading.start();
    await server.query(
      "DROP PUBLICATION dbz_publication; INSERT INTO items VALUES (2, 0)",
      "dropped",
    );
    await server.query(
      "CREATE PUBLICATION dbz_publication FOR ALL TABLES; INSERT INTO items VALUES (3, 0)",
      "dropped",
    );
    const gap = /dbz_publication.*when_needed/;
    expect(await failureOf(reading.until(() => story(reading).includes("c3")))).toMatch(gap);
    expect(await failureOf(reading.run())).toMatch(gap);
    reading.raw = { ...reading.raw, "snapshot.mode": "when_needed" };
    await reading.start();
    await reading.until(() => story(reading).includes("r3"));
    await server.query("INSERT INTO items VALUES (4, 0)", "dropped");
    await reading.until(() => story(reading).includes("c4"));
    expect(story(reading)).toEqual(["r1", "r1", "r2", "r3", "c4"]);
  });
}

function replicaTest(server: MysqlServer, name: string): void {
  test("a replica that does not log what it replicates is warned of", async () => {
    const shop = await shopOf(server, { setting: "autocommit = 1", setup: items });
    const isWarned = async () => {
      await using reading = await shop.capture().start();
      return reading.warnings.has("replica");
    };
    if (name === "MariaDB") {
      expect(await isWarned()).toBe(false);
      await server.query(
        "CHANGE MASTER TO master_host = '127.0.0.1', master_port = 1; START SLAVE SQL_THREAD",
      );
      expect(await isWarned()).toBe(true);
      await server.query("STOP SLAVE; SET GLOBAL gtid_slave_pos = '7-2-1'");
    }
    expect(await isWarned()).toBe(true);
  });
}

/** Of this process, for a while. */
function variable(name: string, value: string): Disposable {
  const former = process.env[name] ?? "";
  process.env[name] = value;
  return { [Symbol.dispose]: () => void (process.env[name] = former) };
}

/** A new database, and a user whose sessions begin with `SET setting`. */
async function shopOf(server: MysqlServer, { setting, setup }: { setting: string; setup: string }) {
  await server.query(`DROP DATABASE IF EXISTS shop; CREATE DATABASE shop; USE shop; ${setup};
    SET GLOBAL init_connect = "SET ${setting}"`);
  const connection = { "connection.url": server.url("shop"), "connection.user": "plain" };
  const capture = {
    ...mysqlConfig(server, "shop"),
    "database.user": "plain",
    "max.batch.size": "1",
  };
  return {
    run: (sql: string) => server.query(sql, "shop"),
    capture: () => new Reading(mysql, capture),
    poll: { ...connection, mode: "bulk", "table.whitelist": "items", "poll.interval.ms": "10" },
    write: (...values: object[]) =>
      writeSink(
        sqlSink,
        connection,
        values.map((value) => ({ topic: "items", value })),
      ),
  };
}

function sqlTests(server: MysqlServer): void {
  test("with autocommit off, a poll sees new rows", async () => {
    const shop = await shopOf(server, { setting: "autocommit = 0", setup: items });
    const seen: unknown[] = [];
    await new Reading(sqlSource, shop.poll).run({
      batches: 2,
      async take(records) {
        seen.push(...records.map(({ value }) => value));
        if (seen.length === 1) await shop.run("UPDATE items SET version = 1");
      },
    });
    expect(seen).toMatchObject([{ version: 0 }, { version: 1 }]);
  });

  test("a time that lacks its offset is not taken to be in the node's zone", async () => {
    const shop = await shopOf(server, {
      setting: "autocommit = 1",
      setup: "CREATE TABLE items (v datetime)",
    });
    const valueSchema = structSchema(undefined, [
      ["v", { type: "string", name: "io.debezium.time.ZonedTimestamp" }],
    ]);
    const records = ["T12:00:00", " 12:00:00.1", "T12:00Z", "T14:00:00+02:00"].map((time) => ({
      topic: "items",
      value: { v: `2026-01-01${time}` },
      valueSchema,
    }));
    using _ = variable("TZ", "Asia/Tokyo");
    await writeSink(sqlSink, { "connection.url": server.url("shop") }, records);
    expect(await shop.run("SELECT DISTINCT HOUR(v) AS hour FROM items")).toEqual([{ hour: 12 }]);
  });

  test("a poll sees nothing that is not committed", async () => {
    const setting = "SESSION TRANSACTION ISOLATION LEVEL READ UNCOMMITTED";
    const shop = await shopOf(server, { setting, setup: items });
    const other = await server.connect("shop");
    await other.query("BEGIN; INSERT INTO items VALUES (2, 0)");
    const { records } = await readSource(sqlSource, shop.poll, { count: 1 }).finally(() =>
      other.destroy(),
    );
    expect(records).toHaveLength(1);
  });

  test("with completion_type = RELEASE, a row that is refused is told as such", async () => {
    const shop = await shopOf(server, { setting: "completion_type = 2", setup: items });
    expect(await failureOf(shop.write({ id: 1 }))).toContain("refuses the row");
  });

  test.each(["NAMES latin1", "NAMES utf8", "character_set_results = latin1"])(
    "with %s, texts are written, polled and captured whole",
    async (setting) => {
      const shop = await shopOf(server, { setting, setup: "CREATE TABLE items (v text)" });
      const row = { v: "ä表😀" };
      await shop.write(row);
      const { records } = await readSource(sqlSource, shop.poll, { count: 1 });
      await using reading = shop.capture();
      await reading.run({ snapshotOnly: true });
      const [written] = await shop.run("SELECT v FROM items");
      expect([written, records[0].value, reading.events()[0].after]).toEqual([row, row, row]);
    },
  );
}

function captureTests(server: MysqlServer): void {
  test.each([
    [64, 50],
    [1_024, 3_000],
  ])(
    "with max_sort_length = %d, a snapshot that is cut off has each long key once",
    async (length, signs) => {
      const rows = ["a", "B", "c", "D"].map((end) => `(CONCAT(REPEAT('€', ${signs}), '${end}'))`);
      const shop = await shopOf(server, {
        setting: `max_sort_length = ${length}`,
        setup: `CREATE TABLE items (id varchar(${signs + 1}) CHARSET latin1 PRIMARY KEY); INSERT INTO items VALUES ${rows.join()}`,
      });
      await using reading = shop.capture();
      await reading.run({ batches: 1 });
      await reading.run({ snapshotOnly: true });
      expect(
        story(reading)
          .map((id) => id.at(-1))
          .join(""),
      ).toBe("BDac");
    },
  );

  test.each(["max_join_size = 10000", "NAMES latin1", "autocommit = 0"])(
    "with %s, the log's texts are understood",
    async (setting) => {
      const shop = await shopOf(server, { setting, setup: items });
      await using reading = await shop.capture().start();
      await shop.run("INSERT INTO items VALUES (2, 0)");
      await reading.until(() => story(reading).length === 2);
      await shop.run(
        "ALTER TABLE items ADD v char(1) CHARSET ujis NOT NULL; INSERT INTO items VALUES (3, 0, '表')",
      );
      await reading.until(() => story(reading).length === 3);
      expect(reading.events()[2].after!.v).toBe("表");
    },
  );

  test("a captured database that the log leaves out is warned of", async () => {
    await server.query(
      "CREATE DATABASE IF NOT EXISTS unlogged; CREATE TABLE IF NOT EXISTS unlogged.t (id int)",
    );
    for (const database of ["unlogged", "shop"]) {
      await using reading = await new Reading(mysql, mysqlConfig(server, database)).start();
      expect(reading.warnings.has("unlogged")).toBe(database === "unlogged");
    }
  });
}

/** A pooler of transactions gives the server's session to others between any two of them. */
function poolerTests(server: PostgresServer): void {
  test("a server that refuses the name array_nulls, as CockroachDB does, is written to", async () => {
    const query = Reflect.get(Client.prototype, "query") as (sql: unknown) => Promise<QueryResult>;
    function refusing(this: Client, sql: string | { text: string }) {
      const text = typeof sql === "string" ? sql : sql.text;
      if (!text.includes("array_nulls")) return query.call(this, sql);
      return query.call(this, text.includes("pg_settings") ? "SELECT WHERE false" : "SHOW refused");
    }
    using _ = spyOn(Client.prototype, "query").mockImplementation(refusing as never);
    const settings = { "connection.url": server.url(), "auto.create": "true" };
    await writeSink(sqlSink, settings, [{ topic: "akin", value: { id: 1 } }]);
    expect(await server.query("TABLE akin")).toHaveLength(1);
  });

  test("no setting stays behind a transaction, but those that poolers keep for each client", async () => {
    await server.query("CREATE DATABASE pooled");
    await server.query(`CREATE SCHEMA "it's"; CREATE TABLE t (id int PRIMARY KEY)`, "pooled");
    const left = new Set<string>();
    const query = Reflect.get(Client.prototype, "query") as (sql: unknown) => Promise<QueryResult>;
    async function watched(this: Client, sql: unknown) {
      const result = await query.call(this, sql);
      // A connection for replication is never shared, and has settings of its own.
      if (Reflect.get(this, "replication") || this.getTransactionStatus() !== "I") return result;
      const { rows } = await query.call(
        this,
        "SELECT name FROM pg_settings WHERE source = 'session'",
      );
      for (const { name } of rows) left.add(name as string);
      return result;
    }
    using _ = spyOn(Client.prototype, "query").mockImplementation(watched as never);
    const url = { "connection.url": `${server.url("pooled")}?currentSchema="it's"` };
    await writeSink(sqlSink, { ...url, "auto.create": "true" }, [{ topic: "t", value: { id: 1 } }]);
    const poll = { ...url, mode: "bulk", "topic.prefix": "t", query: "TABLE t" };
    expect((await readSource(sqlSource, poll, { count: 1 })).records[0].value).toEqual({ id: 1 });
    expect(await server.query("TABLE t", "pooled")).toEqual([]);
    const capture = { ...postgresConfig(server, "pooled"), "table.include.list": "none" };
    await new Reading(postgres, capture).run({ preview: true });
    await new Reading(postgres, { ...capture, "snapshot.mode": "initial_only" }).run();
    expect([...left]).toEqual(["DateStyle", "standard_conforming_strings", "TimeZone"]);
  });
}
