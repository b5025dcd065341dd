// One decision of a group while it is made: what it sees, and what it says.
//
// Promise: what was written is seen by whatever reads next. Left to others: the rules.

import type { Decision, Moment, States, Ticket, VerifiedProducer } from "../coordinator/machine.ts";
import type { Refusal } from "../errors.ts";
import type { NodeRoom, Usage } from "../coordinator/node-room.ts";
import type { RecencyMap } from "../recency-map.ts";
import { ClassicGroup } from "./classic/classic-group.ts";
import type { CommitHistory } from "./commit-history.ts";
import type { RegionsOf } from "./consumer/assignors.ts";
import type { Search } from "./consumer/patterns.ts";
import { applyRecords, groupState, type GroupState, type OwnedPartitions } from "./group-state.ts";
import type { GroupRecord } from "./record-types.ts";
import type { GroupAnswer, GroupRequest } from "./requests.ts";
import type { GroupSettings } from "./settings.ts";
import type { Unheard } from "./unheard-topics.ts";

/** What the leader alone knows. */
export interface GroupMemory {
  /** Classic groups with members, or with some that are joining. */
  readonly classic: Map<string, ClassicGroup>;
  /** An upper bound. */
  readonly usage: Usage;
  readonly room: NodeRoom;
  readonly commits: CommitHistory;
  /** The highest place in each sender's order of commits, with the serial of its transaction; 0: of none. */
  readonly places: RecencyMap<string, { readonly place: number; readonly serial: number }>;
  /** Topics.version that each consumer group has taken into account. */
  readonly seen: Map<string, number>;
  /** Consumer groups whose next target waits for its deadline. */
  readonly deferred: Set<string>;
  /** Groups that the last sweep found far from their replicas. */
  readonly misplaced: Set<string>;
  /** Searches for topics by pattern that are under way; null: about to begin. */
  readonly searches: Map<string, Search | null>;
  /** Of members, by the name of their deadline. */
  readonly sessions: Map<string, Session>;
  unheard: Unheard | null;
}

export interface Session {
  /** When the member spoke last; monotonic, ms. */
  readonly heardAt: number;
  /** Of a consumer group's member: the latest epoch that it has spoken in, also before it joined again; ... */
  spokenEpoch?: number;
  /** ... whether it has named its present assignment as what it owns ... */
  isAcknowledged?: boolean;
  /** ... and what it was given since it last said what it owns. */
  untaken?: OwnedPartitions;
}

export interface Groups {
  readonly state: GroupState;
  readonly record: GroupRecord;
  readonly memory: GroupMemory;
  readonly request: GroupRequest;
  readonly answer: GroupAnswer;
}

export interface KnownTopic {
  readonly topicId: string;
  readonly name: string;
  readonly partitions: number;
}

/** The cluster's topics, as the node knows them. */
export interface Topics {
  /** Another one after each change. */
  readonly version: number;
  /** Left out: there are no regions. */
  readonly regionsOf?: RegionsOf;
  readonly regionOf?: (rackId: string | null) => string | null;
  named(name: string): KnownTopic | null;
  withId(topicId: string): KnownTopic | null;
  /** Internal ones too: a pattern finds them, as in Kafka. */
  names(): Iterable<string>;
  /** Asks for the metadata. The function says whether all that was committed before this call is known by now. */
  catchUp(): () => boolean;
}

/** With what a machine is made. */
export interface Surroundings {
  readonly topics: Topics;
  readonly settings: GroupSettings;
  /** How long offsets are kept: other nodes may want more than the settings say. */
  readonly retentionMs: () => number;
  /** The time that has surely come, ms. A turn's own stays ahead once a wrong clock has stamped the log. */
  readonly passed: () => number;
}

/** What a deadline is about. */
export type DeadlineKind = "session" | "join" | "sync" | "revoke" | "assign" | "patterns" | "sweep";

export class Turn {
  readonly memory: GroupMemory;
  readonly now: number;
  readonly time: number;
  readonly topics: Topics;
  readonly settings: GroupSettings;
  readonly retentionMs: () => number;
  readonly passed: () => number;
  readonly states: States<GroupState>;
  readonly #records: GroupRecord[] = [];
  readonly #answers: [Ticket, GroupAnswer][] = [];
  readonly #deadlines: [string, number | null][] = [];
  #mustConfirm = false;
  #transaction: VerifiedProducer | undefined;

  constructor(at: Moment<Groups>, { topics, settings, retentionMs, passed }: Surroundings) {
    this.memory = at.memory;
    this.now = at.now;
    this.time = at.time;
    this.topics = topics;
    this.settings = settings;
    this.retentionMs = retentionMs;
    this.passed = passed;
    const written = new Map<string, GroupState | undefined>();
    this.states = {
      get: (key) => (written.has(key) ? written.get(key) : at.states.get(key)),
      keys: () => at.states.keys(),
      keysFrom: (first) => at.states.keysFrom(first),
      set: (key, state) => void written.set(key, state),
    };
  }

  write(records: readonly GroupRecord[]): void {
    for (const record of records) this.#records.push(record);
    applyRecords(this.states, records);
  }

  /** All that this decision writes; it counts when the transaction commits. */
  writeIn(transaction: VerifiedProducer, records: readonly GroupRecord[]): void {
    this.#transaction = transaction;
    for (const record of records) this.#records.push(record);
  }

  answer(ticket: Ticket, answer: GroupAnswer | Refusal): void {
    this.#answers.push([ticket, answer]);
  }

  /** The answers need a majority's word that this node leads. Records that are written bring it. */
  confirm(): void {
    this.#mustConfirm = true;
  }

  /** In so many ms; null: not any more. */
  remind(kind: DeadlineKind, groupId: string, memberId: string, inMs: number | null): void {
    const name = deadlineName(kind, groupId, memberId);
    const { sessions } = this.memory;
    if (kind === "session" && inMs === null) sessions.delete(name);
    else if (kind === "session") sessions.set(name, { ...sessions.get(name), heardAt: this.now });
    this.#deadlines.push([name, inMs === null ? null : this.now + inMs]);
  }

  sessionOf(groupId: string, memberId: string): Session | undefined {
    return this.memory.sessions.get(deadlineName("session", groupId, memberId));
  }

  /** How long ago the member spoke, ms. */
  silentMs(groupId: string, memberId: string): number {
    return Math.round(this.now - (this.sessionOf(groupId, memberId)?.heardAt ?? this.now));
  }

  decision(): Decision<Groups> {
    return {
      records: this.#records,
      answers: this.#answers,
      deadlines: this.#deadlines,
      confirm: this.#mustConfirm && this.#records.length === 0,
      transaction: this.#transaction,
    };
  }
}

/** A classic group as it stands: in memory while it has members, else as the log has it. */
export function classicGroupOf(
  { memory, states }: Turn,
  groupId: string,
): ClassicGroup | undefined {
  const live = memory.classic.get(groupId);
  if (live !== undefined) return live;
  const state = groupState(states, groupId);
  return state?.type === "classic" ? ClassicGroup.fromRecord(groupId, state.value) : undefined;
}

export function deadlineName(kind: DeadlineKind, groupId: string, memberId: string): string {
  return `${kind}/${groupId.length}/${groupId}${memberId}`;
}

/** What the name of a deadline stands for. */
export function deadlineOf(name: string) {
  const [kind, length] = name.split("/", 2);
  const at = kind.length + length.length + 2;
  const end = at + Number(length);
  return {
    kind: kind as DeadlineKind,
    groupId: name.slice(at, end),
    memberId: name.slice(end),
  };
}
