// A crash, a refused write or a leader's snapshot between two steps that mostly follow each other at once.

import { expect, setDefaultTimeout, test } from "bun:test";

import { encodeStatePacket } from "../../src/consensus/wire/state-packets.ts";
import { Fault } from "../../src/errors.ts";
import { logIndex, offset } from "../../src/quantities.ts";
import { command, TestCluster, type TestNode } from "./cluster.ts";

setDefaultTimeout(60_000);

const ok = { ok: true } as const;
const never = () => new Promise<never>(() => undefined);

/** Node 1 leads, and all have heard "a". */
async function three(): Promise<TestCluster> {
  const cluster = await TestCluster.of(3);
  cluster.group("g");
  await cluster.until(cluster.on(1).replica.lead());
  await cluster.say(cluster.node(1), ["a"]);
  await cluster.heard(["a"]);
  return cluster;
}

async function cutAll(cluster: TestCluster, leader: TestNode): Promise<void> {
  const { replica } = cluster.on(leader.nodeId);
  const index = logIndex(replica.commitIndex + 1);
  const start = { index, prevTerm: replica.confirmedTerm, offset: offset(0) };
  expect(await cluster.until(replica.advanceLogStart(start))).toEqual(ok);
}

const withLearner = ({ nodes }: TestCluster) => ({
  voters: nodes.map(({ id }) => id),
  learners: [{ nodeId: 4, incarnation: 2 }],
});

test("a deposed leader whose change of members a snapshot has replaced starts again", async () => {
  const cluster = await three();
  const node = cluster.node(1);
  cluster.network.isolate(1);
  void cluster.on(1).replica.changeMembers(withLearner(cluster));
  await cluster.world.run(50);
  node.crash();
  cluster.network.heal();
  const leader = await cluster.leader();
  await cluster.say(leader, ["b", "c"]);
  await cutAll(cluster, leader);
  await node.start();
  // The snapshot is the last thing that reaches its disk.
  const enqueue = node.journal.enqueue.bind(node.journal);
  node.journal.enqueue = (write) => (write.entries === undefined ? enqueue(write) : never());
  await cluster.eventually("the snapshot", () => cluster.on(1).replica.logStart.index > 1);
  node.crash();
  await node.start();
  await cluster.say(leader, ["d"]);
  await cluster.heard(["a", "b", "c", "d"]);
});

test("a replay without a core leaves a change of members in the log until it is applied", async () => {
  const cluster = await three();
  const node = cluster.node(3);
  node.crash();
  const { replica } = cluster.on(1);
  expect(await cluster.until(replica.changeMembers(withLearner(cluster)))).toEqual(ok);
  // The leader's own log stays whole, so that node 3 gets entries.
  cluster.node(1).journal.trim = never;
  void cutAll(cluster, cluster.node(1)).catch(() => undefined);
  await cluster.eventually("the log start", () => replica.logStart.index > 1);
  await node.start();
  // They are the last thing that reaches its disk, with their commit index.
  const enqueue = node.journal.enqueue.bind(node.journal);
  node.journal.enqueue = (write) => (write.entries === undefined ? never() : enqueue(write));
  await cluster.eventually("the entries", () => cluster.on(3).replica.logStart.index > 1);
  node.crash();
  cluster.network.isolate(3);
  await node.start();
  expect(await cluster.until(cluster.on(3).replica.load())).toBeNull();
  await cluster.world.run(100);
  cluster.network.heal();
  await cluster.say(cluster.node(1), ["b"]);
  await cluster.heard(["a", "b"]);
  const { members, number } = cluster.on(3).replica;
  expect(members).toEqual(replica.members);
  await cluster.eventually("the cut", () => node.journal.state(number).logStart.index > 1);
});

test("a joining replica whose disk has nothing but a part of a leader's state does not come back as the only voter", async () => {
  const cluster = await TestCluster.of(2);
  const node = cluster.node(2);
  node.create("g", { incarnation: 1, voters: [] });
  const mark = { logId: "g", from: 1, to: 2, transfer: 1, index: 90, number: 0 };
  const body = new Uint8Array(10);
  const { head } = encodeStatePacket({ ...mark, of: "state" }, body);
  node.host.onPacket({ from: 1, lane: "bulk", head, body });
  await cluster.world.run(50);
  node.crash();
  await node.start();
  expect(cluster.on(2).replica.members.voters).toEqual([]);
});

test("a state that is saved meanwhile does not take back the commit index that came with entries", async () => {
  const cluster = await three();
  const node = cluster.node(3);
  node.diskMs.append = 200;
  await cluster.say(cluster.node(1), ["b"]);
  await cluster.world.run(20);
  const { states, number } = cluster.on(3).replica;
  await cluster.until(states.save());
  expect(node.journal.state(number).hardState.commit).toBe(cluster.on(1).replica.commitIndex);
});

test("a sole voter whose write is refused at once gives up the write that is under way too", async () => {
  const cluster = await TestCluster.of(1);
  const [node] = cluster.nodes;
  cluster.group("g");
  const { replica, machine } = cluster.on(1);
  const term = await cluster.until(replica.lead());
  node.diskMs.append = 50;
  const first = replica.propose(command(replica, "a"), term);
  await cluster.world.run(10);
  node.journal.enqueue = () => {
    throw new Fault("storage_full", "no room");
  };
  replica.propose(command(replica, "b"), term);
  await cluster.world.run(100);
  expect(machine.lost).toMatchObject([
    { index: first.ok && first.index, refusal: { sideEffects: "unknown" } },
  ]);
});

test("a page that was read for a follower is given back when its leader has been deposed meanwhile", async () => {
  const cluster = await three();
  const { journal } = cluster.node(1);
  cluster.node(3).crash();
  await cluster.say(cluster.node(1), ["b"]);
  const disk = Promise.withResolvers<void>();
  const pages = { read: 0, released: 0 };
  const read = journal.read.bind(journal);
  journal.inMemory = () => undefined;
  journal.read = async (request) => {
    pages.read += 1;
    const { entries } = await read(request);
    await disk.promise;
    return { entries, release: () => void (pages.released += 1) };
  };
  await cluster.node(3).start();
  await cluster.eventually("the read", () => pages.read > 0);
  cluster.network.isolate(1);
  await cluster.eventually("the end of its term", () => !cluster.on(1).replica.role.leader);
  disk.resolve();
  await cluster.world.run(100);
  expect(pages.released).toBe(pages.read);
});
