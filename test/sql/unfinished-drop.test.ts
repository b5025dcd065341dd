// A DROP that fails after its write to the catalogue, as when a node falls silent.

import { expect, spyOn, test } from "bun:test";
import { Fault, refuse } from "../../src/errors.ts";
import { startSecureNode } from "../security/secure-node.ts";
import { orders, revenue, sqlAt } from "./node-sql.ts";

test.each([
  ["DROP TABLE revenue", "DROP TABLE revenue"],
  ["DROP TABLE revenue", "DROP TYPE IF EXISTS other; DROP TABLE IF EXISTS revenue"],
  ["TERMINATE ALL", "DROP TABLE revenue"],
])(
  "what a failed %s has left goes with %s (ksql 9960)",
  async (first, second) => {
    await using node = await startSecureNode();
    const sql = sqlAt(node.url, node.admin);
    const { topics } = node.node.broker;
    const left = () =>
      topics
        .list({ prefix: "", after: "", limit: 100, internal: false })
        .items.filter(({ name }) => /^(sql|view)\./.test(name)).length;
    await sql.rows(`${orders} ${revenue} INSERT INTO orders VALUES ('a', 1)`);
    await sql.until("SELECT total FROM revenue", [[1]]);
    {
      using deletion = spyOn(topics, "delete");
      deletion.mockRejectedValue(new Fault("node_unreachable", "It has fallen silent"));
      expect(await sql.refusal(first)).toContain("node_unreachable");
    }
    await sqlAt(node.url, await node.keyOf("ray")).refusal(second);
    expect(left()).toBe(2);

    await sql.refusal(second);
    expect(await sql.refusal("SELECT total FROM revenue")).toContain("does not exist");
    expect(left()).toBe(0);
  },
  120_000,
);

test("a table whose leftovers cannot be deleted leaves the catalogue all the same", async () => {
  await using node = await startSecureNode();
  const sql = sqlAt(node.url, node.admin);
  await sql.rows(`${orders} ${revenue}`);
  using deletion = spyOn(node.node.broker.topics, "delete");
  deletion.mockResolvedValue(refuse("storage_full", "No byte is left"));
  expect(await sql.refusal("TERMINATE ALL")).toContain("No byte is left");
  expect(await sql.refusal("DROP TABLE revenue")).toContain("No byte is left");
  expect(await sql.refusal("DESCRIBE revenue")).toContain("does not exist");
}, 120_000);

test("delete.topic.enable=false keeps a table's topic, and lets it be dropped and made again", async () => {
  await using node = await startSecureNode({ settings: { "delete.topic.enable": "false" } });
  const sql = sqlAt(node.url, node.admin);
  await sql.rows(`${orders} ${revenue} INSERT INTO orders VALUES ('a', 1)`);
  await sql.rows(`DROP TABLE revenue; ${revenue}`);
  await sql.until("SELECT total FROM revenue", [[1]]);
  expect(await sql.refusal("DROP TABLE revenue DELETE TOPIC")).toContain("delete.topic.enable");
  const all = { prefix: "", after: "", limit: 100, internal: false };
  const { items } = node.node.broker.topics.list(all);
  expect(items.map(({ name }) => name.toLowerCase()).sort()).toEqual(["orders", "revenue"]);
}, 120_000);

test("a statement that fails behind its write to the catalogue does not say that it did nothing", async () => {
  await using node = await startSecureNode({ settings: { "delete.topic.enable": "false" } });
  const sql = sqlAt(node.url, node.admin);
  const problemOf = async (text: string) => (await sql.post({ sql: text })).json();
  const halfDone = { sideEffects: "unknown", detail: expect.stringContaining("has taken effect") };
  await sql.rows(`${orders} ${revenue}`);
  expect(await problemOf("DROP STREAM orders")).toMatchObject({ sideEffects: "none" });
  {
    using deletion = spyOn(node.node.broker.topics, "delete");
    deletion.mockResolvedValue(refuse("storage_full", "No byte is left"));
    expect(await problemOf("TERMINATE ALL")).toMatchObject({ ...halfDone, code: "storage_full" });
  }
  expect(await problemOf("DROP TABLE revenue DELETE TOPIC")).toMatchObject({
    ...halfDone,
    code: "policy_violation",
  });
}, 120_000);

