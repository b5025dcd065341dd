// What a coordinator's core is: the state machine of an internal topic (groups and offsets, transactions, schemas), as
// pure functions that src/coordinator runs on a replicated partition.
//
//   decide(request, at) --> records, one batch --> committed --> apply() on every replica --> the answers leave
//
// The state is what apply() makes of the log's records, and nothing else: what a decision changes, it says in records.
// What no successor needs (parked requests, members that are only joining) lies in the leader's memory and ends with its
// term. Promise to those who write one: requests are decided one at a time, each on what all before it have decided; an
// answer leaves when everything that was decided up to then is committed. Where records could not be written (a full
// disk, another leader) everybody who waits hears so, the memory is dropped, and takeOver() begins anew. Left to others:
// everything but rules.

import type { Done, Refusal } from "../errors.ts";
import type { TransactionMarker, VerifiedProducer } from "../partition/transaction-rules.ts";

export type { VerifiedProducer };
export type Outcome = Pick<TransactionMarker, "producerId" | "type">;

/** The types that one machine is made of. */
export interface MachineTypes {
  /** What is kept under one key. Replaced, never changed. */
  readonly state: object;
  /** One record of the log, read. */
  readonly record: object;
  /** What the leader alone remembers, for one partition; decide() and expire() may change it in place. */
  readonly memory: object;
  /** Plain data: both travel between nodes. */
  readonly request: object;
  readonly answer: Done;
  /** Work outside of this log, whose result comes back as a request. */
  readonly task?: object;
}

export interface ReadStates<State> {
  get(key: string): State | undefined;
  keys(): Iterable<string>;
  /** Those from `first` on, in order. Cost: a binary search, and a sort when a key has come since the last call. */
  keysFrom(first: string): Iterable<string>;
}

/** States by key. The machine chooses the keys, also several for one thing (a group, its offsets of one topic): each is
 *  replaced as a whole. */
export interface States<State> extends ReadStates<State> {
  /** undefined: there is none any more. */
  set(key: string, state: State | undefined): void;
}

/** A record as it lies in the log: Kafka's formats. A null value is a tombstone. */
export interface LogRecord {
  readonly key: Uint8Array;
  readonly value: Uint8Array | null;
}

/** Where records come from. */
export interface Source {
  /** Of the first; -1: a snapshot, which knows no offsets. */
  readonly baseOffset: number;
}

/** What a decision is made on. */
export interface Moment<T extends MachineTypes> {
  /** As all decisions so far leave them, committed or not. */
  readonly states: ReadStates<T["state"]>;
  readonly memory: T["memory"];
  /** ms since the epoch, for what is written into records: never earlier than in any record before. So it stands still after a
   *  clock that was ahead: measure waits by `now`. */
  readonly time: number;
  /** The leader's monotonic clock, ms, for deadlines. */
  readonly now: number;
  /** Nodes that keep these states. Left out: one. */
  readonly replicas?: number;
}

/** Names a request that waits for its answer. */
export type Ticket = number;

/** All that is left out is nothing. */
export interface Decision<T extends MachineTypes> {
  /** Appended as one batch, all or none. What does not fit into an entry of the log (1 MiB) goes in several, in order: a
   *  successor may find the first of them alone. */
  readonly records?: readonly T["record"][];
  /** To the request that is decided, or to parked ones. Who is not answered here waits: keep its ticket in memory. */
  readonly answers?: readonly (readonly [to: Ticket, answer: T["answer"]])[];
  /** expire(name) is called at `at` (Moment.now); it takes the place of the former one of this name; null ends it. */
  readonly deadlines?: readonly (readonly [name: string, at: number | null])[];
  /** The answers permit something that nothing is written about (offsets to go on from): they leave once a majority has
   *  confirmed this leader, for a deposed one may not know it. */
  readonly confirm?: boolean;
  /** Answers that rest on what is committed already: they wait for no record. */
  readonly immediateAnswers?: Decision<T>["answers"];
  /** Begun when the answers may leave. They end with the term: a successor finds in the states what is left to do. */
  readonly tasks?: readonly NonNullable<T["task"]>[];
  /** For counters: what cannot be written is decided again and again. */
  readonly onCommitted?: () => void;
  /** The records are written in this producer's transaction. Where the partition refuses that, nothing is written, and the
   *  refusal takes the place of the answers. */
  readonly transaction?: VerifiedProducer;
}

export interface Machine<T extends MachineTypes> {
  /** Bytes of a record, and back; null: a kind that this program does not know, which is passed over. */
  encode(record: T["record"]): LogRecord;
  decode(record: LogRecord): T["record"] | null;

  /** Applies the records of one batch to the states: on every replica, with no other input. */
  apply(states: States<T["state"]>, records: readonly T["record"][], from: Source): void;
  /** Applies the marker that ends a transaction. */
  applyMarker?(states: States<T["state"]>, marker: Outcome): void;
  /** Records from which apply() makes the state again, whatever the other keys hold: a snapshot is a log without its
   *  past. They are applied together. */
  recordsOf(key: string, state: T["state"]): Iterable<T["record"]>;
  /** True: they may as well be applied a few at a time. */
  isDivisible?(state: T["state"]): boolean;

  /** A leader takes over: its memory, and the deadlines that begin anew. */
  takeOver(at: Omit<Moment<T>, "memory">): Pick<Decision<T>, "deadlines"> & {
    readonly memory: T["memory"];
  };
  /** The memory that takeOver() made is used no more. */
  resign?(memory: T["memory"]): void;
  decide(request: T["request"], at: Moment<T>, ticket: Ticket): Decision<T>;
  /** The deadline of that name has come. */
  expire(name: string, at: Moment<T>): Decision<T>;
}

/** One row of a machine's table of requests. */
interface Exchange {
  readonly request: object;
  readonly answer: object;
}

/** The row's request. `Key`: the field that decides who coordinates. */
export type RequestIn<E extends Exchange, Kind, Key extends string> = {
  readonly kind: Kind;
} & Readonly<Record<Key, string>> &
  E["request"];

export type AnswerIn<E extends Exchange> = Refusal | ({ readonly ok: true } & E["answer"]);
