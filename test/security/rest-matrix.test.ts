// Every operation of Upstash's API and the REST Proxy's with every kind of credential.

import { afterAll, expect, test } from "bun:test";
import type { Operation } from "../../edge/server/compat/kafka-rest/operation.ts";
import { v2Operations, v3Operations } from "../../edge/server/compat/rest-proxy/api.ts";
import { operations as upstash } from "../../edge/server/compat/upstash/api.ts";
import type { Action, ResourceType } from "../../src/authorize.ts";
import { addAcls } from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { proxyAt, typeOf } from "../compat/rest.ts";
import { aclOf, startSecureNode } from "./secure-node.ts";

const node = await startSecureNode();
afterAll(() => node.stop());
node.security.failures.count = () => undefined;
const { clusterId } = node.node.broker.status();
const admin = proxyAt(() => [node.url], node.admin);
await admin.produce("hidden", "hidden");
await (
  await admin.instance("hidden")
).ask("POST /offsets", {
  offsets: [{ topic: "hidden", partition: 0, offset: 0 }],
});

const keys = new Map<string, Promise<string[]>>();

const allOf = (of: ResourceType) => (of === "cluster" ? undefined : "*");

/** Of somebody who has all rights but this one, and of somebody who has it alone. */
async function makeKeys(action: Action, type: ResourceType): Promise<string[]> {
  const users = [`but-${action}-${type}`, `only-${action}-${type}`];
  const everywhere = (["topic", "group", "cluster"] as const).map((of) =>
    aclOf(users[0], "all", of, allOf(of)),
  );
  await addAcls(node.security, theNode, [
    ...everywhere,
    { ...aclOf(users[0], action, type, allOf(type)), permission: "deny" },
    // The right to create on the cluster is one on every topic.
    { ...aclOf(users[0], "create", "cluster"), permission: "deny" },
    aclOf(users[1], action, type, allOf(type)),
  ]);
  return await Promise.all(users.map((user) => node.keyOf(user)));
}

/** For operations whose topic is not in the path; the others take or refuse it behind their question. */
const usual = { topic: "hidden", partition: 0, offset: 0, value: "x" };
/** The making of a topic in v3 refuses fields that it does not know. */
const bodyFor = (path: string) =>
  path.endsWith("{cluster}/topics") ? { topic_name: "hidden" } : usual;
const params: Record<string, string> = { cluster: clusterId, time: "latest", broker: "1" };

async function send(key: string | undefined, method: string, path: string) {
  const filled = path.replaceAll(/\{(\w+)\}/g, (_, name: string) => params[name] ?? "0");
  const response = await fetch(`${node.url}${filled}?topic=hidden&timeout=0`, {
    method,
    headers: key === undefined ? {} : { authorization: `Basic ${btoa(`any:${key}`)}` },
    body: method === "POST" ? JSON.stringify(bodyFor(path)) : undefined,
  });
  return { status: response.status, text: await response.text() };
}

function matrix(mount: string, [line, action, on]: Operation): void {
  const [methods, path] = line.split(" ");
  const type = on.replace(/s$/, "") as ResourceType;
  // fetch sends no body with GET: where there is a POST too, they have one row and one handler.
  const method = methods.split("|").at(-1)!;
  test(`${mount} ${line}`, async () => {
    const right = `${action} ${type}`;
    if (!keys.has(right)) keys.set(right, makeKeys(action, type));
    const own = [undefined, "wrong", ...(await keys.get(right)!)];
    const [stranger, wrong, but, only] = await Promise.all(
      own.map((key) => send(key, method, `/compat/${mount}${path}`)),
    );
    expect([stranger.status, wrong.status]).toEqual([401, 401]);
    if (on === type || method !== "GET") expect(but.status).toBe(403);
    else expect(but.text).not.toContain('"hidden"');
    expect(only.status).toBeLessThan(500);
    expect(only.text).not.toContain(`may not ${right}`);
    expect(only.status).not.toBe(401);
  }, 30_000);
}

for (const operation of upstash) matrix("upstash", operation);
for (const operation of v2Operations) matrix("rest-proxy", operation);
for (const operation of v3Operations) matrix("rest-proxy/v3", operation);

test("a consumer reads no topic by the right on its group, and none once the right is gone", async () => {
  await node.allow("ann", "read", "group", "own");
  const key = await node.keyOf("ann");
  const ann = proxyAt(() => [node.url], key);
  const own = await ann.instance("own");
  const partitions = [{ topic: "hidden", partition: 0 }];
  const asked = [
    own.ask("POST /subscription", { topics: ["hidden"] }),
    own.ask("POST /assignments", { partitions }),
    own.ask("POST /offsets", { offsets: [{ ...partitions[0], offset: 0 }] }),
    send(key, "GET", "/compat/upstash/consume/own/one/hidden"),
  ];
  expect((await Promise.all(asked)).map(({ status }) => status)).toEqual([403, 403, 403, 403]);
  await own.ask("POST /subscription", { topic_pattern: ".*" });
  expect(await own.values("timeout=100")).toEqual([]);
  await own.ask("DELETE /subscription");
  await node.allow("ann", "read", "topic", "hidden");
  await own.ask("POST /assignments", { partitions });
  await addAcls(node.security, theNode, [
    { ...aclOf("ann", "read", "topic", "hidden"), permission: "deny" },
  ]);
  expect((await own.ask("GET /records")).status).toBe(403);
}, 30_000);

test("who may write to a topic registers no schema for another, and a webhook logs in by its URL", async () => {
  await node.allow("bob", "write", "topic", "hidden");
  const key = await node.keyOf("bob");
  const { ask } = proxyAt(() => [node.url], key);
  const value = { type: "AVRO", schema: '"int"', subject: "other-value", data: 1 };
  const { body: report } = await ask(`POST /v3/clusters/${clusterId}/topics/hidden/records`, {
    value,
  });
  expect(report["error_code"]).toBe(40301);
  expect((await ask("POST /topics/other", { records: [{}] }, typeOf("json"))).status).toBe(403);
  const hook = `${node.url}/compat/upstash/webhook?topic=hidden&user=bob&pass=${key}`;
  expect((await fetch(hook, { method: "POST", body: "x" })).status).toBe(200);
}, 30_000);

test("a token for some keys of a topic opens nothing here", async () => {
  const narrowed = (["read", "write"] as const).map((one) => ({
    do: one,
    topic: "hidden",
    key: "k",
  }));
  const { key } = node.security.grant({
    principal: "User:admin",
    subject: null,
    clientId: "page",
    narrowed,
  });
  for (const path of ["fetch/hidden/0/0", "produce/hidden/x"])
    expect((await send(key, "GET", `/compat/upstash/${path}`)).status).toBe(403);
});

test("what is written counts towards the caller's quota", async () => {
  await node.allow("eve", "write", "topic", "hidden");
  await node.send(node.admin, "PATCH /v1/quotas", {
    user: "eve",
    rates: { producer_byte_rate: 1_000 },
  });
  const { produce } = proxyAt(() => [node.url], await node.keyOf("eve"));
  expect((await produce("hidden", "x".repeat(500_000))).status).toBe(200);
  expect((await produce("hidden", "x")).status).toBe(429);
});
