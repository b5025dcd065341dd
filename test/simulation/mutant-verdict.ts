// What became of one mutant: it is planted in a process of its own, and meets seeds, or its test.
//
//   it does not fit, compile or load    --> broken
//   nothing fails                       --> survives
//   a process or a test is out of time  --> timeout: a busy machine does that to sound code too
//   a seed or a test fails              --> once more without the mutant: passes --> killed, fails too --> broken
//
// A mutant that hangs is killed only where that is told in virtual time, as by the invariant "liveness". Promise: nothing else
// counts as a kill. Left to others: planting (mutant-loader.ts), which seeds (mutant-victim.ts), the table (mutants.ts).

import type { Edit, Mutant } from "./mutant-list.ts";
import type { Failure, Simulator, VictimOrder } from "./mutant-victim.ts";

export type Verdict =
  /** `seeds`: of that simulator, the failing one included. */
  | { readonly kind: "killed"; killer: Simulator | "test"; by: string; seeds: number }
  | { readonly kind: "survives" | "timeout" | "broken"; readonly why: string };

/** How many seeds of each simulator a mutant meets at most. */
export type Budget = Pick<VictimOrder, "raftSeeds" | "clusterSeeds">;

/** A process that has ended. */
export interface Ended {
  readonly out: string;
  readonly err: string;
  readonly exitCode: number | null;
  readonly signalCode: string | number | null;
}

/** Seconds of the processor, for others may be at work here. */
const victimSeconds = 200;
const here = new URL("./", import.meta.url).pathname;
const root = new URL("../../", import.meta.url).pathname;

/** One that names a test, and faults or episodes, meets the seeds first. */
export async function judge(mutant: Mutant, budget: Budget): Promise<Verdict> {
  const { id, test, faults, episodes } = mutant;
  const flaw = (await flawOf(mutant)) ?? (await loadFailure(mutant));
  if (flaw !== null) return { kind: "broken", why: flaw };
  if (test === undefined) return await judgeBySeeds({ id, ...budget });
  if ((faults ?? episodes) === undefined) return await judgeByTest(id, test);
  const bySeeds = await judgeBySeeds({ id, ...budget });
  if (bySeeds.kind === "killed" || bySeeds.kind === "broken") return bySeeds;
  const byTest = await judgeByTest(id, test);
  if (byTest.kind !== "killed") return byTest;
  return { ...byTest, by: `${byTest.by} (seeds: ${bySeeds.kind})` };
}

/** Why the mutant is not the bug that it claims to be; null: it fits one place, compiles, and names only what is there.
 *  A name that is gone would fail every test, and pass for a kill. */
export async function flawOf(mutant: Edit & Pick<Mutant, "also">): Promise<string | null> {
  if (mutant.also?.file === mutant.file) return "edits one file twice";
  for (const { file, find, replace } of mutant.also ? [mutant, mutant.also] : [mutant]) {
    const parts = (await Bun.file(root + file).text()).split(find);
    if (parts.length !== 2) return `fits ${parts.length - 1} places of ${file}`;
    // A define replaces a name only where nothing binds it.
    const names = (replace.match(/[a-z_]\w*/gi) ?? []).filter((name) => !(name in globalThis));
    const define = Object.fromEntries(names.map((name) => [name, `UNBOUND.${name}`]));
    try {
      const code = new Bun.Transpiler({ loader: "ts", define }).transformSync(parts.join(replace));
      const unbound = /UNBOUND\.(\w+)/.exec(code)?.[1];
      if (unbound !== undefined) return `names ${unbound}, which ${file} does not know`;
    } catch (error) {
      return `does not compile: ${String(error)}`;
    }
  }
  return null;
}

