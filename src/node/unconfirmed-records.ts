// DIR/set-aside/unconfirmed/<time in ms>_<topic id>-<partition>_<offset>.log: records that a replica dropped without knowing them to
// be committed (consensus/unconfirmed-tails.ts). Kafka's batches, as in set-aside.ts.
//
// Promise: ordinary failovers write here too, so a file is no warning, and the folder is bounded. The oldest files are deleted,
// at a start and behind each new one.

import { mkdirSync, readdirSync, renameSync, rmSync, statSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";
import type { UnconfirmedOutlet } from "../consensus/unconfirmed-tails.ts";
import { isThere } from "../file-presence.ts";
import { syncFolder, syncOffThread } from "../journal/file-sync.ts";
import type { Log } from "./logs.ts";
import { checkRoom, spareBytes } from "./set-aside.ts";

const defaultBounds = { bytesMax: 256 * 1024 * 1024, ageMsMax: 30 * 24 * 3_600_000 };
/** A smaller file counts as this much, which bounds their number. */
const fileBytesMin = 16 * 1024;
/** A failover copies the tails of many partitions in a row, and listing a full folder blocks for 30 ms. */
const listingPauseMs = 10_000;

interface UnconfirmedParts {
  /** The machine's time names a copy. It ages as records do, by the time that has surely passed. */
  readonly clock: { wall(): number; passed(): number };
  readonly log: Pick<Log, "write">;
  readonly bounds?: typeof defaultBounds;
}

export class UnconfirmedRecords implements UnconfirmedOutlet {
  readonly #dir: string;
  readonly #folder: string;
  readonly #parts: UnconfirmedParts;
  /** By name, so that each file is measured once. */
  #sizes = new Map<string, number>();
  #listedAt = -Infinity;

  constructor(dir: string, parts: UnconfirmedParts) {
    this.#dir = dir;
    this.#folder = join(dir, "set-aside", "unconfirmed");
    this.#parts = parts;
  }

  /** Cost: two flushes. They must not block: a deposed leader comes with hundreds of tails. */
  readonly keep: UnconfirmedOutlet["keep"] = async ({ logId, offset }, batches) => {
    const { log } = this.#parts;
    const folder = this.#folder;
    const bytes = Buffer.concat(batches);
    checkRoom(this.#dir, bytes.length + spareBytes);
    if (mkdirSync(folder, { recursive: true }) !== undefined)
      for (const parent of [dirname(folder), this.#dir]) syncFolder(parent);
    const name = this.#freeName(`${logId.replace("/", "-")}_${offset}.log`);
    const file = join(folder, name);
    writeFileSync(`${file}.tmp`, bytes);
    await syncOffThread(`${file}.tmp`);
    renameSync(`${file}.tmp`, file);
    await syncOffThread(folder);
    const words = `A replica drops records that it does not know to be committed, as is usual after a failover. If a node was restored from an older copy, they may have been acknowledged. They are kept for a while in ${file}`;
    log.write("info", words, { log: logId, offset });
    this.#sizes.set(name, Math.max(bytes.length, fileBytesMin));
    this.prune(name);
    return file;
  };

  onFailed(logId: string, thrown: unknown): void {
    const words = `A replica drops records that it does not know to be committed, and could not copy them (${String(thrown)}). That matters only if a node was restored from an older copy`;
    this.#parts.log.write("warn", words, { log: logId });
  }

  /** Two terms may have had other records at one offset: the second copy takes the next free millisecond. */
  #freeName(ending: string): string {
    for (let ms = Math.floor(this.#parts.clock.wall()); ; ms += 1) {
      const file = join(this.#folder, `${ms}_${ending}`);
      if (!isThere(file) && !isThere(`${file}.tmp`)) return basename(file);
    }
  }

  /** Call it at a start. Never throws. `newest` stays, also if the clock was set back. */
  prune(newest?: string): void {
    const { clock, log, bounds = defaultBounds } = this.#parts;
    try {
      if (Math.abs(clock.wall() - this.#listedAt) >= listingPauseMs) this.#measure();
      let total = [...this.#sizes.values()].reduce((sum, bytes) => sum + bytes, 0);
      for (const [name, bytes] of this.#sizes) {
        const ageMs = clock.passed() - Number.parseInt(name, 10);
        if (total <= bounds.bytesMax && ageMs <= bounds.ageMsMax) break;
        if (name === newest) continue;
        const file = join(this.#folder, name);
        rmSync(file, { force: true });
        this.#sizes.delete(name);
        total -= bytes;
        log.write("info", `Deleted the oldest copy of unconfirmed records, ${file}`);
      }
    } catch (thrown) {
      log.write("warn", `Cannot delete old files in ${this.#folder}: ${String(thrown)}`);
    }
  }

  /** Oldest first, with what a crash has left unfinished. */
  #measure(): void {
    const names = isThere(this.#folder) ? readdirSync(this.#folder) : [];
    const own = names.filter((name) => /^\d+_.+_\d+\.log(\.tmp)?$/.test(name));
    const sizeOf = (name: string): number =>
      this.#sizes.get(name) ?? Math.max(statSync(join(this.#folder, name)).size, fileBytesMin);
    this.#sizes = new Map(own.sort().map((name) => [name, sizeOf(name)]));
    this.#listedAt = this.#parts.clock.wall();
  }
}
