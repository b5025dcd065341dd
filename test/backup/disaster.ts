// bun test/backup/disaster.ts [--megabytes 200] [--deno]
//
// Three real nodes with auth are backed up to SeaweedFS while KafkaJS writes, commits and aborts; a backup and a node are killed. Then
// all three are destroyed, one command restores into three empty ones, and KafkaJS compares every record, offset and group.
// Last a restore and a node are killed, and the restore is run again. SeaweedFS comes from conda-forge, by micromamba.

import assert from "node:assert/strict";
import { mkdtempSync, readFileSync, rmSync } from "node:fs";
import { availableParallelism, loadavg, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { CompressionTypes, Kafka, logLevel, Partitioners, type Producer } from "kafkajs";
import { seaweedPrograms, startSeaweed } from "../connect/servers/s3.ts";
import { startNodeProcess, type NodeProcess } from "../durability/node-process.ts";
import { sparePort } from "../../src/testing/spare-port.ts";

const { values: flags } = parseArgs({
  options: {
    megabytes: { type: "string", default: "200" },
    deno: { type: "boolean" },
  },
});
const program = flags.deno
  ? ["node_modules/deno/deno", "run", "-A", "--no-lock", "src/main.ts"]
  : [process.execPath, "src/main.ts"];
const partitionsOf: Record<string, number> = { bulk: 6, left: 2, right: 2, keys: 1 };
const password = crypto.randomUUID();
const createPartitioner = Partitioners.DefaultPartitioner;

const programs = await seaweedPrograms();
if (typeof programs !== "string") {
  console.log(`Skipped: there is no SeaweedFS. ${programs.why}`);
  process.exit(0);
}
const s3 = await startSeaweed(programs);
const location = `s3://bucket/shop?endpoint=${s3.settings["store.url"]}`;
const dir = mkdtempSync(join(tmpdir(), "rivulet-disaster-"));
const nodes: NodeProcess[] = [];
const env: Record<string, string | undefined> = {
  ...process.env,
  AWS_ACCESS_KEY_ID: s3.settings["aws.access.key.id"],
  AWS_SECRET_ACCESS_KEY: s3.settings["aws.secret.access.key"],
};
let addresses: string[] = [];
let kafka: Kafka;
let cleanerBackoffMs = 15_000;

function spawn(line: string) {
  return Bun.spawn([...program, ...line.split(" ")], {
    env,
    stdin: Buffer.from(password),
    stdout: "pipe",
    stderr: "pipe",
  });
}

/** Resolves to its output. What backups and restores say is shown, with what the command has cost. */
async function rivulet(line: string): Promise<string> {
  const child = spawn(line);
  const [out, err] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
  ]);
  assert.equal(await child.exited, 0, `rivulet ${line}: ${err}`);
  const { cpuTime } = child.resourceUsage()!;
  const cost = `${(Number(cpuTime.total) / 1e6).toFixed(1)} s of CPU`;
  if (/^(backup|restore) /.test(line))
    console.log(`${err.trim()} (${cost})`.replaceAll(/^/gm, "  "));
  return out.trim();
}

async function startNode(i: number): Promise<void> {
  const args = ["--http", addresses[i], "--kafka", addresses[3 + i], "--peer", addresses[6 + i]];
  args.push("--config", "group.initial.rebalance.delay.ms=0");
  args.push("--config", `log.cleaner.backoff.ms=${cleanerBackoffMs}`);
  args.push("--auth", "on");
  if (i > 0) args.push("--join", `http://${addresses[0]}`);
  const secret = { RIVULET_CLUSTER_SECRET: `secret of ${addresses[0]}, long enough to be taken` };
  nodes[i] = await startNodeProcess({
    data: join(dir, String(i)),
    args,
    command: program,
    env: secret,
  });
}

async function startCluster(): Promise<void> {
  addresses = [];
  while (addresses.length < 9) addresses.push(`127.0.0.1:${await sparePort()}`);
  for (const i of [0, 1, 2]) await startNode(i);
  env["RIVULET_URL"] = nodes[0].url;
  env["RIVULET_TOKEN"] = readFileSync(join(dir, "0", "local.key"), "utf8").trim();
  env["RIVULET_TOKEN"] = await rivulet("keys add admin");
  env["RIVULET_URL"] = addresses.slice(0, 3).join();
  await rivulet("users add admin --password-stdin");
  const sasl = { mechanism: "scram-sha-256", username: "admin", password } as const;
  kafka = new Kafka({
    brokers: addresses.slice(3, 6),
    logLevel: logLevel.NOTHING,
    retry: { retries: 12, maxRetryTime: 1_000 },
    sasl,
  });
}

async function until(what: string, holds: () => Promise<boolean> | boolean): Promise<void> {
  for (const end = Date.now() + 120_000; !(await holds()); await Bun.sleep(20))
    assert(Date.now() < end, `Never: ${what}`);
}

async function connected(options = {}): Promise<Producer> {
  const producer = kafka.producer({ createPartitioner, ...options });
  await producer.connect();
  return producer;
}