/** Nodes import much of the program late, in the middle of a seed or a test. */
async function loadFailure({ id, file, also }: Mutant): Promise<string | null> {
  const paths = also === undefined ? [file] : [file, also.file];
  const imports = paths.map((path) => `await import(${JSON.stringify(root + path)});`);
  const { exitCode, err } = await run(id, ["--eval", `${imports.join("")} process.exit(0);`]);
  return exitCode === 0 ? null : `does not load: ${errorIn(err)}`;
}

async function judgeBySeeds(order: VictimOrder): Promise<Verdict> {
  const victim = `${here}mutant-victim.ts`;
  const verdict = verdictOfSeeds(await run(order.id, [victim, JSON.stringify(order)]));
  if (verdict.kind !== "killed" || verdict.killer === "test") return verdict;
  const only = { simulator: verdict.killer, nth: verdict.seeds };
  const control = await run(null, [victim, JSON.stringify({ ...order, only })]);
  return controlled(verdict, verdictOfSeeds(control));
}

async function judgeByTest(id: string, test: string): Promise<Verdict> {
  const command = ["test", "--bail", "--timeout", String(victimSeconds * 1_000), root + test];
  const verdict = verdictOfTest(await run(id, command));
  if (verdict.kind !== "killed") return verdict;
  // The report joins the names of a test and its groups by " > ", the filter by a space.
  const name = `^${RegExp.escape(verdict.by.replaceAll(" > ", " "))}$`;
  return controlled(verdict, verdictOfTest(await run(null, [...command, "-t", name])));
}

/** `control`: of the same seed or test without the mutant. */
export function controlled(kill: Verdict & { kind: "killed" }, control: Verdict): Verdict {
  if (control.kind === "survives") return kill;
  const kind = control.kind === "timeout" ? "timeout" : "broken";
  return { kind, why: `"${kill.by}" does not pass without the mutant either` };
}

export function verdictOfSeeds(ended: Ended): Verdict {
  const line = ended.out.trim().split("\n").at(-1) ?? "";
  if (!line.startsWith("{")) return cutShort(ended);
  const { failure } = JSON.parse(line) as { failure: Failure | null };
  if (failure === null) return { kind: "survives", why: "all seeds pass" };
  return { kind: "killed", killer: failure.simulator, by: failure.by, seeds: failure.nth };
}

export function verdictOfTest(ended: Ended): Verdict {
  if (ended.exitCode === 0) return { kind: "survives", why: "its test passes" };
  const failed = /^\(fail\) (.*?)(?: \[[\d.]+m?s\])?$(\n\s*\^ .*timed out)?/m.exec(ended.err);
  if (failed === null) return cutShort(ended);
  const [, by, isLate] = failed;
  return isLate ? { kind: "timeout", why: by } : { kind: "killed", killer: "test", by, seeds: 0 };
}

function cutShort({ signalCode, err }: Ended): Verdict {
  if (signalCode === "SIGKILL" || signalCode === "SIGXCPU")
    return { kind: "timeout", why: `${victimSeconds} s of the processor` };
  return { kind: "broken", why: `could not run: ${signalCode ?? errorIn(err)}` };
}

/** `planted`: the id of a mutant; null: the sources as they are. */
async function run(planted: string | null, args: readonly string[]): Promise<Ended> {
  // Nodes that a test starts as processes get the mutant too.
  const plant = { MUTANT: planted ?? "", BUN_OPTIONS: `--preload=${here}mutant-loader.ts` };
  const limited = `ulimit -t ${victimSeconds}; exec "$0" "$@"`;
  const child = Bun.spawn(["sh", "-c", limited, process.execPath, ...args], {
    env: { ...process.env, ...(planted === null ? {} : plant) },
    stdout: "pipe",
    stderr: "pipe",
  });
  const [out, err] = await Promise.all([
    new Response(child.stdout).text(),
    new Response(child.stderr).text(),
    child.exited,
  ]);
  return { out, err, exitCode: child.exitCode, signalCode: child.signalCode };
}

const errorIn = (err: string): string => /^\w*error: .*/im.exec(err)?.[0] ?? err.slice(0, 200);
