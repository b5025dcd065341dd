// Connect against real servers, which `npm test` does not need: each proof installs and starts its own, and says aloud
// what it had to skip.
//
//   bun test/connect/run.ts [--quick] [NAME ...]
//
// --quick: those that need no JVM and end within two minutes together. Files named *.real.ts are suites of bun:test.

import { join } from "node:path";
import { parseArgs } from "node:util";

interface Proof {
  readonly name: string;
  /** From this folder, and its arguments. */
  readonly command: readonly [file: string, ...string[]];
  readonly isQuick: boolean;
}

const proofs: readonly Proof[] = [
  { name: "worker", command: ["beside-worker.ts"], isQuick: false },
  { name: "processes", command: ["processes.real.ts"], isQuick: false },
  { name: "postgres", command: ["capture/postgres.real.ts"], isQuick: true },
  { name: "mysql", command: ["capture/mysql.real.ts"], isQuick: false },
  { name: "mongodb", command: ["capture/mongodb.real.ts"], isQuick: true },
  { name: "beside-debezium", command: ["capture/beside-debezium.ts"], isQuick: false },
  { name: "pipeline", command: ["pipeline.ts"], isQuick: false },
  { name: "sql", command: ["sql/servers.real.ts"], isQuick: true },
  { name: "server-settings", command: ["server-settings.real.ts"], isQuick: false },
  { name: "s3", command: ["sinks/s3.real.ts"], isQuick: false },
  { name: "search", command: ["sinks/search.real.ts"], isQuick: false },
  { name: "transforms", command: ["transforms/judge.ts"], isQuick: false },
];

const { values, positionals } = parseArgs({
  options: { quick: { type: "boolean" } },
  allowPositionals: true,
});
const unknown = positionals.filter((name) => !proofs.some((proof) => proof.name === name));
if (unknown.length > 0) {
  console.error(`No proof ${unknown[0]}; there are: ${proofs.map(({ name }) => name).join(", ")}`);
  process.exit(2);
}

const failed: string[] = [];
for (const { name, command, isQuick } of proofs) {
  if (positionals.length > 0 ? !positionals.includes(name) : values.quick && !isQuick) continue;
  console.log(`\n== ${name}`);
  const began = performance.now();
  const [file, ...args] = command;
  const runner = file.endsWith(".real.ts") ? ["test", "--timeout", "240000"] : [];
  const child = Bun.spawn([process.execPath, ...runner, join(import.meta.dir, file), ...args], {
    stdio: ["ignore", "inherit", "inherit"],
  });
  if ((await child.exited) !== 0) failed.push(name);
  console.log(`== ${name} took ${Math.round((performance.now() - began) / 1_000)} s`);
}
console.log(failed.length === 0 ? "\nall held" : `\nfailed: ${failed.join(", ")}`);
process.exit(failed.length === 0 ? 0 : 1);
