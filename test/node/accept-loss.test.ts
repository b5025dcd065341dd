// A node that runs alone has lost its newest flat file: it refuses to start, and goes on when a person accepts the loss.

import { afterAll, beforeAll, expect, setDefaultTimeout, test as serial } from "bun:test";
import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { markNumber } from "../../src/journal/seal-mark.ts";
import { segmentName } from "../../src/journal/segment-job.ts";
import { walName } from "../../src/journal/wal.ts";
import { startNode, type RunningNode } from "../../src/node/node.ts";
import { storedTopics } from "../../src/node/topic-names.ts";
import { startNodeProcess, type NodeProcess } from "../durability/node-process.ts";
import { until } from "../journal/folder-journal.ts";
import { verifyFolder } from "../../src/journal/verify.ts";
import { offsetsSkipped } from "../../src/quantities.ts";
import { Database } from "bun:sqlite";
import { connect } from "../../edge/client/client.ts";

/** Each has its own folders, and mostly waits: a start seals the last run's file only after a second. */
const test = serial.concurrent;
setDefaultTimeout(240_000);

const root = mkdtempSync(join(tmpdir(), "rivulet-accept-loss-"));
const whole = join(root, "whole");
const args = ["--config", "num.partitions=2"];

async function write({ url }: NodeProcess, partition: number, body: string): Promise<number> {
  const request = { method: "POST", headers: { "content-type": "text/plain" }, body };
  const answer = await fetch(`${url}/v1/topics/t/partitions/${partition}/records`, request);
  return ((await answer.json()) as { receipts: { offset: number }[] }).receipts[0].offset;
}

async function read({ url }: { readonly url: string }, topic = "t"): Promise<string[]> {
  const answer = await fetch(`${url}/v1/topics/${topic}/partitions/0/records`);
  return ((await answer.json()) as { records: { value: string }[] }).records.map(
    ({ value }) => value,
  );
}

// The first life's file is sealed in the second, which writes to wal-2.
beforeAll(async () => {
  await using first = await startNodeProcess({ data: whole, args });
  await write(first, 0, "sealed");
  await until(() => storedTopics(whole).length === 1);
  await first.stop();
  await using second = await startNodeProcess({ data: whole });
  await until(() => !existsSync(join(whole, "journal", "wal-0000000001")));
  for (const partition of [0, 1]) await write(second, partition, "newest");
  await second.stop();
});
afterAll(() => rmSync(root, { recursive: true }));

const newest = (journal: string): string => join(journal, "wal-0000000002");

function spoilCheckpoint(journal: string): void {
  const bytes = readFileSync(newest(journal));
  const secondCopy = bytes.readUInt32LE(32) + bytes.readDoubleLE(40);
  for (const copy of [0, secondCopy]) bytes[copy + 20] ^= 1;
  writeFileSync(newest(journal), bytes);
}

function keepSegments(journal: string): void {
  for (const name of readdirSync(journal)) if (name !== "segments") rmSync(join(journal, name));
}

function deleteStates(journal: string): void {
  const segments = join(journal, "segments");
  for (const name of readdirSync(segments).filter((one) => one.endsWith(".db"))) {
    using segment = new Database(join(segments, name));
    segment.run("DELETE FROM state");
  }
}

test.each([
  ["its newest flat file", (journal: string) => rmSync(newest(journal)), ["sealed"]],
  ["all files but its segments", keepSegments, ["sealed"]],
  ["its newest checkpoint", spoilCheckpoint, ["sealed", "newest"]],
])(
  "a node that has lost %s keeps the rest, and gives no offset twice",
  async (name, lose, left) => {
    const data = join(root, name);
    cpSync(whole, data, { recursive: true });
    lose(join(data, "journal"));
    expect(verifyFolder(data)).toMatchObject({ damage: [{ index: null }] });
    expect(await startNodeProcess({ data }).then((node) => node.stop(), String)).toContain(
      "--accept-loss",
    );
    await using node = await startNodeProcess({ data, args: ["--accept-loss"] });
    expect(await write(node, 0, "after")).toBe(left.length + offsetsSkipped);
    expect(await write(node, 1, "after")).toBe(left.length - 1 + offsetsSkipped);
    expect(node.output()).toContain(`"partition":"t-0","fromOffset":${left.length}`);
    expect(node.output()).not.toContain("Older changes");
    await node.killHard();
    // Said once too often it changes nothing.
    await using again = await startNodeProcess({ data, args: ["--accept-loss"] });
    expect(await write(again, 0, "again")).toBe(left.length + offsetsSkipped + 1);
    expect(await read(again)).toEqual([...left, "after", "again"]);
    expect(await (await fetch(`${again.url}/readyz`)).json()).toMatchObject({ warnings: [] });
  },
);

