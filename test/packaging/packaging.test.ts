// The package as npm packs it, installed without any install script, run the ways that people run it.
//
//   app/       npm install --ignore-scripts rivulet-*.tgz deno   what `npx rivulet` finds
//   checkout/  the tarball unpacked, with app's node_modules     what a clone is, for Bun alone and for Deno
//
// Needs npm and what it has cached or can fetch; skipped where there is none, and says so.

import { afterAll, beforeAll, expect, test } from "bun:test";
import { spawn } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, readdirSync, realpathSync, rmSync } from "node:fs";
import { statSync, symlinkSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { lockFolder } from "../../src/journal/folder-lock.ts";
import { startBroker } from "../../src/testing/index.ts";
import { freshBundle } from "../../src/launcher/fresh-bundle.ts";

const root = join(import.meta.dir, "..", "..");
const npm = Bun.which("npm");
const posix = npm !== null && process.platform !== "win32";
const manifest = (await Bun.file(join(root, "package.json")).json()) as {
  devDependencies: Record<string, string>;
};

const folder = realpathSync(mkdtempSync(join(tmpdir(), "rivulet-package-")));
const app = join(folder, "app");
const checkout = join(folder, "package");
const notCopied = [".git", "node_modules", "dist", "rivulet-data"];

beforeAll(async () => {
  if (!posix) return console.warn("skipped: there is no npm to pack with");
  // Packing makes dist/ anew, from which the nodes of other test files start meanwhile: so a copy is packed.
  const copy = join(folder, "copy");
  for (const name of readdirSync(root).filter((one) => !notCopied.includes(one)))
    cpSync(join(root, name), join(copy, name), { recursive: true });
  symlinkSync(join(root, "node_modules"), join(copy, "node_modules"));
  await output([npm, "pack", "--silent", "--pack-destination", folder], copy);
  const tarball = join(
    folder,
    readdirSync(folder).find((name) => name.endsWith(".tgz"))!,
  );
  mkdirSync(app);
  writeFileSync(join(app, "package.json"), '{"name":"app","private":true}');
  const flags = ["--ignore-scripts", "--prefer-offline", "--no-audit", "--no-fund", "--silent"];
  const deno = `deno@${manifest.devDependencies.deno}`;
  await output([npm, "install", ...flags, tarball, deno], app);
  await output(["tar", "xzf", tarball, "-C", folder], folder);
  symlinkSync(join(app, "node_modules"), join(checkout, "node_modules"));
}, 300_000);

afterAll(() => rmSync(folder, { recursive: true, force: true }));

test.skipIf(!posix)("the package holds what runs, and nothing that only we need", () => {
  const tops = readdirSync(checkout).filter((name) => name !== "node_modules");
  expect(new Set(tops)).toEqual(
    new Set([
      "CHANGELOG.md",
      "LICENSE",
      "README.md",
      "bunfig.toml",
      "dist",
      "drizzle",
      "edge",
      "package.json",
      "raft",
      "src",
    ]),
  );
});

test.skipIf(!posix)("the package holds the bundle of the node", () => {
  expect(freshBundle(checkout)).toBe(join(checkout, "dist/node/command.js"));
});

test.skipIf(!posix)("npm left Bun's placeholder, so that the next test means something", () => {
  expect(statSync(join(app, "node_modules/bun/bin/bun.exe")).size).toBeLessThan(1_000);
});

test.skipIf(!posix)(
  "npx runs it without any install script",
  async () => {
    expect(await output(["npx", "--no-install", "rivulet", "--version"], app)).toMatch(
      /^\d+\.\d+\.\d+\n$/,
    );
    await runs(["npx", "--no-install", "rivulet", "start"], app);
  },
  60_000,
);

test.skipIf(!posix)(
  "bun start runs it with nothing but Bun on PATH",
  async () => {
    const path = join(folder, "bin");
    mkdirSync(path);
    symlinkSync(process.execPath, join(path, "bun"));
    symlinkSync(Bun.which("sh")!, join(path, "sh"));
    await runs([join(path, "bun"), "start"], checkout, path);
  },
  60_000,
);

test.skipIf(!posix)(
  "the deno package runs it, its install script blocked too",
  async () => {
    await runs(
      ["node", "node_modules/deno/bin.cjs", "run", "-A", "src/main.ts", "start"],
      checkout,
    );
  },
  60_000,
);

test.skipIf(!posix)(
  "rivulet/test works from the installed package",
  async () => {
    const file = join(app, "one.test.ts");
    const code = `
    import { expect, test } from "bun:test";
    import { startBroker } from "rivulet/test";
    test("one", async () => {
      await using broker = await startBroker({ storage: "disk" });
      await broker.send("t", { value: "x" });
      expect(await broker.waitFor("t", 1)).toHaveLength(1);
    });`;
    writeFileSync(file, code);
    const child = Bun.spawn([process.execPath, "test", "--timeout=60000", file], {
      cwd: app,
      stderr: "pipe",
    });
    expect(await new Response(child.stderr).text()).toContain("1 pass");
  },
  60_000,
);

test.skipIf(!posix)("rivulet/client loads in Node, Bun and Deno", async () => {
  const file = join(app, "client.mjs");
  writeFileSync(file, 'import { connect } from "rivulet/client"; console.log(typeof connect);');
  const deno = ["node", "node_modules/deno/bin.cjs", "run"];
  for (const runtime of [["node"], [process.execPath], deno])
    expect(await output([...runtime, file], app)).toBe("function\n");
});

test.skipIf(!posix)(
  "rivulet/streams runs an app in Bun, Deno and Node 22",
  async () => {
    await using broker = await startBroker();
    await broker.send("in", { key: "k", value: 1 });
    const code = `
    import { app } from "rivulet/streams";
    const [url, name] = process.argv.slice(2);
    const counter = app(name);
    counter.stream("in").groupByKey().count().to("out");
    const done = new AbortController();
    await counter.run({ url, signal: done.signal, report: ({ records }) => records > 0 && done.abort() });`;
    writeFileSync(join(app, "streams.mjs"), code);
    const deno = ["node", "node_modules/deno/bin.cjs", "run", "-A"];
    const hasNode = (await output(["node", "-p", "typeof Iterator"], app)) === "function\n";
    if (!hasNode) console.warn("skipped: rivulet/streams under Node, which is older than 22");
    const runtimes = [[process.execPath], deno, ...(hasNode ? [["node"]] : [])];
    for (const [at, runtime] of runtimes.entries())
      await output([...runtime, "streams.mjs", broker.url, `app-${at}`], app);
    expect(await broker.read("out")).toMatchObject(runtimes.map(() => ({ value: "1" })));
  },
  60_000,
);

const outsideBun = `
import { deepEqual, rejects, throws } from "node:assert/strict";
import { RivuletError } from "rivulet/client";
import { startBroker, startCluster } from "rivulet/test";
const broker = await startBroker({ settings: { "num.partitions": "2" } });
await broker.send("t", { value: "x", partition: 1 });
await broker.restart();
deepEqual((await broker.waitFor("t", 1)).map(({ partition, value }) => [partition, value]), [[1, "x"]]);
await rejects(broker.createTopic("t"), RivuletError);
await rejects(startBroker({ port: broker.port }), { code: "EADDRINUSE" });
await broker.stop();
await rejects(broker.fetch("/livez"));
await rejects(startBroker({ settings: { "num.partitions": "x" } }), { code: "invalid_config" });
await rejects(broker.restart(), /was stopped/);
throws(startCluster, /needs Bun/);
const origin = "http://localhost:3000";
Object.defineProperties(globalThis, { document: { value: {} }, location: { value: { origin } } });
// One that is never stopped, beside timers that are faked; the topic and the group never come.
const left = await startBroker();
deepEqual((await left.fetch("/v1/topics", { headers: { origin } })).status, 200);
const real = setTimeout;
globalThis.setTimeout = () => real(() => {}, 1);
performance.now = () => 0;
await rejects(left.waitFor("none", 1, { timeoutMs: 50 }), /Waited 50 ms/);
await rejects(left.waitForLag("none", 0, { timeoutMs: 50 }), /Waited 50 ms/);
console.log("done");`;

test.skipIf(!posix).each(["node", "node node_modules/deno/bin.cjs run -A"])(
  "rivulet/test starts, restarts and stops a broker under %s",
  async (runtime) => {
    writeFileSync(join(app, "test.mjs"), outsideBun);
    expect(await output([...runtime.split(" "), "test.mjs"], app)).toBe("done\n");
  },
  60_000,
);

test.skipIf(!posix)(
  "what cannot require an ES module, as Jest, gets CommonJS",
  async () => {
    const required = outsideBun.replaceAll(/import (.*) from (.*);/g, "const $1 = require($2);");
    const extras = 'require("rivulet/client/push"); require("rivulet/client/queues");';
    writeFileSync(join(app, "test.cjs"), `${extras} (async () => {${required}})();`);
    const canRequire =
      (await output(["node", "-p", "process.features.require_module"], app)) === "true\n";
    const flags = canRequire ? ["--no-experimental-require-module"] : [];
    expect(await output(["node", ...flags, "test.cjs"], app)).toBe("done\n");
  },
  60_000,
);

test.skipIf(!posix)("a Deno that may run no program is told so by rivulet/test", async () => {
  writeFileSync(join(app, "denied.mjs"), outsideBun);
  const deno = "node node_modules/deno/bin.cjs run -A --deny-run denied.mjs".split(" ");
  expect(await output(deno, app).catch(String)).toContain("needs --allow-run");
});

test.skipIf(!posix).each([
  ["killed", 'process.pid, "SIGKILL"', 137],
  ["interrupted with its whole group", '0, "SIGINT"', 130],
])(
  "a broker ends with the Node that was %s, and removes its folder",
  async (_, signal, exitCode) => {
    const code = `
  import { startBroker } from "rivulet/test";
  await startBroker({ storage: "disk" });
  process.kill(${signal});`;
    writeFileSync(join(app, "killed.mjs"), code);
    const scratch = mkdtempSync(join(folder, "scratch-"));
    const env = { ...process.env, TMPDIR: scratch };
    const options = { cwd: app, env, stderr: "pipe", detached: true } as const;
    const child = Bun.spawn(["node", "killed.mjs"], options);
    // The broker's process holds this pipe too.
    expect(await new Response(child.stderr).text()).toBe("");
    expect([await child.exited, readdirSync(scratch)]).toEqual([exitCode, []]);
  },
  60_000,
);

const typed = `
import { connect, type NewRecord, type Receipt } from "rivulet/client";
import { app, count, json, sum } from "rivulet/streams";
import { startBroker, startCluster } from "rivulet/test";
const shop = app("shop");
const orders = shop.stream("orders", { value: json<{ total: number }>() }).groupByKey();
orders.aggregate({ total: sum((order) => order.total), orders: count() }).view("totals");
export const ran = (): Promise<void> => shop.run({ onError: "skip" });
const record: NewRecord = { key: "k", value: { total: 1 }, headers: { a: "1" } };
export const sent = (): Promise<Receipt> => connect("http://node").send("t", record);
export async function tested(): Promise<readonly number[]> {
  const broker = await startBroker({ storage: "memory" });
  const cluster = await startCluster();
  await cluster.kill(await cluster.leaderOf("t", 0));
  return (await broker.waitFor("t", 1)).map(({ offset }) => offset);
}`;

const settings = [
  "--module node16 --lib es2022,dom",
  "--module nodenext --lib es2022,dom",
  "--module nodenext --lib es2022 --types node",
  "--module esnext --moduleResolution bundler --lib es2022,dom",
  "--module preserve --lib esnext,dom",
];

test.skipIf(!posix)(
  "a strict compiler that checks libraries too finds no fault in either",
  async () => {
    writeFileSync(join(app, "typed.ts"), typed);
    const compiler = [process.execPath, join(root, "node_modules/typescript/bin/tsc")];
    const strict = "--ignoreConfig --noEmit --strict --exactOptionalPropertyTypes --target es2022";
    const types = ["--typeRoots", join(root, "node_modules/@types")];
    for (const setting of settings) {
      const flags = `${strict} --skipLibCheck false ${setting}`.split(" ");
      expect(await output([...compiler, ...flags, ...types, "typed.ts"], app)).toBe("");
    }
  },
  60_000,
);

/** Starts the node, writes a record, asks for the console, stops it in order. */
async function runs(
  command: readonly string[],
  cwd: string,
  path = process.env.PATH ?? "",
): Promise<void> {
  const data = join(folder, `data-${readdirSync(folder).length}`);
  const [program, ...args] = command;
  const flags = ["--data", data, "--http", "127.0.0.1:0", "--kafka", "127.0.0.1:0"];
  // A group of its own: stopped as a terminal's Ctrl-C stops it, the processes between us and the node included.
  // Nothing of the npm that may run these tests: it names a Node, which Bun would then look for.
  const env = { PATH: path, HOME: process.env.HOME ?? folder };
  const child = spawn(program, [...args, ...flags], { cwd, env, detached: true });
  const told: string[] = [];
  const exited = new Promise((resolve) => child.once("exit", resolve));
  child.stderr.on("data", (chunk: Buffer) => told.push(chunk.toString()));
  try {
    await new Promise<void>((resolve, reject) => {
      void exited.then((code) =>
        reject(new Error(`${command.join(" ")} ended with ${String(code)}: ${told.join("")}`)),
      );
      child.stdout.on("data", (chunk: Buffer) => {
        told.push(chunk.toString());
        if (told.join("").includes("tail?from=earliest")) resolve();
      });
    });
    const url = /http:\/\/[\d.]+:\d+/.exec(told.join(""))?.[0];
    const headers = { "content-type": "text/plain" };
    const path = `${url}/v1/topics/greetings/records`;
    const response = await fetch(path, { method: "POST", headers, body: "hello" });
    expect(await response.json()).toMatchObject({ receipts: [{ partition: 0, offset: 0 }] });
    expect(await (await fetch(`${url}/console/`)).text()).toContain('<div id="console">');
  } finally {
    // The group may be gone: then the reason was thrown above.
    if (child.exitCode === null && child.signalCode === null && child.pid !== undefined)
      process.kill(-child.pid, "SIGINT");
    await exited;
  }
  // A process in between (deno's bin.cjs) may be gone before the node is.
  for (let held = true; held; await Bun.sleep(5)) {
    const locked = lockFolder(data);
    held = !("lock" in locked);
    if ("lock" in locked) locked.lock.release();
  }
}

async function output(command: readonly string[], cwd: string): Promise<string> {
  const child = Bun.spawn([...command], { cwd, stdin: "ignore", stdout: "pipe", stderr: "pipe" });
  const [out, err] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
  ]);
  if ((await child.exited) !== 0) throw new Error(`${command.join(" ")} failed: ${err}${out}`);
  return out;
}
