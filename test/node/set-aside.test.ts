import { expect, spyOn, test } from "bun:test";
import {
  mkdirSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { basename, dirname, join } from "node:path";

import * as sync from "../../src/journal/file-sync.ts";
import { identityFile, journalFolder, lossFile } from "../../src/node/data-folder.ts";
import { setFormerAside, setTwinAside } from "../../src/node/former-data.ts";
import { startNode, type RunningNode } from "../../src/node/node.ts";
import { setAsideIn } from "../../src/node/set-aside.ts";
import { UnconfirmedRecords } from "../../src/node/unconfirmed-records.ts";
import { systemWorld, withWallClock } from "../../src/world.ts";
import { batchOf } from "../broker/batches.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { FolderJournal } from "../journal/folder-journal.ts";

test("records that this node alone has are kept as Kafka's files, one a page, named by their first offset", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-aside-"));
  try {
    const keep = setAsideIn(dir);
    const logId = "0000-topic/3";
    const folder = await keep({ logId, offset: 20 }, [Uint8Array.of(1, 2), Uint8Array.of(3)]);
    await keep({ logId, offset: 1_000 }, [Uint8Array.of(4)]);
    expect(folder).toBe(join(dir, "set-aside", "0000-topic-3"));
    const [first, second] = readdirSync(folder).toSorted();
    expect([first, second]).toEqual(["00000000000000000020.log", "00000000000000001000.log"]);
    expect([...readFileSync(join(folder, first))]).toEqual([1, 2, 3]);
    expect([...readFileSync(join(folder, second))]).toEqual([4]);
    const onFullDisk = setAsideIn(dir, Number.MAX_SAFE_INTEGER);
    expect(() => onFullDisk({ logId, offset: 2_000 }, [Uint8Array.of(5)])).toThrow("are free");
    expect(await onFullDisk({ logId, offset: 1_000 }, [Uint8Array.of(4)])).toBe(folder);
    expect(readdirSync(folder)).toHaveLength(2);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("consume --file prints a journal and a file that were set aside, and opens no node's own folder", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-aside-"));
  try {
    const http = { host: "127.0.0.1", port: 0, loopback: true };
    const node = (await startNode({ storage: { dir }, http, version: "0.1.0" })) as RunningNode;
    for (const body of ["a", "b", "c"])
      await fetch(`${node.url}/v1/topics/t/records`, {
        method: "POST",
        headers: { "content-type": "text/plain" },
        body,
      });
    // The names are in the read model, for which nobody waits.
    const { topicId } = node.broker.topics.named("t")!;
    await node.stop({ graceMs: 0 });
    const consume = (rest: string) => runLine(`consume ${topicId} --file ${rest}`);
    expect((await consume(dir)).err).toMatch(/must be DIR\/set-aside\/TIME.*put a copy of it at/);
    expect((await consume(`${setFormerAside(dir, 0)} --from 1`)).out).toBe("b\nc\n");
    const folder = await setAsideIn(dir)({ logId: `${topicId}/3`, offset: 0 }, [
      batchOf("d").bytes,
    ]);
    const { out } = await consume(`${join(folder, readdirSync(folder)[0])} --json`);
    expect(JSON.parse(out)).toMatchObject({ partition: 3, value: "d" });
    // The node's log names the folder.
    await setAsideIn(dir)({ logId: `${topicId}/3`, offset: 1 }, [batchOf("e").bytes]);
    expect((await consume(folder)).out).toBe("d\ne\n");
    // Others at the same offset take nothing away, and the same are kept once.
    for (const value of ["f", "f", "e"])
      await setAsideIn(dir)({ logId: `${topicId}/3`, offset: 1 }, [batchOf(value).bytes]);
    expect((await consume(folder)).out).toBe("d\ne\nf\n");
  } finally {
    rmSync(dir, { recursive: true });
  }
}, 60_000);

test("a loss whose transactions were not ended goes aside with its journal", () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-aside-"));
  try {
    mkdirSync(join(journalFolder(dir), "segments"), { recursive: true });
    writeFileSync(lossFile(dir), "[]");
    expect(readdirSync(setFormerAside(dir, 0)!)).toContain(basename(lossFile(dir)));
    expect(readdirSync(dir)).toEqual(["set-aside"]);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.each([setFormerAside, setTwinAside])(
  "a folder's way aside outlasts a power cut (%#)",
  (setAside) => {
    const dir = mkdtempSync(join(tmpdir(), "rivulet-aside-"));
    try {
      mkdirSync(join(journalFolder(dir), "segments"), { recursive: true });
      writeFileSync(identityFile(dir), "{}");
      using folders = spyOn(sync, "syncFolder");
      using files = spyOn(sync, "syncFile");
      const kept = setAside(dir, 0)!;
      expect(folders.mock.calls.flat().slice(-3)).toEqual([kept, dirname(kept), dir]);
      expect(files).toHaveBeenCalledTimes(1);
    } finally {
      rmSync(dir, { recursive: true });
    }
  },
);

test.each(["holds a folder", "is a link", "is missing"])(
  "a twin is made where segments/ %s",
  (how) => {
    const dir = mkdtempSync(join(tmpdir(), "rivulet-aside-"));
    try {
      const segments = join(journalFolder(dir), "segments");
      const real = how === "holds a folder" ? segments : join(dir, "elsewhere");
      for (const folder of [journalFolder(dir), join(real, "old")])
        mkdirSync(folder, { recursive: true });
      for (const name of ["0000000001-0.db", "old/notes"]) writeFileSync(join(real, name), "");
      writeFileSync(join(journalFolder(dir), "wal-0000000002"), "");
      if (how === "is a link") symlinkSync(real, segments);
      const twin = journalFolder(setTwinAside(dir, 0)!);
      const sealed = how === "is missing" ? [] : ["segments/0000000001-0.db"];
      const names = readdirSync(twin, { recursive: true, encoding: "utf8" });
      expect(names.toSorted()).toEqual(["segments", ...sealed, "wal-0000000002"]);
      expect(readdirSync(join(real, "old"))).toEqual(["notes"]);
    } finally {
      rmSync(dir, { recursive: true });
    }
  },
);

test("unconfirmed records can be read, warn nobody, and are bounded by size and age", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-aside-"));
  try {
    let now = 1_000;
    const levels = new Set<string>();
    const open = () =>
      new UnconfirmedRecords(dir, {
        clock: { wall: () => now, passed: () => now },
        log: { write: (level) => void levels.add(level) },
        bounds: { bytesMax: 40_000, ageMsMax: 100 },
      });
    const files: string[] = [];
    for (const value of "abc") {
      now += 10;
      files.push(await open().keep({ logId: "0000-topic/3", offset: 7 }, [batchOf(value).bytes]));
    }
    const left = () => readdirSync(dirname(files[0])).toSorted();
    expect(left()).toEqual([basename(files[1]), basename(files[2])]);
    now += 100;
    open().prune();
    expect(left()).toEqual([basename(files[2])]);
    const { out } = await runLine(`consume t --file ${files[2]} --json`);
    expect(JSON.parse(out)).toMatchObject({ partition: 3, value: "c" });
    expect([...levels]).toEqual(["info"]);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("a start deletes old unconfirmed records, but none by a clock that nothing has confirmed", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-aside-"));
  const monthMs = 31 * 24 * 3_600_000;
  const run = async (aheadMs: number): Promise<void> => {
    const world = withWallClock(systemWorld, () => Date.now() + aheadMs);
    const http = { host: "127.0.0.1", port: 0, loopback: true };
    const node = await startNode({ storage: { dir }, http, version: "0", world });
    await (node as RunningNode).stop({ graceMs: 0 });
  };
  try {
    await run(0);
    const folder = join(dir, "set-aside", "unconfirmed");
    mkdirSync(folder, { recursive: true });
    const [old, recent] = [monthMs, 0].map((ageMs) => `${Date.now() - ageMs}_t-0_7.log`);
    for (const name of [old, recent]) writeFileSync(join(folder, name), "");
    for (const aheadMs of [monthMs, monthMs, 0]) {
      await run(aheadMs);
      expect(readdirSync(folder)).toEqual([recent]);
    }
  } finally {
    rmSync(dir, { recursive: true });
  }
}, 30_000);

test("copies in a row keep the bound without listing the folder each time", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-aside-"));
  try {
    let now = 20_000;
    const records = new UnconfirmedRecords(dir, {
      clock: { wall: () => now, passed: () => now },
      log: { write: () => undefined },
      bounds: { bytesMax: 40_000, ageMsMax: Infinity },
    });
    const keep = (offset: number) => records.keep({ logId: "t/0", offset }, [batchOf("a").bytes]);
    const folder = dirname(await keep(0));
    const unlisted = "10000_t-0_0.log";
    writeFileSync(join(folder, unlisted), "");
    for (const offset of [1, 2, 3]) await keep(offset);
    const left = () => readdirSync(folder).toSorted();
    expect(left()).toEqual([unlisted, "20000_t-0_2.log", "20000_t-0_3.log"]);
    now += 10_000;
    await keep(4);
    expect(left()).toEqual(["20000_t-0_3.log", "30000_t-0_4.log"]);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("the thread is free while unconfirmed records are flushed", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-aside-"));
  try {
    const parts = { clock: { wall: () => 1, passed: () => 1 }, log: { write: () => undefined } };
    const records = new UnconfirmedRecords(dir, parts);
    const names = () => readdirSync(join(dir, "set-aside", "unconfirmed"));
    const kept = records.keep({ logId: "t/3", offset: 7 }, [batchOf("a").bytes]);
    expect(names()).toEqual(["1_t-3_7.log.tmp"]);
    await kept;
    expect(names()).toEqual(["1_t-3_7.log"]);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("copies of one offset in one millisecond each get a file", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-aside-"));
  try {
    const parts = { clock: { wall: () => 1, passed: () => 1 }, log: { write: () => undefined } };
    const records = new UnconfirmedRecords(dir, parts);
    const keep = (byte: number) => records.keep({ logId: "t/3", offset: 7 }, [Uint8Array.of(byte)]);
    const files = [await keep(1), ...(await Promise.all([keep(2), keep(3)]))];
    expect(files.map((file) => readFileSync(file)[0])).toEqual([1, 2, 3]);
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test.each(["flat", "sealed"])("consume --file goes on behind damage in a %s file", async (kind) => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-aside-"));
  try {
    const kept = join(dir, "set-aside", "old");
    mkdirSync(join(kept, "journal"), { recursive: true });
    const settings = kind === "sealed" ? { fileRowsMax: 3 } : {};
    const folder = new FolderJournal(settings, join(kept, "journal"));
    await folder.open();
    for (const replica of ["t/0", "t/1"].map((logId) => folder.create(logId)))
      for (let n = 0; n < 3; n += 1) await folder.append(replica, { count: 1 });
    if (kind === "sealed") await folder.sealed();
    await folder.damage("t/0", 2);
    await folder.journal.close();
    const consume = async (more: string) => {
      const { out, ...end } = await runLine(`consume t --file ${kept} --json${more}`);
      return { ...end, offsets: out.match(/(?<="offset":)\d+/g)?.join() };
    };
    expect(await consume(" --from 2")).toMatchObject({ code: 0, offsets: "2,2" });
    expect(await consume(" --max 2")).toMatchObject({ code: 1, offsets: "0,2" });
    expect(await consume(" --max 1")).toMatchObject({ code: 0, offsets: "0" });
    const all = await consume("");
    expect(all).toMatchObject({ code: 1, offsets: "0,2,0,1,2" });
    expect(all.err).toContain("Partition 0, offsets 1 to 1: damaged");
  } finally {
    rmSync(dir, { recursive: true });
  }
});

test("a copy that is made before the clock is confirmed is not taken for an old one", async () => {
  const dir = mkdtempSync(join(tmpdir(), "rivulet-aside-"));
  try {
    const now = 40 * 86_400_000;
    let passed = 0;
    const clock = { wall: () => now, passed: () => passed };
    const records = new UnconfirmedRecords(dir, { clock, log: { write: () => undefined } });
    const file = await records.keep({ logId: "t/3", offset: 7 }, [Uint8Array.of(1)]);
    passed = now;
    records.prune();
    expect(readFileSync(file)).toHaveLength(1);
  } finally {
    rmSync(dir, { recursive: true });
  }
});
