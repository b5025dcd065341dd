// What the compactor cannot do is tried again after a pause: without one it would keep the node's only thread for
// itself.

import { expect, test } from "bun:test";
import { Fault } from "../../src/errors.ts";
import { Compactor, type CompactorParts } from "../../src/journal/compactor.ts";
import { ReplicaLog } from "../../src/journal/replica-log.ts";
import { localReplicaId } from "../../src/quantities.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

test("segments that cannot be opened are tried again every five seconds", async () => {
  const world = new VirtualWorld(1);
  let opened = 0;
  const open = (): Promise<never> => {
    opened += 1;
    // Without the pause nothing else would ever run.
    if (opened > 100) return new Promise(() => undefined);
    return Promise.reject(new Fault("storage_failed", "The Worker has failed"));
  };
  const log = new ReplicaLog(localReplicaId(1), {
    logId: "a/0",
    incarnation: 1,
    configuration: null,
  });
  log.sealedIndex = 1;
  const parts = {
    world,
    segments: { open },
    files: { full: () => [] },
    table: { logs: new Map([[1, log]]), reserved: new Set() },
  } as unknown as CompactorParts;
  const compactor = new Compactor(parts);
  compactor.wake();
  await world.run(12_000);
  expect(opened).toBe(3);
  expect(compactor.troubles()).toEqual(["The Worker has failed"]);
  // Each saved state and each cut wakes it: none may begin a round of tries of its own.
  for (let i = 0; i < 10; i++) {
    compactor.wake();
    await world.run(100);
  }
  opened = 0;
  await world.run(12_000);
  expect(opened).toBe(2);
});
