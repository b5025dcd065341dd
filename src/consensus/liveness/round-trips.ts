// Round-trip times between nodes, measured by heartbeats, and the timeouts that follow from them.
//
//   here   heartbeat 7 ---------------------------------> its echo arrives       trip = time between both - held
//   peer               \-> heard ... held ... heartbeat -/                       (as RTCP does: RFC 3550, 6.4.1)
//
// A trip is the least of the recent samples, because queues and pauses only add to it. Nodes tell each other their trips, so
// each knows all of them. Promise: pure, no clocks are compared; a silent node keeps its last trips. Left to others: taking the
// samples (failure-detector.ts).

/** About five seconds of heartbeats. */
const samplesKept = 32;
/** A longer trip is a fault, and stretches no timeout further. */
const tripMsMax = 1_500;
/** Trips that differ by less than this are as good as equal. */
export const nearMs = 10;
/** The longest trip that is not clearly longer than this one, ms. Wide, so that all nodes come to the same verdict. */
export const withMargin = (tripMs: number): number => 1.3 * tripMs + nearMs;

/** [node id, ms] */
export type Trip = readonly [nodeId: number, tripMs: number];

/** What the rest of the node may ask. Answers are ms; 0 from a node to itself; null: not measured yet. */
export interface TripTimes {
  tripMs(nodeId: number): number | null;
  /** As `from` has measured it, else as `to` has. */
  tripBetween(from: number, to: number): number | null;
}

export class RoundTrips {
  readonly #samples = new Map<number, number[]>();
  readonly #own = new Map<number, number>();
  readonly #told = new Map<number, ReadonlyMap<number, number>>();

  /** From this node to its peers. */
  get own(): ReadonlyMap<number, number> {
    return this.#own;
  }

  /** As that peer has told them. */
  of(nodeId: number): ReadonlyMap<number, number> | undefined {
    return this.#told.get(nodeId);
  }

  sampled(nodeId: number, ms: number): void {
    const samples = this.#samples.get(nodeId) ?? [];
    if (samples.push(Math.max(0, ms)) > samplesKept) samples.shift();
    this.#samples.set(nodeId, samples);
    this.#own.set(nodeId, Math.round(Math.min(...samples) * 10) / 10);
  }

  told(nodeId: number, trips: readonly Trip[]): void {
    this.#told.set(nodeId, new Map(trips));
  }

  /** The node has left the cluster. */
  forget(nodeId: number): void {
    for (const table of [this.#samples, this.#own, this.#told]) table.delete(nodeId);
  }
}

/** Each is so many trips, and no less than what near nodes need. */
const timeouts = {
  /** Until a node is taken for gone. Outlives the pauses of 450 ms that virtual machines make, with two heartbeats to spare. */
  silence: { msMin: 1_000, trips: 5 },
  /** Between a log's candidates: the first one's request for votes must arrive before the second begins, or votes split. */
  candidateStep: { msMin: 150, trips: 1.5 },
  /** Raft's tick: an election timeout is 10 to 20 of them. */
  tick: { msMin: 100, trips: 0.5 },
} as const;

export function timeoutMs(name: keyof typeof timeouts, tripMs = 0): number {
  const { msMin, trips } = timeouts[name];
  return Math.max(msMin, trips * Math.min(tripMs, tripMsMax));
}
