// What the rest of the node sees of consensus: a replica of one Raft group that takes proposals and applies what
// commits. Implemented by the host (host.ts), which drives raft/ and the journal for all replicas of the node.
//
// Promise: apply() sees every committed entry once, in order, before any caller's propose() outcome can be observed
// through it; propose() never blocks. Left to others: what entries mean (partition, cluster).

import type { Fault, Done, Refusal } from "../errors.ts";
import type { EntryKind, LogEntry, LogStart, ReplicaState } from "../journal/journal.ts";
import type { Outcomes } from "../journal/lost-entries.ts";
import type { Levels } from "../levels.ts";
import type { LogIndex, Offset, LocalReplicaId, Term } from "../quantities.ts";
import type { Slice } from "../bytes/slab.ts";
import type { Acknowledgements } from "./acknowledgements.ts";
import type { KnownConfiguration } from "./configuration.ts";
import type { ReplicaIdentity } from "./identity.ts";
import type { AgreedClock } from "./liveness/agreed-clock.ts";
import type { PeerView } from "./liveness/failure-detector.ts";
import type { TripTimes } from "./liveness/round-trips.ts";

/** A machine's state in one piece, which leads up to `start`. */
export interface CopiedState {
  readonly start: LogStart;
  readonly state: Uint8Array;
}

export interface NewLogStart extends LogStart {
  /** Marks an eviction: the records from this offset on only leave the disks, and are not deleted. Since level 4. */
  readonly keptFrom?: number;
}

/** An entry before the core gave it index and term. The host stamps `time`. */
export interface EntryDraft {
  readonly kind: EntryKind;
  readonly baseOffset: Offset;
  readonly offsetCount: number;
  readonly maxTimestamp: number;
  /** The entry's time is at least this, ms: the append times that its batches carry already. */
  readonly timeMin?: number;
  readonly meta: Uint8Array | null;
  /** Held by the draft until the host took it (propose retains what it accepts). */
  readonly batch: Slice | null;
}

export interface Proposed {
  readonly ok: true;
  readonly index: LogIndex;
  readonly term: Term;
  readonly time: number;
}

export interface Role {
  readonly leader: boolean;
  readonly term: Term;
  /** Node id of the leader, 0 when unknown. */
  readonly leaderId: number;
}

/** Who takes part in a log: its configuration as it is applied here. */
export interface Members {
  /** While joint: the voters of both halves. */
  readonly voters: readonly ReplicaIdentity[];
  readonly learners: readonly ReplicaIdentity[];
  /** A change is under way: decisions need a majority of the former and of the coming voters. */
  readonly joint: boolean;
}

/** What a leader knows of one member, itself included. */
export interface MemberProgress {
  readonly identity: ReplicaIdentity;
  readonly voter: boolean;
  /** Last entry that it is known to have durably. */
  readonly matchIndex: LogIndex;
  /** How long ago it was last seen to have everything that this leader had then, ms; 0 while it has. */
  readonly behindMs: number;
  /** It is not known to have the log that this leader began with, so behindMs counts only from the election. */
  readonly lacksInherited: boolean;
  /** Since this replica last sent it a whole snapshot, ms; Infinity: never. */
  readonly snapshotAgeMs: number;
  /** Heard of within the last election timeout. */
  readonly active: boolean;
  /** It has answered since its node was connected last: a damaged one, which takes no part, does not. */
  readonly follows: boolean;
  /** It has lost what it had acknowledged: it should be replaced by a fresh incarnation. */
  readonly damaged: boolean;
  /** Its copy of a compacted log has come to a block that the leader cannot read. */
  readonly atDamage: boolean;
  /** Its node, another one, says that its disk takes no records: given the leadership, it would hand it back. */
  readonly full: boolean;
  /** Its node says that it cannot lead, so a transfer to it is refused. In a log at rest it still has everything. */
  readonly unfit: boolean;
}

/** A replica that does not lead any more, or should take no part: to be replaced by a fresh incarnation. */
export interface DamagedReplica {
  readonly logId: string;
  readonly identity: ReplicaIdentity;
  /** storage_damaged: what is wrong, for a person. */
  readonly fault: Fault;
}

/** Members that a change of configuration leads to. */
export interface MembersTarget {
  readonly voters: readonly ReplicaIdentity[];
  readonly learners: readonly ReplicaIdentity[];
}

