// Groups behind lines on which heartbeats pass and large packets take long, or never arrive; in virtual time.

import { afterEach, expect, mock, setDefaultTimeout, spyOn, test } from "bun:test";

import { command, TestCluster, type TestNode } from "./cluster.ts";

setDefaultTimeout(60_000);
afterEach(() => mock.restore());

const large = "x".repeat(5_000);

/** Led by node 1, at rest. */
async function rested(): Promise<TestCluster> {
  const cluster = await TestCluster.of(3);
  cluster.group("g");
  await cluster.until(cluster.on(1).replica.lead());
  await cluster.world.run(1_000);
  return cluster;
}

interface Line {
  readonly from: number;
  /** Left out: every peer. */
  readonly to?: number;
  /** For a large packet, and what stands behind it in its lane. */
  readonly delayMs: number;
}

/** Counts the large packets. One that takes over five seconds ends its lane then, as the watchdog of a connection does. */
function holdLarge(cluster: TestCluster, { from, to, delayMs }: Line): { count: number } {
  const { transport } = cluster.node(from);
  const send = transport.send.bind(transport);
  const held = { count: 0 };
  spyOn(transport, "send").mockImplementation((peer, lane, packet) => {
    const bytes = packet.body.reduce((sum, { length }) => sum + length, packet.head.length);
    if (peer !== (to ?? peer) || bytes < large.length) return send(peer, lane, packet);
    held.count += 1;
    const faults = cluster.network.faults(from, peer);
    const { delay } = faults;
    faults.delay = { minMs: delayMs, maxMs: delayMs };
    const sent = send(peer, lane, packet);
    faults.delay = delay;
    if (delayMs > 5_250) cluster.world.setTimer(5_250, () => transport.breakLane(peer, lane));
    return sent;
  });
  return held;
}

test("a follower that returns behind a slow line is sent a page once", async () => {
  const cluster = await rested();
  cluster.network.isolate(3);
  await cluster.say(cluster.node(1), [large]);
  await cluster.world.run(10_000);
  const held = holdLarge(cluster, { from: 1, to: 3, delayMs: 3_000 });
  cluster.network.heal();
  await cluster.world.run(6_000);
  await cluster.heard([large]);
  expect(held.count).toBe(1);
});

const lost = 1_000_000;

function proposeLarge(cluster: TestCluster, nodeId: number): void {
  const { replica } = cluster.on(nodeId);
  replica.propose(command(replica, large), replica.role.term);
}

async function successor(cluster: TestCluster): Promise<TestNode> {
  const leader = () => [2, 3].find((nodeId) => cluster.on(nodeId).replica.ready);
  return cluster.node(await cluster.eventually("another leader", leader, 8_000));
}

test("a leader whose large packets are lost steps down, and is tried again later", async () => {
  const cluster = await rested();
  holdLarge(cluster, { from: 1, delayMs: lost });
  proposeLarge(cluster, 1);
  await cluster.say(await successor(cluster), [`${large}!`]);
  await cluster.world.run(15_000);
  await cluster.heard([`${large}!`]);
  expect(cluster.node(1).host.unfit).toContain("no progress");
  await cluster.world.run(25_000);
  expect(cluster.node(1).host.unfit).toBeNull();
});

test("a leader that large packets do not reach hands over", async () => {
  const cluster = await rested();
  for (const from of [2, 3]) {
    holdLarge(cluster, { from, to: 1, delayMs: lost });
    cluster.node(from).transport.send(1, "call", { head: Buffer.from(large), body: [] });
  }
  await cluster.say(await successor(cluster), ["a"]);
});

test("a leader whose large packets are lost stays where the others cannot do without it", async () => {
  const cluster = await rested();
  cluster.group("pair", cluster.nodes.slice(0, 2));
  const { replica } = cluster.on(1, "pair");
  await cluster.until(replica.lead());
  holdLarge(cluster, { from: 1, delayMs: lost });
  proposeLarge(cluster, 1);
  replica.propose(command(replica, large), replica.role.term);
  await successor(cluster);
  await cluster.world.run(500);
  expect(replica.role.leader).toBe(true);
});

