// bun test/simulation/controller-run.ts --seeds N [--from SEED] [--episodes a,b] [--regions] [--second-voter] [--twice] [--trace]
//
// Runs seeds of whole nodes with their controller (controller/simulation.ts); ends with 1 when one has failed.

import { parseArgs } from "node:util";

import { simulateController, type Episode } from "./controller/simulation.ts";

const { values } = parseArgs({
  options: {
    seeds: { type: "string", default: "100" },
    from: { type: "string", default: "1" },
    episodes: { type: "string" },
    regions: { type: "boolean", default: false },
    /** Regions, and the asking node as second voter under every seed. */
    "second-voter": { type: "boolean", default: false },
    /** Every seed runs twice, and must give the same trace. */
    twice: { type: "boolean", default: false },
    trace: { type: "boolean", default: false },
  },
});

const episodes = values.episodes?.split(",") as Episode[] | undefined;
const secondVoter = values["second-voter"];
const how = { episodes, regions: values.regions || secondVoter, secondVoter };
const onTrace = values.trace ? console.log : undefined;
const [first, count] = [Number(values.from), Number(values.seeds)];
const failed = new Set<number>();
const sums = { acknowledged: 0, excused: 0 };
let seed = first;

function fail(error: unknown): void {
  failed.add(seed);
  console.log(`Seed ${seed}:`, values.trace ? error : String(error).slice(0, 300));
}

process.on("unhandledRejection", fail);
for (; seed < first + count; seed += 1) {
  try {
    const { hash, acknowledged, excused } = simulateController({ seed, ...how, onTrace });
    sums.acknowledged += acknowledged;
    sums.excused += excused;
    if (values.twice && simulateController({ seed, ...how }).hash !== hash) fail("two runs differ");
  } catch (error) {
    fail(error);
  }
  // What was rejected and caught by nobody shows up only now.
  await new Promise((resolve) => setImmediate(resolve));
}
const { user, system } = process.cpuUsage();
console.log(
  `${count} seeds from ${first}: ${failed.size} failed; ${sums.acknowledged} writes acknowledged, ` +
    `${sums.excused} of them destroyed or deleted on purpose; ${((user + system) / 1e6).toFixed(0)} CPU s`,
);
if (failed.size > 0) console.log("One of them again: --seeds 1 --from SEED --trace");
process.exit(failed.size > 0 ? 1 : 0);
