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
import { summaryOf, closingLine } from "./test-summary.ts";

/** Ends a test or hook that hangs. Bun's 5 s also end sound ones: removing an installed package took 12 s on a busy disk. */
const timeout = "--timeout=60000";
/** Tests marked `concurrent` mostly wait for real timers, but each has a cluster of processes. */
const concurrency = "--max-concurrency=3";
/** A process keeps its modules from file to file: loading and compiling them anew costs more than most files' tests. */
const parallel = [`--parallel=${Math.min(availableParallelism(), 8)}`, "--no-isolate"];
/** Little code stays hot for long here: at the usual 64,000 the last compiler takes more CPU than it saves. */
const compiler = { BUN_JSC_thresholdForFTLOptimizeAfterWarmUp: "1000000" };
const preload = "--preload=./test/short-lives.ts";

const child = Bun.spawn(
  [process.execPath, "test", timeout, concurrency, preload, ...parallel, ...process.argv.slice(2)],
  {
    cwd: `${import.meta.dir}/..`,
    env: { ...compiler, ...process.env },
    stdin: "ignore",
    stdout: "inherit",
    stderr: "pipe",
  },
);

const decoder = new TextDecoder();
let tail = "";
const reader = child.stderr.getReader();
// A process that a test left behind holds the pipe open: what the runner itself wrote is here soon after its end.
void child.exited.then(() => setTimeout(() => void reader.cancel(), 1_000));
for (;;) {
  const { done, value } = await reader.read();
  if (done) break;
  process.stderr.write(value);
  tail = (tail + decoder.decode(value, { stream: true })).slice(-4_096);
}
const summary = summaryOf(tail, await child.exited);
console.log(`\n${closingLine(summary)}`);
process.exit(summary.failed === 0 ? 0 : 1);
