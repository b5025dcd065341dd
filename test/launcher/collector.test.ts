// What the settings rely on in JavaScriptCore, which a new version of Bun may change. Its own log tells.

import { expect, test } from "bun:test";
import settings from "../../src/launcher/collector.json" with { type: "json" };

const collector = import.meta.resolve("../../src/node/full-collection.ts");

/** The kinds of the collections that `work` causes beside a heap of 100 MB, and what it prints. */
function collectionsOf(work: string) {
  const program = `
    import { edenGC } from "bun:jsc";
    import { beginFullCollection } from "${collector}";
    globalThis.kept = Array.from({ length: 100 }, () => new Uint8Array(1e6));
    Bun.gc(true);
    console.error("BEGIN");
    ${work}
    // Waits for those that were asked for.
    edenGC();`;
  const env = { ...process.env, ...settings, BUN_JSC_logGC: "1" };
  const { stdout, stderr } = Bun.spawnSync([process.execPath, "-e", program], { env });
  const log = stderr.toString().split("BEGIN")[1];
  const count = (kind: string): number => log.split(`=> ${kind}Collection`).length - 1;
  return { eden: count("Eden"), full: count("Full"), printed: stdout.toString() };
}

test("garbage that dies young causes no full collection", () => {
  const { eden, full } = collectionsOf(
    "for (let i = 0; i < 4_000; i += 1) globalThis.last = new Uint8Array(50_000);",
  );
  expect(eden).toBeGreaterThan(3);
  expect(full).toBe(0);
});

test("garbage that dies old does", () => {
  const { full } = collectionsOf(
    "for (let i = 0; i < 400; i += 1) kept[i % 100] = new Uint8Array(1e6);",
  );
  expect(full).toBeGreaterThan(0);
});

test("beginFullCollection() begins one, and its ballast takes no memory", () => {
  const { full, printed } = collectionsOf(`
    const before = process.resourceUsage().maxRSS;
    beginFullCollection({ setTimer: (_, fire) => (edenGC(), fire()) });
    console.log(process.resourceUsage().maxRSS - before);`);
  expect(full).toBe(1);
  expect(Number(printed)).toBeLessThan(32 * 1_024);
});
