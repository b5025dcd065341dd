// The metadata changes while a node waits to open a log.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { createPartition } from "../../src/partition/partition.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

setDefaultTimeout(30_000);

test("a node with peers creates no partition without members", async () => {
  const { host, journal, slabs } = (await BrokerCluster.of(2)).node(1);
  expect(() => createPartition({ host, journal, slabs, logId: "t/0" })).toThrow("members");
  expect(host.stored("t/0")).toBeNull();
});

test("a successor that is moved away while its predecessor is dropped is not created", async () => {
  const cluster = await BrokerCluster.of(4);
  const [{ broker }, slow] = cluster.nodes;
  const { topicId } = must(await cluster.until(broker.topics.create({ name: "t" })));
  const logId = `${topicId}/0`;
  const moveTo = async (nodes: number[]) => {
    await cluster.until(broker.cluster.reassign([{ topic: "t", partition: 0, nodes }]));
    await cluster.world.run(10_000);
  };
  await moveTo([1, 2, 3]);
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  slow.crash();
  const replica = broker.controller.state.topic("t")!.assignments[0][1];
  const command = { kind: "replaceReplica", topicId, partition: 0, replica } as const;
  must(await cluster.until(broker.controller.submit(command)));
  await cluster.world.run(5_000);
  const disk = Promise.withResolvers<void>();
  const open = (): void => {
    const drop = slow.journal.drop.bind(slow.journal);
    spyOn(slow.journal, "drop").mockImplementation((one) => disk.promise.then(() => drop(one)));
    void slow.broker.internals.logs.wake(logId);
  };
  await cluster.until(slow.start().then(open));
  await moveTo([1, 4, 3]);
  using created = spyOn(slow.host, "create");
  disk.resolve();
  await cluster.world.run(100);
  expect(created.mock.calls.length).toBe(0);
});

test("a wait for the leaders of a topic that was deleted keeps none of its logs", async () => {
  const cluster = await BrokerCluster.of(3);
  const { topics, internals } = cluster.node(1).broker;
  const { logs } = internals;
  const { topicId } = must(await cluster.until(topics.create({ name: "t" })));
  must(await cluster.until(topics.delete("t")));
  using made = spyOn(logs, "log");
  await cluster.until(logs.untilLed([`${topicId}/0`], 1_000));
  expect(made).not.toHaveBeenCalled();
});
