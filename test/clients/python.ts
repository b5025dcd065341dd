// A Python with the packages of one client in it, which nobody here wrote: made once, below node_modules.

import { join } from "node:path";
import { installOnce } from "./install-once.ts";

const root = join(import.meta.dir, "../../node_modules/.cache/python");

/** Path of the interpreter, or why there is none: no Python here, or the package cannot be had. */
export function pythonWith(...requirements: string[]): string | { readonly why: string } {
  const folder = join(root, requirements.join().replaceAll(/[^\w.-]+/g, "-"));
  const python = join(folder, "bin/python");
  const failure = installOnce(folder, () => {
    if (Bun.which("python3") === null) return { why: "python3 is not installed" };
    for (const command of [
      ["python3", "-m", "venv", folder],
      [python, "-m", "pip", "install", "--quiet", "--disable-pip-version-check", ...requirements],
    ]) {
      const { exitCode, stderr } = Bun.spawnSync(command, { stdout: "ignore", stderr: "pipe" });
      if (exitCode !== 0)
        return { why: `${command.join(" ")}: ${stderr.toString().trim().slice(-200)}` };
    }
    return null;
  });
  return failure ?? python;
}
