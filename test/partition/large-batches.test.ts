import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import type { ProduceRequest } from "../../src/broker/broker.ts";
import { granted, refuse } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import {
  SearchLines,
  searchesBehindMax,
  searchesPerPartitionMax,
} from "../../src/partition/search-lines.ts";
import { LargeBatches } from "../../src/partition/large-batches.ts";
import { WorkerPort } from "../../src/journal/worker-port.ts";
import { systemWorld, type World } from "../../src/world.ts";
import { openRecords } from "../../src/records/record-iterator.ts";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import {
  checkBatch,
  inspectBatch,
  nextOffsetAt,
  stampBatch,
} from "../../src/records/batch-layout.ts";
import { BatchInParts } from "../../src/records/plain-batch.ts";
import { openDoor, type DoorUnderTest } from "../edge/harness.ts";
import { anyRules, batchOf, record } from "../records/samples.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

const decodedBytesMax = 1 << 26;
const bytesOf = (text: string): Uint8Array => new TextEncoder().encode(text);

let node: DoorUnderTest;

beforeEach(async () => {
  node = await openDoor();
  await node.ask("POST /v1/topics", { name: "t", partitions: 2 });
});

afterEach(() => node.close());

/** 2 KB that unpack to almost as much as a batch may hold. */
const bomb = batchOf(Array(4).fill(record({ value: new Uint8Array(decodedBytesMax / 4 - 100) })), {
  codec: "zstd",
});

/** Some thousand records that unpack to `bytes`. */
function manyRecords(bytes: number): Uint8Array {
  const value = "x".repeat(1_000);
  const records = Array.from({ length: bytes / 1_000 }, (_, n) =>
    record({ value: bytesOf(`${n} ${value}`), timestamp: 1_000 + n }),
  );
  return batchOf(records, { codec: "lz4" });
}

function produce(bytes: Uint8Array, more: Partial<ProduceRequest> = {}, partition = 0) {
  const batch = node.slabs.allocate(bytes.length);
  batch.bytes.set(bytes);
  const appends = [{ topic: "t", partition, batch }];
  const request = { acks: "all", timeoutMs: 30_000, appends, trusted: false } as const;
  return node.broker.records
    .produce({ ...request, ...more })
    .finally(() => batch.release())
    .then(([outcome]) => outcome);
}

test("whoever writes beside bombs does not wait for them", async () => {
  const ended: string[] = [];
  const sender = {};
  const bombs = Array.from({ length: 5 }, () =>
    produce(bomb, { sender }).then((outcome) => ended.push(outcome.ok ? "bomb" : outcome.detail)),
  );
  await produce(batchOf([record()]), {}, 1).then(() => ended.push("other"));
  await Promise.all(bombs);
  expect(ended).toEqual(["other", "bomb", "bomb", "bomb", "bomb", "bomb"]);
}, 30_000);

test("a sender's batches keep their order, whichever takes longer to check", async () => {
  const sender = {};
  const sizes = [300, 1, 2, 400, 3];
  const sent = sizes.map((count) =>
    produce(count > 100 ? manyRecords(count * 1_000) : batchOf([record()]), { sender }),
  );
  const offsets = (await Promise.all(sent)).map((one) => (one.ok ? one.baseOffset : -1));
  expect(offsets).toEqual([0, 300, 301, 302, 702]);
});

test("batches that waited for a long check are not all checked in one turn", async () => {
  const more = { sender: {}, acks: "none" } as const;
  await produce(batchOf([record()]));
  let answered = 0;
  const first = produce(manyRecords(400_000), more);
  const behind = Array.from({ length: 100 }, () =>
    produce(batchOf([record()]), more).then(() => (answered += 1)),
  );
  await first;
  await new Promise((resolve) => setImmediate(resolve));
  expect(answered).toBeLessThan(50);
  await Promise.all(behind);
});

