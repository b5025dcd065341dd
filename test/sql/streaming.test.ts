import { describe, expect, test } from "bun:test";
import { tableTopicConfigs } from "../../src/dataflow/ports.ts";
import { Buffer } from "node:buffer";
import type { OutputRecord } from "../../src/dataflow/ports.ts";
import type { PersistentQuery } from "../../src/sql/catalogue.ts";
import { SqlError } from "../../src/sql/errors.ts";
import type { ChangePlan, ExplainPlan, PushPlan } from "../../src/sql/plan.ts";
import { RecordCodec } from "../../src/sql/plan/records.ts";
import type { Stored } from "../../src/sql/plan/storage.ts";
import { persistentGraph } from "../../src/sql/run.ts";
import { Sandbox, type SandboxOptions } from "../../src/sql/sandbox.ts";
import { runScript } from "../../src/sql/script.ts";

const shop = `
  CREATE STREAM orders (id INT KEY, customer INT, total INT, items ARRAY<STRING>) WITH (kafka_topic='orders', format='JSON', partitions=3);
  CREATE STREAM payments (id INT KEY, paid INT) WITH (kafka_topic='payments', format='JSON', partitions=1);
  CREATE TABLE customers (id INT PRIMARY KEY, country STRING) WITH (kafka_topic='customers', format='JSON', partitions=1);
  CREATE TABLE countries (code STRING PRIMARY KEY, name STRING) WITH (kafka_topic='countries', format='JSON', partitions=1);`;

async function shopWith(text: string, options: SandboxOptions = {}): Promise<Sandbox> {
  const sandbox = new Sandbox(options);
  await sandbox.run(shop + text);
  return sandbox;
}

function record(topic: string, key: unknown, value: unknown, timestamp = 0): OutputRecord {
  return {
    topic,
    timestamp,
    key: key === null ? null : JSON.stringify(key),
    value: value === null ? null : JSON.stringify(value),
  };
}

/** The records of a source's topic: "key [start end] value", as JSON arrays. */
function rows(sandbox: Sandbox, name = "OUT"): string[] {
  const source = sandbox.catalogue.sources.get(name) as Stored;
  return sandbox.read(source.topic.name).map((each) => {
    const { key, window, value } = new RecordCodec(source).decode(each);
    return [
      JSON.stringify(key),
      ...(window ? [`${window.start}-${window.end}`] : []),
      JSON.stringify(value),
    ]
      .join(" ")
      .replaceAll('"', "");
  });
}

function columns({ catalogue }: Sandbox): string {
  const { keys, values } = catalogue.sources.get("OUT")!;
  return [keys, values].map((all) => all.map(({ name }) => name).join(" ")).join(" | ");
}

const filtered = (total: number): string =>
  `CREATE OR REPLACE TABLE out AS SELECT id, SUM(paid) AS paid FROM payments GROUP BY id HAVING SUM(paid) > ${total};`;

const refusalOf = (work: Promise<unknown>): Promise<string> =>
  work.then(
    () => "accepted",
    (error) => (error instanceof SqlError ? error.message : "crashed"),
  );

describe("the columns of a result", () => {
  test.each([
    [
      "SELECT total + 1, id AS k, STRUCT(a := 1)->a, -total FROM orders",
      "K | KSQL_COL_0 A KSQL_COL_1",
    ],
    ["SELECT * FROM orders PARTITION BY customer", "CUSTOMER | TOTAL ITEMS ID"],
    ["SELECT * FROM payments PARTITION BY paid % 2, id", "KSQL_COL_0 ID | PAID"],
    ["SELECT * FROM payments PARTITION BY NULL", " | PAID ID"],
    ["SELECT * FROM payments p JOIN customers c ON p.paid = c.id", "P_PAID | P_ID C_ID C_COUNTRY"],
    ["SELECT c.id, paid FROM payments p JOIN customers c ON c.id = p.paid", "PAID | C_ID"],
    [
      "SELECT ROWKEY, o.id FROM orders o FULL JOIN payments p WITHIN 1 HOUR ON o.id = p.id",
      "ROWKEY | O_ID",
    ],
    [
      "SELECT code, total FROM orders o JOIN customers c ON customer = c.id JOIN countries ON country = code",
      "CODE | TOTAL",
    ],
    ["SELECT * FROM (SELECT total FROM orders)", " | TOTAL"],
  ])("%s", async (select, wanted) => {
    expect(columns(await shopWith(`CREATE STREAM out AS ${select}`))).toBe(wanted);
  });
});

