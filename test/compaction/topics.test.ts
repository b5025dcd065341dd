// Compacted topics as their users meet them: whole nodes, both doors.

import { expect, setDefaultTimeout, test } from "bun:test";
import { ConfigResourceTypes, Kafka, logLevel } from "kafkajs";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { parseAddress } from "../../src/address.ts";
import { startNode } from "../../src/node/node.ts";
import { startBroker, startCluster, type TestCluster } from "../../src/testing/index.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { json, until } from "../node/cluster-processes.ts";

setDefaultTimeout(120_000);

const settings = { "log.cleaner.backoff.ms": "20", "group.initial.rebalance.delay.ms": "0" };
const configs = {
  "cleanup.policy": "compact",
  "min.cleanable.dirty.ratio": "0",
  "delete.retention.ms": "0",
};

/** 300 records of the keys a, b and c. */
const updates = Array.from({ length: 300 }, (_, i) => ({ key: "abc"[i % 3], value: `v${i}` }));

async function untilLeft(
  node: Pick<TestCluster, "read">,
  offsets: readonly number[],
): Promise<void> {
  await until(
    "compaction",
    async () => {
      const records = await node.read("t", { consistency: "local" });
      expect(records.map(({ offset }) => offset)).toEqual([...offsets]);
      return true;
    },
    50_000,
  );
}

test("both doors refuse records without a key, read over holes, and delete only under compact,delete", async () => {
  await using broker = await startBroker({ settings });
  await broker.createTopic("t", { configs });
  await broker.send("t", [{ key: "first", value: "stays" }, ...updates]);
  await broker.send("t", updates);
  await untilLeft(broker, [0, 598, 599, 600]);
  expect(await broker.send("t", { value: "v" }).catch(String)).toContain("needs a key");
  const page = await broker.fetch("/v1/topics/t/partitions/0/records?offset=7&maxRecords=1");
  expect(await page.json()).toMatchObject({ records: [{ offset: 598, key: "a" }] });

  const kafka = new Kafka({
    brokers: [broker.kafka],
    logLevel: logLevel.NOTHING,
    retry: { retries: 2 },
  });
  const [producer, admin] = [kafka.producer(), kafka.admin()];
  const consumer = kafka.consumer({ groupId: "g", maxWaitTimeInMs: 50 });
  await using stack = new AsyncDisposableStack();
  for (const client of [producer, admin, consumer]) {
    await client.connect();
    stack.defer(() => client.disconnect());
  }
  const keyless = producer.send({ topic: "t", messages: [{ value: "v" }] });
  expect(await keyless.catch((error: unknown) => error)).toMatchObject({ code: 87 });
  const seen: string[] = [];
  await consumer.subscribe({ topic: "t", fromBeginning: true });
  await consumer.run({ eachMessage: async ({ message }) => void seen.push(message.offset) });
  await until("the consumer", async () => seen.length === 4);
  expect(seen).toEqual(["0", "598", "599", "600"]);

  await admin.fetchTopicOffsets("t");
  const cut = () =>
    admin.deleteTopicRecords({ topic: "t", partitions: [{ partition: 0, offset: "50" }] });
  expect(await cut().catch((error: unknown) => error)).toMatchObject({
    cause: { partitions: [{ error: { code: 44 } }] },
  });
  const configEntries = [{ name: "cleanup.policy", value: "compact,delete" }];
  await admin.alterConfigs({
    validateOnly: false,
    resources: [{ type: ConfigResourceTypes.TOPIC, name: "t", configEntries }],
  });
  await cut();
  await untilLeft(broker, [598, 599, 600]);
});

