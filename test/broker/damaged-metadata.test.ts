// Two nodes: the controller has one voter and a learner. A command is damaged on the voter's disk, and the two must not part.

import { expect, spyOn, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Controller } from "../../src/cluster/controller.ts";
import { orderWithoutLearners } from "../../src/cluster/recovery-order.ts";
import { Fault, refusalOf } from "../../src/errors.ts";
import { entryKinds } from "../../src/journal/journal.ts";
import { Levels, thisProgram } from "../../src/levels.ts";
import { acceptLoss } from "../../src/node/accept-loss.ts";
import { formatVersion, newcomer as nobodyYet } from "../../src/node/data-folder.ts";
import { silentLog } from "../../src/node/logs.ts";
import { orderObeyed, readOrder, writeOrder } from "../../src/node/recovering.ts";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";

/** Makes the topics t, with one record, and u. The answer ends node 1, and damages the command that made t. */
async function twoTopics(cluster: BrokerCluster) {
  const first = cluster.node(1);
  must(await cluster.until(first.broker.topics.create({ name: "t", replicas: [[1]] })));
  const created = first.store.entries().findLast(({ kind }) => kind === entryKinds.command)!;
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  must(await cluster.until(first.broker.topics.create({ name: "u", replicas: [[1]] })));
  await cluster.world.run(1_000);
  return async (end: "stop" | "crash"): Promise<void> => {
    if (end === "stop") await cluster.until(first.broker.close());
    first.crash();
    expect(first.store.flip(created)).toBe(true);
  };
}

/** A further change reaches all, and so does a third node. */
async function expectEverywhere(cluster: BrokerCluster, names: readonly string[]): Promise<void> {
  const known = () => cluster.nodes.map(({ broker }) => broker.controller.state.names);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "v", replicas: [[1]] })));
  await cluster.eventually("the last topic", () => known().every((all) => all.includes("v")));
  expect(known()).toEqual([0, 1].map(() => [...names, "v"]));
  await cluster.join();
  await cluster.eventually("three voters", () =>
    cluster.nodes.every(({ broker }) => broker.controller.replica.members.voters.length === 3),
  );
  expect(known()).toEqual([0, 1, 2].map(() => [...names, "v"]));
}

test("a learner that lacks the damaged command gets the state", async () => {
  const cluster = await BrokerCluster.of(2);
  const [first, second] = cluster.nodes;
  second.crash();
  const damage = await twoTopics(cluster);
  await damage("stop");
  await cluster.until(first.start());
  await cluster.until(second.start());
  await expectEverywhere(cluster, ["t", "u"]);
});

test("a replay fetches the damaged command from the learner", async () => {
  const cluster = await BrokerCluster.of(2);
  const damage = await twoTopics(cluster);
  await damage("crash");
  await cluster.until(cluster.node(1).start());
  await expectEverywhere(cluster, ["t", "u"]);
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a"]);
});

test("the voter does not start while a learner that may have the command is down", async () => {
  const cluster = await BrokerCluster.of(2);
  const [first, second] = cluster.nodes;
  const damage = await twoTopics(cluster);
  second.crash();
  await damage("crash");
  const refusal = first.start().catch((fault: unknown) => fault);
  expect(await cluster.until(refusal, 60_000)).toMatchObject({ code: "storage_damaged" });
  first.crash();
  await cluster.until(second.start());
  await cluster.until(first.start());
  await expectEverywhere(cluster, ["t", "u"]);
});

test("a replay passes over a command that the learner never got, and both go without it", async () => {
  const cluster = await BrokerCluster.of(2);
  const [first, second] = cluster.nodes;
  second.crash();
  const damage = await twoTopics(cluster);
  await damage("crash");
  await cluster.until(second.start());
  await cluster.until(first.start());
  await expectEverywhere(cluster, ["u"]);
});

