// Consumers of large batches behind a network that is slower than the node.

import { afterAll, expect, spyOn, test } from "bun:test";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { AnswerLine } from "../../src/kafka/answer-line.ts";
import { startNode } from "../../src/node/node.ts";
import { nextTurn, systemWorld } from "../../src/world.ts";
import { must } from "../broker/harness.ts";
import { batchOf } from "../partition/batches.ts";
import { met, openBarePort } from "./bare-port.ts";
import { requestBytes } from "./wire-client.ts";

const node = await startNode({
  storage: { memory: createMemoryStore() },
  http: { host: "127.0.0.1", port: 0, loopback: true },
  version: "0.1.0",
});
if ("heldBy" in node) throw new Error("The store is in memory");
const { broker } = node;
const shares = await broker.shares();
afterAll(() => node.stop({ graceMs: 0 }));

const batch = batchOf({ values: ["v".repeat(1_000_000)], timestamp: Date.now() }).bytes;

async function settle(): Promise<void> {
  for (let n = 0; n < 10; n += 1) await nextTurn(systemWorld);
}

async function open() {
  const topic = crypto.randomUUID();
  const { topicId } = must(await broker.topics.create({ name: topic, partitions: 1 }));
  const port = openBarePort(broker, { limitsUnsent: true });
  const topics = [{ topic, partitions: [{ partition: 0, partitionMaxBytes: 1 << 20 }] }];
  const body = { maxWaitMs: 30_000, minBytes: 1, topics };
  const fetch = requestBytes({ name: "Fetch", version: 11, body });
  const topicData = [{ name: topic, partitionData: [{ index: 0, records: [batch] }] }];
  const write = { name: "Produce", version: 8, body: { acks: -1, timeoutMs: 60_000, topicData } };
  return {
    ...port,
    fetch,
    /** The first request of a share group's only member. */
    async shareFetch(groupId: string): Promise<Uint8Array> {
      must(await shares.setOffsets(groupId, [{ topicId, partition: 0, startOffset: 0 }]));
      const own = [{ topicId, partitions: [{ partitionIndex: 0 }] }];
      const asked = { groupId, memberId: "m", shareSessionEpoch: 0, maxRecords: 1, topics: own };
      return requestBytes({ name: "ShareFetch", version: 2, body: asked });
    },
    batchesSent: () => port.answers.filter(({ frame }) => frame.length > 900_000).length,
    async write(): Promise<void> {
      port.call("writer", requestBytes(write));
      await met("it is written", () => port.answers.length > 0);
    },
    /** Their sockets take nothing until they are drained. */
    async crowd(count: number, addresses = 1) {
      const crowd = Array.from({ length: count }, (_, at) =>
        port.call(`a${at % addresses}`, fetch),
      );
      for (const one of crowd) port.clogged.add(one);
      await settle();
      return crowd;
    },
  };
}

test.each([
  ["a backlog", 1],
  ["a backlog", 100],
  ["the tail", 1],
])("100 consumers of %s at %d addresses are all served", async (what, addresses) => {
  using port = await open();
  if (what === "a backlog") await port.write();
  const crowd = await port.crowd(100, addresses);
  if (what === "the tail") await port.write();
  await settle();
  expect(port.dropped.size).toBe(0);
  port.clogged.clear();
  for (const one of crowd) one.drain();
  await met("all have the batch", () => port.batchesSent() === 100);
});

/** A share consumer behind a full room, with all timers on the port's clock. */
async function standInLine(port: Awaited<ReturnType<typeof open>>) {
  port.world.setTimer = (ms, fn) => port.clock.setTimer(ms, fn);
  await port.write();
  const fetch = await port.shareFetch(crypto.randomUUID());
  const crowd = await port.crowd(25);
  using waits = spyOn(AnswerLine.prototype, "wait");
  const late = port.call("a0", fetch);
  await met("it waits or reads", () => waits.mock.calls.length + port.batchesSent() === 1);
  expect(port.batchesSent()).toBe(0);
  return { crowd, askAgain: () => late.data(new Uint8Array(fetch)) };
}

