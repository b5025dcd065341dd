// What the Raft core may ask of stable storage: all of it lies in the journal.
//
//   firstIndex ............................ applied | ............. lastIndex
//   for a peer: in memory, or "unavailable" and told when it is here
//   for the own state machine:                        in memory; what was found at the start comes without payload
//                                                     (applier.ts reads it by itself)
//
// Promise: synchronous and O(1) an entry; what messages are made of is held until they have been handed on (takeHeld).
// Left to others: how much is read at a time on this node (catch-up.ts), making a snapshot.

import { entryBytes, payloadBytes, type RawNode } from "../../raft/index.ts";
import type {
  ConfChange,
  ConfState,
  Entry,
  HardState,
  NodeId,
  Snapshot,
  Storage,
} from "../../raft/types.ts";
import { assert } from "../assert.ts";
import { entryKinds, firstWholeIndex, type Journal, type LogEntry } from "../journal/journal.ts";
import { logIndex, type LocalReplicaId } from "../quantities.ts";
import type { CatchUpReads, EntriesWanted } from "./catch-up.ts";
import { decodeChange } from "./membership-change.ts";
import { draftBytes, type Payload } from "./payload.ts";

export interface ReplicaStorageParts {
  readonly journal: Journal;
  readonly replica: LocalReplicaId;
  /** Changes of configuration that were found at the start and are not applied, by index. */
  readonly changes: ReadonlyMap<number, ConfChange>;
  readonly hardState: HardState;
  readonly confState: ConfState;
  readonly reads: CatchUpReads;
  /** The follower would refuse records in a page that reaches no further than this index. */
  readonly refusesRecords: (to: NodeId, lastIndex: number) => boolean;
  /** The leader has yet to find out where the follower's log ends. */
  readonly isProbed: (to: NodeId) => boolean;
  /** A leader's snapshot for a follower; "unavailable" while it is being made. */
  readonly snapshot: (to: NodeId) => Snapshot | "unavailable";
}

/** A batch or a page. */
interface Held {
  release(): void;
}

/** A page that was not sent. `index` and `term`: an entry in it that holds records. */
interface RefusedPage {
  readonly lo: number;
  /** Infinity: the core would add what is not durable yet. */
  readonly lastIndex: number;
  readonly index: number;
  readonly term: number;
}

/** A probe of up to this size is repeated as it is, which saves a round trip where it was lost. */
const repeatedBytesMax = 1024;

export class ReplicaStorage implements Storage<Payload> {
  readonly #parts: ReplicaStorageParts;
  #held: Held[] = [];
  /** Followers that were sent entries from the disk, and the end of the log at that time. */
  readonly #behind = new Map<NodeId, number>();
  /** By follower, so that it is not read anew with each tick. */
  readonly #refused = new Map<NodeId, RefusedPage>();
  /** By follower: where the last large page for it began. */
  readonly #sentFrom = new Map<NodeId, number>();

  constructor(parts: ReplicaStorageParts) {
    this.#parts = parts;
  }