test("a batch that unpacks to much gets the topic's codec as well", async () => {
  const configs = { "compression.type": "uncompressed" };
  await node.ask("POST /v1/topics", { name: "plain", partitions: 1, configs });
  const batch = privateSlice(manyRecords(800_000));
  const appends = [{ topic: "plain", partition: 0, batch }];
  await node.broker.records.produce({ acks: "all", timeoutMs: 30_000, appends, trusted: false });
  const answer = await node.broker.records.fetch({
    positions: [{ topic: "plain", partition: 0, offset: 0, maxBytes: 1 }],
    maxBytes: 1,
    minBytes: 1,
    maxWaitMs: 0,
  });
  if ("ok" in answer) throw new Error(answer.detail);
  const [partition] = answer.partitions;
  if (!partition.ok) throw new Error(partition.detail);
  expect(checkBatch(partition.batches[0])).toMatchObject({ codec: "none", recordCount: 800 });
  answer.release();
});

test("a batch that unpacks to much is read page by page, over HTTP and by time", async () => {
  await produce(manyRecords(3_000_000));
  const seen: number[] = [];
  for (let path = "?offset=0"; seen.length < 3_000;) {
    const { json } = await node.ask(`GET /v1/topics/t/partitions/0/records${path}`);
    seen.push(...json.records.map(({ offset }) => offset));
    path = `?cursor=${json.cursor}`;
  }
  expect(seen).toEqual(Array.from({ length: 3_000 }, (_, offset) => offset));
  const at = { timestamp: 1_000 + 2_345 };
  const [found] = await node.broker.records.listOffsets([{ topic: "t", partition: 0, at }]);
  expect(found).toMatchObject({ offset: 2_345 });
});

test.each([
  ["storage_failed", "storage_failed"],
  ["overloaded", "overloaded"],
  ["invalid_record", "storage_damaged"],
] as const)("a search whose batch is not unpacked for %s says %s", async (why, code) => {
  await produce(manyRecords(1_000));
  using _ = spyOn(LargeBatches.prototype, "find").mockResolvedValue(refuse(why, "Cannot unpack"));
  const wanted = { topic: "t", partition: 0, at: { timestamp: 0 } };
  expect(await node.broker.records.listOffsets([wanted])).toMatchObject([{ code }]);
});

/** Unpacked bytes by partition. */
async function fetchPlain(partitions: readonly number[]): Promise<number[]> {
  const maxBytes = 1 << 20;
  const positions = partitions.map((partition) => ({ topic: "t", partition, offset: 0, maxBytes }));
  const request = { positions, maxBytes, minBytes: 1, maxWaitMs: 0, plain: true };
  const answer = granted(await node.broker.records.fetch(request));
  const bytes = answer.partitions.map((one) => Buffer.concat(granted(one).batches).length);
  answer.release();
  return bytes;
}

/** The most that end in one turn of the event loop, of a hundred that begin at once. */
async function mostInOneTurn(ask: () => Promise<unknown>): Promise<number> {
  let [ended, most] = [0, 0];
  const all = Promise.all(Array.from({ length: 100 }, () => ask().finally(() => (ended += 1))));
  for (let before = 0; before < 100; before = ended) {
    await new Promise((resolve) => setImmediate(resolve));
    most = Math.max(most, ended - before);
  }
  await all;
  return most;
}

test("the partitions of a read share what it may unpack, and each has its turn", async () => {
  const large = batchOf([record({ value: new Uint8Array(2_000_000) })], { codec: "zstd" });
  for (const partition of [0, 1]) await produce(large, {}, partition);
  expect((await fetchPlain([0, 1])).map(Math.sign)).toEqual([1, 0]);
  const first = await node.ask("GET /v1/topics/t/records?from=earliest");
  const second = await node.ask(`GET /v1/topics/t/records?cursor=${first.json.cursor}`);
  const records = [...first.json.records, ...second.json.records];
  expect(new Set(records.map(({ partition }) => partition))).toEqual(new Set([0, 1]));
});

test("a crowd of reads is not unpacked in one turn", async () => {
  await produce(manyRecords(200_000));
  expect(await mostInOneTurn(() => fetchPlain([0]))).toBeLessThan(25);
});

test("nor are the single batches of a crowd of leases", async () => {
  const [large, batch] = [new LargeBatches(systemWorld), manyRecords(200_000)];
  expect(await mostInOneTurn(() => large.plain([batch], 0))).toBeLessThan(25);
});

