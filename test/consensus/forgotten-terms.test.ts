// A folder from before an election, while everybody else who knows of that election is down.

import { expect, test } from "bun:test";

import { TestCluster, type TestNode } from "./cluster.ts";

/** The first leader is away while the others elect and write. Then one of them is down, and the other has forgotten it. */
async function forgottenElection(leave: (cluster: TestCluster, first: TestNode) => void) {
  const cluster = await TestCluster.of(3);
  cluster.group("g");
  cluster.wake();
  const first = await cluster.leader();
  await cluster.say(first, ["old"]);
  await cluster.heard(["old"]);
  const [holder, restored] = cluster.nodes.filter((node) => node !== first);
  const copy = restored.store.copy();
  leave(cluster, first);
  await cluster.world.run(10_000);
  const second = await cluster.leader();
  expect(second.nodeId).not.toBe(first.nodeId);
  await cluster.say(second, ["lost"]);
  await cluster.heard(["old", "lost"], [holder, restored]);
  // A commit index is written with the next entry.
  await cluster.say(second, ["lost too"]);
  await cluster.world.run(1_000);
  holder.crash();
  restored.crash();
  restored.store = copy;
  return { cluster, first, holder, restored };
}

test.each([
  ["was down", (_: TestCluster, first: TestNode) => first.crash()],
  ["was cut off", (cluster: TestCluster, first: TestNode) => cluster.network.isolate(first.nodeId)],
])("who holds a forgotten term steps aside, where the first leader %s", async (_, leave) => {
  const { cluster, first, holder, restored } = await forgottenElection(leave);
  cluster.network.heal();
  if (!first.alive) await first.start();
  await restored.start();
  // The node that has forgotten nothing campaigns.
  cluster
    .on(first.nodeId)
    .replica.leader(30_000)
    .catch(() => undefined);
  const third = await cluster.leader();
  expect(third.nodeId).toBe(first.nodeId);
  const words = ["a", "b", "c"];
  await cluster.say(third, words);
  await holder.start();
  await cluster.say(third, ["d"]);
  await cluster.world.run(5_000);
  expect(cluster.on(holder.nodeId).machine.said).not.toContain("d");
  expect(holder.damage.join()).toContain("is committed here");
  await cluster.heard(["old", ...words, "d"], [first, restored]);
});

/** The holder is down, with so many words in a term above that in which the others have written ten since. */
async function higherForgottenTerm(lostWords: number) {
  const cluster = await TestCluster.of(3, 1);
  cluster.group("g");
  cluster.wake();
  const first = await cluster.leader();
  await cluster.say(first, ["old"]);
  await cluster.heard(["old"]);
  const [holder, restored] = cluster.nodes.filter((node) => node !== first);
  const copy = restored.store.copy();
  const termOn = ({ nodeId }: TestNode): number => cluster.on(nodeId).replica.role.term;
  const startTogether = async (nodes: readonly TestNode[]): Promise<TestNode> => {
    for (const node of cluster.living) node.crash();
    for (const node of nodes) await node.start();
    cluster.wake();
    return await cluster.leader();
  };
  // Each start skips terms.
  for (let starts = 0; starts < 5; starts++) await startTogether([holder, restored]);
  const lost = Array.from({ length: lostWords }, (_, n) => `lost ${n}`);
  await cluster.say(await cluster.leader(), lost);
  await cluster.world.run(1_000);
  const forgotten = termOn(holder);
  for (const node of cluster.living) node.crash();
  restored.store = copy;
  const leader = await startTogether([first, restored]);
  const words = Array.from({ length: 10 }, (_, n) => `new ${n}`);
  await cluster.say(leader, words);
  await cluster.heard(["old", ...words], [first, restored]);
  expect(termOn(leader)).toBeLessThan(forgotten);
  return { cluster, first, holder, restored, words };
}

test.each([
  ["shorter", 1],
  ["longer", 11],
])("who holds a higher forgotten term and a %s log is not elected", async (_, lostWords) => {
  const { cluster, first, holder, restored, words } = await higherForgottenTerm(lostWords);
  await holder.start();
  cluster.wake();
  await cluster.world.run(15_000);
  expect([...first.damage, ...restored.damage]).toEqual([]);
  await cluster.say(await cluster.leader(), ["last"]);
  await cluster.heard(["old", ...words, "last"], [first, restored]);
  expect(holder.damage.join()).toContain("is committed here");
});

test("two parted logs that nobody else can decide between are reported in the end", async () => {
  const { cluster, first, holder, restored } = await higherForgottenTerm(1);
  restored.crash();
  await holder.start();
  cluster.wake();
  await cluster.eventually("the report", () => first.damage.length > 0, 60_000);
});

test("terms are counted one by one again once a restarted replica has had a leader", async () => {
  const cluster = await TestCluster.of(3);
  cluster.group("g");
  cluster.wake();
  await cluster.say(await cluster.leader(), ["a"]);
  for (const node of cluster.nodes) node.crash();
  for (const node of cluster.nodes) await node.start();
  cluster.wake();
  const leader = await cluster.leader();
  await cluster.say(leader, ["b"]);
  await cluster.heard(["a", "b"]);
  const { term } = cluster.on(leader.nodeId).replica.role;
  leader.crash();
  const next = await cluster.leader();
  expect(cluster.on(next.nodeId).replica.role.term - term).toBe(1);
});
