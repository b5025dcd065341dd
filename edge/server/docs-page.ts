// GET /docs: first steps (docs-examples.ts), then the OpenAPI document as a page that a person reads. No file from elsewhere.
//
// Promise: the reference comes out of the document; every text is escaped; it is readable without colours and
// on a narrow screen. Routes by topic id are named once, not listed again.

import { createHash } from "node:crypto";
import type { Schema } from "../contract/json-schema.ts";
import { curlLine, examples, examplesScript, type Example } from "./docs-examples.ts";

interface Parameter {
  readonly name: string;
  readonly in: string;
  readonly required?: boolean;
  readonly description?: string;
  readonly schema: Schema;
}
interface Content {
  readonly [mediaType: string]: { readonly schema?: Schema };
}
interface Operation {
  readonly operationId: string;
  readonly summary: string;
  readonly parameters: readonly Parameter[];
  readonly requestBody?: { readonly description?: string; readonly content: Content };
  readonly responses: Readonly<
    Record<string, { readonly description: string; readonly content?: Content }>
  >;
}
export interface ShownDocument {
  readonly info: { readonly title: string; readonly version: string; readonly summary: string };
  readonly paths: Readonly<Record<string, Readonly<Record<string, Operation>>>>;
  readonly components: { readonly schemas: Readonly<Record<string, Schema>> };
}

interface Shown {
  readonly method: string;
  readonly path: string;
  readonly operation: Operation;
}

/** The whole page for somebody who found the node at any address: `page(url)`. */
export function docsPage(document: ShownDocument): (url: string) => string {
  const pieces = pageOf(document).split(anyUrl);
  return (url) => pieces.join(escape(url.replaceAll("'", "%27")));
}

/** The page's Content-Security-Policy: its own script and style by their hashes, and requests to this node. */
export function docsPolicy(): string {
  return [
    "default-src 'none'",
    `script-src ${hash(examplesScript)}`,
    `style-src ${hash(style)}`,
    "connect-src 'self'",
    "base-uri 'none'",
    "form-action 'none'",
    "frame-ancestors 'none'",
    "require-trusted-types-for 'script'",
    "trusted-types 'none'",
  ].join("; ");
}

/** As a Content-Security-Policy names a script or a style. */
export const hash = (text: string) =>
  `'sha256-${createHash("sha256").update(text).digest("base64")}'`;

function pageOf(document: ShownDocument): string {
  const { info, components } = document;
  const shown = operationsOf(document);
  const schemas = Object.entries(components.schemas);
  return `<!doctype html>
<html lang="en"><head><meta charset="utf-8"><meta name="viewport" content="width=device-width, initial-scale=1">
<title>${escape(info.title)} ${escape(info.version)}: HTTP</title><style>${style}</style></head>
<body><nav><h2>First steps</h2>${examples.map((one) => `<a href="#${idOf(one)}">${escape(one.title)}</a>`).join("")}<h2>Routes</h2>${shown.map(link).join("")}<h2>Shapes</h2>${schemas.map(([name]) => `<a href="#${escape(name)}">${escape(name)}</a>`).join("")}</nav>
<main><h1>${escape(info.title)} <small>${escape(info.version)}</small></h1>
<p>${escape(info.summary)}. The <a href="console/">console</a> shows what is in it.</p>
<h2>First steps</h2>
<p>Paste a line into a terminal, or run it here. They create a real topic and group, both named <code>docs-example</code>.</p>
${examples.map(exampleSection).join("\n")}
<p>Whole programs, from log aggregation to a work queue: <code>npm run example</code> in a clone of Rivulet lists them, and <code>docs/examples.md</code> shows them.</p>
<p>Code for other products needs only a URL: <code>/compat/durable-streams/v1/stream/PATH</code>, <code>/compat/upstash</code>, <code>/compat/rest-proxy</code> and <code>/compat/s2/v1</code> (<code>docs/compat.md</code>).</p>
<h2>Routes</h2>
<p>This is <a href="v1/openapi.json">/v1/openapi.json</a> in words.
Every route under <code>/v1/topics/{topic}</code> exists a second time under <code>/v1/topic-ids/{topicId}</code>.</p>
<p>Every route takes ${everywhere(shown)
    .map((name) => `<code>${escape(name)}</code>`)
    .join(
      ", ",
    )}. What is not answered as listed is answered as a <a href="#Problem">Problem</a>.</p>
${shown.map((one) => section(one, everywhere(shown))).join("\n")}
<h2>Shapes</h2>
${schemas.map(([name, schema]) => `<section id="${escape(name)}"><h3>${escape(name)}</h3>${schemaText(schema)}</section>`).join("\n")}
</main><script type="module">${examplesScript}</script></body></html>
`;
}

