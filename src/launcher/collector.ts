// How a node's garbage is collected under Bun. JavaScriptCore reads these settings (collector.json) only from the environment
// with which the process began.
//
//   forceRAMSize                 as on a machine of 256 MB: from 16 GB on, the growth factors are passed over
//   gcMaxHeapSize                no limit, despite its name, but the nursery: a collection after each 16 MiB that are allocated
//   ...HeapGrowthFactor (g)      with a fixed nursery these two only decide when a collection is a full one: once the heap is
//   minEdenToOld...Ratio (r)     (g - 1) / r - (g - 1) = 1.8 times what the last full one left. With a small g, which bounded the heap
//                                before, every second one was full, and their last pauses were everybody's p99
//   minimumMutatorUtilization    the thread keeps half of its time during a collection. By default it stands still until the
//                                end once callers have made it allocate enough
//   codeBlockAgingLease...       compiled code that has not run of late is dropped three times as soon: a node with many kinds
//                                of requests had 40 MB of it
//
// Bun does not start with a setting that it does not know: see to them when its version changes.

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
