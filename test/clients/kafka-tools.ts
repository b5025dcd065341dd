// Kafka's own tools and kcat against three fresh nodes, one after the other, as a table. Exits with 1 when one fails.
//
//   bun test/clients/kafka-tools.ts

import { startCluster } from "../../src/testing/index.ts";
import { kafkaClasses } from "./apache-kafka.ts";
import { suiteText, type SuiteRow } from "./suite-table.ts";

const classes = kafkaClasses();
if (typeof classes !== "string") {
  console.error(`skipped: ${classes.why}`);
  process.exit(0);
}
await using cluster = await startCluster();

const java = ["java", "-Xmx256M", "-XX:TieredStopAtLevel=1", "-cp", classes];
const tool = (name: string, args: string): readonly string[] => [
  ...java,
  `org.apache.kafka.tools.${name}`,
  ...`--bootstrap-server ${cluster.kafka} ${args}`.split(" "),
];
const configs = (args: string) => tool("ConfigCommand", args);
const groups = (args: string) => tool("consumer.group.ConsumerGroupCommand", args);
const supported = [
  "offsets-for-times",
  "cluster-id",
  "create-topics",
  "describe-acls",
  "describe-configs",
  "idempotent-producer",
]
  .map((feature) => `--${feature}-supported true`)
  .join(" ");

/** Each builds on those before it, and must end well and say this. */
const runs: readonly (readonly [test: string, command: readonly string[], says: RegExp])[] = [
  [
    "TopicCommand --create",
    tool("TopicCommand", "--create --topic t --partitions 1"),
    /Created topic t/,
  ],
  [
    "ConfigCommand --alter",
    configs("--alter --topic t --add-config retention.ms=7200000"),
    /Completed/,
  ],
  [
    "TopicCommand --describe",
    tool("TopicCommand", "--describe --topic t"),
    /ReplicationFactor: 3.*retention.ms=7200000/,
  ],
  [
    "ConfigCommand --group",
    configs("--alter --group g --add-config consumer.session.timeout.ms=50000"),
    /Completed/,
  ],
  [
    "VerifiableProducer",
    tool("VerifiableProducer", "--topic t --max-messages 100"),
    /"acked":100\b/,
  ],
  [
    "ProducerPerformance",
    tool("ProducerPerformance", "--topic t --num-records 900 --record-size 100 --throughput -1"),
    /^900 records sent/m,
  ],
  ["GetOffsetShell", tool("GetOffsetShell", "--topic t"), /^t:0:1000$/m],
  [
    "LogDirsCommand",
    tool("LogDirsCommand", "--describe --topic-list t"),
    /"partition":"t-0","size":[1-9]/,
  ],
  [
    "ConsumerGroupCommand --reset-offsets",
    groups("--reset-offsets --group g --topic t --to-offset 998 --execute"),
    /t +0 +998/,
  ],
  ["kcat -G", ["kcat", "-b", cluster.kafka, "-e", "-f", "%o ", "-G", "g", "t"], /^998 999 $/],
  ["ConsumerGroupCommand --describe", groups("--describe --group g"), /t +0 +1000 +1000 +0/],
  [
    "EndToEndLatency",
    tool("EndToEndLatency", "--topic t --num-records 50 --producer-acks all --record-size 100"),
    /Percentiles/,
  ],
  [
    "ClientCompatibilityTest",
    tool(
      "ClientCompatibilityTest",
      `--topic c --num-cluster-nodes 3 --expect-record-too-large-exception false ${supported}`,
    ),
    /SUCCESS/,
  ],
];

async function run([test, command, says]: (typeof runs)[number]): Promise<SuiteRow> {
  if (Bun.which(command[0]) === null)
    return { test, outcome: "not run", why: `${command[0]} is not installed` };
  const child = Bun.spawn([...command], { stderr: "pipe", timeout: 120_000 });
  const [out, err] = await Promise.all(
    [child.stdout, child.stderr].map((one) => new Response(one).text()),
  );
  if ((await child.exited) === 0 && says.test(out)) return { test, outcome: "passed", why: "" };
  process.exitCode = 1;
  return { test, outcome: "failed", why: `${out.slice(-300)} ${err.slice(-300)}` };
}

const rows: SuiteRow[] = [];
for (const one of runs) rows.push(await run(one));
console.log(suiteText(rows));