async function writeBulk(producer: Producer, records: number): Promise<void> {
  const messages = Array.from({ length: records }, (_, i) => ({
    key: crypto.randomUUID(),
    value: Buffer.from(crypto.getRandomValues(new Uint8Array(1_000))),
    headers: { i: String(i) },
  }));
  await producer.send({ topic: "bulk", messages });
}

/** Transaction n has a record in each of four partitions, and sets its group's offset to n. Every third is aborted. */
async function transact(producer: Producer, id: string, n: number): Promise<void> {
  const transaction = await producer.transaction();
  const messages = [0, 1].map((partition) => ({ partition, key: `${id} ${n}`, value: "x" }));
  for (const topic of ["left", "right"]) {
    const receipts = await transaction.send({
      topic,
      messages,
      compression: CompressionTypes.GZIP,
    });
    // KafkaJS leaves a partition out when its leader moves to a node that has answered already.
    assert.equal(receipts.length, messages.length);
  }
  const topics = [{ topic: "bulk", partitions: [{ partition: 0, offset: String(n) }] }];
  await transaction.sendOffsets({ consumerGroupId: id, topics });
  await (n % 3 === 0 ? transaction.abort() : transaction.commit());
}

/** Until it is stopped; a writer that fails begins anew, as an application would. */
function startLoad() {
  const stopped = new AbortController();
  let done = 0;
  const repeat = async (
    options: object,
    step: (producer: Producer, n: number) => Promise<unknown>,
  ) => {
    let producer: Producer | null = null;
    for (let n = 1; !stopped.signal.aborted; n += 1, await Bun.sleep(20))
      try {
        await step((producer ??= await connected(options)), n);
      } catch {
        await producer?.disconnect();
        producer = null;
      }
    await producer?.disconnect();
  };
  const writers = [
    repeat({}, (producer) => writeBulk(producer, 20)),
    repeat({}, (producer, n) =>
      producer.send({
        topic: "keys",
        messages: [{ key: `${n % 20}`, value: n % 7 ? `${n}` : null }],
      }),
    ),
    ...["one", "two"].map((transactionalId) =>
      repeat({ transactionalId }, (producer, n) =>
        transact(producer, transactionalId, n).then(() => (done += 1)),
      ),
    ),
  ];
  return { transactions: () => done, stop: () => (stopped.abort(), Promise.all(writers)) };
}

/** By "topic/partition": committed records by offset, and where the log ended. It writes a last record, and reads up to it. */
async function readAll(topics: Readonly<Record<string, number>>) {
  const logs = new Map<
    string,
    { end: number; records: Map<number, { key: string; digest: string }> }
  >();
  const producer = await connected();
  for (const [topic, count] of Object.entries(topics))
    for (let partition = 0; partition < count; partition += 1) {
      const [{ baseOffset }] = await producer.send({
        topic,
        messages: [{ partition, key: "last", value: "" }],
      });
      logs.set(`${topic}/${partition}`, { end: Number(baseOffset), records: new Map() });
    }
  await producer.disconnect();
  const consumer = kafka.consumer({ groupId: crypto.randomUUID(), maxWaitTimeInMs: 100 });
  const open = new Set(logs.keys());
  await consumer.subscribe({ topics: Object.keys(topics), fromBeginning: true });
  await consumer.run({
    autoCommit: false,
    async eachBatch({ batch: { topic, partition, messages } }) {
      const { end, records } = logs.get(`${topic}/${partition}`)!;
      for (const { offset, timestamp, key, value, headers } of messages) {
        const digest = `${timestamp} ${value && Bun.hash(value)} ${headers?.["i"]?.toString()}`;
        if (Number(offset) < end) records.set(Number(offset), { key: String(key), digest });
        else open.delete(`${topic}/${partition}`);
      }
    },
  });
  await until("the consumer has read everything", () => open.size === 0);
  await consumer.disconnect();
  return logs;
}

type Logs = Awaited<ReturnType<typeof readAll>>;

/** `before`: where the logs ended before the backup began. Resolves to the number of records. */
function compare(
  { source, restored }: Record<"source" | "restored", Logs>,
  before: ReadonlyMap<string, number>,
): number {
  const keysOf = (logs: Logs, name: string) =>
    Array.from(logs.get(name)!.records.values(), ({ key }) => key);
  const whole = new Set(keysOf(restored, "left/0"));
  let count = 0;
  for (const [name, { end, records }] of restored) {
    assert(end >= before.get(name)!, `${name} ends too early`);
    const wanted = [...source.get(name)!.records].filter(([offset]) => offset < end);
    if (name.startsWith("keys")) {
      // The source may have been compacted further since.
      for (const [offset, record] of wanted) assert.deepEqual(records.get(offset), record);
    } else if (name.startsWith("bulk")) assert.deepEqual([...records], wanted, `${name} differs`);
    else {
      assert.deepEqual(
        new Set(keysOf(source, name)),
        new Set(keysOf(source, "left/0")),
        `${name} differs at the source`,
      );
      assert.deepEqual(new Set(keysOf(restored, name)), whole, `${name} has half a transaction`);
      const isDue = ([offset, { key }]: (typeof wanted)[number]) =>
        whole.has(key) || offset < before.get(name)!;
      assert.deepEqual([...records], wanted.filter(isDue), `${name} differs`);
    }
    count += records.size;
  }
  return count;
}

