// A caller who may change connectors, and wants a stored password or a file of the node's.

import { afterAll, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { parseConfig } from "../../src/connect/config.ts";
import { httpSource } from "../../src/connect/connectors/http/source.ts";
import { mongodbSettings } from "../../src/connect/connectors/mongodb/settings.ts";
import { postgresSettings } from "../../src/connect/connectors/postgres/settings.ts";
import { select } from "../../src/connect/connectors/sql/database.ts";
import { openFile } from "../../src/connect/connectors/sql/sqlite.ts";
import { sqlSource } from "../../src/connect/connectors/sql/source.ts";
import { readSource } from "../../src/connect/harness.ts";
import { alterOffsets } from "../../src/connect/runtime/alter-offsets.ts";
import { groupOffsets, StoredOffsets } from "../../src/connect/runtime/offsets.ts";
import { hiddenIn, reveal } from "../../src/connect/runtime/secrets.ts";
import { openSqlite } from "../../src/journal/sqlite.ts";
import { seal } from "../../src/sealed-secrets.ts";
import { startBroker } from "../../src/testing/index.ts";
import { connectAt, scratchFolder } from "./rest.ts";
import { failureOf } from "./sinks/open-sink.ts";

setDefaultTimeout(60_000);
const folder = scratchFolder();
afterAll(() => folder[Symbol.dispose]());
writeFileSync(join(folder.path, "seal.key"), "k".repeat(40));
const polling = { "connector.class": "http-source", topic: "t", "auth.type": "BASIC" };

test("a stored password goes to no other server, by its mask or sealed", async () => {
  await using broker = await startBroker({ jobs: { secrets: folder.path } });
  const { ask } = connectAt(broker.url);
  const config = { ...polling, url: "http://127.0.0.1:1", "connection.user": "ann" };
  const given = { ...config, "connection.password": "s3cret" };
  const create = (name: string) =>
    ask("POST /connectors", { name, config: given, initial_state: "STOPPED" });
  expect((await create("a")).status).toBe(201);
  const moved = { url: "http://127.0.0.1:2" };
  const anew = "url has changed, so connection.password must be given anew";
  expect((await ask("PATCH /connectors/a/config", moved)).text).toContain(anew);
  const preview = async (secret: string) => {
    const own = { ...config, ...moved, name: "a", "connection.password": secret };
    return (await ask("POST /v1/connectors/preview", { config: own })).text;
  };
  expect(await preview("********")).toContain(anew);
  expect(await preview(seal("s3cret", folder.path))).toContain("not sealed");
  expect((await ask("PATCH /connectors/a/config", { topic: "u" })).status).toBe(200);
  // Whether a separator spoils a stored header would tell its letters one by one.
  const cut = await ask("PATCH /connectors/a/config", { "header.separator": ":s" });
  expect(cut.text).toContain("header.separator has changed");
  expect((await create("..")).text).toContain("no URL could name it");
});

test.each([
  ["url", "https://host/x?api_key=s3cret", true],
  ["url", "jdbc:postgresql://host/db?sslpassword=s3cret", true],
  ["headers", "Accept:text/csv|Authorization: Bearer s3cret", true],
  ["snowflake.private.key", "s3cret", true],
  ["gcs.credentials.json", "s3cret", true],
  ["headers", "Authorization: Bearer ${env:RIVULET_SECRET_X}", false],
  ["url", "https://host/x?token=${offset}&page_token=1", false],
])("%s=%s is hidden: %p", (name, value, isHidden) => {
  expect(hiddenIn(httpSource.config, { [name]: value })).toEqual(isHidden ? [name] : []);
});

test.each([":", "${env:", "?a", "authorization:"])(
  "secrets are looked for in linear time: %s",
  (part) => {
    const settings = { url: `://${part.repeat(200_000)}` };
    expect(reveal({ settings, hidden: hiddenIn({}, settings) }, null).raw).toEqual(settings);
  },
);

test("a secret is redacted as JSON and URLs spell it", () => {
  const { redact } = reveal({ settings: { pin: 'a"b&c d\n' }, hidden: ["pin"] }, null);
  expect(redact(String.raw`a\"b&c d a%22b&c%20d a%22b%26c%20d`)).toBe("******** ******** ********");
});

test("a refusal that repeats the request's headers is told without them", async () => {
  using server = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ headers }) =>
      new Response(`${headers.get("authorization")} ${headers.get("x-key")}`, { status: 400 }),
  });
  const secrets = { "connection.user": "ann", "sensitive.headers": "X-Key:s3cret|X-Team:shop" };
  const read = readSource(
    httpSource,
    { ...polling, ...secrets, url: server.url.href },
    { count: 1 },
  );
  expect(await failureOf(read)).toContain("400 ******** ********.");
});

