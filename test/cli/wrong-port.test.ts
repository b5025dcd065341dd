import { expect, test } from "bun:test";
import { Client } from "../../src/cli/client.ts";
import { startBroker } from "../../src/testing/index.ts";

test("a command that is given the Kafka port names the HTTP address", async () => {
  await using broker = await startBroker();
  const told = await new Client({ url: broker.kafka }).ask("/v1/topics").catch(String);
  expect(told).toContain(`HTTP is spoken at ${broker.url}`);
});
