// The disk under the journal: files of bytes, nothing that knows a record. Six verbs, two implementations: real files
// (file-disk.ts) and memory (memory-disk.ts); the tests add sectors that tear, flip, fill up and fail.
//
//   wal-0000000041   |########################|      full: waits until its entries are sealed
//   wal-0000000042   |###########|                   takes the flushes
//   wal-0000000043   |                               empty: were it missing, nobody could tell that 42 is the newest
//
// Promise: an append that settled with `sync` is on the platter, with all that was appended to the file before; one that
// failed may have left any part of itself, and nothing else. Left to others: what the bytes mean (frame.ts), which file
// is next (wal.ts), sealed data (segments.ts).

import type { Slice } from "../bytes/slab.ts";
import { Fault, isOutOfDescriptors, messageOf, type SideEffects } from "../errors.ts";

/** Bytes of an append: private ones, or a slice that the disk reads where it lies. Borrowed until the append settles. */
export type Piece = Uint8Array | Slice;

/** Padding is cut from here, so that a flush neither allocates it nor sends it to a Worker. Never written to. */
export const zeroBytes = new Uint8Array(8_192);

/** A file that only keeps room, for when others have filled the volume (file-disk.ts). */
export const ballastName = "ballast";
/** The folder of sealed data, beside the flat files (segment-folder.ts). */
export const segmentsName = "segments";
/** Of small files, as many as there are partitions (state-copies.ts). */
export const stateCopyPrefix = "state-copy-";

export interface Append {
  readonly file: string;
  /** Where the pieces go, back to back; beyond the end what lies between reads as zeros. */
  readonly position: number;
  readonly pieces: readonly Piece[];
  /** On the platter when settled; else in the operating system's hands. */
  readonly sync: boolean;
}

export interface FoundFile {
  readonly name: string;
  readonly bytes: number;
}

export interface Disk {
  /** Files and folders, by name; then the marks that lie among the segments, as "segments/NAME" (seal-mark.ts).
   *  Rejects with storage_failed where the device does not tell the size of a flat file. */
  list(): Promise<readonly FoundFile[]>;
  /** Makes the file, or cuts it to nothing; durable when settled. */
  create(name: string): Promise<void>;
  /** Rejects with Fault storage_full (also when less was written than given) or storage_failed, sideEffects unknown. */
  append(append: Append): Promise<void>;
  /** `length` bytes from `position` on, fewer where the file ends or before a failing sector, none of a file that is gone.
   *  Owned by the caller. Rejects with storage_failed where the device cannot read them. */
  read(file: string, position: number, length: number): Promise<Uint8Array<ArrayBuffer>>;
  /** Deletes files; unknown names are ignored. Reads that are under way end as if they were there. Rejects with
   *  storage_failed where the device refuses. */
  remove(names: readonly string[]): Promise<void>;
  /** Free bytes on the volume, and bytes of all in the journal's folder but the ballast, sealed data included: an
   *  estimate where there are many files. */
  space(): Promise<{ readonly freeBytes: number; readonly usedBytes: number }>;
  /** Ends Workers and closes files, after what is under way. */
  close(): Promise<void>;
}

export const bytesOf = (piece: Piece): Uint8Array =>
  piece instanceof Uint8Array ? piece : piece.bytes;

/** The system's name for an error, such as "EIO", or for what caused it; null: it is none of the system's. */
export function errnoOf(error: unknown): string | null {
  if (!(error instanceof Error)) return null;
  const code = "code" in error ? String(error.code) : "";
  return /^E[A-Z]+$/.test(code) ? code : errnoOf(error.cause);
}

/** An error of the file system as a Fault: storage_full where there was no room, else storage_failed. */
export function storageFault(action: string, cause: unknown, sideEffects?: SideEffects): Fault {
  const isFull = errnoOf(cause) === "ENOSPC" || errnoOf(cause) === "EDQUOT";
  const detail = `Cannot ${action}: ${messageOf(cause)}`;
  const lacksDescriptors = isOutOfDescriptors(errnoOf(cause));
  const more = { cause, sideEffects, members: lacksDescriptors ? { lacksDescriptors } : {} };
  return new Fault(isFull ? "storage_full" : "storage_failed", detail, more);
}

/** Room or descriptors were lacking: the device is well, and the same may be tried again. */
export const isShortage = ({ code, members }: Fault): boolean =>
  code === "storage_full" || members["lacksDescriptors"] === true;
