// What is believed of the peers that another node tells of.

import { expect, test } from "bun:test";

import type { ClusterState } from "../../src/cluster/cluster-state.ts";
import { PeerList } from "../../src/cluster/peer-list.ts";
import type { Calls } from "../../src/transport/calls.ts";
import type { Peer } from "../../src/transport/transport.ts";
import { systemWorld } from "../../src/world.ts";

const place = { host: "memory", port: 1 };

/** Node 9 tells, and is the only one that is reached. */
async function listAfter({ known, told }: Record<"known" | "told", readonly Peer[]>) {
  const call = () => Promise.resolve({ head: { peers: told } });
  const calls = { call, serve: () => undefined } as unknown as Calls;
  const parts = { world: systemWorld, nodeId: 1, calls, connected: () => [9] };
  const list = new PeerList({ ...parts, set: () => undefined });
  list.open(known);
  await list.ask();
  return list;
}

test("whom an introduced node tells of is provisional, and it changes no known node's key", async () => {
  const known: Peer[] = [
    { nodeId: 2, ...place, key: "own", keySince: 1 },
    { nodeId: 9, ...place, provisional: true },
  ];
  const told = [2, 8].map((nodeId) => ({ nodeId, ...place, key: "forged", keySince: 2 }));
  expect((await listAfter({ known, told })).peers).toEqual([
    ...known,
    { nodeId: 8, ...place, key: "forged", provisional: true },
  ]);
});

test("a member's answer takes no peer away, and moves only those that are not reached", async () => {
  const known = [2, 3, 9].map((nodeId) => ({ nodeId, ...place }));
  const told = [3, 9].map((nodeId) => ({ nodeId, ...place, port: 2 }));
  expect((await listAfter({ known, told })).peers).toEqual([known[0], told[0], known[2]]);
});

test.each([
  { removed: 9, isCurrent: true, keys: ["own"] },
  { removed: 9, isCurrent: false, keys: ["told", "told"] },
  { removed: 7, isCurrent: true, keys: ["told", "told"] },
])("a removed node's word ends with current metadata: %j", async ({ removed, isCurrent, keys }) => {
  const told = [2, 8].map((nodeId) => ({ nodeId, ...place, key: "told", keySince: 2 }));
  const list = await listAfter({ known: [], told });
  const nodes = new Map([[2, { nodeId: 2, peer: place, key: "own", keySince: 1 }]]);
  const refreshed = Promise.resolve(isCurrent);
  list.follow({
    state: () => ({ nodes, removedNodes: new Map([[removed, {}]]) }) as unknown as ClusterState,
    onChange: () => undefined,
    leaderKnown: () => true,
    refresh: () => refreshed,
  });
  await refreshed;
  list.close();
  expect(list.peers.map(({ key }) => key)).toEqual([...keys]);
});
