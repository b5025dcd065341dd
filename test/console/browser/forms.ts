// Forms and pages while the cluster changes under them, or answers fail.

import { expect, test } from "bun:test";
import type { Route } from "playwright-core";
import type { RecordPage } from "../../../edge/console/shapes.ts";
import { startBroker } from "../../../src/testing/index.ts";
import { plugins } from "../../connect/rest.ts";
import { allowLoopback } from "../../push/receiver.ts";
import { register } from "../../registry/order-schemas.ts";
import { orders, sqlAt } from "../../sql/node-sql.ts";
import { ask, visit } from "./visit.ts";

const submitButton = "dialog footer button:last-child";
const subscription = { group: "billing", topics: ["orders"], url: "http://127.0.0.1:9/" };
const counter = { "connector.class": "counter", topic: "numbers", until: "1" };
const counterPath = "/compat/connect/connectors/count/config";

const refuse = (detail: string) => (route: Route) =>
  route.fulfill({
    status: 503,
    contentType: "application/problem+json",
    json: { code: "timeout", detail, retryable: true, sideEffects: "none" },
  });

test("a form stays with its version when another becomes the latest", async () => {
  await using broker = await startBroker();
  const add = (schema: string) => register(broker, "s", { schemaType: "AVRO", schema });
  await add('"int"');
  await using tab = await visit(broker, "schemas/s");
  await tab.click("New version");
  await tab.enter({ Schema: "half written" });
  await add('"long"');
  await tab.sees(".facts", "2 versions");
  expect(await tab.page.inputValue("textarea")).toBe("half written");

  await tab.page.goto("schemas/s");
  await tab.click("Delete");
  await tab.enter({ "Type s to confirm": "s" });
  await tab.page.route(/versions\/2$/, async (route) => {
    if (route.request().method() !== "DELETE") return await route.continue();
    await ask(broker, "DELETE /compat/registry/subjects/s/versions/2");
    await route.abort();
  });
  await tab.click("Delete version");
  await tab.sees(".tabs a", ["Version 1"]);
  await tab.sees(".page > .problem", "Version 2 not found");
  await tab.sees("dialog", []);
});

test("an alias's page names its subject, and offers no level that would have no effect", async () => {
  await using broker = await startBroker();
  await register(broker, "shared", { schemaType: "AVRO", schema: '"int"' });
  await ask(broker, "PUT /compat/registry/config/s", { alias: "shared", compatibility: "NONE" });
  await using tab = await visit(broker, "schemas/s");
  await tab.sees(".facts a", ["shared"]);
  await tab.click("shared");
  await tab.sees(".facts a", ["BACKWARD"]);
});

test("a subscription is not created while it is unknown whether its name is taken", async () => {
  await using broker = await startBroker(allowLoopback);
  await broker.createTopic("orders");
  await ask(broker, "PUT /v1/subscriptions/billing", subscription);
  await using tab = await visit(broker, "push?do=create");
  await tab.page.route("**/v1/subscriptions/billing", refuse("No leader"));
  await tab.enter({ Topics: "orders", URL: "http://127.0.0.1:10/", Name: "billing" });
  for (let n = 0; n < 2; n++) await tab.page.waitForResponse("**/v1/subscriptions/billing");
  expect(await tab.page.isDisabled(submitButton)).toBe(true);
  await tab.sees(".effect", "No leader");
  await tab.page.unrouteAll();
  await tab.sees(".effect", "There is a subscription billing already");
  await tab.enter({ Name: "late" });
  await tab.sees(`${submitButton}:enabled`, "Create");
  await ask(broker, "PUT /v1/subscriptions/late", { ...subscription, group: "late" });
  await tab.sees(".effect", "There is a subscription late already");
});

