// The folder in which a command happens to run does not choose whom it asks.

import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { withTarget } from "../../src/cli/target.ts";
import { lockFolder, type FolderLock } from "../../src/journal/folder-lock.ts";
import { startBroker } from "../../src/testing/index.ts";
import { runLine } from "./memory-terminal.ts";

test.each([
  ["https://127.0.0.1:7000", [], "https://127.0.0.1:7000"],
  ["https://stranger.invalid", [], "default"],
  ["https://127.0.0.1:1,https://stranger.invalid", [], "default"],
  ["https://127.0.0.1/,https://stranger.invalid", [], "default"],
  ["https://node.invalid", ["data"], "https://node.invalid"],
])("a data folder that names %s, with the options %j: %s", async (url, given, wanted) => {
  const data = mkdtempSync(join(tmpdir(), "rivulet-target-"));
  using _ = { [Symbol.dispose]: () => rmSync(data, { recursive: true }) };
  const { lock } = lockFolder(data) as { lock: FolderLock };
  using _held = { [Symbol.dispose]: () => lock.release() };
  lock.announce({ url, pid: process.pid, startedAt: 0 });
  const call = {
    options: { data, url: "default", ca: null, tokenFile: null },
    origins: new Map(given.map((name) => [name, []])),
    terminal: { env: { RIVULET_TOKEN: "production" } },
  };
  expect((await withTarget(call as never)).url).toBe(wanted);
});

test("--data never sends a command to another cluster, unless --url does", async () => {
  await using meant = await startBroker();
  await using other = await startBroker();
  for (const broker of [meant, other]) await broker.createTopic("orders");
  const data = mkdtempSync(join(tmpdir(), "rivulet-target-"));
  using _ = { [Symbol.dispose]: () => rmSync(data, { recursive: true }) };
  const run = (line: string) =>
    runLine(`${line} --data ${data}`, { env: { RIVULET_URL: other.url } });

  expect((await run("topics delete orders")).err).toContain(`No node runs on ${data}`);
  const { lock } = lockFolder(data) as { lock: FolderLock };
  lock.announce({ url: meant.url, pid: process.pid, startedAt: 0 });
  expect((await run("topics delete orders")).code).toBe(0);
  lock.release();
  // What a killed node leaves behind. Another one has its port now.
  lock.announce({ url: other.url, pid: process.pid, startedAt: 0 });
  expect((await run("topics delete orders")).err).toContain(`No node runs on ${data}`);
  const env = { RIVULET_DATA: data };
  expect((await runLine("topics delete orders", { env })).err).toContain(`No node runs on ${data}`);
  expect((await runLine("topics list", { env: { ...env, RIVULET_URL: meant.url } })).code).toBe(0);
  expect((await run(`topics list --url ${meant.url}`)).out).toBe("");
  expect((await run(`topics list --url ${other.url}`)).out).toContain("orders");
});

test("of several URLs, one whose node hangs is asked last", async () => {
  await using broker = await startBroker();
  using hung = Bun.listen({ hostname: "127.0.0.1", port: 0, socket: { data: () => undefined } });
  const silent = `http://127.0.0.1:${hung.port}`;
  for (const url of [`${silent},${broker.url}`, `${broker.url},${silent}`]) {
    const options = { data: "no-such-folder", url, ca: null, tokenFile: null };
    const target = await withTarget({
      options,
      origins: new Map(),
      terminal: { env: {} },
    } as never);
    expect(target.url).toBe(`${broker.url},${silent}`);
  }
});

const refusals = ["shutting_down", "security_metadata_stale"];
test.each(refusals)("status passes over a node that answers probes, but else %s", async (code) => {
  await using broker = await startBroker();
  using removed = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    fetch: ({ url }) =>
      Response.json(url.includes("/v1/") ? { code, sideEffects: "none" } : { ready: false }, {
        status: 503,
      }),
  });
  const { out } = await runLine(`status --json --url ${removed.url.origin},${broker.url}`);
  expect(JSON.parse(out)).toMatchObject({ ready: true, node: "1", cluster: { nodes: 1 } });
});
