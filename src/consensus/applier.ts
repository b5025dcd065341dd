// Feeds one state machine: snapshot, then the log from the journal, then what commits.
//
//   |-- snapshot --|---- replay, in pages of 1 MiB ----|---- live ---->
//                  ^ restore()                         ^ loaded: apply() follows each commit
//
// Promise: the machine sees every committed entry once, in order, whatever failed or restarted meanwhile; a replay,
// and a follower that catches up, yield to the event loop every few milliseconds. Nothing is read before load().
// Left to others: what is committed (hosted-replica).

import { assert } from "../assert.ts";
import { Fault, isDamaged } from "../errors.ts";
import {
  entryKinds,
  firstWholeIndex,
  isCleaned,
  type Journal,
  type LogEntry,
  type LogStart,
  type ReadResult,
  type StatePart,
} from "../journal/journal.ts";
import { endOfLost } from "../journal/lost-entries.ts";
import { logIndex, type LogIndex, type LocalReplicaId } from "../quantities.ts";
import { nextTurn, type World } from "../world.ts";
import type { Range } from "./learner-entries.ts";
import { logStartOf } from "./payload.ts";
import type { StateMachine } from "./replica.ts";
import { lostStateAdvice } from "./replica-faults.ts";
import { openFirst, partsToStore, type NumberedPart } from "./state-parts.ts";

const pageBytesMax = 1024 * 1024;
/** A page's bytes say nothing of its work: a thousand small commits of a wide group took seconds. So entries are applied for `ms`,
 *  with a look at the clock behind each `sliceEntries`. The simulator's clock stands still meanwhile, so one test of it sets 0 and 1. */
export const applyTurn = { ms: 10, sliceEntries: 8 };
/** From a read that the disk has failed to the next try, ms. */
const retryMs = 1_000;
const knownKinds: ReadonlySet<number> = new Set(Object.values(entryKinds));

export interface ApplierParts {
  readonly world: World;
  readonly journal: Journal;
  readonly replica: LocalReplicaId;
  readonly machine: StateMachine;
  /** Everything up to here is to be applied. */
  readonly committed: () => LogIndex;
  /** A log-start entry was applied, or stood in the snapshot. */
  readonly onLogStart: (start: LogStart, index: LogIndex) => void;
  /** The saved state is lost, and its copy has taken its place. */
  readonly onStateLost: () => void;
  /** A leader's machine never falls behind: it answers by its state. */
  readonly leads: () => boolean;
  /** Nobody else has to have what is damaged here. */
  readonly alone: () => boolean;
  /** A page of such entries, if a learner gives one. */
  readonly ofLearners: (range: Range) => Promise<readonly LogEntry[]>;
  /** The same for a machine with cutLog(); null: the log was mended. Rejects where a learner may have it, and does not give it. */
  readonly fetch: (range: Range) => Promise<readonly LogEntry[] | null>;
}

export class Applier {
  readonly #parts: ApplierParts;
  #applied = logIndex(0);
  #restored = false;
  #loading: Promise<void> | null = null;
  #stopped: Fault | null = null;
  /** Counts installed snapshots: what was read for the state before one is of no use. */
  #generation = 0;
  /** The damaged entry at which a replay ended last; 0: none. */
  #unreadable = logIndex(0);
  #hasPassedOver = false;
  #willRetry = false;
  /** Why the last load() failed; null: it did not. */
  #failure: unknown = null;

  constructor(parts: ApplierParts) {
    this.#parts = parts;
  }

  /** Last index that the machine has seen. */
  get applied(): LogIndex {
    return this.#applied;
  }

  /** The machine has seen everything committed. */
  get loaded(): boolean {
    return this.#restored && this.#applied >= this.#parts.committed();
  }

