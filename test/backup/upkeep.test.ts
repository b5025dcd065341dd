// Which backups are pruned, and which one --until takes, for every short row of old (o), young (y) and unreadable (?) ones.

import { expect, test } from "bun:test";
import type { Archive } from "../../src/backup/archive.ts";
import { manifestKey } from "../../src/backup/manifest.ts";
import { findBackup, prune } from "../../src/backup/upkeep.ts";
import { Fault } from "../../src/errors.ts";

const time = 100;
const rowsOf = (length: number): string[] =>
  length === 0 ? [""] : rowsOf(length - 1).flatMap((row) => [`${row}o`, `${row}y`, `${row}?`]);
const rows = [1, 2, 3, 4, 5, 6, 7].flatMap(rowsOf);

function archiveOf(row: string, deleted: string[] = []): Archive {
  const read = async (number: number) => {
    if (row[number - 1] === "?") throw new Fault("storage_damaged", `${number} is damaged`);
    return { number, takenAt: number + (row[number - 1] === "y" ? time : 0), topics: [] };
  };
  return {
    numbers: async () => Array.from(row, (_, at) => at + 1),
    summary: read,
    manifest: read,
    objects: async () => [],
    delete: async (key: string) => deleted.push(key),
  } as unknown as Archive;
}

test("prune() deletes as many as are surely old, up to one that can be read", async () => {
  for (const row of rows.filter((one) => !one.endsWith("?"))) {
    const deleted: string[] = [];
    await prune(archiveOf(row, deleted), { before: time, isDryRun: false });
    const [gone] = /^[o?]*(?:(?=o)|(?<=o)(?=y))/.exec(row) ?? [""];
    expect(deleted, row).toEqual(Array.from(gone, (_, at) => manifestKey(at + 1)));
  }
});

test("findBackup() takes no older backup in place of an unreadable one that may be meant", async () => {
  for (const row of rows) {
    const found = await findBackup(archiveOf(row), time).then(
      ({ number }) => number,
      ({ code }: Fault) => code,
    );
    const last = row.lastIndexOf("o") + 1;
    expect(found, row).toBe(row[last] === "?" ? "storage_damaged" : last || "resource_not_found");
  }
});

test("findBackup() says how to take the one before", async () => {
  const archive = archiveOf("oo?y");
  const refusal = await findBackup(archive, time).then(() => "", String);
  const until = Date.parse(refusal.split("--until ")[1]);
  expect(await findBackup(archive, until)).toMatchObject({ number: 2 });
});

test("prune() goes on behind an object that cannot be deleted, and then names it", async () => {
  const archive = archiveOf("y");
  const left = new Set("abcdefghijklmnop");
  archive.objects = async () => Array.from(left, (key) => ({ key, number: 1 }));
  archive.delete = async (key) => {
    if (key === "a") throw new Fault("tier_unavailable", "a is locked");
    left.delete(key);
  };
  expect(await prune(archive, { before: time, isDryRun: false }).catch(String)).toContain("locked");
  expect([...left]).toEqual(["a"]);
});

test.each([time, null])(
  "and so it does where only the summary is whole (until %p)",
  async (until) => {
    const archive = archiveOf("ooo");
    archive.manifest = (number) => archiveOf("oo?").manifest(number);
    const refusal = await findBackup(archive, until).then(() => "", String);
    expect(refusal).toEndWith(
      `3 is damaged. For the backup before it: --until ${new Date(2).toISOString()}`,
    );
  },
);

test("also if the one before it was dated by a clock that was ahead", async () => {
  const archive = archiveOf("oyo");
  archive.manifest = (number) => archiveOf("oy?").manifest(number);
  const refusal = await findBackup(archive, time).then(() => "", String);
  expect(refusal).toEndWith(`--until ${new Date(time + 2).toISOString()}`);
  expect((await findBackup(archive, time + 2)).number).toBe(2);
});
