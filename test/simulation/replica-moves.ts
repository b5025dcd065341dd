// Moves of replicas, as a fault for the simulations of whole brokers.
//
// Promise: nothing is drawn in a cluster without a spare node, so its seeds keep their meaning. Left to others: the faults
// that meet a move on its way.

import { offsetsTopic, shareStateTopic, transactionsTopic } from "../../src/broker/coordinators.ts";
import type { BrokerCluster } from "../broker/broker-cluster.ts";
import { Violation } from "./cluster/violation.ts";

const factor = 3;

/** Two times in three, sends each partition in use to drawn nodes, and does not wait until it is there. Coordinators' logs are cut
 *  first, so that their new replicas begin from a snapshot. All nodes must run. */
export async function perhapsMoveReplicas({ nodes, world }: BrokerCluster): Promise<void> {
  if (nodes.length <= factor || world.below(3) === 0) return;
  for (const node of nodes)
    for (const name of [offsetsTopic, transactionsTopic, shareStateTopic]) await node.cutLogs(name);
  const { cluster, controller } = nodes[world.below(nodes.length)].broker;
  const led = nodes.flatMap(({ host }) => Array.from(host.led()));
  const wanted = led.flatMap(({ logId, highWatermark }) => {
    const [topicId, partition] = logId.split("/");
    const topic = controller.state.topicById(topicId)?.name;
    if (topic === undefined || highWatermark === 0) return [];
    const left = nodes.map(({ nodeId }) => nodeId);
    const draw = (): number => left.splice(world.below(left.length), 1)[0];
    return { topic, partition: Number(partition), nodes: Array.from({ length: factor }, draw) };
  });
  await cluster.reassign(wanted);
}

/** Throws if a move is still under way. */
export async function checkMovesEnded(cluster: BrokerCluster): Promise<void> {
  const moving = await cluster.broker(1).cluster.reassignments();
  if (moving.length > 0) throw new Violation("moves end", JSON.stringify(moving));
}
