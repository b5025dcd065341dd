// Among regions a page of history tells the ends of replicas that may lag: an input does not take them for the log's.

import { expect, spyOn, test } from "bun:test";
import type { Client } from "../../../edge/client/client.ts";
import { Graph } from "../../../src/dataflow/graph.ts";
import { InputTopic, type TopicChoice } from "../../../src/streams/runtime/input-topic.ts";
import { runTransient } from "../../../src/streams/runtime/transient.ts";
import { systemWorld } from "../../../src/world.ts";
import { jsonSink, jsonSource } from "./bank.ts";
import { Rig } from "./rig.ts";

/** Pages have one record. While partition 0 has more they are history, and the replica of partition 1 is empty. */
function lagIn(client: Client, topic: string) {
  const read = client.read.bind(client);
  return spyOn(client, "read").mockImplementation(async (name, how) => {
    const page = await read(name, { ...how, maxRecords: 1 });
    const first = page.partitions.find(({ partition }) => partition === 0);
    if (name !== topic || page.records.at(0)?.partition !== 0) return page;
    if (first!.nextOffset === first!.highWatermark) return page;
    const empty = { highWatermark: 0, lastStableOffset: 0 };
    const partitions = page.partitions.map((one) => (one === first ? one : { ...one, ...empty }));
    return { ...page, partitions, ageMs: 200 };
  });
}

async function valuesRead({ client }: Rig, ...topics: string[]): Promise<unknown[]> {
  const graph = new Graph();
  for (const topic of topics) jsonSink(jsonSource(graph, topic), "reader");
  const signal = new AbortController().signal;
  const epochs = runTransient({ client, world: systemWorld, signal, graph, until: "end" });
  return (await Array.fromAsync(epochs)).flatMap(({ outputs }) =>
    outputs.map(({ value }) => Number(value)),
  );
}

async function write({ client }: Rig, topic: string, partition: number, times: number[]) {
  for (const timestamp of times)
    await client.send(topic, { value: timestamp, timestamp }, { partition });
}

/** An input of topic "in" alone. `answered` asks for a page, and waits for what comes of it. */
async function opened({ client }: Rig, signal: AbortSignal, more: Partial<TopicChoice> = {}) {
  let [tick, next] = [0, Promise.withResolvers<void>()];
  const topic = new InputTopic(
    {
      name: "in",
      from: "earliest",
      position: undefined,
      readsAgain: false,
      isOwn: () => true,
      async prepare() {},
      ...more,
    },
    {
      client,
      world: systemWorld,
      signal,
      tick: () => ++tick,
      changed: () => next.resolve(),
      failed: (error) => next.reject(error),
      warn() {},
    },
  );
  await topic.open();
  const answered = () => ((next = Promise.withResolvers()), topic.read(), next.promise);
  return { partitions: topic.partitions, answered };
}

test("the first ends that an input knows, at which a pull query stops, are the leaders'", async () => {
  await using rig = await Rig.start();
  await rig.broker.createTopic("in", { partitions: 2 });
  await write(rig, "in", 0, [1, 2, 3]);
  await write(rig, "in", 1, [4, 5]);
  using _ = lagIn(rig.client, "in");
  const reading = new AbortController();
  const { partitions, answered } = await opened(rig, reading.signal, { needsFirstEnds: true });
  await answered().finally(() => reading.abort());
  expect(partitions.map(({ endOffset }) => endOffset)).toEqual([3, 2]);
});

test("a pull query asks for them though no partition seems to be at its end", async () => {
  await using rig = await Rig.start();
  await write(rig, "in", 0, [1, 2, 3]);
  using reads = lagIn(rig.client, "in");
  expect(await valuesRead(rig, "in")).toEqual([1, 2, 3]);
  expect(reads.mock.calls.filter(([, how]) => how?.from === "latest")).toHaveLength(1);
});

test("a later record of another topic waits for such a partition", async () => {
  await using rig = await Rig.start();
  await rig.broker.createTopic("customers", { partitions: 2 });
  await write(rig, "customers", 1, [1]);
  await write(rig, "orders", 0, [2]);
  await write(rig, "customers", 0, [3, 4, 5]);
  using _ = lagIn(rig.client, "customers");
  expect(await valuesRead(rig, "orders", "customers")).toEqual([1, 2, 3, 4, 5]);
});

test("an input begins its backlog while the leader cannot be asked", async () => {
  await using rig = await Rig.start();
  await write(rig, "in", 0, [1, 2, 3]);
  const read = rig.client.read.bind(rig.client);
  using _ = spyOn(rig.client, "read").mockImplementation(async (name, how) => {
    if (how?.from === "latest") throw new Error("The region is cut off");
    return { ...(await read(name, { ...how, maxRecords: 1 })), ageMs: 200 };
  });
  const reading = new AbortController();
  const { partitions, answered } = await opened(rig, reading.signal);
  await answered().finally(() => reading.abort());
  expect(partitions[0].head?.offset).toBe(0);
});

test("an input takes the leader's word that a log has become shorter", async () => {
  await using rig = await Rig.start();
  await write(rig, "in", 0, [1]);
  const read = rig.client.read.bind(rig.client);
  using reads = spyOn(rig.client, "read").mockImplementationOnce(async (name, how) => {
    const page = await read(name, how);
    return { ...page, partitions: [{ ...page.partitions[0], highWatermark: 5 }] };
  });
  const reading = new AbortController();
  const { partitions, answered } = await opened(rig, reading.signal);
  await answered();
  partitions[0].take(0);
  await answered().finally(() => reading.abort());
  expect(reads.mock.calls.map(([, how]) => how?.waitMs !== 0)).toEqual([false, false, true]);
});
