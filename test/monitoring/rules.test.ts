import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { metricRows } from "../../edge/contract/metric-rows.ts";
import { runbookPage } from "../../edge/server/runbook-page.ts";
import { parseCommandLine } from "../../src/cli/arguments.ts";
import { Evaluation, metricsOf, type Finding } from "../../src/monitoring/alerts/evaluation.ts";
import { rules, runbookUrl } from "../../src/monitoring/alerts/rules.ts";
import { runbookMarkdown } from "./write-runbook.ts";
import { tunedRules } from "../../src/monitoring/alerts/tuning.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { prometheusCases, ruleCases, stepSeconds } from "./rule-cases.ts";

test.each(ruleCases.map((one) => [one.title, one] as const))("%s", (_, { series, ...wanted }) => {
  const evaluation = new Evaluation(rules);
  let findings: readonly Finding[] = [];
  for (let at = 0; at <= wanted.seconds; at += stepSeconds) {
    const samples = series.map(([name, valueAt, labels]) => {
      return { name, labels: { instance: "n1", ...labels }, value: valueAt(at) };
    });
    findings = evaluation.step(samples, at);
  }
  const fires = findings
    .filter(({ rule, verdict, seconds }) => verdict === "holds" && seconds >= rule.forSeconds)
    .map(({ rule, labels, summary }) => [rule.name, Object.values(labels).join(), summary]);
  expect(fires).toEqual(wanted.fires.map((one) => [...one]));
});

test("a group whose coordinator moves every minute is still found behind", () => {
  const evaluation = new Evaluation(rules);
  let last: Finding | undefined;
  for (let at = 0; at <= 150; at += 5) {
    const labels = { group: "billing", instance: `node ${Math.floor(at / 60)}` };
    const sample = { name: "rivulet_group_lag_seconds", labels, value: 400 + at };
    [last] = evaluation.step(at % 60 < 50 ? [sample] : [], at);
  }
  expect(last).toMatchObject({ verdict: "holds", seconds: 145 });
});

test("damage that a node meets as it starts again counts, for an hour", () => {
  const evaluation = new Evaluation(rules);
  const met = { name: "rivulet_journal_damaged_rows_met_total", labels: { instance: "n1" } };
  const verdictAt = (at: number, ...values: number[]) =>
    evaluation.step(
      values.map((value) => ({ ...met, value })),
      at,
    )[0]?.verdict;
  verdictAt(0, 0);
  expect(verdictAt(5)).toBeUndefined();
  expect([10, 15, 3_605].map((at) => verdictAt(at, 1))).toEqual(["holds", "holds", "clear"]);
});

test("every rule fires in some case, and reads only metrics that there are", () => {
  const fired = [...ruleCases, ...prometheusCases].flatMap(({ fires }) => fires.map(([of]) => of));
  expect(rules.map(({ name }) => name).filter((name) => !fired.includes(name))).toEqual([]);
  const unknown = [...metricsOf(rules).keys()].filter((name) => !(name in metricRows));
  expect(unknown).toEqual(['up{job=~"rivulet.*"}']);
});

test("every alert's link has its place in the runbook, and every command there exists", () => {
  for (const { name } of rules)
    expect(runbookPage).toContain(`id="${runbookUrl("", name).split("#")[1]}"`);
  for (const [, line] of runbookMarkdown(rules).matchAll(/`rivulet (.+?)`/g))
    expect([line, parseCommandLine(line.split(" "), {}).kind]).toEqual([line, "run"]);
});

test("docs/alerts.md is the table of rules: bun test/monitoring/write-runbook.ts", () => {
  const written = readFileSync(join(import.meta.dirname, "../../docs/alerts.md"), "utf8");
  expect(written).toBe(runbookMarkdown(rules));
});

test("rules are changed and switched off, for Prometheus too", async () => {
  const changes = "NodeDown.for=5m,ConsumerBehind.threshold=900,RivuletClockWrong=off";
  const { out } = await runLine(`alerts --prometheus --url http://n1:7480 --alert-rule ${changes}`);
  expect(out).toMatch(/RivuletNodeDown\n.*\n +for: 5m/);
  expect(out).toContain("rivulet_group_lag_seconds > 900");
  expect(out).toContain("http://n1:7480/docs/alerts#nodedown");
  expect(out).not.toContain("ClockWrong");
  expect(() => tunedRules(["NodeDwon=off"])).toThrow("did you mean NodeDown?");
  expect(() => tunedRules(["NodeDown.for=soon"])).toThrow("NAME.for=5m");
});

test("the step that saves a group's records shortens no topic's retention", () => {
  const { steps } = rules.find(({ name }) => name === "ConsumerLosingRecords")!;
  expect(steps.join().match(/retention.ms=-?\d+/g)).toEqual(["retention.ms=-1"]);
});

test("the steps that make room on a disk spare what is in the tier", () => {
  for (const { steps } of rules.filter(({ name }) => name.startsWith("DiskFull")))
    expect(steps.join().match(/[a-z.]*retention.ms/)?.[0]).toBe("local.retention.ms");
});
