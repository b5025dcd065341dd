// Blocks of a log as the body of a packet (state-packets.ts).
//
//   page   | block | block ...
//   block  varlongs: first index, last index, first offset, next offset, max timestamp, sum, two lengths | heads | batches |
//
// Promise: decode(encode(x)) equals x, in memory of its own; anything else, and a block of another log, throws a Fault.

import { joinBytes } from "../../bytes/join.ts";
import { VarintReader } from "../../bytes/varint.ts";
import { Fault } from "../../errors.ts";
import { blockSum, numbersOf, seedOf, type Block } from "../../journal/block.ts";
import { packNumbers } from "../../journal/control-rows.ts";

export function encodeBlocks(logId: string, blocks: readonly Block[]): Uint8Array {
  const seed = seedOf(logId);
  return joinBytes(
    blocks.flatMap((block) => {
      const { entries, batches } = block;
      const numbers = [...numbersOf(block), blockSum(seed, block), entries.length, batches.length];
      return [packNumbers(numbers), entries, batches];
    }),
  );
}

export function decodeBlocks(logId: string, page: Uint8Array): Block[] {
  const seed = seedOf(logId);
  const reader = new VarintReader(page);
  const blocks: Block[] = [];
  while (reader.at < reader.end) {
    const [firstIndex, lastIndex, firstOffset, nextOffset, maxTimestamp, sum, ...lengths] =
      Array.from({ length: 8 }, () => reader.varlong());
    const [entries, batches] = lengths.map(
      (length) => new Uint8Array(page.subarray(reader.skip(length), reader.at)),
    );
    const run = { firstIndex, lastIndex, firstOffset, nextOffset, maxTimestamp };
    const block = { ...run, entries, batches };
    if (reader.failed || lastIndex < firstIndex || blockSum(seed, block) !== sum)
      throw new Fault("corrupt_message", `Cannot take blocks of ${logId}: one fails its sum`);
    blocks.push(block);
  }
  return blocks;
}
