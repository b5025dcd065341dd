// What one answer of a group poll holds, and where the next one begins.

import { afterEach, beforeEach, expect, spyOn, test } from "bun:test";
import { refuse } from "../../src/errors.ts";
import { topic, Writer } from "../transactions/writer.ts";
import { openDoor, type DoorUnderTest, type Json } from "./harness.ts";

let node: DoorUnderTest;
beforeEach(async () => {
  node = await openDoor();
  await node.ask("POST /v1/topics", { name: topic, partitions: 2 });
});
afterEach(() => node.close());

const write = (partition: number, ...values: readonly string[]) =>
  node.ask(`POST /v1/topics/${topic}/partitions/${partition}/records`, {
    records: values.map((value) => ({ value })),
  });
const poll = async (body: object): Promise<Json> =>
  (await node.ask("POST /v1/groups/g/poll", { topics: [topic], ...body })).json;

/** Several pages of them, in partition 0. */
async function writeAborted(): Promise<void> {
  const writer = new Writer((ask) => ask(node.broker), { transactionalId: "w", version: 2 });
  await writer.init();
  await writer.send("x".repeat(50_000), [0], 4);
  await writer.end("abort");
  // Waits for the marker.
  await writer.init();
}

test.each([
  ["and does not wait", 0],
  ["beside a busy partition", 1_000],
])("a loop that lists what is done %s gets past aborted records", async (_, waitMs) => {
  await writeAborted();
  await write(0, "behind");
  if (waitMs > 0) await write(1, ...Array.from({ length: 10 }, String));
  const values = [];
  let said = {};
  for (let round = 0; round < 10; round++) {
    const { records, token } = await poll({ ...said, waitMs, maxRecords: 1 });
    values.push(...records.map(({ value }) => value));
    const done = records.map((one) => ({
      topic,
      partition: one.partition,
      offset: one.offset + 1,
    }));
    said = { token, done };
  }
  expect(values.filter((value) => value === "behind")).toHaveLength(1);
});

test("only the first record of an answer may pass maxBytes", async () => {
  await write(0, "small", "x".repeat(900_000), "last");
  let token;
  for (const offset of [0, 1, 2]) {
    const answer = await poll({ token, maxBytes: 1_000 });
    expect(answer.records.map((one) => one.offset)).toEqual([offset]);
    token = answer["token"];
  }
});

test("done: false commits the way past aborted records, and no record", async () => {
  await writeAborted();
  await write(1, "in hand");
  await poll({ token: (await poll({}))["token"], done: false });
  const { json } = await node.ask("GET /v1/groups/g/offsets");
  expect(json.items.map((one) => one["offset"] !== 0)).toEqual([true, false]);
});

test("a poll's lag is not 0 while one of its partitions cannot be read", async () => {
  for (const name of ["well", "silent"])
    await node.ask(`POST /v1/topics/${name}/partitions/0/records`, { records: [{ value: name }] });
  const { records } = node.broker;
  const usual = records.fetch.bind(records);
  using _ = spyOn(records, "fetch").mockImplementation(async (request) => {
    const fetched = await usual(request);
    if ("ok" in fetched) return fetched;
    const partitions = fetched.partitions.map((one, i) => {
      const { topic, partition } = request.positions[i];
      const isSilent = topic === "silent" && partition === 0;
      return isSilent ? { ...refuse("tier_unavailable", "No answer"), topic, partition } : one;
    });
    return { ...fetched, partitions };
  });
  const { json } = await node.ask("POST /v1/groups/drain/poll", { topics: ["well", "silent"] });
  expect(json).toMatchObject({ records: [{ value: "well" }], lag: 1 });
});

test("a poll's lag is not 0 while it is not known where a partition begins", async () => {
  for (const partition of [0, 1]) await write(partition, `in ${partition}`);
  const offline = spyOn(node.broker.records, "isOffline");
  offline.mockImplementation((_, partition) => partition === 1);
  const first = await poll({});
  offline.mockRestore();
  expect(first).toMatchObject({ records: [{ value: "in 0" }], lag: 1 });
  const second = await poll({ token: first["token"] });
  expect(second).toMatchObject({ records: [{ value: "in 1" }], lag: 0 });
});

test("a poll goes on to the ends that its first page saw, not after a writer", async () => {
  await write(0, "first");
  const { records } = node.broker;
  const usual = records.fetch.bind(records);
  // As where partitions are read one after another at other nodes: a record comes between a read and the answer.
  using _ = spyOn(records, "fetch").mockImplementation(async (request) => {
    const fetched = await usual(request);
    if ("ok" in fetched) return fetched;
    await write(0, "meanwhile");
    const partitions = fetched.partitions.map((one) => {
      if (!one.ok || one.partition !== 0) return one;
      const end = one.highWatermark + 1;
      return { ...one, highWatermark: end, lastStableOffset: end };
    });
    return { ...fetched, partitions };
  });
  const answer = await poll({ maxRecords: 20 });
  expect(answer.records.map(({ value }) => value)).toEqual(["first", "meanwhile"]);
  expect(answer["lag"]).toBe(1);
});
