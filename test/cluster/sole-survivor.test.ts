// Which replica becomes the only voter in a recovery.

import { expect, spyOn, test } from "bun:test";

import { savedStateOf } from "../../src/broker/saved-state.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { obeyOrder, type RecoveryOrder } from "../../src/cluster/recovery-order.ts";
import { offsetsPassedOver } from "../../src/cluster/sole-survivor.ts";
import { createSuccessor } from "../../src/consensus/successor-replica.ts";
import type { Journal } from "../../src/journal/journal.ts";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { SimulatedStore } from "../journal/simulated-store.ts";
import { StillWorld } from "../world/virtual-world.ts";

const openInMemory = () =>
  openJournal({ world: new StillWorld(1), store: createMemoryStore(), slabs: createSlabPool() });

const obey = (journal: Journal, alone: RecoveryOrder["alone"]) =>
  obeyOrder(
    { recovery: 1, alone, stay: null },
    { journal, nodeId: 1 },
    { metadataLost: Uint8Array.of(1), savedStateOf },
  );

test("a recovery goes on with the successor of a replica that could not be dropped", async () => {
  const journal = await openInMemory();
  for (const incarnation of [1, 2]) await createSuccessor(journal, { logId: "g", incarnation });
  await obey(journal, [["g", 2]]);
  const ends = [...journal.replicas()].map(({ nextOffset }) => Number(nextOffset));
  expect(ends).toEqual([0, offsetsPassedOver]);
  await journal.close();
});

test("leader epochs go on far behind those that the lost copies may have reached", async () => {
  const journal = await openInMemory();
  await obey(journal, [["g", 1]]);
  const [{ lastTerm, hardState }] = journal.replicas();
  expect([Number(lastTerm), Number(hardState.term)]).toEqual([100_001, 100_001]);
  await journal.close();
});

test("the logs of a recovery share their flushes, and one search of the journal", async () => {
  const store = new SimulatedStore({ random: () => 0 });
  const journal = await openJournal({ world: new StillWorld(1), store, slabs: createSlabPool() });
  const logIds = Array.from({ length: 300 }, (_, n) => `t/${n}`);
  for (const logId of logIds) journal.createReplica({ logId, incarnation: 1 });
  const alone = logIds.slice(150).map((logId) => [logId, 1] as const);
  const listings = spyOn(journal, "replicas");
  await obey(journal, alone);
  expect(listings.mock.calls.length).toBeLessThan(10);
  const ends = [...journal.replicas()].map((log) => log.configuration && Number(log.lastIndex));
  expect(ends).toEqual(logIds.map((_, n) => (n < 150 ? 0 : 2)));
  expect(store.flushes().length).toBeLessThan(20);
  await journal.close();
});
