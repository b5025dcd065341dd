// bun test/tier/real-store.ts s3://BUCKET/PREFIX [KILLS] [deno]
//
// Three real nodes against a real S3 server, which AWS_ENDPOINT_URL and the keys in the environment name (docs/tiering.md).
// Under writes the nodes die by kill -9 in turn. Then everything is read back from the bucket through both doors, and deleted.

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { parseTier } from "../../src/tier/tier-option.ts";
import { startNodeProcess, type NodeProcess } from "../durability/node-process.ts";
import { sparePort } from "../../src/testing/spare-port.ts";

const [bucket, kills = "6", runtime] = process.argv.slice(2);
const tier = `${bucket}/${crypto.randomUUID()}`;
const store = parseTier([tier], process.env).stores.get("")!;
const dir = mkdtempSync(join(tmpdir(), "rivulet-tier-"));
const addresses: string[] = [];
while (addresses.length < 9) addresses.push(`127.0.0.1:${await sparePort()}`);
const nodes: NodeProcess[] = [];
const topic = "t";
const kafka = new Kafka({
  brokers: addresses.slice(3, 6),
  logLevel: logLevel.NOTHING,
  retry: { retries: 10 },
});
/** Values by offset. */
const acknowledged = new Map<number, string>();

async function start(i: number): Promise<void> {
  const args = ["--http", addresses[i], "--kafka", addresses[3 + i], "--peer", addresses[6 + i]];
  args.push("--tier", tier, "--config", "remote.log.manager.task.interval.ms=200");
  if (i > 0) args.push("--join", nodes[0].url);
  const command =
    runtime === "deno"
      ? ["node_modules/deno/deno", "run", "-A", "--no-lock", "src/main.ts"]
      : undefined;
  nodes[i] = await startNodeProcess({ data: join(dir, String(i)), args, command, until: "/livez" });
}

async function until(what: string, holds: () => Promise<boolean>): Promise<void> {
  for (const end = Date.now() + 90_000; !(await holds()); await Bun.sleep(200))
    assert(Date.now() < end, `Never: ${what}`);
}

async function metric(name: string): Promise<number> {
  const pages = await Promise.all(
    nodes.map(async ({ url }) => await (await fetch(`${url}/metrics`)).text()),
  );
  return pages.reduce(
    (sum, page) => sum + Number(new RegExp(`^rivulet_${name} (.*)`, "m").exec(page)![1]),
    0,
  );
}

/** Or why not: moto fails a listing while a key is being deleted. */
const keys = () =>
  store
    .list("", null, AbortSignal.timeout(30_000))
    .then((page) => page.keys.filter((key) => !key.includes("/nodes/")).length, String);

async function writeTransactions(): Promise<void> {
  const producer = kafka.producer({
    transactionalId: "t",
    createPartitioner: Partitioners.DefaultPartitioner,
  });
  await producer.connect();
  for (const value of ["abort", "commit"] as const) {
    const transaction = await producer.transaction();
    const [{ baseOffset }] = await transaction.send({ topic, messages: [{ value }] });
    await transaction[value]();
    if (value === "commit") acknowledged.set(Number(baseOffset), value);
  }
  await producer.disconnect();
}

async function write({ url }: NodeProcess): Promise<void> {
  const body = crypto.randomUUID().repeat(3_000);
  const headers = { "content-type": "text/plain" };
  const answer = await fetch(`${url}/v1/topics/t/records`, { method: "POST", headers, body });
  if (answer.ok) acknowledged.set(Number(/"offset":\s*(\d+)/.exec(await answer.text())![1]), body);
}

async function writeAndKill(): Promise<void> {
  for (let round = 0; round < Number(kills); round++) {
    const writer = nodes[(round + 1) % 3];
    for (const end = acknowledged.size + 60; acknowledged.size < end;) await write(writer);
    await Promise.all([write(writer), nodes[round % 3].killHard()]);
    await start(round % 3);
  }
}

async function readByHttp({ url }: NodeProcess): Promise<Map<number, string>> {
  const found = new Map<number, string>();
  for (let next = 0; ;) {
    const answer = await fetch(`${url}/v1/topics/t/partitions/0/records?offset=${next}`);
    if (!answer.ok) assert.fail(await answer.text());
    const { records } = (await answer.json()) as { records: { offset: number; value: string }[] };
    if (records.length === 0) return found;
    for (const { offset, value } of records) found.set(offset, value);
    next = records.at(-1)!.offset + 1;
  }
}

async function readByKafka(): Promise<Map<number, string>> {
  const found = new Map<number, string>();
  const consumer = kafka.consumer({ groupId: "g", maxWaitTimeInMs: 100 });
  await consumer.subscribe({ topic, fromBeginning: true });
  await consumer.run({
    eachMessage: async ({ message }) =>
      void found.set(Number(message.offset), String(message.value)),
  });
  await until("Kafka's consumer has all", async () => found.has(Math.max(...acknowledged.keys())));
  await consumer.disconnect();
  return found;
}

try {
  for (const i of [0, 1, 2]) await start(i);
  const admin = kafka.admin();
  const configEntries = [
    { name: "remote.storage.enable", value: "true" },
    { name: "local.retention.bytes", value: "0" },
  ];
  await admin.createTopics({
    topics: [{ topic, numPartitions: 1, replicationFactor: 3, configEntries }],
    timeout: 30_000,
  });
  await writeTransactions();
  await writeAndKill();
  const earliestLocal = async () =>
    Number((await admin.fetchTopicOffsetsByTimestamp(topic, -4))[0].offset);
  await until(
    "the disks are freed",
    async () => (await earliestLocal()) > Math.max(...acknowledged.keys()),
  );
  await admin.disconnect();
  await Promise.all(nodes.map((node) => node.killHard()));
  await Promise.all([0, 1, 2].map(start));
  for (const found of [await readByKafka(), ...(await Promise.all(nodes.map(readByHttp)))]) {
    for (const [offset, value] of acknowledged)
      assert(found.get(offset) === value, `Offset ${offset} differs`);
    assert(!found.has(0), "The aborted record is served");
  }
  await until(
    "no stray object is left",
    async () => (await keys()) === 2 * (await metric("tier_objects")),
  );
  console.log(
    `${acknowledged.size} records, ${await metric("tier_bytes")} bytes in ${await metric("tier_objects")} objects`,
  );
  await fetch(`${nodes[0].url}/v1/topics/t`, { method: "DELETE" });
  await until("the bucket is empty", async () => (await keys()) === 0);
  console.log("All were read back through both doors, and deleted with the topic");
} catch (error) {
  for (const node of nodes) console.log(node.output().slice(-1_500));
  throw error;
} finally {
  await Promise.all(nodes.map((node) => node.killHard()));
  rmSync(dir, { recursive: true });
}
