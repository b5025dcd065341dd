// ElectLeaders at a node that has no replica, and so hears of changes late or never. In virtual time.

import { expect, spyOn, test } from "bun:test";
import { placeOf } from "../../src/cluster/initial-members.ts";
import { preferLeader } from "../../src/cluster/leaderships.ts";
import type { RunningNode } from "../../src/node/node.ts";
import { Security } from "../../src/security/security.ts";
import { sleep, within } from "../../src/world.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { KafkaDoor } from "../simulation/controller/doors.ts";

const place = { topic: "t", partition: 0 };
const answer = (errorCode: number) => ({
  replicaElectionResults: [{ partitionResult: [{ errorCode }] }],
});

async function atFourthNode(replicas = [1, 2]) {
  const cluster = await BrokerCluster.of(4);
  const { world } = cluster;
  const broker = cluster.broker(4);
  const { topicId } = must(
    await cluster.until(broker.topics.create({ name: "t", replicas: [replicas] })),
  );
  must(await cluster.until(broker.cluster.transferLeadership(place, 1)));
  await world.run(1_000);
  const node = { broker, security: new Security({ world, auth: { mode: "off" } }) };
  const ask = new KafkaDoor(node as RunningNode, world, "broker").connect();
  const topicPartitions = [{ topic: "t", partitions: [0] }];
  const elect = (electionType = 0) =>
    cluster.until(
      ask({ name: "ElectLeaders", version: 2, body: { electionType, topicPartitions } }),
    );
  return { cluster, elect, logId: `${topicId}/0` };
}

test("an election goes by who leads now", async () => {
  const { cluster, elect, logId } = await atFourthNode();
  const replica = [...cluster.node(1).host.led()].find((one) => one.logId === logId)!;
  must(await cluster.until(replica.transferLeadership(2)));
  expect(await elect()).toMatchObject(answer(0));
  await cluster.world.run(200);
  expect(cluster.leaderOf("t", 0)?.nodeId).toBe(1);
  expect(await elect()).toMatchObject(answer(84));
}, 30_000);

test("an election goes by the replica that is preferred now", async () => {
  const { cluster, elect, logId } = await atFourthNode();
  cluster.network.isolate(4, [1, 2, 3]);
  must(await cluster.until(cluster.broker(1).cluster.transferLeadership(place, 2)));
  const replica = [...cluster.node(2).host.led()].find((one) => one.logId === logId)!;
  must(await cluster.until(replica.transferLeadership(1)));
  cluster.world.setTimer(10, () => cluster.network.heal());
  expect(await elect()).toMatchObject(answer(0));
  await cluster.world.run(200);
  expect(cluster.leaderOf("t", 0)?.nodeId).toBe(2);
}, 30_000);

test("an unclean election of an offline partition fails", async () => {
  const { cluster, elect } = await atFourthNode();
  expect(await elect(1)).toMatchObject(answer(84));
  cluster.node(1).crash();
  await cluster.world.run(10_000);
  expect(await elect(1)).toMatchObject(answer(83));
}, 30_000);

test("an election fails at once where the preferred replica is down", async () => {
  const { cluster, elect } = await atFourthNode([1, 2, 3]);
  cluster.node(1).crash();
  await cluster.world.run(10_000);
  expect(await elect()).toMatchObject(answer(80));
}, 30_000);

test.each(["failed", "full"])(
  "the preferred replica is not available with a %s disk, and no write waits for it",
  async (fault) => {
    const { cluster, elect } = await atFourthNode([1, 2, 3]);
    const { world } = cluster;
    const { disk } = cluster.node(1).store;
    if (fault === "full") disk.capacityBytes = disk.usedBytes();
    else disk.failNext("append", "storage_failed");
    for (const value of ["a", "b"]) {
      await cluster.until(cluster.append(4, "t", [value]));
      await world.run(2_000);
    }
    const written = sleep(world, 100).then(() => within(world, 100, cluster.append(4, "t", ["c"])));
    expect(await elect()).toMatchObject(answer(80));
    expect(await cluster.until(written)).toMatchObject({ ok: true });
  },
  30_000,
);

test("an election does not undo a change of the replicas' order that is made meanwhile", async () => {
  const { cluster, elect, logId } = await atFourthNode();
  must(await cluster.until(cluster.node(1).host.replica(logId)!.transferLeadership(2)));
  await cluster.world.run(500);
  const { controller } = cluster.node(3).broker;
  const leader = cluster.node(2).host.replica(logId)!;
  const transfer = leader.transferLeadership.bind(leader);
  spyOn(leader, "transferLeadership").mockImplementationOnce(async (to) => {
    must(await preferLeader(controller, placeOf(logId)!, 2));
    return await transfer(to);
  });
  expect(await elect()).toMatchObject(answer(0));
  await cluster.world.run(30_000);
  expect(cluster.leaderOf("t", 0)?.nodeId).toBe(2);
}, 30_000);
