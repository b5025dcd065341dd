import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { batchBytes, buildBatch } from "../../src/records/batch-builder.ts";
import {
  attribute,
  baseOffsetAt,
  field,
  recordCountAt,
  stampCrc,
} from "../../src/records/batch-layout.ts";
import { joinBytes } from "../../src/bytes/join.ts";
import { granted, refuse } from "../../src/errors.ts";
import { sleep } from "../../src/world.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { openDoor, overriding, type DoorUnderTest } from "./harness.ts";
import { createDoor } from "./web-door.ts";

const type = "application/vnd.rivulet.record-batch";
const path = "/v1/topics/t/partitions/0/records";
const asBatches = { "content-type": type };

let node: DoorUnderTest;

beforeEach(async () => {
  node = await openDoor();
  await node.ask("POST /v1/topics", { name: "t", partitions: 1 });
});

afterEach(() => node.close());

function batchOf(
  values: readonly string[],
  producer?: { id: number; baseSequence: number },
  timestamp = 1_767_225_600_000,
) {
  const records = values.map((value) => ({
    key: null,
    value: new TextEncoder().encode(value),
    headers: [],
    timestamp,
  }));
  const bytes = new Uint8Array(batchBytes(records));
  buildBatch(bytes, records, producer === undefined ? {} : { producer: { ...producer, epoch: 0 } });
  return bytes;
}

function markTransactional(bytes: Uint8Array): void {
  bytes[22] |= 0x10;
  stampCrc(bytes, 0);
}

async function read(query = ""): Promise<{ bytes: Uint8Array; headers: Headers }> {
  const response = await node.send(`GET ${path}${query}`, { headers: { accept: type } });
  expect(response.status).toBe(200);
  expect(response.headers.get("content-type")).toBe(type);
  return { bytes: new Uint8Array(await response.arrayBuffer()), headers: response.headers };
}

const values = async (): Promise<unknown[]> =>
  (await node.ask(`GET ${path}`)).json.records.map(({ value }) => value);

test("batches go in one behind the other, and each has its range", async () => {
  const body = joinBytes([batchOf(["a", "b"]), batchOf(["c"])]);
  const { status, json } = await node.ask(`POST ${path}`, body, asBatches);
  expect(status).toBe(200);
  expect(json["ranges"]).toEqual([
    { partition: 0, firstOffset: 0, lastOffset: 1, count: 2 },
    { partition: 0, firstOffset: 2, lastOffset: 2, count: 1 },
  ]);
  expect(await values()).toEqual(["a", "b", "c"]);
});

test("batches come as they lie, and may be written again as they are", async () => {
  await node.ask(`POST ${path}`, joinBytes([batchOf(["a", "b"]), batchOf(["c"])]), asBatches);
  const { bytes, headers } = await read("?offset=1");
  expect([baseOffsetAt(bytes, 0), recordCountAt(bytes, 0)]).toEqual([0, 2]);
  expect(headers.get("rivulet-next-offset")).toBe("3");
  expect(headers.get("rivulet-high-watermark")).toBe("3");
  const { status } = await node.ask(`POST ${path}`, bytes, asBatches);
  expect(status).toBe(200);
  expect(await values()).toEqual(["a", "b", "c", "a", "b", "c"]);
});

test("a copy of a producer's batch is no retry of it", async () => {
  await node.ask(`POST ${path}`, batchOf(["a"], { id: 7, baseSequence: 0 }), asBatches);
  await node.ask(`POST ${path}`, (await read()).bytes, asBatches);
  expect(await values()).toEqual(["a", "a"]);
});

test("what a transaction wrote can be copied", async () => {
  const records = ["t", "other"].map((topic) => ({ topic, value: "a" }));
  await node.ask("POST /v1/transactions", { records });
  await node.ask(`POST ${path}`, (await read()).bytes, asBatches);
  expect(await values()).toEqual(["a", "a"]);
});

test.each([
  ["holes", field.lastOffsetDelta + 3, 1],
  ["the time of its append", field.attributes + 1, attribute.logAppendTime],
])("nothing is copied beside a batch with %s", async (_, at, byte) => {
  const stored = batchOf(["a"]);
  stored[at] = byte;
  stampCrc(stored, 0);
  const { status } = await node.ask(`POST ${path}`, joinBytes([stored, batchOf(["b"])]), asBatches);
  expect([status, await values()]).toEqual([400, []]);
});

const expired = async (body: Uint8Array) =>
  (await node.ask(`POST ${path}`, body, asBatches)).headers.get("rivulet-records-expired");

test("the answer counts the records of batches that retention takes at once", async () => {
  const [old, young] = [batchOf(["a", "b"], undefined, 1_000), batchOf(["c"], undefined, -1)];
  expect(await expired(joinBytes([old, young, old]))).toBe("4");
  expect(await expired(young)).toBeNull();
});

test("at the end there is nothing, and the same offset to go on at", async () => {
  const { bytes, headers } = await read("?from=latest");
  expect(bytes).toHaveLength(0);
  expect(headers.get("rivulet-next-offset")).toBe("0");
});

test("a batch with a producer's sequence is written once, however often it comes", async () => {
  const batch = batchOf(["a"], { id: 7, baseSequence: 0 });
  await node.ask(`POST ${path}`, batch, asBatches);
  const again = await node.ask(`POST ${path}`, batch, asBatches);
  expect(again.headers.get("idempotency-replayed")).toBe("true");
  expect(await values()).toEqual(["a"]);
});

