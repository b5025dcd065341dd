import { expect, test } from "bun:test";
import { manifestFinder } from "../../src/broker/manifest-after-loss.ts";
import { joinBytes } from "../../src/bytes/join.ts";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { logStartDraft } from "../../src/consensus/payload.ts";
import { openFirst, partsOf, partsToStore } from "../../src/consensus/state-parts.ts";
import { entryKinds, type LogEntry, type LogStart } from "../../src/journal/journal.ts";
import type { LogRemains } from "../../src/journal/salvage.ts";
import { encodeCommand } from "../../src/partition/entry-meta.ts";
import { PartitionState } from "../../src/partition/partition-state.ts";
import type { ManifestChange, TierObject } from "../../src/partition/tier-manifest.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import { stampBatch } from "../../src/records/batch-layout.ts";
import { Buckets } from "../../src/tier/buckets.ts";
import { contentOf, parseKey } from "../../src/tier/object-format.ts";
import { systemWorld as world } from "../../src/world.ts";
import { SimulatedBucket } from "../tier/simulated-bucket.ts";
import { transactionalBatch } from "../transactions/writer.ts";
import { Stream } from "../world/random.ts";
import { batchOf } from "./batches.ts";

const logId = "topic/0";
const startAt = (at: number, index = 1): LogStart => ({
  index: logIndex(index),
  prevTerm: term(0),
  offset: offset(at),
});

function batchAt(history: string, baseOffset: number) {
  const batch = batchOf(history);
  stampBatch(batch.bytes, 0, { baseOffset, leaderEpoch: 1 });
  return batch;
}

/** A bucket, and what is left of a log of history "a". */
class Remains {
  readonly bucket = new SimulatedBucket({ sleep: () => Promise.resolve() }, new Stream(1, "b"));
  readonly stores = new Map([["", this.bucket]]);
  readonly #entries: LogEntry[] = [];
  #end = 0;

  /** "a 0-4 2.1": offsets 0 to 3 of history "a", as the first upload of term 2. */
  upload(text: string): Promise<TierObject> {
    const [history, ...numbers] = text.split(/[ .-]/);
    const [firstOffset, end, inTerm, serial] = numbers.map(Number);
    const pages = Array.from({ length: end - firstOffset }, (_, i) =>
      batchAt(history, firstOffset + i),
    ).map(({ bytes }) => bytes);
    const at = { region: "", firstOffset, term: inTerm, writer: history.repeat(16), serial };
    const buckets = Buckets.unclaimed({ world, stores: this.stores, clusterId: () => "c" });
    return buckets.upload(logId, at, contentOf(pages, 0));
  }

  /** The log records that the upload began. */
  async begin(text: string): Promise<TierObject> {
    const object = await this.upload(text);
    const { writer, serial } = parseKey(`/${object.name}.log`)!;
    this.change({ kind: "open", offset: object.firstOffset, upload: { writer, serial } });
    return object;
  }

  async name(text: string): Promise<void> {
    this.change({ kind: "add", object: await this.begin(text) });
  }

  lose(firstOffset: number): void {
    for (const key of this.bucket.objects.keys())
      if (parseKey(key)!.firstOffset === firstOffset) this.bucket.objects.delete(key);
  }

  write(count: number): void {
    for (let i = 0; i < count; i++)
      this.#append({ kind: entryKinds.data, offsetCount: 1, batch: batchAt("a", this.#end) });
  }

