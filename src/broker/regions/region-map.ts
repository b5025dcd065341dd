// Which region each node is in, by the cluster's metadata. Cost: a look-up; the table is made anew after a change.

import type { Controller } from "../../cluster/controller.ts";
import { regionOf } from "../../cluster/regions.ts";

export class RegionMap {
  readonly #controller: Controller;
  readonly #nodeId: number;
  #table: { readonly byNode: ReadonlyMap<number, string>; readonly count: number } | null = null;

  constructor(controller: Controller, nodeId: number) {
    this.#controller = controller;
    this.#nodeId = nodeId;
    controller.onChange(() => void (this.#table = null));
  }

  /** null: this node has none. */
  get own(): string | null {
    return this.of(this.#nodeId);
  }

  /** This node has a region, and some node has another one. */
  get areSeveral(): boolean {
    return this.#current.count > 1 && this.own !== null;
  }

  of(nodeId: number): string | null {
    return this.#current.byNode.get(nodeId) ?? null;
  }

  get #current() {
    if (this.#table !== null) return this.#table;
    const byNode = new Map<number, string>();
    for (const { nodeId, region } of this.#controller.state.nodes.values())
      if (region !== null) byNode.set(nodeId, regionOf(region)!);
    return (this.#table = { byNode, count: new Set(byNode.values()).size });
  }
}
