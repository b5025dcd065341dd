// What callers with few rights have tried against the others.

import { afterAll, expect, spyOn, test } from "bun:test";
import { mediaTypes } from "../../edge/contract/names.ts";
import { tokenText } from "../../edge/server/group-token.ts";
import { anonymous } from "../../src/authorize.ts";
import { plain } from "../../src/kafka/sasl/plain.ts";
import { addAcls } from "../../src/security/acls.ts";
import { AuditQueue } from "../../src/security/audit-queue.ts";
import { theNode } from "../../src/security/principals.ts";
import { alterUser, credentialsOfPassword } from "../../src/security/scram-users.ts";
import { Security } from "../../src/security/security.ts";
import { until } from "../node/cluster-processes.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { aclOf } from "./secure-node.ts";
import { startShop } from "./shop.ts";

const shop = await startShop();
afterAll(shop.stop);

test("no topic takes the place of one that the node has not made yet", async () => {
  const key = await shop.keyOf("shop");
  expect([
    await shop.status(key, "PUT /v1/topics/__transaction.state"),
    await shop.status(key, "POST /v1/topics/._consumer_offsets/webhook", {}),
    await shop.status(shop.admin, "POST /v1/transactions/fences/f"),
  ]).toEqual([400, 400, 200]);
}, 30_000);

test("a forged group token does not tell the name behind a topic's id", async () => {
  const { topicId } = await shop.ask(shop.admin, "GET /v1/topics/orders");
  await shop.allow("eve", "read", "group", "g");
  const token = tokenText(
    { memberId: "m", epoch: 1, inHand: [{ topicId, partition: 0, start: 0, next: 0 }] },
    { group: "g", principal: "User:eve" },
  );
  const answer = await shop.send(await shop.keyOf("eve"), "POST /v1/groups/g/poll", { token });
  expect([answer.status, (await answer.text()).includes("orders")]).toEqual([403, false]);
}, 30_000);

test("a forged group token names no more than a member can hold", async () => {
  const { topicId } = await shop.ask(shop.admin, "GET /v1/topics/orders");
  await shop.allow("mallory", "read", "group", "g");
  await shop.allow("mallory", "read", "topic", "orders");
  const key = await shop.keyOf("mallory");
  const poll = async (partitions: readonly number[], start = 0) => {
    const inHand = partitions.map((partition) => ({ topicId, partition, start, next: start + 1 }));
    const owner = { group: "g", principal: "User:mallory" };
    const token = tokenText({ memberId: "m", epoch: 1, inHand }, owner);
    return await (await shop.send(key, "POST /v1/groups/g/poll", { token })).json();
  };
  const many = Array.from({ length: 20_001 }, (_, partition) => partition);
  const refused = { status: 400 };
  for (const partitions of [[0, 0], [-1], many])
    expect(await poll(partitions)).toMatchObject(refused);
  expect(await poll([0], Number.MAX_SAFE_INTEGER)).toMatchObject(refused);
  expect(await poll([0, 9_000])).toMatchObject({ status: 409, lost: [{ partition: 0 }] });
}, 30_000);

test("a list of wrong items gets a short refusal", async () => {
  const move = { topic: "orders", partitions: Array(1_000).fill(-1), to: "earliest" };
  const answer = await shop.send(shop.admin, "PATCH /v1/groups/g/offsets", move);
  expect((await answer.text()).length).toBeLessThan(4_000);
}, 30_000);

const commitTo = (topic: string) => `{"topic":"${topic}","value":"v"}\n{"commit":{}}\n`;
let subjects = 0;

test.each([
  ["producer_byte_rate", "transactions", mediaTypes.lines, commitTo("orders")],
  ["producer_byte_rate", "topics/orders/webhook?stored=in-a-header", mediaTypes.text, ""],
  ["producer_byte_rate", "topics/orders/records?key=stored", mediaTypes.text, ""],
  ["controller_mutation_rate", "transactions", mediaTypes.lines, commitTo("orders.N")],
  ["request_percentage", "session", mediaTypes.json, ""],
])(
  "%s holds for POST /v1/%s",
  async (rate, path, type, body) => {
    const clientId = `subject-${++subjects}`;
    await shop.ask(shop.admin, "PATCH /v1/quotas", { clientId, rates: { [rate]: 0.000_1 } });
    const may = ["write", "create"].map((action) => ({ do: action, topicPrefix: "orders" }));
    const authorization = `Bearer ${await shop.tokenOf(clientId, { may })}`;
    const init = { method: "POST", headers: { authorization, "content-type": type } };
    const post = async (n: string) =>
      (await fetch(`${shop.url}/v1/${path}`, { ...init, body: body.replace("N", n) })).status;
    expect([await post("1"), await post("2")]).toEqual([200, 429]);
  },
  30_000,
);

