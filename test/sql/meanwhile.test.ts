// Statements beside which somebody else changes what they name.

import { expect, spyOn, test } from "bun:test";
import { refuse } from "../../src/errors.ts";
import { ClusterJobs } from "../../src/jobs/cluster-jobs.ts";
import { LocalTasks } from "../../src/jobs/local-tasks.ts";
import { connectorStatement } from "../../src/sql/server/connectors.ts";
import type { WorkerQuestion } from "../../src/sql/server/worker-statements.ts";
import { parseStatements } from "../../src/sql/parser.ts";
import { Pulls } from "../../src/sql/pull.ts";
import { eventually } from "../connect/rest.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { orders, revenue, sqlAt } from "./node-sql.ts";

const named = (name: string) => orders.replaceAll("orders", name);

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

test("a script keeps its Worker while others change what it does not name, and no longer", async () => {
  await using node = await startSecureNode();
  const sql = sqlAt(node.url, node.admin);
  await sql.rows(`${orders} ${named("kept")}`);
  using workers = spyOn(ClusterJobs.prototype, "transient");
  const waiting = await sql.post({
    sql: `ASSERT TOPIC orders; ASSERT TOPIC go TIMEOUT 100 SECONDS; ASSERT TOPIC kept;
      INSERT INTO kept VALUES ('a', 1); INSERT INTO orders VALUES ('a', 2)`,
  });
  const moved = orders.replace("'orders'", "'orders2'");
  await sql.rows(`DROP STREAM orders; ${moved} ${named("go")}`);
  await waiting.text();
  const firsts = workers.mock.calls.map(
    ([, asked]) => (asked as WorkerQuestion).statements[0].text,
  );
  expect(firsts).toEqual([
    expect.stringContaining("ASSERT TOPIC orders"),
    expect.stringContaining("DROP STREAM"),
    expect.stringContaining("INSERT INTO orders"),
  ]);
  expect(await sql.rows("SELECT total FROM kept")).toEqual([[1]]);
  expect(await sql.rows("SELECT total FROM orders")).toEqual([[2]]);
}, 120_000);

test("a query whose state cannot be asked for is not shown as stopped, and its table is served", async () => {
  await using node = await startSecureNode();
  const sql = sqlAt(node.url, node.admin);
  await sql.rows(`${orders} ${revenue}`);
  using status = spyOn(ClusterJobs.prototype, "status");
  status.mockResolvedValue(refuse("node_unreachable", "Not now"));
  expect(await sql.refusal("SHOW QUERIES")).toContain("Not now");
  expect(await sql.rows("SELECT * FROM revenue")).toEqual([]);
  status.mockResolvedValue(refuse("job_not_found", "It was terminated meanwhile"));
  expect((await sql.rows("SHOW QUERIES"))[0]).toContain("STOPPED");
}, 120_000);

const load = (name: string) => `${orders.replaceAll("orders", `${name}_in`)}
  INSERT INTO ${name} WITH (QUERY_ID='LOAD') SELECT * FROM ${name}_in;`;

test("a slow reader hears nothing of another's query that has taken the id of one of its own", async () => {
  await using node = await startSecureNode();
  const sql = sqlAt(node.url, node.admin);
  for (const name of ["orders*", "REVENUE", "view.revenue"])
    await node.allow("eve", "read", "topic", name);
  await sql.rows(`${orders} ${load("orders")} ${revenue}`);
  using lines = spyOn(Pulls.prototype, "lines");
  lines.mockImplementationOnce(async function (this: Pulls, ...asked) {
    lines.mockRestore();
    await sql.rows(`TERMINATE LOAD; ${orders.replaceAll("orders", "hidden")} ${load("hidden")}`);
    await node.send(node.admin, "DELETE /v1/topics/hidden_in");
    await eventually(
      () => sql.rows("SHOW QUERIES"),
      (rows) => String(rows).includes("dropped and made again"),
    );
    return await this.lines(...asked);
  });
  const answer = await sqlAt(node.url, await node.keyOf("eve")).post({
    sql: "SELECT * FROM revenue",
  });
  expect(await answer.text()).toMatch(/^(?!.*hidden).*"done"/s);
}, 120_000);

test("a query's offsets that are under way at its DROP do not make its group again", async () => {
  await using node = await startSecureNode();
  const sql = sqlAt(node.url, node.admin);
  const { groups } = node.node.broker;
  const ask = groups.ask.bind(groups);
  const gate = Promise.withResolvers<void>();
  const held: Promise<unknown>[] = [];
  let groupId = "";
  using _slow = spyOn(groups, "ask").mockImplementation((request, options) => {
    if (request.kind !== "commitOffsets") return ask(request, options);
    ({ groupId } = request as { groupId: string });
    const answer = gate.promise.then(() => ask(request, options));
    held.push(answer);
    return answer;
  });
  await sql.rows(`${orders} INSERT INTO orders VALUES ('a', 1); ${revenue}`);
  await eventually(() => groupId, Boolean);
  // They arrive when somebody waits for the task, or else after the DROP.
  const { find } = Object.getOwnPropertyDescriptors(LocalTasks.prototype);
  using _waits = spyOn(LocalTasks.prototype, "find").mockImplementation(function (
    this: LocalTasks,
    ...task
  ) {
    gate.resolve();
    return find.value!.apply(this, task);
  });
  await sql.rows("DROP TABLE revenue");
  gate.resolve();
  await Promise.all(held);
  expect(groupId).toStartWith("sql.revenue.");
  const again = await ask({ kind: "deleteGroup", groupId }, { where: "anywhere" });
  expect(again).toMatchObject({ code: "group_id_not_found" });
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

const [none, one] = [{}, { C: { info: { name: "C" } } }];
const creation = "CREATE SINK CONNECTOR IF NOT EXISTS c WITH ('a'='b')";

/** Connect refuses the change with that status, and has the second of the lists from then on. */
function refusedWith(status: number, text: string, lists: readonly object[]) {
  let [list] = lists;
  const fetch = async (_path: string, { method }: RequestInit) => {
    if (method === "GET") return Response.json(list);
    list = lists[1];
    return Response.json({ message: "Refused" }, { status });
  };
  const [{ statement }] = parseStatements(text, {});
  return connectorStatement({ client: { fetch } } as never, statement);
}

test.each([
  [creation, [none, one], 409, "The connector C exists"],
  ["DROP CONNECTOR IF EXISTS c", [one, none], 404, "does not exist"],
])("%s does not mind that another came first", async (text, lists, status, message) => {
  expect((await refusedWith(status, text, lists)).message).toContain(message);
});

test("IF NOT EXISTS does not take the 409 of a cluster without room for a connector that exists", async () => {
  expect(await refusedWith(409, creation, [none, none]).catch(String)).toContain("Refused");
});
