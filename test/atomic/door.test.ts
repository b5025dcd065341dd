// POST /v1/transactions at one node; every answer is held against the OpenAPI document.

import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { gzipSync } from "node:zlib";
import { mediaTypes } from "../../edge/contract/names.ts";
import { refuse } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { openDoor, type Answered, type DoorUnderTest } from "../edge/harness.ts";
import { stubSecurity } from "../security/stub-security.ts";

let door: DoorUnderTest;
/** "action type name" */
let forbidden = "";
beforeEach(async () => {
  forbidden = "";
  door = await openDoor({
    security: stubSecurity(
      (_, action, resource) => [action, ...Object.values(resource)].join(" ") !== forbidden,
    ),
  });
});
afterEach(() => door.close());

const keyed = { "idempotency-key": "k" };
const asLines = { "content-type": mediaTypes.lines };
const commit = (body: unknown, headers = {}) => door.ask("POST /v1/transactions", body, headers);
const linesOf = (...lines: object[]): string => lines.map((one) => JSON.stringify(one)).join("\n");
const both = (value: string) => ["a", "b"].map((topic) => ({ topic, value }));
const at = (topic: string, expectedOffset: number) => ({ topic, partition: 0, expectedOffset });
const raise = async () => (await door.ask("POST /v1/transactions/fences/job%2F1")).json;
const told = ({ status, json }: Answered): string =>
  status === 200 ? "ok" : `${status} ${json.code} ${String(json["sideEffects"])}`;

async function read(topic: string, query = ""): Promise<string> {
  const { json } = await door.ask(`GET /v1/topics/${topic}/records?${query}`);
  return json.records?.map(({ value }) => value).join(" ") ?? json.code;
}

test("receipts come in request order, and each of many commits is readable when it is answered", async () => {
  const { json, headers } = await commit(
    '{"records":[{"valueJson":1.50,"topic":"a"},{"topic":"b","value":"x"},{"topic":"a","value":"y"}]}',
  );
  expect(json.receipts).toMatchObject([
    { topic: "a", offset: 0 },
    { topic: "b", offset: 0 },
    { topic: "a", offset: 1 },
  ]);
  expect(headers.get("rivulet-session")).toMatch(/^[\w-]+\.0-3,[\w-]+\.0-2$/);
  expect(await read("a")).toBe("1.50 y");
  const commitAndRead = async (n: number): Promise<void> => {
    await commit({ records: both(`<${n}>`) });
    expect(await read("b")).toContain(`<${n}>`);
  };
  await Promise.all(Array.from({ length: 20 }, (_, n) => commitAndRead(n)));
});

test("records of one partition are an ordinary write, without a marker", async () => {
  const body = { records: [{ topic: "a", key: "k", value: "1" }], conditions: [at("a", 0)] };
  expect(told(await commit(body))).toBe("ok");
  expect(door.broker.topics.named("__transaction_state")).toBeNull();
});

const [onlyA, onlyB] = both("x").map((record) => [record]);

test.each([
  ["two partitions, then one", both("x"), onlyA],
  ["one partition, then two", onlyA, both("x")],
  ["one partition, then another", onlyA, onlyB],
])("a key is refused with another body: %s", async (_, first, second) => {
  const { json } = await commit({ records: first }, keyed);
  expect(told(await commit({ records: second }, keyed))).toBe("422 idempotency_key_reused none");
  await door.ask("PATCH /v1/topics/a", { partitions: 7 });
  expect((await commit({ records: first }, keyed)).json).toEqual(json);
});

test("a repeat gets the first receipts, side by side and after the topic has grown", async () => {
  const records = [...both("1"), { topic: "a", key: "k", value: "2" }];
  const body = { records, conditions: [at("b", 0)] };
  const answers = await Promise.all([1, 2, 3].map(() => commit(body, keyed)));
  await door.ask("PATCH /v1/topics/a", { partitions: 7 });
  answers.push(await commit(body, keyed));
  expect(new Set(answers.map(({ text }) => text)).size).toBe(1);
  expect(answers.filter(({ headers }) => headers.has("idempotency-replayed"))).toHaveLength(3);
  expect(told(await commit({ records }, keyed))).toBe("422 idempotency_key_reused none");
  expect(await read("a")).toBe("1 2");
});

test("a condition that does not hold writes nothing, not even a marker", async () => {
  await commit({ records: both("1") });
  const refused = await commit({ records: both("2"), conditions: [at("b", 1)] }, keyed);
  expect(refused.json).toMatchObject({ status: 412, topic: "b", currentOffset: 2 });
  const conditions = [at("a", 2), at("b", 2)];
  expect(told(await commit({ records: both("3"), conditions }, keyed))).toBe("ok");
});

