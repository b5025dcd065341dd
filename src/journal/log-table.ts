// All logs of the node, as a state machine of rows: one function follows a row, after a flush and at a start alike.
//
// Promise: the same rows give the same logs. After frames were lost (recovery.ts says so) a row that does not continue
// its log leaves a hole, which keeps its indexes and offsets for ever; without a loss it is a bug. An unknown kind
// halts.
// Left to others: making rows (flush.ts), their order (recovery.ts, writer.ts).

import { Fault } from "../errors.ts";
import { entryKinds } from "./journal.ts";
import { logIndex, offset, localReplicaId, term } from "../quantities.ts";
import {
  entryKindOf,
  isMoved,
  rowKinds,
  unpackCopy,
  unpackDamage,
  unpackNumbers,
  unpackHardStates,
  unpackIdentity,
  unpackSealed,
  unpackSinceCut,
  unpackStarts,
  type SinceCut,
} from "./control-rows.ts";
import type { Row } from "./frame.ts";
import { ReplicaLog, startsLater, type DamagedRange, type EntryStart } from "./replica-log.ts";
import type { RowPlace } from "./row-table.ts";
import { cleanedOf } from "./cleaning/cleaned.ts";

/** A row without its batch. */
export type RowFacts = Omit<Row, "batch">;

export const nowhere: RowPlace = {
  file: 0,
  framePosition: 0,
  batchPosition: 0,
  batchBytes: 0,
};

export class LogTable {
  readonly logs = new Map<number, ReplicaLog>();
  /** The next number that is given; none is given twice. */
  nextLog = 0;
  /** Frames behind the checkpoint are lost: rows may not continue their logs. */
  gapped = false;
  /** Numbers of copies that are being received. */
  readonly reserved = new Set<number>();
  /** Logs whose entries are sealed under the number of a copy, by that number. */
  readonly copied = new Map<number, ReplicaLog>();

  /** For a reader, whose log may have been dropped while it waited: then it throws unknown_topic_or_partition. */
  living(number: number): ReplicaLog {
    const log = this.logs.get(number);
    if (log !== undefined) return log;
    throw new Fault("unknown_topic_or_partition", `Cannot read log ${number}: it was dropped`);
  }

  /** The log whose entries lie in segments under the number. */
  sealedAs(number: number): ReplicaLog | undefined {
    const log = this.copied.get(number) ?? this.logs.get(number);
    return log?.sealedAs === number ? log : undefined;
  }

  follow(number: number, row: RowFacts, place: RowPlace): void {
    const kind = entryKindOf(row.kind);
    const log = this.#changing(number);
    if (kind !== null) return this.#entry(log, row, { kind, place });
    switch (row.kind) {
      case rowKinds.log:
        return this.#declare(number, row);
      case rowKinds.hardState:
        return this.#hardStates(row);
      case rowKinds.truncate:
        if (row.meta !== null) return this.#sinceCut(row);
        log?.noteCut({ index: row.index, offset: row.baseOffset });
        return log?.truncateFrom(row.index, row.baseOffset);
      case rowKinds.reset:
        return log === undefined ? undefined : reset(log, row);
      case rowKinds.start:
        return this.#starts(row);
      case rowKinds.sealed:
        return this.#sealed(row);
      case rowKinds.part:
        return log === undefined ? undefined : this.#part(log, row, place);
      case rowKinds.damage:
        return void log?.noteDamage(unpackDamage(row));
      case rowKinds.lostTail:
        return log === undefined ? undefined : endWithHole(log, unpackDamage(row));
      case rowKinds.mended:
        return log?.noteMended(unpackNumbers(row.meta));
      case rowKinds.cleaned:
        // A pass may end after a copy has taken the place of what it cleaned.
        return this.sealedAs(row.index)?.noteCleaned(cleanedOf(unpackNumbers(row.meta)));
      case rowKinds.reserved:
        return void (this.nextLog = Math.max(this.nextLog, number + 1));
      case rowKinds.copied:
        return log === undefined ? undefined : this.#copied(log, row);
      case rowKinds.drop:
        this.copied.delete(log?.sealedAs ?? number);
        log?.end();
        return void this.logs.delete(number);
      default:
        throw unknownKind(row.kind);
    }
  }

  /** A file older than the checkpoint has the row there: its place alone is news. */
  locate(head: RowFacts & { readonly log: number }, place: RowPlace): void {
    const log = this.logs.get(head.log);
    const kind = entryKindOf(head.kind);
    if (log === undefined) return;
    if (kind !== null) return log.locate(head, kind, place);
    if (head.kind === rowKinds.part) log.locatePart(head.index, head.baseOffset, place);
  }

