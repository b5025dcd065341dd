// How many bytes of a lane may be unacknowledged: 1 MiB toward a near peer, and toward a far one what its link carries in a few trips.
//
// Promise: pure, told the time; between limits.laneWindowBytes and laneWindowBytesMax. Left to others: congestion (TCP).

import { limits } from "../limits.ts";

/** Above the 20 ms for which a peer may hold an acknowledgement back. */
const farMs = 25;
/** Behind a lost packet nothing is acknowledged for two or three trips: with two, a lossy link's window would never grow. */
const tripsInWindow = 4;

export class LaneWindow {
  #bytes: number = limits.laneWindowBytes;
  /** The least time that an acknowledgement has taken on this connection. */
  #tripMs = Infinity;
  #round = { beganAt: -Infinity, total: 0 };

  get bytes(): number {
    return this.#bytes;
  }

  get isFar(): boolean {
    return this.#tripMs >= farMs && this.#tripMs < Infinity;
  }

  /** The peer is far, and bytes that wait for so long were lost on the way, or stand in a queue. */
  isOverdue(waitingMs: number): boolean {
    return this.isFar && waitingMs > 2 * this.#tripMs;
  }

  /** The peer has taken `total` bytes of the lane, the last of which left at `sentAt`. */
  acked(total: number, { sentAt, now }: { readonly sentAt: number; readonly now: number }): void {
    this.#tripMs = Math.min(this.#tripMs, now - sentAt);
    const elapsedMs = now - this.#round.beganAt;
    if (elapsedMs < 2 * Math.max(this.#tripMs, farMs)) return;
    const perTrip = ((total - this.#round.total) * this.#tripMs) / elapsedMs;
    this.#round = { beganAt: now, total };
    const wanted = this.isFar ? Math.max(tripsInWindow * perTrip, 0.9 * this.#bytes) : 0;
    this.#bytes = Math.min(Math.max(wanted, limits.laneWindowBytes), limits.laneWindowBytesMax);
  }
}
