// What is believed of a node that has only introduced itself.

import { expect, test } from "bun:test";

import { ClusterState } from "../../src/cluster/cluster-state.ts";
import { PeerList } from "../../src/cluster/peer-list.ts";
import type { Calls } from "../../src/transport/calls.ts";
import { systemWorld } from "../../src/world.ts";

test("whom an introduced node tells of is provisional, and it changes no known node's key", async () => {
  const place = { host: "memory", port: 1 };
  const known = { nodeId: 2, ...place, key: "own", keySince: 1 };
  const told = [2, 8].map((nodeId) => ({ nodeId, ...place, key: "forged", keySince: 2 }));
  const calls = { serve: () => undefined, call: () => Promise.resolve({ head: { peers: told } }) };
  const learnt = Promise.withResolvers<void>();
  const list = new PeerList({
    world: systemWorld,
    nodeId: 1,
    calls: calls as unknown as Calls,
    state: () => new ClusterState(),
    onChange: () => undefined,
    leaderKnown: () => false,
    refresh: () => Promise.resolve(false),
    connected: () => [9],
    known: [known, { nodeId: 9, ...place, provisional: true }],
    set: (peers) => peers.length === 3 && learnt.resolve(),
  });
  await learnt.promise;
  list.close();
  expect(list.peers).toEqual([
    known,
    { nodeId: 9, ...place, provisional: true },
    { nodeId: 8, ...place, key: "forged", provisional: true },
  ]);
});
