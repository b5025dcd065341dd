// A disk of sectors that tear, flip, fill up and fail, for suites and simulators.
//
//   appended, not synced   a power cut keeps any subset of its sectors, and the file may be shorter
//   under way              at a crash it took place, or not, or in part
//   no room                part of it may stand there
//   failed                 any part of it may stand there, and every later write fails too
//
// Promise: the same seed and calls give the same faults; nothing that was synced is harmed unless a test asks for it; crash()
// returns what a start would see and makes the old object deaf: its calls never settle. Left to others: when to crash.

import { Fault } from "../../src/errors.ts";
import { bytesOf, type Append, type Disk, type FoundFile } from "../../src/journal/disk.ts";
import { MemoryDisk, MemoryFile } from "../../src/journal/memory-disk.ts";

export type DiskVerb = "create" | "append" | "read" | "remove" | "space";
type FaultCode = "storage_full" | "storage_failed";

export interface SimulatedDiskOptions {
  /** A number in [0, 1): the seed of every choice. */
  readonly random: () => number;
  /** Waits between a call and its effect; turns of the event loop or virtual time. */
  readonly delay?: (verb: DiskVerb) => Promise<void>;
  /** Size of the volume, bytes. */
  readonly capacityBytes?: number;
}

interface Range {
  readonly from: number;
  readonly end: number;
}

const sectorBytes = 512;

export class SimulatedDisk implements Disk {
  readonly #options: SimulatedDiskOptions;
  readonly #disk = new MemoryDisk();
  /** What a power cut may take, by file. */
  readonly #unsynced = new Map<string, Range[]>();
  /** Deleted, but the folder was not synced since. */
  readonly #unlinked = new Map<string, MemoryFile>();
  readonly #underWay = new Set<Append>();
  readonly #faults: { readonly verb: DiskVerb; readonly code: FaultCode }[] = [];
  #broken = false;
  #deaf = false;
  capacityBytes: number;
  /** What others keep on the volume. */
  otherBytes: () => number = () => 0;
  readonly counters = { appends: 0, synced: 0 };

  constructor(options: SimulatedDiskOptions) {
    this.#options = options;
    this.capacityBytes = options.capacityBytes ?? Number.MAX_SAFE_INTEGER;
  }

  /** Bytes by name, for tests that choose a victim. */
  get files(): Map<string, MemoryFile> {
    return this.#disk.files;
  }

  /** The next call of this verb rejects with the code. */
  failNext(verb: DiskVerb, code: FaultCode): void {
    this.#faults.push({ verb, code });
  }

  /** Asked for by failNext(), and not met yet. */
  get failuresLeft(): number {
    return this.#faults.length;
  }

  /** Failures that were asked for and have not happened yet never will. */
  forgetFailures(): void {
    this.#faults.length = 0;
  }

  /** One bit of a file is another one from now on. */
  flip(name: string, position: number, bit = 0): void {
    const file = this.files.get(name)!;
    const [byte] = file.read(position, 1);
    file.write(position, [new Uint8Array([byte ^ (1 << bit)])]);
  }

