// franz-go's own tests of its client (package kgo) against a fresh node, as a table.
//
//   [SASL=SCRAM-SHA-256] bun test/clients/kgo-suite.ts [PATTERN]        PATTERN: as `go test -run` takes it
//
// The module comes by Go's own proxy. What the node does not speak yet is not run, and the table says what that is.

import { existsSync, mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { apis } from "../../src/kafka/api-table.ts";
import { saslMechanism, startSuiteCluster, suiteUser } from "./suite-cluster.ts";
import { suiteText, type SuiteRow } from "./suite-table.ts";

const version = "v1.22.3";
const kgo = "github.com/twmb/franz-go/pkg/kgo";
const folder = join(
  import.meta.dir,
  "../../node_modules/.cache/kgo",
  saslMechanism ? `${version}-sasl` : version,
);
const timeout = "400s";

/** Tests by name, and the API without which they cannot pass. */
const needs: readonly (readonly [api: string, tests: RegExp, what: string])[] = [
  ["ShareFetch", /Share/, "share groups"],
  ["EndTxn", /Txn(?:Etl|$)/, "transactions"],
  [
    "JoinGroup",
    /^TestGroup|^TestIssue(?:489|523|865|1034)|^TestPauseIssue|Regex$/,
    "consumer groups",
  ],
];

function go(...args: readonly string[]): string {
  const { exitCode, stdout, stderr } = Bun.spawnSync(["go", ...args], { cwd: folder });
  if (exitCode !== 0) throw new Error(`go ${args.join(" ")}: ${stderr.toString().slice(-500)}`);
  return stdout.toString();
}

/** As it comes, the suite uses SCRAM in two tests and TLS in all others. A copy of it uses both in all. */
function logInEverywhere(): void {
  const module = "github.com/twmb/franz-go";
  const copy = join(folder, "franz-go");
  Bun.spawnSync(["cp", "-R", go("list", "-m", "-f", "{{.Dir}}", module).trim(), copy]);
  Bun.spawnSync(["chmod", "-R", "u+w", copy]);
  for (const [name, option, added] of [
    ["helpers_test.go", "DialTLSConfig(testCert)", "SASL(saslScram)"],
    ["client_test.go", 'SeedBrokers(strings.Split(scramSeeds, ",")...)', "DialTLSConfig(testCert)"],
  ]) {
    const file = join(copy, "pkg/kgo", name);
    writeFileSync(file, readFileSync(file, "utf8").replaceAll(option, `${option}, ${added}`));
  }
  go("mod", "edit", "-replace", `${module}=./franz-go`);
}

interface Event {
  readonly Action: string;
  readonly Test?: string;
  readonly Output?: string;
}

if (Bun.which("go") === null) {
  console.error("skipped: go is not installed");
  process.exit(0);
}
if (!existsSync(join(folder, "go.mod"))) {
  mkdirSync(folder, { recursive: true });
  go("mod", "init", "suite");
  go("get", "-t", `${kgo}@${version}`);
  if (saslMechanism !== undefined) logInEverywhere();
}
const names = go("test", "-list", process.argv[2] ?? ".", kgo)
  .split("\n")
  .filter((line) => line.startsWith("Test"));
const missing = needs.filter(([api]) => !apis.some(({ name }) => name === api));
const wantedBy = (name: string) =>
  saslMechanism && name === "TestIssue769"
    ? "a dialer of its own, which excludes TLS"
    : missing.find(([, tests]) => tests.test(name))?.[2];
const wanted = names.filter((name) => wantedBy(name) === undefined);

/** Those that move many records have their time to themselves. */
const isLarge = (name: string): boolean => /^TestGroup|Etl$|ETL/.test(name);
const turns = [
  wanted.filter((name) => !isLarge(name)),
  ...wanted.filter(isLarge).map((name) => [name]),
].filter((turn) => turn.length > 0);

const events: Event[] = [];
for (const turn of turns) {
  await using broker = await startSuiteCluster({ nodes: 1 });
  const login = "caFile" in broker && {
    KGO_TEST_TLS: `ca:${broker.caFile}`,
    KGO_TEST_SCRAM: `${suiteUser.name}:${suiteUser.password}`,
    KGO_TEST_SCRAM_SEEDS: broker.kafka,
  };
  const command = ["go", "test", "-json", "-count=1", "-timeout", timeout];
  const child = Bun.spawn([...command, "-run", `^(?:${turn.join("|")})$`, kgo], {
    cwd: folder,
    env: {
      ...process.env,
      ...login,
      KGO_SEEDS: broker.kafka,
      KGO_TEST_RF: "1",
      KGO_TEST_RECORDS: "10000",
    },
    stderr: "inherit",
  });
  for (const line of (await new Response(child.stdout).text()).split("\n"))
    if (line.startsWith("{")) events.push(JSON.parse(line) as Event);
}

const rows = names.map((test): SuiteRow => {
  const what = wantedBy(test);
  if (what !== undefined) return { test, outcome: "not run", why: `wants ${what}` };
  const own = events.filter((event) => event.Test === test || event.Test?.startsWith(`${test}/`));
  const end = own.findLast(
    ({ Test, Action }) => Test === test && /^(pass|fail|skip)$/.test(Action),
  );
  if (end?.Action === "pass") return { test, outcome: "passed", why: "" };
  const said = own.map(({ Output }) => Output?.trim() ?? "");
  const why = said.find((line) => /\.go:\d+: /.test(line)) ?? `not over after ${timeout}`;
  return { test, outcome: end?.Action === "skip" ? "not run" : "failed", why: why.slice(0, 300) };
});
console.log(suiteText(rows));
