// `npm test` and `bun run test`: every test under test/, and one closing line that says how many there were.
//
//   N passed, N failed[, N skipped]
//
// Promise: the counts are the runner's own; a file that could not be loaded counts as a failure, so does a runner that
// died without a summary; the exit code is 0 exactly when nothing failed. Arguments go to `bun test` (names of files).
//
// Files run side by side, a process for each core; `--parallel=1` runs them one after the other. So a file shares no fixed
// port or folder with another, and leaves the checkout as it is.

import { availableParallelism } from "node:os";
import { portions } from "../src/portions.ts";
import { Semaphore } from "../src/semaphore.ts";
import { summaryOf, closingLine, type TestSummary } from "./test-summary.ts";

/** Ends a test or hook that hangs. Bun's 5 s also end sound ones: removing an installed package took 12 s on a busy disk. */
const timeout = "--timeout=60000";
/** Tests marked `concurrent` mostly wait for real timers, but each has a cluster of processes. */
const concurrency = "--max-concurrency=3";
const cores = Math.min(availableParallelism(), 8);
/** Loading and compiling the modules anew costs more than most files' tests. But a process keeps what its files have left behind:
 *  after 200 it took 1.8 GB, and its tests several times as long. */
const filesPerProcess = 16;
/** Little code stays hot for long here: at the usual 64,000 the last compiler takes more CPU than it saves. */
const compiler = { BUN_JSC_thresholdForFTLOptimizeAfterWarmUp: "1000000" };
const preload = "--preload=./test/short-lives.ts";
const root = `${import.meta.dir}/..`;

const given = process.argv.slice(2);
const total =
  given.length === 0
    ? await runAll()
    : await run([`--parallel=${cores}`, "--no-isolate", ...given], (text) =>
        process.stderr.write(text),
      );
await new Promise((flushed) => process.stderr.write("", flushed));
console.log(`\n${closingLine(total)}`);
process.exit(total.failed === 0 ? 0 : 1);

/** Each process tells when it has ended, so that their lines do not mix. */
async function runAll(): Promise<TestSummary> {
  const files = [...new Bun.Glob("./test/**/*.test.{ts,tsx}").scanSync(root)].sort();
  const free = new Semaphore(cores);
  const sum = { passed: 0, failed: 0, skipped: 0 };
  const failures: string[] = [];
  const runPortion = async (some: readonly string[]): Promise<void> => {
    const name = `${some[0]} to ${some.at(-1)}`;
    process.stderr.write(`Running ${name}\n`);
    const texts: string[] = [];
    const summary = await run(["--no-orphans", ...some], (text) => texts.push(text));
    process.stderr.write(texts.join(""));
    if (summary.failed > 0) failures.push(`${summary.failed} failed in ${name}\n`);
    for (const count of ["passed", "failed", "skipped"] as const) sum[count] += summary[count];
  };
  await Promise.all(
    portions(files, filesPerProcess).map((some) => free.run(() => runPortion(some))),
  );
  process.stderr.write(failures.join(""));
  return sum;
}

async function run(args: readonly string[], tell: (text: string) => void): Promise<TestSummary> {
  const child = Bun.spawn([process.execPath, "test", timeout, concurrency, preload, ...args], {
    cwd: root,
    env: { ...compiler, ...process.env },
    stdin: "ignore",
    stdout: "inherit",
    stderr: "pipe",
  });
  const decoder = new TextDecoder();
  let tail = "";
  const reader = child.stderr.getReader();
  // A process that a test left behind holds the pipe open: what the runner itself wrote is here soon after its end.
  void child.exited.then(() => setTimeout(() => void reader.cancel(), 1_000));
  for (;;) {
    const { done, value } = await reader.read();
    if (done) return summaryOf(tail, await child.exited);
    const text = decoder.decode(value, { stream: true });
    tell(text);
    tail = (tail + text).slice(-4_096);
  }
}