  /** An independent disk with the same bytes. */
  copy(): SimulatedDisk {
    const next = new SimulatedDisk({ ...this.#options, capacityBytes: this.capacityBytes });
    for (const [name, file] of this.files) next.files.set(name, copied(file));
    for (const [name, ranges] of this.#unsynced) next.#unsynced.set(name, ranges);
    return next;
  }

  /** Ends this disk and returns the one that a start after the crash would open. */
  crash(kind: "process" | "power"): SimulatedDisk {
    this.#deaf = true;
    for (const append of this.#underWay) this.#leavePart(append);
    const next = new SimulatedDisk({ ...this.#options, capacityBytes: this.capacityBytes });
    for (const [name, file] of this.files) next.files.set(name, file);
    if (kind === "process") {
      // It is still in the operating system's hands alone.
      for (const [name, ranges] of this.#unsynced) next.#unsynced.set(name, ranges);
      return next;
    }
    for (const [name, ranges] of this.#unsynced) {
      const file = next.files.get(name);
      if (file !== undefined) next.files.set(name, this.#torn(file, ranges));
    }
    for (const [name, file] of this.#unlinked) if (this.#coin()) next.files.set(name, file);
    return next;
  }

  #coin(): boolean {
    return this.#options.random() < 0.5;
  }

  /** Sectors of the ranges are lost, one by one; perhaps the file ends within them. */
  #torn(file: MemoryFile, ranges: readonly Range[]): MemoryFile {
    const keep = this.#options.random();
    const bytes = file.read(0, file.length);
    for (const { from, end } of ranges)
      for (let at = from; at < end; at = nextSector(at))
        if (this.#options.random() > keep) bytes.fill(0, at, Math.min(nextSector(at), end));
    const first = Math.min(...ranges.map(({ from }) => from));
    const cut = this.#coin() ? bytes.length : first + this.#below(bytes.length - first);
    const torn = new MemoryFile();
    torn.write(0, [bytes.subarray(0, cut)]);
    return torn;
  }

  #below(n: number): number {
    return Math.floor(this.#options.random() * n);
  }

  list(): Promise<readonly FoundFile[]> {
    return this.#disk.list();
  }

  async create(name: string): Promise<void> {
    await this.#turn("create");
    await this.#disk.create(name);
    this.#unsynced.delete(name);
    this.#unlinked.clear();
  }

  async append(append: Append): Promise<void> {
    const { file, position, pieces, sync } = append;
    this.#underWay.add(append);
    try {
      await this.#turn("append");
      if (this.#broken) throw fault("append", "storage_failed");
      const end = position + pieces.reduce((sum, piece) => sum + bytesOf(piece).length, 0);
      const isBounded = this.capacityBytes < Number.MAX_SAFE_INTEGER;
      if (isBounded && this.usedBytes() + end - position > this.capacityBytes)
        throw fault("append", "storage_full");
      await this.#disk.append(append);
      this.counters.appends++;
      if (sync) this.#unsynced.delete(file);
      else this.#notSynced(file, { from: position, end });
      if (sync) this.counters.synced++;
    } catch (error) {
      this.#leavePart(append);
      this.#broken ||= (error as Fault).code === "storage_failed";
      throw error;
    } finally {
      this.#underWay.delete(append);
    }
  }

  #notSynced(file: string, range: Range): void {
    const ranges = this.#unsynced.get(file) ?? [];
    this.#unsynced.set(file, [...ranges, range]);
  }

  /** All, nothing or some sectors of a write that nobody was answered. */
  #leavePart({ file: name, position, pieces }: Append): void {
    const file = this.files.get(name);
    const bytes = Buffer.concat(pieces.map(bytesOf));
    if (file === undefined || bytes.length === 0 || this.#coin()) return;
    const cut = this.#coin() ? bytes.length : this.#below(bytes.length + 1);
    file.write(position, [bytes.subarray(0, cut)]);
    this.#notSynced(name, { from: position, end: position + cut });
  }

  async read(name: string, position: number, length: number): Promise<Uint8Array<ArrayBuffer>> {
    await this.#turn("read");
    return this.#disk.read(name, position, length);
  }

  async remove(names: readonly string[]): Promise<void> {
    await this.#turn("remove");
    for (const name of names) {
      const file = this.files.get(name);
      if (file !== undefined) this.#unlinked.set(name, file);
    }
    await this.#disk.remove(names);
  }

  async space(): Promise<{ readonly freeBytes: number; readonly usedBytes: number }> {
    await this.#turn("space");
    const usedBytes = this.usedBytes();
    return { freeBytes: Math.max(0, this.capacityBytes - usedBytes), usedBytes };
  }

  usedBytes(): number {
    return this.#disk.usedBytes + this.otherBytes();
  }

  close(): Promise<void> {
    return Promise.resolve();
  }

  async #turn(verb: DiskVerb): Promise<void> {
    await (this.#options.delay?.(verb) ?? Promise.resolve());
    if (this.#deaf) await new Promise(() => undefined);
    const next = this.#faults.findIndex((one) => one.verb === verb);
    if (next >= 0) throw fault(verb, this.#faults.splice(next, 1)[0].code);
  }
}

function copied(file: MemoryFile): MemoryFile {
  const copy = new MemoryFile();
  copy.write(0, [file.read(0, file.length)]);
  return copy;
}

const nextSector = (at: number): number => at - (at % sectorBytes) + sectorBytes;

function fault(verb: DiskVerb, code: FaultCode): Fault {
  const detail = `Cannot ${verb}: the simulated disk says so`;
  return new Fault(code, detail, { sideEffects: "unknown" });
}
