// bun run test/simulation/mutants.ts [--only TEXT,TEXT] [--skip N] [--raft-seeds N] [--cluster-seeds N] [--jobs N]
//
// Plants each mutant alone and lets the simulators find it; prints the table, and ends with 1 when one survives.

import { parseArgs } from "node:util";

import { mutants, type Mutant } from "./mutant-list.ts";
import type { Verdict } from "./mutant-victim.ts";

const { values } = parseArgs({
  options: {
    only: { type: "string", default: "" },
    /** Leave out so many at the front. */
    skip: { type: "string", default: "0" },
    "raft-seeds": { type: "string", default: "1000" },
    "cluster-seeds": { type: "string", default: "300" },
    jobs: { type: "string", default: "2" },
  },
});

/** One that neither fails nor ends is killed too: it hangs. Seconds of the processor, for others may be at work here. */
const victimSeconds = 200;
const here = new URL("./", import.meta.url).pathname;

/** One that names a test, and faults or episodes, meets the seeds first. */
async function judge(mutant: Mutant): Promise<Verdict> {
  const { id, test, faults, episodes } = mutant;
  if (test === undefined) return await judgeBySeeds(mutant);
  const verdict = (faults ?? episodes) === undefined ? null : await judgeBySeeds(mutant);
  return verdict === null || verdict.killer === "nobody" ? await judgeByTest(id, test) : verdict;
}

async function judgeBySeeds(mutant: Mutant): Promise<Verdict> {
  // The core's simulator knows nothing of a host.
  const ofCore = mutant.file.startsWith("raft/");
  const seeds = [ofCore ? values["raft-seeds"] : "0", values["cluster-seeds"]];
  const loader = ["--preload", `${here}mutant-loader.ts`];
  const child = spawn(mutant.id, [...loader, `${here}mutant-victim.ts`, ...seeds]);
  const [out, err] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
  ]);
  await child.exited;
  const line = out.trim().split("\n").at(-1) ?? "";
  if (line.startsWith("{")) return JSON.parse(line) as Verdict;
  if (child.signalCode !== null) return { killer: "cluster", seeds: 0, by: "never ends" };
  throw new Error(`"${mutant.id}" could not run: ${err.slice(0, 500)}`);
}

async function judgeByTest(id: string, test: string): Promise<Verdict> {
  const patient = ["--bail", "--timeout", String(victimSeconds * 1_000)];
  const child = spawn(id, ["test", ...patient, "--preload", `${here}mutant-loader.ts`, test]);
  const told = await new Response(child.stderr).text();
  await child.exited;
  const failed = /^\(fail\) (.*?)(?: \[[\d.]+m?s\])?$/m.exec(told)?.[1];
  if (failed !== undefined) return { killer: "test", seeds: 0, by: failed };
  if (child.exitCode === 0) return { killer: "nobody", seeds: 0, by: "" };
  if (child.signalCode !== null) return { killer: "test", seeds: 0, by: "never ends" };
  throw new Error(`"${id}" could not run: ${told.slice(0, 500)}`);
}

function spawn(id: string, args: readonly string[]) {
  const limited = `ulimit -t ${victimSeconds}; exec "$0" "$@"`;
  return Bun.spawn(["sh", "-c", limited, process.execPath, ...args], {
    // Nodes that a test starts as processes get the mutant too.
    env: { ...process.env, MUTANT: id, BUN_OPTIONS: `--preload=${here}mutant-loader.ts` },
    stdout: "pipe",
    stderr: "pipe",
  });
}

const texts = values.only.split(",");
const named = mutants.filter(({ id }) => texts.some((text) => id.includes(text)));
const chosen = named.slice(Number(values.skip));
const survivors: string[] = [];
const worst = { raft: 0, cluster: 0, controller: 0, test: 0, nobody: 0 };
console.log("mutant | file | killed by | seeds needed\n--- | --- | --- | ---");
const queue = [...chosen];
async function work(): Promise<void> {
  for (let mutant = queue.shift(); mutant !== undefined; mutant = queue.shift()) {
    const { killer, seeds, by } = await judge(mutant);
    worst[killer] = Math.max(worst[killer], seeds);
    if (killer === "nobody") survivors.push(mutant.id);
    console.log(
      `${mutant.id} | ${mutant.file} | ${killer === "nobody" ? "SURVIVES" : `${killer}: ${by}`} | ${seeds}`,
    );
  }
}
await Promise.all(Array.from({ length: Number(values.jobs) }, work));
console.log(
  `${chosen.length} mutants, ${chosen.length - survivors.length} killed, at most ${worst.raft} seeds of the core's simulator, ${worst.cluster} of the cluster's, ${worst.controller} of the controller's`,
);
for (const id of survivors) console.log(`survives: ${id}`);
process.exit(survivors.length > 0 ? 1 : 0);
