// DIR/level.json: the level in which the node's cluster worked when it last heard of it (levels.ts).
//
// Read before anything else of the folder, so that a program that is too old for it names the version wanted, and meets no
// file that it cannot read. Promise: a lost or damaged file costs nothing but that: the cluster's own log tells the level
// again. Left to others: the truth (cluster/committed-level.ts).

import { rmSync } from "node:fs";
import { join } from "node:path";
import { Fault } from "../errors.ts";
import { readHint } from "../file-presence.ts";
import { firstLevel, misfit, type Level, type Levels } from "../levels.ts";
import { jsonOrNull } from "../parsed-json.ts";
import { writeHint } from "./data-folder.ts";

const levelFile = (dir: string): string => join(dir, "level.json");

/** What the folder says; the first level where it says nothing. */
export function readLevel(dir: string): Level {
  const { level, version } = (jsonOrNull(readHint(levelFile(dir)) ?? "") ?? {}) as Partial<Level>;
  const isWhole = Number.isSafeInteger(level) && typeof version === "string";
  return isWhole ? { level: level!, version } : firstLevel;
}

/** The node writes in the folder's level from now on. Throws Fault unsupported_version when its program cannot. */
export function followFolder(dir: string, levels: Levels): void {
  const level = readLevel(dir);
  const why = misfit(levels.range, level);
  if (why === null) return levels.follow(level);
  throw new Fault("unsupported_version", `Cannot use ${dir}: ${why}`, { members: { ...level } });
}

/** Never throws. */
export function writeLevel(dir: string, { level, version }: Level): void {
  if (readLevel(dir).level !== level) writeHint(levelFile(dir), { level, version });
}

/** The folder goes to another cluster, whose members would refuse a level that they cannot do. */
export function forgetLevel(dir: string): void {
  rmSync(levelFile(dir), { force: true });
}
