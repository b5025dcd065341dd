// What a start makes of the flat files: the state of every log, and the first frame of a new file.
//
//   wal-41 | C | ... |     wal-42 | C | ... | last frame |     wal-43 (empty)
//   places alone             followed ----->|
//                                             new file 43:  | C as it was before the last frame, and that frame's rows |
//
// Promise: the state is that of the last frame that was answered, or of the one behind it, which may have been. That one may
// lie in the page cache alone, so it is written again, under its number and in one write with the checkpoint: in two, a crash
// between them would void the old copy before there is a new one. What is lost is named as damage of the logs that it
// touches, and never guessed. Left to others: writing that frame (open-journal.ts), sealed data (segments.ts).

import { privateSlice } from "../bytes/slab-pool.ts";
import { Fault } from "../errors.ts";
import { followCheckpoint } from "./checkpoint.ts";
import { rowKinds } from "./control-rows.ts";
import { segmentsName, type Disk, type FoundFile } from "./disk.ts";
import { frameFlags, isOtherFormat, type LogRow, type RowHead } from "./frame.ts";
import { FrameReader, readLater, type FileReading } from "./frame-reader.ts";
import { offsetsBehindLoss } from "./journal.ts";
import { LogTable, nowhere } from "./log-table.ts";
import { damagedEntry, noEntry, type DamagedRange, type ReplicaLog } from "./replica-log.ts";
import type { RowPlace } from "./row-table.ts";
import { lastSealed } from "./seal-mark.ts";
import { firstFrameNumber, scanWal } from "./wal-scan.ts";
import type { Frame, LostFrames, ScanEnd, ScanOptions } from "./wal-scan.ts";
import { walName, walNumber, type FoundWal, type WalFile } from "./wal.ts";

export interface Recovered extends FoundWal {
  readonly table: LogTable;
  /** Number of the newest frame on the disk; 0: there is none. */
  readonly lastFrame: number;
  /** Rows of the last frame, to be written again behind the first checkpoint. */
  readonly rows: readonly LogRow[];
  /** What the next start relies on may lie in the page cache alone. */
  readonly unsynced: boolean;
  /** What was met and harms nothing, for people. */
  readonly notes: readonly string[];
}

/** Cost: the heads of all flat files, and the batches of the last frame. Rejects with storage_damaged where the newest file
 *  or its checkpoint is lost, as where all are older than the segments: nobody could tell where the logs ended. */
export function recover(disk: Disk, now: number): Promise<Recovered> {
  return new Recovery(disk, now).run();
}

/** Throws storage_damaged where names and sizes show that the newest flat file is lost. `found`: as Disk.list() tells them.
 *  `cutOff`: the newest files in which no frame counts. */
export function checkNewest(found: readonly FoundFile[], cutOff: readonly FoundFile[]): void {
  const names = found.map(({ name }) => name);
  const { files } = flatFilesAmong(found);
  const spare = files.pop();
  if (spare !== undefined && spare.bytes > 0) throw newestLost(walName(spare.number + 1));
  let next = spare?.number ?? 1;
  const sealed = lastSealed(names);
  for (const newest of files.toReversed()) {
    if (newest.number + 1 !== next) throw newestLost(walName(next - 1));
    if (newest.number <= sealed) throw olderThanSegments(newest.name, sealed);
    if (!cutOff.some(({ name }) => name === newest.name)) return;
    next = newest.number;
  }
  // Before the first answer there are two files at most, the second one is empty, and there is no folder of segments.
  const used = files.at(0)?.number ?? next - 1;
  if (used > 1 || names.includes(segmentsName))
    throw newestLost(used > 0 ? walName(used) : "wal-*");
}

/** Whoever has peers must rejoin them as another: it would vote twice. */
const voteLost: DamagedRange = {
  ...noEntry,
  detail: "flushes are lost in which its vote may have stood",
};

interface FlatFile extends FoundFile {
  readonly number: number;
}

interface PlacedFrame {
  readonly frame: Frame;
  readonly file: FlatFile;
}

