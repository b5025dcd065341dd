import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { CompressionTypes, Kafka, logLevel, Partitioners } from "kafkajs";
import { connect, type ReadRecord, type Start } from "../../edge/client/client.ts";
import { partitionForKey } from "../../src/bytes/murmur2.ts";
import type { SchemaType } from "../../src/registry/format.ts";
import { startBroker } from "../../src/testing/index.ts";
import { registryAt } from "./client.ts";
import { badOrder, order, orderSchemas, register, schemaConfigs } from "./order-schemas.ts";

setDefaultTimeout(60_000);
const broker = await startBroker();
const client = connect(broker.url);
afterAll(() => broker[Symbol.asyncDispose]());

async function orders(
  topic: string,
  schemaType: SchemaType = "AVRO",
  partitions = 1,
): Promise<number> {
  await client.admin.createTopic(topic, { partitions, configs: schemaConfigs(topic) });
  return await register(broker, `${topic}-value`, { schemaType, schema: orderSchemas[schemaType] });
}

const post = (path: string, type: string, body: string | Uint8Array) =>
  client.fetch(`/v1/topics/${path}`, {
    method: "POST",
    headers: { "content-type": `application/${type}` },
    body,
  });
const decoded = async (topic: string): Promise<unknown[]> =>
  (await (await client.fetch(`/v1/topics/${topic}/records?decode=true`)).json()).records;
const failure = (sent: Promise<unknown>) =>
  sent.then(
    () => null,
    (thrown: unknown) => thrown,
  );
const framed = (id: number, ...payload: number[]) => Buffer.from([0, 0, 0, 0, id, ...payload]);

test.each(["AVRO", "PROTOBUF", "JSON"] as const)(
  "%s: JSON goes in and comes out, and a refusal has the path",
  async (type) => {
    const id = await orders(type, type);
    expect(await failure(client.send(type, [{ value: order }, { value: badOrder }]))).toMatchObject(
      {
        status: 422,
        problem: { errors: [{ index: 1, code: "schema_violation", path: "/lines/1/count" }] },
      },
    );
    await client.send(type, [{ value: order }, { value: null }]);
    expect((await client.read(type)).records[0].value!.subarray(0, 5).toHex()).toBe(
      framed(id).toHex(),
    );
    expect(await decoded(type)).toMatchObject([
      { valueJson: order, valueSchemaId: id },
      { value: null },
    ]);
    const [some] = (await client.read(type, { schema: true, fields: ["lines.count"] })).records;
    expect(some.json()).toEqual({ lines: order.lines.map(({ count }) => ({ count })) });
  },
);

test("lines, a raw body, a webhook and an atomic commit are encoded or refused alike", async () => {
  const id = await orders("ways");
  const lines = [order, badOrder, order].map((valueJson) => `${JSON.stringify({ valueJson })}\n`);
  expect(await (await post("ways/records", "x-ndjson", lines.join(""))).text()).toMatch(
    /"offset":0.*\n.*schema_violation.*"line":2/,
  );
  for (const path of ["ways/records", "ways/webhook", "ways/webhook?each=line"]) {
    expect((await post(path, "octet-stream", JSON.stringify(order))).status).toBe(200);
    expect((await post(path, "octet-stream", "hello")).status).toBe(422);
  }
  await client.atomically([{ topic: "ways", value: order }]);
  expect(
    await failure(
      client.atomically([
        { topic: "other", value: "x" },
        { topic: "ways", value: framed(200) },
      ]),
    ),
  ).toMatchObject({ problem: { errors: [{ index: 1 }] } });
  expect(await decoded("ways")).toMatchObject(
    Array.from({ length: 5 }, () => ({ valueJson: order, valueSchemaId: id })),
  );
  expect(await decoded("other")).toEqual([]);
});

const totalsOf = async (records: AsyncIterable<ReadRecord>, count = Infinity) => {
  const seen = [];
  for await (const record of records)
    if (seen.push(record.json<typeof order>().total) === count) break;
  return seen.sort((a, b) => a - b);
};

