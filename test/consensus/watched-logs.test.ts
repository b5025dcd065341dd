// Groups whose nodes watch each other: at rest, after losses, behind slow disks and bad networks, in virtual time.

import { describe, expect, test } from "bun:test";

import { silentMs } from "../../src/consensus/liveness/failure-detector.ts";
import { storageFault } from "../../src/journal/disk.ts";
import { command, TestCluster, type TestNode } from "./cluster.ts";

const groups = ["g", "h", "i", "j"];

/** Three nodes that host every group, led where `leads` says, at rest. */
async function rested(leads: (i: number) => number = () => 1): Promise<TestCluster> {
  const cluster = await TestCluster.of(3);
  for (const [i, logId] of groups.entries()) {
    cluster.group(logId);
    void cluster.on(leads(i), logId).replica.lead();
    await cluster.leader(logId);
  }
  await cluster.world.run(1_000);
  return cluster;
}

function ticking({ host }: TestNode): number {
  return host.metrics()["consensus_replicas_ticking"];
}

function terms(cluster: TestCluster): number[] {
  return groups.map((logId) => cluster.on(2, logId).replica.role.term);
}

/** Virtual ms until the condition holds. */
async function took(cluster: TestCluster, condition: () => boolean): Promise<number> {
  const from = cluster.world.monotonic();
  await cluster.eventually("the condition", condition);
  return cluster.world.monotonic() - from;
}

const ledBy = (cluster: TestCluster, nodeIds: readonly number[]): boolean =>
  groups.every((logId) => nodeIds.some((nodeId) => cluster.on(nodeId, logId).replica.ready));

describe("groups at rest", () => {
  test("are not ticked and send nothing: heartbeats alone cross the network", async () => {
    const cluster = await rested();
    expect(cluster.nodes.map(ticking)).toEqual([0, 0, 0]);
    const sent = () => cluster.nodes.map(({ transport }) => transport.metrics()["packets_sent"]);
    const before = sent();
    await cluster.world.run(15_000);
    // 100 heartbeats to each of two peers.
    sent().forEach((packets, i) => expect(packets - before[i]).toBe(200));
    expect(cluster.nodes.map(ticking)).toEqual([0, 0, 0]);
  });

  test("come to rest again after writes, and write again after rest", async () => {
    const cluster = await rested();
    for (const word of ["a", "b", "c"]) {
      await cluster.say(cluster.node(1), [word]);
      await cluster.world.run(3_000);
      expect(cluster.nodes.map(ticking)).toEqual([0, 0, 0]);
    }
    await cluster.heard(["a", "b", "c"]);
  });

  test("do not count a member as behind for the time in which nothing was written", async () => {
    const cluster = await rested();
    await cluster.world.run(600_000);
    const { replica } = cluster.on(1);
    expect(replica.propose(command(replica, "a"), replica.role.term).ok).toBe(true);
    for (const { behindMs } of replica.progress()) expect(behindMs).toBeLessThan(10);
  });

  test("nor when a change of members ends the rest", async () => {
    const cluster = await rested();
    await cluster.world.run(2_000);
    const { replica } = cluster.on(1);
    void replica.changeMembers({ ...replica.members, learners: [{ nodeId: 3, incarnation: 2 }] });
    for (const { behindMs } of replica.progress()) expect(behindMs).toBeLessThan(10);
  });
});

