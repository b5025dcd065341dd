import { afterAll, expect, spyOn, test } from "bun:test";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { sqlSink } from "../../../src/connect/connectors/sql/sink.ts";
import { sqlSource } from "../../../src/connect/connectors/sql/source.ts";
import { openFile } from "../../../src/connect/connectors/sql/sqlite.ts";
import { contextOf, readSource, writeSink } from "../../../src/connect/harness.ts";
import { startBroker } from "../../../src/testing/index.ts";
import { connectAt, eventually, scratchFolder } from "../rest.ts";
import { failureOf } from "../sinks/open-sink.ts";
import { sqlSuite } from "./suite.ts";

const folder = scratchFolder();
const path = join(folder.path, "shop.db");
// The sink's own library: two in one process do not see each other's locks, and a connection that is collected would take
// itself for the last one and delete the other's WAL.
const database = new DatabaseSync(path);
database.exec("PRAGMA busy_timeout = 10000; PRAGMA journal_mode = WAL");
afterAll(() => folder[Symbol.dispose]());

sqlSuite({
  kind: "sqlite",
  connection: { "connection.url": `jdbc:sqlite:${path}` },
  async query(sql) {
    if (!sql.startsWith("SELECT")) return (database.exec(sql), []);
    return database.prepare(sql).all();
  },
});

test.each([
  [
    { "connection.url": "jdbc:oracle:thin:@host" },
    "connection.url must be a URL of one PostgreSQL",
  ],
  [
    { "connection.url": "postgres://u:secret@host/db" },
    "connection.url must not hold the password",
  ],
  [{ "insert.mode": "upsert" }, "pk.mode must name a key"],
  [{ "db.timezone": "Europe/Berlin" }, "db.timezone is not supported"],
])("%j is refused", async (settings, message) => {
  expect(
    await failureOf(writeSink(sqlSink, { "connection.url": "file:x", ...settings }, [])),
  ).toContain(message);
});

test("a node copies a table through a topic by Confluent's configurations, and opens no file beyond --files", async () => {
  database.exec(
    "CREATE TABLE people (id INTEGER PRIMARY KEY, name TEXT); INSERT INTO people VALUES (1, 'Ada'), (2, 'Bo')",
  );
  await using broker = await startBroker({ jobs: { files: folder.path } });
  const connect = connectAt(broker.url);
  const both = { "value.converter": "io.confluent.connect.avro.AvroConverter" };
  const source = {
    ...both,
    "connector.class": "io.confluent.connect.jdbc.JdbcSourceConnector",
    mode: "incrementing",
    "incrementing.column.name": "id",
  };
  await connect.put("in", {
    ...source,
    "connection.url": "jdbc:sqlite:shop.db",
    "table.whitelist": "people",
  });
  await connect.put("far", { ...source, "connection.url": "jdbc:sqlite:/etc/passwd" });
  await broker.waitFor("people", 2);
  const sink = {
    ...both,
    "connector.class": "io.confluent.connect.jdbc.JdbcSinkConnector",
    topics: "people",
    "auto.create": "true",
  };
  await connect.put("out", {
    ...sink,
    "connection.url": "jdbc:sqlite:shop.db",
    "table.name.format": "copy",
  });
  const copied = () =>
    database.prepare("SELECT 1 FROM sqlite_schema WHERE name = 'copy'").get()
      ? database.prepare("SELECT * FROM copy").all().map(Object.values)
      : [];
  expect(await eventually(copied, ({ length }) => length === 2)).toEqual([
    [1, "Ada"],
    [2, "Bo"],
  ]);
  await connect.task("far", (task) => JSON.stringify(task).includes("--files"));
}, 60_000);

test("NaN, which SQLite would store as NULL, is refused", async () => {
  database.exec("CREATE TABLE ratios (v REAL)");
  const written = writeSink(sqlSink, { "connection.url": `jdbc:sqlite:${path}` }, [
    { topic: "ratios", value: { v: NaN } },
  ]);
  expect(await failureOf(written)).toContain("NaN");
});

test("a whole number beyond 64 bits keeps its digits, or is refused", async () => {
  database.exec("CREATE TABLE hashes (i INTEGER, r REAL, t TEXT)");
  const most = 2n ** 64n - 1n;
  const settings = { "connection.url": `jdbc:sqlite:${path}` };
  const write = (value: object) => writeSink(sqlSink, settings, [{ topic: "hashes", value }]);
  for (const value of [{ i: String(most) }, { i: most }, { r: most }])
    expect(await failureOf(write(value))).toContain("all digits");
  await write({ i: most / 2n, r: 123_456_789_012_345_680_000n, t: most });
  expect(await polled("hashes")).toEqual([
    { i: most / 2n, r: 1.2345678901234568e20, t: String(most) },
  ]);
});

