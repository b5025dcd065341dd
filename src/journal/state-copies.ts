// Second copies of saved states, for logs that nobody else has. Once such a log is cut, its state is all that is left of the
// entries before: one flipped bit in it, or the loss of its write, would take them all.
//
//   log              ......cut......|---------------------------| end
//   state-copy-7-42                   ^ 42              ^ the journal's state      a copy serves until the cut passes it
//
//   state-copy-7-42   | length u32 | last u8 | term f64 | sum u32 | part 0 | ... | part 1 |   one empty part: the state was given up
//   state-lost-7      empty: neither could be read
//
// Files of their own, so that no write, sector or segment holds both, and a program of level 3 passes over them. Promise: a
// copy that is torn, damaged, on a bad sector, of another log or of another history of this one (isOfHistory) counts as none;
// no new record gets an index that a copy has seen; an older one goes
// when the newer is durable. Left to others: which logs need one (consensus/state-store.ts), what the bytes mean.

import { Fault, isDamaged, isFull } from "../errors.ts";
import { limits } from "../limits.ts";
import { logIndex, type LocalReplicaId, type LogIndex } from "../quantities.ts";
import { isIoError } from "./bad-sectors.ts";
import { numbersSum, seedOf } from "./block.ts";
import { stateCopyPrefix, type Disk } from "./disk.ts";
import { readFlat, type FlatFile } from "./flat-file.ts";
import { FrameReader, readLater, type ByteRange, type FileReading } from "./frame-reader.ts";
import { firstWholeIndex, type StateCopies, type StatePart } from "./journal.ts";
import type { LogTable } from "./log-table.ts";
import type { ReplicaLog } from "./replica-log.ts";
import { partSum } from "./segment-file.ts";

const headBytes = 17;
const copyName = (replica: number, index: number): string =>
  `${stateCopyPrefix}${replica}-${index}`;
const markName = (replica: number): string => `state-lost-${replica}`;

/** Null: it is not the name of a copy. */
export function copyOfName(name: string): { replica: number; index: LogIndex } | null {
  const found = /^state-copy-(\d+)-(\d+)$/.exec(name);
  return found && { replica: Number(found[1]), index: logIndex(Number(found[2])) };
}

/** For a thread that may wait for the disk: whether the log would take the file as its copy. */
export function isWholeCopy(file: FlatFile, log: ReplicaLog, index: LogIndex): boolean {
  for (let number = 0, at = 0; ; number += 1) {
    const head = Buffer.from(readFlat(file, bytesAt(at, headBytes)));
    const bytes = readFlat(file, bytesAt(at + headBytes, lengthIn(head)));
    const part = checkedPart(log, head, { index, number, bytes });
    if (part === null || part.last) return part !== null;
    at += headBytes + bytes.length;
  }
}

/** Whether a run has found a state lost with its copy. The journal need not be open. */
export const hasLostState = async (disk: Disk): Promise<boolean> =>
  (await disk.list()).some(({ name }) => name.startsWith("state-lost-"));

export interface StateFilesParts {
  readonly disk: Disk;
  readonly table: LogTable;
}

/** Reads a part of the journal's own state, as Journal.readState(). */
type ReadPart = (
  log: ReplicaLog,
  part: Pick<StatePart, "index" | "number">,
) => Promise<StatePart | null>;

/** The files, whether the journal is open or not. */
export class StateFiles {
  /** Replicas that have the mark. */
  readonly lost = new Set<number>();
  readonly #parts: StateFilesParts;
  /** Indexes of the copies by replica, the newest first. A crash may leave two. */
  readonly #indexes = new Map<number, readonly LogIndex[]>();
  #isClosed = false;

  constructor(parts: StateFilesParts) {
    this.#parts = parts;
  }

