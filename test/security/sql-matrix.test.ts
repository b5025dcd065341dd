// Every operation of ksqlDB's API with every kind of credential, and the rights that statements need.

import { afterAll, expect, spyOn, test } from "bun:test";
import { connect } from "node:net";
import process from "node:process";
import { operations } from "../../edge/server/ksql/api.ts";
import { LocalBroker } from "../../src/broker/local-broker.ts";
import { granted } from "../../src/errors.ts";
import { addAcls } from "../../src/security/acls.ts";
import { addApiKey, revokeApiKey } from "../../src/security/api-keys.ts";
import { theNode } from "../../src/security/principals.ts";
import { aclNameOf } from "../../src/sql/server/stored-catalogue.ts";
import { eventually } from "../connect/rest.ts";
import { orders, revenue, sqlAt } from "../sql/node-sql.ts";
import { aclOf, startSecureNode } from "./secure-node.ts";
import { ownOrders, startShop } from "./shop.ts";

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

test("a stranger's health check does not hear why the node is not ready", async () => {
  using status = spyOn(LocalBroker.prototype, "status");
  await node.send(null, "GET /readyz");
  const ready = status.mock.results[0].value as ReturnType<LocalBroker["status"]>;
  status.mockReturnValue({ ...ready, ready: false, reason: "storage is failed: /secret" });
  const answer = await node.send(null, "GET /compat/ksql/healthcheck");
  expect(answer.status).toBe(503);
  expect(await answer.text()).not.toContain("secret");
});

test.each([
  ["DESCRIBE orders", "describe a topic of ORDERS"],
  ["SELECT nothing FROM orders EMIT CHANGES", "describe a topic of ORDERS"],
  ["EXPLAIN SELECT * FROM (SELECT * FROM orders) o EMIT CHANGES", "describe a topic of ORDERS"],
  ["SHOW FUNCTIONS; INSERT INTO orders VALUES ('a', 1)", "describe a topic of ORDERS"],
  ["DROP TABLE revenue", "describe a topic of REVENUE"],
  ["DROP TYPE secret", "alter topic sql.secret"],
  ["CREATE TYPE secret AS INT", "describe topic sql.secret"],
  ["EXPLAIN CREATE TYPE mine AS ARRAY<secret>", "describe topic sql.secret"],
  ["EXPLAIN EXPLAIN DROP TABLE revenue", "describe a topic of REVENUE"],
  [
    "CREATE STREAM mine (a INT) WITH (KAFKA_TOPIC='eve-1', VALUE_FORMAT='JSON', PARTITIONS=1)",
    "alter topic sql.mine",
  ],
  ["PRINT orders", "read topic orders"],
  ["SHOW CONNECTORS", "describe_configs cluster"],
])("%s wants %s", async (sql, right) => {
  expect(await sqlAt(node.url, eve).refusal(sql)).toContain(`may not ${right}`);
});

