// bun test/abuse/abuse.ts [--seconds 600] [--only PATTERN] [--addresses 5] [--keys] [--deno]
//
// A real node, honest clients that write, read and follow, and strangers who do their worst beside them (strangers.ts). First the
// honest clients are alone for a while. A second node, the control, has the same honest clients and no strangers: its latencies are
// what the machine's cores and disk allow meanwhile. With --keys the node wants them, and only the honest clients have one.
//
// Promise: ends with 1 when an honest request failed or honest clients noticed (`noticed`), the node took more than `rssMbMax`,
// its thread was held for longer than `heldMsMax`, or it ended. A run of under a minute, as in the checks, prints times and judges
// failures and memory alone. Loopback alone; nothing is left behind.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { localKeyFile } from "../../src/node/local-key.ts";
import { sparePort } from "../../src/testing/spare-port.ts";
import { usageOf } from "../bench/process-usage.ts";
import { quantile, tableLines, type BenchRow } from "../bench/report.ts";
import { startNodeProcess, type NodeProcess } from "../durability/node-process.ts";
import { prepare } from "./attacks.ts";
import { HonestClients, kinds, type Kind, type Met } from "./honest.ts";
import { LivezWatch } from "./livez-watch.ts";
import { runStrangers } from "./strangers.ts";

const rssMbMax = 500;
/** Between two answers of /livez the steps of several callers may pass. */
const heldMsMax = 250;
/** Latencies that always pass: p50 and p99. A large write passes through a dozen steps, between which others have theirs. */
const latencyMsMax: Readonly<Record<Kind, readonly [number, number]>> = {
  write: [15, 100],
  "connect and write": [15, 100],
  read: [15, 100],
  tail: [15, 100],
  "write 500 KB": [100, 1_000],
};
/** On a busy machine, so many times the control's pass too. */
const timesControlMax = 5;

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "600" },
    only: { type: "string", default: "" },
    addresses: { type: "string", default: "5" },
    deno: { type: "boolean", default: false },
    keys: { type: "boolean", default: false },
  },
});
const root = join(import.meta.dirname, "../..");
const deno = [join(root, "node_modules/deno/deno"), "run", "-A", "--no-lock"];
const runtime = values.deno ? { command: [...deno, join(root, "src/main.ts")] } : {};
const abuseMs = Number(values.seconds) * 1_000;
/** A short run says nothing of the time that others take on the machine. */
const judgesTimes = abuseMs >= 60_000;

/** What was seen while strangers were at work. */
class Seen {
  /** Names of attacks. */
  underWay: readonly string[] = [];
  /** Of each tenth of a second. */
  readonly rssMb: number[] = [];
  highest = { rssMb: 0, during: "" };
  readonly #met = new Map<Kind, { failed: number; latencies: number[] }>();
  /** By what was under way: latencies of small writes, and the most memory. */
  readonly writes = new Map<string, number[]>();
  readonly peaksMb = new Map<string, number>();

  look(node: NodeProcess, honest: HonestClients): void {
    const rssMb = usageOf(node.pid)?.rssMb ?? 0;
    this.rssMb.push(rssMb);
    if (rssMb > this.highest.rssMb) this.highest = { rssMb, during: this.underWay.join(" and ") };
    for (const name of this.underWay)
      this.peaksMb.set(name, Math.max(rssMb, this.peaksMb.get(name) ?? 0));
    for (const [kind, { failed, latencies }] of honest.lap()) {
      const all = this.#met.get(kind) ?? { failed: 0, latencies: [] };
      this.#met.set(kind, all);
      all.failed += failed;
      all.latencies.push(...latencies);
      for (const name of kind === "write" ? this.underWay : [])
        this.writes.set(name, [...(this.writes.get(name) ?? []), ...latencies]);
    }
  }

  get met(): ReadonlyMap<Kind, Met> {
    return new Map(
      [...this.#met].map(([kind, { failed, latencies }]) => [
        kind,
        { failed, latencies: Float64Array.from(latencies).sort() },
      ]),
    );
  }
}

function rowOf(kind: Kind, time: string, { failed, latencies }: Met): BenchRow {
  const at = (part: number): number => Number(quantile(latencies, part).toFixed(1));
  const figures = { "p50 ms": at(0.5), "p99 ms": at(0.99), "max ms": at(1) };
  return { client: kind, time, answers: latencies.length, failed, ...figures };
}

/** The usual memory in each tenth of the time. */
function tenths(rssMb: readonly number[]): readonly number[] {
  const size = Math.ceil(rssMb.length / 10);
  return Array.from({ length: Math.ceil(rssMb.length / size) }, (_, i) =>
    Math.round(quantile(rssMb.slice(i * size, (i + 1) * size), 0.5)),
  );
}

