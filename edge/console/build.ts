// Builds the console into dist/console.json: `npm install` in a checkout does, `npm pack` does, and so does a node in a
// checkout when its console is first asked for (edge/server/console.ts).
//
//   { "index.html": { "type": "text/html;charset=utf-8", "gzip": "<base64>" }, "chunk-<hash>.js": ... }
//
// One file, so that a rename replaces all of it: several nodes of one checkout may build at once.

import { mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { basename, dirname, join } from "node:path";

const root = join(import.meta.dirname, "../..");
const target = join(root, "dist/console.json");

const { outputs } = await Bun.build({
  entrypoints: [join(import.meta.dirname, "index.html")],
  publicPath: "/console/",
  target: "browser",
  minify: true,
  jsx: { runtime: "automatic", importSource: "preact", development: false },
  define: { "process.env.NODE_ENV": '"production"' },
});

/** What is bundled of others: their licences want to go along with it. */
export const packages = [
  "preact",
  "@preact/signals",
  "@fontsource-variable/geist",
  "@fontsource/geist-mono",
];
const licences = packages.map(
  (name) => `${name}\n\n${readFileSync(join(root, "node_modules", name, "LICENSE"), "utf8")}\n`,
);
const licenceFile = Object.assign(new Blob(licences, { type: "text/plain" }), {
  path: "licences.txt",
});

const files = await Promise.all(
  [...outputs, licenceFile].map(async (output) => {
    const gzip = Bun.gzipSync(await output.arrayBuffer(), { level: 9 }).toBase64();
    return [basename(output.path), { type: output.type, gzip }] as const;
  }),
);

mkdirSync(dirname(target), { recursive: true });
writeFileSync(`${target}.${process.pid}`, JSON.stringify(Object.fromEntries(files)));
renameSync(`${target}.${process.pid}`, target);
