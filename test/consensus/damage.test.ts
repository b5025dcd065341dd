// Replicas with peers whose disk lost or spoiled what they had acknowledged: noticed by themselves or by their leader,
// out of every majority, replaced by another incarnation.

import { describe, expect, test } from "bun:test";

import type { ReplicaIdentity } from "../../src/consensus/identity.ts";
import type { StoredEntry } from "../journal/simulated-store.ts";
import { command, TestCluster, record, type TestNode } from "./cluster.ts";
import { logIndex, offset } from "../../src/quantities.ts";

const words = (from: number, count: number) =>
  Array.from({ length: count }, (_, i) => `w${from + i}`);

/** Three nodes that all have the same records; node 1 leads. */
async function threeWith(count: number): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.journal.cacheBytesMax = 0;
  await cluster.add(3);
  cluster.group("g");
  void cluster.on(1).replica.lead();
  await cluster.leader();
  await write(cluster, 0, count);
  await cluster.heard(words(0, count));
  return cluster;
}

async function write(cluster: TestCluster, from: number, count: number): Promise<void> {
  const node = await cluster.leader();
  const { replica, machine } = cluster.on(node.nodeId);
  for (const word of words(from, count)) {
    const draft = record(node, replica, word);
    const proposed = replica.propose(draft, replica.role.term);
    draft.batch!.release();
    if (!proposed.ok) throw new Error(proposed.detail);
    // An entry each, so that a row can be lost.
    await cluster.world.run(10);
  }
  const last = words(from, count).at(-1)!;
  await cluster.eventually(last, () => machine.said.includes(last));
}

/** The node's entries, in order; it holds one group. */
const entriesOf = ({ store }: TestNode): StoredEntry[] => store.entries();

function seenBy(cluster: TestCluster, leader: number, nodeId: number): boolean {
  const { replica } = cluster.on(leader);
  return replica.progress().some((one) => one.identity.nodeId === nodeId && one.damaged);
}

/** The leader takes the replica out and another incarnation of it in. */
async function replace(cluster: TestCluster, leader: number, nodeId: number): Promise<void> {
  const { replica } = cluster.on(leader);
  const others = replica.members.voters.filter((voter) => voter.nodeId !== nodeId);
  const change = async (voters: readonly ReplicaIdentity[], learners: readonly ReplicaIdentity[]) =>
    expect(await cluster.world.until(replica.changeMembers({ voters, learners }))).toEqual({
      ok: true,
    });
  await change(others, []);
  const node = cluster.node(nodeId);
  await cluster.world.until(node.host.remove("g"));
  const fresh = { nodeId, incarnation: 2 };
  node.create("g", { incarnation: 2, voters: [] });
  await change(others, [fresh]);
  await change([...others, fresh], []);
}