describe("when the leaders' node is gone", () => {
  test("killed: the others lead within half a second, and each takes its share", async () => {
    const cluster = await rested();
    cluster.node(1).crash();
    expect(await took(cluster, () => ledBy(cluster, [2, 3]))).toBeLessThan(500);
    await cluster.world.run(1_000);
    expect(cluster.nodes.slice(1).map(ticking)).toEqual([0, 0]);
  });

  test("killed while both others are asked for every group: votes do not split", async () => {
    const many = Array.from({ length: 60 }, (_, i) => `m${i}`);
    const cluster = await TestCluster.of(3);
    for (const logId of many) {
      cluster.group(logId);
      void cluster.on(1, logId).replica.lead();
    }
    for (const logId of many) await cluster.leader(logId);
    await cluster.world.run(1_000);
    cluster.node(1).crash();
    await cluster.world.run(5);
    for (const logId of many) cluster.wake(logId);
    const isLed = (logId: string): boolean =>
      [2, 3].some((nodeId) => cluster.on(nodeId, logId).replica.ready);
    expect(await took(cluster, () => many.every(isLed))).toBeLessThan(500);
    const led = many.filter((logId) => cluster.on(2, logId).replica.ready).length;
    expect(led).toBeGreaterThan(15);
    expect(led).toBeLessThan(45);
  });

  test("silent, not one connection ended: they lead within 3 s, and the former steps down", async () => {
    const cluster = await rested();
    for (const peer of [2, 3]) {
      cluster.network.clog(1, peer);
      cluster.network.clog(peer, 1);
    }
    const ms = await took(cluster, () => ledBy(cluster, [2, 3]));
    expect(ms).toBeGreaterThan(silentMs - 200);
    expect(ms).toBeLessThan(3_000);
    await cluster.eventually("node 1 to step down", () =>
      groups.every((logId) => !cluster.on(1, logId).replica.role.leader),
    );
    cluster.network.heal();
    await cluster.world.run(10_000);
    for (const logId of groups) {
      const leaders = cluster.nodes.map(
        (node) => cluster.on(node.nodeId, logId).replica.role.leaderId,
      );
      expect(new Set(leaders).size).toBe(1);
    }
    expect(cluster.nodes.map(ticking)).toEqual([0, 0, 0]);
  });

  test("and with it the quorum: the one that is left waits without campaigning, and the next to come back will do", async () => {
    const cluster = await rested();
    cluster.node(1).crash();
    cluster.node(2).crash();
    await cluster.world.run(5_000);
    expect(ticking(cluster.node(3))).toBe(0);
    expect(ledBy(cluster, [3])).toBe(false);
    await cluster.node(2).start();
    expect(await took(cluster, () => ledBy(cluster, [2, 3]))).toBeLessThan(4_000);
  });
});

describe("nobody is deposed", () => {
  test("by a pause of 450 ms of the leaders' node", async () => {
    const cluster = await rested();
    const before = terms(cluster);
    for (let round = 0; round < 5; round += 1) {
      for (const peer of [2, 3]) {
        cluster.network.clog(1, peer);
        cluster.network.clog(peer, 1);
      }
      await cluster.world.run(450);
      cluster.network.heal();
      await cluster.world.run(400);
    }
    expect(terms(cluster)).toEqual(before);
    expect(ledBy(cluster, [1])).toBe(true);
  });

  test("by a connection that ends and comes back at once", async () => {
    const cluster = await rested();
    const before = terms(cluster);
    cluster.network.reset(1, 2);
    cluster.network.reset(2, 1);
    await cluster.world.run(5_000);
    expect(terms(cluster)).toEqual(before);
    expect(ledBy(cluster, [1])).toBe(true);
    for (const logId of groups) expect(cluster.on(2, logId).replica.role.leaderId).toBe(1);
    expect(cluster.nodes.map(ticking)).toEqual([0, 0, 0]);
  });

  test("by a follower's restart, which learns its leaders from the heartbeats", async () => {
    const cluster = await rested();
    const before = groups.map((logId) => cluster.on(1, logId).replica.role.term);
    cluster.node(3).crash();
    await cluster.world.run(3_000);
    await cluster.node(3).start();
    const known = () => groups.every((logId) => cluster.on(3, logId).replica.role.leaderId === 1);
    expect(await took(cluster, known)).toBeLessThan(1_500);
    await cluster.world.run(2_000);
    expect(groups.map((logId) => cluster.on(1, logId).replica.role.term)).toEqual(before);
    expect(cluster.nodes.map(ticking)).toEqual([0, 0, 0]);
  });

  test("by a way that is cut to one follower: its campaigns find no votes", async () => {
    const cluster = await rested();
    const before = groups.map((logId) => cluster.on(1, logId).replica.role.term);
    cluster.network.cutOneWay(1, 3);
    await cluster.world.run(10_000);
    expect(ledBy(cluster, [1])).toBe(true);
    cluster.network.heal();
    await cluster.world.run(5_000);
    expect(groups.map((logId) => cluster.on(1, logId).replica.role.term)).toEqual(before);
    for (const logId of groups) expect(cluster.on(3, logId).replica.role.leaderId).toBe(1);
  });

  test("by a way that stands still for a while without breaking: the follower is told its leaders again", async () => {
    const cluster = await rested();
    const before = groups.map((logId) => cluster.on(1, logId).replica.role.term);
    cluster.network.clog(1, 3);
    await cluster.eventually("node 3 to forget", () =>
      groups.every((logId) => cluster.on(3, logId).replica.role.leaderId === 0),
    );
    await cluster.world.run(500);
    cluster.network.unclog(1, 3);
    const known = () => groups.every((logId) => cluster.on(3, logId).replica.role.leaderId === 1);
    expect(await took(cluster, known)).toBeLessThan(500);
    expect(groups.map((logId) => cluster.on(1, logId).replica.role.term)).toEqual(before);
    await cluster.world.run(1_000);
    expect(cluster.nodes.map(ticking)).toEqual([0, 0, 0]);
  });

  test("by a disk that takes 2 s for a flush", async () => {
    const cluster = await rested();
    const before = terms(cluster);
    for (const node of cluster.nodes) node.diskMs.append = 2_000;
    for (let i = 0; i < 5; i += 1) await cluster.say(cluster.node(1), [`w${i}`]);
    expect(terms(cluster)).toEqual(before);
    expect(ledBy(cluster, [1])).toBe(true);
  });
});

