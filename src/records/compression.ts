// The codecs of record batches: what compresses and decompresses the records section, within a limit.
//
// Promise: decompression never holds more than the limit (plus the codec's own window) and never hangs: a bomb is
// refused, and so is what is cut off or followed by other bytes. Synchronous: the caller is a validator or a reader
// whose input is bounded by max.message.bytes. Left to others: how much a frame becomes (zstd-frames.ts, lz4-frames.ts,
// snappy-blocks.ts), since no decoder but zlib's takes a limit.

import { Buffer } from "node:buffer";
import process from "node:process";
import type * as Lz4 from "lz4-napi";
import type * as Snappy from "snappy";
import { faultOf, messageOf, refuse, type Refusal } from "../errors.ts";
import { lacksDescriptors } from "../late-load.ts";
import { requireLate } from "../program-files.ts";
import type { Codec } from "./batch-layout.ts";
import { lz4Frames, lz4GuessedBytesMax } from "./lz4-frames.ts";
import { packBlocks, snappyBlocks } from "./snappy-blocks.ts";
import { zstdBytesMax, zstdFrames, zstdNamedBytes, zstdNeedsStream } from "./zstd-frames.ts";

/** Loaded by the first compressed batch: it costs a start 5 ms and 3 MB, and many nodes never meet one. */
const zlib = () => process.getBuiltinModule("node:zlib");

const snappy = () => requireLate("snappy") as typeof Snappy;
const lz4 = () => requireLate("lz4-napi") as typeof Lz4;

/** The codecs whose addon this thread has not loaded yet. */
const unloaded = new Map<Codec, () => unknown>([
  ["snappy", snappy],
  ["lz4", lz4],
]);

/** Calls to a decoder, 10 to 40 µs each however little they give. */
export interface DecoderCalls {
  count: number;
}

interface CodecRow {
  readonly compress: (bytes: Uint8Array) => Uint8Array;
  readonly decompress: (
    bytes: Uint8Array,
    bytesMax: number,
    calls: DecoderCalls,
  ) => Uint8Array | Refusal;
}

const rows: Readonly<Record<Codec, CodecRow>> = {
  none: {
    compress: (bytes) => bytes,
    decompress: (bytes, bytesMax) => (bytes.length <= bytesMax ? bytes : tooLarge(bytesMax)),
  },
  gzip: { compress: (bytes) => plain(zlib().gzipSync(bytes)), decompress: gunzip },
  snappy: {
    compress: (bytes) => packBlocks(bytes, (block) => snappy().compressSync(own(block))),
    decompress: unsnappy,
  },
  lz4: {
    compress: (bytes) => plain(lz4().compressFrameSync(own(bytes))),
    decompress: lz4Decompress,
  },
  zstd: {
    // Deno names the size only when told, and kafka-python 2.0 reads at most 1 MiB of a frame that names none.
    compress: (bytes) => plain(zlib().zstdCompressSync(bytes, { pledgedSrcSize: bytes.length })),
    decompress: zstdDecompress,
  },
};

/** Compressed bytes, owned by the caller (with `none` the very same array). Throws what loadCodec() refuses. */
export function compress(codec: Codec, bytes: Uint8Array): Uint8Array {
  const refusal = loadCodec(codec);
  if (refusal !== null) throw faultOf(refusal);
  return rows[codec].compress(bytes);
}

/** The decompressed bytes, owned by the caller (with `none` the very same array). Refuses `message_too_large` beyond
 *  bytesMax (a client that hears it sends smaller batches), `invalid_record` when the data is broken, cut off or followed
 *  by more, and what loadCodec() does. Adds to `calls`. */
export function decompress(
  codec: Codec,
  bytes: Uint8Array,
  bytesMax: number,
  calls: DecoderCalls = { count: 0 },
): Uint8Array | Refusal {
  return loadCodec(codec) ?? rows[codec].decompress(bytes, bytesMax, calls);
}

/** null: the codec works. Else `storage_failed`, for the fault is the node's: a producer that heard `invalid_record` would drop
 *  its records. It does not try without descriptors, since that load would have failed for good (late-load.ts). */
export function loadCodec(codec: Codec): Refusal | null {
  const load = unloaded.get(codec);
  if (load === undefined) return null;
  const failed = (why: string) => refuse("storage_failed", `Cannot load codec ${codec}: ${why}`);
  if (lacksDescriptors()) return failed("the process has no file descriptors left");
  try {
    load();
  } catch (thrown) {
    return failed(messageOf(thrown));
  }
  unloaded.delete(codec);
  return null;
}

/** Each block is a call to the decoder, so it counts as this much: a megabyte of tiny ones took a second. Writers put 32 KB in one. */
const snappyBlockCostBytes = 4_096;

function unsnappy(bytes: Uint8Array, bytesMax: number, calls: DecoderCalls): Uint8Array | Refusal {
  const blocks = snappyBlocks(bytes);
  if (blocks === null) return broken("snappy", "a block is cut off or followed by other bytes");
  const size = blocks.reduce((sum, block) => sum + block.bytes, 0);
  const cost = (blocks.length - 1) * snappyBlockCostBytes;
  if (Math.max(size, cost) > bytesMax) return tooLarge(bytesMax);
  calls.count += blocks.length;
  return unpackEach("snappy", blocks, (block) => snappy().uncompressSync(own(block)) as Buffer);
}

