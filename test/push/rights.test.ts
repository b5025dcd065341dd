import { afterAll, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Drivers } from "../../src/push/drivers.ts";
import { Load } from "../../src/push/load.ts";
import type { Subscription } from "../../src/push/subscription.ts";
import { addAcls } from "../../src/security/acls.ts";
import { addApiKey, revokeApiKey } from "../../src/security/api-keys.ts";
import { theNode } from "../../src/security/principals.ts";
import type { RateName } from "../../src/security/quota-table.ts";
import { aclOf, startSecureNode } from "../security/secure-node.ts";
import { startShop } from "../security/shop.ts";
import { until } from "../world/real-time.ts";
import { ask, startReceiver, status as answer } from "./receiver.ts";

setDefaultTimeout(60_000);
const secrets = mkdtempSync(join(tmpdir(), "rivulet-push-"));
writeFileSync(join(secrets, "seal.key"), "k".repeat(32));
const node = await startSecureNode({ jobs: { secrets, pushAllow: ["127.0.0.1"] } });
const admin = { url: node.url, key: node.admin };
afterAll(async () => {
  await node.stop();
  rmSync(secrets, { recursive: true });
});

const write = (topic: string, value: string) =>
  ask(admin, `POST /v1/topics/${topic}/records`, { records: [{ value }] });

const limit = (user: string, to: number | null) =>
  ask(admin, "PATCH /v1/quotas", { user, rates: { consumer_byte_rate: to } });

/** A user who may read the topic and the group of that name, and a subscription of theirs that has delivered. */
async function subscriber(name: string) {
  await node.allow(name, "read", "topic", name);
  await node.allow(name, "read", "group", name);
  const key = await addApiKey(node.security, theNode, { principal: `User:${name}` });
  if (!key.ok) throw new Error(key.detail);
  await write(name, "before");
  const receiver = startReceiver();
  const [user, path] = [{ url: node.url, key: key.key }, `/v1/subscriptions/${name}`];
  const body = { group: name, topics: [name], url: receiver.url };
  const { secret } = await ask(user, `PUT ${path}`, body);
  await until(() => receiver.received.length > 0, "a delivery");
  return { ...receiver, user, path, body, secret, keyId: key.id };
}

test.each(["key", "acl"])(
  "deliveries stop with the owner's %s, and go on for a new owner",
  async (what) => {
    await using one = await subscriber(what);
    if (what === "key") await revokeApiKey(node.security, theNode, one.keyId);
    else
      await addAcls(node.security, theNode, [
        { ...aclOf(what, "read", "topic", what), permission: "deny" },
      ]);
    await write(what, "after");
    const { status } = await ask(admin, `GET ${one.path}`);
    expect(status.problem).toMatch(what === "key" ? /revoked/ : /may not read topic acl/);
    // Once the driver has had the record and handed it back, anybody gets it.
    await until(async () => {
      const { records } = await ask(admin, `POST /v1/groups/${what}/lease`, {
        topics: [what],
        leaseMs: 100,
      });
      return records.some(({ value }) => value === "after");
    }, "the record that was not sent");
    expect(one.values()).toEqual(["before"]);
    await ask(admin, `PUT ${one.path}`, one.body);
    await until(() => one.values().includes("after"), "the record");
  },
);

test("a filter passes over no record once its owner has lost the right", async () => {
  await using one = await subscriber("sieve");
  using leases = spyOn(await node.node.broker.shares(), "lease");
  await ask(one.user, `PUT ${one.path}`, { ...one.body, filter: { key: "none" } });
  await until(
    () => leases.mock.calls.some(([{ groupId, waitMs }]) => groupId === "sieve" && waitMs > 60_000),
    "a lease to wait",
  );
  await revokeApiKey(node.security, theNode, one.keyId);
  using settles = spyOn(await node.node.broker.shares(), "settle");
  await write("sieve", "after");
  const settled = () => settles.mock.calls.findLast(([{ groupId }]) => groupId === "sieve");
  await until(() => settled() !== undefined, "the driver to have had it");
  expect(settled()![0].settlements).toMatchObject([{ type: "return" }]);
});

