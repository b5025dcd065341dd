// SQL on real nodes: statements, the life of their queries, and what a node's death does to them.

import { expect, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import type { CursorLine } from "../../edge/contract/sql-lines.ts";
import { startBroker, startCluster } from "../../src/testing/index.ts";
import { runArgs } from "../cli/memory-terminal.ts";
import { eventually, scratchFolder } from "../connect/rest.ts";
import { orders, revenue, sqlAt } from "./node-sql.ts";

const insert = (...rows: string[]): string =>
  `INSERT INTO orders VALUES ${rows.map((row) => `(${row})`).join()};`;

test("a table is made, followed and asked; the node of its query dies, and the totals are right", async () => {
  await using cluster = await startCluster();
  await sqlAt(cluster.node(1).url).rows(`${orders} ${revenue} ${insert("'ann', 5", "'bob', 7")}`);
  const [[, state, , owner]] = await sqlAt(cluster.node(2).url).rows("SHOW QUERIES");
  expect(state).toBe("RUNNING");
  const survivor = cluster.node(((owner as number) % 3) + 1);
  const sql = sqlAt(survivor.url);
  let url = cluster.node(owner as number).url;
  const moving = sqlAt(() => url);
  await moving.rows("SET 'auto.offset.reset' = 'earliest'");
  await using pushed = await moving.follow("SELECT customer, total FROM orders EMIT CHANGES");
  await pushed.rows(2);
  await sql.until("SELECT * FROM revenue ORDER BY total DESC", [
    ["bob", 7],
    ["ann", 5],
  ]);

  url = survivor.url;
  await cluster.kill(owner as number);
  await survivor.send("orders", { key: "ann", value: { total: 10 } });
  await sql.until("SELECT * FROM revenue ORDER BY total DESC", [
    ["ann", 15],
    ["bob", 7],
  ]);
  expect((await pushed.rows(3)).map(String).sort()).toEqual(["ann,10", "ann,5", "bob,7"]);
  expect(pushed.lines.flatMap((line) => ("statement" in line ? [line.from] : []))).toEqual([
    "earliest",
    "cursor",
  ]);
}, 120_000);

test("of nodes that make one name at once, one succeeds; other names are all made", async () => {
  await using cluster = await startCluster();
  const all = cluster.nodes.map(({ url }) => sqlAt(url));
  await all[0].rows(orders);
  const outcomes = await Promise.all(
    all.map((sql, at) =>
      sql
        .rows(
          `CREATE TYPE t${at} AS INT; CREATE VIEW same AS SELECT ${at} + COUNT(*) AS n FROM orders`,
        )
        .then(() => "made", String),
    ),
  );
  expect(outcomes.filter((outcome) => outcome === "made")).toHaveLength(1);
  expect(outcomes.filter((outcome) => /invalid_sql.*exists/.test(outcome))).toHaveLength(2);
  expect(await all[1].rows("SHOW TYPES")).toHaveLength(3);
  expect(await all[2].rows("SHOW QUERIES")).toHaveLength(1);
}, 120_000);

test("a query and INSERT fail while their topic is deleted, and no result is lost", async () => {
  await using broker = await startBroker();
  const sql = sqlAt(broker.url);
  const { admin } = connect(broker.url);
  await sql.rows(`${orders} ${revenue}`);
  await admin.deleteTopic("REVENUE");
  await sql.rows(insert("'ann', 5"));
  await eventually(
    () => sql.rows("SHOW QUERIES"),
    (rows) => /"REVENUE".*cleanup.policy=compact/.test(String(rows)),
  );
  await admin.createTopic("REVENUE");
  await sql.until("SELECT total FROM revenue", [[5]]);
  await admin.deleteTopic("orders");
  expect(await sql.rows(insert("'ann', 1")).catch(String)).toMatch(
    /unknown_topic_or_partition: Unknown topic "orders".*former partitions/,
  );
  expect(await sql.rows("PRINT orders").catch(String)).toMatch(
    /^Error: unknown_topic_or_partition: Unknown topic "orders"/,
  );
}, 120_000);

test("a query is paused, resumed and dropped; its name then starts from nothing, and nothing is left behind", async () => {
  await using broker = await startBroker();
  const sql = sqlAt(broker.url);
  await sql.rows(`${orders} ${revenue} ${insert("'ann', 5")}`);
  await sql.until("SELECT total FROM revenue", [[5]]);
  const [[id]] = await sql.rows("PAUSE ALL; SHOW QUERIES");
  await eventually(
    () => sql.rows("SHOW QUERIES"),
    ([[, state]]) => state === "PAUSED",
  );
  await sql.rows(insert("'ann', 1"));
  expect(await sql.rows("SELECT total FROM revenue")).toEqual([[5]]);
  await sql.rows(`RESUME ${String(id)}`);
  await sql.until("SELECT total FROM revenue", [[6]]);
  expect(await sql.refusal("DROP STREAM orders")).toContain("CASCADE would also drop");

  await sql.rows(
    "DROP TABLE revenue DELETE TOPIC; CREATE TABLE revenue AS SELECT customer, COUNT(*) AS n FROM orders GROUP BY customer",
  );
  await sql.until("SELECT n FROM revenue", [[2]]);
  await sql.rows("TERMINATE ALL");
  expect(await sql.refusal("SELECT n FROM revenue")).toContain("No query keeps the rows");
  const topics = await sql.rows("SHOW ALL TOPICS");
  expect(topics.map(([name]) => name as string).filter((name) => !name.startsWith("_"))).toEqual([
    "REVENUE",
    "orders",
  ]);
}, 120_000);

test("replacing a paused query says that it runs again", async () => {
  await using broker = await startBroker();
  const sql = sqlAt(broker.url);
  const replacing = revenue.replace("CREATE", "CREATE OR REPLACE");
  await sql.rows(`${orders} ${revenue} PAUSE ALL; ${insert("'ann', 5")}`);
  const answer = await (await sql.post({ sql: `${replacing} ${replacing}` })).text();
  expect(answer.match(/CTAS_REVENUE_\d+ was paused, and is resumed/g)).toHaveLength(1);
  await sql.until("SELECT total FROM revenue", [[5]]);
}, 120_000);

test("a query that fails stops no other, and a record that cannot be read is told of", async () => {
  await using broker = await startBroker();
  const sql = sqlAt(broker.url);
  await broker.createTopic("tiny", { configs: { "max.message.bytes": "200" } });
  await sql.rows(
    `${orders} ${revenue} CREATE STREAM tiny WITH (KAFKA_TOPIC='tiny') AS SELECT customer, RPAD('x', total, 'x') AS long FROM orders`,
  );
  await using pushed = await sql.follow("SELECT total FROM orders EMIT CHANGES");
  await broker.send("orders", [
    { key: "ann", value: "no JSON" },
    { key: "ann", value: { total: 5_000 } },
  ]);
  await sql.until("SELECT total FROM revenue", [[5_000]]);
  const problems = async () =>
    (await sql.rows("SHOW QUERIES")).map((row) => String(row.at(-1))).join("\n");
  await eventually(problems, (text) => /Cannot process.*\n.*left out/.test(text));
  const [stuck] = await eventually(
    () => sql.rows("SHOW QUERIES"),
    ([row]) => row[1] !== "RUNNING",
  );
  expect(stuck.at(-2)).toBeNull();
  await pushed.rows(1);
  expect(JSON.stringify(pushed.lines)).toContain('"warning":"A record was left out');
}, 120_000);

test("each query of a script counts only the records that it has left out itself", async () => {
  await using broker = await startBroker();
  const sql = sqlAt(broker.url);
  await sql.rows(orders);
  await broker.send("orders", { key: "ann", value: "no JSON" });
  const answer = await sql.post({ sql: "SELECT * FROM orders; SELECT * FROM orders" });
  expect((await answer.text()).match(/[^"]*left out/g)).toEqual([
    "A record was left out",
    "A record was left out",
  ]);
}, 120_000);

test("parameters are values; a refusal has its code and place; events carry the cursor as their id", async () => {
  await using broker = await startBroker();
  const sql = sqlAt(broker.url);
  await sql.rows(`${orders} ${revenue}`);
  await (
    await sql.post({ sql: "INSERT INTO orders VALUES (?, ?)", params: ["'; DROP", 3] })
  ).text();
  await sql.until("SELECT * FROM revenue", [["'; DROP", 3]]);
  const asked = await sql.post({
    sql: "SELECT total FROM revenue WHERE customer = :who",
    params: { who: "'; DROP" },
  });
  expect(await asked.text()).toContain('{"row":[3]}\n{"done":true,"count":1}\n');
  expect(await (await sql.post({ sql: "SELECT\n  FROM x" })).json()).toMatchObject({
    status: 400,
    code: "invalid_sql",
    reason: "syntax",
    line: 2,
  });
  for (const request of [
    { sql: "SELECT * FROM revenue WHERE total = ?", params: [2 ** 60] },
    { sql: `SHOW TOPICS${" ".repeat(70_000)}` },
    { sql: "SET 'no.such' = '1'" },
    { sql: "SELECT * FROM orders EMIT CHANGES", cursor: "WzEsWzFdXQ" },
  ])
    expect(await (await sql.post(request)).json()).toMatchObject({ code: "invalid_sql" });
  expect(await sql.rows("SELECT * FROM ordres").catch(String)).toContain(
    "invalid_sql: ORDRES does not exist. SHOW STREAMS",
  );
  const events = await fetch(`${broker.url}/v1/sql`, {
    method: "POST",
    headers: { accept: "text/event-stream", "content-type": "application/json" },
    body: JSON.stringify({
      sql: "SELECT total FROM orders EMIT CHANGES LIMIT 1",
      properties: { "auto.offset.reset": "earliest" },
    }),
  }).then((answer) => answer.text());
  expect(events).toMatch(
    /^data: \{"statement".*\n\nid: [\w-]+\ndata: \{"cursor".*data: \{"row":\[3\]\}\n\ndata: \{"done"/s,
  );
}, 120_000);

test("behind a closed pipe rivulet sql succeeds only at its last statement", async () => {
  await using broker = await startBroker();
  const run = (sql: string) => runArgs(["sql", "-e", sql, "--url", broker.url], { writesMax: 0 });
  const live = "SELECT * FROM orders EMIT CHANGES;";
  expect(await run(`${orders}; ${live}; -- the end`)).toMatchObject({ code: 0 });
  for (const first of [live, "SHOW STREAMS;"])
    expect(await run(`${first} DROP STREAM orders`)).toMatchObject({
      code: 1,
      err: expect.stringContaining("1 statement after it may not have run"),
    });
}, 120_000);

test("rivulet sql runs a script of any length, shows tables, and draws a push query in its place", async () => {
  await using broker = await startBroker();
  const run = (args: string[], options = {}) =>
    runArgs(["sql", ...args, "--url", broker.url], options);
  const padded = [30_000, 40_000, 40_000].map(
    (chars) => `-- ${"-".repeat(chars)}\n${insert("'ann', 1")}\n`,
  );
  const long = `${orders}\n${revenue}\n${padded.join("")}SELEKT;`;
  expect(await run([], { input: long })).toMatchObject({
    code: 1,
    err: expect.stringContaining("Line 9"),
  });
  await sqlAt(broker.url).rows(insert("'b\x1bob', 9007"));
  await sqlAt(broker.url).until("SELECT total FROM revenue ORDER BY total", [[3], [9007]]);
  const table = "CUSTOMER   TOTAL\n--------   -----\nann        3\nb\\u001bob  9007\n";
  expect(await run(["-e", "SELECT * FROM revenue ORDER BY total"])).toEqual({
    code: 0,
    out: table,
    err: "(2 rows)",
  });
  const exact = await run(["--json", "-e", "SELECT 9007199254740993 AS n FROM revenue LIMIT 1"]);
  expect(exact.out).toBe('{"N":9007199254740993}\n');
  const live = "SET 'auto.offset.reset'='earliest'; SELECT * FROM orders EMIT CHANGES LIMIT 4";
  const drawn = await run(["-e", live], { screen: { columns: 40, rows: 8 } });
  expect(drawn.out).toContain("\x1b[2F");
  expect(drawn.out).toContain("(the last 2 of 4 rows)");
  expect((await run(["export", "orders", "--to", "flink"])).out).toContain("'topic' = 'orders'");
}, 120_000);

test.each([
  ["flink", "'properties.bootstrap.servers'"],
  ["risingwave", "properties.bootstrap.server"],
])("a node without peers exports its Kafka address to %s", async (to, setting) => {
  await using broker = await startBroker();
  await sqlAt(broker.url).rows(orders);
  const { out } = await runArgs(["sql", "export", "--to", to, "--url", broker.url]);
  expect(out).toContain(`${setting} = '${broker.kafka}'`);
});

test("rivulet sql test needs no node, and a node takes functions from its plugins", async () => {
  using folder = scratchFolder();
  const file = `${folder.path}/a.sql`;
  const script = (total: number) =>
    `${orders} ${revenue} ${insert("'a', 2")} ASSERT VALUES revenue (customer, total) VALUES ('a', ${total});`;
  await Bun.write(file, `--@test: right\n${script(2)}\n--@test: wrong\n${script(3)}`);
  expect(await runArgs(["sql", "test", file])).toMatchObject({
    code: 1,
    out: expect.stringMatching(/wrong.*1 passed, 1 failed/s),
  });
  expect(await runArgs(["sql", "test", file], { writesMax: 0 })).toMatchObject({ code: 1 });

  const define = Bun.resolveSync("../../src/sql/functions/define.ts", import.meta.dir);
  await Bun.write(
    `${folder.path}/functions/twice.ts`,
    `import { defineFunction } from ${JSON.stringify(define)};
     export const twice = defineFunction({ name: "TWICE", args: ["INTEGER"], returns: "INTEGER", call: (n) => 2 * n });`,
  );
  await Bun.write(`${folder.path}/functions/broken.ts`, 'import "./missing.ts";');
  await using broker = await startBroker({ jobs: { plugins: folder.path } });
  const sql = sqlAt(broker.url);
  await sql.rows(
    `${orders} CREATE VIEW v AS SELECT SUM(TWICE(total)) AS n FROM orders; ${insert("'a', 2")}`,
  );
  await sql.until("SELECT TWICE(n) FROM v", [[8]]);
  for (const query of ["SELECT THRICE(n) FROM v", "SELECT THRICE(total) FROM orders"])
    expect(await sql.rows(query).catch(String)).toContain("Cannot load the plugin broken.ts");
}, 120_000);

test("a record with a schema is read, also where its bytes happen to be UTF-8; a schema that does not fit is refused", async () => {
  await using broker = await startBroker();
  const sql = sqlAt(broker.url);
  for (const format of ["AVRO", "PROTOBUF", "JSON_SR"]) {
    const made = `CREATE STREAM ${format}S (n INT) WITH (KAFKA_TOPIC='${format}', VALUE_FORMAT='${format}', PARTITIONS=1)`;
    const inserted = `INSERT INTO ${format}S VALUES (1), (1000)`;
    expect(await sql.rows(`${made}; ${inserted}; SELECT n FROM ${format}S`)).toEqual([[1], [1000]]);
  }
  const misfit = `CREATE STREAM misfit (n STRING) WITH (KAFKA_TOPIC='AVRO', VALUE_FORMAT='AVRO'); INSERT INTO misfit VALUES ('x')`;
  expect(await sql.refusal(misfit)).toContain("invalid_sql: The schema registry answered 409");
}, 120_000);

test("a push query over a table gives its rows first, unless it is told to begin at the latest; so it does after a restart", async () => {
  await using broker = await startBroker();
  const [sql, late] = [sqlAt(broker.url), sqlAt(broker.url)];
  await sql.rows(`${orders} ${revenue} ${insert("'ann', 5")}`);
  await sql.until("SELECT total FROM revenue", [[5]]);
  await late.rows("SET 'auto.offset.reset' = 'latest'");
  await using whole = await sql.follow("SELECT * FROM revenue EMIT CHANGES");
  await using changes = await late.follow("SELECT * FROM revenue EMIT CHANGES");
  expect(await whole.rows(1)).toEqual([["ann", 5]]);
  await sql.rows("CREATE VIEW everything AS SELECT SUM(total) AS total FROM orders");
  await using computed = await sql.follow("SELECT * FROM everything EMIT CHANGES");
  await computed.rows(1);
  await broker.restart();
  await broker.send("orders", { key: "bob", value: { total: 7 } });
  await eventually(
    () => JSON.stringify(computed.lines),
    (text) => text.includes('"row":[12]'),
  );
  expect(await changes.rows(1)).toEqual([["bob", 7]]);
  expect((await whole.rows(3)).map(String).sort()).toEqual(["ann,5", "ann,5", "bob,7"]);
}, 120_000);

test.each([
  ["README.md", [1, 12]],
  ["docs/sql.md", ["bob", 7]],
])(
  "the statements of %s run",
  async (page, row) => {
    await using broker = await startBroker();
    const text = await Bun.file(`${import.meta.dir}/../../${page}`).text();
    const blocks = [...text.matchAll(/^```sql\n(.*?)^```/gms)].map(([, block]) => block);
    await using pushed = await sqlAt(broker.url).follow(blocks.join(""));
    await eventually(
      () => pushed.rows(1),
      (rows) => rows.some((one) => Bun.deepEquals(one, row)),
    );
  },
  120_000,
);

const customers = `CREATE TABLE customers (name STRING PRIMARY KEY, country STRING) WITH (KAFKA_TOPIC='customers', VALUE_FORMAT='JSON', PARTITIONS=1);
  INSERT INTO customers VALUES ('ann', 'de');`;
const oldOrder = (total: number): string =>
  `INSERT INTO orders (ROWTIME, customer, total) VALUES (${Date.now() - 3 * 86_400_000}, 'ann', ${total});`;

test("a table that is only looked up closes no window of the stream, though its rows are younger", async () => {
  await using broker = await startBroker();
  const sql = sqlAt(broker.url);
  await sql.rows(`${orders} ${customers} CREATE TABLE daily AS SELECT country, SUM(total) AS total
    FROM orders JOIN customers ON customer = name WINDOW TUMBLING (SIZE 1 DAY) GROUP BY country`);
  const counts = async () => (await sql.rows("SHOW QUERIES"))[0].slice(4, 7);
  // A report takes the second after which the stream is idle.
  await eventually(counts, ([records]) => records === 1);
  await sql.rows("INSERT INTO customers VALUES ('bob', 'fr')");
  await eventually(counts, ([records]) => records === 2);
  await sql.rows(oldOrder(5));
  expect(await eventually(counts, ([records]) => records === 3)).toEqual([3, 0, 0]);
  expect(await sql.rows("SELECT total FROM daily")).toEqual([[5]]);
}, 120_000);

test("a resumed push query finds the rows that its table had, and tells of records that were deleted meanwhile", async () => {
  await using broker = await startBroker();
  const sql = sqlAt(broker.url);
  await sql.rows(`${orders.replace("PARTITIONS=2", "PARTITIONS=1")} ${customers}`);
  const query =
    "SELECT total, country FROM orders LEFT JOIN customers ON customer = name EMIT CHANGES LIMIT 2";
  const first = await sql.follow(query);
  await sql.rows(insert("'ann', 1"));
  await eventually(
    () => first.lines,
    (lines) => lines.some((line) => "row" in line) && "cursor" in lines.at(-1)!,
  );
  await first[Symbol.asyncDispose]();
  await sql.rows(`${oldOrder(2)} ${oldOrder(3)}`);
  // Each INSERT takes two offsets: its record, and the marker of its commit.
  await connect(broker.url).admin.deleteRecords("orders", { partition: 0, before: 4 });

  // As long as that of 10,000 partitions.
  const place = Buffer.from((first.lines.at(-1) as CursorLine).cursor, "base64url").toString();
  const cursor = Buffer.from(place.padEnd(100_000)).toString("base64url");
  const resumed = await (await sql.post({ sql: query, cursor })).text();
  expect(resumed).toContain('{"row":[3,"de"]}');
  expect(resumed).toContain(" to 3 of orders-0 were deleted before they were read");
}, 120_000);

test("under one Idempotency-Key a script that changes something runs once, at whichever nodes; a question runs again", async () => {
  await using cluster = await startCluster();
  const sql = sqlAt(cluster.node(1).url);
  await sql.rows(orders);
  const post = async (node: number, text: string): Promise<string> => {
    const answer = await fetch(`${cluster.node(node).url}/v1/sql`, {
      method: "POST",
      headers: { "content-type": "application/json", "idempotency-key": "k" },
      body: JSON.stringify({ sql: text }),
    });
    return await answer.text();
  };
  const script = `SHOW STREAMS; ${insert("UUID(), 1")} ${insert("NULL, 2")}`;
  const answers = await Promise.all([1, 2, 3].map((node) => post(node, script)));
  const repeats = answers.filter((text) => !text.includes("Inserted"));
  const refused = { code: "idempotency_key_reused", sideEffects: "unknown", retryable: false };
  expect(repeats.map((text) => JSON.parse(text))).toMatchObject([refused, refused]);
  expect(await post(2, "SELECT * FROM orders")).toContain('"count":2');
}, 120_000);
