// Jobs among real processes that are killed, stopped and starved: `bun test/connect/run.ts processes`.

import { expect, test } from "bun:test";
import { readFileSync, writeFileSync } from "node:fs";
import { connect } from "../../edge/client/client.ts";
import { startNodeProcess } from "../durability/node-process.ts";
import { ClusterProcesses, untilThreeVoters } from "../node/cluster-processes.ts";
import { onDeno, SecureMember } from "../tls/secure-cluster.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import { connectAt, eventually, plugins, scratchFolder } from "./rest.ts";

const counter = (topic: string, more = {}) => {
  return { "connector.class": "counter", topic, until: 1e9, "pause.ms": 5, ...more };
};

async function numbersOf(url: string, topic: string) {
  const all: { part: number; n: number }[] = [];
  let page = await connect(url).read(topic, { maxRecords: 10_000 });
  for (; ; page = await connect(url).read(topic, { from: { cursor: page.cursor } })) {
    all.push(...page.records.map((record) => record.json<{ part: number; n: number }>()));
    if (page.records.length < 500) return all;
  }
}

const countOf = (all: { part: number }[], of: number) =>
  all.filter(({ part }) => part === of).length;

function expectDense(all: readonly { part: number; n: number }[]): void {
  for (const own of Map.groupBy(all, ({ part }) => part).values())
    expect(own.findIndex(({ n }, at) => n !== at)).toBe(-1);
}

/** Of the process in which task 0 runs now. */
async function pidOf(url: string, name: string): Promise<number> {
  const look = async () => {
    const { items = [] } = (await connectAt(url).ask(`GET /v1/connectors/${name}/logs`)).json;
    const own = (items as { task: number; message: string }[]).filter(({ task }) => task === 0);
    return Number(own.flatMap(({ message }) => /^Process (\d+)/.exec(message)?.[1] ?? []).at(-1));
  };
  return await eventually(look, isAlive);
}

function isAlive(pid: number): boolean {
  try {
    return !readFileSync(`/proc/${pid}/stat`, "utf8").includes(") Z");
  } catch {
    return false;
  }
}

test("each number is in the log once and reaches the sink, whichever process dies or sleeps", async () => {
  using files = scratchFolder();
  await using cluster = new ClusterProcesses();
  const flags = ["--plugins", plugins, "--files", files.path];
  for (let n = 0; n < 3; n += 1) await cluster.add(...flags);
  const { members } = cluster;
  await untilThreeVoters(members[0].url);
  await connectAt(members[0].url).put("n", counter("n", { parts: 4, "tasks.max": 2 }));
  await connectAt(members[1].url).put("out", {
    "connector.class": "file-sink",
    topics: "n",
    file: "out",
  });
  const advances = async (url: string): Promise<void> => {
    const look = () => numbersOf(url, "n").catch(() => []);
    const before = await eventually(look, ({ length }) => length > 0);
    await eventually(look, (now) =>
      [0, 1].every((part) => countOf(now, part) > countOf(before, part) + 50),
    );
  };
  await advances(members[0].url);
  let witness = members[0].url;
  for (const fault of ["kill child", "kill node", "stop both", "stop node", "end node"]) {
    const pid = await pidOf(witness, "n");
    const parent = Number(/^PPid:\s*(\d+)/m.exec(readFileSync(`/proc/${pid}/status`, "utf8"))?.[1]);
    const owner = members.find((one) => one.process.pid === parent)!;
    witness = members.find((one) => one !== owner)!.url;
    const stopped = { "stop both": [pid, parent], "stop node": [parent] }[fault] ?? [];
    const began = performance.now();
    if (fault === "kill child") process.kill(pid, "SIGKILL");
    if (fault === "kill node") await owner.process.killHard();
    if (fault === "end node") expect(await owner.process.stop()).toBe(0);
    for (const one of stopped) process.kill(one, "SIGSTOP");
    try {
      await advances(witness);
    } finally {
      for (const one of stopped) process.kill(one, "SIGCONT");
    }
    console.log(`${fault}: going on after ${Math.round(performance.now() - began)} ms`);
    if (fault === "kill node" || fault === "end node") {
      expect(isAlive(pid)).toBe(false);
      await cluster.restart(owner, ...flags);
    }
    await advances(witness);
  }
  const { ask, task } = connectAt(witness);
  await ask("PUT /connectors/n/stop");
  await task("n", ({ state }) => state === "stopped");
  const all = await numbersOf(witness, "n");
  expectDense(all);
  const missing = async () => {
    const lines = new Set(await files.lines("out", 1));
    return all.filter((one) => !lines.has(JSON.stringify(one)));
  };
  await eventually(missing, ({ length }) => length === 0);
});