test.each([
  ["zstd", "502a4d1800000000".repeat(15)],
  ["snappy", "0000000100".repeat(15)],
  ["lz4", "04224d1860408200000000".repeat(5)],
] as const)("empty %s frames count towards what a read may unpack", async (codec, frames) => {
  const large = new LargeBatches(systemWorld);
  const usual = batchOf([record({})], { codec });
  const padded = Buffer.concat([usual, Buffer.from(frames, "hex")]);
  padded.writeInt32BE(padded.length - 12, 8);
  expect(await large.plain(Array(500).fill(usual), 0)).toHaveLength(500);
  const some = granted(await large.plain(Array(500).fill(padded), 0));
  expect(some.length).toBeWithin(1, 200);
});

test.each(["none", "zstd"] as const)("a crowd of searches takes turns (%s)", async (codec) => {
  await produce(batchOf([record({ value: new Uint8Array(200_000) })], { codec }));
  const wanted = [{ topic: "t", partition: 0, at: { timestamp: 0 } }];
  expect(await mostInOneTurn(() => node.broker.records.listOffsets(wanted))).toBeLessThan(25);
});

test("a search does not wait behind those of another partition", async () => {
  for (const partition of [0, 1]) await produce(manyRecords(200_000), {}, partition);
  const ended: number[] = [];
  const search = async (partition: number): Promise<void> => {
    await node.broker.records.listOffsets([{ topic: "t", partition, at: { timestamp: 0 } }]);
    ended.push(partition);
  };
  await Promise.all([...Array.from({ length: 50 }, () => search(0)), search(1)]);
  expect(ended.indexOf(1)).toBeLessThan(5);
});

test("searches beyond a partition's line are refused, and those of another partition are not", async () => {
  for (const partition of [0, 1]) await produce(batchOf([record({})]), {}, partition);
  const { records } = node.broker;
  const search = async (partition: number) =>
    (await records.listOffsets([{ topic: "t", partition, at: { timestamp: 0 } }]))[0];
  const crowd = Array.from({ length: searchesPerPartitionMax + 1 }, () => search(0));
  expect(await search(1)).toMatchObject({ ok: true, offset: 0 });
  expect((await Promise.all(crowd)).filter(({ ok }) => !ok)).toMatchObject([
    { code: "overloaded" },
  ]);
  expect(await search(0)).toMatchObject({ ok: true, offset: 0 });
});

test("a node that is full of searches takes only the first of each partition", async () => {
  const [lines, over] = [new SearchLines(), Promise.withResolvers<string>()];
  const search = (logId: string) => lines.run(logId, () => over.promise);
  const crowd = Array.from({ length: 2 * searchesBehindMax }, (_, i) => search(`${i >> 1}`));
  const [first, second] = [search("other"), search("other")];
  over.resolve("found");
  expect(new Set(await Promise.all([...crowd, first]))).toEqual(new Set(["found"]));
  expect(await second).toMatchObject({ code: "overloaded" });
});

test("parts of a batch are the batch, from every offset", () => {
  const records = Array.from({ length: 50 }, (_, n) => record({ value: bytesOf("v".repeat(n)) }));
  const stored = batchOf(records);
  stampBatch(stored, 0, { baseOffset: 100, leaderEpoch: 1 });
  const header = inspectBatch(stored);
  if (!header.ok) throw new Error(header.detail);
  const batch = new BatchInParts(stored, header, stored.subarray(61));
  for (const bytesMax of [1, 40, 200, 10_000])
    for (let from = 100; from < 150; from += 7) {
      const values: number[] = [];
      for (let next = from; next < 150;) {
        const part = batch.part(next, bytesMax);
        if (!(part instanceof Uint8Array)) throw new Error(part.detail);
        const cursor = openRecords(part, 0, { decodedBytesMax });
        if (!cursor.ok) throw new Error(cursor.detail);
        while (cursor.next()) values.push(cursor.offset - 100, cursor.valueLength);
        next = nextOffsetAt(part, 0);
      }
      const wanted = Array.from({ length: 150 - from }, (_, n) => from - 100 + n);
      expect(values).toEqual(wanted.flatMap((n) => [n, n]));
    }
  expect(batch.part(150, 1)).toHaveLength(61);
});

test("a record that unpacks to more than any answer holds is refused", async () => {
  const value = new Uint8Array(limits.responseBytesMax);
  expect(await produce(batchOf([record({ value })], { codec: "zstd" }))).toMatchObject({
    code: "invalid_record",
    detail: expect.stringContaining("without compression"),
  });
});

