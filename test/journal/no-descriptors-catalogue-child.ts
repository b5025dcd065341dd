// Opens a catalogue while the process has no file descriptor left, and again afterwards. Prints what came of it.

import { closeSync, mkdtempSync, openSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { refusalOf } from "../../src/errors.ts";
import { openCatalogue } from "../../src/journal/catalogue.ts";

const dir = mkdtempSync(join(tmpdir(), "rivulet-catalogue-"));
const path = join(dir, "catalogue.db");
const first = openCatalogue(path);
first.giveUp(["0000000001-0"]);
first.close();
const taken: number[] = [];
try {
  for (;;) taken.push(openSync("/dev/null", "r"));
} catch {
  // None is left.
}
let without = "opens";
try {
  openCatalogue(path);
} catch (thrown) {
  without = refusalOf(thrown).code;
}
for (const fd of taken) closeSync(fd);
console.log(JSON.stringify({ without, afterwards: openCatalogue(path).givenUp() }));
rmSync(dir, { recursive: true });
