// Every operation of ksqlDB's API with every kind of credential, and the rights that statements need.

import { afterAll, expect, test } from "bun:test";
import { operations } from "../../edge/server/ksql/api.ts";
import { granted } from "../../src/errors.ts";
import { addApiKey, revokeApiKey } from "../../src/security/api-keys.ts";
import { theNode } from "../../src/security/principals.ts";
import { orders, revenue, sqlAt } from "../sql/node-sql.ts";
import { startSecureNode } from "./secure-node.ts";

const node = await startSecureNode();
afterAll(() => node.stop());
node.security.failures.count = () => undefined;
await sqlAt(node.url, node.admin).rows(`${orders} ${revenue} CREATE TYPE secret AS INT;`);
await node.allow("eve", "all", "topic", "eve*");
const [nobody, eve] = [await node.keyOf("nobody"), await node.keyOf("eve")];

for (const [line] of operations)
  test(line, async () => {
    const sent = line.replace(" ", " /compat/ksql").replace("*", "x");
    const answers = await Promise.all(
      [null, "wrong", nobody, eve].map((key) => node.send(key, sent)),
    );
    const outcomes = answers.map(({ status }) =>
      [401, 403, 500].includes(status) ? status : "in",
    );
    expect(outcomes).toEqual(
      line === "GET /healthcheck" ? ["in", 401, "in", "in"] : [401, 401, 403, "in"],
    );
  });

test.each([
  ["DESCRIBE orders", "describe topic orders"],
  ["SELECT nothing FROM orders EMIT CHANGES", "describe topic orders"],
  ["EXPLAIN SELECT * FROM (SELECT * FROM orders) o EMIT CHANGES", "describe topic orders"],
  ["SHOW FUNCTIONS; INSERT INTO orders VALUES ('a', 1)", "describe topic orders"],
  ["DROP TABLE revenue", "describe topic REVENUE"],
  ["DROP TYPE secret", "alter topic sql.secret"],
  [
    "CREATE STREAM mine (a INT) WITH (KAFKA_TOPIC='eve-1', VALUE_FORMAT='JSON', PARTITIONS=1)",
    "alter topic sql.mine",
  ],
  ["PRINT orders", "read topic orders"],
  ["SHOW CONNECTORS", "describe_configs cluster"],
])("%s wants %s", async (sql, right) => {
  expect(await sqlAt(node.url, eve).refusal(sql)).toContain(`may not ${right}`);
});

test("lists and ALL leave out what the caller may not see", async () => {
  for (const list of ["STREAMS", "TABLES EXTENDED", "QUERIES", "TOPICS", "TYPES"])
    expect(await sqlAt(node.url, eve).rows(`TERMINATE ALL; SHOW ${list}`)).toEqual([]);
  expect(await sqlAt(node.url, node.admin).rows("SHOW QUERIES")).toHaveLength(1);
});

test("who may see a source can neither read it, nor copy it, nor stop its query", async () => {
  for (const topic of ["orders", "REVENUE"]) await node.allow("bob", "describe", "topic", topic);
  for (const topic of ["bob*", "sql.bob*", "view.bob*"])
    await node.allow("bob", "all", "topic", topic);
  const bob = sqlAt(node.url, await node.keyOf("bob"));
  expect(await bob.refusal("SELECT * FROM revenue")).toContain("may not read topic view.revenue");
  expect(await bob.refusal("SELECT * FROM orders")).toContain("may not read topic orders");
  expect(await bob.refusal("INSERT INTO orders VALUES ('a', 1)")).toContain(
    "may not write topic orders",
  );
  expect(await bob.refusal("CREATE VIEW bobs AS SELECT COUNT(*) AS n FROM orders")).toContain(
    "may not read topic orders",
  );
  expect(await bob.refusal("PAUSE ALL")).toContain("may not alter topic sql.revenue");
  expect(await bob.refusal("DROP STREAM orders CASCADE")).toContain("may not alter topic sql.");

  await node.allow("bob", "read", "topic", "orders");
  await node.allow("bob", "all", "transactional_id", "sql.bob*");
  await node.allow("bob", "all", "group", "sql.bob*");
  await bob.rows("CREATE VIEW bobs AS SELECT COUNT(*) AS n FROM orders");
  await sqlAt(node.url, node.admin).rows("INSERT INTO orders VALUES ('a', 1)");
  await bob.until("SELECT n FROM bobs", [[1]]);
}, 60_000);

test("a push query ends with its caller's key", async () => {
  await node.allow("cat", "read", "topic", "orders");
  const { id, key } = granted(await addApiKey(node.security, theNode, { principal: "User:cat" }));
  await using pushed = await sqlAt(node.url, key).follow("SELECT * FROM orders EMIT CHANGES");
  await revokeApiKey(node.security, theNode, id);
  await pushed.ended;
  expect(pushed.lines.at(-1)).toMatchObject({ error: { status: 401 } });
});
