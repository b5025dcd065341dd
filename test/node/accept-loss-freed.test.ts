// A node that runs alone loses the flat file which tells why older entries are gone: they were deleted, or tiered.

import { Database } from "bun:sqlite";
import { afterAll, expect, setDefaultTimeout, spyOn, test as serial } from "bun:test";
import { randomBytes } from "node:crypto";
import { cpSync, mkdtempSync, readdirSync, readFileSync } from "node:fs";
import { renameSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { rowKinds } from "../../src/journal/control-rows.ts";
import { openFlatFile } from "../../src/journal/flat-file.ts";
import { eachHead } from "../../src/journal/flat-source.ts";
import { pageBytes } from "../../src/journal/page-reader.ts";
import { LibsqlFiles } from "../../src/journal/segment-folder.ts";
import { verifyFolder } from "../../src/journal/verify.ts";
import { Wal } from "../../src/journal/wal.ts";
import { startNode, type RunningNode } from "../../src/node/node.ts";
import { PartitionState } from "../../src/partition/partition-state.ts";
import type { TierObject } from "../../src/partition/tier-manifest.ts";
import { offsetsSkipped } from "../../src/quantities.ts";
import { batchOf } from "../broker/batches.ts";
import { until } from "../journal/folder-journal.ts";
import { beginTransaction } from "../mirror/sites.ts";
import { SimulatedBucket } from "../tier/simulated-bucket.ts";
import { Stream } from "../world/random.ts";

/** Each has its own folders, and mostly waits: a start seals the last run's file only after a second. */
const test = serial.concurrent;
setDefaultTimeout(240_000);

const root = mkdtempSync(join(tmpdir(), "rivulet-freed-"));
afterAll(() => rmSync(root, { recursive: true }));

const place = { topic: "t", partition: 0 };
const tiered = { "remote.storage.enable": "true", "retention.ms": "-1" };
const evicting = { ...tiered, "local.retention.bytes": "0" };
const upTo = (end: number, first = 0) => Array.from({ length: end - first }, (_, i) => first + i);
const firstOffsetOf = (key: string) => Number(/\/(\d{20})\./.exec(key)?.[1]);

class Site {
  readonly dir = mkdtempSync(join(root, "node-"));
  readonly journal = join(this.dir, "journal");
  readonly bucket = new SimulatedBucket({ sleep: () => Promise.resolve() }, new Stream(1, "b"));
  readonly errors: string[] = [];

  /** One run, which begins when the file of the last one is sealed. */
  async live(life: (node: RunningNode) => Promise<unknown>, more = {}): Promise<void> {
    const node = (await startNode({
      storage: { dir: this.dir },
      http: { host: "127.0.0.1", port: 0, loopback: true },
      version: "0",
      settings: { "remote.log.manager.task.interval.ms": "100" },
      tier: { stores: new Map([["", this.bucket]]), onFault: () => undefined },
      log: {
        level: "error",
        write: (level, text, fields) =>
          void (level === "error" && this.errors.push(`${text} ${JSON.stringify(fields)}`)),
      },
      ...more,
    })) as RunningNode;
    try {
      await until(() => this.#flat().length <= 2);
      await life(node);
    } finally {
      await node.stop({ graceMs: 0 });
    }
  }

  /** Segments that hold the records of one log alone. */
  ownSegments(): string[] {
    const folder = join(this.journal, "segments");
    return readdirSync(folder)
      .filter((name) => name.endsWith(".db") && !name.endsWith("-0.db"))
      .map((name) => join(folder, name));
  }

  /** The last is the empty next one. */
  loseNewest(): void {
    rmSync(join(this.journal, this.#flat().at(-2)!));
  }

  /** In place of its own flat files. */
  takeFlatOf(journal: string): void {
    for (const name of this.#flat()) rmSync(join(this.journal, name));
    for (const name of readdirSync(journal))
      if (name.startsWith("wal-")) cpSync(join(journal, name), join(this.journal, name));
  }

  /** A bit flips in each state of a partition that the newest flat file has. */
  flipStates(): void {
    const path = join(this.journal, this.#flat().at(-2)!);
    const [bytes, file] = [readFileSync(path), openFlatFile(path)];
    eachHead(file, Infinity, ({ kind, log, batchPosition }) => {
      if (kind === rowKinds.part && log > 0) bytes[batchPosition] ^= 1;
    });
    file.close();
    writeFileSync(path, bytes);
  }

  stateFiles(): string[] {
    return readdirSync(this.journal).filter((name) => name.startsWith("state-"));
  }

  #flat(): string[] {
    return readdirSync(this.journal)
      .filter((name) => name.startsWith("wal-"))
      .sort();
  }
}

async function write({ broker }: RunningNode, count: number, bytes = 100): Promise<void> {
  for (let i = 0; i < count; i++) {
    const batch = batchOf({ value: randomBytes(bytes / 2).toString("hex"), timestamp: Date.now() });
    const request = { acks: "all", timeoutMs: 30_000, trusted: false } as const;
    const [outcome] = await broker.records.produce({ ...request, appends: [{ ...place, batch }] });
    expect(outcome).toMatchObject({ ok: true });
  }
}

async function offsetAt({ broker }: RunningNode, at: "earliestLocal" | "latest"): Promise<number> {
  const [found] = await broker.records.listOffsets([{ ...place, at }]);
  return "offset" in found ? found.offset : NaN;
}

async function evict(node: RunningNode): Promise<void> {
  await node.broker.topics.alterConfigs("t", evicting);
  while ((await offsetAt(node, "earliestLocal")) !== (await offsetAt(node, "latest")))
    await Bun.sleep(20);
  // The start is told before the log is cut. A deletion of nothing is answered once the cut is durable.
  expect(await node.broker.records.deleteRecords("t", 0, 0)).toMatchObject({ ok: true });
}

/** The offsets from the earliest on, and the code of what stops the reader. */
async function read({ url }: RunningNode): Promise<unknown[]> {
  const offsets: number[] = [];
  for (let from = "from=earliest"; ; from = `offset=${offsets.at(-1)! + 1}`) {
    const answer = await fetch(`${url}/v1/topics/t/partitions/0/records?${from}`);
    const page = (await answer.json()) as { records?: { offset: number }[]; code: string };
    if (page.records === undefined) return [...offsets, page.code];
    if (page.records.length === 0) return offsets;
    offsets.push(...page.records.map(({ offset }) => offset));
  }
}

/** Offsets 0 and 1 share a segment with the metadata, 2 to 11 have one of their own, 12 and 13 a third. */
async function threeSegments(configs: Record<string, string> = {}): Promise<Site> {
  const site = new Site();
  await site.live(async (node) => {
    await node.broker.topics.create({ name: "t", partitions: 1, configs });
    await write(node, 2);
  });
  await site.live((node) => write(node, 10, 900_000));
  await site.live((node) => write(node, 2));
  return site;
}

test("a deletion that is lost leaves no hole", async () => {
  const site = await threeSegments();
  await site.live(async (node) => {
    await offsetAt(node, "latest");
    await node.broker.records.deleteRecords("t", 0, 13);
    await until(() => site.ownSegments().length === 0);
  });
  site.loseNewest();
  await site.live(async (node) => expect(await read(node)).toEqual([12, 13]), { acceptLoss: true });
  expect(verifyFolder(site.dir)).toMatchObject({ damage: [] });
  expect(site.errors).toEqual([]);
});

test("the records before a segment that is lost are not taken for deleted", async () => {
  const site = await threeSegments();
  await site.live(() => Promise.resolve());
  site.loseNewest();
  rmSync(site.ownSegments()[0]);
  await site.live(async (node) => expect(await read(node)).toEqual([0, 1, "storage_damaged"]), {
    acceptLoss: true,
  });
});

serial.each([
  ["a usual start", { acceptLoss: false, breaksOff: false }],
  ["a second loss", { acceptLoss: true, breaksOff: false }],
  ["a usual start, though a salvage broke off", { acceptLoss: false, breaksOff: true }],
])("a segment that is put back after the loss hides no record at %s", async (_, how) => {
  const { acceptLoss, breaksOff } = how;
  const site = new Site();
  await site.live(({ broker }) => broker.topics.create({ name: "t", partitions: 1, configs: {} }));
  for (const count of [2, 1, 1, 3]) await site.live((node) => write(node, count));
  await site.live(() => Promise.resolve());
  const folder = join(site.journal, "segments");
  const away = new LibsqlFiles(folder).list().slice(-3);
  for (const name of away) renameSync(join(folder, `${name}.db`), join(site.dir, name));
  site.loseNewest();
  if (breaksOff) {
    using _full = spyOn(Wal.prototype, "begin").mockRejectedValue(new Error("no room"));
    const start = site.live(() => Promise.resolve(), { acceptLoss: true });
    expect(await start.catch(String)).toContain("no room");
  }
  await site.live((node) => write(node, 3), { acceptLoss: true });
  await site.live(() => Promise.resolve());
  for (const name of away) renameSync(join(site.dir, name), join(folder, `${name}.db`));
  if (acceptLoss) site.loseNewest();
  const all = [0, 1, ...upTo(5, 2).map((offset) => offset + offsetsSkipped)];
  await site.live(async (node) => expect(await read(node)).toEqual(all), { acceptLoss });
  expect(readdirSync(folder).filter((name) => name.endsWith(".db.given-up"))).toHaveLength(3);
  expect(site.errors.filter((line) => line.includes("was put back"))).toHaveLength(3);
  await site.live(async (node) => expect(await read(node)).toEqual(all));
  expect(verifyFolder(site.dir)).toMatchObject({ damage: [] });
});

/** Offsets 1 to 3 and the state lie in a segment that `harm` gets, 4 in the next one. */
async function withHarmedSegment(harm: (path: string) => void): Promise<Site> {
  const site = new Site();
  await site.live(({ broker }) => broker.topics.create({ name: "t", partitions: 1 }));
  await site.live(async (node) => {
    await write(node, 4);
    await node.broker.records.deleteRecords("t", 0, 1);
  });
  await site.live((node) => write(node, 1));
  await site.live(() => Promise.resolve());
  harm(join(site.journal, "segments", "0000000002-0.db"));
  site.loseNewest();
  return site;
}

/** Zeroes the first sector of the page whose number the query gives. */
const zeroPage =
  (query: string, change = "SELECT 1") =>
  (path: string): void => {
    using db = new Database(path);
    db.run(change);
    const at = (Number(db.query(query).values()[0][0]) - 1) * pageBytes;
    writeFileSync(path, readFileSync(path).fill(0, at, at + 512));
  };
const zeroTable = (name: string) =>
  zeroPage(`SELECT rootpage FROM sqlite_schema WHERE name = '${name}'`);

test.each([
  ["head", zeroTable("head")],
  ["table of states", zeroTable("state")],
  [
    "long state",
    zeroPage(
      "SELECT page_count - 2 FROM pragma_page_count",
      "UPDATE state SET bytes = zeroblob(100000)",
    ),
  ],
])("a segment with a damaged %s keeps its records", async (_, harm) => {
  const site = await withHarmedSegment(harm);
  for (const acceptLoss of [true, false])
    await site.live(async (node) => expect(await read(node)).toEqual(upTo(5, 1)), { acceptLoss });
});

test.each([
  ["damaged", zeroTable("block")],
  ["lost", (path: string) => rmSync(path)],
])("a partition is named whose oldest records are %s", async (_, harm) => {
  const site = await withHarmedSegment(harm);
  await site.live(async (node) => expect(await read(node)).toEqual([4]), { acceptLoss: true });
  expect(site.errors.join()).toMatch(/oldest records[^{]*\{"partition":"t-0",[^}]*"nextOffset":4/);
});

test("a segment with a damaged head is named where the catalogue is lost too", async () => {
  const site = await threeSegments();
  zeroTable("head")(site.ownSegments()[0]);
  site.loseNewest();
  for (const end of ["", "-wal", "-shm"])
    rmSync(join(site.journal, `catalogue.db${end}`), { force: true });
  await site.live(read, { acceptLoss: true });
  expect(site.errors.join()).toMatch(/A segment is given up[^{]*\{"segment":"0000000002-1"/);
});

test.each([
  ["behind the log that is left", 2, 0],
  ["within it", 0, 0],
  ["behind it, and the oldest have expired", 2, 14],
])("tiered records are found again where they end %s", async (_, more, first) => {
  const site = await threeSegments(tiered);
  await site.live(async (node) => {
    await evict(node);
    await write(node, more);
    await evict(node);
    await node.broker.records.deleteRecords("t", 0, first);
    const isSwept = (key: string) => firstOffsetOf(key) >= first;
    await until(() => site.ownSegments().length === 0 && site.bucket.objects.keys().every(isSwept));
  });
  site.loseNewest();
  site.bucket.mode = "down";
  expect(
    await site.live(read, { acceptLoss: true }).catch((thrown: unknown) => thrown),
  ).toMatchObject({
    code: "tier_unavailable",
  });
  site.bucket.mode = "healthy";
  const all = [...upTo(14 + more, first), 14 + more + offsetsSkipped];
  const goOn = async (node: RunningNode): Promise<void> => {
    await write(node, 1);
    expect(await read(node)).toEqual(all);
  };
  await site.live(goOn, { acceptLoss: true });
  await site.live(evict);
  await site.live(async (node) => expect(await read(node)).toEqual(all));
  expect(verifyFolder(site.dir)).toMatchObject({ damage: [] });
});

test.each([
  ["at the same offsets", 0],
  ["behind them", 4],
])("records on the disk do not give way to objects of a former history %s", async (_, first) => {
  const site = new Site();
  const copy = mkdtempSync(join(root, "copy-"));
  await site.live(({ broker }) =>
    broker.topics.create({ name: "t", partitions: 1, configs: tiered }),
  );
  cpSync(site.dir, copy, { recursive: true });
  await site.live(async (node) => {
    for (let i = 0; i < 2; i++) await write(node, 4).then(() => evict(node));
  });
  for (const key of site.bucket.objects.keys())
    if (firstOffsetOf(key) < first) site.bucket.objects.delete(key);
  rmSync(site.dir, { recursive: true });
  cpSync(copy, site.dir, { recursive: true });
  await site.live((node) => write(node, 2));
  await site.live(() => Promise.resolve());
  site.loseNewest();
  await site.live(async (node) => expect(await read(node)).toEqual([0, 1]), { acceptLoss: true });
  expect(site.errors).toEqual([expect.stringContaining("from before a restore")]);
});

test("objects of a former history do not take the place of tiered records, and stay", async () => {
  const site = new Site();
  const copy = mkdtempSync(join(root, "copy-"));
  await site.live(({ broker }) =>
    broker.topics.create({ name: "t", partitions: 1, configs: tiered }),
  );
  cpSync(site.dir, copy, { recursive: true });
  await site.live((node) => write(node, 4).then(() => evict(node)));
  rmSync(site.dir, { recursive: true });
  cpSync(copy, site.dir, { recursive: true });
  await site.live((node) => write(node, 2).then(() => evict(node)));
  site.loseNewest();
  const keys = [...site.bucket.objects.keys()];
  const goOn = async (node: RunningNode): Promise<void> => {
    await evict(node);
    expect(await read(node)).toEqual([offsetsSkipped]);
    expect([...site.bucket.objects.keys()]).toEqual(expect.arrayContaining(keys));
  };
  await site.live((node) => write(node, 1), { acceptLoss: true });
  await site.live(goOn);
  expect(site.errors).toEqual([expect.stringContaining("from before a restore")]);
});

test.each([4, 8, 12])("the start tells how to repeat a lost deletion up to %d", async (first) => {
  const site = new Site();
  await site.live(async (node) => {
    await node.broker.topics.create({ name: "t", partitions: 1, configs: tiered });
    for (let i = 0; i < 2; i++) await write(node, 4).then(() => evict(node));
  });
  await site.live(async (node) => {
    await write(node, 4).then(() => evict(node));
    await node.broker.records.deleteRecords("t", 0, first);
    await until(() => site.bucket.objects.keys().every((key) => firstOffsetOf(key) >= first));
  });
  site.loseNewest();
  const cure = async (node: RunningNode): Promise<void> => {
    const [, path] = /DELETE (\S+=\d+)/.exec(site.errors.join())!;
    expect((await fetch(node.url + path, { method: "DELETE" })).status).toBe(200);
    expect(await read(node)).toEqual(upTo(12, first));
  };
  await site.live(cure, { acceptLoss: true });
});

test("records on the disk do not give way to a bucket that has lost one of their objects", async () => {
  const site = new Site();
  const stores = new Map([["", site.bucket]]);
  const tier = { stores, onFault: () => undefined, objectBytes: 300, blockBytes: 100 };
  await site.live(async (node) => {
    await node.broker.topics.create({ name: "t", partitions: 1, configs: {} });
    await write(node, 8);
  });
  const upload = async (node: RunningNode): Promise<void> => {
    await write(node, 8);
    await node.broker.topics.alterConfigs("t", tiered);
    await until(() => site.bucket.objects.keys().some((key) => firstOffsetOf(key) >= 10));
  };
  await site.live(upload, { tier });
  for (const key of site.bucket.objects.keys())
    if (firstOffsetOf(key) === 2) site.bucket.objects.delete(key);
  site.loseNewest();
  await site.live(async (node) => expect(await read(node)).toEqual(upTo(8)), { acceptLoss: true });
  expect(site.errors).toEqual([expect.stringContaining("lacks an object")]);
});

test("flat files of an older copy bring back nothing that was deleted since", async () => {
  const site = new Site();
  const copy = mkdtempSync(join(root, "copy-"));
  await site.live(({ broker }) => broker.topics.create({ name: "t", partitions: 1, configs: {} }));
  await site.live((node) => write(node, 10, 900_000));
  cpSync(site.journal, copy, { recursive: true });
  await site.live((node) => write(node, 10, 900_000));
  await site.live((node) => write(node, 2));
  await site.live(async (node) => {
    await offsetAt(node, "latest");
    await node.broker.records.deleteRecords("t", 0, 20);
    await until(() => site.ownSegments().length === 0);
  });
  site.takeFlatOf(copy);
  await site.live(async (node) => expect(await read(node)).toEqual([20, 21]), { acceptLoss: true });
  expect(site.ownSegments()).toEqual([]);
});

test("a second loss does not undo the first one's jump of offsets", async () => {
  const site = new Site();
  await site.live(({ broker }) => broker.topics.create({ name: "t", partitions: 1, configs: {} }));
  await site.live(() => Promise.resolve());
  for (const losses of [1, 2]) {
    site.loseNewest();
    const goOn = async (node: RunningNode): Promise<void> => {
      await write(node, 1);
      expect(await read(node)).toEqual([losses * offsetsSkipped]);
    };
    await site.live(goOn, { acceptLoss: true });
  }
});

test("a state that takes objects does not claim to know their aborted transactions", () => {
  const [state, restored] = [new PartitionState(), new PartitionState()];
  const objects = [{ firstOffset: 0, nextOffset: 9 } as TierObject];
  state.takeManifest({ originOffset: 0, startOffset: 0, objects, uploads: [] });
  restored.restore(state.snapshot());
  expect(restored.aborted.completeFrom).toBe(9);
});

test("a state that is lost with its copy is rebuilt, with the tier, when the loss is accepted", async () => {
  const site = new Site();
  await site.live(async (node) => {
    await node.broker.topics.create({ name: "t", partitions: 1, configs: tiered });
    await write(node, 4);
    await evict(node);
  });
  site.flipStates();
  for (const name of site.stateFiles()) rmSync(join(site.journal, name));
  await site.live(async (node) => expect(await read(node)).toEqual(["storage_damaged"]));
  expect(site.stateFiles()).toEqual(["state-lost-1"]);

  // The second time it changes nothing.
  for (const _ of [1, 2])
    await site.live(
      async (node) => {
        expect(await read(node)).toEqual(upTo(4));
        expect(await offsetAt(node, "latest")).toBe(4 + offsetsSkipped);
      },
      { acceptLoss: true },
    );
});

test("aborted records stay hidden in a tier whose state is rebuilt", async () => {
  const site = new Site();
  await site.live(async (node) => {
    await node.broker.topics.create({ name: "t", partitions: 1, configs: {} });
    await (await beginTransaction(node.broker, "abort")).end("abort");
    await write(node, 10, 900_000);
  });
  await site.live(async (node) => {
    await write(node, 2);
    await node.broker.topics.alterConfigs("t", { ...tiered, "local.retention.bytes": "100" });
    await until(() => site.ownSegments().length === 0);
  });
  site.flipStates();
  for (const name of site.stateFiles()) rmSync(join(site.journal, name));
  await site.live(async (node) => expect(await read(node)).toEqual(["storage_damaged"]));
  await site.live(async (node) => expect(await read(node)).toEqual(upTo(14, 2)), {
    acceptLoss: true,
  });
});
