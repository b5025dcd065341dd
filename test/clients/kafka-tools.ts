// Kafka's own tools and kcat against three fresh nodes, one after the other, as a table. Exits with 1 when one fails.
//
//   [SASL=SCRAM-SHA-512] bun test/clients/kafka-tools.ts

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { kafkaClasses } from "./apache-kafka.ts";
import {
  javaProperties,
  rdkafkaProperties,
  startSuiteCluster,
  suiteUser,
} from "./suite-cluster.ts";
import { suiteText, type SuiteRow } from "./suite-table.ts";

const classes = kafkaClasses();
if (typeof classes !== "string") {
  console.error(`skipped: ${classes.why}`);
  process.exit(0);
}
await using cluster = await startSuiteCluster({ nodes: 3 });

/** The arguments by which a program logs in; none without SASL. */
function login(flag: "-F" | "--command-config", user = suiteUser): readonly string[] {
  if (!("caFile" in cluster)) return [];
  const file = join(cluster.folder, `${user.name}${flag}`);
  writeFileSync(
    file,
    `${(flag === "-F" ? rdkafkaProperties : javaProperties)(cluster, user).join("\n")}\n`,
  );
  return [flag, file];
}

const java = ["java", "-Xmx256M", "-XX:TieredStopAtLevel=1", "-cp", classes];
const tool = (name: string, args: string, user = suiteUser): readonly string[] => [
  ...java,
  `org.apache.kafka.tools.${name}`,
  ...`--bootstrap-server ${cluster.kafka} ${args}`.split(" "),
  ...login("--command-config", user),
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
  [
    "kcat -G",
    ["kcat", ...login("-F"), "-b", cluster.kafka, "-e", "-f", "%o ", "-G", "g", "t"],
    /^998 999 $/,
  ],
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

const ann = { name: "ann", password: "ann-secret" };
const passwords = [256, 512].map((bits) => `SCRAM-SHA-${bits}=[password=${ann.password}]`).join();
const securityRuns: typeof runs = [
  ["ConfigCommand: a user", configs(`--alter --user ann --add-config ${passwords}`), /Completed/],
  [
    "ConfigCommand: a quota",
    configs("--alter --user ann --add-config producer_byte_rate=100000"),
    /Completed/,
  ],
  [
    "ConfigCommand: users",
    configs("--describe --entity-type users"),
    /producer_byte_rate=100000[^]*SCRAM-SHA-512=iterations=4096/,
  ],
  [
    "AclCommand --add",
    tool("AclCommand", "--add --allow-principal User:ann --producer --topic t"),
    /Adding ACLs/,
  ],
  [
    "AclCommand --list",
    tool("AclCommand", "--list --topic t --resource-pattern-type match"),
    /User:ann, host=\*, operation=WRITE/,
  ],
  ["kcat -L as that user", ["kcat", ...login("-F", ann), "-b", cluster.kafka, "-L"], / 1 topics:/],
  [
    "ProducerPerformance at its quota",
    tool(
      "ProducerPerformance",
      "--topic t --num-records 1500 --record-size 1000 --throughput -1",
      ann,
    ),
    /^1500 records sent, (\d\d|1[01]\d)\./m,
  ],
  [
    "DelegationTokenCommand --create",
    tool("DelegationTokenCommand", "--create --max-life-time-period -1", ann),
    /Created delegation token/,
  ],
  [
    "DelegationTokenCommand --describe",
    tool("DelegationTokenCommand", "--describe --owner-principal User:ann", ann),
    /tokens : 1/,
  ],
  ["AclCommand --remove", tool("AclCommand", "--remove --force --topic t"), /^/],
  ["kcat -L without ACLs", ["kcat", ...login("-F", ann), "-b", cluster.kafka, "-L"], / 0 topics:/],
];

async function run([test, command, says]: (typeof runs)[number]): Promise<SuiteRow> {
  if (Bun.which(command[0]) === null)
    return { test, outcome: "not run", why: `${command[0]} is not installed` };
  if (test === "ClientCompatibilityTest" && "caFile" in cluster)
    return { test, outcome: "not run", why: "it has no option to log in" };
  const child = Bun.spawn([...command], { stderr: "pipe", timeout: 120_000 });
  const [out, err] = await Promise.all(
    [child.stdout, child.stderr].map((one) => new Response(one).text()),
  );
  if ((await child.exited) === 0 && says.test(out)) return { test, outcome: "passed", why: "" };
  process.exitCode = 1;
  return { test, outcome: "failed", why: `${out.slice(-300)} ${err.slice(-300)}` };
}

const rows: SuiteRow[] = [];
for (const one of "caFile" in cluster ? [...runs, ...securityRuns] : runs) {
  const row = await run(one);
  console.error(`${row.outcome}  ${row.test}  ${row.why}`);
  rows.push(row);
}
console.log(suiteText(rows));
