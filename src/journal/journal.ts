// The journal: one log of rows that all replicas of a node share, in arrival order.
//
// This file is the contract between the consensus host (its only caller) and the journal. It runs on the main
// thread, holds no database connection and never waits for the disk; the Disk (disk.ts) does, in Workers.
//
// Promise: writes of one replica become durable in the order of enqueue(), each wholly or not at all; a replica's
// commit never reaches the disk before the entries that it covers; what a completed enqueue() wrote survives power
// loss; a damaged row is named and never served. Left to others: what an entry means, who may append it.

import type { Durations } from "../durations.ts";
import type { Slice } from "../bytes/slab.ts";
import {
  offsetsSkipped,
  type LogIndex,
  type Offset,
  type LocalReplicaId,
  type Term,
} from "../quantities.ts";
import type { SettledDoubt } from "../records/loss-batch.ts";
import type { Block } from "./block.ts";
import type { Cleaned } from "./cleaning/cleaned.ts";

/** Entry kinds as stored in the `kind` column. An unknown kind halts. Numbers are part of the format. */
export const entryKinds = {
  data: 0, // record batches; takes offsets
  noop: 1, // a new leader's first entry
  config: 2, // Raft configuration change; meta holds it
  logStart: 3, // meta: offset, index, term of index - 1
  command: 4, // replicated command of a state machine (controller, fence, ...); takes no offset
  gap: 5, // what compaction has left of a run of entries; only ever read, never appended
} as const;
export type EntryKind = (typeof entryKinds)[keyof typeof entryKinds];

/** offsetsSkipped for a log whose end was lost again and again: a loss may have held the jump behind the one before. One batch spans 2^31. */
export const offsetsBehindLoss = ({ lossesAtEnd }: Pick<ReplicaState, "lossesAtEnd">): number =>
  offsetsSkipped * Math.min(Math.max(lossesAtEnd, 1), 21);

export interface LogEnd {
  readonly lastTerm: number;
  readonly lastIndex: number;
}

/** Whether the entry has records, or had some. */
export const takesOffsets = ({ kind }: Pick<LogEntry, "kind">): boolean =>
  kind === entryKinds.data || kind === entryKinds.gap;

/** One Raft log entry as the journal stores it. `index` counts entries, `baseOffset` counts records. */
export interface LogEntry {
  readonly index: LogIndex;
  readonly term: Term;
  readonly kind: EntryKind;
  /** Offset of the first record; for an entry without records, the offset that the next record will get. */
  readonly baseOffset: Offset;
  /** Records in the entry; 0 for every kind but data and gap. */
  readonly offsetCount: number;
  /** Leader's stamp, ms: max(own clock, previous entry's time). State machines know no other clock. */
  readonly time: number;
  /** Largest record timestamp, ms; one that has none counts as of the time of its append. -1 in an entry without
   *  records. */
  readonly maxTimestamp: number;
  /** Packed (msgpackr) facts about the entry, or null. */
  readonly meta: Uint8Array | null;
  /** One or more RecordBatch v2, back to back, or null. Held by whoever holds the entry (see ReadResult). */
  readonly batch: Slice | null;
  /** Of a cleaned run alone. It stands for all entries from here to `index`; its batches leave offsets out. */
  readonly firstIndex?: LogIndex;
}

/** Where and when an entry stands in its log. */
export type EntryPlace = Pick<LogEntry, "index" | "term" | "baseOffset" | "time">;

export const isCleaned = ({ firstIndex }: LogEntry): boolean => firstIndex !== undefined;

/** The first entry that is there as it was appended: where the log begins for Raft. Readers begin at the log start. */
export const firstWholeIndex = (log: Pick<ReplicaState, "logStart" | "cleaned">): number =>
  Math.max(log.logStart.index, log.cleaned.index + 1);

/** Where a log begins or a snapshot stands: the entry before `index` had term `prevTerm`. */
export interface LogStart {
  /** First index that is still there (or would be next). */
  readonly index: LogIndex;
  /** Term of index - 1; 0 when index is 1. */
  readonly prevTerm: Term;
  /** First offset that is still readable. */
  readonly offset: Offset;
}

export interface HardState {
  readonly term: Term;
  /** Node id of the candidate voted for in `term`, 0 for none. */
  readonly vote: number;
  readonly commit: LogIndex;
}

