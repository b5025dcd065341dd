// Node 2 submits to the controller's leader, node 1, and does not hear what became of it.

import { expect, test } from "bun:test";
import type { Command } from "../../src/cluster/commands.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

async function open() {
  const cluster = await BrokerCluster.of(3, {
    settings: { "log.retention.check.interval.ms": "200" },
  });
  const controller = (nodeId: number) => cluster.node(nodeId).broker.controller;
  expect(controller(2).leaderId).toBe(1);
  return { cluster, world: cluster.world, network: cluster.network, controller };
}

const settings: Record<string, (topicId: string, turn: number) => Command> = {
  alterConfigs: (topicId, turn) => ({
    kind: "alterConfigs",
    topicId,
    changes: { "retention.ms": ["1000", "-1"][turn] },
  }),
  alterPlacement: (_, turn) => ({
    kind: "alterPlacement",
    changes: { "placement.leader": ["east", null][turn] },
  }),
  markNode: (_, turn) => ({ kind: "markNode", nodeId: 3, maintenance: turn ? "restart" : "none" }),
  pauseRebalance: (_, turn) => ({ kind: "pauseRebalance", paused: turn === 1 }),
};

test.each(Object.keys(settings))(
  "%s is not repeated over a later one",
  async (kind) => {
    const { cluster, world, network, controller } = await open();
    const { topicId } = must(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
    network.clog(1, 2);
    const first = controller(2).submit(settings[kind](topicId, 0));
    await world.run(100);
    must(await cluster.until(controller(3).submit(settings[kind](topicId, 1))));
    const wanted = controller(1).state.data();
    network.reset(1, 2);
    network.heal();
    const told = await cluster.until(first);
    expect(controller(1).state.data()).toEqual(wanted);
    expect(told).toMatchObject({ sideEffects: "unknown" });
  },
  30_000,
);

test("a creation whose answer was lost brings no deleted topic back", async () => {
  const { cluster, world, network, controller } = await open();
  network.clog(1, 2);
  const creating = cluster.broker(2).topics.create({ name: "t", replicas: [[3]] });
  await world.run(100);
  must(await cluster.until(cluster.append(3, "t", ["a"])));
  must(await cluster.until(cluster.broker(3).topics.delete("t")));
  await cluster.eventually("it is forgotten", () => controller(3).state.deleted.size === 0);
  network.reset(1, 2);
  network.heal();
  await cluster.until(creating);
  expect(controller(1).state.topic("t")).toBeNull();
}, 30_000);

test("a hold of the level is not repeated: it could come behind the rise that ends it", async () => {
  const { cluster, world, network, controller } = await open();
  network.clog(1, 2);
  const holding = controller(2).submit({ kind: "holdLevel" });
  await world.run(100);
  network.reset(1, 2);
  network.heal();
  expect(await cluster.until(holding)).toMatchObject({ sideEffects: "unknown" });
}, 30_000);

test("a mode that was set is not said to have done nothing when its status cannot be read", async () => {
  const { cluster, network, controller } = await open();
  const submit = controller(2).submit.bind(controller(2));
  controller(2).submit = (command) => submit(command).finally(() => network.isolate(2));
  const told = await cluster.until(cluster.broker(2).cluster.setMaintenance(3, "restart"));
  expect(controller(2).state.nodes.get(3)?.maintenance).toBe("restart");
  expect(told).toMatchObject({ sideEffects: "unknown" });
}, 30_000);
