// The disk on real files: one Worker writes, and waits for the platter; this thread never does.
//
//   flush   A, slices in slabs  -- one message -->  write Worker  -- one writev, O_DSYNC -->  wal-0000000042
//
// The Worker sees the slabs' memory, so that no batch is copied. Asynchronous calls from this thread would cost 15% less CPU,
// but they share a pool of threads: beside 16 gzips a commit took 13.6 ms instead of 2.6. Reads do use that pool: they are few.
// Tried and left, December 2026: sending the slabs with every flush, not once. It saves 35 lines; a lone commit took 40% more CPU.
//
// Promise: disk.ts. Left to others: sealed data, whose folder lies in this one (segments.ts).

import * as fs from "node:fs";
import { open, readdir, rm, stat, statfs, truncate } from "node:fs/promises";
import { dirname, join } from "node:path";
import { randomBytes } from "node:crypto";
import type { SlabPool } from "../bytes/slab.ts";
import { isFull } from "../errors.ts";
import { throwUnlessAbsent } from "../file-presence.ts";
import { limits } from "../limits.ts";
import { syncName } from "./file-sync.ts";
import { markNumber } from "./seal-mark.ts";
import { walNumber } from "./wal.ts";
import { WorkerPort } from "./worker-port.ts";
import {
  ballastName,
  bytesOf,
  errnoOf,
  stateCopyPrefix,
  storageFault,
  zeroBytes,
  type Append,
  type Disk,
  type FoundFile,
  type Piece,
  segmentsName,
} from "./disk.ts";
import type { AppendBody, WriteVerbs } from "./write-worker.ts";

export interface FileDiskOptions {
  /** Folder of the journal's files; made when missing. */
  readonly dir: string;
  /** What the caller has locked by its first write (folder-lock.ts). Writes fail while another file has that path. */
  readonly lockFile?: string;
  /** Whose slices the appends borrow. */
  readonly slabs: SlabPool;
}

/** Others may fill the volume to its last byte, and without a row that says what may go nothing is ever freed: so a file
 *  keeps some room, and goes when a write finds none. Votes need that room too. It grows with what there is to free. */
const ballast = { name: ballastName, stepBytes: 1024 * 1024, worthwhile: 4 } as const;

/** A quota that the volume does not show is found only by writing. So without its ballast the disk believes no more room than a
 *  trial has found, until one finds twice the ballast: records must not take what was kept for deletions. */
interface Doubt {
  freeBytes: number;
  looksUntilTrial: number;
}
const looksBetweenTrials = 5;

export class FileDisk implements Disk {
  readonly #options: FileDiskOptions;
  readonly #writer: WorkerPort<WriteVerbs>;
  readonly #toldSlabs = new Set<number>();
  /** What is being done to the ballast, one thing at a time; never rejects. */
  #ballast: Promise<unknown> = Promise.resolve();
  /** Its size when that is done. */
  #ballastBytes = 0;
  #doubt: Doubt | null = null;
  /** Writes wait for it, because it may take all room for a moment. */
  #trial: Promise<unknown> | null = null;
  #closed = false;

  constructor(options: FileDiskOptions) {
    this.#options = options;
    this.#writer = new WorkerPort("write-worker", { dir: options.dir, lockFile: options.lockFile });
  }

