// libzstd's one pass (Bun, librdkafka) takes frames that its stream (Java, Deno) refuses, or reads as other bytes.

import { expect, test } from "bun:test";
import { constants, zstdCompressSync, zstdDecompressSync } from "node:zlib";
import { putInt32 } from "../../src/bytes/big-endian.ts";
import { bytesBeforeLength, field, stampCrc } from "../../src/records/batch-layout.ts";
import { validateBatch } from "../../src/records/batch-validator.ts";
import { decompress } from "../../src/records/compression.ts";
import { anyRules, batchOf, record } from "./samples.ts";

const KiB = 1024;

/** Whether a client may append what `pack` makes of a record with this value. */
function takes(value: Uint8Array, pack: (records: Uint8Array) => Uint8Array): boolean {
  const records = [record({ value })];
  const header = batchOf(records, { codec: "zstd" }).subarray(0, field.records);
  const bytes = Buffer.concat([header, pack(batchOf(records).slice(field.records))]);
  putInt32(bytes, field.length, bytes.length - bytesBeforeLength);
  stampCrc(bytes, 0);
  return validateBatch(bytes, anyRules).ok;
}

function frame(names: { window: number; size: number }, blocks: Uint8Array): Uint8Array {
  const header = Buffer.from("28b52ffd800000000000", "hex");
  header[5] = names.window;
  header.writeUint32LE(names.size, 6);
  return Buffer.concat([header, blocks]);
}

const oneRawBlock = (window: number) => (records: Uint8Array) => {
  const block = Buffer.concat([new Uint8Array(3), records]);
  block.writeUintLE(records.length * 8 + 1, 0, 3);
  return frame({ window, size: records.length }, block);
};

test.each([
  ["a window of 128 MiB", true, 0x88, 20 * KiB],
  ["a larger window", false, 0x89, 20 * KiB],
  ["a block within 128 KiB", true, 0x58, 127 * KiB],
  ["a larger block", false, 0x58, 128 * KiB],
  ["a block that is larger than its window", false, 0x20, 20 * KiB],
])("a zstd frame with %s is taken: %p", (_, isTaken, window, size) => {
  expect(takes(new Uint8Array(size), oneRawBlock(window))).toBe(isTaken);
});

test("a later zstd frame is checked like the first", () => {
  const [good, bad] = [0x88, 0x89].map((window) =>
    takes(new Uint8Array(20 * KiB), (records) =>
      Buffer.concat([zstdCompressSync(records.slice(0, 9)), oneRawBlock(window)(records.slice(9))]),
    ),
  );
  expect([good, bad]).toEqual([true, false]);
});

test("a zstd match from behind its window is read as a stream reads it", () => {
  const value = Buffer.alloc(420 * KiB);
  for (const at of [0, 400 * KiB]) value.write("Only one pass finds these words again", at);
  const params = { [constants.ZSTD_c_contentSizeFlag]: 0 };
  const blocks = zstdCompressSync(value, { params }).subarray(6);
  const narrow = frame({ window: 0x38, size: value.length }, blocks);
  const read = decompress("zstd", narrow, 1024 * KiB) as Uint8Array;
  expect([value.equals(read), zstdDecompressSync(narrow).equals(read)]).toEqual([false, true]);
});

test.each([10, 17, 27])("what libzstd writes with a window of 2^%d is taken", (windowLog) => {
  const params = { [constants.ZSTD_c_windowLog]: windowLog };
  for (const length of [0, 2 * KiB, 600 * KiB]) {
    const value = Uint8Array.from({ length }, (_, i) => (i * i) >>> 5);
    expect(takes(value, (records) => zstdCompressSync(records, { params }))).toBe(true);
  }
});