describe("a stream", () => {
  test("passes a null value through a projection, but not through WHERE", async () => {
    const sandbox = await shopWith(
      "CREATE STREAM out AS SELECT * FROM payments; CREATE STREAM big AS SELECT * FROM payments WHERE paid > 1",
    );
    await sandbox.write([record("payments", 1, null), record("payments", null, { paid: 2 })]);
    expect(rows(sandbox)).toEqual(["[1] null", "null [2]"]);
    expect(rows(sandbox, "BIG")).toEqual(["null [2]"]);
  });

  test("without a value keeps what its old key decides of the new one", async () => {
    const sandbox = await shopWith(
      "CREATE STREAM out AS SELECT id + 1, paid, id FROM payments PARTITION BY id + 1, paid",
    );
    await sandbox.write([record("payments", 1, null), record("payments", 1, { paid: 5 })]);
    expect(rows(sandbox)).toEqual(["[2,null] null", "[2,5] [1]"]);
  });

  test("gets a NULL key from the missing side of a LEFT JOIN", async () => {
    const sandbox = await shopWith(
      "CREATE STREAM out AS SELECT c.id, paid FROM payments p LEFT JOIN customers c ON p.id = c.id PARTITION BY c.id",
    );
    await sandbox.write([record("payments", 1, { paid: 5 })]);
    expect(rows(sandbox)).toEqual(["null [5]"]);
  });

  test("has its table functions side by side", async () => {
    const sandbox = await shopWith(
      "CREATE STREAM out AS SELECT id, UCASE(EXPLODE(items)), EXPLODE(ARRAY[total]) FROM orders",
    );
    await sandbox.write([record("orders", 1, { total: 5, items: ["a", "b"] })]);
    expect(rows(sandbox)).toEqual(["[1] [A,5]", "[1] [B,null]"]);
  });

  test("leaves out and logs what cannot be read or has no time, and passes headers on", async () => {
    const logged: string[] = [];
    const sandbox = await shopWith(
      `CREATE STREAM s (at BIGINT, trace BYTES HEADER('t')) WITH (kafka_topic='s', value_format='JSON', partitions=1, timestamp='at');
       CREATE STREAM out AS SELECT ROWTIME AS t, ROWOFFSET AS o, FROM_BYTES(trace, 'utf8') FROM s`,
      { environment: { log: ({ code }) => logged.push(code) } },
    );
    const headers = [
      ["t", Buffer.from("x")],
      ["t", Buffer.from("y")],
    ] as const;
    await sandbox.write([
      { ...record("s", null, {}), value: "{" },
      record("s", null, {}),
      { ...record("s", null, { at: 7 }), headers },
    ]);
    expect(rows(sandbox)).toEqual(["null [7,2,y]"]);
    expect(sandbox.read("OUT")[0]).toMatchObject({ timestamp: 7, headers });
    expect(logged).toEqual(["invalid_record", "invalid_value"]);
  });

  test("finds right records on the side that WITHIN says, also in a RIGHT JOIN", async () => {
    const sandbox = await shopWith(
      "CREATE STREAM out AS SELECT p.id, total, paid FROM orders o RIGHT JOIN payments p WITHIN (0 SECONDS, 1 SECOND) ON o.id = p.id",
    );
    await sandbox.write([
      record("orders", 1, { total: 1 }, 500),
      record("payments", 1, { paid: 2 }, 400),
      record("payments", 1, { paid: 3 }, 1_500),
    ]);
    expect(rows(sandbox)).toEqual(["[1] [null,2]", "[1] [1,3]"]);
  });

  test("is joined with a table on all columns of its key, in any order", async () => {
    const sandbox = await shopWith(`
      CREATE TABLE t (a INT PRIMARY KEY, b INT PRIMARY KEY, v STRING) WITH (kafka_topic='t', format='JSON', partitions=1);
      CREATE STREAM out AS SELECT a, b, v FROM payments JOIN t ON paid = b AND a = id;
      INSERT INTO t VALUES (1, 2, 'yes'), (2, 1, 'no'), (1, NULL, 'never');
      INSERT INTO payments VALUES (1, 2), (1, NULL);`);
    expect(rows(sandbox)).toEqual(["[1,2] [yes]"]);
  });
});

