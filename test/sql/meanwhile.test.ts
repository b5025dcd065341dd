// Statements beside which somebody else changes what they name.

import { expect, spyOn, test } from "bun:test";
import { refuse } from "../../src/errors.ts";
import { connectorStatement } from "../../src/sql/server/connectors.ts";
import { parseStatements } from "../../src/sql/parser.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { orders, revenue, sqlAt } from "./node-sql.ts";

test("behind a statement that has waited, a script goes by the catalogue as it is then", async () => {
  await using node = await startSecureNode();
  const sql = sqlAt(node.url, node.admin);
  await sql.rows(orders);
  const waiting = await sql.post({
    sql: `ASSERT TOPIC orders; ASSERT TOPIC go TIMEOUT 100 SECONDS;
      INSERT INTO orders VALUES ('a', 1)`,
  });
  const moved = orders.replace("'orders'", "'orders2'");
  await sql.rows(`DROP STREAM orders; ${moved} ${orders.replaceAll("orders", "go")}`);
  expect(await waiting.text()).toContain("Inserted 1 row");
  expect(await sql.rows("SELECT total FROM orders")).toEqual([[1]]);
}, 120_000);

test("TERMINATE ALL deletes the state of the others where that of one cannot be deleted", async () => {
  await using node = await startSecureNode();
  const sql = sqlAt(node.url, node.admin);
  const { topics } = node.node.broker;
  await sql.rows(`${orders} ${revenue} ${revenue.replace("revenue", "sums")}`);
  const deleteTopic = topics.delete.bind(topics);
  using deletion = spyOn(topics, "delete");
  deletion.mockImplementation(async (name, meant) =>
    name === "view.revenue"
      ? refuse("node_unreachable", "Not now")
      : await deleteTopic(name, meant),
  );
  expect(await sql.refusal("TERMINATE ALL")).toContain("Not now");
  expect(topics.named("view.sums")).toBeNull();
}, 120_000);

test.each([
  ["CREATE SINK CONNECTOR IF NOT EXISTS c WITH ('a'='b')", {}, 409, "The connector C exists"],
  ["DROP CONNECTOR IF EXISTS c", { C: { info: { name: "C" } } }, 404, "does not exist"],
])("%s does not mind that another came first", async (text, before, status, message) => {
  const fetch = async (_path: string, { method }: RequestInit) =>
    method === "GET" ? Response.json(before) : Response.json({}, { status });
  const [{ statement }] = parseStatements(text, {});
  const outcome = await connectorStatement({ client: { fetch } } as never, statement);
  expect(outcome.message).toContain(message);
});