/** What honest clients would tell of it. */
function noticed(
  control: ReadonlyMap<Kind, Met>,
  during: ReadonlyMap<Kind, Met>,
): readonly string[] {
  return [...during].flatMap(([kind, { failed, latencies }]) => {
    const faults = failed > 0 ? [`${kind}: ${failed} failed`] : [];
    for (const [i, percent] of (judgesTimes ? [50, 99] : []).entries()) {
      const ms = quantile(latencies, percent / 100);
      const usualMs = quantile(control.get(kind)!.latencies, percent / 100);
      const msMax = Math.max(latencyMsMax[kind][i], timesControlMax * usualMs);
      if (!(ms <= msMax))
        faults.push(`${kind}: p${percent} is ${ms.toFixed(0)} ms, ${msMax.toFixed(0)} are allowed`);
    }
    return faults;
  });
}

async function run(folder: string): Promise<readonly string[]> {
  const [peerPort, kafkaPort] = [await sparePort(), await sparePort()];
  const [data, secret] = [join(folder, "data"), join(folder, "secret")];
  writeFileSync(secret, crypto.randomUUID(), { mode: 0o600 });
  const ports = ["--peer", `127.0.0.1:${peerPort}`, "--kafka", `127.0.0.1:${kafkaPort}`];
  await using node = await startNodeProcess({
    data,
    ...runtime,
    args: [...ports, ...(values.keys ? ["--auth", "on", "--cluster-secret-file", secret] : [])],
  });
  await using control = await startNodeProcess({ data: join(folder, "control"), ...runtime });
  await fetch(`${control.url}/v1/topics/honest/records`, { method: "POST", body: "x" });
  const { url } = node;
  const key = values.keys ? keyOf(data) : {};
  await prepare(url, key);
  const [port, addresses] = [Number(new URL(url).port), Number(values.addresses)];
  const target = { url, port, peerPort, kafkaPort, addresses };
  const [honest, watch] = [new HonestClients(url, key), new LivezWatch(node)];
  const unharmed = new HonestClients(control.url);
  await watch.lap();
  honest.lap();
  await Bun.sleep(Math.min(30_000, abuseMs / 5));
  const [quiet, quietHeld] = [honest.lap(), await watch.lap()];
  unharmed.lap();
  const seen = new Seen();
  const sampler = setInterval(() => seen.look(node, honest), 100);
  await runStrangers(
    { target, ms: abuseMs, only: values.only },
    (names) => (seen.underWay = names),
  );
  clearInterval(sampler);
  seen.look(node, honest);
  const [met, usual, held] = [seen.met, unharmed.lap(), await watch.lap()];
  await Promise.all([honest.stop(), unharmed.stop(), watch.stop()]);
  const rows = kinds.flatMap((kind) =>
    Object.entries({ quiet, control: usual, abuse: met }).map(([time, all]) =>
      rowOf(kind, time, all.get(kind)!),
    ),
  );
  console.log(tableLines("Honest clients", rows).join("\n"));
  const byAttack = [...seen.writes].map(([name, latencies]) => ({
    "small writes during": name,
    answers: latencies.length,
    "p50 ms": Number(quantile(latencies, 0.5).toFixed(1)),
    "p99 ms": Number(quantile(latencies, 0.99).toFixed(1)),
    "highest MB": Math.round(seen.peaksMb.get(name)!),
  }));
  console.log(tableLines("Each attack, with whatever was beside it", byAttack).join("\n"));
  const peak = Math.round(seen.highest.rssMb);
  console.log(
    `RSS, MB: highest ${peak} (${seen.highest.during}); middle of each tenth ${tenths(seen.rssMb).join(", ")}\n` +
      `The thread was held for ${held.heldMs.toFixed(0)} ms at the most (${quietHeld.heldMs.toFixed(0)} in quiet), ` +
      `/livez silent for ${held.silentMs.toFixed(0)} ms (${quietHeld.silentMs.toFixed(0)})`,
  );
  return [
    ...noticed(usual, met),
    ...(peak > rssMbMax ? [`The node took ${peak} MB, ${rssMbMax} are allowed`] : []),
    ...(judgesTimes && held.heldMs > heldMsMax
      ? [`Its thread was held for ${held.heldMs.toFixed(0)} ms`]
      : []),
  ];
}

const keyOf = (data: string): Record<string, string> => ({
  authorization: `Bearer ${readFileSync(localKeyFile(data), "utf8").trim()}`,
});

const folder = mkdtempSync(join(tmpdir(), "rivulet-abuse-"));
let faults: readonly string[];
try {
  faults = await run(folder);
} finally {
  rmSync(folder, { recursive: true, force: true });
}
for (const fault of faults) console.error(fault);
process.exit(faults.length === 0 ? 0 : 1);