/** How a log is created on this node. */
export interface InitialMembers {
  /** Of the replica on this node; a number that the log never saw before. */
  readonly incarnation: number;
  /** As the command that created the log names them, the same on each node. Empty: a replica that is added later; it
   *  waits to be told a configuration. */
  readonly voters: readonly ReplicaIdentity[];
  readonly learners?: readonly ReplicaIdentity[];
}

/** Takes a state's parts in order. It counts with end(), and never if that is not called. */
export interface StateSink {
  /** Owned by the machine. */
  take(part: Uint8Array): void;
  end(): void;
}

/** Of a log that a mirror or a restore fills, or has filled. */
export interface Provenance {
  /** Its records are copied from elsewhere, with their offsets. Lost ones come again: a jump would leave them out (lost-tail.ts). */
  readonly isCopy: boolean;
  /** It is led in terms above this one (Raft's Config.termBase). */
  readonly termBase: number;
}

/** The state machine on top of one replica. All calls come from the host, one at a time, never re-entrantly. */
export interface StateMachine {
  readonly provenance?: Provenance | undefined;
  /** Replaces the whole state by a saved one: before any apply, and whenever a leader's snapshot was installed. */
  restore(index: LogIndex): StateSink;
  /** Applies committed entries of every kind, in order. The slices are borrowed for the call. */
  apply(entries: readonly LogEntry[]): void;
  /** A sole voter's replay passes over damaged entries, which held records up to before this offset. May come repeatedly. */
  passOver?(nextOffset: number): void;
  /** How the transactions end that are open before this offset, where a sole voter has lost entries. The machine has applied
   *  those, or passed over them. */
  outcomesAt?(offset: number): Outcomes;
  /** Of a machine that cannot do without any entry: nothing is filled in for it, nor passed over while a learner may have it
   *  (lost-commands.ts). A learner needs one that the sole voter has lost: the log is to be cut behind it, so that the state is
   *  sent. Comes again and again until then. */
  cutLog?(): void;
  /** A state that is kept outside the journal, for a sole voter whose saved one is damaged. Null: there is none. */
  readCopy?(): CopiedState | null;
  /** The state at the last applied entry, frozen: its parts, of at most limits.statePartBytesMax, are made when they
   *  are asked for, while further entries are applied. Walked once. (state-parts.ts has both for a state of one piece.) */
  snapshot(): Iterable<Uint8Array>;
  /** Role or term changed. As leader, proposals of conditions wait until the replica's own no-op is applied
   *  (`ready()`), so that the state holds everything committed before. */
  onRole(role: Role): void;
  /** The leader's no-op of `term` is applied: conditional proposals may be checked against the state now. */
  onReady(term: Term): void;
  /** Entries up to index are durable here (acks=1), and the replica has room for the next proposal: called after
   *  each flush of this replica. */
  onFlushed?(index: LogIndex): void;
  /** The tail at and above index was lost (deposed leader, failed commit): answers of those proposals are unknown. */
  onLost(index: LogIndex, refusal: Refusal): void;
  /** Who has proposals makes them now: asked in each of the replica's turns, before the turn's writes are collected, so
   *  that they go into the same flush as the other replicas' entries. */
  onTurn?(): void;
}

export interface Replica {
  readonly number: LocalReplicaId;
  readonly logId: string;
  readonly identity: ReplicaIdentity;
  readonly members: Members;
  /** Its disk may not have this yet: what a leader has told a new replica is stored with the next write. */
  readonly configuration: KnownConfiguration;
  /** What this replica once acknowledged is not whole, and others have it: it never leads, votes only where its vote is
   *  known, and should be replaced by a fresh incarnation. */
  readonly damaged: boolean;
  /** Damage keeps it from voting and following. The journal may not show why, as when its log has parted from its leader's. */
  readonly isHalted: boolean;
  /** A load() is under way, or has met a read error and will be tried again. False once the last one has met damage. */
  readonly isLoading: boolean;
  readonly role: Role;
  /** True when this replica leads, its own no-op is applied, the state machine has seen everything before it, and the node knows the time. */
  readonly ready: boolean;
  readonly commitIndex: LogIndex;
  /** commitIndex as an offset: every record below it is committed, durable here and readable. Never goes back. */
  readonly highWatermark: Offset;
  /** Term of the newest committed entry, 0 before the first: Kafka's leader epoch, never one that is unconfirmed. */
  readonly confirmedTerm: Term;
  readonly appliedIndex: LogIndex;
  readonly lastIndex: LogIndex;
  /** Offset that the next proposed record gets, in-flight proposals included. */
  readonly nextOffset: Offset;
  /** The newest applied log start; the journal's own may lag behind it. */
  readonly logStart: LogStart;
  readonly acks: Acknowledgements;
  /** save() makes the state machine's state durable, loading it if need be; entries below `cutIndex` may then go. Rejects with a Fault. */
  readonly states: { readonly unsaved: boolean; save(cutIndex?: number): Promise<void> };