/** One line of the epoch table: `term` began at this index and offset. */
export interface EpochStart {
  readonly term: Term;
  readonly index: LogIndex;
  readonly offset: Offset;
}

/** Damage found in stored data: named, never shortened in silence. */
export interface Damage {
  /** "" where the entries are in no file. */
  readonly file: string;
  readonly replica: LocalReplicaId | null;
  readonly logId: string | null;
  /** The first entry that is lost; null: none that is known, but a vote may be. */
  readonly index: LogIndex | null;
  readonly baseOffset: Offset | null;
  readonly offsetCount: number;
  /** What was wrong, for a person. */
  readonly detail: string;
}

export interface ReplicaDamage extends Damage {
  /** The last entry that is lost with the first. */
  readonly lastIndex: LogIndex | null;
  /** See Journal.notePassedOver(). */
  readonly isPassedOver?: true;
}

/** What the journal knows of a replica without reading an entry; every completed write keeps the same object current. */
export interface ReplicaState {
  readonly replica: LocalReplicaId;
  /** "controller" or "<topicId>/<partition>". */
  readonly logId: string;
  readonly incarnation: number;
  readonly hardState: HardState;
  readonly logStart: LogStart;
  /** Last durable entry; index = logStart.index - 1 when the log is empty. */
  readonly lastIndex: LogIndex;
  readonly lastTerm: Term;
  /** Offset that the next record will get. */
  readonly nextOffset: Offset;
  /** `time` of the last entry, 0 when there is none. */
  readonly lastTime: number;
  /** How often flushes were lost behind the last entry. Above 0: the log may have gone further. */
  readonly lossesAtEnd: number;
  /** Of setVoteFloor(); null: none. */
  readonly voteFloor: LogEnd | null;
  readonly epochs: readonly EpochStart[];
  /** Packed Raft configuration, as the host gave it last; null before the first. */
  readonly configuration: Uint8Array | null;
  /** Index of the newest durable snapshot, 0 for none. */
  readonly snapshotIndex: LogIndex;
  readonly cleaned: Cleaned;
  /** A pass of compaction is under way. */
  readonly isBeingCleaned: boolean;
  /** Not empty: the replica never leads where it has peers, nor votes where a vote may be lost; alone, it serves what
   *  is whole. */
  readonly damage: readonly ReplicaDamage[];
}

/** One part of the state of a replica's state machine: a state may be larger than memory. Parts are written in order,
 *  from number 0;
 *  the last one makes the state the newest and lets the one before it go. Number 0 begins anew: a state whose last part
 *  never came is dead. Any write of the replica that fails ends the unfinished state too: its next part is refused. */
export interface StatePart {
  /** Applied index of the state, <= commit. */
  readonly index: LogIndex;
  readonly number: number;
  readonly last: boolean;
  /** At most limits.statePartBytesMax; borrowed until enqueue() settles, owned by who has read them. */
  readonly bytes: Uint8Array;
}

/** Everything one replica wants durable in one step, in this order: reset, entries, hard state, state part.
 *  Back-pressure on parts is the caller's: who awaits each before the next fills neither memory nor the queue. */
export interface ReplicaWrite {
  readonly replica: LocalReplicaId;
  /** The log begins anew here (a snapshot from the leader was installed); entries follow from its index. */
  readonly reset?: LogStart;
  /** With `reset`: a whole copy, which ends there, becomes the log before it. */
  readonly copy?: IncomingCopy;
  /** Contiguous. entries[0].index <= last index replaces the tail: the cut is written in the same transaction. */
  readonly entries?: readonly LogEntry[];
  /** Its records are taken below the free-space mark too: what would free the disk waits behind them. */
  readonly usesReserve?: boolean;
  /** A changed term or vote makes the transaction FULL under any durability; a commit alone causes no row. */
  readonly hardState?: HardState;
  /** Raft configuration to remember in images. */
  readonly configuration?: Uint8Array;
  readonly state?: StatePart;
}

/** Where to begin reading: at a Raft index, or at the entry that holds a Kafka offset. */
export type ReadFrom = { readonly index: LogIndex } | { readonly offset: Offset };

export interface ReadRequest {
  readonly replica: LocalReplicaId;
  readonly from: ReadFrom;
  /** Exclusive upper bound by index. */
  readonly endIndex: LogIndex;
  /** Bound over batch bytes; the first entry always comes whole, however large. */
  readonly maxBytes: number;
  /** Only kinds that take offsets (data, gap); false for a state machine's replay. */
  readonly dataOnly: boolean;
}

