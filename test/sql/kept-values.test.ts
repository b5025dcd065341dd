// A value comes out of a query as it went in, or the statement is refused.

import { expect, test } from "bun:test";
import { changed, emptyCatalogue } from "../../src/sql/catalogue.ts";
import { createFormat } from "../../src/sql/formats/format.ts";
import { builtIn } from "../../src/sql/functions/catalogue.ts";
import { defineFunction } from "../../src/sql/functions/define.ts";
import { parseStatements } from "../../src/sql/parser.ts";
import type { ChangePlan } from "../../src/sql/plan.ts";
import { persistentGraph } from "../../src/sql/run.ts";
import { Sandbox } from "../../src/sql/sandbox.ts";
import { excerptFor } from "../../src/sql/server/excerpt.ts";
import {
  arrayOf,
  BIGINT,
  mapOf,
  STRING,
  TIME,
  TIMESTAMP,
  type SqlType,
  type Value,
} from "../../src/sql/types.ts";
import { avroRecord } from "../registry/order-schemas.ts";

const topic = (name: string, more = "format='JSON'"): string =>
  `WITH (kafka_topic='${name}', partitions=1, ${more})`;

const functions = builtIn.with(
  defineFunction({
    name: "IDS",
    args: [],
    returns: "STRUCT<`id` INT, ID INT>",
    call: () => ({ ID: 2, id: 1 }),
  }),
);

async function after(script: string): Promise<Sandbox> {
  const sandbox = new Sandbox({
    settings: { "auto.offset.reset": "earliest" },
    environment: { functions },
  });
  await sandbox.run(`CREATE STREAM s (a INT, b INT, v INT) ${topic("s")}; ${script}`);
  return sandbox;
}

const outOf = async (sandbox: Sandbox): Promise<string[]> =>
  (await sandbox.push("SELECT * FROM out EMIT CHANGES")).map(({ json }) => json);

test.each([
  ["TABLE t (a INT PRIMARY KEY, b INT PRIMARY KEY, w INT)", "s LEFT JOIN t"],
  ["STREAM t (a INT, b INT, w INT)", "s LEFT JOIN t WITHIN 1 HOUR"],
  ["STREAM t (a INT, b INT, w INT)", "t RIGHT JOIN s WITHIN 1 HOUR"],
])("a key that is NULL in part keeps its other parts: %s, %s", async (other, join) => {
  const sandbox = await after(`
    CREATE ${other} ${topic("t")};
    CREATE STREAM out AS SELECT s.a, s.b, v, w FROM ${join} ON s.a = t.a AND s.b = t.b;
    INSERT INTO t VALUES (1, NULL, 9);
    INSERT INTO s VALUES (1, NULL, 3), (NULL, NULL, 4);`);
  expect(await outOf(sandbox)).toEqual(["[1,null,3,null]", "[null,null,4,null]"]);
  expect(sandbox.read("OUT")[1].key).toBeNull();
});

test.each([
  "s FULL JOIN t WITHIN 1 HOUR",
  "t FULL JOIN s WITHIN 1 HOUR",
  "t RIGHT JOIN s WITHIN 1 HOUR",
  "s LEFT JOIN t WITHIN 1 HOUR",
])("so does the ROWKEY that a join makes: %s", async (join) => {
  const sandbox = await after(`
    CREATE STREAM t (a INT, b INT) ${topic("t")};
    CREATE STREAM out AS SELECT ROWKEY, ROWKEY_1, v FROM ${join} ON s.a + 1 = t.a + 0 AND s.b + 0 = t.b + 0;
    INSERT INTO s VALUES (1, NULL, 3), (NULL, NULL, 4);`);
  expect(await outOf(sandbox)).toEqual(["[2,null,3]", "[null,null,4]"]);
});

test("also behind a RIGHT JOIN whose left side is missing", async () => {
  const sandbox = await after(`
    CREATE STREAM t (a INT, b INT) ${topic("t")};
    CREATE STREAM out AS SELECT ROWKEY, ROWKEY_1, v FROM t
      RIGHT JOIN s WITHIN 1 HOUR ON s.a = t.a AND s.b = t.b
      FULL JOIN t u WITHIN 1 HOUR ON s.a = u.a AND s.b = u.b;
    INSERT INTO s VALUES (1, 2, 3), (1, NULL, 4);`);
  expect(await outOf(sandbox)).toEqual(["[1,2,3]", "[1,null,4]"]);
});

