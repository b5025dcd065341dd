// A node that is cut off holds an administrator's change. The client hangs up, and may decide otherwise at another node.

import { expect, spyOn, test } from "bun:test";
import type { RunningNode } from "../../src/node/node.ts";
import { Security } from "../../src/security/security.ts";
import { clusterStore } from "../../src/security/store.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { loadShares } from "../shares/queue.ts";
import { KafkaDoor } from "../simulation/controller/doors.ts";

const configs = [{ name: "share.auto.offset.reset", configOperation: 0, value: "latest" }];
const acl = { resourceType: 2, resourceName: "t", operation: 3, permissionType: 3 };
const secret = { salt: new Uint8Array(16), saltedPassword: new Uint8Array(32) };
const partitions = [{ partitionIndex: 0, startOffset: 1 }];
const shape = { numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] };

test.each([
  ["IncrementalAlterConfigs", 1, { resources: [{ resourceType: 32, resourceName: "g", configs }] }],
  ["AlterShareGroupOffsets", 0, { groupId: "g", topics: [{ topicName: "t", partitions }] }],
  ["DeleteShareGroupOffsets", 0, { groupId: "g", topics: [{ topicName: "t" }] }],
  ["CreateAcls", 1, { creations: [{ ...acl, principal: "User:a", host: "*" }] }],
  [
    "AlterUserScramCredentials",
    0,
    { deletions: [], upsertions: [{ name: "a", mechanism: 1, iterations: 4096, ...secret }] },
  ],
  ["CreateTopics", 4, { topics: [{ name: "u", ...shape }], timeoutMs: 30_000 }],
  ["DeleteTopics", 3, { topicNames: ["t"], timeoutMs: 30_000 }],
] as const)(
  "a held %s is made only for a client that still waits",
  async (name, version, body) => {
    await loadShares();
    const cluster = await BrokerCluster.of(3);
    const { world, network } = cluster;
    const [other, broker] = cluster.nodes.map((node) => node.broker);
    must(await cluster.until(other.topics.create({ name: "t", replicas: [[1, 3, 2]] })));
    must(await cluster.until(cluster.append(1, "t", ["a", "b"])));
    const shares = await other.shares();
    must(await cluster.until(shares.begin({ groupId: "g", topics: ["t"], from: "earliest" })));
    const store = clusterStore({ controller: broker.controller, calls: null });
    const security = new Security({ world, store, auth: { mode: "observe" } });
    spyOn(security, "authorize").mockReturnValue(true);
    spyOn(security, "allows").mockReturnValue(true);
    const door = new KafkaDoor({ broker, security } as unknown as RunningNode, world, "broker");
    const state = async () => [
      await other.groups.ask({ kind: "describeConfigs", groupId: "g" }, { where: "anywhere" }),
      must(await shares.progress("g")).partitions.map(({ startOffset }) => startOffset),
      other.controller.state.security.epoch,
      ["t", "u"].map((topic) => other.topics.named(topic)?.topicId),
    ];
    const before = await cluster.until(state());
    for (const waits of [false, true]) {
      network.isolate(2);
      await world.run(10_000);
      const connection = new AbortController();
      const held = door.connect(connection.signal)({ name, version, body });
      await world.run(1_100);
      if (!waits) connection.abort();
      network.heal();
      await cluster.until(held);
      await world.run(500);
      const after = expect(await cluster.until(state()));
      (waits ? after.not : after).toEqual(before);
    }
  },
  30_000,
);
