// The journal on Deno, in a process of its own. The other tests here are written for Bun's runner, which Deno does not have; what
// they share with Deno is the suite over real files, and the answers of segments.

import { expect, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";

const root = join(import.meta.dir, "../..");
const deno = join(root, "node_modules/.bin/deno");
const script = join(import.meta.dir, "segments-run.ts");
const onDeno = [deno, "run", "-A", "--no-lock"];

function output(command: string[]): string {
  const { stdout, stderr, exitCode } = Bun.spawnSync(command, { cwd: root });
  if (exitCode !== 0) throw new Error(stderr.toString());
  return stdout.toString();
}

test.skipIf(!existsSync(deno))(
  "the journal over real files equals its model on Deno",
  () => {
    output([...onDeno, join(import.meta.dir, "files-suite.ts"), "3"]);
  },
  120_000,
);

test("segments answer the same on Deno as on Bun", () => {
  const onBun = JSON.parse(output([process.execPath, script])) as unknown;
  expect(onBun).toMatchObject({
    merged: true,
    found: { bytes: [{ log: 3, bytes: 3_200_640 }], damage: [] },
    place: { index: 124, offset: 123 },
    files: ["0000000017-0"],
    rest: [],
  });
  if (existsSync(deno)) expect(JSON.parse(output([...onDeno, script]))).toEqual(onBun);
  else console.log("skipped: Deno is not installed");
});
