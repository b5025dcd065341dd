// A flipped bit in the only replica of the node's own tables, and the way out, on a real node.

import { expect, setDefaultTimeout, test } from "bun:test";
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { isSoleTable } from "../../src/broker/internal-shapes.ts";
import type { TopicState } from "../../src/cluster/topic-state.ts";
import { tables } from "../../src/node/table-loss.ts";
import { systemWorld } from "../../src/world.ts";
import { runArgs } from "../cli/memory-terminal.ts";
import { startNodeProcess } from "../durability/node-process.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import { ClusterProcesses, until, untilThreeVoters } from "./cluster-processes.ts";

setDefaultTimeout(120_000);

const streams = "/compat/durable-streams/v1/stream";
const cleaning = ["log.cleaner.backoff.ms=20", "log.cleaner.min.cleanable.ratio=0"].flatMap(
  (one) => ["--config", one],
);

function flip(data: string, markers: readonly string[]): void {
  for (const entry of readdirSync(join(data, "journal"), {
    recursive: true,
    withFileTypes: true,
  })) {
    if (!entry.isFile()) continue;
    const file = join(entry.parentPath, entry.name);
    const bytes = readFileSync(file);
    for (const marker of markers) while (bytes.includes(marker)) bytes[bytes.indexOf(marker)] ^= 1;
    writeFileSync(file, bytes);
  }
}

async function startSite(always: readonly string[] = []) {
  const root = mkdtempSync(join(tmpdir(), "table-loss-"));
  const data = join(root, "data");
  const start = (args: readonly string[]) =>
    startNodeProcess({ data, args: ["--push-allow", "127.0.0.1", ...always, ...args] });
  let node = await start([]);
  const send = async (line: string, body?: unknown, more = {}) => {
    const [method, path] = line.split(" ");
    const headers = { "content-type": "application/json", ...more };
    const answer = await fetch(node.url + path, { method, headers, body: JSON.stringify(body) });
    return `${answer.status} ${await answer.text()}`;
  };
  const run = async (...words: string[]) => {
    const { code, out, err } = await runArgs(words, { env: { RIVULET_URL: node.url } });
    return `${code} ${out}${err}`;
  };
  return {
    send,
    run,
    url: () => node.url,
    file: join(root, "file"),
    backUp: () => run("backup", join(root, "backup")),
    kill: () => node.killHard(),
    output: () => node.output(),
    restart: async (args: readonly string[] = [], flipped: readonly string[] = []) => {
      await node.stop();
      flip(data, flipped);
      node = await start(args);
    },
    async [Symbol.asyncDispose]() {
      await node.killHard();
      rmSync(root, { recursive: true });
    },
  };
}

type Site = Awaited<ReturnType<typeof startSite>>;

const register = ({ send }: Site, name: string) =>
  send(`POST /compat/registry/subjects/subject-${name}/versions`, {
    schema: JSON.stringify({ type: "fixed", name, size: 1 }),
  });

async function useAll(site: Site, name: string): Promise<string[]> {
  const { send, run } = site;
  const push = { topics: ["orders"], url: "http://127.0.0.1:9/", group: name };
  return [
    await send(`PUT ${streams}/${name}`, [name]),
    await send("POST /compat/s2/v1/basins", { basin: `basin-${name}` }),
    await send(`PUT /v1/subscriptions/push-${name}`, push),
    await send("POST /compat/rest-proxy/consumers/readers", { name: `reader-${name}` }),
    await run("sql", "-e", `CREATE TYPE ${name} AS STRUCT<\`field-${name}\` INT>;`),
    await register(site, name),
  ];
}

async function expectAllWork(site: Site, name: string): Promise<void> {
  for (const answer of await useAll(site, name)) expect(answer).toMatch(/^(0|20\d) /);
}

async function compactAll({ restart, send }: Site): Promise<void> {
  await restart(cleaning);
  const passes = async () =>
    /^rivulet_compaction_passes\S* (\d+)/m.exec(await send("GET /metrics"));
  await until("six passes", async () => Number((await passes())?.[1]) >= 6, 30_000);
}

test.each(["fresh", "compacted", "a member's"])(
  "--accept-loss gives up %s damaged rows",
  async (kind) => {
    await using site = await startSite(
      kind === "a member's" ? ["--peer", `127.0.0.1:${await sparePort()}`] : [],
    );
    await site.run("topics", "create", "orders");
    await expectAllWork(site, "lost");
    const exported = (await site.run("schema", "export")).slice("0 ".length);
    writeFileSync(site.file, exported);
    if (kind === "compacted") await compactAll(site).then(() => site.restart());
    await site.send(`PUT ${streams}/kept`, ["kept"]);
    const markers = ["stream/", "basin-", "push-", "reader-", "field-", "subject-"];
    await site.restart(
      [],
      markers.map((one) => `${one}lost`),
    );
    for (const answer of [...(await useAll(site, "refused")), await site.backUp()])
      expect(answer).toContain("--accept-loss");

    await site.restart(["--accept-loss"]);
    for (const table of [
      "durable_streams",
      "s2",
      "subscriptions",
      "consumer_instances",
      "jobs",
      "schemas",
    ])
      expect(site.output()).toMatch(
        new RegExp(`rows of a table are given up.*_${table}.*fromOffset`),
      );
    expect(await site.send(`GET ${streams}/kept`)).toBe('200 ["kept"]');
    expect(await site.run("status")).toMatch(/known damage +0\n/);

    await site.kill();
    await site.restart();
    expect(await site.send("GET /readyz")).not.toContain("damage");
    expect(await site.backUp()).toStartWith("0 ");
    expect(await register(site, "first")).toContain("read-only");
    expect(await site.run("schema", "mode", "--to", "READWRITE")).toStartWith("0 ");
    expect(await register(site, "first")).toContain('"id":1073741825');
    expect(await site.run("schema", "import", site.file)).toStartWith("0 ");
    expect(await site.send("GET /compat/registry/schemas/ids/1")).toContain("lost");
    await expectAllWork(site, "later");
    await compactAll(site);
    await site.restart(["--accept-loss"]);
    expect(site.output()).not.toContain("given up");
    await expectAllWork(site, "last");
    expect(await site.send("GET /v1/topics/lost/records")).toMatch(/^200 .*"offset":0/);
  },
);

