// When a consumer must be made to ask for Metadata. kafkajs keeps the leader -1 for five minutes, unless a fetch is refused.
//
// Promise: once for each connection and each return of a node that some partition needed, be it from a stop or from a closed port.
// Which partition, and whether the client reads it, is not looked at: it may have had its Metadata from any node.

import type { Broker } from "../broker/broker.ts";
import type { World } from "../world.ts";
import type { Addresses } from "./addresses.ts";

/** Between two looks at the nodes, ms. */
const lookMs = 250;
/** By then the other nodes have seen the return too, ms. */
const settleMs = 2_000;

export class ReturnedPartitions {
  readonly #broker: Broker;
  readonly #world: World;
  readonly #addresses: Addresses;
  #away: readonly number[] = [];
  /** Monotonic ms, as are the next two. */
  #lookedAt = -Infinity;
  #dueAt = -Infinity;
  readonly #askedAt = new WeakMap<object, number>();

  constructor(broker: Broker, world: World, addresses: Addresses) {
    this.#broker = broker;
    this.#world = world;
    this.#addresses = addresses;
  }

  /** Whether one may have returned since the last call for this connection. */
  areNewTo(connection: object): boolean {
    const now = this.#world.monotonic();
    if (now - this.#lookedAt >= lookMs) this.#look(now);
    const before = this.#askedAt.get(connection) ?? now;
    this.#askedAt.set(connection, now);
    return before < this.#dueAt && this.#dueAt <= now;
  }

  #look(now: number): void {
    const { cluster } = this.#broker;
    const { isClosed } = this.#addresses;
    const isBack = (nodeId: number) => cluster.reaches(nodeId) && !isClosed(nodeId);
    if (this.#away.some(isBack) && cluster.needs(this.#away)) this.#dueAt = now + settleMs;
    this.#away = cluster
      .nodes()
      .flatMap(({ nodeId, state }) => (state === "down" || isClosed(nodeId) ? nodeId : []));
    this.#lookedAt = now;
  }
}
