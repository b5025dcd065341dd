// `rivulet verify DIR`: every byte of a stopped node's journal, compared with its sums.
//
//   flat files   the checks and the scan of a start, but over all batches
//   segments     heads, blocks and parts of states
//   logs         that one of those files has each entry, and the newest state
//   copies       of states, each as its log would read it
//
// Promise: nothing in the folder is changed; damage is named by file, log, index and offset where an entry can be
// named, else by file. Left to others: naming topics (log ids hold the topic's id), what to do about damage.

import { readdirSync, statSync } from "node:fs";
import { join } from "node:path";
import { Fault, messageOf } from "../errors.ts";
import { isThere } from "../file-presence.ts";
import { shareFolder, type LockOwner } from "./folder-lock.ts";
import { firstWholeIndex, type Damage } from "./journal.ts";
import { logIndex, offset, localReplicaId } from "../quantities.ts";
import { seedOf, type Run } from "./block.ts";
import { holesAmong } from "./catalogue.ts";
import { segmentsName, type FoundFile } from "./disk.ts";
import { followCheckpoint } from "./checkpoint.ts";
import { entryKindOf, rowKinds, unpackIdentity } from "./control-rows.ts";
import type { RowHead } from "./frame.ts";
import { lockFile } from "./lock-file.ts";
import { LogTable, nowhere } from "./log-table.ts";
import { checkNewest } from "./recovery.ts";
import { partSum, type SegmentFiles, type Span } from "./segment-file.ts";
import { LibsqlFiles } from "./segment-folder.ts";
import type { SegmentDamage } from "./segments.ts";
import { copyOfName, isOfUse, isWholeCopy } from "./state-copies.ts";
import { blocksOf, isDamage } from "./stored-blocks.ts";
import { fullFilesOf } from "./flat-source.ts";
import { scanWal, type Frame, type LostFrames, type ScanOptions } from "./wal-scan.ts";
import { walName, walNumber } from "./wal.ts";
import type { ReplicaLog } from "./replica-log.ts";
import { openFlatFile, readFile } from "./flat-file.ts";

export interface VerifyReport {
  readonly dir: string;
  readonly files: readonly FoundFile[];
  /** Entries that were looked at; one that was written again counts twice. */
  readonly entries: number;
  readonly bytes: number;
  readonly damage: readonly Damage[];
  /** What was met and costs nothing: a bad copy of what stands there twice, a write that was cut off. */
  readonly harmless: readonly string[];
}

export interface VerifyProgress {
  readonly file: string;
  readonly bytesDone: number;
  readonly bytesTotal: number;
}

/** Verifies the journal in the data folder `dir`. Answers who holds the folder when a node runs on it. Throws Fault
 *  storage_failed when there is no such folder or it cannot be read. Cost: reads everything once. */
export function verifyFolder(
  dir: string,
  onProgress: (progress: VerifyProgress) => void = () => undefined,
): VerifyReport | { readonly heldBy: LockOwner | null } {
  const journal = join(dir, "journal");
  if (!isThere(journal))
    throw new Fault("storage_failed", `Cannot verify ${dir}: there is no journal in it`);
  // A folder that no node ever locked (a copy) is not given a lock file.
  const locked = isThere(lockFile(dir)) ? shareFolder(dir) : null;
  if (locked !== null && "heldBy" in locked) return locked;
  try {
    return { dir, ...new Verification(journal, onProgress).run() };
  } finally {
    locked?.release();
  }
}

const noRecords = { index: null, baseOffset: null, offsetCount: 0 } as const;
/** Only whether a flat file has a row matters here. */
const someFile = { ...nowhere, file: 1 };

class Verification {
  readonly #dir: string;
  readonly #onProgress: (progress: VerifyProgress) => void;
  readonly #damage: Damage[] = [];
  readonly #harmless: string[] = [];
  readonly #logIds = new Map<number, string>();
  /** Of segments, until a later one turns out to hold the same entries. */
  #sealedDamage: SegmentDamage[] = [];
  /** The logs, by the newest checkpoint and the rows behind it; null when rows are lost. */
  #table: LogTable | null = null;
  readonly #spans: Span[] = [];
  /** "log/index/number" of every part of a state that was seen. */
  readonly #parts = new Set<string>();
  /** Segments that cannot be read, with the reason. */
  readonly #unreadable = new Map<string, string>();
  #entries = 0;