describe("a node whose disk hangs", () => {
  test("hands its leaderships over and gets none back before the disk moves again", async () => {
    const cluster = await rested();
    cluster.node(1).diskMs.append = 60_000;
    const { replica } = cluster.on(1);
    replica.propose(command(replica, "a"), replica.role.term);
    const ms = await took(cluster, () => ledBy(cluster, [2, 3]));
    expect(ms).toBeGreaterThan(5_000);
    expect(ms).toBeLessThan(6_500);
    expect(cluster.node(1).host.unfit).toBe("a flush to the disk takes longer than 5 s");
    const [successor] = [2, 3].filter((nodeId) => cluster.on(nodeId).replica.ready);
    await cluster.say(cluster.node(successor), ["b"]);
    const back = cluster.on(successor).replica.transferLeadership(1);
    expect(await cluster.world.until(back)).toMatchObject({ code: "not_enough_replicas" });
    cluster.node(1).diskMs.append = 0;
    await cluster.world.run(70_000);
    await cluster.heard(["a", "b"]);
    expect(cluster.node(1).host.unfit).toBeNull();
  });

  test.each([
    ["the next file is begun", "create"],
    ["full files are sealed", "write"],
  ] as const)("hands over also when it hangs as %s", async (_, verb) => {
    const cluster = await rested();
    cluster.node(1).diskMs[verb] = 600_000;
    const { replica } = cluster.on(1);
    for (let file = 0; file < 4; file += 1) {
      replica.propose(command(replica, "a".repeat(400_000)), replica.role.term);
      await cluster.world.run(100);
    }
    expect(await took(cluster, () => ledBy(cluster, [2, 3]))).toBeLessThan(6_500);
    await cluster.say(await cluster.leader(), ["b"]);
  });

  test("offers its leadership to the next voter when the first does not take it", async () => {
    const cluster = await TestCluster.of(4);
    cluster.group("g");
    const { replica } = cluster.on(1);
    await cluster.until(replica.lead());
    await cluster.world.run(1_000);
    cluster.node(1).diskMs.append = 600_000;
    // The others commit and apply this without the leader's disk, so the leader alone takes node 2 for a voter.
    const voters = [1, 3, 4].map((nodeId) => cluster.node(nodeId).id);
    void replica.changeMembers({ voters, learners: [] });
    await cluster.eventually("a successor", () => cluster.leading("g")?.nodeId === 3, 10_000);
    await cluster.say(cluster.node(3), ["a"]);
  });
});

