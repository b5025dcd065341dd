// The write queue: one FIFO a replica, flushed round-robin (group commit).
//
//   r0  [w][w][w][w]...        a flush takes one write of each replica in turn until it is full,
//   r3  [w]                    so that a hot replica does not starve the others
//   r7  [w][w]                 and every flush takes a prefix of each FIFO
//
// Promise: order per replica is kept; the bytes queued and under way are bounded; a failed write takes what stands
// behind it in its FIFO along (its index would leave a hole). Left to others: what a write says (queued-write.ts),
// frames.

import type { QueuedWrite } from "./queued-write.ts";
import type { ReplicaLog } from "./replica-log.ts";

export class WriteQueue {
  /** Insertion order is the round. */
  readonly #fifos = new Map<ReplicaLog, QueuedWrite[]>();
  #bytes = 0;

  /** Bytes that wait; what a flush took no longer counts. */
  get bytes(): number {
    return this.#bytes;
  }

  get empty(): boolean {
    return this.#fifos.size === 0;
  }

  get byLog(): ReadonlyMap<ReplicaLog, readonly QueuedWrite[]> {
    return this.#fifos;
  }

  push(write: QueuedWrite): void {
    let fifo = this.#fifos.get(write.log);
    if (fifo === undefined) this.#fifos.set(write.log, (fifo = []));
    fifo.push(write);
    this.#bytes += write.bytes;
  }

  /** Takes a prefix of each FIFO, at least one write, beyond it at most bytesMax. */
  take(bytesMax: number): QueuedWrite[] {
    const taken: QueuedWrite[] = [];
    let bytes = 0;
    for (const [log, fifo] of this.#fifos) {
      const next = fifo[0];
      if (taken.length > 0 && bytes + next.bytes > bytesMax) break;
      fifo.shift();
      taken.push(next);
      bytes += next.bytes;
      // A Map visits what is added while it is walked: the replica goes to the end of the round.
      this.#fifos.delete(log);
      if (fifo.length > 0) this.#fifos.set(log, fifo);
    }
    this.#bytes -= bytes;
    return taken;
  }

  /** Takes everything that one replica queued. */
  takeAllOf(log: ReplicaLog): QueuedWrite[] {
    const taken = this.#fifos.get(log) ?? [];
    this.#fifos.delete(log);
    for (const write of taken) this.#bytes -= write.bytes;
    return taken;
  }
}
