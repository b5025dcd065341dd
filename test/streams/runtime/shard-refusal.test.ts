// The search for a record whose result is refused, among the marks that shards send anew at each start.

import { expect, test } from "bun:test";
import { namesOf } from "../../../src/app-names.ts";
import { app } from "../../../src/streams/index.ts";
import { readAll, Rig, until } from "./rig.ts";

test("an app with shards and windows gets past the records whose results are refused", async () => {
  await using rig = await Rig.start();
  await rig.client.admin.ensureTopic("in", { partitions: 3 });
  await rig.client.admin.ensureTopic("copy", { configs: { "max.message.bytes": "20000" } });
  const refused = new Set([7, 8, 150, 333, 590]);
  const tooLarge = crypto.getRandomValues(new Uint8Array(30_000)).toBase64();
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

test("the search takes no commit for each mark, for busy shards would send them faster", async () => {
  await using rig = await Rig.start();
  await rig.client.admin.ensureTopic("copy", { configs: { "max.message.bytes": "20000" } });
  const tooLarge = crypto.getRandomValues(new Uint8Array(30_000)).toBase64();
  await rig.broker.send("in", { key: "a", value: 1 });
  const bank = app("bank");
  const input = bank.stream("in");
  input.mapValues(() => tooLarge).to("copy");
  input.repartition().groupByKey().window({ size: 100, grace: 0 }).count().to("out");
  const [between] = bank.graph.repartitions.map(namesOf("bank").repartition);
  await rig.client.admin.ensureTopic(between, { partitions: 2 });
  const marks = Array.from({ length: 50 }, (_, time) => ({
    value: null,
    headers: { "rivulet.mark": JSON.stringify({ shard: 1, time, isIdle: false }) },
  }));
  await rig.client.send(between, marks, { partition: 0 });
  const { reports } = rig.run({ graph: bank.graph, shards: 2, onError: "skip" });
  await until("the record to be left out", () => reports.some(({ failed }) => failed > 0));
  expect(reports.find(({ failed }) => failed > 0)).toMatchObject({ epochs: 1, records: 51 });
});
