// The framing in which Java's clients put snappy, and how much data a block says it holds: its decoder takes no limit.
//
//   82 53 4e 41 50 50 59 00 | version, compatible with (int32 each) | length, block | length, block ...
//
// Others (librdkafka, for one) send a single block without a frame. Promise: nothing is decoded here, whatever the bytes are.

import { int32At, putInt32 } from "../bytes/big-endian.ts";
import { joinBytes } from "../bytes/join.ts";

export interface SnappyBlock {
  readonly data: Uint8Array;
  /** After decompression, as the block says; a block that lies is refused by the decoder. */
  readonly bytes: number;
}

const magic = [0x82, 0x53, 0x4e, 0x41, 0x50, 0x50, 0x59, 0x00];
const head = Uint8Array.of(...magic, 0, 0, 0, 1, 0, 0, 0, 1);
/** As Java's own writer. */
const blockBytes = 32 * 1024;

/** The blocks in order; null when one is cut off or has no size. */
export function snappyBlocks(bytes: Uint8Array): readonly SnappyBlock[] | null {
  if (!magic.every((byte, at) => bytes[at] === byte)) return blocksOf([bytes]);
  const found: Uint8Array[] = [];
  let at = head.length;
  while (at < bytes.length) {
    const length = at + 4 <= bytes.length ? int32At(bytes, at) : -1;
    if (length <= 0 || length > bytes.length - at - 4) return null;
    found.push(bytes.subarray(at + 4, at + 4 + length));
    at += 4 + length;
  }
  return at === bytes.length && found.length > 0 ? blocksOf(found) : null;
}

/** The frame around compressed blocks, owned by the caller. */
export function packBlocks(bytes: Uint8Array, pack: (block: Uint8Array) => Uint8Array): Uint8Array {
  const parts: Uint8Array[] = [head];
  for (let at = 0; at === 0 || at < bytes.length; at += blockBytes) {
    const [length, block] = [new Uint8Array(4), pack(bytes.subarray(at, at + blockBytes))];
    putInt32(length, 0, block.length);
    parts.push(length, block);
  }
  return joinBytes(parts);
}

function blocksOf(datas: readonly Uint8Array[]): readonly SnappyBlock[] | null {
  const blocks = datas.map((data) => ({ data, bytes: sizeOf(data) }));
  return blocks.some(({ bytes }) => bytes < 0) ? null : blocks;
}

/** A block begins with its size as a varint of at most 5 bytes; -1: there is none. */
function sizeOf(block: Uint8Array): number {
  let size = 0;
  for (let at = 0; at < Math.min(5, block.length); at += 1) {
    size += (block[at] & 0x7f) * 2 ** (7 * at);
    if (block[at] < 0x80) return size;
  }
  return -1;
}
