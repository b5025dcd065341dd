// What signals mean to a node: SIGTERM means stop, also before it is ready; SIGHUP only at a terminal.

import { expect, test } from "bun:test";
import { spawn } from "node:child_process";
import { mkdtemp, rm, writeFile } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { encodeIdentity, openIdentity } from "../../src/node/data-folder.ts";
import type { Log } from "../../src/node/logs.ts";
import { stopInOrder } from "../../src/node/process.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { startNodeProcess } from "../durability/node-process.ts";

const main = join(import.meta.dirname, "..", "..", "src", "main.ts");

test("a start that waits for a leader that never comes ends on SIGTERM", async () => {
  const data = await mkdtemp(join(tmpdir(), "rivulet-interrupted-"));
  try {
    await using node = await startNodeProcess({ data });
    await node.stop();
    // Another node's identity over this journal: nobody whom it knows can lead.
    const foreign = encodeIdentity({ ...openIdentity(data), nodeId: 2 });
    await writeFile(join(data, "identity.json"), foreign);
    const child = spawn(process.execPath, [main, "start", "--data", data, "--http", "127.0.0.1:0"]);
    const ended = new Promise<number | null>((resolve) => child.once("exit", resolve));
    // Sent until it is heard: before the handler is there it ends the process as well.
    const nag = setInterval(() => child.kill("SIGTERM"), 400);
    const patience = setTimeout(() => child.kill("SIGKILL"), 5_000);
    const code = await ended;
    clearInterval(nag);
    clearTimeout(patience);
    expect(child.signalCode).not.toBe("SIGKILL");
    expect(code === null || code < 2).toBe(true);
  } finally {
    await rm(data, { recursive: true, force: true });
  }
}, 20_000);

test("a node without a terminal, as under nohup, outlives SIGHUP", async () => {
  const data = await mkdtemp(join(tmpdir(), "rivulet-nohup-"));
  try {
    await using node = await startNodeProcess({ data });
    process.kill(node.pid, "SIGHUP");
    expect((await fetch(`${node.url}/readyz`)).status).toBe(200);
    expect(await node.stop()).toBe(0);
    expect(node.output()).not.toContain("SIGHUP");
  } finally {
    await rm(data, { recursive: true, force: true });
  }
}, 20_000);

test("a stop that waits for a hanging disk says so once, and ends when the disk answers", async () => {
  const cluster = await BrokerCluster.of(1);
  const { world } = cluster;
  const { broker, diskMs } = cluster.node(1);
  diskMs.append = 20_000;
  void broker.topics.create({ name: "t", partitions: 1 });
  await world.run(100);
  diskMs.append = 1;
  const said: string[] = [];
  const log: Log = { level: "info", write: (_, message) => void said.push(message) };
  const node = { broker, stop: () => broker.close() };
  await cluster.until(stopInOrder(node, { world, log, why: "SIGTERM", graceMs: 0 }), 60_000);
  expect(said).toEqual(["Stopping", "The stop waits for a disk that hangs", "Stopped"]);
}, 20_000);
