// Among regions a page of history tells the ends of replicas that may lag: an input does not take them for the log's.

import { expect, spyOn, test } from "bun:test";
import type { Client } from "../../../edge/client/client.ts";
import { Graph } from "../../../src/dataflow/graph.ts";
import { InputTopic } from "../../../src/streams/runtime/input-topic.ts";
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

test("the first ends that an input knows, at which a pull query stops, are the leaders'", async () => {
  await using rig = await Rig.start();
  await rig.broker.createTopic("in", { partitions: 2 });
  await write(rig, "in", 0, [1, 2, 3]);
  await write(rig, "in", 1, [4, 5]);
  using _ = lagIn(rig.client, "in");
  const [reading, answered] = [new AbortController(), Promise.withResolvers<number[]>()];
  const topic: InputTopic = new InputTopic(
    {
      name: "in",
      from: "earliest",
      position: undefined,
      readsAgain: false,
      isOwn: () => true,
      async prepare() {},
    },
    {
      client: rig.client,
      world: systemWorld,
      signal: reading.signal,
      tick: () => 1,
      changed: () => answered.resolve(topic.partitions.map(({ endOffset }) => endOffset)),
      failed: answered.reject,
      warn() {},
    },
  );
  await topic.open();
  topic.read();
  expect(await answered.promise.finally(() => reading.abort())).toEqual([3, 2]);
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
