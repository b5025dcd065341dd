// What `npm install` leaves in a checkout. In a copy: the nodes of other test files start from this one's dist/.

import { afterAll, expect, test } from "bun:test";
import { cpSync, mkdtempSync, rmSync, symlinkSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

const root = join(import.meta.dir, "..", "..");
const copy = mkdtempSync(join(tmpdir(), "rivulet-checkout-"));
afterAll(() => rmSync(copy, { recursive: true, force: true }));

test.skipIf(Bun.which("node") === null)(
  "Node loads rivulet/test from a checkout",
  async () => {
    for (const name of ["src", "raft", "edge", "drizzle", "package.json", "tsconfig.json"])
      cpSync(join(root, name), join(copy, name), { recursive: true });
    symlinkSync(join(root, "node_modules"), join(copy, "node_modules"), "junction");
    await Bun.$`${process.execPath} edge/client/prepare.ts`.cwd(copy);
    const script = 'import("rivulet/test").then(({ drive }) => console.log(typeof drive))';
    expect(await Bun.$`node -e ${script}`.cwd(copy).text()).toBe("function\n");
  },
  60_000,
);
