// The SQL sink and source against PostgreSQL, MySQL and MariaDB, with the faults that only a server has.

import { afterAll, describe, expect, test } from "bun:test";
import { openDatabase } from "../../../src/connect/connectors/sql/connection.ts";
import { Positions } from "../../../src/connect/connectors/sql/positions.ts";
import { sqlSink } from "../../../src/connect/connectors/sql/sink.ts";
import { sqlSource } from "../../../src/connect/connectors/sql/source.ts";
import { Tables } from "../../../src/connect/connectors/sql/tables.ts";
import { decimalSchema, structSchema, type Schema } from "../../../src/connect/data.ts";
import { contextOf, readSource, writeSink } from "../../../src/connect/harness.ts";
import { mariadbPrograms, mysqlPrograms, startMariadb, startMysql } from "../servers/mysql.ts";
import { isFound } from "../servers/packages.ts";
import { postgresPrograms, startPostgres } from "../servers/postgres.ts";
import type { ServerProcess } from "../servers/server-process.ts";
import { failureOf, openSink, partitionOf, placed } from "../sinks/open-sink.ts";
import { sqlSuite, type Target } from "./suite.ts";

const postgres = await postgresPrograms();
if (isFound("the SQL connectors on PostgreSQL", postgres)) {
  const server = await startPostgres(postgres, { timezone: "UTC" });
  const connection = {
    "connection.url": `jdbc:postgresql://127.0.0.1:${server.port}/postgres`,
    "connection.user": "postgres",
  };
  suiteOn("PostgreSQL", server, {
    kind: "postgres",
    connection,
    query: (sql) => server.query(sql),
  });
}

for (const [name, programs, start] of [
  ["MySQL", await mysqlPrograms(), startMysql],
  ["MariaDB", await mariadbPrograms(), startMariadb],
] as const) {
  if (!isFound(`the SQL connectors on ${name}`, programs)) continue;
  const server = await start(programs);
  await server.query("CREATE DATABASE shop");
  const connection = { "connection.url": `jdbc:${server.url("shop")}` };
  suiteOn(name, server, { kind: "mysql", connection, query: (sql) => server.query(sql, "shop") });
}

function suiteOn(name: string, server: ServerProcess, target: Target): void {
  const settings = { ...target.connection, "auto.create": "true" };
  const hasty = { ...settings, "query.timeout.ms": "2000" };
  const one = [{ value: { id: 1 } }];
  describe(name, () => {
    afterAll(() => server.stop());
    sqlSuite(target);
    if (target.kind === "postgres") intervalTest(target);
    else rivalColumnTest(target);
    if (name === "MySQL") longRowTest(target);
    if (name === "MariaDB") versionedTest(target);
    if (target.kind === "mysql") misfitTests(target);
    columnTests(target);
    uniqueTest(target);
    keyTests(target);
    foreignTests(target);
    unfitTests(target);

    test("a task that sleeps within its transaction neither locks its heir out nor commits", async () => {
      const partitions = [partitionOf("held")];
      const context = {
        ...contextOf(sqlSink, hasty, new AbortController().signal),
        partitions,
        rewinds: 0,
      };
      const sleeper = await openDatabase(context, "write");
      const positions = await Positions.open(sleeper, context);
      for (const sql of sleeper.dialect.begin) await sleeper.run(sql);
      await positions.advance(placed({ topic: "held" }, one));
      await using heir = await openSink(sqlSink, settings, { partitions });
      await heir.write(placed({ topic: "held" }, one));
      expect(await failureOf(sleeper.run("COMMIT"))).not.toBe("no failure");
      expect(await target.query("SELECT id FROM held")).toHaveLength(1);
    });

    test("a server that hangs is told with the cure, and so is a wrong database", async () => {
      await using sink = await openSink(sqlSink, hasty, { partitions: [partitionOf("hung")] });
      server.pause();
      const failures = [
        sink.write(placed({ topic: "hung" }, one)),
        writeSink(sqlSink, hasty, []),
      ].map(failureOf);
      const told = await Promise.all(failures).finally(() => server.resume());
      for (const failure of told)
        expect(failure).toMatch(/^Error.*did not answer within 2000 ms.*raise query\.timeout\.ms/);
      const wrong = { "connection.url": `${target.connection["connection.url"]}x` };
      expect(await failureOf(writeSink(sqlSink, { ...settings, ...wrong }, []))).toContain(
        "See to connection.url",
      );
    });
  });
}

