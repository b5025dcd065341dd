// bun test/fuzz/fuzz.ts [--seconds 600] [--seed N] [--only NAME,NAME]
//
// Gives each family of decoders wrong input for about `seconds`, one family after the other, by running its tests again and
// again with new seeds. Every round is a process, so a crash or a hang in a native codec is a finding too.
//
// Promise: a round that fails is printed with its command, and the run ends with 1. fast-check prints the seeds that it drew.

import { spawnSync } from "node:child_process";
import { join } from "node:path";
import { parseArgs } from "node:util";

const { values } = parseArgs({
  options: {
    seconds: { type: "string", default: "600" },
    seed: { type: "string" },
    only: { type: "string" },
  },
});
const seconds = Number(values.seconds);
const firstSeed = Number(values.seed ?? Date.now() % 1_000_000);
/** A round that takes longer hangs. */
const roundMsMax = (2 * seconds + 300) * 1_000;

const tests = (...names: string[]): string =>
  `bun test --timeout ${roundMsMax} ${names.map((name) => `./test/${name}.test.ts`).join(" ")}`;

/** The command of round 0, 1, ... The journal's tests number their own seeds: each round goes further than the one before. */
const families: Readonly<Record<string, (round: number) => string>> = {
  "kafka-port": (round) =>
    `bun test/kafka/fuzz.ts --seconds ${seconds} --seed ${firstSeed + round}`,
  batches: (round) => `RIVULET_FUZZ_SEED=${firstSeed + round} ${tests("records/batch-fuzz")}`,
  decoders: (round) =>
    `RIVULET_FUZZ_SEED=${firstSeed + round} RIVULET_FUZZ_SCALE=${Math.ceil(seconds / 3)} ${tests("fuzz/decoders")}`,
  text: () =>
    tests(
      "edge/json-reader",
      "edge/cursor",
      "edge/where",
      "edge/http/request-head",
      "bytes/unicode",
    ),
  packets: () =>
    tests(
      "consensus/wire/message-codec",
      "consensus/wire/state-packets",
      "bytes/message-pack",
      "bytes/varint",
    ),
  wal: (round) => `SEEDS=${2 ** round} ${tests("journal/wal-scan")}`,
  segments: (round) =>
    `SEEDS=${150 * 2 ** round} ${tests("journal/segment-flips", "journal/catalogue-flips")}`,
};

/** Whether nothing was found. */
function fuzz(name: string): boolean {
  const start = performance.now();
  for (let round = 0; ; round += 1) {
    const [command, roundStart] = [families[name](round), performance.now()];
    const words = command.split(" ").map((word) => (word === "bun" ? process.execPath : word));
    const cwd = join(import.meta.dirname, "../..");
    const { status, signal, output } = spawnSync("env", words, {
      cwd,
      timeout: roundMsMax,
      maxBuffer: Infinity,
    });
    if (status !== 0) {
      console.log(
        `${output.join("").replaceAll(/^\(pass\).*\n/gm, "")}\n${name}: FAILED (${signal ?? status}): ${command}`,
      );
      return false;
    }
    const [spentMs, roundMs] = [start, roundStart].map((since) => performance.now() - since);
    if (spentMs + roundMs < seconds * 1_000) continue;
    console.log(`${name}: nothing found in ${round + 1} rounds, ${Math.round(spentMs / 1_000)} s`);
    return true;
  }
}

const names = values.only?.split(",") ?? Object.keys(families);
if (!(seconds > 0) || !names.every((name) => name in families))
  throw new Error(
    `--seconds must be above 0, and --only some of ${Object.keys(families).join(",")}`,
  );
console.log(`seed ${firstSeed}`);
process.exit(names.map(fuzz).includes(false) ? 1 : 0);