test("where all lines lose large packets, a majority stays fit and the group has a leader", async () => {
  const cluster = await rested();
  for (const from of [1, 2, 3]) holdLarge(cluster, { from, delayMs: lost });
  proposeLarge(cluster, 1);
  const { id } = await successor(cluster);
  proposeLarge(cluster, id.nodeId);
  await cluster.world.run(20_000);
  mock.restore();
  await cluster.world.run(6_000);
  expect(cluster.nodes.filter(({ host }) => host.unfit === null).length).toBeGreaterThan(1);
  await cluster.leader("g");
});

/** The line between the first `near` nodes and the others loses a large packet of each link every six seconds, one by one. */
function divide(cluster: TestCluster, near: number): void {
  for (const { id, transport } of cluster.nodes) {
    const from = id.nodeId;
    const far = from <= near ? cluster.nodes.slice(near) : cluster.nodes.slice(0, near);
    holdLarge(cluster, { from, delayMs: lost });
    const send = (to: number): void => {
      if (!cluster.node(from).alive) return;
      transport.send(to, "call", { head: Buffer.from(large), body: [] });
      cluster.world.setTimer(6_000, () => send(to));
    };
    far.forEach((node, at) => cluster.world.setTimer(500 * at, () => send(node.id.nodeId)));
  }
}

test("a region whose line loses large packets still elects the leaders of its own groups", async () => {
  const cluster = await TestCluster.of(7);
  cluster.group("g", cluster.nodes.slice(0, 3));
  await cluster.until(cluster.on(1).replica.lead());
  divide(cluster, 3);
  await cluster.world.run(8_000);
  const former = await cluster.leader("g");
  expect(former.host.unfit).toContain("no progress");
  former.crash();
  await cluster.world.run(3_000);
  await cluster.say(await cluster.leader("g", 5_000), ["a"]);
});

test("two halves that find each other blocked do not take turns at being all unfit and all fit", async () => {
  const cluster = await TestCluster.of(4);
  for (const from of [1, 2, 3, 4])
    for (const to of [1, 2, 3, 4])
      cluster.network.faults(from, to).delay = { minMs: 40, maxMs: 40 };
  await cluster.world.run(1_000);
  divide(cluster, 2);
  let allUnfitMs = 0;
  for (let ms = 0; ms < 20_000; ms += 50) {
    await cluster.world.run(50);
    if (cluster.nodes.every(({ host }) => host.unfit !== null)) allUnfitMs += 50;
  }
  expect(allUnfitMs).toBeLessThan(3_000);
});

test("a node that was elected while its large packets are lost gives way when the others can do without it", async () => {
  const cluster = await TestCluster.of(5);
  cluster.group("g", cluster.nodes.slice(0, 3));
  await cluster.until(cluster.on(2).replica.lead());
  holdLarge(cluster, { from: 1, delayMs: lost });
  const call = (): void => {
    for (const to of [2, 3, 4, 5])
      cluster.node(1).transport.send(to, "call", { head: Buffer.from(large), body: [] });
    cluster.world.setTimer(6_000, call);
  };
  call();
  await cluster.world.run(8_000);
  expect(cluster.node(1).host.unfit).toContain("no progress");
  // Node 3 misses an entry, so only node 1 can follow node 2.
  cluster.network.cut(2, 3);
  await cluster.say(cluster.node(2), ["a"]);
  cluster.node(2).crash();
  cluster.network.heal();
  await cluster.eventually("node 1 to be elected", () => cluster.on(1).replica.role.leader);
  await cluster.node(2).start();
  await cluster.say(await successor(cluster), [large]);
});

test("a leader behind a slow line commits while its followers' appends to it wait", async () => {
  const cluster = await rested();
  for (const from of [2, 3]) {
    const name = `led-by-${from}`;
    cluster.group(name);
    const { replica } = cluster.on(from, name);
    await cluster.until(replica.lead());
    await cluster.world.run(1_000);
  }
  for (const from of [2, 3]) {
    holdLarge(cluster, { from, to: 1, delayMs: 3_000 });
    const { replica } = cluster.on(from, `led-by-${from}`);
    replica.propose(command(replica, large), replica.role.term);
  }
  await cluster.world.run(100);
  const began = cluster.world.monotonic();
  await cluster.say(cluster.node(1), ["a"]);
  expect(cluster.world.monotonic() - began).toBeLessThan(500);
});
