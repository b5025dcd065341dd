// Nine whole nodes in three regions, of which one is lost.

import { expect, setDefaultTimeout, test } from "bun:test";

import { idsOf } from "../../src/cluster/layout.ts";
import { placesAt } from "./controller/clients.ts";
import { formed } from "./controller/formed.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

setDefaultTimeout(120_000);

function nine(site: Site) {
  site.hasRegions = true;
  const cluster = formed(site, 9, [1, 2, 3]);
  const within = (name: string) => site.machines.filter(({ region }) => region === name);
  /** As us knows it. */
  const state = () => cluster.node(2).broker!.controller.state;
  const regionsOf = (nodeIds: readonly number[]) =>
    nodeIds.map((nodeId) => state().nodes.get(nodeId)!.region!).sort();
  site.await(cluster.write(1));
  return { ...cluster, within, state, regionsOf };
}

test("the metadata goes on when a region burns just before a long cut of another one ends", () => {
  using site = new Site(1);
  const { node, within, state, regionsOf } = nine(site);
  site.network.cutOff("eu");
  // An election, 30 s of silence, and the reconciler's next look within 5 s.
  site.run(37_000);
  expect(regionsOf(state().controllerVoters)).toEqual(["ap", "ap", "eu", "us", "us"]);
  for (const machine of within("ap")) machine.kill();
  site.network.heal();
  site.run(5_000);
  const command = { kind: "pauseRebalance", paused: false } as const;
  expect(site.await(node(1).broker!.controller.submit(command))).toMatchObject({ ok: true });
});

test("a burned region is drained, replaced by empty nodes and undrained, as docs/regions.md says", () => {
  using site = new Site(1);
  const { node, within, state, regionsOf, check } = nine(site);
  const { cluster } = node(2).broker!;
  const lost = within("ap").map((machine) => ({ machine, nodeId: machine.nodeId }));
  const voters = () => regionsOf(idsOf(state().topic("t")!.assignments[0]));
  const settle = (mode: "drain" | "none", holds: () => boolean): void => {
    for (const { nodeId } of lost) site.await(cluster.setMaintenance(nodeId, mode));
    demand(site, mode, () => state().unsettled === 0 && holds());
  };
  const warnings = () => node(2).broker!.warnings().join();
  for (const { machine } of lost) machine.replaceFolder(null);
  site.run(3_000);
  settle("drain", () => !voters().includes("ap"));
  expect(warnings()).toStartWith("The metadata does not survive the loss of");
  for (const { machine, nodeId } of lost) {
    machine.address += 100;
    machine.replaces = nodeId;
    machine.pointAtOthers();
    machine.start();
  }
  demand(site, "they are back", () => site.brokers.length === 9);
  settle("none", () => voters().join() === "ap,eu,us" && warnings() === "");
  check();
});

test("a topic that is made during a cut takes writes, and keeps them when that region comes back empty", () => {
  using site = new Site(1);
  const { node, within, state, regionsOf, check, write } = nine(site);
  const lost = within("ap").map((machine) => ({ machine, nodeId: machine.nodeId }));
  site.network.cutOff("ap");
  site.run(35_000);
  const factors = [1, 2, 3, 5];
  for (const replicationFactor of factors) {
    const wish = { name: `of-${replicationFactor}`, partitions: 2, replicationFactor };
    expect(site.await(node(2).broker!.topics.create(wish))).toHaveProperty("topicId");
  }
  const inAp = (factor: number) =>
    regionsOf(idsOf(state().topic(`of-${factor}`)!.assignments[0])).filter((it) => it === "ap");
  expect(factors.map((factor) => inAp(factor).length)).toEqual([0, 0, 1, 1]);
  for (const place of placesAt(node(2).broker!))
    expect(site.await(write(2, place))).toHaveProperty("offset");
  for (const { machine } of lost) machine.replaceFolder(null);
  site.network.heal();
  for (const { machine, nodeId } of lost) {
    machine.replaces = nodeId;
    machine.pointAtOthers();
    machine.start();
  }
  demand(site, "they are back", () => site.brokers.length === 9 && state().unsettled === 0);
  check();
});