test("a DROP ends a query whose view's topic cannot be read", async () => {
  await using node = await startSecureNode();
  const sql = sqlAt(node.url, node.admin);
  const { records } = node.node.broker;
  await sql.rows(`${orders} ${revenue}`);
  const currentBounds = records.currentBounds.bind(records);
  using bounds = spyOn(records, "currentBounds");
  bounds.mockImplementation(async (topic, ...rest) =>
    topic === "view.revenue"
      ? refuse("not_leader_or_follower", "It is offline")
      : await currentBounds(topic, ...rest),
  );
  expect(await sql.refusal("DROP TABLE revenue")).toContain("It is offline");
  expect(await sql.rows("SHOW QUERIES")).toEqual([]);
}, 120_000);

test.each(["first", "repeated"])(
  "a table that is made while a %s DROP deletes the former one's name keeps its view",
  async (which) => {
    await using node = await startSecureNode();
    const sql = sqlAt(node.url, node.admin);
    const { topics } = node.node.broker;
    await sql.rows(`${orders} ${revenue} INSERT INTO orders VALUES ('a', 1)`);
    const deleteTopic = topics.delete.bind(topics);
    using deletion = spyOn(topics, "delete");
    if (which === "repeated") {
      deletion.mockRejectedValueOnce(new Fault("node_unreachable", "It has fallen silent"));
      expect(await sql.refusal("DROP TABLE revenue")).toContain("node_unreachable");
    }
    deletion.mockImplementation(async (name, meant) => {
      if (name === "view.revenue") {
        deletion.mockImplementation(deleteTopic);
        await sql.rows(revenue);
        await sql.until("SELECT total FROM revenue", [[1]]);
      }
      return await deleteTopic(name, meant);
    });
    await sql.rows("DROP TABLE IF EXISTS revenue");
    expect(await sql.rows("SELECT total FROM revenue")).toEqual([[1]]);
  },
  120_000,
);

test("a DROP does not mind that another deletes the view's name while it reads that", async () => {
  await using node = await startSecureNode();
  const sql = sqlAt(node.url, node.admin);
  const { records } = node.node.broker;
  await sql.rows(`${orders} ${revenue}`);
  const currentBounds = records.currentBounds.bind(records);
  using bounds = spyOn(records, "currentBounds");
  bounds.mockImplementation(async (topic, ...rest) => {
    if (topic === "view.revenue") {
      bounds.mockImplementation(currentBounds);
      await sql.rows("DROP TABLE IF EXISTS revenue");
    }
    return await currentBounds(topic, ...rest);
  });
  await sql.rows("DROP TABLE revenue DELETE TOPIC");
  expect(node.node.broker.topics.named("REVENUE")).toBeNull();
}, 120_000);

test("DELETE TOPIC spares a topic over which a stream is made while the DROP is under way", async () => {
  await using node = await startSecureNode();
  const sql = sqlAt(node.url, node.admin);
  const { topics } = node.node.broker;
  await sql.rows(`${orders} ${revenue}`);
  const deleteTopic = topics.delete.bind(topics);
  using deletion = spyOn(topics, "delete");
  deletion.mockImplementationOnce(async (name, meant) => {
    await sql.rows(
      `CREATE STREAM revenue (customer STRING KEY, total INT) WITH (KAFKA_TOPIC='REVENUE', VALUE_FORMAT='JSON');
       INSERT INTO revenue VALUES ('b', 7)`,
    );
    return await deleteTopic(name, meant);
  });
  const script = "DROP TABLE revenue DELETE TOPIC; SELECT total FROM revenue";
  const answer = await (await sql.post({ sql: script })).text();
  expect(answer).toContain('{"row":[7]}');
  expect(answer).toContain("dropped. The topic REVENUE was not deleted: REVENUE uses it by now");
}, 120_000);
