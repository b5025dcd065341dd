// Dead letters and records between shards, at a node whose defaults for topics would delete, restamp or refuse them.

import { expect, test } from "bun:test";
import assert from "node:assert";
import { app, json } from "../../../src/streams/index.ts";
import { dealtWith, readAll, Rig, until } from "./rig.ts";

const topic = "bank-repartition-spread";
const bank = app("bank");
bank
  .stream("in", { value: json<number>(), time: (value) => value })
  .repartition({ name: "spread" });

test("a repartition topic keeps each record, and its time, whatever the node's defaults", async () => {
  await using rig = await Rig.start({
    settings: {
      "log.cleanup.policy": "compact,delete",
      "log.retention.bytes": "1000",
      "log.message.timestamp.type": "LogAppendTime",
      "log.message.timestamp.before.max.ms": "1000",
    },
  });
  await rig.broker.send("in", { key: "a", value: 7 });
  const task = rig.run({ graph: bank.graph, shards: 2 });
  await dealtWith(task, 1);
  const { configs } = await rig.client.admin.describeTopic(topic);
  expect(configs).toMatchObject({ "cleanup.policy": "delete", "retention.bytes": "-1" });
  expect(await readAll(rig.client, topic)).toMatchObject([{ timestamp: 7 }]);
  expect(task.lines).toEqual([expect.stringContaining("Running")]);
});

test("an app warns of a repartition topic that was made otherwise", async () => {
  await using rig = await Rig.start();
  await rig.client.admin.ensureTopic("in");
  const configs = { "retention.ms": -1, "retention.bytes": 1_000 };
  await rig.client.admin.ensureTopic(topic, { partitions: 2, configs });
  const task = rig.run({ graph: bank.graph, shards: 2 });
  await until("its start", () => task.reports.length > 0);
  expect(task.lines[0]).toEndWith(`rivulet topics alter ${topic} --set retention.bytes=-1`);
});

const picky = app("bank");
picky.stream("in").mapValues(() => assert.fail("bad"));

test.each(["kept", "deleted"])("dead letters are not compacted, their topic %s", async (fate) => {
  await using rig = await Rig.start({ settings: { "log.cleanup.policy": "compact" } });
  await rig.client.admin.ensureTopic("in", { configs: { "cleanup.policy": "delete" } });
  const task = rig.run({ graph: picky.graph, onError: "dead-letter" });
  await until("its start", () => task.reports.length > 0);
  if (fate === "deleted") await rig.client.admin.deleteTopic("bank-dead-letters");
  // A compacted topic would refuse it.
  await rig.broker.send("in", { value: 7 });
  await dealtWith(task, 1);
  expect(await readAll(rig.client, "bank-dead-letters")).toMatchObject([{ key: null }]);
});