test("aborted records and markers go, and nothing behind an open transaction does", async () => {
  await using broker = await startBroker({ settings });
  await broker.createTopic("t", { configs });
  const kafka = new Kafka({ brokers: [broker.kafka], logLevel: logLevel.NOTHING });
  const producer = kafka.producer({ transactionalId: "x", idempotent: true });
  await producer.connect();
  await using _ = { [Symbol.asyncDispose]: () => producer.disconnect() };
  const begin = async (value: string) => {
    const transaction = await producer.transaction();
    await transaction.send({ topic: "t", messages: [{ key: "a", value }] });
    return transaction;
  };
  const untilStored = (wanted: string) =>
    until(wanted, async () => {
      const { records } = await json(`${broker.url}/v1/topics/t/records?isolation=uncommitted`);
      return records.map(({ value }) => value).join() === wanted;
    });
  await (await begin("old")).commit();
  await (await begin("committed")).commit();
  await (await begin("aborted")).abort();
  const open = await begin("open");
  await broker.send("t", [
    { key: "b", value: "1" },
    { key: "b", value: "2" },
  ]);
  await untilStored("committed,open,1,2");
  await untilLeft(broker, [2]);
  await open.abort();
  await untilStored("committed,2");
  await untilLeft(broker, [2, 8]);
});

test("nothing is cleaned below the level that has compaction; then also a partition that nobody uses is", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-level-"));
  using _ = { [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
  const start = async (since: number) => {
    const node = await startNode({
      storage: { dir },
      http: parseAddress("127.0.0.1:0")!,
      version: "0.1.0",
      settings: { ...settings, "log.retention.check.interval.ms": "20" },
      program: { levels: [2, 2], dated: { compaction: since } },
    });
    if ("heldBy" in node) throw new Error("The folder is held");
    return { ...node, [Symbol.asyncDispose]: () => node.stop({ graceMs: 0 }) };
  };
  await using before = await start(3);
  await connect(before.url).admin.createTopic("t", { configs });
  await connect(before.url).send("t", updates);
  const rounds = () => before.broker.metrics()["retention_rounds_total"];
  const enough = rounds() + 20;
  await until("some rounds", async () => rounds() > enough);
  expect(before.broker.metrics()).toMatchObject({ journal_rolls_total: 1 });
  await before[Symbol.asyncDispose]();
  await using after = await start(2);
  await until("a pass", async () => after.broker.metrics()["compaction_passes_total"] > 0);
});

test.each(["memory", "disk"] as const)(
  "a node that missed a tombstone gets a copy without the key, on %s",
  async (storage) => {
    await using cluster = await startCluster({ storage, settings });
    await cluster.createTopic("t", { configs, replicationFactor: 3 });
    await cluster.send("t", [{ key: "deleted", value: "secret" }, ...updates]);
    for (const node of cluster.nodes) await untilLeft(node, [0, 298, 299, 300]);
    const leader = await cluster.leaderOf("t", 0);
    const away = (leader % 3) + 1;
    await cluster.kill(away);
    await cluster.send("t", [{ key: "deleted", value: null }, ...updates]);
    await untilLeft(cluster.node(leader), [599, 600, 601]);
    await cluster.restart(away);
    await untilLeft(cluster.node(away), [599, 600, 601]);
    await cluster.kill(away);
    await cluster.restart(away);
    await cluster.kill(leader);
    await cluster.send("t", { key: "a", value: "newer" });
    await untilLeft(cluster.node(away), [600, 601, 602]);
  },
);

test("the least compaction lag may not be set above the greatest", async () => {
  const cluster = await BrokerCluster.of(1, {
    settings: { "log.cleaner.max.compaction.lag.ms": "9" },
  });
  const { topics } = cluster.broker(1);
  const [min, max] = ["min.compaction.lag.ms", "max.compaction.lag.ms"];
  const refused = { code: "invalid_config" };
  const create = (lags: Record<string, string>) =>
    cluster.until(topics.create({ name: "t", configs: lags }));
  expect(await create({ [min]: "10" })).toMatchObject(refused);
  expect(await create({ [min]: "10", [max]: "10" })).toMatchObject({ name: "t" });
  for (const changes of [{ [min]: "11" }, { [max]: "9" }, { [max]: null }])
    expect(await cluster.until(topics.alterConfigs("t", changes))).toMatchObject(refused);
});