  /** A transaction's record, and a hole of one offset behind it. */
  beginBeforeHole(): Partial<LogRemains> {
    const bytes = transactionalBatch("a", { producerId: 7, producerEpoch: 0 }, 0);
    this.#append({ kind: entryKinds.data, offsetCount: 1, batch: privateSlice(bytes) });
    this.write(2);
    return { entries: () => this.#entries.toSpliced(1, 1) };
  }

  evict(mark: { readonly keptFrom?: number } = {}): void {
    const start = { ...startAt(this.#end, this.#entries.length + 1), ...mark };
    this.#append(logStartDraft(start, offset(this.#end)));
  }

  change(change: ManifestChange): void {
    this.#append({ kind: entryKinds.command, meta: encodeCommand({ kind: "tier", change }) });
  }

  /** In the place of all entries. */
  saved(): Partial<LogRemains> {
    const state = new PartitionState();
    for (const entry of this.#entries) state.apply(entry);
    const parts = [...partsToStore(startAt(this.#end, 2), partsOf(state.snapshot()))];
    return { state: () => parts.map(({ bytes }) => bytes), replayAfter: this.#entries.length };
  }

  async find(more: Partial<LogRemains> = {}) {
    const find = manifestFinder({ stores: this.stores, onFault() {} }, world, "c");
    const { copy, doubt, taken, missing } = await find({
      logId,
      logStart: startAt(0),
      lastIndex: logIndex(this.#entries.length),
      lastTerm: term(2),
      nextOffset: offset(this.#end),
      state: null,
      replayAfter: 0,
      wasFreed: false,
      entries: () => this.#entries,
      ...more,
    });
    const state = new PartitionState();
    if (copy !== null) state.restore(openFirst(joinBytes(copy.parts.map((one) => one.bytes))).rest);
    const { manifest, aborted } = state;
    return { doubt, taken: rangesOf(taken), missing: rangesOf(missing), manifest, aborted };
  }

  #append(draft: Partial<LogEntry>): void {
    const place = { index: this.#entries.length + 1, term: 2, baseOffset: this.#end, time: 0 };
    const nothing = { offsetCount: 0, maxTimestamp: -1, meta: null, batch: null };
    this.#entries.push({ ...nothing, ...draft, ...place } as LogEntry);
    this.#end += draft.offsetCount ?? 0;
  }
}

const rangesOf = (objects: readonly TierObject[]): string =>
  objects.map(({ firstOffset, nextOffset }) => `${firstOffset}-${nextOffset}`).join(" ");

async function bucketOf(objects: string, recordsOnDisk = 0): Promise<Remains> {
  const remains = new Remains();
  remains.write(recordsOnDisk);
  for (const text of objects.split(", ")) await remains.upload(text);
  return remains;
}

test.each([
  ["a 0-4 2.1, a 4-8 3.1", 2, "0-4 4-8"],
  ["a 0-2 2.1, a 0-4 2.2, a 4-8 2.3", 0, "0-4 4-8"],
  ["a 0-4 2.1, a 0-2 2.2, a 2-4 2.3, a 4-8 2.4", 0, "0-2 2-4 4-8"],
  ["a 0-4 1.1, a 4-8 2.1", 4, "0-4 4-8"],
  // Nothing is left of "a" that could tell.
  ["b 0-4 2.1", 0, "0-4"],
])("of %s, with %d records on the disk, %s are taken", async (objects, records, taken) => {
  expect(await (await bucketOf(objects, records)).find()).toMatchObject({ doubt: null, taken });
});

test.each([
  ["a 0-4 2.1, b 4-8 2.2", 0, "two leaders"],
  ["a 0-4 3.1, b 4-8 2.2", 0, "uploaded before"],
  ["a 0-4 2.2, a 4-8 2.1", 0, "uploaded before"],
  ["b 0-4 1.1", 0, "earlier term"],
  ["a 0-2 2.1, b 4-8 3.2", 0, "lacks an object"],
  ["b 0-4 2.1", 2, "the disk has other"],
  ["a 0-2 2.1, b 0-4 3.1", 0, "two objects"],
  ["a 0-4 2.1, b 0-4 3.1", 0, "two objects"],
  ["a 0-6 2.1, b 0-4 3.1, b 4-8 3.2", 0, "two objects"],
])("of %s, with %d records on the disk, none is taken: %s", async (objects, records, doubt) => {
  const found = await (await bucketOf(objects, records)).find({ wasFreed: true });
  expect(found).toMatchObject({ doubt: expect.stringContaining(doubt), taken: "", manifest: null });
});

test("an object that was moved may be later than the next", async () => {
  const remains = await bucketOf("a 0-4 3.1, a 4-8 2.2");
  remains.stores.set("eu", new Remains().bucket);
  expect(await remains.find()).toMatchObject({ taken: "0-4 4-8" });
});

test.each([
  ["b 0-4 3.1, b 4-8 3.2", false, ""],
  ["b 0-6 3.1", false, ""],
  ["b 0-4 3.1", true, ""],
  ["a 0-4 3.1", true, "0-4"],
  ["a 4-8 3.1", true, "4-8"],
])("beside a named object, of %s (it is gone: %p) '%s' is taken", async (objects, gone, taken) => {
  const remains = new Remains();
  remains.write(4);
  await remains.name("a 0-4 2.1");
  if (gone) remains.lose(0);
  for (const text of objects.split(", ")) await remains.upload(text);
  expect(await remains.find()).toMatchObject({ taken });
  expect(await remains.find({ ...remains.saved(), entries: () => [] })).toMatchObject({ taken });
});

test.each([
  [[0], "0-4"],
  [[0, 4], "0-4 4-8"],
  [[4], ""],
])("named objects at %p that are not listed stay named", async (lost, missing) => {
  const remains = new Remains();
  remains.write(8);
  for (const text of ["a 0-4 2.1", "a 4-8 2.2"]) await remains.name(text);
  for (const firstOffset of lost) remains.lose(firstOffset);
  const manifest = { startOffset: 0, objects: [{ firstOffset: 0 }, { firstOffset: 4 }] };
  expect(await remains.find()).toMatchObject({ missing, manifest });
});

test.each([
  ["is not listed", "a 4-8 2.2", 4],
  ["is in doubt", "b 0-8 2.1", 4],
])("a sweep has no reason to delete an upload that %s", async (_, other, originOffset) => {
  const remains = await bucketOf(other, 4);
  await remains.begin("a 0-4 2.1");
  if (other.startsWith("a")) remains.lose(0);
  const { manifest } = await remains.find({ logStart: startAt(4, 5), wasFreed: true });
  expect(manifest).toMatchObject({ originOffset, uploads: [] });
});

test("objects that were cleared do not come back, and are still swept", async () => {
  const remains = new Remains();
  remains.write(4);
  await remains.name("a 0-4 2.1");
  remains.evict();
  remains.change({ kind: "clear" });
  const cleared = { taken: "", manifest: { originOffset: 0, startOffset: 4, objects: [] } };
  expect(await remains.find()).toMatchObject(cleared);
  expect(await remains.find(remains.saved())).toMatchObject(cleared);
});

test("the state that is saved with a manifest has aborted what was open at a hole", async () => {
  const remains = new Remains();
  const left = remains.beginBeforeHole();
  remains.change({ kind: "open", offset: 0, upload: { writer: "a".repeat(16), serial: 1 } });
  const { aborted } = await remains.find(left);
  expect(aborted.all).toEqual([{ producerId: 7, firstOffset: 0, markerOffset: 1 }]);
});

test("an object whose entry is lost before its eviction is taken, and those before it stay", async () => {
  const remains = new Remains();
  remains.write(8);
  await remains.name("a 0-4 2.1");
  await remains.begin("a 4-8 2.2");
  remains.evict({ keptFrom: 0 });
  const found = await remains.find();
  expect(found).toMatchObject({ doubt: null, taken: "4-8", missing: "" });
  expect(rangesOf(found.manifest!.objects)).toBe("0-4 4-8");
});

test.each([
  ["is gone too", "", "0-4 4-8"],
  ["may be in the bucket", "a 4-6 2.2", "0-4"],
])("behind a missing object, one whose entry is lost %s", async (_, listed, missing) => {
  const remains = new Remains();
  remains.write(8);
  await remains.name("a 0-4 2.1");
  remains.evict({ keptFrom: 0 });
  remains.lose(0);
  if (listed !== "") await remains.upload(listed);
  remains.write(4);
  await remains.name("a 8-12 2.3");
  expect(await remains.find()).toMatchObject({ taken: "", missing });
});

test("an index that ends where its object begins is refused: the run of objects would be a ring", async () => {
  const remains = new Remains();
  const { name } = await remains.upload("a 1-3 1.1");
  const key = `c/${logId}/${name}.index`;
  const index = Buffer.from(remains.bucket.objects.get(key)!).toString();
  remains.bucket.objects.set(key, Buffer.from(index.replace('"nextOffset":3', '"nextOffset":1')));
  expect(await remains.find().catch(String)).toContain(`${key}: it ends at offset 1`);
});