test.each(["JSON", "PROTOBUF"])("a subquery's NULL group gives no %s record", async (format) => {
  const sandbox = await after(`
    CREATE TABLE out WITH (format='${format}') AS SELECT * FROM (SELECT a, SUM(v) AS n FROM s GROUP BY a);
    INSERT INTO s VALUES (0, 0, 1), (NULL, 0, 2);`);
  expect(await outOf(sandbox)).toEqual(["[0,1]"]);
  expect([sandbox.read("OUT").length, sandbox.views.get("OUT")!.size]).toEqual([1, 2]);
});

test("a name with a dot is read from the Avro field that it was written to", async () => {
  const sandbox = await after(`
    CREATE STREAM out ("a.b" INT, c ARRAY<STRUCT<"X.Y" INT>>) ${topic("out", "value_format='AVRO'")};
    INSERT INTO out VALUES (1, ARRAY[STRUCT("X.Y" := 2)]);`);
  expect(await outOf(sandbox)).toEqual(['[1,[{"X.Y":2}]]']);
});

test("INSERT refuses a field that the struct does not have", async () => {
  const sandbox = await after(`CREATE STREAM out (c STRUCT<"city" STRING>) ${topic("out")};`);
  for (const value of ["STRUCT(city := 'Faro')", "?"])
    expect(
      await sandbox.run(`INSERT INTO out VALUES (${value})`, [{ city: "Faro" }]).catch(String),
    ).toContain("has no field CITY");
});

const sumOf = (list: string): string =>
  `CREATE OR REPLACE VIEW out AS SELECT SUM(x) AS n FROM (SELECT ${list} FROM t);`;

test("a replacement cannot move a name that an aggregate of a table uses", async () => {
  const sandbox = await after(`CREATE TABLE t (k INT PRIMARY KEY, a INT, b INT) ${topic("t")};`);
  await sandbox.run(sumOf("a AS x, b AS y").repeat(2));
  expect(await sandbox.run(sumOf("a AS y, b AS x")).catch(String)).toContain("drop it first");
});

test("a replacement cannot move an aggregate of a table into a subquery, or out", async () => {
  const select = "SELECT a, b, COUNT(*) AS n FROM t GROUP BY a, b";
  const both = [select, `SELECT * FROM (${select})`];
  for (const [old, next] of [both, both.toReversed()]) {
    const sandbox = await after(`
      CREATE TABLE t (k INT PRIMARY KEY, a INT, b INT) ${topic("t")};
      CREATE TABLE out AS ${old};`);
    const replacing = sandbox.run(`CREATE OR REPLACE TABLE out AS ${next}`);
    expect(await replacing.catch(String)).toContain("drop it first");
  }
});

const over = (inner: string): string => `(SELECT x + 1 AS k, y FROM (${inner} FROM s))`;

test.each([
  ["VIEW", "SELECT k, SUM(y) AS n FROM # GROUP BY k"],
  ["TABLE", "SELECT k, SUM(y) AS n FROM # WINDOW SESSION (1 HOUR) WHERE y > 0 GROUP BY k"],
  ["STREAM", "SELECT k, y FROM # PARTITION BY k"],
])("a replacement cannot change what a subquery makes a key of: %s", async (kind, select) => {
  const made = (inner: string) =>
    `CREATE OR REPLACE ${kind} out AS ${select.replace("#", over(inner))};`;
  for (const [key, others] of [
    ["a", ["b", "a + 1", "EXPLODE(ARRAY[a])"]],
    ["EXPLODE(ARRAY[a])", ["EXPLODE(ARRAY[b])"]],
  ] as const) {
    const sandbox = await after(made(`SELECT ${key} AS x, v AS y`));
    for (const other of others) {
      const replacing = sandbox.run(made(`SELECT ${other} AS x, v AS y`));
      expect(await replacing.catch(String)).toContain("drop it first");
    }
    await sandbox.run(made(`SELECT b AS z, v + 1 AS y, ${key} AS x`));
  }
});

const viewOf = (list: string): string =>
  `CREATE OR REPLACE VIEW out AS SELECT k, x FROM (SELECT k, ${list} FROM t) WHERE x > 0;`;

test("a replacement that moves the name in a filter has a new filter", async () => {
  const sandbox = await after(`
    CREATE TABLE t (k INT PRIMARY KEY, a INT, b INT) ${topic("t")};
    ${viewOf("a AS x, b AS y")}
    INSERT INTO t VALUES (1, 5, 0);
    ${viewOf("a AS y, b AS x")}
    INSERT INTO t VALUES (1, 0, 0);`);
  expect(sandbox.views.get("OUT")!.size).toBe(0);
});

