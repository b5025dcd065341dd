// bun test/kafka/thread-held.ts [PATTERN]
//
// The time behind the counts of budget.test.ts: a node gets the longest request for each list of each API, and prints the most
// CPU time that went into one turn of its event loop, collection of garbage included.

import { mkdtempSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { limits } from "../../src/limits.ts";
import { startNode } from "../../src/node/node.ts";
import { longRequests, wideTopic } from "./largest-requests.ts";
import { requestBytes, WireClient } from "./wire-client.ts";

const dir = mkdtempSync(join(tmpdir(), "rivulet-held-"));
const local = { host: "127.0.0.1", port: 0 };
const node = await startNode({
  storage: { dir },
  http: { ...local, loopback: true },
  kafka: { listen: local, advertise: null, gateway: null, isMovable: false },
  version: "0.1.0",
});
if ("heldBy" in node) throw new Error("The folder is new");
await node.broker.topics.create(wideTopic);

function cpuMs(): number {
  const { user, system } = process.threadCpuUsage();
  return (user + system) / 1_000;
}

const chosen = new RegExp(process.argv[2] ?? "");
console.log("longest turn, ms | in all, ms | request");
for (const { what, max, asked } of longRequests.filter((one) => chosen.test(one.what))) {
  await using client = await WireClient.connect(node.kafka ?? "");
  const bytes = requestBytes(asked(Math.min(max, limits.kafkaRequestElementsMax - 2)));
  const answer = client.send(bytes).then(() => client.frame());
  const start = cpuMs();
  let [last, longest] = [start, 0];
  while (Bun.peek.status(answer) === "pending") {
    await new Promise((resolve) => void setImmediate(resolve));
    [last, longest] = [cpuMs(), Math.max(longest, cpuMs() - last)];
  }
  const figures = [longest, last - start].map((ms) => ms.toFixed(0).padStart(6));
  console.log(...figures, what, (await answer) === null ? "(connection closed)" : "");
}
await node.stop({ graceMs: 0 });
rmSync(dir, { recursive: true });
