// Damage to what ties a segment's pages together. Two logs share the file, with batches of the same sizes, offsets and terms.

import { afterAll, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { assert } from "../../src/assert.ts";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { blocksOfEntries } from "../../src/journal/block.ts";
import { pageBytes } from "../../src/journal/page-reader.ts";
import type { BlockPlace } from "../../src/journal/segment-file.ts";
import { LibsqlFiles } from "../../src/journal/segment-folder.ts";
import { writeSegments } from "../../src/journal/segment-job.ts";
import { Connection, openSqlite } from "../../src/journal/sqlite.ts";
import { blocksOf, isDamage } from "../../src/journal/stored-blocks.ts";
import { batchBytes, buildBatch } from "../../src/records/batch-builder.ts";
import { splitBatches, stampBatch, stampMaxTimestamp } from "../../src/records/batch-layout.ts";
import { entriesFrom } from "./flat-file.ts";

setDefaultTimeout(60_000);
const dir = mkdtempSync(join(tmpdir(), "rivulet-trees-"));
afterAll(() => rmSync(dir, { recursive: true }));

const logIds = ["orders/0", "wages/0"];
const blocks = logIds.map((logId) =>
  blocksOfEntries(
    entriesFrom(1, 200).map((entry) => {
      const value = Buffer.alloc(10_930, `${logId} ${entry.index};`);
      const records = [{ key: null, value, headers: [], timestamp: entry.maxTimestamp }];
      const bytes = new Uint8Array(batchBytes(records));
      buildBatch(bytes, records);
      stampBatch(bytes, 0, { baseOffset: entry.baseOffset, leaderEpoch: entry.term });
      return { ...entry, batch: privateSlice(bytes) };
    }),
  ),
);
const [files, file] = [new LibsqlFiles(dir), "0000000001-0"];
const logs = logIds.map((logId, log) => {
  return { log, logId, bytes: 0, blocks: () => blocks[log], parts: () => [] };
});
Array.from(writeSegments(files, { number: 1, merges: 0, logs }));
const { spans } = files.open(file)!.head();
const whole = readFileSync(join(dir, `${file}.db`));

/** As an older build writes it. */
const older = (() => {
  const path = join(dir, "older");
  writeFileSync(path, whole);
  const db = openSqlite(path, "rw");
  db.exec(`DROP TABLE IF EXISTS witness; DROP INDEX block_by_index;
    CREATE INDEX block_by_index ON block (span, last_idx)`);
  db.close();
  return readFileSync(path);
})();
const builds = [
  ["this", whole],
  ["an older", older],
] as const;

function harm(change: (bytes: Buffer) => void, written = whole): void {
  const bytes = Buffer.from(written);
  change(bytes);
  files.forget([file]);
  writeFileSync(join(dir, `${file}.db`), bytes);
}

const read = (log: number, place: BlockPlace) => [
  ...blocksOf(files, { ...spans[log], file }, place),
];

/** Where the leaf names the first overflow page of the log's eleventh block, and where that page names the second. */
function linksOf(log: number): number[] {
  const { batches } = blocks[log][10];
  const start = whole.indexOf(batches.subarray(0, 100));
  const first = start + batches.findIndex((byte, i) => whole[start + i] !== byte);
  return [first, (whole.readUInt32BE(first) - 1) * pageBytes];
}

test.each([
  ["a leaf", "later", 0, 0],
  ["a leaf", "earlier", 0, 1],
  ["an overflow page", "later", 1, 0],
])("a link from %s into the %s log brings none of its records", (_, __, link, log) => {
  harm((bytes) =>
    bytes.writeUInt32BE(whole.readUInt32BE(linksOf(1 - log)[link]), linksOf(log)[link]),
  );
  const items = read(log, { index: 1 });
  const served = Buffer.concat(items.flatMap((item) => (isDamage(item) ? [] : [item.batches])));
  expect(served.includes(logIds[1 - log])).toBe(false);
  const { firstIndex, lastIndex } = blocks[log][10];
  expect(items.filter(isDamage)).toMatchObject([{ firstIndex, lastIndex }]);
});

test.each(builds)("a flipped bit in records that %s build wrote costs one entry", (_, written) => {
  harm((bytes) => (bytes[bytes.indexOf("wages/0 54;")] ^= 1), written);
  expect(read(1, { index: 1 }).filter(isDamage)).toMatchObject([{ firstIndex: 54, lastIndex: 54 }]);
});

// Not in the root, which keeps stale bytes of the first rows.
const leaves = blocks[0].map(({ entries }) =>
  Math.floor(whole.indexOf(entries, 2 * pageBytes) / pageBytes),
);

test.each([0, 15, blocks[0].length - 1])(
  "the leaf of block %d costs only its own blocks, wherever a read begins",
  (nth) => {
    harm((bytes) => (bytes[leaves[nth] * pageBytes] ^= 1));
    const lost = blocks[0].filter((_, i) => leaves[i] === leaves[nth]);
    const range = { firstIndex: lost[0].firstIndex, lastIndex: lost.at(-1)!.lastIndex };
    expect(lost.length).toBeGreaterThan(1);
    for (const { firstIndex: index, firstOffset: offset } of [blocks[0][0], ...lost])
      for (const place of [{ index }, { offset }])
        expect(read(0, place).filter(isDamage)).toMatchObject([range]);
  },
);

test("a hole of many leaves costs only its own blocks, wherever a read begins", () => {
  const [first, behind] = [3, 34].map((nth) => leaves.indexOf(leaves[nth]));
  const lost = blocks[0].slice(first, behind);
  harm((bytes) => {
    for (const leaf of leaves.slice(first, behind))
      bytes.fill(0, leaf * pageBytes, (leaf + 1) * pageBytes);
  });
  const range = { firstIndex: lost[0].firstIndex, lastIndex: lost.at(-1)!.lastIndex };
  const starts = [lost[0], lost[15], lost.at(-1)!];
  for (const { firstIndex: index, firstOffset: offset } of [blocks[0][0], ...starts])
    for (const place of [{ index }, { offset }])
      expect(read(0, place).filter(isDamage)).toMatchObject([range]);
  // A query that fails costs milliseconds, and a hole may have thousands of blocks.
  using queries = spyOn(Connection.prototype, "get");
  read(0, { index: 1 });
  const asked = queries.mock.calls.filter(([sql]) => sql.endsWith("FROM block WHERE id = ?"));
  expect(new Set(asked.flatMap(([, ids]) => ids)).size).toBe(21);
});

test("a search by time is not late where the index passes over many blocks", () => {
  const indexPage = 3 * pageBytes;
  harm((bytes) => {
    // Its first 30 cells go, as a wrong child of an interior page would have it.
    bytes.writeUInt16BE(bytes.readUInt16BE(indexPage + 3) - 30, indexPage + 3);
    bytes.copyWithin(indexPage + 8, indexPage + 8 + 2 * 30, indexPage + 1_000);
  });
  const { firstIndex, maxTimestamp: timestamp } = blocks[0][2];
  expect(read(0, { index: 1, timestamp })[0].firstIndex).toBeLessThanOrEqual(firstIndex);
});

test("a wrong id of a run's first block costs only its leaf", () => {
  const leaf = leaves[0] * pageBytes;
  // Behind the three bytes of the row's length.
  harm((bytes) => (bytes[leaf + bytes.readUInt16BE(leaf + 8) + 3] ^= 64));
  const { lastIndex } = blocks[0][leaves.lastIndexOf(leaves[0])];
  expect(read(0, { index: 1 }).filter(isDamage)).toMatchObject([{ firstIndex: 1, lastIndex }]);
});

test("a flipped bit in the type of a block's sum costs no entry", () => {
  // Behind the type of the timestamp. The sum's four bytes become a blob of four.
  const row = whole.indexOf(blocks[0][10].entries);
  harm((bytes) => (bytes[bytes.lastIndexOf(Buffer.of(2, 4), row - 12) + 1] ^= 16));
  expect(read(0, { index: 1 }).filter(isDamage)).toEqual([]);
});

test("a read ends where a damaged index gives an id too large to count from", () => {
  let reads = 0;
  harm(() => {});
  Object.assign(files.open(file)!, {
    find: () => 2 ** 56,
    block: () => assert(++reads < 100, "The read must end"),
  });
  expect(read(0, { index: 1 }).map(isDamage)).toEqual([true]);
});

test("another log's batch of another time is not salvaged in an older build's file", () => {
  const [own, other] = blocks.map((log) => splitBatches(log[10].batches).at(-1)!.slice());
  stampMaxTimestamp(other, 0, 7);
  harm((bytes) => bytes.set(other, bytes.indexOf(own)), older);
  expect(read(0, { index: 1 }).filter(isDamage)).toMatchObject([{ firstIndex: 55, lastIndex: 55 }]);
});

test("no page of another segment brings its log's records, though all their numbers fit", () => {
  Array.from(writeSegments(files, { number: 2, merges: 0, logs: logs.toReversed() }));
  const other = readFileSync(join(dir, "0000000002-0.db"));
  const wrong: number[] = [];
  for (let at = 0; at < 30 * pageBytes; at += pageBytes) {
    harm((bytes) => other.copy(bytes, at, at, at + pageBytes));
    const served = read(0, { index: 1 }).flatMap((item) => (isDamage(item) ? [] : [item.batches]));
    if (Buffer.concat(served).includes(logIds[1])) wrong.push(at / pageBytes);
  }
  expect(wrong).toEqual([]);
});

test("another log's heads are not believed, also where they have no batches", () => {
  const bare = blocksOfEntries(entriesFrom(1, 3).map((entry) => ({ ...entry, batch: null })));
  const job = { number: 3, merges: 0, logs: [{ ...logs[1], blocks: () => bare }] };
  Array.from(writeSegments(files, job));
  const other = readFileSync(join(dir, "0000000003-0.db"));
  harm((bytes) => other.copy(bytes, leaves[0] * pageBytes, pageBytes, 2 * pageBytes));
  expect(isDamage(read(0, { index: 1 })[0])).toBe(true);
});

test("a search by time is not late where a flipped bit hides a young block among many old ones", () => {
  const timestamp = 0x4a4b4c;
  const unordered = entriesFrom(1, 40).flatMap((entry) =>
    blocksOfEntries([entry.index % 30 === 5 ? { ...entry, maxTimestamp: timestamp } : entry]),
  );
  const job = { number: 4, merges: 0, logs: [{ ...logs[0], blocks: () => unordered }] };
  Array.from(writeSegments(files, job));
  const run = { ...files.open("0000000004-0")!.head().spans[0], file };
  const written = readFileSync(join(dir, "0000000004-0.db"));
  const firsts = [...written.toString("latin1").matchAll(/JKL/g)].map(({ index: at }) => {
    harm((bytes) => (bytes[at] ^= 64), written);
    return [...blocksOf(files, run, { index: 1, timestamp })][0].firstIndex;
  });
  expect(Math.max(...firsts)).toBe(5);
});

test.each(builds)(
  "a search by time goes straight to the block that %s build wrote",
  (_, written) => {
    harm(() => {}, written);
    const { firstIndex, maxTimestamp: timestamp } = blocks[1][30];
    expect(read(1, { index: 1, timestamp })[0].firstIndex).toBe(firstIndex);
  },
);

test.each(builds)("a search by time gets past a damaged leaf that %s build wrote", (_, written) => {
  harm((bytes) => (bytes[leaves[5] * pageBytes] ^= 1), written);
  const { firstIndex, maxTimestamp: timestamp } = blocks[0][35];
  expect(read(0, { index: 1, timestamp })[0].firstIndex).toBe(firstIndex);
});