test.each(["two rows", "a sealed block"])(
  "of the commands in %s a replay takes those that the learner has",
  async (place) => {
    const cluster = await BrokerCluster.of(2);
    const [first, second] = cluster.nodes;
    const damage = await twoTopics(cluster);
    second.crash();
    must(await cluster.until(first.broker.topics.create({ name: "a", replicas: [[1]] })));
    const lacked = first.store.entries().findLast(({ kind }) => kind === entryKinds.command)!;
    must(await cluster.until(first.broker.topics.create({ name: "b", replicas: [[1]] })));
    const isSealed = place === "a sealed block";
    for (let n = 0; n < (isSealed ? 8 : 1); n += 1)
      must(await cluster.until(cluster.append(1, "u", ["x".repeat(500_000)])));
    await cluster.world.run(10_000);
    if (isSealed) first.crash();
    else await damage("crash");
    // An entry without a batch lies in the heads of its block.
    expect(first.store.flip(lacked)).toBe(true);
    await cluster.until(second.start());
    await cluster.until(first.start(), 60_000);
    await expectEverywhere(cluster, isSealed ? ["t", "u"] : ["b", "t", "u"]);
    expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a"]);
  },
  60_000,
);

test("a newcomer that never comes up does not keep the damaged voter from starting", async () => {
  const cluster = await BrokerCluster.of(1);
  const first = cluster.node(1);
  const damage = await twoTopics(cluster);
  await damage("crash");
  await cluster.until(first.start());
  const peer = { host: "memory", port: 2 };
  const newcomer = { requestId: "newcomer", version: "0.1.0", levels: thisProgram.levels, peer };
  must(await cluster.until(first.broker.join({ ...newcomer, region: null, clusterId: null })));
  const { replica } = first.broker.controller;
  await cluster.eventually("a learner", () => replica.members.learners.length === 1);
  await cluster.world.run(1_000);
  first.crash();
  await cluster.until(first.start(), 60_000);
  expect(first.broker.controller.state.names).toEqual(["u"]);
});

test("with the loss accepted the voter starts alone, and the learner takes its metadata", async () => {
  const cluster = await BrokerCluster.of(2);
  const [first, second] = cluster.nodes;
  const damage = await twoTopics(cluster);
  expect(orderOf(second)).toBeNull();
  first.order = orderOf(first);
  const { topicId } = second.broker.topics.named("t")!;
  second.crash();
  await damage("crash");
  await cluster.until(first.start());
  await cluster.until(second.start(), 90_000);
  await expectEverywhere(cluster, ["u"]);
  // Nobody has deleted it: its records are not given up.
  expect(second.broker.controller.isDeleted(topicId)).toBe(false);
  expect(cluster.nodes.map(orderOf)).toEqual([null, null, null]);
});

test("--accept-loss leaves an order for the only voter, also after a start that broke off, and refuses other members", async () => {
  const cluster = await BrokerCluster.of(2);
  const [first, second] = cluster.nodes;
  await cluster.world.run(1_000);
  const order = orderOf(first)!;
  const dir = mkdtempSync(join(tmpdir(), "rivulet-damaged-metadata-"));
  const notGiven = new Fault("storage_damaged", "The learner does not give it");
  const accept = async (node: BrokerNode): Promise<unknown> => {
    node.crash();
    const identity = { ...nobodyYet, formatVersion, nodeId: node.nodeId };
    const opened = { store: node.store, lock: null, identity, peers: [], dir };
    const needs = { world: cluster.world, log: silentLog, levels: new Levels(), notGiven };
    const accepted = acceptLoss(opened, needs);
    return await cluster.until(accepted.then(() => readOrder(dir), refusalOf));
  };
  try {
    expect(await accept(second)).toMatchObject({ code: "invalid_config" });
    expect(readOrder(dir)).toBeNull();
    expect(await accept(first)).toEqual(order);
    expect(await accept(first)).toEqual(order);
    // The order of a recovery is not replaced.
    writeOrder(dir, { recovery: 1, alone: order.alone, stay: {} });
    expect(await accept(first)).toMatchObject({ code: "invalid_config" });
    // Obeyed, it has left no learners.
    first.order = order;
    const { promise, resolve } = Promise.withResolvers<void>();
    using _ = spyOn(Controller.prototype, "submit").mockImplementation(() => {
      resolve();
      return new Promise(() => undefined);
    });
    void first.start();
    await cluster.until(promise);
    orderObeyed(dir, order);
    expect(await accept(first)).toEqual({ ...order, obeyed: true });
  } finally {
    rmSync(dir, { recursive: true });
  }
});

function orderOf({ journal, broker, nodeId }: BrokerNode) {
  return orderWithoutLearners(journal.state(broker.controller.replica.number), { nodeId });
}
