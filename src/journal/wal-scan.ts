// Reads a flat file at a start: which frames count, what is lost, and whether the end is torn or damaged.
//
//   | frame 17 | frame 18 | ?????? | frame 20 | frame 21 |~~~~ torn
//                           lost: 20 was begun, so 19 was answered     nobody was answered: forgotten
//
// Promise: a frame that another one follows was answered, for a flush begins when the one before has settled; if it is
// bad, that is told as damage. Only the last can be torn, and when it is bad it is forgotten: a whole sector of it reads as
// zeros, or the file ends in it. Where neither is so, it is damage too. Under durability "os" the frames behind the last
// synced one may be torn alike, and the file ends before the first bad one. Two cases are told wrongly: damage to a last batch
// that itself holds 512 zeros passes for a torn write, and so do any number of last frames that are wholly zeros or cut off.
//
// Tried and left, December 2026: taking more than a page of zeros at the end for lost frames. A power cut in one long write leaves
// the same, and would have made the offsets of all partitions jump.
//
// Left to others: ranges of the file (frame-reader.ts), what rows mean (recovery.ts).

import {
  alignUp,
  copyAlignment,
  frameAlignment,
  frameFlags,
  headerBytes,
  readHeader,
  type FrameHeader,
  type RowHead,
} from "./frame.ts";
import { FrameReader, type DamagedRow, type FileReading } from "./frame-reader.ts";

export interface Frame extends FrameHeader {
  readonly kind: "frame";
  readonly heads: readonly RowHead[];
  /** Behind the second A. */
  readonly end: number;
  /** One of the two copies of the heads is bad. */
  readonly copies: 1 | 2;
  /** Rows whose batch is not as it was written; empty for frames whose batches were passed over. */
  readonly damaged: readonly DamagedRow[];
}

/** A stretch in which no copy of any heads can be read. */
export interface LostFrames {
  readonly kind: "lost";
  readonly position: number;
  readonly end: number;
}

export interface ScanOptions {
  /** Length of the file. */
  readonly bytes: number;
  /** What the file holds from this number on is void: a newer file begins with it. Infinity for the newest. */
  readonly endNumber: number;
  /** The file that told where this one ends is gone: its end is judged as the newest one's. */
  readonly lacksNext?: boolean;
  /** "last": batches of frames that were surely answered are passed over. */
  readonly batches: "last" | "all";
  /** Called in order. */
  readonly follow: (item: Frame | LostFrames) => void;
}

export interface ScanEnd {
  /** The frame that comes next; null when none was read. */
  readonly nextNumber: number | null;
  /** Something lay behind it that nobody was told of. */
  readonly torn: boolean;
}

/** Tells every frame that counts. Cost: the heads, and the batches of the last frame. */
export function scanWal(options: ScanOptions): FileReading<ScanEnd> {
  return new Scan(options).run();
}

/** The first frame number of a file, from either copy of its first heads; null when it has no whole first frame. */
export function* firstFrameNumber(bytes: number): FileReading<number | null> {
  const file = new FrameReader(bytes);
  const first = (yield* file.headerAt(0)) ?? (yield* file.nextCopy(copyAlignment));
  return first?.position === 0 ? first.number : null;
}

class Scan {
  readonly #options: ScanOptions;
  readonly #file: FrameReader;
  /** A newer file goes on behind this one, so all that it wants of this one was answered. */
  readonly #continued: boolean;
  /** Seen, but not surely answered: the last frame, and under "os" those behind the last synced one. */
  #unsure: (Frame | LostFrames)[] = [];
  #next: number | null = null;
  #relaxed = false;
  #previous: Frame | null = null;

  constructor(options: ScanOptions) {
    this.#options = options;
    this.#file = new FrameReader(options.bytes);
    this.#continued = options.endNumber !== Infinity && options.lacksNext !== true;
  }

