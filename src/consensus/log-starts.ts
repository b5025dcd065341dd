// Where one replica's log starts, and how that moves.
//
//   log-start entry committed --> machine's state durable at or beyond it --> journal.trim() --> durable --> told
//
// Promise: the log is cut only below a durable snapshot of the state, and never past a change of members that a core has yet
// to apply; who asked hears of it when a restart cannot bring the records back. Left to others: where it should start
// (partition), which files that frees (journal).

import { assert } from "../assert.ts";
import { refusalOf, type Done, type Refusal } from "../errors.ts";
import type { Journal, LogStart, ReplicaState } from "../journal/journal.ts";
import { startsLater } from "../journal/replica-log.ts";
import { logIndex, offset, type LogIndex, type LocalReplicaId } from "../quantities.ts";
import { logStartDraft } from "./payload.ts";
import type { EntryDraft, Replica, NewLogStart } from "./replica.ts";

interface Waiter {
  readonly index: LogIndex;
  readonly resolve: (outcome: Done) => void;
}

export class LogStarts {
  readonly #journal: Journal;
  readonly #replica: LocalReplicaId;
  /** Kept, for the replica may be dropped while its log is cut. */
  readonly #stored: ReplicaState;
  /** Makes the machine's state and the commit index durable, at its applied index, for a cut at that one. */
  readonly #save: (cutIndex: LogIndex) => Promise<void>;
  /** Everything up to here is committed, and no change of members in it waits for a core. */
  readonly #committed: () => LogIndex;
  #current: LogStart;
  /** Index of the newest log-start entry that was applied. */
  #appliedAt = logIndex(0);
  #cutting = false;
  #waiters: Waiter[] = [];

  constructor(
    journal: Journal,
    replica: LocalReplicaId,
    of: {
      readonly save: (cutIndex: LogIndex) => Promise<void>;
      readonly committed: () => LogIndex;
    },
  ) {
    this.#journal = journal;
    this.#replica = replica;
    this.#save = of.save;
    this.#committed = of.committed;
    this.#stored = journal.state(replica);
    this.#current = this.#stored.logStart;
  }

  /** The newest applied log start. Neither its index nor its offset ever falls. */
  get current(): LogStart {
    return this.#current;
  }

  /** The entry that moves the start there, where all before it is committed; null: it is there already. */
  draft(
    start: NewLogStart,
    at: Pick<Replica, "commitIndex" | "highWatermark" | "nextOffset">,
  ): EntryDraft | null {
    const { index, offset: from } = this.#current;
    if (start.index <= index && start.offset <= from) return null;
    assert(
      start.index <= at.commitIndex + 1 && start.offset <= at.highWatermark,
      () => `Log start ${start.offset} (index ${start.index}) must be committed`,
    );
    return logStartDraft(start, at.nextOffset);
  }

  /** The journal's log begins there. A second snapshot may begin at the same entry, behind more of its records. */
  found(start: LogStart): void {
    const { current } = this;
    const further = start.index > current.index ? start : current;
    this.#current = { ...further, offset: offset(Math.max(start.offset, current.offset)) };
  }

  /** A log-start entry was applied at `index`, or a snapshot of that index held it. */
  applied(start: LogStart, index: LogIndex): void {
    this.found(start);
    this.#appliedAt = index;
  }

  /** Settles when the entry at `index` was applied and the journal's own start is durable. */
  waitFor(index: LogIndex): Promise<Done> {
    return new Promise((resolve) => void this.#waiters.push({ index, resolve }));
  }

  /** Settles when the newest applied start is durable: what was applied may still wait for the disk, and a second
   *  request for the same start must not hear of it before the first. */
  async settled(): Promise<Done> {
    if (this.#cutting || this.#behind()) {
      const told = this.waitFor(this.#appliedAt);
      this.applyLogStart();
      return told;
    }
    try {
      // It moves nothing: the journal's own start may not be durable yet.
      await this.#journal.trim(this.#replica, this.#stored.logStart);
      return { ok: true };
    } catch (thrown) {
      return refusalOf(thrown);
    }
  }

  /** Brings the journal up to the newest applied start. Called after each apply; cost when there is nothing: O(1). */
  applyLogStart(): void {
    if (this.#cutting) return;
    if (this.#behind()) void this.#cut();
    else if (this.#waiters.length > 0) this.#answer({ ok: true });
  }

  /** The replica lost its tail or ended: the outcome of pending requests is not known. */
  lost(refusal: Refusal): void {
    for (const waiter of this.#waiters.splice(0)) waiter.resolve(refusal);
  }

  /** A start that a leader's snapshot told may lie beyond what is committed here so far: it waits for the entries. */
  #behind(): boolean {
    if (this.#current.index > this.#committed() + 1) return false;
    // The journal's own rule: for a start that trim() passes over, #cut() would never end.
    return startsLater(this.#current, this.#stored.logStart);
  }

  /** Nothing is awaited between the last look and the answer: a start that was applied there would be told, and not cut. */
  async #cut(): Promise<void> {
    this.#cutting = true;
    try {
      while (this.#behind()) {
        const start = this.#current;
        await this.#save(start.index);
        await this.#journal.trim(this.#replica, start);
      }
      this.#answer({ ok: true });
    } catch (thrown) {
      this.#answer(refusalOf(thrown));
    } finally {
      this.#cutting = false;
    }
  }

  #answer(outcome: Done): void {
    const waiting = this.#waiters;
    this.#waiters = waiting.filter((waiter) => waiter.index > this.#appliedAt);
    for (const waiter of waiting) {
      if (waiter.index <= this.#appliedAt) waiter.resolve(outcome);
    }
  }
}
