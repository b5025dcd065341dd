// Unmodified serializers, each in all three formats: `bun test ./test/clients/serializers.ts`. No part of `npm test`, for
// they take minutes to install.
//
// Each registers its schema and writes by Kafka to a topic that validates. Its bytes are written by HTTP too, and so is
// plain JSON. Then it reads all of them, and so does decode=true.

import { createRegistry, fromJson, toBinary } from "@bufbuild/protobuf";
import { FileDescriptorProtoSchema } from "@bufbuild/protobuf/wkt";
import { afterAll, describe, expect, setDefaultTimeout, test } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { protobuf } from "../../src/registry/protobuf/format.ts";
import { startBroker } from "../../src/testing/index.ts";
import { order, orderSchemas, schemaConfigs } from "../registry/order-schemas.ts";
import { npmWith } from "./npm.ts";
import { pythonWith } from "./python.ts";

// Their types are not installed where the project is checked.
const confluent = await import(installed(npmWith("@confluentinc/schemaregistry@1.10.1")));
const kafkajs = await import(installed(npmWith("@kafkajs/confluent-schema-registry@4.1.0")));
const python = installed(pythonWith("confluent-kafka[avro,json,protobuf]==2.16.1"));

setDefaultTimeout(120_000);
const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());
const http = connect(broker.url);
const url = `${broker.url}/compat/registry`;
const kafka = new Kafka({ brokers: [broker.kafka], logLevel: logLevel.NOTHING });
/** In place of generated code. */
const { file } = protobuf.parse({ type: "PROTOBUF", text: orderSchemas.PROTOBUF, references: [] });

describe.each(["AVRO", "PROTOBUF", "JSON"] as const)("%s", (type) => {
  const schema = orderSchemas[type];

  test("@confluentinc/schemaregistry", async () => {
    const topic = await newTopic(`confluent-${type}`);
    const client = () => new confluent.SchemaRegistryClient({ baseURLs: [url] });
    const name = { AVRO: "Avro", PROTOBUF: "Protobuf", JSON: "Json" }[type];
    const isProto = type === "PROTOBUF";
    if (!isProto) await client().register(`${topic}-value`, { schemaType: type, schema });
    const options = isProto
      ? { autoRegisterSchemas: true, registry: createRegistry(file) }
      : { useLatestVersion: true };
    const writer = new confluent[`${name}Serializer`](client(), confluent.SerdeType.VALUE, options);
    const reader = new confluent[`${name}Deserializer`](client(), confluent.SerdeType.VALUE, {});
    const bytes = await writer.serialize(
      topic,
      isProto ? fromJson(file.messages[0], order) : order,
    );
    for (const value of await throughBothDoors(topic, bytes))
      expect(await reader.deserialize(topic, value)).toMatchObject(order);
  });

  test("@kafkajs/confluent-schema-registry", async () => {
    const topic = await newTopic(`kafkajs-${type}`);
    const [writer, reader] = [0, 1].map(() => new kafkajs.SchemaRegistry({ host: url }));
    const { id } = await writer.register({ type, schema }, { subject: `${topic}-value` });
    for (const value of await throughBothDoors(topic, await writer.encode(id, order)))
      expect(await reader.decode(value)).toMatchObject(order);
  });

  test("confluent-kafka for Python", async () => {
    const topic = await newTopic(`python-${type}`);
    const own =
      type === "PROTOBUF" ? toBinary(FileDescriptorProtoSchema, file.proto).toBase64() : schema;
    await using program = Bun.spawn(
      [
        python,
        join(import.meta.dir, "serializers.py"),
        broker.kafka,
        url,
        topic,
        type,
        own,
        JSON.stringify(order),
      ],
      { stdin: "pipe" },
    );
    await http.read(topic, { waitMs: 30_000 });
    await broker.waitFor(topic, 2);
    await writeByHttp(topic);
    await program.stdin.end();
    expect(await new Response(program.stdout).json()).toEqual([order, order, order, order]);
  });
});

describe.each([false, true])("a nested message beside a map, normalize=%p", (normalize) => {
  const text = `syntax = "proto3";
    message Outer { message X { int32 x = 1; } message Y { int32 y = 1; } map<string, X> m = 1; }`;
  const nested = protobuf.parse({ type: "PROTOBUF", text, references: [] }).file;
  const json = { "@type": "Outer.Y", y: 7 };

  /** The door reads these bytes as that JSON, and writes that JSON as these bytes. */
  async function expectAtTheDoor(topic: string, value: Uint8Array): Promise<void> {
    await http.send(topic, [{ value }, { value: json }]);
    expect(JSON.parse((await http.read(topic, { schema: true })).records[0].text()!)).toEqual(json);
    expect((await http.read(topic)).records[1].value!.toHex()).toBe(value.toHex());
  }

  test("@confluentinc/schemaregistry", async () => {
    const topic = await newTopic(`confluent-nested-${normalize}`);
    const client = () => new confluent.SchemaRegistryClient({ baseURLs: [url] });
    const writer = new confluent.ProtobufSerializer(client(), confluent.SerdeType.VALUE, {
      autoRegisterSchemas: true,
      normalizeSchemas: normalize,
      registry: createRegistry(nested),
    });
    const reader = new confluent.ProtobufDeserializer(client(), confluent.SerdeType.VALUE, {});
    const bytes = await writer.serialize(
      topic,
      fromJson(nested.messages[0].nestedMessages[1], { y: 7 }),
    );
    expect(await reader.deserialize(topic, bytes)).toMatchObject({ y: 7 });
    await expectAtTheDoor(topic, bytes);
  });

  test("confluent-kafka for Python", async () => {
    const topic = await newTopic(`python-nested-${normalize}`);
    const descriptor = toBinary(FileDescriptorProtoSchema, nested.proto).toBase64();
    const script = join(import.meta.dir, "serializers-nested.py");
    const hex = await Bun.$`${python} ${script} ${url} ${topic} ${descriptor} ${normalize}`.text();
    await expectAtTheDoor(topic, Uint8Array.fromHex(hex.trim()));
  });
});

/** The values as a Kafka consumer gets them, and as HTTP gives them. */
async function throughBothDoors(topic: string, value: Buffer): Promise<Buffer[]> {
  const producer = kafka.producer({ createPartitioner: Partitioners.DefaultPartitioner });
  await producer.connect();
  await producer.send({ topic, messages: [{ value }] });
  await producer.disconnect();
  await writeByHttp(topic);
  const values: Buffer[] = (await http.read(topic)).records.map((record) =>
    Buffer.from(record.value!),
  );
  const consumer = kafka.consumer({ groupId: topic, maxWaitTimeInMs: 50 });
  const all = Promise.withResolvers<void>();
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ message }) => void (values.push(message.value!) === 6 && all.resolve()),
  });
  await all.promise;
  await consumer.disconnect();
  return values;
}

async function writeByHttp(topic: string): Promise<void> {
  const [{ value }] = (await http.read(topic)).records;
  await http.send(topic, [{ value }, { value: order }]);
  for (const record of (await http.read(topic, { schema: true })).records)
    expect(JSON.parse(record.text()!)).toEqual(order);
}

async function newTopic(name: string): Promise<string> {
  await http.admin.createTopic(name, { configs: schemaConfigs(name) });
  return name;
}

function installed(found: string | { readonly why: string }): string {
  if (typeof found !== "string") throw new Error(found.why);
  return found;
}
