// Each example is started as docs/examples.md says, and prints what stands there.

import { expect, test } from "bun:test";
import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import manifest from "../../package.json";

const root = join(import.meta.dir, "../..");
const page = readFileSync(join(root, "docs/examples.md"), "utf8");
const shown = [...page.matchAll(/^```text\n\$ npm run example ([\w-]+)\n(.*?)^```/gms)];
const files = [...new Bun.Glob("*/*.ts").scanSync(import.meta.dir)];

test("the page shows every example", () => {
  expect(new Set(shown.map(([, name]) => name))).toEqual(new Set(files.map(dirname)));
});

test("examples import only what a user of the package can", () => {
  const exported = Object.keys(manifest.exports).map((entry) => entry.replace(".", manifest.name));
  const imports = files.flatMap((file) =>
    [...readFileSync(join(import.meta.dir, file), "utf8").matchAll(/from "(.+)";/g)].map(
      ([, from]) => from,
    ),
  );
  expect(
    imports.filter((from) => !exported.includes(from) && !/^(?:node:|bun:|\.\/)/.test(from)),
  ).toEqual([]);
});

for (const [, name, output] of shown)
  test.concurrent(
    `npm run example ${name}`,
    async () => {
      const [, ...launcher] = manifest.scripts.example.split(" ");
      const child = Bun.spawn([process.execPath, ...launcher, name], {
        cwd: root,
        stderr: "pipe",
        timeout: 110_000,
      });
      const [printed, errors, code] = await Promise.all([
        new Response(child.stdout).text(),
        new Response(child.stderr).text(),
        child.exited,
      ]);
      expect({ printed, errors, code }).toEqual({ printed: output, errors: "", code: 0 });
    },
    120_000,
  );
