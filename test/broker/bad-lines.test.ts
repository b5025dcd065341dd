// Writes go on where large packets are lost in one direction, though only one link carries any; in virtual time.

import { afterEach, expect, mock, setDefaultTimeout, spyOn, test } from "bun:test";

import { MemoryTransport } from "../../src/transport/memory-transport.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

setDefaultTimeout(60_000);
afterEach(() => mock.restore());

const large = "x".repeat(5_000);
const watchdogMs = 5_250;

/** Topic "t" on these nodes of three, or of one for each of `regions`, led by node 1. Then packets of over 1,200 bytes on the links that `isBad` names hold their
 *  lane, until it is ended as by the watchdog of a connection. */
async function withBadLinks(
  replicas: number[],
  isBad: (from: number, to: number) => boolean,
  regions: readonly string[] = [],
) {
  const cluster = await BrokerCluster.of(regions.length || 3, { regions, roundTripMs: 60 });
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [replicas] })));
  must(await cluster.until(cluster.append(2, "t", [large])));
  await cluster.world.run(2_000);
  const send = Reflect.get(MemoryTransport.prototype, "send");
  const held = new Set<string>();
  spyOn(MemoryTransport.prototype, "send").mockImplementation(function (
    this: MemoryTransport,
    to,
    lane,
    packet,
  ) {
    const bytes = packet.body.reduce((sum, { length }) => sum + length, packet.head.length);
    if (bytes <= 1_200 || !isBad(this.nodeId, to)) return send.call(this, to, lane, packet);
    const faults = cluster.network.faults(this.nodeId, to);
    const { delay } = faults;
    faults.delay = { minMs: watchdogMs + 1, maxMs: watchdogMs + 1 };
    const sent = send.call(this, to, lane, packet);
    faults.delay = delay;
    const key = `${this.nodeId} ${to} ${lane}`;
    if (!held.has(key))
      cluster.world.setTimer(watchdogMs, () => {
        held.delete(key);
        this.breakLane(to, lane);
      });
    held.add(key);
    return sent;
  });
  return cluster;
}

/** Large writes through the node, one after the other. The longest time without an acknowledgement, ms. */
async function longestGap(cluster: BrokerCluster, via: number, forMs: number): Promise<number> {
  const { world } = cluster;
  const end = world.monotonic() + forMs;
  let [acknowledgedAt, longest] = [world.monotonic(), 0];
  while (world.monotonic() < end) {
    const { ok } = await cluster.until(cluster.append(via, "t", [large], { timeoutMs: 3_000 }));
    longest = Math.max(longest, world.monotonic() - acknowledgedAt);
    if (ok) acknowledgedAt = world.monotonic();
    await world.run(500);
  }
  return longest;
}

const unfitOf = (cluster: BrokerCluster): number[] =>
  cluster.living.filter(({ host }) => host.unfit !== null).map(({ nodeId }) => nodeId);

test("a leader that large packets do not reach gives way, though only one node sends it any", async () => {
  const cluster = await withBadLinks([1, 2, 3], (_, to) => to === 1);
  expect(await longestGap(cluster, 2, 90_000)).toBeLessThan(20_000);
  expect(unfitOf(cluster)).toEqual([1]);
  mock.restore();
  await cluster.world.run(45_000);
  expect(unfitOf(cluster)).toEqual([]);
});

test("it gives way also to a node that has restarted, and must ask it what it leads", async () => {
  let isBad = false;
  const cluster = await withBadLinks([1, 2, 3], (_, to) => isBad && to === 1);
  const replicas = [
    [1, 2, 3],
    [1, 3, 2],
    [1, 2, 3],
  ];
  must(await cluster.until(cluster.broker(1).topics.create({ name: "u", replicas })));
  for (const partition of [0, 1, 2])
    must(await cluster.until(cluster.append(1, "u", ["a"], { partition })));
  await cluster.world.run(3_000);
  isBad = true;
  cluster.node(2).crash();
  await cluster.until(cluster.node(2).start(), 60_000);
  expect(await longestGap(cluster, 2, 50_000)).toBeLessThan(30_000);
});

test("a follower that large packets do not reach is not ready, and the others go on", async () => {
  const cluster = await withBadLinks([1, 2, 3], (_, to) => to === 3);
  expect(await longestGap(cluster, 2, 60_000)).toBeLessThan(1_000);
  expect(unfitOf(cluster)).toEqual([3]);
});

test("one bad link costs nobody his leadership", async () => {
  const cluster = await withBadLinks([1, 2, 3], (from, to) => from === 1 && to === 3);
  expect(await longestGap(cluster, 2, 60_000)).toBeLessThan(1_000);
  expect([unfitOf(cluster), cluster.leaderOf("t")?.nodeId]).toEqual([[], 1]);
});

test("a bad line between two regions costs nobody at home his leadership", async () => {
  const regions = ["a", "a", "b", "b"];
  const isBad = (from: number, to: number) => regions[from - 1] !== regions[to - 1];
  const cluster = await withBadLinks([1, 2, 4], isBad, regions);
  expect(await longestGap(cluster, 1, 15_000)).toBeLessThan(1_000);
  expect([unfitOf(cluster), cluster.leaderOf("t")?.nodeId]).toEqual([[], 1]);
});

test("a leader whose own line is bad gives way, though most links carry nothing large", async () => {
  const regions = ["a", "a", "a", "b", "b"];
  const cluster = await withBadLinks([1, 2, 3], (from) => from === 1, regions);
  expect(await longestGap(cluster, 2, 25_000)).toBeLessThan(20_000);
  expect(unfitOf(cluster)).toEqual([1]);
});

test("of two voters, the one that large packets do not reach stays the leader: nobody could send it his appends", async () => {
  const cluster = await withBadLinks([1, 3], (_, to) => to === 1);
  await longestGap(cluster, 2, 15_000);
  expect([unfitOf(cluster), cluster.leaderOf("t")?.nodeId]).toEqual([[1], 1]);
  await cluster.world.run(5_000);
  expect(await longestGap(cluster, 1, 10_000)).toBeLessThan(1_000);
});