describe("a table", () => {
  const byCountry = "AS SELECT country, COUNT(*) AS n FROM customers GROUP BY country;";
  const moves = [
    record("customers", 1, { country: "de" }),
    record("customers", 1, { country: "fr" }),
    record("customers", 2, {}),
  ];

  test("keeps an empty group and has none for NULL, where a view does as standard SQL", async () => {
    const sandbox = await shopWith(`CREATE TABLE out ${byCountry} CREATE VIEW v ${byCountry}`);
    await sandbox.write(moves);
    expect(rows(sandbox)).toEqual(["[de] [1]", "[de] [0]", "[fr] [1]"]);
    expect([...sandbox.views.get("V")!.values()].map(({ key }) => key)).toEqual([["fr"], [null]]);
  });

  test("joins no NULL key with another, in however many FULL JOINs", async () => {
    const sandbox =
      await shopWith(`CREATE VIEW v AS WITH g ${byCountry.replace("AS S", "AS (S").replace(";", ")")}
      SELECT x.n, c.n AS m FROM (SELECT ROWKEY AS k, b.n FROM g a FULL JOIN g b ON a.country = b.country) x FULL JOIN g c ON k = c.country`);
    await sandbox.write([record("customers", 2, {})]);
    expect(sandbox.views.get("V")!.size).toBe(3);
  });

  test("shows only states that were true, with net changes", async () => {
    const sandbox = await shopWith(
      `CREATE TABLE out ${byCountry.replace(";", " HAVING COUNT(*) > 0")}`,
      { changes: "net" },
    );
    await sandbox.write(moves);
    expect(rows(sandbox)).toEqual(["[fr] [1]"]);
  });

  test("replaces sessions that grow together", async () => {
    const sandbox = await shopWith(
      "CREATE TABLE out AS SELECT id, SUM(paid), WINDOWEND AS e FROM payments WINDOW SESSION (10 MILLISECONDS) GROUP BY id",
    );
    await sandbox.write([0, 20, 10].map((time) => record("payments", 1, { paid: 1 }, time)));
    expect(rows(sandbox)).toEqual([
      "[1] 0-0 [1,0]",
      "[1] 20-20 [1,20]",
      "[1] 0-0 null",
      "[1] 20-20 null",
      "[1] 0-20 [3,20]",
    ]);
  });

  test("gives each window once with EMIT FINAL", async () => {
    const sandbox = await shopWith(
      "CREATE TABLE out AS SELECT id, COUNT(*) FROM payments WINDOW TUMBLING (SIZE 10 MILLISECONDS) GROUP BY id EMIT FINAL",
    );
    await sandbox.write([1, 2, 11, 3, 35].map((time) => record("payments", 1, {}, time)));
    expect(rows(sandbox)).toEqual(["[1] 0-10 [2]", "[1] 10-20 [1]"]);
  });

  test("lies in its view with its key, window and time", async () => {
    const sandbox = await shopWith(
      "CREATE TABLE out INDEX (n) AS SELECT COUNT(*) AS n, id FROM payments WINDOW TUMBLING (SIZE 1 SECOND) GROUP BY id",
    );
    await sandbox.write([record("payments", 7, {}, 1_500)]);
    const layout = persistentGraph(sandbox.catalogue.queries.get("CTAS_OUT_0")!).layouts.get(
      "OUT",
    )!;
    const [row] = sandbox.views.get("OUT")!.values();
    expect(layout.columns.map(({ name, key }) => (key ? `${name}*` : name))).toEqual([
      "ID*",
      "WINDOWSTART*",
      "WINDOWEND*",
      "ROWTIME",
      "N",
    ]);
    expect(layout.rowOf(row).json).toBe('{"ID":7,"WINDOWSTART":1000,"WINDOWEND":2000,"N":1}');
    expect(layout.rowOf(row).cells.map(Number)).toEqual([7, 1_000, 2_000, 1_500, 1]);
  });
});

