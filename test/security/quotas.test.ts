// The buckets in virtual time; then both doors, with rates so low that a debt outlasts the test.

import { afterAll, expect, test } from "bun:test";
import { entityKey, type Quota } from "../../src/security/quota-table.ts";
import { Quotas } from "../../src/security/quotas.ts";
import { accessTable } from "../kafka/access-table.ts";
import { startSaslNode } from "../kafka/sasl-client.ts";
import { runLine } from "../cli/memory-terminal.ts";

const rate = "producer_byte_rate";
const client = (user: string, clientId: string) => ({ principal: `User:${user}`, clientId });

function quotasOf(rows: readonly Quota[], monotonic = () => 0): Quotas {
  return new Quotas({ monotonic }, () => new Map(rows.map((row) => [entityKey(row), row])));
}

test("the most specific quota wins, in Kafka's order", () => {
  const rows = [
    { user: "u", clientId: "c" },
    { user: "u", clientId: null },
    { user: "u" },
    { user: null, clientId: "c" },
    { user: null, clientId: null },
    { user: null },
    { clientId: "c" },
    { clientId: null },
  ].map((entity, at) => ({ ...entity, rates: { [rate]: at + 1 } }));
  expect(rows.map((_, at) => quotasOf(rows.slice(at)).rate(client("u", "c"), rate))).toEqual([
    1, 2, 3, 4, 5, 6, 7, 8,
  ]);
});

test.each([
  [{ user: null }, [1_000, 0]],
  [{ clientId: null }, [0, 1_000]],
  [{ user: "u", clientId: null }, [0, 0]],
])("under %j another client id and another user wait %j ms", (entity, waits) => {
  const quotas = quotasOf([{ ...entity, rates: { [rate]: 10 } }]);
  expect(quotas.charge(client("u", "c"), rate, 20)).toBe(1_000);
  expect([client("u", "d"), client("v", "c")].map((one) => quotas.waitMs(one, rate))).toEqual([
    ...waits,
  ]);
});

test("who waits as told gets the rate, and saves up one second of it", () => {
  let now = 0;
  const quotas = quotasOf([{ user: "u", rates: { [rate]: 1_000 } }], () => now);
  for (let n = 0; n < 100; n += 1) now += quotas.charge(client("u", ""), rate, 500);
  expect(now).toBe(49_000);
  now += 3_600_000;
  expect(quotas.charge(client("u", ""), rate, 3_000)).toBe(2_000);
});

test("no number of client ids makes a user's debt forgotten", () => {
  const quotas = quotasOf([
    { user: "u", rates: { [rate]: 10 } },
    { clientId: null, rates: { request_percentage: 10 } },
  ]);
  quotas.charge(client("u", ""), rate, 20);
  for (let id = 0; id <= 50_000; id += 1)
    quotas.chargeRequest(client("u", String(id)), { bytes: 0, steps: 0 });
  expect(quotas.waitMs(client("u", ""), rate)).toBe(1_000);
});

test("nor do client ids that owe more than the user", () => {
  const quotas = quotasOf([
    { user: "u", rates: { [rate]: 10 } },
    { clientId: null, rates: { consumer_byte_rate: 10 } },
  ]);
  quotas.charge(client("u", ""), rate, 20);
  for (let id = 0; id <= 50_000; id += 1)
    quotas.charge(client("u", String(id)), "consumer_byte_rate", 30);
  expect(quotas.waitMs(client("u", ""), rate)).toBe(1_000);
});

test.each([
  [{ user: null }, (name: string) => client(name, "")],
  [{ clientId: null }, (name: string) => client("shop", name)],
])("under %j a debt outlasts any number of smaller ones, of which some go", (entity, named) => {
  let now = 0;
  const quotas = quotasOf([{ ...entity, rates: { [rate]: 10 } }], () => now);
  quotas.charge(named("debtor"), rate, 1_000);
  for (let id = 0; id <= 50_000; id += 1, now += 2 ** -20)
    quotas.charge(named(String(id)), rate, 20);
  const waits = ["debtor", "0", "49000"].map((name) => quotas.waitMs(named(name), rate));
  expect(waits).toEqual([99_000, 0, 1_000]);
});

const node = await startSaslNode();
afterAll(node.stop);
const records = "/v1/topics/x/records";
await node.allow("*", "all", "topic", "*");
await node.allow("*", "all", "group", "*");
await node.send(node.admin, `POST ${records}`, { records: [{ value: "first" }] });
let users = 0;

