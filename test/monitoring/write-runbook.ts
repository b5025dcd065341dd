// Writes docs/alerts.md from the table of rules.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { rules, type Rule } from "../../src/monitoring/alerts/rules.ts";
import {
  headlineOf,
  runbookOpening,
  runbookTitle,
  urgencyOf,
} from "../../src/monitoring/alerts/runbook.ts";

export function runbookMarkdown(table: readonly Rule[]): string {
  const parts = table.flatMap((rule) => [
    `## ${rule.name}`,
    `**${headlineOf(rule)}.** ${urgencyOf(rule)}`,
    rule.meaning,
    rule.steps.map((step, i) => `${i + 1}. ${step}`).join("\n"),
  ]);
  return `${[`# ${runbookTitle}`, ...runbookOpening, ...parts].join("\n\n")}\n`;
}

if (import.meta.main)
  writeFileSync(join(import.meta.dirname, "../../docs/alerts.md"), runbookMarkdown(rules));
