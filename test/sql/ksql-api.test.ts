// ksqlDB's REST API, as its clients use it. Its own cases are run by rest-cases.ts.

import { afterAll, expect, spyOn, test } from "bun:test";
import { once } from "node:events";
import { request, type IncomingMessage } from "node:http";
import { ScriptCall } from "../../edge/server/sql/script-call.ts";
import { limits } from "../../src/limits.ts";
import { Script } from "../../src/sql/server/script.ts";
import { StoredCatalogue } from "../../src/sql/server/stored-catalogue.ts";
import { startBroker } from "../../src/testing/index.ts";
import { eventually } from "../connect/rest.ts";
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

/** Without the empty lines that keep a slow answer alive. */
const filled = (text: string): string => text.replaceAll(/^\n/gm, "");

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

test("EXPLAIN of a query's id tells its sources from its sink", async () => {
  const [{ queries }] = await (await post("/ksql", { ksql: "SHOW QUERIES;" })).json();
  const { id } = queries[0];
  const fields = [{ name: "CUSTOMER", type: "KEY" }, { name: "TOTAL" }];
  expect(await (await post("/ksql", { ksql: `EXPLAIN ${id};` })).json()).toMatchObject([
    { queryDescription: { id, sources: ["ORDERS"], sinks: ["REVENUE"], fields } },
  ]);
}, 60_000);

test("a query comes in each of the three forms, and PRINT as lines", async () => {
  const sql = "SELECT * FROM revenue;";
  const head = {
    queryId: null,
    columnNames: ["CUSTOMER", "TOTAL"],
    columnTypes: ["STRING", "INTEGER"],
  };
  expect(filled(await (await post("/query-stream", { sql })).text())).toBe(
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
    /^\n+rowtime: 2\S+ \S+ Z, key: ann, value: \{"TOTAL":5\}, partition: \d\n$/,
  );
}, 60_000);

test("times in rows are texts, but in a STRUCT, beyond the calendar, and at /v1/sql", async () => {
  const time = "FROM_UNIXTIME(12343335)";
  const columns = `${time}, FROM_DAYS(1), CAST(${time} AS TIME), MAP('a' := ARRAY[${time}, NULL]), STRUCT(a := ${time}), FROM_DAYS(100000001)`;
  const text = "1970-01-01T03:25:43.335";
  const row = [text, "1970-01-02", "03:25:43", { a: [text, null] }, { A: 12_343_335 }, 100_000_001];
  for (const source of ["revenue", "orders"]) {
    const sql = `SELECT ${columns} FROM ${source} LIMIT 1;`;
    expect(await (await post("/query-stream", { sql })).text()).toContain(JSON.stringify(row));
  }
  expect(await sqlAt(broker.url).rows(`SELECT ${time} FROM revenue LIMIT 1`)).toEqual([
    [12_343_335],
  ]);
}, 60_000);

