// Crowds at the Kafka port, over connections without sockets: all their requests come in one turn.

import { afterAll, expect, spyOn, test } from "bun:test";
import { Buffer } from "node:buffer";
import { WaitRoom } from "../../src/broker/wait-room.ts";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { bytesPerPartition, WaitingFetches } from "../../src/kafka/waiting-fetches.ts";
import { readHead } from "../../src/kafka/dispatcher.ts";
import { batchBytes, topicBytes, weightOfWrite } from "../../src/kafka/write-weight.ts";
import { limits } from "../../src/limits.ts";
import { startNode } from "../../src/node/node.ts";
import { Reader } from "../../src/partition/reader.ts";
import { takeDropped } from "../../src/sockets/crowd.ts";
import { costsMax } from "../../src/sockets/turn-costs.ts";
import { TurnBudget } from "../../src/turn-budget.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";
import { batchOf } from "../partition/batches.ts";
import { isOffender, met, openBarePort, type PortOptions } from "./bare-port.ts";
import { answerOf, apiNamed, requestBytes, type Asked } from "./wire-client.ts";

const node = await startNode({
  storage: { memory: createMemoryStore() },
  http: { host: "127.0.0.1", port: 0, loopback: true },
  version: "0.1.0",
});
if ("heldBy" in node) throw new Error("The store is in memory");
const { broker } = node;
afterAll(() => node.stop({ graceMs: 0 }));
const all = Array.from({ length: 600 }, (_, at) => at);
for (const name of ["quiet", "written"])
  await broker.topics.create({ name, partitions: all.length });

const openPort = (options?: PortOptions) => openBarePort(broker, options);

function fetch(maxWaitMs: number, topic = "quiet"): Asked {
  const partitions = all.map((partition) => ({ partition, partitionMaxBytes: 1_000 }));
  const body = { maxWaitMs, minBytes: 1, topics: [{ topic, partitions }] };
  return { name: "Fetch", version: 11, body };
}

function write(partitions: readonly number[], acks = -1, name = "written"): Asked {
  const records = [batchOf({ values: ["v"], timestamp: Date.now() }).bytes];
  const topicData = [{ name, partitionData: partitions.map((index) => ({ index, records })) }];
  return { name: "Produce", version: 8, body: { acks, timeoutMs: 60_000, topicData } };
}

const wide: readonly Asked[] = [
  fetch(0),
  { name: "Metadata", version: 9, body: { topics: null } },
  {
    name: "ListOffsets",
    version: 5,
    body: {
      topics: [{ name: "quiet", partitions: all.map((partitionIndex) => ({ partitionIndex })) }],
    },
  },
];

for (const asked of wide)
  test(`${asked.name}: who comes behind a crowd of another address is among the first`, async () => {
    using port = openPort();
    const bytes = requestBytes(asked);
    for (let n = 0; n < 40; n += 1) port.call("crowd", bytes);
    port.call("other", bytes);
    await met("all are answered", () => port.answers.length === 41);
    expect(port.answers.findIndex(({ address }) => address === "other")).toBeLessThan(12);
  }, 30_000);

test("a new connection from where a user has logged in is read before a flood of others", () => {
  using port = openPort({ turnCost: 12 });
  port.userAddresses.add("user");
  for (const address of ["a", "b", "c", "d", "user"]) port.call(address, new Uint8Array(1));
  expect([...port.paused]).toEqual([2, 3]);
});

const timesOf = (count: number, asked: Asked): Buffer =>
  Buffer.concat(Array.from({ length: count }, () => requestBytes(asked)));

test("hundreds of requests in one read become frames a few at a time, and all are answered", async () => {
  using port = openPort();
  const bytes = timesOf(500, { name: "ApiVersions", version: 0, body: {} });
  let framesMax = 0;
  port.call("a", bytes);
  while (port.answers.length < 500) {
    // Each frame counts 512 bytes more than it has.
    framesMax = Math.max(framesMax, (port.incoming.taken - bytes.length) / 512);
    await nextTurn(systemWorld);
  }
  expect(framesMax).toBeWithin(1, 70);
  expect([port.incoming.taken, port.paused.size]).toEqual([0, 0]);
});