test("every way to read gives each record once, over many slices", async () => {
  await orders("many", "AVRO", 3);
  const totals = Array.from({ length: 1_700 }, (_, total) => total);
  await client.send(
    "many",
    totals.map((total) => ({
      partition: total % 3,
      value: { ...order, total, id: total % 800 ? "o" : "o".repeat(300_000) },
    })),
  );
  async function* forwards(where?: string, from: Start = "earliest"): AsyncGenerator<ReadRecord> {
    const { records, partitions, cursor } = await client.read("many", {
      schema: true,
      from,
      where,
    });
    yield* records;
    if (partitions.some((one) => one.nextOffset < one.highWatermark))
      yield* forwards(where, { cursor });
  }
  async function* backwards(where?: string, before = "latest"): AsyncGenerator<ReadRecord> {
    const page = await client.readBackwards("many", { schema: true, before, where });
    yield* page.records;
    if (page.more) yield* backwards(where, page.cursor);
  }
  for (const [where, wanted] of [
    [undefined, totals],
    ["total>=1000 total<1003", [1000, 1001, 1002]],
  ] as const) {
    expect(await totalsOf(forwards(where))).toEqual([...wanted]);
    expect(await totalsOf(backwards(where))).toEqual([...wanted]);
    expect(
      await totalsOf(
        client.consume("many", { schema: true, from: "earliest", where }),
        wanted.length,
      ),
    ).toEqual([...wanted]);
  }
  expect(
    await totalsOf(client.group("g").consume("many", { schema: true }), totals.length),
  ).toEqual(totals);
});

test("live tails with and without decoding do not share their events", async () => {
  await orders("live");
  const tails = [true, false].map((schema) => client.consume("live", { schema }));
  for (const tail of tails) await tail.open();
  await client.send("live", { value: order });
  const firstBytes = [];
  for (const tail of tails) firstBytes.push((await tail.next()).value!.value![0]);
  for (const tail of tails) await tail.return();
  expect(firstBytes).toEqual([0x7b, 0]);
});

test("the encoded key chooses the partition, as for Kafka's producers", async () => {
  const id = await register(broker, "ids", { schema: '"int"' });
  await client.admin.createTopic("keyed", {
    partitions: 7,
    configs: { "key.schema.subject": "ids" },
  });
  const keys = [1, 2, 3, 4];
  const receipts = await client.send(
    "keyed",
    keys.map((key) => ({ key: `${key}`, value: "x" })),
  );
  expect(receipts.map(({ partition }) => partition)).toEqual(
    keys.map((key) => partitionForKey(framed(id, 2 * key), 7)),
  );
  expect(await decoded("keyed")).toContainEqual(
    expect.objectContaining({ keyJson: 1, value: "x" }),
  );
  expect(
    await failure(
      client.producer({ idempotence: "producer" }).send("keyed", { key: "1", value: "x" }),
    ),
  ).toMatchObject({ code: "invalid_option" });
});

test("a record may name a version of its subject; what cannot be decoded says why", async () => {
  const id = await register(broker, "loose-value", { schema: '"int"' });
  await register(broker, "loose-value", { schema: '"double"' });
  await client.send("loose", [
    { value: framed(id) },
    { value: framed(200) },
    { value: "text" },
    { value: 7, schema: id },
  ]);
  expect(await decoded("loose")).toMatchObject([
    { valueError: "The value ends too early" },
    { valueError: expect.stringContaining("schema 200") },
    { value: "text" },
    { valueJson: 7, valueSchemaId: id },
  ]);
  expect(await failure(client.send("elsewhere", { value: 7, schema: id }))).toMatchObject({
    code: "schema_violation",
  });
});

