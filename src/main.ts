// The process: hands the command line to the CLI and leaves with its exit code.
//
// Started by the launcher (src/launcher/rivulet.js), or directly: `bun src/main.ts start`, `deno run -A src/main.ts start`.
// Under Bun the program comes from its bundle where that is there and as new as the sources: a start then takes half the CPU.

import { createRequire } from "node:module";
import { dirname } from "node:path";
import process from "node:process";
import { restartWithCollectorSettings } from "./launcher/collector.ts";
import { freshBundle } from "./launcher/fresh-bundle.ts";

if (process.argv[2] === "start") restartWithCollectorSettings();
if ("Deno" in globalThis) (await import("./deno-chains.ts")).verifyChainsOnDeno();

// What is preloaded may change the sources as they load, which a bundle would pass over.
const isPreloaded = process.execArgv.some((option) =>
  /^(-r|--(preload|require|import))(=|$)/.test(option),
);
const bundle =
  process.versions.bun === undefined || isPreloaded
    ? null
    : freshBundle(dirname(import.meta.dirname));
const { runCommand } =
  bundle === null
    ? await import("./command.ts")
    : (createRequire(import.meta.url)(bundle) as typeof import("./command.ts"));

// Everything written was taken by then (Terminal.out waits); an input that still waits for a line must not hold us.
process.exit(await runCommand());