test("requests count until their handlers have ended, and the next ones of their address wait", async () => {
  using port = openPort();
  const free = Promise.withResolvers<null>();
  using finds = spyOn(Reader.prototype, "find").mockReturnValue(free.promise);
  const topics = [{ name: "quiet", partitions: [{ partitionIndex: 0, timestamp: 1 }] }];
  topics.push({ name: "x".repeat(30_000), partitions: [] });
  const search = requestBytes({ name: "ListOffsets", version: 5, body: { topics } });
  for (let n = 0; n < 300; n += 1) {
    const connection = port.call("a", search);
    while (finds.mock.calls.length + port.timers.length <= n) await nextTurn(systemWorld);
    connection.closed();
  }
  expect(finds).toHaveBeenCalledTimes(183);
  port.call("a", search);
  port.call("a", requestBytes({ name: "ApiVersions", version: 0, body: {} }));
  port.call("b", search);
  await met("others go on", () => port.answers.length === 1 && finds.mock.calls.length === 184);
  free.resolve(null);
  await met("a and b are answered", () => port.answers.length === 3);
}, 30_000);

/** Writes wait in the broker until free(). */
function stickWrites() {
  const { promise, resolve: free } = Promise.withResolvers<void>();
  const produce = broker.records.produce.bind(broker.records);
  const spy = spyOn(broker.records, "produce").mockImplementation((request) =>
    promise.then(() => produce(request)),
  );
  return { free, count: () => spy.mock.calls.length, [Symbol.dispose]: () => spy.mockRestore() };
}

test("stuck writes that were sent ahead stay bytes, others begin, and all are written later", async () => {
  using port = openPort({ underWayBytes: 1_000_000 });
  using stuck = stickWrites();
  for (let n = 0; n < 5; n += 1) port.call("a", timesOf(100, write([410])));
  port.call("b", timesOf(1, write([410])));
  for (let n = 0; n < 100; n += 1) await nextTurn(systemWorld);
  // A sixth of the room, and the first write of each other connection.
  expect(stuck.count()).toBe(34 + 5);
  stuck.free();
  await met("all are written", () => endOf(410) === 501 && port.underWay.bytes === 0);
  expect(port.dropped.size).toBe(0);
});

test("a stuck write counts by its batches, whether its client stays or not", async () => {
  using port = openPort({ underWayBytes: 1_000_000 });
  using stuck = stickWrites();
  const bytes = timesOf(1, write(Array.from({ length: 100 }, () => 411)));
  for (let n = 0; n < 2; n += 1) port.call("a", bytes).closed();
  for (let n = 0; n < 5; n += 1) port.call("a", bytes);
  for (let n = 0; n < 20; n += 1) await nextTurn(systemWorld);
  expect(stuck.count()).toBe(4);
  stuck.free();
  await met(
    "all are written, with no timer",
    () => endOf(411) === 700 && port.underWay.bytes === 0,
  );
});

test("once the room is full, a further address begins a narrow write but no wide one", () => {
  using port = openPort({ underWayBytes: 1_000_000 });
  const bytes = timesOf(1, write(Array.from({ length: 400 }, () => 412)));
  for (let n = 0; n < 20; n += 1) port.call(`crowd ${n}`, bytes);
  port.call("other", timesOf(1, write([412])));
  expect(port.underWay.bytes).toBe(5 * (4_096 + topicBytes) + (4 * 400 + 1) * batchBytes);
});

test("a write is weighed alike in all versions", () => {
  const partitionData = [null, [new Uint8Array(300)]].map((records) => ({ index: 1, records }));
  const topic = { name: "t", topicId: crypto.randomUUID(), partitionData };
  const body = { transactionalId: "id", acks: -1, topicData: [topic, topic, topic] };
  const [first, last] = apiNamed("Produce").versions;
  for (let version = first; version <= last; version += 1) {
    const head = readHead(requestBytes({ name: "Produce", version, body }).subarray(4));
    expect(weightOfWrite(head)).toBe(4_096 + 3 * topicBytes + 6 * batchBytes);
  }
});

test("thousands of other requests are not searched for writes when their client has left", async () => {
  using port = openPort();
  const versions = timesOf(5_000, { name: "ApiVersions", version: 0, body: {} });
  const connection = port.call("a", Buffer.concat([versions, timesOf(1, write([402], 0))]));
  await new Promise<void>((unlist) => connection.disconnected(unlist));
  expect(broker.records.bounds("written", [402])).toMatchObject([{ logEndOffset: 0 }]);
});

