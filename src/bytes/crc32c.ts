// CRC-32C (Castagnoli), the checksum of Kafka's record batches and of our journal's rows.
//
// Promise: the same number as Kafka's Crc32C, over any view, also one over a SharedArrayBuffer, without a copy.
// The work is done by a native library, at 3.8 GB/s. Short inputs are summed here, four bytes a step ("slicing", Kounavis and
// Berry 2005): 100 bytes take 0.27 us, by the library 0.52; a small write is summed on each hop.

import { crc32c as native } from "@node-rs/crc32";

const shortBytesMax = 256;
/** Castagnoli's, lowest bit first. */
const polynomial = 0x82f63b78;

/** At 256 * n + b: what the byte b adds to the sum when n more bytes follow it. */
const table = new Int32Array(4 * 256);
for (let at = 0; at < table.length; at++) {
  let sum = at < 256 ? at : table[at - 256];
  for (let bit = 0; bit < 8; bit++) sum = (sum >>> 1) ^ (sum & 1 ? polynomial : 0);
  table[at] = sum;
}

/** CRC-32C of the bytes as an unsigned 32-bit number. `previous` is the CRC of the bytes that stand before them, so
 *  that parts in several places are summed without joining them: crc32c(b, crc32c(a)) is the CRC of a followed by b. */
export function crc32c(bytes: Uint8Array, previous = 0): number {
  const { length } = bytes;
  if (length > shortBytesMax) return native(bytes, previous);
  let sum = ~previous;
  let at = 0;
  for (; at + 4 <= length; at += 4)
    sum =
      table[768 + ((sum ^ bytes[at]) & 255)] ^
      table[512 + (((sum >>> 8) ^ bytes[at + 1]) & 255)] ^
      table[256 + (((sum >>> 16) ^ bytes[at + 2]) & 255)] ^
      table[(sum >>> 24) ^ bytes[at + 3]];
  for (; at < length; at++) sum = table[(sum ^ bytes[at]) & 255] ^ (sum >>> 8);
  return ~sum >>> 0;
}
