// A crash, a refused write or a leader's snapshot between two steps that mostly follow each other at once.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";

import { newMessage, type Message } from "../../raft/index.ts";
import type { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { changePayload, type Payload } from "../../src/consensus/payload.ts";
import { encodeStatePacket } from "../../src/consensus/wire/state-packets.ts";
import { Fault } from "../../src/errors.ts";
import { holdsData } from "../../src/journal/writer.ts";
import { logIndex, offset } from "../../src/quantities.ts";
import { command, record, TestCluster, type TestNode } from "./cluster.ts";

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

/** As a journal whose queue is full does. */
function refuseRecords({ journal }: TestNode, then?: () => void): { count: number } {
  const refused = { count: 0 };
  const enqueue = journal.enqueue.bind(journal);
  journal.enqueue = (write) => {
    if (!holdsData(write.entries ?? [])) return enqueue(write);
    refused.count += 1;
    then?.();
    throw new Fault("overloaded", "the queue is full");
  };
  return refused;
}

test("a core that starts anew after a refused write is not elected by the members of two changes ago", async () => {
  const cluster = await three();
  await cluster.add(2);
  const { network, nodes } = cluster;
  const [first, , third] = nodes;
  const { replica } = cluster.on(1);
  const ids = nodes.map(({ id }) => id);
  for (const node of nodes.slice(3)) node.create("g", { incarnation: 1, voters: [] });
  const change = (voters: number) =>
    replica.changeMembers({ voters: ids.slice(0, voters), learners: ids.slice(voters) });
  expect(await cluster.until(change(3))).toEqual(ok);
  await cluster.say(first, ["b"]);
  await cluster.heard(["a", "b"]);
  // Node 3 gets two changes, and is still writing them when records are refused.
  third.diskMs.append = 400;
  const refused = refuseRecords(third);
  expect(await cluster.until(change(4))).toEqual(ok);
  expect(await cluster.until(change(5))).toEqual(ok);
  await cluster.world.run(20);
  for (const other of [1, 4, 5]) network.cut(2, other);
  replica.propose(record(first, replica, "c"), replica.role.term);
  await cluster.eventually("the refusal", () => refused.count > 0);
  third.diskMs.append = 1;
  for (const other of [1, 4, 5]) network.cut(3, other);
  await cluster.world.run(1_500);
  cluster.wake();
  await cluster.world.run(3_000);
  expect(cluster.on(1).machine.said).toEqual(["a", "b", "c"]);
  expect(cluster.on(3).machine.roles.filter(({ leader }) => leader)).toEqual([]);
});

test("a state that is saved in the turn of a refused write does not take back the commit index", async () => {
  const cluster = await three();
  const [first, , third] = cluster.nodes;
  const { replica } = cluster.on(1);
  const { states, number } = cluster.on(3).replica;
  third.diskMs.append = 200;
  await cluster.say(first, ["b"]);
  await cluster.say(first, ["c"]);
  const { commitIndex } = replica;
  await cluster.world.run(20);
  const refused = refuseRecords(third, () => void states.save().catch(() => undefined));
  replica.propose(record(first, replica, "d"), replica.role.term);
  await cluster.eventually("the refusal", () => refused.count > 0);
  cluster.network.isolate(3);
  await cluster.world.run(1_000);
  expect(third.journal.state(number).hardState.commit).toBe(commitIndex);
});

test("a change of members that a refused write was to replace is applied after a restart, if it wins", async () => {
  const cluster = await three();
  const node = cluster.node(3);
  cluster.network.isolate(3);
  const { lastIndex: last } = cluster.on(3).replica;
  const addLearner = (id: number, index: number) => {
    const change = { transition: "auto", steps: [{ type: "addLearner", id }] } as const;
    const data = changePayload(change, offset(0), cluster.on(3).replica.clock());
    return { index, term: 1, type: "confChange", change, data, bytes: 0 } as const;
  };
  const append = (from: number, facts: Partial<Message<Payload>>) => {
    const message = { ...newMessage<Payload>("MsgApp", 3, from), logTerm: 1, commit: last + 1 };
    (cluster.on(3).replica as HostedReplica).receive({ ...message, ...facts });
  };
  // The next leader's record comes in the turn in which the first change is applied.
  const enqueue = node.journal.enqueue.bind(node.journal);
  node.journal.enqueue = async (write) => {
    const done = await enqueue(write);
    if (write.entries === undefined) return done;
    const data = { ...record(node, cluster.on(3).replica, "b"), time: write.entries[1].time };
    const entry = {
      index: last + 2,
      term: 2,
      type: "normal",
      change: null,
      data,
      bytes: 1,
    } as const;
    cluster.world.defer(() => append(2, { term: 2, index: last + 1, entries: [entry] }));
    return done;
  };
  const refused = refuseRecords(node);
  append(1, { term: 1, index: last, entries: [addLearner(4, last + 1), addLearner(5, last + 2)] });
  await cluster.world.run(100);
  expect(refused.count).toBe(1);
  node.crash();
  await node.start();
  append(1, { term: 3, index: last + 2, commit: last + 2 });
  await cluster.world.run(100);
  append(1, { term: 3, index: last + 2, commit: last + 2 });
  await cluster.world.run(100);
  expect(cluster.on(3).replica.members.learners).toMatchObject([{ nodeId: 4 }, { nodeId: 5 }]);
});

test("a log that is removed while its start moves reports no bug", async () => {
  const cluster = await TestCluster.of(1);
  const [node] = cluster.nodes;
  cluster.group("g");
  await cluster.until(cluster.on(1).replica.lead());
  await cluster.say(node, ["a"]);
  const { journal } = node;
  const [trim, state] = [journal.trim.bind(journal), journal.state.bind(journal)];
  const asked: unknown[] = [];
  journal.trim = async (replica, start) => {
    await Promise.all([trim(replica, start), node.host.remove("g")]);
    journal.state = (number) => (asked.push(number), state(number));
  };
  void cutAll(cluster, node).catch(() => undefined);
  await cluster.world.run(100);
  expect(asked).toEqual([]);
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

test("a state that was being loaded to be saved does not replace a leader's whose core is gone", async () => {
  const cluster = await three();
  const [first, , third] = cluster.nodes;
  await cluster.say(first, ["b"]);
  await cluster.heard(["a", "b"]);
  third.crash();
  await cluster.say(first, ["c"]);
  await cutAll(cluster, first);
  const { replica } = cluster.on(1);
  replica.propose(record(first, replica, "d"), replica.role.term);
  cluster.network.isolate(3);
  await third.start();
  // The replay's page comes when the snapshot is being written, and the records behind it were refused.
  const { journal } = third;
  const [read, enqueue] = [journal.read.bind(journal), journal.enqueue.bind(journal)];
  const refusal = Promise.withResolvers<void>();
  journal.read = async (request) => (await Promise.all([read(request), refusal.promise]))[0];
  journal.enqueue = (write) => {
    third.diskMs.append = write.reset === undefined ? 0 : 500;
    return enqueue(write);
  };
  const refused = refuseRecords(third);
  void cluster
    .on(3)
    .replica.states.save()
    .catch(() => undefined);
  cluster.network.heal();
  await cluster.eventually("the refusal", () => refused.count > 0);
  journal.enqueue = enqueue;
  third.diskMs.append = 0;
  refusal.resolve();
  await cluster.heard(["a", "b", "c", "d"]);
  third.crash();
  await third.start();
  await cluster.say(first, ["e"]);
  await cluster.heard(["a", "b", "c", "d", "e"]);
});

/** Node 3 starts again with a change of members that it has yet to apply, and its first read fails. */
async function withUnreadChange(fault: Fault): Promise<TestCluster> {
  const cluster = await three();
  const node = cluster.node(3);
  const enqueue = node.journal.enqueue.bind(node.journal);
  node.journal.enqueue = (write) => (write.entries === undefined ? never() : enqueue(write));
  await cluster.until(cluster.on(1).replica.changeMembers(withLearner(cluster)));
  await cluster.world.run(50);
  node.crash();
  cluster.network.isolate(3);
  await node.start();
  const read = spyOn(node.journal, "read").mockImplementationOnce(() => Promise.reject(fault));
  cluster.network.heal();
  await cluster.eventually("the read", () => read.mock.calls.length > 0);
  return cluster;
}

test("a replica that fails once to read its changes of members takes part afterwards", async () => {
  const cluster = await withUnreadChange(new Fault("storage_failed", "too many open files"));
  await cluster.say(cluster.node(1), ["b"]);
  await cluster.heard(["a", "b"]);
  cluster.node(1).crash();
  await cluster.say(await cluster.leader(), ["c"]);
  expect(cluster.on(3).replica.members.learners).toHaveLength(1);
});

test("a replica whose change of members is damaged heaps up no questions for its vote", async () => {
  const cluster = await withUnreadChange(new Fault("storage_damaged", "a wrong sum"));
  cluster.node(1).crash();
  await cluster.world.run(5_000);
  const { isHalted, idle } = cluster.node(3).host.replica("g")!;
  expect({ isHalted, idle }).toEqual({ isHalted: true, idle: true });
});

test("a replica that was set aside and removed says so when it is to be loaded", async () => {
  const cluster = await three();
  const node = cluster.node(3);
  node.crash();
  cluster.network.isolate(3);
  await node.start();
  await cluster.until(node.host.setAside("g", { index: 2, why: "has outlived its log" }));
  await cluster.until(node.host.remove("g"));
  expect((await cluster.until(cluster.on(3).replica.load()))?.code).toBe("storage_damaged");
});

test("a host closes although a log is removed while it waits for another one's write", async () => {
  const cluster = await TestCluster.of(1);
  const [node] = cluster.nodes;
  const replicas = ["g", "h"].map((id) => node.create(id, { incarnation: 1, voters: [node.id] }));
  for (const replica of replicas) await cluster.until(replica.lead());
  const enqueue = node.journal.enqueue.bind(node.journal);
  const removal = Promise.withResolvers<void>();
  node.journal.enqueue = (write) => removal.promise.then(() => enqueue(write));
  replicas[1].propose(command(replicas[1], "a"), replicas[1].role.term);
  removal.resolve(node.host.remove("g"));
  await cluster.until(node.host.close());
});
