import { afterAll, describe, expect, test } from "bun:test";
import { Buffer } from "node:buffer";
import { createConnection } from "node:net";
import { batchOf } from "../partition/batches.ts";
import { limits } from "../../src/limits.ts";
import { portOwner } from "../../src/node/port-owner.ts";
import { startBroker } from "../../src/testing/index.ts";
import { answerOf, framed, requestBytes, WireClient, type Asked } from "./wire-client.ts";

const broker = await startBroker();
afterAll(() => broker[Symbol.asyncDispose]());

const buildBatch = (...values: string[]): Uint8Array => batchOf({ values }).bytes.slice();
const connect = (): Promise<WireClient> => WireClient.connect(broker.kafka);
const versions: Asked = { name: "ApiVersions", version: 0, body: {} };

/** Whatever somebody did: the node serves others. */
async function expectServed(): Promise<void> {
  await using client = await connect();
  expect(await client.ask(versions)).toMatchObject({ errorCode: 0 });
}

function produce(topic: string, more: object = {}): Asked {
  const records = [buildBatch("a", "b")];
  const topicData = [{ name: topic, partitionData: [{ index: 0, records }] }];
  return { name: "Produce", version: 8, body: { acks: -1, timeoutMs: 5_000, topicData, ...more } };
}

function fetch(topic: string, maxWaitMs: number): Asked {
  const partitions = [{ partition: 0, fetchOffset: 0, partitionMaxBytes: 1_000_000 }];
  const topics = [{ topic, partitions }];
  const body = { maxWaitMs, minBytes: 1, topics, forgottenTopicsData: [] };
  return { name: "Fetch", version: 11, body };
}

describe("a connection", () => {
  test("takes a request that comes byte by byte", async () => {
    await using client = await connect();
    const asked = { name: "Metadata", version: 12, body: { topics: null } };
    for (const byte of requestBytes(asked)) await client.send(Uint8Array.of(byte));
    const frame = await client.frame();
    expect(answerOf(asked, frame!)).toMatchObject({ correlationId: 1, topics: [] });
  });

  test("answers in the order of requests, and a parked fetch holds up nobody else", async () => {
    await broker.createTopic("parked");
    await using parked = await connect();
    await using other = await connect();
    const waiting = { ...fetch("parked", 20_000), correlationId: 7 };
    await parked.send(requestBytes(waiting));
    await parked.send(requestBytes({ ...versions, correlationId: 8 }));
    expect(await other.ask(produce("parked"))).toMatchObject({
      responses: [{ partitionResponses: [{ errorCode: 0, baseOffset: 0 }] }],
    });
    const first = await parked.frame();
    expect(answerOf(waiting, first!)).toMatchObject({ correlationId: 7 });
    const second = await parked.frame();
    expect(answerOf(versions, second!)).toMatchObject({ correlationId: 8 });
  });

  test("goes on waiting while others at its address claim more than there is room for", async () => {
    await broker.createTopic("patient");
    await using parked = await connect();
    const waiting = fetch("patient", 20_000);
    await parked.send(requestBytes(waiting));
    const start = Buffer.alloc(10);
    start.writeInt32BE(limits.kafkaRequestBytesMax);
    start.writeInt16BE(3, 4);
    const liars = await Promise.all(Array.from({ length: 4 }, connect));
    for (const liar of liars) await liar.send(start);
    await liars[0].untilClosed();
    await using other = await connect();
    await other.ask(produce("patient"));
    expect(answerOf(waiting, (await parked.frame())!)).toMatchObject({ errorCode: 0 });
    for (const liar of liars) await liar[Symbol.asyncDispose]();
  }, 10_000);

  test("gets one whole batch, however few bytes it allows", async () => {
    await broker.send("tiny", { value: "x" });
    await using client = await connect();
    const asked = fetch("tiny", 0);
    const answer = await client.ask({ ...asked, body: { ...asked.body, maxBytes: 0 } });
    expect(answer).toHaveProperty(
      "responses.0.partitions.0.records.length",
      buildBatch("x").length,
    );
  });

  test("carries out writes behind writes in their order", async () => {
    await broker.createTopic("line");
    await using client = await connect();
    const asked = produce("line");
    const many = Array.from({ length: 50 }, (_, correlationId) => ({ ...asked, correlationId }));
    await client.send(Buffer.concat(many.map(requestBytes)));
    for (const { correlationId } of many) {
      const frame = await client.frame();
      expect(answerOf(asked, frame!)).toMatchObject({
        correlationId,
        responses: [{ partitionResponses: [{ errorCode: 0, baseOffset: 2 * correlationId }] }],
      });
    }
  });

  test("that reads no answers is served no further, until it does", async () => {
    await broker.createTopic("unread");
    await broker.send("unread", { value: "x".repeat(900_000) });
    const [host, port] = broker.kafka.split(":");
    const socket = createConnection({ host, port: Number(port) }).pause();
    const reads = Array.from({ length: 50 }, () => fetch("unread", 0));
    socket.write(Buffer.concat([...reads, produce("unread")].map(requestBytes)));
    await using other = await connect();
    for (let turn = 0; turn < 200; turn += 1) await other.ask(versions);
    expect(await other.ask(produce("unread"))).toMatchObject({
      responses: [{ partitionResponses: [{ baseOffset: 1 }] }],
    });
    socket.resume();
    await broker.waitFor("unread", 5);
    socket.destroy();
  }, 30_000);

  test("hears what was answered before a write that ends it", async () => {
    await broker.createTopic("before");
    await using client = await connect();
    const asked = produce("before");
    const unknown = framed(Buffer.from([0, 0, 0, 2, 0, 0, 0, 2, 0xff, 0xff]));
    await client.send(Buffer.concat([requestBytes(asked), unknown]));
    expect(answerOf(asked, (await client.frame())!)).toMatchObject({ correlationId: 1 });
    expect(await client.frame()).toBeNull();
  });

  test("has no answer to acks=0, and its end when such a write is refused", async () => {
    await broker.createTopic("silent");
    await using client = await connect();
    await client.send(requestBytes(produce("silent", { acks: 0 })));
    expect(await client.ask(versions)).toMatchObject({ errorCode: 0 });
    await broker.waitFor("silent", 2);
    await client.send(requestBytes(produce("not-there", { acks: 0 })));
    expect(await client.frame()).toBeNull();
  });

  test("hears the versions that there are when it asks in one that is not spoken", async () => {
    await using client = await connect();
    await client.send(framed(Buffer.from([0, 18, 0, 99, 0, 0, 0, 5, 0xff, 0xff])));
    const frame = await client.frame();
    const answer = answerOf(versions, frame!);
    expect(answer).toMatchObject({ correlationId: 5, errorCode: 35 });
    expect(answer["apiKeys"]).toContainEqual({ apiKey: 0, minVersion: 0, maxVersion: 13 });
  });
});