  /** The machine has seen everything committed, or everything up to an entry that is damaged here: either way its state is
   *  every replica's at `applied`. */
  get hasState(): boolean {
    return this.loaded || (this.#restored && this.#unreadable === this.#applied + 1);
  }

  /** A replay went on without damaged entries, in this run or before the saved state: the state is not that of a replica
   *  which has them. */
  get hasPassedOver(): boolean {
    const { damage, snapshotIndex } = this.#parts.journal.state(this.#parts.replica);
    const isSaved = damage.some((one) => one.isPassedOver === true && one.index! <= snapshotIndex);
    return this.#hasPassedOver || isSaved;
  }

  /** A load() is under way, or the last one failed and the next may not. Damage lasts, however often it is tried again. */
  get isLoading(): boolean {
    return this.#failure === null ? this.#loading !== null : !isDamaged(this.#failure);
  }

  /** Committed entries, in order. Left alone while the machine is behind them: load() reads them from the journal. So it does
   *  with what a follower has no time for. Those that a leader's snapshot held are passed over. */
  feed(entries: readonly LogEntry[]): void {
    if (!this.#restored || this.#stopped !== null) return;
    const fresh = entries[0].index > this.#applied ? entries : this.#unseen(entries);
    if (fresh[0]?.index !== this.#applied + 1) return;
    if (fresh.length <= applyTurn.sliceEntries || this.#parts.leads()) this.#apply(fresh);
    else this.#applyForOneTurn(fresh);
  }

  #unseen(entries: readonly LogEntry[]): readonly LogEntry[] {
    return entries.filter(({ index }) => index > this.#applied);
  }

  /** A leader's snapshot is durable, and the log may begin behind what the machine has seen: load() restores it from
   *  there. */
  restart(): void {
    this.#generation += 1;
    this.#restored = false;
    this.#hasPassedOver = false;
    if (isDamaged(this.#failure)) this.#failure = null;
  }

  /** Restores and replays until the machine has seen everything committed. Rejects as the journal's reads do. */
  load(): Promise<void> {
    if (this.loaded) return Promise.resolve();
    this.#loading ??= this.#load().finally(() => (this.#loading = null));
    return this.#loading;
  }

  /** After a failed read, once for all who met it: on a quiet log nothing else would end a wait for the state. */
  retryLater(load: () => void): void {
    if (this.#willRetry) return;
    this.#willRetry = true;
    this.#parts.world.setTimer(retryMs, () => {
      this.#willRetry = false;
      if (this.#stopped === null) load();
    });
  }

  /** Why nothing is applied any more; null while something is. */
  get stopped(): Fault | null {
    return this.#stopped;
  }

  /** Nothing is applied any more; a replay that is under way ends with the fault. */
  stop(fault: Fault): void {
    this.#stopped = fault;
  }

  /** The machine's state at `applied`, frozen, to be saved or sent. */
  snapshot(logStart: LogStart): Generator<NumberedPart, void, undefined> {
    assert(this.hasState, "A machine that has not seen its log has no state to save");
    return partsToStore(logStart, this.#parts.machine.snapshot());
  }

  async #load(): Promise<void> {
    try {
      for (;;) {
        if (this.#stopped !== null) throw this.#stopped;
        // Once more where the log began anew meanwhile.
        while (!this.#restored) await this.#restore();
        if (this.loaded) break;
        await this.#replayPage();
        await nextTurn(this.#parts.world);
      }
      this.#failure = null;
    } catch (error) {
      this.#failure = error;
      throw error;
    }
  }

  /** From the newest durable state. Where that is lost: from the journal's copy of it, else from the log's start, if all of it
   *  is there, or from the machine's copy, if the log goes on behind that. Where others have it, only the first is tried: then the
   *  replica is replaced. */
  async #restore(): Promise<void> {
    const { journal, replica, machine, alone } = this.#parts;
    try {
      await this.#restoreState();
    } catch (error) {
      // A replica that was removed meanwhile is no longer in the journal.
      if (this.#stopped !== null) throw error;
      if (!isDamaged(error) || this.#applied > 0) throw error;
      if (await this.#restoreCopy()) return;
      if (!alone()) throw error;
      if (firstWholeIndex(journal.state(replica)) === 1) return this.#restoredTo(logIndex(0));
      if (machine.readCopy !== undefined) return this.#restoreOwnCopy(error);
      // The reason matters more than a disk that refuses the note.
      await journal.stateCopies.noteLost(replica).catch(() => undefined);
      const { code, message, members } = error;
      throw new Fault(code, `${message}. ${lostStateAdvice}`, { cause: error, members });
    }
  }

  async #restoreState(): Promise<void> {
    const { journal, replica } = this.#parts;
    const state = journal.state(replica);
    const { snapshotIndex: index, logId } = state;
    // No log is cut beyond its state: the write of a newer one is lost.
    if (index < firstWholeIndex(state) - 1) {
      const detail = `Cannot read the state of ${logId}: one at ${firstWholeIndex(state) - 1} or later is wanted, the disk has lost it`;
      throw new Fault("storage_damaged", detail, { members: { log: logId } });
    }
    if (index === 0) return this.#restoredTo(index);
    await this.#restoreParts(index, (number) => journal.readState(replica, { index, number }));
  }

  /** False: there is none. */
  async #restoreCopy(): Promise<boolean> {
    const { journal, replica, onStateLost } = this.#parts;
    const generation = this.#generation;
    const copy = await journal.stateCopies.read(replica);
    if (this.#stopped !== null) throw this.#stopped;
    if (generation !== this.#generation) return true;
    if (copy === null) return false;
    const parts = copy.parts?.[Symbol.asyncIterator]();
    if (parts === undefined) this.#restoredTo(copy.index);
    else await this.#restoreParts(copy.index, async () => (await parts.next()).value as StatePart);
    onStateLost();
    return true;
  }

  /** Throws `damage` where the machine has none that will do. */
  #restoreOwnCopy(damage: Fault): void {
    const { journal, replica, machine } = this.#parts;
    const copy = machine.readCopy?.() ?? null;
    if (copy === null) throw damage;
    const index = logIndex(copy.start.index - 1);
    if (journal.term(replica, index) !== copy.start.prevTerm) throw damage;
    const sink = machine.restore(index);
    sink.take(copy.state);
    sink.end();
    this.#restoredTo(index);
  }

  /** Where another state takes its place meanwhile, nothing has changed yet. */
  async #restoreParts(
    index: LogIndex,
    read: (number: number) => Promise<StatePart | null>,
  ): Promise<void> {
    const { journal, replica, machine, onLogStart } = this.#parts;
    const generation = this.#generation;
    let start = journal.state(replica).logStart;
    const sink = machine.restore(index);
    for (let number = 0, last = false; !last; number += 1) {
      const part = await read(number);
      if (this.#stopped !== null) throw this.#stopped;
      if (part === null || generation !== this.#generation) return;
      const first = number === 0 ? openFirst(part.bytes) : null;
      if (first !== null) start = first.logStart;
      sink.take(first?.rest ?? part.bytes);
      last = part.last;
    }
    sink.end();
    this.#restoredTo(index);
    onLogStart(start, index);
  }

  #restoredTo(index: LogIndex): void {
    this.#parts.journal.stateCopies.noteRestored(this.#parts.replica);
    this.#restored = true;
    this.#applied = index;
  }

  async #replayPage(): Promise<void> {
    // A replica that was removed while its state was restored is no longer in the journal.
    if (this.#stopped !== null) throw this.#stopped;
    const generation = this.#generation;
    const page = await this.#read();
    if (page === null) return;
    try {
      if (this.#stopped !== null) throw this.#stopped;
      if (generation !== this.#generation) return;
      // A leader's copy became durable a moment ago: its state takes the place of these.
      if (page.entries.some(isCleaned)) return this.restart();
      assert(page.entries.length > 0, () => `Replay found no entry at ${this.#applied + 1}`);
      // What committed meanwhile may have been fed already.
      this.#applyForOneTurn(this.#unseen(page.entries));
    } finally {
      page.release();
    }
  }

  /** Null: a damaged entry was mended, or no learner gave it and it was passed over. Then its records are lost to readers too, and named; what stands behind it in
   *  the log is whole and must go on being served, so the state goes on as well. Where others have the entry the replica
   *  is replaced instead: a state machine that missed it would not be theirs. */
  async #read(): Promise<ReadResult | null> {
    const generation = this.#generation;
    const { journal, replica } = this.#parts;
    const from = { index: logIndex(this.#applied + 1) };
    const endIndex = logIndex(this.#parts.committed() + 1);
    try {
      return await journal.read({
        replica,
        from,
        endIndex,
        maxBytes: pageBytesMax,
        dataOnly: false,
      });
    } catch (error) {
      if (generation !== this.#generation) return null;
      if (!isDamagedEntry(error)) throw error;
      // The first that was wanted: whatever is whole before the damage comes without an error.
      if (!this.#parts.alone()) {
        this.#unreadable = from.index;
        throw error;
      }
    }
    if (this.#stopped !== null) throw this.#stopped;
    const entries = await this.#askLearners({ lo: from.index, end: endIndex });
    if (entries === null || generation !== this.#generation) return null;
    if (entries.length > 0) return { entries, release: () => undefined };
    await this.#passOver(from.index);
    return null;
  }

  async #askLearners(range: Range): Promise<readonly LogEntry[] | null> {
    const { machine, fetch, ofLearners } = this.#parts;
    if (machine.cutLog !== undefined) return await fetch(range);
    // Who lacked an earlier entry lacks this one, and who was silent would be waited for at each.
    return this.#hasPassedOver ? [] : await ofLearners(range);
  }

  async #passOver(index: LogIndex): Promise<void> {
    const { journal, replica, machine } = this.#parts;
    const generation = this.#generation;
    if (this.#stopped !== null) throw this.#stopped;
    const nextOffset = machine.passOver && (await endOfLost(journal, replica, index));
    if (this.#stopped !== null) throw this.#stopped;
    // What committed meanwhile may have been fed from memory.
    if (generation !== this.#generation || this.#applied >= index) return;
    if (typeof nextOffset === "number") machine.passOver?.(nextOffset);
    journal.notePassedOver(replica, index);
    this.#hasPassedOver = true;
    this.#applied = index;
  }

  #applyForOneTurn(entries: readonly LogEntry[]): void {
    const { world } = this.#parts;
    const end = world.monotonic() + applyTurn.ms;
    for (let at = 0; at < entries.length; at += applyTurn.sliceEntries) {
      this.#apply(entries.slice(at, at + applyTurn.sliceEntries));
      if (this.#stopped !== null || world.monotonic() >= end) return;
    }
  }

  #apply(entries: readonly LogEntry[]): void {
    const first = entries[0];
    assert(
      first.index === this.#applied + 1,
      () => `Entry ${this.#applied + 1} must be applied next, got ${first.index}`,
    );
    for (const entry of entries) {
      if (knownKinds.has(entry.kind)) continue;
      const detail = `Cannot apply entry ${entry.index}: kind ${entry.kind} is unknown to this version`;
      throw new Fault("storage_damaged", detail, { members: { index: entry.index } });
    }
    for (const entry of entries) {
      if (entry.kind === entryKinds.logStart)
        this.#parts.onLogStart(logStartOf(entry), entry.index);
    }
    this.#parts.machine.apply(entries);
    this.#applied = entries.at(-1)!.index;
  }
}

function isDamagedEntry(error: unknown): boolean {
  return isDamaged(error) && typeof error.members["index"] === "number";
}