/** Entries in order. The caller holds their slices until release(), which it calls exactly once. */
export interface ReadResult {
  readonly entries: readonly LogEntry[];
  /** Who keeps only this and the bytes keeps no entry that came from the disk. */
  readonly release: () => void;
}

export interface FoundTimestamp {
  readonly index: LogIndex;
  readonly baseOffset: Offset;
}

/** Health of the storage, for /readyz, metrics and the door's admission. */
export interface JournalHealth {
  /** "full": appends are refused, housekeeping goes on. "failed": nothing is written until restart, until there are
   *  descriptors, or until full files can be sealed again. */
  readonly state: "ok" | "low_space" | "full" | "failed";
  /** Not even metadata is written: it has failed, or is full to the last byte. */
  readonly isStopped?: boolean;
  readonly detail: string;
  /** Age of the oldest flush that is under way, or of the wait for the next file, ms. */
  readonly oldestFlushMs: number;
}

/** What only a partition's state knows of its transactions. */
export interface Settled {
  /** Nothing is cleaned from this offset on. */
  readonly stableOffset: number;
  /** Left out: none. */
  readonly settledDoubts?: readonly SettledDoubt[] | undefined;
}

/** When a log is compacted, and how far. Times in ms. */
export interface CleaningPolicy extends Settled {
  readonly now: number;
  /** Nothing is cleaned from this index on. */
  readonly endIndex: number;
  /** min.cleanable.dirty.ratio */
  readonly dirtyRatioMin: number;
  /** min.compaction.lag.ms, by the records' timestamps; max.compaction.lag.ms, by the time of their append. */
  readonly lagMsMin: number;
  readonly lagMsMax: number;
  /** delete.retention.ms */
  readonly tombstoneMs: number;
  /** Other replicas drop tombstones by passes of their own: this one must be rid of the deleted values by then. */
  readonly isReplicated?: boolean;
  /** How long less than a MiB of new records waits for more. */
  readonly fewBytesWaitMs: number;
  /** Memory for the keys of one pass. */
  readonly keyBytesMax: number;
}

/** Log compaction. Both verbs reject with a Fault, and do nothing for a replica that was dropped. */
export interface Cleaner {
  /** The end index of the pass that is due; null: none is. Cost: a few reads; none where nothing is new. */
  due(replica: LocalReplicaId, policy: CleaningPolicy): Promise<number | null>;
  /** One pass below `policy.endIndex`, and never beyond the newest durable state. What lies in flat files is sealed first. */
  clean(replica: LocalReplicaId, policy: CleaningPolicy): Promise<void>;
}

/** What a copy of the compacted part of a log needs beside its blocks. It ends with `cleaned.index`. */
export interface CopyHead extends Pick<ReplicaState, "epochs" | "lastTime" | "cleaned"> {
  readonly start: LogStart;
}

export interface OutgoingCopy {
  readonly head: CopyHead;
  /** Copies of one replica with the same version have the same blocks. */
  readonly version: number;
  /** About a MiB of blocks from the index on. Rejects as Journal.read(), but `lost: "skip"` leaves damaged records out. */
  read(index: number, options: { readonly lost: "skip" | "fail" }): Promise<readonly Block[]>;
  /** The log may be cleaned again. Called exactly once. */
  release(): void;
}

export interface IncomingCopy {
  readonly head: CopyHead;
  /** Under which its segments lie. */
  readonly number: number;
  /** The first entry that it lacks. */
  readonly nextIndex: number;
  /** All blocks are durable. */
  readonly isWhole: boolean;
  /** Takes the next blocks and owns them; resolves with nextIndex. After a Fault it takes no more. One with the member
   *  `replicaTakesRoom` says that there is no room beside the log that it is to replace. */
  add(blocks: readonly Block[]): Promise<number>;
  /** Deletes it, unless it was installed. Never rejects. */
  close(): Promise<void>;
}

