// Records that name their schemas in headers, as Confluent 8 can write them.

import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { Pipeline, wireOf } from "../../src/connect/runtime/pipeline.ts";
import { unframe } from "../../src/records/schema-id.ts";
import { RecordCodec } from "../../src/sql/plan/records.ts";
import type { Stored } from "../../src/sql/plan/storage.ts";
import { Sandbox } from "../../src/sql/sandbox.ts";
import { app, bytes, drive, json, subject } from "../../src/streams/index.ts";
import { registryOf } from "../../src/streams/runtime/registry-calls.ts";
import { startBroker } from "../../src/testing/index.ts";
import { register } from "./order-schemas.ts";

setDefaultTimeout(60_000);
const broker = await startBroker();
const client = connect(broker.url);
const registry = registryOf(client, new AbortController().signal);
afterAll(() => broker[Symbol.asyncDispose]());

const keyId = await register(broker, "in-key", { schema: '"string"' });
const schema = 'syntax = "proto3"; message A { int32 n = 1; }';
await register(broker, "in-value", { schemaType: "PROTOBUF", schema });
const { guid } = (await registry("/subjects/in-value/versions/1")) as { guid: string };
const headers = [
  ["__key_schema_id", Uint8Array.of(0, 0, 0, 0, keyId)],
  // The last byte is the message's place in its schema.
  ["__value_schema_id", Uint8Array.fromHex(`01${guid.replaceAll("-", "")}00`)],
  ["trace", "t"],
] as const;
await client.admin.createTopic("in", { partitions: 1 });
const place = { topic: "in", partition: 0, offset: 0 };
const stored = ["\x08\x07", ""].map((value) => ({ key: "\x02k", value, headers }));
await client.send("in", stored);

test("subject() reads them", async () => {
  const reader = app("reader");
  reader.stream("in", { key: subject("in-key"), value: subject("in-value") });
  const [source] = reader.graph.sources;
  const record = { ...stored[0], ...place, timestamp: 0 };
  await source.prepare!([record], registry);
  expect(source.decode(record)).toMatchObject({ key: "k", after: { n: 7 }, headers: [headers[2]] });
  expect(source.decode({ ...record, value: null })).toMatchObject({ after: undefined });
});

test.each([
  [
    "is dropped by a subject() that reads",
    { key: subject<string>("s") },
    { key: json<string>() },
    1,
  ],
  ["is dropped by a subject() that writes", {}, { key: subject<string>("s") }, 1],
  ["stays with bytes that are passed on", { key: bytes() }, {}, 0],
])("the header %s", (_, read, write, dropped) => {
  const copy = app("copy");
  copy.stream<unknown>("in", read).to("out", write);
  const [record] = drive(copy).pipe("in", 1, { key: "k", headers }).read("out");
  expect(record.headers).toEqual(headers.slice(dropped));
});

test("a sink's converters read them", async () => {
  const config = { "key.converter": "AvroConverter", "value.converter": "ProtobufConverter" };
  const pipeline = await Pipeline.open(config, { client });
  const [read] = (await client.read("in")).records;
  const record = await pipeline.decode(wireOf(read), { topic: "in", origin: place });
  expect(record).toMatchObject({ key: "k", value: { n: 7 } });
});

test.each(["PROTOBUF", "PROTOBUF_NOSR"])("SQL reads them as %s", async (format) => {
  const sandbox = new Sandbox();
  await sandbox.run(`CREATE STREAM s (k STRING KEY, n INT)
    WITH (kafka_topic='in', partitions=1, key_format='AVRO', value_format='${format}')`);
  const codec = new RecordCodec(sandbox.catalogue.sources.get("S") as Stored);
  await codec.prepareToRead(stored, registry);
  const rows = stored.map((record) => codec.decode(record));
  expect(rows).toMatchObject([7, 0].map((n) => ({ key: ["k"], value: [n] })));
});

test("the REST Proxy drops the header of the part that it encodes", async () => {
  await client.admin.createTopic("proxied", { partitions: 1 });
  const clusters = "/compat/rest-proxy/v3/clusters";
  const [{ cluster_id: cluster }] = (await (await client.fetch(clusters)).json()).data;
  const answer = await client.fetch(`${clusters}/${cluster}/topics/proxied/records`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({
      key: { type: "STRING", data: "\x02k" },
      value: { subject: "in-value", data: { n: 7 } },
      headers: headers.map(([name, value]) => ({ name, value: Buffer.from(value).toBase64() })),
    }),
  });
  expect(await answer.json()).toMatchObject({ error_code: 200 });
  const { records } = await (await client.fetch("/v1/topics/proxied/records?decode=true")).json();
  expect(records).toMatchObject([{ keyJson: "k", valueJson: { n: 7 } }]);
});

test("an imported id of 0 counts only where a schema is expected", async () => {
  await client.fetch("/compat/registry/mode/zero-value", {
    method: "PUT",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ mode: "IMPORT" }),
  });
  await registry("/subjects/zero-value/versions", { schema: '"int"', id: 0, version: 1 });
  const record = { key: null, value: Uint8Array.of(0, 0, 0, 0, 0, 14), headers: [], timestamp: 0 };
  const pipeline = await Pipeline.open({ "value.converter": "AvroConverter" }, { client });
  expect(await pipeline.decode(record, { topic: "in", origin: place })).toMatchObject({ value: 7 });
  const sandbox = new Sandbox();
  await sandbox.run(`CREATE STREAM s (n INT)
    WITH (kafka_topic='zero', partitions=1, value_format='AVRO', wrap_single_value=false)`);
  const codec = new RecordCodec(sandbox.catalogue.sources.get("S") as Stored);
  await codec.prepareToRead([record], registry);
  expect(codec.decode(record).value).toEqual([7]);
  expect(unframe("value", record.value, [])).toBeNull();
});
