// Builds the node as one file, from the sources that the npm package has.
//
//   bun edge/deploy/executable.ts [PLATFORM]       prints its path, out/executables/rivulet-PLATFORM
//
// In it: Bun, every module as bytecode, the connectors' drivers, the addons, the migrations and the console. Three things
// differ from the package: the entry (src/launcher/executable.ts), where its own files are found (embedded-files.ts), and
// that addons are named here instead of being looked for, which would need a shell and ldd.

import type { BunPlugin } from "bun";
import { readFileSync } from "node:fs";
import { join, relative, resolve } from "node:path";
import { workerFiles } from "../../src/program-files.ts";
import {
  addonFor,
  bunFor,
  packageRoot,
  platformsAsked,
  thisPlatform,
  type AddonUser,
  type Platform,
} from "./platforms.ts";

export interface Executable {
  readonly path: string;
  /** Whose code is in it, by their paths below node_modules; neither Bun nor the addons. */
  readonly packages: readonly string[];
}

const source = (path: string): string => join(packageRoot, "src", path);

/** Rejects with AggregateError where the sources do not build. Cost: about 10 s of CPU. */
export async function buildExecutable(platform: Platform): Promise<Executable> {
  // Importing it builds the console.
  const { packages: ofConsole } = await import("../console/build.ts");
  const path = join(packageRoot, "out", "executables", `rivulet-${platform}`);
  const entries = Object.entries(workerFiles).map(([name, file]) => [
    name,
    relative(packageRoot, source(file)).replace(/\.ts$/, ".js"),
  ]);
  const { metafile } = await Bun.build({
    entrypoints: ["launcher/executable.ts", ...Object.values(workerFiles)].map(source),
    root: packageRoot,
    target: "bun",
    format: "esm",
    // What a node does not use is then not even loaded.
    splitting: true,
    bytecode: true,
    // Names are kept, so that the stack of an error can be read.
    minify: { whitespace: true, syntax: true },
    define: { embeddedEntries: JSON.stringify(Object.fromEntries(entries)) },
    plugins: [embedding(platform)],
    metafile: true,
    compile: {
      outfile: path,
      target: `bun-${platform}`,
      executablePath: bunFor(platform),
      assets: [join(packageRoot, "drizzle"), join(packageRoot, "dist/console.json")],
      // Code that runs once is not worth compiling: a fifth of the CPU time of a start. The entry ends this.
      jitPolicy: 8,
      // The folder in which a person happens to be is none of the node's business,
      autoloadDotenv: false,
      autoloadBunfig: false,
      // but plugins import the packages beside them.
      autoloadPackageJson: true,
    },
  });
  const names = Object.keys(metafile?.inputs ?? {}).flatMap(
    (input) =>
      /node_modules\/((?:.*\/node_modules\/)?(?:@[^/]+\/)?[^/]+)/.exec(resolve(input))?.[1] ?? [],
  );
  return { path, packages: [...new Set([...names, ...ofConsole])].sort() };
}

function embedding(platform: Platform): BunPlugin {
  const loader = JSON.stringify(source("launcher/embedded-addon.ts"));
  const addon = (user: AddonUser): string =>
    `require(${loader}).loadAddon(() => require(${JSON.stringify(addonFor(user, platform))}))`;
  return {
    name: "embedding",
    setup(build) {
      build.onResolve({ filter: /\/program-files\.ts$/ }, () => ({
        path: source("launcher/embedded-files.ts"),
      }));
      // For importBinlogEvents(). In a chunk of their own the classes would be renamed, and events are told by those names.
      build.onLoad({ filter: /\/@vlasky\/zongji\/index\.js$/ }, ({ path }) => ({
        contents: `${readFileSync(path, "utf8")}\nexport { TableMap } from "./lib/binlog_event.js";`,
      }));
      for (const user of ["@node-rs/crc32", "snappy", "lz4-napi"] as const)
        build.onLoad({ filter: new RegExp(`/node_modules/${user}/index\\.js$`) }, () => ({
          contents: `Object.assign(exports, ${addon(user)});`,
        }));
      build.onLoad({ filter: /\/node_modules\/libsql\/index\.js$/ }, ({ path }) => ({
        contents: withAddon(readFileSync(path, "utf8"), addon("libsql")),
      }));
      // An optional addon that msgpackr does without.
      build.onLoad({ filter: /\/node_modules\/msgpackr-extract\/index\.js$/ }, () => ({
        contents: "module.exports = null;",
      }));
    },
  };
}

/** libsql's module without its search. */
function withAddon(text: string, addon: string): string {
  const search = /const \{ load, currentTarget \}[^]*?\nfunction requireNative\(\) \{[^]*?\n\}\n/;
  if (!search.test(text)) throw new Error("libsql finds its addon in another way than it did");
  return text.replace(search, () => `const requireNative = () => ${addon};\n`);
}

if (import.meta.main) {
  const [platform = thisPlatform()] = platformsAsked("bun edge/deploy/executable.ts [PLATFORM]");
  const { path } = await buildExecutable(platform);
  console.log(path);
}
