// What TLS and auth cost a node: the same requests against three nodes in turn, by the node's CPU time.
//
//   bun test/bench/tls-bench.ts [--smoke]

import { readFileSync } from "node:fs";
import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { startNodeProcess } from "../durability/node-process.ts";
import { usageOf } from "./process-usage.ts";
import { openReport, quantile, type BenchRow } from "./report.ts";

const report = openReport("tls");
const modes = { plain: [], "--auth on": ["--auth", "on"], "--secure": ["--secure"] };
const write = (bytes: number) => ({ method: "POST", body: "x".repeat(bytes) });
const loads = [
  { name: "write 200 B", count: 8_000, path: "/v1/topics/small/records", init: write(200) },
  { name: "write 256 KB", count: 80, path: "/v1/topics/large/records", init: write(256_000) },
  {
    name: "read 256 KB",
    count: 240,
    path: "/v1/topics/large/records?from=earliest&maxRecords=1",
    init: {},
  },
  { name: "new connection", count: 320, path: "/livez", init: { keepalive: false } },
];
const inFlight = 16;
/** The first one warms up. */
const rounds = report.smoke ? 2 : 4;

await using stack = new AsyncDisposableStack();
const folder = await mkdtemp(join(tmpdir(), "rivulet-tls-bench-"));
stack.defer(() => rm(folder, { recursive: true, force: true }));
const nodes = await Promise.all(
  Object.entries(modes).map(async ([mode, args], at) => {
    const data = join(folder, String(at));
    const { url, pid } = stack.use(await startNodeProcess({ data, args }));
    const headers: Record<string, string> = {
      "content-type": "text/plain",
      "accept-encoding": "identity",
    };
    if (mode !== "plain")
      headers["authorization"] = `Bearer ${readFileSync(join(data, "local.key"), "utf8").trim()}`;
    return { mode, url, pid, headers };
  }),
);

const rows: BenchRow[] = [];
for (const load of loads) {
  const costs = nodes.map((): number[] => []);
  for (let round = 0; round < rounds; round += 1) {
    for (const [at, node] of nodes.entries()) costs[at].push(await costOf(node, load));
    // A port takes only so many handshakes a second from one address.
    if (!report.smoke) await Bun.sleep(1_000);
  }
  const medians = nodes.map(({ mode }, at) => [mode, quantile(costs[at].slice(1), 0.5)] as const);
  rows.push({ request: load.name, ...Object.fromEntries(medians) });
}
report.table(`CPU time of the node for one HTTP request, us; ${inFlight} in flight`, rows);

async function costOf(
  { url, pid, headers }: (typeof nodes)[number],
  { count, path, init }: (typeof loads)[number],
): Promise<number> {
  const each = report.smoke ? 1 : count / inFlight;
  const seconds = () => usageOf(pid)?.cpuSeconds ?? Number.NaN;
  const before = seconds();
  const client = async () => {
    for (let i = 0; i < each; i += 1) {
      const response = await fetch(url + path, {
        ...init,
        headers,
        tls: { rejectUnauthorized: false },
      });
      if (!response.ok) throw new Error(await response.text());
      await response.arrayBuffer();
    }
  };
  await Promise.all(Array.from({ length: inFlight }, client));
  return ((seconds() - before) * 1e6) / (each * inFlight);
}
