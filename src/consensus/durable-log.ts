// One replica's log: where it stands, what the core wants written, and what it has committed.
//
//   applied | durable, to be committed | being written, proposed | next
//        commitIndex             in the journal              lastIndex
//        highWatermark                   the core's own      nextOffset        (the same two as offsets)
//
//   MsgStorageAppend --> entries, term, vote, a leader's snapshot --> one write --> journal
//   MsgStorageApply  --> configuration, commit index, state machine --> log start
//
// Promise: entries lie in two places, with a border that the disk draws: what is durable in the journal, the rest in the
// core; nothing here copies either. commitIndex and highWatermark never fall. An entry that does not begin where the one
// before it ends is refused with storage_damaged before it is written. Left to others: when the core
// runs, and what rests on a write (raft-driver.ts).

import { hardStateOf, type RawNode } from "../../raft/index.ts";
import type { ConfState, Entry, Message, Snapshot } from "../../raft/types.ts";
import { assert } from "../assert.ts";
import { Fault, isFull } from "../errors.ts";
import type {
  HardState,
  LogEntry,
  LogStart,
  ReadResult,
  ReplicaDamage,
  ReplicaState,
  ReplicaWrite,
  StatePart,
} from "../journal/journal.ts";
import { damageAt, inPlaceOfLost, type Outcomes } from "../journal/lost-entries.ts";
import { logIndex, offset, term, type LogIndex, type Offset, type Term } from "../quantities.ts";
import type { Timer } from "../world.ts";
import { storageRetryMs } from "./append-quota.ts";
import { Applier } from "./applier.ts";
import { committedIn } from "./committed-index.ts";
import { Configurations } from "./configurations.ts";
import { nodeOf } from "./identity.ts";
import { provesTime } from "./liveness/entry-times.ts";
import { entriesToReplay, entriesToSend, type LearnerEntriesParts } from "./learner-entries.ts";
import { LogStarts } from "./log-starts.ts";
import { fetchFromLearners } from "./lost-commands.ts";
import { openSnapshot } from "./partition-snapshot.ts";
import { toLogEntry, type Payload } from "./payload.ts";
import type { ReplicaParts } from "./replica-context.ts";
import type { StateMachine } from "./replica.ts";
import { StateStore } from "./state-store.ts";
import { firstWholeIndex } from "../journal/journal.ts";

export interface DurableLogParts extends ReplicaParts {
  readonly machine: StateMachine;
  /** The configuration of a replica that has written none yet. */
  readonly initial: ConfState;
  /** The core, while there is one. */
  readonly node: () => RawNode<Payload> | null;
  /** No write is under way any more; what the last ones came to is told right behind this. */
  readonly onIdle: () => void;
}

export class DurableLog {
  commitIndex = logIndex(0);
  highWatermark: Offset;
  /** Term of the newest committed entry; 0 before the first. */
  confirmedTerm: Term = term(0);
  readonly configurations: Configurations;
  readonly feed: Applier;
  readonly starts: LogStarts;
  readonly #parts: DurableLogParts;
  #states: StateStore | null = null;
  /** What is durable, as of now. */
  readonly #stored: ReplicaState;
  /** The latest time of an entry that was stored at the start, or applied since, ms. */
  #witnessed: number;
  /** Writes that the journal has not settled. */
  #writes = 0;
  #settled: (() => void)[] = [];
  /** A core is gone whose last writes may still succeed, and with them what it believed. */
  #stale = false;
  /** The commit index of the newest write. It runs ahead of commitIndex while entries are written. */
  #queuedCommit = 0;
  /** Why the core's entries or snapshot were not written. Until what is known here follows the journal again nothing is
   *  written: the commit index and the changes of members would speak of a log that is not on the disk. */
  #failure: { readonly error: unknown } | null = null;
  #nextCut: Timer | null = null;