test("no part of a connector's settings is dropped without a word", async () => {
  await using broker = await startBroker({ jobs: { plugins } });
  const config = { ...counter, note: "a\u2028b", "of.my table": " c" };
  await ask(broker, `PUT ${counterPath}`, config);
  await using tab = await visit(broker, "connectors/count?do=edit");
  const text = await tab.page.inputValue("textarea");
  for (const rest of ["WHERE is_public", "WHERE posts.hidden = 0"]) {
    await tab.enter({ Settings: `${text}\nquery=SELECT * FROM posts\n${rest}` });
    expect(await tab.page.isDisabled(submitButton)).toBe(true);
    await tab.sees(".effect", rest);
  }
  await tab.isAccessible("connector-edit");
  await tab.enter({ Settings: `${text}\n\n # a comment\nuntil = 1` });
  await tab.click("Save settings");
  await tab.sees(".notice", "Changed count");
  expect(await ask<object>(broker, `GET ${counterPath}`)).toEqual({ ...config, name: "count" });
  await tab.page.goto("connectors?do=create");
  await tab.enter({ name: "other", "More settings": "until: 5" });
  expect(await tab.page.isDisabled(submitButton)).toBe(true);
});

test("a connector's page says when its state is old, or its log is missing", async () => {
  await using broker = await startBroker({ jobs: { plugins } });
  await ask(broker, `PUT ${counterPath}`, counter);
  await using tab = await visit(broker, "connectors");
  await tab.page.route("**/count/logs", refuse("No log"));
  await tab.page.route("**/count/config", refuse("No settings"));
  await tab.click("count");
  await tab.sees("td", "running");
  await tab.page.route("**/v1/connectors/count", refuse("No state"));
  await tab.sees(".problem", ["No state", "No settings", "No log"]);
  expect(await tab.texts("pre")).toEqual([]);
  await tab.isAccessible("connector-old");
});

test("a subscription's page says when its state is old", async () => {
  await using broker = await startBroker(allowLoopback);
  await broker.createTopic("orders");
  await ask(broker, "PUT /v1/subscriptions/billing", subscription);
  await using tab = await visit(broker, "push/billing");
  await tab.sees(".facts", "active");
  await tab.page.route("**/v1/subscriptions/billing", refuse("No state"));
  await tab.sees(".problem", ["No state"]);
});

test("what a schema has encoded is not offered as text to edit", async () => {
  await using broker = await startBroker();
  await register(broker, "s", { schemaType: "AVRO", schema: '"string"' });
  const configs = { "key.schema.subject": "s", "value.schema.subject": "s" };
  await broker.createTopic("orders", { configs });
  await broker.send("orders", { key: '"k"', value: '"payé"' });
  await using tab = await visit(broker, "topics/orders?do=write&on=0/0");
  expect(await tab.page.inputValue("dialog select")).toBe("base64");
  await tab.sees("label", "Key (base64)");
  await tab.isAccessible("write-encoded");
  await tab.click("Write record");
  await tab.sees(".notice", "offset 1");
  const { records } = await ask<RecordPage>(broker, "GET /v1/topics/orders/records");
  expect(records[1]).toMatchObject({ key: records[0].key, value: records[0].value });

  const headers = ["key", "value"].map((part) => [`__${part}_schema_id`, "\0\0\0\0\x01"]);
  const named = { key: "\x02k", value: "\x02v", headers };
  await ask(broker, "POST /v1/topics/orders/records", { records: [named] });
  await tab.page.goto("topics/orders?do=write&on=0/2");
  expect(await tab.page.inputValue("dialog select")).toBe("base64");
  await tab.enter({ "Value is": "text or JSON", Value: '"new"' });
  await tab.click("Write record");
  await tab.sees(".notice", "offset 3");
  const decoded = await ask<RecordPage>(broker, "GET /v1/topics/orders/records?decode=true");
  expect(decoded.records[3]).toMatchObject({ keyJson: "k", valueJson: "new", valueSchemaId: 1 });
});

