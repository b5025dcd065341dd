// Requests that Kafka's own tools make along the way, and fail as a whole for.

import { expect, test } from "bun:test";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { startNode } from "../../src/node/node.ts";
import { startBroker } from "../../src/testing/index.ts";
import { WireClient } from "./wire-client.ts";

test("kafka-reassign-partitions --verify may clear a node's throttles, and nobody may set one", async () => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  const name = "leader.replication.throttled.rate";
  const clear = { name, configOperation: 1, value: null };
  const set = { name: "follower.replication.throttled.rate", configOperation: 0, value: "1" };
  const alter = (...configs: object[]) => {
    const resources = [{ resourceType: 4, resourceName: "1", configs }];
    return client.ask({ name: "IncrementalAlterConfigs", version: 1, body: { resources } });
  };
  expect(await alter(clear)).toMatchObject({ responses: [{ errorCode: 0 }] });
  expect(await alter(clear, set)).toMatchObject({ responses: [{ errorCode: 42 }] });
}, 30_000);

test("the rollback file of kafka-reassign-partitions may name the node's one folder", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders");
  await using client = await WireClient.connect(broker.kafka);
  const told = await client.ask({ name: "DescribeLogDirs", version: 4, body: { topics: null } });
  const [{ logDir }] = told["results"] as { logDir: string }[];
  const dirs = [
    { path: logDir, topics: [{ name: "orders", partitions: [0, 99, -1] }] },
    { path: "/other", topics: [{ name: "orders", partitions: [0] }] },
  ];
  const results = [[0, 3, 3], [57]].map((codes) => ({
    partitions: codes.map((errorCode) => ({ errorCode })),
  }));
  expect(
    await client.ask({ name: "AlterReplicaLogDirs", version: 2, body: { dirs } }),
  ).toMatchObject({
    results,
  });
}, 30_000);

test("who asks for a node's loggers is told of --log-level", async () => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  const body = { resources: [{ resourceType: 8, resourceName: "1", configs: [] }] };
  for (const name of ["DescribeConfigs", "IncrementalAlterConfigs"])
    expect(JSON.stringify(await client.ask({ name, version: 1, body }))).toContain("--log-level");
}, 30_000);

test("a topic config that does not exist may be deleted, and the items of a list may have blanks", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders", { configs: { "cleanup.policy": "compact,delete" } });
  await using client = await WireClient.connect(broker.kafka);
  const topic = { resourceType: 2, resourceName: "orders" };
  const gone = { name: "message.format.version", configOperation: 1, value: null };
  const subtract = { name: "cleanup.policy", configOperation: 3, value: " delete" };
  for (const configs of [[gone], [gone, subtract]]) {
    const body = { resources: [{ ...topic, configs }], validateOnly: false };
    expect(await client.ask({ name: "IncrementalAlterConfigs", version: 1, body })).toMatchObject({
      responses: [{ errorCode: 0 }],
    });
  }
  const body = { resources: [{ ...topic, configurationKeys: ["cleanup.policy"] }] };
  expect(await client.ask({ name: "DescribeConfigs", version: 4, body })).toMatchObject({
    results: [{ configs: [{ value: "compact" }] }],
  });
}, 30_000);

test("an unknown operation on a config is refused", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders", { configs: { "cleanup.policy": "compact,delete" } });
  await using client = await WireClient.connect(broker.kafka);
  const configs = [{ name: "cleanup.policy", configOperation: 4, value: "compact" }];
  const body = {
    resources: [{ resourceType: 2, resourceName: "orders", configs }],
    validateOnly: false,
  };
  expect(await client.ask({ name: "IncrementalAlterConfigs", version: 1, body })).toMatchObject({
    responses: [{ errorCode: 42 }],
  });
}, 30_000);

