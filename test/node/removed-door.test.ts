// The HTTP door of a node that was removed and still runs.

import { expect, test } from "bun:test";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { granted } from "../../src/errors.ts";
import { startCluster } from "../../src/testing/index.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { until } from "./cluster-processes.ts";

test("a removed node tells only of itself, and the SDK and commands go on at another", async () => {
  await using cluster = await startCluster();
  const { url, running } = cluster.node(3);
  const { broker } = cluster.node(1).running!;
  granted(await broker.cluster.removeNode(3, { force: true }));
  await until("the news", async () => !running!.broker.status().readyForReads);
  cluster.isolate(3);
  granted(await broker.topics.create({ name: "later", replicas: [[1]] }));

  for (const path of ["/v1/topics", "/v1/cluster", "/compat/rest-proxy/topics"]) {
    const refusal = { status: 503, retryable: true, sideEffects: "none" };
    expect(await (await fetch(url + path)).json()).toMatchObject(refusal);
  }
  for (const path of ["/livez", "/metrics", "/console/topics"])
    expect((await fetch(url + path)).status).toBe(200);
  expect((await fetch(url, { headers: { accept: "text/html" } })).url).toBe(`${url}/console/`);
  expect((await fetch(url)).status).toBe(503);
  const removal = await fetch(`${url}/v1/cluster/nodes/3`, { method: "DELETE" });
  expect(await removal.json()).toMatchObject({ state: "removed" });
  expect((await runLine(`status --url ${url}`)).out).toContain("was removed");
  expect((await runLine(`topics list --url ${url}`)).err).toContain("was removed");

  const urls = [url, cluster.node(1).url];
  expect((await runLine(`topics list --url ${urls.join()}`)).out).toContain("later");
  const dir = mkdtempSync(join(tmpdir(), "rivulet-removed-"));
  using _ = { [Symbol.dispose]: () => rmSync(dir, { recursive: true, force: true }) };
  expect(await runLine(`backup ${dir} --url ${urls.join()}`)).toMatchObject({ code: 0 });
  expect(await Array.fromAsync(connect(urls).admin.listTopics())).toMatchObject([
    { name: "later" },
  ]);
}, 30_000);

test("cluster remove ends well at a node that is removed between two of its questions", async () => {
  const states = ["draining", "removed"];
  using door = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch({ method }) {
      if (method === "DELETE") return Response.json({ state: states.shift() });
      return states.length === 2 ? Response.json({ nodes: [] }) : new Response("", { status: 503 });
    },
  });
  const ran = await runLine(`cluster remove 3 --yes --url ${door.url.origin}`);
  expect(ran).toMatchObject({ code: 0, err: expect.stringContaining("Removed node 3") });
});

test.each([
  ["gives up at a node that has lost the controller for good", 100, 1],
  ["outlasts many short silences", 5, 0],
])("cluster remove %s", async (_, answersEvery, code) => {
  let asked = 0;
  using door = Bun.serve({
    port: 0,
    hostname: "127.0.0.1",
    fetch({ method }) {
      if (method !== "DELETE") return Response.json({ nodes: [] });
      if (asked++ % answersEvery !== 0) return new Response("", { status: 503 });
      return Response.json({ state: asked > 30 ? "removed" : "draining" });
    },
  });
  expect(await runLine(`cluster remove 3 --url ${door.url.origin}`)).toMatchObject({ code });
});
