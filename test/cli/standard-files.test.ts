// What a shell may put in the place of standard input and output, and what a person reads then.

import { expect, test } from "bun:test";
import { spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { closeSync, existsSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { createInterface } from "node:readline";

const main = join(import.meta.dirname, "../../src/main.ts");

function run(
  args: readonly string[],
  stdio: readonly [number | "ignore", number | "pipe"],
): { status: number | null; said: string } {
  const { status, stderr } = spawnSync(process.execPath, [main, ...args], {
    stdio: [...stdio, "pipe"],
    encoding: "utf8",
  });
  for (const file of stdio) if (typeof file === "number") closeSync(file);
  return { status, said: stderr };
}

test("a folder as standard input is told in a sentence", () => {
  const folder = openSync(tmpdir(), "r");
  const { status, said } = run(["produce", "t", "--url", "http://127.0.0.1:1"], [folder, "pipe"]);
  expect([status, said]).toEqual([
    1,
    "rivulet: Cannot read standard input: it is a folder\n0 records were written before that\n",
  ]);
});

test.skipIf(!existsSync("/dev/full"))("a full disk behind standard output too", () => {
  const { status, said } = run(["--help"], ["ignore", openSync("/dev/full", "w")]);
  expect([status, said]).toEqual([
    1,
    "rivulet: Cannot write to standard output: no space left on device\n",
  ]);
});

test.skipIf(!existsSync("/dev/full"))(
  "on Deno too, a line that finds the disk full throws nothing, and the next one is tried",
  () => {
    const script = `
      import { Failure } from "./src/cli/failure.ts";
      import { systemTerminal } from "./src/cli/terminal.ts";
      const { say, out } = systemTerminal();
      say("lost");
      const faults = [await out("one").catch(Object), await out("two").catch(Object)];
      Deno.exit(faults.every((fault) => fault instanceof Failure) ? 0 : 9);`;
    const full = openSync("/dev/full", "w");
    const cwd = join(import.meta.dirname, "../..");
    const deno = join(cwd, "node_modules/deno/deno");
    const { status } = spawnSync(deno, ["eval", "--no-lock", script], {
      cwd,
      stdio: ["ignore", full, full],
    });
    closeSync(full);
    expect(status).toBe(0);
  },
  30_000,
);

test.skipIf(!existsSync("/dev/full")).each(["a full disk", "a closed pipe"])(
  "a node serves although its output is %s",
  async (output) => {
    const data = mkdtempSync(join(tmpdir(), "rivulet-"));
    const full = openSync("/dev/full", "w");
    const ports = ["--http", "127.0.0.1:0", "--kafka", "off", "--registry", "127.0.0.1:0"];
    const node = spawn(process.execPath, [main, "start", "--data", data, ...ports], {
      stdio: ["ignore", output === "a full disk" ? full : "pipe", "pipe"],
    });
    node.stdout?.destroy();
    const exit = once(node, "exit");
    const said: string[] = [];
    let status = 0;
    try {
      for await (const line of createInterface(node.stderr!)) {
        said.push(line);
        if (!line.includes('"Ready"')) continue;
        status = (await fetch(`${JSON.parse(line).url}/readyz`)).status;
        node.kill();
      }
      expect([status, (await exit)[0]]).toEqual([200, 0]);
      expect(said.join()).toContain("Cannot print that the node is ready");
    } finally {
      node.kill("SIGKILL");
      closeSync(full);
      rmSync(data, { recursive: true });
    }
  },
  30_000,
);
