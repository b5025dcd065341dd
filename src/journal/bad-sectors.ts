// Sectors of a full flat file that the disk no longer reads (EIO). Unless they are given up, the file is never sealed and writes stop.
//
//   sealing fails --> the file is probed --> the same few sectors have failed for a minute --> they are bad
//
// Promise: a bad sector is still tried at each read, and reads as zeros only if it fails again. Left to others: the checksums
// then tell which entries are damaged (flat-source.ts, flat-reading.ts).

import type { World } from "../world.ts";
import type { Disk } from "./disk.ts";
import type { ByteRange } from "./frame-reader.ts";
import type { WalFile } from "./wal.ts";

/** The least that the page cache reads. */
const sectorBytes = 4096;
const probeBytes = 1024 * 1024;
const badAfterMs = 60_000;
/** If more fail, or all of a file, the device is at fault and may come back: nothing is given up. */
const badSectorsMax = 64;

export const isIoError = (error: unknown): boolean =>
  error instanceof Error && (("code" in error && error.code === "EIO") || isIoError(error.cause));

/** The start of the range that lies within one bad sector, or outside all. `badSectors`: byte positions, ascending. */
export function firstExtent(
  { position, length }: ByteRange,
  badSectors: readonly number[] = [],
): { readonly length: number; readonly isBad: boolean } {
  const next = badSectors.find((sector) => sector + sectorBytes > position) ?? Infinity;
  const isBad = next <= position;
  return { length: Math.min(length, (isBad ? next + sectorBytes : next) - position), isBad };
}

export class SectorProbe {
  readonly #world: World;
  readonly #disk: Disk;
  /** Since when each sector has failed every probe, monotonic ms. */
  readonly #failingSince = new WeakMap<WalFile, Map<number, number>>();

  constructor(world: World, disk: Disk) {
    this.#world = world;
    this.#disk = disk;
  }

  /** Reads the whole file and sets its `badSectors`. Throws the disk's faults other than EIO. */
  async probe(file: WalFile): Promise<void> {
    const failing = await this.#failing(file);
    const now = this.#world.monotonic();
    const before = this.#failingSince.get(file);
    const since = new Map(failing.map((sector) => [sector, before?.get(sector) ?? now]));
    this.#failingSince.set(file, since);
    file.badSectors = failing.filter((sector) => now - since.get(sector)! >= badAfterMs);
  }

  async #failing({ name, bytes }: WalFile): Promise<number[]> {
    const failing: number[] = [];
    for (let start = 0; start < bytes; start += probeBytes) {
      const length = Math.min(probeBytes, bytes - start);
      if ((await this.#bytesRead(name, start, length)) === length) continue;
      for (let sector = start; sector < start + length; sector += sectorBytes) {
        if ((await this.#bytesRead(name, sector, sectorBytes)) === null) failing.push(sector);
        if (failing.length > badSectorsMax) return [];
      }
    }
    return failing.length * sectorBytes < bytes ? failing : [];
  }

  /** Null: EIO. */
  async #bytesRead(name: string, position: number, length: number): Promise<number | null> {
    try {
      return (await this.#disk.read(name, position, length)).length;
    } catch (error) {
      if (isIoError(error)) return null;
      throw error;
    }
  }
}