describe("a follower that lost what it had acknowledged", () => {
  test("finds out by its leader's commit index, and takes no part any more", async () => {
    const cluster = await threeWith(20);
    const node = cluster.node(3);
    node.crash();
    node.store.forget(entriesOf(node).at(-5)!);
    await node.start();
    const { replica } = cluster.on(3);
    await cluster.eventually("the damage", () => replica.damaged);
    // Two of three go on; what the third holds is not theirs.
    await write(cluster, 20, 5);
    await cluster.heard(words(0, 25), [cluster.node(1), cluster.node(2)]);
    cluster.node(2).crash();
    cluster.node(1).crash();
    await cluster.node(1).start();
    cluster.wake();
    await cluster.world.run(10_000);
    expect(cluster.leading("g")).toBeNull();
  });

  test("of what was not committed yet is found out by the leader, and by nobody else", async () => {
    const cluster = await TestCluster.of(5);
    cluster.group("g");
    void cluster.on(1).replica.lead();
    await cluster.leader();
    await write(cluster, 0, 10);
    await cluster.heard(words(0, 10));
    // Node 3 alone acknowledges: two of five are no majority.
    for (const other of [2, 4, 5]) {
      cluster.network.clog(1, other);
      cluster.network.clog(other, 1);
    }
    const { replica } = cluster.on(1);
    for (const word of words(10, 4)) {
      const draft = record(cluster.node(1), replica, word);
      replica.propose(draft, replica.role.term);
      draft.batch!.release();
      await cluster.world.run(10);
    }
    await cluster.world.run(50);
    expect(replica.commitIndex).toBe((replica.lastIndex - 4) as never);
    const node = cluster.node(3);
    node.crash();
    node.store.forget(entriesOf(node).at(-2)!);
    await node.start();
    await cluster.eventually("the leader to notice", () => seenBy(cluster, 1, 3), 1_000);
    expect(cluster.on(3).replica.damaged).toBe(false);
    expect([2, 4, 5].some((other) => seenBy(cluster, 1, other))).toBe(false);
  });

  test("is a full member again as another incarnation", async () => {
    const cluster = await threeWith(20);
    const node = cluster.node(3);
    node.crash();
    node.store.forget(entriesOf(node).at(-5)!);
    await node.start();
    await cluster.eventually("the damage", () => cluster.on(3).replica.damaged);
    await replace(cluster, 1, 3);
    await cluster.heard(words(0, 20));
    expect(cluster.on(3).replica.damaged).toBe(false);
    cluster.node(2).crash();
    await write(cluster, 20, 5);
    await cluster.heard(words(0, 25), [cluster.node(1), node]);
  });

  test("and was not damaged but only behind is not accused", async () => {
    const cluster = await threeWith(5);
    for (let round = 0; round < 5; round += 1) {
      cluster.node(3).crash();
      await write(cluster, 5 + round * 5, 5);
      await cluster.node(3).start();
      for (const peer of [2, 3]) cluster.network.reset(1, peer);
      await cluster.heard(words(0, 10 + round * 5));
      expect([seenBy(cluster, 1, 2), seenBy(cluster, 1, 3)]).toEqual([false, false]);
    }
  });
});

/** Node 3 comes back from an older copy while node 1, who alone has the rest as well, is down. */
async function partedAfter(count: number): Promise<TestCluster> {
  const cluster = await threeWith(5);
  const [a, b, c] = cluster.nodes;
  b.crash();
  await write(cluster, 5, 10);
  await cluster.heard(words(0, 15), [a, c]);
  // Its commit index reaches the disk with the next entry alone.
  await write(cluster, 15, 1);
  a.crash();
  c.crash();
  c.store.forget(entriesOf(c)[5]);
  await b.start();
  await c.start();
  cluster.wake();
  await cluster.leader();
  await write(cluster, 100, count);
  return cluster;
}
/** What the two went on with. */
const others = (count: number) => [...words(0, 5), ...words(100, count)];

describe("of two voters", () => {
  for (const [which, lost] of [
    ["the follower", 2],
    ["the leader", 1],
  ] as const)
    test(`${which} comes back from an older copy, and is sent what it had before`, async () => {
      const cluster = await TestCluster.of(2);
      cluster.group("g");
      void cluster.on(1).replica.lead();
      await cluster.leader();
      await write(cluster, 0, 20);
      await cluster.heard(words(0, 20));
      const node = cluster.node(lost);
      node.crash();
      node.store.forget(entriesOf(node)[8]);
      await node.start();
      cluster.wake();
      await write(cluster, 20, 5);
      await cluster.heard(words(0, 25));
      expect(cluster.nodes.map(({ damage }) => damage)).toEqual([[], []]);
    });
});

test("a node that lost flushes when it was alone is a full voter beside another", async () => {
  const cluster = await TestCluster.of(2);
  const [a, b] = cluster.nodes;
  cluster.group("g", [a]);
  await cluster.world.until(cluster.on(1).replica.lead());
  for (const word of words(0, 10)) await cluster.say(a, [word]);
  a.crash();
  a.store.flip(entriesOf(a)[5]);
  await a.start();
  const { replica } = cluster.on(1);
  await cluster.world.until(replica.lead());
  b.create("g", { incarnation: 1, voters: [] });
  const change = async (voters: readonly TestNode[], learners: readonly TestNode[]) => {
    const [some, others] = [voters.map(({ id }) => id), learners.map(({ id }) => id)];
    await cluster.world.until(replica.changeMembers({ voters: some, learners: others }));
  };
  await change([a], [b]);
  await cluster.eventually("the last word", () => cluster.on(2).machine.said.includes("w9"));
  await change([a, b], []);
  // One entry is lost on node 1: it votes, and does not lead.
  await cluster.eventually("node 2 to lead", () => cluster.leading("g")?.nodeId === 2);
  a.crash();
  await a.start();
  cluster.wake();
  await cluster.say(b, ["on"]);
});

