import { expect, test } from "bun:test";
import { startBroker } from "../../src/testing/index.ts";
import { WireClient } from "./wire-client.ts";

test("validateOnly refuses partitions beyond the cluster's limit, as the real request would", async () => {
  await using broker = await startBroker();
  await broker.createTopic("wide", { partitions: 10_000 });
  await broker.createTopic("a");
  await broker.createTopic("b");
  await using client = await WireClient.connect(broker.kafka);
  const ask = (name: string, topic: object) =>
    client.ask({
      name,
      version: 2,
      body: { topics: [topic], timeoutMs: 1_000, validateOnly: true },
    });
  const wish = {
    name: "c",
    numPartitions: 10_000,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  };
  expect(await ask("CreateTopics", wish)).toMatchObject({ topics: [{ errorCode: 37 }] });
  expect(
    await ask("CreatePartitions", { name: "a", count: 10_000, assignments: null }),
  ).toMatchObject({ results: [{ errorCode: 37 }] });
});

test("counts that contradict a new topic's assignment are refused", async () => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  const assignments = [{ partitionIndex: 0, brokerIds: [1] }];
  const topics = [
    { name: "a", numPartitions: 5, replicationFactor: -1, assignments, configs: [] },
    { name: "b", numPartitions: -1, replicationFactor: 3, assignments, configs: [] },
    { name: "c", numPartitions: 1, replicationFactor: 1, assignments, configs: [] },
  ];
  const body = { topics, timeoutMs: 1_000, validateOnly: true };
  expect(await client.ask({ name: "CreateTopics", version: 4, body })).toMatchObject({
    topics: [{ errorCode: 42 }, { errorCode: 42 }, { errorCode: 0 }],
  });
});

test("validateOnly refuses a config that this node cannot serve, and changes nothing", async () => {
  await using broker = await startBroker();
  await broker.createTopic("a");
  await using client = await WireClient.connect(broker.kafka);
  const check = (name: string, value: string) => {
    const configs = [{ name, value, configOperation: 0 }];
    const resources = [{ resourceType: 2, resourceName: "a", configs }];
    const body = { resources, validateOnly: true };
    return client.ask({ name: "IncrementalAlterConfigs", version: 1, body });
  };
  expect(await check("remote.storage.enable", "true")).toMatchObject({
    responses: [{ errorCode: 40 }],
  });
  expect(await check("x".repeat(32_767), "1")).toMatchObject({ responses: [{ errorCode: 40 }] });
  expect(await check("retention.ms", "123456")).toMatchObject({ responses: [{ errorCode: 0 }] });
  expect(await (await broker.fetch("/v1/topics/a")).text()).not.toContain("123456");
}, 30_000);

test("the REST Proxy's validate_only refuses what the change would", async () => {
  await using broker = await startBroker();
  await broker.createTopic("a");
  const clusters = `${broker.url}/compat/rest-proxy/v3/clusters`;
  const { data } = (await (await fetch(clusters)).json()) as { data: { cluster_id: string }[] };
  const configs = `${clusters}/${data[0].cluster_id}/topics/a/configs`;
  const check = async (name: string, value: string) => {
    const body = JSON.stringify({ data: [{ name, value }], validate_only: true });
    const headers = { "content-type": "application/json" };
    return (await fetch(`${configs}:alter`, { method: "POST", headers, body })).status;
  };
  expect([await check("remote.storage.enable", "true"), await check("retention.ms", "1")]).toEqual([
    400, 204,
  ]);
  expect(await (await fetch(`${configs}/retention.ms`)).json()).toMatchObject({ is_default: true });
});
