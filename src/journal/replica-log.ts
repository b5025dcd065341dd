// One replica's log as the journal knows it: the durable state that callers see, where its entries lie, what is queued.
//
//   logStart ... sealedIndex | ... rows of flat files ... lastIndex | queued.lastIndex
//   segments                 | row table                            | not yet durable
//
// Promise: state follows rows alone, by the same functions after a flush and at a start; an entry that is not the next
// one is a bug here. Left to others: which row calls which function (log-table.ts), the entries' bytes.

import { assert } from "../assert.ts";
import { logIndex, offset, term } from "../quantities.ts";
import type { LogIndex, Offset, LocalReplicaId, Term } from "../quantities.ts";
import type {
  CopyHead,
  EpochStart,
  HardState,
  LogEntry,
  LogStart,
  ReplicaDamage,
  ReplicaState,
} from "./journal.ts";
import type { LogIdentity, SinceCut } from "./control-rows.ts";
import { RowTable, type RowPlace } from "./row-table.ts";
import { TailEntries } from "./tail-cache.ts";
import { neverCleaned, type Cleaned } from "./cleaning/cleaned.ts";

/** Entries that are lost: nobody gets their indexes and offsets again. */
export interface DamagedRange {
  /** 0: no entry that is known, but a vote or a term may be. */
  readonly firstIndex: number;
  /** Inclusive. */
  readonly lastIndex: number;
  readonly firstOffset: number;
  /** Exclusive. */
  readonly nextOffset: number;
  /** What was wrong, for a person. */
  readonly detail: string;
  /** See Journal.notePassedOver(). */
  readonly isPassedOver?: true;
}

/** Where no entry is concerned. */
export const noEntry = { firstIndex: 0, lastIndex: 0, firstOffset: 0, nextOffset: 0 } as const;

export function damagedEntry(
  { index, baseOffset, offsetCount }: Record<"index" | "baseOffset" | "offsetCount", number>,
  detail: string,
): DamagedRange {
  const nextOffset = baseOffset + offsetCount;
  return { firstIndex: index, lastIndex: index, firstOffset: baseOffset, nextOffset, detail };
}

export type EntryStart = Omit<EpochStart, "term">;

/** A state of the replica's state machine. */
export interface StoredState {
  readonly index: number;
  /** Where each part lies; null: in segments. */
  readonly parts: (RowPlace | null)[];
}

/** Where the log will stand when everything queued is durable. */
export interface QueuedEnd {
  lastIndex: number;
  lastTerm: number;
  nextOffset: number;
  term: number;
  vote: number;
  /** The state whose last part has not come yet: its index, and how many parts it has. */
  unfinished: { readonly index: number; readonly parts: number } | null;
}

type EntryNumbers = Omit<LogEntry, "kind" | "meta" | "batch">;

/** Shared, for most logs never have any. */
const noDamage: readonly DamagedRange[] = [];
const noHardState: HardState = { term: term(0), vote: 0, commit: logIndex(0) };
const firstStart: LogStart = { index: logIndex(1), prevTerm: term(0), offset: offset(0) };

export class ReplicaLog implements ReplicaState {
  readonly replica: LocalReplicaId;
  readonly logId: string;
  /** Set anew only by salvage.ts. */
  incarnation: number;
  configuration: Uint8Array | null;
  hardState = noHardState;
  logStart = firstStart;
  lastIndex: LogIndex = logIndex(0);
  lastTerm: Term = term(0);
  nextOffset: Offset = offset(0);
  lastTime = 0;
  lossesAtEnd = 0;
  voteFloor: ReplicaState["voteFloor"] = null;
  epochs: EpochStart[] = [];
  damagedRanges = noDamage;

  /** Up to here the log lies in segments, with so many bytes of batches. */
  sealedIndex = 0;
  sealedBytes = 0;
  /** The number under which segments hold its entries: its own, or that of the last copy. States keep its own. */
  sealedAs: number;
  /** Numbers of copies whose segments are yet to be deleted. */
  readonly replaced: number[] = [];
  cleaned = neverCleaned;
  isBeingCleaned = false;
  /** When the last whole pass since the start began, ms. */
  passedAt = -Infinity;
  /** Copies on their way to peers, and mending: no pass begins meanwhile. */
  cleaningHolds = 0;
  /** What peers were told with a copy; null since the blocks changed. */
  version: number | null = null;
  /** Everything behind sealedIndex. */
  rows = new RowTable(1);
  state: StoredState | null = null;
  /** A state whose last part has not come yet. */
  partial: StoredState | null = null;

