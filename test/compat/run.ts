// Other people's test suites against the mounts below /compat, on nodes that are real processes with real folders.
//
//   bun test/compat/run.ts [--nodes 1|3] [--deno] [--only PATTERN] [SUITE...]        SUITE: a file in suites/; none: all
//
// A suite is installed below ~/.cache/rivulet/compat at its first run. Ends with 1 when a test fails that its suite does not
// name as known, or when none passes.

import { readdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import type { SuiteRow } from "../clients/suite-table.ts";
import { ClusterProcesses, untilThreeVoters } from "../node/cluster-processes.ts";
import { folderOf, type Suite } from "./suite.ts";

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: {
    nodes: { type: "string", default: "1" },
    deno: { type: "boolean", default: false },
    only: { type: "string" },
  },
});
const root = join(import.meta.dir, "../..");
const all = readdirSync(join(import.meta.dir, "suites"))
  .filter((file) => file.endsWith(".ts"))
  .map((file) => file.slice(0, -".ts".length));
const unknown = positionals.find((name) => !all.includes(name));
if (unknown !== undefined) throw new Error(`There is no suite ${unknown}, only ${all.join(", ")}`);
if (!["1", "3"].includes(values.nodes))
  throw new Error(`--nodes must be 1 or 3, got ${values.nodes}`);

for (const name of positionals.length > 0 ? positionals : all) {
  const { suite } = (await import(`./suites/${name}.ts`)) as { suite: Suite };
  if (!report(suite, await runOnFreshNodes(name, suite))) process.exitCode = 1;
}

async function runOnFreshNodes(name: string, suite: Suite): Promise<readonly SuiteRow[]> {
  await using cluster = new ClusterProcesses();
  const deno = [join(root, "node_modules/.bin/deno"), "run", "-A", join(root, "src/main.ts")];
  if (values.deno) cluster.program = { command: deno };
  while (cluster.members.length < Number(values.nodes))
    await cluster.add(...(suite.flags ?? []), ...((await suite.ownFlags?.()) ?? []));
  const urls = cluster.members.map(({ url }) => url);
  if (urls.length === 3) await untilThreeVoters(urls[0]);
  const killAndRestart = async (url: string): Promise<void> => {
    const member = cluster.members[urls.indexOf(url)];
    await member.process.killHard();
    await cluster.restart(member, ...(suite.flags ?? []));
  };
  return await suite.run({
    killAndRestart,
    url: urls.at(-1)!,
    urls,
    folder: folderOf(name),
    only: values.only,
  });
}

/** Prints the counts and each failure. False: not as the suite expects. */
function report({ title, known = {} }: Suite, rows: readonly SuiteRow[]): boolean {
  const of = (outcome: SuiteRow["outcome"]) => rows.filter((row) => row.outcome === outcome);
  const [passed, failed, notRun] = [of("passed"), of("failed"), of("not run")];
  const where = `${values.nodes === "1" ? "one node" : "three nodes"} on ${values.deno ? "Deno" : "Bun"}`;
  console.log(
    `${title}, ${where}: ${passed.length} passed, ${failed.length} failed, ${notRun.length} not run`,
  );
  for (const { test, why } of failed)
    console.log(test in known ? `  known   ${test}: ${known[test]}` : `  FAILED  ${test}: ${why}`);
  return passed.length > 0 && failed.every(({ test }) => test in known);
}
