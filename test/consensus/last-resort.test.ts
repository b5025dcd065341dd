// Replicas that have stepped aside for damage, and have no leader to replace them: which of them may lead again.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";

import { Fault } from "../../src/errors.ts";
import { stateCopyPrefix } from "../../src/journal/disk.ts";
import { logIndex } from "../../src/quantities.ts";
import { record, TestCluster } from "./cluster.ts";

setDefaultTimeout(60_000);

async function write(cluster: TestCluster, word: string, logId = "g"): Promise<void> {
  const node = await cluster.leader(logId);
  const { replica } = cluster.on(node.nodeId, logId);
  const draft = record(node, replica, word);
  expect(replica.propose(draft, replica.role.term).ok).toBe(true);
  draft.batch!.release();
  await cluster.world.run(50);
}

/** Every replica saves its state for that. */
async function deleteAll(cluster: TestCluster): Promise<void> {
  const { replica } = cluster.on((await cluster.leader()).nodeId);
  const { lastIndex, role, nextOffset: offset } = replica;
  const start = { index: logIndex(lastIndex + 1), prevTerm: role.term, offset };
  expect(await cluster.until(replica.advanceLogStart(start))).toEqual({ ok: true });
  await cluster.world.run(1_000);
}

/** Node 1 is the only voter; node 2 has "a" to "c" too. */
async function withLearner(): Promise<TestCluster> {
  const cluster = await TestCluster.of(2);
  const [one, two] = cluster.nodes;
  cluster.group("g", [one]);
  await cluster.until(cluster.on(1).replica.lead());
  for (const word of ["a", "b", "c"]) await write(cluster, word);
  two.create("g", { incarnation: 1, voters: [] });
  await cluster.until(
    cluster.on(1).replica.changeMembers({ voters: [one.id], learners: [two.id] }),
  );
  await cluster.heard(["a", "b", "c"]);
  return cluster;
}

/** Node 1 has replayed without "a" while its learner was down. That one has "a". */
async function passedOverAlone(): Promise<TestCluster> {
  const cluster = await withLearner();
  const [one, two] = cluster.nodes;
  for (const node of cluster.nodes) node.crash();
  expect(one.store.flip(one.store.entries()[1])).toBe(true);
  await one.start();
  cluster.wake();
  await cluster.heard(["b", "c"], [await cluster.leader()]);
  await two.start();
  await cluster.world.run(1_000);
  return cluster;
}

async function promote(cluster: TestCluster): Promise<void> {
  const voters = cluster.nodes.map(({ id }) => id);
  await cluster.until(cluster.on(1).replica.changeMembers({ voters, learners: [] }));
}

/** And node 2 leads now. */
async function passedOver(): Promise<TestCluster> {
  const cluster = await passedOverAlone();
  await promote(cluster);
  await cluster.eventually("node 2 to lead", () => cluster.leading("g") === cluster.node(2));
  return cluster;
}

test("one whose damaged entries were overwritten leads", async () => {
  const cluster = await TestCluster.of(3);
  const { world, network } = cluster;
  cluster.group("g");
  void cluster.on(1).replica.lead();
  for (const word of ["a", "b"]) {
    const node = await cluster.leader();
    network.isolate(node.nodeId);
    await write(cluster, "never committed");
    node.crash();
    node.store.flip(node.store.entries().at(-1)!);
    network.heal();
    cluster.wake();
    await write(cluster, word);
    await node.start();
    expect(cluster.on(node.nodeId).replica.damaged).toBe(true);
    await cluster.eventually("the cut", () => node.host.stored("g")!.damage.length === 0);
    await world.run(1_000);
  }
  (await cluster.leader()).crash();
  await world.run(30_000);
  await write(cluster, "c");
  await cluster.heard(["a", "b", "c"], [await cluster.leader()]);
});

test("one whose state alone is damaged stays aside", async () => {
  const cluster = await TestCluster.of(3);
  const node = cluster.node(1);
  const pair = [node, cluster.node(2)];
  for (const logId of ["g", "h"]) {
    cluster.group(logId, pair);
    cluster.wake(logId);
    await write(cluster, "a", logId);
  }
  const ofOtherLog = node.store.entries().at(-1)!;
  await deleteAll(cluster);
  for (const one of pair) one.crash();
  // Only a node with a living peer looks for a last resort.
  expect([node.store.flip(ofOtherLog), node.store.flipStates()]).toEqual([true, true]);
  await node.start();
  for (const logId of ["g", "h"]) cluster.wake(logId);
  await cluster.world.run(40_000);
  expect(node.host.stored("g")!.damage).toEqual([]);
  expect(["g", "h"].map((logId) => cluster.on(1, logId).replica.damaged)).toEqual([true, true]);
});

