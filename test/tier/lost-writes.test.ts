// A single node's disk loses the entry that named an object, when it has let go of that object's records already.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { splitBatches } from "../../src/records/batch-layout.ts";
import { visibleBatches } from "../../src/broker/visible-batches.ts";
import { granted, refuse } from "../../src/errors.ts";
import { entryKinds } from "../../src/journal/journal.ts";
import { Levels } from "../../src/levels.ts";
import { healthSamples } from "../../src/monitoring/node-samples.ts";
import { Partition } from "../../src/partition/partition.ts";
import { valuesIn } from "../broker/batches.ts";
import { at, fetchOf } from "../broker/requests.ts";
import { beginTransaction } from "../mirror/sites.ts";
import { place, TieredSite } from "./tiered-site.ts";

setDefaultTimeout(120_000);

/** Loses the last change of the manifest, and all writes behind it. */
function loseLastChange(site: TieredSite): void {
  const [machine] = site.machines;
  machine.kill();
  const flushes = machine.store.flushes();
  const first = flushes.findLastIndex(({ heads }) =>
    heads.some(({ log, kind }) => log === 1 && kind === entryKinds.command),
  );
  for (const flush of flushes.slice(first)) flush.garble();
  site.restartAll();
}

/** One object, whose records stay on the disk too. */
function uploaded(): TieredSite {
  const site = new TieredSite(1, 1, { "local.retention.bytes": "-2" });
  site.fill(11);
  site.until("an object is named", () => site.broker.metrics()["tier_objects"] === 1);
  // The last write alone would pass for one that was cut off.
  site.fill(2);
  return site;
}

test("an object outlives the loss of its entry, if the disk has let go of its records", () => {
  using site = new TieredSite(1, 1, { "remote.storage.enable": "false" });
  site.fill(6);
  // Until the records lie in a segment.
  for (const _ of [1, 2]) {
    site.restartAll();
    site.fill(1);
    site.run(5_000);
  }
  for (const _ of [1, 2]) {
    site.fill(2);
    site.run(3_700_000);
    site.fill(1);
    site.run(20_000);
  }
  site.alter({ "remote.storage.enable": "true" });
  site.untilEvicted();
  site.run(120_000);
  const last = [...site.eu.objects.keys()].slice(-2);
  loseLastChange(site);
  expect(site.await(site.read(site.broker, 24))).toMatchObject({ code: "storage_damaged" });
  site.restartAll();
  site.run(3_000);
  expect([...site.eu.objects.keys()]).toEqual(expect.arrayContaining(last));
  expect(site.faults.join()).toContain("may hold the last copy");
  site.await(site.deleteBefore(site.broker, 28));
  site.until("it goes with its records", () => !site.eu.objects.has(last[0]));
});

test("an object from before a restore stays until the log start has passed all of it", () => {
  using site = new TieredSite(1, 1);
  const [machine] = site.machines;
  site.fill(1);
  site.untilEvicted();
  machine.backUp();
  site.eu.mode = "down";
  site.fill(4);
  site.eu.mode = "healthy";
  site.untilEvicted();
  const last = [...site.eu.objects.keys()].slice(-2);
  machine.kill();
  machine.replaceFolder(machine.copies.at(-1)!);
  site.restartAll();
  site.alter({ "remote.log.copy.disable": "true" });
  site.fill(4);
  site.await(site.deleteBefore(site.broker, 4));
  site.run(3_000);
  expect([...site.eu.objects.keys()]).toEqual(last);
  site.await(site.deleteBefore(site.broker, 10));
  site.restartAll();
  site.until("it goes", () => site.keys === 0);
});

test("an object whose records the log has too goes, but not while cleanup is held", () => {
  using site = uploaded();
  const [key] = site.eu.objects.keys();
  loseLastChange(site);
  site.run(3_000);
  expect(site.broker.warnings().join()).toContain("tiering delete nothing");
  expect(site.eu.objects.has(key)).toBe(true);
  site.restartAll();
  site.until("it goes", () => !site.eu.objects.has(key));
});

test("a read that fails on the disk does not make an object a last copy", () => {
  using site = uploaded();
  const [key] = site.eu.objects.keys();
  loseLastChange(site);
  site.alter({ "remote.log.copy.disable": "true" });
  using failing = spyOn(Partition.prototype, "fetch").mockReturnValue(
    refuse("storage_failed", "i/o error"),
  );
  site.restartAll();
  site.run(3_000);
  expect(site.faults.join()).not.toContain("last copy");
  expect(site.eu.objects.has(key)).toBe(true);
  failing.mockRestore();
  site.until("it goes", () => !site.eu.objects.has(key));
});