  constructor(dir: string, onProgress: (progress: VerifyProgress) => void) {
    this.#dir = dir;
    this.#onProgress = onProgress;
  }

  run(): Omit<VerifyReport, "dir"> {
    const flat = this.#list((name) => walNumber(name) !== null);
    const copies = this.#list((name) => copyOfName(name) !== null);
    const folder = join(this.#dir, segmentsName);
    const segments = isThere(folder) ? new LibsqlFiles(folder) : null;
    const sealed = (segments?.list() ?? []).map((name) => {
      const { size } = statSync(join(folder, `${name}.db`));
      return { name: segmentPath(name), bytes: size, segment: name };
    });
    const files = [...flat, ...sealed.map(({ name, bytes }) => ({ name, bytes })), ...copies];
    const bytesTotal = files.reduce((sum, { bytes }) => sum + bytes, 0);
    let bytesDone = 0;
    const done = ({ name: file, bytes }: FoundFile) =>
      this.#onProgress({ file, bytesDone: (bytesDone += bytes), bytesTotal });
    this.#verifyFlat(flat, done);
    for (const file of sealed) {
      this.#verifySegment(segments!, file.segment);
      done(file);
    }
    segments?.forget(sealed.map(({ segment }) => segment));
    this.#verifyComplete();
    for (const one of this.#sealedDamage)
      this.#damage.push(sealedDamage(segmentPath(one.file), one));
    this.#verifyCuts(copies);
    for (const file of copies) {
      this.#verifyCopy(file.name);
      done(file);
    }
    const found = { damage: this.#damage, harmless: this.#harmless };
    return { files, entries: this.#entries, bytes: bytesTotal, ...found };
  }

  #list(isWanted: (name: string) => boolean): FoundFile[] {
    const names = readdirSync(this.#dir).filter(isWanted).sort();
    return names.map((name) => ({ name, bytes: statSync(join(this.#dir, name)).size }));
  }

  /** By the rule of a start. */
  #verifyNewest(flat: readonly FoundFile[], cutOff: readonly FoundFile[]): void {
    const folder = join(this.#dir, segmentsName);
    const beside = isThere(folder) ? [segmentsName, ...readdirSync(folder)] : [];
    try {
      checkNewest([...flat, ...beside.map((name) => ({ name, bytes: 0 }))], cutOff);
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      return this.#fileDamage(String(error.members["file"]), error.message);
    }
    // A start would begin anew.
    if (!flat.some(({ name, bytes }) => bytes > 0 || name === walName(1)))
      this.#fileDamage("journal", "there is no flat file");
  }

  #verifyFlat(files: readonly FoundFile[], done: (file: FoundFile) => void): void {
    const used = files.filter(({ bytes }) => bytes > 0);
    const open = (name: string) => openFlatFile(join(this.#dir, name));
    const names = used.map(({ name }) => name);
    const full = fullFilesOf(names, open);
    this.#verifyNewest(files, used.slice(full.length));
    const scan = (i: number, how: Pick<ScanOptions, "batches" | "follow">) => {
      const { name, endNumber } = full[i];
      // A power cut may bring a deleted file back without the next. What is really missed, #verifyComplete() names.
      const lacksNext = names[i + 1] !== walName(walNumber(name)! + 1);
      return readFile(open(name), (bytes) => scanWal({ bytes, endNumber, lacksNext, ...how }));
    };
    for (const [i, name] of names.entries()) {
      const follow = (item: Frame | LostFrames) => this.#follow(name, item);
      if (i >= full.length || scan(i, { batches: "all", follow }).torn)
        this.#harmless.push(`${name} ends in a write that was cut off`);
      done(used[i]);
    }
    // The newest checkpoint tells of entries, and not where they lie.
    const locate = (item: Frame | LostFrames): void => {
      if (item.kind === "frame") for (const head of item.heads) this.#table?.locate(head, someFile);
    };
    for (let i = 0; i < full.length - 1; i++) scan(i, { batches: "last", follow: locate });
  }

  #follow(file: string, item: Frame | LostFrames): void {
    if (item.kind === "lost") this.#table = null;
    if (item.kind === "lost")
      return this.#fileDamage(file, `no flush can be read in bytes ${item.position}-${item.end}`);
    if (item.copies === 1)
      this.#harmless.push(`${file}: one copy of the heads at ${item.position} is bad`);
    try {
      this.#followHeads(item.heads);
    } catch (thrown) {
      // Whatever it is: no file is read here.
      this.#table = null;
      const detail = `the flush at byte ${item.position} has whole sums, but makes no sense: ${messageOf(thrown)}`;
      this.#fileDamage(file, detail);
    }
    for (const { head, detail } of item.damaged) this.#damage.push(this.#place(file, head, detail));
  }

  #followHeads(heads: readonly RowHead[]): void {
    for (const head of heads) {
      if (head.kind === rowKinds.log) this.#logIds.set(head.log, unpackIdentity(head).logId);
      if (head.kind === rowKinds.checkpoint) this.#learn(head);
      else this.#table?.follow(head.log, head, someFile);
      if (head.kind === rowKinds.part)
        this.#parts.add(`${head.log}/${head.index}/${head.baseOffset}`);
      if (entryKindOf(head.kind) !== null) this.#entries++;
    }
  }

  #learn(checkpoint: RowHead): void {
    if (checkpoint.index === 0) this.#table = null;
    const table = (this.#table ??= new LogTable());
    followCheckpoint(table, checkpoint);
    for (const { replica, logId } of table.logs.values()) this.#logIds.set(replica, logId);
  }

  #place(file: string, head: RowHead, detail: string): Damage {
    const logId = this.#logIds.get(head.log) ?? null;
    const place = { file, replica: localReplicaId(head.log), logId, detail };
    if (entryKindOf(head.kind) === null) return { ...place, ...noRecords };
    const { index, baseOffset, offsetCount } = head;
    return { ...place, index, baseOffset, offsetCount };
  }

  #fileDamage(file: string, detail: string): void {
    this.#damage.push({ file, replica: null, logId: null, ...noRecords, detail });
  }

  /** A node that stops while it seals, merges or compacts leaves a segment without a head. That is damage only if something is missing. */
  #verifyComplete(): void {
    const logs = [...(this.#table?.logs.values() ?? [])];
    const spans = Map.groupBy(this.#spans, ({ log }) => log);
    const holes = logs.flatMap((log) => holesOf(log, spans.get(log.sealedAs) ?? []));
    const hasState = ({ replica, state }: ReplicaLog): boolean =>
      state?.parts.every((_, i) => this.#parts.has(`${replica}/${state.index}/${i}`)) ?? true;
    const isComplete = this.#table !== null && holes.length === 0 && logs.every(hasState);
    for (const [file, detail] of this.#unreadable)
      if (isComplete)
        this.#harmless.push(`${file} is unfinished or unreadable, and nothing in it is needed`);
      else this.#fileDamage(file, detail);
    if (this.#unreadable.size > 0) return;
    for (const hole of holes) this.#damage.push(sealedDamage(hole.file, hole));
    for (const { replica, logId, state } of logs.filter((log) => !hasState(log))) {
      const detail = `its saved state at entry ${state!.index} is missing or incomplete`;
      this.#damage.push({ file: segmentsName, replica, logId, ...noRecords, detail });
    }
  }

  /** A log that is cut beyond its state needs a copy. Whether that is whole, #verifyCopy() tells. */
  #verifyCuts(copies: readonly FoundFile[]): void {
    const byReplica = Map.groupBy(
      copies.map(({ name }) => copyOfName(name)!),
      ({ replica }) => replica,
    );
    for (const log of this.#table?.logs.values() ?? []) {
      const { replica, logId, snapshotIndex } = log;
      const indexMin = firstWholeIndex(log) - 1;
      const hasCopy = byReplica.get(replica)?.some(({ index }) => isOfUse(log, index)) === true;
      if (snapshotIndex >= indexMin || hasCopy) continue;
      const detail = `its saved state at entry ${indexMin} or later is lost, and has no copy`;
      this.#damage.push({ file: "wal-*", replica, logId, ...noRecords, detail });
    }
  }

  /** After all else. A crash may have torn it, so it is damage only where the state itself is lost too. */
  #verifyCopy(file: string): void {
    const { replica, index } = copyOfName(file)!;
    const log = this.#table?.logs.get(replica);
    if (log === undefined || !isOfUse(log, index)) return;
    const copy = openFlatFile(join(this.#dir, file));
    try {
      if (isWholeCopy(copy, log, index)) return;
    } finally {
      copy.close();
    }
    const detail = "this copy of a saved state is bad, or from another history of the log";
    const isNeeded =
      log.snapshotIndex < firstWholeIndex(log) - 1 ||
      this.#damage.some((one) => one.replica === replica && one.index === null);
    if (!isNeeded) return void this.#harmless.push(`${file}: ${detail}; the state itself is whole`);
    this.#damage.push({ file, replica: log.replica, logId: log.logId, ...noRecords, detail });
  }

  #verifySegment(files: SegmentFiles, name: string): void {
    const file = segmentPath(name);
    try {
      const { spans, states } = files.open(name)!.head();
      for (const span of spans) this.#verifySpan(files, name, span);
      for (const state of states) {
        const span = spans.find(({ id }) => id === state.span);
        if (span !== undefined) this.#verifyState(files, name, { span, index: state.index });
      }
      this.#spans.push(...spans);
    } catch (error) {
      if (!(error instanceof Fault)) throw error;
      this.#unreadable.set(file, error.message);
    }
  }

  #verifySpan(files: SegmentFiles, name: string, span: Span): void {
    if (span.lastIndex < span.firstIndex) return;
    this.#sealedDamage = this.#sealedDamage.flatMap((one) => this.#leftOf(one, span));
    for (const item of blocksOf(files, { ...span, file: name }, { index: span.firstIndex }))
      if (isDamage(item)) this.#sealedDamage.push(item);
      else this.#entries += item.lastIndex - item.firstIndex + 1;
  }

  /** What of the damage still counts: a later job mends or cleans from the lowest index on. */
  #leftOf(found: SegmentDamage, later: Span): SegmentDamage[] {
    const { log, file, firstIndex, lastIndex } = found;
    if (later.log !== log || later.firstIndex > firstIndex || later.lastIndex < firstIndex)
      return [found];
    if (later.lastIndex < lastIndex)
      return [{ ...found, firstIndex: later.lastIndex + 1, firstOffset: later.nextOffset }];
    this.#harmless.push(
      `${segmentPath(file)}: entry ${lastIndex} is bad there, and a later segment has it`,
    );
    return [];
  }

  #verifyState(files: SegmentFiles, name: string, of: { span: Span; index: number }): void {
    const { log, logId, id } = of.span;
    const seed = seedOf(logId);
    for (const part of files.open(name)!.parts(id, of.index)) {
      this.#parts.add(`${log}/${of.index}/${part.part}`);
      if (partSum(seed, part) === part.sum) continue;
      const detail = `part ${part.part} of the state at entry ${of.index} fails its sum`;
      const place = { file: segmentPath(name), replica: localReplicaId(log) };
      this.#damage.push({ ...place, logId, ...noRecords, detail });
    }
  }
}

/** Entries that neither the log's spans nor the flat files have. */
function holesOf(log: ReplicaLog, spans: readonly Span[]): SegmentDamage[] {
  const { logStart, lastIndex, nextOffset, sealedIndex } = log;
  const range = { firstIndex: logStart.index, lastIndex, firstOffset: logStart.offset, nextOffset };
  const ordered = [...spans, ...flatRuns(log)].sort((a, b) => a.firstIndex - b.firstIndex);
  return holesAmong(ordered, { ...log.sealedName, ...range }).map((hole) =>
    hole.firstIndex <= sealedIndex
      ? { ...hole, file: segmentsName }
      : { ...hole, file: "wal-*", detail: "no flat file has them" },
  );
}

function* flatRuns(log: ReplicaLog): Iterable<Run> {
  const { rows } = log;
  for (let index = rows.first; index < rows.end; index++) {
    if (rows.file(index) === 0) continue;
    const firstIndex = index;
    while (index + 1 < rows.end && rows.file(index + 1) !== 0) index++;
    const [firstOffset, nextOffset] = [log.offsetAt(firstIndex), log.offsetAt(index + 1)];
    yield { firstIndex, lastIndex: index, firstOffset, nextOffset, maxTimestamp: -1 };
  }
}

function sealedDamage(file: string, found: SegmentDamage): Damage {
  const { log, logId, firstIndex, firstOffset, nextOffset, detail } = found;
  const place = { index: logIndex(firstIndex), baseOffset: offset(firstOffset) };
  const offsetCount = nextOffset - firstOffset;
  return { file, replica: localReplicaId(log), logId, ...place, offsetCount, detail };
}

/** From the journal's folder. */
const segmentPath = (name: string): string => `${segmentsName}/${name}.db`;
