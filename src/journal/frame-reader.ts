// Reads frames out of a flat file, a range at a time.
//
// A reading is a generator that asks for ranges and gets their bytes: one code for files that are read in this thread
// (readNow) and for those that are waited for (readLater).
//
// Promise: heads whose sum does not hold are not handed out. Left to others: which frames count (wal-scan.ts).

import { joinBytes } from "../bytes/join.ts";
import {
  batchFault,
  copyAlignment,
  headerBytes,
  isWhole,
  readHeader,
  readHeads,
  type FrameHeader,
  type RowHead,
} from "./frame.ts";

export interface ByteRange {
  readonly position: number;
  readonly length: number;
}

/** Asks for ranges, gets their bytes (fewer at the end of the file) or has the read's error thrown at it, returns a T in the end. */
export type FileReading<T> = Generator<ByteRange, T, Uint8Array>;

export interface DamagedRow {
  readonly head: RowHead;
  /** What was wrong, for a person. */
  readonly detail: string;
}

/** Runs a reading over a file of this thread. */
export function readNow<T>(reading: FileReading<T>, read: (range: ByteRange) => Uint8Array): T {
  let step = reading.next();
  while (step.done !== true) {
    try {
      step = reading.next(read(step.value));
    } catch (error) {
      step = reading.throw(error);
    }
  }
  return step.value;
}

/** Runs a reading whose bytes are waited for. */
export async function readLater<T>(
  reading: FileReading<T>,
  read: (range: ByteRange) => Promise<Uint8Array>,
): Promise<T> {
  let step = reading.next();
  while (step.done !== true)
    step = await read(step.value).then(
      (bytes) => reading.next(bytes),
      (error: unknown) => reading.throw(error),
    );
  return step.value;
}

/** One of the two copies of a frame's heads. */
export type HeadsCopy = FrameHeader & { readonly heads: readonly RowHead[] };

/** Small frames are read a window at a time; where they are large, their heads alone. */
export const windowBytes = { small: 64 * 1024, large: 1024 * 1024 } as const;
const sectorBytes = 512;

/** The file as ranges that are asked for, and the heads in them. */
export class FrameReader {
  /** Nothing is read ahead beyond this position. */
  wantedEnd = Infinity;
  readonly #bytes: number;
  readonly #log: number | undefined;
  #window: Uint8Array = new Uint8Array(0);
  #position = 0;
  /** The file's random bytes, once a header told them. */
  #salt: bigint | null = null;
  #lastAt = 0;

  /** Given `log`, frames come with its heads alone. */
  constructor(bytes: number, log?: number) {
    this.#bytes = bytes;
    this.#log = log;
  }

  /** Bytes from `position` on, fewer at the end of the file: a view over what the reading was given. */
  *at(position: number, length: number): FileReading<Uint8Array> {
    const end = Math.min(position + length, this.#bytes);
    if (position < this.#position || end > this.#position + this.#window.length) {
      const near = position - this.#lastAt < windowBytes.small;
      const ahead = Math.min(
        near ? windowBytes.large : windowBytes.small,
        this.wantedEnd - position,
      );
      const wanted = Math.min(Math.max(length, ahead), Math.max(0, this.#bytes - position));
      this.#window = yield { position, length: wanted };
      this.#position = position;
      // A read also comes back short before a sector that fails: only the next one tells that from the file's end.
      for (let got = this.#window.length; got > 0 && position + this.#window.length < end;) {
        const have = this.#window.slice();
        const more = yield { position: position + have.length, length: wanted - have.length };
        got = more.length;
        this.#window = joinBytes([have, more]);
      }
    }
    this.#lastAt = position;
    return this.#window.subarray(
      position - this.#position,
      Math.max(position, end) - this.#position,
    );
  }

  /** Header of a copy of a frame's heads that begins here; null when there is none, or it is not whole. */
  *headerAt(at: number): FileReading<FrameHeader | null> {
    const header = readHeader(yield* this.at(at, headerBytes));
    if (header === null || (this.#salt !== null && header.salt !== this.#salt)) return null;
    const { position, headsBytes, bodyBytes } = header;
    if (at !== position && at !== position + headsBytes + bodyBytes) return null;
    if (!isWhole(yield* this.at(at, headsBytes), header)) return null;
    this.#salt ??= header.salt;
    return header;
  }

  /** That copy with its heads. */
  *copyAt(at: number): FileReading<HeadsCopy | null> {
    const header = yield* this.headerAt(at);
    if (header === null) return null;
    const a = yield* this.at(at, header.headsBytes);
    const heads = readHeads(a, header, this.#log);
    return heads && { ...header, heads };
  }

  /** The heads of the frame that begins here, from either copy. */
  *frameAt(position: number): FileReading<HeadsCopy | null> {
    const copy = (yield* this.copyAt(position)) ?? (yield* this.nextCopy(position + copyAlignment));
    return copy?.position === position ? copy : null;
  }

  /** The first copy of any heads from `from` on. Reads the rest of the file when there is none. */
  *nextCopy(from: number): FileReading<HeadsCopy | null> {
    for (let start = from; start < this.#bytes; start += windowBytes.large) {
      const window = yield* this.at(start, windowBytes.large);
      const candidates: number[] = [];
      for (let i = 0; i < window.length; i += copyAlignment)
        if (readHeader(window, i) !== null) candidates.push(start + i);
      for (const at of candidates) {
        const copy = yield* this.copyAt(at);
        if (copy !== null) return copy;
      }
    }
    return null;
  }

  /** Rows whose batch is not as it was written. */
  *damagedRows(frame: HeadsCopy): FileReading<DamagedRow[]> {
    const damaged: DamagedRow[] = [];
    for (const head of frame.heads) {
      if (head.batchBytes === 0) continue;
      const detail = batchFault(yield* this.at(head.batchPosition, head.batchBytes), head);
      if (detail !== null) damaged.push({ head, detail });
    }
    return damaged;
  }

  /** The file ends in [from, end), or one whole sector there reads as zeros, as far as it belongs to the frame. */
  *hasHole(
    from: number,
    end: number,
    frame: { readonly position: number; readonly end: number } = { position: from, end },
  ): FileReading<boolean> {
    if (end > this.#bytes) return true;
    for (let sector = alignDown(from); sector < end; sector += sectorBytes) {
      const first = Math.max(sector, frame.position);
      const bytes = yield* this.at(first, Math.min(sector + sectorBytes, frame.end) - first);
      if (bytes.every((byte) => byte === 0)) return true;
    }
    return false;
  }
}

const alignDown = (at: number): number => at - (at % sectorBytes);