test("a refusal does not tell the topic of what the caller may not see", async () => {
  const admin = sqlAt(node.url, node.admin);
  await admin.rows(
    "CREATE STREAM pay (n INT) WITH (KAFKA_TOPIC='layoffs', VALUE_FORMAT='JSON', PARTITIONS=1)",
  );
  const [[query]] = await admin.rows("SHOW QUERIES");
  const inserted = await node.send(eve, "POST /compat/ksql/inserts-stream", { target: "pay" });
  const told = [
    await sqlAt(node.url, eve).refusal("DESCRIBE pay"),
    await sqlAt(node.url, eve).refusal(`EXPLAIN ${String(query)}`),
    await inserted.text(),
  ];
  expect(told.map((words) => /may not ([^"]*)/.exec(words)?.[1])).toEqual([
    "describe a topic of PAY",
    `describe a topic of ${String(query)}`,
    "write a topic of PAY",
  ]);
});

test("lists and ALL leave out what the caller may not see", async () => {
  for (const list of ["STREAMS", "TABLES EXTENDED", "QUERIES", "TOPICS", "TYPES"])
    expect(await sqlAt(node.url, eve).rows(`TERMINATE ALL; SHOW ${list}`)).toEqual([]);
  expect(await sqlAt(node.url, node.admin).rows("SHOW QUERIES")).toHaveLength(1);
});

test("who may ask a view does not hear of the topics behind it", async () => {
  const admin = sqlAt(node.url, node.admin);
  await admin.rows("CREATE VIEW open AS SELECT * FROM revenue");
  for (const topic of ["view.open", "sql.vic"]) await node.allow("vic", "all", "topic", topic);
  const vic = sqlAt(node.url, await node.keyOf("vic"));
  for (const sql of [
    "SELECT * FROM open EMIT CHANGES",
    "EXPLAIN SELECT * FROM open EMIT CHANGES",
    "CREATE VIEW vic AS SELECT * FROM open",
  ])
    expect(await vic.refusal(sql)).toContain("may not describe a topic of OPEN");
  await vic.rows("DESCRIBE open; EXPLAIN SELECT * FROM open; SELECT * FROM open");
  await admin.rows("DROP VIEW open");
});

test("a command's status does not tell of a type that the caller may not see", async () => {
  const line = "GET /compat/ksql/status/type/SECRET/create";
  const answers = await Promise.all([node.admin, eve].map((key) => node.send(key, line)));
  expect(answers.map(({ status }) => status)).toEqual([200, 404]);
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

test("only a text names a query to close", async () => {
  await node.send(eve, "POST /compat/ksql/query", { ksql: "SELECT * FROM orders;" });
  const body = { queryId: { toString: 1 } };
  expect((await node.send(eve, "POST /compat/ksql/close-query", body)).status).toBe(400);
});

test("a push query ends with its caller's key", async () => {
  await node.allow("cat", "read", "topic", "orders");
  const { id, key } = granted(await addApiKey(node.security, theNode, { principal: "User:cat" }));
  await using pushed = await sqlAt(node.url, key).follow("SELECT * FROM orders EMIT CHANGES");
  await revokeApiKey(node.security, theNode, id);
  await pushed.ended;
  expect(pushed.lines.at(-1)).toMatchObject({ error: { status: 401 } });
});

test("a script at /ksql ends with its caller's key", async () => {
  const { id, key } = granted(await addApiKey(node.security, theNode, { principal: "User:admin" }));
  const ksql = "CREATE TYPE early AS INT; ASSERT TOPIC 'go' TIMEOUT 1 MINUTE; DROP TYPE early;";
  const answer = node.send(key, "POST /compat/ksql/ksql", { ksql });
  const types = async () => String(await sqlAt(node.url, node.admin).rows("SHOW TYPES"));
  await eventually(types, (all) => all.includes("EARLY"));
  await revokeApiKey(node.security, theNode, id);
  await node.send(node.admin, "PUT /v1/topics/go", { partitions: 1 });
  expect(await (await answer).json()).toMatchObject({ error_code: 40100 });
  expect(await types()).toContain("EARLY");
}, 60_000);

test("the right to one name is not the right to a longer or an odder one", () => {
  const long = "a".repeat(70);
  const names = [long, `${long}1`, `${long}2`, "a_b", "a.b", "a b"].map(aclNameOf);
  expect(new Set(names).size).toBe(names.length);
  expect(aclNameOf("shop.secret")).not.toStartWith("sql.shop_");
});

// Only Linux has all of 127.0.0.0/8.
test.if(process.platform === "linux")("ACLs by host see the caller, not its Worker", async () => {
  const acl = aclOf("dan", "read", "topic", "orders");
  granted(await addAcls(node.security, theNode, [{ ...acl, host: "127.0.0.1" }]));
  await node.allow("dan", "describe", "topic", "orders");
  const headers = `authorization: Bearer ${await node.keyOf("dan")}\r\nconnection: close`;
  const body = JSON.stringify({ sql: "SELECT * FROM orders" });
  const { port } = new URL(node.url);
  const socket = connect({ host: "127.0.0.1", port: Number(port), localAddress: "127.0.0.2" });
  socket.write(
    `POST /v1/sql HTTP/1.1\r\nhost: 127.0.0.1\r\n${headers}\r\ncontent-length: ${body.length}\r\n\r\n${body}`,
  );
  expect((await socket.toArray()).join("")).toContain("may not read topic orders");
});

test("who may only read takes no room among the idempotency keys", async () => {
  await node.allow("ray", "read", "topic", "orders");
  const [ray, body] = [await node.keyOf("ray"), { sql: "INSERT INTO orders VALUES ('a', 1)" }];
  const post = () => node.send(ray, "POST /v1/sql", body, { "idempotency-key": "k" });
  expect([(await post()).status, (await post()).status]).toEqual([403, 403]);
});

test("a token's read or write lets it run SQL, unless the row has a key or names a group", async () => {
  await using shop = await startShop();
  await sqlAt(shop.url, shop.admin).rows(
    "CREATE STREAM orders (id STRING KEY, n INT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON')",
  );
  const holding = async (...may: object[]) => sqlAt(shop.url, await shop.tokenOf("ann", { may }));
  const writer = await holding({ do: "write", topic: "orders" });
  const reader = await holding({ do: "read", topicPrefix: "ord" });
  const [insert, select] = ["INSERT INTO orders VALUES ('ann', 1)", "SELECT n FROM orders"];
  using audited = spyOn(shop.security.audit, "decided");
  await writer.rows(insert);
  const [caller] = audited.mock.calls.find(([, { action }]) => action === "write")!;
  expect(caller.subject).toBe("ann");
  await reader.until(select, [[1]]);
  expect(await reader.refusal(insert)).toContain("may not write topic");
  expect(await writer.refusal(select)).toContain("may not read topic");
  const other = await holding(...ownOrders("ann"), { do: "read", group: "g" });
  expect(await other.refusal("SHOW STREAMS")).toContain("may not describe topic");
  const curious = await holding(...ownOrders("ann"), { do: "describe", topic: "orders" });
  for (const sql of [select, `${select} EMIT CHANGES`])
    expect(await curious.refusal(sql)).toContain("A token for some keys of orders");
}, 60_000);

test("a token's subject cannot close the query of another", async () => {
  await using shop = await startShop();
  const may = [{ do: "read", topic: "orders" }];
  const [ann, bob] = [await shop.tokenOf("ann", { may }), await shop.tokenOf("bob", { may })];
  const create = "CREATE STREAM orders (id INT) WITH (KAFKA_TOPIC='orders', VALUE_FORMAT='JSON')";
  await sqlAt(shop.url, shop.admin).rows(create);
  const sql = "SELECT * FROM orders EMIT CHANGES;";
  const pushed = await shop.send(ann, "POST /compat/ksql/query-stream", { sql });
  const { value: head } = await pushed.body!.getReader().read();
  const { queryId } = JSON.parse(new TextDecoder().decode(head)) as { queryId: string };
  const close = (token: string) => shop.status(token, "POST /compat/ksql/close-query", { queryId });
  expect([await close(bob), await close(ann)]).toEqual([400, 200]);
}, 60_000);