test.each([
  "SELECT readfile('PATH')",
  `SELECT "WriteFile"('PATH', 'x')`,
  "SELECT * FROM 'fsdir'('PATH')",
  "SELECT sha3_query('SELECT write' || 'file(''PATH'', 1)')",
])("a SQLite query reaches no other file: %s", async (given) => {
  const [database, path] = [join(folder.path, "empty.db"), join(folder.path, "other")];
  writeFileSync(database, "");
  const query = given.replace("PATH", path);
  const settings = {
    "connection.url": `sqlite:${database}`,
    mode: "bulk",
    "topic.prefix": "t",
    query,
  };
  expect(await failureOf(readSource(sqlSource, settings, { count: 1 }))).toMatch(
    /no such (function|table)/,
  );
  expect(existsSync(path)).toBe(false);
});

test.each(["UTF-8", "UTF-16le", "UTF-16be"])(
  "a SQLite file in %s reaches no other file by its schema, also one that comes late",
  async (encoding) => {
    const path = join(folder.path, `${encoding}.db`);
    const maker = openSqlite(path, "rw");
    maker.exec(`PRAGMA encoding = '${encoding}'; CREATE TABLE plain (readfile)`);
    const [source, sink] = [openFile(path, "read"), openFile(path, "write")];
    expect((await select(source, "SELECT * FROM plain")).rows).toEqual([]);
    maker.exec("CREATE VIRTUAL TABLE t USING fts4(a, compress=trim, uncompress=readfile)");
    maker.run("INSERT INTO t VALUES (?)", [join(folder.path, "seal.key")]);
    expect(await failureOf(select(source, "SELECT * FROM t"))).toContain("SQL logic error");
    expect(await failureOf(sink.run("INSERT INTO plain SELECT * FROM t"))).toContain(
      "SQL logic error",
    );
    for (const one of [maker, source, sink]) one.close();
  },
);

test.each([
  ["writefile(path, 'x')", "unknown function"],
  ["fts3_tokenizer('simple', bytes) IS NOT 1", "fts3_tokenizer"],
  ["load_extension(path)", "load_extension"],
])("a SQLite table cannot CHECK (%s)", async (check, message) => {
  const path = join(folder.path, `check-${check[0]}.db`);
  openSqlite(path, "rw").exec(`CREATE TABLE t (path, bytes, CHECK (${check}))`);
  const sink = openFile(path, "write");
  await sink.run(sink.dialect.begin[0]);
  const written = sink.run("INSERT INTO t VALUES (?, ?)", [`${path}.other`, new Uint8Array(8)]);
  expect(await failureOf(written)).toContain(message);
  expect(existsSync(`${path}.other`)).toBe(false);
  sink.close();
});

test("a SQLite file whose empty index hides its schema reaches no other file", async () => {
  const path = join(folder.path, "hidden.db");
  openSqlite(path, "rw")
    .exec(`CREATE VIRTUAL TABLE t USING fts4(a, compress=trim, uncompress=readfile);
    INSERT INTO t VALUES ('${path}'); CREATE TABLE e (sql); CREATE INDEX i ON e (sql); PRAGMA writable_schema = 1;
    UPDATE sqlite_master SET tbl_name = 'sqlite_master', sql = 'CREATE INDEX i ON sqlite_master (sql)' WHERE name = 'i'`);
  const source = openFile(path, "read");
  expect(await failureOf(select(source, "SELECT * FROM t"))).toContain("Cannot read");
  source.close();
});

test.each(["a.db-journal", "a.db-JOURNAL"])(
  "no database is written as another's journal: %s",
  (name) => {
    expect(() => openFile(join(folder.path, name), "write")).toThrow("must not end");
  },
);