  /** Finds the files, and deletes those that no log can use. Where a log has lost its end together with its state, the copy stays
   *  and tells how far it was committed. */
  async open(): Promise<void> {
    const { disk, table } = this.#parts;
    const dead: string[] = [];
    for (const { name } of await disk.list()) {
      const found = /^state-(?:lost-(\d+)|copy-(\d+)-(\d+))$/.exec(name);
      if (found === null) continue;
      const [replica, index] = [Number(found[1] ?? found[2]), logIndex(Number(found[3] ?? 0))];
      const log = table.logs.get(replica);
      if (log !== undefined && found[1] !== undefined) this.lost.add(replica);
      else if (log === undefined || !isOfUse(log, index)) dead.push(name);
      else this.#found(log, index);
    }
    await this.#remove(dead);
  }

  #found(log: ReplicaLog, index: LogIndex): void {
    const indexes = [...this.#indexesOf(log.replica), index].sort((a, b) => b - a);
    this.#indexes.set(log.replica, indexes);
    if (index <= Math.max(log.lastIndex, log.hardState.commit)) return;
    log.hardState = { ...log.hardState, commit: index };
    log.packed = null;
  }

  /** The newest whole copy behind which the log goes on; null: there is none. Cost: it is read. */
  async find(log: ReplicaLog): Promise<{ index: LogIndex; isGivenUp: boolean } | null> {
    for (const index of this.#indexesOf(log.replica)) {
      if (index < firstWholeIndex(log) - 1) break;
      try {
        let bytes = 0;
        for await (const part of this.read(log, index)) bytes += part.bytes.length;
        return { index, isGivenUp: bytes === 0 };
      } catch (error) {
        // The device may come back: giveUp() must not replace a copy for one failed read.
        if (!isDamaged(error) && !(isIoError(error) && this.lost.has(log.replica))) throw error;
      }
    }
    return null;
  }

  /** `replica`: the number that the log had then. Rejects with storage_damaged, and as the disk does. */
  async *read(
    log: ReplicaLog,
    index: LogIndex,
    replica: number = log.replica,
  ): AsyncGenerator<StatePart> {
    const name = copyName(replica, index);
    const read = ({ position, length }: ByteRange) => this.#disk.read(name, position, length);
    for (let number = 0, at = 0, last = false; !last; number += 1) {
      const head = Buffer.from(await readLater(bytesAt(at, headBytes), read));
      const bytes = await readLater(bytesAt(at + headBytes, lengthIn(head)), read);
      const part = checkedPart(log, head, { index, number, bytes });
      if (part === null) throw new Fault("storage_damaged", `Cannot read ${name}: it is damaged`);
      yield part;
      last = part.last;
      at += headBytes + bytes.length;
    }
  }

  /** Makes the state at `index` the log's only copy. Rejects as the disk and `parts` do: the copy before it stays then. */
  async write(
    log: ReplicaLog,
    index: LogIndex,
    parts: AsyncIterable<StatePart> | Iterable<StatePart>,
  ): Promise<void> {
    const { replica } = log;
    const file = copyName(replica, index);
    const term = log.termAt(index) ?? 0;
    try {
      await this.#disk.create(file);
      let position = 0;
      for await (const part of parts) {
        const pieces = [Buffer.concat([headOf(log, part, term), part.bytes])];
        await this.#disk.append({ file, position, pieces, sync: true });
        position += pieces[0].length;
      }
    } catch (error) {
      await this.#remove([file]);
      throw error;
    }
    const older = this.#indexesOf(replica).filter((one) => one !== index);
    this.#indexes.set(replica, [index]);
    await this.#remove(older.map((one) => copyName(replica, one)));
    if (log.dropped) await this.drop(replica);
  }

