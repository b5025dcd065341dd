// Makes dist/client.js and its extras, so that Node can import `rivulet/client`: `npm install` in a checkout does, and `npm pack`.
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
