// Crowds at the Kafka port, over connections without sockets: all their requests come in one turn.

import { afterAll, expect, spyOn, test } from "bun:test";
import { Buffer } from "node:buffer";
import { WaitRoom } from "../../src/broker/wait-room.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { Addresses } from "../../src/kafka/addresses.ts";
import { AnswerRoom } from "../../src/kafka/answer-room.ts";
import { Connection, type ConnectionParts } from "../../src/kafka/connection.ts";
import { Dispatcher } from "../../src/kafka/dispatcher.ts";
import { Pressure } from "../../src/kafka/pressure.ts";
import { Logins } from "../../src/kafka/sasl/logins.ts";
import { Services } from "../../src/kafka/services.ts";
import { bytesPerPartition, WaitingFetches } from "../../src/kafka/waiting-fetches.ts";
import { limits } from "../../src/limits.ts";
import { startNode } from "../../src/node/node.ts";
import { Security } from "../../src/security/security.ts";
import { Crowd } from "../../src/sockets/crowd.ts";
import { systemWorld } from "../../src/world.ts";
import { until } from "../node/cluster-processes.ts";
import { batchOf } from "../partition/batches.ts";
import { answerOf, requestBytes, type Asked } from "./wire-client.ts";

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

const ignore = (): void => undefined;
const met = (what: string, isMet: () => boolean) => until(what, () => Promise.resolve(isMet()));

/** Memory is very short there. The timers of its connections run when the test says so. */
function openPort() {
  const world = { ...systemWorld, memoryShortage: () => 3 };
  const security = new Security({ world, auth: { mode: "off" } });
  const addresses = new Addresses(broker, { advertise: null });
  const services = new Services({ broker, addresses, security, world, settings: {}, logDir: "" });
  const timers: { readonly ms: number; readonly fn: () => void }[] = [];
  const unsent = new Crowd(Infinity);
  const parts: ConnectionParts = {
    dispatcher: new Dispatcher(services),
    slabs: createSlabPool(),
    crowd: new Crowd(Infinity),
    logins: new Logins(security, Infinity),
    strangers: new Crowd(Infinity),
    unsent,
    answerRoom: new AnswerRoom(unsent),
    incoming: new Crowd(Infinity),
    pressure: new Pressure(Infinity),
    now: () => world.monotonic(),
    defer: (fn) => world.defer(fn),
    setTimer(ms, fn) {
      timers.push({ ms, fn });
      return { cancel: ignore };
    },
    httpUrl: () => "",
    say: ignore,
  };
  const connections: Connection[] = [];
  const answers: { readonly address: string; readonly frame: Buffer }[] = [];
  return {
    slabs: parts.slabs,
    timers,
    answers,
    call(address: string, bytes: Uint8Array): Connection {
      const connection = new Connection(parts, {
        remoteAddress: address,
        localAddress: "::1",
        localPort: 1,
        secured: undefined,
        write(sent) {
          answers.push({ address, frame: Buffer.from(sent).subarray(4) });
          return sent.length;
        },
        pause: ignore,
        resume: ignore,
        shutdown: ignore,
        end: ignore,
        terminate: ignore,
      });
      connections.push(connection);
      connection.data(new Uint8Array(bytes));
      return connection;
    },
    [Symbol.dispose]() {
      for (const one of connections) one.closed();
    },
  };
}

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
      { remoteAddress: "proxy", signal: new AbortController().signal },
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