test("an election of all partitions leaves out those that need none", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders");
  await using client = await WireClient.connect(broker.kafka);
  const elect = (topicPartitions: object[] | null) =>
    client.ask({ name: "ElectLeaders", version: 2, body: { electionType: 0, topicPartitions } });
  expect(await elect(null)).toMatchObject({ replicaElectionResults: [{ partitionResult: [] }] });
  expect(await elect([{ topic: "orders", partitions: [0] }])).toMatchObject({
    replicaElectionResults: [{ partitionResult: [{ errorCode: 84 }] }],
  });
}, 30_000);

test("an empty config of a node is told as the empty text", async () => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  const configurationKeys = ["cordoned.log.dirs", "max.connections.per.ip.overrides"];
  const body = { resources: [{ resourceType: 4, resourceName: "1", configurationKeys }] };
  expect(await client.ask({ name: "DescribeConfigs", version: 4, body })).toMatchObject({
    results: [{ configs: [{ value: "" }, { value: "" }] }],
  });
}, 30_000);

test("no change of configs ends the compaction of one of the node's own tables", async () => {
  await using broker = await startBroker();
  await fetch(`${broker.url}/compat/durable-streams/v1/stream/chat`, { method: "PUT" });
  await broker.createTopic("_schemas", {
    configs: { "cleanup.policy": "compact", "schema.registry.writer": "rivulet" },
  });
  await using client = await WireClient.connect(broker.kafka);
  const retention = { name: "retention.ms", value: "1000" };
  for (const resourceName of ["__durable_streams", "_schemas"])
    for (const [name, configs, errorCode] of [
      ["AlterConfigs", [retention], 40],
      ["IncrementalAlterConfigs", [{ name: "cleanup.policy", value: "compact,delete" }], 40],
      ["IncrementalAlterConfigs", [retention], 0],
      ["AlterConfigs", [retention, { name: "cleanup.policy", value: "compact" }], 0],
    ] as const) {
      const resources = [{ resourceType: 2, resourceName, configs }];
      const answer = await client.ask({ name, version: 1, body: { resources } });
      expect(answer).toMatchObject({ responses: [{ errorCode }] });
    }
}, 30_000);

test("AlterConfigs leaves _schemas to its registry, unless it names another writer", async () => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  await broker.createTopic("_schemas", {
    configs: { "cleanup.policy": "compact", "schema.registry.writer": "rivulet" },
  });
  const sendAfter = async (name: string, value: string) => {
    const configs = [
      { name: "cleanup.policy", value: "compact" },
      { name, value },
    ];
    const resources = [{ resourceType: 2, resourceName: "_schemas", configs }];
    const answer = await client.ask({ name: "AlterConfigs", version: 1, body: { resources } });
    expect(answer).toMatchObject({ responses: [{ errorCode: 0 }] });
    return await broker.send("_schemas", [{ key: "k", value: "v" }]).then(() => "sent", String);
  };
  expect(await sendAfter("retention.ms", "-1")).toContain("own schema registry");
  expect(await sendAfter("schema.registry.writer", "external")).toBe("sent");
}, 30_000);

test.each([
  ["__durable_streams", "compact", "max.message.bytes", "8388608"],
  ["__audit_log", "delete", "retention.ms", "7776000000"],
])(
  "AlterConfigs leaves %s what the node has set",
  async (resourceName, policy, name, value) => {
    const local = { host: "127.0.0.1", port: 0 };
    const node = await startNode({
      storage: { memory: createMemoryStore() },
      http: { ...local, loopback: true },
      kafka: { listen: local, advertise: null, gateway: null, isMovable: false },
      version: "0.1.0",
    });
    if ("heldBy" in node) throw new Error("The store is in memory");
    await using _stop = { [Symbol.asyncDispose]: () => node.stop({ graceMs: 0 }) };
    await node.broker.internals.admin.internal(resourceName);
    await using client = await WireClient.connect(node.kafka!);
    const configs = [{ name: "cleanup.policy", value: policy }];
    const resources = [{ resourceType: 2, resourceName, configs }];
    const answer = await client.ask({ name: "AlterConfigs", version: 1, body: { resources } });
    expect(answer).toMatchObject({ responses: [{ errorCode: 0 }] });
    expect(node.broker.controller.state.topic(resourceName)!.configs[name]).toBe(value);
  },
  30_000,
);

