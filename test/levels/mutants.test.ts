// Bugs that would let a newer node stop the older ones, each planted alone: the tests of two programs must notice.

import { expect, test } from "bun:test";
import { join } from "node:path";
import { verdictOfTest } from "../simulation/mutant-verdict.ts";
import type { Edit } from "./edited-source.ts";

const mutants: Readonly<Record<string, Edit>> = {
  "a node writes the newest level that it can": {
    file: "src/levels.ts",
    find: "return Math.min(Math.max(this.#committed?.level ?? oldest, oldest), newest);",
    replace: "return oldest < newest ? newest : oldest;",
  },
  "fields of a later level are written": {
    file: "src/cluster/commands.ts",
    find: "    levels.writes(`${kind}.${name}`,",
    replace: "    name !== null || levels.writes(`${kind}.${name}`,",
  },
  "a level rises while members cannot do it": {
    file: "src/cluster/committed-level.ts",
    find: "if (stopping.length > 0) {",
    replace: "if (stopping.length > 9) {",
  },
  "a node goes on behind a rise that it cannot follow": {
    file: "src/cluster/controller.ts",
    find: "if (this.#misfit !== null) throw this.#misfit;\n    }",
    replace: "}",
  },
};

for (const [bug, edit] of Object.entries(mutants))
  test(`it is noticed when ${bug}`, async () => {
    const preload = ["--preload", join(import.meta.dir, "edited-source.ts")];
    const victim = join(import.meta.dir, "two-programs.test.ts");
    const child = Bun.spawn(
      [process.execPath, "test", "--bail", "--timeout=60000", ...preload, victim],
      {
        env: { ...process.env, EDIT: JSON.stringify(edit) },
        stdout: "ignore",
        stderr: "pipe",
      },
    );
    const [err, exitCode] = await Promise.all([new Response(child.stderr).text(), child.exited]);
    expect(verdictOfTest({ out: "", err, exitCode, signalCode: null }).kind).toBe("killed");
  }, 200_000);
