// After a restart of all nodes nobody leads a partition until it is used. Its records must expire all the same.

import { expect, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { batchOf } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { produce } from "./requests.ts";

test.each([
  { when: "its preferred leader is down", missed: [], started: [2, 3] },
  { when: "its preferred leader lacks them", missed: [1], started: [1, 2, 3] },
])(
  "an idle partition's records expire when $when",
  async ({ missed, started }) => {
    const settings = { "log.retention.check.interval.ms": "1000" };
    const cluster = await BrokerCluster.of(3, { settings });
    const topic = { name: "t", replicas: [[1, 2, 3]], configs: { "retention.ms": "10000" } };
    const { topicId } = granted(await cluster.until(cluster.broker(2).topics.create(topic)));
    const append = async (timestamp: number) => {
      const request = produce("t", batchOf({ value: "x", timestamp }));
      granted((await cluster.until(cluster.broker(2).records.produce(request)))[0]);
    };
    for (const nodeId of missed) cluster.node(nodeId).crash();
    await cluster.world.run(2_000);
    await append(0);
    await cluster.world.run(2_000);
    await append(cluster.world.now());
    for (const node of cluster.living) node.crash();
    await cluster.until(Promise.all(started.map((nodeId) => cluster.node(nodeId).start())));
    await cluster.world.run(20_000);
    const starts = cluster.living.map(({ host }) => host.stored(`${topicId}/0`)?.logStart.offset);
    expect(starts.map(Number)).toEqual(started.map(() => 2));
  },
  60_000,
);

test("partitions that cannot elect a leader do not delay the retention of others", async () => {
  const settings = { "log.retention.check.interval.ms": "1000", "log.retention.ms": "5000" };
  const cluster = await BrokerCluster.of(3, { settings });
  const { topics, records } = cluster.broker(1);
  for (const name of "abcdefz") {
    const replicas = name === "z" ? [[1]] : [[1, 3]];
    granted(await cluster.until(topics.create({ name, replicas })));
    const batch = batchOf({ value: "x", timestamp: cluster.world.now() });
    granted((await cluster.until(records.produce(produce(name, batch))))[0]);
  }
  await cluster.world.run(2_000);
  cluster.node(3).crash();
  await cluster.world.run(8_000);
  expect(await cluster.until(cluster.read(1, "z"))).toBe("offset_out_of_range");
}, 60_000);

test("records expire on a node that never runs for a whole interval of retention", async () => {
  const settings = { "log.retention.check.interval.ms": "3600000" };
  const cluster = await BrokerCluster.of(1, { settings });
  const topic = { name: "t", configs: { "retention.ms": "10000" } };
  granted(await cluster.until(cluster.broker(1).topics.create(topic)));
  const batch = batchOf({ value: "x", timestamp: cluster.world.now() });
  granted((await cluster.until(cluster.broker(1).records.produce(produce("t", batch))))[0]);
  for (let life = 0; life < 5; life += 1) {
    await cluster.world.run(900_000);
    cluster.node(1).crash();
    await cluster.until(cluster.node(1).start());
  }
  expect(await cluster.until(cluster.read(1, "t"))).toBe("offset_out_of_range");
}, 60_000);

test.each([1, 3])(
  "records expire on %d nodes that never run for five minutes",
  async (count) => {
    const cluster = await BrokerCluster.of(count);
    const topic = { name: "t", configs: { "retention.ms": "10000" } };
    granted(await cluster.until(cluster.broker(1).topics.create(topic)));
    const batch = batchOf({ value: "x", timestamp: cluster.world.now() });
    granted((await cluster.until(cluster.broker(1).records.produce(produce("t", batch))))[0]);
    for (let life = 0; life < 2; life += 1) {
      for (const node of cluster.nodes) node.crash();
      await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())));
      await cluster.world.run(70_000);
    }
    expect(await cluster.until(cluster.read(1, "t"))).toBe("offset_out_of_range");
  },
  60_000,
);

test("a member that starts minutes after the others still has its say in the defaults", async () => {
  const cluster = await BrokerCluster.of(3);
  granted(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1]] })));
  const batch = batchOf({ value: "x", timestamp: cluster.world.now() });
  granted((await cluster.until(cluster.broker(1).records.produce(produce("t", batch))))[0]);
  for (const node of cluster.nodes) node.crash();
  const mistaken = [cluster.node(1), cluster.node(2)];
  for (const node of mistaken) node.settings = { "log.retention.ms": "10000" };
  await cluster.until(Promise.all(mistaken.map((node) => node.start())));
  await cluster.world.run(240_000);
  await cluster.until(cluster.node(3).start());
  await cluster.world.run(120_000);
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["x"]);
}, 60_000);
