// Deno has no call for a collection, and the way round it may go with a new version.

import { expect, test } from "bun:test";
import { spawnSync } from "node:child_process";
import { existsSync } from "node:fs";
import { join } from "node:path";

const deno = join(import.meta.dir, "../../node_modules/.bin/deno");
const program = `
  import { collectGarbage } from "${import.meta.resolve("../../src/collect-garbage.ts")}";
  const garbage = new WeakRef((globalThis.kept = {}));
  await new Promise((resolve) => setTimeout(resolve));
  globalThis.kept = null;
  collectGarbage();
  console.log(typeof garbage.deref());
`;

test.skipIf(!existsSync(deno))("garbage is collected on Deno", () => {
  const { stdout } = spawnSync(deno, ["eval", "--no-lock", program], { encoding: "utf8" });
  expect(stdout).toBe("undefined\n");
});
