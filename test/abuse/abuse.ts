// bun test/abuse/abuse.ts [--seconds 600] [--only WORDS]
//
// A real node, honest clients that write, read and follow, and strangers who do their worst beside them: attacks.ts, two at a
// time, in turn. First the honest clients are alone for a while.
//
// Promise: ends with 1 when an honest request failed or honest clients noticed (`noticed`), the node took more than `rssMbMax`,
// its thread was held for longer than `heldMsMax`, or it ended. Strangers get the processor time that node and honest clients
// leave, as if they were elsewhere (where the kernel gives each session its share: for that session). What other programs on the
// machine take is in the latencies too: a run of under a minute, as in the checks, prints them and judges failures and memory
// alone. Loopback alone; nothing is left behind.

import { mkdtempSync, rmSync } from "node:fs";
import { constants, setPriority, tmpdir } from "node:os";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { sparePort } from "../world/spare-port.ts";
import { usageOf } from "../bench/process-usage.ts";
import { quantile, tableLines, type BenchRow } from "../bench/report.ts";
import { startNodeProcess, type NodeProcess } from "../durability/node-process.ts";
import { attacks, prepare, type Attack, type Target } from "./attacks.ts";
import { Callers } from "./callers.ts";
import { HonestClients, type Kind, type Met } from "./honest.ts";
import { LivezWatch } from "./livez-watch.ts";

const rssMbMax = 500;
/** Between two answers of /livez the steps of several callers may pass. */
const heldMsMax = 250;
/** So much later is still as usual: of half the answers, and of one in a hundred. A large write passes through a dozen steps,
 *  between which others have theirs. */
const laterMsMax: Readonly<Record<Kind, readonly [number, number]>> = {
  write: [20, 150],
  read: [20, 150],
  tail: [20, 150],
  "write 500 KB": [150, 1_500],
};

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "600" },
    only: { type: "string", default: "" },
  },
});
const abuseMs = Number(values.seconds) * 1_000;
/** A short run says nothing of the time that others take on the machine. */
const judgesTimes = abuseMs >= 60_000;
const chosen = attacks.filter(({ name }) => name.includes(values.only));

/** Attacks under way. */
const underWay = new Set<string>();

/** What was seen while strangers were at work. */
class Seen {
  /** Of each tenth of a second. */
  readonly rssMb: number[] = [];
  highest = { rssMb: 0, during: "" };
  readonly #met = new Map<Kind, { failed: number; latencies: number[] }>();
  /** Latencies of small writes, by what was under way. */
  readonly writes = new Map<string, number[]>();

  look(node: NodeProcess, honest: HonestClients): void {
    const rssMb = usageOf(node.pid)?.rssMb ?? 0;
    this.rssMb.push(rssMb);
    if (rssMb > this.highest.rssMb) this.highest = { rssMb, during: [...underWay].join(" and ") };
    for (const [kind, { failed, latencies }] of honest.lap()) {
      const all = this.#met.get(kind) ?? { failed: 0, latencies: [] };
      this.#met.set(kind, all);
      all.failed += failed;
      all.latencies.push(...latencies);
      for (const name of kind === "write" ? underWay : [])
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

/** One attack after the other until the time is over. */
async function abuse(target: Target, endsAt: number, first: number): Promise<void> {
  for (let i = first; performance.now() < endsAt; i += 2) {
    const attack: Attack = chosen[i % chosen.length];
    const callers = new Callers();
    underWay.add(attack.name);
    await attack.round(target, callers, () => performance.now() > endsAt);
    underWay.delete(attack.name);
    callers.close();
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
  before: ReadonlyMap<Kind, Met>,
  during: ReadonlyMap<Kind, Met>,
): readonly string[] {
  return [...during].flatMap(([kind, { failed, latencies }]) => {
    const usual = before.get(kind)?.latencies ?? [];
    const later = [0.5, 0.99].map((part) => quantile(latencies, part) - quantile(usual, part));
    const [half, hundredth] = laterMsMax[kind];
    if (!judgesTimes) return failed > 0 ? [`${kind}: ${failed} failed`] : [];
    return [
      ...(failed > 0 ? [`${kind}: ${failed} failed`] : []),
      ...(later[0] > half ? [`${kind}: half of them took ${later[0].toFixed(0)} ms longer`] : []),
      ...(later[1] > hundredth
        ? [`${kind}: one in a hundred took ${later[1].toFixed(0)} ms longer`]
        : []),
    ];
  });
}

async function run(folder: string): Promise<readonly string[]> {
  const peerPort = await sparePort();
  await using node = await startNodeProcess({
    data: join(folder, "data"),
    // As `rivulet start` sets it (src/launcher/rivulet.js).
    env: { BUN_JSC_forceRAMSize: String(256 * 1024 * 1024) },
    args: ["--peer", `127.0.0.1:${peerPort}`],
  });
  const target = await prepare(node.url, peerPort);
  const [honest, watch] = [new HonestClients(node.url), new LivezWatch(node)];
  await watch.lap();
  honest.lap();
  // Of this thread alone, on Linux.
  setPriority(constants.priority.PRIORITY_LOW);
  await Bun.sleep(Math.min(30_000, abuseMs / 5));
  const [quiet, quietHeld] = [honest.lap(), await watch.lap()];
  const endsAt = performance.now() + abuseMs;
  const seen = new Seen();
  const sampler = setInterval(() => seen.look(node, honest), 100);
  await Promise.all([abuse(target, endsAt, 0), abuse(target, endsAt, 1)]);
  clearInterval(sampler);
  seen.look(node, honest);
  const [met, held] = [seen.met, await watch.lap()];
  await honest.stop();
  await watch.stop();
  const rows = [...quiet].flatMap(([kind, before]) => {
    const during = met.get(kind);
    return [rowOf(kind, "quiet", before), ...(during ? [rowOf(kind, "abuse", during)] : [])];
  });
  console.log(tableLines("Honest clients", rows).join("\n"));
  const byAttack = [...seen.writes].map(([name, latencies]) => ({
    "small writes during": name,
    answers: latencies.length,
    "p50 ms": Number(quantile(latencies, 0.5).toFixed(1)),
    "p99 ms": Number(quantile(latencies, 0.99).toFixed(1)),
  }));
  console.log(tableLines("Each attack, with whatever was beside it", byAttack).join("\n"));
  const peak = Math.round(seen.highest.rssMb);
  console.log(
    `RSS, MB: highest ${peak} (${seen.highest.during}); middle of each tenth ${tenths(seen.rssMb).join(", ")}\n` +
      `The thread was held for ${held.heldMs.toFixed(0)} ms at the most (${quietHeld.heldMs.toFixed(0)} in quiet), ` +
      `/livez silent for ${held.silentMs.toFixed(0)} ms (${quietHeld.silentMs.toFixed(0)})`,
  );
  return [
    ...noticed(quiet, met),
    ...(peak > rssMbMax ? [`The node took ${peak} MB, ${rssMbMax} are allowed`] : []),
    ...(judgesTimes && held.heldMs > heldMsMax
      ? [`Its thread was held for ${held.heldMs.toFixed(0)} ms`]
      : []),
  ];
}

const folder = mkdtempSync(join(tmpdir(), "rivulet-abuse-"));
let faults: readonly string[];
try {
  faults = await run(folder);
} finally {
  rmSync(folder, { recursive: true, force: true });
}
for (const fault of faults) console.error(fault);
process.exit(faults.length === 0 ? 0 : 1);