describe("a push query", () => {
  test("begins at the end of its stream, but reads a joined table whole", async () => {
    const sandbox = await shopWith(
      "INSERT INTO customers VALUES (1, 'de'); INSERT INTO payments VALUES (1, 5);",
    );
    const pushed = await sandbox.push(
      "SELECT country, paid FROM payments p JOIN customers c ON p.id = c.id WHERE paid > ? EMIT CHANGES",
      [1],
    );
    await sandbox.run("INSERT INTO payments VALUES (1, 1), (1, 6)");
    expect(pushed.map(({ json }) => json)).toEqual(['["de",6]']);
  });

  test("tells of a deleted row by its key, also of one from before its start", async () => {
    const sandbox = await shopWith("INSERT INTO customers VALUES (1, 'de');", { changes: "net" });
    const pushed = await sandbox.push("SELECT country, id FROM customers EMIT CHANGES");
    await sandbox.write([record("customers", 1, null)]);
    expect(pushed).toEqual([{ json: "[null,1]", key: "[1]", deleted: true, time: 0 }]);
  });

  test("over a view has the view's totals", async () => {
    const sandbox = await shopWith(
      "CREATE VIEW v AS SELECT SUM(paid) AS s FROM payments; INSERT INTO payments VALUES (1, 5), (2, 6);",
      { changes: "net" },
    );
    const pushed = await sandbox.push("SELECT * FROM v EMIT CHANGES");
    await sandbox.run("INSERT INTO payments VALUES (1, 1)");
    expect(pushed.map(({ json }) => json)).toEqual(["[11]", "[12]"]);
  });

  test("takes a parameter as a value, never as text", async () => {
    const [plan] = await (
      await shopWith("")
    ).run("SELECT id FROM customers WHERE country = :c EMIT CHANGES LIMIT :n", {
      c: "' OR ''='",
      n: 2,
    });
    expect(plan).toMatchObject({ limit: 2, columns: [{ name: "ID", key: true }] });
    expect((plan as PushPlan).query.select).toContain("COUNTRY = ''' OR ''''='''");
  });

  test("is what a SELECT without EMIT over a stream comes to; over views it is a pull query", async () => {
    const sandbox = await shopWith("CREATE VIEW v AS SELECT * FROM customers");
    expect(
      await sandbox.run(
        "SELECT * FROM orders; WITH orders AS (SELECT * FROM v) SELECT * FROM orders, app_view",
      ),
    ).toMatchObject([
      { kind: "push", untilEnd: true, query: { from: "earliest" } },
      { kind: "pull", views: ["V", "APP_VIEW"] },
    ]);
  });
});