const int32 = (value: number): Buffer => {
  const bytes = Buffer.alloc(4);
  bytes.writeInt32BE(value);
  return bytes;
};
const head = (key: number, version: number): Buffer =>
  Buffer.from([0, key, 0, version, 0, 0, 0, 1, 0xff, 0xff]);

describe("bad input ends its own connection alone", () => {
  const cases: Readonly<Record<string, Buffer>> = {
    "a negative length": int32(-1),
    "a length of two billion": Buffer.concat([int32(2 ** 31 - 1), Buffer.alloc(8)]),
    "a length that holds no request": Buffer.concat([int32(3), Buffer.alloc(8)]),
    "an API that there is not": framed(head(99, 0)),
    "a version that there is not": framed(head(3, 99)),
    "an array of two billion": framed(Buffer.concat([head(3, 1), int32(2 ** 31 - 1)])),
    "a text that is longer than the request": framed(
      Buffer.concat([head(3, 1), int32(1), Buffer.from([0x7f, 0xff, 1])]),
    ),
    "a request that ends early": framed(head(1, 11)),
    "a handshake of TLS": Buffer.from([0x16, 0x03, 0x01, 0x02, 0x00, 0x01, 0x00]),
  };
  for (const [what, bytes] of Object.entries(cases))
    test(what, async () => {
      await using client = await connect();
      await client.send(bytes);
      expect(await client.untilClosed()).toBe("");
      await expectServed();
    });

  test("HTTP is told where it is spoken", async () => {
    await using client = await connect();
    await client.send(Buffer.from("GET / HTTP/1.1\r\nhost: x\r\n\r\n"));
    const answer = await client.untilClosed();
    expect(answer).toStartWith("HTTP/1.1 400 ");
    expect(answer).toContain(broker.url);
    expect(await portOwner("127.0.0.1", Number(broker.kafka.split(":")[1]))).toStartWith(
      "another Rivulet node",
    );
  });

  test("a batch that is damaged is refused, and the connection goes on", async () => {
    await broker.createTopic("damaged");
    const records = buildBatch("a", "b");
    records[records.length - 1] ^= 1;
    const topicData = [{ name: "damaged", partitionData: [{ index: 0, records: [records] }] }];
    await using client = await connect();
    expect(await client.ask(produce("damaged", { topicData }))).toMatchObject({
      responses: [{ partitionResponses: [{ errorCode: 2, baseOffset: -1 }] }],
    });
    expect(await client.ask(versions)).toMatchObject({ errorCode: 0 });
  });
});
