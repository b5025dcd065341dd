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

const id = (nodeId: number, incarnation = 1) => ({ nodeId, incarnation });

test("a restored learner does not commit, on a heartbeat's word, a tail that was overwritten since", async () => {
  const cluster = await TestCluster.of(4, 13);
  const [first, learner] = [cluster.node(1), cluster.node(4)];
  cluster.group("g", cluster.nodes.slice(0, 3));
  const old = cluster.on(1).replica;
  await cluster.until(old.lead());
  learner.create("g", { incarnation: 2, voters: [] });
  await cluster.until(old.changeMembers({ voters: [id(1), id(2), id(3)], learners: [id(4, 2)] }));
  await cluster.say(first, ["a"]);
  await cluster.heard(["a"]);
  for (const one of [1, 4]) for (const other of [2, 3]) cluster.network.cut(one, other);
  for (let i = 0; i < 6; i += 1) old.propose(command(old, "never"), old.role.term);
  await cluster.world.run(300);
  const copy = learner.store.copy();
  const next = await cluster.eventually("a leader", () =>
    cluster.nodes.slice(1, 3).find(({ nodeId }) => cluster.on(nodeId).replica.ready),
  );
  await cluster.say(next, ["x"]);
  cluster.network.heal();
  await cluster.heard(["a", "x"]);
  await cluster.world.run(1_000);
  learner.crash();
  learner.store = copy;
  // So far away that a heartbeat comes before the first append.
  for (const other of [1, 2, 3]) {
    cluster.network.delay(other, 4, { minMs: 60, maxMs: 60 });
    cluster.network.delay(4, other, { minMs: 60, maxMs: 60 });
  }
  await learner.start();
  await cluster.world.run(5_000);
  expect(cluster.on(4).machine.said).not.toContain("never");
  await cluster.say(next, ["y"]);
  await cluster.heard(["a", "x", "y"]);
});
