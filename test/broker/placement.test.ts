// Whole brokers in two regions: three nodes in eu, one in us.

import { expect, test } from "bun:test";
import { idsOf } from "../../src/cluster/layout.ts";
import { readersOf } from "../../src/cluster/topic-state.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

async function twoRegions(readers: string) {
  const cluster = await BrokerCluster.of(4, { regions: ["eu", "eu", "eu", "us"], roundTripMs: 80 });
  await cluster.until(
    cluster.broker(1).topics.create({ name: "t", configs: { "placement.readers": readers } }),
  );
  must(await cluster.until(cluster.append(1, "t", ["a", "b"])));
  const us = cluster.node(4);
  const topic = () => cluster.living[0].broker.controller.state.topic("t")!;
  const logId = `${topic().topicId}/0`;
  const copied = (end: number) =>
    cluster.eventually(
      "the copy in us",
      () => Number(us.host.replica(logId)?.highWatermark) === end,
    );
  return { cluster, us, topic, logId, copied };
}

test("wishes that break a rule are refused, and defaults reach existing topics", async () => {
  const { cluster, topic, copied } = await twoRegions("none");
  const { topics, cluster: verbs } = cluster.broker(1);
  const configs = { "placement.survive": "region" };
  const refusal = { code: "invalid_config", detail: expect.stringContaining("third region") };
  for (const wish of [
    topics.create({ name: "u", configs }),
    topics.alterConfigs("t", configs),
    verbs.alterPlacement(configs),
  ])
    expect(await cluster.until(wish)).toMatchObject(refusal);

  must(await cluster.until(verbs.alterPlacement({ "placement.only": "us" })));
  expect(must(topics.describe("t")).configs).toContainEqual(
    expect.objectContaining({ name: "placement.only", value: "us" }),
  );
  const outside = { code: "invalid_replica_assignment" };
  expect(await cluster.until(topics.create({ name: "u", replicas: [[1]] }))).toMatchObject(outside);
  expect(
    await cluster.until(verbs.reassign([{ topic: "t", partition: 0, nodes: [1] }])),
  ).toMatchObject([outside]);
  await copied(2);
  expect(idsOf(topic().assignments[0])).toEqual([4]);
  expect(verbs.placement(() => true).faults).toHaveLength(1);
  expect(verbs.placement(() => false).faults).toEqual([]);
});

test("a region that keeps reading gets a reader, also through a node elsewhere", async () => {
  const { cluster, topic, copied } = await twoRegions("auto");
  for (let minute = 0; minute < 12; minute += 1) {
    expect(readersOf(topic(), 0)).toEqual([]);
    await cluster.until(
      minute % 2 === 0 ? cluster.read(4, "t") : cluster.read(2, "t", { rack: "us/a" }),
    );
    await cluster.world.run(60_000);
  }
  await copied(2);
}, 120_000);

test("a reader holds up no writer, and is replaced when it is damaged", async () => {
  const { cluster, us, topic, logId, copied } = await twoRegions("us");
  await copied(2);
  const [first] = readersOf(topic(), 0);
  await cluster.until(us.loseVote(logId));
  us.crash();
  must(await cluster.until(cluster.append(1, "t", ["c"]), 40));
  await cluster.until(us.start());
  await cluster.eventually(
    "its successor",
    () => (us.host.incarnationOf(logId) ?? 0) > first.incarnation,
  );
  await copied(3);
});

test("when the home region is lost for good, the reader's copy goes on", async () => {
  const { cluster, us, topic, copied } = await twoRegions("all");
  await copied(2);
  await cluster.world.run(1_000);
  for (const node of cluster.nodes) node.crash();
  await cluster.until(us.start(), 60_000);
  await cluster.eventually("no leader", () => !us.broker.controller.reachesLeader);
  expect(await cluster.until(cluster.read(4, "t", { consistency: "local" }))).toEqual(["a", "b"]);
  must(await cluster.until(us.broker.cluster.recover(us.broker.controller.state.clusterId!)));
  us.crash();
  await cluster.until(us.start(), 60_000);
  must(await cluster.until(cluster.append(4, "t", ["c"]), 60_000));
  for (const nodeId of [1, 2, 3])
    must(await cluster.until(us.broker.cluster.removeNode(nodeId, { force: true })));
  await cluster.eventually(
    "one voter",
    () =>
      idsOf(topic().assignments[0]).join() === "4" && us.broker.controller.state.unsettled === 0,
  );
  expect(await cluster.until(cluster.read(4, "t"))).toEqual(["a", "b", "c"]);
});
