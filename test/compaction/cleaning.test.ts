// Compaction in one journal: its rules one by one, then random histories beside the model. SEEDS=N runs more of them.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { randomBytes } from "node:crypto";
import { constants, zstdCompressSync } from "node:zlib";
import { withDate, type TombstoneDate } from "../../src/journal/cleaning/cleaned.ts";
import { OffsetMap } from "../../src/journal/cleaning/offset-map.ts";
import { firstWholeIndex, isCleaned } from "../../src/journal/journal.ts";
import { blockInPlaceOf } from "../../src/journal/lost-entries.ts";
import { logIndex, offset, offsetsSkipped, term } from "../../src/quantities.ts";
import { writeEmptyBatch } from "../../src/records/batch-builder.ts";
import {
  batchHeaderBytes,
  bytesBeforeLength,
  field,
  nextOffsetAt,
  stampCrc,
  stampMaxTimestamp,
} from "../../src/records/batch-layout.ts";
import { Stream } from "../world/random.ts";
import { keyedBatch, KeyedLog, markerBatch, type Pair } from "./keyed-log.ts";

setDefaultTimeout(120_000);

test("the newest record of each key stays, and nothing without a key", () => {
  const log = new KeyedLog();
  log.put(["a", "1"], ["", "empty"], [null, "none"], ["b", "1"], ["a", "2"]);
  log.put(["b", ""]);
  expect(log.clean()).toEqual([1, 4, 5]);
  log.check();
});

test("a tombstone stays for delete.retention.ms after the first pass over it, across restarts", () => {
  const log = new KeyedLog();
  const policy = { tombstoneMs: 10_000 };
  log.put(["a", "1"], ["a", null], ["b", "1"]);
  log.time.run(60_000);
  expect(log.clean(policy)).toEqual([1, 2]);
  log.time.run(6_000);
  log.put(["b", null], ["c", "1"]);
  expect(log.clean(policy)).toEqual([1, 3, 4]);
  log.crash();
  log.time.run(6_000);
  expect(log.clean(policy)).toEqual([3, 4]);
  log.time.run(6_000);
  expect(log.clean(policy)).toEqual([4]);
});

test("the last record stays, whatever it is, until another one follows", () => {
  const log = new KeyedLog();
  log.put(["a", "1"], ["a", null]);
  expect(log.clean({ tombstoneMs: 0 })).toEqual([1]);
  log.append([keyedBatch([["b", "1"]], { timestamp: 1, producer: 7 }), markerBatch(7, "abort")]);
  expect(log.clean({ tombstoneMs: 0 })).toEqual([3]);
});

test("records younger than min.compaction.lag.ms neither go nor replace others", () => {
  const log = new KeyedLog();
  log.put(["a", "1"], ["a", "2"]);
  log.time.run(20_000);
  log.put(["a", "3"], ["a", "4"]);
  expect(log.clean({ lagMsMin: 10_000 })).toEqual([1, 2, 3]);
  log.time.run(10_000);
  expect(log.clean({ lagMsMin: 10_000 })).toEqual([3]);
});

test("a log is due by its dirty ratio, or after max.compaction.lag.ms; few bytes wait for more", () => {
  const log = new KeyedLog();
  const policy = { dirtyRatioMin: 0.5, lagMsMax: 30_000, fewBytesWaitMs: 5_000 };
  log.put(["a", "1"], ["large", "x".repeat(2_000)], ["a", "2"]);
  expect(log.clean(policy)).toEqual([0, 1, 2]);
  log.time.run(5_000);
  expect(log.clean(policy)).toEqual([1, 2]);
  log.put(["a", "3"]);
  log.time.run(20_000);
  expect(log.clean(policy)).toEqual([1, 2, 3]);
  log.time.run(10_000);
  expect(log.clean(policy)).toEqual([1, 3]);
});

test("a replicated log has a pass in each half of delete.retention.ms, not more", () => {
  const log = new KeyedLog();
  const policy = { dirtyRatioMin: 1, tombstoneMs: 20_000, lagMsMin: 30_000, isReplicated: true };
  log.put(["a", "1"], ["b", "1"]);
  log.clean();
  const times: number[] = [];
  while (times.length < 4 && log.state.nextOffset < 100) {
    log.append([keyedBatch([["a", "2"]], { timestamp: log.world.now() })]);
    log.time.run(1_000);
    if (log.wait(log.pass(policy))) times.push(log.world.now());
  }
  expect(times).toHaveLength(4);
  for (let i = 1; i < 4; i++) expect(times[i] - times[i - 1]).toBeWithin(9_500, 12_000);
});

