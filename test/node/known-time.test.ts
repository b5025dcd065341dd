import { afterAll, expect, test } from "bun:test";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { clockOptions } from "../../src/node/known-time.ts";
import { silentLog } from "../../src/node/logs.ts";

const dir = mkdtempSync(join(tmpdir(), "rivulet-known-time-"));
afterAll(() => rmSync(dir, { recursive: true }));

test.each(["", "7", "[null]", "x".repeat(300)])(
  "a damaged note of the clock counts as none, and is overwritten (%#)",
  (text) => {
    writeFileSync(join(dir, "clock.json"), text);
    const note = clockOptions(dir, silentLog).note!;
    expect(note.read()).toEqual([]);
    note.write([1_000, 2_000]);
    note.write([3]);
    expect(note.read()).toEqual([3]);
  },
);
