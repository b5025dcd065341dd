// The half of a partition that the host sees: it hands committed entries to the state, the appender and a record machine, and
// wakes those who wait for an advance.
//
// Left to others: what the broker calls (partition.ts), what entries mean (partition-state.ts).

import { Conditions } from "../consensus/conditions.ts";
import type { Provenance, Replica, Role, StateMachine, StateSink } from "../consensus/replica.ts";
import { partsOf, whole } from "../consensus/state-parts.ts";
import type { Refusal } from "../errors.ts";
import { entryKinds, type LogEntry } from "../journal/journal.ts";
import type { LogIndex, Term } from "../quantities.ts";
import type { Appender } from "./appender.ts";
import { lastStableOffset } from "./committed-reader.ts";
import { PartitionState } from "./partition-state.ts";
import type { Partition, PartitionOptions } from "./partition.ts";
import { partsOfBoth, sinkOfBoth, tellOutcome, type RecordMachine } from "./record-machine.ts";

export class PartitionMachine implements StateMachine {
  readonly state: PartitionState;
  readonly outcomesAt = (offset: number) => this.state.outcomesAt(offset);
  readonly records: RecordMachine | null;
  readonly provenance: Provenance | undefined;
  /** Checked after each advance. */
  readonly advances = new Conditions();
  #partition: Partition | null = null;
  #appender: Appender | null = null;
  #seenHighWatermark = 0;
  #seenLogStart = 0;
  #seenStable = 0;

  constructor(options: PartitionOptions) {
    this.records = options.records ?? null;
    this.provenance = options.provenance;
    this.state = new PartitionState((outcome) => tellOutcome(options, outcome));
  }

  /** A replay may have begun before, and the replica may lead: open() resolves a few steps before its caller goes on,
   *  or waits for a slow disk. Nobody waits for an advance until then. */
  attach(partition: Partition, appender: Appender): void {
    const { replica } = partition;
    this.#partition = partition;
    this.#appender = appender;
    this.#seenHighWatermark = replica.highWatermark;
    this.#seenLogStart = replica.logStart.offset;
    if (replica.ready) this.#begin();
  }

  restore(): StateSink {
    const own = (bytes: Uint8Array): void => this.state.restore(bytes);
    return this.records === null ? whole(own) : sinkOfBoth(own, this.records);
  }

  apply(entries: readonly LogEntry[]): void {
    for (const entry of entries) {
      this.state.apply(entry);
      if (entry.kind === entryKinds.data) this.records?.apply(entry);
      this.#appender?.applied(entry);
    }
    this.#noticeAdvance();
  }

  passOver(nextOffset: number): void {
    this.state.passOver(nextOffset);
    this.#noticeAdvance();
  }

  snapshot(): Iterable<Uint8Array> {
    const own = this.state.snapshot();
    return this.records === null ? partsOf(own) : partsOfBoth(own, this.records.snapshot());
  }

  /** The appender asks the replica, and a lost term is told by onLost(); who waits for advances may have to ask
   *  elsewhere. */
  onRole(role: Role): void {
    if (!role.leader) this.advances.check();
  }

  onReady(_term: Term): void {
    this.#begin();
    if (this.#partition !== null && !isAlone(this.#partition.replica)) this.advances.check();
  }

  onTurn(): void {
    if (this.#partition?.replica.ready === true) this.#appender?.propose();
  }

  onFlushed(index: LogIndex): void {
    this.#appender?.flushed(index);
  }

  onLost(index: LogIndex, refusal: Refusal): void {
    this.#appender?.lost(index, refusal);
    this.records?.lost(refusal);
    if (refusal.code === "unknown_topic_or_partition") this.advances.check();
  }

  #begin(): void {
    this.#appender?.begin();
    if (this.#partition !== null) this.records?.lead(this.#partition);
  }

  #noticeAdvance(): void {
    if (this.#partition === null) return;
    const { highWatermark, logStart } = this.#partition.replica;
    const stable = lastStableOffset(this.#partition.replica, this.state);
    const moved =
      highWatermark > this.#seenHighWatermark ||
      stable > this.#seenStable ||
      logStart.offset > this.#seenLogStart;
    this.#seenHighWatermark = highWatermark;
    this.#seenLogStart = logStart.offset;
    this.#seenStable = stable;
    if (moved) this.advances.check();
  }
}

export function isAlone({ members }: Replica): boolean {
  return members.voters.length + members.learners.length === 1;
}