test.each([
  ["write the partition that both watch", ["a", "a"], ["a", "a"]],
  ["each write the partition that the other watches", ["a", "b"], ["b", "a"]],
])("of two commits that %s, at most one counts", async (_, written, watched) => {
  await commit({ records: [...both("0"), { topic: "c", value: "0" }] });
  const answers = await Promise.all(
    [0, 1].map((n) => {
      const records = [written[n], "c"].map((topic) => ({ topic, value: "1" }));
      return commit({ records, conditions: [at(watched[n], 2)] });
    }),
  );
  expect(answers.map(told)).toContain("412 expected_offset_mismatch none");
  expect(await read("c")).toBe(answers.map(told).includes("ok") ? "0 1" : "0");
});

test("what one partition refuses is aborted in the others", async () => {
  await door.ask("PUT /v1/topics/b", { configs: { "cleanup.policy": "compact" } });
  expect(told(await commit({ records: both("keyless") }))).toBe("400 invalid_record none");
  // Only the broker finds this one: gzip makes a small batch larger.
  const configs = { "compression.type": "gzip", "max.message.bytes": "80" };
  await door.ask("PUT /v1/topics/tight", { configs });
  const records = ["a", "tight"].map((topic) => ({ topic, value: "x" }));
  expect(told(await commit({ records }))).toBe("413 message_too_large none");
  await commit({ records: [{ topic: "a", value: "next" }] });
  expect(await read("a")).toBe("next");
});

test("a fenced commit with a key counts once: beside its repeat, and before a late one", async () => {
  const fence = await raise();
  const write = async (value: string, headers = {}) =>
    told(await commit({ records: [{ topic: "a", value }], fence }, headers));
  const repeat = "422 idempotency_key_reused unknown";
  expect((await Promise.all([write("x", keyed), write("x", keyed)])).sort()).toEqual([
    repeat,
    "ok",
  ]);
  expect([await write("y"), await write("x", keyed)]).toEqual(["ok", repeat]);
  await raise();
  expect(await write("x", keyed)).toBe(repeat);
  expect(await read("a")).toBe("x y");
});

test("a refusal of a fenced commit is retryable only until its key is spent", async () => {
  const body = { records: both("x"), fence: await raise() };
  const busy = refuse("overloaded", "Busy", { retryAfterMs: 100 });
  const refused = { code: "overloaded", sideEffects: "none" };
  spyOn(door.broker.atomic, "commit").mockResolvedValueOnce(busy);
  expect((await commit(body, keyed)).json).toMatchObject({ ...refused, retryable: true });
  spyOn(door.broker.topics, "forWrite").mockReturnValueOnce(Promise.resolve(busy));
  const { json, headers } = await commit(body, keyed);
  expect(json).toMatchObject({ ...refused, retryable: false });
  expect(headers.has("retry-after")).toBe(false);
});

test("a fence holds for many commits, until it is raised or a Kafka producer takes its id", async () => {
  const under = async (fence: object, headers = {}) =>
    told(await commit({ records: [{ topic: "a", value: "x" }], fence }, headers));
  const fenced = "409 producer_fenced none";
  const old = await raise();
  expect(await Promise.all([under(old), under(old)])).toEqual(["ok", "ok"]);
  const fence = await raise();
  expect([await under(old), await under(fence)]).toEqual([fenced, "ok"]);
  expect(await under(old, keyed)).toBe(fenced);
  expect(told(await commit({ fence }))).toBe("ok");
  await door.broker.transactions.init({ transactionalId: "job/1", timeoutMs: 1, current: null });
  expect([await under(fence), await under({ ...fence, epoch: 0 })]).toEqual([fenced, fenced]);
  expect(await read("a")).toBe("x x x");
  expect((await door.ask("POST /v1/transactions/fences/__rivulet%2Fkey%2Fx")).status).toBe(403);
});

async function polled() {
  await commit({ records: ["1", "2"].map((value) => ({ topic: "in", value })) });
  const { token } = (await door.ask("POST /v1/groups/g/poll", { topics: ["in"] })).json;
  return { group: "g", token };
}

test("a member commits by its token, and others only while the group is empty", async () => {
  const member = await polled();
  const outsider = { group: "g", offsets: [{ topic: "in", partition: 0, offset: 1 }] };
  const by = async (offsets: object) => [
    told(await commit({ records: both("x"), offsets })),
    (await door.ask("GET /v1/groups/g/offsets")).json.items[0]["offset"],
  ];
  expect(await by(outsider)).toEqual(["409 unknown_member_id none", 0]);
  expect(await by({ ...outsider, ...member })).toEqual(["ok", 1]);
  expect(await by(member)).toEqual(["ok", 2]);
  await door.ask("POST /v1/groups/g/leave", { token: member.token });
  expect(await by(outsider)).toEqual(["ok", 1]);
  expect(await by(member)).toEqual(["409 fenced_member_epoch none", 1]);
  expect(await read("a")).toBe("x x x");
});

