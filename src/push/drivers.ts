// Which subscriptions this node drives: those for which it ranks first among the nodes that it reaches (rendezvous hashing).
//
// Promise: nothing is written or agreed on. When a node comes or goes only its own share moves. While two nodes disagree both
// may drive, which leases make harmless.

import { createHash } from "node:crypto";
import { pause } from "../world.ts";
import { Driver, type DriverParts } from "./driver.ts";
import { History } from "./history.ts";
import type { SubscriptionTable } from "./subscription.ts";

const lookMs = 500;

export class Drivers {
  readonly #parts: DriverParts;
  readonly #nodeId: number;
  readonly #running = new Map<string, Driver>();
  /** Of those that were stopped and have requests under way. */
  readonly #ending = new Map<string, Promise<void>>();
  /** Of the subscriptions of this node, paused ones too, with the topics whose records a target's answer may quote there. */
  readonly #histories = new Map<string, { history: History; topics: readonly string[] }>();
  #table: SubscriptionTable | null = null;
  #nodes: readonly number[];
  #isClosed = false;

  constructor(parts: DriverParts) {
    this.#parts = parts;
    this.#nodeId = parts.broker.status().nodeId;
    this.#nodes = this.#reached();
  }

  /** The node that drives it, as this one sees the cluster. */
  nodeOf(name: string): number {
    const rank = (node: number) =>
      createHash("sha256").update(`${node} ${name}`).digest().readUInt32BE();
    return this.#nodes.reduce((best, node) => (rank(node) > rank(best) ? node : best));
  }

  /** Of the whole cluster, as far as this node has heard. */
  get active() {
    return [...(this.#table?.byName.values() ?? [])].filter(({ state }) => state === "active");
  }

  /** With `topics`, none that may quote a record of another: the door shows it to whoever may read these, and this node may not
   *  have heard that the name has changed hands. */
  historyOf(name: string, topics?: readonly string[]): History | undefined {
    const kept = this.#histories.get(name);
    return kept?.topics.every((one) => topics?.includes(one) ?? true) ? kept.history : undefined;
  }

  /** Names of those that fail, each with for how long, ms. */
  failing(): (readonly [string, number])[] {
    const now = this.#parts.world.now();
    return [...this.#running.keys()].flatMap((name) => {
      const ms = this.historyOf(name)?.failingMs(now) ?? null;
      return ms === null ? [] : [[name, Math.max(0, ms)] as const];
    });
  }

  /** Cost: of the names that have changed. */
  follow(table: SubscriptionTable): void {
    // A log that was read anew does not tell what it no longer has.
    const gone = table === this.#table ? [] : [...this.#histories.keys()];
    this.#table = table;
    for (const name of [...gone, ...table.changed]) this.#place(name);
    table.changed.clear();
  }

  async watchNodes(signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const nodes = this.#reached();
      if (nodes.join() !== this.#nodes.join()) {
        this.#nodes = nodes;
        for (const name of this.#table?.byName.keys() ?? []) this.#place(name);
      }
      await pause(this.#parts.world, lookMs, signal);
    }
  }

  /** Resolves when the requests under way have ended, and the rest is handed back. */
  async close(): Promise<void> {
    this.#isClosed = true;
    for (const name of this.#running.keys()) this.#stop(name);
    await Promise.all(this.#ending.values());
  }

  #reached(): readonly number[] {
    const { broker, security } = this.#parts;
    // A held node is heard, but lacks new topics and subscriptions, and lets no owner read.
    const isHeld = (nodeId: number): boolean => security.diskHold?.holds(nodeId) === true;
    // A stranded one reaches few leaders, and those who do not hear it may leave its share to this node.
    const stranded = broker.cluster.strandedPeers();
    const nodes = broker.cluster
      .nodes()
      .filter(
        ({ nodeId, state }) => state === "up" && !isHeld(nodeId) && !stranded.includes(nodeId),
      );
    const staying = nodes.filter(({ maintenance }) => maintenance === "none");
    const ids = (staying.length > 0 ? staying : nodes).map(({ nodeId }) => nodeId);
    return ids.length > 0 ? ids : [this.#nodeId];
  }

  #place(name: string): void {
    const stored = this.#table?.byName.get(name);
    const own = !this.#isClosed && stored && this.nodeOf(name) === this.#nodeId ? stored : null;
    if (this.#running.get(name)?.subscription === own) return;
    this.#stop(name);
    if (own === null) return void this.#histories.delete(name);
    const { topics } = own.settings;
    const history = this.historyOf(name, topics) ?? new History();
    this.#histories.set(name, { history, topics });
    if (own.state !== "active") return;
    const after = this.#ending.get(name);
    this.#running.set(name, new Driver(this.#parts, own, { history, after }));
  }

  #stop(name: string): void {
    const driver = this.#running.get(name);
    if (driver === undefined) return;
    this.#running.delete(name);
    driver.stop();
    this.#ending.set(name, driver.done);
    void driver.done.then(
      () => this.#ending.get(name) === driver.done && this.#ending.delete(name),
    );
  }
}
