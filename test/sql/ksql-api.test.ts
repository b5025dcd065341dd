// ksqlDB's REST API, as its clients use it. Its own cases are run by rest-cases.ts.

import { afterAll, expect, test } from "bun:test";
import { startBroker } from "../../src/testing/index.ts";
import { orders, revenue, sqlAt } from "./node-sql.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());
await sqlAt(broker.url).rows(`${orders} ${revenue} INSERT INTO orders VALUES ('ann', 5);`);
await sqlAt(broker.url).until("SELECT total FROM revenue", [[5]]);

function post(path: string, body: unknown, accept = "*/*"): Promise<Response> {
  const text = typeof body === "string" ? body : JSON.stringify(body);
  return fetch(`${broker.url}/compat/ksql${path}`, {
    method: "POST",
    headers: { accept },
    body: text,
  });
}

test("/ksql gives an entity a statement, and with an error those that were done", async () => {
  const ksql =
    "CREATE TYPE money AS DECIMAL(9, 2); SHOW TABLES; DESCRIBE revenue; SHOW QUERIES; ASSERT TOPIC orders; DROP TYPE nothing;";
  const answer = await post("/ksql", { ksql });
  expect(answer.status).toBe(400);
  expect(await answer.json()).toMatchObject({
    error_code: 40001,
    statementText: "DROP TYPE nothing;",
    entities: [
      {
        "@type": "currentStatus",
        commandId: "type/`MONEY`/create",
        commandStatus: { status: "SUCCESS" },
      },
      { "@type": "tables", tables: [{ name: "REVENUE", valueFormat: "JSON" }] },
      {
        sourceDescription: {
          fields: [{ name: "CUSTOMER", type: "KEY" }, { schema: { type: "INTEGER" } }],
        },
      },
      { queries: [{ sinks: ["REVENUE"], state: "RUNNING" }] },
      { "@type": "assert_topic", exists: true },
    ],
  });
  expect((await fetch(`${broker.url}/compat/ksql/status/type/%60MONEY%60/create`)).status).toBe(
    200,
  );
  expect(await (await post("/ksql", { ksql: "SELECT * FROM revenue;" })).json()).toMatchObject({
    error_code: 40002,
  });
  expect(
    (await post("/ksql", { ksql: "ASSERT NOT EXISTS TOPIC orders TIMEOUT 1 MILLISECONDS;" }))
      .status,
  ).toBe(417);
}, 60_000);

test("a query comes in each of the three forms, and PRINT as lines", async () => {
  const sql = "SELECT * FROM revenue;";
  const head = {
    queryId: null,
    columnNames: ["CUSTOMER", "TOTAL"],
    columnTypes: ["STRING", "INTEGER"],
  };
  expect(await (await post("/query-stream", { sql })).text()).toBe(
    `${JSON.stringify(head)}\n["ann",5]\n`,
  );
  expect(await (await post("/query-stream", { sql }, "application/json")).json()).toEqual([
    head,
    ["ann", 5],
  ]);
  expect(await (await post("/query", { ksql: sql })).json()).toEqual([
    { header: { queryId: "", schema: "`CUSTOMER` STRING KEY, `TOTAL` INTEGER" } },
    { row: { columns: ["ann", 5] } },
  ]);
  const printed = await post("/query-stream", { sql: "PRINT orders FROM BEGINNING LIMIT 1;" });
  expect(await printed.text()).toMatch(
    /^\nrowtime: 2\S+ \S+ Z, key: ann, value: \{"TOTAL":5\}, partition: \d\n$/,
  );
}, 60_000);

test("rows of /inserts-stream are acknowledged up to a bad one, and reach a push query, which is closed by its id", async () => {
  const create =
    "CREATE STREAM big (id BIGINT, tags MAP<STRING, INT>) WITH (KAFKA_TOPIC='big', VALUE_FORMAT='JSON', PARTITIONS=1);";
  await post("/ksql", { ksql: create });
  const pushed = (await post("/query-stream", { sql: "SELECT * FROM big EMIT CHANGES;" }))
    .body!.pipeThrough(new TextDecoderStream())
    .getReader();
  const { queryId } = JSON.parse((await pushed.read()).value!) as { queryId: string };
  const acks = await post(
    "/inserts-stream",
    '{"target":"big"}\n{"id":9007199254740993,"tags":{"a":1}}\n{"nothing":1}\n{"id":2}',
  );
  expect(await acks.text()).toMatch(
    /^\{"status":"ok","seq":0\}\n\{"status":"error","seq":1,.*nothing.*\n$/,
  );
  expect((await pushed.read()).value).toBe('[9007199254740993,{"a":1}]\n');
  expect((await post("/close-query", { queryId })).status).toBe(200);
  expect((await pushed.read()).done).toBe(true);
  expect((await post("/close-query", { queryId })).status).toBe(400);
}, 60_000);

test("connectors are made, listed and dropped", async () => {
  const ksql = `CREATE SOURCE CONNECTOR gen WITH ("connector.class"='datagen', "kafka.topic"='made', "quickstart"='orders', "iterations"=1);
    SHOW SOURCE CONNECTORS; DESCRIBE CONNECTOR gen; DROP CONNECTOR gen; DROP CONNECTOR IF EXISTS gen;`;
  expect(await (await post("/ksql", { ksql })).json()).toMatchObject([
    { "@type": "connector_info" },
    { connectors: [{ name: "GEN", type: "source" }] },
    { "@type": "connector_description" },
    { "@type": "drop_connector" },
    { "@type": "warning_entity" },
  ]);
}, 60_000);
