// Backups go on across a node's folder that is put back from a copy: the cluster and its topics keep their ids.

import { expect, setDefaultTimeout, test } from "bun:test";
import { cpSync } from "node:fs";
import { join } from "node:path";
import { newFolder, startSite, watched, type Site } from "./site.ts";

setDefaultTimeout(60_000);

type Story = Record<"copied" | "undone" | "since", (site: Site) => Promise<unknown>>;

/** What a restore brings of `orders`, which was backed up behind `undone` and behind `since`. */
async function restoredAfter({ copied, undone, since }: Story): Promise<string[]> {
  using backups = newFolder();
  using folders = newFolder();
  const [dir, copy] = [join(folders.path, "data"), join(folders.path, "copy")];
  {
    await using site = await startSite({ storage: { dir } });
    await site.create("orders");
    await copied(site);
  }
  cpSync(dir, copy, { recursive: true });
  {
    await using site = await startSite({ storage: { dir } });
    await undone(site);
    await site.backUp(backups);
  }
  await using site = await startSite({ storage: { dir: copy } });
  await since(site);
  await site.backUp(backups);
  const { code, err } = await site.run(`restore ${backups.path} --topic orders --as restored`);
  expect(code, err).toBe(0);
  return await site.read("restored");
}

test("deleted records that an older folder has brought back are in the next backup", async () => {
  const restored = await restoredAfter({
    async copied(site) {
      for (const text of ["a=1", "b=2"]) await site.write("orders", [text]);
    },
    async undone(site) {
      await site.send(site.admin, "DELETE /v1/topics/orders/partitions/0/records?before=1");
      expect(await site.read("orders")).toEqual(["1 b=2"]);
    },
    since: (site) => site.write("orders", ["c=3"]),
  });
  expect(restored).toEqual(["0 a=1", "1 b=2", "2 c=3"]);
});

test.each([
  ["a marker", ["lost=1", "lost=2"]],
  ["an aborted record", ["lost=1", "lost=2", "lost=3"]],
])("a log that has %s where the last saved record was is copied anew", async (_, lost) => {
  const restored = await restoredAfter({
    copied: () => Promise.resolve(),
    undone: (site) => site.write("orders", lost),
    async since(site) {
      await (
        await site.begin("orders", "new=1")
      )("commit");
      await (
        await site.begin("orders", "never=1")
      )("abort");
      await site.write("orders", ["new=2"]);
    },
  });
  expect(restored).toEqual(["0 new=1", "4 new=2"]);
});

test("a long transaction that is aborted during a backup does not make the next one copy anew", async () => {
  using backups = newFolder();
  await using site = await startSite();
  await site.create("orders");
  const commit = await site.begin("orders", "kept=1");
  await commit("commit");
  const end = await site.begin("orders", "never=1", [0], 10_000);
  const aborting = watched(site.cluster, (verb) => verb === "compare" && end("abort"));
  await site.backUp(backups, { topics: ["orders"] }, aborting);
  const saved = backups.objects();
  await site.backUp(backups, { topics: ["orders"] });
  expect(backups.objects()).toEqual(saved);
});

test.each([
  ["a few", 2],
  ["many", 2_000],
])("the last saved record is compared also where %s aborted ones follow it", async (_, times) => {
  const [kept, added] = [20, times + 2].map((length) => Array<string>(length).fill("k=1"));
  const restored = await restoredAfter({
    copied: (site) => site.write("orders", kept),
    async undone(site) {
      await site.write("orders", ["lost=1"]);
      const end = await site.begin("orders", "never=1", [0], times);
      await end("abort");
    },
    since: (site) => site.write("orders", added),
  });
  expect(restored).toEqual([...kept, ...added].map((text, offset) => `${offset} ${text}`));
});

test.each([
  ["behind the last saved one", ["a=1"]],
  ["in a log of which none was saved", []],
])("records that took the place of aborted ones are saved, %s", async (_, kept) => {
  const added = ["b=2", "c=3", "d=4"];
  const restored = await restoredAfter({
    async copied(site) {
      for (const text of kept) await site.write("orders", [text]);
    },
    async undone(site) {
      const end = await site.begin("orders", "never=1");
      await end("abort");
    },
    async since(site) {
      for (const text of added) await site.write("orders", [text]);
    },
  });
  expect(restored).toEqual([...kept, ...added].map((text, offset) => `${offset} ${text}`));
});
