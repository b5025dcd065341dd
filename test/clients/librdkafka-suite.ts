// librdkafka's own test suite against a fresh node, as a table.
//
//   [NODES=3] [SASL=MECHANISM] bun test/clients/librdkafka-suite.ts LIBRDKAFKA [NUMBER...]
//
// LIBRDKAFKA is a checkout whose tests are built (`./configure && make && make -C tests build`). Each test runs in a process
// of its own. Those that want what the node does not speak yet are not run, and the table says what that is.

import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { apis } from "../../src/kafka/api-table.ts";
import { rdkafkaProperties, saslMechanism, startSuiteCluster } from "./suite-cluster.ts";
import { suiteText, type SuiteRow } from "./suite-table.ts";
import { startTokenEndpoint } from "./token-endpoint.ts";

const [, , checkout, ...numbers] = process.argv;
if (checkout === undefined)
  throw new Error("Usage: bun test/clients/librdkafka-suite.ts LIBRDKAFKA [NUMBER...]");
const tests = join(checkout, "tests");
/** Some wait for timeouts of their own, one after the other, for ten minutes. */
const testMsMax = 1_200_000;
const atOnce = 6;
/** 0103 wants three replicas. */
const nodes = Number(process.env["NODES"] ?? 1);

/** What a test's source says that it needs, and the API by which a node would have it. */
const needs: readonly (readonly [api: string, source: RegExp, what: string])[] = [
  ["ShareFetch", /create_share_consumer|share_consumer_new/, "share groups"],
  ["EndTxn", /begin_transaction|init_transactions|transactional\.id/, "transactions"],
  [
    "JoinGroup",
    /_subscribe\(|->subscribe\(|_commit\w*\(|->commit\w*\(|committed\(|ListConsumerGroup|DescribeConsumerGroup|DeleteGroups|AlterConsumerGroup|list_groups|high_level_consumer/i,
    "consumer groups",
  ],
  ["FindCoordinator", /OFFSET_STORED|offset\.store\.method|group\.id/, "committed offsets"],
];

/** Tests that run part by part, because their other parts want share groups, or what a node does not do. */
const parts: Readonly<Partial<Record<string, readonly string[]>>> = {
  "0081": [
    "CreateAcls",
    "DescribeAcls",
    "DeleteAcls",
    "UserScramCredentials",
    "CreateTopics",
    "DeleteTopics",
    "CreatePartitions",
    "DeleteRecords",
    "ListOffsets",
    "DescribeConfigs",
    "DeleteGroups",
    "ListConsumerGroups",
    "ConsumerGroupOffsets",
    "DescribeConsumerGroups",
    "DescribeTopics",
    "DescribeCluster",
  ],
  "0126": [
    "produce_consumer_with_OIDC:",
    "produce_consumer_with_OIDC_expired",
    "produce_consumer_with_OIDC_should_fail_invalid",
  ],
  "0135": ["do_test:"],
  "0142": [
    "do_test_consumer",
    "do_test_producer",
    "do_test_txn_producer",
    "do_test_oauthbearer",
    "do_test_reauth_failure",
  ],
};

const table = readFileSync(join(tests, "test.c"), "utf8");

/** The flags of a number's tests, of which there may be several. */
function entriesOf(number: string): readonly string[] {
  const entries = table.matchAll(new RegExp(`^\\s+_TEST\\(${number}_\\w+,\\s*([^,)]+)`, "gm"));
  return [...entries].map(([, flags]) => flags);
}

const missing = needs.filter(([api]) => !apis.some(({ name }) => name === api));

async function run(
  { number, part }: { number: string; part: string | undefined },
  conf: string,
): Promise<Omit<SuiteRow, "test">> {
  const library = [join(checkout, "src"), join(checkout, "src-cpp")].join(":");
  const child = Bun.spawn([join(tests, "test-runner"), "-p1"], {
    cwd: tests,
    env: {
      ...process.env,
      LD_LIBRARY_PATH: library,
      RDKAFKA_TEST_CONF: conf,
      TESTS: number,
      ...(part && { SUBTESTS: part }),
      TEST_KAFKA_VERSION: "4.4.0",
    },
    stdout: "pipe",
    stderr: "pipe",
  });
  const timer = setTimeout(() => child.kill("SIGKILL"), testMsMax);
  const [out, err] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
  ]);
  const code = await child.exited;
  clearTimeout(timer);
  const text = Bun.stripANSI(out + err);
  const skipped = /SKIPPED *\|[^|]*\| *(.*)/.exec(text)?.[1] ?? "";
  if (code !== 0)
    console.error(text.slice(Math.max(0, text.indexOf("TEST FAILURE") - 1_000)).slice(0, 2_000));
  if (code === 0) {
    // The run as a whole passes also when its only test is skipped.
    const isRun =
      new RegExp(`^\\| ${number}_\\w+ +\\| +PASSED`, "m").test(text) &&
      (part === undefined || new RegExp(`${part}.*: PASS`).test(text));
    return isRun ? { outcome: "passed", why: "" } : { outcome: "not run", why: skipped };
  }
  const fault = /TEST FAILURE[\s\S]*?\n(?:###[^\n]*\n)?([^\n]+)/.exec(text)?.[1] ?? "";
  const why = child.signalCode === "SIGKILL" ? `not over after ${testMsMax / 1_000} s` : fault;
  return { outcome: "failed", why: why.trim().slice(0, 300) };
}

const folder = mkdtempSync(join(tmpdir(), "librdkafka-suite-"));
const conf = join(folder, "test.conf");
const rows: SuiteRow[] = [];
{
  const createsTopics = process.env["TEST_SCENARIO"] !== "noautocreate";
  const settings = {
    "num.partitions": "4",
    "auto.create.topics.enable": String(createsTopics),
    // In 0093 a login would time out behind a JoinGroup that waits.
    "connections.max.reauth.ms": numbers.includes("0142") ? "10000" : "0",
  };
  await using broker = await startSuiteCluster({ nodes, settings });
  const login = "caFile" in broker ? rdkafkaProperties(broker) : [];
  if ("caFile" in broker && saslMechanism === "OAUTHBEARER")
    login.push(...(await startTokenEndpoint(broker)));
  writeFileSync(
    conf,
    `metadata.broker.list=${broker.kafka}\ntest.topic.random=true\ntest.timeout.multiplier=3\n${login.join("\n")}\n`,
  );
  const files = readdirSync(tests)
    .filter((file) => /^0\d{3}-.*\.(c|cpp)$/.test(file))
    .filter((file) => numbers.length === 0 || numbers.includes(file.slice(0, 4)))
    .sort();
  const one = async ({ file, part }: { file: string; part: string | undefined }): Promise<void> => {
    const source = readFileSync(join(tests, file), "utf8");
    const number = file.slice(0, 4);
    const isLocal = entriesOf(number).every((flags) => flags.includes("LOCAL"));
    const wanted =
      isLocal || number in parts ? undefined : missing.find(([, pattern]) => pattern.test(source));
    const test = `${file.replace(/\.\w+$/, "")} ${part ?? ""}`.trim();
    const row: Omit<SuiteRow, "test"> =
      wanted === undefined
        ? await run({ number, part }, conf)
        : { outcome: "not run", why: `wants ${wanted[2]}` };
    rows.push({ test, ...row });
    console.error(`${row.outcome}  ${test}  ${row.why}`);
  };
  // Most of them wait most of the time.
  const line = files
    .flatMap((file) => {
      const chosen = process.env["SUBTESTS"];
      const own = chosen === undefined ? parts[file.slice(0, 4)] : undefined;
      return (own ?? [chosen]).map((part) => ({ file, part }));
    })
    .values();
  await Promise.all(
    Array.from({ length: atOnce }, async () => {
      for (const next of line) await one(next);
    }),
  );
}
rows.sort((a, b) => (a.test < b.test ? -1 : 1));
rmSync(folder, { recursive: true });
console.log(suiteText(rows));
