// Snapshots for voters without which a log can commit nothing: they pass the others, and have a bound of their own.

import { beforeEach, expect, test } from "bun:test";

import { logIndex, offset } from "../../src/quantities.ts";
import { command, TestCluster } from "./cluster.ts";

let cluster = new TestCluster();

/** So many logs on these nodes, led by node 1. */
async function led(name: string, count: number, nodeIds: number[]): Promise<string[]> {
  const logIds = Array.from({ length: count }, (_, i) => `${name}${i}`);
  const nodes = nodeIds.map((nodeId) => cluster.node(nodeId));
  for (const logId of logIds) cluster.group(logId, nodes);
  for (const logId of logIds) await cluster.until(cluster.on(1, logId).replica.lead());
  return logIds;
}

/** Node 1 cuts the logs behind states with so many parts. */
async function cut(logIds: readonly string[], parts: number): Promise<void> {
  for (const logId of logIds) {
    const { replica, machine } = cluster.on(1, logId);
    machine.padding = Array.from({ length: parts }, () => new Uint8Array(10));
    await cluster.say(cluster.node(1), ["a", "b"], logId);
    const prevTerm = cluster.node(1).journal.term(replica.number, replica.commitIndex)!;
    const index = logIndex(replica.commitIndex + 1);
    await cluster.until(replica.advanceLogStart({ index, prevTerm, offset: offset(0) }));
  }
}

function farFromFirst(nodeId: number): void {
  cluster.network.delay(1, nodeId, { minMs: 100, maxMs: 100 });
  cluster.network.delay(nodeId, 1, { minMs: 100, maxMs: 100 });
}

const members = (...nodeIds: number[]) => nodeIds.map((nodeId) => ({ nodeId, incarnation: 1 }));
const sent = (): number => cluster.node(1).host.metrics().consensus_state_sent_total;
const hasState = (nodeId: number, logId: string): boolean =>
  cluster.on(nodeId, logId).machine.padding.length > 0;

beforeEach(() => {
  cluster = new TestCluster();
});

test("of twenty that are wanted at once eight leave, and the others after them", async () => {
  await cluster.add(3);
  const logIds = await led("g", 20, [1, 2, 3]);
  cluster.node(3).crash();
  await cut(logIds, 30);
  farFromFirst(3);
  await cluster.node(3).start();
  cluster.node(2).crash();
  await cluster.eventually("the first snapshots", () => sent() > 0);
  await cluster.world.run(2_000);
  expect(sent()).toBe(8);
  await cluster.eventually("all states", () => logIds.every((logId) => hasState(3, logId)));
  expect(sent()).toBe(20);
}, 30_000);

test("those to a node that fell silent keep no other waiting", async () => {
  // Five voters, so that node 1 leads throughout.
  await cluster.add(5);
  const logIds = await led("g", 8, [1, 2, 3, 4, 5]);
  for (const nodeId of [4, 5]) cluster.node(nodeId).crash();
  await cut(logIds, 50);
  farFromFirst(4);
  await cluster.node(4).start();
  cluster.node(2).crash();
  await cluster.eventually("all places taken", () => sent() === 8);
  await cluster.node(5).start();
  await cluster.world.run(500);
  expect(sent()).toBe(8);
  // No connection breaks, which would end them.
  cluster.network.delay(4, 1, { minMs: 60_000, maxMs: 60_000 });
  await cluster.world.run(3_000);
  expect(logIds.filter((logId) => hasState(5, logId))).toEqual(logIds);
}, 30_000);

test("a voter that only the outgoing half of a joint configuration needs passes long transfers", async () => {
  await cluster.add(6);
  const far = await led("far", 10, [1, 5, 4]);
  const [logId] = await led("g", 1, [1, 2, 3]);
  const { replica } = cluster.on(1, logId);
  for (const nodeId of [5, 6]) cluster.node(nodeId).create(logId, { incarnation: 1, voters: [] });
  await cluster.until(replica.changeMembers({ voters: members(1, 2, 3), learners: members(5, 6) }));
  await cluster.world.run(1_000);
  for (const nodeId of [3, 4]) cluster.node(nodeId).crash();
  await cut(far, 300);
  await cut([logId], 1);
  farFromFirst(4);
  await cluster.node(4).start();
  await cluster.world.run(2_000);
  void replica.changeMembers({ voters: members(1, 5, 6), learners: [] });
  const isJoint = (): boolean => replica.members.joint;
  while (!isJoint()) await cluster.world.run(0.1);
  cluster.node(2).crash();
  await cluster.node(3).start();
  await cluster.world.run(5_000);
  expect(isJoint()).toBe(false);
}, 30_000);

test.each([
  ["is silent", () => cluster.network.delay(2, 1, { minMs: 60_000, maxMs: 60_000 })],
  ["has a disk that hangs", () => void (cluster.node(2).diskMs.append = 600_000)],
])(
  "a voter passes long transfers when the other one, still connected, %s",
  async (_, fail) => {
    await cluster.add(5);
    const far = await led("far", 10, [1, 5, 4]);
    const [logId] = await led("g", 1, [1, 2, 3]);
    for (const nodeId of [3, 4]) cluster.node(nodeId).crash();
    await cut(far, 600);
    await cut([logId], 1);
    farFromFirst(4);
    await cluster.node(4).start();
    await cluster.world.run(2_000);
    await cluster.node(3).start();
    await cluster.world.run(1_000);
    fail();
    const { replica, machine } = cluster.on(1, logId);
    replica.propose(command(replica, "z"), replica.role.term);
    await cluster.world.run(15_000);
    expect(machine.said).toContain("z");
  },
  30_000,
);