function intervalTest(target: Target): void {
  test("a duration keeps its length in a column of intervals, and stays a number in others", async () => {
    await target.query("CREATE TABLE spans (one interval, many interval[], micros bigint)");
    const duration = { type: "int64", name: "io.debezium.time.MicroDuration" } as const;
    const valueSchema = structSchema(undefined, [
      ["one", duration],
      ["many", { type: "array", items: duration }],
      ["micros", duration],
    ]);
    const value = { one: 90_000_000_001, many: [-1_500_000], micros: 7 };
    await writeSink(sqlSink, target.connection, [{ topic: "spans", value, valueSchema }]);
    expect(await target.query("SELECT one::text, many::text, micros FROM spans")).toEqual([
      { one: "25:00:00.000001", many: "{-00:00:01.5}", micros: "7" },
    ]);
  });
}

function columnTests({ kind, connection, query }: Target): void {
  const isMysql = kind === "mysql";
  test("bits keep their order, and the year 0 is not 2000", async () => {
    await query(`CREATE TABLE flags (one bit(1), many bit(12), y ${isMysql ? "year" : "int"})`);
    const valueSchema = structSchema(undefined, [
      ["one", { type: "boolean" }],
      ["many", { type: "bytes", name: "io.debezium.data.Bits", parameters: { length: "12" } }],
      ["y", { type: "int32", name: "io.debezium.time.Year" }],
    ]);
    const value = { one: true, many: Uint8Array.of(2, 1), y: 0 };
    await writeSink(sqlSink, connection, [{ topic: "flags", value, valueSchema }]);
    expect(await query("SELECT y FROM flags WHERE one = b'1' AND many = b'000100000010'")).toEqual([
      { y: 0 },
    ]);
  });

  test.each([
    ["date", 120_530],
    ["time", 101_112],
    [isMysql ? "datetime" : "interval", 20_260_101],
    [isMysql ? "blob" : "bytea", "AP8="],
  ])("a change event without a schema is not misread by a column of %s", async (type, v) => {
    const topic = `bare_${type}`;
    await query(`CREATE TABLE ${topic} (v ${type})`);
    const value = { op: "c", source: {}, after: { v } };
    expect(await failureOf(writeSink(sqlSink, connection, [{ topic, value }]))).toContain(
      "without a schema",
    );
  });
}

function keyTests({ kind, connection, query }: Target): void {
  const settings = {
    ...connection,
    "auto.create": "true",
    "insert.mode": "upsert",
    "pk.mode": "record_key",
    "delete.enabled": "true",
  };
  test.each([
    ["float32", 0.1, 0.2],
    ["string", "a", "a "],
  ] as const)("a delete by a key of %s takes its row and no other", async (type, one, other) => {
    const [topic, keySchema] = [`by_${type}`, structSchema(undefined, [["k", { type }]])];
    const rows = [one, other].map((k, v) => ({
      topic,
      keySchema,
      key: { k },
      value: { v: `${v}` },
    }));
    await writeSink(sqlSink, settings, [...rows, { ...rows[0], value: null }]);
    expect(await query(`SELECT v FROM ${topic}`)).toEqual([{ v: "1" }]);
  });

  if (kind !== "mysql") return;
  test("a delete by a key of bits, which would find no row, is refused", async () => {
    await query("CREATE TABLE by_bits (k bit(8) PRIMARY KEY)");
    const record = { topic: "by_bits", key: { k: Uint8Array.of(1) }, value: null };
    expect(await failureOf(writeSink(sqlSink, settings, [record]))).toContain("make it VARBINARY");
  });
}

