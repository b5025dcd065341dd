// Node 2 forwards to the leader, node 1, and does not hear what became of it.

import { expect, test } from "bun:test";
import type { RunningNode } from "../../src/node/node.ts";
import { Security } from "../../src/security/security.ts";
import { KafkaDoor } from "../simulation/controller/doors.ts";
import { batchOf, sequenced } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { produce } from "./requests.ts";

const place = { topic: "t", partition: 0 };
const answerWith = (errorCode: number) => ({
  responses: [{ partitionResponses: [{ errorCode }] }],
});

async function open() {
  const cluster = await BrokerCluster.of(3);
  must(await cluster.until(cluster.broker(2).topics.create({ name: "t", replicas: [[1, 3, 2]] })));
  must(await cluster.until(cluster.append(2, "t", ["first"])));
  const setFence = (nodeId: number, token: string) =>
    cluster.broker(nodeId).records.setFence("t", 0, { token });
  const write = async (fence: string) => {
    const batch = batchOf(fence);
    const request = produce("t", batch, { appends: [{ ...place, batch, conditions: { fence } }] });
    return (await cluster.until(cluster.broker(3).records.produce(request)))[0];
  };
  return { cluster, world: cluster.world, network: cluster.network, setFence, write };
}

test("a fence whose answer was lost is not set again over its successor", async () => {
  const { cluster, world, network, setFence, write } = await open();
  network.clog(1, 2);
  const setting = setFence(2, "old");
  await world.run(100);
  must(await write("old"));
  must(await cluster.until(setFence(3, "new")));
  network.reset(1, 2);
  network.heal();
  const told = await cluster.until(setting);
  expect(await write("old")).toMatchObject({ code: "fence_mismatch" });
  expect(told).toMatchObject({ sideEffects: "unknown" });
}, 30_000);

test("a fence that was on its way to a former leader does not replace the next one", async () => {
  const { cluster, world, network, setFence, write } = await open();
  network.isolate(1);
  const told = await cluster.until(setFence(2, "old"));
  await cluster.eventually("the next leader", () => (cluster.leaderOf("t")?.nodeId ?? 1) !== 1);
  must(await cluster.until(setFence(3, "new")));
  expect(await write("old")).toMatchObject({ code: "fence_mismatch" });
  network.heal(1, 3);
  await world.run(500);
  must(await cluster.until(cluster.broker(3).cluster.transferLeadership(place, 1)));
  network.heal();
  await world.run(500);
  // Only now has the first try arrived.
  must(await write("new"));
  expect(told).toMatchObject({ sideEffects: "unknown" });
}, 30_000);

test("Produce tells no definite error of a batch whose first try was written", async () => {
  const { cluster, world, network } = await open();
  const security = new Security({ world, auth: { mode: "off" } });
  const node = { broker: cluster.broker(2), security } as RunningNode;
  const ask = new KafkaDoor(node, world, "gateway").connect();
  network.clog(1, 2);
  // One more than a leader remembers.
  const values = ["a", "b", "c", "d", "e", "f"];
  const writes = values.map((value, sequence) => {
    const partitionData = [{ index: 0, records: [sequenced(value, sequence).bytes] }];
    const topicData = [{ name: "t", partitionData }];
    const body = { transactionalId: null, acks: -1, timeoutMs: 10_000, topicData };
    return ask({ name: "Produce", version: 9, body });
  });
  await world.run(100);
  network.reset(1, 2);
  network.heal();
  const told = await cluster.until(Promise.all(writes));
  expect(await cluster.until(cluster.read(3, "t"))).toEqual(["first", ...values]);
  expect(told).toMatchObject(
    [7, 0, 0, 0, 0, 0].map((errorCode) => ({
      responses: [{ partitionResponses: [{ errorCode }] }],
    })),
  );
}, 30_000);

test.each([
  [1, "broker"],
  [2, "gateway"],
] as const)(
  "node %d, a %s that is cut off, tells a timeout of a batch that is written",
  async (nodeId, role) => {
    const { cluster, world, network } = await open();
    const security = new Security({ world, auth: { mode: "off" } });
    const node = { broker: cluster.broker(nodeId), security } as RunningNode;
    const ask = new KafkaDoor(node, world, role).connect();
    const write = () => {
      const partitionData = [{ index: 0, records: [sequenced("a", 0).bytes] }];
      const topicData = [{ name: "t", partitionData }];
      const body = { transactionalId: null, acks: -1, timeoutMs: 10_000, topicData };
      return ask({ name: "Produce", version: 9, body });
    };
    for (const other of [1, 2, 3]) if (other !== nodeId) network.clog(other, nodeId);
    const writing = write();
    await world.run(100);
    network.isolate(nodeId);
    expect(await cluster.until(writing)).toMatchObject(answerWith(7));
    // The retry leads the client away.
    expect(await cluster.until(write())).toMatchObject(answerWith(6));
    expect(await cluster.until(cluster.read(3, "t"))).toEqual(["first", "a"]);
  },
  30_000,
);

test("a batch whose flush fails gets a timeout, and its retry the error of storage", async () => {
  const cluster = await BrokerCluster.of(1);
  const { world } = cluster;
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
  must(await cluster.until(cluster.append(1, "t", ["first"])));
  await world.run(1_000);
  const security = new Security({ world, auth: { mode: "off" } });
  const node = { broker: cluster.broker(1), security } as RunningNode;
  const ask = new KafkaDoor(node, world, "broker").connect();
  cluster.node(1).store.disk.failNext("append", "storage_failed");
  for (const errorCode of [7, 56]) {
    const partitionData = [{ index: 0, records: [sequenced("a", 0).bytes] }];
    const topicData = [{ name: "t", partitionData }];
    const body = { transactionalId: null, acks: -1, timeoutMs: 10_000, topicData };
    const told = await cluster.until(ask({ name: "Produce", version: 9, body }));
    expect(told).toMatchObject(answerWith(errorCode));
  }
}, 30_000);