  /** The log, which the next checkpoint must pack anew. */
  #changing(number: number): ReplicaLog | undefined {
    const log = this.logs.get(number);
    if (log !== undefined) log.packed = null;
    return log;
  }

  #entry(log: ReplicaLog | undefined, row: RowFacts, at: { kind: number; place: RowPlace }): void {
    if (at.kind > entryKinds.gap) throw unknownKind(row.kind);
    if (log === undefined) return;
    if (isMoved(row.kind)) return log.move(row, at.kind, at.place);
    if (this.gapped) bridge(log, row);
    log.append(row, at.kind, at.place);
  }

  #declare(number: number, row: RowFacts): void {
    const identity = unpackIdentity(row);
    this.nextLog = Math.max(this.nextLog, number + 1);
    const log = this.logs.get(number) ?? new ReplicaLog(localReplicaId(number), identity);
    this.logs.set(number, log);
    log.configuration = identity.configuration;
    log.declared = true;
  }

  /** News only behind lost frames. */
  #sinceCut(row: RowFacts): void {
    if (!this.gapped) return;
    const [number, since] = unpackSinceCut(row);
    const log = this.#changing(number);
    if (log !== undefined) retrace(log, since);
  }

  #copied(log: ReplicaLog, row: RowFacts): void {
    const [number, head] = unpackCopy(row);
    this.copied.delete(log.sealedAs);
    this.copied.set(number, log);
    log.takeCopy(number, head);
  }

  #hardStates(row: RowFacts): void {
    for (const [number, hardState] of unpackHardStates(row)) {
      const log = this.#changing(number);
      if (log === undefined) continue;
      const { term, vote, commit } = log.hardState;
      // The commit index moved on while the row was under way.
      if (term === hardState.term && vote === hardState.vote && commit > hardState.commit) continue;
      log.hardState = hardState;
      log.commitMoved = false;
    }
  }

  #starts(row: RowFacts): void {
    for (const [number, start] of unpackStarts(row)) {
      const log = this.#changing(number);
      if (log === undefined) continue;
      if (startsLater(start, log.logStart)) log.advanceLogStart(start);
      if (startsLater(start, log.durableStart)) log.durableStart = start;
    }
  }

  #sealed(row: RowFacts): void {
    for (const [number, lastIndex, bytes] of unpackSealed(row))
      this.#changing(number)?.seal(lastIndex, bytes);
  }

  #part(log: ReplicaLog, row: RowFacts, place: RowPlace): void {
    const { index, baseOffset: number } = row;
    // Behind a lost part the rest of that state is of no use; the one before it stays.
    const follows =
      number === 0 || (log.partial?.index === index && log.partial.parts.length === number);
    if (this.gapped && !follows) log.partial = null;
    else log.addPart({ index, number, last: row.offsetCount === 1 }, place);
  }
}

/** It counts as a cut of all that was not committed. */
function reset(log: ReplicaLog, { index, term: prevTerm, baseOffset }: RowFacts): void {
  const open = logIndex(Math.max(log.hardState.commit + 1, log.rows.first));
  log.noteCut({ index, offset: baseOffset });
  log.noteCut({ index: open, offset: log.offsetAt(open) });
  log.reset({ index, prevTerm, offset: baseOffset });
}

/** Entries of other terms go, and those that lack become a hole with the true ones. With the term before it, the rows that were
 *  given up would fit into it again when their file is searched or sealed. */
function retrace(log: ReplicaLog, { epochs, end, lastTime }: SinceCut): void {
  const stale = firstStale(log, epochs);
  if (stale !== undefined) log.truncateFrom(stale.index, stale.offset);
  const next = { index: logIndex(log.rows.end), offset: log.nextOffset };
  for (const [at, told] of epochs.entries()) {
    const epoch = told.index < next.index ? { ...told, ...next } : told;
    if (epoch.index >= Math.min(end.index, (epochs.at(at + 1) ?? end).index)) continue;
    keepHole(log, { endIndex: epoch.index, nextOffset: epoch.offset });
    if (epoch.term !== log.lastTerm) log.epochs.push(epoch);
    log.lastTerm = epoch.term;
  }
  keepHole(log, { endIndex: end.index, nextOffset: end.offset });
  log.lastTime = Math.max(log.lastTime, lastTime);
}

/** Logs that agree in an entry agree before it, where `epochs` only guess the terms of what was deleted since the cut.
 *  The offset is an epoch's: rows that lie in older files do not have theirs yet. */
function firstStale(log: ReplicaLog, epochs: SinceCut["epochs"]): EntryStart | undefined {
  const first = logIndex(Math.max(epochs[0].index, log.rows.first));
  const starts = [...epochs, ...log.epochs, { index: first, offset: log.offsetAt(first) }]
    .filter(({ index }) => index >= first)
    .sort((a, b) => a.index - b.index);
  const agrees = ({ index }: EntryStart): boolean =>
    log.termAt(index) === epochs.findLast((one) => one.index <= index)!.term;
  return starts.at(starts.findLastIndex(agrees) + 1);
}

/** Rows before this one were lost. A truncation among them was told again, unless an older program wrote them. */
function bridge(log: ReplicaLog, row: RowFacts): void {
  if (row.index <= log.lastIndex) log.truncateFrom(row.index, row.baseOffset);
  keepHole(log, { endIndex: row.index, nextOffset: row.baseOffset });
}

function endWithHole(log: ReplicaLog, range: DamagedRange): void {
  log.nextOffset = offset(range.firstOffset);
  keepHole(log, { endIndex: range.lastIndex + 1, nextOffset: range.nextOffset });
  log.noteDamage(range);
  log.lossesAtEnd = 0;
  log.queued = log.durableEnd();
}

/** Entries up to endIndex (exclusive) are nowhere: nobody gets their indexes and offsets again. */
export function keepHole(log: ReplicaLog, end: { endIndex: number; nextOffset: number }): void {
  // A hole has the term of the entry before it, and there may be none.
  if (log.epochs.length === 0 && log.rows.end < end.endIndex) {
    log.lastTerm = term(Math.max(1, log.lastTerm));
    log.epochs.push({ term: log.lastTerm, index: logIndex(log.rows.end), offset: log.nextOffset });
  }
  for (let index = log.rows.end; index < end.endIndex; index++)
    log.rows.push(
      { index, baseOffset: log.nextOffset, maxTimestamp: -1 },
      entryKinds.data,
      nowhere,
    );
  log.lastIndex = logIndex(Math.max(log.lastIndex, end.endIndex - 1));
  log.nextOffset = offset(Math.max(log.nextOffset, end.nextOffset));
}

function unknownKind(kind: number): Fault {
  return new Fault(
    "storage_damaged",
    `Cannot open the journal: a row has the unknown kind ${kind}`,
  );
}
