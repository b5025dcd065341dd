// What a node tells of a partition's leader, when its own replica knows none.

import { expect, test } from "bun:test";
import { LeaderFinder, type FinderParts } from "../../src/broker/leader-finder.ts";
import { systemWorld as world } from "../../src/world.ts";
import { BrokerCluster } from "./broker-cluster.ts";

test("a node does not name itself as the leader on another's word, which may be from before it stepped down", () => {
  const finder = new LeaderFinder({ world, assignments: { nodeId: 8 } } as FinderParts, "log");
  finder.moved(7, 9);
  expect(finder.known()).toBe(9);
  finder.moved(9, 8);
  expect(finder.known()).toBeNull();
});

/** At a node without a replica. The only replica is on node 2, which knows no leader until `peer` says so. */
async function withoutReplica() {
  const cluster = await BrokerCluster.of(1);
  const peer = { leader: 0, isReached: true };
  const assignments = {
    nodeId: 1,
    of: () => [{ nodeId: 2 }],
    nodesToAsk: () => [2],
    nameOf: String,
  };
  const parts = {
    world: cluster.world,
    assignments,
    shutdown: { isOver: false },
    peers: { ask: () => Promise.resolve({ ok: true, leader: peer.leader }) },
    reachable: () => peer.isReached,
    open: () => null,
  };
  return { cluster, peer, finder: new LeaderFinder(parts as unknown as FinderParts, "log") };
}

test("one short search does not make a partition offline, but many do", async () => {
  const { cluster, finder } = await withoutReplica();
  await cluster.until(finder.find(1_000));
  await cluster.world.run(20_000);
  expect(finder.offline()).toBeNull();
  for (let i = 0; i < 9; i++) await cluster.until(finder.find(1_000));
  expect(finder.offline()).toMatchObject({ code: "not_leader_or_follower" });
});

test("a node without a replica finds out by itself that a partition is led again", async () => {
  const { cluster, peer, finder } = await withoutReplica();
  await cluster.until(finder.find(10_000));
  await cluster.world.run(60_000);
  expect(finder.leaderless).toBe(true);
  peer.leader = 2;
  await cluster.world.run(6_000);
  expect(finder.offline()).toBeNull();
});

test("searches without a majority end with their callers, and do not count once it is back", async () => {
  const { cluster, peer, finder } = await withoutReplica();
  peer.isReached = false;
  await cluster.until(finder.find(30_000));
  const { searches } = finder;
  await cluster.world.run(60_000);
  expect([finder.leaderless, finder.searches]).toEqual([true, searches]);
  peer.isReached = true;
  expect(finder.offline()).toBeNull();
});
