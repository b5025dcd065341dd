// bun test/simulation/sole-voter-run.ts --seeds N [--from SEED] [--trace]
//
// Runs seeds of a partition whose only voter loses entries (sole-voter/simulation.ts); ends with 1 when one has failed.

import { parseArgs } from "node:util";

import { simulateSoleVoter } from "./sole-voter/simulation.ts";

const { values } = parseArgs({
  options: {
    seeds: { type: "string", default: "100" },
    from: { type: "string", default: "1" },
    trace: { type: "boolean", default: false },
  },
});

const [first, count] = [Number(values.from), Number(values.seeds)];
let failed = 0;
for (let seed = first; seed < first + count; seed++)
  try {
    await simulateSoleVoter(seed, values.trace ? console.log : undefined);
    if (values.trace) console.log(`Passed ${seed}`);
  } catch (error) {
    failed++;
    console.log(`Seed ${seed}:`, String(error).slice(0, 400));
  }
console.log(`${count} seeds from ${first}: ${failed} failed`);
if (failed > 0) console.log("One of them again: --seeds 1 --from SEED --trace");
process.exit(failed > 0 ? 1 : 0);
