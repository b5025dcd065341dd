// How a node's garbage is collected under Bun. JavaScriptCore reads these settings (collector.json) only from the environment
// with which the process began.
//
//   forceRAMSize                 as on a machine of 256 MB. From 16 GB on it lets a heap grow to three times what lives in it,
//                                and the journal's cache counts as living
//   smallHeapRAMFraction         a heap may double up to 128 MB,
//   mediumHeapGrowthFactor       and grow by 0.7 beyond. At 0.5 every second collection is a full one. In a large process
//                                it grows by the default 0.24: 0.5 and fewer timed collections took 504 MB under a crowd (test/bench/results.md)
//   minimumMutatorUtilization    the thread keeps half of its time during a collection. By default it stands still until the
//                                end once callers have made it allocate enough
//
// Bun does not start with a setting that it does not know: these have been JavaScriptCore's for many years.

import process from "node:process";
import { ownCommand } from "../program-files.ts";
import settings from "./collector.json" with { type: "json" };

/** Begins this process again, with the same id and arguments, unless it has the settings (rivulet.js passes them). Those
 *  that the environment names stay. Does nothing under Deno or on Windows. Cost: a start of Bun, about 10 ms. */
export function restartWithCollectorSettings(): void {
  if (process.versions.bun === undefined || process.platform === "win32") return;
  if (Object.keys(settings).every((name) => name in process.env)) return;
  const { argv, env } = process;
  // Descriptors beyond the standard three would be closed: the launcher's pipe, or a shell's <(command).
  if ("RIVULET_LAUNCHER_PIPE" in env || argv.some((word) => /\/fd\/\d+$/.test(word))) return;
  const [program, args] = ownCommand(argv.slice(2));
  process.execve?.(program, [program, ...args], { ...settings, ...env });
}
