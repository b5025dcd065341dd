// Makes dist/client.js, its extras, dist/streams and dist/test, so that Node can import `rivulet/client`, `rivulet/streams` and `rivulet/test`:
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
// With the package's own client and streams, not copies: their classes must be those that the test's code has.
const exported = { "client/client.ts": "rivulet/client", "streams/drive.ts": "rivulet/streams" };
await Bun.build({
  entrypoints: [join(dist, "../src/testing/outside-bun.ts")],
  outdir: join(dist, "test"),
  naming: "index.js",
  target: "node",
  plugins: Object.entries(exported).map(([file, path]) => ({
    name: path,
    setup: (build) =>
      void build.onResolve({ filter: new RegExp(`/${file}$`) }, () => ({ path, external: true })),
  })),
});
