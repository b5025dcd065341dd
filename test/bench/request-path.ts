// Counts the functions, the files and their lines that one produce, fetch, group poll and transaction over HTTP run through:
// `bun test/bench/request-path.ts [CHECKOUT] [--only produce,fetch] [--list]`.
//
// A node runs under Deno's coverage with and without the requests, which come one after another. A function counts when it
// was called about once a request or more; getters, callbacks and field initializers are functions too.
// On a busy machine timers and idle rounds add about ten.

import { readdirSync, readFileSync } from "node:fs";
import { join, resolve } from "node:path";
import { pathToFileURL } from "node:url";
import { parseArgs } from "node:util";
import { startNodeProcess } from "../durability/node-process.ts";
import { inFolder, pathOf, writeToEach } from "./node-folder.ts";

interface Coverage {
  readonly url: string;
  readonly functions: readonly {
    readonly functionName: string;
    readonly ranges: readonly { readonly startOffset: number; readonly count: number }[];
  }[];
}

const here = join(import.meta.dirname, "..", "..");
const options = { list: { type: "boolean" }, only: { type: "string" } } as const;
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const root = resolve(positionals[0] ?? here);
const times = 150;
/** Of the last poll: the next one commits its record. */
let token: string | undefined;
const all: Readonly<Record<string, (url: string) => Promise<unknown>>> = {
  produce: (url) => writeToEach(url, { name: "t", partitions: 1 }),
  fetch: async (url) => (await fetch(`${url}${pathOf("t")}?last=1`)).text(),
  async poll(url) {
    const body = { topics: ["t"], maxRecords: 1, waitMs: 10_000, token };
    ({ token } = await post(`${url}/v1/groups/g/poll`, body));
  },
  transaction: (url) =>
    post(`${url}/v1/transactions`, { records: ["a", "b"].map((topic) => ({ topic, value: "x" })) }),
};
const requests = Object.entries(all).filter(([name]) => values.only?.includes(name) ?? true);

const without = await callsWith(() => Promise.resolve());
for (const [name, request] of requests) {
  const functions = [...(await callsWith(request))]
    .filter(([key, calls]) => calls - (without.get(key) ?? 0) >= 0.9 * times)
    .map(([key]) => key.split("\t"));
  const files = Map.groupBy(functions, ([file]) => file);
  const ofServer = functions.filter(([file]) =>
    /^(edge\/http\/|edge\/serve[.-]|src\/sockets\/)/.test(file),
  );
  const lines = files
    .keys()
    .reduce((sum, file) => sum + readFileSync(join(root, file), "utf8").split("\n").length - 1, 0);
  console.log(
    `${name}: ${functions.length} functions (${ofServer.length} of the HTTP server) in ${files.size} files of ${lines} lines`,
  );
  for (const file of values.list === true ? [...files.keys()].sort() : []) {
    const names = files.get(file)!.map(([, called]) => called || "=>");
    console.log(`  ${file} ${names.length}: ${names.join(", ")}`);
  }
}

async function post(url: string, body: object): Promise<{ readonly token?: string }> {
  const headers = { "content-type": "application/json" };
  const response = await fetch(url, { method: "POST", headers, body: JSON.stringify(body) });
  if (!response.ok) throw new Error(`Cannot post to ${url}: ${await response.text()}`);
  return (await response.json()) as { readonly token?: string };
}

/** Calls of each function in the life of one node. */
function callsWith(request: (url: string) => Promise<unknown>): Promise<Map<string, number>> {
  return inFolder(async (folder) => {
    const deno = join(here, "node_modules", "deno", "deno");
    await using node = await startNodeProcess({
      data: join(folder, "data"),
      command: [deno, "run", "-A", "--no-lock", join(root, "src", "main.ts")],
      env: { DENO_COVERAGE_DIR: join(folder, "coverage") },
    });
    token = undefined;
    await post(node.url + pathOf("t"), {
      records: Array.from({ length: times }, () => ({ value: "x" })),
    });
    for (const [, first] of requests) await first(node.url);
    for (let i = 0; i < times; i++) await request(node.url);
    await node.stop();
    return callsIn(join(folder, "coverage"));
  });
}

/** By file, name and place, joined by tabs. */
function callsIn(folder: string): Map<string, number> {
  const own = `${pathToFileURL(root).href}/`;
  const calls = new Map<string, number>();
  for (const name of readdirSync(folder)) {
    const { url, functions } = JSON.parse(readFileSync(join(folder, name), "utf8")) as Coverage;
    if (!url.startsWith(own) || url.includes("node_modules")) continue;
    for (const { functionName, ranges } of functions) {
      const key = [url.slice(own.length), functionName, ranges[0].startOffset].join("\t");
      calls.set(key, (calls.get(key) ?? 0) + ranges[0].count);
    }
  }
  return calls;
}
