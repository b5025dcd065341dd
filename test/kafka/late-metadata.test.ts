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
    const cluster = await BrokerCluster.of(4);
    const { world, network } = cluster;
    network.isolate(4, [1, 2, 3]);
    const { topicId } = must(
      await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1, 2, 3]] })),
    );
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
    const answer = await cluster.until(
      Promise.resolve(apiNamed(name).handle(requestOf(topicId) as never, call)),
    );
    expect(JSON.stringify(answer)).toContain('"errorCode":0');
    expect(JSON.stringify(answer)).not.toMatch(/"errorCode":[^0]/);
  },
  30_000,
);