test("batches with a foreign id or none are refused at both doors", async () => {
  const id = await orders("strict");
  const foreign = await register(broker, "foreign", { schema: '"boolean"' });
  const producer = new Kafka({ brokers: [broker.kafka], logLevel: logLevel.NOTHING }).producer({
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  await producer.connect();
  // The second is unpacked in a Worker.
  for (const first of [framed(id), Buffer.concat([framed(id)], 500_000)]) {
    const send = (value: Buffer | string | null) =>
      failure(
        producer.send({
          topic: "strict",
          compression: CompressionTypes.GZIP,
          messages: [{ value: first }, { value }],
        }),
      );
    for (const value of [framed(foreign), "text"])
      expect(await send(value)).toMatchObject({ type: "INVALID_RECORD" });
    expect(await send(null)).toBeNull();
  }
  await producer.disconnect();
  await client.send("source", { value: framed(foreign) });
  const batch = await client.fetch("/v1/topics/source/partitions/0/records", {
    headers: { accept: "application/vnd.rivulet.record-batch" },
  });
  expect(
    (await post("strict/partitions/0/records", "vnd.rivulet.record-batch", await batch.bytes()))
      .status,
  ).toBe(422);
  expect((await client.read("strict")).partitions[0].highWatermark).toBe(4);
});

test("JSON is checked and encoded even if a header that it was read with names a schema", async () => {
  const id = await orders("again");
  const headers = { __value_schema_id: framed(id) };
  expect(await failure(client.send("again", { value: badOrder, headers }))).toMatchObject({
    code: "schema_violation",
  });
  await client.send("again", { value: order, headers });
  expect(await decoded("again")).toMatchObject([{ valueJson: order, headers: [] }]);
});

const line = (length: number) => `{"valueJson":[${Array.from({ length }, () => 0).join()}]}\n`;

test("lines that grow when they are encoded are cut into batches that the topic takes", async () => {
  const configs = { ...schemaConfigs("vectors"), "max.message.bytes": "4000" };
  await client.admin.createTopic("vectors", { partitions: 1, configs });
  await register(broker, "vectors-value", { schema: '{"type":"array","items":"double"}' });
  const body = line(100).repeat(30) + line(600) + line(1);
  const text = await (await post("vectors/records", "x-ndjson", body)).text();
  expect(Bun.JSONL.parse(text)).toMatchObject([
    ...Array.from({ length: 30 }, (_, offset) => ({ offset })),
    { error: { code: "message_too_large", sideEffects: "none" }, line: 31 },
  ]);
  expect(await decoded("vectors")).toHaveLength(30);
});

test("a commit that is repeated after a new key schema gets no receipts of other places", async () => {
  const configs = { "key.schema.subject": "moved-key" };
  await client.admin.createTopic("moved", { partitions: 3, configs });
  const records = Array.from({ length: 30 }, (_, keyJson) => {
    return { topic: "moved", keyJson, value: "x" };
  });
  const commit = async (): Promise<unknown> => {
    const headers = { "content-type": "application/json", "idempotency-key": "moved" };
    const body = JSON.stringify({ records });
    return (await client.fetch("/v1/transactions", { method: "POST", headers, body })).json();
  };
  await register(broker, "moved-key", { schema: '"int"' });
  expect(await commit()).toEqual(await commit());
  await register(broker, "moved-key", { schema: '"long"' });
  expect(await commit()).toMatchObject({ code: "idempotency_key_reused", sideEffects: "unknown" });
  expect(await decoded("moved")).toHaveLength(30);
});

test("a GUID that two contexts have is validated and decoded in the topic's own", async () => {
  const ask = registryAt(`${broker.url}/compat/registry`);
  const copyIn = async (context: string, symbol: string) => {
    const schema = JSON.stringify({ type: "enum", name: "Side", symbols: [symbol] });
    await ask(`POST /subjects/${context}side/versions`, { schema });
    const references = [{ name: "Side", subject: "side", version: 1 }];
    const body = { schema: '["Side"]', references };
    return (await ask(`POST /subjects/${context}trades-value/versions`, body)).json;
  };
  await register(broker, "earlier", { schema: '"int"' });
  const { id, guid } = await copyIn("", "BUY");
  await client.admin.createTopic("trades", { configs: schemaConfigs("trades") });
  const value = Buffer.from(`01${String(guid).replaceAll("-", "")}0000`, "hex");
  await client.send("trades", { value });
  expect((await copyIn(":.staging:", "SELL")).guid).toBe(guid);
  const path = `/schemas/guids/${String(guid)}?format=resolved`;
  expect((await ask(`GET /contexts/staging${path}`)).text).toContain("SELL");
  expect([
    await decoded("trades"),
    await failure(client.send("trades", { value })),
    (await ask(`GET ${path}`)).text.includes("BUY"),
  ]).toMatchObject([[{ valueJson: "BUY", valueSchemaId: id }], null, true]);
});
