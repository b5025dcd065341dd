// Metrics, rules and boards before a real Prometheus, promtool and Alertmanager.
//
//   bun test/monitoring/boards.ts [FOLDER]        about a minute
//
// FOLDER (default ../shared/data/boards) holds other people's Grafana boards as JSON. Of each it prints how many of its metric
// names are told, and how many of its queries have values when three nodes are scraped as docs/monitoring.md says.

import { deepStrictEqual, match } from "node:assert";
import { existsSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { prometheusRules } from "../../src/monitoring/alerts/prometheus-rules.ts";
import { rules, runbookUrl } from "../../src/monitoring/alerts/rules.ts";
import { Webhook } from "../../src/monitoring/alerts/webhook.ts";
import { grafanaBoard } from "../../src/monitoring/board.ts";
import { systemWorld } from "../../src/world.ts";
import { until } from "../node/cluster-processes.ts";
import { programPath, promtool, query, startAlertmanager, startPrometheus } from "./prometheus.ts";
import { Receiver } from "./receiver.ts";
import { prometheusCases, ruleCases, stepSeconds, type RuleCase } from "./rule-cases.ts";
import { scrape, startShop } from "./shop.ts";

const root = join(import.meta.dirname, "../..");
const boards = process.argv[2] ?? join(root, "../shared/data/boards");
const url = "http://n1:7480";

if (programPath("promtool") === null) console.log("SKIPPED: Prometheus is not to be had here");
else {
  checkRules();
  // Debian's build reads its templates from where it is installed.
  if (existsSync("/usr/share/prometheus/alertmanager")) await checkAlertmanager();
  else console.log("SKIPPED: Alertmanager; apt-get install prometheus-alertmanager");
  await checkPages();
}

function checkRules(): void {
  const folder = mkdtempSync(join(tmpdir(), "rivulet-rules-"));
  const tests = [...ruleCases, ...prometheusCases].map(promtoolCase);
  const unit = { rule_files: ["rules.yml"], evaluation_interval: `${stepSeconds}s`, tests };
  writeFileSync(join(folder, "rules.yml"), prometheusRules(rules, url));
  writeFileSync(join(folder, "tests.yml"), JSON.stringify(unit));
  match(promtool(["check", "rules", join(folder, "rules.yml")]), /SUCCESS: \d+ rules found$/);
  match(promtool(["test", "rules", join(folder, "tests.yml")]), /SUCCESS$/);
  rmSync(folder, { recursive: true });
  console.log(`promtool: ${rules.length} rules pass, and ${tests.length} cases of them`);
}

/** Every rule is asked in every case: what is not named must be silent. */
function promtoolCase({ title, series, seconds, fires }: RuleCase): object {
  const times = Array.from({ length: seconds / stepSeconds + 1 }, (_, i) => i * stepSeconds);
  const input_series = series.map(([name, valueAt, labels]) => {
    const all = Object.entries({ job: "rivulet", instance: "n1", ...labels });
    const inside = all.map(([label, text]) => `${label}="${text}"`).join();
    return { series: `${name}{${inside}}`, values: times.map(valueAt).join(" ") };
  });
  const alert_rule_test = rules.map(({ name, severity, by, meaning }) => ({
    eval_time: `${seconds}s`,
    alertname: `Rivulet${name}`,
    exp_alerts: fires
      .filter(([fired]) => fired === name)
      .map(([, subject, summary]) => ({
        exp_labels: { job: "rivulet", severity, ...(by === undefined ? {} : { [by]: subject }) },
        exp_annotations: { summary, description: meaning, runbook_url: runbookUrl(url, name) },
      })),
  }));
  return { name: title, interval: `${stepSeconds}s`, input_series, alert_rule_test };
}

async function checkAlertmanager(): Promise<void> {
  using receiver = new Receiver();
  using alertmanager = await startAlertmanager(receiver.url);
  const sender = { clusterId: "c1", url };
  const [startsAt, labels] = [Date.now(), { node: "3" }];
  const alert = { key: "", name: "NodeDown", labels, summary: "down", startsAt, notedAt: 0 };
  const fieldsAt = async (target: string): Promise<readonly string[]> => {
    const webhook = new Webhook(target, systemWorld);
    for (const ends of [false, true]) {
      const told = { ...alert, severity: "page", endsAt: ends ? Date.now() : null } as const;
      const calls = receiver.calls.length;
      deepStrictEqual(await webhook.send([told], sender), null);
      await until("a call", () => Promise.resolve(receiver.calls.length > calls));
    }
    webhook.close();
    deepStrictEqual(receiver.heard, ["firing RivuletNodeDown", "resolved RivuletNodeDown"]);
    const [call] = receiver.calls.splice(0);
    return [...Object.keys(call), ...Object.keys(call.alerts[0])].sort();
  };
  const theirs = await fieldsAt(`${alertmanager.url}/api/v2/alerts`);
  deepStrictEqual(await fieldsAt(receiver.url), [...theirs, "text"].sort());
  console.log("Alertmanager takes an alert and its end; its own calls have the fields of ours");
}

async function checkPages(): Promise<void> {
  await using cluster = await startShop();
  await cluster.read("orders");
  for (const node of cluster.nodes)
    deepStrictEqual(
      promtool(["check", "metrics"], await (await node.fetch("/metrics")).text()),
      "",
    );
  console.log("promtool has nothing to say of /metrics");
  using prometheus = await startPrometheus(documentedJobs(cluster.urls));
  const isScraped = async () =>
    (await query(prometheus, "count_over_time(up[5m]) >= 3")).length === 6;
  await until("three scrapes of each page", isScraped, 90_000);
  const [lag] = await query(prometheus, "sum(kafka_consumergroup_lag)");
  deepStrictEqual(lag.value[1], "36");
  const pages = await Promise.all(
    ["/metrics", "/metrics/kafka"].map((at) => scrape(cluster.nodes, at)),
  );
  const told = new Set(pages.flat().map(({ name }) => name));
  const clusterId = cluster.node(1).running!.broker.status().clusterId;
  const node = new URL(cluster.url).host;
  const report = async (title: string, board: unknown): Promise<readonly string[]> => {
    const queries = [...new Set(queriesOf(board))];
    const names = [...new Set(queries.flatMap(namesOf))];
    const asked = queries.map((one) =>
      query(prometheus, filledIn(one, { clusterId, node })).catch(() => []),
    );
    const answers = await Promise.all(asked);
    const empty = queries.filter((_, i) => answers[i].length === 0);
    const missing = names.filter((name) => !told.has(name));
    console.log(
      `${title}: ${names.length - missing.length} of ${names.length} names, ${queries.length - empty.length} of ${queries.length} queries have values`,
    );
    if (missing.length > 0) console.log(`    not told: ${missing.join(" ")}`);
    const inVain = empty.filter((one) => namesOf(one).every((name) => told.has(name)));
    for (const one of inVain) console.log(`    told, but empty: ${one}`);
    return empty;
  };
  deepStrictEqual(await report("Rivulet's own", grafanaBoard()), []);
  if (!existsSync(boards)) return console.log(`SKIPPED: there are no stock boards in ${boards}`);
  for (const file of readdirSync(boards).sort())
    await report(file, JSON.parse(readFileSync(join(boards, file), "utf8")));
}

/** The scrape configs of docs/monitoring.md, at these nodes. */
function documentedJobs(urls: readonly string[]): readonly object[] {
  const page = readFileSync(join(root, "docs/monitoring.md"), "utf8");
  const targets = JSON.stringify(urls.map((one) => new URL(one).host));
  return [...page.matchAll(/```yaml\n(.*?)```/gs)].flatMap(([, yaml]) => {
    const config = Bun.YAML.parse(yaml.replaceAll(/\[n1:7480.*?\]/g, targets));
    return (config as { scrape_configs: object[] }).scrape_configs;
  });
}

function queriesOf(part: unknown): readonly string[] {
  if (typeof part !== "object" || part === null) return [];
  return Object.entries(part).flatMap(([key, value]) =>
    key === "expr" && typeof value === "string" && value !== "" ? [value] : queriesOf(value),
  );
}

function namesOf(promql: string): readonly string[] {
  return promql.match(/\b(?:kafka|jvm|process|rivulet|container|kubelet)_\w+(?=\s*[{)[])/g) ?? [];
}

/** Grafana's variables as a person would choose them: the only value, or all. */
function filledIn(
  promql: string,
  { clusterId, node }: { clusterId: string; node: string },
): string {
  const chosen: Readonly<Record<string, string>> = {
    job: "rivulet",
    env: "prod",
    namespace: "prod",
    kubernetes_namespace: "prod",
    instance: promql.includes("kafka-broker") ? node : clusterId,
    cluster_name: clusterId,
  };
  return promql
    .replaceAll("$__rate_interval", "1m")
    .replaceAll(/=~(["'])[^"']*\$[^"']*\1/g, '=~".*"')
    .replaceAll(/\$\{?(\w+)\}?/g, (_, name: string) => chosen[name] ?? "rivulet");
}