function foreignTests({ kind, connection, query }: Target): void {
  function write(topic: string, schema: Schema, v: unknown) {
    const valueSchema = structSchema(undefined, [
      ["after", structSchema(undefined, [["v", schema]])],
    ]);
    const value = { op: "c", source: {}, after: { v } };
    return writeSink(sqlSink, { ...connection, "auto.create": "true" }, [
      { topic, value, valueSchema },
    ]);
  }

  test.each([
    ["date", "int32", 120_530],
    ["bit(16)", "bytes", Uint8Array.of(2, 1)],
  ] as const)(
    "foreign values: one whose type has lost its name is refused by %s",
    async (column, type, v) => {
      await query(`CREATE TABLE plain_${type} (v ${column})`);
      expect(await failureOf(write(`plain_${type}`, { type }, v))).toContain("would misread");
    },
  );

  if (kind === "postgres") {
    test.each([
      ["timetz", { type: "int32" }, 100_000],
      ["date[]", { type: "array", items: { type: "int32" } }, [120_530]],
      ["time[]", { type: "array", items: { type: "int32" } }, [100_000]],
      ["timetz[]", { type: "array", items: { type: "int32" } }, [100_000]],
      ["timestamp[]", { type: "array", items: { type: "int32" } }, [120_530]],
      ["timestamptz[]", { type: "array", items: { type: "int32" } }, [120_530]],
    ] as const)("foreign values: a bare number is refused by %s", async (column, schema, v) => {
      const table = `bare_${column.replace("[]", "s")}`;
      await query(`CREATE TABLE ${table} (v ${column})`);
      expect(await failureOf(write(table, schema, v))).toContain("would misread");
    });

    test("foreign values: a duration is no bare number to timetz or a date", async () => {
      const duration = { type: "int64", name: "io.debezium.time.MicroDuration" } as const;
      await query("CREATE TABLE zoned_laps (v timetz); CREATE TABLE dated_laps (v date)");
      await write("zoned_laps", duration, 100_000);
      expect(await query("SELECT v::time::text FROM zoned_laps")).toEqual([{ v: "00:00:00.1" }]);
      expect(await failureOf(write("dated_laps", duration, 120_530))).toStartWith("DataError");
    });

    test("foreign values: a list without a schema fills a column of arrays", async () => {
      await query("CREATE TABLE lists (t text[], n int[], e boolean[], j jsonb)");
      const t = ["a,b", '"', null, "NULL", "\\"];
      const value = { t, n: [1, 2], e: [], j: [1] };
      await writeSink(sqlSink, connection, [{ topic: "lists", value }]);
      expect(await query("SELECT * FROM lists")).toEqual([value]);
    });
  }

  test("foreign values: a duration keeps its length in a column of times", async () => {
    await query("CREATE TABLE laps (v time)");
    await write("laps", { type: "int64", name: "io.debezium.time.MicroDuration" }, 1_000_000);
    expect(await query("SELECT 1 FROM laps WHERE v = '00:00:01'")).toHaveLength(1);
  });

  if (kind !== "mysql") return;
  test("foreign values: a decimal beyond MySQL's scales is whole or refused", async () => {
    await write("fine", decimalSchema(31), `0.${"1".repeat(30)}0`);
    expect(await failureOf(write("finer", decimalSchema(31), `0.${"1".repeat(31)}`))).toContain(
      "30 digits",
    );
    await write("coarse", decimalSchema(-2, 3), "12300");
  });
}

function unfitTests({ kind, connection, query }: Target): void {
  const poll = (sql: string) =>
    readSource(
      sqlSource,
      { ...connection, mode: "bulk", "topic.prefix": "t", query: sql },
      { count: 1 },
    );

  if (kind === "postgres") {
    test.each([
      ["numeric(5)", "NaN"],
      ["date", "0044-03-15 BC"],
      ["date", "10000-01-01"],
    ])("the unfit %s %s is not polled as null", async (type, v) => {
      expect(await failureOf(poll(`SELECT '${v}'::${type} AS v`))).toContain("column v");
      expect((await poll(`SELECT '${v}'::${type}::text AS v`)).records[0].value).toEqual({ v });
    });

    test("a period without a start or an end is polled, with nulls for them", async () => {
      const { records } = await poll("SELECT '-infinity'::date AS a, 'infinity'::timestamptz AS b");
      expect(records[0].value).toEqual({ a: null, b: null });
    });
    return;
  }

  test("a geometry is polled as its bytes", async () => {
    const { records } = await poll("SELECT POINT(1, 2) AS v, POINT(NULL, 2) AS nowhere");
    const v = Buffer.from("000000000101000000000000000000f03f0000000000000040", "hex");
    expect(records[0].value).toEqual({ v, nowhere: null });
  });

  test("an unfit date is not polled as another day", async () => {
    await query(`SET sql_mode = ALLOW_INVALID_DATES; CREATE TABLE days (zero date, v date);
      INSERT INTO days VALUES ('0000-00-00', '2026-02-30')`);
    expect((await poll("SELECT zero FROM days")).records[0].value).toEqual({ zero: null });
    expect(await failureOf(poll("SELECT v FROM days"))).toContain("column v");
  });

  test("an unfit decimal is not rounded to a whole number", async () => {
    await query("CREATE TABLE wholes (v int)");
    const valueSchema = structSchema(undefined, [["v", decimalSchema(2)]]);
    const write = (v: string) =>
      writeSink(sqlSink, connection, [{ topic: "wholes", value: { v }, valueSchema }]);
    expect(await failureOf(write("1.50"))).toContain("fraction");
    await write("1.00");
  });
}

