// A partition's leader that is cut off from its peers, and still reached by the worker's node.

import { expect, setDefaultTimeout, test } from "bun:test";
import { partitionOfKey, shareStateTopic } from "../../src/broker/coordinators.ts";
import { must } from "../broker/harness.ts";
import { groupId, Queue } from "./queue.ts";

setDefaultTimeout(60_000);

const how = { topics: ["u"] };

/** Node 4 is asked. `leader` leads the partition, and does not coordinate the group. */
async function withRecord() {
  const queue = await Queue.of({ nodes: 4 });
  const { cluster } = queue;
  await queue.lease();
  const states = cluster.node(4).broker.internals.topics.byName(shareStateTopic)!;
  const coordinator = cluster.leaderOf(shareStateTopic, partitionOfKey(states, groupId))!;
  const [leader, ...others] = coordinator.nodeId === 1 ? [2, 1, 3] : [1, 2, 3];
  const replicas = [[leader, ...others]];
  must(await cluster.until(queue.broker.topics.create({ name: "u", replicas })));
  must(await cluster.until(cluster.append(4, "u", ["a"])));
  const cut = () => others.forEach((other) => cluster.network.cut(leader, other));
  return { queue, cluster, others, cut };
}

test("a deposed leader does not keep a worker waiting for its coordinator", async () => {
  const { queue, cluster, cut } = await withRecord();
  const records = await queue.lease(how);
  cut();
  const began = cluster.world.monotonic();
  expect(await queue.settle(records, { type: "ack" })).toEqual(["not_leader_or_follower"]);
  expect(cluster.world.monotonic() - began).toBeLessThan(4_000);
  expect(await queue.values({ ...how, waitMs: 3_000 })).toEqual(["a"]);
});

test("nor a lease for which it was to open the share partition", async () => {
  const { queue, cluster, cut } = await withRecord();
  const shares = await queue.broker.shares();
  must(await cluster.until(shares.begin({ groupId, ...how, from: "earliest" })));
  cut();
  const began = cluster.world.monotonic();
  expect(await queue.values({ ...how, waitMs: 20_000 })).toEqual(["a"]);
  expect(cluster.world.monotonic() - began).toBeLessThan(6_000);
});

test("an acknowledgement that is being saved counts although the leader hands over", async () => {
  const { queue, cluster, others } = await withRecord();
  const records = await queue.lease(how);
  for (const node of cluster.nodes) node.diskMs.append = 200;
  void queue.broker.cluster.transferLeadership({ topic: "u", partition: 0 }, others[0], "kept");
  expect(await queue.settle(records, { type: "ack" })).toEqual(["ok"]);
});
