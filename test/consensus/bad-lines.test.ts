// Groups behind lines on which heartbeats pass and large packets take long, or never arrive; in virtual time.

import { afterEach, expect, mock, setDefaultTimeout, spyOn, test } from "bun:test";

import { TestCluster } from "./cluster.ts";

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
  readonly to: number;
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
    if (peer !== to || bytes < large.length) return send(peer, lane, packet);
    held.count += 1;
    const faults = cluster.network.faults(from, to);
    const { delay } = faults;
    faults.delay = { minMs: delayMs, maxMs: delayMs };
    const sent = send(to, lane, packet);
    faults.delay = delay;
    if (delayMs > 5_250) cluster.world.setTimer(5_250, () => transport.breakLane(to, lane));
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