test("retention by age reaches into a cleaned block", () => {
  const log = new KeyedLog();
  for (const timestamp of [10, 20, 30])
    log.append([keyedBatch([[`k${timestamp}`, "v"]], { timestamp })]);
  log.clean();
  const keep = { timestampMin: 25, bytesMax: null };
  const start = log.wait(log.journal.retentionPoint(log.replica, keep, logIndex(4)));
  expect(start).toMatchObject({ index: 1, offset: 2 });
});

test.each([
  ["compaction has been at it", -1, true],
  ["it has the time of its append, as in a restored topic or a mirror", 20, false],
])(
  "retention keeps a jump of offsets until a record behind it goes: %s",
  (_, timestamp, cleans) => {
    const log = new KeyedLog();
    const put = (key: string, at: number) =>
      log.append([keyedBatch([[key, "v"]], { timestamp: at })]);
    const startAt = (timestampMin: number) =>
      log.wait(
        log.journal.retentionPoint(log.replica, { timestampMin, bytesMax: null }, logIndex(9)),
      )?.offset;
    const jump = new Uint8Array(batchHeaderBytes);
    writeEmptyBatch(jump, offsetsSkipped);
    stampMaxTimestamp(jump, 0, timestamp);
    put("old", 10);
    log.append([jump]);
    if (cleans) log.wait(log.pass({ stableOffset: log.state.nextOffset }));
    expect(startAt(25)).toBe(offset(1));
    put("new", 30);
    expect([startAt(25), startAt(35)]).toEqual([offset(1), offset(offsetsSkipped + 2)]);
  },
);

test.each([
  ["a file that is emptied", 0],
  ["the end of an old block", 1],
])("retention leaves the offsets of young records that were replaced in %s", (_, olds) => {
  const log = new KeyedLog();
  const put = (key: string, bytes: number, timestamp: number) =>
    log.append([keyedBatch([[key, "x".repeat(bytes)]], { timestamp })]);
  const startAt = (timestampMin: number) =>
    log.wait(log.journal.retentionPoint(log.replica, { timestampMin, bytesMax: null }, logIndex(9)))
      ?.offset ?? 0;
  if (olds > 0) put("old", 1, 10);
  for (const timestamp of [30, 40, 50]) {
    put("hot", 300_000, timestamp);
    log.clean();
    expect(startAt(20)).toBe(olds);
  }
  expect(startAt(45)).toBe(olds + 2);
  log.check();
});

test("a record without a timestamp grows old beside a key that is written again and again", () => {
  const [log, minute] = [new KeyedLog(), 60_000];
  log.append([
    keyedBatch([["untimed", "v"]], { timestamp: -1 }),
    keyedBatch([["hot", "v"]], { timestamp: minute }),
  ]);
  for (const minutes of [40, 80, 120]) {
    log.append([keyedBatch([["hot", "v"]], { timestamp: minutes * minute })]);
    log.clean();
  }
  const startAt = (timestampMin: number) =>
    log.wait(
      log.journal.retentionPoint(log.replica, { timestampMin, bytesMax: null }, logIndex(5)),
    );
  expect(startAt(minute)).toBeNull();
  // A group may stand at a record that was replaced, and is still young.
  expect(startAt(39 * minute)).toBeNull();
  expect(startAt(61 * minute)).toMatchObject({ offset: 3 });
  expect(startAt(121 * minute)).toMatchObject({ offset: 5 });
  log.check();
});

test("only files in which something dies are written again", () => {
  const log = new KeyedLog();
  const written = () => log.journal.metrics()["compaction_bytes_written"];
  // Enough for a file of its own, which no merge takes.
  log.put(["stays", "x".repeat(8_400_000)]);
  log.put(["a", "1"]);
  log.clean();
  const before = written();
  log.put(["a", "2"]);
  expect(log.clean()).toEqual([0, 2]);
  expect(written() - before).toBeLessThan(200);
  log.crash();
  log.check();
});

