// GET /docs/alerts: the runbook as a page, for a phone at night. No script, and no file from elsewhere.

import { rules, type Rule } from "../../src/monitoring/alerts/rules.ts";
import {
  headlineOf,
  runbookOpening,
  runbookTitle,
  urgencyOf,
} from "../../src/monitoring/alerts/runbook.ts";
import { escape, hash } from "./docs-page.ts";

const style = `
:root{color-scheme:light dark;background:light-dark(#fff,#12181b);color:light-dark(#10181b,#e9eff0)}
body{font:16px/1.5 system-ui,sans-serif;max-width:46rem;margin:0 auto;padding:1rem 1rem 80vh}
section{border-top:1px solid #8884;padding:.2rem .8rem;margin:0 -.8rem}
section:target{background:light-dark(#dff0f3,#10323a)}
h2{font-size:1.15rem}
li{margin:.4rem 0}
code{display:inline-block;font-size:.9em;background:#8882;padding:.1em .3em;border-radius:4px;overflow-wrap:anywhere}
`;

const withCode = (text: string): string => escape(text).replaceAll(/`(.+?)`/g, "<code>$1</code>");

function sectionOf(rule: Rule): string {
  const steps = rule.steps.map((step) => `<li>${withCode(step)}</li>`);
  return `<section id="${rule.name.toLowerCase()}"><h2>${rule.name}</h2>
<p><b>${escape(headlineOf(rule))}.</b> ${urgencyOf(rule)}</p>
<p>${withCode(rule.meaning)}</p><ol>${steps.join("")}</ol></section>`;
}

export const runbookPage = `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width,initial-scale=1">
<title>${runbookTitle}</title><style>${style}</style></head>
<body><main><h1>${runbookTitle}</h1>
${runbookOpening.map((text) => `<p>${withCode(text)}</p>`).join("\n")}
${rules.map(sectionOf).join("\n")}
</main></body></html>
`;

export const runbookPolicy = `default-src 'none'; style-src ${hash(style)}; base-uri 'none'; frame-ancestors 'none'`;