test("deliveries that wait for the owner's quota go on when it is removed", async () => {
  await limit("debtor", 0.000_1);
  await using one = await subscriber("debtor");
  await write("debtor", "after");
  await until(async () => (await ask(admin, `GET ${one.path}`)).status.lag === 1, "the ack");
  expect(one.values()).toEqual(["before"]);
  await limit("debtor", null);
  await until(() => one.values().includes("after"), "the record");
});

/** A user with a topic of that name and one byte a second of the rate, whose target fails until it is given another answer. */
async function debtor(name: string, rate: RateName, settings: object) {
  const receiver = startReceiver(() => answer(500));
  await node.allow(name, "all", "topic", `${name}*`);
  await node.allow(name, "read", "group", name);
  const setRate = (to: number | null) =>
    ask(admin, "PATCH /v1/quotas", { user: name, rates: { [rate]: to } });
  await setRate(1);
  const [user, path] = [
    { url: node.url, key: await node.keyOf(name) },
    `/v1/subscriptions/${name}`,
  ];
  const body = { group: name, topics: [name], url: receiver.url, concurrency: 1, ...settings };
  const owner = { principal: `User:${name}`, clientId: "" };
  return {
    receiver,
    setRate,
    put: (more = {}) => ask(user, `PUT ${path}`, { ...body, ...more }),
    status: async () => (await ask(admin, `GET ${path}`)).status,
    /** Answers the debt in bytes. */
    charge: (bytes: number) => node.security.quotas.charge(owner, rate, bytes) / 1_000,
    async [Symbol.asyncDispose]() {
      await ask(admin, `DELETE ${path}`);
      await receiver[Symbol.asyncDispose]();
    },
  };
}

const large = JSON.stringify({ n: 1, rest: "x".repeat(10_000) });
const lettersTo = (deadLetterTopic: string) => ({ retry: { attempts: 1 }, deadLetterTopic });

test("retries wait for the owner's consumer_byte_rate", async () => {
  await write("retries", large);
  await using one = await debtor("retries", "consumer_byte_rate", {
    retry: { minMs: 1, maxMs: 1 },
  });
  await one.put();
  await until(() => one.charge(0) > 2 * large.length, "the charge");
  // Nor does a new driver begin in debt.
  await one.put({ timeoutMs: 9_000 });
  for (let writes = 0; writes < 5; writes += 1) await write("retries", large);
  await one.status();
  expect(one.receiver.received).toHaveLength(1);
  await one.setRate(null);
  await until(() => one.receiver.received.length > 1, "the next request");
});

test("a dead letter costs its whole record, whatever fields were sent", async () => {
  await write("fields", large);
  await using one = await debtor("fields", "producer_byte_rate", lettersTo("fields.dead"));
  await one.put({ fields: "n" });
  await until(async () => (await one.status()).givenUp === 1, "the letter");
  expect(one.charge(0)).toBeGreaterThan(large.length);
});

test("the owner's producer_byte_rate holds back dead letters, also across a PUT, and no delivery", async () => {
  await write("letters", "good");
  await using one = await debtor("letters", "producer_byte_rate", lettersTo("letters.dead"));
  const { receiver } = one;
  receiver.answer = ({ records }) => answer(records[0].value === "good" ? 204 : 500);
  one.charge(10_000);
  await one.put();
  await until(() => receiver.received.length === 1, "the good record");
  await write("letters", "bad");
  await until(() => receiver.received.length === 2, "the bad record");
  await one.put({ timeoutMs: 9_000 });
  await until(() => receiver.received.length === 3, "the new driver's attempt");
  expect(await one.status()).toMatchObject({ givenUp: 0, lag: 1 });
  await one.setRate(null);
  await until(async () => (await one.status()).lag === 0, "the letter");
  expect(
    (await ask(admin, "GET /v1/topics/letters.dead/records?from=earliest")).records,
  ).toMatchObject([{ value: "bad" }]);
});

