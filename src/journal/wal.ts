// The flat files: the one that takes frames, the full ones before it, the empty one behind it.
//
//   wal-41 |#########|     wal-42 |checkpoint|##|##|        wal-43 |
//   full                   active                           made before 42 took its first frame
//
// Promise: a frame goes where its number says, and the number of a frame that failed is given again, by the checkpoint of the
// next file; what the failed write may have left is void then. No file is continued after a start, a failed write or a full
// disk. Left to others: what rows say, when to begin a file (writer.ts), what a start finds (recovery.ts).

import { assert } from "../assert.ts";
import type { World } from "../world.ts";
import { SectorProbe } from "./bad-sectors.ts";
import { readLater } from "./frame-reader.ts";
import type { Disk } from "./disk.ts";
import { alignUp, encodeFrame, frameAlignment, frameFlags, type LogRow } from "./frame.ts";
import type { RowPlace } from "./row-table.ts";

export interface WalFile {
  readonly number: number;
  readonly name: string;
  bytes: number;
  /** When it took its first frame, monotonic ms. */
  readonly since: number;
  /** The frame with which the next file begins: what this one holds from there on is void. Infinity while it is active. */
  endNumber: number;
  /** Since a read of it has failed. */
  probe?: SectorProbe;
}

export interface WalParts {
  readonly world: World;
  readonly disk: Disk;
  readonly durability: "full" | "os";
}

/** What a start leaves to go on from. */
export interface FoundWal {
  readonly files: WalFile[];
  readonly nextFrame: number;
  readonly nextFile: number;
  readonly spareReady: boolean;
}

const prefix = "wal-";

export const walName = (number: number): string => prefix + String(number).padStart(10, "0");

/** The number of a flat file; null for any other name. */
export function walNumber(name: string): number | null {
  return /^wal-\d{10,}$/.test(name) ? Number(name.slice(prefix.length)) : null;
}

export class Wal {
  readonly #parts: WalParts;
  /** Full files, oldest first, and the active one. */
  readonly files: WalFile[];
  /** Number of the frame that comes next. */
  #nextFrame: number;
  #nextFile: number;
  /** The next file is there, and empty. */
  #spareReady: boolean;
  /** Files in which nothing lives, and which the disk has refused to delete. */
  readonly #undeleted: string[] = [];
  #salt = 0n;
  /** Where the next frame begins; null: the active file takes none any more, and begin() comes next. */
  #position: number | null = null;

  constructor(parts: WalParts, found: FoundWal) {
    this.#parts = parts;
    this.files = found.files;
    this.#nextFrame = found.nextFrame;
    this.#nextFile = found.nextFile;
    this.#spareReady = found.spareReady;
  }

  /** Number of the newest frame that was answered; 0: none was. */
  get lastFrame(): number {
    return this.#nextFrame - 1;
  }

  get active(): WalFile {
    const file = this.files.at(-1);
    assert(file !== undefined, "The journal has no flat file yet");
    return file;
  }

  /** The next file takes its first frame: a checkpoint, and rows behind it. May be tried again after a fault. */
  async begin(rows: readonly LogRow[]): Promise<RowPlace[]> {
    const { disk, world, durability } = this.#parts;
    const number = this.#nextFile;
    const name = walName(number);
    this.#position = null;
    // The checkpoint tells of rows in the old file: they are on the platter before it.
    if (durability === "os" && this.files.length > 0) await this.sync(this.active);
    // Whatever an earlier try left here is cut off; with fresh random bytes nothing of it could be read either.
    if (!this.#spareReady) await disk.create(name);
    this.#spareReady = false;
    await disk.create(walName(number + 1));
    this.#salt = new BigUint64Array(world.randomBytes(8).slice().buffer)[0];
    const since = world.monotonic();
    const file = { number, name, bytes: 0, since, endNumber: Infinity };
    const first = this.#nextFrame;
    const places = await this.#append(file, rows, { position: 0, sync: true });
    if (this.files.length > 0) this.active.endNumber = first;
    this.files.push(file);
    this.#nextFile = number + 1;
    this.#spareReady = true;
    return places;
  }

  /** One flush. After a fault the file takes no more; whether the frame is there is not known. */
  async write(rows: readonly LogRow[], options: { readonly sync: boolean }): Promise<RowPlace[]> {
    const position = this.#position;
    assert(position !== null, "Cannot write a frame: the flat file was given up");
    try {
      return await this.#append(this.active, rows, { ...options, position });
    } catch (error) {
      this.#position = null;
      throw error;
    }
  }

  async #append(
    file: WalFile,
    rows: readonly LogRow[],
    options: { readonly sync: boolean; readonly position: number },
  ): Promise<RowPlace[]> {
    const { position, sync } = options;
    const number = this.#nextFrame;
    const relaxed = this.#parts.durability === "os" ? frameFlags.relaxed : 0;
    const flags = relaxed | (sync ? frameFlags.synced : 0);
    const place = { salt: this.#salt, number, position, flags };
    const frame = encodeFrame(rows, { ...place, apart: position === 0 });
    await this.#parts.disk.append({ file: file.name, position, pieces: frame.pieces, sync });
    this.#position = alignUp(frame.end, frameAlignment);
    this.#nextFrame = number + 1;
    file.bytes = this.#position;
    return placesOf(rows, { file: file.number, position, bodyPosition: frame.bodyPosition });
  }

  /** What was written to the file until now reaches the platter. */
  async sync({ name: file, bytes: position }: WalFile): Promise<void> {
    await this.#parts.disk.append({ file, position, pieces: [], sync: true });
  }

  /** Looks for sectors that the disk no longer reads. */
  probe(file: WalFile): Promise<void> {
    const { world, disk } = this.#parts;
    const reading = (file.probe ??= new SectorProbe(world)).run(file.bytes);
    return readLater(reading, ({ position, length }) => disk.read(file.name, position, length));
  }

  /** Nothing lives in the file any more. If it cannot be deleted, that is tried again with the next one. */
  async remove(file: WalFile): Promise<void> {
    this.files.splice(this.files.indexOf(file), 1);
    const { disk } = this.#parts;
    for (const name of this.#undeleted.splice(0))
      await disk.remove([name]).catch(() => this.#undeleted.push(name));
    await disk.remove([file.name]).catch((fault: unknown) => {
      this.#undeleted.push(file.name);
      throw fault;
    });
  }
}

function placesOf(
  rows: readonly LogRow[],
  frame: { readonly file: number; readonly position: number; readonly bodyPosition: number },
): RowPlace[] {
  let batchPosition = frame.bodyPosition;
  return rows.map(({ row }) => {
    const batchBytes = row.batch?.bytes.length ?? 0;
    const place = { file: frame.file, framePosition: frame.position, batchPosition, batchBytes };
    batchPosition += batchBytes;
    return place;
  });
}
