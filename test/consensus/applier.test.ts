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

test("nothing is looked for in place of the damaged state of a replica that is removed", async () => {
  const damage = new Fault("storage_damaged", "The state is damaged");
  const journal = {
    state: () => ({ snapshotIndex: 5, logStart: { index: 1 }, cleaned: { index: 0 } }),
    readState: () => Promise.reject(damage),
  };
  const parts = { journal, machine: { restore: () => null } };
  const applier = new Applier(parts as unknown as ApplierParts);

  const loading = applier.load().catch((error: unknown) => error);
  applier.stop(new Fault("shutting_down", "The replica was removed"));

  expect(await loading).toBe(damage);
});
