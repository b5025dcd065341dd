import { expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { cleanedBlock, type Block } from "../../src/journal/block.ts";
import { folderSegments } from "../../src/journal/folder-store.ts";
import { ReadAhead } from "../../src/journal/read-ahead.ts";
import type { SegmentRead } from "../../src/journal/segments.ts";
import { term } from "../../src/quantities.ts";
import { settle } from "../world/real-time.ts";

const name = { log: 0, logId: "a/0" };

const readAt = (index: number): SegmentRead => ({
  ...name,
  from: { index },
  endIndex: 9,
  maxBytes: 1,
  dataOnly: false,
});

function blockAt(index: number, byte = 0): Block {
  const run = { firstIndex: index, lastIndex: index, firstOffset: index - 1, nextOffset: index };
  return cleanedBlock({ ...run, maxTimestamp: -1, term: term(1), time: 1 }, [Uint8Array.of(byte)]);
}

test.each([
  ["goes on is a page ahead", [1, 2, 3], [1, 2, 3, 4]],
  ["jumps about costs nothing more", [1, 5, 3], [1, 5, 3]],
  ["turns back gets that page", [1, 2, 1], [1, 2, 3, 1]],
  ["comes to the end stops there", [7, 8], [7, 8]],
])("who %s", (_, asked, wanted) => {
  const read: number[] = [];
  const ahead = new ReadAhead({
    version: () => 1,
    read({ from }) {
      const { index } = from as { index: number };
      read.push(index);
      return { blocks: [blockAt(index)], damage: null, nextIndex: index + 1 };
    },
  });
  for (const index of asked) {
    expect(ahead.read(readAt(index)).blocks[0].firstIndex).toBe(index);
    ahead.prepare();
  }
  expect(read).toEqual([...wanted]);
});

test("a page that was read ahead counts only for the files that it was read from", () => {
  let version = 1;
  const ahead = new ReadAhead({
    version: () => version,
    read({ from }) {
      const { index } = from as { index: number };
      return { blocks: [blockAt(index, version)], damage: null, nextIndex: index + 1 };
    },
  });
  for (const index of [1, 2]) ahead.read(readAt(index));
  ahead.prepare();
  version = 2;
  expect(ahead.read(readAt(3)).blocks).toEqual([blockAt(3, 2)]);
});

test("a page that was replaced after it was read ahead is read again", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-read-ahead-"));
  const segments = folderSegments(dir);
  await segments.open([]);
  await segments.adopt(name, [blockAt(1), blockAt(2), blockAt(3)]);
  for (const index of [1, 2]) await segments.read(readAt(index));
  // Answered when the reader is done with the third page.
  await segments.spans(name.log);
  await segments.adopt(name, [blockAt(3, 7)]);
  const { entries } = await segments.read(readAt(3));
  await segments.close();
  rmSync(dir, { recursive: true });
  expect([...entries[0].batch!.bytes]).toEqual([7]);
}, 60_000);

// A Worker that is ended inside a statement aborts the process.
test("closing waits for a reader that is reading ahead", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-read-ahead-"));
  const segments = folderSegments(dir);
  await segments.open([]);
  await segments.adopt(name, [blockAt(1), blockAt(2), blockAt(3)]);
  using posted = spyOn(Worker.prototype, "postMessage");
  for (const index of [1, 2]) await segments.read(readAt(index));
  let hasAnsweredSince = false;
  const reader = posted.mock.contexts.at(-1) as Worker;
  reader.addEventListener("message", () => (hasAnsweredSince = true));
  await segments.close();
  await settle();
  rmSync(dir, { recursive: true });
  expect(hasAnsweredSince).toBe(true);
}, 60_000);
