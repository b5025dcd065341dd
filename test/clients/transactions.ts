// Transactions of clients that nobody here wrote, on three nodes.
//
//   bun test/clients/transactions.ts [copy] [tool]
//
//   copy   Java (version 2 of the protocol) and librdkafka (version 1) copy a topic with aborts in between, while every node
//          is killed in turn: each record must arrive once
//   tool   kafka-transactions shows and ends open transactions, and Kafka's formatter reads __transaction_state

import assert from "node:assert/strict";
import { join } from "node:path";
import { Kafka, logLevel, Partitioners } from "kafkajs";
import { startCluster } from "../../src/testing/index.ts";
import { kafkaClasses } from "./apache-kafka.ts";
import { pythonWith } from "./python.ts";

const count = 1_000;
const waitMs = { timeoutMs: 180_000 };
const tools = "org.apache.kafka.tools";

function needed(found: string | { readonly why: string }): string {
  if (typeof found === "string") return found;
  console.error(`skipped: ${found.why}`);
  return process.exit(0);
}

const quiet = "-Dorg.slf4j.simpleLogger.defaultLogLevel=error";
const java = ["java", "-Xmx256M", "-XX:TieredStopAtLevel=1", quiet, "-cp", needed(kafkaClasses())];
const python = [
  needed(pythonWith("confluent-kafka==2.16.0")),
  join(import.meta.dir, "transactions.py"),
];
await using cluster = await startCluster();

/** What it prints; it must end well. */
async function run(program: readonly string[], words: string): Promise<string> {
  const child = Bun.spawn([...program, ...words.split(" ")], { stderr: "inherit" });
  process.once("exit", () => child.kill("SIGKILL"));
  const printed = await new Response(child.stdout).text();
  assert.equal(await child.exited, 0, words);
  return printed;
}

async function killInTurn(target: string): Promise<void> {
  for (const id of [1, 2, 3]) {
    await cluster.waitFor(target, (id * count) / 5, waitMs);
    await cluster.kill(id);
    await cluster.waitFor(target, ((id + 0.5) * count) / 5, waitMs);
    await cluster.restart(id);
  }
}

async function copy(): Promise<void> {
  const values = Array.from({ length: count }, (_, n) => n);
  await cluster.send(
    "in",
    values.map((n) => ({ key: `${n}`, value: `${n}` })),
  );
  const copier = `${tools}.TransactionalMessageCopier --broker-list ${cluster.kafka} --input-topic in --input-partition 0`;
  const how =
    "--consumer-group java --transactional-id java --transaction-size 20 --enable-random-aborts";
  for (const [target, program, words] of [
    ["librdkafka", python, `${cluster.kafka} in librdkafka ${count}`],
    ["java", java, `${copier} --output-topic java ${how}`],
  ] as const) {
    await cluster.createTopic(target, { partitions: 3 });
    await Promise.all([run(program, words), killInTurn(target)]);
    await cluster.waitFor(target, count, waitMs);
    const copied = (await cluster.read(target)).map(({ value }) => Number(value));
    assert.deepEqual(
      copied.sort((a, b) => a - b),
      values,
    );
    console.log(`${target}: ${count} records copied once each, three nodes killed`);
  }
}

const ask = (words: string) =>
  run(java, `${tools}.TransactionsCommand --bootstrap-server ${cluster.kafka} ${words}`);

async function tool(): Promise<void> {
  const kafka = new Kafka({ brokers: cluster.kafka.split(","), logLevel: logLevel.NOTHING });
  for (const transactionalId of ["first", "second"]) {
    const createPartitioner = Partitioners.DefaultPartitioner;
    const producer = kafka.producer({
      transactionalId,
      transactionTimeout: 900_000,
      createPartitioner,
    });
    await producer.connect();
    await (await producer.transaction()).send({ topic: "held", messages: [{ value: "open" }] });
    await producer.disconnect();
  }
  await cluster.send("held", { value: "plain" });
  assert.match(await ask("list"), /^first\s.*Ongoing/m);
  assert.match(await ask("describe --transactional-id first"), /Ongoing\s+900000\s.*held-0/);
  assert.match(await ask("describe-producers --topic held --partition 0"), /\s1\s*$/m);
  assert.doesNotMatch(await ask("find-hanging --topic held --max-transaction-timeout 0"), /held/);
  await ask("forceTerminateTransaction --transactionalId first");
  assert.deepEqual(await cluster.read("held"), []);
  await ask("abort --topic held --partition 0 --start-offset 1");
  assert.equal((await cluster.waitFor("held", 1))[0].value, "plain");
  const consumer = `${tools}.consumer.ConsoleConsumer --bootstrap-server ${cluster.kafka} --from-beginning --max-messages 6`;
  const formatted = `--topic __transaction_state --formatter ${tools}.consumer.TransactionLogMessageFormatter`;
  assert.match(
    await run(java, `${consumer} ${formatted}`),
    /"transactionStatus":"Ongoing",.*"partitionIds"/,
  );
  console.log(
    "kafka-transactions: list, describe, describe-producers, find-hanging, forceTerminateTransaction, abort",
  );
}

for (const part of [copy, tool])
  if (process.argv.length < 3 || process.argv.includes(part.name)) await part();