test("one whose replay skipped entries stays aside when they are deleted", async () => {
  const cluster = await passedOver();
  await deleteAll(cluster);
  expect(cluster.node(1).host.stored("g")!.damage).toEqual([]);
  cluster.node(2).crash();
  await cluster.world.run(40_000);
  expect(cluster.on(1).replica.damaged).toBe(true);
});

test("one whose replay skipped entries leaves the lead to a peer that is damaged too", async () => {
  const cluster = await passedOver();
  const peer = cluster.node(2);
  peer.crash();
  expect(peer.store.flip(peer.store.entries()[3])).toBe(true);
  await cluster.world.run(5_000);
  await peer.start();
  cluster.wake();
  await cluster.heard(["a", "b", "c"], [await cluster.leader("g", 60_000)]);
  expect(cluster.on(1).replica.damaged).toBe(true);
});

test.each([
  { state: "saved", damaged: true },
  { state: "not saved", damaged: false },
])(
  "one that restarts after such a replay, its state $state: aside $damaged",
  async ({ state, damaged }) => {
    const cluster = await passedOver();
    const [one, peer] = cluster.nodes;
    if (state === "saved") await cluster.until(one.host.close());
    for (const node of cluster.nodes) node.crash();
    expect(peer.store.flip(peer.store.entries()[3])).toBe(true);
    await one.start();
    await cluster.world.run(5_000);
    await peer.start();
    // Else whichever is mended first leads, and the other waits to be replaced.
    const mendable = spyOn(peer.journal.copies, "isMendable").mockReturnValue(false);
    cluster.wake();
    await cluster.world.run(60_000);
    mendable.mockRestore();
    await cluster.heard(["a", "b", "c"], [await cluster.leader("g", 60_000)]);
    expect(cluster.on(1).replica.damaged).toBe(damaged);
  },
);

test.each([
  { peer: "whole", restarts: false },
  { peer: "whole", restarts: true },
  { peer: "damaged", restarts: true },
])(
  "one whose replay skipped entries tells a $peer peer that it has a vote, restarts: $restarts",
  async ({ peer, restarts }) => {
    const cluster = await passedOverAlone();
    const [one, two] = cluster.nodes;
    two.crash();
    await promote(cluster);
    if (restarts) {
      await cluster.until(one.host.close());
      one.crash();
      await one.start();
    }
    await cluster.world.run(40_000);
    if (peer === "damaged") expect(two.store.flip(two.store.entries()[3])).toBe(true);
    await two.start();
    expect(cluster.on(2).replica.members.voters).toEqual([one.id]);
    cluster.wake();
    expect((await cluster.leader("g", 90_000)).nodeId).toBe(2);
    await cluster.heard(["a", "b", "c"], [two]);
  },
);

test.each(["its state", "an entry that cannot be mended", "an entry that no peer gives"])(
  "one that has lost %s tells a peer that it has a vote",
  async (lost) => {
    const cluster = await withLearner();
    const [one, two] = cluster.nodes;
    if (lost === "its state") await deleteAll(cluster);
    two.crash();
    await promote(cluster);
    await cluster.world.run(500);
    one.crash();
    const { store } = one;
    for (const name of store.disk.files.keys())
      if (name.startsWith(stateCopyPrefix)) store.disk.files.delete(name);
    expect(lost === "its state" ? store.flipStates() : store.flip(store.entries()[1])).toBe(true);
    await one.start();
    cluster.wake();
    await cluster.eventually("the damage", () => cluster.on(1).replica.damaged);
    await two.start();
    if (lost.endsWith("mended")) spyOn(one.journal.copies, "isMendable").mockReturnValue(false);
    if (lost.endsWith("gives")) spyOn(two.journal.copies, "readRange").mockResolvedValue([]);
    expect((await cluster.leader("g", 60_000)).nodeId).toBe(2);
    await cluster.heard(["a", "b", "c"], [two]);
  },
);

test("where none can be mended, the elections end when all know of their votes", async () => {
  const cluster = await passedOver();
  const peer = cluster.node(2);
  peer.crash();
  expect(peer.store.flip(peer.store.entries()[1])).toBe(true);
  await peer.start();
  cluster.wake();
  await cluster.world.run(90_000);
  const { term } = cluster.on(1).replica.role;
  await cluster.world.run(90_000);
  expect(cluster.on(1).replica.role).toEqual({ leader: false, leaderId: 0, term });
});

