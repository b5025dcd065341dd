// The last release and the working tree in one cluster: `rivulet cluster upgrade --each` takes three nodes forward, back
// and forward, then the level is raised, while every kind of client works (nemesis/mixed-workload.ts). None may meet an error.
//
//   bun test/levels/upgrade.ts [--from REF] [--pause-ms 100]
//
// Needs git with that commit, npm, and Python for librdkafka. The command that upgrades is the working tree's.

import { execFileSync } from "node:child_process";
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { parseArgs } from "node:util";
import { thisProgram } from "../../src/levels.ts";
import { MixedWorkload } from "../nemesis/mixed-workload.ts";
import { ClusterProcesses, until, untilThreeVoters } from "../node/cluster-processes.ts";
import { sparePort } from "../../src/testing/spare-port.ts";

/** Version 0.2.0, of level 3. The one before is 6834c090: 0.1.0, of level 2. */
const lastRelease = "adef7c30";
/** A cluster that stands still must not keep the verdict back. */
const stepMsMax = 180_000;
const root = join(import.meta.dirname, "..", "..");
const { values } = parseArgs({
  options: {
    from: { type: "string", default: lastRelease },
    "pause-ms": { type: "string", default: "100" },
  },
});

const programAt = (tree: string): string[] => [process.execPath, join(tree, "src", "main.ts")];

const flagsOf = (kafka: string) => ["--kafka", kafka, "--config", "log.cleaner.backoff.ms=5000"];

/** With the packages of its own lock file. */
function checkOut(ref: string, folder: string): string {
  mkdirSync(folder);
  const input = execFileSync("git", ["archive", ref], { cwd: root, maxBuffer: Infinity });
  execFileSync("tar", ["-x"], { cwd: folder, input });
  const quiet = ["--ignore-scripts", "--no-audit", "--no-fund", "--loglevel=error"];
  execFileSync("npm", ["ci", "--omit=dev", ...quiet], { cwd: folder });
  return folder;
}

async function upgrade(url: string, ...args: readonly string[]): Promise<string> {
  const command = [...programAt(root), "cluster", "upgrade", "--url", url, ...args];
  const child = Bun.spawn(command, { stderr: "inherit", timeout: stepMsMax });
  if ((await child.exited) !== 0) throw new Error(`cluster upgrade ${args.join(" ")} has failed`);
  return await new Response(child.stdout).text();
}

async function prove(): Promise<readonly string[]> {
  await using cluster = new ClusterProcesses();
  const older = checkOut(values.from, cluster.folder("older"));
  for (const tree of [older, root])
    execFileSync(process.execPath, [join(tree, "src/launcher/bundle.ts")]);
  cluster.program = { command: programAt(older) };
  const nodes: { n: number; url: string; kafka: string }[] = [];
  for (const n of [1, 2, 3]) {
    const kafka = `127.0.0.1:${await sparePort()}`;
    nodes.push({ n, kafka, url: (await cluster.add(...flagsOf(kafka))).url });
  }
  const [{ url }] = nodes;
  await untilThreeVoters(url);

  // What systemd is to an operator.
  using supervisor = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    idleTimeout: 0,
    async fetch(request) {
      const at = Number(new URL(request.url).pathname.slice(1)) - 1;
      await cluster.members[at].process.stop();
      await cluster.restart(cluster.members[at], ...flagsOf(nodes[at].kafka));
      return new Response();
    },
  });

  using load = new MixedWorkload(nodes, Number(values["pause-ms"]));
  await load.start();
  await until("every client to work", async () => load.counts.size >= 11, 120_000);
  const rounds = { forward: root, back: older, "forward again": root };
  for (const [name, tree] of Object.entries(rounds)) {
    console.log(`\n== ${name}`);
    cluster.program = { command: programAt(tree) };
    console.log(
      await upgrade(url, "--each", `curl -fsS --noproxy '*' ${supervisor.url.href}{node}`),
    );
  }
  const { level } = JSON.parse(await upgrade(url, "--finish", "--json")) as { level: number };
  console.log(`== finished: level ${level}`);
  const acknowledged = () => load.counts.get("librdkafka-transactions acknowledged") ?? 0;
  const before = acknowledged();
  await until("work in the new level", async () => acknowledged() > before + 10, 120_000);

  const violations = await load.judge(console.log);
  const counts = [...load.counts].map(([name, count]) => `${name}: ${count}`).sort();
  console.log(counts.join("\n"));
  // Every fourth of these transactions is aborted on purpose.
  const isGood = /( acknowledged| read|^librdkafka-transactions refused): /;
  return [
    ...violations,
    ...counts.filter((line) => !isGood.test(line)).map((line) => `an error at ${line}`),
    ...(level === thisProgram.levels[1] ? [] : [`the cluster stays in level ${level}`]),
  ];
}

const faults = await prove();
console.log(faults.length === 0 ? "\nNo client met an error" : `\nFAILED\n${faults.join("\n")}`);
process.exit(faults.length === 0 ? 0 : 1);