test("a deleted topic's objects stay while cleanup is held", () => {
  using site = uploaded();
  loseLastChange(site);
  site.await(site.broker.topics.delete("t"));
  site.run(3_000);
  expect(site.keys).toBeGreaterThan(0);
  site.restartAll();
  site.until("they go", () => site.keys === 0);
});

test("offsets that have jumped are no damage to alert on", () => {
  using site = uploaded();
  loseLastChange(site);
  site.restartAll();
  expect(site.offset("latest")).toBeGreaterThan(100_000_000);
  expect(site.broker.warnings()).toEqual([]);
  expect(healthSamples(site.broker)).toContainEqual(
    expect.objectContaining({ name: "rivulet_replicas_with_damage", value: 0 }),
  );
});

/** Two objects, of offsets 0 to 21 and 22 to 27, and one eviction of both. Loses one command, counted from the first "open", and the
 *  state that was saved behind the eviction. */
function evictedWithout(command: number, site = uploaded()): TieredSite {
  site.fill(1);
  site.alter({ "local.retention.bytes": "0" });
  site.untilEvicted();
  site.fill(1);
  const [machine] = site.machines;
  machine.kill();
  const flushes = machine.store.flushes();
  const withKind = (wanted: number) =>
    flushes.filter(({ heads }) => heads.some(({ log, kind }) => log === 1 && kind === wanted));
  const [commands, [eviction]] = [withKind(entryKinds.command), withKind(entryKinds.logStart)];
  for (const flush of [commands[command], ...flushes.slice(flushes.indexOf(eviction) + 1)])
    flush.garble();
  return site;
}

test.each([
  ["the first upload's beginning", 0, 0],
  ["the first object's entry", 1, 0],
  ["the last object's entry", 3, 22],
])("an eviction deletes nothing where %s is lost", (_, command, firstLost) => {
  using site = evictedWithout(command);
  const keys = [...site.eu.objects.keys()];
  // The first start holds cleanup.
  for (const __ of [1, 2]) {
    site.restartAll();
    site.run(5_000);
  }
  expect(site.offset("earliest")).toBe(0);
  expect([...site.eu.objects.keys()]).toEqual(expect.arrayContaining(keys));
  expect(site.faults.join()).toContain("may hold the last copy");
  if (firstLost > 0) expect(site.await(site.read(site.broker, 0))).toBeGreaterThan(0);
  expect(site.await(site.read(site.broker, firstLost))).toMatchObject({
    code: "storage_damaged",
    detail: expect.stringContaining(`offsets ${firstLost} to 27`),
  });
  site.fill(2);
  site.untilEvicted();
  site.await(site.deleteBefore(site.broker, 28));
  site.until("they go with their records", () => !keys.some((key) => site.eu.objects.has(key)));
  expect(site.await(site.read(site.broker, site.offset("latest")! - 1))).toBeNumber();
});

const inLevel3 = () =>
  spyOn(Levels.prototype, "writes").mockImplementation((_, since) => since <= 3);

test("in level 3 a sole voter neither evicts nor uploads, says so, and goes on in level 4", () => {
  using site = uploaded();
  const keys = [...site.eu.objects.keys()];
  {
    using _ = inLevel3();
    site.alter({ "local.retention.bytes": "0" });
    site.run(5_000);
    expect([site.offset("earliestLocal"), [...site.eu.objects.keys()]]).toEqual([0, keys]);
    expect(site.faults.join()).toContain("rivulet cluster upgrade");
  }
  site.untilEvicted();
  site.readAll();
});

test.each(["retention.ms", "retention.bytes"])(
  "in level 3 a sole voter serves what is tiered, and %s deletes also what is not",
  (config) => {
    using site = new TieredSite(1, 1);
    site.fill(11);
    site.untilEvicted();
    using _ = inLevel3();
    site.fill(30);
    site.run(5_000);
    site.readAll();
    const tieredEnd = site.offset("earliestLocal")!;
    site.alter({ [config]: "1" });
    site.run(700_000);
    expect(site.offset("earliest")).toBeGreaterThan(tieredEnd);
  },
);

test("in level 3 three voters upload and evict", () => {
  using _ = inLevel3();
  using site = new TieredSite(1, 3);
  site.fill(3);
  site.untilEvicted();
  site.readAll();
});

