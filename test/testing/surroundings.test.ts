// What surrounds a user's program does not get between it and its node.

import { expect, spyOn, test } from "bun:test";
import { existsSync } from "node:fs";
import { join } from "node:path";
import { startBroker, startCluster } from "../../src/testing/index.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { until } from "../world/real-time.ts";

test("a mocked fetch does not break rivulet/test", async () => {
  await using broker = await startBroker();
  using mocked = spyOn(globalThis, "fetch").mockResolvedValue(new Response("mock"));
  await broker.send("t", { value: "x" });
  expect(await broker.waitFor("t", 1)).toHaveLength(1);
  expect(mocked).not.toHaveBeenCalled();
});

test.each([startBroker, startCluster])(
  "the page of a test with a DOM may call, and no other: %p",
  async (start) => {
    const origin = "http://localhost:3000";
    Object.assign(globalThis, { document: {}, location: { origin } });
    const starting = start();
    for (const name of ["document", "location"]) Reflect.deleteProperty(globalThis, name);
    await using broker = await starting;
    const from = async (page: string) =>
      (await broker.fetch("/v1/topics", { headers: { origin: page } })).status;
    expect([await from(origin), await from("http://localhost:3001")]).toEqual([200, 403]);
  },
);

const trusts = [{}, { RIVULET_CA: `sha256:${"0".repeat(64)}` }];

test.each(trusts)(
  "HTTP_PROXY is not asked for a node on this machine: %j",
  async (trust) => {
    await using broker = await startBroker();
    const main = join(import.meta.dirname, "../../src/main.ts");
    const env = { HTTP_PROXY: "http://127.0.0.1:9", RIVULET_URL: broker.url, ...trust };
    const child = Bun.spawn([process.execPath, main, "topics", "list"], { env, stderr: "ignore" });
    expect(await child.exited).toBe(0);
  },
  30_000,
);

const deno = join(import.meta.dirname, "../../node_modules/.bin/deno");

test.skipIf(!existsSync(deno))(
  "HTTP_PROXY is not asked for it on Deno either",
  async () => {
    await using broker = await startBroker();
    const main = join(import.meta.dirname, "../../src/main.ts");
    const proxy = { HTTP_PROXY: "http://127.0.0.1:9", NO_PROXY: "example.com", no_proxy: "" };
    const line = [deno, "run", "-A", "--no-lock", main, "topics", "list", "--url", broker.url];
    const child = Bun.spawn(line, { env: { ...process.env, ...proxy }, stderr: "ignore" });
    expect(await child.exited).toBe(0);
  },
  30_000,
);

test("after a restart of all nodes, cluster status raises no alarm about a partition that nobody uses", async () => {
  await using cluster = await startCluster();
  await cluster.send("t", { value: "x" });
  await Promise.all([1, 2, 3].map((id) => cluster.kill(id)));
  await Promise.all([1, 2, 3].map((id) => cluster.restart(id)));
  await until(async () => {
    const { out } = await runLine(`cluster status --url ${cluster.node(1).url}`);
    return out.includes("partitions  1, all led");
  }, "the partition to be led");
}, 60_000);
