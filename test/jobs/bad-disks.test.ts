// Where tasks go when a node lives but its disk or its links do not, in virtual time.

import { expect, test } from "bun:test";
import { jobsTopic } from "../../src/cluster/topic-names.ts";
import { JobsLog } from "../../src/jobs/jobs-log.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";

test.each([
  ["has failed", false],
  ["stalls once", true],
])("a node whose disk %s keeps its task: %p", async (fate, keeps) => {
  const cluster = await BrokerCluster.of(3);
  const [{ world }, node, over] = [cluster, cluster.node(3), new AbortController()];
  const logs = cluster.nodes.map(({ broker }) => new JobsLog(world, broker, () => {}));
  for (const log of logs) void log.follow(over.signal);
  const job = { kind: "connector", name: "a", config: {}, principal: "User:a" } as const;
  const spec = await cluster.until(logs[0].put({ ...job, tasks: 3, target: "running" }, null));
  const hasTask = async () =>
    (await cluster.until(logs[0].current())).placesOf(spec).some(({ nodeId }) => nodeId === 3);
  await world.run(2_000);
  expect(await hasTask()).toBe(true);

  const usualMs = node.diskMs.append;
  if (fate === "has failed") node.store.disk.failNext("append", "storage_failed");
  else node.diskMs.append = 12_000;
  void cluster.node(1).broker.controller.submit({ kind: "changeSecurity", changes: [] });
  await world.run(1_000);
  node.diskMs.append = usualMs;
  await world.run(20_000);
  expect(await hasTask()).toBe(keeps);
  over.abort();
});

test("a node that is cut off from all but the planner gives up its task", async () => {
  const cluster = await BrokerCluster.of(4);
  const [{ world }, over] = [cluster, new AbortController()];
  const logs = cluster.nodes.map(({ broker }) => new JobsLog(world, broker, () => {}));
  for (const log of logs) void log.follow(over.signal);
  const job = { kind: "connector", name: "a", config: {}, principal: "User:a" } as const;
  const spec = await cluster.until(logs[0].put({ ...job, tasks: 4, target: "running" }, null));
  const nodeIds = async () =>
    (await cluster.until(logs[0].current())).placesOf(spec).map(({ nodeId }) => nodeId);
  await world.run(2_000);
  expect(await nodeIds()).toContain(4);

  const planner = cluster.broker(1).cluster.leaderIdOf(jobsTopic, 0);
  for (const nodeId of [1, 2, 3]) if (nodeId !== planner) cluster.network.cut(4, nodeId);
  await world.run(20_000);
  expect(await nodeIds()).not.toContain(4);
  over.abort();
}, 30_000);