/** Blocks from one node's journal into another's. */
export interface Copies {
  /** Null while the log is being cleaned. */
  send(replica: LocalReplicaId): OutgoingCopy | null;
  receive(replica: LocalReplicaId, head: CopyHead): IncomingCopy;
  /** About a MiB of blocks from the range's first entry on, as they were appended; none if that is not here so, and never
   *  will be. Rejects with a Fault where the disk does not give them now. */
  readRange(replica: LocalReplicaId, range: IndexRange): Promise<readonly Block[]>;
  /** A whole copy of it costs no more than mending. */
  isSmall(replica: LocalReplicaId): boolean;
  /** All its damaged entries, or those of one hole, are committed and not cleaned. */
  isMendable(replica: LocalReplicaId, only?: IndexRange): boolean;
  /** Puts what `fetch` brings, a peer's readRange(), in the place of the damaged entries. Where it brings nothing, the hole stays
   *  from there on, and that rejects too, as does a block that `fits` refuses. Rejects with a Fault. */
  mend(
    replica: LocalReplicaId,
    fetch: (range: IndexRange, fits: (block: Block) => boolean) => Promise<readonly Block[]>,
    only?: IndexRange,
  ): Promise<void>;
  /** As mend(), of a log without other replicas: what cannot be read becomes empty. `inPlaceOf` gives the entries for that
   *  where it is not cleaned. */
  giveUp(
    replica: LocalReplicaId,
    inPlaceOf: (range: IndexRange) => Promise<readonly LogEntry[]>,
  ): Promise<void>;
}

export interface IndexRange {
  readonly index: number;
  readonly endIndex: number;
}

/** Second copies of saved states, for logs that nobody else has. Verbs reject with a Fault. */
export interface StateCopies {
  /** Replicas of which noteLost() was said, in this run or an earlier one. */
  readonly lost: readonly ReplicaState[];
  /** Sees to a durable copy at `indexMin` or behind it, of the newest durable state if need be. Does nothing on a full disk, which
   *  only a cut can free. */
  keep(replica: LocalReplicaId, indexMin: number): Promise<void>;
  /** A whole copy behind which the log goes on; null: there is none. `parts` null: the state was given up by an accepted loss. */
  read(
    replica: LocalReplicaId,
  ): Promise<{ readonly index: LogIndex; readonly parts: AsyncIterable<StatePart> | null } | null>;
  /** Neither the state nor a copy can be read. Holds until noteRestored(), or an accepted loss. */
  noteLost(replica: LocalReplicaId): Promise<void>;
  noteRestored(replica: LocalReplicaId): void;
  /** A person has accepted the loss. One of `lost` that still has neither gets an empty state at its log's start; others stay as they are. */
  giveUp(replica: LocalReplicaId): Promise<void>;
}

export interface Journal {
  readonly cleaner: Cleaner;
  readonly copies: Copies;
  readonly stateCopies: StateCopies;
  /** This opening found that answered flushes are lost: any log may end earlier than it did. */
  readonly hasLostFlushes: boolean;
  /** For people: segments reach further than the flat files did at this opening, so those are from an older copy. Only where
   *  the segments have no mark, as those of version 0.2.0 (seal-mark.ts): else the opening is refused. Null: they do not, or the
   *  segments are not open yet. */
  readonly outdated: string | null;

  /** The replicas found at open, and those created since, dropped ones excluded. */
  replicas(): IterableIterator<ReplicaState>;
  /** State of one replica; throws Bug for an unknown one. Cost: a map look-up. */
  state(replica: LocalReplicaId): ReplicaState;
  /** Gives the identity a number (the controller: 0, the first). Durable with the replica's first write. */
  createReplica(identity: { logId: string; incarnation: number }): LocalReplicaId;