test("writes with acks=0 that were read and not looked at outlive their client, and no others", async () => {
  using port = openPort();
  const [zero, all] = [timesOf(100, write([400], 0)), timesOf(5, write([401]))];
  const broken = zero.subarray(0, 50);
  const connection = port.call("a", Buffer.concat([zero, all, zero, broken]));
  await new Promise<void>((unlist) => connection.disconnected(unlist));
  const ends = broker.records.bounds("written", [400, 401]);
  expect(ends).toMatchObject([{ logEndOffset: 200 }, { logEndOffset: 0 }]);
  expect(port.incoming.taken).toBe(0);
});

test("a write with acks=0 that waits behind another kind of request outlives its client", async () => {
  using port = openPort();
  const asked = [{ name: "ApiVersions", version: 0, body: {} }, write([402], 0)];
  const connection = port.call("a", Buffer.concat(asked.map(requestBytes)));
  connection.disconnected(() => connection.closed());
  await met("it is written", () => endOf(402) === 1);
  expect(port.incoming.taken).toBe(0);
});

test("a wide write with acks=0 that waits behind others outlives its client", async () => {
  using port = openPort();
  for (let n = 0; n < 8; n += 1) port.call("crowd", requestBytes(fetch(0)));
  port.call("other", requestBytes(write(all.slice(500), 0))).closed();
  await met("it is written", () => {
    const bounds = broker.records.bounds("written", [599]);
    return !("ok" in bounds) && bounds[0].highWatermark === 1;
  });
}, 30_000);

test("fetches beyond the room are answered after a pause, at the address that has most", async () => {
  using port = openPort();
  using waits = spyOn(WaitRoom.prototype, "enter");
  const asked = fetch(30_000);
  port.call("other", requestBytes(asked));
  await met("the first waits", () => waits.mock.calls.length === 1);
  const room = Math.floor(limits.shortBytesMax / bytesPerPartition / all.length);
  for (let n = 1; n < room + 5; n += 1) port.call("crowd", requestBytes(asked));
  await met("five answers are ready", () => port.timers.length === 5);
  expect(port.answers).toEqual([]);
  expect(port.timers.map(({ ms }) => ms)).toEqual([500, 500, 500, 500, 500]);
  for (const { fn } of port.timers) fn();
  await met("they are sent", () => port.answers.length === 5);
  for (const { address, frame } of port.answers) {
    expect(address).toBe("crowd");
    expect(answerOf(asked, frame)).toMatchObject({
      errorCode: 0,
      responses: [{ partitions: all.map(() => ({ errorCode: 0, highWatermark: 0 })) }],
    });
  }
}, 30_000);

test("the wide fetches that one record wakes are answered a few in a turn", async () => {
  using port = openPort();
  using waits = spyOn(WaitRoom.prototype, "enter");
  await broker.topics.create({ name: "woken", partitions: all.length });
  for (let n = 0; n < 20; n += 1) port.call("crowd", requestBytes(fetch(30_000, "woken")));
  await met("all wait", () => waits.mock.calls.length === 20);
  port.call("other", requestBytes(write([0], -1, "woken")));
  let most = 0;
  while (port.answers.length < 21) {
    const before = port.answers.length;
    await new Promise<void>((resolve) => systemWorld.defer(resolve));
    most = Math.max(most, port.answers.length - before);
  }
  expect(most).toBeLessThan(8);
}, 30_000);

test("500 consumers of 256 partitions all wait, and a narrow one gets in where wide ones do not", () => {
  const fetches = new WaitingFetches(systemWorld);
  const enter = (partitions: number) =>
    fetches.enter(
      { address: "proxy", signal: new AbortController().signal },
      { partitions, recordBytes: 0 },
    );
  const waits = Array.from({ length: 500 }, () => enter(256));
  expect(waits.every((one) => one?.signal.aborted === false)).toBe(true);
  expect(Array.from({ length: 20 }, () => enter(256)).at(-1)).toBeNull();
  expect(enter(32)?.signal.aborted).toBe(false);
});

test("a small write that stalls keeps no slab, and is written when it goes on", async () => {
  using port = openPort();
  const asked = write([0]);
  const bytes = requestBytes(asked);
  const connection = port.call("slow", bytes.subarray(0, -1));
  for (const { fn } of port.timers) fn();
  expect(port.slabs.bytesInUse).toBe(0);
  connection.data(new Uint8Array(bytes.subarray(-1)));
  expect(port.slabs.bytesInUse).toBeGreaterThan(0);
  await met("it is answered", () => port.answers.length === 1);
  expect(answerOf(asked, port.answers[0].frame)).toMatchObject({
    responses: [{ partitionResponses: [{ errorCode: 0, baseOffset: 0 }] }],
  });
});

