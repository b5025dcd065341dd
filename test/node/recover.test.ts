// Two of three machines are lost for good: one command, and the third goes on; a lost one that comes back joins anew.

import { expect, test } from "bun:test";
import { cpSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { ClusterProcesses, json, threeNodes, until } from "./cluster-processes.ts";

const main = join(import.meta.dir, "../../src/main.ts");

async function run(...args: readonly string[]): Promise<{ code: number; said: string }> {
  const child = Bun.spawn([process.execPath, main, ...args], {
    stdin: "ignore",
    stdout: "pipe",
    stderr: "pipe",
  });
  const said = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
  ]);
  return { code: await child.exited, said: said.join("") };
}

async function write(url: string, value: string): Promise<number> {
  const headers = { "content-type": "text/plain" };
  const init = { method: "POST", headers, body: value };
  return (await fetch(`${url}/v1/topics/orders/records`, init)).status;
}

async function values(url: string): Promise<string> {
  const headers = { "rivulet-consistency": "local" };
  const { records } = await json(`${url}/v1/topics/orders/records`, { headers });
  return records.map(({ value }) => value).join();
}

test.concurrent(
  "cluster recover goes on with the node that is left",
  async () => {
    await using cluster = await threeNodes();
    const [left, back, lost] = cluster.members;
    const at = ["--url", left.url];
    expect(await write(left.url, "before")).toBe(200);
    await until("every copy", async () => (await values(left.url)) === "before");
    expect((await run("cluster", "recover", ...at)).said).toContain("the cluster has a leader");

    await Promise.all([back.process.killHard(), lost.process.killHard()]);
    await until("the plan", async () => (await run("cluster", "recover", ...at)).code === 0);
    const { clusterId } = (await json(`${left.url}/v1/cluster/recovery`)) as unknown as {
      readonly clusterId: string;
    };
    const accept = ["cluster", "recover", ...at, "--accept-loss"];
    expect((await run(...accept)).said).toContain(`add --cluster-id ${clusterId}`);
    expect((await run(...accept, "--cluster-id", "another")).said).toContain("Nothing was changed");
    const body = JSON.stringify({ clusterId, nodes: [1, 2, 3] });
    const headers = { "content-type": "application/json" };
    const stale = await fetch(`${left.url}/v1/cluster/recovery`, { method: "POST", headers, body });
    expect(await stale.json()).toMatchObject({ status: 412, code: "precondition_failed" });
    expect(await run(...accept, "--cluster-id", clusterId)).toMatchObject({ code: 0 });
    expect(await write(left.url, "after")).toBe(200);
    expect(await values(left.url)).toBe("before,after");

    await cluster.restart(back);
    await until(
      "the lost node to join anew",
      async () => (await values(back.url)) === "before,after",
    );
    const aside = join(back.data, "set-aside");
    const verified = await run("verify", join(aside, readdirSync(aside)[0]));
    expect(verified).toMatchObject({ code: 0, said: expect.stringContaining("no damage") });
  },
  180_000,
);

test.concurrent(
  "lost nodes that were removed or replaced after a recovery stop when they return together",
  async () => {
    await using cluster = await threeNodes();
    const [left, ...lost] = cluster.members;
    const at = ["--url", left.url];
    expect(await write(left.url, "before")).toBe(200);
    await Promise.all(lost.map(({ process }) => process.killHard()));
    await until("the plan", async () => (await fetch(`${left.url}/v1/cluster/recovery`)).ok);
    const { clusterId } = await json(`${left.url}/v1/cluster/recovery`);
    const accept = ["--accept-loss", "--cluster-id", clusterId];
    expect(await run("cluster", "recover", ...at, ...accept)).toMatchObject({ code: 0 });
    await cluster.add("--replace", "2");
    expect(await run("cluster", "remove", "3", "--force", ...at)).toMatchObject({ code: 0 });

    // For some seconds a removed node is still called.
    await until("its last call", async () => {
      const metrics = await (await fetch(`${left.url}/metrics`)).text();
      return /^rivulet_peers(\{.*\})? 1$/m.test(metrics);
    });
    for (const why of await Promise.all(lost.map((one) => cluster.lastWords(one))))
      expect(why).toContain(
        "was removed from its cluster, or replaced (node 1 says so). Keep this folder",
      );
  },
  180_000,
);

test.concurrent(
  "the first of two nodes does not start with older metadata than the other has, and says how to go on",
  async () => {
    await using cluster = new ClusterProcesses();
    const first = await cluster.add();
    const second = await cluster.add();
    const copy = cluster.folder("copy");
    await first.process.stop();
    cpSync(first.data, copy, { recursive: true });
    await cluster.restart(first);
    expect(await write(first.url, "since the copy")).toBe(200);
    await until("both copies", async () => (await values(second.url)) === "since the copy");
    await first.process.stop();
    rmSync(first.data, { recursive: true });
    cpSync(copy, first.data, { recursive: true });
    const why = await cluster.restart(first).catch((error: unknown) => String(error));
    expect(why).toMatch(/the metadata here ends at entry \d+, and node 2 has \d+/);

    const at = ["--url", second.url];
    await until("the plan", async () => (await run("cluster", "recover", ...at)).code === 0);
    const { clusterId } = (await json(`${second.url}/v1/cluster/recovery`)) as unknown as {
      readonly clusterId: string;
    };
    const accept = ["--accept-loss", "--cluster-id", clusterId];
    expect(await run("cluster", "recover", ...at, ...accept)).toMatchObject({ code: 0 });
    await cluster.restart(first);
    await until("its return", async () => (await values(first.url)) === "since the copy");
  },
  180_000,
);