function rivalColumnTest({ connection, query }: Target): void {
  test("a column that another task has just added is not the row's fault", async () => {
    await query("CREATE TABLE rivals (id INT)");
    const context = contextOf(
      sqlSink,
      { ...connection, "auto.evolve": "true" },
      new AbortController().signal,
    );
    const database = await openDatabase(context, "write");
    const run: typeof database.run = async (sql, cells) => {
      if (sql.includes("`a`")) await query("ALTER TABLE rivals ADD a INT");
      return await database.run(sql, cells);
    };
    const others = ["a", "b"].map((name) => ({ name, value: 1 }));
    const table = await new Tables({ ...database, run }, context.config)
      .readyFor([{ table: ["rivals"], kind: "insert", key: [], others }])
      .finally(() => database.close());
    expect([...table!.columns.keys()]).toEqual(["id", "a", "b"]);
  });
}

/** MariaDB adds such columns, and refuses only a row that fills them. */
function longRowTest({ connection, query }: Target): void {
  test("texts that are too many for a row are the row's fault, and leave no column", async () => {
    const settings = {
      ...connection,
      "auto.create": "true",
      "auto.evolve": "true",
      "offsets.table": "",
    };
    const write = (value: object) => writeSink(sqlSink, settings, [{ topic: "bulky", value }]);
    const texts = Object.fromEntries(Array.from({ length: 1_000 }, (_, at) => [`c${at}`, "a"]));
    expect(await failureOf(write(texts))).toStartWith("DataError");
    await write({ id: 1 });
    expect(await failureOf(write(texts))).toStartWith("DataError");
    expect(await query("SELECT * FROM bulky")).toEqual([{ id: 1 }]);
  });
}

function versionedTest({ connection, query }: Target): void {
  const period = `, since TIMESTAMP(6) AS ROW START, until TIMESTAMP(6) AS ROW END,
    PERIOD FOR SYSTEM_TIME (since, until)`;
  test.each([
    ["hidden", ""],
    ["shown", period],
  ])("a row's end, %s, is no part of the key that an upsert needs", async (topic, columns) => {
    await query(
      `CREATE TABLE ${topic} (id INT PRIMARY KEY, n INT${columns}) WITH SYSTEM VERSIONING`,
    );
    const upsert = { ...connection, "insert.mode": "upsert", "pk.mode": "record_key" };
    const records = [1, 2].map((n) => ({ topic, key: { id: 1 }, value: { n } }));
    await writeSink(sqlSink, upsert, records);
    expect(await query(`SELECT n FROM ${topic}`)).toEqual([{ n: 2 }]);
  });
}