/** Of 100 KB. */
function largeWrite(partition: number, acks = -1): Buffer {
  const records = [batchOf({ values: ["v".repeat(100_000)], timestamp: Date.now() }).bytes];
  const topicData = [{ name: "written", partitionData: [{ index: partition, records }] }];
  return requestBytes({
    name: "Produce",
    version: 8,
    body: { acks, timeoutMs: 60_000, topicData },
  });
}

function endOf(partition: number): number {
  const bounds = broker.records.bounds("written", [partition]);
  return "ok" in bounds ? -1 : bounds[0].highWatermark;
}

test("producers beyond the room wait unread, and all that they sent is written", async () => {
  using port = openPort({ roomBytes: 150_000 });
  const small = requestBytes(write([1]));
  const bytes = Buffer.concat([largeWrite(1), small, largeWrite(1), largeWrite(1)]);
  for (let n = 0; n < 10; n += 1) {
    // A socket that is paused may still bring what the runtime had read.
    const connection = port.call(`producer ${n}`, bytes.subarray(0, 150_000));
    connection.data(new Uint8Array(bytes.subarray(150_000)));
  }
  expect(port.paused.size).toBe(10);
  port.clock.advance(60_000);
  await met("all is written", () => endOf(1) === 40);
  expect([port.paused.size, port.dropped.size]).toEqual([0, 0]);
});

test("small requests and other addresses pass a crowd that has filled the room", async () => {
  using port = openPort({ roomBytes: 1e6 });
  for (let n = 0; n < 20; n += 1) port.call("crowd", largeWrite(2).subarray(0, -1));
  port.call("crowd", requestBytes(write([2])));
  port.call("other", largeWrite(2));
  expect([...port.paused]).toEqual([10, 11, 12, 13, 14, 15, 16, 17, 18, 19]);
  await met("both are answered", () => port.answers.length === 2);
});

test("who stands still is cut off only while others wait, and who is slow is not", async () => {
  using port = openPort({ roomBytes: 150_000 });
  const bytes = largeWrite(3);
  const slow = port.call("proxy", bytes.subarray(0, 100));
  port.call("proxy", bytes.subarray(0, 100));
  port.clock.advance(20_000);
  expect(port.dropped.size).toBe(0);
  port.call("proxy", bytes);
  for (let at = 100; at < 20_000; at += 2_000) {
    slow.data(new Uint8Array(bytes.subarray(at, at + 2_000)));
    port.clock.advance(500);
  }
  expect([...port.dropped]).toEqual([1]);
  await met("the third is answered", () => port.answers.length === 1);
});

test("what was read of those who wait is limited at an address that was cut off", () => {
  using port = openPort({ roomBytes: 150_000 });
  const bytes = largeWrite(4).subarray(0, -1);
  for (let n = 0; n < 200; n += 1) port.call("crowd", bytes);
  port.clock.advance(7_000);
  expect(port.dropped.size).toBeGreaterThan(100);
});

test("whole writes with acks=0 that wait for room outlive their client", async () => {
  using port = openPort({ roomBytes: 1 });
  const bytes = largeWrite(5, 0);
  port.call("other", bytes.subarray(0, -1));
  const leaving = port.call("leaving", Buffer.concat([bytes, bytes, bytes.subarray(0, -1)]));
  leaving.disconnected(() => leaving.closed());
  await met("both are written", () => endOf(5) === 2);
});

test("a few new connections are read in a turn", async () => {
  using port = openPort({ turnCost: costsMax.dear });
  for (let n = 0; n < 100; n += 1) port.call("crowd", new Uint8Array(0));
  expect(port.paused.size).toBe(92);
  await met("all are read", () => port.paused.size === 0);
});

test("a few large requests are read on in a turn", async () => {
  using port = openPort({ turnCost: costsMax.steady });
  const callers = Array.from({ length: 20 }, () =>
    port.call("crowd", largeWrite(6).subarray(0, 9)),
  );
  for (const one of callers) one.data(new Uint8Array(90_000));
  expect(port.paused.size).toBe(8);
  await met("all are read", () => port.paused.size === 0);
});

