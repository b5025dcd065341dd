// Which files below --plugins are an operator's modules: connectors and transforms in the folder itself, SQL's functions in
// its folder `functions`.

import { readdirSync } from "node:fs";
import { resolve } from "node:path";
import { isThere } from "./file-presence.ts";

/** Whole paths, by name; tests and declarations are left out. Throws where the folder cannot be read. */
export function pluginFiles(folder: string | null): string[] {
  if (folder === null) return [];
  const modules = readdirSync(folder).filter((file) => /(?<!\.test|\.d)\.m?[jt]s$/.test(file));
  return modules.toSorted().map((file) => resolve(folder, file));
}

export function functionFiles(plugins: string | null): string[] {
  const folder = plugins && resolve(plugins, "functions");
  return folder !== null && isThere(folder) ? pluginFiles(folder) : [];
}
