// A source's batches on their way into the log: one commit is under way, and what comes meanwhile shares the next.
//
// Promise: batches are committed whole and in order; after a commit that failed, none.

import { RivuletError, type AtomicRecord } from "../../../edge/client/client.ts";

export interface EncodedBatch {
  readonly records: readonly AtomicRecord[];
  /** The record of its offset. */
  readonly position: AtomicRecord | null;
  readonly committed: (() => void) | undefined;
}

/** Batches share a commit up to these. Partitions are not counted: a commit that the node finds too large is halved. */
const shared = { records: 9_000, chars: 3 * 1024 * 1024, topics: 20 } as const;

class Commit {
  readonly batches: EncodedBatch[] = [];
  readonly #topics = new Set<string>();
  #records = 0;
  #chars = 0;

  get isFull(): boolean {
    const isLong = this.#records >= shared.records || this.batches.length >= shared.records;
    return isLong || this.#chars >= shared.chars || this.#topics.size >= shared.topics;
  }

  add(batch: EncodedBatch): void {
    this.batches.push(batch);
    this.#records += batch.records.length;
    for (const { topic, key, value, headers = [] } of batch.records) {
      this.#topics.add(topic);
      this.#chars += lengthOf(key) + lengthOf(value);
      for (const [name, wire] of headers as [string, unknown][])
        this.#chars += lengthOf(name) + lengthOf(wire);
    }
  }
}

/** With the last offset of each part of the source. */
function recordsOf(batches: readonly EncodedBatch[]): AtomicRecord[] {
  const positions = batches.flatMap(({ position }) => position ?? []);
  const last = new Map(positions.map((position) => [position.key, position]));
  return [...batches.flatMap(({ records }) => records), ...last.values()];
}

const mayBeTooLarge = (thrown: unknown): boolean =>
  thrown instanceof RivuletError &&
  thrown.sideEffects === "none" &&
  [400, 413].includes(thrown.status);

const lengthOf = (wire: unknown): number => (wire as string | null)?.length ?? 0;

export class CommitQueue {
  readonly #commit: (records: readonly AtomicRecord[]) => Promise<unknown>;
  readonly #failed: () => void;
  #next = new Commit();
  /** Never rejects. */
  #underWay: Promise<void> | null = null;
  #failure: { readonly thrown: unknown } | null = null;

  constructor(commit: (records: readonly AtomicRecord[]) => Promise<unknown>, failed: () => void) {
    this.#commit = commit;
    this.#failed = failed;
  }

  /** Resolves when there is room for another. Rejects as a commit did. */
  async add(batch: EncodedBatch): Promise<void> {
    this.#next.add(batch);
    if (this.#underWay === null) this.#begin();
    if (this.#next.isFull) await this.#underWay;
    if (this.#failure !== null) throw this.#failure.thrown;
  }

  /** Resolves when all are committed. Rejects as a commit did. */
  async drain(): Promise<void> {
    while (this.#underWay !== null) await this.#underWay;
    if (this.#failure !== null) throw this.#failure.thrown;
  }

  #begin(): void {
    this.#underWay = null;
    if (this.#failure !== null || this.#next.batches.length === 0) return;
    const commit = this.#next;
    this.#next = new Commit();
    this.#underWay = this.#send(commit.batches).then(
      () => this.#begin(),
      (thrown: unknown) => {
        [this.#underWay, this.#failure] = [null, { thrown }];
        this.#failed();
      },
    );
  }

  async #send(batches: readonly EncodedBatch[]): Promise<void> {
    try {
      const records = recordsOf(batches);
      if (records.length > 0) await this.#commit(records);
    } catch (thrown) {
      const half = batches.length >> 1;
      if (half === 0 || !mayBeTooLarge(thrown)) throw thrown;
      await this.#send(batches.slice(0, half));
      return await this.#send(batches.slice(half));
    }
    for (const { committed } of batches) committed?.();
  }
}