test("wide fetches of an address that crowds begin by the clock", async () => {
  using port = openPort();
  for (let n = 0; n < 45; n += 1) port.call("crowd", requestBytes(fetch(30_000)));
  await met("five are beyond the room", () => port.timers.length === 5);
  port.world.setTimer = (ms, work) => port.clock.setTimer(ms, work);
  for (const address of ["crowd", "other"])
    for (let n = 0; n < 4; n += 1) port.call(address, requestBytes(fetch(0)));
  await met("six are answered", () => port.answers.length >= 6);
  expect(port.answers.filter(({ address }) => address === "crowd")).toHaveLength(2);
  port.clock.advance(20);
  await met("all are", () => port.answers.length === 8);
}, 30_000);

test("an offender's connections are read by the clock, and hold up nobody else", async () => {
  using port = openPort();
  for (let n = 0; n < 10; n += 1) port.call("offender", new Uint8Array(0));
  port.call("other", new Uint8Array(0));
  await nextTurn(systemWorld);
  expect([...port.paused]).toEqual([8, 9]);
  port.clock.advance(11);
  await met("all are read", () => port.paused.size === 0);
});

test("another address of an offender's IPv6 network is no way out", () => {
  using port = openPort();
  for (let n = 1; n <= 10; n += 1) port.call(`2001:db8::${n}`, new Uint8Array(0));
  port.call("2001:db8:0:1::1", new Uint8Array(0));
  expect([...port.paused]).toEqual([8, 9]);
});

test("one that has gone leaves their line", () => {
  using port = openPort();
  for (let n = 0; n < 8; n += 1) port.call("offender", new Uint8Array(0));
  using withdrawn = spyOn(TurnBudget.prototype, "withdraw");
  port.call("offender", new Uint8Array(0)).closed();
  expect(withdrawn).toHaveBeenCalledTimes(1);
});

test("an offender's wide fetches rest between their turns, two at a time, and hold up nobody else", async () => {
  using port = openPort();
  for (const address of ["offender", "other"])
    for (let n = 0; n < 4; n += 1) port.call(address, requestBytes(fetch(0)));
  await met("four are answered", () => port.answers.length >= 4);
  expect(port.answers.filter(({ address }) => address === "offender")).toEqual([]);
  expect(port.timers).toHaveLength(2);
  await met("all are", () => {
    for (const { fn } of port.timers.splice(0)) fn();
    return port.answers.length === 8;
  });
});

test("the event loop does not spin while an offender's wide fetches rest", async () => {
  using port = openPort();
  for (let n = 0; n < 4; n += 1) port.call("offender", requestBytes(fetch(0)));
  await met("two rest", () => port.timers.length === 2);
  using deferred = spyOn(port.world, "defer");
  for (let turn = 0; turn < 100; turn += 1) await nextTurn(systemWorld);
  expect(deferred.mock.calls.length).toBeLessThan(10);
});

test("an offender's wide fetch does not wait while memory is very short", () => {
  const fetches = new WaitingFetches({ ...systemWorld, memoryShortage: () => 2, isOffender });
  const { signal } = new AbortController();
  const waits = (address: string, partitions: number): boolean =>
    fetches.enter({ address, signal }, { partitions, recordBytes: 0 }) !== null;
  expect([waits("offender", 99), waits("offender", 9), waits("other", 99)]).toEqual([
    false,
    true,
    true,
  ]);
});

test("a wide fetch that finds no room to wait counts towards an offence", () => {
  const fetches = new WaitingFetches({ ...systemWorld, memoryShortage: () => 3 });
  const caller = { address: "crowd", signal: new AbortController().signal };
  const enter = () => fetches.enter(caller, { partitions: 1_000, recordBytes: 0 });
  while (enter() !== null) continue;
  takeDropped();
  enter();
  expect(takeDropped().byAddress.get("crowd")?.callers).toBe(1);
});

test("when memory gets short, waits end even if only those come who have crowded", () => {
  let shortage = 0;
  const fetches = new WaitingFetches({ ...systemWorld, memoryShortage: () => shortage });
  const enter = () =>
    fetches.enter(
      { address: "crowd", signal: new AbortController().signal },
      { partitions: 1_000, recordBytes: 0 },
    );
  const waits = Array.from({ length: 200 }, enter);
  shortage = 3;
  waits.push(enter());
  expect(waits.filter((one) => one?.signal.aborted === false)).toHaveLength(24);
});

