// Proposals of one partition that are not committed yet: what they would make of the state if they all commit.
//
//   committed state      | pending: proposed or queued, in offset order      | log end
//   producer 7: seq 41  | producer 7: seq 42-43 (pending), 44 (pending)     |
//
// Promise: conditions are checked against both, so a pipelined client meets the state that its own earlier
// appends will have made; a duplicate of a pending append finds the original and waits for it. What is pending ends with
// the term. Left to others: forming entries (appender.ts), checking (append.ts).

import type { Slice } from "../bytes/slab.ts";
import { ProposedState } from "../consensus/proposer.ts";
import type { Done, Refusal } from "../errors.ts";
import type { PartitionCommand } from "./entry-meta.ts";
import { hashText } from "./idempotency.ts";
import type { Acks, AppendOutcome } from "./append.ts";
import type { PartitionState } from "./partition-state.ts";
import { nextProducerState, type ProducerBatch, type ProducerState } from "./producers.ts";
import type { TransactionMarker } from "./transaction-rules.ts";
import type { Seal } from "./seal.ts";

/** The key of a pending append. */
export interface PendingKey {
  readonly keyHash: Uint8Array;
  readonly bodyHash: Uint8Array;
  readonly partitionCount: number;
  readonly knownCount?: number;
  /** Its entry is no earlier, ms: what had expired for the decision has expired when that is applied. */
  readonly askedAt: number;
}

/** One batch on its way into the log. */
export interface PendingAppend {
  readonly kind: "append";
  readonly batch: Slice;
  /** Bytes that replica.admit() has counted for it. */
  readonly admitted: number;
  readonly acks: Acks;
  /** The node that takes the leader's acknowledgement for an answer. */
  readonly voter?: number;
  readonly baseOffset: number;
  readonly recordCount: number;
  readonly maxTimestamp: number;
  readonly logAppendTime: number;
  readonly producer: ProducerBatch | null;
  readonly key: PendingKey | null;
  readonly marker?: TransactionMarker;
  /** Of the transaction that its records belong to; undefined: the log will not name one. */
  readonly serial?: number | undefined;
  /** Called once, when it is decided. */
  readonly answer: (outcome: AppendOutcome) => void;
  /** Duplicates that wait for this one; null until there is one. */
  followers: ((outcome: AppendOutcome) => void)[] | null;
  /** acks=leader was told; the commit tells nobody. */
  answered: boolean;
}

/** A command on its way into the log. */
export type PendingCommand = PartitionCommand & {
  readonly answer: (outcome: Done) => void;
};

export type Pending = (PendingAppend | PendingCommand) & {
  /** Answers that are true only if it commits. Each hears once why it may not have; null: it has. */
  dependents?: ((lost: Refusal | null) => void)[];
};

/** A key that is committed has a receipt (idempotency.ts), and no append to wait for. */
const noAppends = new Map<string, PendingAppend>();

export class PendingState {
  readonly #producers: ProposedState<number, ProducerState<PendingAppend>>;
  readonly #keys = new ProposedState(noAppends);
  readonly #state: PartitionState;
  /** The newest pending command of each kind. */
  #fence: { readonly token: string | null } | null = null;
  #seal: (Pending & { readonly seal: Seal }) | null = null;
  #knownCount: (Pending & { readonly count: number }) | null = null;

  constructor(state: PartitionState) {
    this.#state = state;
    this.#producers = new ProposedState<number, ProducerState<PendingAppend>>(state.producers);
  }

  get knownCount(): number {
    return this.#knownCount?.count ?? this.#state.knownCount;
  }

  /** The command that sets `knownCount`; null: it is committed. */
  get raising(): Pending | null {
    return this.#knownCount;
  }

  get seal(): Seal {
    return (this.#seal ?? this.#state).seal;
  }

  /** The command that sets `seal`; null: it is committed. */
  get sealing(): Pending | null {
    return this.#seal;
  }

  get fence(): string | null {
    return this.#fence === null ? this.#state.fence : this.#fence.token;
  }

  producer(producerId: number): ProducerState<PendingAppend> | undefined {
    return this.#producers.get(producerId);
  }

  key(keyHash: Uint8Array): PendingAppend | undefined {
    return this.#keys.get(hashText(keyHash));
  }

  add(pending: Pending, time: number): void {
    if (pending.kind === "seal") this.#seal = pending;
    if (pending.kind === "fence") this.#fence = pending;
    if (pending.kind === "knownCount") this.#knownCount = pending;
    if (pending.kind !== "append") return;
    const { key, producer, baseOffset, maxTimestamp, marker, serial } = pending;
    if (key !== null) this.#keys.set(hashText(key.keyHash), pending, pending);
    if (producer === null) return;
    const place = { baseOffset, maxTimestamp, time, marker, serial, pending };
    const state = nextProducerState<PendingAppend>(
      this.producer(producer.producerId),
      producer,
      place,
    );
    this.#producers.set(producer.producerId, state, pending);
  }

  /** Committed: the state holds it now. */
  remove(pending: Pending): void {
    if (pending === this.#seal) this.#seal = null;
    if (pending === this.#fence) this.#fence = null;
    if (pending === this.#knownCount) this.#knownCount = null;
    if (pending.kind !== "append") return;
    const { key, producer } = pending;
    if (key !== null) this.#keys.applied(hashText(key.keyHash), pending);
    if (producer === null) return;
    // While others of its producer are pending, it is a written batch among them: nobody waits for it.
    this.#producers.applied(producer.producerId, pending, (newer) => ({
      ...newer,
      batches: newer.batches.map((batch) =>
        batch.pending === pending ? { ...batch, pending: null } : batch,
      ),
    }));
  }

  /** Of all that is pending only these, in order of their offsets, still can commit. */
  keep(pending: readonly Pending[], time: number): void {
    this.clear();
    for (const one of pending) this.add(one, time);
  }

  /** The term is over. */
  clear(): void {
    this.#producers.clear();
    this.#keys.clear();
    this.#fence = this.#knownCount = null;
    this.#seal = null;
  }
}
