import { expect, test } from "bun:test";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { connect } from "../../edge/client/client.ts";
import { startCluster } from "../../src/testing/index.ts";
import { recordOf } from "./client.ts";
import { register, schemaConfigs } from "./order-schemas.ts";

test("a version registered at one node encodes at the next and decodes at the third; none takes a foreign record", async () => {
  await using cluster = await startCluster();
  const clients = cluster.urls.map((url) => connect(url));
  await clients[0].admin.createTopic("t", { configs: schemaConfigs("t") });
  const foreign = Buffer.from([0, 0, 0, 0, 99, 0]);
  for (const [i, url] of cluster.urls.entries()) {
    const [writer, reader] = [clients[(i + 1) % 3], clients[(i + 2) % 3]];
    const value = { [`f${i}`]: "x" };
    await register({ url }, "t-value", { schema: recordOf(`f${i}`) });
    await writer.send("t", { value });
    const { records } = await reader.read("t", { schema: true });
    expect(records.at(-1)!.json<object>()).toEqual(value);
    for (const write of [
      () => writer.send("t", { value: foreign }),
      () => writer.atomically([{ topic: "t", value: foreign }]),
    ])
      expect(await write().catch((thrown: unknown) => thrown)).toMatchObject({
        code: "schema_violation",
      });
  }
  const producer = new Kafka({
    brokers: cluster.kafka.split(","),
    logLevel: logLevel.NOTHING,
  }).producer({
    transactionalId: "x",
    idempotent: true,
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  await producer.connect();
  const transaction = await producer.transaction();
  const refusal = await transaction
    .send({ topic: "t", messages: [{ value: foreign }] })
    .catch((thrown: unknown) => thrown);
  await transaction.abort();
  await producer.disconnect();
  expect(refusal).toMatchObject({ type: "INVALID_RECORD" });
}, 120_000);
