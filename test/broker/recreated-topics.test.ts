// A name is given to a new topic only when the former one can take no more writes.

import { expect, test } from "bun:test";
import { controllerErrorCode, errorCode } from "../../src/kafka/errors.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

/** A cluster whose topic "t" lies on these nodes, and has one record. */
async function withTopic(count: number, nodes: readonly number[]): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(count);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [nodes] })));
  must(await cluster.until(cluster.append(1, "t", ["old"])));
  await cluster.world.run(1_000);
  return cluster;
}

async function cutOff(cluster: BrokerCluster, nodes: readonly number[]): Promise<void> {
  const others = cluster.nodes.map(({ nodeId }) => nodeId).filter((one) => !nodes.includes(one));
  for (const nodeId of nodes) cluster.network.isolate(nodeId, others);
  await cluster.world.run(5_000);
}

const remove = (cluster: BrokerCluster) => cluster.until(cluster.broker(1).topics.delete("t"));
const create = (cluster: BrokerCluster, replicas = [[1]]) =>
  cluster.until(cluster.broker(1).topics.create({ name: "t", replicas }));

test("the name is held while nodes that are cut off can write to the former topic", async () => {
  const cluster = await withTopic(5, [4, 5, 3]);
  await cutOff(cluster, [4, 5]);
  must(await remove(cluster));
  const held = { code: "topic_being_deleted", members: { waitingFor: [4, 5] } } as const;
  expect(await create(cluster)).toMatchObject(held);
  expect(await cluster.until(cluster.broker(2).topics.forWrite("t"))).toMatchObject(held);
  must(await cluster.until(cluster.append(4, "t", ["to the former topic"])));

  const creating = cluster.broker(1).topics.create({ name: "t" });
  cluster.network.heal();
  must(await cluster.until(creating));
  await cluster.world.run(1_000);
  must(await cluster.until(cluster.append(4, "t", ["new"])));
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["new"]);
});

test("Kafka's clients try again while a name is held", () => {
  const held = { code: "topic_being_deleted" } as const;
  const [leaderNotAvailable, requestTimedOut] = [5, 7];
  expect(errorCode(held)).toBe(leaderNotAvailable);
  expect(controllerErrorCode(held)).toBe(requestTimedOut);
});

test("a minority that is cut off holds up nothing, and acknowledges nothing", async () => {
  const cluster = await withTopic(3, [3, 1, 2]);
  await cutOff(cluster, [3]);
  const began = cluster.world.monotonic();
  must(await remove(cluster));
  must(await create(cluster));
  expect(cluster.world.monotonic() - began).toBeLessThan(200);
  expect((await cluster.until(cluster.append(3, "t", ["x"], { timeoutMs: 5_000 }))).ok).toBe(false);
  const read = cluster.read(3, "t", { consistency: "linearizable" });
  expect(await cluster.until(read)).toBeString();
});

test("a node that has confirmed does not bring the former topic back after a power cut", async () => {
  const cluster = await withTopic(5, [4, 5, 3]);
  await cutOff(cluster, [5]);
  // No replica is dropped there, so no write of its own takes the commit index to its disk.
  const { topics, controller } = cluster.node(1).broker;
  const { topicId } = must(await cluster.until(topics.create({ name: "u", replicas: [[4]] })));
  await cluster.world.run(1_000);
  const node = cluster.node(4);
  expect(node.host.logIds()).not.toContain(`${topicId}/0`);
  const submit = node.broker.controller.submit.bind(node.broker.controller);
  const confirmed = Promise.withResolvers<void>();
  node.broker.controller.submit = (command) => {
    const submitted = submit(command);
    // Its word gets out, and nothing more gets in.
    for (const other of [1, 2, 3]) cluster.network.clog(other, 4);
    confirmed.resolve();
    return submitted;
  };
  must(await cluster.until(topics.delete("u")));
  await cluster.until(confirmed.promise);
  await cluster.eventually("the free name", () => controller.state.nameHeld("u") === null);
  node.crash();
  cluster.network.isolate(4, [1, 2, 3]);
  await cluster.until(node.start());
  expect(node.broker.topics.named("u")).toBeNull();
});