  readonly tail = new TailEntries();
  queued: QueuedEnd;
  /** A row `log` is durable, or a checkpoint names it. */
  declared = false;
  /** The newest checkpoint names it. Until then each flush that writes for it does: its other rows have the number alone. */
  isInCheckpoint = false;
  /** The first entry that was given up since the newest checkpoint. Each flush that speaks of the log tells what came of it. */
  cut: EntryStart | null = null;
  /** The commit index moved since the last row `hard state`. */
  commitMoved = false;
  /** Log start that is durable: what may be deleted after a crash. */
  durableStart = firstStart;
  /** Counts cuts and resets: a read that spans one begins anew. */
  generation = 0;
  dropped = false;
  /** What the next checkpoint says of the log; null since something changed. */
  packed: Uint8Array | null = null;

  constructor(replica: LocalReplicaId, identity: LogIdentity) {
    this.replica = replica;
    this.sealedAs = replica;
    this.logId = identity.logId;
    this.incarnation = identity.incarnation;
    this.configuration = identity.configuration;
    this.queued = this.durableEnd();
  }

  get snapshotIndex(): LogIndex {
    return logIndex(this.state?.index ?? 0);
  }

  get damage(): readonly ReplicaDamage[] {
    return this.damagedRanges.map((range) => damageOf(this, range));
  }

  get sealedName(): { readonly log: number; readonly logId: string } {
    return { log: this.sealedAs, logId: this.logId };
  }

  /** The first range that holds all entries from `index` to `last`. */
  damageAt(index: number, last = index): DamagedRange | undefined {
    return this.damagedRanges.find((one) => one.firstIndex <= index && last <= one.lastIndex);
  }

  /** Remembers a loss once, and once that it was passed over. Returns whether it is news. */
  noteDamage(range: DamagedRange): boolean {
    if (this.#isPassed(range)) return false;
    const ranges = this.damagedRanges;
    const noted = this.damageAt(range.firstIndex, range.lastIndex);
    if (noted === undefined) this.damagedRanges = [...ranges, range];
    else if (range.isPassedOver !== true || noted.isPassedOver === true) return false;
    else this.damagedRanges = ranges.with(ranges.indexOf(noted), { ...noted, isPassedOver: true });
    this.packed = null;
    return true;
  }

  /** A segment has just shown less to be lost than was noted there. That goes first, for a sole voter gives up all of the first
   *  range that holds an entry (lost-entries.ts). The wider one stays: nobody has looked at the rest of it. */
  narrowDamage(range: DamagedRange): void {
    const { firstIndex, lastIndex } = range;
    const noted = this.damageAt(firstIndex, lastIndex);
    if (noted === undefined || noted.lastIndex - noted.firstIndex === lastIndex - firstIndex)
      return;
    this.damagedRanges = [range, ...this.damagedRanges];
    this.packed = null;
  }

  /** Segments know a hole by the runs around it. Where there is none, it begins with the log, or ends at the flat files. */
  boundHole(hole: DamagedRange): DamagedRange {
    const { index, offset: start } = this.logStart;
    const isFirst = hole.firstIndex <= index && index <= hole.lastIndex;
    const { firstIndex, firstOffset } = isFirst ? { firstIndex: index, firstOffset: start } : hole;
    const end = hole.lastIndex + 1 === this.rows.first ? this.flatOffset : hole.nextOffset;
    return { ...hole, firstIndex, firstOffset, nextOffset: Math.max(firstOffset, end) };
  }

  /** Segments have these entries whole again; both inclusive. */
  noteMended([first, last]: readonly number[]): void {
    this.#forgetDamage(({ firstIndex, lastIndex }) => firstIndex >= first && lastIndex <= last);
    // A read that is under way may have met the old block.
    this.generation++;
  }

  #forgetDamage(isOver: (range: DamagedRange) => boolean): void {
    this.damagedRanges = this.damagedRanges.filter((range) => !isOver(range));
  }

