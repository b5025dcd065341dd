// The applier of a replica that is removed while its state is being read.

import { expect, test } from "bun:test";

import { assert } from "../../src/assert.ts";
import { Applier, type ApplierParts } from "../../src/consensus/applier.ts";
import { Fault } from "../../src/errors.ts";

test("load() ends with the reason of the stop, and asks the journal nothing more", async () => {
  const removed = new Fault("shutting_down", "The replica was removed");
  const journal = {
    state() {
      assert(applier.stopped === null, "The replica is not in the journal");
      return { snapshotIndex: 5, logStart: { index: 1 }, cleaned: { index: 0 } };
    },
    readState: () => Promise.resolve(null),
  };
  const parts = { journal, machine: { restore: () => null } };
  const applier: Applier = new Applier(parts as unknown as ApplierParts);

  const loading = applier.load().catch((error: unknown) => error);
  applier.stop(removed);

  expect(await loading).toBe(removed);
});