class Recovery {
  readonly #disk: Disk;
  readonly #now: number;
  readonly #table = new LogTable();
  readonly #notes: string[] = [];
  /** Of the newest file: read, and not followed yet. */
  #last: PlacedFrame | null = null;
  #relaxed = false;

  constructor(disk: Disk, now: number) {
    this.#disk = disk;
    this.#now = now;
  }

  async run(): Promise<Recovered> {
    const found = await this.#disk.list();
    const files = await this.#flatFiles(found);
    const sealed = lastSealed(found.map(({ name }) => name));
    checkNewest(found, []);
    const spare = files.pop();
    const newest = files.at(-1);
    const nextFrame = newest === undefined ? null : await this.#followNewest(newest);
    if (spare === undefined || newest === undefined || nextFrame === null)
      return await this.#withoutNewest(files, found);
    const last = this.#last && (await this.#checked(this.#last));
    // Rows that do not continue the checkpoint before them would be a bug at the next start.
    const again = last !== null && last.frame.damaged.length === 0 && !this.#table.gapped;
    const rows = again ? await this.#rowsAgain(last) : [];
    if (last !== null && !again) this.#follow(last);
    if (this.#table.gapped) for (const log of this.#table.logs.values()) loseVote(log);
    return {
      table: this.#table,
      rows,
      files: await this.#locate(files, sealed),
      lastFrame: nextFrame - 1,
      nextFrame: again ? last.frame.number : nextFrame,
      nextFile: spare.number,
      spareReady: true,
      // A power cut may leave nothing of a file whose only frame was never synced, and it would count as lost.
      unsynced: this.#relaxed || !again || last.frame.position === 0,
      notes: this.#notes,
    };
  }

  /** Those that count; the others are deleted. */
  async #flatFiles(found: readonly FoundFile[]): Promise<FlatFile[]> {
    const former = found.find(({ name }) => /^(?:journal|sealed)-.*\.db$/.test(name));
    if (former !== undefined) throw formerFormat(former.name);
    const { files, unused } = flatFilesAmong(found);
    await this.#disk.remove(unused.map(({ name }) => name));
    return files;
  }

