// Which replica becomes the only voter in a recovery.

import { expect, test } from "bun:test";

import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { makeSoleVoter, offsetsPassedOver } from "../../src/cluster/sole-survivor.ts";
import { createSuccessor } from "../../src/consensus/successor-replica.ts";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { openJournal } from "../../src/journal/open-journal.ts";
import { StillWorld } from "../world/virtual-world.ts";

test("a recovery goes on with the successor of a replica that could not be dropped", async () => {
  const journal = await openJournal({
    world: new StillWorld(1),
    store: createMemoryStore(),
    slabs: createSlabPool(),
  });
  for (const incarnation of [1, 2]) await createSuccessor(journal, { logId: "g", incarnation });
  await makeSoleVoter(journal, {
    logId: "g",
    replica: { nodeId: 1, incarnation: 2 },
    records: true,
  });
  const ends = [...journal.replicas()].map(({ nextOffset }) => Number(nextOffset));
  expect(ends).toEqual([0, offsetsPassedOver]);
  await journal.close();
});
