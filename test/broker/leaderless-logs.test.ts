import { expect, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { BrokerCluster } from "./broker-cluster.ts";

test.each([0, 90_000])(
  "an idle replica catches up after a restart of all nodes, of which two come %d ms late",
  async (lateMs) => {
    const cluster = await BrokerCluster.of(3);
    const { topicId } = granted(
      await cluster.until(cluster.broker(1).topics.create({ name: "t" })),
    );
    cluster.node(3).crash();
    granted(await cluster.until(cluster.append(1, "t", ["missed"])));
    for (const node of cluster.living) node.crash();
    const first = cluster.node(1).start();
    await cluster.world.run(lateMs);
    await cluster.until(Promise.all([first, cluster.node(2).start(), cluster.node(3).start()]));
    await cluster.world.run(70_000);
    const ends = cluster.nodes.map(({ host }) => host.stored(`${topicId}/0`)?.nextOffset);
    expect(ends.map(Number)).toEqual([1, 1, 1]);
  },
  60_000,
);
