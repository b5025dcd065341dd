// Sectors that the disk no longer reads (EIO). Unless they are given up, a full flat file is never sealed and writes stop, and a
// segment is never mended from a peer.
//
//   a read fails --> the file is probed --> the same few sectors have failed for a minute --> they are bad
//
// Promise: a bad sector is still tried at each read, and is damage only if it fails again. Left to others: which entries that
// costs. In a flat file it reads as zeros, and the checksums tell (flat-source.ts, reading.ts); segment-folder.ts gives up the block.

import type { World } from "../world.ts";
import { errnoOf } from "./disk.ts";
import type { ByteRange, FileReading } from "./frame-reader.ts";

/** The least that the page cache reads. */
const sectorBytes = 4096;
const probeBytes = 1024 * 1024;
const badAfterMs = 60_000;
/** If more fail, or all of a file, the device is at fault and may come back: nothing is given up. */
const badSectorsMax = 64;
/** Far more than a query reads: a device that has failed it thrice by chance does not pass them all. */
const sampleReads = 512;

export const isIoError = (error: unknown): boolean => errnoOf(error) === "EIO";

/** The start of the range that lies within one bad sector, or outside all. `badSectors`: byte positions, ascending. */
export function firstExtent(
  { position, length }: ByteRange,
  badSectors: readonly number[] = [],
): { readonly length: number; readonly isBad: boolean } {
  const next = badSectors.find((sector) => sector + sectorBytes > position) ?? Infinity;
  const isBad = next <= position;
  return { length: Math.min(length, (isBad ? next + sectorBytes : next) - position), isBad };
}

/** What the probes of one file have found. */
export class SectorProbe {
  readonly #world: World;
  /** Since when each sector has failed every probe, monotonic ms. */
  #failingSince = new Map<number, number>();
  /** Of the last probe, monotonic ms. */
  endedAt = -Infinity;
  /** Byte positions, ascending. */
  badSectors: readonly number[] = [];
  /** Sectors fail that are not given up. */
  mayRecover = false;

  constructor(world: World) {
    this.#world = world;
  }

  /** Reads the whole file. Throws the disk's faults other than EIO. */
  *run(bytes: number): FileReading<void> {
    const failing = yield* failingSectors(bytes);
    const isOutage = failing.length > badSectorsMax || failing.length * sectorBytes >= bytes;
    const suspects = isOutage ? [] : failing;
    const now = (this.endedAt = this.#world.monotonic());
    const since = new Map(suspects.map((at) => [at, this.#failingSince.get(at) ?? now]));
    this.#failingSince = since;
    this.badSectors = suspects.filter((at) => now - since.get(at)! >= badAfterMs);
    this.mayRecover = this.badSectors.length < failing.length;
  }
}

/** Whether one of many small reads, all over the file, meets an EIO. A probe's few large ones may all be lucky. */
export function* failsAtRandom(bytes: number): FileReading<boolean> {
  for (let read = 0; read < sampleReads; read++) {
    const position = Math.floor((bytes * read) / sampleReads);
    if ((yield* bytesRead({ position, length: 1 })) === null) return true;
  }
  return false;
}

/** Stops when there are too many. */
function* failingSectors(bytes: number): FileReading<number[]> {
  const failing: number[] = [];
  for (let start = 0; start < bytes; start += probeBytes) {
    const length = Math.min(probeBytes, bytes - start);
    if ((yield* bytesRead({ position: start, length })) === length) continue;
    for (let position = start; position < start + length; position += sectorBytes) {
      if ((yield* bytesRead({ position, length: sectorBytes })) === null) failing.push(position);
      if (failing.length > badSectorsMax) return failing;
    }
  }
  return failing;
}

/** Null: EIO. */
function* bytesRead(range: ByteRange): FileReading<number | null> {
  try {
    return (yield range).length;
  } catch (error) {
    if (isIoError(error)) return null;
    throw error;
  }
}
