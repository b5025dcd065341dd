// rivulet apps against a node that takes an app and never starts it.

import { afterEach, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { traceOf } from "../../src/jobs/messages.ts";
import { takeNextRun } from "../../src/streams/app.ts";
import { recordFault } from "../../src/streams/runtime/epochs.ts";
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

test("apps deploy says where a file does not build", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rivulet-apps-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  writeFileSync(join(folder, "shop.ts"), 'import "./part.ts";');
  writeFileSync(join(folder, "part.ts"), "\nconst = 1;");
  const { err } = await runLine(`apps deploy ${join(folder, "shop.ts")}`);
  expect(err).toContain("part.ts:2:7: Expected identifier");
});

test("apps deploy refuses a file that runs two apps", async () => {
  const folder = mkdtempSync(join(tmpdir(), "rivulet-apps-"));
  using _ = { [Symbol.dispose]: () => rmSync(folder, { recursive: true }) };
  writeFileSync(
    join(folder, "both.ts"),
    `import { app } from "rivulet/streams";
    const apps = [app("shop"), app("bank")];
    for (const one of apps) one.stream("a").to("b");
    await Promise.all(apps.map((one) => one.run()));`,
  );
  using node = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: () => Response.json({ name: "shop", tasks: [] }),
  });
  const { err } = await runLine(`apps deploy ${join(folder, "both.ts")} --url ${node.url.origin}`);
  expect(err).toContain("runs both shop and bank");
});

test("apps status shows the stack of what the app has thrown, and not that of our fault", async () => {
  const stack = "    at of (app.mjs:4:2)\n    at #step (/r/dist/node/task-worker.js:14:11322)";
  const thrown = Object.assign(new TypeError("no country"), { stack });
  const trace = traceOf(recordFault(undefined, thrown));
  const tasks = [{ task: 0, state: "restarting", trace, warnings: [], report: {} }];
  using node = Bun.serve({ hostname: "127.0.0.1", port: 0, fetch: () => Response.json({ tasks }) });
  const { out } = await runLine(`apps status shop --url ${node.url.origin}`);
  expect(out).toEndWith(
    "Shard 0: Cannot process what fell due by time: no country\nCaused by: TypeError: no country\n    at of (app.mjs:4:2)\n",
  );
  const asJson = await runLine(`apps status shop --json --url ${node.url.origin}`);
  expect(asJson.out).toContain("task-worker.js");
});