test("a dead letter that has waited is not written once its owner has lost the right", async () => {
  await write("denied", "bad");
  await using one = await debtor("denied", "producer_byte_rate", lettersTo("denied.dead"));
  one.charge(10_000);
  await one.put();
  await until(async () => (await one.status()).lastAttempt !== null, "the failure");
  await addAcls(node.security, theNode, [
    { ...aclOf("denied", "write", "topic", "denied.dead"), permission: "deny" },
  ]);
  await one.setRate(null);
  const asked = { topics: ["denied"], leaseMs: 100 };
  const lease = () => ask(admin, "POST /v1/groups/denied/lease", asked);
  await until(async () => (await lease()).records.length === 1, "the record");
});

test("nobody subscribes beyond their rights, or touches another's subscription", async () => {
  await using one = await subscriber("ann");
  await using other = await subscriber("bob");
  const put = (path: string, change: object) =>
    ask(one.user, `PUT ${path}`, { ...one.body, ...change });
  expect((await put(one.path, { topics: ["bob"] })).code).toBe("topic_authorization_failed");
  expect((await put(one.path, { group: "bob" })).code).toBe("group_authorization_failed");
  expect((await put(one.path, { deadLetterTopic: "bob" })).code).toBe("topic_authorization_failed");
  expect((await put(other.path, {})).code).toBe("duplicate_resource");
  for (const line of ["GET ", "DELETE ", "POST /pause", "POST /test", "GET /attempts"])
    expect((await ask(one.user, line.replace(" ", ` ${other.path}`))).http).toBe(404);
  expect((await ask(one.user, `POST ${other.path}/rotate`, {})).http).toBe(404);
  expect((await ask(one.user, "GET /v1/subscriptions")).items).toMatchObject([{ name: "ann" }]);
  await node.allow("ann", "read", "group", "bob");
  expect((await ask(one.user, `GET ${other.path}`)).url).toBe(new URL(other.url).origin);
  expect(await ask(one.user, `POST ${other.path}/pause`)).toMatchObject({
    http: 403,
    detail: "User:ann may not read all topics of the subscription bob",
  });
  expect((await ask(one.user, "POST /v1/groups/bob/lease", { topics: ["bob"] })).http).toBe(403);
});

test("who may only look at a subscription sees that it fails, but not the target's words", async () => {
  await using receiver = startReceiver(() => new Response("private", { status: 500 }));
  const path = "/v1/subscriptions/watched";
  await write("watched", "a");
  await ask(admin, `PUT ${path}`, { group: "watched", topics: ["watched"], url: receiver.url });
  await node.allow("watcher", "describe", "group", "watched");
  const watcher = { url: node.url, key: await node.keyOf("watcher") };
  const last = async () => (await ask(watcher, `GET ${path}`)).status.lastAttempt;
  await until(async () => (await last()) !== null, "an attempt");
  expect(await last()).toMatchObject({ status: 500, error: "(hidden)" });
  await ask(admin, `DELETE ${path}`);
});

test("the target's words about a topic go when the subscription leaves that topic", async () => {
  await using receiver = startReceiver(() => new Response("private", { status: 500 }));
  const path = "/v1/subscriptions/moved";
  const put = (...topics: string[]) =>
    ask(admin, `PUT ${path}`, { group: "moved", topics, url: receiver.url });
  const attempts = async () => (await ask(admin, `GET ${path}/attempts`)).items;
  await write("former", "a");
  await ask(admin, "PUT /v1/topics/later", { partitions: 1 });
  await put("former");
  await until(async () => (await attempts()).length > 0, "an attempt");
  await put("former", "later");
  expect(await attempts()).not.toEqual([]);
  await put("later");
  expect(await attempts()).toEqual([]);
  await ask(admin, `DELETE ${path}`);
});

test("a driver that has not heard of a deletion tells the name's next owner no attempts", async () => {
  await using former = await subscriber("ann");
  await using next = await subscriber("heir");
  const attempts = async ({ user }: typeof next) =>
    (await ask(user, `GET ${former.path}/attempts`)).items;
  await until(async () => (await attempts(former)).length > 0, "an attempt");
  using _ = spyOn(Drivers.prototype, "follow").mockImplementation(() => undefined);
  for (const { user, path } of [former, next]) await ask(user, `DELETE ${path}`);
  await ask(next.user, `PUT ${former.path}`, next.body);
  expect(await attempts(next)).toEqual([]);
  await ask(admin, `DELETE ${former.path}`);
});