test("an old segment does not stand in for a cleaned one that is lost", () => {
  const log = new KeyedLog();
  log.put(["a", "secret"], ["large", "x".repeat(500)]);
  log.clean();
  const old = log.store.segments.files.copy();
  log.put(["a", null], ["b", "1"]);
  expect(log.clean({ tombstoneMs: 0 })).toEqual([1, 3]);
  const { files } = log.store.segments;
  const holdsFirst = (of: typeof files) =>
    of.list().findLast((name) => of.open(name)!.block(1)?.firstIndex === 1)!;
  files.remove([holdsFirst(files)]);
  // As if it had stayed for the sake of other logs in it.
  const [reader, writer] = [old.open(holdsFirst(old))!, files.create(holdsFirst(old))];
  writer.block(reader.block(1)!, reader.block(1)!, reader.witness(1)!);
  writer.finish(reader.head());
  log.crash();
  expect(() => log.pages()).toThrow("no segment has them");
});

test("a cleaned segment that is lost does not take the records behind it along", () => {
  const log = new KeyedLog();
  for (const key of "aabcdefg") log.put([key, "1"]);
  log.clean({ endIndex: 4 });
  const { files } = log.store.segments;
  files.remove(files.list().slice(-1));
  log.crash();
  log.time.run(3_000);
  expect(log.state.damage).toMatchObject([{ baseOffset: 0, offsetCount: 3 }]);
  const start = { index: logIndex(4), offset: offset(3), prevTerm: term(1) };
  log.wait(log.journal.trim(log.replica, start));
  expect(log.clean()).toEqual([3, 4, 5, 6, 7]);
});

test("sealing and deletion go on while a pass stands between two steps", () => {
  const log = new KeyedLog();
  log.put(["a", "1"], ["a", "2"]);
  const { segments } = log.store;
  const begun = Promise.withResolvers<void>();
  const clean = segments.clean.bind(segments);
  segments.clean = (job, turn) =>
    clean(job, (told) => (told ? new Promise(() => begun.resolve()) : turn(told)));
  void log.pass();
  log.wait(begun.promise);
  for (let count = 0; count < 100; count++) log.put(["b", "1"]);
  log.time.run(5_000);
  expect(log.wait(segments.spans(0)).at(-1)!.lastIndex).toBeGreaterThan(50);
  const start = { index: logIndex(101), prevTerm: term(1), offset: offset(101) };
  log.wait(log.journal.trim(log.replica, start));
  log.time.run(5_000);
  expect(log.wait(segments.spans(0)).filter(({ lastIndex }) => lastIndex < 101)).toEqual([]);
});

/** A pass fails once it has written up to the index. Then the log's first segment is lost. */
function loseAmidPass(log: KeyedLog, index: number): void {
  const { segments } = log.store;
  const clean = segments.clean.bind(segments);
  segments.clean = (job, turn) =>
    clean(job, async (told) => {
      await turn(told);
      const isThere = (await segments.spans(0)).some(({ lastIndex }) => lastIndex === index);
      if (isThere && log.state.cleaned.index > index) throw new Error("broken off");
    });
  expect(() => log.clean()).toThrow("broken off");
  const { files } = segments;
  files.remove([files.list().findLast((name) => files.open(name)!.block(1)?.firstIndex === 1)!]);
  log.crash();
  log.time.run(3_000);
}

test("a segment that is lost amid a pass does not take along what the pass had yet to write", () => {
  const log = new KeyedLog();
  for (const key of "aabcdefg") log.put([key, "1"]);
  log.clean({ endIndex: 4 });
  loseAmidPass(log, 3);
  expect(log.state.cleaned.offset).toBe(8);
  expect(log.state.damage).toMatchObject([{ baseOffset: 0, offsetCount: 3 }]);
  log.wait(log.journal.copies.giveUp(log.replica, () => Promise.resolve([])));
  expect(log.clean().slice(-5)).toEqual([3, 4, 5, 6, 7]);
});

