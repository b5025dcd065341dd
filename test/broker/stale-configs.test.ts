// A node that has lost only its line to the controller's leader still replicates and leads partitions, with the configs of before.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { storageFault } from "../../src/journal/disk.ts";
import { keyedBatch } from "../mirror/sites.ts";
import { keepLeaders } from "../cluster/kept-leaders.ts";
import { batchOf } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { produce } from "./requests.ts";

setDefaultTimeout(60_000);

const settings = { "log.cleaner.backoff.ms": "1000", "log.retention.check.interval.ms": "1000" };

/** Topic t on three nodes: the controller's leader, the partition's leader, and one that leads neither. */
async function threeRoles(configs: Record<string, string>) {
  const cluster = await BrokerCluster.of(3, { settings });
  const controller = cluster.leading("controller")!.nodeId;
  const [leader, follower] = [1, 2, 3].filter((nodeId) => nodeId !== controller);
  const { topics } = cluster.broker(controller);
  const replicas = [[leader, follower, controller]];
  granted(await cluster.until(topics.create({ name: "t", replicas, configs })));
  const write = async (...values: string[]) => {
    const request = produce("t", keyedBatch(values));
    granted((await cluster.until(cluster.broker(leader).records.produce(request)))[0]);
  };
  await write("z0");
  await cluster.world.run(2_000);
  /** Changes the configs behind that node's back, writes, and lets it go on so for a while. */
  const changeWithout = async (nodeId: number, changes: Record<string, string>) => {
    using _ = keepLeaders();
    cluster.network.cut(controller, nodeId);
    granted(await cluster.until(topics.alterConfigs("t", changes)));
    await write("a1", "a2");
    await cluster.world.run(20_000);
    cluster.network.heal();
    await cluster.world.run(5_000);
  };
  const readAt = (nodeId: number) =>
    cluster.until(cluster.read(nodeId, "t", { consistency: "local" }));
  return { leader, follower, changeWithout, readAt };
}

test("a follower that has not heard that a topic is compacted no more keeps every record", async () => {
  const { follower, changeWithout, readAt } = await threeRoles({ "cleanup.policy": "compact" });
  await changeWithout(follower, { "cleanup.policy": "delete" });
  expect(await readAt(follower)).toEqual(["z0", "a1", "a2"]);
});

test("a leader that has not heard of a longer retention deletes nothing", async () => {
  const { leader, changeWithout, readAt } = await threeRoles({ "retention.ms": "15000" });
  await changeWithout(leader, { "retention.ms": "-1" });
  expect(await readAt(leader)).toEqual(["z0", "a1", "a2"]);
});

test("a partition without a majority does not stop the retention of others", async () => {
  const cluster = await BrokerCluster.of(3, { settings });
  const { topics } = cluster.broker(1);
  const configs = { "retention.ms": "10000" };
  granted(await cluster.until(topics.create({ name: "a", replicas: [[1, 3]], configs })));
  granted(await cluster.until(topics.create({ name: "b", replicas: [[1, 2, 3]], configs })));
  for (const name of ["a", "b"])
    granted(
      (
        await cluster.until(
          cluster
            .broker(1)
            .records.produce(
              produce(name, batchOf({ value: "x", timestamp: cluster.world.now() })),
            ),
        )
      )[0],
    );
  cluster.node(3).crash();
  await cluster.world.run(30_000);
  expect(await cluster.until(cluster.read(1, "b"))).toBe("offset_out_of_range");
  await cluster.until(cluster.node(3).start());
  await cluster.world.run(10_000);
  expect(await cluster.until(cluster.read(1, "a"))).toBe("offset_out_of_range");
});

test("a round in which nothing is due does not need the controller", async () => {
  const cluster = await BrokerCluster.of(3, { settings });
  granted(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1]] })));
  const batch = batchOf({ value: "x", timestamp: cluster.world.now() });
  granted((await cluster.until(cluster.broker(1).records.produce(produce("t", batch))))[0]);
  // The first round cuts off the no-op before the record.
  await cluster.world.run(3_000);
  for (const nodeId of [2, 3]) cluster.node(nodeId).crash();
  await cluster.world.run(20_000);
  expect(cluster.broker(1).metrics()["retention_failures_total"]).toBe(0);
});

test("a slow cut is no failure until it lasts into the next round", async () => {
  const cluster = await BrokerCluster.of(1);
  const { broker, diskMs } = cluster.node(1);
  const configs = { "retention.ms": "1" };
  granted(await cluster.until(broker.topics.create({ name: "t", replicas: [[1]], configs })));
  const failuresAfter = async (rounds: number) => {
    diskMs.append = 1;
    granted(await cluster.until(cluster.append(1, "t", ["a"])));
    await cluster.world.run(1_000);
    diskMs.append = 4_000;
    for (let n = 0; n < rounds; n++) await cluster.until(broker.runRetention());
    await cluster.world.run(20_000);
    expect(await cluster.until(cluster.read(1, "t"))).toBe("offset_out_of_range");
    return broker.metrics()["retention_failures_total"];
  };
  expect([await failuresAfter(1), await failuresAfter(2)]).toEqual([0, 1]);
});

test.each(["retentionDue", "applyRetention"])(
  "a node warns while its disk fails the retention, in %s",
  async (step) => {
    const cluster = await BrokerCluster.of(1);
    const { broker, journal } = cluster.node(1);
    const configs = { "retention.ms": "1" };
    granted(await cluster.until(broker.topics.create({ name: "t", replicas: [[1]], configs })));
    granted(await cluster.until(cluster.append(1, "t", ["a"])));
    await cluster.world.run(1_000);
    const fault = storageFault("read", new Error("EIO"));
    const looks = spyOn(journal, "retentionPoint").mockImplementation(() => Promise.reject(fault));
    if (step === "applyRetention") spyOn(broker.internals.logs, "isCutDue").mockResolvedValue(true);
    await cluster.until(broker.runRetention());
    expect(broker.warnings()).toEqual([
      `the last retention failed on this node, first for t-0: ${fault.message}`,
    ]);
    looks.mockRestore();
    await cluster.until(broker.runRetention());
    expect(broker.warnings()).toEqual([]);
  },
);
