// Whether this node has missed a change of the metadata because its disk takes none. It would never hear of it, and would go on
// with old partition counts, configs and keys. So its doors send callers away, as they do at a node that was removed.
//
// Promise: a bad disk alone sends nobody away; a hold begins within four seconds of the missed change, and lasts until the node
// has caught up. The other nodes are told, so that they send no Kafka client to a closed port, and drive its subscriptions.

import type { Calls } from "../transport/calls.ts";
import type { Timer, World } from "../world.ts";

const verb = "held";
const lookMs = 1_000;
/** A held node says so after each look, which waits three seconds for the metadata. */
const believedMs = 10_000;

export interface DiskHoldParts {
  readonly world: World;
  readonly calls: Calls;
  readonly nodeId: number;
  /** As the broker's ClusterVerbs. */
  readonly cluster: {
    mayFallBehind(): boolean;
    catchUp(): Promise<{ readonly ok: boolean }>;
    nodes(): readonly { readonly nodeId: number }[];
  };
  readonly onChange: (isOn: boolean) => void;
}

export class DiskHold {
  readonly #parts: DiskHoldParts;
  /** Of other nodes: until when they count as held, monotonic ms. */
  readonly #heldUntil = new Map<number, number>();
  #isOn = false;
  /** null: closed. */
  #timer: Timer | null;

  constructor(parts: DiskHoldParts) {
    this.#parts = parts;
    this.#timer = this.#lookLater();
    parts.calls.serve(verb, ({ from, head }) => {
      this.#heldUntil.set(from, head === true ? parts.world.monotonic() + believedMs : 0);
      return Promise.resolve({ head: null });
    });
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  /** Of another node as it said last. */
  holds(nodeId: number): boolean {
    if (nodeId === this.#parts.nodeId) return this.#isOn;
    const until = this.#heldUntil.get(nodeId);
    return until !== undefined && this.#parts.world.monotonic() < until;
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #lookLater(): Timer {
    return this.#parts.world.setTimer(lookMs, () => void this.#look());
  }

  async #look(): Promise<void> {
    const { cluster, onChange } = this.#parts;
    const wasOn = this.#isOn;
    const isSuspect = () => wasOn || cluster.mayFallBehind();
    const isOn = isSuspect() && !(await cluster.catchUp()).ok && isSuspect();
    if (this.#timer === null) return;
    this.#timer = this.#lookLater();
    this.#isOn = isOn;
    if (isOn !== wasOn) onChange(isOn);
    if (isOn || wasOn) this.#tellOthers();
  }

  #tellOthers(): void {
    const { cluster, calls, nodeId } = this.#parts;
    for (const { nodeId: to } of cluster.nodes())
      if (to !== nodeId)
        calls.call({ to, verb, head: this.#isOn, timeoutMs: believedMs }).catch(() => null);
  }
}