  /** Queues the write; settles when it is durable. Slices are retained until then (and then by the cache).
   *  Throws Fault synchronously: overloaded (queue full, or the state must begin anew), storage_full, storage_failed. Rejects with a Fault whose
   *  sideEffects is "unknown" when its transaction failed. */
  enqueue(write: ReplicaWrite): Promise<void>;
  /** Writes down that the replica lacks what it once had, as others know: it is damaged, now and after every start.
   *  Settles when that is durable. */
  noteLoss(replica: LocalReplicaId, detail: string): Promise<void>;
  /** Marks the damage at that entry, for as long as it lasts: a replay goes on without it. Durable no later than any write that
   *  is queued afterwards, so no state that lacks the entry is found without the mark. */
  notePassedOver(replica: LocalReplicaId, index: LogIndex): void;
  /** Makes up for the replica's losses (consensus/vote-floor.ts) until the next start or noteLoss(). Nothing is written. */
  setVoteFloor(replica: LocalReplicaId, floor: LogEnd): void;
  /** The log ends before its commit index, and nobody has the rest: those entries become damage, which takes
   *  offsetsBehindLoss(). Nothing of the replica may be queued. Settles when that is durable. A program of level 3 cannot
   *  read that row. */
  giveUpTail(replica: LocalReplicaId): Promise<void>;
  /** Ends the replica: its rows are dead once durable. On a full disk it waits for room. */
  drop(replica: LocalReplicaId): Promise<void>;
  /** Moves the log start forward (a committed log-start entry was applied). Never beyond the newest durable snapshot
   *  of a state machine (the caller snapshots first). The compactor frees what lies below. Counts at once; settles when it is
   *  durable, so that a deletion is told only when a restart cannot undo it. */
  trim(replica: LocalReplicaId, start: LogStart): Promise<void>;
  /** Settles when every completed write would outlive a power cut, even with durability "os", and even a commit index
   *  alone. For who deletes or promises something outside the journal because of what it holds. */
  sync(): Promise<void>;

  /** From the cache at once, else from a reader. Rejects with storage_damaged when a wanted row is damaged and
   *  nothing whole comes before it. Rows below the log start are refused as offset_out_of_range (Fault).
   *  The entries of one answer are all cleaned or none is; a read that begins in a hole goes on to the next batch.
   *  They are the log's at the time of the answer: a read that spans a cut or a reset begins anew. */
  read(request: ReadRequest): ReadResult | Promise<ReadResult>;
  /** The host has applied everything up to `index`. What becomes durable behind it stays in memory, however full the
   *  cache is: it is applied, and sent to peers, without asking the disk. Until the first call nothing has to stay. */
  applied(replica: LocalReplicaId, index: LogIndex): void;
  /** A durable entry that lies in memory. Borrowed: one that is not applied, until it is; others for this turn. */
  inMemory(replica: LocalReplicaId, index: LogIndex): LogEntry | undefined;
  /** Term of an index in [logStart.index - 1, lastIndex], by the epoch table; null outside. */
  term(replica: LocalReplicaId, index: LogIndex): Term | null;
  /** Where the durable entry at `index` begins, or would begin; for what stands behind the commit index. Cost: O(1). */
  offsetOf(replica: LocalReplicaId, index: LogIndex): Offset;
  /** First data entry in [fromIndex, endIndex) whose maxTimestamp >= timestamp; null when there is none. */
  findTimestamp(
    replica: LocalReplicaId,
    timestamp: number,
    endIndex: LogIndex,
    fromIndex?: LogIndex,
  ): Promise<FoundTimestamp | null>;
  /** Where the log should start so that old entries fall away; null when nothing would. By age no entry goes that is as
   *  young as `timestampMin`, nor one that cannot be read, nor what stands behind it; by size at least `bytesMax` is left.
   *  Either may keep more, for a while, and a jump of offsets until a record behind it goes. Never beyond endIndex. */
  retentionPoint(
    replica: LocalReplicaId,
    keep: { readonly timestampMin: number | null; readonly bytesMax: number | null },
    endIndex: LogIndex,
  ): Promise<LogStart | null>;
  /** One part of the newest durable state of the replica's state machine; null: there is none, or none of that index
   *  any more. Rejects with storage_damaged. */
  readState(
    replica: LocalReplicaId,
    part: { readonly index: LogIndex; readonly number: number },
  ): Promise<StatePart | null>;
  /** Batch bytes of live entries, for retention, metrics and quotas. */
  liveBytes(replica: LocalReplicaId): number;

  /** How much is durable, counted over all starts in a unit of the journal's own, and how much of it this start found.
   *  What was told once is found by every later start, unless the disk has lost something. */
  readonly reach: { readonly found: number; readonly durable: number };
  /** health().state alone, for every append to ask. Cost: O(1), no allocation. */
  readonly healthState: JournalHealth["state"];
  health(): JournalHealth;
  /** How long they took; left out where nobody measures it. */
  readonly flushes?: Durations;
  /** Counters and gauges by name, for /metrics. Cost: O(1). */
  metrics(): Readonly<Record<string, number>>;
  /** From now on a full disk rejects the writes that would wait for room, and those that do. */
  stopWaitingForRoom(): void;
  /** Drains the queue and closes. Idempotent. */
  close(): Promise<void>;
}
