// A leader at rest remembers how far a member had come before its disk lost that. An operator who is told "in sync" goes on to the
// next node, and loses the majority.

import { expect, spyOn, test } from "bun:test";

import { Controller } from "../../src/cluster/controller.ts";
import { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { refuse } from "../../src/errors.ts";
import { Services } from "../../src/kafka/services.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { backUp, written } from "./written-partition.ts";

test("a replica that a restored folder lacks is told as neither voter nor in sync until its successor is", async () => {
  const cluster = await BrokerCluster.of(3);
  await cluster.world.run(1_000);
  const { topics, controller } = cluster.node(1).broker;
  const node = cluster.node(3);
  const copy = node.store.copy();
  must(await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(10_000);
  const told = async () => {
    const status = await cluster.until(cluster.broker(1).cluster.status({ topic: "t" }));
    if ("ok" in status) throw new Error(status.detail);
    const { members } = status.partitions[0];
    for (const nodeId of [1, 2]) {
      const { logs } = cluster.node(nodeId).broker.internals;
      const [report] = (await cluster.until(Promise.resolve(logs.reports(logs.logIds())))).values();
      expect(report.members.map(({ inSync }) => inSync)).toEqual(
        members.map(({ inSync }) => inSync),
      );
    }
    const addresses = { isClosed: () => false };
    const given = { broker: cluster.broker(2), world: cluster.world, addresses, settings: {} };
    const [forKafka] = new Services(given as never).leaders("t");
    const inSync = members.filter((one) => one.inSync).map(({ nodeId }) => nodeId);
    expect(forKafka.inSyncReplicas).toEqual(inSync);
    return members.filter(({ nodeId }) => nodeId === 3);
  };
  expect(await told()).toMatchObject([{ voter: true, inSync: true }]);

  let heldUp: "replacement" | "change of voters" | null = "replacement";
  const later = Promise.resolve(refuse("node_unreachable", "Later"));
  const submit = Reflect.get(Controller.prototype, "submit");
  using _submit = spyOn(Controller.prototype, "submit").mockImplementation(function (
    this: Controller,
    command,
  ) {
    const waits = heldUp === "replacement" && command.kind === "replaceReplica";
    return waits ? later : submit.call(this, command);
  });
  const change = Reflect.get(HostedReplica.prototype, "changeMembers");
  using _change = spyOn(HostedReplica.prototype, "changeMembers").mockImplementation(function (
    this: HostedReplica,
    target,
  ) {
    const waits = heldUp !== null && this.logId.startsWith(topics.named("t")!.topicId);
    return waits ? later : change.call(this, target);
  });
  node.crash();
  node.store = copy;
  await cluster.until(node.start());
  const isQuarantined = () => controller.state.nodes.get(3)!.quarantined;
  await cluster.eventually("the quarantine", isQuarantined, 40_000);
  expect(await told()).toMatchObject([{ incarnation: 1, voter: false, inSync: false }]);

  heldUp = "change of voters";
  await cluster.eventually("its end", () => !isQuarantined(), 40_000);
  expect(await told()).toMatchObject([{ incarnation: 1, voter: false, inSync: false }]);

  heldUp = null;
  await cluster.eventually("the successor", () => controller.state.unsettled === 0, 40_000);
  expect(await told()).toMatchObject([{ voter: true, inSync: true }]);
}, 60_000);

test("a restored one of two replicas is told as in sync only when it is refilled", async () => {
  const { cluster, logId, write } = await written([4, 5]);
  const node = cluster.node(5);
  const restore = backUp(node);
  await write("b");
  const { lastIndex } = node.host.stored(logId)!;
  restore();
  await cluster.until(node.start());
  node.diskMs.append = 200;
  const { logs } = cluster.node(4).broker.internals;
  const isInSync = () => logs.reportsHere([logId]).get(logId)!.members[1].inSync;
  await cluster.eventually("its being told as in sync", isInSync);
  expect(node.host.stored(logId)!.lastIndex).toBeGreaterThanOrEqual(lastIndex);
}, 60_000);

test.each([0, 5_000])(
  "pairs at rest are in sync again after a stop or cut of %i ms",
  async (ms) => {
    const cluster = await BrokerCluster.of(3);
    const { topics, cluster: view } = cluster.broker(1);
    const replicas = Array.from({ length: 20 }, (_, n) => (n % 2 === 0 ? [2, 3] : [3, 2]));
    must(await cluster.until(topics.create({ name: "t", replicas })));
    const expectWhole = async () => {
      await cluster.world.run(8_000);
      expect(await cluster.until(view.status({ topic: "t" }))).toMatchObject({
        partitions: replicas.map(() => ({ members: [{ inSync: true }, { inSync: true }] })),
      });
    };
    await expectWhole();
    cluster.node(3).crash();
    await cluster.world.run(ms);
    await cluster.until(cluster.node(3).start());
    await expectWhole();
    cluster.network.cut(2, 3);
    await cluster.world.run(ms);
    cluster.network.heal();
    await expectWhole();
  },
  60_000,
);
