// Whether a real path lies in a folder, and the rule that keeps the folders which callers reach apart from the node's own.

import { lstatSync, realpathSync } from "node:fs";
import { basename, dirname, join, resolve, sep } from "node:path";
import { Fault } from "../errors.ts";

type Flag = "files" | "secrets" | "plugins" | "data";

/** Else a connector could read seal.key or all topics, or write code that the node then runs. */
const keptOut: readonly (readonly [outer: Flag, inner: Flag])[] = [
  ["files", "secrets"],
  ["files", "plugins"],
  ["files", "data"],
  ["secrets", "data"],
];

/** Throws the Fault invalid_config. */
export function checkApart(folders: { readonly [Name in Flag]?: string | null }): void {
  for (const [outer, inner] of keptOut) {
    const [around, within] = [folders[outer], folders[inner]];
    if (around && within && isBelow(around, within))
      throw new Fault(
        "invalid_config",
        `Cannot start: connectors could reach --${inner} ${within} through --${outer} ${around}. Give --${outer} a folder of its own`,
      );
  }
}

/** Or the folder itself; links are followed. */
export const isBelow = (folder: string, path: string): boolean =>
  (realOf(path) + sep).startsWith(join(realOf(folder), sep));

/** The whole path without links, of a file that need not be there yet. */
export function realOf(path: string): string {
  const isThere = lstatSync(path, { throwIfNoEntry: false }) !== undefined;
  return isThere ? realpathSync(path) : join(realOf(dirname(resolve(path))), basename(path));
}