  *run(): FileReading<ScanEnd> {
    const { bytes, endNumber } = this.#options;
    let at = 0;
    while (this.#next !== endNumber && at < bytes) {
      const frame = yield* this.#frameAt(at);
      if (frame === null) return yield* this.#endWithin(at);
      if (frame.position > at)
        this.#unsure.push({ kind: "lost", position: at, end: frame.position });
      if (frame.number >= endNumber) {
        this.#next = endNumber;
        break;
      }
      at = alignUp(frame.end, frameAlignment);
      yield* this.#add(frame, this.#continued || at < bytes);
    }
    if (this.#continued && this.#next !== endNumber && this.#unsure.length === 0)
      this.#unsure.push({ kind: "lost", position: at, end: Math.max(at, bytes) });
    return yield* this.#settle(false);
  }

  /** The frame at `at`, or the next one that can be read; null when none can. */
  *#frameAt(at: number): FileReading<Frame | null> {
    const first = yield* this.#file.copyAt(at);
    const copy = first ?? (yield* this.#file.nextCopy(at + copyAlignment));
    if (copy === null) return null;
    const { headsBytes, bodyBytes, position } = copy;
    const second = position + headsBytes + bodyBytes;
    const twice = first !== null && (yield* this.#file.headerAt(second)) !== null;
    return { ...copy, kind: "frame", end: second + headsBytes, copies: twice ? 2 : 1, damaged: [] };
  }

  /** A synced frame behind which another was begun makes everything up to it sure. */
  *#add(frame: Frame, followed: boolean): FileReading<void> {
    this.#next = frame.number + 1;
    this.#previous = frame;
    this.#relaxed ||= (frame.flags & frameFlags.relaxed) !== 0;
    this.#unsure.push(frame);
    const synced = this.#continued || (frame.flags & frameFlags.synced) !== 0;
    if (!followed || !synced) return;
    for (const item of this.#unsure.splice(0)) yield* this.#tell(item);
  }

  *#tell(item: Frame | LostFrames): FileReading<void> {
    const { follow, batches } = this.#options;
    if (item.kind === "lost" || batches === "last") follow(item);
    else follow({ ...item, damaged: yield* this.#file.damagedRows(item) });
  }

  /** No heads can be read from `at` on: a torn frame, or damage to the last ones. */
  *#endWithin(at: number): FileReading<ScanEnd> {
    const header = readHeader(yield* this.#file.at(at, headerBytes));
    const length = header === null ? headerBytes : 2 * header.headsBytes + header.bodyBytes;
    const torn =
      !this.#continued &&
      (this.#relaxed ||
        ((yield* this.#file.hasHole(at, at + length)) && !(yield* this.#exceedsWrite(at, header))));
    if (!torn) this.#unsure.push({ kind: "lost", position: at, end: this.#options.bytes });
    return yield* this.#settle(torn);
  }

  /** A crash harms one write alone. But here the file goes on behind that write, or the zeros begin in the one before. */
  *#exceedsWrite(at: number, header: FrameHeader | null): FileReading<boolean> {
    // Behind a first frame may lie what an earlier try has left.
    if (this.#previous === null) return false;
    if (header?.position === at) {
      const end = alignUp(at + 2 * header.headsBytes + header.bodyBytes, frameAlignment);
      return end < this.#options.bytes;
    }
    const second = yield* this.#file.at(
      this.#previous.end - this.#previous.headsBytes,
      headerBytes,
    );
    return second.every((byte) => byte === 0);
  }

  /** Tells what is unsure, up to the first frame that is torn. */
  *#settle(torn: boolean): FileReading<ScanEnd> {
    for (const item of this.#unsure) {
      const damaged = item.kind === "lost" ? [] : yield* this.#file.damagedRows(item);
      if (yield* this.#isTorn(item, damaged)) {
        const { number = this.#next } = item as Partial<Frame>;
        return { nextNumber: number, torn: true };
      }
      this.#options.follow(item.kind === "lost" ? item : { ...item, damaged });
    }
    return { nextNumber: this.#next, torn };
  }

  *#isTorn(item: Frame | LostFrames, damaged: Frame["damaged"]): FileReading<boolean> {
    if (this.#continued) return false;
    if (item.kind === "lost") return this.#relaxed;
    if (damaged.length === 0) return false;
    if (this.#relaxed) return true;
    for (const { head } of damaged)
      if (yield* this.#file.hasHole(head.batchPosition, head.batchPosition + head.batchBytes, item))
        return true;
    return item.copies === 1 && (yield* this.#file.hasHole(item.position, item.end));
  }
}