test("a subscription's problem tells no stranger the name of a hidden topic", async () => {
  await using one = await subscriber("eve");
  const denial = { ...aclOf("eve", "all", "topic", "eve"), permission: "deny" } as const;
  await addAcls(node.security, theNode, [denial]);
  await node.allow("stranger", "describe", "group", "eve");
  const stranger = { url: node.url, key: await node.keyOf("stranger") };
  expect((await ask(stranger, `GET ${one.path}`)).status.problem).toBe("(hidden)");
  expect((await ask(one.user, `GET ${one.path}`)).status.problem).toContain("topic eve");
});

test("nor does it tell another subject of its owner's principal", async () => {
  await using shop = await startShop({ jobs: { secrets, pushAllow: ["127.0.0.1"] } });
  await using receiver = startReceiver();
  const [group, topic] = [{ group: "work" }, { topic: "orders" }].map((of) => ({
    do: "read",
    ...of,
  }));
  const ann = { url: shop.url, key: await shop.tokenOf("ann", { may: [group, topic] }) };
  const bob = { url: shop.url, key: await shop.tokenOf("bob", { may: [group] }) };
  const path = "/v1/subscriptions/work";
  await ask(ann, `PUT ${path}`, { group: "work", topics: ["orders"], url: receiver.url });
  const denial = { ...aclOf("shop", "all", "topic", "orders"), permission: "deny" } as const;
  await addAcls(shop.security, theNode, [denial]);
  expect((await ask(ann, `GET ${path}`)).status.problem).toContain("topic orders");
  expect((await ask(bob, `GET ${path}`)).status.problem).toBe("(hidden)");
});

test("the log holds neither secret nor path, and nobody writes to it", async () => {
  await using one = await subscriber("sealed");
  const stored = JSON.stringify(await ask(admin, "GET /v1/topics/__subscriptions/records"));
  expect(stored).toContain("${sealed:");
  for (const secret of [one.secret.slice(6), "/hook"]) expect(stored).not.toContain(secret);
  expect((await write("__subscriptions", "{}")).http).toBe(400);
});

test("dead letters show nobody the records of a topic that they may not read", async () => {
  await using _one = await subscriber("payroll");
  await node.allow("eve", "alter_configs", "group", "payroll");
  await node.allow("eve", "all", "topic", "eve.*");
  const eve = { url: node.url, key: await node.keyOf("eve") };
  const configs = { "errors.deadletterqueue.topic.name": "eve.loot" };
  expect((await ask(eve, "PATCH /v1/groups/payroll/configs", configs)).http).toBe(403);
  for (const name of [0, false]) {
    await node.allow("eve", "all", "topic", String(name));
    const unquoted = { "errors.deadletterqueue.topic.name": name };
    expect((await ask(eve, "PATCH /v1/groups/payroll/configs", unquoted)).http).toBe(403);
  }
  for (const copies of [false, true, null]) {
    const change = { "errors.deadletterqueue.copy.record.enable": copies };
    const { http } = await ask(eve, "PATCH /v1/groups/payroll/configs", change);
    expect(http).toBe(copies === false ? 200 : 403);
  }
  await node.allow("eve", "read", "topic", "payroll");
  expect((await ask(eve, "PATCH /v1/groups/payroll/configs", configs)).http).toBe(200);
});

test("targets that never answer take neither all requests nor all room from other principals", async () => {
  const load = new Load(node.security);
  const [hog, other] = ["hog", "other"].map(
    (principal) => ({ owner: { principal } }) as Subscription,
  );
  for (let at = 0; at < 600; at += 1) void load.request(hog, () => new Promise(() => undefined));
  expect(await load.request(other, () => Promise.resolve("sent"))).toBe("sent");
  const letGo = load.hold(hog, 200_000_000);
  expect([hog, other].map((one) => load.hasRoomForLarge(one))).toEqual([false, true]);
  letGo();
  expect(load.hasRoomForLarge(hog)).toBe(true);
});