test("a wide fetch's second begins with its first records, not with the idle partitions before them", async () => {
  using port = openPort();
  await broker.topics.create({ name: "late", partitions: all.length });
  port.call("other", requestBytes(write([511, 512, 599], -1, "late")));
  await met("it is written", () => port.answers.length === 1);
  let slowMs = 0;
  port.world.monotonic = () => systemWorld.monotonic() + slowMs;
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its own `this`
  const { fetch: read } = Reader.prototype;
  using _ = spyOn(Reader.prototype, "fetch").mockImplementation(function (this: Reader, ...of) {
    slowMs += limits.fetchReadMsMax / 4;
    return Promise.resolve(read.apply(this, of));
  });
  const asked = fetch(0, "late");
  port.call("other", requestBytes(asked));
  await met("it is answered", () => port.answers.length === 2);
  const { frame } = port.answers[1];
  const record = Buffer.from(batchOf({ values: ["v"] }).bytes).subarray(-7);
  // The second is one for all portions: it is over before the last partition.
  expect(frame.toString("latin1").split(record.toString("latin1"))).toHaveLength(1 + 2);
}, 30_000);

/** The start of a fetch of so many bytes. */
function startOf(bytes: number): Buffer {
  const start = Buffer.from([0, 0, 0, 0, 0, 1]);
  start.writeInt32BE(bytes);
  return start;
}

test("when memory is shortest, small requests that wait take 18 MiB beside what has its room", () => {
  using port = openPort({ limitsIncoming: true });
  port.call("other", startOf(20_000_000));
  for (let n = 0; n < 600; n += 1) port.call("crowd", startOf(30_000));
  expect(port.dropped.size).toBe(0);
  for (let n = 0; n < 50; n += 1) port.call("crowd", startOf(30_000));
  expect(port.dropped.size).toBeGreaterThan(0);
});

/** A fetch that waits for one more batch than the 70 that there are, and how many batches have been read. */
async function waitBehindMany(port: ReturnType<typeof openPort>, topic: string, before: number) {
  await broker.topics.create({ name: topic, partitions: 1 });
  const append = async (): Promise<void> => {
    const count = port.answers.length;
    port.call("writer", requestBytes(write([0], -1, topic)));
    await met("it is written", () => port.answers.length > count);
  };
  for (let n = 0; n < before; n += 1) await append();
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its own `this`
  const { fetch: read } = Reader.prototype;
  const counts = { read: 0 };
  const reads = spyOn(Reader.prototype, "fetch").mockImplementation(function (this: Reader, ...of) {
    const found = read.apply(this, of);
    if ("batches" in found) counts.read += found.batches.length;
    return found;
  });
  using waits = spyOn(WaitRoom.prototype, "enter");
  const minBytes = 71 * batchOf({ values: ["v"] }).bytes.length;
  const topics = [{ topic, partitions: [{ partition: 0, partitionMaxBytes: 1 << 20 }] }];
  const asked: Asked = {
    name: "Fetch",
    version: 11,
    body: { maxWaitMs: 30_000, minBytes, topics },
  };
  const connection = port.call("reader", requestBytes(asked));
  await met("it waits", () => waits.mock.calls.length === 1);
  for (let n = before; n < 70; n += 1) await append();
  return { append, counts, connection, minBytes, [Symbol.dispose]: () => reads.mockRestore() };
}

test("a fetch that waits for more reads what was there twice, not three times", async () => {
  using port = openPort();
  using waiting = await waitBehindMany(port, "thrice", 70);
  await waiting.append();
  await met("it is answered", () => port.answers.length === 72);
  const { frame } = port.answers.find(({ address }) => address === "reader")!;
  expect(frame.length).toBeGreaterThan(waiting.minBytes);
  expect(waiting.counts.read).toBe(2 * 71);
}, 30_000);

test("nothing is read again for a waiting fetch whose client has left", async () => {
  using port = openPort();
  using waiting = await waitBehindMany(port, "left", 0);
  await met("all is counted", () => waiting.counts.read === 70);
  waiting.connection.closed();
  for (let n = 0; n < 20; n += 1) await nextTurn(systemWorld);
  expect(waiting.counts.read).toBe(70);
}, 30_000);

test("a new connection does not wait behind those of other addresses while the spare lasts", () => {
  using port = openPort({ turnCost: 1, spareCost: 1 });
  for (const address of ["crowd", "a", "beyond the spare"]) port.call(address, Uint8Array.of(0));
  expect([...port.paused]).toEqual([2]);
});
