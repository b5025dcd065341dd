// rivulet apps against a node that takes an app and never starts it.

import { afterEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { takeNextRun } from "../../src/streams/app.ts";
import { runLine } from "./memory-terminal.ts";

// A process that has loaded an app runs no other, and later test files share this one.
afterEach(() => takeNextRun(null));

test("apps deploy fails when the former revision still runs at the end of its wait", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rivulet-apps-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  const file = join(folder, "shop.ts");
  writeFileSync(
    file,
    'import { app } from "rivulet/streams"; const shop = app("shop"); shop.stream("a").to("b"); await shop.run();',
  );
  const tasks = [{ task: 0, state: "running", trace: null, warnings: [], report: { revision: 1 } }];
  using node = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => Response.json({ name: "shop", revision: 2, tasks }),
  });
  const { code, err } = await runLine(`apps deploy ${file} --url ${node.url.origin}`);
  expect({ code, err }).toEqual({ code: 1, err: expect.stringContaining("does not run") });
}, 30_000);