  /** The time that an entry proposed now would carry: max(own clock, previous entry's time), ms. */
  clock(): number;
  /** Asks for a turn, and so for onTurn(). Idempotent until then. The host keeps who has asked and visits only those:
   *  asking every replica for proposals would make each turn cost as much as there are idle partitions. */
  wake(): void;
  /** Refuses what would not find room: overloaded, storage_full, storage_failed, shutting_down; else counts the bytes
   *  until leave(). For proposers that queue before they propose. */
  admit(bytes: number): Refusal | null;
  leave(bytes: number): void;
  /** Hands one entry to the core at the expected term. Synchronous; refuses with not_leader_or_follower when the term
   *  has passed, overloaded or storage_full as the journal says. `draft.baseOffset` must equal nextOffset. */
  propose(draft: EntryDraft, expectedTerm: Term): Proposed | Refusal;
  /** Resolves when this replica leads and is ready; a sole voter campaigns at once on first use, while the state
   *  machine is restored and replayed. With peers it wakes the replica and rejects with not_leader_or_follower (members
   *  {leader: node id}) as soon as another leader is known. Rejects with a Fault: storage_full, storage_failed,
   *  storage_damaged, shutting_down, unknown_topic_or_partition (removed). */
  lead(): Promise<Term>;
  /** Restores and replays the state machine, without an election. Resolves to why that failed, or null.
   *  After storage_failed it tries again by itself. */
  load(): Promise<Fault | null>;
  /** Node id of the leader once one is known; the own id when this replica leads and is ready. Wakes the replica, so
   *  that an election happens. Rejects with request_timed_out, and like lead(). */
  leader(timeoutMs: number): Promise<number>;
  /** The journal may have noted damage: `damaged` follows it. */
  lookForDamage(): void;
  /** The disk has failed a client's read (storage_failed): that is told, and a leader whose reads go on failing may hand over. */
  readFailed(detail: string, then: { readonly mayHandOver: boolean }): void;
  /** Once it resolves with ok, everything that was committed anywhere before the call is applied here (ReadIndex).
   *  Refuses: request_timed_out, and like lead(). */
  readBarrier(timeoutMs: number): Promise<Done>;
  /** Leader: what it knows of the members, by ascending node id; elsewhere none. */
  progress(): readonly MemberProgress[];
  /** Leader only: changes the configuration to the target, through a joint one where that is needed; settles when the
   *  target is applied here. One change at a time: refuses policy_violation while another is under way, invalid_request
   *  for a target that cannot be, not_leader_or_follower. A proposal that a new leader may still commit:
   *  sideEffects unknown. */
  changeMembers(target: MembersTarget): Promise<Done>;
  /** Leader only: settles when a majority of the members has it on the disk who they are. Not before may the data of those
   *  that left die: a leader that crashed would ask them for their votes, for ever. Cost: one entry a configuration. */
  confirmMembers(): Promise<Done>;
  /** Leader only: hands over to the voter on that node; settles once it leads, or refuses: invalid_request (no voter
   *  there), not_enough_replicas (it cannot lead now), request_timed_out, not_leader_or_follower. */
  transferLeadership(toNode: number): Promise<Done>;
  /** Proposes a log-start entry; the state machine's snapshot is made durable before the log is cut. */
  advanceLogStart(start: NewLogStart): Promise<Done>;
}

/** It has not said whether it has entries that the log's only voter has lost, and other learners wait for that. */
export interface AwaitedLearner {
  readonly logId: string;
  readonly nodeId: number;
}