test("an assignment that counts partitions from 1 is told so", async () => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  const assignments = [1, 2].map((partitionIndex) => ({ partitionIndex, brokerIds: [1] }));
  const topic = { name: "t", numPartitions: -1, replicationFactor: -1, assignments, configs: [] };
  const body = { topics: [topic], timeoutMs: 1000, validateOnly: false };
  expect(await client.ask({ name: "CreateTopics", version: 7, body })).toMatchObject({
    topics: [{ errorCode: 39, errorMessage: expect.stringContaining("count from 0") }],
  });
}, 30_000);

const retaining = (...values: (string | null)[]) => ({
  resourceType: 2,
  resourceName: "orders",
  configs: values.map((value) => ({ name: "retention.ms", value })),
});

test("an ambiguous request neither deletes a topic nor resets its configs", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders", { configs: { "retention.ms": "-1" } });
  await broker.createTopic("other");
  await using client = await WireClient.connect(broker.kafka);
  for (const [name, body, codes] of [
    ["AlterConfigs", { resources: [retaining("-1"), retaining()] }, [42, 42]],
    ["AlterConfigs", { resources: [retaining("-1", "1000")] }, [42]],
    ["AlterConfigs", { resources: [retaining(null)] }, [42]],
    ["IncrementalAlterConfigs", { resources: [retaining("-1"), retaining("1000")] }, [42, 42]],
    ["DeleteTopics", { topicNames: ["orders", "other", "orders"] }, [42, 0]],
  ] as const)
    expect(await client.ask({ name, version: 1, body })).toMatchObject({
      responses: codes.map((errorCode) => ({ errorCode })),
    });
  const body = { resources: [{ ...retaining(), configurationKeys: ["retention.ms"] }] };
  expect(await client.ask({ name: "DescribeConfigs", version: 4, body })).toMatchObject({
    results: [{ configs: [{ value: "-1" }] }],
  });
}, 30_000);

test("a repeated topic is refused once, and neither made nor given partitions", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders");
  await broker.createTopic("other");
  await using client = await WireClient.connect(broker.kafka);
  const grown = ["orders", "other", "orders"].map((name, at) => ({ name, count: at + 2 }));
  const made = [1, 2].map((numPartitions) => ({
    name: "new",
    numPartitions,
    replicationFactor: 1,
  }));
  const topics = ["orders", "new"].map((name) => ({ name }));
  const asked = { topics, allowAutoTopicCreation: false };
  const growing = { topics: grown.map((one) => ({ ...one, assignments: null })) };
  expect([
    await client.ask({ name: "CreatePartitions", version: 3, body: growing }),
    await client.ask({ name: "CreateTopics", version: 7, body: { topics: made } }),
    await client.ask({ name: "Metadata", version: 9, body: asked }),
  ]).toMatchObject([
    { results: [{ name: "orders", errorCode: 42 }, { errorCode: 0 }] },
    { topics: [{ errorCode: 42 }] },
    { topics: [{ partitions: [{ partitionIndex: 0 }] }, { errorCode: 3 }] },
  ]);
}, 30_000);

test("a group that is altered twice, or in one config twice, is refused", async () => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  const group = { resourceType: 32, resourceName: "workers" };
  const configs = [{ name: "consumer.session.timeout.ms", configOperation: 0, value: "50000" }];
  const alter = (...resources: object[]) =>
    client.ask({ name: "IncrementalAlterConfigs", version: 1, body: { resources } });
  expect([
    await alter({ ...group, configs }, { ...group, configs }),
    await alter({ ...group, configs: [...configs, ...configs] }),
    await alter({ ...group, configs }, { ...retaining("1000"), resourceName: "workers" }),
  ]).toMatchObject(
    [[42, 42], [42], [0, 3]].map((codes) => ({
      responses: codes.map((errorCode) => ({ errorCode })),
    })),
  );
}, 30_000);

