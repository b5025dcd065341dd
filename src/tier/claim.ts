// Tells a node that a copy of its folder runs with the same bucket. Both have the same cluster id and name the same objects, so each
// one's retention would delete records of the other.
//
//   CLUSTER_ID/nodes/NODE_ID    a random token of the process that wrote it last, or the mark "absent RECOVERY"
//
// Each process reads its node's key once an interval, and writes its own token where it finds another. So two that run
// overwrite each other, and one that runs alone only reads.
//
// Two clusters with one id need not share a node id: one was recovered while the rest lived on, or has grown since it was copied.
// So the controller's leader keeps a mark in the keys of all nodes that it does not reach, and is the twin of each that runs.
//
// Promise: isSole is true only after the token has stood for several intervals, in which a twin would have answered. Left to
// others: a twin that does not run, which looks like the past of a restored node.

import { Fault } from "../errors.ts";
import type { Timer, World } from "../world.ts";

/** Reads in a row that must find the own token. */
const readsMin = { usually: 3, afterTwin: 2_880 } as const;
export const tokenBytes = 32;

export interface ClaimParts {
  readonly world: World;
  readonly intervalMs: number;
  /** Both reject with a Fault. */
  readonly read: () => Promise<Uint8Array>;
  readonly write: (token: Uint8Array) => Promise<void>;
  /** How often the cluster was recovered. */
  readonly recovery: number;
  /** Sees that the keys of absent nodes hold the mark, if that is this node's task. Rejects with a Fault. */
  readonly markAbsent: (mark: Uint8Array) => Promise<void>;
  readonly onTwin: () => void;
  /** The first write has failed, or its reading back: most likely the bucket or its key is wrong. */
  readonly onUnusable: (fault: Fault) => void;
}

export class Claim {
  readonly #parts: ClaimParts;
  readonly #token: string;
  readonly #mark: string;
  /** What was last found in the own token's place. */
  #other: string | null = null;
  /** The token was read back after its last write. */
  #isWritten = false;
  /** Reads that must still find the own token. */
  #readsLeft: number = readsMin.usually;
  #isMarking = false;
  #timer: Timer | null;

  constructor(parts: ClaimParts) {
    this.#parts = parts;
    this.#token = parts.world.randomBytes(tokenBytes / 2).toHex();
    this.#mark = `absent ${parts.recovery}`.padEnd(tokenBytes);
    const first = (): void => void this.#tick(parts.onUnusable);
    this.#timer = parts.world.setTimer(parts.intervalMs, first);
  }

  /** Objects may be deleted. */
  get isSole(): boolean {
    return this.#readsLeft === 0;
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  async #tick(onFault?: (fault: Fault) => void): Promise<void> {
    const { world, intervalMs, read, write } = this.#parts;
    // The store's later faults are told by the uploads.
    const found = this.#isWritten ? await read().then(textOf, ignoreFault) : null;
    if (found === this.#token) this.#readsLeft = Math.max(0, this.#readsLeft - 1);
    else {
      // A node that is only cut off gets its own cluster's mark: it deletes nothing meanwhile, but has no twin.
      this.#doubt(found === this.#mark ? null : found);
      const written = write(Buffer.from(this.#token)).then(read);
      written.catch((fault: Fault) => this.#timer && onFault?.(fault));
      this.#isWritten = (await written.then(textOf, ignoreFault)) === this.#token;
    }
    void this.#markAbsent();
    if (this.#timer !== null) this.#timer = world.setTimer(intervalMs, () => void this.#tick());
  }

  /** Beside the ticks, which a slow listing must not hold up. */
  async #markAbsent(): Promise<void> {
    if (this.#isMarking) return;
    this.#isMarking = true;
    await this.#parts.markAbsent(Buffer.from(this.#mark)).catch(ignoreFault);
    this.#isMarking = false;
  }

  /** `found`: what stood in the token's place; null: not known. */
  #doubt(found: string | null): void {
    // Once may be a late write of the former process. A twin may pause for a restart, so it is remembered for long.
    const isTwin = found !== null && found === this.#other;
    this.#readsLeft = Math.max(this.#readsLeft, isTwin ? readsMin.afterTwin : readsMin.usually);
    this.#other = found ?? this.#other;
    if (isTwin) this.#parts.onTwin();
  }
}

const textOf = (bytes: Uint8Array): string => Buffer.from(bytes).toString("latin1");

function ignoreFault(error: unknown): null {
  if (error instanceof Fault) return null;
  throw error;
}