test("in level 3 an earlier leader's object outlives the loss of the manifest's beginning", () => {
  using _ = inLevel3();
  // As a partition that had more voters then.
  using _tiers = spyOn(Levels.prototype, "refusal").mockReturnValue(null);
  using site = uploaded();
  site.restartAll();
  evictedWithout(0, site);
  const keys = [...site.eu.objects.keys()];
  for (const __ of [1, 2]) {
    site.restartAll();
    site.run(5_000);
  }
  expect(site.offset("earliest")).toBe(22);
  expect([...site.eu.objects.keys()]).toEqual(expect.arrayContaining(keys));
});

test.each<[string, (batches: Uint8Array[]) => Uint8Array]>([
  ["its first batch", ([first]) => first],
  ["that and 19 bytes", ([first, second]) => Buffer.concat([first, second.subarray(0, 19)])],
  ["its last batch", (batches) => batches.at(-1)!],
])("an object is not judged by a part: %s", (_, partOf) => {
  using site = uploaded();
  const [[key, bytes]] = site.eu.objects;
  site.eu.objects.set(key, partOf(splitBatches(bytes)));
  site.eu.mode = "down";
  loseLastChange(site);
  site.alter({ "remote.log.copy.disable": "true" });
  site.eu.mode = "healthy";
  site.restartAll();
  site.until("it is named", () => site.faults.join().includes("may hold the last copy"));
  expect(site.eu.objects.has(key)).toBe(true);
});

test("an upload that was given up goes, though its garbled index says that it is longer", () => {
  using site = new TieredSite(1, 1);
  const put = site.eu.put.bind(site.eu);
  site.eu.put = (key, bytes) => {
    if (!key.endsWith(".index")) return put(key, bytes);
    site.eu.put = put;
    const index = Buffer.from(bytes).toString();
    return put(key, Buffer.from(index.replace('"position":0', '"position":1')));
  };
  site.fill(1);
  site.untilEvicted();
  site.run(3_000);
  expect(site.faults).toEqual([expect.stringContaining("reads back as other bytes")]);
  expect(site.keys).toBe(2);
});

test.each([0, 100])("nor where the store cuts its index too, at %d bytes", (bytesMax) => {
  using site = uploaded();
  site.eu.mode = "down";
  for (const [key, bytes] of site.eu.objects) site.eu.objects.set(key, bytes.subarray(0, bytesMax));
  loseLastChange(site);
  site.alter({ "remote.log.copy.disable": "true" });
  site.eu.mode = "healthy";
  site.restartAll();
  site.run(5_000);
  expect(site.keys).toBe(2);
  expect(site.faults.join()).toContain("may hold the last copy");
});

test.each([
  ["a replay", 1],
  ["a new replica", 2],
])("an aborted batch stays hidden in the tier though %s has missed it for damage", (_, nodes) => {
  using site = new TieredSite(1, nodes, { "local.retention.bytes": "-2" });
  const [machine] = site.machines;
  for (const outcome of ["abort", "commit"] as const)
    site.await(site.await(beginTransaction(site.broker, outcome))!.end(outcome));
  site.fill(11);
  site.until("an object is named", () => site.broker.metrics()["tier_objects"] === 1);
  site.fill(2);
  const { topicId } = site.broker.controller.state.topic("t")!;
  machine.kill();
  const { replica: log } = machine.replicas().find(({ logId }) => logId === `${topicId}/0`)!;
  const heads = machine.store.flushes().flatMap((flush) => flush.heads);
  machine.store.flip(heads.find((head) => head.log === log && head.kind === entryKinds.data)!);
  site.restartAll();
  site.run(3_000);
  site.await(site.broker.cluster.reassign([{ ...place, nodes: [nodes] }]));
  site.until("it has moved", () => site.broker.controller.state.unsettled === 0);
  site.alter({ "local.retention.bytes": "0" });
  site.untilEvicted();
  const firstValues = () =>
    [0, 2].map((offset) => {
      const read = granted(site.await(site.broker.records.fetch(fetchOf("t", at(0, offset, 1))))!);
      return visibleBatches(granted(read.partitions[0])).flatMap((batch) => valuesIn(batch));
    });
  expect(firstValues()).toEqual([[], ["commit"]]);
  site.restartAll();
  expect(firstValues()).toEqual([[], ["commit"]]);
});
