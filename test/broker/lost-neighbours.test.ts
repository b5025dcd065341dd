// A partition's only voter loses entries in a flat file. Whoever finds that first, it is known which offsets they had.

import { describe, expect, test } from "bun:test";

import { topic, Writer, type Call } from "../transactions/writer.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

const fileMsMax = 10_000;

/** Node 3 alone has the partition. */
async function started() {
  const cluster = await BrokerCluster.of(3);
  const [{ broker }, other, voter] = cluster.nodes;
  const done = async (step: Promise<unknown>) => must(await cluster.until(step, 60_000));
  const restart = async () => {
    voter.crash();
    await cluster.until(voter.start());
    await cluster.world.run(3_000);
  };
  const seal = async () => {
    await cluster.world.run(fileMsMax);
    await done(cluster.append(1, "beside", ["x"]));
    await cluster.world.run(2_000);
  };
  Object.assign(cluster.journal, { cacheBytesMax: 0, fileMsMax });
  for (const name of [topic, "beside"]) await done(broker.topics.create({ name, replicas: [[3]] }));
  await restart();
  const logId = `${broker.topics.named(topic)!.topicId}/0`;
  const put = (value: string, to = topic) => done(cluster.append(1, to, [value]));
  const lastEntry = () => {
    const { number: log, lastIndex: index } = voter.host.replica(logId)!;
    return { log, index };
  };
  const read = (offset: number) => {
    const positions = [{ topic, partition: 0, offset, maxBytes: 1 }];
    return cluster.until(
      broker.records.fetch({ positions, maxBytes: 1, minBytes: 1, maxWaitMs: 0 }),
    );
  };
  /** Answers where the new replica ends. */
  const grow = async () => {
    const target = { topic, partition: 0, nodes: [3, 2] };
    must((await cluster.until(broker.cluster.reassign([target])))[0]);
    await cluster.eventually("the move", () => broker.controller.state.unsettled === 0, 10_000);
    return Number(other.host.replica(logId)!.nextOffset);
  };
  return { cluster, voter, put, lastEntry, restart, seal, read, grow };
}

describe.each(["a reader", "sealing", "a start"])("%s finds the loss", (finder) => {
  test.each([
    ["flip", [2, 3]],
    ["loseFlush", [1]],
    ["loseFlush", [2, 3]],
    ["loseFlush", [1, 2, 3, 4]],
  ] as const)(
    "after %s at %j a replica can be added",
    async (harm, offsets) => {
      const { voter, put, lastEntry, restart, seal, read, grow } = await started();
      await put("a");
      await seal();
      const { log, index } = lastEntry();
      for (const value of "bcde") await put(value);
      for (const value of "yz") await put(value, "beside");
      for (const offset of offsets) voter.store[harm]({ log, index: index + offset });
      if (finder === "a reader") for (const offset of offsets.slice(0, 2)) await read(offset);
      await (finder === "a start" ? restart() : seal());
      expect(await grow()).toBeGreaterThanOrEqual(5);
    },
    60_000,
  );
});

test("a reader that finds a lost flush is told where to go on", async () => {
  const { voter, put, lastEntry, read } = await started();
  for (const value of "ab") await put(value);
  voter.store.loseFlush(lastEntry());
  await put("c");
  expect(await read(1)).toMatchObject({ partitions: [{ members: { offset: 1, nextOffset: 2 } }] });
}, 60_000);

test("of a block whose heads could not be read for a while, a new replica gets all that is whole", async () => {
  const { cluster, voter, put, lastEntry, seal, read, grow } = await started();
  for (const value of "abc") await put(value);
  await seal();
  const { log, index } = lastEntry();
  voter.store.flip({ log, index: index - 1 });
  const { files } = voter.store.segments;
  const blocks = files.list().flatMap((name) => {
    const reader = files.open(name)!;
    const spans = reader.head().spans.filter((one) => one.log === log && one.lastIndex === index);
    return spans.map(({ id }) => reader.block(reader.find(id, { index }, "indexed")!)!);
  });
  blocks[0].entries[0] ^= 1;
  expect(await read(2)).toMatchObject({ partitions: [{ code: "storage_damaged" }] });
  blocks[0].entries[0] ^= 1;
  await grow();
  await cluster.world.run(2_000);
  expect(await cluster.until(cluster.read(2, topic, { consistency: "local" }))).toEqual(["a", "c"]);
}, 60_000);

test("a transaction whose abort was the first flush of a file does not commit with the next one", async () => {
  const { cluster, voter, lastEntry, restart, seal, read } = await started();
  const call: Call = (ask) => cluster.until(ask(cluster.broker(1)));
  const writer = new Writer(call, { transactionalId: "a", version: 2 });
  must(await writer.init());
  must(await writer.send("aborted"));
  await seal();
  must(await writer.end("abort"));
  await cluster.world.run(500);
  const marker = lastEntry();
  must(await writer.send("committed"));
  must(await writer.end("commit"));
  voter.store.loseFlush(marker);
  await seal();
  await restart();
  expect(await read(0)).toMatchObject({ partitions: [{ code: "storage_damaged" }] });
}, 60_000);
