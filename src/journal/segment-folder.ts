// The folder of segments on a real disk: names, handles, syncs, and what a failed read means.
//
// Promise: only what the device has delivered, or a bad sector, counts as damage. Any other failure to read is Unreadable, and may
// pass. Left to others: what a segment holds (segment-file.ts), when a sector is bad (bad-sectors.ts).

import * as fs from "node:fs";
import { join } from "node:path";
import { Bug } from "../assert.ts";
import { Fault, isDamaged, messageOf } from "../errors.ts";
import { systemWorld, type World } from "../world.ts";
import { failsAtRandom, isIoError, SectorProbe } from "./bad-sectors.ts";
import { errnoOf } from "./disk.ts";
import { syncFile, syncFolder } from "./file-sync.ts";
import { openFlatFile, readFile } from "./flat-file.ts";
import { PageReader } from "./page-reader.ts";
import { damagedSegment, sqlReader, sqlWriter, storedBlock, Unreadable } from "./segment-file.ts";
import type { Queries, SegmentFiles, SegmentReader, SegmentWriter } from "./segment-file.ts";
import { isSegmentName } from "./segment-job.ts";
import { openSqlite, readTries, type Connection } from "./sqlite.ts";

const suffix = ".db";
/** Handles that one thread keeps open; the least recently used one goes. */
const handlesMax = 64;
/** A probe reads the whole file, so it counts for so long. */
const probeCountsMs = 5_000;

type OpenSegment = SegmentReader & { close(): void };

export class LibsqlFiles implements SegmentFiles {
  readonly #dir: string;
  readonly #world: World;
  /** Least recently used first. */
  readonly #open = new Map<string, OpenSegment>();
  /** Of files in which a read has failed. */
  readonly #probes = new Map<string, SectorProbe>();

  /** Does not make the folder: beside one that is out of sight for a while, every segment would count as lost. */
  constructor(dir: string, world: World = systemWorld) {
    this.#world = world;
    this.#dir = dir;
  }