/** Stands for the node's address in what is written once. */
const anyUrl = "\0";

const idOf = ({ title }: Example): string => title.toLowerCase().replaceAll(" ", "-");

function exampleSection(example: Example): string {
  const { title, about, route, path, body } = example;
  const data = body === undefined ? "" : ` data-body="${escape(JSON.stringify(body))}"`;
  return `<section id="${idOf(example)}" data-path="${escape(path)}"${data}><h3>${escape(title)}</h3>
<p>${escape(about)} <a href="#${route}">Reference</a></p>
<div class="line"><pre>${escape(curlLine(example, anyUrl))}</pre><button hidden>Run</button></div>
<pre role="log" tabindex="0" aria-label="${escape(title)}: answer"></pre></section>`;
}

function operationsOf({ paths }: ShownDocument): readonly Shown[] {
  return Object.entries(paths)
    .filter(([path]) => !path.startsWith("/v1/topic-ids/"))
    .sort(([a], [b]) => rankOf(a) - rankOf(b))
    .flatMap(([path, operations]) =>
      Object.entries(operations).map(([method, operation]) => ({
        method: method.toUpperCase(),
        path,
        operation,
      })),
    );
}

/** Records come first, what operators ask last. */
const rankOf = (path: string): number =>
  ["/v1/topics", "/v1/groups", "/v1/", "/"].findIndex((start) => path.startsWith(start));

/** Names of the parameters that all routes have. */
function everywhere(shown: readonly Shown[]): readonly string[] {
  const names = shown.map(({ operation }) => operation.parameters.map(({ name }) => name));
  return (names[0] ?? []).filter((name) => names.every((list) => list.includes(name)));
}

function link({ method, path, operation }: Shown): string {
  return `<a href="#${escape(operation.operationId)}"><b class="${method}">${method}</b> ${breakable(path)}</a>`;
}

function section({ method, path, operation }: Shown, known: readonly string[]): string {
  const { operationId, summary, parameters, requestBody, responses } = operation;
  const body = requestBody === undefined ? "" : bodyText(requestBody);
  const own = parameters.filter(({ name }) => !known.includes(name));
  const listed = Object.entries(responses).filter(([status]) => status !== "default");
  const answers = listed.map(
    ([status, answer]) =>
      `<tr><td><code>${escape(status)}</code></td><td>${escape(clip(answer.description))}${contentText(answer.content ?? {})}</td></tr>`,
  );
  return `<section id="${escape(operationId)}"><h3><b class="${method}">${method}</b> <code>${breakable(path)}</code></h3>
<p>${escape(summary)}</p>${parametersText(own)}${body}<h4>Answers</h4><table>${answers.join("")}</table></section>`;
}

function parametersText(parameters: readonly Parameter[]): string {
  if (parameters.length === 0) return "";
  const rows = parameters.map(
    ({ name, in: place, required, schema, description }) =>
      `<tr><td><code>${escape(name)}</code></td><td>${escape(place)}${required === true ? ", required" : ""}</td><td>${typeText(schema)}${description === undefined ? "" : `<p>${escape(description)}</p>`}</td></tr>`,
  );
  return `<h4>Parameters</h4><table>${rows.join("")}</table>`;
}

function bodyText({ description, content }: NonNullable<Operation["requestBody"]>): string {
  const about = description === undefined ? "" : `<p>${escape(description)}</p>`;
  return `<h4>Body</h4>${contentText(content)}${about}`;
}

function contentText(content: Content): string {
  return Object.entries(content)
    .map(([type, { schema }]) => {
      const shape =
        schema === undefined
          ? ""
          : `: ${typeText(schema.properties?.["data"]?.contentSchema ?? schema)}`;
      return `<div><code>${escape(type)}</code>${shape}</div>`;
    })
    .join("");
}

/** An object's fields as a table; anything else as its type. */
function schemaText(schema: Schema): string {
  const { properties, required = [], description, anyOf } = schema;
  const words = description === undefined ? "" : `<p>${escape(description)}</p>`;
  if (anyOf !== undefined) return `${words}${anyOf.map(schemaText).join("<p>or</p>")}`;
  if (properties === undefined) return `${words}<p>${typeText(schema)}</p>`;
  const rows = Object.entries(properties).map(
    ([name, member]) =>
      `<tr><td><code>${escape(name)}</code></td><td>${required.includes(name) ? "" : "optional"}</td><td>${typeText(member)}${member.description === undefined ? "" : `<p>${escape(member.description)}</p>`}</td></tr>`,
  );
  return `${words}<table>${rows.join("")}</table>`;
}

