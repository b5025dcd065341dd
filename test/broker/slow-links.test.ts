import { expect, spyOn, test } from "bun:test";
import { verbs } from "../../src/broker/partition-verbs.ts";
import { batchOf } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { produce } from "./requests.ts";

async function clusterOf(topic: { configs?: Record<string, string>; replicationFactor?: number }) {
  const cluster = await BrokerCluster.of(3, { settings: { "replica.lag.time.max.ms": "2000" } });
  const made = must(await cluster.until(cluster.broker(1).topics.create({ name: "t", ...topic })));
  await cluster.until(cluster.broker(1).records.producers("t", 0));
  const leader = await cluster.eventually("a leader", () => cluster.leaderOf("t"));
  await cluster.world.run(500);
  const others = cluster.nodes.filter((node) => node !== leader);
  return { cluster, leader, others, logId: `${made.topicId}/0` };
}

test("followers that keep up over a long link stay in sync", async () => {
  const { cluster, leader, others } = await clusterOf({ configs: { "min.insync.replicas": "2" } });
  for (const { nodeId } of others)
    cluster.network.delay(leader.nodeId, nodeId, { minMs: 200, maxMs: 200 });
  const writes = [];
  for (let count = 0; count < 80; count += 1) {
    writes.push(cluster.append(leader.nodeId, "t", ["v"]));
    await cluster.world.run(40);
  }
  expect((await cluster.until(Promise.all(writes))).filter(({ ok }) => !ok)).toEqual([]);
});

test("a small append does not pass a large one on its way to the leader", async () => {
  const { cluster, others } = await clusterOf({});
  const { records } = others[0].broker;
  const writes = ["x".repeat(300_000), "small"].map((value) =>
    records.produce(produce("t", batchOf(value), { trusted: true })),
  );
  const written = await cluster.until(Promise.all(writes));
  expect(written.flat()).toMatchObject([{ baseOffset: 0 }, { baseOffset: 1 }]);
});

test("a deletion of all records whose answer is lost spares those written after it", async () => {
  const { cluster, leader, others, logId } = await clusterOf({});
  const [asker] = others;
  must(await cluster.until(cluster.append(asker.nodeId, "t", ["old"])));
  const run = verbs.deleteRecords.run.bind(verbs.deleteRecords);
  using spy = spyOn(verbs.deleteRecords, "run");
  spy.mockImplementationOnce((...call) => {
    cluster.network.clog(leader.nodeId, asker.nodeId);
    return run(...call);
  });
  const deleting = asker.broker.records.deleteRecords("t", 0, -1);
  const replica = leader.host.replica(logId)!;
  await cluster.eventually("the deletion", () => replica.logStart.offset === 1);
  must(await cluster.until(cluster.append(leader.nodeId, "t", ["new"])));
  await cluster.world.run(100);
  cluster.network.reset(leader.nodeId, asker.nodeId);
  cluster.network.heal();
  await cluster.until(deleting);
  expect<number>(replica.logStart.offset).toBe(1);
});

test("a sole voter with a learner shows all that it had acknowledged before a crash", async () => {
  const { cluster, leader, others, logId } = await clusterOf({ replicationFactor: 1 });
  const replica = leader.host.replica(logId)!;
  const learners = [{ nodeId: others[0].nodeId, incarnation: 9 }];
  must(await cluster.until(replica.changeMembers({ voters: [replica.identity], learners })));
  must(await cluster.until(cluster.append(leader.nodeId, "t", ["last"])));
  leader.crash();
  await cluster.until(leader.start());
  const reads = [];
  for (let ms = 0; ms < 50; ms += 1) {
    reads.push(cluster.read(leader.nodeId, "t"));
    await cluster.world.run(1);
  }
  for (const read of await cluster.until(Promise.all(reads))) expect(read).toEqual(["last"]);
});