function misfitTests({ connection, query }: Target): void {
  const settings = {
    ...connection,
    "offsets.table": "",
    "insert.mode": "upsert",
    "pk.mode": "record_key",
    "delete.enabled": "true",
  };
  const write = async (columns: string, ...records: { key: object; value: object | null }[]) => {
    await query(`DROP TABLE IF EXISTS misfits; CREATE TABLE misfits ${columns}`);
    await writeSink(
      sqlSink,
      settings,
      records.map((record) => ({ topic: "misfits", ...record })),
    );
  };

  test.each([
    ["(id INT PRIMARY KEY, v TEXT CHARSET utf8mb3)", "😀"],
    ["(id INT PRIMARY KEY, v INT) PARTITION BY LIST (id) (PARTITION a VALUES IN (0))", 1],
    ["(id INT PRIMARY KEY, v BIT(8))", 5],
    ["(id INT PRIMARY KEY, v BIT(16))", "1"],
    ["(id INT PRIMARY KEY, v ENUM('N', 'Y'))", true],
    ["(id INT PRIMARY KEY, v SET('off', 'on'))", true],
    ["(id INT PRIMARY KEY, v ENUM('10', '20', '30'))", 2],
    ["(id INT PRIMARY KEY, v ENUM('10', '20'))", "2"],
  ])("what does not fit %s is the row's fault", async (columns, v) => {
    expect(await failureOf(write(columns, { key: { id: 1 }, value: { v } }))).toStartWith(
      "DataError",
    );
  });

  test.each([1, 2, 3])("so are %d deletes by keys that the column cannot hold", async (length) => {
    const deletes = Array.from({ length }, (_, at) => ({ key: { id: `😀${at}` }, value: null }));
    expect(
      await failureOf(write("(id VARCHAR(9) CHARSET latin1 PRIMARY KEY)", ...deletes)),
    ).toStartWith("DataError");
  });

  test.each([
    ["'0', '1'", true, "1"],
    ["'2', '1'", 2, "2"],
    ["'a', 'b'", 2, "b"],
  ])("ENUM(%s) takes %p", async (labels, v, stored) => {
    await write(`(id INT PRIMARY KEY, v ENUM(${labels}))`, { key: { id: 1 }, value: { v } });
    expect(await query("SELECT v FROM misfits")).toEqual([{ v: stored }]);
  });

  test("invisible columns are written, and may be the key", async () => {
    const columns = "(id INT INVISIBLE DEFAULT 0 PRIMARY KEY, v INT INVISIBLE, n INT)";
    await write(columns, ...[1, 2].map((v) => ({ key: { id: 7 }, value: { v } })));
    expect(await query("SELECT id, v FROM misfits")).toEqual([{ id: 7, v: 2 }]);
  });

  test("true stays true in a column of JSON", async () => {
    await write("(id INT PRIMARY KEY, v JSON)", { key: { id: 1 }, value: { v: true } });
    expect(await query("SELECT CONCAT('=', v) AS v FROM misfits")).toEqual([{ v: "=true" }]);
  });
}

