import { expect, test } from "bun:test";
import type { Client } from "../../../edge/client/client.ts";
import { Graph } from "../../../src/dataflow/graph.ts";
import { app } from "../../../src/streams/index.ts";
import { Inputs } from "../../../src/streams/runtime/inputs.ts";
import { systemWorld } from "../../../src/world.ts";
import { dealtWith, readAll, Rig } from "./rig.ts";

const record = { partition: 0, offset: 0, timestamp: 7, headers: [], toJSON: () => ({}) };
const empty = { partition: 1, nextOffset: 0, highWatermark: 0 };

/** The inputs of a topic: the test answers for its first partition, all at the monotonic time 0. The second is empty. */
async function scripted() {
  let read = Promise.withResolvers<object>();
  const stop = new AbortController();
  const client = {
    admin: { describeTopic: () => ({ topicId: crypto.randomUUID(), partitions: 2 }) },
    read: () => (read = Promise.withResolvers()).promise,
  };
  const inputs = new Inputs({
    client: client as unknown as Client,
    world: { ...systemWorld, monotonic: () => 0 },
    signal: stop.signal,
    warn: () => undefined,
    graph: new Graph(),
    topics: ["in"],
    timedTopics: ["in"],
    timeOf: ({ timestamp }) => timestamp,
    positions: {},
    from: () => "earliest",
    shard: 0,
    shards: 1,
  });
  await inputs.open();
  const answer = (bounds: object, records: object[] = []): Promise<void> => {
    const changed = inputs.changed(60_000, stop.signal);
    read.resolve({ records, partitions: [{ partition: 0, ...bounds }, empty] });
    return changed;
  };
  return { inputs, answer, [Symbol.dispose]: () => (stop.abort(), read.resolve({})) };
}

test("a partition is not idle while a transaction is open in it", async () => {
  using one = await scripted();
  await one.answer({ nextOffset: 0, highWatermark: 0 });
  expect(one.inputs.mark(5_000).isIdle).toBe(true);
  await one.answer({ nextOffset: 0, highWatermark: 3, lastStableOffset: 0 });
  expect(one.inputs.mark(5_000).isIdle).toBe(false);
  await one.answer({ nextOffset: 4, highWatermark: 4 });
  expect(one.inputs.mark(6_000).isIdle).toBe(true);
});

test("the time that a partition's records waited in its queue does not make it idle", async () => {
  using one = await scripted();
  await one.answer({ nextOffset: 1, highWatermark: 1 }, [record]);
  one.inputs.peek()!.take(5_000);
  expect([5_000, 6_000].map((now) => one.inputs.mark(now).isIdle)).toEqual([false, true]);
});

test("after a pause, the first partition of a write waits a second for the others", async () => {
  using one = await scripted();
  await one.answer({ nextOffset: 0, highWatermark: 0 });
  expect(one.inputs.mark(5_000).isIdle).toBe(true);
  await one.answer({ nextOffset: 1, highWatermark: 1 }, [record]);
  expect([5_000, 5_999, 6_000].map((now) => one.inputs.mark(now).time)).toEqual([-1, -1, 7]);
});

test("beside a busy partition, an idle one keeps stream time a second behind", async () => {
  using one = await scripted();
  const times = [];
  for (const offset of [0, 1, 2, 3]) {
    const [end, now] = [offset + 1, 5_000 + 500 * offset];
    await one.answer({ nextOffset: end, highWatermark: end }, [
      { ...record, offset, timestamp: now },
    ]);
    times.push(one.inputs.mark(now).time);
    one.inputs.peek()!.take(now);
  }
  expect(times).toEqual([-1, -1, 5_000, 5_500]);
  expect(one.inputs.mark(7_500)).toEqual({ time: 6_500, isIdle: true });
});

test('with idle: "advance" the last window closes though a global table keeps changing', async () => {
  await using rig = await Rig.start();
  await rig.broker.createTopic("rates");
  await rig.broker.send("in", { key: "a", value: 1 });
  const bank = app("bank");
  bank.stream("in").groupByKey().window({ size: 10, grace: 0 }).count().suppress().to("out");
  bank.globalTable("rates");
  let now = 0;
  const world = { ...systemWorld, monotonic: () => now };
  const task = rig.run({ graph: bank.graph, world, idle: "advance" });
  await dealtWith(task, 1);
  for (let rate = 1; rate <= 10; rate++) {
    now += 400;
    await rig.broker.send("rates", { key: "a", value: rate });
    await dealtWith(task, 1 + rate);
  }
  expect(await readAll(rig.client, "out")).toHaveLength(1);
});