test("a share consumer waits for its turn, which counts as no delivery", async () => {
  using port = await open();
  const { crowd } = await standInLine(port);
  using leases = spyOn(shares, "fetch");
  crowd[0].closed();
  await met("it has the batch", () => port.batchesSent() === 1);
  const leased: unknown = await leases.mock.results[0].value;
  expect(leased).toHaveProperty("partitions.0.outcome.acquired.0.deliveryCount", 1);
});

test.each([
  ["keeps its place", 0],
  ["leaves its turn to others while it is away, and then goes first", 1],
])("a share consumer in line is soon answered, and %s", async (_, turnsAway) => {
  using port = await open();
  const { crowd, askAgain } = await standInLine(port);
  await port.crowd(3);
  port.clock.advance(500);
  await settle();
  expect(port.answers).toHaveLength(2);
  port.clock.advance(2_000);
  for (const one of crowd.splice(0, turnsAway)) one.closed();
  await settle();
  askAgain();
  await settle();
  expect(port.batchesSent()).toBe(0);
  crowd[0].closed();
  await met("it has the batch", () => port.batchesSent() === 1);
});

test.each([
  ["does not count if the node cuts it off", "drop", 1],
  ["counts if its consumer hangs up", "closed", 2],
] as const)("an unsent share fetch %s", async (_, end, count) => {
  using port = await open();
  await port.write();
  const fetch = await port.shareFetch(crypto.randomUUID());
  using leases = spyOn(shares, "fetch");
  const first = port.call("a0", fetch);
  port.clogged.add(first);
  await met("its answer waits", () => leases.mock.calls.length > 0 && first.dueAt < Infinity);
  first[end]();
  await settle();
  port.call("a0", fetch);
  await met("the next has the batch", () => port.batchesSent() === 1);
  const leased: unknown = await leases.mock.results[1].value;
  expect(leased).toHaveProperty("partitions.0.outcome.acquired.0.deliveryCount", count);
});

test("a share consumer whose turn brought nothing has not shown itself fast", async () => {
  using port = await open();
  const { crowd, askAgain } = await standInLine(port);
  using leases = spyOn(shares, "fetch");
  leases.mockResolvedValueOnce({ ok: true, partitions: [], leaseMs: 0 });
  crowd[0].closed();
  await met("it is answered", () => port.answers.length === 2);
  await port.crowd(1);
  using waits = spyOn(AnswerLine.prototype, "wait");
  askAgain();
  await met("it waits or reads", () => waits.mock.calls.length + port.batchesSent() === 1);
  expect(port.batchesSent()).toBe(0);
});

test("those who read nothing hold up no other address and no fast reader, and make room", async () => {
  using port = await open();
  await port.write();
  const fast = port.call("a0", port.fetch);
  await met("it has read", () => port.batchesSent() === 1);
  await port.crowd(200);
  fast.data(new Uint8Array(port.fetch));
  port.call("other", port.fetch);
  port.call("a0", port.fetch);
  await met("two more have read", () => port.batchesSent() === 3);
  port.clock.advance(4_000);
  await met("the newcomer at their address has", () => port.batchesSent() === 4);
  expect(port.dropped.size).toBeGreaterThan(100);
});

test("those who read nothing at 200 addresses hold up a newcomer for seconds only", async () => {
  using port = await open();
  await port.write();
  await port.crowd(200, 200);
  port.call("other", port.fetch);
  await settle();
  port.clock.advance(4_000);
  await met("it has read", () => port.batchesSent() === 1);
});

test("consumers that leave the line leave nothing behind", async () => {
  using port = await open();
  await port.write();
  for (const one of (await port.crowd(100)).toReversed()) one.closed();
  await met("their handlers have ended", () => port.underWay.bytes === 0);
  port.call("a0", port.fetch);
  await met("the next one is served", () => port.batchesSent() === 1);
});
