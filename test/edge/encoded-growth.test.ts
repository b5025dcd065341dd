// A schema's defaults make much of little: on every way in, that counts among what is under way.

import { afterAll, expect, spyOn, test } from "bun:test";
import { Producing } from "../../src/broker/produce.ts";
import { unknownTopic } from "../../src/broker/unknown-names.ts";
import { UnderWay } from "../../src/sockets/under-way.ts";
import { startBroker } from "../../src/testing/index.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());

async function post(path: string, type: string, body: unknown, more = {}): Promise<string> {
  const headers = { "content-type": `application/${type}`, ...more };
  const sent = { method: "POST", headers, body: JSON.stringify(body) };
  return await (await fetch(broker.url + path, sent)).text();
}

const clusters = await fetch(`${broker.url}/compat/rest-proxy/v3/clusters`);
const { data } = (await clusters.json()) as { data: { cluster_id: string }[] };
const v3 = `/compat/rest-proxy/v3/clusters/${data[0].cluster_id}/topics/t/records`;
const fields = [{ name: "a", type: "string", default: "x".repeat(100_000) }];
const schema = JSON.stringify({ type: "record", name: "R", fields });
await broker.createTopic("t", { configs: { "value.schema.subject": "t-value" } });
await post(v3, "json", { value: { type: "AVRO", schema, data: {} } });
const records = [{ value: {} }];

test.each([
  ["JSON", "/v1/topics/t/records", "json", { records: [{ valueJson: {} }] }],
  ["lines", "/v1/topics/t/records", "x-ndjson", { valueJson: {} }],
  ["a transaction", "/v1/transactions", "json", { records: [{ topic: "t", valueJson: {} }] }],
  ["Upstash", "/compat/upstash/produce/t", "json", records],
  ["v2", "/compat/rest-proxy/topics/t", "vnd.kafka.avro.v2+json", { value_schema_id: 1, records }],
  ["a batch of v3", `${v3}:batch`, "json", { entries: [{ id: "a", value: { data: {} } }] }],
  ["a stream of v3", v3, "json", { value: { data: {} } }],
])("%s: defaults need room, and give it back", async (_, path, type, body) => {
  using hasRoom = spyOn(UnderWay.prototype, "hasRoom");
  expect(await post(path, type, body)).toMatch(/"offset":\d/);
  expect((hasRoom.mock.contexts[0] as UnderWay).bytes).toBe(0);
  hasRoom.mockImplementation((_asker, bytes) => bytes < 90_000);
  expect(await post(path, type, body)).toContain("no room for what defaults add");
});

test("a transaction whose topics are too large only together is not told to try again", async () => {
  await broker.createTopic("u", { configs: { "value.schema.subject": "t-value" } });
  const sent = Array.from({ length: 500 }, (_, at) => ({ topic: "tu"[at % 2], valueJson: {} }));
  const answer = await post("/v1/transactions", "json", { records: sent });
  expect(JSON.parse(answer)).toMatchObject({
    status: 413,
    code: "message_too_large",
    retryable: false,
  });
});

async function commit(key: string, body: unknown): Promise<unknown> {
  return JSON.parse(await post("/v1/transactions", "json", body, { "idempotency-key": key }));
}

const register = (text: string) =>
  post("/compat/registry/subjects/v-value/versions", "json", { schema: text });

test("a repeat that a new default has made too large hears that its first try may count", async () => {
  await broker.createTopic("v", { configs: { "value.schema.subject": "v-value" } });
  await register(JSON.stringify({ type: "record", name: "R", fields: [] }));
  const body = { records: Array.from({ length: 500 }, () => ({ topic: "v", valueJson: {} })) };
  expect(await commit("grown", body)).toHaveProperty("receipts");
  await register(schema);
  expect(await commit("grown", body)).toMatchObject({ status: 413, sideEffects: "unknown" });
});

test("a fenced commit without room is not told to try again under its spent key", async () => {
  const fence: unknown = JSON.parse(await post("/v1/transactions/fences/f", "json", undefined));
  using hasRoom = spyOn(UnderWay.prototype, "hasRoom");
  hasRoom.mockImplementation((_asker, bytes) => bytes < 90_000);
  const told = await commit("fenced", { fence, records: [{ topic: "t", valueJson: {} }] });
  expect(told).toMatchObject({ code: "overloaded", sideEffects: "none", retryable: false });
});

test("a write whose second try finds no room keeps the doubt of its first", async () => {
  using hasRoom = spyOn(UnderWay.prototype, "hasRoom");
  using produce = spyOn(Producing.prototype, "produce");
  produce.mockImplementationOnce(() => {
    hasRoom.mockImplementation((_asker, bytes) => bytes < 90_000);
    return Promise.resolve([{ ...unknownTopic("t"), sideEffects: "unknown", partition: 0 }]);
  });
  const told = await post("/v1/topics/t/records", "json", { records: [{ valueJson: {} }] });
  expect(JSON.parse(told)).toMatchObject({ code: "overloaded", sideEffects: "unknown" });
});
