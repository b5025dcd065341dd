// Server programs for tests: from conda-forge, or unpacked from Debian's packages without installing them.
//
// Promise: each comes once, below node_modules, also when several tests ask at the same time; whoever lacks the tool to
// bring it hears why.

import { chmodSync, existsSync, mkdirSync, readdirSync, writeFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { $ } from "bun";

/** A folder, or why there is none. */
export type Found = string | { readonly why: string };

const cache = join(import.meta.dir, "../../../node_modules/.cache/connect-servers");

/** The folder of the programs of a package of conda-forge's, such as "mongodb=8.0". */
export function fromConda(spec: string): Promise<Found> {
  return once(spec.replace("=", "-"), "micromamba", async (folder) => {
    const root = join(folder, "root");
    if (!isComplete(folder))
      await $`flock ${folder} micromamba create -q -y -p ${root} -c conda-forge ${spec}`.quiet();
    return join(root, "bin");
  });
}

/** The root of a tree into which these packages of Debian's are unpacked; the first names it. */
export function fromDebian(packages: readonly string[]): Promise<Found> {
  return once(packages[0], "apt-get", async (folder) => {
    if (isComplete(folder)) return folder;
    const download = () => $`apt-get download -qq ${packages}`.cwd(folder).quiet();
    await download().catch(() => $`apt-get update -qq`.quiet().then(download));
    for (const file of readdirSync(folder).filter((name) => name.endsWith(".deb")))
      await $`dpkg -x ${file} .`.cwd(folder).quiet();
    return folder;
  });
}

/** True when it was found; else says aloud that `what` is skipped, and why. */
export function isFound(what: string, found: Found): found is string {
  if (typeof found !== "string") console.log(`skipped: ${what}: ${found.why}`);
  return typeof found === "string";
}

async function once(
  name: string,
  tool: string,
  bring: (folder: string) => Promise<string>,
): Promise<Found> {
  const folder = join(cache, name);
  if (!isComplete(folder) && Bun.which(tool) === null) return { why: `${tool} is not installed` };
  mkdirSync(folder, { recursive: true });
  // Another test may have made them for their owner alone, and under root the servers run as nobody.
  for (const above of [dirname(cache), cache]) chmodSync(above, 0o755);
  try {
    const programs = await bring(folder);
    writeFileSync(join(folder, "installed"), "");
    return programs;
  } catch (error) {
    const said = error instanceof $.ShellError ? error.stderr.toString() : String(error);
    return { why: `${tool} could not bring ${name}: ${said.slice(0, 300)}` };
  }
}

const isComplete = (folder: string): boolean => existsSync(join(folder, "installed"));