/** Creates, recovers and ends replicas on this node. */
export interface ReplicaHost extends TripTimes {
  /** Of this node or a peer: another number after each of its starts. null: it was not heard lately, or there are no peers. */
  bootIdOf(nodeId: number): number | null;
  /** In which formats this node writes: for all who write into its replicas' logs, or to other nodes. */
  readonly levels: Levels;
  /** A new replica. Without `initialMembers`: of a log whose only voter is this node, in its first incarnation. A host with a
   *  transport allows that only for the metadata, which founds a cluster: a partition would lead beside its real log. */
  create(logId: string, machine: StateMachine, initialMembers?: InitialMembers): Replica;
  /** Puts a sole voter into the journal in place of one whose every write may be lost: its offsets begin far behind (lost-tail.ts).
   *  It is not open. Rejects as the journal's writes. */
  createLost(logId: string, incarnation: number): Promise<void>;
  /** Likewise an empty replica that has been told this configuration. */
  createClosed(logId: string, incarnation: number, known: KnownConfiguration): Promise<void>;
  /** The log's replica in the journal, open or not; the journal keeps it current. Null: there is none. */
  stored(logId: string): ReplicaState | null;
  /** Recovers a replica that the journal holds, O(1): its positions are known, its records are readable. The state
   *  machine is restored and replayed by the first lead(), so that a node of thousands of idle partitions starts at
   *  once. A replica with an uncommitted tail campaigns here; open() resolves when that tail counts as committed.
   *  Rejects with storage_damaged when the recorded commit lies beyond the last entry (acknowledged data is gone), and no
   *  learner gives the rest (lost-tail.ts). */
  open(logId: string, machine: StateMachine): Promise<Replica>;
  /** What open() does first for the controller's log, with more patience (lost-commands.ts). */
  fetchLastCommands(): Promise<void>;
  /** Of the logs that are led here. */
  awaitedLearners(): readonly AwaitedLearner[];
  /** Log ids that the journal holds. */
  logIds(): readonly string[];
  /** Of the log's replica that the journal holds; null: it holds none. */
  incarnationOf(logId: string): number | null;
  /** The open replica of a log. */
  replica(logId: string): Replica | null;
  /** What heartbeats tell of the other nodes. Cost: one object each. */
  peers(): readonly PeerView[];
  /** Open replicas that lead. */
  led(): Iterable<Replica>;
  /** Why this node hands its leaderships over and takes none (a flush that hangs, appends that reach no majority), for
   *  a person; null: it may lead. */
  readonly unfit: string | null;
  /** That holds of this node, or a peer that lives says it of itself. */
  isUnfit(nodeId: number): boolean;
  /** `isWaiting`: not all peers have told yet whether this disk has lost something. Left out or null: the node is alone. */
  readonly recollection?: { readonly isWaiting: boolean } | null;
  /** The time by which entries are stamped and records expire. */
  readonly clock: Omit<AgreedClock, "hear" | "witness" | "forget">;
  /** Hears of each replica here, and of each member of a log that is led here, when it is found to be damaged, until
   *  the answer is called; of those found before, at once. */
  onDamage(listener: (damaged: DamagedReplica) => void): () => void;
  /** From now on candidates that have left their log for good get no answer. One that missed its removal still counts on its
   *  former voters, and one of those that was restored empty would elect it. */
  ignoreCandidates(hasLeft: HasLeft): void;
  /** Ends a replica with records that its log has lost, keeps them where a person finds them, and tells onDamage() where.
   *  Resolves when they are kept, or unkept() tells why not. Never rejects. */
  setAside(logId: string, lost: LostRecords): Promise<void>;
  /** Replicas with records that are still to be set aside, also by setAside(). Whoever replaces or removes one gives those up. */
  unkept(): readonly UnkeptReplica[];
  /** Copies a stored replica's records from an entry behind its commit index on, if it can (unconfirmed-tails.ts). Null: there is
   *  nothing to wait for. Never rejects. */
  keepUnconfirmed(log: ReplicaState, index: number): Promise<void> | null;
  /** Ends the replica; its rows die. Waiters hear unknown_topic_or_partition through onLost. */
  remove(logId: string): Promise<void>;
  /** remove(), and an empty replica in its place that waits to be told who the voters are. A crash leaves one of the
   *  two. Rejects as the journal does. */
  replace(logId: string, machine: StateMachine, incarnation: number): Promise<Replica>;
  /** Gauges and counters by name. Cost: O(open replicas). */
  metrics(): Readonly<Record<string, number>>;
  close(): Promise<void>;
}

/** Those from an entry on. */
export interface LostRecords {
  readonly index: number;
  /** For a person: what follows "Replica x". */
  readonly why: string;
}

export interface UnkeptReplica {
  readonly logId: string;
  /** Why the last attempt has failed, for a person; null: the first is under way. */
  readonly failure: string | null;
}

/** Whether that replica of the log is gone for good. False where that is not known. */
export type HasLeft = (logId: string, replica: ReplicaIdentity) => boolean;
