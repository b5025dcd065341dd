import { expect, test } from "bun:test";
import { startBroker } from "../../src/testing/index.ts";
import { WireClient } from "./wire-client.ts";

test("an unknown topic id has a null name only in versions that allow it", async () => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  const body = { topics: [{ name: null, topicId: "00000000-0000-0000-0000-000000000009" }] };
  for (const version of [10, 11, 12])
    expect(await client.ask({ name: "Metadata", version, body })).toMatchObject({
      topics: [{ errorCode: 100, name: version < 12 ? "" : null }],
    });
}, 30_000);

test("a name that no topic can have is told as invalid, also where nothing is created", async () => {
  await using broker = await startBroker();
  await using client = await WireClient.connect(broker.kafka);
  const names = ["orders", "orders "];
  const topics = names.map((name) => ({ name }));
  const told = [{ errorCode: 3 }, { errorCode: 17 }];
  const body = { topics, allowAutoTopicCreation: false };
  expect(await client.ask({ name: "Metadata", version: 9, body })).toMatchObject({ topics: told });
  expect(
    await client.ask({ name: "DescribeTopicPartitions", version: 0, body: { topics } }),
  ).toMatchObject({ topics: told });
}, 30_000);

test("DescribeTopicPartitions refuses a cursor before the first partition", async () => {
  await using broker = await startBroker();
  await broker.createTopic("t", { partitions: 3 });
  await using client = await WireClient.connect(broker.kafka);
  for (const topics of [[{ name: "t" }], []]) {
    const body = { topics, cursor: { topicName: "t", partitionIndex: -1 } };
    expect(await client.ask({ name: "DescribeTopicPartitions", version: 0, body })).toMatchObject({
      topics: [{ name: "t", errorCode: 42, partitions: [] }],
      nextCursor: null,
    });
  }
}, 30_000);