test("a node without peers goes on behind a flat file that is lost", async () => {
  const cluster = new TestCluster();
  cluster.journal.cacheBytesMax = 0;
  Object.assign(cluster.journal, { fileBytesMax: 400_000, fileRowsMax: 30 });
  await cluster.add(1);
  const [node] = cluster.nodes;
  for (let i = 0; i < 100; i += 1) node.store.segments.failNext("write", "storage_full");
  cluster.group("g");
  void cluster.on(1).replica.lead();
  await write(cluster, 0, 25);
  node.crash();
  const { files } = node.store.disk;
  files.delete([...files.keys()].sort()[0]);
  await node.start();
  await cluster.world.until(cluster.on(1).replica.lead());
  const { said } = cluster.on(1).machine;
  expect(said.length).toBeGreaterThan(5);
  expect(said).toEqual(words(25 - said.length, said.length));
});

test("the only voter leads on with a damaged record, and others can take its place", async () => {
  const cluster = new TestCluster();
  cluster.journal.cacheBytesMax = 0;
  await cluster.add(2);
  const [a, b] = cluster.nodes;
  cluster.group("g", [a]);
  void cluster.on(1).replica.lead();
  await write(cluster, 0, 20);
  a.crash();
  a.store.flip(entriesOf(a)[6]);
  await a.start();
  void cluster.on(1).replica.lead();
  await cluster.leader();
  b.create("g", { incarnation: 1, voters: [] });
  const target = { voters: [a.id], learners: [b.id] };
  await cluster.world.until(cluster.on(1).replica.changeMembers(target));
  await cluster.world.run(2_000);
  await write(cluster, 20, 3);
  a.crash();
  await a.start();
  cluster.wake();
  await write(cluster, 23, 3);
  expect(a.damage).toEqual([]);
  // In the place of the record stands a batch that has none.
  const { machine, replica } = cluster.on(2);
  await cluster.eventually("the last word", () => machine.said.includes("w25"));
  const whole = machine.said.filter((word) => word.startsWith("w"));
  expect([whole.length, Number(replica.nextOffset)]).toEqual([25, 26]);
  const both = cluster.on(1).replica.changeMembers({ voters: [a.id, b.id], learners: [] });
  expect(await cluster.world.until(both)).toEqual({ ok: true });
  // From now on the other has more.
  await cluster.eventually("node 2 to lead", () => cluster.leading("g")?.nodeId === 2);
  expect(a.damage).toEqual([expect.stringContaining("is damaged and cannot lead")]);
});

