// bun --preload ./mutant-loader.ts mutant-victim.ts RAFT_SEEDS CLUSTER_SEEDS      (MUTANT in the environment)
//
// Runs seeds, first of the core's own simulator, then of the cluster (the known ones first), until one fails; prints one line of JSON: which
// simulator, how many seeds it took, which invariant.

import { Simulation } from "../raft/simulation.ts";
import { simulateCluster, type ClusterOptions } from "./cluster/cluster.ts";
import { knownSeeds } from "./cluster/known-seeds.ts";
import { scenarioOf } from "./cluster/scenario.ts";
import { mutants } from "./mutant-list.ts";
import { Violation } from "./cluster/violation.ts";

export interface Verdict {
  readonly killer: "raft" | "cluster" | "controller" | "test" | "nobody";
  /** Of that simulator, the failing one included. */
  readonly seeds: number;
  readonly by: string;
}

const events = 2_000;
/** Within the CPU time that a victim has: one that uses it up counts as killed. */
const controllerSeedsMax = 60;
/** Many short lives under light load find more than a few long ones. */
const life = { loadMs: 5_000, restMsMax: 100 };
const { faults, where, episodes } = mutants.find(({ id }) => id === process.env["MUTANT"]) ?? {};
const secondVoter = process.env["MUTANT"]?.startsWith("second voter") === true;
const [raftSeeds, clusterSeeds] = process.argv.slice(2).map(Number);
let escaped: unknown = null;
process.on("unhandledRejection", (error) => (escaped ??= error));

function raftVerdict(): Verdict | null {
  for (let seed = 1; seed <= raftSeeds; seed += 1) {
    try {
      new Simulation({ seed, events, secondVoter }).run(events);
    } catch (error) {
      return { killer: "raft", seeds: seed, by: nameOf(error) };
    }
  }
  return null;
}

function lives(): ClusterOptions[] {
  const isAimed = faults !== undefined || where !== undefined;
  const drawn: ClusterOptions[] = [];
  for (let seed = 1; drawn.length < clusterSeeds; seed += 1) {
    if (where?.(scenarioOf({ seed })) === false) continue;
    drawn.push({ seed, ...(isAimed ? { loadMs: 6_000 } : life), ...(faults && { faults }) });
  }
  return isAimed ? drawn : [...knownSeeds.map((seed) => ({ seed })), ...drawn];
}

async function clusterVerdict(): Promise<Verdict | null> {
  for (const [at, options] of lives().entries()) {
    try {
      simulateCluster(options);
      await new Promise((resolve) => setImmediate(resolve));
      if (escaped !== null) throw escaped;
    } catch (error) {
      return { killer: "cluster", seeds: at + 1, by: nameOf(error) };
    }
  }
  return null;
}

async function controllerVerdict(): Promise<Verdict | null> {
  const { simulateController } = await import("./controller/simulation.ts");
  for (let seed = 1; seed <= Math.min(clusterSeeds, controllerSeedsMax); seed += 1) {
    try {
      simulateController({ seed, episodes });
    } catch (error) {
      return { killer: "controller", seeds: seed, by: nameOf(error) };
    }
  }
  return null;
}

/** The invariant's name, or the beginning of what was said. */
function nameOf(error: unknown): string {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  if (cause instanceof Violation) return cause.invariant;
  return String(cause).replaceAll(/\d+/g, "N").slice(0, 60);
}

const found = episodes === undefined ? (raftVerdict() ?? clusterVerdict()) : controllerVerdict();
const verdict: Verdict = (await found) ?? { killer: "nobody", seeds: 0, by: "" };
console.log(JSON.stringify(verdict));
process.exit(0);
