import { expect, test } from "bun:test";
import { Kafka, logLevel } from "kafkajs";
import { startCluster } from "../../src/testing/index.ts";

test("kafkajs needs no plug-in for what the HTTP door compresses between regions", async () => {
  await using cluster = await startCluster({ regions: ["eu", "us", "ap"] });
  await cluster.createTopic("orders");
  const value = "paid ".repeat(2_000);
  await cluster.send("orders", { value });

  const kafka = new Kafka({ brokers: cluster.kafka.split(","), logLevel: logLevel.NOTHING });
  const consumer = kafka.consumer({ groupId: "g", rackId: "ap", maxWaitTimeInMs: 100 });
  const read = Promise.withResolvers<string>();
  consumer.on("consumer.crash", ({ payload }) => payload.restart || read.reject(payload.error));
  try {
    await consumer.subscribe({ topic: "orders", fromBeginning: true });
    await consumer.run({
      eachMessage: ({ message }) => Promise.resolve(read.resolve(String(message.value))),
    });
    expect(await read.promise).toBe(value);
  } finally {
    await consumer.disconnect();
  }
}, 90_000);