  constructor(parts: DurableLogParts) {
    this.#parts = parts;
    const { context, number: replica, machine, initial } = parts;
    const { world, journal } = context;
    this.#stored = journal.state(replica);
    this.highWatermark = this.#stored.logStart.offset;
    const committedAt = committedIn(this.#stored);
    this.#commitTo(committedAt, journal.term(replica, committedAt) ?? 0);
    this.configurations = new Configurations(this.#stored.configuration, initial);
    this.#witnessed = this.#stored.lastTime;
    this.starts = new LogStarts(journal, replica, {
      save: (cutIndex) => this.#saveForCut(cutIndex),
      committed: () => this.#lastToCut(),
    });
    this.feed = new Applier({
      world,
      journal,
      replica,
      machine,
      committed: () => this.commitIndex,
      onLogStart: (start, index) => this.starts.applied(start, index),
      onStateLost: () => context.schedule.lost(replica),
      leads: () => parts.node()?.core.role === "leader",
      alone: () => this.isSoleVoter,
      ofLearners: (range) => entriesToReplay(this.#learners(), range),
      fetch: (range) => fetchFromLearners(() => this.#learners(), this, range),
    });
  }

  /** Made when first needed: most logs are idle. */
  get states(): StateStore {
    const { context, number: replica, node, machine } = this.#parts;
    return (this.#states ??= new StateStore({
      context,
      replica,
      feed: this.feed,
      // Without a write to wait for, a failure that stands refuses the state's.
      unsettled: () =>
        this.writing && (this.#stale || this.#failure !== null) ? this.settled() : null,
      installs: () => (node()?.core.log.unstable.snapshot ?? null) !== null,
      needsCopy: () => this.isSoleVoter && machine.readCopy === undefined,
      freeze: () => this.feed.snapshot(this.starts.current),
      write: (part) => this.write({ replica, state: part }),
      finish: (part) => this.#finishState(part),
    }));
  }

  get lastIndex(): LogIndex {
    const node = this.#parts.node();
    return node === null ? this.#stored.lastIndex : logIndex(node.core.log.lastIndex());
  }

  get nextOffset(): Offset {
    const newest = this.#newest;
    return newest === null ? this.#stored.nextOffset : endOf(newest);
  }

  /** Nobody else has to have what is lost here. */
  get isSoleVoter(): boolean {
    return this.configurations.isSoleVoter(this.#parts.raftId);
  }

  /** It has no learner either. */
  get isAlone(): boolean {
    return this.configurations.isAlone(this.#parts.raftId);
  }

  /** What a sole voter sends for entries that it has lost: a learner's, else something in their place. Null: it is none, or
   *  has lost none at `lo`. Rejects where the journal, the machine or a learner cannot tell yet. */
  async fillIn(range: { readonly lo: number; readonly end: number }): Promise<ReadResult | null> {
    const { context, number, machine } = this.#parts;
    const { lo } = range;
    const lost = damageAt(this.#stored, lo);
    if (!this.isSoleVoter || lost === undefined) return null;
    if (machine.cutLog !== undefined) {
      machine.cutLog();
      return null;
    }
    const end = Math.min(range.end, lost.lastIndex! + 1);
    const entries = await entriesToSend(this.#learners(), { lo, end });
    if (entries.length > 0) return { entries, release: () => undefined };
    const before =
      lo === lost.index ? [] : await entriesToSend(this.#learners(), { lo: lo - 1, end: lo });
    if (!this.isSoleVoter || this.feed.stopped !== null) return null;
    const baseOffset = before.length === 0 ? null : before[0].baseOffset + before[0].offsetCount;
    const outcomesAt = (one: ReplicaDamage, at: number) => this.#outcomesAt(one, at);
    return await inPlaceOfLost(context.journal, number, { lo, end, baseOffset, outcomesAt });
  }

  /** Of a sole voter. */
  #learners(): LearnerEntriesParts {
    const { context, number: replica, raftId, node } = this.#parts;
    const learners = this.configurations.peersOf(raftId);
    const isOwn = ({ index, term: at }: LogEntry): boolean =>
      this.feed.stopped === null && context.journal.term(replica, index) === at;
    return { context, replica, learners, node: node(), isOwn };
  }

  async #outcomesAt({ lastIndex }: ReplicaDamage, at: number): Promise<Outcomes | null> {
    const { context, machine } = this.#parts;
    if (machine.outcomesAt === undefined || !context.levels.writes("loss batch", 4)) return null;
    await this.feed.load();
    if (this.feed.applied < lastIndex!)
      throw new Fault("storage_damaged", `Cannot fill in entry ${lastIndex}: it is not committed`);
    return machine.outcomesAt(at);
  }

  /** True: its leader may not stamp yet, and `resume` is called when it may. Who was elected has a clock to compare with. */
  awaitsClock(resume: () => void): boolean {
    const { clock } = this.#parts.context;
    return this.isSoleVoter ? clock.defers(resume) : clock.defersForOthers(resume);
  }

  /** The time of the next entry, ms. */
  clock(): number {
    const lastTime = this.#newest?.time ?? this.#stored.lastTime;
    return Math.max(this.#parts.context.clock.now(), lastTime);
  }

  /** Tells the clock of a new stamp. One that repeats the last may have been held up by it, weeks ahead. */
  #witness(time: number): void {
    if (time <= this.#witnessed) return;
    this.#witnessed = time;
    if (provesTime(this.#stored.logId, this.configurations.state))
      this.#parts.context.clock.witness(time);
  }

  /** A write is under way. */
  get writing(): boolean {
    return this.#writes > 0;
  }

  /** Resolves when none is. */
  settled(): Promise<void> {
    if (this.#writes === 0) return Promise.resolve();
    return new Promise((resolve) => void this.#settled.push(resolve));
  }

  /** Settles with the write. One that the journal refuses at once fails like one that failed later. */
  write(write: ReplicaWrite): Promise<void> {
    // A start takes a replica that has rows and no configuration for a sole voter.
    const isFirst = this.#stored.configuration === null;
    return this.#enqueue(
      isFirst ? { configuration: this.configurations.encoded(), ...write } : write,
    );
  }

  /** What a MsgStorageAppend asks for. Throws Fault storage_damaged when the leader's entries do not fit this log. */
  writeOf(message: Message<Payload>): ReplicaWrite {
    const { entries, snapshot } = message;
    const write: Draft<ReplicaWrite> = { replica: this.#parts.number };
    if (snapshot !== null) Object.assign(write, this.#install(snapshot));
    if (entries.length > 0) write.entries = this.#adopt(entries);
    if (entries.length > 0 && this.#holdsUpCommit()) write.usesReserve = true;
    const hardState = hardStateIn(message);
    if (hardState !== null) write.hardState = hardState;
    const configuration = this.configurations.toWrite();
    if (configuration !== null) write.configuration = configuration;
    return write;
  }

  /** A commit index for the journal to remember with its next row: a hint, which a restart finds again. */
  noteCommit(message: Message<Payload>): void {
    const hardState = hardStateIn(message);
    if (hardState === null) return;
    // A disk that fails is noticed by the next entries.
    this.#enqueue({ replica: this.#parts.number, hardState }).catch(() => undefined);
  }

  /** Runs committed entries on the state machine. Throws Fault storage_damaged for what it cannot apply. */
  apply(node: RawNode<Payload>, entries: readonly Entry<Payload>[]): void {
    const whole: LogEntry[] = [];
    let last: Entry<Payload> | null = null;
    for (const entry of entries) {
      if (entry.type === "confChange" && !this.#applyChange(node, entry)) break;
      if (entry.data !== null) whole.push(toLogEntry(entry));
      last = entry;
    }
    if (last !== null) {
      this.configurations.passed(last.index);
      this.#commitTo(last.index, last.term);
    }
    if (whole.length > 0) this.#witness(whole.at(-1)!.time);
    if (whole.length > 0) this.feed.feed(whole);
    this.#writeConfiguration();
  }

  /** Of a replica that is alone and has no core yet. Nobody can lead without its vote, so no entry on its disk is ever replaced:
   *  they count as committed without a write, which the disk may not take. False: a core must apply a change of members first. */
  commitTail(): boolean {
    if (this.configurations.changes.length > 0) return false;
    this.#commitTo(this.#stored.lastIndex, this.#stored.lastTerm);
    return true;
  }

  /** A leader's snapshot is durable: the machine and the readers go on from there. */
  installed(snapshot: Snapshot): void {
    const { reset, logStartOffset, hasCopy } = openSnapshot(snapshot)!;
    const start = hasCopy === true ? this.#stored.logStart : { ...reset, offset: logStartOffset };
    this.#beginAt(start, snapshot);
  }

  /** The core is gone, and with it what it believed beyond what is durable. */
  fallBack(): void {
    this.#stale = true;
    this.#followJournal();
  }

  /** The newest entry that is not known to be durable. */
  get #newest(): Payload | null {
    return this.#parts.node()?.core.log.unstable.entries.at(-1)?.data ?? null;
  }

  /** A commit index alone counts as a write too: it may wait behind others, and a core that began before it has settled would
   *  write a lower one. */
  async #enqueue(write: ReplicaWrite): Promise<void> {
    this.#writes += 1;
    try {
      if (this.#failure !== null) throw this.#failure.error;
      this.#queuedCommit = write.hardState?.commit ?? this.#queuedCommit;
      await this.#parts.context.journal.enqueue(write);
    } catch (error) {
      if (write.entries !== undefined || write.reset !== undefined) this.#failure = { error };
      throw error;
    } finally {
      void write.copy?.close();
      this.#writes -= 1;
      if (this.#writes === 0) this.#idle();
    }
  }

  /** Nobody asks a follower a second time, and a quiet log applies nothing more: the deleted records would keep their room. */
  async #saveForCut(cutIndex: LogIndex): Promise<void> {
    this.#nextCut?.cancel();
    try {
      await this.states.save(cutIndex);
    } catch (error) {
      if (isFull(error) && !this.isAlone)
        this.#nextCut = this.#parts.context.world.setTimer(storageRetryMs, () => {
          if (this.feed.stopped === null) this.starts.applyLogStart();
        });
      throw error;
    }
  }

  /** A replay without a core applies no change of members: the core reads those from the log when it starts. */
  #lastToCut(): LogIndex {
    const [change = Infinity] = this.configurations.changes;
    return logIndex(Math.min(this.commitIndex, change - 1));
  }

  /** Everything up to this entry is committed, and durable here. */
  #commitTo(index: number, at: number): void {
    if (index < this.commitIndex) return;
    const { context, number } = this.#parts;
    this.commitIndex = logIndex(index);
    this.confirmedTerm = term(at);
    const end = context.journal.offsetOf(number, logIndex(index + 1));
    this.highWatermark = offset(Math.max(this.highWatermark, end));
  }

  /** The log begins there, and is committed up to the snapshot's entry. */
  #beginAt(start: LogStart, snapshot: Pick<Snapshot, "index" | "term">): void {
    this.feed.restart();
    this.starts.found(start);
    this.#commitTo(snapshot.index, snapshot.term);
    this.highWatermark = offset(Math.max(this.highWatermark, start.offset));
  }

  #idle(): void {
    this.#followJournal();
    this.#parts.onIdle();
    for (const wake of this.#settled.splice(0)) wake();
  }

  /** Not before the last write has settled: a failed one is told at once, and those behind it may succeed. */
  #followJournal(): void {
    if (!this.#stale || this.#writes > 0) return;
    this.#stale = false;
    this.#failure = null;
    this.#queuedCommit = 0;
    const { logStart, configuration, lastIndex } = this.#stored;
    this.configurations.fellBack(configuration, lastIndex);
    this.#parts.context.journal.applied(this.#parts.number, lastIndex);
    // A leader's snapshot became durable when the core that wanted it was gone already.
    const index = logIndex(firstWholeIndex(this.#stored) - 1);
    if (index <= this.commitIndex) return;
    this.#beginAt(logStart, {
      index,
      term: this.#parts.context.journal.term(this.#parts.number, index)!,
    });
  }

  /** The commit index and the configuration, with the last part of the machine's state. The commit index that came with
   *  entries must stay: it tells a start that the change of members before them is committed. */
  async #finishState(state: StatePart | null): Promise<void> {
    const { number: replica, node } = this.#parts;
    const { term: at, vote } = node()?.core ?? this.#stored.hardState;
    const commit = Math.max(this.commitIndex, this.#queuedCommit, this.#stored.hardState.commit);
    const hardState = { term: term(at), vote, commit: logIndex(commit) };
    const configuration = this.configurations.toWrite();
    const parts = { ...(state && { state }), ...(configuration && { configuration }) };
    try {
      await this.write({ replica, hardState, ...parts });
    } catch (error) {
      if (configuration !== null) this.configurations.unwritten();
      throw error;
    }
  }

  #adopt(entries: readonly Entry<Payload>[]): readonly LogEntry[] {
    let end = this.#endBefore(entries[0].index);
    for (const entry of entries) {
      if (entry.data!.baseOffset !== end) throw this.#misfit(entry, end);
      end = endOf(entry.data!);
    }
    this.configurations.appended(entries);
    const adopted = entries.map(toLogEntry);
    this.#parts.context.schedule.wrote(this.#parts.number, adopted);
    return adopted;
  }

  /** The disk is full, and the leader cannot commit what it has just sent without a full one (liveness/full-disks.ts). */
  #holdsUpCommit(): boolean {
    const { journal, liveness } = this.#parts.context;
    if (journal.healthState !== "full") return false;
    const { role, lead, log } = this.#parts.node()!.core;
    if (role === "leader" || log.committed === log.lastIndex()) return false;
    return liveness?.fullDisks.isRefusedBy(nodeOf(lead), this.configurations.state) === true;
  }

  /** Where an entry that the core has just taken must begin. */
  #endBefore(index: number): Offset {
    const { context, number, node } = this.#parts;
    const { entries, offset: first, snapshot } = node()!.core.log.unstable;
    if (index > first) return endOf(entries[index - 1 - first].data!);
    if (snapshot !== null) return openSnapshot(snapshot)!.reset.offset;
    return context.journal.offsetOf(number, logIndex(index));
  }

  #misfit({ index, term: at, data }: Entry<Payload>, end: Offset): Fault {
    const { logId } = this.#parts;
    const detail =
      `Cannot append entry ${index} of term ${at} to ${logId}: it must begin at offset ${end}, ` +
      `got ${data!.baseOffset}; this log and the leader's count records differently`;
    return new Fault("storage_damaged", detail, { members: { logId, index, offset: end } });
  }

  #install(snapshot: Snapshot): Pick<ReplicaWrite, "reset" | "copy" | "state"> {
    const installs = openSnapshot(snapshot);
    assert(installs !== null, "A snapshot was opened before the core had it");
    this.configurations.told(installs.configurationIndex, snapshot.confState);
    this.states.installing();
    const copy = installs.hasCopy === true ? this.states.copies.detach() : undefined;
    const { reset, part: state } = installs;
    return { reset, ...(this.states.needs(state) && { state }), ...(copy && { copy }) };
  }

  /** False: a snapshot overtakes the entry. A change whose outcome was told before is passed over. */
  #applyChange(node: RawNode<Payload>, entry: Entry<Payload>): boolean {
    if (entry.index <= this.configurations.index) return true;
    const state = node.applyConfChange(entry);
    if (state === null) return false;
    this.configurations.applied(entry.index, state);
    return true;
  }

  /** With the next write it would be too late should none follow for long: a start would apply the change once more,
   *  which is harmless, but only as long as its entry is there. */
  #writeConfiguration(): void {
    if (this.configurations.index === 0) return;
    const configuration = this.configurations.toWrite();
    if (configuration === null) return;
    this.write({ replica: this.#parts.number, configuration }).catch(() =>
      this.configurations.unwritten(),
    );
  }
}

/** Null when it did not change. */
function hardStateIn(message: Message<Payload>): HardState | null {
  const found = hardStateOf(message);
  return found && { term: term(found.term), vote: found.vote, commit: logIndex(found.commit) };
}

const endOf = ({ baseOffset, offsetCount }: Payload): Offset => offset(baseOffset + offsetCount);

type Draft<T> = { -readonly [K in keyof T]: T[K] };
