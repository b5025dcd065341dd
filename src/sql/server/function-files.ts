// Where an operator's own SQL functions lie: the modules in the folder `functions` of --plugins.

import { existsSync, readdirSync } from "node:fs";
import { join, resolve } from "node:path";

export function functionFiles(plugins: string | null): string[] {
  const folder = plugins && resolve(plugins, "functions");
  if (folder === null || !existsSync(folder)) return [];
  const modules = readdirSync(folder).filter((file) => /(?<!\.test|\.d)\.m?[jt]s$/.test(file));
  return modules.sort().map((file) => join(folder, file));
}
