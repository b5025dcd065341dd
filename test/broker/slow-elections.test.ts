import { expect, spyOn, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { BrokerCluster } from "./broker-cluster.ts";

test.each([1_200, 2_000])(
  "nodes whose flushes take %d ms elect a leader",
  async (flushMs) => {
    const cluster = await BrokerCluster.of(3);
    granted(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
    // A door would ask the controller for a topic that its node does not know; append() does not.
    await cluster.world.run(1_000);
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

async function withSlowLeader() {
  const cluster = await BrokerCluster.of(3);
  granted(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
  await cluster.until(cluster.append(1, "t", ["x"]));
  const slow = cluster.leaderOf("t")!;
  const [away, other] = cluster.nodes.filter((node) => node !== slow);
  slow.diskMs.append = 20_000;
  const write = () => cluster.append(other.nodeId, "t", ["y"], { timeoutMs: 45_000 });
  const isRelieved = () => [away, other].includes(cluster.leaderOf("t")!);
  return { cluster, slow, away, write, isRelieved };
}

test("a leader with a slow disk leads on until the others can elect without it", async () => {
  const { cluster, slow, away, write, isRelieved } = await withSlowLeader();
  away.crash();
  granted(await cluster.until(write(), 60_000));
  expect(cluster.leading("controller")?.nodeId).toBe(slow.nodeId);
  void write();
  await cluster.until(away.start());
  await cluster.eventually("another leader", isRelieved, 8_000);
}, 60_000);

test("a leader with a slow disk hands over if only its own link to the third voter is cut", async () => {
  const { cluster, slow, away, write, isRelieved } = await withSlowLeader();
  cluster.network.cut(slow.nodeId, away.nodeId);
  void write();
  await cluster.eventually("another leader", isRelieved, 8_000);
}, 60_000);

test("a leader whose disk hangs hands over after a minute, though it seems to be needed", async () => {
  const cluster = await BrokerCluster.of(4);
  const topic = { name: "t", replicas: [[1, 2, 3]] };
  granted(await cluster.until(cluster.broker(1).topics.create(topic)));
  granted(await cluster.until(cluster.append(1, "t", ["x"])));
  cluster.network.cut(1, 3);
  cluster.network.cut(2, 4);
  cluster.node(1).diskMs.append = 600_000;
  void cluster.append(1, "t", ["y"]);
  await cluster.world.run(62_000);
  granted(await cluster.until(cluster.append(2, "t", ["z"], { timeoutMs: 5_000 })));
}, 60_000);
