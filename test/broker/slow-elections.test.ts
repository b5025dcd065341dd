import { expect, spyOn, test } from "bun:test";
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

test("a preferred leader that is too slow to win is asked ever more seldom, until it restarts", async () => {
  const cluster = await BrokerCluster.of(3);
  const { topicId } = granted(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
  await cluster.until(cluster.append(1, "t", ["x"]));
  const [logId, slow] = [`${topicId}/0`, cluster.leaderOf("t")!];
  const others = cluster.nodes.filter((node) => node !== slow);
  await cluster.until(slow.host.replica(logId)!.transferLeadership(others[0].nodeId));
  slow.diskMs.append = 3_000;
  const transfers = others.map(({ host }) => spyOn(host.replica(logId)!, "transferLeadership"));
  await cluster.world.run(180_000);
  expect(Math.max(...transfers.map(({ mock }) => mock.calls.length))).toBe(2);
  slow.crash();
  slow.diskMs.append = 0;
  await cluster.until(slow.start());
  await cluster.eventually("the preferred leader", () => cluster.leaderOf("t") === slow, 20_000);
}, 60_000);
