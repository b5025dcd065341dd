// Where a leader takes the snapshot from that a follower needs whose entries are gone (partition-snapshot.ts).
//
// Promise: synchronous; "unavailable" while the state is not loaded, the log is being cleaned or the first entry's offset is being read, which
// the core asks for again at the follower's next sign of life. Left to others: sending it, reporting how that went.

import type { Snapshot } from "../../raft/types.ts";
import { firstWholeIndex, type Journal } from "../journal/journal.ts";
import { damageAt } from "../journal/lost-entries.ts";
import { logIndex, offset, type Offset, type LocalReplicaId } from "../quantities.ts";
import type { AwaitedReads } from "./awaited-reads.ts";
import type { DurableLog } from "./durable-log.ts";
import type { OutgoingState } from "./state-sending.ts";
import { readForFollower } from "./catch-up.ts";

interface FirstEntry {
  readonly index: number;
  readonly isFilledIn: boolean;
  readonly baseOffset: Offset;
}

export interface SnapshotSourceParts {
  readonly journal: Journal;
  readonly replica: LocalReplicaId;
  readonly log: DurableLog;
  readonly awaited: AwaitedReads;
}

export class SnapshotSource {
  readonly #parts: SnapshotSourceParts;
  /** Once it was read. */
  #first: FirstEntry | null = null;
  #reading = false;

  constructor(parts: SnapshotSourceParts) {
    this.#parts = parts;
  }

  take(): Snapshot | "unavailable" {
    const { journal, replica, log } = this.#parts;
    const { feed, configurations, starts } = log;
    const state = journal.state(replica);
    if (state.isBeingCleaned) return "unavailable";
    // A stand-in's replay may end at its damage (stand-in.ts): the follower applies the rest itself.
    if (!feed.hasState) {
      feed.load().catch(() => undefined);
      return "unavailable";
    }
    const index = logIndex(firstWholeIndex(state) - 1);
    const hasCopy = index >= state.logStart.index;
    const baseOffset = hasCopy ? offset(state.cleaned.offset) : this.#baseOffset(index + 1);
    if (baseOffset === null) return "unavailable";
    const data: OutgoingState = {
      stateIndex: feed.applied,
      configurationIndex: configurations.index,
      baseOffset,
      logStartOffset: offset(Math.max(baseOffset, starts.current.offset)),
      hasCopy,
      parts: feed.snapshot(starts.current),
    };
    const { state: confState } = configurations;
    return { index, term: journal.term(replica, index)!, confState, data };
  }

  #baseOffset(index: number): Offset | null {
    const { journal, replica, log } = this.#parts;
    const state = journal.state(replica);
    if (index > state.lastIndex) return state.nextOffset;
    const lost = damageAt(state, index);
    const first = this.#first;
    // What a sole voter sends in its place depends on the learners of the moment, and the snapshot must fit that.
    const isFilledIn = lost !== undefined && log.isSoleVoter;
    if (isFilledIn) this.#first = null;
    if (first?.index === index && first.isFilledIn === isFilledIn) return first.baseOffset;
    // A stand-in may have lost just this entry (stand-in.ts): the follower gets it from another one.
    if (!isFilledIn && lost?.index === index) return lost.baseOffset;
    if (!this.#reading) void this.#read({ index, isFilledIn });
    return null;
  }

  async #read({ index, isFilledIn }: Omit<FirstEntry, "baseOffset">): Promise<void> {
    const { journal, replica, log, awaited } = this.#parts;
    this.#reading = true;
    const wanted = { replica, lo: index, end: index + 1, maxBytes: 1 };
    const read = readForFollower(journal, wanted, (range) => log.fillIn(range));
    const page = await awaited.of(index, read);
    this.#reading = false;
    const entry = page?.entries[0];
    if (entry !== undefined) this.#first = { index, isFilledIn, baseOffset: entry.baseOffset };
    page?.release();
  }
}
