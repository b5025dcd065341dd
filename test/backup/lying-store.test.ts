// A store that drops what it has acknowledged, leaves keys out of its lists, or takes a write late.

import { afterAll, expect, mock, setDefaultTimeout, spyOn, test } from "bun:test";
import { rmSync } from "node:fs";
import { join } from "node:path";
import { Archive } from "../../src/backup/archive.ts";
import { FolderStore } from "../../src/backup/folder-store.ts";
import { manifestKey } from "../../src/backup/manifest.ts";
import { findBackup, prune, verify } from "../../src/backup/upkeep.ts";
import type { CreatingStore } from "../../src/tier/object-store.ts";
import { StoreRefusal } from "../../src/tier/s3-store.ts";
import { newFolder, patience, startSite, type Folder } from "./site.ts";

setDefaultTimeout(60_000);

const site = await startSite();
afterAll(() => site.stop());
await site.create("t");
await site.write("t", ["k=v"]);

const keepAll = { before: 0, isDryRun: false };
const keepNewest = { before: Infinity, isDryRun: false };

/** The folder, with some of its methods replaced. */
function through({ path }: Folder, lies: (honest: FolderStore) => Partial<CreatingStore>) {
  const store = Object.assign(new FolderStore(path), lies(new FolderStore(path)));
  return { archive: new Archive(store, patience) };
}

const hiding = (folder: Folder, numbers: readonly number[]) =>
  through(folder, (honest) => ({
    async list(prefix) {
      const { keys } = await honest.list(prefix);
      return { keys: keys.filter((key) => !numbers.map(manifestKey).includes(key)), cursor: null };
    },
  }));

async function wholeOnes({ archive }: Folder): Promise<number[]> {
  const found = await Array.fromAsync(verify(archive, await archive.numbers(), () => undefined));
  expect(found.flatMap(({ damage }) => damage)).toEqual([]);
  return found.map(({ number }) => number);
}

test.each([".log", ".json"])(
  "a %s that was acknowledged and not kept is written again, or fails the backup",
  async (ending) => {
    using folder = newFolder();
    let drops = 1;
    const dropping = through(folder, (honest) => ({
      create: async (key, bytes) =>
        (key.endsWith(ending) && drops-- > 0) || (await honest.create(key, bytes)),
    }));
    await site.backUp(dropping);
    expect(await wholeOnes(folder)).toEqual([1]);
    drops = Infinity;
    expect(await site.backUp(dropping, { isFull: true }).catch(String)).toContain("not keep it");
    expect(await wholeOnes(folder)).toEqual([1]);
  },
);

test("an object that was kept in part fails the backup", async () => {
  using folder = newFolder();
  const cutting = through(folder, (honest) => ({
    create: (key, bytes) => honest.create(key, key.endsWith(".log") ? bytes.slice(0, -1) : bytes),
  }));
  expect(await site.backUp(cutting).catch(String)).toContain("other bytes lie there");
});

test.each([[[1]], [[3]], [[1, 3]], [[1, 2, 3]]])(
  "backups %j, which a list leaves out, are found and keep their objects",
  async (hidden) => {
    using folder = newFolder();
    for (let i = 0; i < 3; i += 1) await site.backUp(folder, { isFull: true });
    const { archive } = hiding(folder, hidden);
    expect((await findBackup(archive, null)).number).toBe(3);
    await prune(archive, keepAll);
    expect(await wholeOnes(folder)).toEqual([1, 2, 3]);
  },
);

test("backups that are not listed at all are found by their objects, also behind a killed run", async () => {
  using folder = newFolder();
  for (let i = 0; i < 4; i += 1) await site.backUp(folder, { isFull: true });
  rmSync(join(folder.path, manifestKey(4)));
  await prune(folder.archive, keepNewest);
  const hidden = hiding(folder, [3, 4, 5]);
  for (const number of [4, 5]) {
    expect(await site.backUp(hidden, { isFull: true })).toMatchObject({ number });
    await prune(hidden.archive, keepAll);
  }
  expect(await wholeOnes(folder)).toEqual([3, 4, 5]);
});

test("a store that answers 403 for a key that it lacks takes backups", async () => {
  using folder = newFolder();
  const denying = through(folder, (honest) => ({
    get: (key, range) =>
      honest.get(key, range).catch(() => Promise.reject(new StoreRefusal(403, "AccessDenied"))),
  }));
  for (const number of [1, 2]) expect(await site.backUp(denying)).toMatchObject({ number });
});

test("a manifest that arrives after another's of its number was pruned does not count", async () => {
  using folder = newFolder();
  const late = through(folder, (honest) => ({
    async create(key, bytes) {
      if (key === manifestKey(1)) {
        for (let i = 0; i < 2; i += 1) await site.backUp(folder);
        await prune(folder.archive, keepNewest);
      }
      return await honest.create(key, bytes);
    },
  }));
  expect(await site.backUp(late).catch(String)).toContain("Another process has written backup 2");
  expect(await wholeOnes(folder)).toEqual([2]);
});

test("a manifest that is answered late stays, though another run has gone on from it", async () => {
  using folder = newFolder();
  await site.backUp(folder);
  const slow = through(folder, (honest) => ({
    async create(key, bytes) {
      const isNew = await honest.create(key, bytes);
      if (key === manifestKey(2)) await site.backUp(folder);
      return isNew;
    },
  }));
  const outcome = await site.backUp(slow).catch(String);
  expect(await wholeOnes(folder)).toEqual([1, 2, 3]);
  expect(outcome).toMatchObject({ number: 2 });
});

test.each([false, true])(
  "a backup under a pruned one's number costs later ones nothing (the newest is full: %p)",
  async (isFull) => {
    using folder = newFolder();
    for (let i = 0; i < 3; i += 1) await site.backUp(folder);
    await prune(folder.archive, keepNewest);
    await site.backUp(folder, { isFull });
    await site.backUp(through(folder, () => ({ list: async () => ({ keys: [], cursor: null }) })));
    await prune(folder.archive, keepAll);
    expect(await wholeOnes(folder)).toEqual([1, 3, 4]);
  },
);

test("prune deletes nothing while the newest backup lacks an object", async () => {
  using folder = newFolder();
  await site.backUp(folder);
  const [first] = folder.objects();
  await site.backUp(folder, { isFull: true });
  rmSync(folder.objects().find((path) => path !== first)!);
  expect(await prune(folder.archive, keepNewest).catch(String)).toContain("is missing");
  expect(await folder.archive.numbers()).toEqual([1, 2]);
});

test("--follow neither calls a backup failed nor takes the next sooner because its pruning has failed", async () => {
  using folder = newFolder();
  const pausesMs: number[] = [];
  const steps = [
    () => spyOn(FolderStore.prototype, "delete").mockRejectedValue(new StoreRefusal(403, "")),
    () => Promise.reject(new Error("enough")),
  ];
  const { err } = await site
    .run(`backup ${folder.path} --follow --keep 0s`, {
      async onPause(ms) {
        pausesMs.push(ms);
        await steps.shift()!();
      },
    })
    .finally(() => mock.restore());
  expect(err).toMatch(/Backup 2 .*Pruning has failed/s);
  expect(pausesMs[1]).toBeGreaterThan(60_000);
});
