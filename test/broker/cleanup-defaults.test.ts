// Nodes that were started with different defaults of topic configs.

import { expect, setDefaultTimeout, test } from "bun:test";
import type { ConfigValues } from "../../src/cluster/topic-settings.ts";
import { granted } from "../../src/errors.ts";
import { keyedBatch } from "../mirror/sites.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { produce } from "./requests.ts";

setDefaultTimeout(60_000);

const often = { "log.cleaner.backoff.ms": "1000", "log.retention.check.interval.ms": "1000" };
const brief = { "log.retention.ms": "2000" };
const written = ["a1", "a2", "a3"];

async function restart(cluster: BrokerCluster, nodeId: number, settings: ConfigValues) {
  const node = cluster.node(nodeId);
  node.crash();
  node.settings = { ...often, ...settings };
  await cluster.until(node.start());
}

/** Node 3 alone has the settings, and leads the topic "t". */
async function oneDiffers(settings: ConfigValues, configs: ConfigValues = {}) {
  const cluster = await BrokerCluster.of(3, { settings: often });
  await restart(cluster, 3, settings);
  await cluster.world.run(2_000);
  const { topics, records } = cluster.broker(3);
  granted(await cluster.until(topics.create({ name: "t", replicas: [[3, 1, 2]], configs })));
  granted((await cluster.until(records.produce(produce("t", keyedBatch(written)))))[0]);
  await cluster.world.run(10_000);
  expect(cluster.leaderOf("t")?.nodeId).toBe(3);
  return cluster;
}

const readAtThird = (cluster: BrokerCluster) =>
  cluster.until(cluster.read(3, "t", { consistency: "local" }));

test.each<ConfigValues>([brief, { "log.cleanup.policy": "compact" }])(
  "a node that alone has %j removes no record, and says so",
  async (settings) => {
    const cluster = await oneDiffers(settings);
    expect(await readAtThird(cluster)).toEqual(written);
    expect(cluster.broker(3).status().warnings.join()).toContain("on node 1: nothing is deleted");
  },
);

test("a topic's own config counts though the defaults differ", async () => {
  const cluster = await oneDiffers(brief, { "retention.ms": "3000" });
  expect(await readAtThird(cluster)).toBe("offset_out_of_range");
});

test("a member that is down keeps its say, and records expire once all agree", async () => {
  const cluster = await oneDiffers(brief);
  await restart(cluster, 1, brief);
  await cluster.world.run(3_000);
  cluster.node(2).crash();
  await cluster.world.run(15_000);
  expect(await readAtThird(cluster)).toEqual(written);
  await restart(cluster, 2, brief);
  await cluster.world.run(15_000);
  expect(await readAtThird(cluster)).toBe("offset_out_of_range");
  expect(cluster.living.flatMap(({ broker }) => broker.status().warnings)).toEqual([]);
});
