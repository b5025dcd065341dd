// A move to a node with a slow disk, while writes go on: its replica votes if it follows within a second, and not otherwise.

import { expect, test } from "bun:test";

import { sleep } from "../../src/world.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

test.each([
  [500, true],
  [700, true],
  [2_000, false],
])(
  "under steady writes, a new replica whose disk takes %d ms gets its vote: %p",
  async (appendMs, voter) => {
    const cluster = await BrokerCluster.of(4);
    const broker = cluster.broker(1);
    must(await cluster.until(broker.topics.create({ name: "t", replicas: [[1, 2, 3]] })));
    const write = async (times: number): Promise<void> => {
      for (let n = 0; n < times; n += 1) {
        must(await cluster.append(1, "t", ["a"]));
        await sleep(cluster.world, 100);
      }
    };
    await cluster.until(write(5));
    cluster.node(4).diskMs.append = appendMs;
    const moved = broker.cluster.reassign([{ topic: "t", partition: 0, nodes: [1, 2, 4] }]);
    await cluster.until(Promise.all([moved, write(200)]), 60_000);

    // What `cluster status` goes by.
    const status = await cluster.until(broker.cluster.status({ topic: "t" }));
    expect(status).toMatchObject({
      partitions: [
        {
          assigned: [1, 2, 4],
          members: expect.arrayContaining([expect.objectContaining({ nodeId: 4, voter })]),
        },
      ],
    });
  },
  60_000,
);