test.each(["is down", "has lost its vote"])(
  "damaged voters that know of their votes do not outgrow a whole copy that %s",
  async (fate) => {
    const cluster = await withLearner();
    await cluster.add();
    const [one, two, whole] = cluster.nodes;
    const { number } = whole.create("g", { incarnation: 1, voters: [] });
    const members = { voters: [one.id], learners: [two.id, whole.id] };
    await cluster.until(cluster.on(1).replica.changeMembers(members));
    await cluster.heard(["a", "b", "c"]);
    await promote(cluster);
    await deleteAll(cluster);
    const { lastIndex } = cluster.on(3).replica;
    if (fate !== "is down") await cluster.until(whole.journal.noteLoss(number, "a lost flush"));
    for (const node of cluster.nodes) node.crash();
    for (const node of [one, two]) {
      expect(node.store.flipStates()).toBe(true);
      await node.start();
    }
    if (fate !== "is down") await whole.start();
    cluster.wake();
    await cluster.world.run(90_000);
    const ends = [one, two].map(({ host }) => host.stored("g")!.lastIndex);
    expect(ends).toEqual([lastIndex, lastIndex]);
  },
);

test("two that are damaged mend each other over a line on which a page takes seconds", async () => {
  const cluster = await TestCluster.of(2);
  cluster.group("g");
  cluster.wake();
  for (const word of ["a", "b", "c"]) await write(cluster, word);
  for (const node of cluster.nodes) node.crash();
  for (const node of cluster.nodes) {
    expect(node.store.flip(node.store.entries()[node.nodeId])).toBe(true);
    await node.start();
    const send = node.transport.send.bind(node.transport);
    node.transport.send = (to, lane, packet) => {
      if (lane !== "bulk") return send(to, lane, packet);
      cluster.world.setTimer(3_000, () => void send(to, lane, packet));
      return true;
    };
  }
  cluster.wake();
  await cluster.heard(["a", "b", "c"], [await cluster.leader("g", 60_000)]);
});

test("two that are damaged mend each other past a deposed leader that has other entries there", async () => {
  const cluster = await TestCluster.of(3);
  const [deposed, ...damaged] = cluster.nodes;
  cluster.group("g");
  await cluster.until(cluster.on(1).replica.lead());
  await write(cluster, "a");
  cluster.network.isolate(1);
  for (let i = 0; i < 4; i += 1) await write(cluster, "never committed");
  deposed.crash();
  // A whole one would ask for votes, and a stand-in would cut its log.
  expect(deposed.store.flip(deposed.store.entries().at(-1)!)).toBe(true);
  cluster.network.heal();
  cluster.wake();
  for (const word of ["b", "c", "d", "e"]) await write(cluster, word);
  for (const node of damaged) node.crash();
  for (const { store, nodeId } of damaged)
    expect(store.flip(store.entries().at(-1 - nodeId)!)).toBe(true);
  for (const node of cluster.nodes) await node.start();
  cluster.wake();
  await cluster.heard(["a", "b", "c", "d", "e"], [await cluster.leader("g", 120_000)]);
});

test("one that ends during its last resort does not hold up a stop", async () => {
  const cluster = await TestCluster.of(3);
  const node = cluster.node(1);
  cluster.group("g");
  cluster.wake();
  await write(cluster, "a");
  // Only after a change of members are the voters asked.
  const members = {
    voters: cluster.nodes.map(({ id }) => id),
    learners: [{ nodeId: 4, incarnation: 2 }],
  };
  await cluster.until(cluster.on((await cluster.leader()).nodeId).replica.changeMembers(members));
  await write(cluster, "b");
  for (const one of cluster.nodes) one.crash();
  for (const one of [node, cluster.node(2)]) {
    expect(one.store.flip(one.store.entries()[1])).toBe(true);
    await one.start();
  }
  const { promise, reject } = Promise.withResolvers<void>();
  const mend = spyOn(node.journal.copies, "mend").mockReturnValue(promise);
  cluster.wake();
  await cluster.eventually("the attempt", () => mend.mock.calls.length > 0, 60_000);
  await cluster.until(node.host.setAside("g", { index: 2, why: "has outlived its log" }));
  reject(new Fault("storage_damaged", "no peer gives it"));
  await cluster.world.run(100);
  expect(node.host.replica("g")!.idle).toBe(true);
});
