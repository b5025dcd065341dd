// The Worker that writes flat files: each append is one writev, on the platter when it is answered.
//
// A descriptor with O_DSYNC spares the second call of a commit. Where an earlier append was not synced (durability "os") that
// is not enough, for it waits for its own bytes alone: then fdatasync follows. Promise: messages run in order; a write that
// took fewer bytes than it was given has found no room; a file that was deleted takes appends for a second at most; nothing
// succeeds once another process has taken the folder.

import * as fs from "node:fs";
import { join } from "node:path";
import { assert } from "../assert.ts";
import { lengthOf } from "../bytes/join.ts";
import { systemWorld } from "../world.ts";
import { storageFault, zeroBytes } from "./disk.ts";
import { syncedWritesHold, syncFile, syncFolder } from "./file-sync.ts";
import { serveVerbs } from "./worker-port.ts";

export interface AppendBody {
  readonly file: string;
  readonly position: number;
  readonly sync: boolean;
  /** Of each piece: slab, start, length; slab -1 - i stands for own[i], and 0, which no pool gives, for zeroBytes. */
  readonly places: Float64Array;
  readonly own: readonly Uint8Array[];
  /** Memory of slabs that the Worker does not know, and numbers that it may forget. */
  readonly slabs: readonly (readonly [slab: number, buffer: SharedArrayBuffer])[];
  readonly forgetSlabs: readonly number[];
}

/** The file that takes appends. */
interface OpenFile {
  readonly path: string;
  readonly synced: number;
  readonly plain: number;
  /** Something of it is in the operating system's hands alone. */
  dirty: boolean;
  /** When to look whether it still has a name, monotonic ms. Infinity: its file system does not count names. */
  checkAt: number;
}

const { O_RDWR, O_DSYNC = 0 } = fs.constants as { O_RDWR: number; O_DSYNC?: number };
/** Linux takes at most 1,024 pieces a call. */
const piecesMax = 1_000;
const checkMs = 1_000;

const slabs = new Map<number, Uint8Array>([[0, zeroBytes]]);
let open: OpenFile | null = null;
/** Of the lock's file, at the first write. */
let lockInode: bigint | undefined;

const verbs = ({ dir: folder, lockFile }: { dir: string; lockFile: string | undefined }) => ({
  create: (name: string): void =>
    faulted(`create ${name}`, () => {
      checkLock(lockFile);
      if (open?.path === join(folder, name)) closeFile();
      fs.closeSync(fs.openSync(join(folder, name), "w"));
      syncFolder(folder);
    }),
  append: (body: AppendBody): void =>
    faulted(`write ${body.file}`, () => {
      for (const slab of body.forgetSlabs) slabs.delete(slab);
      for (const [slab, buffer] of body.slabs) slabs.set(slab, new Uint8Array(buffer));
      // The look behind the write cannot undo it, and the file may be the other's by now.
      checkLock(lockFile);
      append(fileAt(join(folder, body.file)), body);
      // Whoever comes after this look finds the write.
      checkLock(lockFile);
    }),
  close: closeFile,
});
export type WriteVerbs = ReturnType<typeof verbs>;
serveVerbs(verbs);

function append(file: OpenFile, { position, sync, places, own }: AppendBody): void {
  checkLinked(file);
  const direct = sync && !file.dirty && O_DSYNC !== 0 && syncedWritesHold;
  writeAll(direct ? file.synced : file.plain, joined(piecesAt(places, own)), position);
  if (direct) return;
  file.dirty = true;
  if (!sync) return;
  syncFile(file.plain);
  file.dirty = false;
}

/** Writes to a deleted file succeed, and are gone when it is closed. */
function checkLinked(file: OpenFile): void {
  const now = systemWorld.monotonic();
  if (now < file.checkAt) return;
  if (fs.fstatSync(file.plain).nlink === 0) throw new Error("the file was deleted");
  file.checkAt = now + checkMs;
}

/** Where the lock was deleted, a second start makes a new one and begins the next flat file, also if it then fails at its port.
 *  All that this process wrote afterwards would be void. */
function checkLock(path: string | undefined): void {
  if (path === undefined) return;
  const found = fs.statSync(path, { bigint: true, throwIfNoEntry: false })?.ino;
  lockInode ??= found;
  if (found !== undefined && found !== lockInode)
    throw new Error(`${path} was replaced, so another process may have taken the folder`);
}

function piecesAt(places: Float64Array, own: readonly Uint8Array[]): Uint8Array[] {
  const pieces: Uint8Array[] = [];
  for (let i = 0; i < places.length; i += 3) {
    const slab = places[i] < 0 ? own[-1 - places[i]] : slabs.get(places[i]);
    assert(slab !== undefined, () => `Slab ${places[i]} was not told to the writer`);
    pieces.push(slab.subarray(places[i + 1], places[i + 1] + places[i + 2]));
  }
  return pieces;
}

function joined(pieces: readonly Uint8Array[]): readonly Uint8Array[] {
  return pieces.length <= piecesMax ? pieces : [Buffer.concat(pieces)];
}

function writeAll(fd: number, pieces: readonly Uint8Array[], position: number): void {
  const wanted = lengthOf(pieces);
  if (wanted === 0) return;
  const written = fs.writevSync(fd, pieces, position);
  if (written === wanted) return;
  const detail = `wrote ${written} of ${wanted} bytes`;
  throw Object.assign(new Error(detail), { code: "ENOSPC" });
}

function fileAt(path: string): OpenFile {
  if (open?.path === path) return open;
  closeFile();
  const synced = fs.openSync(path, O_RDWR | O_DSYNC);
  try {
    const { size, nlink } = fs.fstatSync(synced);
    // Whoever wrote what it holds may not have synced it.
    const dirty = size > 0;
    const checkAt = nlink > 0 ? 0 : Infinity;
    open = { path, synced, plain: fs.openSync(path, O_RDWR), dirty, checkAt };
    return open;
  } catch (error) {
    // Else every try would keep the descriptor that the next one lacks.
    fs.closeSync(synced);
    throw error;
  }
}

function closeFile(): void {
  if (open === null) return;
  fs.closeSync(open.synced);
  fs.closeSync(open.plain);
  open = null;
}

function faulted(action: string, run: () => void): void {
  try {
    run();
  } catch (error) {
    throw storageFault(action, error, "unknown");
  }
}