  async list(): Promise<readonly FoundFile[]> {
    const { dir } = this.#options;
    if ((await fs.promises.mkdir(dir, { recursive: true })) !== undefined) syncName(dir);
    const names = (await readdir(dir)).sort();
    const hasLostBallast =
      names.some((name) => walNumber(name) !== null) && !(await isWritten(join(dir, ballast.name)));
    if (hasLostBallast && this.#ballastBytes === 0)
      this.#doubt ??= { freeBytes: 0, looksUntilTrial: 0 };
    const sealed = names.includes(segmentsName) ? await readdir(join(dir, segmentsName)) : [];
    for (const name of sealed) if (markNumber(name) !== null) names.push(`${segmentsName}/${name}`);
    const sizes = await Promise.all(
      names.map((name) => (walNumber(name) === null ? sizeOrZero : sizeOf)(join(dir, name))),
    );
    return names.map((name, i) => ({ name, bytes: sizes[i] }));
  }

  async create(name: string): Promise<void> {
    if (this.#trial !== null) await this.#trial;
    await this.#writer.call("create", name).catch((fault: unknown) => this.#refused(fault));
  }

  async append(append: Append): Promise<void> {
    if (this.#trial !== null) await this.#trial;
    const body = this.#body(append);
    await this.#writer.call("append", body).catch((fault: unknown) => this.#refused(fault));
  }

  /** The next try finds the ballast's room. */
  async #refused(fault: unknown): Promise<never> {
    if (isFull(fault)) {
      // What waits to be written or sealed has the room first.
      this.#doubt ??= { freeBytes: this.#ballastBytes, looksUntilTrial: 3 };
      this.#ballastBytes = 0;
      await this.#changeBallast(() => this.remove([ballast.name]));
    }
    throw fault;
  }

  /** If it fails, the disk is as good as before. */
  #changeBallast(change: () => Promise<void>): Promise<unknown> {
    return (this.#ballast = this.#ballast.then(change).catch(() => undefined));
  }

  /** Random bytes: some file systems store nothing of others. */
  async #keepRoom(bytes: number): Promise<void> {
    const path = join(this.#options.dir, ballast.name);
    const kept = await sizeOf(path);
    if (kept >= bytes) return;
    const file = await open(path, "a");
    try {
      for (let at = kept; at < bytes && !this.#closed; at += ballast.stepBytes)
        await file.appendFile(randomBytes(Math.min(ballast.stepBytes, bytes - at)));
    } finally {
      await file.close();
    }
  }

  /** Only what was written counts, so the next look tries again. That part stays: records would take its room. */
  async #grow(bytes: number): Promise<void> {
    try {
      await this.#keepRoom(bytes);
    } catch {
      this.#ballastBytes = await sizeOrZero(join(this.#options.dir, ballast.name));
    }
  }

  /** Ends the doubt and leaves a ballast of so many bytes, or leaves none. */
  async #tryRoom(bytes: number): Promise<void> {
    const path = join(this.#options.dir, ballast.name);
    try {
      await rm(path, { force: true });
      await this.#keepRoom(2 * bytes);
      await truncate(path, Math.min(bytes, await sizeOf(path)));
      this.#ballastBytes = bytes;
    } catch (error) {
      // Any other error says nothing about room.
      if (storageFault("keep room", error).code === "storage_full") {
        this.#doubt = { freeBytes: await sizeOrZero(path), looksUntilTrial: looksBetweenTrials };
        return await this.remove([ballast.name]);
      }
    }
    this.#doubt = null;
  }

  #body({ file, position, pieces, sync }: Append): AppendBody {
    const places = new Float64Array(pieces.length * 3);
    const own: Uint8Array[] = [];
    const used = new Set<number>();
    pieces.forEach((piece, i) => places.set(placeOf(piece, own, used), i * 3));
    return { file, position, sync, places, own, ...this.#newsOfSlabs(used) };
  }

  /** Memory that the Worker does not know, and slabs that the pool has let go: the Worker would keep them alive. */
  #newsOfSlabs(used: ReadonlySet<number>): Pick<AppendBody, "slabs" | "forgetSlabs"> {
    const told = this.#toldSlabs;
    const slabs: [number, SharedArrayBuffer][] = [];
    for (const slab of used) {
      if (!told.has(slab)) slabs.push([slab, this.#options.slabs.buffer(slab)]);
      told.add(slab);
    }
    const forgetSlabs = [...told].filter((slab) => !this.#options.slabs.has(slab));
    for (const slab of forgetSlabs) told.delete(slab);
    return { slabs, forgetSlabs };
  }

  read(name: string, position: number, length: number): Promise<Uint8Array<ArrayBuffer>> {
    const bytes = new Uint8Array(length);
    return new Promise((resolve, reject) => {
      const fd = openIfThere(join(this.#options.dir, name));
      if (fd === null) return resolve(new Uint8Array(0));
      fs.read(fd, bytes, 0, length, position, (error, read) => {
        fs.closeSync(fd);
        if (error === null) return resolve(bytes.subarray(0, read));
        reject(storageFault(`read ${length} bytes at ${position} of ${name}`, error));
      });
    });
  }

  async remove(names: readonly string[]): Promise<void> {
    try {
      await Promise.all(names.map((name) => rm(join(this.#options.dir, name), { force: true })));
    } catch (error) {
      throw storageFault(`delete ${names.join(", ")}`, error);
    }
  }

  async space(): Promise<{ readonly freeBytes: number; readonly usedBytes: number }> {
    const { dir } = this.#options;
    const [volume, flat, sealed] = await Promise.all([
      statfs(dir),
      bytesIn(dir),
      bytesIn(join(dir, segmentsName)),
    ]);
    const usedBytes = flat + sealed;
    const freeBytes = volume.bavail * volume.bsize;
    const steps = Math.min(usedBytes, limits.fileBytesMax) / ballast.worthwhile / ballast.stepBytes;
    const ballastBytes = Math.max(1, Math.floor(steps)) * ballast.stepBytes;
    const seemsAmple = freeBytes > limits.fileBytesMax;
    if (this.#doubt !== null && this.#doubt.looksUntilTrial-- <= 0 && seemsAmple) {
      await (this.#trial ??= this.#changeBallast(() => this.#tryRoom(ballastBytes)));
      this.#trial = null;
    }
    if (this.#doubt !== null && seemsAmple) return { freeBytes: this.#doubt.freeBytes, usedBytes };
    if (ballastBytes > this.#ballastBytes && seemsAmple) {
      this.#ballastBytes = ballastBytes;
      void this.#changeBallast(() => this.#grow(ballastBytes));
    }
    return { freeBytes, usedBytes };
  }

  async close(): Promise<void> {
    if (this.#closed) return;
    this.#closed = true;
    await this.#ballast;
    try {
      await this.#writer.call("close");
    } finally {
      this.#writer.terminate();
    }
  }
}

/** [slab, start, length]; private bytes go along as slab -1 - i. A message copies the same bytes only once. */
function placeOf(piece: Piece, own: Uint8Array[], used: Set<number>): [number, number, number] {
  if (!(piece instanceof Uint8Array) && piece.slab >= 0) {
    used.add(piece.slab);
    return [piece.slab, piece.start, piece.bytes.length];
  }
  const bytes = bytesOf(piece);
  if (bytes.buffer === zeroBytes.buffer) return [0, 0, bytes.length];
  own.push(bytes);
  return [-own.length, 0, bytes.length];
}

function openIfThere(path: string): number | null {
  try {
    return fs.openSync(path, "r");
  } catch (error) {
    // Without its folder the file is not gone: that may be renamed, or unmounted, for a while.
    if (errnoOf(error) === "ENOENT" && fs.existsSync(dirname(path))) return null;
    throw storageFault(`open ${path}`, error);
  }
}

/** Bytes of a file; 0 for one that is not there. Any other error is passed on: a start deletes flat files that are empty. */
async function sizeOf(path: string): Promise<number> {
  try {
    return (await stat(path)).size;
  } catch (error) {
    throwUnlessAbsent(`get the size of ${path}`, error);
    return 0;
  }
}

/** A stop or a power cut can leave a ballast its name, or its size, without any room behind it. */
async function isWritten(path: string): Promise<boolean> {
  const found = await stat(path).catch(() => null);
  return found !== null && found.blocks * 512 >= ballast.stepBytes;
}

/** For estimates, which one bad file must not hold up. */
const sizeOrZero = (path: string): Promise<number> => sizeOf(path).catch(() => 0);

/** Of more files of a kind a sample is measured: this is asked at each start, and every few seconds. */
const measuredFilesMax = 500;

async function bytesIn(dir: string): Promise<number> {
  const names = (await readdir(dir).catch(() => [])).filter((name) => name !== ballast.name);
  // In one sample with thousands of small copies, a flat file would count many times, or not at all.
  const kinds = Map.groupBy(names, (name) => name.startsWith(stateCopyPrefix)).values();
  const sizes = await Promise.all([...kinds].map((alike) => sampledBytes(dir, alike)));
  return sizes.reduce((sum, bytes) => sum + bytes, 0);
}

async function sampledBytes(dir: string, names: readonly string[]): Promise<number> {
  const step = Math.ceil(names.length / measuredFilesMax);
  const sample = names.filter((_, i) => i % step === 0);
  const sizes = await Promise.all(sample.map((name) => sizeOrZero(join(dir, name))));
  return step * sizes.reduce((sum, bytes) => sum + bytes, 0);
}