async function limited(name: string, value = 0.000_1) {
  const user = `user-${++users}`;
  const set = async (to: number | null) =>
    expect(
      (await node.send(node.admin, "PATCH /v1/quotas", { user, rates: { [name]: to } })).status,
    ).toBe(200);
  await set(value);
  return { key: await node.keyOf(user), lift: () => set(null) };
}

test.each<[string, string, object?, object?]>([
  [rate, `POST ${records}`, { records: [{ value: "v" }] }, {}],
  [rate, `POST ${records}`, { value: "v" }, { "content-type": "application/x-ndjson" }],
  [rate, "POST /v1/transactions", { records: [{ topic: "x", value: "v" }] }, {}],
  ["consumer_byte_rate", `GET ${records}?from=earliest`, undefined, {}],
  ["consumer_byte_rate", `GET ${records}?from=earliest&key=nobody`, undefined, {}],
  [
    "consumer_byte_rate",
    "POST /v1/groups/g/poll",
    { topics: ["x"], from: "earliest", waitMs: 20_000 },
    {},
  ],
  ["request_percentage", "GET /v1/topics/x", undefined, {}],
  ["controller_mutation_rate", "PUT /v1/topics/made", undefined, {}],
  ["controller_mutation_rate", "DELETE /v1/topics/made", undefined, {}],
])("%s: %s is charged, and refused in debt", async (name, line, body, headers) => {
  const { key } = await limited(name);
  const first = await node.send(key, line, body, headers);
  expect([await first.text(), first.ok]).toMatchObject({ 1: true });
  const refused = await node.send(key, line, body, headers);
  expect(await refused.json()).toMatchObject({ status: 429, code: "throttling_quota_exceeded" });
  expect(Number(refused.headers.get("retry-after"))).toBeGreaterThan(1);
});

test("what a schema's defaults add is charged, and a body only once", async () => {
  const fields = [{ name: "f", type: "string", default: "x".repeat(100_000) }];
  const schema = JSON.stringify({ type: "record", name: "a", fields });
  const proxy = "POST /compat/rest-proxy/topics/grown";
  const avro = { "content-type": "application/vnd.kafka.avro.v2+json" };
  const first = { value_schema: schema, records: [{ value: {} }] };
  const registered = await node.send(node.admin, proxy, first, avro);
  const { value_schema_id: id } = (await registered.json()) as { value_schema_id: number };
  for (const value of [{}, { f: fields[0].default }]) {
    const record = { valueJson: value, valueSchemaId: id };
    for (const [line, body, headers] of [
      ["POST /v1/topics/grown/records", { records: [record] }, {}],
      [proxy, { value_schema_id: id, records: [{ value }] }, avro],
      ["POST /v1/transactions", { records: [{ ...record, topic: "grown" }] }, {}],
    ] as const) {
      const { key } = await limited(rate, 1);
      expect((await node.send(key, line, body, headers)).status).toBe(200);
      const refused = await node.send(key, line, {}, headers);
      expect(Number(refused.headers.get("retry-after")), line).toBeWithin(99_000, 101_000);
    }
  }
});

/** Posts to a group of this name, as a user whom its first records put into debt. */
async function debtor(group: string) {
  const { key, lift } = await limited("consumer_byte_rate");
  await node.send(node.admin, `POST /v1/topics/${group}/records`, { records: [{ value: "v" }] });
  const post = async (verb: string, body: object) =>
    (await (await node.send(key, `POST /v1/groups/${group}/${verb}`, body)).json()) as {
      token: string;
      records: { lease: string }[];
    };
  return { post, lift };
}

test.each([true, false])("a poll that is refused in debt heeds done: %p", async (done) => {
  const group = `polled-${done}`;
  const { post, lift } = await debtor(group);
  const { token } = await post("poll", { topics: [group], waitMs: 20_000 });
  expect(await post("poll", { token, done })).toMatchObject({ status: 429 });
  const offsets = await node.send(node.admin, `GET /v1/groups/${group}/offsets`);
  expect(await offsets.text()).toContain(`"offset":${done ? 1 : 0}`);
  await lift();
  expect((await post("poll", { token, done })).records).toHaveLength(done ? 0 : 1);
});

