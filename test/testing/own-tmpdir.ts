// A temporary folder in which nothing appears but what this process makes: test files beside it use the machine's.

import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";

/** What tmpdir() answers until it is disposed of. */
export function ownTmpdir() {
  const before = tmpdir();
  const path = mkdtempSync(join(before, "rivulet-own-"));
  process.env["TMPDIR"] = path;
  return {
    /** Those that rivulet/test has made. */
    folders: () => readdirSync(path).filter((name) => name.startsWith("rivulet-test-")),
    [Symbol.dispose]() {
      process.env["TMPDIR"] = before;
      rmSync(path, { recursive: true, force: true });
    },
  };
}
