// The runbook: what each alert means and what to do, from the table of rules. Every node serves it at /docs/alerts, and
// the project's pages have the same as Markdown, for when none runs.

import { summaryOf, type Rule } from "./rules.ts";
import { timeOf } from "./terms.ts";

export const runbookTitle = "Alerts: what to do";

export const runbookOpening = [
  "Find your alert below. A page needs somebody now; a ticket can wait for the morning. An alert ends by itself when its cause is gone.",
  "Commands ask the node at 127.0.0.1:7480; name another by `--url`. On a node's machine, `--data` and its data folder is enough, also with `--secure`; elsewhere a secured cluster wants a key in `RIVULET_TOKEN`, and `--ca`. `rivulet alerts` shows what fires now, and `rivulet doctor` checks every node. To ask for help, attach what `rivulet bundle` prints.",
];

/** "Page, after 30s." */
export function urgencyOf({ severity, forSeconds }: Rule): string {
  const when = forSeconds === 0 ? "at once" : `after ${timeOf(forSeconds)}`;
  return `${severity === "page" ? "Page" : "Ticket"}, ${when}.`;
}

/** Its summary without particulars: "Node NODE is down". */
export function headlineOf(rule: Rule): string {
  return summaryOf(rule, (name) => (name === "value" ? "N" : name.toUpperCase()));
}