test("a segment that is lost amid a pass brings no aborted record back without its marker", () => {
  const log = new KeyedLog();
  for (const type of ["abort", "commit"] as const) {
    log.append([keyedBatch([[type, "v"]], { timestamp: 1, producer: 7 })]);
    log.put([`before ${type}`, "x".repeat(500)]);
    log.append([markerBatch(7, type)]);
    log.put([`behind ${type}`, "x".repeat(500)]);
  }
  loseAmidPass(log, 4);
  expect(log.state.damage).toMatchObject([{ baseOffset: 0, offsetCount: 2 }]);
  log.wait(log.journal.copies.giveUp(log.replica, () => Promise.resolve([])));
  expect(log.clean()).toEqual([3, 4, 5, 7]);
});

test("damage that a pass meets is named, also while memory still has the entry", () => {
  const log = new KeyedLog();
  for (let i = 0; i < 30; i++) log.put(["a", `v${i}`]);
  log.time.run(2_000);
  log.store.flip({ log: 0, index: 3 });
  expect(() => log.clean()).toThrow("index 3");
  expect(log.state.damage).toMatchObject([{ index: 3 }]);
});

test("a batch that its producer packed far better than a pass can does not outgrow a packet", () => {
  const log = new KeyedLog();
  const value = randomBytes(2_400_000).toString("base64");
  const pairs = Array.from({ length: 9 }, (_, i): Pair => [`k${i}`, value]);
  const plain = keyedBatch(pairs, { timestamp: 1 });
  const params = {
    [constants.ZSTD_c_windowLog]: 23,
    [constants.ZSTD_c_enableLongDistanceMatching]: 1,
  };
  const packed = zstdCompressSync(plain.subarray(batchHeaderBytes), { params });
  const batch = Buffer.concat([plain.subarray(0, batchHeaderBytes), packed]);
  batch.writeInt32BE(batch.length - bytesBeforeLength, field.length);
  batch.writeInt16BE(4, field.attributes);
  stampCrc(batch, 0);
  log.append([batch]);
  log.put(["k0", "newer"]);
  expect(() => log.wait(log.pass())).toThrow("compressed again");
  log.put(...pairs.map(([key]): Pair => [key, "newest"]));
  expect(log.clean()).toEqual(log.model.compacted(0));
  log.check();
});

test("what stands in for a lost block ends where that did, also behind billions of offsets", () => {
  const lost = { firstIndex: 1, lastIndex: 9, firstOffset: 7, nextOffset: 3e9, detail: "" };
  expect(nextOffsetAt(blockInPlaceOf(lost, { term: term(1), time: 1 }).batches, 0)).toBe(3e9);
});

test.each(["read", "pass"])("a %s names a damaged block in which the log starts", (by) => {
  const log = new KeyedLog();
  for (const key of ["a", "b", "c"]) log.put([key, "v"]);
  log.clean();
  log.wait(
    log.journal.trim(log.replica, { index: logIndex(2), prevTerm: term(1), offset: offset(1) }),
  );
  log.store.flip({ log: 0, index: 3 });
  log.put(["d", "v"]);
  expect(() => (by === "read" ? log.pages() : log.wait(log.pass()))).toThrow("fails its sum");
  expect(log.state.damage).toMatchObject([{ lastIndex: 3 }]);
});

test("OffsetMap equals a Map until it is full, and then still follows the keys that it has", () => {
  const random = new Stream(1);
  const [map, model] = [new OffsetMap({ bytesMax: 50_000, seed: 7 }), new Map<string, number>()];
  for (let at = 0; at < 10_000; at++) {
    const key = "k".repeat(random.below(3)) + random.below(600);
    expect(map.get(Buffer.from(key))).toBe(model.get(key) ?? -1);
    if (map.set(Buffer.from(key), at)) model.set(key, at);
    else expect(model.has(key)).toBe(false);
  }
  expect(model.size).toBeWithin(1_000, 1_250);
});

test("however many passes there are, a tombstone is dated at most an eighth of the retention late", () => {
  let dates: TombstoneDate[] = [];
  for (let time = 1; time < 5_000; time++) {
    dates = withDate(
      dates.filter((date) => date.time > time - 1_000),
      { offset: time, time },
    );
    const gaps = dates.slice(1).map((date, i) => date.time - dates[i].time);
    expect(Math.max(0, ...gaps)).toBeLessThanOrEqual(125);
  }
});

