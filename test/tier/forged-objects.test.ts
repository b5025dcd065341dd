// Who may write to the bucket can make any bytes fit a CRC. That must cost the reads of those objects, and not the node.

import { expect, setDefaultTimeout, test } from "bun:test";
import { crc32c } from "../../src/bytes/crc32c.ts";
import { field } from "../../src/records/batch-layout.ts";
import { TieredSite } from "./tiered-site.ts";

setDefaultTimeout(60_000);

/** Flips the lowest bit of some of the bytes from `at` on, so that all have that sum. */
function giveSum(bytes: Buffer, { sum, at }: { sum: number; at: number }): void {
  const flip = (which: bigint): void => {
    for (let i = 0; which >> BigInt(i) > 0; i += 1)
      bytes[at + i] ^= Number((which >> BigInt(i)) & 1n);
  };
  const before = crc32c(bytes);
  // Gauss's elimination: a CRC is linear.
  const rows: (readonly [change: number, which: bigint])[] = [];
  const reduce = (row: (typeof rows)[number]) =>
    rows.reduce(
      (a, b) => ((a[0] ^ b[0]) >>> 0 < a[0] ? [(a[0] ^ b[0]) >>> 0, a[1] ^ b[1]] : a),
      row,
    );
  for (let which = 1n; which < 1n << 32n; which <<= 1n) {
    flip(which);
    rows.push(reduce([(crc32c(bytes) ^ before) >>> 0, which]));
    flip(which);
  }
  flip(reduce([(sum ^ before) >>> 0, 0n])[1]);
  expect(crc32c(bytes)).toBe(sum);
}

const lengthOf = (length: number) => (log: Buffer) => void log.writeInt32BE(length, field.length);
const blocksOf = (blocks: string) => (index: Buffer) =>
  void index.write(`{"blocks":${blocks},"":"`.padEnd(index.length - 2, "0") + '"}');

test.each([
  ["a batch without bytes", ".log", lengthOf(-12)],
  ["a batch that ends beyond its block", ".log", lengthOf(2 ** 30)],
  ["an index that is no JSON", ".index", blocksOf("?")],
  ["an index without blocks", ".index", blocksOf("[]")],
  ["an index whose block is none", ".index", blocksOf("[null]")],
])("%s is refused, though it has the right sum", (_, ending, forge) => {
  using site = new TieredSite(1, 1);
  site.fill(1);
  site.untilEvicted();
  const [[key, honest]] = [...site.eu.objects].filter(([one]) => one.endsWith(ending));
  const forged = Buffer.from(honest);
  forge(forged);
  giveSum(forged, { sum: crc32c(honest), at: forged.length - 34 });
  site.eu.objects.set(key, forged);
  expect(site.await(site.read(site.broker, 0))).toMatchObject({ code: "tier_unavailable" });
  site.eu.objects.set(key, honest);
  site.readAll();
});
