// Counts the functions and files that one produce and one fetch over HTTP run through:
// `bun test/bench/request-path.ts [CHECKOUT] [--list]`.
//
// A node runs under Deno's coverage with and without the requests, which come one after another. A function counts when it
// was called about once a request or more; getters, callbacks and field initializers are functions too. Load changes nothing.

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
const options = { list: { type: "boolean" } } as const;
const { values, positionals } = parseArgs({ options, allowPositionals: true });
const root = resolve(positionals[0] ?? here);
const times = 150;
const requests = {
  produce: (url: string) => writeToEach(url, { name: "t", partitions: 1 }),
  fetch: async (url: string) => void (await (await fetch(`${url}${pathOf("t")}?last=1`)).text()),
};

const without = await callsWith(() => Promise.resolve());
for (const [name, request] of Object.entries(requests)) {
  const functions = [...(await callsWith(request))]
    .filter(([key, calls]) => calls - (without.get(key) ?? 0) >= 0.9 * times)
    .map(([key]) => key.split("\t"));
  const files = Map.groupBy(functions, ([file]) => file);
  const ofServer = functions.filter(([file]) =>
    /^(edge\/http\/|edge\/serve[.-]|src\/sockets\/)/.test(file),
  );
  console.log(
    `${name}: ${functions.length} functions in ${files.size} files, ${ofServer.length} in the HTTP server`,
  );
  for (const file of values.list === true ? [...files.keys()].sort() : []) {
    const names = files.get(file)!.map(([, called]) => called || "=>");
    console.log(`  ${file} ${names.length}: ${names.join(", ")}`);
  }
}

/** Calls of each function in the life of one node. */
function callsWith(request: (url: string) => Promise<void>): Promise<Map<string, number>> {
  return inFolder(async (folder) => {
    const deno = join(here, "node_modules", "deno", "deno");
    await using node = await startNodeProcess({
      data: join(folder, "data"),
      command: [deno, "run", "-A", "--no-lock", join(root, "src", "main.ts")],
      env: { DENO_COVERAGE_DIR: join(folder, "coverage") },
    });
    for (const first of Object.values(requests)) await first(node.url);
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
