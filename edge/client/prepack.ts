// Makes what `rivulet/client`, `rivulet/streams` and `rivulet/test` are in the package that npm packs: dist/client.js,
// dist/streams, dist/test, and declarations of all exports.
//
// Promise: Bun needs none of it: it takes the sources, by the condition "bun" in package.json.
// Why: Node and Deno run no TypeScript that lies in node_modules, and a strict compiler would check all of ours.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { extras, writeTypes } from "./pack.ts";

const dist = join(import.meta.dirname, "../../dist");
rmSync(dist, { recursive: true, force: true });
await import("./prepare.ts");
await writeTypes(join(dist, "types"), [
  ...["client", ...extras].map((name) => `edge/client/${name}.ts`),
  "src/connect/index.ts",
  "src/sql/index.ts",
  "src/streams/index.ts",
  "src/testing/index.ts",
]);
