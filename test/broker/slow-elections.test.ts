import { expect, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { BrokerCluster } from "./broker-cluster.ts";

test.each([1_200, 2_000])(
  "nodes whose flushes take %d ms elect a leader",
  async (flushMs) => {
    const cluster = await BrokerCluster.of(3);
    granted(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
    for (const node of cluster.nodes) {
      node.crash();
      node.diskMs.append = flushMs;
    }
    await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())));
    const writes = [1, 2, 3].map((nodeId) =>
      cluster.append(nodeId, "t", ["x"], { timeoutMs: 45_000 }),
    );
    const outcomes = await cluster.until(Promise.all(writes), 60_000);
    expect(outcomes.map(({ ok }) => ok)).toEqual([true, true, true]);
  },
  60_000,
);