const flatIn = (dir: string) => readdirSync(dir).filter((name) => name.startsWith("wal-"));

const olderWords = /older than (the|its) segments/;

/** Later lives have sealed more records, and a new topic. Then the flat files of `whole` take the place of theirs. */
async function withOlderFlatFiles(name: string): Promise<{ data: string; journal: string }> {
  const data = join(root, name);
  const journal = join(data, "journal");
  cpSync(whole, data, { recursive: true });
  await using writing = await startNodeProcess({ data });
  for (const value of ["a", "b", "c"]) await write(writing, 0, value);
  await connect(writing.url).send("later", { value: "unknown" });
  await writing.stop();
  // So many that numbers which went on from the older files would not pass theirs.
  for (const life of [3, 4, 5, 6, 7]) {
    await using sealing = await startNodeProcess({ data });
    await write(sealing, 1, "more");
    await until(() => !existsSync(join(journal, walName(life))));
    await sealing.stop();
    expect(sealing.output()).not.toMatch(olderWords);
  }
  for (const file of flatIn(journal)) rmSync(join(journal, file));
  for (const file of flatIn(join(whole, "journal")))
    cpSync(join(whole, "journal", file), join(journal, file));
  return { data, journal };
}

test("flat files that are older than the segments are refused, and an accepted loss keeps all", async () => {
  const { data, journal } = await withOlderFlatFiles("older flat files");
  const files = () => readdirSync(journal, { recursive: true, encoding: "utf8" }).sort();
  const before = files();
  const refusal = await startNodeProcess({ data }).then((node) => node.stop(), String);
  expect(refusal).toMatch(/older than its segments.*--accept-loss/s);
  expect(files()).toEqual(before);
  expect(verifyFolder(data)).toMatchObject({
    damage: [{ detail: expect.stringMatching(olderWords) }],
  });

  await using node = await startNodeProcess({ data, args: ["--accept-loss"] });
  expect(await write(node, 0, "after")).toBe(5 + offsetsSkipped);
  await node.killHard();
  await using again = await startNodeProcess({ data });
  expect(await read(again)).toEqual(["sealed", "newest", "a", "b", "c", "after"]);
  expect(await read(again, "later")).toEqual(["unknown"]);
});

test("beside segments without a mark, as version 0.2.0 leaves them, they are named", async () => {
  const { data, journal } = await withOlderFlatFiles("no mark");
  for (const name of readdirSync(join(journal, "segments")))
    if (markNumber(name) !== null) rmSync(join(journal, "segments", name));
  await using older = await startNodeProcess({ data });
  await until(() => olderWords.test(older.output()));
  expect(await (await fetch(`${older.url}/readyz`)).text()).toMatch(olderWords);
});

/** Writes the key twice, and waits until compaction has removed the first record. */
async function overwrite(node: NodeProcess, key: string, left: readonly string[]): Promise<void> {
  for (const value of ["old", key]) await connect(node.url).send("t", { key, value });
  while ((await read(node)).includes("old")) await Bun.sleep(20);
  expect(await read(node)).toEqual([...left, key]);
}

test("a compacted topic goes on, and is compacted on, though its saved state is lost too", async () => {
  const data = join(root, "compacted");
  const cleaning = ["--config", "log.cleaner.backoff.ms=50"];
  await using first = await startNodeProcess({ data, args: cleaning });
  const configs = { "cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0" };
  await connect(first.url).admin.createTopic("t", { configs });
  await overwrite(first, "a", []);
  await first.stop();
  keepSegments(join(data, "journal"));
  deleteStates(join(data, "journal"));
  await using second = await startNodeProcess({ data, args: [...cleaning, "--accept-loss"] });
  expect(await (await fetch(`${second.url}/readyz`)).text()).toContain("delete nothing");
  await second.stop();
  await using third = await startNodeProcess({ data, args: cleaning });
  await overwrite(third, "b", ["a"]);
});