test("the only replica's node frees the name when it is back, even from a snapshot", async () => {
  const cluster = await BrokerCluster.of(3);
  cluster.node(3).crash();
  await cluster.world.run(5_000);
  must(await create(cluster, [[3]]));
  must(await remove(cluster));
  const { controller } = cluster.node(1).broker;
  const filler = () => controller.submit({ kind: "pauseRebalance", paused: false });
  for (let round = 0; round < 11; round += 1)
    await cluster.until(Promise.all(Array.from({ length: 100 }, filler)));
  expect(await create(cluster)).toMatchObject({ members: { waitingFor: [3] } });
  await cluster.until(cluster.node(3).start());
  must(await create(cluster));
  for (const { broker } of cluster.living) await cluster.until(broker.runRetention());
  await cluster.eventually("the end of the note", () => controller.state.deleted.size === 0);
});

/** Node 5 is cut off while it is being removed, and then "t" is deleted. */
async function deletedWhileDraining(nodes: readonly number[]): Promise<BrokerCluster> {
  const cluster = await withTopic(5, nodes);
  await cutOff(cluster, [5]);
  const { controller } = cluster.node(1).broker;
  must(await cluster.until(controller.submit({ kind: "drainNode", nodeId: 5 })));
  must(await remove(cluster));
  await cluster.world.run(12_000);
  return cluster;
}

test("a node that a deletion waits for is removed only by force, which frees the name", async () => {
  const cluster = await deletedWhileDraining([5]);
  const members = cluster.broker(1).cluster;
  expect(await cluster.until(members.removeNode(5))).toMatchObject({ state: "draining" });
  expect(members.nodes().map((node) => node.unconfirmedDeletions)).toEqual([0, 0, 0, 0, 1]);
  expect(members.nodes().filter((node) => node.removing)).toMatchObject([{ nodeId: 5 }]);
  const detail = expect.stringContaining("rivulet cluster remove 5 --force");
  expect(await create(cluster)).toMatchObject({ code: "topic_being_deleted", detail });
  must(await cluster.until(members.removeNode(5, { force: true })));
  must(await create(cluster));
});

test("the removal of a node ends when it is back and has confirmed", async () => {
  const cluster = await deletedWhileDraining([5]);
  const { controller } = cluster.node(1).broker;
  expect(controller.state.nodes.has(5)).toBe(true);
  cluster.network.heal();
  await cluster.eventually("its removal", () => controller.state.removedNodes.has(5));
  must(await create(cluster));
});

test("the removal of a node does not wait for a deletion that enough others have confirmed", async () => {
  const cluster = await deletedWhileDraining([5, 1, 2]);
  expect(cluster.node(1).broker.controller.state.removedNodes.has(5)).toBe(true);
  must(await create(cluster));
});

test("the deletion is confirmed to the next controller", async () => {
  const cluster = await withTopic(3, [1, 2, 3]);
  const former = cluster.leading("controller")!;
  const { topics, controller } = cluster.living.find((node) => node !== former)!.broker;
  void topics.delete("t");
  const isDeleted = () => controller.state.topic("t") === null;
  await cluster.until(controller.until(isDeleted, cluster.world, 1_000));
  former.crash();
  await cluster.eventually("the free name", () => controller.state.nameHeld("t") === null);
});

test("the name is free as soon while the metadata changes without a pause", async () => {
  const cluster = await BrokerCluster.of(3);
  must(await create(cluster, [[2]]));
  for (const node of cluster.nodes) node.diskMs.write = 20;
  const stop = new AbortController();
  const changing = Array.from({ length: 12 }, async (_, i) => {
    const { controller } = cluster.nodes[i % 3].broker;
    while (!stop.signal.aborted) await controller.submit({ kind: "pauseRebalance", paused: false });
  });
  for (let round = 0; round < 8; round += 1) {
    must(await remove(cluster));
    const began = cluster.world.monotonic();
    must(await create(cluster, [[2]]));
    expect(cluster.world.monotonic() - began).toBeLessThan(100);
  }
  stop.abort();
  await cluster.until(Promise.all(changing));
});

test("after a recovery the name waits for the lost nodes, until they are removed", async () => {
  const cluster = await withTopic(3, [1, 2, 3]);
  const survivor = cluster.node(1);
  for (const lost of [2, 3]) cluster.node(lost).crash();
  await cluster.eventually("no leader", () => !survivor.broker.controller.reachesLeader);
  must(
    await cluster.until(
      survivor.broker.cluster.recover(survivor.broker.controller.state.clusterId!),
    ),
  );
  survivor.crash();
  await cluster.until(survivor.start(), 60_000);
  must(await remove(cluster));
  expect(await create(cluster)).toMatchObject({ members: { waitingFor: [2, 3] } });
  for (const lost of [2, 3])
    must(await cluster.until(survivor.broker.cluster.removeNode(lost, { force: true })));
  must(await create(cluster));
});