  initialState(): { readonly hardState: HardState; readonly confState: ConfState } {
    return { hardState: this.#parts.hardState, confState: this.#parts.confState };
  }

  firstIndex(): number {
    return firstWholeIndex(this.#parts.journal.state(this.#parts.replica));
  }

  lastIndex(): number {
    return this.#parts.journal.state(this.#parts.replica).lastIndex;
  }

  term(index: number): number | null {
    return this.#parts.journal.term(this.#parts.replica, logIndex(index));
  }

  entries(
    lo: number,
    end: number,
    maxBytes: number,
    to: NodeId,
  ): readonly Entry<Payload>[] | "compacted" | "unavailable" {
    if (lo < this.firstIndex()) return "compacted";
    if (this.#isStillRefused(to, lo)) return [];
    if (this.#mayBeUnderWay(to, lo)) return [];
    const near = this.#inMemory(lo, end, maxBytes, to);
    const page = near.length > 0 ? near : this.#fromDisk({ lo, end, maxBytes, to });
    if (page === "unavailable" || to === 0) return page;
    const given = this.#unlessRefused(page, { lo, end, to });
    if (payloadBytes(given) > repeatedBytesMax) this.#sentFrom.set(to, lo);
    return given;
  }

  snapshot(to: NodeId): Snapshot | "unavailable" {
    return this.#parts.snapshot(to);
  }

  get awaitedRead(): number {
    return this.#parts.reads.awaitedRead;
  }

  /** A read for the follower is over. A core that leads no longer, or has given the follower up, never asks for the page. */
  fetched(to: NodeId, node: RawNode<Payload>): void {
    node.entriesFetched(to);
    this.#parts.reads.forget(to);
  }

  /** Until the next Ready is done. */
  hold(one: Held): void {
    this.#held.push(one);
  }

  /** What was held until now; the caller releases it when the next Ready is done. */
  takeHeld(): readonly Held[] {
    if (this.#held.length === 0) return nothingHeld;
    const held = this.#held;
    this.#held = [];
    return held;
  }

  /** The core is gone. */
  end(): void {
    for (const one of this.takeHeld()) one.release();
    this.#parts.reads.end();
  }

  /** The follower is being caught up from the disk: it has not reached what was the log's end when it was last read
   *  for. */
  isBehind(to: NodeId, node: RawNode<Payload>): boolean {
    const until = this.#behind.get(to);
    if (until === undefined) return false;
    if ((node.core.tracker.progress(to)?.match ?? 0) < until) return true;
    this.#behind.delete(to);
    return false;
  }

  /** The core repeats a probe with each heartbeat, and a slow line would carry nothing but copies of one page. So the repetition
   *  is empty. It follows the page in its lane; if that was lost, the answer ends the probing, and the page is sent again. */
  #mayBeUnderWay(to: NodeId, lo: number): boolean {
    return this.#sentFrom.get(to) === lo && this.#parts.isProbed(to);
  }

  #isStillRefused(to: NodeId, lo: number): boolean {
    const refused = this.#refused.get(to);
    if (refused?.lo !== lo || this.term(refused.index) !== refused.term) return false;
    return this.#parts.refusesRecords(to, refused.lastIndex);
  }

  /** A page that the follower's disk refuses would end its core, and be sent again with each tick. */
  #unlessRefused(
    page: readonly Entry<Payload>[],
    { lo, end, to }: Pick<EntriesWanted, "lo" | "end" | "to">,
  ): readonly Entry<Payload>[] {
    const lastIndex = page.length === end - lo ? Infinity : lo + page.length - 1;
    if (!this.#parts.refusesRecords(to, lastIndex)) return page;
    const records = page.find(({ data }) => data!.kind === entryKinds.data);
    if (records === undefined) return page;
    this.#refused.set(to, { lo, lastIndex, index: records.index, term: records.term });
    return [];
  }

  #inMemory(lo: number, end: number, maxBytes: number, to: NodeId): readonly Entry<Payload>[] {
    const { journal, replica, reads } = this.#parts;
    const page: Entry<Payload>[] = [];
    let bytes = 0;
    for (let index = lo; index < end; index += 1) {
      const durable = journal.inMemory(replica, logIndex(index));
      if (durable === undefined && to !== 0) break;
      const entry = durable === undefined ? this.#found(index) : entryOf(durable);
      bytes += entryBytes(entry);
      if (page.length > 0 && bytes > maxBytes) break;
      page.push(entry);
      // What is to be applied stays in memory until it is.
      if (to !== 0 && entry.data!.batch !== null) this.hold(entry.data!.batch.retain());
    }
    if (to !== 0 && page.length > 0) reads.forget(to);
    return page;
  }

  #fromDisk(wanted: Omit<EntriesWanted, "replica">): readonly Entry<Payload>[] | "unavailable" {
    const { reads, replica } = this.#parts;
    const page = reads.entries({ ...wanted, replica });
    if (page === "unavailable") {
      this.#behind.set(wanted.to, this.lastIndex());
      return "unavailable";
    }
    this.hold(page);
    return page.entries.map(entryOf);
  }

  #found(index: number): Entry<Payload> {
    const term = this.term(index);
    assert(term !== null, () => `Entry ${index} was found at the start and has no term`);
    const change = this.#parts.changes.get(index) ?? null;
    const type = change === null ? "normal" : "confChange";
    return { index, term, type, data: null, change, bytes: 0 };
  }
}

const nothingHeld: readonly Held[] = [];

export function entryOf(entry: LogEntry): Entry<Payload> {
  const { index, term, kind, meta } = entry;
  const change = kind === entryKinds.config ? decodeChange(meta) : null;
  const type = change === null ? "normal" : "confChange";
  return { index, term, type, data: entry, change, bytes: draftBytes(entry) };
}