  /** Either nothing was ever answered, or the newest file's first frame was cut off. Then the file says nothing, and its
   *  number must not void the same frame in the file before, which was to be written again here and may have been answered. */
  async #withoutNewest(
    files: readonly FlatFile[],
    found: readonly FoundFile[],
  ): Promise<Recovered> {
    const newest = files.at(-1);
    if (newest !== undefined && files.length > 1) {
      await this.#disk.create(newest.name);
      return await new Recovery(this.#disk, this.#now).run();
    }
    checkNewest(found, files);
    const nothing = { rows: [], files: [], unsynced: false, notes: this.#notes };
    const first = { lastFrame: 0, nextFrame: 1, nextFile: 1, spareReady: false };
    return { table: this.#table, ...nothing, ...first };
  }

  /** Follows every frame but the last. Returns the number of the next one; null: no frame counts. */
  async #followNewest(file: FlatFile): Promise<number | null> {
    const isOther = isOtherFormat(await this.#disk.read(file.name, 0, 4));
    // No sum covers those bytes: the second copy tells a flipped bit from another format.
    if (isOther && (await this.#read(file.name, firstFrameNumber(file.bytes))) === null)
      throw otherFormat(file.name);
    let items = 0;
    const { nextNumber } = await this.#scan(file, Infinity, (item) => {
      items += 1;
      if (this.#last !== null) this.#follow(this.#last);
      this.#last = item.kind === "frame" ? { frame: item, file } : null;
      if (item.kind === "frame") return;
      if (item.position === 0) throw newestLost(file.name);
      this.#table.gapped = true;
      this.#doubtEnds();
    });
    return items === 0 ? null : nextNumber;
  }

  /** Frames are lost here. Any log may have had entries in them: only a later entry of its own tells where it stood. */
  #doubtEnds(): void {
    for (const log of this.#table.logs.values()) {
      log.lossesAtEnd++;
      log.packed = null;
    }
  }

  /** Finds in older files what the checkpoint told of: the newest one that has it counts. A file before number `sealed` was
   *  deleted and has come back, perhaps without the next: its parts may be of a state that was begun anew there, at the same index. */
  async #locate(files: readonly FlatFile[], sealed: number): Promise<WalFile[]> {
    const found: WalFile[] = [];
    let endNumber = Infinity;
    for (const file of files.toReversed()) {
      const { number, name, bytes } = file;
      found.unshift({ number, name, bytes, since: this.#now, endNumber });
      const first = await this.#read(name, firstFrameNumber(bytes));
      if (endNumber !== Infinity && first !== endNumber)
        await this.#scan(file, endNumber, (item) => {
          if (item.kind === "lost") return;
          for (const head of item.heads)
            if (head.kind !== rowKinds.part || number >= sealed)
              this.#table.locate(head, placeOf(head, item, file));
        });
      endNumber = Math.min(endNumber, first ?? Infinity);
    }
    return found;
  }

  #read<T>(name: string, reading: FileReading<T>): Promise<T> {
    return readLater(reading, ({ position, length }) => this.#disk.read(name, position, length));
  }

  async #scan(
    { name, bytes }: FlatFile,
    endNumber: number,
    take: ScanOptions["follow"],
  ): Promise<ScanEnd> {
    const follow = (item: Frame | LostFrames): void => {
      // A deleted file that is back without the next ends before its end number. What is really missed, nameHoles() tells.
      if (item.kind === "lost" && item.end > item.position)
        this.#notes.push(`Bytes ${item.position}-${item.end} of ${name} are lost`);
      if (item.kind === "frame") this.#relaxed ||= (item.flags & frameFlags.relaxed) !== 0;
      if (item.kind === "frame" && item.copies === 1)
        this.#notes.push(`One copy of heads at ${item.position} of ${name} is bad`);
      take(item);
    };
    const end = await this.#read(name, scanWal({ bytes, endNumber, batches: "last", follow }));
    if (end.torn) this.#notes.push(`${name} ends in a write that was cut off`);
    return end;
  }

  #follow({ frame, file }: PlacedFrame): void {
    this.#followCheckpoint(frame);
    const lost = new Map(frame.damaged.map(({ head, detail }) => [head, detail]));
    for (const head of frame.heads) {
      if (head.kind === rowKinds.checkpoint) continue;
      const detail = lost.get(head);
      if (detail === undefined) this.#table.follow(head.log, head, placeOf(head, frame, file));
      else this.#followLost(head, detail);
    }
  }

  /** The head is whole, the batch is not: nobody gets its index and offsets again. A state without one part is none. */
  #followLost(head: RowHead, detail: string): void {
    const log = this.#table.logs.get(head.log);
    if (log === undefined) return;
    if (head.kind === rowKinds.part) {
      log.partial = null;
      return;
    }
    this.#table.follow(head.log, head, nowhere);
    log.noteDamage(damagedEntry(head, detail));
  }

  #followCheckpoint({ heads }: Frame): void {
    for (const head of heads)
      if (head.kind === rowKinds.checkpoint) followCheckpoint(this.#table, head);
  }

  /** A scan passes over the batches of a frame that a torn one follows. Written again, a damaged one would get a sum that holds. */
  async #checked({ frame, file }: PlacedFrame): Promise<PlacedFrame> {
    const damaged = await this.#read(file.name, new FrameReader(file.bytes).damagedRows(frame));
    return { frame: { ...frame, damaged }, file };
  }

  /** The last frame's rows with their batches; its checkpoint, if it has one, is followed. */
  async #rowsAgain({ frame, file }: PlacedFrame): Promise<LogRow[]> {
    this.#followCheckpoint(frame);
    const from = frame.position + frame.headsBytes;
    const bytes = await this.#read(
      file.name,
      new FrameReader(file.bytes).at(from, frame.bodyBytes),
    );
    return frame.heads.flatMap((head) => {
      if (head.kind === rowKinds.checkpoint) return [];
      const { log, batchBytes, batchPosition, sum: _, ...row } = head;
      const start = batchPosition - from;
      const batch =
        batchBytes === 0 ? null : privateSlice(bytes.subarray(start, start + batchBytes));
      return { log, row: { ...row, batch } };
    });
  }
}

/** Flat files by number. Empty ones are unused but for the first behind those that hold something, whose number tells that none is
 *  missing: a crash came between their making and their use. */
