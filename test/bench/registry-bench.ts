// The schema registry of one real node: registrations and reads by id for a second of its CPU, and what many schemas cost
// at the first request after a start.
//
//   bun test/bench/registry-bench.ts [--smoke]

import assert from "node:assert/strict";
import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startNodeProcess } from "../durability/node-process.ts";
import { recordOf, registryAt } from "../registry/client.ts";
import { load, requestBytes } from "./http-load.ts";
import { usageOf } from "./process-usage.ts";

const [subjects, stored, readMs] = process.argv.includes("--smoke")
  ? [10, 1_000, 100]
  : [2_000, 100_000, 3_000];
const data = mkdtempSync(join(tmpdir(), "rivulet-registry-"));
let node = await startNodeProcess({ data });
try {
  await registerAll([]);
  const registering = await costOf(() => registerAll(["note"]));
  console.log(
    `register beside one earlier version: ${Math.round(subjects / registering.cpu)} a CPU second`,
  );
  await read(16);
  const reading = await costOf(() => read(16));
  const latencies = (await read(1)).latencyMs.toSorted((a, b) => a - b);
  const p50 = latencies[latencies.length >> 1].toFixed(3);
  console.log(
    `read by id: ${Math.round(reading.result.answered / reading.cpu)} a CPU second, p50 ${p50} ms`,
  );
  await fill();
  await node.stop();
  node = await startNodeProcess({ data });
  const { cpu, ms, mb } = await costOf(() => ask(`GET /compat/registry/schemas/ids/${stored}`));
  console.log(
    `first read of ${stored} schemas: ${Math.round(ms)} ms, ${cpu.toFixed(2)} CPU s, ${Math.round(mb)} MB more`,
  );
} finally {
  await node.stop();
  rmSync(data, { recursive: true });
}

async function ask(line: string, body?: object): Promise<void> {
  const { status, text } = await registryAt(node.url, { "content-type": "application/json" })(
    line,
    body,
  );
  assert.equal(status, 200, text);
}

async function registerAll(more: readonly string[]): Promise<void> {
  for (let i = 0; i < subjects; i += 1)
    await ask(`POST /compat/registry/subjects/s${i}/versions`, {
      schema: recordOf("id", `f${i}`, ...more),
    });
}

async function read(connections: number) {
  const { url } = node;
  const path = "/compat/registry/schemas/ids/1";
  const request = requestBytes({
    url,
    method: "GET",
    path,
    contentType: "application/json",
    body: new Uint8Array(),
  });
  const result = await load({ url, connections, ms: readMs, request: () => request });
  assert.deepEqual(result.refused, {});
  return result;
}

/** As another registry would, but in batches. */
async function fill(): Promise<void> {
  await ask("POST /compat/registry/take-over", { writer: "external" });
  for (let first = 2 * subjects + 1; first <= stored; first += 1_000) {
    const records = Array.from({ length: 1_000 }, (_, i) => {
      const id = first + i;
      const place = { subject: `many-${Math.floor(id / 5)}`, version: 1 + (id % 5) };
      const value = JSON.stringify({
        ...place,
        id,
        schema: recordOf("id", "note", `g${id}`),
        deleted: false,
      });
      return { key: JSON.stringify({ keytype: "SCHEMA", ...place, magic: 1 }), value };
    });
    await ask("POST /v1/topics/_schemas/records", { records });
  }
}

async function costOf<T>(work: () => Promise<T>) {
  const [before, began] = [usageOf(node.pid), performance.now()];
  const result = await work();
  const after = usageOf(node.pid);
  const grown = (what: "cpuSeconds" | "rssMb") => (after?.[what] ?? NaN) - (before?.[what] ?? NaN);
  return { result, ms: performance.now() - began, cpu: grown("cpuSeconds"), mb: grown("rssMb") };
}
