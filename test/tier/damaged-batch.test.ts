// A batch is damaged on the only replica's disk before its upload. Whole nodes in virtual time.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { entryKinds } from "../../src/journal/journal.ts";
import { Partition } from "../../src/partition/partition.ts";
import { batchOf } from "../broker/batches.ts";
import { place, TieredSite } from "./tiered-site.ts";

setDefaultTimeout(120_000);

/** Eight batches of two records, written a moment ago, of which those are damaged. Tiering begins then. */
function damaged(
  batches: readonly number[],
  configs: Record<string, string> = {},
  write = (site: TieredSite, timestamp: number) => site.write(site.broker, timestamp),
): TieredSite {
  const site = new TieredSite(1, 1, { ...configs, "remote.storage.enable": "false" });
  const [machine] = site.machines;
  const now = Math.floor(site.broker.internals.host.clock.now());
  for (let i = 0; i < 8; i++) site.await(write(site, now + 2 * i));
  machine.kill();
  const heads = machine.store.flushes().flatMap((flush) => flush.heads);
  const data = heads.filter(({ log, kind }) => log === 1 && kind === entryKinds.data);
  for (const at of batches) expect(machine.store.flip(data[at])).toBe(true);
  site.restartAll();
  site.alter({ "remote.storage.enable": "true" });
  return site;
}

/** For each batch its first offset, or the range that its refusal names. */
const readEach = (site: TieredSite) =>
  Array.from({ length: 8 }, (_, at) => {
    const read = site.await(site.read(site.broker, 2 * at))!;
    if (typeof read === "number") return 2 * at;
    return `${read.code} ${/offsets (\d+ to \d+)/.exec(read.detail)?.[1]}`;
  });

const lost = (range: string) => `storage_damaged ${range}`;

test.each([
  [[0], [lost("0 to 1"), 2, 4, 6, 8, 10, 12, 14]],
  [
    [2, 3, 6],
    [0, 2, lost("4 to 7"), lost("4 to 7"), 8, 10, lost("12 to 13"), 14],
  ],
])("uploads go on past damage in batches %j, and reads of it name its offsets", (at, wanted) => {
  using site = damaged(at);
  site.untilEvicted();
  expect(readEach(site)).toEqual(wanted);
  site.restartAll();
  expect(readEach(site)).toEqual(wanted);
  expect(site.offset("earliest")).toBe(0);
});

test("what can be read is uploaded, though the journal names all the rest of its segment as damaged", () => {
  using site = damaged([1, 2, 7]);
  const fetch = Reflect.get(Partition.prototype, "fetch");
  using _ = spyOn(Partition.prototype, "fetch").mockImplementation(async function (
    this: Partition,
    from,
  ) {
    const read = await fetch.call(this, from);
    return read.ok ? read : { ...read, members: { ...read.members, nextOffset: 16 } };
  });
  site.untilEvicted();
  const hole = lost("2 to 5");
  expect(readEach(site)).toEqual([0, hole, hole, 6, 8, 10, 12, lost("14 to 15")]);
});

test("damage stays on the disk for local.retention.ms, and then hinders no search behind it", () => {
  using site = damaged([2], { "local.retention.bytes": "-2", "local.retention.ms": "20000" });
  site.run(15_000);
  expect(site.offset("earliestLocal")).toBe(0);
  site.untilEvicted();
  expect(site.faults.join()).toContain("offsets 4 to 5");
  const searches = [4, 8].map((of) => ({
    ...place,
    at: { timestamp: site.acknowledged.get(of)! },
  }));
  expect(site.await(site.broker.records.listOffsets(searches))).toMatchObject([
    { code: "storage_damaged" },
    { offset: 8 },
  ]);
});

test("without a local retention it stays for retention.ms, and then uploads and retention go on", () => {
  using site = damaged([2], { "local.retention.bytes": "-2", "retention.ms": "20000" });
  site.run(15_000);
  expect(site.offset("earliestLocal")).toBe(0);
  const now = Math.floor(site.broker.internals.host.clock.now());
  for (let i = 0; i < 12; i++) site.await(site.write(site.broker, now + 2 * i));
  site.run(10_000);
  expect(site.offset("latestTiered")).toBeGreaterThan(16);
  expect(site.offset("earliest")).toBeGreaterThan(5);
  site.deleted.asked = 16;
  site.readAll();
});

test("it stays as long before a batch without a timestamp, and no longer", () => {
  const configs = { "local.retention.bytes": "-2", "local.retention.ms": "20000" };
  using site = damaged([0], configs, async ({ broker }) => {
    const appends = [{ ...place, batch: batchOf({ value: "a", timestamp: -1 }) }];
    await broker.records.produce({ acks: "all", timeoutMs: 3_000, trusted: false, appends });
  });
  site.run(15_000);
  expect(site.offset("earliestLocal")).toBe(0);
  site.untilEvicted();
});
