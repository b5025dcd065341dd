// Kafka's clients reach a node that is cut off from its peers, and keep asking it: its answers must lead them away.

import { expect, test } from "bun:test";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { Records } from "../../src/kafka/records.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { commitOf, topic, transactionalBatch, Writer } from "./writer.ts";

const cases = (["groups", "transactions"] as const).flatMap((kind) =>
  (["coordinated", "followed", "never knew"] as const).map((past) => [kind, past] as const),
);

test.each(cases)(
  "%s: an isolated node leads to the coordinator of a key that it %s",
  async (kind, past) => {
    const cluster = await BrokerCluster.of(3);
    const { world } = cluster;
    const namedBy = async (nodeId: number) =>
      must(await cluster.until(cluster.broker(nodeId)[kind].coordinatorOf("k"))).nodeId;
    const first = past === "never knew" ? 1 : await namedBy(1);
    const isolated = past === "coordinated" ? first : (first % 3) + 1;
    await world.run(30_000);
    cluster.network.isolate(isolated);
    await world.run(10_000);
    const named = new Set<number>();
    const began = world.monotonic();
    for (let tries = 0; tries < 20; tries += 1) named.add(await namedBy(isolated));
    expect(world.monotonic() - began).toBeLessThan(20_000);
    expect(named).toEqual(new Set([1, 2, 3].filter((nodeId) => nodeId !== isolated)));
  },
  30_000,
);

const cuts = [1, 2, 3].flatMap((nodeId) => [0, 10_000].map((cutMs) => [nodeId, cutMs]));

test.each(cuts)(
  "node %d, isolated for %d ms, soon refuses a transaction's records and offsets",
  async (nodeId, cutMs) => {
    const cluster = await BrokerCluster.of(3);
    const { world } = cluster;
    const broker = cluster.broker(nodeId);
    must(await cluster.until(broker.topics.create({ name: topic })));
    const transaction = { transactionalId: "k", version: 2 } as const;
    const writer = new Writer((ask) => cluster.until(ask(broker)), transaction);
    must(await writer.init());
    must(await writer.send("first"));
    must(await writer.commitOffset("g", 1));
    must(await writer.end("commit"));
    await world.run(30_000);
    cluster.network.isolate(nodeId);
    await world.run(cutMs);

    const began = world.monotonic();
    const batch = privateSlice(transactionalBatch("second", writer.producer, 0));
    const how = { acks: "all", timeoutMs: 30_000, trusted: false, where: "here" } as const;
    const asked = [
      broker.records.produce({ ...how, transaction, appends: [{ topic, partition: 0, batch }] }),
      broker.transactions.commitOffsets(
        { ...transaction, ...writer.producer },
        commitOf("g", 2),
        "here",
      ),
    ] as const;
    const [[records], offsets] = await cluster.until(Promise.all(asked));
    // Just after the cut, the partition's leader has not stepped down yet.
    const isLeading = cutMs === 0 && broker.cluster.leaderIdOf(topic, 0) === nodeId;
    expect(records).toMatchObject({
      code: isLeading ? "coordinator_not_available" : "not_leader_or_follower",
    });
    expect(offsets.ok || offsets.code).toBeOneOf(["not_leader_or_follower", "node_unreachable"]);
    expect(world.monotonic() - began).toBeLessThan(cutMs === 0 ? 4_000 : 1_500);
  },
  30_000,
);

test("an isolated node soon refuses a transaction's records that it would forward", async () => {
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  const broker = cluster.broker(1);
  must(await cluster.until(broker.topics.create({ name: topic })));
  const transaction = { transactionalId: "k", version: 1 } as const;
  const writer = new Writer((ask) => cluster.until(ask(broker)), transaction);
  must(await writer.init());
  cluster.network.isolate(1);
  await world.run(10_000);

  const began = world.monotonic();
  const batch = privateSlice(transactionalBatch("first", writer.producer, 0));
  const appends = [{ topic, partition: 0, batch }];
  const request = { acks: "all", timeoutMs: 30_000, transaction, appends } as const;
  const writing = new Records(broker, "here").produce(request, "anywhere");
  expect(await cluster.until(writing)).toMatchObject([{ code: "not_leader_or_follower" }]);
  expect(world.monotonic() - began).toBeLessThan(1_500);
}, 30_000);