test("the quotas of an entity that is named twice are refused once", async () => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  const entity = ["user", "client-id"].map((entityType) => ({ entityType, entityName: "a" }));
  const ops = [{ key: "producer_byte_rate", value: 1e6, remove: false }];
  const entries = [entity, entity.toReversed(), [entity[0]]].map((one) => ({ entity: one, ops }));
  const body = { entries, validateOnly: true };
  expect(await client.ask({ name: "AlterClientQuotas", version: 1, body })).toMatchObject({
    entries: [{ errorCode: 42 }, { errorCode: 0 }],
  });
}, 30_000);

test("of a repeated partition DeleteRecords heeds the last offset, and a repeated group is deleted once", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders");
  await broker.send("orders", [{ value: "a" }, { value: "b" }, { value: "c" }]);
  await using client = await WireClient.connect(broker.kafka);
  const topics = [[3], [2, 1]].map((offsets) => ({
    name: "orders",
    partitions: offsets.map((offset) => ({ partitionIndex: 0, offset })),
  }));
  expect(await client.ask({ name: "DeleteRecords", version: 2, body: { topics } })).toMatchObject({
    topics: [{ partitions: [{ errorCode: 0, lowWatermark: 1 }] }],
  });
  await client.ask({ name: "FindCoordinator", version: 1, body: { key: "g" } });
  const partitions = [{ partitionIndex: 0, committedOffset: 1 }];
  const commit = { groupId: "g", topics: [{ name: "orders", partitions }] };
  await client.ask({ name: "OffsetCommit", version: 7, body: commit });
  const body = { groupsNames: ["g", "g"] };
  expect(await client.ask({ name: "DeleteGroups", version: 2, body })).toMatchObject({
    results: [{ errorCode: 0 }],
  });
}, 30_000);

test("a group's config that is set to null is refused, and stays", async () => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  const group = { resourceType: 32, resourceName: "workers" };
  const name = "errors.deadletterqueue.topic.name";
  const set = (value: string | null) => {
    const resources = [{ ...group, configs: [{ name, configOperation: 0, value }] }];
    return client.ask({ name: "IncrementalAlterConfigs", version: 1, body: { resources } });
  };
  await set("letters");
  const answer = await set(null);
  const body = { resources: [{ ...group, configurationKeys: [name] }] };
  expect([answer, await client.ask({ name: "DescribeConfigs", version: 4, body })]).toMatchObject([
    { responses: [{ errorCode: 42 }] },
    { results: [{ configs: [{ value: "letters" }] }] },
  ]);
}, 30_000);

test("a commit's last offset of a partition counts, also if it is the stored one", async () => {
  await using broker = await startBroker();
  await broker.createTopic("orders");
  await using client = await WireClient.connect(broker.kafka);
  await client.ask({ name: "FindCoordinator", version: 1, body: { key: "g" } });
  for (const offsets of [[10], [20, 10]]) {
    const partitions = offsets.map((committedOffset) => ({ partitionIndex: 0, committedOffset }));
    const body = { groupId: "g", topics: [{ name: "orders", partitions }] };
    await client.ask({ name: "OffsetCommit", version: 7, body });
  }
  const body = { groupId: "g", topics: null };
  expect(await client.ask({ name: "OffsetFetch", version: 5, body })).toMatchObject({
    topics: [{ partitions: [{ committedOffset: 10 }] }],
  });
}, 30_000);

test("the older AlterConfigs says how a group's configs are changed", async () => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  const body = { resources: [{ resourceType: 32, resourceName: "workers", configs: [] }] };
  expect(await client.ask({ name: "AlterConfigs", version: 2, body })).toMatchObject({
    responses: [{ errorCode: 42, errorMessage: expect.stringContaining("Incremental") }],
  });
}, 30_000);
