import { afterAll, beforeAll, expect, test } from "bun:test";
import { appendFileSync, cpSync, mkdtempSync, realpathSync, rmSync, symlinkSync } from "node:fs";
import { renameSync, utimesSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startNodeProcess } from "../durability/node-process.ts";

const root = join(import.meta.dir, "..", "..");
const copy = realpathSync(mkdtempSync(join(tmpdir(), "rivulet-bundle-")));
const main = join(copy, "src", "main.ts");

/** What stands in for the bundle's command, so that one sees which of the two ran. */
const marked = 77;

// Made in one place and run in another, as a package is.
beforeAll(async () => {
  const built = `${copy}-built`;
  for (const part of ["src", "edge", "raft", "drizzle", "package.json"])
    cpSync(join(root, part), join(built, part), { recursive: true });
  symlinkSync(join(root, "node_modules"), join(built, "node_modules"));
  // Files as young as the bundle may have changed while it was made.
  await Bun.sleep(20);
  expect(await exitCode(join(built, "src/launcher/bundle.ts"))).toBe(0);
  renameSync(built, copy);
}, 60_000);

afterAll(() => rmSync(copy, { recursive: true, force: true }));

const exitCode = (...args: string[]): Promise<number> =>
  Bun.spawn([process.execPath, ...args], { cwd: copy, stdout: "ignore" }).exited;

test("a node from a bundle that was moved writes, reads and starts again", async () => {
  const data = join(copy, "data");
  const command = [process.execPath, main];
  for (const count of [1, 2]) {
    await using node = await startNodeProcess({ data, command });
    const records = `${node.url}/v1/topics/t/records`;
    await fetch(records, { method: "POST", body: "x", headers: { "content-type": "text/plain" } });
    const page = (await (await fetch(`${records}?partition=0&from=earliest`)).json()) as {
      records: unknown[];
    };
    expect(page.records).toHaveLength(count);
    expect(await node.stop()).toBe(0);
  }
}, 60_000);

test("the bundle runs as long as its sources hold what they held, and never after", async () => {
  writeFileSync(join(copy, "dist/node/command.js"), `exports.runCommand = async () => ${marked};`);
  expect(await exitCode(main, "--version")).toBe(marked);
  utimesSync(join(copy, "src/limits.ts"), 1, 1);
  expect(await exitCode(main, "--version")).toBe(marked);
  appendFileSync(join(copy, "src/limits.ts"), "\n");
  expect(await exitCode(main, "--version")).toBe(0);
});