  /** The log starts behind the range: nobody misses it. */
  #isPassed({ firstIndex, lastIndex }: DamagedRange): boolean {
    return firstIndex > 0 && lastIndex < this.logStart.index;
  }

  /** Offset of the first entry that is not sealed. */
  get flatOffset(): number {
    return this.offsetAt(this.rows.first);
  }

  /** Batch bytes of living entries, as far as whole segments are counted. */
  get liveBytes(): number {
    return this.sealedBytes + this.rows.bytes;
  }

  durableEnd(): QueuedEnd {
    const { lastIndex, lastTerm, nextOffset, partial } = this;
    const { term, vote } = this.hardState;
    const unfinished = partial && { index: partial.index, parts: partial.parts.length };
    return { lastIndex, lastTerm, nextOffset, term, vote, unfinished };
  }

  append(entry: EntryNumbers, kind: number, place: RowPlace): void {
    const { index, baseOffset } = entry;
    assert(
      index === this.lastIndex + 1 && baseOffset === this.nextOffset,
      () =>
        `Cannot append to ${this.logId}: index ${this.lastIndex + 1} at offset ${this.nextOffset} is wanted, ` +
        `got ${index} at ${baseOffset}`,
    );
    this.rows.push(entry, kind, place);
    this.endWith(entry);
  }

  /** The entry is the last one now, wherever it lies. */
  endWith(entry: EntryNumbers): void {
    const { index, baseOffset } = entry;
    if (entry.term !== this.lastTerm || this.epochs.length === 0)
      this.epochs.push({ term: entry.term, index, offset: baseOffset });
    this.lastIndex = index;
    this.lastTerm = entry.term;
    this.nextOffset = offset(baseOffset + entry.offsetCount);
    this.lastTime = entry.time;
    this.lossesAtEnd = 0;
  }

  /** An entry was written again elsewhere. Ignored unless the log has exactly this one. */
  move(entry: EntryNumbers, kind: number, place: RowPlace): void {
    const { rows } = this;
    const { index, baseOffset, offsetCount } = entry;
    if (index < rows.first || index > this.lastIndex || this.termAt(index) !== entry.term) return;
    rows.set(entry, kind, place);
    if (index + 1 < rows.end) rows.offsetOfHole(index + 1, baseOffset + offsetCount);
  }

  /** At a start: an older file has the entry too. The newest one that has it counts. */
  locate(entry: EntryNumbers, kind: number, place: RowPlace): void {
    const { rows } = this;
    const { index } = entry;
    if (index < rows.first || index >= rows.end) return;
    if (rows.file(index) === 0 || rows.file(index) === place.file) this.move(entry, kind, place);
  }

  locatePart(index: number, number: number, place: RowPlace): void {
    for (const state of [this.state, this.partial]) {
      if (state?.index !== index || number >= state.parts.length) continue;
      if ((state.parts[number]?.file ?? place.file) === place.file) state.parts[number] = place;
    }
  }

  /** index and above are gone; `baseOffset` is the offset that index had. */
  truncateFrom(index: LogIndex, baseOffset: Offset): void {
    if (index > this.lastIndex) return;
    assert(
      index > this.sealedIndex,
      () => `Cannot cut ${this.logId} at ${index}: it is sealed up to ${this.sealedIndex}`,
    );
    this.rows.cutFrom(index);
    while (this.epochs.length > 0 && this.epochs.at(-1)!.index >= index) this.epochs.pop();
    this.tail.cutFrom(index);
    this.lastIndex = logIndex(index - 1);
    this.lastTerm = this.termAt(this.lastIndex) ?? this.logStart.prevTerm;
    this.nextOffset = baseOffset;
    // The entries that get these indexes next are whole.
    this.#forgetDamage(({ firstIndex }) => firstIndex >= index);
    this.damagedRanges = this.damagedRanges.map((range) =>
      range.lastIndex < index ? range : { ...range, lastIndex: index - 1, nextOffset: baseOffset },
    );
    this.generation++;
  }

  noteCut(cut: EntryStart): void {
    if (this.cut === null || cut.index < this.cut.index) this.cut = cut;
  }

  /** Of a log that was cut, with an end no further than behind `vouched`. What lies before its start gets the last term there. */
  sinceCut(cut: EntryStart, vouched: number): SinceCut {
    const { logStart, lastIndex, lastTerm, lastTime, rows } = this;
    const first = {
      ...cut,
      term: this.termAt(Math.max(cut.index, logStart.index - 1)) ?? lastTerm,
    };
    const epochs = [first, ...this.epochs.filter(({ index }) => index > cut.index)];
    const index = logIndex(Math.max(Math.min(lastIndex, vouched) + 1, rows.first));
    return { epochs, end: { index, offset: this.offsetAt(index) }, lastTime };
  }

  /** The log begins anew. */
  reset(start: LogStart): void {
    this.tail.clear();
    this.rows = new RowTable(start.index);
    this.epochs = [];
    this.logStart = start;
    this.durableStart = start;
    this.sealedIndex = start.index - 1;
    this.sealedBytes = 0;
    this.lastIndex = logIndex(start.index - 1);
    this.lastTerm = start.prevTerm;
    this.nextOffset = start.offset;
    this.#forgetDamage(({ firstIndex }) => firstIndex > 0);
    this.generation++;
  }

  /** Right behind a reset: what lies before it is the copy of that number. */
  takeCopy(number: number, { start, epochs, lastTime, cleaned }: CopyHead): void {
    this.replaced.push(this.sealedAs);
    this.sealedAs = number;
    this.logStart = start;
    this.durableStart = start;
    this.epochs = [...epochs];
    this.lastTime = Math.max(this.lastTime, lastTime);
    this.noteCleaned(cleaned);
  }

  noteCleaned(cleaned: Cleaned): void {
    this.cleaned = cleaned;
    this.tail.trimBelow(cleaned.index + 1);
    this.version = null;
    this.packed = null;
  }

  /** Moves the log start forward. */
  advanceLogStart(start: LogStart): void {
    this.logStart = start;
    this.tail.trimBelow(start.index);
    this.rows.trimBelow(start.index);
    while (this.epochs.length > 1 && this.epochs[1].index <= start.index) this.epochs.shift();
    this.#forgetDamage((range) => this.#isPassed(range));
  }

  /** Up to `index` segments hold the log. */
  seal(index: number, bytes: number): void {
    this.sealedIndex = Math.max(this.sealedIndex, index);
    this.sealedBytes = bytes;
    this.rows.trimBelow(index + 1);
  }

  /** One more part is durable; the last one makes the state the newest. Number 0 begins anew. */
  addPart(part: { index: number; number: number; last: boolean }, place: RowPlace): void {
    if (part.number === 0) this.partial = { index: part.index, parts: [] };
    const { partial } = this;
    assert(
      partial !== null && partial.index === part.index && partial.parts.length === part.number,
      () =>
        `State of ${this.logId} at ${partial?.index} must go on with part ${partial?.parts.length}, ` +
        `got ${part.number} of ${part.index}`,
    );
    partial.parts.push(place);
    if (!part.last) return;
    this.state = partial;
    this.partial = null;
  }

  /** A state that nobody will finish is dead. */
  abandonPartial(): void {
    if (this.partial !== null) this.packed = null;
    this.partial = null;
  }

  /** The replica ended: nothing of it lives. */
  end(): void {
    this.rows = new RowTable(this.lastIndex + 1);
    this.state = null;
    this.partial = null;
    this.tail.clear();
    this.dropped = true;
    this.generation++;
  }

  /** Whether the log has an entry at `index`, and in the flat file of that number. */
  liesIn(index: number, file: number): boolean {
    const { rows } = this;
    return index >= rows.first && index < rows.end && rows.file(index) === file;
  }

  /** Where the entry at `index` begins, or would begin: one that segments do not have. */
  offsetAt(index: number): Offset {
    const { rows, nextOffset } = this;
    const at = Math.max(index, rows.first);
    return at < rows.end ? offset(rows.baseOffset(at)) : nextOffset;
  }

  /** Term of an index in [logStart.index - 1, lastIndex]; null outside. */
  termAt(index: number): Term | null {
    if (index === this.logStart.index - 1) return this.logStart.prevTerm;
    if (index < this.logStart.index || index > this.lastIndex) return null;
    return this.epochs.findLast((epoch) => epoch.index <= index)?.term ?? null;
  }
}

/** Whether `a` cuts more than `b`; the offset counts too: a log may start inside an entry. */
export function startsLater(a: LogStart, b: LogStart): boolean {
  return a.index > b.index || (a.index === b.index && a.offset > b.offset);
}

/** Damage as callers see it. */
function damageOf({ replica, logId }: ReplicaLog, range: DamagedRange): ReplicaDamage {
  const { firstIndex, lastIndex, firstOffset, nextOffset, detail } = range;
  return {
    file: "",
    replica,
    logId,
    index: firstIndex === 0 ? null : logIndex(firstIndex),
    lastIndex: firstIndex === 0 ? null : logIndex(lastIndex),
    baseOffset: firstIndex === 0 ? null : offset(firstOffset),
    offsetCount: nextOffset - firstOffset,
    detail: firstIndex === lastIndex ? detail : `${detail} (up to index ${lastIndex})`,
    ...(range.isPassedOver && { isPassedOver: true }),
  };
}
