// Spark reads the committed records of a topic in which every number is also aborted once: as a batch, and as a stream
// while each node is killed.
//
//   bun test/estate/spark.ts [--keep]

import { join } from "node:path";
import { Kafka, logLevel } from "kafkajs";
import { engineOptions, programClasses } from "../clients/java-programs.ts";
import { expectEachOnce, range, recordOf, type Outlet } from "./flow.ts";
import { java, needed } from "./program.ts";
import { runTrial } from "./trial.ts";

const job = [
  ...java(needed(programClasses("spark"))),
  ...engineOptions,
  join(import.meta.dir, "SparkCommitted.java"),
];
const roundCount = 300;

await runTrial(async (trial) => {
  await trial.createTopics("orders");
  let written = 0;
  const writeRound = async (): Promise<void> => {
    await trial.until("every partition has a leader", async () =>
      Boolean(await trial.read("orders")),
    );
    await abortAndCommit(trial.kafka, range(written, roundCount));
    written += roundCount;
  };
  await writeRound();
  const spark = trial.start({ name: "spark", command: [...job, trial.kafka, "orders"] });
  const printed = (name: string): Outlet => ({
    name,
    read: () =>
      (spark.output().match(new RegExp(`(?<=^${name} )\\d+(?=\n)`, "gm")) ?? []).map(Number),
  });
  await expectEachOnce(trial, printed("stream"), written);
  await expectEachOnce(trial, printed("batch"), written);
  await trial.killEachNode(async () => {
    await writeRound();
    await expectEachOnce(trial, printed("stream"), written);
  });
  await trial.expectAborted("orders");
});

async function abortAndCommit(addresses: string, numbers: readonly number[]): Promise<void> {
  const kafka = new Kafka({
    brokers: addresses.split(","),
    logLevel: logLevel.NOTHING,
    retry: { retries: 10 },
  });
  const producer = kafka.producer({ transactionalId: "orders" });
  await producer.connect();
  for (const outcome of ["abort", "commit"] as const) {
    const transaction = await producer.transaction();
    await transaction.send({ topic: "orders", messages: numbers.map(recordOf) });
    await transaction[outcome]();
  }
  await producer.disconnect();
}
