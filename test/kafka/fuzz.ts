// bun test/kafka/fuzz.ts [--seconds 60] [--seed N]
//
// A real node, one honest client, and callers who send its Kafka port whatever there is: requests of every API and version with
// any values, captured frames with bytes changed, cut or with lengths that lie, batches likewise, other protocols, noise.
//
// Promise: ends with 1 when the honest client was refused, answered wrongly or kept waiting for long, when the node ended, took
// more than `rssMbMax`, or met something that its code does not expect (which it logs as an error). A seed gives the same
// requests again, though not in the same order.

import { Buffer } from "node:buffer";
import { mkdtempSync, rmSync } from "node:fs";
import { connect } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import * as fc from "fast-check";
import { apis } from "../../src/kafka/api-table.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import { usageOf } from "../bench/process-usage.ts";
import { startNodeProcess } from "../durability/node-process.ts";
import { batchOf } from "../partition/batches.ts";
import { valuesOf } from "../schema/naive-codec.ts";
import frames from "./frames.json";
import { framed, requestBytes, WireClient } from "./wire-client.ts";

const { values } = parseArgs({
  options: { seconds: { type: "string", default: "60" }, seed: { type: "string" } },
});
const seed = Number(values.seed ?? Date.now() % 1_000_000);
const endsAt = performance.now() + Number(values.seconds) * 1_000;
const callers = 40;
const rssMbMax = 500;
const waitMsMax = 15_000;
/** A caller that is not answered leaves. */
const patienceMs = 200;

const names = fc.constantFrom("a", "b", "", "__consumer_offsets", "a b");
const captured = frames
  .filter(({ side }) => side === "request")
  .map(({ hex }) => Buffer.from(hex, "hex"));

const asked = fc
  .constantFrom(...apis)
  .chain((api) =>
    fc
      .integer({ min: api.versions[0], max: api.versions[1] })
      .chain((version) =>
        valuesOf(api.request, version).map((body) =>
          requestBytes({ name: api.name, version, body }),
        ),
      ),
  );

/** A write whose batch is nearly right. */
const written = fc.tuple(names, fc.integer({ min: -1, max: 1 })).map(([name, acks]) => {
  const batch = batchOf({ values: ["x", "y"], timestamp: Date.now() });
  const partitionData = [{ index: 0, records: [batch.bytes.slice()] }];
  batch.release();
  const body = { acks, timeoutMs: 1_000, topicData: [{ name, partitionData }] };
  return requestBytes({ name: "Produce", version: 9, body });
});

const changed = fc
  .tuple(
    fc.oneof(fc.constantFrom(...captured).map(framed), asked, written),
    fc.array(fc.tuple(fc.nat(), fc.integer({ min: 0, max: 255 })), { maxLength: 6 }),
    fc.option(fc.nat(), { freq: 5 }),
  )
  .map(([whole, changes, end]) => {
    const bytes = Buffer.from(whole);
    // The length is left as it is nearly always, or nothing behind it would ever be looked at.
    for (const [at, byte] of changes)
      bytes[at % 50 === 0 ? at % 4 : 4 + (at % (bytes.length - 4))] = byte;
    return end === null ? bytes : bytes.subarray(0, end % bytes.length);
  });

const foreign = fc
  .constantFrom("GET / HTTP/1.1\r\nhost: x\r\n\r\n", "\x16\x03\x01\x02\x00\x01", "SSH-2.0-x\r\n")
  .map((text) => Buffer.from(text, "latin1"));
const noise = fc.uint8Array({ maxLength: 300 }).map((bytes) => Buffer.from(bytes));
const sent = fc.array(
  fc.oneof(
    { weight: 10, arbitrary: changed },
    { weight: 4, arbitrary: asked },
    { weight: 1, arbitrary: foreign },
    { weight: 1, arbitrary: noise },
  ),
  { minLength: 1, maxLength: 4 },
);

let calls = 0;
let answers = 0;

/** Sends, reads what comes for a moment, leaves. */
function call(port: number, bytes: Buffer): Promise<void> {
  calls += 1;
  return new Promise((resolve) => {
    const socket = connect(port, "127.0.0.1", () => void socket.write(bytes));
    socket.on("data", () => void (answers += 1));
    socket.on("error", () => undefined);
    socket.setTimeout(patienceMs, () => void socket.destroy());
    socket.on("close", () => resolve());
  });
}

async function strangers(port: number, own: number): Promise<void> {
  for (let round = 0; performance.now() < endsAt; round += 1)
    for (const pieces of fc.sample(sent, { numRuns: 50, seed: seed + own * 1_000_003 + round }))
      if (performance.now() < endsAt) await call(port, Buffer.concat(pieces));
}

/** Writes and reads its own topic; what is wrong, or null. */
async function honest(address: string): Promise<string | null> {
  await using client = await WireClient.connect(address);
  const topic = {
    name: "honest",
    numPartitions: 1,
    replicationFactor: 1,
    assignments: [],
    configs: [],
  };
  await client.ask({
    name: "CreateTopics",
    version: 7,
    body: { topics: [topic], timeoutMs: 5_000 },
  });
  for (let wanted = 0; performance.now() < endsAt; wanted += 1) {
    const batch = batchOf({ values: [`record ${wanted}`], timestamp: Date.now() });
    const partitionData = [{ index: 0, records: [batch.bytes.slice()] }];
    batch.release();
    const body = { acks: -1, timeoutMs: 30_000, topicData: [{ name: "honest", partitionData }] };
    const startedAt = performance.now();
    const answer = await client.ask({ name: "Produce", version: 9, body });
    const told = JSON.stringify(answer);
    if (!told.includes(`"errorCode":0,"baseOffset":${wanted},`)) return `record ${wanted}: ${told}`;
    const tookMs = performance.now() - startedAt;
    if (tookMs > waitMsMax) return `record ${wanted} took ${Math.round(tookMs)} ms`;
    await Bun.sleep(10);
  }
  return null;
}

const folder = mkdtempSync(join(tmpdir(), "kafka-fuzz-"));
const port = await sparePort();
const address = `127.0.0.1:${port}`;
const node = await startNodeProcess({ data: folder, args: ["--kafka", address, "--json"] });
console.log(`seed ${seed}, ${values.seconds} s`);
const [wrong] = await Promise.all([
  honest(address).catch((thrown: unknown) => String(thrown)),
  ...Array.from({ length: callers }, (_, own) => strangers(port, own)),
]);
const { peakMb = 0 } = usageOf(node.pid) ?? {};
const faults = node
  .output()
  .split("\n")
  .filter((line) => /"level":"error"/.test(line));
const code = await node.stop();
rmSync(folder, { recursive: true });
console.log(`${calls} connections, ${answers} answers, peak ${Math.round(peakMb)} MB`);
const failures = [
  ...(wrong === null ? [] : [`The honest client: ${wrong}`]),
  ...(peakMb > rssMbMax ? [`The node took ${Math.round(peakMb)} MB`] : []),
  ...(code === 0 ? [] : [`The node ended with ${code}`]),
  ...new Set(faults.slice(0, 20)),
];
for (const failure of failures) console.error(failure.slice(0, 1_500));
process.exit(failures.length === 0 ? 0 : 1);