test.each([
  ["BOOLEAN", "'yes'"],
  ["UUID", "x'00ff'"],
])("in a column of %s, %s is not polled as something else", async (type, literal) => {
  database.exec(
    `CREATE TABLE odd_${type} (v ${type}); INSERT INTO odd_${type} VALUES (${literal})`,
  );
  expect(await failureOf(polled(`odd_${type}`))).toContain("column v");
});

test("a row's time may be a text, seconds or ms", async () => {
  database.exec(`CREATE TABLE stamps (id INTEGER, at TIMESTAMP);
    INSERT INTO stamps VALUES (1, 1700000000), (2, 1700000000001), (3, '2024-01-01'), (4, 'soon')`);
  const settings = {
    "connection.url": `jdbc:sqlite:${path}`,
    mode: "timestamp",
    "timestamp.column.name": "at",
    "table.whitelist": "stamps",
  };
  const { records, offsets } = await readSource(sqlSource, settings, { count: 2 });
  expect(records).toMatchObject([{ value: { id: 1 } }, { value: { id: 2 } }]);
  expect([...offsets.values()]).toEqual([{ timestamp: "2023-11-14 22:13:20.001", by: "at" }]);
});

test.each([
  ["incrementing", { "incrementing.column.name": "nr" }, "was taken by id"],
  ["timestamp", { "timestamp.column.name": "made" }, "was taken by at"],
  ["timestamp+incrementing", { mode: "incrementing" }, "was taken by at+id"],
  ["incrementing", { "incrementing.column.name": "ID" }, "no failure"],
  ["timestamp", { mode: "timestamp+incrementing" }, "no failure"],
  ["incrementing", { mode: "timestamp+incrementing" }, "no failure"],
  ["incrementing", { mode: "bulk" }, "no failure"],
])("an offset of %s, then %j: %s", async (mode, change, told) => {
  const settings = {
    "connection.url": `jdbc:sqlite:${path}`,
    mode,
    query: `SELECT 5 id, 1 nr, '2020-01-05' at, '2020-01-01' made UNION
      SELECT 6, 2, '2020-01-06', '2020-01-02' UNION SELECT 9, 9, '2020-01-09', '2020-01-09'`,
    "topic.prefix": "q",
    "incrementing.column.name": "id",
    "timestamp.column.name": "at",
    "batch.max.rows": "1",
  };
  const { offsets } = await readSource(sqlSource, settings, { count: 1 });
  const next = readSource(sqlSource, { ...settings, ...change }, { count: 1, offsets });
  expect(await failureOf(next)).toContain(told);
});

test("timestamp.initial=-1 keeps the first rows of a table that is made later", async () => {
  database.exec("CREATE TABLE early (at TEXT)");
  const settings = {
    "connection.url": `jdbc:sqlite:${path}`,
    mode: "timestamp",
    "table.whitelist": "early,later",
    "timestamp.column.name": "at",
    "timestamp.initial": "-1",
    "poll.interval.ms": "10",
  };
  let now = Date.UTC(2020, 0);
  const context = contextOf(sqlSource, settings, new AbortController().signal);
  const world = { ...context.world, now: () => now };
  const batches = sqlSource.read({ ...context, world, offset: () => null, preview: false });
  for await (const { records } of batches) {
    if (records.length > 0) return expect(records[0].value).toEqual({ at: "2021-01-01" });
    database.exec(
      "CREATE TABLE IF NOT EXISTS later AS SELECT '2021-01-01' at UNION SELECT '2023-01-01'",
    );
    now = Date.UTC(2022, 0);
  }
});

test("a BOOLEAN is true by any number but 0, and by its name", async () => {
  database.exec(
    "CREATE TABLE flags (v BOOLEAN); INSERT INTO flags VALUES (-1), ('True'), (0), ('f')",
  );
  expect(await polled("flags")).toEqual([{ v: true }, { v: true }, { v: false }, { v: false }]);
});

test.each(["fts4", "fts5"])(
  "a trigger fills a table of %s, and a view searches it",
  async (fts) => {
    database.exec(`CREATE TABLE ${fts}_notes (v TEXT); CREATE VIRTUAL TABLE ${fts}_words USING ${fts}(v);
    CREATE TRIGGER ${fts}_fill AFTER INSERT ON ${fts}_notes BEGIN INSERT INTO ${fts}_words VALUES (new.v); END;
    CREATE VIEW ${fts}_found AS SELECT v FROM ${fts}_words WHERE v MATCH 'readfile'`);
    const settings = { "connection.url": `jdbc:sqlite:${path}` };
    await writeSink(
      sqlSink,
      settings,
      ["other", "on readfile"].map((v) => ({ topic: `${fts}_notes`, value: { v } })),
    );
    const { records } = await readSource(
      sqlSource,
      { ...settings, mode: "bulk", "topic.prefix": "t", query: `SELECT * FROM ${fts}_found` },
      { count: 1 },
    );
    expect(records.map(({ value }) => value)).toEqual([{ v: "on readfile" }]);
  },
);

