// What was let in ends when its key or its right does, and gets or writes nothing after that.

import { afterEach, beforeEach, expect, test } from "bun:test";
import { mediaTypes } from "../../edge/contract/names.ts";
import { addAcls, removeAcls } from "../../src/security/acls.ts";
import { addApiKey, revokeApiKey, rotateApiKey } from "../../src/security/api-keys.ts";
import { theNode } from "../../src/security/principals.ts";
import { alterQuota } from "../../src/security/quota-table.ts";
import { Security } from "../../src/security/security.ts";
import { openDoor, type DoorUnderTest } from "../edge/harness.ts";
import { heldBody } from "../edge/held-body.ts";
import { until } from "../world/real-time.ts";
import { StillWorld } from "../world/virtual-world.ts";
import { aclOf } from "./secure-node.ts";

const onTopic = [aclOf("u", "read", "topic", "t*"), aclOf("u", "write", "topic", "t*")];
let world: StillWorld;
let security: Security;
let door: DoorUnderTest;
let made: { readonly id: string; readonly key: string };

beforeEach(async () => {
  world = new StillWorld();
  security = new Security({ world, auth: { mode: "on" } });
  // No request gets as far as the streams.
  door = await openDoor({ security, durableStreams: () => Promise.resolve({} as never) });
  await door.broker.topics.create({ name: "t" });
  await addAcls(security, theNode, [...onTopic, aclOf("u", "read", "group", "g")]);
  const added = await addApiKey(security, theNode, { principal: "User:u", ttlMs: 60_000 });
  if (added.ok) made = added;
});
afterEach(() => door.close());

function send(line: string, body?: BodyInit, more = {}): Promise<Response> {
  const headers = { authorization: `Bearer ${made.key}`, "content-type": mediaTypes.json, ...more };
  return door.send(line, { headers, body });
}

const endings: readonly (readonly [how: string, code: string, end: () => unknown])[] = [
  ["is revoked", "authentication_failed", () => revokeApiKey(security, theNode, made.id)],
  ["expires", "authentication_failed", () => world.advance(61_000)],
  [
    "is rotated",
    "authentication_failed",
    () =>
      rotateApiKey(security, theNode, { ...made, graceMs: 5_000 }).then(() => world.advance(6_000)),
  ],
  ["loses its ACL", "topic_authorization_failed", () => removeAcls(security, theNode, onTopic)],
];

const waits: readonly Parameters<typeof send>[] = [
  ["GET /v1/topics/t/tail"],
  ["GET /v1/stats/live?topic=t"],
  ["GET /v1/topics/t/records?waitMs=30000"],
  ["GET /v1/topics/t/partitions/0/records?waitMs=30000", undefined, { accept: mediaTypes.batches }],
  ["POST /v1/groups/g/poll", JSON.stringify({ topics: ["t"], waitMs: 30_000 })],
];

const asLines = { "content-type": mediaTypes.lines };
const bytes = (text: string) => new TextEncoder().encode(text);

for (const [how, code, end] of endings) {
  for (const wait of waits)
    test(`${wait[0]} ends when its key ${how}`, async () => {
      const answer = send(...wait);
      if (/tail|live/.test(wait[0])) expect((await answer).status).toBe(200);
      else await until(() => door.broker.metrics().fetch_waiters === 1, "the wait");
      const text = answer.then((response) => response.text());
      await end();
      expect(await text).toContain(`"code":"${code}"`);
    }, 25_000);

  test(`a silent stream to the REST Proxy ends when its key ${how}`, async () => {
    const { clusterId } = door.broker.status();
    const { body, asked } = heldBody("{}");
    const line = `POST /compat/rest-proxy/v3/clusters/${clusterId}/topics/t/records`;
    const text = send(line, body).then((response) => response.text());
    await asked;
    await end();
    expect(await text).toMatch(/"error_code":40[13]/);
  });

  test(`a stream of lines and a slow body write nothing after their key ${how}`, async () => {
    const [lines, slow] = [new TransformStream(), new TransformStream()];
    const late = send("POST /v1/topics/t/records", slow.readable);
    void lines.writable.getWriter().write(bytes('{"value":"a"}\n'));
    const response = await send("POST /v1/topics/t/records", lines.readable, asLines);
    await end();
    await new Response('{"records":[{"value":"b"}]}').body!.pipeTo(slow.writable);
    expect(await response.text()).toContain(`"code":"${code}"`);
    expect(await (await late).json()).toMatchObject({ code });
    expect(door.broker.records.bounds("t")).toMatchObject([{ highWatermark: 1 }]);
  }, 25_000);
}

