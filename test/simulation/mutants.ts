// bun run test/simulation/mutants.ts [--mended] [--only TEXT,TEXT] [--skip N] [--raft-seeds N] [--cluster-seeds N] [--jobs N]
//
// Plants each mutant alone and lets the simulators find it; prints the table, and ends with 1 unless all are killed. What
// counts as a kill is in mutant-verdict.ts.

import { parseArgs } from "node:util";

import { mendedFaults } from "./mended-faults.ts";
import { mutants } from "./mutant-list.ts";
import { judge, type Verdict } from "./mutant-verdict.ts";

const { values } = parseArgs({
  options: {
    /** Only those that bring back a fault which the log once had (mended-faults.ts). */
    mended: { type: "boolean", default: false },
    only: { type: "string", default: "" },
    /** Leave out so many at the front. */
    skip: { type: "string", default: "0" },
    "raft-seeds": { type: "string", default: "1000" },
    "cluster-seeds": { type: "string", default: "300" },
    jobs: { type: "string", default: "2" },
  },
});

const budget = {
  raftSeeds: Number(values["raft-seeds"]),
  clusterSeeds: Number(values["cluster-seeds"]),
};
const texts = values.only.split(",");
const undoing = mendedFaults.flatMap(({ undoneBy }) => undoneBy);
const listed = values.mended ? undoing.map((id) => mutants.find((one) => one.id === id)!) : mutants;
const named = listed.filter(({ id }) => texts.some((text) => id.includes(text)));
const chosen = named.slice(Number(values.skip));
const others: string[] = [];
const worst = { raft: 0, cluster: 0, controller: 0, test: 0 };

function cellsOf(verdict: Verdict): string {
  if (verdict.kind !== "killed") return `${verdict.kind.toUpperCase()}: ${verdict.why} | -`;
  return `${verdict.killer}: ${verdict.by} | ${verdict.killer === "test" ? "-" : verdict.seeds}`;
}

console.log("mutant | file | killed by | seeds needed\n--- | --- | --- | ---");
const queue = [...chosen];
async function work(): Promise<void> {
  for (let mutant = queue.shift(); mutant !== undefined; mutant = queue.shift()) {
    const verdict = await judge(mutant, budget);
    if (verdict.kind !== "killed") others.push(`${verdict.kind}: ${mutant.id}`);
    else worst[verdict.killer] = Math.max(worst[verdict.killer], verdict.seeds);
    console.log(`${mutant.id} | ${mutant.file} | ${cellsOf(verdict)}`);
  }
}
await Promise.all(Array.from({ length: Number(values.jobs) }, work));
console.log(
  `${chosen.length} mutants, ${chosen.length - others.length} killed, at most ${worst.raft} seeds of the core's simulator, ${worst.cluster} of the cluster's, ${worst.controller} of the controller's`,
);
for (const line of others) console.log(line);
process.exit(others.length > 0 || chosen.length === 0 ? 1 : 0);