test("a driver is given no file and no socket of the node's", () => {
  const mongodb = mongodbSettings["mongodb.connection.string"];
  expect(() => mongodb.parse("mongodb://host/?tlsCAFil\te=/etc/passwd")).toThrow("control");
  expect(() => mongodb.parse("mongodb://host/?auth\nMechanism=MONGODB-AWS")).toThrow("control");
  expect(() => mongodb.parse("mongodb://u:p@%2Ftmp%2Fmongodb.sock")).toThrow("not a socket");
  expect(mongodb.parse("mongodb://u:p%40@a:1,b:2/?replicaSet=rs0")).toBeString();
  const socket = { "database.hostname": "/run/postgresql" };
  expect(() => parseConfig(postgresSettings, socket)).toThrow("not a socket");
});

test("a node does not start with its secrets below --files", async () => {
  const jobs = { files: folder.path, secrets: join(folder.path, "secrets") };
  expect(await failureOf(startBroker({ jobs }))).toContain("Give --files a folder of its own");
});

test("strangers' records among a source's offsets neither stop a reset nor name endless tasks", async () => {
  await using broker = await startBroker();
  const client = connect(broker.url);
  const stored = new StoredOffsets(client, "a");
  await stored.create();
  const forge = async (key: string, value: string) => {
    await broker.send("__connect_offsets.a", [{ key, value }]);
    return await stored.read();
  };
  for (const value of ['{"revision":0,"count":1e9}', "{}", "junk"])
    expect((await forge('"tasks"', value)).tasks.count).toBe(256);
  await forge('"tasks"', '{"revision":0,"count":1}');
  for (const key of ["x", "{x"]) expect((await forge(key, "junk")).all()).toEqual([]);
  await forge('{"a":{"b":1}}', "{}");
  expect(stored.all()).toHaveLength(1);
  await forge(`{"a":${"[".repeat(100_000)}${"]".repeat(100_000)}}`, "{}");
  await forge("{}", "junk");
  expect(() => stored.offsetOf()).toThrow("key {} in __connect_offsets.a");
  const spec = { type: "source" } as never;
  await alterOffsets(client, { name: "a", spec, tasks: 1, offsets: null }, 0);
  expect((await stored.read()).offsetOf()).toBeNull();
  expect(stored.all()).toEqual([]);
});

test("a topic of offsets that is deleted during their change does not come back uncompacted", async () => {
  await using broker = await startBroker();
  const client = connect(broker.url);
  const topic = "__connect_offsets.a";
  spyOn(client, "raiseFence").mockImplementation(() => client.admin.deleteTopic(topic) as never);
  const offsets = [{ partition: {}, offset: { position: 1 } }];
  const asked = { name: "a", spec: { type: "source" } as never, tasks: 1, offsets };
  await alterOffsets(client, asked, 0);
  expect((await client.admin.describeTopic(topic)).configs["cleanup.policy"]).toBe("compact");
});

test("a sink's offsets stay where they are if the change cannot be counted", async () => {
  await using broker = await startBroker();
  const client = connect(broker.url);
  const topic = "__connect_offsets.a";
  await new StoredOffsets(client, "a").create();
  await broker.send(topic, [{ key: '"rewinds"', value: "junk" }]);
  const offsets = [
    { partition: { kafka_topic: topic, kafka_partition: 0 }, offset: { kafka_offset: 1 } },
  ];
  const asked = { name: "a", spec: { type: "sink" } as never, tasks: 1, offsets };
  expect(await failureOf(alterOffsets(client, asked, 0))).toContain("rewinds");
  expect(await groupOffsets(client, "a")).toEqual([]);
});

test("a change of a sink's offsets never gets the number of one that the cluster has lost", async () => {
  await using broker = await startBroker();
  const client = connect(broker.url);
  const changeAt = async (now: number) => {
    await alterOffsets(
      client,
      { name: "a", spec: { type: "sink" } as never, tasks: 1, offsets: null },
      now,
    );
    return (await new StoredOffsets(client, "a").read()).rewinds;
  };
  const [first, lost] = [await changeAt(10_000), await changeAt(0)];
  expect(lost).toBeGreaterThan(first);
  await client.admin.deleteTopic("__connect_offsets.a");
  expect(await changeAt(20_000)).toBeGreaterThan(lost);
});