describe("the catalogue", () => {
  test("makes a topic like the first source's, and registers its schemas", async () => {
    const sandbox = await shopWith("");
    const [plan] = await sandbox.run(
      "CREATE TABLE out WITH (value_format='AVRO') AS SELECT id, COUNT(*) FROM orders GROUP BY id",
    );
    expect(plan).toMatchObject({
      createTopics: [{ name: "OUT", partitions: 3, configs: tableTopicConfigs }],
      registerSchemas: [{ subject: "OUT-value" }],
    });
    await sandbox.run(
      "CREATE TABLE again (id INT PRIMARY KEY) WITH (kafka_topic='OUT', key_format='JSON', value_format='AVRO')",
    );
    expect(sandbox.catalogue.sources.get("AGAIN")!.values).toEqual([
      { name: "KSQL_COL_0", type: { kind: "BIGINT" } },
    ]);
  });

  test("lets a query that is replaced go on with its id and its state", async () => {
    const sandbox = await shopWith(`
      CREATE TABLE out AS SELECT * FROM customers; INSERT INTO customers VALUES (1, 'de');
      ALTER TABLE customers ADD COLUMN age INT;
      CREATE OR REPLACE TABLE out AS SELECT * FROM customers WHERE age IS NULL; INSERT INTO customers VALUES (1, 'fr', 30);`);
    expect([...sandbox.catalogue.queries.keys()]).toEqual(["CTAS_OUT_0"]);
    expect(rows(sandbox)).toEqual(["[1] [de,null]", "[1] null"]);
  });

  test("deletes a row that only the replaced query's filter let through, when it changes", async () => {
    const sandbox = await shopWith(
      `${filtered(5)} INSERT INTO payments VALUES (1, 7); ${filtered(10)} ${filtered(10)} INSERT INTO payments VALUES (1, -7)`,
      { changes: "net" },
    );
    expect(rows(sandbox)).toEqual(["[1] [7]", "[1] null"]);
    expect(sandbox.views.get("OUT")!.size).toBe(0);
  });

  test("says so when a new query writes to a topic that was there", async () => {
    const create = "CREATE TABLE out AS SELECT * FROM customers";
    const sandbox = await shopWith(create);
    const plans = await sandbox.run(
      `${create.replace("TABLE", "OR REPLACE TABLE")}; DROP TABLE out; ${create}`,
    );
    expect((plans as ChangePlan[]).map(({ message }) => message.includes("existed"))).toEqual([
      false,
      false,
      true,
    ]);
  });

  test("keeps a query runnable when the type that it used is gone", async () => {
    const sandbox = await shopWith(
      "CREATE TYPE money AS DECIMAL(6, 2); CREATE STREAM out AS SELECT id, CAST(paid AS money) FROM payments; DROP TYPE money",
    );
    const query = JSON.parse(
      JSON.stringify(sandbox.catalogue.queries.get("CSAS_OUT_0")),
    ) as PersistentQuery;
    expect(persistentGraph(query).graph.sinks).toHaveLength(1);
  });

  test("takes no SOURCE TABLE whose query could never start", async () => {
    const sandbox = await shopWith("");
    const fields = Array.from({ length: 5_000 }, (_, at) => `f${at} INT`).join();
    const create = `CREATE SOURCE TABLE t (k INT PRIMARY KEY, v STRUCT<${fields}>) WITH (kafka_topic='payments', format='JSON')`;
    expect(await refusalOf(sandbox.run(create))).toContain("A type may have 5000 parts");
    expect(sandbox.catalogue.sources.has("T")).toBe(false);
  });

  test("drops what depends on a source only with CASCADE, and says what", async () => {
    const sandbox = await shopWith(
      "CREATE STREAM a AS SELECT * FROM orders; CREATE VIEW b AS SELECT COUNT(*) FROM a",
    );
    expect(await refusalOf(sandbox.run("DROP STREAM orders"))).toContain(
      "the queries CSAS_A_0, CVAS_B_1 and what they made, A, B",
    );
    const [plan] = await sandbox.run("DROP STREAM orders DELETE TOPIC CASCADE");
    expect((plan as ChangePlan).deleteTopics).toEqual(["orders"]);
    expect([...sandbox.catalogue.sources.keys(), ...sandbox.catalogue.queries.keys()]).toEqual([
      "PAYMENTS",
      "CUSTOMERS",
      "COUNTRIES",
    ]);
  });

  test("explains a query step by step", async () => {
    const sandbox = await shopWith(
      "CREATE TABLE out AS SELECT country, SUM(total) AS s FROM orders o JOIN customers c ON customer = c.id GROUP BY country",
    );
    const [plan] = await sandbox.run("EXPLAIN CTAS_OUT_0");
    expect((plan as ExplainPlan).text.split("\n")).toEqual([
      "Query CTAS_OUT_0 begins at the earliest records.",
      "  read the stream ORDERS from the topic orders",
      "  key the rows by O.CUSTOMER",
      "  inner join the table below as it is at that moment, on O.CUSTOMER = C.ID  [keeps the table]",
      "      read the table CUSTOMERS from the topic customers  [keeps every row]",
      "  compute SUM(O.TOTAL) for each C.COUNTRY  [keeps a row for each group]",
      "  write the table OUT to the topic OUT (key JSON, value JSON)",
      "  keep its rows in the view OUT, for pull queries",
      "Columns:",
      "  COUNTRY STRING (key) = C.COUNTRY",
      "  S INTEGER = SUM(O.TOTAL)",
    ]);
  });
});

