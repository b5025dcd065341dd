// States that are larger than a lane's queue, on their way to a follower whose entries are gone.

import { beforeEach, expect, test } from "bun:test";

import { limits } from "../../src/limits.ts";
import { logIndex, offset } from "../../src/quantities.ts";
import { command, record, TestCluster, type TestNode } from "./cluster.ts";

const MiB = 1024 * 1024;
let cluster = new TestCluster();
let said: string[] = [];

/** Nodes 1 and 2 have cut their logs behind a state with so many parts; node 3 was away and has nothing. */
async function farBehind(parts: number, partBytes = 1_000): Promise<TestNode> {
  await cluster.add(3);
  cluster.group("g");
  void cluster.on(1).replica.lead();
  const leader = await cluster.leader();
  const part = new Uint8Array(partBytes).fill(7);
  for (const nodeId of [1, 2])
    cluster.on(nodeId).machine.padding = Array<Uint8Array>(parts).fill(part);
  cluster.node(3).crash();
  await sayAndCut(leader);
  return leader;
}

async function sayAndCut(leader: TestNode): Promise<void> {
  const { replica } = cluster.on(leader.nodeId);
  for (let i = 0; i < 20; i += 1) {
    said.push(`w${said.length}`);
    const draft = record(leader, replica, said.at(-1)!);
    replica.propose(draft, replica.role.term);
    draft.batch!.release();
    await cluster.world.run(5);
  }
  await cluster.heard(said, [leader]);
  const at = logIndex(replica.commitIndex - 5);
  const prevTerm = leader.journal.term(replica.number, logIndex(at - 1))!;
  const start = { index: at, prevTerm, offset: offset(replica.highWatermark - 4) };
  expect(await cluster.world.until(replica.advanceLogStart(start))).toEqual({ ok: true });
}

const partsAt = (nodeId: number): number => cluster.on(nodeId).machine.padding.length;
const arrivingAt = (nodeId: number): number =>
  cluster.node(nodeId).host.metrics().consensus_received_bytes ?? 0;

beforeEach(() => {
  cluster = new TestCluster();
  said = [];
});

test("a state of 70 MiB arrives, a part or two at a time", async () => {
  Object.assign(cluster.journal, { fileBytesMax: 64 * MiB, fileRowsMax: 100_000 });
  const leader = await farBehind(70, MiB);
  await cluster.node(3).start();
  let [queued, arriving] = [0, 0];
  await cluster.eventually("the state at node 3", () => {
    const toThird = leader.transport.links().find(({ nodeId }) => nodeId === 3);
    queued = Math.max(queued, toThird?.queuedBytes ?? 0);
    arriving = Math.max(arriving, arrivingAt(3));
    return partsAt(3) === 70;
  });
  await cluster.heard(said);
  expect(cluster.on(3).machine.padding.every(({ length }) => length === MiB)).toBe(true);
  expect(queued).toBeLessThan(3 * MiB);
  expect(arriving).toBeLessThan(3 * MiB);
}, 60_000);

test("a state whose end is passed by a probe does not travel twice", async () => {
  const { transport } = await farBehind(8);
  const send = transport.send.bind(transport);
  let count = 0;
  transport.send = (to, lane, packet) => {
    if (lane !== "bulk") return send(to, lane, packet);
    const copy = { head: packet.head, body: packet.body.map((piece) => piece.slice()) };
    count += 1;
    packet.release?.();
    cluster.world.setTimer(500, () => void send(to, lane, copy));
    return true;
  };
  await cluster.node(3).start();
  await cluster.heard(said);
  await cluster.world.run(3_000);
  expect(count).toBeLessThan(13);
}, 30_000);

test("a connection that breaks on the way: it begins anew", async () => {
  await farBehind(100);
  await cluster.node(3).start();
  const { counters } = cluster.node(3).store.disk;
  const before = counters.appends;
  await cluster.eventually("some parts at node 3", () => counters.appends > before + 20);
  expect(partsAt(3)).toBe(0);
  cluster.network.isolate(3);
  await cluster.world.run(7_000);
  cluster.network.heal();
  await cluster.heard(said);
  expect(partsAt(3)).toBe(100);
}, 30_000);

