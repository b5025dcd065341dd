// Request bodies in gzip, zstd or deflate are decoded within a limit; answers are encoded in gzip or zstd on request.
//
// Promise: no more of a body is decoded than its reader has room for; answers below `encodedBytesMin` and server-sent
// events go out as they are (a tail's bytes are shared by all its readers). Decoding and large answers are the
// runtime's threads' work, not this one's. Left to others: Vary, which every answer carries (response-headers.ts).

import { Buffer } from "node:buffer";
import process from "node:process";
import { promisify } from "node:util";
import type { Gzip, ZstdCompress } from "node:zlib";
import { freeBytes } from "../../src/bytes/free.ts";
import { joinInSteps } from "../../src/bytes/join.ts";
import { clipped } from "../../src/clipped.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { framesMax, zstdFrames } from "../../src/records/zstd-frames.ts";

export type Encoding = "gzip" | "zstd";
export type BodyEncoding = Encoding | "deflate";

/** In order of preference: zstd costs a quarter of the time. */
const encodings: readonly Encoding[] = ["zstd", "gzip"];
export const acceptedEncodings = [...encodings, "deflate"].join(", ");

/** A smaller answer fits into one packet anyhow. */
const encodedBytesMin = 1_024;
/** Up to here an answer is encoded in place, in well under a millisecond. */
const inPlaceBytesMax = 32_768;

/** Loaded by the first that needs it: it costs a start 5 ms and 3 MB. */
export const zlib = () => process.getBuiltinModule("node:zlib");

const gzipOptions = { level: 1 } as const;
const zstdOptions = () => ({ params: { [zlib().constants.ZSTD_c_compressionLevel]: 1 } });

/** The coding of a request's body; null: as it is. */
export function bodyEncoding(header: string | undefined): BodyEncoding | null | Refusal {
  const name = (header ?? "identity").trim().toLowerCase();
  // Java clients often put the charset here.
  if (["identity", "", "none", "utf-8", "utf8"].includes(name)) return null;
  if (name === "gzip" || name === "x-gzip") return "gzip";
  // OpenTelemetry's Collector.
  if (name === "zlib") return "deflate";
  if (name === "zstd" || name === "deflate") return name;
  const detail = `Content-Encoding must be identity, gzip, zstd or deflate, got ${clipped(name)}`;
  return refuse("unsupported_media_type", detail);
}

interface Decoding {
  readonly encoding: BodyEncoding;
  readonly bytesMax: number;
  /** Waits until others had their turn, while much is put together. */
  readonly step?: () => Promise<void>;
}

/** The decoded bytes, owned by the caller; "more": than `bytesMax`. Refuses invalid_request for what is not of that
 *  coding. */
export async function decode(
  bytes: Uint8Array,
  { encoding, bytesMax, step = () => Promise.resolve() }: Decoding,
): Promise<Uint8Array | "more" | Refusal> {
  // The runtimes pass over a frame of zstd that is cut off: frames are measured first, then each is decoded alone.
  const ends = encoding === "zstd" ? zstdFrames(bytes) : [bytes.length];
  if (ends === null) return undecodable(encoding, ` in at most ${framesMax} frames`);
  const pieces: Uint8Array[] = [];
  let [start, length] = [0, 0];
  for (const end of ends) {
    const decoder = decoderOf(encoding, bytes, bytesMax > 4 * 1_048_576 ? 65_536 : 16_384);
    const outcome = await new Promise<"more" | "fault" | "end">((resolve) => {
      decoder.on("data", (piece: Buffer) => {
        pieces.push(piece);
        length += piece.length;
        if (length <= bytesMax) return;
        decoder.destroy();
        resolve("more");
      });
      decoder.on("error", () => resolve("fault")).on("end", () => resolve("end"));
      decoder.end(bytes.subarray(start, end));
    });
    decoder.destroy();
    if (outcome !== "end") return outcome === "more" ? outcome : undecodable(encoding);
    if (encoding !== "zstd" && decoder.bytesWritten < unpaddedLength(bytes))
      return undecodable(encoding);
    start = end;
  }
  const { buffer, byteOffset, byteLength } = await joinInSteps(pieces, step);
  return new Uint8Array(buffer, byteOffset, byteLength);
}

function decoderOf(encoding: BodyEncoding, bytes: Uint8Array, chunkSize: number) {
  const { createGunzip, createInflate, createInflateRaw, createZstdDecompress } = zlib();
  const deflate = isRawDeflate(bytes) ? createInflateRaw : createInflate;
  return { gzip: createGunzip, deflate, zstd: createZstdDecompress }[encoding]({ chunkSize });
}

/** .NET and PHP send deflate without zlib's wrapper, whose first byte names method 8. No encoder begins a raw block so. */
export const isRawDeflate = (start: Uint8Array): boolean => (start[0] & 0x0f) !== 8;

/** zlib passes over all that follows the end of a stream, also a second one full of records. Only padding may be left so: the
 *  zeros of .NET's GetBuffer(), a line end. */
export function unpaddedLength(bytes: Uint8Array): number {
  let length = bytes.length;
  if (bytes[length - 1] === 0x0a) length -= 1;
  if (bytes[length - 1] === 0x0d) length -= 1;
  // Byte by byte, the largest body would hold this thread for 30 ms.
  while (length >= zeros.length && zeros.equals(bytes.subarray(length - zeros.length, length)))
    length -= zeros.length;
  while (bytes[length - 1] === 0) length -= 1;
  return length;
}

