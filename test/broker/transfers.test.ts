// A leadership that a person has given away stays there, or the answer says that it may not.

import { expect, test } from "bun:test";

import { must } from "./harness.ts";
import { written } from "./written-partition.ts";

const place = { topic: "t", partition: 0 };

test.each([4, 5])(
  "a transfer to node %d lasts, though the node that is asked has not heard of the one before",
  async (to) => {
    const { cluster } = await written([5, 4, 3]);
    cluster.network.clog(1, 2);
    must(await cluster.until(cluster.broker(1).cluster.transferLeadership(place, 3)));
    cluster.world.setTimer(300, () => cluster.network.heal());
    must(await cluster.until(cluster.broker(2).cluster.transferLeadership(place, to)));
    await cluster.world.run(30_000);
    expect(cluster.leaderOf("t")?.nodeId).toBe(to);
  },
  30_000,
);

test("a transfer that the metadata cannot keep says so", async () => {
  const { cluster } = await written([5, 4]);
  for (const nodeId of [1, 2, 3]) cluster.node(nodeId).crash();
  const told = await cluster.until(cluster.broker(5).cluster.transferLeadership(place, 4));
  expect(told).toMatchObject({ ok: false, sideEffects: "unknown" });
}, 30_000);

test("a transfer through a node that cannot refresh its metadata says that it may not last", async () => {
  const { cluster } = await written([5, 4]);
  cluster.network.isolate(5, [1, 2, 3]);
  must(await cluster.until(cluster.broker(4).cluster.transferLeadership(place, 4)));
  const told = await cluster.until(cluster.broker(5).cluster.transferLeadership(place, 5));
  expect(told).toMatchObject({ ok: false, detail: expect.stringContaining("Node 5 leads, but") });
}, 30_000);

test("two transfers to one node both succeed", async () => {
  const { cluster } = await written([5, 4, 3]);
  const both = [1, 2].map((at) => cluster.broker(at).cluster.transferLeadership(place, 4));
  expect(await cluster.until(Promise.all(both))).toEqual([{ ok: true }, { ok: true }]);
}, 30_000);

test.each([
  ["request_timed_out", [4]],
  ["policy_violation", [4, 3]],
])(
  "a transfer that ends with %s says that it may have happened",
  async (code, targets) => {
    const { cluster } = await written([5, 4, 3]);
    for (const from of [4, 3]) cluster.network.clog(from, 5);
    const asked = targets.map((to) => cluster.broker(5).cluster.transferLeadership(place, to));
    const [told] = await cluster.until(Promise.all(asked));
    expect(cluster.leaderOf("t")?.nodeId).toBeOneOf(targets);
    expect(told).toMatchObject({ code, sideEffects: "unknown" });
  },
  30_000,
);

test("a transfer to a node that is down names it and delays no write; one that is starting is waited for", async () => {
  const { cluster } = await written([5, 4, 3]);
  const { world } = cluster;
  const transfer = () => cluster.broker(4).cluster.transferLeadership(place, 3);
  cluster.node(3).crash();
  await world.run(3_000);
  const [began, refused] = [world.monotonic(), transfer()];
  await world.run(50);
  must(await cluster.until(cluster.append(4, "t", ["b"])));
  expect(world.monotonic() - began).toBeLessThan(100);
  expect(await cluster.until(refused)).toMatchObject({
    code: "not_enough_replicas",
    detail: expect.stringContaining("t-0 to node 3"),
  });
  const early = transfer();
  await world.run(200);
  await cluster.until(cluster.node(3).start());
  must(await cluster.until(early));
}, 30_000);
