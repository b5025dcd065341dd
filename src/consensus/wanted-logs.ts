// Tells the host's owner of replicas that peers speak to, and that are not open here (HostOptions.onWanted).

import type { World } from "../world.ts";
import { replicaOf } from "./identity.ts";

/** The owner hears of a log that is wanted here at most so often, and of so many at a time. */
const pauseMs = 1_000;
const wantedMax = 10_000;

interface WantedLogsParts {
  readonly world: World;
  readonly nodeId: number;
  readonly onWanted?: (logId: string, incarnation: number) => void;
}

export class WantedLogs {
  readonly #parts: WantedLogsParts;
  /** Monotonic ms, by log and incarnation. */
  readonly #toldAt = new Map<string, number>();

  constructor(parts: WantedLogsParts) {
    this.#parts = parts;
  }

  tell(logId: string, raftId: number): void {
    const { nodeId, incarnation } = replicaOf(raftId);
    if (nodeId !== this.#parts.nodeId) return;
    const now = this.#parts.world.monotonic();
    const key = `${logId} ${incarnation}`;
    if (now - (this.#toldAt.get(key) ?? -Infinity) < pauseMs) return;
    if (this.#toldAt.size >= wantedMax) this.#toldAt.clear();
    this.#toldAt.set(key, now);
    this.#parts.onWanted?.(logId, incarnation);
  }
}