test("where the list of topics has lost its middle, it says so", async () => {
  const data = join(root, "middle");
  const flat = (life: number): string => join(data, "journal", walName(life));
  const segment = (life: number): string =>
    join(data, "journal", "segments", `${segmentName(life, 0)}.db`);
  const lives: ((client: ReturnType<typeof connect>) => Promise<unknown>)[] = [
    (client) => client.send("early", { value: "keeps the first segment" }),
    ({ admin }) => admin.createTopic("t"),
    ({ admin }) => admin.createTopic("late"),
    () => Promise.resolve(),
  ];
  for (const [before, live] of lives.entries()) {
    await using node = await startNodeProcess({ data });
    await until(() => !existsSync(flat(before)));
    await live(connect(node.url));
    await node.killHard();
  }
  // As after a cut of the metadata log, whose saved state lay in the lost file.
  rmSync(segment(2));
  rmSync(flat(lives.length));
  await using node = await startNodeProcess({ data, args: ["--accept-loss"] });
  await until(() => node.output().includes("Older changes of topics are lost"));
});

async function expectTopics(node: RunningNode): Promise<void> {
  expect(await read(node)).toEqual(["sealed"]);
  expect(node.broker.topics.describe("late")).toMatchObject({ name: "late" });
}

test("old topics outlive the file in which the metadata log was cut", async () => {
  const dir = join(root, "cut");
  const journal = join(dir, "journal");
  const flatFiles = (): string[] => readdirSync(journal).filter((name) => name.startsWith("wal-"));
  const options = {
    storage: { dir },
    http: { host: "127.0.0.1", port: 0, loopback: true },
    version: "0",
  };
  async function live(life: (node: RunningNode) => Promise<unknown>, more = {}): Promise<void> {
    const node = (await startNode({ ...options, ...more })) as RunningNode;
    try {
      await life(node);
      // Only the active file and the empty next one are left.
      while (flatFiles().length > 2) await Bun.sleep(20);
    } finally {
      await node.stop({ graceMs: 0 });
    }
  }
  await live(({ broker }) => broker.topics.create({ name: "t", partitions: 1 }));
  await live(({ url }) => connect(url).send("t", { value: "sealed" }));
  await live(async ({ url }) => {
    const { admin } = connect(url);
    await admin.createTopic("late");
    const churn = async (name: string): Promise<void> => {
      for (let i = 0; i < 26; i++) {
        await admin.createTopic(name);
        await admin.deleteTopic(name);
      }
    };
    await Promise.all(Array.from({ length: 20 }, (_, i) => churn(`x${i}`)));
    while (existsSync(join(journal, walName(2)))) await Bun.sleep(20);
  });
  // The second loss finds entries behind the copy.
  for (const acceptLoss of [true, false, true]) {
    if (acceptLoss) for (const lose of [keepSegments, deleteStates]) lose(journal);
    await live(expectTopics, { acceptLoss });
    expect(verifyFolder(dir)).toMatchObject({ damage: [] });
  }
});

test("the last write before a kill moves to the next run's file, and is named when that is lost", async () => {
  const data = join(root, "moved");
  await using first = await startNodeProcess({ data });
  await write(first, 0, "sealed");
  await write(first, 0, "last before the kill");
  await first.killHard();
  await using second = await startNodeProcess({ data });
  await until(() => !existsSync(join(data, "journal", walName(1))));
  await second.stop();
  const file = newest(join(data, "journal"));
  // Any later flush of the first run stores the commit index, and then the record is sealed.
  const fromOffset = readFileSync(file).includes("last before the kill") ? 1 : 2;
  rmSync(file);
  expect(await startNodeProcess({ data }).then((node) => node.stop(), String)).toContain(
    "earlier runs",
  );
  await using node = await startNodeProcess({ data, args: ["--accept-loss"] });
  expect(await read(node)).toHaveLength(fromOffset);
  expect(node.output()).toContain(`"fromOffset":${fromOffset}`);
});
