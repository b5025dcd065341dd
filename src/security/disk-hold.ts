// Whether this node has missed a change of the metadata because its disk takes none. It would never hear of it, and would go on
// with old partition counts, configs and keys. So its doors send callers away, as they do at a node that was removed.
//
// Promise: a bad disk alone sends nobody away; a hold begins within four seconds of the missed change, and lasts until the node
// has caught up.

import type { Timer, World } from "../world.ts";

const lookMs = 1_000;

/** As the broker's ClusterVerbs. */
interface Cluster {
  mayFallBehind(): boolean;
  catchUp(): Promise<{ readonly ok: boolean }>;
}

export class DiskHold {
  readonly #world: World;
  readonly #cluster: Cluster;
  readonly #listeners: ((isOn: boolean) => void)[] = [];
  #isOn = false;
  /** null: closed. */
  #timer: Timer | null;

  constructor(world: World, cluster: Cluster) {
    this.#world = world;
    this.#cluster = cluster;
    this.#timer = this.#lookLater();
  }

  get isOn(): boolean {
    return this.#isOn;
  }

  onChange(listener: (isOn: boolean) => void): void {
    this.#listeners.push(listener);
  }

  close(): void {
    this.#timer?.cancel();
    this.#timer = null;
  }

  #lookLater(): Timer {
    return this.#world.setTimer(lookMs, () => void this.#look());
  }

  async #look(): Promise<void> {
    const isSuspect = () => this.#isOn || this.#cluster.mayFallBehind();
    const isOn = isSuspect() && !(await this.#cluster.catchUp()).ok && isSuspect();
    if (this.#timer === null) return;
    this.#timer = this.#lookLater();
    if (isOn === this.#isOn) return;
    this.#isOn = isOn;
    for (const listener of this.#listeners) listener(isOn);
  }
}
