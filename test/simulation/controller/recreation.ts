// An episode in which a topic is deleted and made again while nodes are cut off, perhaps in the middle of a move.
//
//   bun test/simulation/controller-run.ts --episodes recreate
//
// Promise: once the new topic is there, what any node acknowledges under its name is in it. The ledger checks that.

import type { LocalBroker } from "../../../src/broker/local-broker.ts";
import { batchOf } from "../../broker/batches.ts";
import type { Stream } from "../../world/random.ts";
import type { Place } from "./ledger.ts";
import type { Scene } from "./operator.ts";

export function recreate(scene: Scene, random: Stream): void {
  const { site, clients } = scene;
  // The clients must not learn of the former topic: their records would be missed.
  clients.pauseMs = null;
  const topic = `again-${Math.floor(site.time.now)}`;
  const nodes = site.machines.map(({ nodeId }) => nodeId);
  const someNodes = () => random.some(nodes, random.pick([1, 2, 3, 3]));
  const leader = site.brokers.find(({ controller }) => controller.leads);
  if (leader === undefined) return;
  const leaderId = leader.controller.replica.identity.nodeId;
  const others = site.machines.filter(({ nodeId }) => nodeId !== leaderId);
  const cut = random.some(others, Math.max(1, others.length >> 1)).map(({ nodeId }) => nodeId);
  const rest = nodes.filter((nodeId) => !cut.includes(nodeId));
  const create = (on: readonly number[]) =>
    site.await(leader.topics.create({ name: topic, replicas: [on] }));
  // Mostly those that will be cut off are its majority.
  const first = random.chance(0.7) ? [...cut, ...random.some(rest, cut.length - 1)] : someNodes();
  create(first);
  site.run(200);
  if (random.chance(0.5)) {
    site.await(leader.cluster.reassign([{ topic, partition: 0, nodes: someNodes() }]));
    site.run(random.below(random.pick([20, 200])));
  }

  site.trace(`${cut.join()} cut off, ${topic} on ${first.join()} is deleted`);
  for (const nodeId of cut) site.network.isolate(nodeId, random.chance(0.7) ? rest : [leaderId]);
  site.await(leader.topics.delete(topic));
  const made = create([leaderId]);
  site.trace(`${topic} is made again: ${made !== null && "ok" in made ? made.code : "yes"}`);
  if (made === null || "ok" in made) return;

  if (random.chance(0.5)) {
    // One that may have confirmed comes back among those that know nothing.
    const machine = random.pick(others);
    machine.kill();
    site.network.heal();
    const apart = [...cut, machine.nodeId];
    for (const nodeId of apart)
      site.network.isolate(
        nodeId,
        rest.filter((one) => !apart.includes(one)),
      );
    machine.start();
    site.run(5_000);
  }
  const place = { topic, topicId: made.topicId, partition: 0 };
  site.await(Promise.all(site.brokers.map((broker) => writeByName(scene, broker, place))));
}

/** The clients name the topic's id too, and so are never answered from the former one. */
async function writeByName({ site, ledger }: Scene, broker: LocalBroker, place: Place) {
  const [value, sentAt] = [`through node ${broker.status().nodeId}`, site.time.now];
  const appends = [{ topic: place.topic, partition: place.partition, batch: batchOf(value) }];
  const request = { acks: "all", timeoutMs: 4_000, trusted: false, appends } as const;
  const [outcome] = await broker.records.produce(request);
  if (!outcome.ok) return;
  const { baseOffset: offset, leaderEpoch: term } = outcome;
  ledger.receipts.push({ ...place, value, offset, term, sentAt });
}