test("a task that crashes, hoards or spins is told of, and its neighbour goes on", async () => {
  using data = scratchFolder();
  const args = ["--plugins", plugins, "--job-memory", "350"];
  await using node = await startNodeProcess({ data: data.path, args });
  const { put, task } = connectAt(node.url);
  await put("good", counter("good"));
  const told = { crash: "ended with SIGKILL", hoard: "--job-memory", spin: "busy for 30 s" };
  for (const [trouble, words] of Object.entries(told)) {
    await put("bad", counter("bad", { trouble }));
    await task("bad", ({ trace }) => trace?.includes(words) === true);
    if (trouble !== "crash") continue;
    await task("bad", ({ state }) => state === "failed");
    await task("good", ({ state }) => state === "running");
  }
  const { length } = await numbersOf(node.url, "good");
  expectDense(
    await eventually(
      () => numbersOf(node.url, "good"),
      (now) => now.length > length,
    ),
  );
});

test("a query that cannot be broken off is named, and takes its neighbour down only once", async () => {
  using data = scratchFolder();
  using files = scratchFolder();
  writeFileSync(`${files.path}/empty.db`, "");
  const args = ["--plugins", plugins, "--files", files.path];
  await using node = await startNodeProcess({ data: data.path, args });
  const { ask, put, task } = connectAt(node.url);
  await put("good", counter("good", { "pause.ms": 500 }));
  await put("bad", {
    "connector.class": "sql-source",
    "connection.url": "jdbc:sqlite:empty.db",
    mode: "bulk",
    "topic.prefix": "never",
    query: "WITH RECURSIVE c(x) AS (SELECT 1 UNION ALL SELECT x + 1 FROM c) SELECT max(x) FROM c",
  });
  expect((await task("bad", ({ trace }) => trace !== null)).trace).toContain("its query");
  await task("bad", ({ state }) => state === "running");
  const pid = await pidOf(node.url, "good");
  await ask("PUT /connectors/bad/stop");
  await task("bad", ({ state }) => state === "stopped");
  expect(isAlive(pid)).toBe(true);
});

test("on Deno, with a port of its own", async () => {
  using data = scratchFolder();
  const own = `127.0.0.1:${await sparePort()}`;
  const args = ["--plugins", plugins, "--files", `${data.path}/files`, "--connect", own];
  await using node = await startNodeProcess({ data: `${data.path}/data`, args, command: onDeno });
  await connectAt(node.url).put("n", counter("n"));
  await connectAt(node.url).put("out", {
    "connector.class": "file-sink",
    topics: "n",
    file: "out",
  });
  await connectAt(node.url).put("in", {
    "connector.class": "file-source",
    topic: "copy",
    file: "out",
  });
  await connectAt(node.url).task("in", ({ report }) => Number(report["records"]) > 0);
  expect(await (await fetch(`http://${own}/connectors`)).json()).toEqual(["in", "n", "out"]);
  const pid = await pidOf(node.url, "n");
  await node.killHard();
  await eventually(
    () => isAlive(pid),
    (lives) => !lives,
  );
});

test("under --secure", async () => {
  await using node = new SecureMember();
  await node.start(`--secure --plugins ${plugins}`);
  await node.cli("connect create n --set connector.class=counter --set topic=n");
  await eventually(
    () => node.cli("connect offsets n"),
    (out) => out.includes('{"next":3}'),
  );
});