const windowed = (name: string, size: string): string =>
  `CREATE STREAM ${name} (k INT KEY, v INT) ${topic(name, `format='JSON', window_type='TUMBLING', window_size='${size}'`)};`;

test("INSERT refuses windows of another size, whose end no record holds", async () => {
  const sandbox = await after(windowed("x", "1 HOUR") + windowed("y", "1 DAY"));
  expect(await sandbox.run("INSERT INTO y SELECT * FROM x").catch(String)).toContain("size");
});

test("who follows an outer join of windows gets the bounds from either side", async () => {
  const hourly = "SELECT a, COUNT(*) AS n FROM s WINDOW TUMBLING (SIZE 1 HOUR)";
  const sandbox = await after(`
    CREATE TABLE x AS ${hourly} WHERE b = 1 GROUP BY a;
    CREATE TABLE y AS ${hourly} GROUP BY a;
    CREATE VIEW out AS SELECT y.a, y.n FROM x RIGHT JOIN y ON x.a = y.a;
    INSERT INTO s VALUES (7, 2, 0);`);
  expect(await outOf(sandbox)).toEqual(["[7,0,3600000,1]"]);
});

test.each(["LEFT", "FULL"])(
  "and where only the missing side of a %s JOIN selects them",
  async (type) => {
    const hourly = "COUNT(*) AS n FROM s WINDOW TUMBLING (SIZE 1 HOUR)";
    const sandbox = await after(`
    CREATE VIEW out AS SELECT x.n FROM (SELECT a, ${hourly} GROUP BY a) x
      ${type} JOIN (SELECT a, WINDOWSTART, WINDOWEND, ${hourly} WHERE b = 1 GROUP BY a) y ON x.a = y.a;
    INSERT INTO s VALUES (7, 2, 0);`);
    expect(await outOf(sandbox)).toEqual(["[0,3600000,1]"]);
  },
);

test("ID does not take the value of a field id", async () => {
  const sandbox = await after(`
    CREATE STREAM one ("id" INT) ${topic("t")};
    CREATE STREAM two ("id" INT, id INT) ${topic("t")};
    CREATE STREAM out AS SELECT *, IDS() AS ids FROM two;
    INSERT INTO one VALUES (1);`);
  expect(await outOf(sandbox)).toEqual(['[1,null,{"id":1,"ID":2}]']);
});

test("a struct finds the keys of an Avro map with their dots", async () => {
  const sandbox = await after(`
    CREATE STREAM t (m MAP<STRING, INT>) ${topic("t", "value_format='AVRO'")};
    CREATE STREAM out (m STRUCT<"http.status" INT>) ${topic("t", "value_format='AVRO'")};
    INSERT INTO t VALUES (MAP('http.status' := 200));`);
  expect(await outOf(sandbox)).toEqual(['[{"http.status":200}]']);
});

const nested = (value: Value): Value[] => [[[["k", value]], null]];

test.each<[object, SqlType, Value, number, Value]>([
  [
    { logicalType: "timestamp-micros" },
    TIMESTAMP,
    1700000000123999,
    1700000000123,
    1700000000123000,
  ],
  [
    { logicalType: "timestamp-nanos" },
    TIMESTAMP,
    1700000000123999999n,
    1700000000123,
    1700000000123000000n,
  ],
  [{ logicalType: "local-timestamp-micros" }, TIMESTAMP, -1, -1, -1000],
  [{ logicalType: "time-micros" }, TIME, 86399999999, 86399999, 86399999000],
  [{ "connect.name": "io.debezium.time.MicroTimestamp" }, TIMESTAMP, 5001, 5, 5000],
  [{ logicalType: "timestamp-millis" }, TIMESTAMP, 5, 5, 5],
])("Avro's %j is a time in ms, and a BIGINT as it is", (unit, type, count, ms, back) => {
  const items = ["null", { type: "map", values: { type: "long", ...unit } }];
  const text = JSON.stringify(avroRecord("R", { t: { type: "array", items } }));
  const source = { type: "AVRO", text, references: [] } as const;
  const [times, counts, texts] = [type, BIGINT, STRING].map((each) => {
    const columns = [{ name: "T", type: arrayOf(mapOf(STRING, each)) }];
    return createFormat(
      { name: "AVRO", isKey: false, columns, schema: { id: 1, source } },
      { sourceOf: () => source, idOf: () => 1 },
    );
  });
  const bytes = counts.encode(nested(count));
  expect([times, counts, texts].map(({ decode }) => decode(bytes))).toEqual(
    [ms, count, `${count as number}`].map(nested),
  );
  expect(counts.decode(times.encode(nested(ms)))).toEqual(nested(back));
});