const doubling = Array.from(
  { length: 20 },
  (_, at) => `w${at + 1} AS (SELECT a.id FROM w${at} a JOIN w${at} b ON a.id = b.id)`,
);

describe("a statement is refused", () => {
  const loop = "would read its own results";
  test.each([
    ["add ORDERS.ID", "CREATE STREAM out AS SELECT total FROM orders"],
    ["AS_VALUE", "CREATE STREAM out AS SELECT id, id AS again, total FROM orders"],
    ["use CREATE TABLE", "CREATE STREAM out AS SELECT id, COUNT(*) FROM orders GROUP BY id"],
    ["use CREATE VIEW", "CREATE TABLE out AS SELECT COUNT(*) FROM orders"],
    [
      "ORDERS.TOTAL is not part of GROUP BY",
      "SELECT total, COUNT(*) FROM orders GROUP BY id EMIT CHANGES",
    ],
    [
      "write O.ID or C.ID",
      "SELECT id FROM orders o JOIN customers c ON customer = c.id EMIT CHANGES",
    ],
    [
      "on its primary key, but it has none",
      "CREATE VIEW v AS SELECT COUNT(*) n FROM orders; CREATE VIEW w AS SELECT * FROM customers JOIN v ON n = CAST(id AS BIGINT)",
    ],
    [
      "add all of that to its SELECT list",
      "SELECT * FROM countries JOIN (SELECT country FROM customers) c ON code = country EMIT CHANGES",
    ],
    [
      "on its primary key (C.ID)",
      "SELECT * FROM countries JOIN customers c ON code = country EMIT CHANGES",
    ],
    ["needs WITHIN", "SELECT * FROM orders o JOIN payments p ON o.id = p.id EMIT CHANGES"],
    ["MAX cannot be kept up to date", "CREATE VIEW out AS SELECT MAX(id) FROM customers"],
    ["but by GROUP BY", "SELECT * FROM customers PARTITION BY country EMIT CHANGES"],
    [
      "cannot stand in CASE",
      "SELECT CASE WHEN TRUE THEN EXPLODE(items) END FROM orders EMIT CHANGES",
    ],
    ["ORDER BY needs all rows", "SELECT * FROM orders ORDER BY id EMIT CHANGES"],
    [
      "ADVANCE BY must be",
      "SELECT COUNT(*) FROM orders WINDOW HOPPING (SIZE 9 DAYS, ADVANCE BY 1 MILLISECOND) EMIT CHANGES",
    ],
    ["No query keeps the rows", "SELECT * FROM customers"],
    ["was given no value", "SELECT ? FROM orders"],
    [
      "may read 64 sources",
      `WITH w0 AS (SELECT * FROM customers), ${doubling.join(", ")} SELECT * FROM w20 EMIT CHANGES`,
    ],
    [
      "A type may have 5000 parts",
      `SELECT * FROM ${"(SELECT STRUCT(x := id, y := id) AS id FROM ".repeat(40)}orders${")".repeat(40)} EMIT CHANGES`,
    ],
    ["5000 columns, operators and calls", `SELECT ARRAY[${"id, ".repeat(5_000)}id] FROM orders`],
    ["Did you mean ORDERS?", "DROP STREAM `orders`"],
    ["Did you mean ID?", "INSERT INTO orders (`id`) VALUES (1)"],
    ["Did you mean `n`?", "CREATE VIEW v INDEX (n) AS SELECT COUNT(*) AS `n` FROM orders"],
    ["Did you mean `t`?", "CREATE STREAM s WITH (timestamp='t') AS SELECT id, 1 `t` FROM orders"],
    ["add PARTITIONS=1", "CREATE STREAM s (a INT) WITH (kafka_topic='new', value_format='JSON')"],
    ["has no property TOPIC", "CREATE STREAM s (a INT) WITH (topic='orders')"],
    [
      "must keep its key columns",
      "CREATE OR REPLACE STREAM payments (k INT KEY, paid INT) WITH (kafka_topic='payments', format='JSON')",
    ],
    [
      "same sources, joins, keys",
      "CREATE VIEW v AS SELECT SUM(paid) AS s FROM payments; CREATE OR REPLACE VIEW v AS SELECT SUM(id) AS s FROM payments",
    ],
    [loop, "CREATE STREAM s WITH (kafka_topic='payments') AS SELECT * FROM payments"],
    [loop, "INSERT INTO payments SELECT * FROM payments"],
    [
      "only its query writes to it",
      "CREATE TABLE t AS SELECT * FROM customers; INSERT INTO t VALUES (1, 'de')",
    ],
    ["PAUSE it, or DROP", "CREATE VIEW v AS SELECT * FROM customers; TERMINATE CVAS_V_0"],
    [
      "No query keeps the rows",
      "CREATE TABLE t AS SELECT * FROM customers; TERMINATE ALL; SELECT * FROM t",
    ],
    ["but this SELECT gives", "INSERT INTO payments SELECT id, total FROM orders"],
    ["needs a value for its primary key", "INSERT INTO customers (country) VALUES ('de')"],
  ])("with the words %s", async (message, text) => {
    expect(await refusalOf(shopWith(text))).toContain(message);
  });
});

