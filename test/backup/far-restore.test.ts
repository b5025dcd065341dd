import { expect, test } from "bun:test";
import { append } from "../../src/backup/logs.ts";
import { begin } from "../../src/backup/restored-topics.ts";
import { granted } from "../../src/errors.ts";
import type { Asked } from "../../src/mirror/source.ts";
import { stampBatch } from "../../src/records/batch-layout.ts";
import { batchOf } from "../broker/batches.ts";
import { BrokerCluster, secondVoters } from "../broker/broker-cluster.ts";

test("a restore through a second voter finds the end of each page that it has appended", async () => {
  const cluster = await BrokerCluster.of(3, secondVoters);
  const security = { audit: { changed: () => undefined } };
  const at = (nodeId: number) =>
    ({ world: cluster.world, broker: cluster.node(nodeId).broker, security }) as unknown as Asked;
  const topic = {
    name: "t",
    topicId: "",
    origin: "o",
    keepsId: false,
    partitions: 1,
    factor: 3,
    configs: [["placement.leader", "eu"] as const],
    defaults: [],
  };
  await cluster.until(begin(at(1), { topic, isDryRun: false }));
  await cluster.world.run(2_000);
  expect(cluster.leaderOf("t")?.nodeId).toBe(1);
  for (let from = 0; from < 20; from += 1) {
    const batches = batchOf("v").bytes;
    stampBatch(batches, 0, { baseOffset: from, leaderEpoch: 0 });
    const page = { from, batches, nextOffset: from + 1, logStartOffset: 0 };
    await cluster.until(append(at(2), { topic: "t", origin: "o", partition: 0, ...page }));
  }
  expect(granted(cluster.broker(1).records.bounds("t"))).toMatchObject([{ highWatermark: 20 }]);
}, 60_000);
