import { afterAll, expect, test } from "bun:test";
import { join } from "node:path";
import { sqlSink } from "../../../src/connect/connectors/sql/sink.ts";
import { writeSink } from "../../../src/connect/harness.ts";
import { openSqlite } from "../../../src/journal/sqlite.ts";
import { startBroker } from "../../../src/testing/index.ts";
import { connectAt, eventually, scratchFolder } from "../rest.ts";
import { failureOf } from "../sinks/open-sink.ts";
import { sqlSuite } from "./suite.ts";

const folder = scratchFolder();
const path = join(folder.path, "shop.db");
// The sink's own library: two in one process do not see each other's locks, and a connection that is collected would take
// itself for the last one and delete the other's WAL.
const database = openSqlite(path, "rw");
database.exec("PRAGMA busy_timeout = 10000; PRAGMA journal_mode = WAL");
afterAll(() => folder[Symbol.dispose]());

sqlSuite({
  kind: "sqlite",
  connection: { "connection.url": `jdbc:sqlite:${path}` },
  async query(sql) {
    if (!sql.startsWith("SELECT")) return (database.exec(sql), []);
    const { columns } = database.scan(`SELECT * FROM (${sql}) LIMIT 0`, []);
    return database
      .all(sql)
      .map((row) => Object.fromEntries(columns.map(({ name }, at) => [name, row[at]])));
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
    database.get("SELECT 1 FROM sqlite_schema WHERE name = 'copy'")
      ? database.all("SELECT * FROM copy")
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