test.each([
  ["AVG(x)", "v / 2e0", "same types"],
  ["COUNT(DISTINCT x)", "ARRAY[v]", "same types"],
  ["AVG(x)", "CAST(v AS BIGINT)", "replaced"],
  ["COUNT(x)", "ARRAY[v]", "replaced"],
])("%s of %s, and then of an INT: %s", async (call, first, outcome) => {
  const of = (x: string) =>
    `CREATE OR REPLACE VIEW out AS SELECT ${call} AS n FROM (SELECT ${x} AS x FROM s);`;
  const sandbox = await after(of(first));
  expect(await sandbox.run(of("v")).then(() => "replaced", String)).toContain(outcome);
});

test("the group of zero has one key", async () => {
  const sandbox = await after(`
    CREATE TABLE out AS SELECT a * 0e0 AS k, COUNT(*) AS n FROM s GROUP BY a * 0e0;
    INSERT INTO s VALUES (-1, 0, 0);
    INSERT INTO s VALUES (1, 0, 0);`);
  expect(await outOf(sandbox)).toEqual(["[0.0,1]", "[0.0,2]"]);
});

test("one column cannot be two parts of a topic's key", async () => {
  const sandbox = await after(`CREATE STREAM t (c INT, d INT) ${topic("t")};`);
  const join = "FROM s JOIN t WITHIN 1 HOUR ON a = c AND a = d";
  expect(await sandbox.run(`CREATE STREAM out AS SELECT a, v ${join}`).catch(String)).toContain(
    "A stands for two parts",
  );
  await sandbox.run(`
    CREATE STREAM other AS SELECT c, d, v ${join};
    CREATE STREAM out AS SELECT a, v ${join} PARTITION BY a;
    INSERT INTO s VALUES (1, 0, 3);
    INSERT INTO t VALUES (1, 1), (1, 2);`);
  expect(await outOf(sandbox)).toEqual(["[1,3]"]);
  expect(sandbox.read("OTHER").map(({ key }) => key)).toEqual(['{"C":1,"D":1}']);
});

test("two rows of a FULL JOIN with one key neither overwrite nor delete each other", async () => {
  const logged: unknown[] = [];
  const sandbox = new Sandbox({ environment: { log: (error) => logged.push(error) } });
  await sandbox.run(`
    CREATE TABLE x (a INT PRIMARY KEY, b INT PRIMARY KEY, v INT) ${topic("x")};
    CREATE TABLE y (a INT PRIMARY KEY, b INT PRIMARY KEY, w INT) ${topic("y")};
    CREATE TABLE out AS SELECT ROWKEY, ROWKEY_1, IFNULL(v, w) AS n
      FROM x FULL JOIN y ON x.a = y.a AND x.b = y.b WHERE v > 0 OR w > 0;`);
  // 0 takes the row away.
  for (const [table, n] of ["x1", "y2", "y0", "x3", "y4", "x0", "y0"])
    await sandbox.run(`INSERT INTO ${table} VALUES (1, NULL, ${n})`);
  expect(sandbox.read("OUT").map(({ value }) => value)).toEqual([
    '{"N":1}',
    '{"N":3}',
    '{"N":4}',
    null,
  ]);
  expect(logged).toHaveLength(2);
  // With another line, a query that an earlier version began would stop.
  const [query] = sandbox.catalogue.queries.values();
  expect(persistentGraph(query).graph.fingerprint().split("\n")).toHaveLength(3);
});

test("a row that waits for its key has nulls in the columns that its table got since", async () => {
  const join = "FROM x FULL JOIN y ON x.a = y.a AND x.b = y.b WHERE v > 0 OR w > 0";
  const sandbox = await after(`
    CREATE TABLE x (a INT PRIMARY KEY, b INT PRIMARY KEY, v INT) ${topic("x")};
    CREATE TABLE y (a INT PRIMARY KEY, b INT PRIMARY KEY, w INT) ${topic("y")};
    CREATE TABLE out AS SELECT ROWKEY, ROWKEY_1, w ${join};
    INSERT INTO x VALUES (1, NULL, 1);
    INSERT INTO y VALUES (1, NULL, 2);
    CREATE OR REPLACE TABLE out AS SELECT ROWKEY, ROWKEY_1, w, v ${join};
    INSERT INTO x VALUES (1, NULL, 0);`);
  expect(sandbox.read("OUT").at(-1)!.value).toBe('{"W":2,"V":null}');
});