  list(): string[] {
    const files = fs.readdirSync(this.#dir).filter((file) => file.endsWith(suffix));
    const names = files.map((file) => file.slice(0, -suffix.length));
    return names.filter(isSegmentName).sort();
  }

  create(name: string): SegmentWriter {
    const path = this.#path(name);
    discard(path);
    let db: Connection | undefined;
    let fd: number | undefined;
    const close = (): void => {
      db?.close();
      // Last: its close would drop the lock of a transaction.
      if (fd !== undefined) fs.closeSync(fd);
    };
    const abandon = (): void => {
      close();
      discard(path);
    };
    try {
      db = openSqlite(path, "rw");
      fd = fs.openSync(path, "r+");
      return sqlWriter(db, { sync: () => syncFile(fd!), keep: close, discard: abandon });
    } catch (error) {
      // Else every try on a full disk would leave a file.
      abandon();
      throw error;
    }
  }

  open(name: string): SegmentReader | null {
    const known = this.#open.get(name);
    this.#open.delete(name);
    const path = this.#path(name);
    if (known === undefined && opening(path, () => statOf(path)) === undefined) {
      // Without its folder the file is not lost: that may be renamed, or unmounted, for a while.
      opening(path, () => fs.statSync(this.#dir));
      return null;
    }
    const reader = known ?? openSegment({ path, name }, (read) => this.#judged(name, read));
    this.#open.set(name, reader);
    const [oldest] = this.#open.keys();
    if (this.#open.size > handlesMax) this.forget([oldest]);
    return reader;
  }

  link({ from, to }: { readonly from: string; readonly to: string }): boolean {
    try {
      fs.linkSync(this.#path(from), this.#path(to));
    } catch {
      return false;
    }
    // Where a file system does not count names, discard() would empty the file under both.
    const isCounted = fs.statSync(this.#path(from)).nlink > 1;
    if (!isCounted) fs.rmSync(this.#path(to));
    this.sync();
    return isCounted;
  }

  forget(names: readonly string[]): void {
    for (const name of names) {
      this.#open.get(name)?.close();
      this.#open.delete(name);
    }
  }

  remove(names: readonly string[]): void {
    this.forget(names);
    for (const name of names) discard(this.#path(name));
  }

  sync(names: readonly string[] = []): void {
    for (const name of names) {
      const fd = fs.openSync(this.#path(name), "r");
      try {
        syncFile(fd);
      } finally {
        fs.closeSync(fd);
      }
    }
    syncFolder(this.#dir);
  }

  /** libSQL does not tell an EIO from corruption, so after a few tries the device is asked for the file's bytes. */
  #judged<T>(name: string, read: () => T): T {
    for (let tries = 1; ; tries++) {
      const probe = tries < readTries ? null : this.#probe(name);
      const isErratic =
        probe?.mayRecover === false && probe.badSectors.length === 0 && this.#failsAtRandom(name);
      try {
        return read();
      } catch (cause) {
        if (cause instanceof Bug || cause instanceof Unreadable) throw cause;
        if (probe === null) continue;
        if (isRefusedRead(cause)) {
          // The probe has a descriptor of its own: this one may be stale.
          this.forget([name]);
          throw this.#unreadable(name, String(cause), cause);
        }
        if (!probe.mayRecover && !isErratic && (!isIoError(cause) || probe.badSectors.length > 0))
          throw asDamage(name, cause);
        throw this.#unreadable(name, "the device answers EIO", cause);
      }
    }
  }

  #unreadable(name: string, why: string, cause: unknown): Unreadable {
    const detail = `Cannot read ${this.#path(name)}: ${why}`;
    return new Unreadable("storage_failed", detail, { cause, members: { file: name } });
  }

  #probe(name: string): SectorProbe {
    const [path, now] = [this.#path(name), this.#world.monotonic()];
    const probe = this.#probes.get(name) ?? new SectorProbe(this.#world);
    this.#probes.set(name, probe);
    if (now - probe.endedAt >= probeCountsMs)
      opening(path, () => readFile(openFlatFile(path), (bytes) => probe.run(bytes)));
    return probe;
  }

  #failsAtRandom(name: string): boolean {
    const path = this.#path(name);
    return opening(path, () => readFile(openFlatFile(path), failsAtRandom));
  }

  #path(name: string): string {
    return join(this.#dir, name + suffix);
  }
}

/** Every read of the file goes through `judged`. */
function openSegment(
  { path, name }: { readonly path: string; readonly name: string },
  judged: <T>(read: () => T) => T,
): OpenSegment {
  // Not mapped into memory, though it reads a tenth faster: a page that the disk cannot give would end the process.
  const db = judged(() => opening(path, () => openSqlite(path, "immutable")));
  const queries: Queries = {
    path,
    schema: db.schema,
    get: (sql, values) => judged(() => db.get(sql, values)),
    all: (sql, values) => judged(() => db.all(sql, values)),
    scalar: (sql) => judged(() => db.scalar(sql)),
  };
  const bySql = sqlReader(queries, name);
  let pages: PageReader | null = null;
  return {
    ...bySql,
    head() {
      try {
        return bySql.head();
      } catch (error) {
        if (!isDamaged(error)) throw error;
      }
      // A head costs the whole file, and a long one meets failures too rare for the probe: so it gets a second round of tries.
      return judged(() => {
        db.exec("PRAGMA shrink_memory");
        return sqlReader(db, name).head();
      });
    },
    block(id, way) {
      if (pages === null) {
        const root = queries.scalar(
          "SELECT CAST(rootpage AS NUMERIC) FROM attached.sqlite_schema WHERE name = 'block'",
        );
        pages = opening(path, () => new PageReader(path, Number(root ?? 1)));
      }
      const row = judged(() => pages!.block(id));
      if (row !== null) return storedBlock(id, row);
      // Where the pages are not as they should be, SQL may still find it.
      return way === "glance" ? null : bySql.block(id);
    },
    hasOwnPages: (id) => judged(() => pages!.hasOwnPages(id)),
    close() {
      pages?.close();
      db.close();
    },
  };
}

/** Neither a sector (EIO) nor a damaged page number (EINVAL) is the reason: a stale handle, a timeout. 10: SQLITE_IOERR. */
const isRefusedRead = (cause: unknown): boolean =>
  cause instanceof Fault
    ? cause.members["sqlite"] === 10
    : ![null, "EIO", "EINVAL"].includes(errnoOf(cause));

function asDamage(name: string, cause: unknown): Fault {
  if (cause instanceof Fault && cause.members?.["file"] === name) return cause;
  return damagedSegment(name, messageOf(cause));
}

const statOf = (path: string) => fs.statSync(path, { throwIfNoEntry: false });

/** Cut to nothing first, unless it has another name: a handle lives until its statements were collected, and would keep the room. */
function discard(path: string): void {
  if (statOf(path)?.nlink === 1) fs.truncateSync(path, 0);
  fs.rmSync(path, { force: true });
}

function opening<T>(path: string, open: () => T): T {
  try {
    return open();
  } catch (cause) {
    if (isDamaged(cause)) throw cause;
    throw new Unreadable("storage_failed", `Cannot open ${path}: ${String(cause)}`, { cause });
  }
}