test("rows of /inserts-stream are acknowledged up to a bad one, and reach a push query, which is closed by its id", async () => {
  const create =
    "CREATE STREAM big (id BIGINT, tags MAP<STRING, INT>) WITH (KAFKA_TOPIC='big', VALUE_FORMAT='JSON', PARTITIONS=1);";
  await post("/ksql", { ksql: create });
  const pushed = (await post("/query-stream", { sql: "SELECT * FROM big EMIT CHANGES;" }))
    .body!.pipeThrough(new TextDecoderStream())
    .pipeThrough(
      new TransformStream<string, string>({
        transform(text, to) {
          if (filled(text) !== "") to.enqueue(filled(text));
        },
      }),
    )
    .getReader();
  const { queryId } = JSON.parse((await pushed.read()).value!) as { queryId: string };
  const acks = await post(
    "/inserts-stream",
    '{"target":"big"}\n{"id":9007199254740993,"tags":{"a":1}}\n{"nothing":1}\n{"id":2}',
  );
  expect(filled(await acks.text())).toMatch(
    /^\{"status":"ok","seq":0\}\n\{"status":"error","seq":1,.*nothing.*\n$/,
  );
  expect((await pushed.read()).value).toBe('[9007199254740993,{"a":1}]\n');
  expect((await post("/close-query", { queryId })).status).toBe(200);
  expect((await pushed.read()).done).toBe(true);
  expect((await post("/close-query", { queryId })).status).toBe(400);
}, 60_000);

/** Through a proxy: two rows, each once the one before is stored, then the rest. `isEarly`: the answer began before that. */
async function insertInTwo(name: string, rest: string) {
  const ksql = `CREATE STREAM ${name} (id INT) WITH (KAFKA_TOPIC='${name}', VALUE_FORMAT='JSON', PARTITIONS=1);`;
  await post("/ksql", { ksql });
  const sending = request(`${broker.url}/compat/ksql/inserts-stream`, {
    method: "POST",
    headers: { "x-forwarded-for": "192.0.2.1" },
  });
  const answered = once(sending, "response") as Promise<[IncomingMessage]>;
  sending.write(`{"target":"${name}"}\n{"id":0}\n`);
  await broker.waitFor(name, 1);
  // An answer that goes on beside the body has acknowledged the first row before the second is read.
  sending.write('{"id":0}\n');
  const stored = broker.waitFor(name, 2);
  const isEarly = await Promise.race([answered.then(() => true), stored.then(() => false)]);
  sending.end(rest);
  const lines = (await Array.fromAsync((await answered)[0])).join("").trim().split(/\n+/);
  return { isEarly, acks: lines.map((line) => JSON.parse(line) as unknown) };
}

const acked = (length: number) => Array.from({ length }, (_, seq) => ({ status: "ok", seq }));

test("through a proxy /inserts-stream answers when all rows have come", async () => {
  const found = await insertInTwo("proxied", '{"id":1}\n'.repeat(2_500));
  expect(found).toEqual({ isEarly: false, acks: acked(2_502) });
}, 60_000);

test("through a proxy the rows before a bad one are acknowledged", async () => {
  const found = await insertInTwo("spoilt", '{"id":1}\n{"nothing":1}\n{"id":2}\n');
  expect(found).toMatchObject({ isEarly: false, acks: [...acked(3), { status: "error", seq: 3 }] });
}, 60_000);

test("ksqlDB's Java client gets the head of the answer before its first row, through a proxy too", async () => {
  const sending = request(`${broker.url}/compat/ksql/inserts-stream`, {
    method: "POST",
    headers: { via: "2.0 proxy", "user-agent": "ksqlDB Java Client v7.6.0" },
  });
  sending.write('{"target":"orders"}\n');
  const [answer] = (await once(sending, "response")) as [IncomingMessage];
  sending.end();
  expect([answer.statusCode, (await Array.fromAsync(answer)).join("")]).toEqual([200, "\n"]);
});

test("/inserts-stream tells a sender who has fallen silent that it reads no more", async () => {
  const { bodyMsMax } = limits;
  using afterwards = new DisposableStack();
  afterwards.defer(() => void Object.assign(limits, { bodyMsMax }));
  // No other timer has this length.
  Object.assign(limits, { bodyMsMax: 77_777 });
  using timers = spyOn(globalThis, "setTimeout");
  const sending = request(`${broker.url}/compat/ksql/inserts-stream`, { method: "POST" });
  sending.write('{"target":"orders"}\n');
  const [answer] = (await once(sending, "response")) as [IncomingMessage];
  const [, [expire]] = await eventually(
    () => timers.mock.calls.filter(([, ms]) => ms === limits.bodyMsMax),
    (silences) => silences.length >= 2,
  );
  (expire as () => void)();
  expect((await Array.fromAsync(answer)).join("")).toMatch(/"status":"error","seq":0,.*40800/);
  sending.destroy();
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

/** To the next request, this is the node's stop. */
function stoppingAt(closing: AbortSignal): Disposable {
  const stack = new DisposableStack();
  const parts = stack.use(spyOn(ScriptCall.prototype, "parts"));
  parts.mockImplementation(function (this: ScriptCall) {
    parts.mockRestore();
    const { services } = this.call;
    stack.adopt({ closing: services.closing }, (before) => void Object.assign(services, before));
    Object.assign(services, { closing });
    return this.parts();
  });
  return stack;
}

const success = [{ commandStatus: { status: "SUCCESS" } }];

test.each([
  ["CREATE STREAM late AS SELECT * FROM orders;", success],
  [
    "CREATE TYPE one AS INT; CREATE TYPE two AS INT;",
    { error_code: 50300, statementText: "CREATE TYPE two AS INT;", entities: success },
  ],
])(
  "a statement that is written as the node stops is called done: %s",
  async (ksql, answer) => {
    const closing = new AbortController();
    using _ = stoppingAt(closing.signal);
    using change = spyOn(StoredCatalogue.prototype, "change");
    change.mockImplementation(function (this: StoredCatalogue, ...given) {
      change.mockRestore();
      closing.abort();
      return this.change(...given);
    });
    expect(await (await post("/ksql", { ksql })).json()).toMatchObject(answer);
  },
  60_000,
);

test.each([
  ["terminate", () => post("/ksql/terminate", {})],
  ["export", () => fetch(`${broker.url}/v1/sql/export`)],
])(
  "what a stop cuts short is no success: %s",
  async (_name, send) => {
    expect((await send()).status).toBe(200);
    using _ = stoppingAt(AbortSignal.abort());
    expect((await send()).status).toBe(503);
  },
  60_000,
);

test.each([
  ["a script", () => post("/ksql", { ksql: "CREATE TYPE never AS INT;" })],
  ["inserts", () => post("/inserts-stream", '{"target":"orders"}\n{"total":1}\n')],
  ["an export", () => fetch(`${broker.url}/v1/sql/export`)],
])(
  "what is given up for a closed sending side is no success: %s",
  async (_name, send) => {
    using parts = spyOn(ScriptCall.prototype, "parts");
    parts.mockImplementation(function (this: ScriptCall) {
      parts.mockRestore();
      Object.defineProperty(this.call.context.request, "signal", { value: AbortSignal.abort() });
      return this.parts();
    });
    expect((await send()).status).toBe(503);
  },
  60_000,
);

test("through a proxy the rows that were stored before a stop are acknowledged", async () => {
  const closing = new AbortController();
  using _ = stoppingAt(closing.signal);
  const sending = request(`${broker.url}/compat/ksql/inserts-stream`, {
    method: "POST",
    headers: { via: "2.0 proxy" },
  });
  const answered = once(sending, "response") as Promise<[IncomingMessage]>;
  using run = spyOn(Script.prototype, "run");
  run.mockImplementation(async function* (this: Script) {
    run.mockRestore();
    yield* this.run();
    closing.abort();
  });
  sending.end('{"target":"orders"}\n{"total":1}\n{"total":2}');
  expect((await Array.fromAsync((await answered)[0])).join("")).toMatch(
    /^\{"status":"ok","seq":0\}\n+\{"status":"error","seq":1,.*50300/,
  );
}, 60_000);

test("a comma in a name does not give a row the columns of its neighbour", async () => {
  const ksql = `CREATE STREAM commas ("A,B" INT, c INT, a INT, "B,C" INT) WITH (KAFKA_TOPIC='commas', VALUE_FORMAT='JSON', PARTITIONS=1);`;
  await post("/ksql", { ksql });
  await post("/inserts-stream", '{"target":"commas"}\n{"A,B":1,"C":2}\n{"A":3,"B,C":4}\n');
  expect((await broker.waitFor("commas", 2))[1].json()).toMatchObject({ A: 3, "B,C": 4 });
}, 60_000);

test("a view's query names one topic, or ksqlDB's Java client refuses the whole answer", async () => {
  const ksql = `CREATE STREAM seen (id INT) WITH (KAFKA_TOPIC='seen', VALUE_FORMAT='JSON', PARTITIONS=1);
    CREATE VIEW sights AS SELECT COUNT(*) AS n FROM seen; SHOW QUERIES; DESCRIBE seen; DROP VIEW sights;`;
  const [, , { queries }, { sourceDescription }] = await (await post("/ksql", { ksql })).json();
  const query = expect.objectContaining({ sinks: ["SIGHTS"], sinkKafkaTopics: [""] });
  expect(queries).toContainEqual(query);
  expect(sourceDescription.readQueries).toEqual([query]);
}, 60_000);

test("a variable keeps the digits of a long", async () => {
  const body = '{"ksql":"SHOW VARIABLES;","sessionVariables":{"id":9007199254740993}}';
  expect(await (await post("/ksql", body)).text()).toContain('"9007199254740993"');
});

test.each(["/query", "/query-stream"])(
  "an array of %s that a stop ends is whole JSON, with the error as its last item",
  async (path) => {
    const sql = "SELECT * FROM orders EMIT CHANGES;";
    const closing = new AbortController();
    using _ = stoppingAt(closing.signal);
    const answer = await post(path, { sql }, "application/json");
    closing.abort();
    const items = (await answer.json()) as object[];
    expect(JSON.stringify(items.at(-1))).toContain('"error_code":50300');
  },
  60_000,
);
