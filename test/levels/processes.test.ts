// A rolling upgrade of real nodes under load: each forward, back and forward again, and no error at the client.

import { expect, test } from "bun:test";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { thisProgram, type Program } from "../../src/levels.ts";
import { readTopic } from "../../src/testing/records.ts";
import { json, threeNodes, until, type ClusterProcesses } from "../node/cluster-processes.ts";
import type { Edit } from "./edited-source.ts";
import { newer, older } from "./programs.ts";

const root = join(import.meta.dir, "..", "..");
const preload = join(import.meta.dir, "edited-source.ts");
const main = join(root, "src", "main.ts");

/** The same sources with another table of levels. */
function build(program: Program): ClusterProcesses["program"] {
  const own = "export const thisProgram: Program = ";
  const find = `${own}{ levels: [${thisProgram.levels.join(", ")}] }`;
  const edit: Edit = { file: "src/levels.ts", find, replace: own + JSON.stringify(program) };
  return {
    command: [process.execPath, "--preload", preload, main],
    env: { EDIT: JSON.stringify(edit) },
  };
}

interface Cluster {
  readonly level: {
    readonly level: number;
    readonly next: number | null;
    readonly missing: readonly number[];
  };
  readonly nodes: readonly { readonly levels: readonly number[] }[];
}
const clusterOf = async (url: string): Promise<Cluster> =>
  (await json(`${url}/v1/cluster`)) as unknown as Cluster;

const levelTo = (url: string, body: object): Promise<Response> =>
  fetch(`${url}/v1/cluster/level`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify(body),
  });

/** Writes, reads back and makes a topic now and then, until it is told to stop. */
async function work(urls: readonly string[], state: { over: boolean }): Promise<number> {
  const client = connect(urls);
  let n = 0;
  while (!state.over) {
    await client.send("orders", { value: String(n) });
    n += 1;
    if (n % 25 === 0) await client.admin.ensureTopic(`t${n}`);
  }
  return n;
}

test.concurrent(
  "three nodes go forward, back and forward under load without an error at the client",
  async () => {
    await using cluster = await threeNodes(build(older));
    const urls = cluster.members.map(({ url }) => url);
    await connect(urls).admin.createTopic("orders", { partitions: 1 });
    const state = { over: false };
    const written = work(urls, state);
    written.catch(() => undefined);
    for (const program of [newer, older, newer])
      for (const member of cluster.members) {
        await member.process.stop();
        cluster.program = build(program);
        await cluster.restart(member);
      }
    await until("every node to tell what it can do", async () =>
      (await clusterOf(urls[1])).nodes.every(({ levels }) => levels[1] === 3),
    );
    expect((await clusterOf(urls[1])).level).toMatchObject({ level: 2, next: 3 });
    expect((await levelTo(urls[2], { action: "finish" })).status).toBe(200);
    await until("the new level everywhere", async () => {
      const levels = await Promise.all(urls.map(clusterOf));
      return levels.every(({ level }) => level.level === 3);
    });
    state.over = true;
    const count = await written;
    const records = await readTopic(urls[0], "orders", { enough: () => false, waitMsMax: 0 });
    expect(records.map(({ value }) => value)).toEqual(
      Array.from({ length: count }, (_, i) => String(i)),
    );

    // From now on the older program refuses to start, and says what is wanted.
    const [, , last] = cluster.members;
    await last.process.stop();
    cluster.program = build(older);
    const refusal = await cluster.restart(last).catch(String);
    expect(refusal).toContain("or newer is wanted");
  },
  300_000,
);

for (const wasDown of [false, true])
  test.concurrent(
    `a node that is left behind ${wasDown ? "while it was down " : ""}says so, takes no part, and serves what it has`,
    async () => {
      await using cluster = await threeNodes(build(older));
      const [first, second, third] = cluster.members;
      await connect(first.url).admin.createTopic("orders", { partitions: 1 });
      await connect(first.url).send("orders", { value: "before" });
      const values = async (): Promise<readonly string[]> => {
        const headers = { "rivulet-consistency": "local" };
        const { records } = await json(`${third.url}/v1/topics/orders/records`, { headers });
        return records.map(({ value }) => value);
      };
      await until("the third to have it", async () => (await values()).length === 1);
      if (wasDown) await third.process.stop();
      cluster.program = build(newer);
      for (const member of [first, second]) {
        await member.process.stop();
        await cluster.restart(member);
      }
      await until("both to tell what they can do", async () => {
        const { level } = await clusterOf(first.url);
        return level.next === 3 && level.missing.length === 1;
      });
      const { missing } = (await clusterOf(first.url)).level;
      const refused = await levelTo(first.url, { action: "finish" });
      expect(await refused.json()).toMatchObject({ status: 409, nodes: missing });
      const raised = await levelTo(first.url, { action: "finish", without: missing });
      expect(raised.status).toBe(200);

      if (wasDown) {
        cluster.program = { ...build(older), until: "/livez" };
        await cluster.restart(third);
      }
      await until("it to say so", async () =>
        String((await json(`${third.url}/readyz`)).reason).includes("or newer is wanted"),
      );
      await connect([first.url, second.url]).send("orders", { value: "after" });
      expect(await values()).toEqual(["before"]);

      await third.process.stop();
      cluster.program = build(newer);
      await cluster.restart(third);
      await until("it to have everything", async () => (await values()).length === 2);
    },
    300_000,
  );
