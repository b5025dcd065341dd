// A learner's disk loses a write, and its node restarts, at about the time of its promotion.

import { expect, test } from "bun:test";

import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

test.each([
  { nodes: 2, from: 1, to: 2 },
  { nodes: 2, from: 2, to: 1 },
  { nodes: 3, from: 1, to: 3 },
  { nodes: 4, from: 4, to: 3, isLate: true },
])("a second voter whose disk calls it a learner stops no log: %j", async (row) => {
  const { nodes, from, to, isLate = false } = row;
  const cluster = await BrokerCluster.of(nodes);
  const [{ broker }, node] = [cluster.node(from), cluster.node(to)];
  must(await cluster.until(broker.topics.create({ name: "t", replicas: [[from]] })));
  must(await cluster.until(broker.topics.create({ name: "beside", replicas: [[to]] })));
  for (const name of ["t", "beside"]) must(await cluster.until(cluster.append(from, name, ["a"])));
  const logOf = (name: string) => `${broker.topics.named(name)!.topicId}/0`;
  const beside = [...node.journal.replicas()].find(({ logId }) => logId === logOf("beside"))!;
  const leader = cluster.node(from).host.replica(logOf("t"))!;
  await cluster.eventually("the first heartbeat", () => cluster.node(from).host.reaches(to));
  node.diskMs.append = 50;
  await cluster.until(broker.cluster.reassign([{ topic: "t", partition: 0, nodes: [from, to] }]));
  const { diskMs } = cluster.node(from);
  const usualMs = diskMs.append;
  await cluster.eventually(
    "the learner",
    () => node.host.replica(logOf("t"))?.lastIndex === leader.lastIndex,
  );
  // The promotion takes effect only when the learner is back.
  if (isLate) diskMs.append = 4_000;
  const { lastIndex } = leader;
  await cluster.eventually("the promotion", () => leader.lastIndex > lastIndex);
  node.crash();
  node.store.loseFlush({ log: beside.replica, index: beside.lastIndex });
  await cluster.until(node.start());
  diskMs.append = usualMs;
  await cluster.world.run(10_000);
  await cluster.eventually("the move", () => broker.controller.state.unsettled === 0, 40_000);
  must(await cluster.until(cluster.append(from, "t", ["b"])));
  expect(await cluster.until(cluster.read(from, "t"))).toEqual(["a", "b"]);
});

test("the metadata's learner in a cluster of two is replaced when its folder is an older copy", async () => {
  const cluster = await BrokerCluster.of(2);
  await cluster.world.run(1_000);
  const node = cluster.node(2);
  const [copy, before] = [node.store.copy(), node.host.incarnationOf("controller")!];
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
  await cluster.world.run(1_000);
  node.crash();
  node.store = copy;
  await cluster.until(node.start());
  await cluster.world.run(5_000);
  expect(node.host.incarnationOf("controller")).toBeGreaterThan(before);
});
