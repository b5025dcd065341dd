// Makes dist/client.js, its extras and dist/streams, so that Node can import `rivulet/client`, `rivulet/streams` and `rivulet/test`:
// `npm install` in a checkout does, and `npm pack`.
//
// Left to others: the declarations, which take a compiler (prepack.ts).

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { bundle, extras } from "./pack.ts";

const dist = join(import.meta.dirname, "../../dist");
mkdirSync(dist, { recursive: true });
writeFileSync(join(dist, "client.js"), await bundle("readable"));
for (const name of extras)
  writeFileSync(join(dist, `client-${name}.js`), await bundle("readable", name));
// In pieces, so that SQLite and the registry's codecs are loaded only by who runs an app, or uses them.
await Bun.build({
  entrypoints: [join(dist, "../src/streams/index.ts")],
  outdir: join(dist, "streams"),
  target: "node",
  packages: "external",
  splitting: true,
});
