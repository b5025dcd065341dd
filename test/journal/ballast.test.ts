import * as fs from "node:fs";
import * as files from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, mock, spyOn, test } from "bun:test";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { FileDisk } from "../../src/journal/file-disk.ts";
import { until } from "./folder-journal.ts";

const mebibyte = 2 ** 20;
let dir: string;
let path: string;
let disk: FileDisk;

beforeEach(() => {
  dir = fs.mkdtempSync(join(tmpdir(), "rivulet-ballast-"));
  path = join(dir, "ballast");
  fs.writeFileSync(join(dir, "wal-0000000001"), "x");
  disk = new FileDisk({ dir, slabs: createSlabPool() });
});

afterEach(async () => {
  mock.restore();
  await disk.close();
  fs.rmSync(dir, { recursive: true });
});

/** The ballast is created, and takes no byte. */
function refuse(code: string) {
  return spyOn(files, "open").mockImplementation(() => {
    fs.appendFileSync(path, "");
    return Promise.reject(Object.assign(new Error(code), { code }));
  });
}

test.each([0, 4])(
  "a start takes a ballast of %d MiB that were never written for lost",
  async (size) => {
    fs.writeFileSync(path, "");
    fs.truncateSync(path, size * mebibyte);
    refuse("EDQUOT");
    await disk.list();
    expect((await disk.space()).freeBytes).toBe(0);
  },
);

test("a ballast that has only a size is written anew", async () => {
  fs.writeFileSync(path, "");
  fs.truncateSync(path, 4 * mebibyte);
  await disk.list();
  await disk.space();
  expect(fs.readFileSync(path).some((byte) => byte !== 0)).toBe(true);
});

test.each(["EIO", "EDQUOT"])("a ballast that met %s is written later", async (code) => {
  const refusal = refuse(code);
  await disk.space();
  await until(() => fs.existsSync(path));
  refusal.mockRestore();
  for (let looks = 0; looks < 2_000 && fs.statSync(path).size === 0; looks++) await disk.space();
  await disk.close();
  expect(fs.statSync(path).size).toBe(mebibyte);
});