test("a follower that dies on the way keeps nothing of it, and gets it after its restart", async () => {
  await farBehind(100);
  await cluster.node(3).start();
  const { counters } = cluster.node(3).store.disk;
  await cluster.eventually("some parts at node 3", () => counters.appends > 20);
  cluster.node(3).crash();
  await cluster.node(3).start();
  expect(cluster.node(3).journal.state(cluster.on(3).replica.number).snapshotIndex).toBe(
    logIndex(0),
  );
  await cluster.heard(said);
  expect(partsAt(3)).toBe(100);
}, 30_000);

test("the leader saves newer states and cuts its log while one is on its way", async () => {
  const leader = await farBehind(100);
  await cluster.node(3).start();
  for (let i = 0; i < 3; i += 1) await sayAndCut(leader);
  await cluster.heard(said);
  expect(partsAt(3)).toBe(100);
}, 30_000);

test("a restart reads the state back in parts", async () => {
  await farBehind(30);
  const [first] = cluster.nodes;
  first.crash();
  await first.start();
  cluster.wake();
  await cluster.heard(said, [first]);
  expect(partsAt(1)).toBe(30);
  expect(limits.statePartBytesMax).toBe(MiB);
});

test("a state that is stored already is not written over itself when a snapshot brings it again", async () => {
  const leader = await farBehind(100);
  const { replica } = cluster.on(leader.nodeId);
  await cluster.world.until(replica.states.save());
  const index = leader.journal.state(replica.number).snapshotIndex;
  const third = cluster.node(3);
  cluster.network.isolate(3);
  await third.start();
  // As an earlier snapshot leaves it: a state that is ahead of the log.
  for (let number = 0; ; number += 1) {
    const state = await cluster.world.until(
      leader.journal.readState(replica.number, { index, number }),
    );
    if (state === null) break;
    await cluster.world.until(
      third.journal.enqueue({ replica: cluster.on(3).replica.number, state }),
    );
  }
  const before = third.store.disk.counters.appends;
  cluster.network.heal();
  await cluster.heard(said);
  expect(third.store.disk.counters.appends - before).toBeLessThan(50);
  third.crash();
  await third.start();
  cluster.wake();
  await cluster.heard(said);
  expect(partsAt(3)).toBe(100);
}, 30_000);

test("a voter that the commit needs gets its state while twenty long transfers are under way", async () => {
  await cluster.add(5);
  const far = Array.from({ length: 20 }, (_, i) => `far${i}`);
  for (const logId of far)
    cluster.group(
      logId,
      [1, 5, 4].map((nodeId) => cluster.node(nodeId)),
    );
  cluster.group("g", cluster.nodes.slice(0, 3));
  for (const logId of [...far, "g"]) await cluster.until(cluster.on(1, logId).replica.lead());
  for (const nodeId of [3, 4]) cluster.node(nodeId).crash();
  for (const logId of [...far, "g"]) {
    const { replica, machine } = cluster.on(1, logId);
    if (logId !== "g") machine.padding = Array.from({ length: 300 }, () => new Uint8Array(10));
    await cluster.say(cluster.node(1), ["a", "b"], logId);
    const prevTerm = cluster.node(1).journal.term(replica.number, replica.commitIndex)!;
    const index = logIndex(replica.commitIndex + 1);
    await cluster.until(replica.advanceLogStart({ index, prevTerm, offset: offset(0) }));
  }
  cluster.network.delay(1, 4, { minMs: 100, maxMs: 100 });
  cluster.network.delay(4, 1, { minMs: 100, maxMs: 100 });
  await cluster.node(4).start();
  await cluster.world.run(2_000);
  cluster.node(2).crash();
  await cluster.node(3).start();
  // No entry waits meanwhile: below min.insync.replicas none is taken.
  await cluster.world.run(5_000);
  const { replica, machine } = cluster.on(1);
  replica.propose(command(replica, "z"), replica.role.term);
  await cluster.world.run(500);
  expect(machine.said).toContain("z");
});
