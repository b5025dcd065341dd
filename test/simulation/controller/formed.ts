// A small cluster for tests that lose nodes by a script, and recover.

import { expect } from "bun:test";

import { Clients, placesAt } from "./clients.ts";
import { Ledger } from "./ledger.ts";
import type { Machine } from "./machine.ts";
import { heal } from "./operator.ts";
import type { Site } from "./site.ts";
import { demand } from "./upkeep.ts";

export const topicId = "a54f83bb-83ec-4c72-8f14-2c369426db7c";

/** So many nodes, and a topic "t" of one partition. Nodes above 5 are the metadata's learners. The ledger is told of no loss
 *  but by the test. */
export function formed(site: Site, nodes: number, replicas: number[]) {
  const ledger = new Ledger(site);
  const clients = new Clients(site, ledger);
  const node = (nodeId: number): Machine => site.machines[nodeId - 1];
  const fiveVote = () => node(1).broker!.controller.state.controllerVoters.length === 5;
  while (site.machines.length < nodes) {
    if (site.machines.length === 5) demand(site, "the first five vote", fiveVote);
    const machine = site.add();
    demand(site, "it joins", () => machine.broker !== null);
  }
  site.run(2_000);
  // Not by topics.create(), which would wake the partition.
  const assignments = [replicas.map((nodeId) => ({ nodeId, incarnation: 1 }))];
  const topic = { name: "t", topicId, assignments, configs: {}, explicitFactor: true } as const;
  site.await(node(1).broker!.controller.submit({ kind: "createTopic", ...topic }));
  // A commit index reaches the disk only with a later entry.
  site.await(node(1).broker!.controller.submit({ kind: "pauseRebalance", paused: true }));
  site.run(100);
  const [place] = placesAt(node(1).broker!);
  return {
    node,
    ledger,
    clients,
    write: (nodeId: number, to = place) => clients.write(node(nodeId).broker!, to),
    move: (nodes: number[]): void => {
      const moved = site.await(node(1).broker!.cluster.reassign([{ ...place, nodes }]));
      expect(moved).toEqual([{ ok: true }]);
    },
    lose: (nodeIds: number[]): void => {
      for (const nodeId of nodeIds) node(nodeId).kill();
      site.run(6_000);
    },
    recover: (nodeId: number) => {
      const { cluster, controller } = node(nodeId).broker!;
      return cluster.recover(controller.state.clusterId!);
    },
    check: () => heal({ site, ledger, clients }, { mayRecover: false }),
  };
}
