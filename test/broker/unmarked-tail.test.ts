// After a crash the last acknowledged records are not marked as committed. Reading them must not need a write.

import { expect, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import type { SimulatedDisk } from "../journal/simulated-disk.ts";
import { batchOf } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { produce } from "./requests.ts";

const harms: Record<string, (disk: SimulatedDisk) => void> = {
  fails: (disk) => disk.failNext("append", "storage_failed"),
  "has no free byte": (disk) => void (disk.capacityBytes = 0),
  hangs: (disk) => void (disk.append = () => Promise.withResolvers<void>().promise),
};

test.each(Object.keys(harms))(
  "a single node that has crashed serves all that it acknowledged when its disk %s",
  async (harm) => {
    const cluster = await BrokerCluster.of(1);
    const node = cluster.node(1);
    const append = (topic: string, value: string) =>
      node.broker.records.produce(produce(topic, batchOf({ value })));
    for (const name of ["t", "other"])
      granted(await cluster.until(node.broker.topics.create({ name })));
    for (const value of "abc") granted((await cluster.until(append("t", value)))[0]);
    node.crash();
    await cluster.until(node.start());
    harms[harm](node.store.disk);
    void append("other", "x");
    await cluster.world.run(100);
    expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b", "c"]);
  },
  60_000,
);

test.each(["full", "os"] as const)(
  "a tail that a start found in the page cache outlives a power cut once it was read, under durability %s",
  async (durability) => {
    const cluster = await BrokerCluster.of(1);
    const node = cluster.node(1);
    const killAndStart = (): Promise<void> => {
      const cached = node.store.crash("process");
      node.crash();
      node.store = cached;
      return cluster.until(node.start());
    };
    granted(await cluster.until(node.broker.topics.create({ name: "t" })));
    cluster.journal.durability = durability;
    await killAndStart();
    granted(await cluster.until(cluster.append(1, "t", ["a"])));
    const { disk } = node.store;
    const append = disk.append.bind(disk);
    disk.append = (write) =>
      append({ ...write, sync: false }).then(() => Promise.withResolvers<void>().promise);
    // So many sectors that the cut takes one.
    const unanswered = "b".repeat(50_000);
    void cluster.append(1, "t", [unanswered]);
    await cluster.world.run(100);
    await killAndStart();
    harms["hangs"](node.store.disk);
    expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", unanswered]);
    node.crash();
    await cluster.until(node.start());
    expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", unanswered]);
  },
  60_000,
);
