// Which peers reach more nodes than this one, as their heartbeats tell. Calls are not relayed, so a leader at one end of a broken
// link cannot serve the other end, and a better connected one can.
//
//   1 --- 2 --- 3        nodes 1 and 3 reach one peer, node 2 reaches two
//
// Promise: pure, told the time. Counts order the nodes, so leaderships that follow them never go in a circle; a dead node lowers
// all counts alike. A peer that tells no count is neither better nor worse. Left to others: handing over (leaderships.ts).

import type { PeerView } from "../consensus/liveness/failure-detector.ts";

export class Connectivity {
  readonly #steadyMs: number;
  /** By node id: since when it has reached more nodes at every observation, monotonic ms. */
  #betterSince = new Map<number, number>();
  #better = new Set<number>();
  #worse = new Set<number>();

  constructor(steadyMs: number) {
    this.#steadyMs = steadyMs;
  }

  /** Node ids of the peers that can lead, and have reached more nodes for steadyMs. */
  get better(): ReadonlySet<number> {
    return this.#better;
  }

  /** Node ids of the peers that reach fewer nodes now. */
  get worse(): ReadonlySet<number> {
    return this.#worse;
  }

  /** Cost: O(peers). */
  observe(peers: readonly PeerView[], nowMs: number): void {
    const reached = peers.filter(({ hearsUs }) => hearsUs);
    const known = this.#betterSince;
    this.#betterSince = new Map();
    this.#better = new Set();
    this.#worse = new Set();
    for (const { nodeId, healthy, reachedCount = reached.length } of reached) {
      if (reachedCount < reached.length) this.#worse.add(nodeId);
      if (reachedCount <= reached.length || !healthy) continue;
      const since = known.get(nodeId) ?? nowMs;
      this.#betterSince.set(nodeId, since);
      if (nowMs - since >= this.#steadyMs) this.#better.add(nodeId);
    }
  }
}
