import { expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import { tmpdir } from "node:os";
import { join, relative } from "node:path";
import { serve } from "../../edge/serve.ts";
import { kafkaPortTaken } from "../../src/cli/kafka-options.ts";
import { Fault } from "../../src/errors.ts";
import { createMemoryStore } from "../../src/journal/memory-store.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import { startNode } from "../../src/node/node.ts";
import { WireClient } from "../kafka/wire-client.ts";

const inMemory = () => ({
  storage: { memory: createMemoryStore() },
  http: { host: "127.0.0.1", port: 0, loopback: true },
  version: "0.0.0",
});

/** Starts and stops a node for which nobody chose a Kafka port, and tells the one that it had. */
async function portOfStart(dir: string, usual: number): Promise<number> {
  const node = await startNode({
    storage: { dir },
    http: { host: "127.0.0.1", port: 0, loopback: true },
    kafka: { listen: { host: "127.0.0.1", port: usual }, advertise: null, isMovable: true },
    version: "0.0.0",
  });
  if ("heldBy" in node) throw new Error("The folder is held");
  await node.stop({ graceMs: 0 });
  return Number(node.kafka?.split(":")[1]);
}

test("a node does not leave its known port to another that speaks Kafka", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-port-"));
  const known = await portOfStart(dir, await sparePort());
  const other = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => other.listen(known, "127.0.0.1", resolve));
  expect(await portOfStart(dir, known)).toBeGreaterThan(known);
  await new Promise((resolve) => other.close(resolve));

  const kafka = { listen: { host: "127.0.0.1", port: known }, advertise: null, isMovable: false };
  const holder = await startNode({ ...inMemory(), kafka });
  const fault: unknown = await portOfStart(dir, known).catch((thrown: unknown) => thrown);
  expect(fault).toMatchObject({ members: { port: "kafka", isKnown: true } });
  expect(String(await kafkaPortTaken(kafka, fault))).toContain("would write into the other's log");
  if (!("heldBy" in holder)) await holder.stop({ graceMs: 0 });
  expect(await portOfStart(dir, known)).toBe(known);
  rmSync(dir, { recursive: true });
}, 20_000);

test("a failure to listen that has no code is told in the runtime's words", async () => {
  const listen = { host: "127.0.0.1", port: 9092 };
  const parts = { cause: new Error("Failed to listen"), members: { port: "kafka", listen } };
  const fault = new Fault("unknown_server_error", "", parts);
  const told = await kafkaPortTaken({ listen, advertise: null, isMovable: false }, fault);
  expect(told?.message).toMatch(/9092: Failed to listen.*ulimit -n/);
});

test("a node keeps the Kafka port that it found at its first start", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-port-"));
  const usual = await sparePort();
  const other = createServer((socket) => socket.destroy());
  await new Promise<void>((resolve) => other.listen(usual, "127.0.0.1", resolve));
  const first = await portOfStart(dir, usual);
  await new Promise((resolve) => other.close(resolve));
  expect(first).toBeGreaterThan(usual);
  expect(await portOfStart(dir, usual)).toBe(first);

  writeFileSync(join(dir, "kafka-port.json"), "[");
  expect(await portOfStart(dir, usual)).toBe(usual);
  rmSync(dir, { recursive: true });
});

test("a member whose Kafka port is taken during its start tells the cluster the one that it has", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-port-"));
  const [host, usual] = ["127.0.0.1", await sparePort()];
  const other = createServer((socket) => socket.destroy());
  const listen = { host, port: await sparePort(), loopback: true };
  const unset = { advertisePeer: null, advertiseHttp: null, region: null, secret: null, tls: null };
  const node = await startNode({
    ...inMemory(),
    storage: { dir },
    http: { ...listen, port: await sparePort() },
    peer: { listen, join: [], ...unset },
    kafka: { listen: { host, port: usual }, advertise: null, isMovable: true },
    // The HTTP port is bound after the Kafka port was chosen, and before that is bound.
    async serve(options) {
      if (!other.listening) await new Promise<void>((done) => other.listen(usual, host, done));
      return await serve(options);
    },
  });
  if ("heldBy" in node) throw new Error("The folder is held");
  const told = node.broker.cluster.nodes().map(({ kafka }) => kafka);
  await node.stop({ graceMs: 0 });
  other.close();
  rmSync(dir, { recursive: true });
  expect(node.kafka).not.toBe(`${host}:${usual}`);
  expect(told).toEqual([node.kafka]);
}, 30_000);

test("DescribeLogDirs tells the data folder by its absolute path", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-port-"));
  const kafka = { listen: { host: "127.0.0.1", port: 0 }, advertise: null, isMovable: false };
  const node = await startNode({ ...inMemory(), storage: { dir: relative(".", dir) }, kafka });
  if ("heldBy" in node) throw new Error("The folder is held");
  await using client = await WireClient.connect(node.kafka!);
  const answer = await client.ask({ name: "DescribeLogDirs", version: 4, body: { topics: [] } });
  await node.stop({ graceMs: 0 });
  rmSync(dir, { recursive: true });
  expect(answer).toMatchObject({ results: [{ logDir: dir }] });
});
