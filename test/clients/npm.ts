// A package of npm in a folder of its own below node_modules, for clients that few tests need: made once.

import { join } from "node:path";
import { installOnce } from "./install-once.ts";

const root = join(import.meta.dir, "../../node_modules/.cache/npm");

/** The module to import of a package (name@version), or why there is none. Scripts of packages are not run. */
export function npmWith(wanted: string): string | { readonly why: string } {
  const folder = join(root, wanted.replaceAll(/[^\w.-]+/g, "-"));
  const failure = installOnce(folder, () => {
    if (Bun.which("npm") === null) return { why: "npm is not installed" };
    // Engines are Node's: the clients run on this runtime.
    const flags = ["--prefix", folder, "--ignore-scripts", "--no-audit", "--force"];
    const { exitCode, stderr } = Bun.spawnSync(["npm", "install", ...flags, wanted], {
      stdout: "ignore",
    });
    return exitCode === 0
      ? null
      : { why: `npm install ${wanted}: ${stderr.toString().slice(-200)}` };
  });
  return failure ?? Bun.resolveSync(wanted.slice(0, wanted.lastIndexOf("@")), folder);
}