/** Node 2 is restarted, so that it has "a" on its disk alone. */
async function restarted(cluster: TestCluster): Promise<TestNode> {
  await cluster.say(cluster.node(1), ["a"]);
  await cluster.world.run(1_000);
  const node = cluster.node(2);
  node.crash();
  await node.start();
  return node;
}

describe.each(["hang", "fail"])("a leader whose reads %s", (how) => {
  function breakReads(node: TestNode): void {
    const cause = Object.assign(new Error("i/o error"), { code: "EIO" });
    if (how === "hang") node.diskMs.read = 600_000;
    else node.store.disk.read = () => Promise.reject(storageFault("read", cause, "none"));
  }

  test("hands over when it cannot replay its log", async () => {
    const cluster = await rested();
    breakReads(await restarted(cluster));
    await cluster.world.run(1_000);
    await cluster.until(cluster.on(1).replica.transferLeadership(2));
    expect(cluster.leading("g")).toBeNull();
    await cluster.say(await cluster.leader("g", 12_000), ["b"]);
  });

  test("hands over when a follower lacks what it cannot read", async () => {
    const cluster = await rested();
    cluster.node(3).crash();
    const node = await restarted(cluster);
    await cluster.world.run(1_000);
    await cluster.until(cluster.on(1).replica.transferLeadership(2));
    await cluster.leader();
    breakReads(node);
    await cluster.node(3).start();
    const hasIt = (): boolean => cluster.on(3).machine.said.includes("a");
    await cluster.world.run(9_000);
    expect([hasIt(), cluster.leading("g")]).toEqual([false, node]);
    expect(await took(cluster, hasIt)).toBeLessThan(3_000);
  });

  test("hands over more logs than its node reads at once", async () => {
    const cluster = await TestCluster.of(3);
    const logIds = Array.from({ length: 9 }, (_, n) => `log-${n}`);
    for (const logId of logIds) cluster.group(logId);
    for (const logId of logIds) {
      void cluster.on(1, logId).replica.lead();
      await cluster.leader(logId);
    }
    await cluster.world.run(1_000);
    cluster.node(3).crash();
    const node = cluster.node(2);
    for (const logId of logIds) await cluster.say(cluster.node(1), ["a"], logId);
    await cluster.world.run(1_000);
    node.crash();
    await node.start();
    await cluster.world.run(1_000);
    for (const logId of logIds) {
      await cluster.until((await cluster.leader(logId)).host.replica(logId)!.transferLeadership(2));
      expect(await cluster.leader(logId)).toBe(node);
    }
    breakReads(node);
    await cluster.node(3).start();
    const lacking = () => logIds.filter((id) => !cluster.on(3, id).machine.said.includes("a"));
    await cluster.world.run(12_000);
    expect(lacking()).toEqual([]);
  });
});

/** How often a living node has become the leader since its start. Terms do not tell: a start skips some. */
const elections = ({ living }: TestCluster): number =>
  living.flatMap(({ hosted }) => hosted.get("g")!.machine.roles).filter((role) => role.leader)
    .length;

test("two leaders whose reads are slow take few turns, and the follower catches up", async () => {
  const cluster = await rested();
  cluster.node(3).crash();
  await cluster.say(cluster.node(1), ["a"]);
  await cluster.world.run(1_000);
  const slow = cluster.living;
  for (const node of slow) node.crash();
  for (const node of slow) await node.start();
  cluster.wake();
  await cluster.say(await cluster.leader(), ["b"]);
  await cluster.heard(["a", "b"], slow);
  const before = elections(cluster);
  for (const node of slow) node.diskMs.read = 15_000;
  await cluster.node(3).start();
  await cluster.eventually("the page", () => cluster.on(3).machine.said.includes("a"), 60_000);
  expect(elections(cluster) - before).toBe(2);
});

test("replicas whose replays all wait do not elect at each tick", async () => {
  const cluster = await rested();
  await cluster.say(cluster.node(1), ["a"]);
  await cluster.world.run(1_000);
  for (const node of cluster.nodes) node.crash();
  for (const node of cluster.nodes) await node.start();
  for (const node of cluster.nodes) node.diskMs.read = 600_000;
  cluster.wake();
  await cluster.world.run(45_000);
  expect(elections(cluster)).toBeLessThan(15);
});
