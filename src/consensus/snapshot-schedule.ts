// When the states of a node are saved, so that a restart replays little.
//
//   node's log   ....|r7......|r2...|r7..|r2.........|now
//                     ^ r7's replay begins here: saved when it reaches back further than the bound
//
// Promise: a replica is due when its own replay exceeds 8 MiB, or 128 KiB and a minute, or when its first unsaved entry lies
// further back in the node's log than the bound (replay never reaches beyond two files); a large state, in each case,
// only when four times its last state was written, so that states never take more of the disk's time than the log. Left
// to others: saving.

import type { LogEntry } from "../journal/journal.ts";
import { limits } from "../limits.ts";
import type { LocalReplicaId } from "../quantities.ts";

/** Cost of an entry beside its batch, in bytes of equal replay time. */
const entryCostBytes = 512;
const replayBytesMax = 8 * 1024 * 1024;
/** A tighter bound for a replay that spans `ms`. Else a light load piles up 200,000 small entries, and a process that has just
 *  started needs seconds for them. Not tighter still: each save may cost a flush. */
const oldReplay = { ms: 60_000, bytesMax: 128 * 1024 };
/** Half a file less than two files: saving takes a while itself. */
const nodeReplayBytesMax = 1.5 * limits.fileBytesMax;
const snapshotRatio = 4;

interface Unsaved {
  /** The node's position when its first unsaved entry was written. */
  readonly since: number;
  /** Of the first one that this process wrote. */
  time: number | null;
  bytes: number;
}

export class SnapshotSchedule {
  /** In order of `since`. */
  readonly #unsaved = new Map<LocalReplicaId, Unsaved>();
  readonly #snapshotBytes = new Map<LocalReplicaId, number>();
  readonly #large = new Set<LocalReplicaId>();
  /** Due behind all others: thousands of them may keep a slow disk busy for good. */
  readonly #old = new Set<LocalReplicaId>();
  /** Due at each write, until a state is saved. */
  readonly #lost = new Set<LocalReplicaId>();
  #position = 0;

  /** Found at start with so many entries behind its snapshot. */
  recovered(replica: LocalReplicaId, entries: number): void {
    this.#unsaved.set(replica, { since: 0, time: null, bytes: entries * entryCostBytes });
  }

  /** Its saved state could not be read, and something else took its place: a second fault may find nothing. */
  lost(replica: LocalReplicaId): void {
    this.#lost.add(replica);
    this.#large.add(replica);
  }

  wrote(replica: LocalReplicaId, entries: readonly LogEntry[]): void {
    let bytes = 0;
    for (const entry of entries) bytes += entryCostBytes + (entry.batch?.bytes.length ?? 0);
    let unsaved = this.#unsaved.get(replica);
    if (unsaved === undefined) {
      unsaved = { since: this.#position, time: null, bytes: 0 };
      this.#unsaved.set(replica, unsaved);
    }
    unsaved.bytes += bytes;
    this.#position += bytes;
    const { time } = entries[0];
    unsaved.time ??= time;
    if (this.#lost.has(replica)) this.#large.add(replica);
    if (unsaved.bytes <= Math.max(oldReplay.bytesMax, this.#worthOf(replica))) return;
    if (unsaved.bytes > replayBytesMax) this.#large.add(replica);
    else if (time - unsaved.time >= oldReplay.ms) this.#old.add(replica);
  }

  /** Bytes of log that are worth writing its state. */
  #worthOf(replica: LocalReplicaId): number {
    return snapshotRatio * (this.#snapshotBytes.get(replica) ?? 0);
  }

  /** Its state is being written; what comes from now on is unsaved again. */
  saving(replica: LocalReplicaId): void {
    this.#unsaved.delete(replica);
    this.#large.delete(replica);
    this.#old.delete(replica);
  }

  saved(replica: LocalReplicaId, bytes: number): void {
    this.#snapshotBytes.set(replica, bytes);
    this.#lost.delete(replica);
  }

  forget(replica: LocalReplicaId): void {
    this.saving(replica);
    this.#snapshotBytes.delete(replica);
    this.#lost.delete(replica);
  }

  /** One replica to be saved now, or null. Cost: O(1), and large states that are not due yet are passed over. */
  due(): LocalReplicaId | null {
    const large = this.#large.values().next();
    if (large.done !== true) return large.value;
    for (const [replica, { since }] of this.#unsaved) {
      const behind = this.#position - since;
      if (behind <= nodeReplayBytesMax) break;
      if (behind > this.#worthOf(replica)) return replica;
    }
    return this.#old.values().next().value ?? null;
  }
}
