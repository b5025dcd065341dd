// kafkajs's own test suite against three fresh nodes, all of it over SASL_SSL, as a table of its files.
//
//   bun test/clients/kafkajs-suite.ts KAFKAJS [PATTERN]        KAFKAJS: a checkout with its packages; PATTERN: as jest takes it
//
// The suite expects nine fixed ports, so it runs with a copy of its helpers that has our ports and logs in everywhere.

import { readFileSync, writeFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { startSaslCluster, suiteUser } from "./suite-cluster.ts";
import { suiteText, type SuiteRow } from "./suite-table.ts";

const [, , checkout, pattern = "src/(admin|broker|cluster|consumer|producer)/"] = process.argv;
if (checkout === undefined)
  throw new Error("Usage: bun test/clients/kafkajs-suite.ts KAFKAJS [PATTERN]");

const settings = {
  "num.partitions": "2",
  "default.replication.factor": "2",
  "group.initial.rebalance.delay.ms": "0",
  "connections.max.reauth.ms": "15000",
};
await using cluster = await startSaslCluster({ nodes: 3, settings });
await cluster.addUser("testscram", "testtestscram=256");
await cluster.allowAll("testscram");
for (const name of ["alice", "bob"]) await cluster.addUser(name, name + name);

const ports = cluster.kafka.split(",").map((address) => address.split(":")[1]);
const sasl = { mechanism: "scram-sha-256", username: suiteUser.name, password: suiteUser.password };
const login = `...${JSON.stringify({ ssl: { ca: readFileSync(cluster.caFile, "utf8") }, sasl, connectionTimeout: 10_000 })},`;
const helpers = resolve(checkout, "testHelpers/rivulet.js");
writeFileSync(
  helpers,
  readFileSync(join(checkout, "testHelpers/index.js"), "utf8")
    .replaceAll(/\b9(?:09\d|100)\b/g, (port) => ports[Math.floor((Number(port) - 9092) / 3)])
    .replace("=> 'localhost'", "=> '127.0.0.1'")
    .replace("testtestscram=512", "testtestscram=256")
    .replaceAll(/host: getHost\(\),|clientId: 'testHelpers',/g, `$& ${login}`),
);

const report = join(cluster.folder, "report.json");
const jest = [
  "node",
  "node_modules/.bin/jest",
  "--forceExit",
  "--no-watchman",
  "--maxWorkers=3",
  "--reporters=default",
];
const mapping = `--moduleNameMapper=${JSON.stringify({ testHelpers: helpers })}`;
await Bun.spawn([...jest, mapping, "--json", `--outputFile=${report}`, pattern], {
  cwd: checkout,
  env: { ...process.env, KAFKA_VERSION: "2.4", KAFKAJS_NO_PARTITIONER_WARNING: "1" },
  stdout: "ignore",
  stderr: "inherit",
}).exited;

interface FileResult {
  readonly name: string;
  readonly status: string;
  readonly assertionResults: readonly { readonly status: string; readonly title: string }[];
}

const { testResults } = (await Bun.file(report).json()) as { testResults: readonly FileResult[] };
const rows = testResults.map(({ name, status, assertionResults }): SuiteRow => ({
  test: relative(checkout, name),
  outcome: status === "failed" ? "failed" : "passed",
  why: assertionResults.flatMap((one) => (one.status === "failed" ? one.title : [])).join("; "),
}));
console.log(suiteText(rows));
