// The lock of a data folder: one node at a time, known by name to the next one that tries.
//
//   DIR/lock.db     held by BEGIN EXCLUSIVE; the system lets it go when the process ends, however it ends
//   DIR/lock.json   who holds it, for the message; believed only while the lock is held
//
// Promise: two processes, or two nodes in one process, never hold the same folder. Left to others: what is in it.

import { accessSync, constants, readFileSync, renameSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Fault, messageOf } from "../errors.ts";
import { makeFolders } from "./file-sync.ts";
import { lockFile } from "./lock-file.ts";
import { openSqlite, type Connection } from "./sqlite.ts";

export interface LockOwner {
  readonly pid: number;
  /** Where the node answers; "" before it listens, or when it does not. */
  readonly url: string;
  /** ms since the Unix epoch. */
  readonly startedAt: number;
}

interface Held {
  readonly heldBy: LockOwner | null;
}

/** A held lock. Keep it referenced: a collected connection lets go. */
export class FolderLock {
  readonly #dir: string;
  readonly #connection: Connection;

  constructor(dir: string, connection: Connection) {
    this.#dir = dir;
    this.#connection = connection;
  }

  /** Tells those who come later who holds the folder; again once the URL is known. The lock holds without it: a node starts on
   *  a full disk, or nothing on it could ever be deleted. */
  announce(owner: LockOwner): void {
    const path = join(this.#dir, "lock.json");
    try {
      writeFileSync(`${path}.tmp`, `${JSON.stringify(owner)}\n`);
      renameSync(`${path}.tmp`, path);
    } catch {
      this.#unannounce();
    }
  }

  release(): void {
    this.#unannounce();
    letGo(this.#connection);
  }

  #unannounce(): void {
    try {
      rmSync(join(this.#dir, "lock.json"), { force: true });
    } catch {
      // It stays, as after kill -9. A disk that fails here ends the node too, and that fault is the one to tell.
    }
  }
}

/** Takes the lock, or returns who holds it (null: nobody said). Makes the folder. Throws Fault storage_failed when the
 *  folder cannot be made or written. Blocks for up to `waitMs` while another holds it. */
export function lockFolder(dir: string, waitMs = 0): { readonly lock: FolderLock } | Held {
  makeFolder(dir);
  // A journal file would need room, and a node must start on a full disk.
  const sql = `PRAGMA busy_timeout=${waitMs}; PRAGMA journal_mode=MEMORY; BEGIN EXCLUSIVE`;
  const taken = take(dir, "rw", sql);
  return "heldBy" in taken ? taken : { lock: new FolderLock(dir, taken) };
}

/** For who only reads the folder, also on a read-only mount: no node starts on it until release(). Or who holds it. lock.db exists. */
export function shareFolder(dir: string): { readonly release: () => void } | Held {
  // The first read takes SQLite's shared lock.
  const taken = take(dir, "ro", "BEGIN; SELECT count(*) FROM sqlite_schema");
  return "heldBy" in taken ? taken : { release: () => letGo(taken) };
}

/** A connection that holds the lock which `sql` takes. */
function take(dir: string, mode: "ro" | "rw", sql: string): Connection | Held {
  const connection = openSqlite(lockFile(dir), mode);
  try {
    // Who comes second is told at once, unless `sql` says otherwise.
    connection.exec("PRAGMA busy_timeout=0");
    connection.exec(sql);
    return connection;
  } catch (error) {
    letGo(connection);
    if (error instanceof Fault && error.code === "overloaded") return { heldBy: readOwner(dir) };
    throw error;
  }
}

function letGo(connection: Connection): void {
  connection.rollBack();
  connection.close();
}

/** Asks for the right to write before SQLite does, which says no more than a number. */
function makeFolder(dir: string): void {
  attempt(`make the data folder ${dir}`, () => makeFolders(dir, 0o700));
  attempt(`write to the data folder ${dir}`, () => accessSync(dir, constants.W_OK));
}

function attempt(what: string, act: () => void): void {
  try {
    act();
  } catch (cause) {
    throw new Fault("storage_failed", `Cannot ${what}: ${messageOf(cause)}`, { cause });
  }
}

function readOwner(dir: string): LockOwner | null {
  try {
    const owner: unknown = JSON.parse(readFileSync(join(dir, "lock.json"), "utf8"));
    if (typeof owner !== "object" || owner === null) return null;
    const { pid, url, startedAt } = owner as Partial<LockOwner>;
    if (typeof pid !== "number" || typeof startedAt !== "number") return null;
    return { pid, url: typeof url === "string" ? url : "", startedAt };
  } catch {
    return null;
  }
}
