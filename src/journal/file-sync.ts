// What reaches the platter, on every system and runtime: the one place that syncs files and folders.
//
// macOS keeps what fsync() was given in the drive's own memory; F_FULLFSYNC empties that. Deno asks for it by itself (Rust's
// standard library does), Bun does not, so it is called here. Not every file system there knows it: then fsync() must do.

import { closeSync, fsync, fsyncSync, fdatasyncSync, mkdirSync, openSync } from "node:fs";
import { createRequire } from "node:module";
import { dirname, resolve } from "node:path";
import process from "node:process";
import { promisify } from "node:util";

const fullFsync = 51;
const unsyncable = new Set<unknown>([
  "EACCES",
  "EPERM",
  "EINVAL",
  "ENOSYS",
  "ENOTSUP",
  "EOPNOTSUPP",
]);

type Fcntl = (fd: number, command: number) => number;

/** For commands that take no argument. Undefined until it is first needed, null where it never is. */
let fcntl: Fcntl | null | undefined;

function loadFcntl(): Fcntl | null {
  if (process.platform !== "darwin" || process.versions["bun"] === undefined) return null;
  const ffi = createRequire(import.meta.url)("bun:ffi") as typeof import("bun:ffi");
  const { symbols } = ffi.dlopen("libSystem.B.dylib", {
    fcntl: { args: ["i32", "i32"], returns: "i32" },
  });
  return (fd, command) => symbols.fcntl(fd, command);
}

/** Opened for synced writes a file needs no second call, but on macOS that flag promises as little as fsync(). */
export const syncedWritesHold = process.platform !== "darwin";

/** The file's bytes and length are on the platter when it returns. */
export function syncFile(fd: number): void {
  if (!syncedFully(fd)) fdatasyncSync(fd);
}

function syncedFully(fd: number): boolean {
  if (fcntl === undefined) fcntl = loadFcntl();
  return fcntl?.(fd, fullFsync) === 0;
}

/** The folder's own entries: after a creation, a renaming, a deletion that must hold. */
export function syncFolder(dir: string): void {
  const fd = openSync(dir, "r");
  try {
    if (!syncedFully(fd)) fsyncSync(fd);
  } finally {
    closeSync(fd);
  }
}

/** Makes what is missing of the path, and syncs the new names: a power cut may take one with all that was synced below it. */
export function makeFolders(dir: string, mode = 0o777): void {
  const first = mkdirSync(resolve(dir), { recursive: true, mode });
  if (first === undefined) return;
  const made = [resolve(dir)];
  while (made[0].length > first.length) made.unshift(dirname(made[0]));
  for (const folder of made) syncName(folder);
}

/** Syncs the folder that has the path, where that can be done: it may be closed to reading, or on a share that syncs none. */
export function syncName(path: string): void {
  try {
    syncFolder(dirname(path));
  } catch (error) {
    if (!unsyncable.has((error as NodeJS.ErrnoException).code)) throw error;
  }
}

/** Syncs a file or a folder without holding the thread. On macOS it reaches the platter with the journal's next flush. */
export async function syncOffThread(path: string): Promise<void> {
  const fd = openSync(path, "r");
  try {
    await promisify(fsync)(fd);
  } finally {
    closeSync(fd);
  }
}
