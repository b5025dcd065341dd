// The rules as a file for Prometheus. One scrape job is one cluster.

import { runbookUrl, summaryOf, type Condition, type Rule } from "./rules.ts";
import { timeOf } from "./terms.ts";

const placeholder = (name: string): string =>
  name === "value" ? '{{ $value | printf "%.0f" }}' : `{{ $labels.${name} }}`;

/** YAML. `url`: of a node, for the links to the runbook. */
export function prometheusRules(rules: readonly Rule[], url: string): string {
  const entries = rules.map(
    (rule) => `      - alert: Rivulet${rule.name}
        expr: ${JSON.stringify(expressionOf(rule))}
        for: ${timeOf(rule.forSeconds)}
        labels:
          severity: ${rule.severity}
        annotations:
          summary: ${JSON.stringify(summaryOf(rule, placeholder))}
          description: ${JSON.stringify(rule.meaning)}
          runbook_url: ${JSON.stringify(runbookUrl(url, rule.name))}
`,
  );
  const head =
    "# Printed by `rivulet alerts --prometheus`. The name of a cluster's scrape job must begin with rivulet.";
  return `${head}\ngroups:\n  - name: rivulet\n    rules:\n${entries.join("")}`;
}

function expressionOf(rule: Rule): string {
  const { term, is, threshold, by, also, unless = [], atEveryNode } = rule;
  const labels = by === undefined ? "job" : `job, ${by}`;
  const [worst, best] = is === ">" ? ["max", "min"] : ["min", "max"];
  if (atEveryNode === true) return `${best} by (${labels}) (${term.promql}) ${is} ${threshold}`;
  const parts = [
    comparison(rule),
    ...(also === undefined ? [] : [`and ${comparison(also)}`]),
    ...unless.map((metric) => `unless on (job, instance) ${metric} > 0`),
  ];
  return `${worst} by (${labels}) (${parts.join(" ")})`;
}

const comparison = ({ term, is, threshold }: Condition): string =>
  `${term.promql} ${is} ${threshold}`;