test("an expected offset is the first batch's, the others are wanted behind it", async () => {
  const body = joinBytes([batchOf(["a", "b"]), batchOf(["c"])]);
  const expecting = (offset: number) =>
    node.ask(`POST ${path}`, body, { ...asBatches, "rivulet-expected-offset": String(offset) });
  expect((await expecting(0)).status).toBe(200);
  const late = await expecting(0);
  expect([late.status, late.json.code]).toEqual([412, "expected_offset_mismatch"]);
  expect((await expecting(3)).status).toBe(200);
  expect(await values()).toHaveLength(6);
});

test("no batch lands behind another writer's, though it is where that batch was wanted", async () => {
  await node.ask(`POST ${path}`, { records: [{ value: "other" }] });
  const body = joinBytes([batchOf(["a"]), batchOf(["b"])]);
  const late = await node.ask(`POST ${path}`, body, {
    ...asBatches,
    "rivulet-expected-offset": "0",
  });
  expect([late.status, await values()]).toEqual([412, ["other"]]);
});

test("a body's batches keep their order when a former leader refuses the first one late", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world, network } = cluster;
  const { broker, slabs } = cluster.node(1);
  const configs = { "message.timestamp.type": "LogAppendTime" };
  granted(await cluster.until(broker.topics.create({ name: "t", replicas: [[2, 3, 1]], configs })));
  const door = createDoor({ broker, slabs, world, options: {} });
  const write = async (...each: string[]) => {
    const body = joinBytes(each.map((value) => batchOf([value]))) as BodyInit;
    const init = { method: "POST", headers: asBatches, body };
    return await door.fetch(new Request(`http://localhost${path}`, init));
  };
  await cluster.until(write("a"));
  // The second batch is large, and waits for the thread that checks those.
  const { large } = broker.internals;
  const check = large.check.bind(large);
  spyOn(large, "check")
    .mockImplementationOnce(check)
    .mockImplementationOnce((...asked) => sleep(world, 100).then(() => check(...asked)));
  network.clog(1, 2);
  const writing = write("b", "c");
  await world.run(10);
  void cluster.broker(2).cluster.transferLeadership({ topic: "t", partition: 0 }, 3);
  await world.run(700);
  network.unclog(1, 2);
  expect((await cluster.until(writing)).status).toBe(200);
  expect(await cluster.until(cluster.read(3, "t"))).toEqual(["a", "b", "c"]);
}, 30_000);

test("a body is not refused as if nothing had happened while a later batch of it may be written", async () => {
  const outcomes = [
    refuse("corrupt_message", "first"),
    refuse("request_timed_out", "second", { sideEffects: "unknown" }),
  ].map((one) => ({ ...one, partition: 0 }));
  const slow = await openDoor({}, (broker) =>
    overriding(broker, { records: { produce: () => Promise.resolve(outcomes) } }),
  );
  const body = joinBytes([batchOf(["a"]), batchOf(["b"])]);
  expect((await slow.ask(`POST ${path}`, body, asBatches)).json["sideEffects"]).toBe("unknown");
  await slow.close();
});

test("what Kafka's clients may not send is refused here too", async () => {
  const changed = (
    change: (bytes: Uint8Array) => void,
    producer?: Parameters<typeof batchOf>[1],
  ): Uint8Array => {
    const bytes = batchOf(["a"], producer);
    change(bytes);
    return bytes;
  };
  const cases: readonly (readonly [Uint8Array, string])[] = [
    [new Uint8Array(0), "invalid_request"],
    [new TextEncoder().encode("x".repeat(70)), "corrupt_message"],
    [batchOf(["a"]).subarray(0, 65), "corrupt_message"],
    [changed((bytes) => (bytes[65] ^= 1)), "corrupt_message"],
    [changed(markTransactional), "invalid_record"],
    [changed(markTransactional, { id: 7, baseSequence: 0 }), "invalid_txn_state"],
  ];
  for (const [body, code] of cases)
    expect((await node.ask(`POST ${path}`, body, asBatches)).json.code).toBe(code);
  expect(await values()).toEqual([]);
});

test("what has no meaning for batches is refused", async () => {
  const two = joinBytes([batchOf(["a"]), batchOf(["b"])]);
  const keyed = { ...asBatches, "idempotency-key": "k" };
  expect((await node.ask(`POST ${path}`, two, keyed)).json.code).toBe("invalid_request");
  expect((await node.ask(`POST ${path}`, batchOf(["a"]), keyed)).status).toBe(200);
  const anywhere = await node.ask("POST /v1/topics/t/records", two, asBatches);
  expect(anywhere.json.code).toBe("unsupported_media_type");
  const accept = { accept: type };
  const chosen = await node.ask(`GET ${path}?maxRecords=1`, undefined, accept);
  expect(chosen.json.code).toBe("invalid_request");
});

test("acks=0 does not count a refused batch as accepted", async () => {
  await node.ask("PATCH /v1/topics/t/configs", { "max.message.bytes": 200 });
  const large = batchOf(["x".repeat(300)]);
  const write = (body: Uint8Array) => node.ask(`POST ${path}?acks=0`, body, asBatches);
  expect((await write(large)).status).toBe(413);
  expect((await write(joinBytes([large, batchOf(["a"])]))).json["accepted"]).toBe(1);
});

test("a batch under an Idempotency-Key is told how long that is remembered", async () => {
  const keyed = { ...asBatches, "idempotency-key": "k" };
  const { headers } = await node.ask(`POST ${path}`, batchOf(["a"]), keyed);
  expect(Number(headers.get("idempotency-expires"))).toBeGreaterThan(0);
});