function flatFilesAmong(found: readonly FoundFile[]): Record<"files" | "unused", FlatFile[]> {
  const all = found.flatMap(({ name, bytes }) => {
    const number = walNumber(name);
    return number === null ? [] : { name, bytes, number };
  });
  all.sort((a, b) => a.number - b.number);
  const spare = 1 + all.findLastIndex(({ bytes }) => bytes > 0);
  const unused = all.filter(({ bytes }, i) => bytes === 0 && i !== spare);
  return { files: all.filter((file) => !unused.includes(file)), unused };
}

/** Its term may be lost too, and is at least that of its last entry. */
function loseVote(log: ReplicaLog): void {
  log.noteDamage(voteLost);
  if (log.hardState.term >= log.lastTerm) return;
  log.hardState = { ...log.hardState, term: log.lastTerm, vote: 0 };
  log.packed = null;
}

const placeOf = (
  { batchPosition, batchBytes }: RowHead,
  { position }: Frame,
  file: FlatFile,
): RowPlace => ({ file: file.number, framePosition: position, batchPosition, batchBytes });

/** Entries that no file has are lost. Called when the last frame's rows were followed too. */
export function nameHoles(log: ReplicaLog): void {
  const { rows } = log;
  // Its offset is the checkpoint's: too low if the entries before it were sealed since.
  const noted = log.damageAt(rows.first)?.firstOffset ?? 0;
  if (noted > log.flatOffset && noted <= log.nextOffset) rows.offsetOfHole(rows.first, noted);
  for (let index = rows.first; index < rows.end; index++) {
    if (rows.file(index) !== 0) continue;
    const firstIndex = index;
    const firstOffset = rows.baseOffset(index);
    while (index + 1 < rows.end && rows.file(index + 1) === 0)
      rows.offsetOfHole(++index, firstOffset);
    const nextOffset = log.offsetAt(index + 1);
    const detail = "it is in no flat file";
    log.noteDamage({ firstIndex, lastIndex: index, firstOffset, nextOffset, detail });
  }
}

/** What lies between a log's end and its commit index. Nothing tells how many records that were. */
export function missingTail({ rows, logStart, hardState, ...end }: ReplicaLog): DamagedRange {
  const firstOffset = Math.max(end.nextOffset, logStart.offset);
  const nextOffset = firstOffset + offsetsBehindLoss(end);
  const detail = `the disk has lost its last writes, from offset ${firstOffset} on; offsets go on at ${nextOffset}`;
  return { firstIndex: rows.end, lastIndex: hardState.commit, firstOffset, nextOffset, detail };
}

/** What was written before there were flat files is not taken for an empty journal. */
function formerFormat(name: string): Fault {
  const detail = `Cannot open the journal: ${name} was written by an earlier Rivulet, which this program cannot read. Move the folder aside, and start with an empty one`;
  return new Fault("storage_failed", detail, { members: { file: name } });
}

function otherFormat(name: string): Fault {
  const detail = `Cannot open the journal: ${name} has a format that this program does not know. A newer Rivulet wrote it; start that one`;
  return new Fault("storage_failed", detail, { members: { file: name } });
}

function olderThanSegments(newest: string, sealed: number): Fault {
  const name = walName(sealed + 1);
  const found = `its wal files are older than its segments, as after a restore of a part of the folder: the newest must be ${name} or a later one, got ${newest}`;
  return newestLost(name, found);
}

function newestLost(
  name: string,
  found = `${name}, its newest file, is missing or has no whole checkpoint`,
): Fault {
  const detail =
    `Cannot open the journal: ${found}, so nobody can tell where the ` +
    "logs ended. It may have held acknowledged records of earlier runs too. " +
    "Delete nothing: the other files may hold the only copy of older records. A member of a cluster takes everything from " +
    "the others by itself, if they have it. Else restore the whole folder from a copy, into an empty place, or go on with what is left: rivulet start " +
    "--accept-loss. That needs the list of topics from an older file, so it fails if this was the node's first";
  return new Fault("storage_damaged", detail, { members: { file: name, isNewestLost: true } });
}