test("runScript() tells of each test of a script whether its assertions hold", async () => {
  const setUp = `CREATE STREAM s (k INT KEY, v INT) WITH (kafka_topic='s', value_format='AVRO');
    CREATE TABLE t AS SELECT k, SUM(v) AS total FROM s GROUP BY k HAVING SUM(v) < 5;
    INSERT INTO s (k, v, ROWTIME) VALUES (1, 2, 7), (1, 3, 8);`;
  const script = `-- A head comment.
--@test: holds
RUN SCRIPT 'set-up.sql';
ASSERT TABLE t (k INT PRIMARY KEY, total INT) WITH (kafka_topic='T', value_format='avro');
ASSERT VALUES t (ROWTIME, total) VALUES (7, 2);
ASSERT NULL VALUES t (k) KEY (1);
--@test: does not hold
RUN SCRIPT 'set-up.sql'; ASSERT VALUES t VALUES (1, 3);
--@test: is refused
--@expected.message: does not exist
DROP STREAM s;`;
  expect(await runScript(script, { readScript: async () => setUp })).toEqual([
    { name: "holds", line: 2 },
    {
      name: "does not hold",
      line: 7,
      failure: "Wanted TOTAL = 3, found 2\n  in: ASSERT VALUES t VALUES (1, 3);",
    },
    { name: "is refused", line: 9 },
  ]);
});

test.each(["JSON", "AVRO"])(
  "a DECIMAL that rounds up to one more digit reaches the next query in %s",
  async (format) => {
    const sandbox = await shopWith(`
    CREATE STREAM prices (price DECIMAL(4, 2)) WITH (kafka_topic='prices', value_format='${format}', partitions=1);
    CREATE STREAM rounded AS SELECT ROUND(price), ROUND(price, 1), CEIL(price), FLOOR(-price) FROM prices;
    CREATE STREAM out WITH (value_format='JSON') AS SELECT * FROM rounded;
    INSERT INTO prices VALUES (99.99);`);
    expect(rows(sandbox).join()).toEndWith("[100,100.00,100.00,-100.00]");
  },
);

test("JSON may begin with a byte order mark", async () => {
  const sandbox = await shopWith("CREATE STREAM out AS SELECT * FROM payments;");
  await sandbox.write([{ ...record("payments", 1, null), value: '\ufeff{"paid":5}' }]);
  expect(rows(sandbox)).toEqual(["[1] [5]"]);
});

test("a misspelled aggregate is told as an unknown function", async () => {
  const work = shopWith("CREATE TABLE out AS SELECT id, SUMM(paid) FROM payments GROUP BY id;");
  expect(await refusalOf(work)).toContain("'SUMM'");
});

