// Where the frames of zstd data end, read from their headers without decompressing (RFC 8878, section 3.1.1).
//
// Promise: data that is cut off, or followed by bytes that begin no frame, is told. The runtimes' own decoders tell
// neither: they return what they have. Left to others: whether the blocks can be decoded (compression).
//
//   frame   | magic 4 | descriptor 1 | window 0-1 | dictionary 0-4 | content size 0-8 | block ... | checksum 0/4 |
//   block   | 24 bits, little endian: size 21, type 2, last 1 | content |

import { int32At } from "../bytes/big-endian.ts";

const frameMagic = 0x28b52ffd;
/** 0x184d2a50 to 0x184d2a5f, little endian on the wire: only the first byte's low half varies. */
const skippableMagic = 0x502a4d18;
const skippableMask = 0xf0ffffff | 0;

/** Kafka's producers write one frame. More than a few are refused, since each costs a call to the decoder. */
export const framesMax = 16;

/** Bun decodes a frame that names up to so much in one pass, into just that room. All others it decodes as a stream. */
const believedBytesMax = 16 * 1024 * 1024;

/** The descriptor of 128 MiB: libzstd's stream takes no larger window. */
const windowDescriptorMax = 0x88;

const dictionaryBytes = [0, 1, 2, 4] as const;
const contentSizeBytes = [0, 2, 4, 8] as const;
const singleSegment = 0x20;
const blockBytesMax = 128 * 1024;
const blockType = { raw: 0, rle: 1, compressed: 2, reserved: 3 } as const;

/** End (exclusive) of each frame, in order; null when the data is not a row of 1 to 16 whole frames. */
export function zstdFrames(bytes: Uint8Array): readonly number[] | null {
  const ends: number[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = frameEnd(bytes, at);
    if (end > bytes.length || ends.length === framesMax) return null;
    ends.push(end);
    at = end;
  }
  return ends.length === 0 ? null : ends;
}

/** What begins with these (4 or more) bytes. */
export function zstdMagic(bytes: Uint8Array, start = 0): "frame" | "skippable" | null {
  const mark = int32At(bytes, start);
  if (mark === frameMagic) return "frame";
  return (mark & skippableMask) === skippableMagic ? "skippable" : null;
}

/** What Bun's decoder makes of one whole frame at most. Exact where it takes one pass: a guess would send the frame to zlib's
 *  stream under a write's small limit, which takes what that pass refuses under a compaction's large one. */
export function zstdBytesMax(frame: Uint8Array): number {
  if (zstdMagic(frame) !== "frame") return Infinity;
  const named = zstdNamedBytes(frame);
  if (named !== null && named <= believedBytesMax) return named;
  const { bytesMax } = blocksFrom(frame, 5 + frameHeaderRest(frame[4]));
  return Math.max(bytesMax, named ?? 0);
}

/** The size that one whole frame names, if any. It may lie: libzstd's stream compares it only behind a last block with content. */
export function zstdNamedBytes(frame: Uint8Array): number | null {
  const blocksAt = 5 + frameHeaderRest(frame[4]);
  const sizeBytes = sizeBytesOf(frame[4]);
  if (zstdMagic(frame) !== "frame" || sizeBytes === 0) return null;
  return littleEndian(frame, blocksAt - sizeBytes, sizeBytes) + (sizeBytes === 2 ? 256 : 0);
}

/** Whether Bun's one pass may read a whole frame otherwise than a stream (Java, Deno): it minds neither the window nor how much a
 *  block becomes. A stream refuses those, and for a match from behind the window copies what has come there since. */
export function zstdNeedsStream(frame: Uint8Array): boolean {
  const named = zstdNamedBytes(frame);
  if (named === null || named > believedBytesMax) return false;
  if (named > blockBytesMax) return true;
  if ((frame[4] & singleSegment) !== 0) return false;
  return frame[5] > windowDescriptorMax || named > 2 ** (10 + (frame[5] >>> 3));
}

/** Infinity when the frame is cut off or none begins here. */
function frameEnd(bytes: Uint8Array, start: number): number {
  const kind = bytes.length - start < 8 ? null : zstdMagic(bytes, start);
  if (kind === "skippable") return start + 8 + littleEndian(bytes, start + 4, 4);
  if (kind === null) return Infinity;
  const descriptor = bytes[start + 4];
  const checksumBytes = (descriptor & 0x04) === 0 ? 0 : 4;
  return blocksFrom(bytes, start + 5 + frameHeaderRest(descriptor)).end + checksumBytes;
}

/** Bytes of the frame header behind its descriptor. */
export function frameHeaderRest(descriptor: number): number {
  const windowBytes = (descriptor & singleSegment) === 0 ? 1 : 0;
  return windowBytes + dictionaryBytes[descriptor & 0x03] + sizeBytesOf(descriptor);
}

/** A single segment always says its size: in one byte when the flag is 0. */
function sizeBytesOf(descriptor: number): number {
  return Math.max(contentSizeBytes[descriptor >>> 6], (descriptor & singleSegment) === 0 ? 0 : 1);
}

/** Where they end, and what they become at most. */
function blocksFrom(bytes: Uint8Array, start: number) {
  let bytesMax = 0;
  for (let at = start; at + 3 <= bytes.length;) {
    const head = littleEndian(bytes, at, 3);
    const type = (head >>> 1) & 3;
    if (type === blockType.reserved) break;
    // libzstd's stream passes over it, but librdkafka decodes in one pass, and stops.
    if (type === blockType.compressed && head >>> 3 === 0) break;
    at += 3 + (type === blockType.rle ? 1 : head >>> 3);
    bytesMax += type === blockType.compressed ? blockBytesMax : head >>> 3;
    if ((head & 1) === 1) return { end: at, bytesMax };
  }
  return { end: Infinity, bytesMax: Infinity };
}

function littleEndian(bytes: Uint8Array, at: number, length: number): number {
  let value = 0;
  for (let i = length - 1; i >= 0; i--) value = value * 256 + bytes[at + i];
  return value;
}