test.each([
  ["404 unknown_topic_or_partition", "DELETE /v1/topics/in", undefined],
  ["400 invalid_record", "PATCH /v1/topics/a/configs", { "cleanup.policy": "compact" }],
  ["413 message_too_large", "PATCH /v1/topics/a/configs", { "max.message.bytes": "100" }],
])("a repeat that is %s by now does not deny its first try", async (refusal, change, how) => {
  const offsets = { ...(await polled()), offsets: [{ topic: "in", partition: 0, offset: 1 }] };
  const body = { records: both("x".repeat(100)), offsets };
  expect(told(await commit(body, keyed))).toBe("ok");
  await door.ask(change, how);
  expect(told(await commit(body, keyed))).toBe(`${refusal} unknown`);
  expect(told(await commit(body, { "idempotency-key": "new" }))).toBe(`${refusal} none`);
});

test.each([
  "write topic b",
  "describe topic in",
  "read topic in",
  "read group g",
  "write transactional_id job/1",
])("who may not %s creates and writes nothing", async (right) => {
  const rest = { offsets: await polled(), fence: await raise(), conditions: [at("in", 2)] };
  forbidden = right;
  const wanted = `403 ${right.split(" ")[1]}_authorization_failed none`;
  expect(told(await commit({ records: both("x"), ...rest }))).toBe(wanted);
  expect(await read("a")).toBe("unknown_topic_or_partition");
});

test.each([
  ["before", ["a", "b"]],
  ["behind", ["b", "a"]],
])(
  "a topic that is deleted while one %s it is made does not come back without the right",
  async (_, names) => {
    const { topics } = door.broker;
    await topics.create({ name: "b" });
    forbidden = "create topic b";
    const forWrite = topics.forWrite.bind(topics);
    spyOn(topics, "forWrite").mockImplementation(async (name, mayCreate) => {
      if (name === "a" && topics.named("a") === null) await topics.delete("b");
      return await forWrite(name, mayCreate);
    });
    const answer = await commit({ records: names.map((topic) => ({ topic, value: "x" })) });
    expect(told(answer)).toBe("404 unknown_topic_or_partition none");
    expect(topics.named("b")).toBeNull();
  },
);

test("a topic that may not be created is named with the request that makes it", async () => {
  await commit({ records: [{ topic: "a", value: "x" }] });
  const answer = await commit({ records: both("y"), createTopics: false });
  expect(told(answer)).toBe("404 unknown_topic_or_partition none");
  expect(answer.json["detail"]).toContain(`curl --json '{"name":"b"}'`);
});

test("lines take more than a JSON request and more than a batch, and are replayed", async () => {
  const records = Array.from({ length: 12_000 }, (_, n) => ({
    topic: "a",
    value: `${n}`.padEnd(200),
  }));
  const body = gzipSync(linesOf(...records, { commit: { conditions: [at("a", 0)] } }));
  for (let i = 0; i < 2; i++) {
    const { json } = await commit(body, { ...asLines, ...keyed, "content-encoding": "gzip" });
    expect(json.receipts.map(({ offset }) => offset)).toEqual([...records.keys()]);
  }
  expect((await read("a", "offset=11999")).trim()).toBe("11999");
}, 30_000);

const many = <T>(length: number, of: (n: number) => T): T[] =>
  Array.from({ length }, (_, n) => of(n));
const beside = (more: object) => ({ records: [...both("x"), { topic: "a", value: "", ...more }] });

test.each<[string, unknown]>([
  ["nothing to commit", {}],
  ["topic is missing", beside({ topic: undefined })],
  ["topic must be", beside({ topic: 7 })],
  ["the node itself does", beside({ topic: "__transaction_state" })],
  ["Topic a has partitions 0 to 0", beside({ partition: 1 })],
  ["max.message.bytes", beside({ value: "x".repeat(limits.messageBytesMax) })],
  ['did you mean "conditions"', { records: both("x"), condition: [] }],
  ["a partition twice", { records: both("x"), conditions: [at("a", 2), at("a", 3)] }],
  ["nowhere", { records: both("x"), conditions: [at("nowhere", 0)] }],
  ["token or offsets", { records: both("x"), offsets: { group: "g" } }],
  ["100 topics", { records: many(101, (n) => ({ topic: `t${n}`, value: "" })) }],
  ["the last line must be", linesOf(...both("x"))],
  ["Line 2: The commit must be the last", linesOf({ commit: {} }, ...both("x"))],
  ["Line 3: Cannot write", linesOf(...both("x"), {}, { commit: {} })],
  ["One commit may have", `${linesOf(...both("x".repeat(1e6)))}\n`.repeat(17)],
])("a refusal says %p", async (detail, body) => {
  await commit({ records: both("1") });
  const { json } = await commit(body, typeof body === "string" ? asLines : {});
  expect(json.detail).toContain(detail);
  expect([json["sideEffects"], await read("a", "isolation=uncommitted")]).toEqual(["none", "1"]);
});

test.each([
  ["a record", { records: [{ topic: "a", partition: 1, value: "x" }] }],
  ["a condition", { records: both("x"), conditions: [{ ...at("a", 0), partition: 1 }] }],
])("a node that cannot catch up does not deny the partition of %s", async (_, body) => {
  await commit({ records: both("first") });
  spyOn(door.broker.cluster, "catchUp").mockResolvedValue(refuse("node_unreachable", "no answer"));
  expect(told(await commit(body))).toBe("503 node_unreachable none");
});