test("a stored query with a literal beyond its DECIMAL runs, is explained and is followed", async () => {
  const sandbox = await after(
    "CREATE VIEW out AS SELECT MAX(IFNULL(CAST(v AS DECIMAL(4, 2)), 77)) AS n FROM s;",
  );
  const [query] = sandbox.catalogue.queries.values();
  for (const stored of [query, sandbox.catalogue.sources.get("OUT")!.definition!])
    Object.assign(stored, { select: stored.select.replace("77", "100") });
  persistentGraph(query);
  await sandbox.run(`EXPLAIN ${query.id}; INSERT INTO s VALUES (0, 0, 5);`);
  await sandbox.run("CREATE OR REPLACE VIEW next AS SELECT * FROM out;".repeat(2));
  expect(await outOf(sandbox)).toEqual(["[5.00]"]);
});

const sumsAbove = (min: number): string =>
  `CREATE OR REPLACE VIEW sums AS SELECT a, SUM(v) AS n FROM s WHERE v > ${min} GROUP BY a;`;

test("replacing a view names the queries that go on with its former SELECT", async () => {
  const sandbox = await after(`${sumsAbove(5)}
    CREATE VIEW next AS SELECT * FROM sums;
    CREATE VIEW out AS SELECT SUM(n) AS n FROM next;`);
  const [id, ...readers] = sandbox.catalogue.queries.keys();
  const plain = `Created query with ID ${id}`;
  expect(await sandbox.run(sumsAbove(5) + sumsAbove(0))).toMatchObject([
    { message: plain },
    {
      message: `${plain}. These go on with an earlier SELECT of SUMS, until you drop them and create them again: ${readers.join(", ")}`,
    },
  ]);
  await sandbox.run("INSERT INTO s VALUES (0, 0, 1), (0, 0, 10);");
  expect(await outOf(sandbox)).toEqual(["[10]"]);
});

test("so does a Worker, which has only outlines of those queries", async () => {
  const sandbox = await after(`${sumsAbove(5)} CREATE VIEW next AS SELECT * FROM sums;`);
  const isNamed = async (sql: string): Promise<boolean> => {
    const worker = await after("");
    const { entries } = excerptFor(parseStatements(sql), sandbox.catalogue);
    worker.catalogue = changed(emptyCatalogue, entries);
    const [plan] = await worker.run(sql);
    await sandbox.run(sql);
    return (plan as ChangePlan).message.includes("CVAS_NEXT");
  };
  const named = [];
  for (const floor of [5, 0, 0]) named.push(await isNamed(sumsAbove(floor)));
  expect(named).toEqual([false, true, true]);
});

test("a query with a long chain of || starts from its stored text", async () => {
  const chain = Array.from({ length: 60 }, () => "CAST(v AS STRING)").join(" || ',' || ");
  const sandbox = await after(`
    CREATE STREAM out AS SELECT ${chain} AS line FROM s;
    INSERT INTO s VALUES (1, 2, 3);`);
  expect(await outOf(sandbox)).toEqual([`["${"3,".repeat(59)}3"]`]);
});

test.each([
  ["half of an emoji", "?", "\ud83d"],
  ["a field without a name", "?", { "": 1 }],
  ["more than a text may hold", `ARRAY[${"$1, ".repeat(20)}$1]`, "x".repeat(50_000)],
])("a query is not stored with a parameter that is %s", async (_name, item, value) => {
  const sandbox = await after("");
  const creation = sandbox.run(`CREATE STREAM out AS SELECT ${item} AS x FROM s`, [value]);
  expect(await creation.catch(String)).toContain("Cannot keep the query");
  expect(sandbox.catalogue.queries.size).toBe(0);
});

test("a view's cell has half of an emoji as its topic's key has it", async () => {
  const sandbox = await after(`
    CREATE VIEW out AS SELECT SUBSTRING('😀', v, 1) AS x FROM s GROUP BY SUBSTRING('😀', v, 1);
    INSERT INTO s VALUES (1, 1, 1);`);
  const layout = persistentGraph(sandbox.catalogue.queries.get("CVAS_OUT_0")!).layouts.get("OUT")!;
  const [row] = sandbox.views.get("OUT")!.values();
  expect(layout.rowOf(row).cells[0]).toBe("\ufffd");
});

test("a table function refuses DISTINCT", async () => {
  const creation = after("CREATE STREAM out AS SELECT EXPLODE(DISTINCT ARRAY[a, b]) AS x FROM s");
  expect(await creation.catch(String)).toContain("DISTINCT is for aggregates");
});