test("a query that was waiting to be resumed does not paint over the next one", async () => {
  await using broker = await startBroker();
  await using tab = await visit(broker, "sql");
  const head = { statement: "q", columns: [{ name: "A", type: "STRING" }] };
  const answers = [
    [{ ...head, live: "stream" }, { row: ["old"] }, { cursor: "c" }],
    [head, { row: ["new"] }, { done: true, count: 1 }],
  ].map((lines) => lines.map((line) => `${JSON.stringify(line)}\n`).join(""));
  await tab.page.route("**/v1/sql", (route) => route.fulfill({ body: answers.shift()! }));
  await tab.enter({ Statements: "q" });
  await tab.page.clock.pauseAt(Date.now() + 60_000);
  await tab.click("Run");
  await tab.sees(".problem", "Trying again");
  await tab.click("Run");
  await tab.sees(".result td", ["new"]);
  await tab.page.clock.runFor(2_000);
  expect(await tab.texts(".result td")).toEqual(["new"]);
});

test("a config that deletes tiered records asks for the topic's name", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders");
  await using tab = await visit(broker, "topics");
  const items = [
    { name: "remote.log.delete.on.disable", value: "false", source: "topic", effect: "works" },
    { name: "remote.storage.enable", value: "true", source: "topic", effect: "works" },
  ];
  await tab.page.route("**/orders/configs", (route) => route.fulfill({ json: { items } }));
  for (const { name, value } of items) {
    await tab.page.goto(`topics/orders/settings?do=config&on=${name}`);
    await tab.enter({ [name]: String(value === "false") });
    expect(await tab.page.isDisabled(submitButton)).toBe(true);
    await tab.sees(".effect", "deleted for good");
  }
  await tab.isAccessible("tier-off");
});

test("a double click on Run, or Ctrl+Enter held down, sends the statements once", async () => {
  await using broker = await startBroker();
  await using tab = await visit(broker, "sql?sql=clicked");
  await tab.page.evaluate(() => {
    const node = fetch;
    const noting = (url: string, init: { body: string }) => {
      if (url === "/v1/sql") window.name += `${JSON.parse(init.body).sql} `;
      return node(url, init);
    };
    Object.assign(window, { fetch: noting });
  });
  await tab.page.dblclick(".buttons .primary");
  await tab.enter({ Statements: "held" });
  for (const key of ["Control", "Enter", "Enter"]) await tab.page.keyboard.down(key);
  expect(await tab.page.evaluate(() => window.name)).toBe("clicked held ");
});

test("a secret stays when a later outcome comes, or the second half of a double click", async () => {
  await using broker = await startBroker(allowLoopback);
  await broker.createTopic("orders");
  await ask(broker, "PUT /v1/subscriptions/billing", subscription);
  await using tab = await visit(broker, "push/billing?do=pause");
  const held = Promise.withResolvers<Route>();
  await tab.page.route("**/pause", held.resolve);
  for (const name of ["Pause subscription", "Close", /^Rotate/, "Rotate secret"])
    await tab.click(name);
  await tab.sees(".secret", /./);
  const secret = await tab.texts(".secret");
  await (await held.promise).continue();
  await tab.sees(".facts", "paused");
  await tab.page.dispatchEvent(submitButton, "click", { detail: 2 });
  expect(await tab.texts(".secret")).toEqual(secret);
  await tab.click("Done");
  await tab.sees(".notice", "Done.");
});

test("a connector's form begins with the settings of now", async () => {
  await using broker = await startBroker({ jobs: { plugins } });
  await ask(broker, `PUT ${counterPath}`, counter);
  await using tab = await visit(broker, "connectors/count");
  await tab.sees("pre", "until=1");
  await ask(broker, `PUT ${counterPath}`, { ...counter, until: "2" });
  await tab.click("Edit");
  expect(await tab.page.inputValue("textarea")).toContain("until=2");
});