async function withAdmin<T>(work: (admin: ReturnType<Kafka["admin"]>) => Promise<T>): Promise<T> {
  const admin = kafka.admin();
  await admin.connect();
  try {
    return await work(admin);
  } finally {
    await admin.disconnect();
  }
}

/** Last stable offsets. */
const endsOf = (topics: readonly string[]) =>
  withAdmin(async (admin) => {
    const ends = new Map<string, number>();
    for (const topic of topics)
      for (const { partition, high } of await admin.fetchTopicOffsets(topic))
        ends.set(`${topic}/${partition}`, Number(high));
    return ends;
  });

const offsetOf = (groupId: string) =>
  withAdmin(async (admin) => {
    const [{ partitions }] = await admin.fetchOffsets({ groupId, topics: ["bulk"] });
    return Number(partitions.find(({ partition }) => partition === 0)!.offset);
  });

/** Kills the command once `hasBegun`; then runs it again, and kills a node under it. */
async function interrupted(line: string, hasBegun: () => Promise<boolean>): Promise<void> {
  const first = spawn(line);
  await until("the command is at work", hasBegun);
  first.kill("SIGKILL");
  await first.exited;
  assert.equal(first.signalCode, "SIGKILL", "It was done too early: give more --megabytes");
  await Promise.all([rivulet(line), Bun.sleep(1_500).then(() => nodes[0].killHard())]);
  await startNode(0);
}

async function backUpUnderLoad() {
  for (const [topic, count] of Object.entries(partitionsOf))
    await rivulet(
      `topics create ${topic} --partitions ${count}${topic === "keys" ? " --set cleanup.policy=compact" : ""}`,
    );
  await rivulet("acl add shop --allow read --topic bulk");
  const producer = await connected();
  for (let written = 0; written < Number(flags.megabytes); written += 2)
    await writeBulk(producer, 2_000);
  await producer.disconnect();
  const load = startLoad();
  try {
    await until("transactions commit", () => load.transactions() > 10);
    console.log("A backup is killed and run again, while a node is killed:");
    const bucket = new Bun.S3Client({
      bucket: "bucket",
      endpoint: s3.settings["store.url"],
      accessKeyId: env["AWS_ACCESS_KEY_ID"],
      secretAccessKey: env["AWS_SECRET_ACCESS_KEY"],
    });
    await interrupted(
      `backup ${location}`,
      async () => (await bucket.list({ prefix: "shop/topics/" })).contents !== undefined,
    );
    console.log("A full backup under load, then what is new since:");
    await rivulet(`backup ${location} --full`);
    const before = await endsOf(Object.keys(partitionsOf));
    await rivulet(`backup ${location}`);
    return before;
  } finally {
    await load.stop();
  }
}

try {
  console.log(
    `${availableParallelism()} cores, load ${loadavg()[0].toFixed(1)}; all processes on this machine`,
  );
  await startCluster();
  const before = await backUpUnderLoad();
  const [source, acls] = [await readAll(partitionsOf), await rivulet("acl list")];
  console.log("Pruning, and verifying:");
  await rivulet(`backup prune ${location} --keep 0s`);
  await rivulet(`backup verify ${location}`);

  await Promise.all(nodes.map((node) => node.killHard()));
  for (const i of [0, 1, 2]) rmSync(join(dir, String(i)), { recursive: true });
  // Else it may compact what the source had not, before that is compared.
  cleanerBackoffMs = 3_600_000;
  await startCluster();
  console.log("All three nodes are destroyed. Into three empty ones:");
  await rivulet(`restore ${location} --keep-id --yes`);
  const restored = await readAll(partitionsOf);
  const count = compare({ source, restored }, before);
  const keys = Array.from(restored.get("left/0")!.records.values(), ({ key }) => key.split(" "));
  for (const id of ["one", "two"])
    assert.equal(
      await offsetOf(id),
      Number(keys.findLast(([of]) => of === id)![1]),
      `Group ${id} differs`,
    );
  assert.equal(await rivulet("acl list"), acls);
  console.log(
    `  ${count} records are the same, ${keys.length} transactions whole, the groups at their last ones.`,
  );

  console.log("A restore is killed and run again, while a node is killed:");
  const hasRecords = async () =>
    /"highWatermark":[1-9]/.test(await rivulet("topics describe again --json").catch(String));
  await interrupted(`restore ${location} --topic bulk --as again`, hasRecords);
  for (const [name, log] of await readAll({ again: partitionsOf["bulk"] }))
    assert.deepEqual(log, restored.get(name.replace("again", "bulk")), `${name} differs`);
  console.log("  Every record is the same.");
} catch (error) {
  for (const node of nodes) console.log(node.output().slice(-600));
  throw error;
} finally {
  await Promise.all(nodes.map((node) => node.killHard()));
  await s3.stop();
  rmSync(dir, { recursive: true });
}
