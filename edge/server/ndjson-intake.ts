// The lines of a body as they come: chunks are taken ahead up to a bound, whole lines are handed out together.
//
//   body -> (gunzip, unzstd) -> chunks, at most `aheadBytesMax` waiting -> block of whole lines | too long | broken | end
//
// Promise: bounded memory whatever comes: one line of at most limits.requestBodyBytesMax and what is taken ahead; while
// nobody asks for lines nothing more is read, so that the sender is held back; silence of limits.bodyMsMax ends it. A
// decoded stream may hold limits.decodedBytesMax and a hundred times what was sent: logs do not reach that, bombs do.

import { Buffer } from "node:buffer";
import process from "node:process";
import { freeBytes } from "../../src/bytes/free.ts";
import { appendPiece } from "../../src/bytes/join.ts";
import { refuse, type Refusal } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import type { HttpBody, HttpRequest } from "../http/message.ts";
import type { ChunkConverter } from "./charset.ts";
import type { Deadline } from "./deadlines.ts";
import { isRawDeflate, unpaddedLength, zlib, type BodyEncoding } from "./content-encoding.ts";
import type { Services } from "./services.ts";
import { stepBytesMin, type StepKind } from "./steps.ts";
import { largeBytesMin } from "./turns.ts";
import { ZstdPieces } from "./zstd-pieces.ts";

/** What zlib and the stream around it take beside the window. */
const decoderBytes = 131_072;
/** The largest window of zstd that decoders need to have (RFC 8878, section 3.1.1.1.2). */
const windowLogMax = 23;
/** Chunks taken ahead while a batch is on its way: the next batch. */
const aheadBytesMax = 1_048_576;
/** What a decoder gives in one step: large enough for freeBytes(). */
const chunkSize = 32_768;
const ratioMax = 100;
/** A zstd frame is work for this thread whatever it holds. The members of gzip are not: zlib goes through them in its own. */
const framesPerStep = 128;
/** Frames that hold less are no log: the shortest line has more bytes, and the decoder is never so many frames behind. */
const [frameBytesMin, freeFrames] = [8, 8_192];
const newline = 0x0a;
const hasLineEnd = (chunk: Uint8Array): boolean => chunk.includes(newline);

/** Bytes of whole lines, the last one with or without its line end; null at the end of the body. */
export type Lines = Uint8Array | null | Refusal;

interface LineSource extends Pick<HttpRequest, "address" | "body"> {
  /** Left out: nothing is converted. */
  readonly converter?: ChunkConverter | undefined;
}