test("an INSERT that the browser sends again is written once", async () => {
  await using broker = await startBroker();
  await sqlAt(broker.url).rows(orders);
  await using tab = await visit(broker, "sql");
  await tab.page.evaluate(() => {
    const node = fetch;
    const twice = async (url: string, init: RequestInit) => {
      if (url === "/v1/sql") await (await node(url, init)).text();
      return await node(url, init);
    };
    Object.assign(window, { fetch: twice });
  });
  await tab.enter({ Statements: "INSERT INTO orders VALUES ('a', 1);" });
  await tab.click("Run");
  await tab.sees(".scope, .problem", /\w/);
  expect(await sqlAt(broker.url).rows("SELECT total FROM orders")).toEqual([[1]]);
  await tab.sees(".problem", /arrived before/);
});

test("a record that is written again stays in its partition while key and topic do", async () => {
  await using broker = await startBroker();
  await broker.createTopic("bikes", { partitions: 2 });
  const records = [0, 1].map((partition) => ({ key: "k", value: "v", partition }));
  await ask(broker, "POST /v1/topics/bikes/records", { records });
  await using tab = await visit(broker, "topics");
  for (const { partition } of records) {
    await tab.page.goto(`topics/bikes?do=write&on=${partition}/0`);
    await tab.enter({ Key: "other" });
    await tab.sees(".effect", "the partition of its key");
    await tab.enter({ Key: "k", "Value is": "none (tombstone)" });
    await tab.click("Write record");
    expect(await tab.page.textContent(".notice")).toContain(`bikes-${partition}`);
  }
});

test("records that were deleted unread are not shown as read, or as never written", async () => {
  await using broker = await startBroker();
  await broker.send("old", [{ value: "a" }, { value: "b" }, { value: "c" }]);
  const offsets = [{ topic: "old", partition: 0, offset: 1 }];
  await ask(broker, "POST /v1/groups/late/offsets", { offsets });
  await ask(broker, "DELETE /v1/topics/old/partitions/0/records?before=3");
  await using tab = await visit(broker, "groups/late");
  expect(await tab.page.textContent("dd p")).toBe("Up to 2 records deleted unread");
  await tab.page.goto("topics/old");
  await tab.sees(".end", "No record is left");
});

test("a quota's user may be written as a principal, and a change leaves other limits", async () => {
  await using broker = await startBroker();
  await using tab = await visit(broker, "access/quotas?do=add");
  await tab.enter({ User: "User:billing ", "Write, bytes/s": "1000" });
  await tab.click("Set quota");
  await tab.sees(".notice", "changed");
  expect(await ask(broker, "GET /v1/quotas")).toMatchObject({ items: [{ user: "billing" }] });
  await tab.click("Change");
  await tab.enter({ "Write, bytes/s": "" });
  const quota = { user: "billing", rates: { consumer_byte_rate: 5 } };
  await ask(broker, "PATCH /v1/quotas", quota);
  await tab.click("Set quota");
  await tab.sees("dialog", []);
  expect(await ask<object>(broker, "GET /v1/quotas")).toEqual({ items: [quota] });
});

test("a move's preview that got no answer is asked for again", async () => {
  await using broker = await startBroker();
  await ask(broker, "POST /v1/topics/t/records", { records: [{ value: "a" }] });
  await ask(broker, "PATCH /v1/groups/g/offsets", { topic: "t", to: "latest" });
  await using tab = await visit(broker, "groups/g");
  await tab.page.route("**/g/offsets", (route) => route.abort(), { times: 1 });
  await tab.click("Move offsets");
  await tab.sees(".effect", "g will read 1 record again.");
});

test("a quota is found by the words of its row, and Infinity is no limit to set", async () => {
  await using broker = await startBroker();
  await ask(broker, "PATCH /v1/quotas", { user: null, rates: { consumer_byte_rate: 5 } });
  await using tab = await visit(broker, "access/quotas?find=each+user");
  await tab.click("Change");
  await tab.enter({ "Read, bytes/s": "Infinity" });
  await tab.sees(".effect", "limits as numbers");
});
