// A follower whose folder came back from before an election, and which the leader of that time reaches first.

import { expect, test } from "bun:test";
import { command, TestCluster } from "./cluster.ts";

test.each([100, 600])(
  "a restored follower gives a deposed leader no majority: the new one connects %d ms later",
  async (ms) => {
    const cluster = await TestCluster.of(3, 13);
    cluster.group("g");
    await cluster.until(cluster.on(1).replica.lead());
    const [a, b, c] = cluster.nodes;
    await cluster.say(a, ["a"]);
    await cluster.heard(["a"]);
    await cluster.world.run(500);
    const copies = new Map([b, c].map((node) => [node, node.store.copy()]));
    const old = cluster.on(1);
    cluster.network.isolate(1);
    expect(old.replica.propose(command(old.replica, "y"), old.replica.role.term).ok).toBe(true);
    const next = await cluster.eventually("a leader", () =>
      [b, c].find((n) => cluster.on(n.nodeId).replica.ready),
    );
    const other = next === b ? c : b;
    await cluster.say(next, ["x"]);
    await cluster.world.run(200);
    other.crash();
    other.store = copies.get(other)!;
    cluster.network.heal(1, other.nodeId);
    cluster.network.cut(2, 3);
    await other.start();
    // Node 1 notices that its connection went to the former process.
    cluster.network.reset(1, other.nodeId);
    await cluster.world.run(ms);
    cluster.network.heal(2, 3);
    await cluster.world.run(2000);
    expect(old.machine.said).not.toContain("y");
    expect(cluster.on(next.nodeId).machine.said).toEqual(["a", "x"]);
  },
);

test("a replica that has begun to follow goes on when an unknown member calls", async () => {
  const cluster = await TestCluster.of(3, 13);
  cluster.group("g");
  await cluster.until(cluster.on(1).replica.lead());
  await cluster.say(cluster.node(1), ["a"]);
  await cluster.heard(["a"]);
  cluster.node(3).crash();
  await cluster.node(3).start();
  await cluster.world.run(2_000);
  cluster.node(3).host.recollection!.onUnknown(9);
  await cluster.say(cluster.node(1), ["b"]);
  await cluster.world.run(500);
  expect(cluster.on(3).machine.said).toEqual(["a", "b"]);
});
