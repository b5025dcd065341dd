import { expect, test } from "bun:test";
import { headerNames } from "../../edge/contract/names.ts";
import { anonymous } from "../../src/authorize.ts";
import { refuse } from "../../src/errors.ts";
import { AuditQueue } from "../../src/security/audit-queue.ts";
import { theNode } from "../../src/security/principals.ts";
import { Security } from "../../src/security/security.ts";
import { until } from "../world/real-time.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { startSecureNode, type SecureNode } from "./secure-node.ts";

interface Event {
  readonly type: string;
  readonly subject: string;
  readonly data: {
    readonly count?: number;
    readonly lost?: number;
    readonly allowed?: boolean;
    readonly details?: { readonly method?: string; readonly path?: string };
  };
}

/** All events, once one with this subject is among them. */
async function eventsUpTo(node: SecureNode, last: string): Promise<readonly Event[]> {
  let events: Event[] = [];
  await until(async () => {
    const response = await node.send(node.admin, "GET /v1/topics/__audit_log/records");
    const { records } = (await response.json()) as { records: { value: string }[] };
    events = records.map(({ value }) => JSON.parse(value) as Event);
    return events.some(({ subject }) => subject === last);
  }, last);
  return events;
}

test("the topic tells who did what and by which rule, and nobody can change it", async () => {
  await using node = await startSecureNode();
  const key = await node.keyOf("shop");
  await node.allow("shop", "all", "topic", "t");
  const traceparent = `00-${"a".repeat(32)}-${"b".repeat(16)}-01`;
  const answer = await node.send(key, "PUT /v1/topics/t", {}, { traceparent });
  await node.send("rv_wrong", "GET /v1/topics");
  await node.send(node.admin, "PATCH /v1/groups/g/offsets", { topic: "t", to: "latest" });
  await node.send(key, "DELETE /v1/topics/t");
  const events = await eventsUpTo(node, "deleteTopic");
  expect(events.find(({ subject }) => subject === "topic/t")).toMatchObject({
    specversion: "1.0",
    type: "rivulet.audit.authorization",
    traceparent,
    data: {
      principal: "User:shop",
      host: "127.0.0.1",
      mechanism: "api_key",
      clientId: key.split("_")[1],
      requestId: answer.headers.get(headerNames.requestId),
      action: "create",
      allowed: true,
      rule: "allow User:shop all topic literal t from *",
    },
  });
  const others = events.filter(({ type }) => !type.endsWith("authorization"));
  expect(others.map(({ subject }) => subject).join(" ")).toBe(
    "auth.mode api_key.add api_key.add acl.add ensureTopic login offsets.move deleteTopic",
  );
  const topic = "/v1/topics/__audit_log";
  for (const [line, body, status] of [
    [`DELETE ${topic}`, undefined, 403],
    [`DELETE ${topic}/partitions/0/records?before=1`, undefined, 403],
    [`PATCH ${topic}/configs`, { "retention.ms": 1 }, 403],
    [`POST ${topic}/records`, { records: [{ value: "forged" }] }, 400],
  ] as const)
    expect((await node.send(node.security.localKey, line, body)).status, line).toBe(status);
}, 30_000);

test("what other products' APIs change is told once, and what they refuse is not", async () => {
  await using node = await startSecureNode();
  const [s2, streams] = ["/compat/s2/v1", "/compat/durable-streams/v1/stream"];
  const { clusterId } = node.node.broker.status();
  const changes: [line: string, body?: object][] = [
    [`PUT ${s2}/basins/my-basin`, {}],
    [`PUT ${s2}/streams/s`, {}],
    [`PATCH ${s2}/streams/s`, { retention_policy: { age: 1 } }],
    [`DELETE ${s2}/streams/s`],
    [`PUT ${streams}/a`, []],
    [`PUT ${streams}/__ds/subscriptions/s`, { type: "pull-wake", wake_stream: "a", pattern: "b" }],
    [`POST ${streams}/__ds/subscriptions/s/streams`, { streams: ["c"] }],
    [`POST /compat/rest-proxy/v3/clusters/${clusterId}/topics`, { topic_name: "t" }],
    ["PUT /compat/registry/config", { compatibility: "NONE" }],
  ];
  for (const [line, body] of [...changes, [`DELETE ${s2}/streams/s`], [`GET ${s2}/streams`]])
    await node.send(node.admin, line, body, { "s2-basin": "my-basin" });
  await node.send(node.admin, "DELETE /v1/topics/t");
  const told = (await eventsUpTo(node, "deleteTopic")).flatMap(({ data: { details } }) =>
    details?.path?.startsWith("/compat") ? `${details.method} ${details.path}` : [],
  );
  expect(told).toEqual(changes.map(([line]) => line));
}, 30_000);

test("each statement that changes SQL's catalogue is told, and no other", async () => {
  await using node = await startSecureNode();
  const sql =
    "CREATE TYPE a AS INT; SHOW TYPES; CREATE TYPE IF NOT EXISTS a AS INT; TERMINATE ALL; PAUSE ALL; DROP TYPE a; DROP TYPE a;";
  await (await node.send(node.admin, "POST /v1/sql", { sql })).text();
  await node.send(node.admin, "PUT /v1/topics/t", {});
  const events = await eventsUpTo(node, "ensureTopic");
  expect(events.filter(({ subject }) => subject === "runSql")).toHaveLength(2);
}, 30_000);