async function polled(table: string) {
  const settings = {
    "connection.url": `jdbc:sqlite:${path}`,
    mode: "bulk",
    "table.whitelist": table,
  };
  return (await readSource(sqlSource, settings, { count: 1 })).records.map(({ value }) => value);
}

test("prepared statements are not kept for ever", async () => {
  const file = openFile(":memory:", "write");
  for (let n = 0; n <= 1_000; n++) await file.run(`SELECT ${n}`);
  using prepare = spyOn(DatabaseSync.prototype, "prepare");
  for (const n of [0, 0]) await file.run(`SELECT ${n}`);
  file.close();
  expect(prepare).toHaveBeenCalledTimes(1);
});

test("JSON that is nested too deep is the record's fault", async () => {
  const deep: unknown = JSON.parse("[".repeat(2_000) + "]".repeat(2_000));
  const settings = { "connection.url": `file:${path}`, "auto.create": "true" };
  const keyed = {
    "pk.mode": "record_value",
    "insert.mode": "upsert",
    "use.reduction.buffer": "true",
  };
  for (const all of [settings, { ...settings, ...keyed }]) {
    const writing = writeSink(sqlSink, all, [{ topic: "deep", value: { deep } }]);
    expect(await failureOf(writing)).toStartWith("DataError");
  }
});

test("a wide table's rows come in batches that fit a commit with their schemas, each with its offset", async () => {
  const columns = Array.from({ length: 499 }, (_, at) => `c${at} INT`);
  database.exec(`CREATE TABLE wide (id INTEGER PRIMARY KEY, ${columns.join()});
    WITH n(id) AS (SELECT 1 UNION ALL SELECT id + 1 FROM n LIMIT 700) INSERT INTO wide (id) SELECT id FROM n`);
  const settings = {
    "connection.url": `jdbc:sqlite:${path}`,
    mode: "incrementing",
    "incrementing.column.name": "id",
    "table.whitelist": "wide",
  };
  const { records, offsets } = await readSource(sqlSource, settings, { count: 1 });
  const { valueSchema, value } = records[0];
  expect(records.length * JSON.stringify([valueSchema, value]).length).toBeLessThan(24 * 1_048_576);
  expect(records.length).toBeLessThan(700);
  const rest = await readSource(sqlSource, settings, { count: 700 - records.length, offsets });
  expect([...records, ...rest.records]).toMatchObject(
    Array.from({ length: 700 }, (_, at) => ({ value: { id: at + 1 } })),
  );
});

test("heavy rows are cut between two times, so that a new task repeats none", async () => {
  database.exec(`CREATE TABLE heavy (id INTEGER PRIMARY KEY, at TIMESTAMP, body TEXT);
    WITH n(id) AS (SELECT 0 UNION ALL SELECT id + 1 FROM n LIMIT 9)
    INSERT INTO heavy SELECT id, '2020-01-01 00:00:0' || (id / 3), hex(zeroblob(450000)) FROM n`);
  const settings = {
    "connection.url": `jdbc:sqlite:${path}`,
    mode: "timestamp",
    "timestamp.column.name": "at",
    "table.whitelist": "heavy",
  };
  const first = await readSource(sqlSource, settings, { count: 1 });
  const second = await readSource(sqlSource, settings, { count: 1, offsets: first.offsets });
  expect(
    [first, second].map(({ records }) => records.map(({ value }) => Object(value).id)),
  ).toEqual([
    [0, 1, 2],
    [3, 4, 5],
  ]);
});

test("a field that SQLite cannot add as a column is the record's fault", async () => {
  const settings = { "connection.url": `file:${path}`, "schema.evolution": "basic" };
  const write = (value: object) =>
    writeSink(sqlSink, { ...settings, "offsets.table": "" }, [{ topic: "aliased", value }]);
  await write({ id: 1 });
  expect(await failureOf(write({ id: 2, OID: 7 }))).toStartWith("DataError: No column OID");
});

test("a type's name means nothing on a schema that cannot bear it", async () => {
  const fields = [
    { name: "at", schema: { type: "string", name: "io.debezium.time.MicroTimestamp" } },
    { name: "day", schema: { type: "float64", name: "io.debezium.time.Date" } },
  ] as const;
  const value = { at: "2026-01-31", day: 1.5 };
  await writeSink(sqlSink, { "connection.url": `file:${path}`, "auto.create": "true" }, [
    { topic: "misnamed", valueSchema: { type: "struct", fields }, value },
  ]);
  expect(database.prepare("SELECT * FROM misnamed").all()).toEqual([value]);
});
