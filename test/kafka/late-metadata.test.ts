// Administration at a node that hears of a topic only after the request has come, in virtual time.

import { expect, test } from "bun:test";
// Loading these takes real time, in which virtual time would run on.
import "../../src/broker/shares/share-service.ts";
import "../../src/groups/machine.ts";
import "../../src/shares/state-machine.ts";
import { anonymous } from "../../src/authorize.ts";
import type { Call } from "../../src/kafka/api.ts";
import { Addresses } from "../../src/kafka/addresses.ts";
import { Budget } from "../../src/kafka/budget.ts";
import { Services } from "../../src/kafka/services.ts";
import { Security } from "../../src/security/security.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { apiNamed } from "./wire-client.ts";

/** Asks node 4, which hears 10 ms later of topic "t" and of what `more` has done. */
async function askLate(
  name: string,
  requestOf: (topicId: string) => object,
  more?: (cluster: BrokerCluster) => Promise<void>,
) {
  const cluster = await BrokerCluster.of(4);
  const { world, network } = cluster;
  network.isolate(4, [1, 2, 3]);
  const { topicId } = must(
    await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 3]] })),
  );
  await more?.(cluster);
  const broker = cluster.broker(4);
  const security = new Security({ world, auth: { mode: "off" } });
  const addresses = new Addresses(broker, { advertise: null });
  const services = new Services({ broker, addresses, security, world, settings: {}, logDir: "" });
  const call = {
    services,
    budget: new Budget(world),
    may: () => true,
    api: apiNamed(name),
    caller: anonymous,
  } as unknown as Call;
  world.setTimer(10, () => network.heal());
  return await cluster.until(
    Promise.resolve(apiNamed(name).handle(requestOf(topicId) as never, call)),
  );
}

test.each<[string, (topicId: string) => object]>([
  ["DeleteTopics", (topicId) => ({ topics: [{ name: null, topicId }], topicNames: [] })],
  [
    "DeleteRecords",
    () => ({ topics: [{ name: "t", partitions: [{ partitionIndex: 0, offset: -1 }] }] }),
  ],
  ["DescribeConfigs", () => ({ resources: [{ resourceType: 2, resourceName: "t" }] })],
  [
    "AlterShareGroupOffsets",
    () => ({
      groupId: "g",
      topics: [{ topicName: "t", partitions: [{ partitionIndex: 0, startOffset: 0 }] }],
    }),
  ],
])(
  "%s finds a topic that was made through another node",
  async (name, requestOf) => {
    const answer = await askLate(name, requestOf);
    expect(JSON.stringify(answer)).toContain('"errorCode":0');
    expect(JSON.stringify(answer)).not.toMatch(/"errorCode":[^0]/);
  },
  30_000,
);

test("a move that must keep the number of replicas is judged by current metadata", async () => {
  const topics = [{ name: "t", partitions: [{ partitionIndex: 0, replicas: [1, 2, 3, 4] }] }];
  const request = { allowReplicationFactorChange: false, topics };
  expect(await askLate("AlterPartitionReassignments", () => request)).toMatchObject({
    responses: [{ partitions: [{ errorCode: 38 }] }],
  });
}, 30_000);

async function move(cluster: BrokerCluster) {
  const first = cluster.broker(1);
  must(await cluster.until(first.topics.create({ name: "u", replicas: [[1]] })));
  const wanted = [{ topic: "u", partition: 0, nodes: [2] }];
  must((await cluster.until(first.cluster.reassign(wanted)))[0]);
  // So that the move lasts.
  cluster.node(2).diskMs.append = 5_000;
}

test("a move that was begun through another node is listed", async () => {
  expect(await askLate("ListPartitionReassignments", () => ({ topics: null }), move)).toMatchObject(
    {
      topics: [{ name: "u", partitions: [{ addingReplicas: [2] }] }],
    },
  );
}, 30_000);