test("the samples of docs/sql-language.md run", async () => {
  const page = await Bun.file(new URL("../../docs/sql-language.md", import.meta.url)).text();
  const [first, view, script] = [...page.matchAll(/```sql\n(.*?)```/gs)].map(
    ([, sample]) => sample,
  );
  const sandbox = new Sandbox();
  await sandbox.run(first + view);
  expect(rows(sandbox, "REVENUE")).toEqual(["[PT] [19.90]"]);
  expect(sandbox.views.get("CUSTOMERS_BY_ORDERS")!.size).toBe(1);
  expect(await runScript(script)).toEqual([{ name: "sums by customer", line: 1 }]);
});

test("a row that a filter by the clock once let through can still be deleted", async () => {
  let now = 0;
  const select = "SELECT * FROM customers WHERE id > UNIX_TIMESTAMP()";
  const environment = { clock: { now: () => now, random: () => 0 } };
  const sandbox = await shopWith(`CREATE VIEW out AS ${select};`, { environment });
  const pushed = await sandbox.push(`${select} EMIT CHANGES`);
  await sandbox.write([record("customers", 1, { country: "PT" })]);
  now = 9;
  await sandbox.write([record("customers", 1, null)]);
  expect(sandbox.views.get("OUT")!.size).toBe(0);
  expect(pushed.map(({ deleted }) => deleted)).toEqual([false, true]);
});

test.each(["m", "STRUCT(s := ARRAY[MAP('k' := m)])"])(
  "%s is one key in whichever order a map has its entries",
  async (key) => {
    const sandbox = new Sandbox();
    await sandbox.run(`
    CREATE TABLE t (id INT PRIMARY KEY, m MAP<STRING, INT>) WITH (kafka_topic='t', format='JSON', partitions=1);
    CREATE VIEW counts AS SELECT ${key} AS k, COUNT(*) AS n FROM t GROUP BY ${key};
    CREATE TABLE out AS SELECT id, n FROM t JOIN counts ON ${key} = k;
    INSERT INTO t VALUES (1, MAP('a' := 1, 'b' := 2)), (2, MAP('b' := 2, 'a' := 1));`);
    expect(sandbox.views.get("COUNTS")!.size).toBe(1);
    expect(rows(sandbox)).toContain("[2] [2]");
  },
);

const hourly = (more: string): string =>
  `SELECT id, COUNT(*) AS n FROM payments WINDOW TUMBLING (SIZE 1 HOUR${more}) GROUP BY id`;

test.each([
  ["SELECT id, n FROM kept", 5],
  [`SELECT b.n FROM (${hourly("")}) a RIGHT JOIN kept b ON a.id = b.id`, 5],
  [hourly(""), 2],
])("of a window a day for five days, %s keeps %d", async (select, count) => {
  const sandbox = await shopWith(`
    CREATE TABLE kept AS ${hourly(", RETENTION 30 DAYS")};
    CREATE VIEW out AS ${select};`);
  for (let day = 0; day < 5; day++)
    await sandbox.write([record("payments", 1, { paid: 1 }, day * 86_400_000)]);
  expect(sandbox.views.get("OUT")?.size).toBe(count);
});

test("a push query has a key for each row: two for the NULL groups of a FULL JOIN, one for both zeros", async () => {
  const sandbox = await shopWith(`
    CREATE TABLE d (k DOUBLE PRIMARY KEY, n INT) WITH (kafka_topic='d', format='JSON', partitions=1);`);
  const groups = await sandbox.push(`WITH g AS (SELECT paid FROM payments GROUP BY paid)
    SELECT * FROM g a FULL JOIN g b ON a.paid = b.paid EMIT CHANGES`);
  const zeros = await sandbox.push("SELECT * FROM d EMIT CHANGES");
  await sandbox.run(
    "INSERT INTO payments VALUES (1, NULL); INSERT INTO d VALUES (0E0, 1), (-0E0, 2)",
  );
  expect([groups, zeros].map((all) => new Set(all.map(({ key }) => key)).size)).toEqual([2, 1]);
});
