import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { readNotices, readOrder } from "../../src/node/recovering.ts";

const dir = mkdtempSync(join(tmpdir(), "rivulet-recovery-files-"));
afterAll(() => rmSync(dir, { recursive: true }));

test.each([
  ["recovery.json", readOrder],
  ["recovery-notice.json", readNotices],
])("a damaged %s is refused by its name", (name, read) => {
  writeFileSync(join(dir, name), '{"recovery":1,\0\0');
  expect(() => read(dir)).toThrow(`${join(dir, name)} is damaged`);
});