const zeros = Buffer.alloc(4_096);

function undecodable(encoding: BodyEncoding, limit = ""): Refusal {
  return refuse(
    "invalid_request",
    `The body is not whole ${encoding} data${limit}; nothing was applied`,
  );
}

/** The coding that the caller likes best of those we have; null: none, send it as it is. */
export function answerEncoding(header: string | undefined): Encoding | null {
  if (header === undefined) return null;
  const weights = new Map<string, number>();
  for (const part of header.toLowerCase().split(",")) {
    const [name = "", ...parameters] = part.split(";").map((text) => text.trim());
    const weight = parameters.find((text) => text.startsWith("q="))?.slice(2) ?? "1";
    weights.set(name, Number(weight) || 0);
  }
  let best: Encoding | null = null;
  let bestWeight = 0;
  for (const encoding of encodings) {
    const weight = weights.get(encoding) ?? weights.get("*") ?? 0;
    if (weight > bestWeight) [best, bestWeight] = [encoding, weight];
  }
  return (weights.get("identity") ?? 0) > bestWeight ? null : best;
}

/** A text that is worth encoding for this caller, or null. */
export function encodingOf(
  body: string | Uint8Array,
  acceptEncoding: string | undefined,
): Encoding | null {
  return body.length < encodedBytesMin ? null : answerEncoding(acceptEncoding);
}

/** The encoded text as a body: small ones at once, large ones off this thread. `done` is called once, when the text is
 *  needed no longer. */
export function encodeText(
  text: string | Uint8Array,
  encoding: Encoding,
  done: () => void,
): Uint8Array | ReadableStream<Uint8Array> {
  const { gzip, gzipSync, zstdCompress, zstdCompressSync } = zlib();
  const bytes = typeof text === "string" ? Buffer.from(text, "utf8") : text;
  if (bytes.length <= inPlaceBytesMax) {
    done();
    return encoding === "gzip"
      ? gzipSync(bytes, gzipOptions)
      : zstdCompressSync(bytes, zstdOptions());
  }
  const encoded =
    encoding === "gzip"
      ? promisify(gzip)(bytes, gzipOptions)
      : promisify(zstdCompress)(bytes, zstdOptions());
  return streamOf(encoded.finally(done));
}

/** A function of its own: the stream lives as long as its reader, and must not keep the text. */
function streamOf(whole: Promise<Uint8Array>): ReadableStream<Uint8Array> {
  return new ReadableStream<Uint8Array>({
    async start(controller) {
      controller.enqueue(await whole);
      controller.close();
    },
  });
}

/** Encoders of answers that are made as they are read. Each takes 400 KB for as long as its caller reads: beyond so many,
 *  answers go out as they are. */
const encodersMax = 32;

/** The encoders of a door. */
export class Encoders {
  #count = 0;

  /** An encoder that the caller understands, to be closed; null: the answer goes out as it is. */
  open(acceptEncoding: string | undefined): ChunkEncoder | null {
    const encoding = answerEncoding(acceptEncoding);
    if (encoding === null || this.#count >= encodersMax) return null;
    this.#count += 1;
    return new ChunkEncoder(encoding, () => (this.#count -= 1));
  }
}

/** Each chunk is encoded and flushed, so that what was said can be read at once. The chunks are used up. */
export class ChunkEncoder {
  readonly encoding: Encoding;
  readonly #closed: () => void;
  readonly #stream: Gzip | ZstdCompress;
  readonly #flush: number;
  #out: Buffer[] = [];
  #isClosed = false;

  constructor(encoding: Encoding, closed: () => void) {
    const { constants, createGzip, createZstdCompress } = zlib();
    const gzip = encoding === "gzip";
    this.encoding = encoding;
    this.#closed = closed;
    this.#stream = gzip ? createGzip(gzipOptions) : createZstdCompress(zstdOptions());
    this.#flush = gzip ? constants.Z_SYNC_FLUSH : constants.ZSTD_e_flush;
    this.#stream.on("data", (bytes: Buffer) => this.#out.push(bytes));
    this.#stream.on("error", () => this.close());
  }

  encode(chunk: Uint8Array): Promise<Uint8Array> {
    return this.#write(chunk, (done) => this.#stream.flush(this.#flush, done));
  }

  /** The last chunk and the end of all. */
  async end(chunk: Uint8Array): Promise<Uint8Array> {
    const encoded = await this.#write(chunk, (done) => this.#stream.once("end", done).end());
    this.close();
    return encoded;
  }

  /** Idempotent. */
  close(): void {
    if (this.#isClosed) return;
    this.#isClosed = true;
    this.#stream.destroy();
    this.#closed();
  }

  /** Nothing when it is closed meanwhile. */
  #write(chunk: Uint8Array, finish: (done: () => void) => void): Promise<Uint8Array> {
    return new Promise((resolve, reject) => {
      const done = (): void => {
        this.#stream.removeListener("error", reject);
        this.#stream.removeListener("close", done);
        const bytes = Buffer.concat(this.#out);
        this.#out = [];
        resolve(bytes);
      };
      if (this.#isClosed) return done();
      this.#stream.once("error", reject);
      this.#stream.once("close", done);
      // An encoder keeps hold of the last chunk for as long as its caller reads: 200 of them had a megabyte each.
      if (chunk.length > 0) this.#stream.write(chunk, () => freeBytes(chunk));
      finish(done);
    });
  }
}