  /** After an accepted loss, which lets logs go on at their ends: one that is cut and has neither a state nor a copy gets an empty
   *  state. `stateIndexOf`: the index of its newest state that can be read. */
  async giveUp(
    logs: readonly ReplicaLog[],
    stateIndexOf = (log: ReplicaLog): number => log.snapshotIndex,
  ): Promise<void> {
    for (const log of logs) {
      if (this.#indexesOf(log.replica)[0] > log.lastIndex) await this.drop(log.replica);
      const index = logIndex(firstWholeIndex(log) - 1);
      if (index > stateIndexOf(log) && (await this.find(log)) === null)
        await this.write(log, index, [{ index, number: 0, last: true, bytes: new Uint8Array(0) }]);
      await this.unmark(log.replica);
    }
  }

  async mark(replica: number): Promise<void> {
    if (this.lost.has(replica)) return;
    this.lost.add(replica);
    await this.#disk.create(markName(replica));
  }

  async unmark(replica: number): Promise<void> {
    if (this.lost.delete(replica)) await this.#remove([markName(replica)]);
  }

  async drop(replica: number): Promise<void> {
    const names = this.#indexesOf(replica).map((index) => copyName(replica, index));
    this.#indexes.delete(replica);
    await Promise.all([this.#remove(names), this.unmark(replica)]);
  }

  /** What is under way ends before its next use of the disk. */
  close(): void {
    this.#isClosed = true;
  }

  get #disk(): Disk {
    if (!this.#isClosed) return this.#parts.disk;
    throw new Fault("shutting_down", "Cannot use the copy of a state: the journal is closing");
  }

  #indexesOf(replica: number): readonly LogIndex[] {
    return this.#indexes.get(replica) ?? [];
  }

  /** What stays is harmless, and the next start tries again. */
  async #remove(names: readonly string[]): Promise<void> {
    if (names.length > 0 && !this.#isClosed) await this.#disk.remove(names).catch(() => undefined);
  }
}

export interface OpenStateCopiesParts {
  readonly table: LogTable;
  readonly files: StateFiles;
  readonly readPart: ReadPart;
  readonly isFull: () => boolean;
}

/** The copies of an open journal. */
export class OpenStateCopies implements StateCopies {
  /** How often one took the place of a lost state. */
  used = 0;
  readonly #parts: OpenStateCopiesParts;
  /** The index of the copy that this run has written, or read whole: a crash may have torn what it found. */
  readonly #whole = new WeakMap<ReplicaLog, number>();
  /** One after the other: the journal's flushes wait behind each of their writes. */
  #jobs: Promise<unknown> = Promise.resolve();

  constructor(parts: OpenStateCopiesParts) {
    this.#parts = parts;
  }

  get lost(): readonly ReplicaLog[] {
    const { table, files } = this.#parts;
    return [...files.lost].flatMap((replica) => table.logs.get(replica) ?? []);
  }

  async keep(replica: LocalReplicaId, indexMin: number): Promise<void> {
    const log = this.#parts.table.logs.get(replica);
    if (log === undefined || indexMin <= (this.#whole.get(log) ?? 0)) return;
    const done = this.#jobs.then(() => this.#keep(log, indexMin));
    this.#jobs = done.catch(() => undefined);
    await done.catch((error: unknown) => {
      if (!isFull(error)) throw error;
    });
  }

  async read(replica: LocalReplicaId): ReturnType<StateCopies["read"]> {
    const { table, files } = this.#parts;
    const log = table.logs.get(replica);
    if (log === undefined) return null;
    const found = await files.find(log).catch((error: unknown) => {
      if (!isIoError(error)) throw error;
      return null;
    });
    if (found === null) return null;
    const { index, isGivenUp } = found;
    if (!isGivenUp) this.used += 1;
    return { index, parts: isGivenUp ? null : files.read(log, index) };
  }

  noteLost(replica: LocalReplicaId): Promise<void> {
    return this.#parts.files.mark(replica);
  }

  noteRestored(replica: LocalReplicaId): void {
    void this.#parts.files.unmark(replica);
  }

  async giveUp(replica: LocalReplicaId): Promise<void> {
    const { table, files } = this.#parts;
    const log = table.logs.get(replica);
    if (log === undefined || !files.lost.has(replica)) return;
    const stateIndex = (await this.#canRead(log)) ? log.snapshotIndex : 0;
    await files.giveUp([log], () => stateIndex);
  }

  /** Its state. A sector that an earlier run has given up is a failed read in this one. */
  async #canRead(log: ReplicaLog): Promise<boolean> {
    try {
      for await (const _ of this.#partsAt(log, log.snapshotIndex));
      return true;
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      return false;
    }
  }

  async #keep(log: ReplicaLog, indexMin: number): Promise<void> {
    const { files } = this.#parts;
    // One that cannot be read is written anew.
    const found = this.#whole.has(log)
      ? null
      : await files.find(log).catch(() => "unread" as const);
    if (found !== "unread" && found?.isGivenUp === false && found.index >= indexMin)
      return void this.#whole.set(log, found.index);
    if (log.dropped || this.#parts.isFull()) return;
    const index = log.snapshotIndex;
    // It may be whole and have this name: it is overwritten only by a state that can be read.
    if (found === "unread") for await (const _ of this.#partsAt(log, index));
    await files.write(log, index, this.#partsAt(log, index));
    this.#whole.set(log, index);
  }

  async *#partsAt(log: ReplicaLog, index: LogIndex): AsyncGenerator<StatePart> {
    for (let number = 0, last = false; !last; number += 1) {
      const part = await this.#parts.readPart(log, { index, number });
      if (part === null)
        throw new Fault("overloaded", `Cannot copy the state of ${log.logId}: it is gone`);
      yield part;
      last = part.last;
    }
  }
}

/** Else a start deletes the copy at that index. */
export function isOfUse(log: ReplicaLog, index: number): boolean {
  const indexMin = firstWholeIndex(log) - 1;
  const isReached = index <= Math.max(log.lastIndex, log.hardState.commit);
  return index >= indexMin && (isReached || log.snapshotIndex < indexMin);
}

/** Fewer only where the file ends. */
const bytesAt = (position: number, length: number): FileReading<Uint8Array> =>
  new FrameReader(position + length).at(position, length);

/** Of the part behind the head; 0 where that is cut off or cannot be right. */
function lengthIn(head: Buffer): number {
  const length = head.length < headBytes ? 0 : head.readUInt32LE();
  return length > limits.statePartBytesMax ? 0 : length;
}

/** Null: it is damaged, or not this log's. */
function checkedPart(
  log: ReplicaLog,
  head: Buffer,
  found: Omit<StatePart, "last">,
): StatePart | null {
  if (head.length < headBytes) return null;
  const [part, term] = [{ ...found, last: head[4] === 1 }, head.readDoubleLE(5)];
  return head.equals(headOf(log, part, term)) && isOfHistory(log, part.index, term) ? part : null;
}

/** Entries with the same index and term have the same ones before them (Raft's log matching). But what stands in the place of lost
 *  entries has terms of its own, and the copy must serve then above all: so it is refused only where the log is sure of the entry. */
function isOfHistory(log: ReplicaLog, index: number, term: number): boolean {
  if (index < firstWholeIndex(log) || index > log.lastIndex) return true;
  const mayBeLost = log.damagedRanges.some(
    ({ firstIndex, lastIndex }) => firstIndex === 0 || (firstIndex <= index && index <= lastIndex),
  );
  return mayBeLost || log.termAt(index) === term;
}

/** `term`: of the entry at the state's index. */
function headOf(log: ReplicaLog, { index, number, last, bytes }: StatePart, term: number): Buffer {
  const seed = numbersSum(seedOf(log.logId), [term]);
  const head = Buffer.alloc(headBytes);
  head.writeUInt32LE(bytes.length);
  head[4] = Number(last);
  head.writeDoubleLE(term, 5);
  head.writeUInt32LE(partSum(seed, { index, part: number, last, bytes }) >>> 0, 13);
  return head;
}
