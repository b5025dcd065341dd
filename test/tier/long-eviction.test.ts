// Local retention is lowered when much is tiered already. Whole nodes in virtual time.

import { expect, setDefaultTimeout, test } from "bun:test";
import { entryKinds } from "../../src/journal/journal.ts";
import { TieredSite } from "./tiered-site.ts";

setDefaultTimeout(120_000);

test("the disk is freed of many objects although one read in fifty fails", () => {
  using site = new TieredSite(1, 1, { "local.retention.bytes": "-2" });
  site.fill(450);
  site.until("thirty objects are tiered", () => site.keys > 60);
  const get = site.eu.get.bind(site.eu);
  let reads = 0;
  site.eu.get = (...asked) =>
    ++reads % 50 === 0 ? Promise.reject(new Error("SlowDown")) : get(...asked);
  site.alter({ "local.retention.bytes": "0" });
  site.run(5_000);
  expect(site.offset("earliestLocal")).toBe(900);
  site.eu.get = get;
  site.readAll();
});

test("the disk is freed although the batch is damaged there at which a step would end", () => {
  using site = new TieredSite(1, 1, {
    "local.retention.bytes": "-2",
    "remote.storage.enable": "false",
  });
  const batchesPerObject = 12;
  site.fill(10 * batchesPerObject);
  // A round during the writes would upload smaller objects.
  site.alter({ "remote.storage.enable": "true" });
  site.until("ten objects are named", () => site.broker.metrics()["tier_objects"] === 10);
  const [machine] = site.machines;
  machine.kill();
  const heads = machine.store.flushes().flatMap((flush) => flush.heads);
  const batches = heads.filter(({ log, kind }) => log === 1 && kind === entryKinds.data);
  expect(machine.store.flip(batches[8 * batchesPerObject])).toBe(true);
  site.restartAll();
  site.alter({ "local.retention.bytes": "0" });
  site.untilEvicted();
  site.readAll();
});