test("one topic's batches do not keep another's from the Worker, and a stop ends those that wait", async () => {
  const large = new LargeBatches(systemWorld);
  const bytes = manyRecords(300_000);
  const rules = { ...anyRules, decodedBytesMax };
  const crowd = Promise.allSettled(
    Array.from({ length: 20 }, async () => large.check({ bytes }, rules, "crowded")),
  );
  expect(await large.check({ bytes }, rules, "other")).toMatchObject({ ok: true });
  large.close();
  expect((await crowd).filter(({ status }) => status === "fulfilled")).toHaveLength(3);
});

test.each(["gzip", "snappy", "lz4", "zstd"] as const)(
  "a huge %s batch is not unpacked while memory is very short",
  async (codec) => {
    let shortage = 0;
    const large = new LargeBatches({ ...systemWorld, memoryShortage: () => shortage });
    using _ = { [Symbol.dispose]: () => large.close() };
    const bytes = batchOf(Array(20).fill(record({ value: new Uint8Array(1e6) })), { codec });
    const rules = { ...anyRules, decodedBytesMax };
    expect(await large.plain([bytes], 0)).toHaveLength(1);
    shortage = 2;
    const refused = { code: "overloaded" };
    expect(await large.plain([bytes], 0)).toMatchObject(refused);
    expect(await large.check({ bytes }, rules)).toMatchObject(refused);
    expect(await large.find(bytes, { offset: 0, timestamp: 0 })).toMatchObject(refused);
    expect(await large.plain([manyRecords(300_000)], 0)).toHaveLength(1);
  },
);

test.each([10_000, 400_000])("a check keeps to its caller's limit (%d bytes)", async (size) => {
  const large = new LargeBatches({ ...systemWorld, memoryShortage: () => 2 });
  using _ = { [Symbol.dispose]: () => large.close() };
  const checked = await large.check(
    { bytes: manyRecords(size) },
    { ...anyRules, decodedBytesMax: size },
  );
  expect(checked).toMatchObject({ code: "message_too_large" });
});

test("a pause follows each batch for which memory is too short", async () => {
  const world = { ...systemWorld, memoryShortage: () => 2 };
  const timers = spyOn(world, "setTimer");
  const large = new LargeBatches(world);
  using _ = { [Symbol.dispose]: () => large.close() };
  expect(await large.plain([bomb], 0)).toMatchObject({ code: "overloaded" });
  expect(timers.mock.calls.map(([ms]) => ms)).toContain(200);
});

test("calls that end together leave no timer that would end the Worker under a later one", async () => {
  const clock = new VirtualWorld(1);
  const bothPause = Promise.withResolvers<void>();
  let timers = 0;
  const setTimer: World["setTimer"] = (ms, run) => {
    if (++timers === 2) bothPause.resolve();
    return clock.setTimer(ms, run);
  };
  const large = new LargeBatches({ ...systemWorld, memoryShortage: () => 2, setTimer });
  using _ = { [Symbol.dispose]: () => large.close() };
  const check = (bytes: Uint8Array) =>
    Promise.resolve(large.check({ bytes }, { ...anyRules, decodedBytesMax }));
  const refused = Promise.all([check(bomb), check(bomb)]);
  await bothPause.promise;
  await clock.until(refused);
  await clock.run(5_000);
  expect(await check(manyRecords(400_000))).toMatchObject({ ok: true });
  using ended = spyOn(WorkerPort.prototype, "terminate");
  await clock.run(9_000);
  expect(ended).not.toHaveBeenCalled();
});

test("a batch for which memory is too short fails a read only when that has nothing else", async () => {
  const large = new LargeBatches({ ...systemWorld, memoryShortage: () => 2 });
  using _ = { [Symbol.dispose]: () => large.close() };
  const read = async (...partitions: Uint8Array[][]) => {
    const all = await large.plainEach(partitions.map((batches) => ({ batches, fromOffset: 0 })));
    return all.map((one) => ("ok" in one ? one.code : one.length));
  };
  const small = manyRecords(1_000);
  expect(await read([bomb, small], [small])).toEqual([0, 1]);
  expect(await read([small, bomb, small])).toEqual([1]);
  expect(await read([bomb], [])).toEqual(["overloaded", 0]);
});