test("a lost fork does not cost its deleted source's topic, nor does a fork read another source", async () => {
  await using site = await startSite();
  const { send } = site;
  for (const [source, fork] of [
    ["source", "lost-fork"],
    ["lost-source", "fork"],
  ]) {
    await send(`PUT ${streams}/${source}`, [1]);
    const from = { "stream-forked-from": `${streams}/${source}` };
    expect(await send(`PUT ${streams}/${fork}`, undefined, from)).toStartWith("201");
  }
  await send(`DELETE ${streams}/source`);
  await site.restart(["--accept-loss"], ["stream/lost"]);
  expect(await send(`GET ${streams}/source`)).toStartWith("404");
  expect(await send("GET /v1/topics/source")).toStartWith("200");
  await send("DELETE /v1/topics/lost-source");
  expect(await send(`PUT ${streams}/lost-source`, [2])).toStartWith("201");
  expect(await send(`GET ${streams}/fork`)).toStartWith("404");
});

test("no new id is a lost one that was imported, or of a context that is lost whole", async () => {
  await using site = await startSite();
  const post = (subject: string, body: object) =>
    site.send(`POST /compat/registry/subjects/${subject}/versions`, body);
  const setMode = async (mode: string) => {
    for (const scope of ["", "/:.eu:"])
      await site.send(`PUT /compat/registry/mode${scope}`, { mode });
  };
  await setMode("IMPORT");
  expect(await post("subject-lost", { schema: '"int"', id: 1_000_001 })).toStartWith("200");
  expect(await post(":.eu:subject-lost", { schema: '"int"', id: 1 })).toStartWith("200");
  for (const id of [2 ** 30 + 1, 2 ** 30 + 1_000_001]) {
    await site.restart(["--accept-loss"], ["subject-lost"]);
    await setMode("READWRITE");
    for (const subject of ["subject-lost", ":.eu:subject-lost"])
      expect(await post(subject, { schema: '"long"' })).toContain(`"id":${id},`);
  }
});

test("added replicas that go on without a schema do not give its id again", async () => {
  await using site = await startSite(["--peer", `127.0.0.1:${await sparePort()}`]);
  await register(site, "kept");
  expect(await register(site, "lost")).toContain('"id":2,');
  await site.restart([], ["subject-lost"]);
  await using others = new ClusterProcesses();
  await others.add("--join", site.url());
  await others.add();
  const change = () => site.send("PUT /compat/registry/config", { compatibility: "NONE" });
  await until("the registry", async () => (await change()).startsWith("200"), 60_000);
  expect(await register(site, "next")).toContain('"id":3,');
  // Compaction takes the trace of the loss, so the first change has noted it.
  expect(await site.send("GET /v1/topics/_schemas/records")).toMatch(/maxId\W+2\b/);
});

test("one of three nodes, which may not start with --accept-loss, is told a way that works", async () => {
  await using site = await startSite(["--peer", `127.0.0.1:${await sparePort()}`]);
  await site.send("POST /v1/topics", { name: "_schemas", partitions: 1, replicationFactor: 1 });
  await site.run("schema", "take-over");
  await register(site, "lost");
  await using others = new ClusterProcesses();
  await others.add("--join", site.url());
  await others.add();
  await untilThreeVoters(site.url());
  await site.restart([], ["subject-lost"]);
  expect(await register(site, "next")).toContain("rivulet cluster drain");
  expect(await site.run("cluster", "drain", "1")).toStartWith("0 ");
  expect(await register(site, "next")).toContain('"id":2,');
});

const expired = { path: "a", state: "live", ttlSeconds: 10, deadline: 0, fork: null };

test.each([
  [
    "a TTL begins anew",
    "__durable_streams",
    "stream/a",
    expired,
    { key: "stream/a", value: JSON.stringify({ ...expired, deadline: 11_005 }) },
  ],
  ["subscriptions have a seed", "__durable_streams", "subscription/a", {}, { key: "key" }],
  ["no old deletion goes on", "__s2", "a", { name: "a", deletedAt: 1 }, { key: "a", value: null }],
])("after a loss %s", (_, topic, key, row, wanted) => {
  const table = tables[topic]!();
  table.apply({ key, value: JSON.stringify(row), offset: 0 });
  expect(table.precautions({ ...systemWorld, now: () => 5 })).toMatchObject([wanted]);
});

test("an old row that comes back may make two streams each other's fork: both go", () => {
  const table = tables["__durable_streams"]!();
  for (const [offset, [path, source]] of ["ab", "ba"].entries()) {
    const value = JSON.stringify({ ...expired, path, fork: { source } });
    table.apply({ key: `stream/${path}`, value, offset });
  }
  expect(table.precautions(systemWorld)).toMatchObject([{ value: null }, { value: null }]);
});

test("a table that moves is not given up: the replica that leaves may have its rows", () => {
  const areSole = [[], [{ nodeId: 2 }]].map((removing) =>
    isSoleTable({
      name: "__jobs",
      assignments: [[{ nodeId: 1 }]],
      moves: new Map([[0, { removing }]]),
    } as unknown as TopicState),
  );
  expect(areSole).toEqual([true, false]);
});
