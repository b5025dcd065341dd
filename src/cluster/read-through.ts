// One reading of a log's copy to its end, in turns of a few seconds, so that the journal notes all of its damage.
//
// Not read: what was appended since the reading began, what lies in the tier alone, and the disk under entries that the journal
// has in memory. Left to others: when a copy is read, and what follows (scrub.ts, leader-scrub.ts).

import { pageAt } from "../consensus/keep-records.ts";
import type { Replica } from "../consensus/replica.ts";
import { Fault } from "../errors.ts";
import type { Journal, ReplicaState } from "../journal/journal.ts";
import { damageAt } from "../journal/lost-entries.ts";
import type { World } from "../world.ts";

/** The difference is for the last page. */
export const turnMs = { usual: 5_000, max: 12_000 } as const;
/** Without a question for so long, what was read tells nothing about the disk any more. */
const rememberMs = 3_600_000;

export interface ReadParts {
  readonly world: World;
  readonly journal: Journal;
}

interface Start {
  readonly index: number;
  /** Comes before the first page, and may fail like one. */
  readonly prepare: () => Promise<void>;
}

export class ReadThrough {
  /** Why the last read gave neither entries nor damage. */
  failure: string | null = null;
  readonly #parts: ReadParts;
  readonly #log: ReplicaState;
  readonly #endIndex: number;
  /** Entries below are read. */
  #index: number;
  #prepare: Start["prepare"] | null;
  #askedAt: number;

  constructor(parts: ReadParts, log: ReplicaState, { index, prepare }: Start) {
    this.#parts = parts;
    this.#log = log;
    this.#endIndex = log.lastIndex + 1;
    this.#index = index;
    this.#prepare = prepare;
    this.#askedAt = parts.world.monotonic();
  }

  get isDone(): boolean {
    return this.#prepare === null && this.#index >= this.#endIndex;
  }

  /** As if all entries had one size; at least 1 until it is done. */
  get bytesLeft(): number {
    if (this.isDone) return 0;
    const entries = Math.max(1, this.#endIndex - this.#log.logStart.index);
    const share = Math.min(1, (this.#endIndex - this.#index) / entries);
    return Math.max(1, Math.ceil(share * this.#parts.journal.liveBytes(this.#log.replica)));
  }

  /** Null: it was last asked this too long ago, and counts no more. */
  ifRecent(): this | null {
    const now = this.#parts.world.monotonic();
    if (now - this.#askedAt > rememberMs) return null;
    this.#askedAt = now;
    return this;
  }

  /** Until it is done, a read fails, or it is `endAt`, monotonic ms. */
  async goOn(endAt: number): Promise<void> {
    try {
      while (!this.isDone && this.#parts.world.monotonic() < endAt) {
        await this.#prepare?.();
        this.#prepare = null;
        const next = await this.#readPage();
        // Another caller may have come further meanwhile.
        this.#index = Math.max(this.#index, next);
        this.failure = null;
      }
    } catch (thrown) {
      if (!(thrown instanceof Fault)) throw thrown;
      this.failure = thrown.message;
    }
  }

  /** Resolves with the index behind it. */
  async #readPage(): Promise<number> {
    const [log, endIndex] = [this.#log, this.#endIndex];
    const index = Math.max(this.#index, log.logStart.index);
    if (index >= endIndex) return index;
    const lost = damageAt(log, index);
    if (lost !== undefined) return lost.lastIndex! + 1;
    const page = await pageAt(this.#parts.journal, log, { index, endIndex }).catch(
      (thrown: unknown) => {
        if (thrown instanceof Fault && thrown.code === "offset_out_of_range") return null;
        throw thrown;
      },
    );
    const last = page === null ? index : (page.entries.at(-1)?.index ?? endIndex);
    page?.release();
    return last + 1;
  }
}

/** So that a start needs neither the state that was saved before nor the entries since. A full disk must not stop the caller. */
export async function saveState({ states }: Replica): Promise<void> {
  try {
    if (states.unsaved) await states.save();
  } catch (thrown) {
    if (!(thrown instanceof Fault)) throw thrown;
  }
}
