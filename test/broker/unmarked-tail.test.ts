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