function randomBatch(random: Stream, timestamp: number): Uint8Array {
  const producer = random.below(3);
  if (random.chance(0.3)) return markerBatch(producer, random.pick(["commit", "abort"] as const));
  const pairs = Array.from({ length: random.between(1, 5) }, (): Pair => [
    random.chance(0.03) ? null : `k${random.below(40)}`,
    random.chance(0.25) ? null : `v${random.below(1e6)}`,
  ]);
  const codec = random.pick(["none", "none", "gzip", "snappy", "lz4", "zstd"] as const);
  return keyedBatch(pairs, { timestamp, codec, ...(random.chance(0.4) && { producer }) });
}

/** A pass that ends, fails or loses its power, while records come and go. */
function randomPass(log: KeyedLog, random: Stream): void {
  const fails = random.chance(0.15);
  if (fails)
    log.time.after(random.below(200), () => log.store.segments.failNext("merge", "storage_full"));
  const passing = log.pass({
    tombstoneMs: random.pick([0, 500]),
    keyBytesMax: random.pick([200, 1e6]),
    endIndex: log.state.lastIndex + 1 - random.below(4),
    // The pass itself stops at an open transaction.
    ...(random.chance(0.5) && { stableOffset: log.state.nextOffset }),
  });
  const ended = passing.catch((error: unknown) => expect(String(error)).toMatch(/simulated disk/));
  log.time.run(random.below(200));
  if (random.chance(0.4)) return log.crash();
  log.put(["live", "traffic"]);
  log.model.checkRecords("a reader beside the pass", log.pages().flat());
  log.wait(ended);
}

function deleteSome(log: KeyedLog, random: Stream): void {
  const { replica, logStart, nextOffset, lastIndex } = log.state;
  if (logStart.offset === nextOffset) return;
  const from = { offset: offset(random.between(logStart.offset, nextOffset - 1)) };
  const bounds = { endIndex: logIndex(lastIndex + 1), maxBytes: 0, dataOnly: false };
  const [entry] = log.wait(log.journal.read({ replica, from, ...bounds })).entries;
  const index = logIndex(Math.max(logStart.index, entry.firstIndex ?? entry.index));
  log.wait(log.journal.trim(replica, { ...from, index, prevTerm: term(index > 1 ? 1 : 0) }));
}

/** Raft meets no cleaned entry, and a page does not mix them with others. */
function checkBorder(log: KeyedLog): void {
  const { replica, lastIndex, logStart } = log.state;
  const bounds = { replica, endIndex: logIndex(lastIndex + 1), maxBytes: 1e6, dataOnly: false };
  const cleanedFrom = (index: number): boolean[] =>
    log
      .wait(log.journal.read({ ...bounds, from: { index: logIndex(index) } }))
      .entries.map(isCleaned);
  expect(cleanedFrom(firstWholeIndex(log.state))).not.toContain(true);
  expect(new Set(cleanedFrom(logStart.index)).size).toBeLessThan(2);
}

const seeds = Array.from({ length: Number(process.env["SEEDS"] ?? 12) }, (_, i) => i + 1);

test.each(seeds)(
  "transactions, codecs, deletions and power cuts beside the model, seed %d",
  (seed) => {
    const [log, random] = [new KeyedLog(seed), new Stream(seed)];
    for (let round = 0; round < 12; round++) {
      for (let i = random.below(12); i > 0; i--)
        log.append(
          Array.from({ length: random.below(3) }, () => randomBatch(random, log.world.now())),
        );
      if (random.chance(0.1)) deleteSome(log, random);
      randomPass(log, random);
      log.check();
      checkBorder(log);
    }
    log.time.run(1_000);
    log.crash();
    log.append([0, 1, 2].map((producer) => markerBatch(producer, "commit")));
    expect(log.clean({ tombstoneMs: 0 })).toEqual(log.model.compacted(log.state.logStart.offset));
    log.check();
  },
);

test("a search by time in a log that is dropped meanwhile is refused", () => {
  const log = new KeyedLog();
  log.put(["a", "1"]);
  log.clean();
  const { journal, replica } = log;
  using finds = spyOn(log.store.segments, "find");
  finds.mockImplementationOnce(() => journal.drop(replica).then(() => null));
  expect(() => log.wait(journal.findTimestamp(replica, 0, logIndex(2)))).toThrow("it was dropped");
});
