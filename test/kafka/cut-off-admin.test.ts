// Administration through a gateway at a node that is cut off, in virtual time.

import { expect, setDefaultTimeout, test } from "bun:test";
// Loading these takes real time, in which virtual time would run on.
import "../../src/groups/machine.ts";
import "../../src/transactions/machine.ts";
import type { RunningNode } from "../../src/node/node.ts";
import { Security } from "../../src/security/security.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { KafkaDoor } from "../simulation/controller/doors.ts";

setDefaultTimeout(30_000);

/** `ask` asks node 2, which is cut off; `other` is node 1. Topic "t" has two records. */
async function rig() {
  const cluster = await BrokerCluster.of(3);
  const { world, network } = cluster;
  const [other, broker] = cluster.nodes.map((node) => node.broker);
  must(await cluster.until(other.topics.create({ name: "t", replicas: [[1, 3, 2]] })));
  must(await cluster.until(cluster.append(1, "t", ["a", "b"])));
  network.isolate(2);
  await world.run(5_000);
  const security = new Security({ world, auth: { mode: "off" } });
  const door = new KafkaDoor({ broker, security } as RunningNode, world, "gateway");
  const ask = (name: string, version: number, body: object) =>
    cluster.until(door.connect()({ name, version, body: { ...body } }));
  return { cluster, world, network, other, ask };
}

test.each([
  ["a leader", [0]],
  ["the controller", [0, 1]],
])("DeleteRecords waits for %s until its timeout, and deletes nothing later", async (_, named) => {
  const { cluster, world, network, other, ask } = await rig();
  const partitions = named.map((partitionIndex) => ({ partitionIndex, offset: -1 }));
  const body = { topics: [{ name: "t", partitions }], timeoutMs: 2_000 };
  const began = world.monotonic();
  const told = await ask("DeleteRecords", 2, body);
  expect(world.monotonic() - began).toBeLessThan(2_100);
  expect(told).toMatchObject({ topics: [{ partitions: named.map(() => ({ errorCode: 7 })) }] });
  must(await cluster.until(cluster.append(1, "t", ["c"])));
  network.heal();
  await world.run(15_000);
  expect(await other.records.currentBounds("t", [0])).toMatchObject([{ logStartOffset: 0 }]);
  expect(await ask("DeleteRecords", 2, body)).toMatchObject({
    topics: [{ partitions: named.map((at) => (at === 0 ? { lowWatermark: 3 } : {})) }],
  });
});

test("DescribeLogDirs leaves out a partition whose size no leader has told", async () => {
  const { world, network, ask } = await rig();
  const sizes = () => ask("DescribeLogDirs", 2, { topics: null });
  expect(await sizes()).toMatchObject({ results: [{ topics: [] }] });
  network.heal();
  await world.run(5_000);
  expect(JSON.stringify(await sizes())).toMatch(/"partitionSize":[1-9]/);
});

test("the cluster's first group and transaction are listed, or the list is refused", async () => {
  const { cluster, world, network, other, ask } = await rig();
  const changes = [{ name: "share.auto.offset.reset", value: "earliest" }];
  const alter = { kind: "alterConfigs", groupId: "g", changes, validateOnly: false } as const;
  must(await cluster.until(other.groups.ask(alter, { where: "anywhere" })));
  const init = { transactionalId: "x", timeoutMs: 60_000, current: null };
  must(await cluster.until(other.transactions.init(init)));
  const lists = async () => [
    await ask("ListGroups", 0, {}),
    await ask("ListConfigResources", 1, { resourceTypes: [32] }),
    await ask("ListTransactions", 0, { stateFilters: [], producerIdFilters: [] }),
  ];
  expect(JSON.stringify(await lists())).not.toContain('"errorCode":0');
  network.heal();
  await world.run(5_000);
  expect(await lists()).toMatchObject([
    { errorCode: 0 },
    { configResources: [{ resourceName: "g" }] },
    { transactionStates: [{ transactionalId: "x" }] },
  ]);
});
