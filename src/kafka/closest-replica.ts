// Consumers read from the replica next to them (KIP-392): a client's `client.rack` is a region, or "region/zone".
//
//   consumer in b --fetch--> leader in a      "read it from node 2"; no records
//            \--fetch--> node 2, in b         up to its own high watermark; what lies beyond is not there yet
//
// Promise: the leader alone sends consumers away, and only to a replica or learner less than a second behind; a follower
// serves those of its own region until it lags (KAFKA-14372), others hear who leads.
// Left to others: reading a follower's log (the broker's consistency "local").

import type { Broker } from "../broker/broker.ts";
import { distance } from "../cluster/regions.ts";
import type { World } from "../world.ts";
import type { Addresses } from "./addresses.ts";
import type { Place } from "./records.ts";

/** How old the table of regions may be, ms: making it looks at every partition. */
const regionsMs = 1_000;

export class ClosestReplica {
  readonly #broker: Broker;
  readonly #world: World;
  readonly #addresses: Addresses;
  #regions: ReadonlyMap<number, string | null> = new Map();
  #readAt = -Infinity;

  constructor(broker: Broker, world: World, addresses: Addresses) {
    this.#broker = broker;
    this.#world = world;
    this.#addresses = addresses;
  }

  /** The node that a consumer of this region shall ask instead of this one, which leads; null: none. */
  elsewhere(rack: string, { topic, partition }: Place): number | null {
    const { nodeId: own, isClosed } = this.#addresses;
    const away = (nodeId: number) => distance(rack, this.#labelOf(nodeId));
    let best = own;
    for (const nodeId of this.#broker.cluster.freshReplicas(topic, partition))
      if (away(nodeId) < away(best) && !isClosed(nodeId)) best = nodeId;
    return best === own ? null : best;
  }

  /** null: this node is no follower in the consumer's region. */
  followerState(rack: string, { topic, partition }: Place): "serving" | "lagging" | null {
    return distance(rack, this.#labelOf(this.#addresses.nodeId)) === 2
      ? null
      : this.#broker.cluster.followerState(topic, partition);
  }

  #labelOf(nodeId: number): string | null {
    const now = this.#world.monotonic();
    if (now - this.#readAt >= regionsMs) {
      this.#readAt = now;
      const nodes = this.#broker.cluster.nodes();
      this.#regions = new Map(nodes.map((node) => [node.nodeId, node.region]));
    }
    return this.#regions.get(nodeId) ?? null;
  }
}
