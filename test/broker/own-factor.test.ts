// default.replication.factor=1, as many carry it over from Kafka, is for their records.

import { expect, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { startCluster } from "../../src/testing/index.ts";

test("schemas and the offsets of connectors have three replicas where the default is one", async () => {
  await using cluster = await startCluster({ settings: { "default.replication.factor": "1" } });
  const { admin } = connect(cluster.url);
  await fetch(`${cluster.url}/compat/registry/subjects/a/versions`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ schema: '"string"' }),
  });
  await admin.createTopic("__connect_offsets.a");
  await admin.createTopic("__connect_offsets.b", { replicationFactor: 1 });
  await admin.createTopic("orders");
  const names = ["_schemas", "__connect_offsets.a", "__connect_offsets.b", "orders"];
  const topics = await Promise.all(names.map((name) => admin.describeTopic(name)));
  expect(topics.map(({ replicationFactor }) => replicationFactor)).toEqual([3, 3, 1, 1]);
}, 60_000);

test("so has a _schemas that is made before the built-in registry takes it over", async () => {
  await using cluster = await startCluster({ settings: { "default.replication.factor": "1" } });
  const { admin } = connect(cluster.url);
  await admin.createTopic("_schemas", { configs: { "cleanup.policy": "compact" } });
  expect(await admin.describeTopic("_schemas")).toMatchObject({ replicationFactor: 3 });
}, 60_000);
