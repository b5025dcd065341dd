// What a pull query says of tables that are no longer filled.

import { expect, test } from "bun:test";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { startBroker } from "../../src/testing/index.ts";
import { eventually } from "../connect/rest.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { orders, sqlAt } from "./node-sql.ts";

const view = "VIEW sums AS SELECT SUM(total) AS total FROM orders;";
const select = "SELECT total FROM sums";

/** Asks until the answer is so. */
const answered = (sql: ReturnType<typeof sqlAt>, isSo: (text: string) => boolean) =>
  eventually(async () => await (await sql.post({ sql: select })).text(), isSo);
const warns = (text: string): boolean => text.includes('"warning"');

test("a view that was made before auth was on warns that it is old, and the cure that it names works", async () => {
  const storage = { memory: createMemoryStore() };
  {
    await using open = await startSecureNode({ storage, auth: { mode: "off" } });
    await sqlAt(open.url).rows(`${orders} CREATE ${view} INSERT INTO orders VALUES ('a', 1)`);
    await sqlAt(open.url).until(select, [[1]]);
  }
  await using node = await startSecureNode({ storage });
  const sql = sqlAt(node.url, node.admin);
  await sql.rows("INSERT INTO orders VALUES ('a', 2)");
  const told = await answered(sql, warns);
  expect(told).toMatch(/"row":\[1\][^]*may be old.*ANONYMOUS.*CREATE OR REPLACE/);

  await node.allow("ray", "read", "topic", "view.sums");
  const reader = sqlAt(node.url, await node.keyOf("ray"));
  expect(await answered(reader, warns)).not.toMatch(/ANONYMOUS|orders|SUMS_/);

  await sql.rows(`CREATE OR REPLACE ${view}`);
  await answered(sql, (text) => text.includes('"row":[3]') && !warns(text));
}, 120_000);

test("so does a view of a stream whose query fails", async () => {
  await using broker = await startBroker();
  const sql = sqlAt(broker.url);
  await broker.createTopic("tiny", { configs: { "max.message.bytes": "200" } });
  await sql.rows(`${orders}
    CREATE STREAM tiny WITH (KAFKA_TOPIC='tiny') AS SELECT *, RPAD('x', total, 'x') AS long FROM orders;
    CREATE ${view.replace("orders", "tiny")} INSERT INTO orders VALUES ('a', 5000)`);
  expect(await answered(sql, warns)).toMatch(/CSAS_TINY.*Cannot process/);
}, 120_000);

test("a view whose topic was made anew is not promised to go on by itself", async () => {
  await using broker = await startBroker();
  const sql = sqlAt(broker.url);
  await sql.rows(`${orders} CREATE ${view} INSERT INTO orders VALUES ('a', 1)`);
  await sql.until(select, [[1]]);
  await fetch(`${broker.url}/v1/topics/orders`, { method: "DELETE" });
  await broker.createTopic("orders");
  const told = await answered(sql, (text) => text.includes("dropped and made again"));
  expect(told).toContain("Unless it must be made again, it goes on by itself");
}, 120_000);

test("a view whose query has not started is not ready, rather than unknown (ksql 6249)", async () => {
  await using broker = await startBroker();
  const sql = sqlAt(broker.url);
  // The query cannot make its topic view.sums beside this one.
  await broker.createTopic("view_sums");
  await sql.rows(orders);
  expect(await (await sql.post({ sql: `CREATE ${view}` })).text()).toContain("has not started yet");
  expect(await (await sql.post({ sql: select })).json()).toMatchObject({
    code: "view_unavailable",
    retryable: true,
    detail: expect.stringMatching(/SUMS.*SHOW QUERIES/),
  });
}, 120_000);

test("a query's problems, which may quote records, are only for who may read its inputs", async () => {
  await using node = await startSecureNode();
  const sql = sqlAt(node.url, node.admin);
  await node.allow("eve", "describe", "topic", "*");
  await node.allow("eve", "read", "topic", "view.sums");
  const eve = sqlAt(node.url, await node.keyOf("eve"));
  const queriesFor = async (who: typeof sql) => String(await who.rows("SHOW QUERIES"));
  await sql.rows(`${orders} CREATE ${view}`);
  const records = [{ key: "a", value: "planted" }];
  await node.send(node.admin, "POST /v1/topics/orders/records", { records });
  await eventually(
    () => queriesFor(sql),
    (text) => text.includes("planted"),
  );
  expect(await queriesFor(eve)).toMatch(/^(?!.*planted).*hidden/s);

  await node.send(node.admin, "DELETE /v1/topics/orders");
  expect(await answered(eve, warns)).toMatch(/fails \(hidden/);
  await node.allow("eve", "read", "topic", "orders");
  expect(await answered(eve, warns)).not.toContain("hidden");
}, 120_000);
