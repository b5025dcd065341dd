// The shell of `cluster upgrade --each`, in a process of each runtime.

import { expect, test } from "bun:test";
import process from "node:process";
import { join } from "node:path";

const root = join(import.meta.dir, "../..");
const runtimes = {
  Bun: [process.execPath, "-e"],
  Deno: [join(root, "node_modules/.bin/deno"), "eval", "--no-lock"],
};

test.each(["Bun", "Deno"] as const)(
  "on %s a process that the command leaves behind does not hold its output open",
  async (runtime) => {
    const command = "sleep 60 >/dev/null 2>&1 & echo $!";
    const script = `import { runInShell } from "./src/cli/node-command.ts"; await runInShell(${JSON.stringify(command)}, 30000);`;
    const child = Bun.spawn([...runtimes[runtime], script], { cwd: root, stderr: "pipe" });
    const output = child.stderr.getReader();
    const pid = Number(new TextDecoder().decode((await output.read()).value));
    expect(pid).toBeGreaterThan(1);
    try {
      expect(await child.exited).toBe(0);
      expect((await output.read()).done).toBe(true);
    } finally {
      process.kill(pid);
    }
  },
  30_000,
);
