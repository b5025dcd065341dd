// bun mutant-victim.ts ORDER      (a VictimOrder as JSON; the mutant is planted by mutant-loader.ts, or not at all)
//
// Runs the seeds that a mutant is to meet, first of the core's own simulator, then of the cluster (the known ones first), until one
// fails; prints one line of JSON: {failure}, null when none does.

import { Simulation } from "../raft/simulation.ts";
import { simulateCluster, type ClusterOptions } from "./cluster/cluster.ts";
import { knownSeeds } from "./cluster/known-seeds.ts";
import { scenarioOf } from "./cluster/scenario.ts";
import { mutants } from "./mutant-list.ts";
import { Violation } from "./cluster/violation.ts";

export type Simulator = "raft" | "cluster" | "controller";

export interface Failure {
  readonly simulator: Simulator;
  /** Which of that simulator's seeds, from 1. */
  readonly nth: number;
  /** The invariant. */
  readonly by: string;
}

export interface VictimOrder {
  readonly id: string;
  readonly raftSeeds: number;
  /** Of the controller's simulator too. */
  readonly clusterSeeds: number;
  /** Left out: all seeds. */
  readonly only?: Omit<Failure, "by">;
}

const events = 2_000;
/** Within the CPU time that a victim has. */
const controllerSeedsMax = 60;
/** Many short lives under light load find more than a few long ones. */
const life = { loadMs: 5_000, restMsMax: 100 };
const { id, raftSeeds, clusterSeeds, only } = JSON.parse(process.argv[2]) as VictimOrder;
const { file, faults, where, episodes } = mutants.find((one) => one.id === id)!;
const isAimed = faults !== undefined || where !== undefined;
const secondVoter = id.startsWith("second voter");
let escaped: unknown = null;
process.on("unhandledRejection", (error) => (escaped ??= error));

async function firstFailure(): Promise<Failure | null> {
  if (episodes !== undefined) {
    const { simulateController } = await import("./controller/simulation.ts");
    const seeds = upTo(Math.min(clusterSeeds, controllerSeedsMax));
    return await failureIn("controller", seeds, (seed) => simulateController({ seed, episodes }));
  }
  // The core's simulator knows nothing of a host, nor of its faults.
  const coreSeeds = upTo(file.startsWith("raft/") && !isAimed ? raftSeeds : 0);
  const ofCore = await failureIn("raft", coreSeeds, (seed) =>
    new Simulation({ seed, events, secondVoter }).run(events),
  );
  return ofCore ?? (await failureIn("cluster", lives(), live));
}

async function failureIn<T>(
  simulator: Simulator,
  seeds: readonly T[],
  simulate: (seed: T) => unknown,
): Promise<Failure | null> {
  for (const [at, seed] of seeds.entries()) {
    const nth = at + 1;
    if (only !== undefined && (only.simulator !== simulator || only.nth !== nth)) continue;
    try {
      await simulate(seed);
    } catch (error) {
      return { simulator, nth, by: nameOf(error) };
    }
  }
  return null;
}

function lives(): ClusterOptions[] {
  const drawn: ClusterOptions[] = [];
  for (let seed = 1; drawn.length < clusterSeeds; seed += 1) {
    if (where?.(scenarioOf({ seed })) === false) continue;
    drawn.push({ seed, ...(isAimed ? { loadMs: 6_000 } : life), ...(faults && { faults }) });
  }
  return isAimed ? drawn : [...knownSeeds.map((seed) => ({ seed })), ...drawn];
}

async function live(options: ClusterOptions): Promise<void> {
  simulateCluster(options);
  await new Promise((resolve) => setImmediate(resolve));
  if (escaped !== null) throw escaped;
}

function upTo(length: number): number[] {
  return Array.from({ length }, (_, at) => at + 1);
}

/** The invariant's name, or the beginning of what was said. */
function nameOf(error: unknown): string {
  const cause = error instanceof Error && error.cause instanceof Error ? error.cause : error;
  if (cause instanceof Violation) return cause.invariant;
  return String(cause).replaceAll(/\d+/g, "N").slice(0, 60);
}

console.log(JSON.stringify({ failure: await firstFailure() }));
process.exit(0);
