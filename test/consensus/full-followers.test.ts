// What a follower costs whose disk is full or hangs, and a full leader whose offers nobody takes.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";

import { RawNode } from "../../raft/index.ts";
import { command, record, TestCluster, type TestNode } from "./cluster.ts";

setDefaultTimeout(60_000);

/** Node 1 leads. */
async function three(): Promise<TestCluster> {
  const cluster = new TestCluster();
  cluster.journal.freeBytesMin = 1_000_000;
  await cluster.add(3);
  cluster.group("g");
  await cluster.until(cluster.on(1).replica.lead());
  return cluster;
}

async function fill(cluster: TestCluster, nodeId: number): Promise<void> {
  const { store, journal } = cluster.node(nodeId);
  store.disk.capacityBytes = store.disk.usedBytes() + 900_000;
  await cluster.eventually("a full disk", () => journal.healthState === "full");
  await cluster.world.run(500);
}

/** Records of 100 kB. */
async function write(cluster: TestCluster, count: number): Promise<void> {
  const { replica } = cluster.on(1);
  for (let i = 0; i < count; i++) {
    const draft = record(cluster.node(1), replica, "x".repeat(100_000));
    expect(replica.propose(draft, replica.role.term).ok).toBe(true);
    draft.batch!.release();
    await cluster.world.run(20);
  }
  await cluster.world.run(1_000);
}

function countReceived(node: TestNode): { bytes: number } {
  const received = { bytes: 0 };
  const onPacket = node.onPacket.bind(node);
  node.onPacket = (packet) => {
    received.bytes += packet.body.length;
    onPacket(packet);
  };
  return received;
}

test.each([
  ["the others have room", 15],
  ["it is needed, and more than a page behind", 15],
  ["it is needed, and all is committed", 3],
])("a full follower is sent no records that it would refuse: %s", async (state, count) => {
  const cluster = await three();
  await fill(cluster, 3);
  await write(cluster, count);
  const { replica } = cluster.on(1);
  if (state !== "the others have room") cluster.node(2).crash();
  if (state.endsWith("behind")) replica.propose(command(replica, "a"), replica.role.term);
  await cluster.world.run(2_000);
  const received = countReceived(cluster.node(3));
  const { roles } = cluster.on(3).machine;
  const changes = roles.length;
  const read = spyOn(cluster.node(1).journal, "read");
  const inMemory = spyOn(cluster.node(1).journal, "inMemory");
  await cluster.world.run(3_000);
  expect(received.bytes).toBeLessThan(50_000);
  expect(read.mock.calls.length + inMemory.mock.calls.length).toBe(0);
  expect(roles.length).toBe(changes);
  expect(cluster.on(3).replica.role.leaderId).toBe(1);
  // It would wait for the entry in vain.
  expect(replica.acks.leaderAck(3, replica.commitIndex)).toBeNull();

  cluster.node(3).store.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await cluster.eventually("all", () => cluster.on(3).replica.commitIndex === replica.lastIndex);
});

test("a full follower is spared also while records go on being written", async () => {
  const cluster = await three();
  await fill(cluster, 3);
  await write(cluster, 1);
  const received = countReceived(cluster.node(3));
  await write(cluster, 8);
  expect(received.bytes).toBeLessThan(50_000);
});

test("a full leader takes commands most of the time while nobody takes its offers", async () => {
  const cluster = await three();
  await fill(cluster, 2);
  // Slow enough never to have the newest entry, and not so slow that it is unfit.
  cluster.node(3).diskMs.append = 2_000;
  const { replica } = cluster.on(1);
  const { term } = replica.role;
  const { store, journal } = cluster.node(1);
  store.disk.capacityBytes = store.disk.usedBytes() + 900_000;
  let taken = 0;
  for (let i = 0; i < 200; i++) {
    if (replica.propose(command(replica, "a"), term).ok) taken += 1;
    await cluster.world.run(100);
  }
  expect([journal.healthState, replica.role.term]).toEqual(["full", term]);
  expect(taken).toBeGreaterThan(150);
  cluster.node(3).diskMs.append = 1;
  await cluster.eventually("a successor", () => cluster.leading("g")?.nodeId === 3, 20_000);
});

test("answers do not pile up behind a write that hangs", async () => {
  const cluster = await three();
  const { diskMs } = cluster.node(3);
  const { append } = diskMs;
  diskMs.append = 30_000;
  await cluster.say(cluster.node(1), ["a"]);
  await cluster.world.run(29_000);
  diskMs.append = append;
  using step = spyOn(RawNode.prototype, "step");
  await cluster.heard(["a"]);
  const answers = step.mock.calls.filter(([{ type }]) => type === "MsgStorageAppendResp");
  expect(answers.length).toBeLessThan(5);
});

test.each(["the others have room", "it is needed"])(
  "a full follower that has every record follows, though its acknowledgements were lost: %s",
  async (state) => {
    const cluster = await three();
    const { replica } = cluster.on(1);
    const follower = cluster.on(3).replica;
    await cluster.say(cluster.node(1), ["a"]);
    // More than a page reaches node 3, and its link breaks before anybody has written it.
    for (const { diskMs } of cluster.nodes) diskMs.append = 200;
    for (let i = 0; i < 15; i++) {
      const draft = record(cluster.node(1), replica, "x".repeat(100_000));
      expect(replica.propose(draft, replica.role.term).ok).toBe(true);
      draft.batch!.release();
    }
    await cluster.eventually("the records", () => follower.lastIndex === replica.lastIndex);
    cluster.network.cut(1, 3);
    for (const { diskMs } of cluster.nodes) diskMs.append = 0;
    await cluster.world.run(1_000);
    await fill(cluster, 3);
    const ends: number[] = [replica.highWatermark, follower.nextOffset, follower.highWatermark];
    expect(ends).toEqual([15, 15, 0]);
    cluster.network.heal();
    await cluster.world.run(2_000);
    // The log is at rest: no heartbeat would tell it later.
    expect<number>(follower.highWatermark).toBe(15);
    if (state === "it is needed") cluster.node(2).crash();
    await cluster.say(cluster.node(1), ["b"]);
    await cluster.eventually("b at node 3", () => cluster.on(3).machine.said.includes("b"));
  },
);
