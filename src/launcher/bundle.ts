// Makes the bundle with which a node starts in half the time: `npm install` in a checkout does, and `npm pack`.
//
//   dist/node/command.js        src/command.ts and all that it imports, with its bytecode
//   dist/node/NAME-worker.js    the same of each Worker
//   dist/node/sources.json      what they were made from (fresh-bundle.ts)
//   dist/node/licences.txt      of the packages that are in them
//
// Promise: it changes only how fast a start is. Without a bundle, or with one that is older than its sources, the node
// runs from the sources; src/main.ts decides. It holds no path of the machine that made it. Names are kept, so that the
// stack of an error can be read.

import {
  existsSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from "node:fs";
import { join, relative, resolve } from "node:path";
import manifest from "../../package.json" with { type: "json" };
import { workerFiles } from "../program-files.ts";
import { systemWorld } from "../world.ts";
import { contentsOf, freshBundle, looksOf, type BundleSources } from "./fresh-bundle.ts";

const packageRoot = resolve(import.meta.dirname, "..", "..");
const sourceFolder = join(packageRoot, "src");

/** Plain JavaScript that every node loads: from their own files they take 10, 6 and 130 ms. The others stay where they
 *  are installed. */
const bundledPackages = ["hono", "msgpackr", "drizzle-orm"];

/** Times of files are as coarse as the kernel's ticks. */
const tickMs = 10;

if (freshBundle(packageRoot) === null) await makeBundle();

async function makeBundle(): Promise<void> {
  const target = join(packageRoot, "dist", "node");
  const folder = `${target}.${process.pid}`;
  mkdirSync(folder, { recursive: true });
  try {
    const began = systemWorld.now() - tickMs;
    const files = await build(folder);
    refuseChanged(files, began);
    const sources: BundleSources = {
      bun: Bun.version,
      files,
      contents: contentsOf(packageRoot, files),
      looks: looksOf(packageRoot, files),
    };
    writeFileSync(join(folder, "sources.json"), JSON.stringify(sources));
    writeFileSync(join(folder, "licences.txt"), bundledPackages.map(licenceOf).join("\n"));
    rmSync(target, { recursive: true, force: true });
    renameSync(folder, target);
  } finally {
    rmSync(folder, { recursive: true, force: true });
  }
}

/** Every source that went into it, from the package's root. package.json stands for the packages, which it pins. */
async function build(outdir: string): Promise<readonly string[]> {
  const entries = Object.entries({ command: "./command.ts", ...workerFiles });
  const inputs = new Set([import.meta.filename, join(packageRoot, "package.json")]);
  for (const [name, entry] of entries) {
    const { metafile } = await Bun.build({
      entrypoints: [join(sourceFolder, entry)],
      outdir,
      naming: `${name}.[ext]`,
      target: "bun",
      format: "cjs",
      bytecode: true,
      minify: { whitespace: true, syntax: true },
      external: Object.keys({ ...manifest.dependencies, ...manifest.peerDependencies }).filter(
        (one) => !bundledPackages.includes(one),
      ),
      // In this format Bun would put in the source's path on the machine that builds.
      define: { "import.meta.url": "bundleUrl" },
      banner: "const bundleUrl = Bun.pathToFileURL(__filename).href;",
      metafile: true,
    });
    for (const input of Object.keys(metafile?.inputs ?? {})) inputs.add(resolve(input));
  }
  return [...inputs]
    .map((input) => relative(packageRoot, input))
    .filter((file) => !file.includes("node_modules"))
    .sort();
}

function licenceOf(name: string): string {
  const folder = join(packageRoot, "node_modules", name);
  const read = (file: string): string => readFileSync(join(folder, file), "utf8");
  const { license } = JSON.parse(read("package.json")) as { readonly license: string };
  return `${name} (${license})\n\n${existsSync(join(folder, "LICENSE")) ? read("LICENSE") : ""}`;
}

/** What was edited while it was read may be old in one part and new in another. */
function refuseChanged(files: readonly string[], since: number): void {
  const changed = files.find((file) => statSync(join(packageRoot, file)).ctimeMs >= since);
  if (changed !== undefined) throw new Error(`${changed} was changed while it was bundled`);
}
