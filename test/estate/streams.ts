// Kafka Streams' own smoke test with exactly_once_v2, while each node is killed and then the application itself.
//
//   bun test/estate/streams.ts [--keep]
//
// SmokeTestDriver writes for 90 s, then checks every sum, count, minimum, maximum, join and suppressed window, and that
// no transaction is left open. The second instance of the application has no local state: it restores the changelogs.

import { programClasses } from "../clients/java-programs.ts";
import { java, needed } from "./program.ts";
import { runTrial, say } from "./trial.ts";

const smokeTest = [
  ...java(needed(programClasses("streams"))),
  "org.apache.kafka.streams.tests.StreamsSmokeTest",
];
const topics =
  "data echo max min min-suppressed min-raw dif sum sws-raw sws-suppressed cnt avg tagg fk";
/** What the driver writes: 20 keys, 1,000 records each. */
const recordCount = 20_000;

await runTrial(async (trial) => {
  await trial.createTopics(...topics.split(" "));
  const config = trial.properties("streams", {
    "bootstrap.servers": trial.kafka,
    "processing.guarantee": "exactly_once_v2",
    // The driver compares two end offsets that it reads one after the other, so the application must have caught up by
    // then. With the default, the second instance waits 45 s for the first one's session to end.
    "session.timeout.ms": "10000",
  });
  const start = (name: string) => trial.start({ name, command: [...smokeTest, config, "process"] });
  const first = start("first");
  await trial.until("the application runs", () => first.output().includes("-> RUNNING"));
  const command = [...smokeTest, config, "run"];
  const driver = trial.start({ name: "driver", command, isFinite: true });

  const untilAdvanced = () => trial.untilGrown("echo", { by: 1_000, below: recordCount });
  await untilAdvanced();
  await trial.killEachNode(untilAdvanced);
  await first.kill();
  say("the application is killed");
  start("second");
  await untilAdvanced();

  await trial.until("the driver has ended", () => driver.hasEnded);
  const verdict = driver.output().match(/^(?:record\w+=|[A-Z-]{6,}$|.* fail: ).*/gm) ?? [];
  const text = verdict.filter((line) => !line.startsWith("-")).join(" ");
  if (!/ALL-RECORDS-DELIVERED.* SUCCESS$/.test(text)) throw new Error(`The driver says: ${text}`);
  say(text);
});
