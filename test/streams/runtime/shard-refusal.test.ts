// The search for a record whose result is refused, among the marks that shards send anew at each start, and other new input.

import { expect, test } from "bun:test";
import { MemoryStore } from "../../../src/dataflow/store/memory.ts";
import { app } from "../../../src/streams/index.ts";
import { Epochs } from "../../../src/streams/runtime/epochs.ts";
import { systemWorld } from "../../../src/world.ts";
import { readAll, Rig, until, type Network } from "./rig.ts";

const tooLarge = crypto.getRandomValues(new Uint8Array(30_000)).toBase64();

test("an app with shards and windows gets past the records whose results are refused", async () => {
  await using rig = await Rig.start();
  await rig.client.admin.ensureTopic("in", { partitions: 3 });
  await rig.client.admin.ensureTopic("copy", { configs: { "max.message.bytes": "20000" } });
  const refused = new Set([7, 8, 150, 333, 590]);
  const bank = app("bank");
  const spread = bank
    .stream<string, number>("in")
    .selectKey((value) => `k${value % 5}`)
    .repartition();
  spread.mapValues((value) => (refused.has(value) ? tooLarge : value)).to("copy");
  const counts = spread.groupByKey().window({ size: 100, grace: 0 }).count().suppress();
  counts
    .toStream()
    .groupBy(() => "all")
    .window({ size: 1_000, grace: 0 })
    .count()
    .to("out");
  const start = Date.now() - 1_000_000;
  const values = Array.from({ length: 600 }, (_, at) => at);
  await rig.client.send(
    "in",
    values.map((value) => ({ key: `x${value % 11}`, value, timestamp: start + value * 10 })),
  );
  const tasks = [0, 1].map((shard) =>
    rig.run({ graph: bank.graph, shard, shards: 2, onError: "skip" }),
  );
  const copies = async () => (await readAll(rig.client, "copy")).map((one) => one.json<number>());
  const wanted = values.filter((value) => !refused.has(value));
  await Promise.race([
    ...tasks.map(({ done }) => done),
    until("all copies", async () => (await copies()).length >= wanted.length),
  ]);
  expect((await copies()).toSorted((a, b) => a - b)).toEqual(wanted);
}, 60_000);

const mark = { "rivulet.mark": JSON.stringify({ shard: 1, time: 0, isIdle: false }) };

test.each([
  ["marks", "bank-repartition-spread", { value: null, headers: mark }],
  ["rows of a global table", "rates", { key: "a", value: 1 }],
  ["records of an earlier time", "history", { value: 1, timestamp: Date.now() - 60_000 }],
])("the record is found though %s keep coming", async (_, topic, record) => {
  await using rig = await Rig.start();
  await rig.client.admin.ensureTopic("copy", { configs: { "max.message.bytes": "20000" } });
  await rig.client.admin.ensureTopic(topic, { partitions: 2 });
  await rig.broker.send("in", { key: "a", value: 1 });
  const bank = app("bank");
  const input = bank.stream("in");
  input.mapValues(() => tooLarge).to("copy");
  input.repartition({ name: "spread" }).groupByKey().window({ size: 100, grace: 0 }).count();
  bank.globalTable("rates");
  bank.stream("history");
  let commits = 0;
  const network: Network = async (step, send) => {
    if (step === "commit" && ++commits < 30)
      await rig.client.send(topic, [record, record], { partition: 0 });
    return await send();
  };
  const { reports } = rig.run({ graph: bank.graph, shards: 2, onError: "skip", network });
  await until("the record to be left out", () => reports.some(({ failed }) => failed > 0));
  expect(commits).toBeLessThan(30);
});

test("time passes again behind the record that was found, though another partition is not as far as it was", async () => {
  await using rig = await Rig.start();
  await rig.client.admin.ensureTopic("in", { partitions: 2 });
  const now = Date.now();
  const record = { key: "a", value: 1, timestamp: now, partition: 0 };
  await rig.broker.send("in", [record, record]);
  const bank = app("bank");
  bank.stream("in").groupByKey().window({ size: 10, grace: 0 }).count().suppress().to("out");
  const reading = new AbortController();
  using _ = { [Symbol.dispose]: () => reading.abort() };
  const epochs = new Epochs({
    graph: bank.graph,
    client: rig.client,
    world: systemWorld,
    signal: reading.signal,
    warn: () => undefined,
    shard: 0,
    shards: 1,
    store: new MemoryStore(),
    start: { inputs: {} },
    // As behind an aborted transaction in a partition that is out of reach now.
    failedAt: {
      positions: { in: { topicId: "", offsets: [2, 2], times: [now, -1] } },
      clockTimes: [now + 100, now + 100],
    },
    knownFailure: ({ offset }) => (offset === 1 ? new Error("refused") : undefined),
    onFailure: () => [],
  });
  await epochs.open();
  for (let taken = 0; taken < 2;) taken += (await epochs.gather(1, reading.signal)).count;
  expect(epochs.end().outputs).toMatchObject([{ topic: "out" }]);
});