function uniqueTest(target: Target): void {
  test("an upsert that meets another row by a second unique index is refused, and leaves that row", async () => {
    await target.query(
      "CREATE TABLE mails (id INTEGER PRIMARY KEY, mail VARCHAR(9) UNIQUE, n INTEGER)",
    );
    const upsert = {
      "insert.mode": "upsert",
      "pk.mode": "record_value",
      "pk.fields": "id",
      "offsets.table": "",
    };
    const write = (value: object) =>
      writeSink(sqlSink, { ...target.connection, ...upsert }, [{ topic: "mails", value }]);
    await write({ id: 1, mail: "a", n: 0 });
    await write({ id: 1, mail: "a", n: 1 });
    expect(await failureOf(write({ id: 2, mail: "a", n: 2 }))).toMatch(/^DataError.*unique/i);
    expect(await target.query("SELECT id, n FROM mails")).toEqual([{ id: 1, n: 1 }]);
  });

  test.if(target.kind === "postgres")("bytes are not read as a type's inner form", async () => {
    await target.query("CREATE TABLE inner_forms (n INTEGER, j JSONB, u UUID, t TEXT)");
    const write = (value: object) =>
      writeSink(sqlSink, { ...target.connection, "offsets.table": "" }, [
        { topic: "inner_forms", value },
      ]);
    const bytes = new TextEncoder().encode("1234");
    for (const value of [{ n: bytes }, { n: bytes.slice(1) }, { j: bytes }, { u: bytes }])
      expect(await failureOf(write(value))).toMatch(/^DataError.*would misread/);
    await write({ u: new Uint8Array(16), t: bytes });
    expect(await target.query("SELECT t FROM inner_forms")).toEqual([{ t: "1234" }]);
  });

  test.if(target.kind === "postgres")("a value's bad syntax is the record's fault", async () => {
    await target.query("CREATE TABLE syntaxes (v TSVECTOR, q TSQUERY, p JSONPATH)");
    const settings = { ...target.connection, "offsets.table": "" };
    for (const value of [{ v: "at 10:x" }, { q: "a b" }, { p: "$.." }])
      expect(
        await failureOf(writeSink(sqlSink, settings, [{ topic: "syntaxes", value }])),
      ).toStartWith("DataError");
  });

  test.if(target.kind === "postgres")("so is a name that its type does not find", async () => {
    await target.query(`CREATE TABLE names (c REGCLASS, t REGTYPE, p REGPROC, r REGROLE, l REGCLASS[], n INT);
      CREATE FUNCTION broken() RETURNS trigger LANGUAGE plpgsql AS $$BEGIN EXECUTE 'SELECT $1::text::regclass' USING 'absent'; END$$;
      CREATE TRIGGER broken BEFORE INSERT ON names FOR EACH ROW EXECUTE FUNCTION broken()`);
    const settings = { ...target.connection, "offsets.table": "" };
    const write = (value: object) =>
      failureOf(writeSink(sqlSink, settings, [{ topic: "names", value }]));
    const classes = ["absent", "a b", "no.such", "a.b.c", "a.b.c.d"].map((c) => ({ c }));
    for (const value of [
      ...classes,
      { t: "no" },
      { t: "(" },
      { p: "abs" },
      { r: "no" },
      { l: "{no}" },
    ])
      expect(await write(value)).toStartWith("DataError");
    expect(await write({ c: "names" })).toStartWith('error: relation "absent"');
  });

  test.if(target.kind === "postgres")("a plan's error is not, if it lists the values", async () => {
    await target.query(`CREATE TABLE planned (id INT); CREATE VIEW planning AS SELECT * FROM planned;
      CREATE USER telling SUPERUSER; ALTER USER telling SET log_parameter_max_length_on_error = 9`);
    const settings = {
      ...target.connection,
      "connection.user": "telling",
      "insert.mode": "upsert",
      "pk.mode": "record_value",
    };
    const records = [{ topic: "planning", value: { id: 1 } }];
    expect(await failureOf(writeSink(sqlSink, settings, records))).toMatch(/^error.*no unique/);
  });

  test.if(target.kind === "postgres")("nor is a setting that the server refuses", async () => {
    const url = `${target.connection["connection.url"]}?currentSchema=two%20words`;
    const settings = { ...target.connection, "connection.url": url, "offsets.table": "" };
    const records = [{ topic: "unset", value: { id: 1 } }];
    expect(await failureOf(writeSink(sqlSink, settings, records))).toMatch(/^Error.*search_path/);
  });

  test("a key of which no table can be made is the record's fault", async () => {
    const settings = { ...target.connection, "auto.create": "true", "pk.mode": "record_key" };
    const key = Object.fromEntries(Array.from({ length: 33 }, (_, at) => [`k${at}`, at]));
    const records = [{ topic: "many_parts", key, value: {} }];
    expect(await failureOf(writeSink(sqlSink, settings, records))).toStartWith("DataError");
  });

  test("a decimal's scale may be above its precision", async () => {
    const valueSchema = structSchema(undefined, [["v", decimalSchema(5, 2)]]);
    await writeSink(sqlSink, { ...target.connection, "auto.create": "true" }, [
      { topic: "tiny", valueSchema, value: { v: "0.00012" } },
    ]);
    expect(await target.query("SELECT v FROM tiny")).toEqual([{ v: "0.00012" }]);
  });

  test.if(target.kind === "mysql")(
    "an upsert does not move a key that follows the clock",
    async () => {
      await target.query(
        "CREATE TABLE moving (id INT, at DATETIME ON UPDATE CURRENT_TIMESTAMP, n INT, PRIMARY KEY (id, at))",
      );
      const upsert = { "insert.mode": "upsert", "pk.mode": "record_key" };
      const key = { id: 1, at: "2020-01-01 00:00:00" };
      const records = [1, 2, 3].map((n) => ({ topic: "moving", key, value: { n } }));
      await writeSink(sqlSink, { ...target.connection, ...upsert }, records);
      expect(await target.query("SELECT YEAR(at) y, n FROM moving")).toEqual([{ y: 2020, n: 3 }]);
    },
  );
}