export class LineIntake {
  readonly #services: Services;
  readonly #address: string;
  readonly #silence: Deadline;
  readonly #body: HttpBody | null;
  readonly #chunks: AsyncIterable<Uint8Array>;
  readonly #progress: Progress = {
    sent: 0,
    unpadded: 0,
    decoded: 0,
    windowBytes: 0,
    received: () => this.#postponeSilence(),
    step: async () => {
      await this.#nextStep("decoding");
      this.#leaving.signal.throwIfAborted();
      this.#postponeSilence();
    },
  };
  #ahead: Uint8Array[] = [];
  #aheadBytes = 0;
  /** The begun line, in pieces. */
  #rest: Uint8Array[] = [];
  #restBytes = 0;
  #heldBytes = 0;
  /** The memory of the newest chunk. Unless it could be freed, #run() keeps it until the next one comes. */
  #newest: ArrayBufferLike | null = null;
  #over: "no" | "end" | Refusal = "no";
  /** Aborts when the caller is gone. */
  readonly #leaving = new AbortController();
  #arrived: () => void = () => undefined;
  #taken: () => void = () => undefined;
  #gone: () => void = () => undefined;

  constructor(
    services: Services,
    { address, body, converter }: LineSource,
    encoding: BodyEncoding | null,
  ) {
    this.#services = services;
    this.#address = address;
    this.#body = body;
    this.#chunks = encoding === null ? chunksOf(body) : decoded(body, encoding, this.#progress);
    this.#silence = { dueAt: 0, expire: () => this.stop(tooQuiet()) };
    body?.onGone(() => this.#forget());
    void this.#run(encoding, converter);
  }

  /** Whole lines, as many as are here; waits for one. Many come in a step of their own. */
  async next(): Promise<Lines> {
    for (;;) {
      const bytes = this.#aheadBytes + this.#restBytes;
      if (bytes > stepBytesMin && (this.#over === "end" || this.#ahead.some(hasLineEnd)))
        await this.#nextStep(bytes < largeBytesMin ? undefined : "large");
      const block = this.#take();
      if (block !== null) return block;
      if (this.#restBytes > limits.requestBodyBytesMax) return this.#dropRest(lineTooLong());
      if (this.#over === "end") return this.#last();
      if (this.#over !== "no") return this.#dropRest(this.#over);
      await new Promise<void>((resolve) => {
        this.#arrived = resolve;
      });
    }
  }

  /** The reader keeps so much of the lines that it has taken: it counts towards limits.heldBytesMax, and less is taken ahead. */
  hold(bytes: number): void {
    this.#heldBytes = bytes;
    this.#tellKept();
    this.#taken();
  }

  /** The caller is gone: nobody counts what the reader keeps any more, so it must let go. next() gives no more lines. */
  onGone(listener: () => void): void {
    this.#gone = listener;
  }

  /** Reads no more: next() gives what is here in whole lines, then the reason. Idempotent. */
  stop(reason: Refusal): void {
    this.#end(reason);
    this.#body?.cancel();
  }

  #forget(): void {
    this.#leaving.abort();
    this.#ahead.splice(0).forEach(freeBytes);
    this.#aheadBytes = 0;
    this.#newest = null;
    this.#over = this.#dropRest(brokenOff);
    this.stop(brokenOff);
    this.#gone();
  }

  get #isFull(): boolean {
    return this.#aheadBytes > 0 && this.#aheadBytes + this.#heldBytes >= aheadBytesMax;
  }

  async #run(encoding: BodyEncoding | null, converter?: ChunkConverter): Promise<void> {
    const { deadlines } = this.#services;
    let inStep = 0;
    try {
      this.#listen();
      // A hundred callers who come at once would all have their first lines decoded and parsed in one turn.
      if (encoding !== null) await this.#nextStep("decoding");
      if (this.#over !== "no") return;
      for await (const chunk of this.#chunks) {
        if (this.#over !== "no") return;
        deadlines.remove(this.#silence);
        this.#newest = chunk.buffer;
        inStep += encoding === null ? 0 : chunk.length;
        this.#addAhead(converter?.convert(chunk) ?? chunk);
        this.#tellKept();
        this.#arrived();
        while (this.#isFull && this.#over === "no") {
          await new Promise<void>((resolve) => {
            this.#taken = resolve;
          });
        }
        // Few bytes become many at once: 300 callers had a gigabyte a second decoded.
        if (inStep >= chunkSize) {
          inStep = 0;
          await this.#nextStep("decoding");
        }
        if (this.#over !== "no") return;
        this.#listen();
      }
      if (converter !== undefined && this.#over === "no") this.#addAhead(converter.end());
      this.#end("end");
    } catch (thrown) {
      this.#end(whyBroken(thrown, encoding));
    }
  }

  #addAhead(chunk: Uint8Array): void {
    if (chunk.length > 0) appendPiece(this.#ahead, chunk);
    this.#aheadBytes += chunk.length;
  }

  #nextStep(kind?: StepKind): Promise<void> {
    return this.#services.steps.next(this.#address, { kind, signal: this.#leaving.signal });
  }

  #listen(): void {
    this.#postponeSilence();
    this.#services.deadlines.add(this.#silence);
  }

  #postponeSilence(): void {
    this.#silence.dueAt = this.#services.world.monotonic() + limits.bodyMsMax;
  }

  #end(over: "end" | Refusal): void {
    this.#services.deadlines.remove(this.#silence);
    if (this.#over === "no") this.#over = over;
    this.#arrived();
    this.#taken();
  }

  /** What has come up to the last line end; null when no line is whole. */
  #take(): Uint8Array | null {
    if (this.#ahead.length === 0) return null;
    const came = this.#ahead;
    this.#ahead = [];
    this.#aheadBytes = 0;
    this.#taken();
    const at = came.findLastIndex(hasLineEnd);
    const whole = at < 0 ? null : this.#endRest(came.slice(0, at), came[at]);
    for (const chunk of came.slice(at + 1)) this.#addToRest(chunk);
    this.#tellKept();
    return whole;
  }

  /** The begun line and these chunks, up to the last line end of `last`. Behind that the next line begins. All is copied and
   *  freed: one byte of a begun line would keep its whole chunk. */
  #endRest(chunks: readonly Uint8Array[], last: Uint8Array): Uint8Array {
    const end = last.lastIndexOf(newline) + 1;
    const whole = joined([...this.#rest, ...chunks, last.subarray(0, end)]);
    [this.#rest, this.#restBytes] = [[], 0];
    if (end < last.length) this.#addToRest(new Uint8Array(last.subarray(end)));
    freeBytes(last);
    return whole;
  }

  #addToRest(piece: Uint8Array): void {
    appendPiece(this.#rest, piece);
    this.#restBytes += piece.length;
  }

  #tellKept(): void {
    const { decoded, windowBytes } = this.#progress;
    const decoder =
      decoded === 0 ? 0 : decoderBytes + Math.min(windowBytes, decoded, 2 ** windowLogMax);
    const lines = Math.max(this.#aheadBytes + this.#restBytes, this.#newest?.byteLength ?? 0);
    this.#body?.keep(lines + this.#heldBytes + decoder);
  }

  /** The begun line will never be whole. Nothing more is read: its end would look like a line. */
  #dropRest(reason: Refusal): Refusal {
    this.#end(reason);
    this.#rest.splice(0).forEach(freeBytes);
    return reason;
  }

  /** The last line may lack its end. */
  #last(): Uint8Array | null {
    const rest = this.#rest;
    [this.#rest, this.#restBytes] = [[], 0];
    return rest.length === 0 ? null : joined(rest);
  }
}

/** The pieces are used up. */
function joined(pieces: readonly Uint8Array[]): Uint8Array {
  const whole = Buffer.concat(pieces);
  pieces.forEach(freeBytes);
  return whole;
}

function lineTooLong(): Refusal {
  const detail = `A line may have ${limits.requestBodyBytesMax} bytes, this one has more`;
  return refuse("body_too_large", detail);
}

function tooQuiet(): Refusal {
  const detail = `Nothing came for ${limits.bodyMsMax} ms; end the body when there is no more to write`;
  return refuse("request_body_timeout", detail);
}

const windowTooLarge = `A zstd stream may look back ${2 ** (windowLogMax - 20)} MiB: compress without --long and --ultra`;

/** More came out of few bytes than any log holds, or next to nothing out of many frames. */
class Bomb extends Error {}

function whyBroken(thrown: unknown, encoding: BodyEncoding | null): Refusal {
  if (thrown instanceof Bomb) return refuse("body_too_large", thrown.message);
  if (encoding !== null && thrown instanceof NotWhole) return notWhole(encoding);
  const code = thrown instanceof Error && "code" in thrown ? String(thrown.code) : "";
  if (code.endsWith("windowTooLarge")) return refuse("invalid_request", windowTooLarge);
  if (encoding !== null && /^(?:Z_|ZSTD|ERR_ZLIB|ZLIB)/.test(code)) return notWhole(encoding);
  return brokenOff;
}

const brokenOff = refuse("invalid_request", "The body broke off");

function notWhole(encoding: BodyEncoding): Refusal {
  const detail = `From here on the body is not whole ${encoding} data; what was receipted is appended`;
  return refuse("invalid_request", detail);
}

async function* chunksOf(body: HttpBody | null): AsyncGenerator<Uint8Array> {
  for (;;) {
    const chunk = body === null ? null : await body.read();
    if (chunk === null) return;
    if (chunk.length > 0) yield chunk;
  }
}

interface Progress {
  sent: number;
  /** What was sent, without the padding at its end. */
  unpadded: number;
  decoded: number;
  /** What the decoder remembers of what it decoded. */
  windowBytes: number;
  /** Bytes came. On a slow uplink minutes can pass before a zstd block is whole and any of it is decoded. */
  readonly received: () => void;
  /** Waits until others had their turn. Rejects when the caller is gone. */
  readonly step: () => Promise<void>;
}

async function* decoded(
  body: HttpBody | null,
  encoding: BodyEncoding,
  read: Progress,
): AsyncGenerator<Uint8Array> {
  const { pipeline, Readable } = process.getBuiltinModule("node:stream");
  const source = counting(body, read);
  const first = encoding === "deflate" ? (await source.next()).value : undefined;
  const inflater = first && isRawDeflate(first) ? zlib().createInflateRaw : zlib().createUnzip;
  const decoder = encoding === "zstd" ? zstdDecoder() : inflater({ chunkSize });
  if (first) decoder.write(first);
  const pieces = encoding === "zstd" ? framesOf(source, read) : leftOpen(source);
  // What goes wrong on either side ends the iteration below.
  pipeline(Readable.from(pieces), decoder, () => undefined);
  for await (const chunk of decoder as AsyncIterable<Buffer>) {
    read.decoded += chunk.length;
    if (read.decoded > limits.decodedBytesMax + read.sent * ratioMax) {
      throw new Bomb(`A body may not decode to ${ratioMax} times what was sent`);
    }
    yield chunk;
  }
  if (encoding === "zstd") return;
  const taken = decoder.bytesWritten;
  while (read.unpadded <= taken) if ((await source.next()).done) break;
  if (read.unpadded > taken) throw new NotWhole();
}

/** Its reader may end early, and the rest can still be read. */
function leftOpen<T>(source: AsyncIterator<T>): AsyncIterable<T> {
  return { [Symbol.asyncIterator]: () => ({ next: () => source.next() }) };
}

function zstdDecoder() {
  const { ZSTD_d_windowLogMax } = zlib().constants;
  return zlib().createZstdDecompress({
    chunkSize,
    params: { [ZSTD_d_windowLogMax]: windowLogMax },
  });
}

/** The body ends within a frame, or holds what is none. */
class NotWhole extends Error {}

async function* framesOf(
  chunks: AsyncIterable<Uint8Array>,
  read: Progress,
): AsyncGenerator<Uint8Array> {
  const pieces = new ZstdPieces();
  let [frames, left] = [0, framesPerStep];
  for await (let rest of chunks) {
    while (rest.length > 0) {
      const cut = pieces.cut(rest, left);
      if (cut === null) throw new NotWhole();
      read.windowBytes = pieces.windowBytes;
      const end = cut.reduce((sum, piece) => sum + piece.length, 0);
      frames += end < rest.length ? cut.length : cut.length - 1;
      if (frames > freeFrames + read.decoded / frameBytesMin)
        throw new Bomb(`The frames of a zstd stream must hold ${frameBytesMin} bytes on average`);
      // A call to the decoder costs 40 us. Bun's takes many frames in one, Deno's would pass over all but the first.
      yield* "Bun" in globalThis ? [rest.subarray(0, end)] : cut;
      rest = rest.subarray(end);
      left -= cut.length;
      if (left > 0) continue;
      await read.step();
      left = framesPerStep;
    }
  }
  if (!pieces.whole) throw new NotWhole();
}

async function* counting(
  body: HttpBody | null,
  read: Progress,
): AsyncGenerator<Uint8Array, undefined> {
  for await (const chunk of chunksOf(body)) {
    const length = unpaddedLength(chunk);
    if (length > 0) read.unpadded = read.sent + length;
    read.sent += chunk.length;
    read.received();
    yield chunk;
  }
}
