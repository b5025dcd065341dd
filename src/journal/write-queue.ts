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
  readonly #fifos = new Map<ReplicaLog, Fifo>();
  #bytes = 0;

  /** Bytes that wait; what a flush took no longer counts. */
  get bytes(): number {
    return this.#bytes;
  }

  get empty(): boolean {
    return this.#fifos.size === 0;
  }

  holds(log: ReplicaLog): boolean {
    return this.#fifos.has(log);
  }

  push(write: QueuedWrite): void {
    let fifo = this.#fifos.get(write.log);
    if (fifo === undefined) this.#fifos.set(write.log, (fifo = new Fifo()));
    fifo.push(write);
    this.#bytes += write.bytes;
  }

  /** Takes a prefix of each FIFO, at least one write, beyond it at most bytesMax. */
  take(bytesMax: number): QueuedWrite[] {
    const taken: QueuedWrite[] = [];
    let bytes = 0;
    for (const [log, fifo] of this.#fifos) {
      const next = fifo.peek()!;
      if (taken.length > 0 && bytes + next.bytes > bytesMax) break;
      fifo.shift();
      taken.push(next);
      bytes += next.bytes;
      // A Map visits what is added while it is walked: the replica goes to the end of the round.
      this.#fifos.delete(log);
      if (fifo.peek() !== undefined) this.#fifos.set(log, fifo);
    }
    this.#bytes -= bytes;
    return taken;
  }

  /** Takes everything that one replica queued. */
  takeAllOf(log: ReplicaLog): QueuedWrite[] {
    const fifo = this.#fifos.get(log);
    if (fifo === undefined) return [];
    this.#fifos.delete(log);
    const taken = fifo.rest();
    for (const write of taken) this.#bytes -= write.bytes;
    return taken;
  }

  someOf(log: ReplicaLog, holds: (write: QueuedWrite) => boolean): boolean {
    return this.#fifos.get(log)?.rest().some(holds) ?? false;
  }

  logs(): ReplicaLog[] {
    return [...this.#fifos.keys()];
  }
}

/** An array with a moving head: shift() without moving what is left. */
class Fifo {
  readonly #writes: QueuedWrite[] = [];
  #head = 0;

  push(write: QueuedWrite): void {
    this.#writes.push(write);
  }

  peek(): QueuedWrite | undefined {
    return this.#writes[this.#head];
  }

  shift(): void {
    this.#head++;
    if (this.#head < 1_024 || this.#head * 2 < this.#writes.length) return;
    this.#writes.splice(0, this.#head);
    this.#head = 0;
  }

  rest(): QueuedWrite[] {
    return this.#writes.slice(this.#head);
  }
}
