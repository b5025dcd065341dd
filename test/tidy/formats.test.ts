// Nodes of two versions understand each other only while a level, once released, is written as it always was.

import { expect, test } from "bun:test";
import { schemaVersion } from "../../src/journal/schema.ts";
import { thisProgram } from "../../src/levels.ts";
import { fileOf, formatsOf } from "../levels/formats.ts";

const advice = `What is new has its row in a table with "since" a level that no release can do (src/levels.ts).
While no release can do the newest level, it may be written down anew: bun test/levels/formats.ts`;

// A node migrates its files at its first start, and the release before then refuses them: nobody could go back.
test("no migration is newer than the last release", () => {
  const versions = (["segment", "catalogue", "state"] as const).map(schemaVersion);
  expect(versions, "Let it wait for the level, or give the file another name").toEqual([1, 1, 2]);
});

const [oldest, newest] = thisProgram.levels;
for (let level = oldest; level <= newest; level += 1)
  test(`level ${level} is written as before`, async () => {
    const file = Bun.file(fileOf(level));
    const before = ((await file.exists()) ? await file.json() : {}) as Record<string, string>;
    const now = formatsOf(level);
    const names = new Set([...Object.keys(before), ...Object.keys(now)]);
    const changed = [...names].filter((name) => before[name] !== now[name]);
    expect(changed.length === 0 ? "" : `Changed: ${changed.join(", ")}. ${advice}`).toBe("");
  });
