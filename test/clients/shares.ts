// Share groups with Kafka's own programs, on three nodes.
//
//   bun test/clients/shares.ts [mixed] [tool]
//
//   mixed   two VerifiableShareConsumers, which also release, renew and reject, and two workers over HTTP in one group, while
//           every node is killed in turn: each record must be acknowledged or a dead letter
//   tool    kafka-share-groups lists, describes, resets and deletes; Kafka's formatter reads __share_group_state

import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { startCluster } from "../../src/testing/index.ts";
import { WireClient } from "../kafka/wire-client.ts";
import { kafkaClasses } from "./apache-kafka.ts";

const classes = kafkaClasses();
if (typeof classes !== "string") {
  console.error(`skipped: ${classes.why}`);
  process.exit(0);
}
const quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error";
const java = ["-Xmx256M", "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC", quiet, "-cp", classes];
const waitMs = 120_000;
await using cluster = await startCluster();

function start(words: string) {
  const [tool, ...args] = `${words} --bootstrap-server ${cluster.kafka}`.split(" ");
  const child = spawn("java", [...java, `org.apache.kafka.tools.${tool}`, ...args], {
    stdio: ["ignore", "pipe", "inherit"],
  });
  process.once("exit", () => child.kill("SIGKILL"));
  return child;
}

async function run(words: string): Promise<string> {
  return (await Array.fromAsync(createInterface(start(words).stdout))).join("\n");
}

async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  for (const end = Date.now() + waitMs; !(await holds()); await Bun.sleep(100))
    assert.ok(Date.now() < end, `Waited in vain for ${what}`);
}

async function configure(resourceName: string, values: Record<string, string>): Promise<void> {
  await using client = await WireClient.connect(cluster.kafka.split(",")[0]);
  const configs = Object.entries(values).map(([name, value]) => ({ name, value }));
  const body = { resources: [{ resourceType: 32, resourceName, configs }] };
  const answer = await client.ask({ name: "IncrementalAlterConfigs", version: 1, body });
  assert.match(JSON.stringify(answer), /"errorCode":0/);
}

interface Leased {
  readonly value: string;
  readonly lease: string;
}

async function lease(group: string, body: object): Promise<readonly Leased[]> {
  const headers = { "content-type": "application/json" };
  const init = { method: "POST", headers, body: JSON.stringify(body) };
  const answer = await cluster.fetch(`/v1/groups/${group}/lease`, init);
  return answer.ok ? ((await answer.json()) as { records: Leased[] }).records : [];
}

/** A VerifiableShareConsumer, whose records' values go into `own`. */
function consume(own: Set<number>, words: string) {
  const child = start(words);
  createInterface(child.stdout).on("line", (line) => {
    const event = JSON.parse(line) as { name: string; value: string };
    if (event.name === "record_data") own.add(Number(event.value));
  });
  return child;
}

async function mixed(): Promise<void> {
  await cluster.createTopic("jobs", { partitions: 3 });
  await cluster.createTopic("dead", { partitions: 1 });
  await configure("mixed", {
    "share.auto.offset.reset": "earliest",
    "share.record.lock.duration.ms": "5000",
    "errors.deadletterqueue.topic.name": "dead",
  });
  const seen = { accepts: new Set<number>(), varies: new Set<number>(), http: new Set<number>() };
  const common = "VerifiableShareConsumer --topic jobs --group-id mixed --verbose";
  const varying = `${common} --acknowledgement-mode sync --ack-pattern accept,release,accept,reject`;
  const consumers = [consume(seen.accepts, common)];
  const stop = new AbortController();
  const work = async (): Promise<void> => {
    for (let ack: string[] = []; !stop.signal.aborted; await Bun.sleep(200)) {
      const asked = { topics: ["jobs"], maxRecords: 5, waitMs: 1_000, ack };
      const records = await lease("mixed", asked).catch(() => []);
      for (const { value } of records) seen.http.add(Number(value));
      ack = records.map((one) => one.lease);
    }
  };
  const workers = [work(), work()];
  let sent = 0;
  const tally = (): string =>
    Object.entries(seen)
      .map(([name, { size }]) => `${name} ${size}`)
      .join(", ");
  /** Until each kind of worker has had new ones. */
  const feed = async (step: string): Promise<void> => {
    const from = sent;
    using _ = { [Symbol.dispose]: () => console.log(`${step}: ${sent} sent; ${tally()}`) };
    await until("records at every worker", async () => {
      await cluster.send(
        "jobs",
        Array.from({ length: 10 }, () => ({ key: `${sent}`, value: sent++ })),
      );
      return Object.values(seen).every((own) => [...own].filter((n) => n >= from).length >= 20);
    });
  };
  // Java 4.4.0 was seen to wait for ever for the answer to a renewal when a node was killed: this one dies before any does.
  const renewing = consume(seen.varies, `${varying},renew`);
  await feed("one renews");
  renewing.kill("SIGKILL");
  consumers.push(consume(seen.varies, varying));
  for (const id of [1, 2, 3]) {
    await feed("all nodes run");
    await cluster.kill(id);
    await feed(`node ${id} is killed`);
    await cluster.restart(id);
  }
  await until("no lag", async () => (await cluster.lagOf("mixed")) === 0);
  stop.abort();
  await Promise.all(workers);
  for (const consumer of consumers) consumer.kill();
  const dead = new Set((await cluster.read("dead")).map(({ value }) => Number(value)));
  const all = seen.accepts.union(seen.varies).union(seen.http).union(dead);
  assert.equal(all.size, sent);
  assert.ok(dead.size > 0 && dead.isSubsetOf(seen.varies), "only what was rejected is given up");
  console.log(`mixed: all ${sent} records done (${tally()}), ${dead.size} dead letters`);
}

async function tool(): Promise<void> {
  await cluster.createTopic("tasks", { partitions: 1 });
  await cluster.send(
    "tasks",
    [1, 2, 3, 4, 5].map((value) => ({ value })),
  );
  const [first, , third] = await lease("admin", { topics: ["tasks"], from: "earliest" });
  await lease("admin", { topics: ["tasks"], ack: [first.lease, third.lease] });
  const command = "consumer.group.ShareGroupCommand";
  const group = `${command} --group admin`;
  const formatter = "org.apache.kafka.tools.consumer.group.share.ShareGroupStateMessageFormatter";
  const reading = `consumer.ConsoleConsumer --topic __share_group_state --from-beginning --max-messages 3`;
  for (const [words, expected] of [
    [`${reading} --formatter ${formatter}`, /"startOffset":\d+/],
    [`${command} --list --state`, /admin +Empty/],
    [`${group} --describe`, /admin +tasks +0 +1 +3\b/],
    [`${group} --reset-offsets --topic tasks --to-earliest --execute`, /admin +tasks +0 +0/],
    [
      "consumer.ConsoleShareConsumer --group admin --topic tasks --max-messages 5",
      /^1\n2\n3\n4\n5/,
    ],
    [`${group} --delete-offsets --topic tasks`, /tasks +Successful/],
    [`${group} --delete`, /successful/],
  ] as const)
    assert.match(await run(words), expected, words);
  console.log("tool: the state is read, a group is listed, described, reset and deleted");
}

const wanted = process.argv.slice(2);
for (const part of [tool, mixed])
  if (wanted.length === 0 || wanted.includes(part.name)) await part();
