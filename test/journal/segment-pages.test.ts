// Flipped bits in what SQLite keeps around a segment's rows: a merge, like every reader, gets what was written or names damage.

import { afterAll, expect, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { assert } from "../../src/assert.ts";
import { batchOf, blocksOfEntries, cleanedBlock, runOf } from "../../src/journal/block.ts";
import { openCatalogue } from "../../src/journal/catalogue.ts";
import { mergeSources } from "../../src/journal/merge-source.ts";
import { pageBytes } from "../../src/journal/page-reader.ts";
import type { BlockPlace } from "../../src/journal/segment-file.ts";
import { LibsqlFiles } from "../../src/journal/segment-folder.ts";
import { writeSegments } from "../../src/journal/segment-job.ts";
import { blocksOf, isDamage } from "../../src/journal/stored-blocks.ts";
import { entriesFrom } from "./flat-file.ts";

// Real files on a machine that others use too.
setDefaultTimeout(300_000);
const dir = mkdtempSync(join(tmpdir(), "rivulet-pages-"));
afterAll(() => rmSync(dir, { recursive: true, force: true }));

/** Fails where a reader would never end. */
class BoundedFiles extends LibsqlFiles {
  override open(name: string) {
    const reader = super.open(name)!;
    let reads = 0;
    const block = (id: number) => {
      assert(reads++ < 100, "The reader goes round in circles");
      return reader.block(id);
    };
    return { ...reader, block };
  }
}

const [file, logId] = ["0000000001-0", "orders/0"];
const files = new BoundedFiles(dir);
const blocks = entriesFrom(1, 8).flatMap((entry) =>
  entry.index <= 4
    ? [cleanedBlock(runOf([entry, entry]), [batchOf(entry)])]
    : blocksOfEntries([entry]),
);
const part = { index: 0x4a4b, part: 0, last: true, bytes: new Uint8Array(9) };
const logs = [{ log: 3, logId, bytes: 0, blocks: () => blocks, parts: () => [part] }];
Array.from(writeSegments(files, { number: 1, merges: 0, logs }));
const head = files.open(file).head();
const whole = readFileSync(join(dir, `${file}.db`));

function flip(bit: number): void {
  const bytes = Buffer.from(whole);
  bytes[bit >> 3] ^= 1 << (bit & 7);
  files.forget([file]);
  writeFileSync(join(dir, `${file}.db`), bytes);
}

const page = Math.floor(whole.indexOf(blocks[0].entries) / pageBytes) * pageBytes;
const rowAt = (row: number): number => page + whole.readUInt16BE(page + 8 + 2 * row);

const bytesFrom = (at: number, length: number) => Array.from({ length }, (_, i) => at + i);

test.each([
  ["a page's header and cell pointers", bytesFrom(page, 24)],
  ["the header of a cleaned block's row", bytesFrom(rowAt(1), 15)],
  ["the header of a plain block's row", bytesFrom(rowAt(5), 15)],
  ["a row's length or id", blocks.flatMap((_, row) => bytesFrom(rowAt(row) + 1, 2))],
])("after any flip in %s, each entry comes once: as written, or as damage", (_, places) => {
  const wrong: string[] = [];
  for (const bit of places.flatMap((at) => bytesFrom(8 * at, 8))) {
    flip(bit);
    for (let index = 1; index <= blocks.length; index++)
      for (const place of [{ index }, { offset: index - 1 }]) {
        const fault = faultFrom(place, index);
        if (fault !== null) wrong.push(`bit ${bit}, ${JSON.stringify(place)}: ${fault}`);
      }
  }
  expect(wrong).toEqual([]);
});

/** What is wrong with a reading to the end from the place, where entry `first` lies. */
function faultFrom(place: BlockPlace, first: number): string | null {
  let index = first;
  for (const item of blocksOf(files, { ...head.spans[0], file }, place)) {
    if (item.firstIndex > index) return `${index} is passed over`;
    if (item.lastIndex < index) return `it goes back from ${index}`;
    if (!isDamage(item) && Buffer.compare(item.batches, blocks[index - 1].batches) !== 0)
      return `${index} has other bytes`;
    index = item.lastIndex + 1;
  }
  return index > blocks.length ? null : `it ends before ${index}`;
}

test("a merge does not leave out a part of a state that the index has lost", () => {
  const catalogue = openCatalogue(join(dir, "catalogue"));
  catalogue.enter([head]);
  flip(8 * whole.lastIndexOf(Uint8Array.of(0x4a, 0x4b)));
  const [source] = mergeSources(files, catalogue, [file]);
  expect(() => [...source.parts()]).toThrow("a part of a state is missing");
  catalogue.close();
});
