// Damage to what ties a segment's pages together. Two logs share the file, with batches of the same sizes, offsets and terms.

import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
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

function harm(change: (bytes: Buffer) => void): void {
  const bytes = Buffer.from(whole);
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

test("a flipped bit in an overflow page's records costs one entry", () => {
  harm((bytes) => (bytes[bytes.indexOf("wages/0 54;")] ^= 1));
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

test("another log's batch of another time is not salvaged where a write has gone astray", () => {
  const [own, other] = blocks.map((log) => splitBatches(log[10].batches).at(-1)!.slice());
  stampMaxTimestamp(other, 0, 7);
  harm((bytes) => bytes.set(other, bytes.indexOf(own)));
  expect(read(0, { index: 1 }).filter(isDamage)).toMatchObject([{ firstIndex: 55, lastIndex: 55 }]);
});