test("a node that came back from an older copy elects nobody who lacks what it has forgotten", async () => {
  const cluster = await threeWith(5);
  const [a, b, c] = cluster.nodes;
  b.crash();
  await write(cluster, 5, 10);
  await cluster.heard(words(0, 15), [a, c]);
  c.crash();
  c.store.forget(entriesOf(c)[5]);
  // It meets those that remember, and then they are gone.
  await c.start();
  await cluster.eventually("its word", () => c.damage.length > 0, 500);
  expect(c.damage[0]).toMatch(/node 1 remembers that this node's disk had more/);
  a.crash();
  // What it was told outlives its next start, which finds nobody who remembers.
  await cluster.world.run(100);
  c.crash();
  await c.start();
  await b.start();
  cluster.wake();
  await cluster.world.run(10_000);
  expect(cluster.leading("g")).toBeNull();
  await a.start();
  cluster.wake();
  await cluster.leader();
  await cluster.heard(words(0, 15), [a, b]);
});

describe("a group that went on without what it had committed", () => {
  for (const count of [1, 30]) {
    const which = count === 1 ? "shorter" : "longer";
    test(`is not followed in silence: the one that has it steps aside for a ${which} log`, async () => {
      const cluster = await partedAfter(count);
      const a = cluster.node(1);
      await a.start();
      await cluster.eventually("node 1 to notice", () => cluster.on(1).replica.damaged);
      await cluster.eventually("its word", () => a.damage.length > 0);
      expect(a.kept).toEqual(words(5, 11));
      expect(a.damage).toEqual([
        expect.stringMatching(/is committed here.*11 records that the others have lost are kept/),
      ]);
      // The others go on, and node 1 with them, as another incarnation.
      const leader = await cluster.leader();
      await replace(cluster, leader.nodeId, 1);
      await cluster.heard(others(count));
    });
  }
});

test("a leader whose followers take no part any more steps down with its next write", async () => {
  const cluster = await threeWith(20);
  for (const node of [cluster.node(2), cluster.node(3)]) {
    node.crash();
    node.store.forget(entriesOf(node).at(-5)!);
    await node.start();
    await cluster.eventually("the damage", () => cluster.on(node.nodeId).replica.damaged);
  }
  const { replica, machine } = cluster.on(1);
  expect(replica.role.leader).toBe(true);
  const draft = record(cluster.node(1), replica, "nobody takes it");
  expect(replica.propose(draft, replica.role.term).ok).toBe(true);
  draft.batch!.release();
  await cluster.eventually("the end of its leadership", () => !replica.role.leader, 3_000);
  expect(machine.lost[0].refusal).toMatchObject({ sideEffects: "unknown" });
});

test("what was lost with an older copy is told once: who has taken its place is not blamed", async () => {
  const cluster = await threeWith(40);
  const node = cluster.node(3);
  cluster.group("h");
  cluster.wake("h");
  await cluster.leader("h");
  await cluster.eventually(
    "node 3 to hear of it",
    () => cluster.on(3, "h").replica.commitIndex > 0,
  );
  node.crash();
  node.store.forget(entriesOf(node)[2]);
  await node.start();
  await cluster.eventually("the damage", () => cluster.on(3).replica.damaged);
  // "h" is not replaced yet.
  await replace(cluster, 1, 3);
  await cluster.heard(words(0, 40));
  node.crash();
  await node.start();
  await cluster.world.run(3_000);
  expect(cluster.on(3).replica.damaged).toBe(false);
});

/** Node 3 is behind; of nodes 1 and 2 these entries are lost, by their places. */
async function twoFlips(...places: readonly (readonly number[])[]): Promise<TestCluster> {
  const cluster = await threeWith(5);
  cluster.node(3).crash();
  await write(cluster, 5, 20);
  return await flipBoth(cluster, places);
}

async function flipBoth(
  cluster: TestCluster,
  places: readonly (readonly number[])[],
): Promise<TestCluster> {
  await cluster.heard(words(0, 25), [cluster.node(1), cluster.node(2)]);
  for (const [at, entries] of places.entries()) {
    const node = cluster.node(at + 1);
    node.crash();
    const own = entriesOf(node);
    for (const entry of entries) expect(node.store.flip(own[entry])).toBe(true);
  }
  for (const node of cluster.nodes) await node.start();
  cluster.wake();
  for (const nodeId of [1, 2])
    await cluster.eventually("the damage", () => cluster.on(nodeId).replica.damaged);
  return cluster;
}

describe("a bit that flips in the rows", () => {
  test.each([
    ["a follower", 10],
    ["a follower's newest record", -1],
  ])("of %s that is down lets it vote when it comes back, and not lead", async (_, at) => {
    const cluster = await threeWith(20);
    const node = cluster.node(3);
    node.crash();
    expect(node.store.flip(entriesOf(node).at(at)!)).toBe(true);
    await node.start();
    const { replica } = cluster.on(3);
    // A start reads heads alone: the fold's replay meets it.
    await cluster.eventually("the damage to be met", () => replica.damaged);
    expect(await replica.lead().catch((fault: unknown) => fault)).toMatchObject({
      code: "storage_damaged",
    });
    cluster.node(2).crash();
    cluster.node(1).crash();
    await cluster.world.run(10_000);
    expect(cluster.leading("g")).toBeNull();
    await cluster.node(1).start();
    cluster.wake();
    expect((await cluster.leader()).nodeId).toBe(1);
    await write(cluster, 20, 5);
    await cluster.node(2).start();
    await replace(cluster, 1, 3);
    await cluster.heard(words(0, 25));
  });

  test("of two followers leaves the group to the third: it writes on, and replaces one after the other", async () => {
    const cluster = await threeWith(20);
    const damaged = [cluster.node(2), cluster.node(3)];
    for (const node of damaged) {
      node.crash();
      expect(node.store.flip(entriesOf(node)[10])).toBe(true);
      await node.start();
    }
    for (const { nodeId } of damaged)
      await cluster.eventually("the damage to be met", () => cluster.on(nodeId).replica.damaged);
    await write(cluster, 20, 5);
    // Also when all of them begin anew, and know of the damage from the start.
    for (const node of cluster.nodes) node.crash();
    for (const node of cluster.nodes) await node.start();
    expect(damaged.map(({ nodeId }) => cluster.on(nodeId).replica.damaged)).toEqual([true, true]);
    cluster.wake();
    expect((await cluster.leader()).nodeId).toBe(1);
    await write(cluster, 25, 5);
    for (const { nodeId } of damaged) await replace(cluster, 1, nodeId);
    await cluster.heard(words(0, 30));
  });

  test("of a follower does not keep a leader whose disk hangs from handing over", async () => {
    const cluster = await threeWith(20);
    const node = cluster.node(2);
    node.crash();
    expect(node.store.flip(entriesOf(node)[10])).toBe(true);
    await node.start();
    await cluster.eventually("the damage to be met", () => cluster.on(2).replica.damaged);
    cluster.node(1).diskMs.append = 600_000;
    const { replica } = cluster.on(1);
    replica.propose(command(replica, "a"), replica.role.term);
    await cluster.eventually("a successor", () => cluster.leading("g")?.nodeId === 3, 10_000);
  });

  describe("of the two that have the newest records, while the third is behind", () => {
    test("leaves no leader in name only when a stand-in changes the members and loses its quorum", async () => {
      const cluster = await threeWith(5);
      cluster.node(3).crash();
      await write(cluster, 5, 20);
      // It is in the logs of 1 and 2, and not committed. The learner never answers.
      cluster.network.clog(2, 1);
      const voters = cluster.nodes.map(({ id }) => id);
      const learners = [{ nodeId: 9, incarnation: 1 }];
      void cluster.on(1).replica.changeMembers({ voters, learners });
      await cluster.world.run(50);
      await flipBoth(cluster, [[10], [20]]);
      cluster.network.heal();
      const hasChanged = (nodeId: number) => cluster.on(nodeId).replica.members.learners.length > 0;
      await cluster.eventually("the change", () => hasChanged(1) || hasChanged(2));
      for (const [from, to] of [
        [1, 2],
        [1, 3],
        [2, 3],
      ])
        cluster.network.cut(from, to);
      await cluster.world.run(5_000);
      cluster.network.heal();
      expect((await cluster.leader("g", 300_000)).nodeId).toBe(3);
      await cluster.heard(words(0, 25), [cluster.node(3)]);
    });

    test("loses nothing: they lead by turns until the third has everything, and then that one does", async () => {
      const cluster = await twoFlips([10, 20], [15]);
      expect((await cluster.leader("g", 120_000)).nodeId).toBe(3);
      await cluster.heard(words(0, 25), [cluster.node(3)]);
      await write(cluster, 25, 5);
      for (const nodeId of [1, 2]) await replace(cluster, 3, nodeId);
      await cluster.heard(words(0, 30));
    });

    test("loses nothing where the third needs a state, and neither can replay its log", async () => {
      const cluster = await threeWith(5);
      cluster.node(3).crash();
      await write(cluster, 5, 5);
      await deleteFirst(cluster, 8);
      await write(cluster, 10, 15);
      await flipBoth(cluster, [[17], [21]]);
      expect((await cluster.leader("g", 120_000)).nodeId).toBe(3);
      await cluster.heard(words(0, 25), [cluster.node(3)]);
    });

    test("stops at a record that both have lost, and nobody writes over it", async () => {
      const cluster = await twoFlips([15], [15]);
      // Counted, for the first election after a start skips terms.
      const terms = new Set<number>();
      for (let ms = 0; ms < 100_000; ms += 20) {
        await cluster.world.run(20);
        terms.add(cluster.on(1).replica.role.term);
      }
      expect(cluster.leading("g")).toBeNull();
      const { lastIndex } = cluster.on(3).replica;
      expect(Number(lastIndex)).toBe(15);
      // They go on to try, ever more seldom.
      expect(terms.size).toBeLessThan(30);
    });
  });

  test("of a leader is met when a follower is caught up: it hands over to one that is whole", async () => {
    const cluster = await threeWith(20);
    const [leader, late] = [cluster.node(1), cluster.node(3)];
    late.crash();
    await write(cluster, 20, 20);
    expect(leader.store.flip(entriesOf(leader)[25])).toBe(true);
    await late.start();
    await cluster.eventually("the damage to be met", () => cluster.on(1).replica.damaged);
    const next = await cluster.leader();
    expect(next.nodeId).toBe(2);
    await cluster.heard(words(0, 40), [cluster.node(2), late]);
    await replace(cluster, 2, 1);
    await cluster.heard(words(0, 40));
  });
});

/** Node 1, which leads in the log's first term, lets so many records go; every replica saves its state for that. */
async function deleteFirst(
  cluster: TestCluster,
  records: number,
  prevTerm = cluster.on(1).replica.role.term,
): Promise<void> {
  const { replica } = cluster.on(1);
  const start = { index: logIndex(records + 2), prevTerm, offset: offset(records) };
  expect(await cluster.until(replica.advanceLogStart(start))).toEqual({ ok: true });
}

test("a replica whose saved state is damaged leaves the lead to the others, and is replaced", async () => {
  const cluster = await threeWith(20);
  await deleteFirst(cluster, 5);
  await write(cluster, 20, 5);
  await cluster.heard(words(0, 25));
  for (const node of cluster.nodes) node.crash();
  expect(cluster.node(1).store.flipStates()).toBe(true);
  for (const node of cluster.nodes) await node.start();
  await cluster.world.run(2_000);
  cluster.wake();
  const { nodeId } = await cluster.leader();
  expect(cluster.node(1).damage).toEqual([expect.stringContaining("Cannot read the state of g")]);
  await replace(cluster, nodeId, 1);
  await cluster.heard(words(0, 25));
});

test("a log that begins with a damaged record, where retention stops, can get a second copy", async () => {
  const cluster = new TestCluster();
  cluster.journal.cacheBytesMax = 0;
  await cluster.add(2);
  const [a, b] = cluster.nodes;
  cluster.group("g", [a]);
  void cluster.on(1).replica.lead();
  await write(cluster, 0, 20);
  await deleteFirst(cluster, 5);
  expect(a.store.flip({ log: 0, index: 7 })).toBe(true);
  b.create("g", { incarnation: 1, voters: [] });
  await cluster.until(cluster.on(1).replica.changeMembers({ voters: [a.id], learners: [b.id] }));
  await write(cluster, 20, 3);
  await cluster.heard(words(0, 23));
});

test("so can one that begins in the middle of a flat file that is lost", async () => {
  const cluster = new TestCluster();
  cluster.journal.cacheBytesMax = 0;
  Object.assign(cluster.journal, { fileBytesMax: 400_000, fileRowsMax: 30 });
  await cluster.add(2);
  const [a, b] = cluster.nodes;
  for (let i = 0; i < 100; i += 1) a.store.segments.failNext("write", "storage_full");
  cluster.group("g", [a]);
  void cluster.on(1).replica.lead();
  await write(cluster, 0, 25);
  const { term: written } = cluster.on(1).replica.role;
  a.crash();
  const { files } = a.store.disk;
  files.delete([...files.keys()].sort()[0]);
  await a.start();
  await cluster.until(cluster.on(1).replica.lead());
  await deleteFirst(cluster, 3, written);
  b.create("g", { incarnation: 1, voters: [] });
  await cluster.until(cluster.on(1).replica.changeMembers({ voters: [a.id], learners: [b.id] }));
  await write(cluster, 25, 3);
  await cluster.heard(cluster.on(1).machine.said);
});
