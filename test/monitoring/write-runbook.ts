// Writes docs/alerts.md from the table of rules.

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { rules } from "../../src/monitoring/alerts/rules.ts";
import { runbookMarkdown } from "../../src/monitoring/alerts/runbook.ts";

writeFileSync(join(import.meta.dirname, "../../docs/alerts.md"), runbookMarkdown(rules));