test("a lease that is refused in debt settles what it brings", async () => {
  const topics = ["leased"];
  const { post, lift } = await debtor("leased");
  const [{ lease }] = (await post("lease", { topics, waitMs: 20_000 })).records;
  expect(await post("lease", { topics })).toMatchObject({ status: 429, sideEffects: "none" });
  const doubted = { status: 429, sideEffects: "unknown" };
  expect(await post("lease", { topics, ack: [lease] })).toMatchObject(doubted);
  expect(await post("extend", { leases: [lease] })).toMatchObject({ settled: 0 });
  await lift();
  expect(await post("lease", { topics, ack: [lease] })).toMatchObject({
    records: [],
    failed: [{ lease }],
  });
});

/** It is still unsettled after others have been answered. */
async function expectHeld(work: Promise<unknown>): Promise<void> {
  for (let n = 0; n < 5; n += 1)
    await node.send(node.admin, `POST ${records}`, { records: [{ value: "later" }] });
  expect(Bun.peek.status(work)).toBe("pending");
}

test.each([
  [rate, "Produce", `POST ${records}`],
  ["consumer_byte_rate", "Fetch", `GET ${records}`],
])(
  "%s: the debt of a %s holds at a new connection and over HTTP, until the quota goes",
  async (quota, name, line) => {
    const { key, lift } = await limited(quota);
    const [version, body] = accessTable[name];
    const request = { name, version, body: { ...body, transactionalId: null } };
    await using first = await node.logIn(key);
    expect((await first.ask(request))["throttleTimeMs"]).toBeGreaterThan(60_000);
    expect((await node.send(key, line)).status).toBe(429);
    await using second = await node.logIn(key);
    const held = second.ask(request);
    await expectHeld(held);
    await lift();
    expect(await held).toMatchObject({ throttleTimeMs: 0 });
  },
);

test("a tail in debt stands still, and loses nothing", async () => {
  const { key, lift } = await limited("consumer_byte_rate");
  await node.send(node.admin, "POST /v1/topics/tailed/records", { records: [{ value: "first" }] });
  const reader = (await node.send(key, "GET /v1/topics/tailed/tail?from=earliest"))
    .body!.pipeThrough(new TextDecoderStream())
    .getReader();
  const sees = async (value: string): Promise<void> => {
    for (let text = ""; !text.includes(value);) text += (await reader.read()).value!.trim();
  };
  await sees("first");
  await node.send(node.admin, "POST /v1/topics/tailed/records", { records: [{ value: "second" }] });
  const second = sees("second");
  await expectHeld(second);
  await lift();
  await second;
  await reader.cancel();
});

test("CreateTopics refuses the topics behind the one that made the debt", async () => {
  await using kafka = await node.logIn((await limited("controller_mutation_rate")).key);
  const topics = ["a", "b"].map((name) => ({ name, numPartitions: -1, replicationFactor: -1 }));
  expect(await kafka.ask({ name: "CreateTopics", version: 7, body: { topics } })).toMatchObject({
    topics: [{ errorCode: 0 }, { errorCode: 89 }],
  });
});

test("Kafka's APIs set and find quotas", async () => {
  await using kafka = await node.logIn(node.admin);
  const entity = [
    { entityType: "user", entityName: "z" },
    { entityType: "client-id", entityName: null },
  ];
  const ops = [{ key: rate, value: 1.5 }];
  const entries = [
    { entity, ops },
    { entity: [entity[0]], ops: [{ key: rate, value: Number.NaN }] },
    { entity: [{ entityType: "ip" }], ops },
  ];
  expect(
    await kafka.ask({ name: "AlterClientQuotas", version: 1, body: { entries } }),
  ).toMatchObject({ entries: [0, 42, 42].map((errorCode) => ({ errorCode })) });
  const components = [{ entityType: "user", matchType: 0, match: "z" }];
  for (const strict of [false, true])
    expect(
      await kafka.ask({ name: "DescribeClientQuotas", version: 1, body: { components, strict } }),
    ).toMatchObject({ entries: strict ? [] : [{ entity, values: ops }] });
});

const run = (line: string) =>
  runLine(line, { env: { RIVULET_URL: node.url, RIVULET_TOKEN: node.admin } });

test("rivulet quotas sets, lists and removes", async () => {
  const whose = "--user shop --client <default>";
  await run(`quotas set ${whose} --rate ${rate}=1000 --rate request_percentage=5`);
  await run(`quotas set ${whose} --rate request_percentage=none`);
  expect((await run("quotas list")).out).toMatch(/^shop +<default> +producer_byte_rate=1000$/m);
  expect((await run(`quotas set ${whose} --rate ${rate}=0`)).err).toContain("above 0");
  expect((await run(`quotas remove ${whose}`)).code).toBe(0);
  expect((await run(`quotas remove ${whose}`)).code).toBe(1);
});
