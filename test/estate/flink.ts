// Flink's exactly-once sink, while each node is killed and the job fails whenever one is away.
//
//   bun test/estate/flink.ts [--keep]
//
// A job that starts again commits the transactions of its checkpoint once more, with producers that it did not initialize,
// and aborts the later ones. It finds those by trying ids (INCREMENTING) or by listing transactions (POOLING).

import { existsSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { engineOptions, programClasses } from "../clients/java-programs.ts";
import { Flow, fromTopic, toTopic } from "./flow.ts";
import { java, needed } from "./program.ts";
import { runTrial, type Trial } from "./trial.ts";

const classes = needed(programClasses("flink"));
const namings = ["INCREMENTING", "POOLING"];

// The sink asks for an hour, which Kafka's default refuses too.
await runTrial(copy, { "transaction.max.timeout.ms": 3_600_000 });

async function copy(trial: Trial): Promise<void> {
  await trial.createTopics("from", ...namings);
  // Flink loads the job's classes by name, so they must be files.
  const source = join(import.meta.dir, "FlinkExactlyOnce.java");
  await Bun.$`javac -proc:none -cp ${classes} -d ${trial.folder} ${source}`;
  const job = ["FlinkExactlyOnce", trial.kafka, "from", ...namings];
  trial.start({ name: "flink", command: [...java(classes, "."), ...engineOptions, ...job] });
  const flow = new Flow(
    trial,
    [toTopic(trial, "from")],
    namings.map((name) => fromTopic(trial, name)),
  );

  await flow.untilAdvanced();
  await trial.killEachNode(async () => {
    await flow.untilAdvanced();
    const request = join(trial.folder, "fail");
    writeFileSync(request, "");
    await trial.until("the job has failed", () => !existsSync(request));
    await flow.untilAdvanced();
  });
  await flow.finish();
  for (const name of namings) await trial.expectAborted(name);
}
