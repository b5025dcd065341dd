// The executable's process, in place of main.ts and rivulet.js: a command line, or one of a node's own children.

import process from "node:process";
import type { ChildName } from "../program-files.ts";
import { systemWorld } from "../world.ts";
import { restartWithCollectorSettings } from "./collector.ts";
import { childFlag, workerUrl } from "./embedded-files.ts";

/** By then a start is over, and the compiler may be as eager as ever (jitPolicy of the build). */
const startMs = 1_000;
systemWorld.setTimer(startMs, () => Bun.unsafe.setJITPolicy(1));

if (process.argv[2] === childFlag) {
  const [, name] = process.argv.splice(2, 2);
  await import(workerUrl(name as ChildName).href);
} else {
  if (process.argv[2] === "start") restartWithCollectorSettings();
  const { runCommand } = await import("../command.ts");
  process.exit(await runCommand());
}