/** One line: the type, its bounds, its default. */
function typeText(schema: Schema): string {
  const { $ref, type, anyOf, items, minimum, maximum, pattern } = schema;
  if ($ref !== undefined) {
    const name = $ref.slice($ref.lastIndexOf("/") + 1);
    return `<a href="#${escape(name)}">${escape(name)}</a>`;
  }
  if (anyOf !== undefined) return anyOf.map(typeText).join(" or ");
  const of = items === undefined ? "" : ` of ${typeText(items)}`;
  const facts = [
    schema.enum === undefined ? null : clip(schema.enum.join(" | ")),
    minimum === undefined ? null : `from ${minimum}`,
    maximum === undefined ? null : `to ${maximum}`,
    pattern === undefined ? null : pattern,
    schema.default === undefined ? null : `default ${schema.default}`,
  ].filter((fact) => fact !== null);
  const name = type === undefined ? "any JSON" : [type].flat().join(" or ");
  return `${escape(name)}${of}${facts.length === 0 ? "" : ` <i>${escape(facts.join(", "))}</i>`}`;
}

/** A list of all codes is in the shape of problems already. */
function clip(text: string): string {
  return text.length <= 300 ? text : `${text.slice(0, 300)} ...`;
}

/** A long path may break behind its slashes. */
function breakable(path: string): string {
  return escape(path).replaceAll("/", "/<wbr>");
}

const entities: Readonly<Record<string, string>> = {
  "&": "&amp;",
  "<": "&lt;",
  ">": "&gt;",
  '"': "&quot;",
  "'": "&#39;",
};

export function escape(text: string): string {
  return text.replaceAll(/[&<>"']/g, (found) => entities[found]);
}

const style = `
:root{color-scheme:light dark;--line:#8884;--dim:light-dark(#5b6270,#a3aab8);--accent:light-dark(#00708a,#45c2d9);--sheet:light-dark(#fff,#12181b);background:var(--sheet);color:light-dark(#10181b,#e9eff0)}
a{color:var(--accent)}
*{box-sizing:border-box}
body{margin:0;font:15px/1.5 system-ui,sans-serif;display:grid;grid-template-columns:19rem minmax(0,1fr)}
nav{position:sticky;top:0;height:100vh;overflow:auto;padding:1rem;border-right:1px solid var(--line);font-size:13px}
nav a{display:block;padding:.2rem 0;color:inherit;text-decoration:none;overflow-wrap:anywhere}
nav a:hover{text-decoration:underline}
nav h2{font-size:.8rem;text-transform:uppercase;color:var(--dim);margin:1rem 0 .3rem}
main{padding:1rem 2rem 6rem;max-width:60rem}
h1 small{font-size:1rem;color:var(--dim);font-weight:400}
h3{margin:0;font-size:1.05rem;overflow-wrap:anywhere}
h4{margin:.8rem 0 .2rem;font-size:.8rem;text-transform:uppercase;color:var(--dim)}
section{border-top:1px solid var(--line);padding:1.2rem 0;scroll-margin-top:1rem}
section p{margin:.2rem 0}
table{border-collapse:collapse;width:100%}
td{border-top:1px solid var(--line);padding:.3rem .8rem .3rem 0;vertical-align:top;overflow-wrap:anywhere}
td:first-child{width:13rem}
td:nth-child(2):not(:last-child){width:7rem;color:var(--dim)}
td p{margin:0;color:var(--dim)}
td i{color:var(--dim);font-style:normal;font-size:.9em}
pre{margin:0;padding:.75rem;white-space:pre-wrap;overflow-wrap:anywhere}
.line{display:flex;align-items:start;margin-top:.6rem;border-radius:8px;background:light-dark(#edf0ef,#1a2226)}
.line pre{flex:1}
button{margin:6px;width:4rem;height:2rem;border:0;border-radius:6px;font:600 13px system-ui,sans-serif;color:var(--sheet);background:var(--accent);cursor:pointer}
[role=log]{margin-top:.5rem;max-height:16rem;overflow:auto;border:1px solid var(--line);border-radius:8px}
[role=log]:empty{display:none}
code,pre{font:13px/1.5 ui-monospace,monospace}
b{font:700 11px ui-monospace,monospace;padding:.1rem .35rem;border-radius:4px;color:#fff;background:#666}
b.GET{background:#2563a8}b.POST{background:#24794a}b.PUT{background:#9a5b13}b.PATCH{background:#7a4a9c}b.DELETE{background:#a83232}
@media(max-width:50rem){body{display:flex;flex-direction:column}nav{order:1;position:static;height:auto;border:0}main{padding:1rem}td:first-child{width:30%}}
`;