function lz4Decompress(
  bytes: Uint8Array,
  bytesMax: number,
  calls: DecoderCalls,
): Uint8Array | Refusal {
  const frames = lz4Frames(bytes);
  if (frames === null) return broken("lz4", "a frame is cut off or followed by other bytes");
  // An upper bound: the last block is rarely full.
  const size = frames.reduce((sum, frame) => sum + frame.bytes, 0);
  const cost = frames.slice(1).reduce((sum, frame) => sum + frame.blockBytesMax, 0);
  if (Math.max(size, cost) > bytesMax + lz4GuessedBytesMax) return tooLarge(bytesMax);
  // To make room for blocks of 4 MB takes as long as eight calls.
  for (const { blockBytesMax } of frames) calls.count += Math.ceil(blockBytesMax / 2 ** 19);
  const whole = unpackEach("lz4", frames, (frame) => lz4().decompressFrameSync(own(frame)));
  return whole instanceof Uint8Array && whole.length > bytesMax ? tooLarge(bytesMax) : whole;
}

function unpackEach(
  codec: Codec,
  parts: readonly { readonly data: Uint8Array }[],
  unpack: (data: Uint8Array) => Buffer,
): Uint8Array | Refusal {
  try {
    const whole = parts.map(({ data }) => plain(unpack(data)));
    return whole.length === 1 ? whole[0] : plain(Buffer.concat(whole));
  } catch (thrown) {
    return broken(codec, messageOf(thrown));
  }
}

function gunzip(bytes: Uint8Array, bytesMax: number, calls: DecoderCalls): Uint8Array | Refusal {
  calls.count += 1;
  try {
    return plain(zlib().gunzipSync(bytes, { maxOutputLength: bytesMax }));
  } catch (thrown) {
    return refusalOfCodec(thrown, { codec: "gzip", bytesMax });
  }
}

/** Both runtimes return what they have of a frame that is cut off, and pass over what follows it in silence; Deno stops
 *  after the first frame. So the frames are measured first and each is decompressed alone. */
function zstdDecompress(
  bytes: Uint8Array,
  bytesMax: number,
  calls: DecoderCalls,
): Uint8Array | Refusal {
  const ends = zstdFrames(bytes);
  if (ends === null) return broken("zstd", "a frame is cut off or followed by other bytes");
  calls.count += ends.length;
  const parts: Uint8Array[] = [];
  let left = bytesMax;
  let start = 0;
  for (const end of ends) {
    const frame = bytes.subarray(start, end);
    const part = zstdFrame(frame, left);
    if (!(part instanceof Uint8Array)) return part;
    // Consumers' decoders would refuse it.
    if (part.length !== (zstdNamedBytes(frame) ?? part.length))
      return broken("zstd", "a frame names another size than it has");
    parts.push(part);
    left -= part.length;
    start = end;
  }
  return parts.length === 1 ? parts[0] : plain(Buffer.concat(parts));
}

function zstdFrame(frame: Uint8Array, bytesMax: number): Uint8Array | Refusal {
  const fits = zstdBytesMax(frame) <= bytesMax;
  const needsStream = zstdNeedsStream(frame);
  // Such a frame names its size.
  if (needsStream && !fits) return tooLarge(bytesMax);
  try {
    // Bun's own decoder takes no limit, and 0.4 of the CPU for a batch of 24 KB (December 2026).
    if ("Bun" in globalThis && fits && !needsStream) return plain(Bun.zstdDecompressSync(frame));
    // One more: the decoder takes no limit of 0, and Deno's encoder often puts an empty frame behind the data.
    const made = zlib().zstdDecompressSync(frame, { maxOutputLength: bytesMax + 1 });
    return made.length > bytesMax ? tooLarge(bytesMax) : plain(made);
  } catch (thrown) {
    return refusalOfCodec(thrown, { codec: "zstd", bytesMax });
  }
}

/** Native codecs take no shared memory. */
function own(bytes: Uint8Array): Buffer {
  const { buffer, byteOffset, byteLength } = bytes;
  return buffer instanceof ArrayBuffer
    ? Buffer.from(buffer, byteOffset, byteLength)
    : Buffer.from(bytes);
}

/** A Buffer's views are Buffers, whose slice() shares and whose toJSON() surprises: readers get plain arrays. */
function plain(buffer: Buffer): Uint8Array {
  // An empty one may have no memory behind it (snappy's on Bun).
  if (buffer.byteLength === 0) return new Uint8Array(0);
  return new Uint8Array(buffer.buffer, buffer.byteOffset, buffer.byteLength);
}

function refusalOfCodec(
  thrown: unknown,
  at: { readonly codec: Codec; readonly bytesMax: number },
): Refusal {
  const code = thrown instanceof Error && "code" in thrown ? thrown.code : undefined;
  if (code === "ERR_BUFFER_TOO_LARGE") return tooLarge(at.bytesMax);
  return broken(at.codec, messageOf(thrown));
}

function tooLarge(bytesMax: number): Refusal {
  return refuse(
    "message_too_large",
    `Cannot decompress records: they must have at most ${bytesMax} bytes, got more`,
  );
}

function broken(codec: Codec, found: string): Refusal {
  return refuse(
    "invalid_record",
    `Cannot decompress records: they must be ${codec} data, ${found}`,
  );
}