const changes = [
  ["DELETE /v1/topics/t", "{}", aclOf("u", "delete", "topic", "t")],
  ["DELETE /v1/users/other", "{}", aclOf("u", "alter", "cluster")],
  ["PUT /compat/registry/mode", '{"mode":"READONLY"}', aclOf("u", "alter_configs", "cluster")],
  [
    "PUT /compat/registry/config/t-value",
    '{"compatibility":"NONE"}',
    aclOf("u", "alter_configs", "topic", "t"),
  ],
  [
    "POST /compat/durable-streams/v1/stream/__ds/subscriptions/s/claim",
    "{}",
    aclOf("u", "read", "group", "s"),
  ],
] as const;

for (const [line, text, acl] of changes)
  test.each([
    ["key", 401],
    ["ACL", 403],
  ])(
    `${line} is refused when its %s goes while its body is held back`,
    async (what, status) => {
      await addAcls(security, theNode, [acl]);
      const { body, asked, release } = heldBody(text);
      const answer = send(line, body);
      await asked;
      if (what === "key") await revokeApiKey(security, theNode, made.id);
      else await removeAcls(security, theNode, [acl]);
      release();
      expect((await answer).status).toBe(status);
    },
    25_000,
  );

test("a DELETE by id that waits for its quota spares a topic that took the name", async () => {
  const { topics } = door.broker;
  await addAcls(security, theNode, [aclOf("u", "delete", "topic", "t")]);
  await alterQuota(security, theNode, { user: "u", rates: { request_percentage: 1 } });
  security.quotas.charge({ principal: "User:u", clientId: "" }, "request_percentage", 1.5);
  const { throttledSeconds } = security.quotas;
  const answer = send(
    `DELETE /v1/topic-ids/${topics.named("t")!.topicId}/partitions/0/records?before=1`,
  );
  await until(() => security.quotas.throttledSeconds > throttledSeconds, "the wait");
  await topics.delete("t");
  await topics.create({ name: "t" });
  world.advance(1_000);
  expect((await send("POST /v1/topics/t/records", '{"records":[{"value":"a"}]}')).status).toBe(200);
  door.world.advance(1_000);
  expect(await (await answer).json()).toMatchObject({ code: "unknown_topic_id" });
});

const creating: readonly Parameters<typeof send>[] = [
  ["POST /v1/topics/t2/records", '{"records":[{"value":"a"}]}'],
  ["POST /v1/topics/t2/records", '{"value":"a"}\n', asLines],
  ["POST /v1/topics/t2/webhook", "{}"],
  ["POST /v1/transactions", '{"records":[{"topic":"t2","value":"a"}]}'],
];

for (const write of creating)
  test(`${write[0]} creates its topic only with CREATE`, async () => {
    expect(await (await send(...write)).text()).toContain("may not create topic t2");
    expect(door.broker.topics.named("t2")).toBeNull();
    await addAcls(security, theNode, [aclOf("u", "create", "cluster")]);
    expect((await send(...write)).status).toBe(200);
  });

const from = (host: string, key = "rv_wrong") => security.authenticate(key, host);

test("wrong keys are limited by network, and the right key still passes from there", () => {
  for (let i = 0; i < 50; i += 1)
    expect(from(`2001:db8::${i}`)).toMatchObject({ code: "authentication_failed" });
  expect(from("2001:db8:0:0:1::")).toMatchObject({ code: "too_many_failed_logins" });
  expect(from("2001:db8:0:1::")).toMatchObject({ code: "authentication_failed" });
  expect(from("2001:db8::1", made.key)).toMatchObject({ principal: "User:u" });
  world.advance(101);
  expect(from("2001:db8::1")).toMatchObject({ code: "authentication_failed" });
});

test.each([
  ["reads", 401],
  ["changes", 200],
])("a key that ends while a mirror's %s are done gets %d", async (route, status) => {
  await addAcls(security, theNode, [aclOf("u", "alter", "cluster", "kafka-cluster")]);
  const answer = () => revokeApiKey(security, theNode, made.id).then(() => new Uint8Array(1));
  await door.close();
  door = await openDoor({ security, mirrors: () => Promise.resolve({ answer } as never) });
  const type = { "content-type": "application/vnd.msgpack" };
  expect((await send(`POST /v1/mirroring/${route}`, "x", type)).status).toBe(status);
});