test.each(["read", "delete"] as const)(
  "one request to %s thousands of topics leaves room in the audit log",
  async (action) => {
    const world = new VirtualWorld();
    const sink = new AuditQueue({ world, source: "/test", append: () => Promise.resolve(null) });
    const security = new Security({ world, sink, auth: { mode: "on" } });
    await addAcls(security, theNode, [aclOf("*", "all", "topic", "*")]);
    const [eve, ann] = ["User:eve", "User:ann"].map((principal) => ({ ...anonymous, principal }));
    for (let i = 0; i < 6_000; i += 1)
      security.authorize(eve, action, { type: "topic", name: String(i).padEnd(249, "x") });
    const deletes = () =>
      [eve, ann].map((one) => security.authorize(one, "delete", { type: "topic", name: "t" }));
    expect(deletes()).toEqual([action === "read", true]);
    await world.run(100);
    expect([deletes(), sink.counts.lost]).toEqual([[true, true], 0]);
  },
  30_000,
);

test("a member with a pattern leaves what it may not read to the others, until it may", async () => {
  await shop.allow("narrow", "read", "group", "mixed");
  const keys = [await shop.keyOf("narrow"), shop.admin];
  const tokens: string[] = [];
  async function share(key: string, at: number): Promise<number> {
    const body = at in tokens ? { token: tokens[at] } : { pattern: "orders" };
    const { token, assignment } = await shop.ask<{
      token: string;
      assignment: { partitions: number[] }[];
    }>(key, "POST /v1/groups/mixed/poll", { ...body, waitMs: 0 });
    tokens[at] = token;
    return assignment.flatMap(({ partitions }) => partitions).length;
  }
  const shares = (wanted: string) =>
    until(
      `shares of ${wanted}`,
      async () => `${await share(keys[0], 0)} and ${await share(keys[1], 1)}` === wanted,
    );
  await shares("0 and 2");
  await shop.allow("narrow", "read", "topic", "orders");
  await shares("1 and 1");
}, 60_000);

test("a neighbour's wrong key or password locks out no other user, and guessing stays limited", async () => {
  const [world, host] = [new VirtualWorld(), "192.0.2.1"];
  const security = new Security({ world, auth: { mode: "on" } });
  const put = await credentialsOfPassword("right", world);
  await alterUser(security, theNode, { name: "ann", put, remove: [] });
  async function login(user: string, password = "wrong"): Promise<string> {
    const step = await plain(security).begin(Buffer.from(`\0${user}\0${password}`), host);
    return "ok" in step ? step.code : "passed";
  }
  for (let i = 0; i < 50; i += 1) expect(await login("bob")).toBe("authentication_failed");
  for (let i = 0; i < 300; i += 1) {
    await security.authenticate("garbage", host);
    expect(await login("bob")).toBe("too_many_failed_logins");
  }
  expect(await login("ann", "right")).toBe("passed");
  expect(security.failures.refusal(host, "oidc")).toBeNull();
  for (let i = 0; i < 150; i += 1) await login(`user-${i}`);
  expect(await login("ann", "right")).toBe("too_many_failed_logins");
}, 60_000);

test("a password waits for one guess of each other network, not for all of them", async () => {
  const world = new VirtualWorld();
  const mechanism = plain(new Security({ world, auth: { mode: "on" } }));
  const hosts = [...Array.from({ length: 30 }, (_, i) => `2001:db8:${i % 3}::${i}`), "192.0.2.1"];
  const answered: string[] = [];
  await Promise.all(
    hosts.map(async (host) => {
      await mechanism.begin(Buffer.from("\0ann\0guess"), host);
      answered.push(host);
    }),
  );
  expect(answered.indexOf("192.0.2.1")).toBe(3);
});

test("commits from outside a group make few audit lines, and all are counted", async () => {
  const offsets = [{ topic: "orders", partition: 0, offset: 0 }];
  const commit = () => shop.ask(shop.admin, "POST /v1/groups/outside/offsets", { offsets });
  shop.security.audit.flush();
  using add = spyOn(AuditQueue.prototype, "add");
  for (let i = 0; i < 12; i += 1) await Promise.all(Array.from({ length: 10 }, commit));
  shop.security.audit.flush();
  const moves = add.mock.calls.flat().filter(({ subject }) => subject === "offsets.move");
  expect(moves).toHaveLength(101);
  expect(moves[100].data).toMatchObject({ count: 20, details: { group: "outside" } });
}, 60_000);

test("who has a key is not told to make a topic by a curl line without it", async () => {
  const answer = await shop.send(shop.admin, "GET /v1/topics/ordres/records");
  expect(await answer.text()).toContain("create it with: rivulet topics create");
}, 30_000);