test("observing leaves topics open, and says what it would refuse", async () => {
  await using node = await startSecureNode({ auth: { mode: "observe" } });
  expect((await node.send("rv_wrong", "PUT /v1/topics/t")).status).toBe(201);
  const events = await eventsUpTo(node, "topic/t");
  expect(events.find(({ subject }) => subject === "topic/t")).toMatchObject({
    data: { principal: "User:ANONYMOUS", allowed: false, enforced: false },
  });
}, 30_000);

function inVirtualTime(auditRequired = false) {
  const world = new VirtualWorld();
  const topic = { isAway: false, events: [] as Event[] };
  const append = (texts: readonly string[]) => {
    if (topic.isAway) return Promise.resolve(refuse("not_leader_or_follower", "No leader"));
    topic.events.push(...texts.map((text) => JSON.parse(text) as Event));
    return Promise.resolve(null);
  };
  const sink = new AuditQueue({ world, source: "/test", append });
  const security = new Security({ world, sink, auth: { mode: "on", auditRequired } });
  return { world, topic, security };
}

const admin = { ...anonymous, principal: "User:admin" };
const named = (name: string) => ({ type: "topic", name }) as const;

test("writes make one line a minute; a stranger's denials make few, and all are counted", async () => {
  const { world, topic, security } = inVirtualTime();
  for (let minute = 0; minute < 2; minute += 1) {
    for (let i = 0; i < 1_000; i += 1) {
      security.authorize(admin, "write", named("t"));
      security.authorize(anonymous, "read", named(`t${i}`));
      security.loginFailed({ host: `2001:db8:${i}::`, mechanism: "PLAIN" });
    }
    await world.run(61_000);
    const events = topic.events.splice(0);
    const denials = events.filter(({ data }) => data.allowed === false);
    expect([events.length, denials.length]).toEqual([63, 62]);
    expect(denials.reduce((sum, { data }) => sum + (data.count ?? 1), 0)).toBe(2_000);
  }
});

test.each([false, true])(
  "a full queue leaves a gap event; required, it refuses: %p",
  async (required) => {
    const { world, topic, security } = inVirtualTime(required);
    topic.isAway = true;
    const asked = Array.from({ length: 12_000 }, () =>
      security.authorize(admin, "delete", named("t")),
    );
    expect(asked.includes(false)).toBe(required);
    expect(security.allows(theNode, "delete", named("t"))).toBe(true);
    await world.run(5_000);
    expect(security.warnings()).toEqual(["the audit log cannot be written: No leader"]);
    topic.isAway = false;
    await world.run(2_000);
    const gap = topic.events.pop()!;
    expect(gap.type).toBe("rivulet.audit.gap");
    expect(topic.events.length + (required ? 0 : gap.data.lost!)).toBe(
      asked.filter(Boolean).length,
    );
    expect(security.authorize(admin, "delete", named("t"))).toBe(true);
  },
  30_000,
);

test("logging in again and again makes few lines, and all logins are counted", async () => {
  const { world, topic, security } = inVirtualTime(true);
  const customer = { ...anonymous, principal: "User:shop" };
  for (let i = 0; i < 15_000; i += 1)
    security.audit.loggedIn({ ...customer, host: `2001:db8::${i % 99}` });
  expect(security.unavailable(admin)).toBeNull();
  await world.run(61_000);
  expect(topic.events).toHaveLength(121);
  expect(topic.events.reduce((sum, { data }) => sum + (data.count ?? 1), 0)).toBe(15_000);
});

test("changes with long URLs that finish together push no event out of the queue", async () => {
  const { world, topic, security } = inVirtualTime(true);
  const customer = { ...anonymous, principal: "User:shop" };
  const details = { path: "/v1/topics/t", query: "\\".repeat(16_000) };
  for (let i = 0; i < 1_000; i += 1) security.audit.changed(customer, "ensureTopic", details);
  expect(security.authorize(admin, "delete", named("t"))).toBe(true);
  await world.run(1_000);
  expect(topic.events).toHaveLength(1_001);
  expect(topic.events[0]).toMatchObject({ data: { details } });
});

test("nor do thousands of changes, or large details of any kind", async () => {
  const { world, topic, security } = inVirtualTime(true);
  const customer = { ...anonymous, principal: "User:shop" };
  const details = { topics: ["t".repeat(60_000)] };
  for (let i = 0; i < 100; i += 1) security.audit.movedOffsets(customer, "g", details);
  for (let i = 0; i < 100; i += 1) security.audit.changed(customer, "subscription.put", details);
  expect(security.audit.wouldFlood(customer, "alter")).toBe(false);
  const query = "\\".repeat(255);
  for (let i = 0; i < 5_000; i += 1) security.audit.changed(customer, "ensureTopic", { query });
  expect(security.unavailable(admin)).toBeNull();
  await world.run(61_000);
  expect(topic.events.reduce((sum, { data }) => sum + (data.count ?? 1), 0)).toBe(5_200);
});
