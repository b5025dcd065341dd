// Transactions of a node that has lost its newest flat file, and whose producers live on.

import { Database } from "bun:sqlite";
import { afterEach, beforeEach, expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { existsSync, mkdtempSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { transactionsTopic } from "../../src/broker/coordinators.ts";
import { PartitionLog } from "../../src/broker/partition-log.ts";
import * as afterLoss from "../../src/broker/transactions-after-loss.ts";
import { granted, refuse } from "../../src/errors.ts";
import { finishLoss } from "../../src/node/accept-loss.ts";
import { lossFile } from "../../src/node/data-folder.ts";
import { silentLog } from "../../src/node/logs.ts";
import { startNode, type NodeOptions, type RunningNode } from "../../src/node/node.ts";
import { systemWorld, withWallClock } from "../../src/world.ts";
import { FolderJournal } from "../journal/folder-journal.ts";
import { topic, Writer } from "../transactions/writer.ts";
import { json, until } from "./cluster-processes.ts";

setDefaultTimeout(120_000);

const ok = { ok: true };
const unheld = { log: silentLog, releaseMarkers: () => undefined };
let dir: string;
let node: RunningNode;

async function start(more: Partial<NodeOptions> = {}): Promise<void> {
  const http = { host: "127.0.0.1", port: 0, loopback: true };
  node = (await startNode({ storage: { dir }, http, version: "0", ...more })) as RunningNode;
}

/** The last one is empty, and shows that the one before is the newest. */
const flatFiles = (): string[] =>
  readdirSync(join(dir, "journal"))
    .filter((name) => name.startsWith("wal-"))
    .sort();

const stop = () => node.stop({ graceMs: 0 });

beforeEach(async () => {
  dir = mkdtempSync(join(tmpdir(), "rivulet-lost-transactions-"));
  await start();
  await node.broker.topics.create({ name: topic, partitions: 2 });
});
afterEach(async () => {
  await stop();
  rmSync(dir, { recursive: true });
  expect(existsSync(lossFile(dir))).toBe(false);
});

async function writerOf(transactionalId: string, version: 1 | 2): Promise<Writer> {
  const writer = new Writer((ask) => ask(node.broker), { transactionalId, version });
  expect(await writer.init(900_000)).toMatchObject(ok);
  return writer;
}

/** What the stopped node does in its next life is lost. */
async function lose(life: () => Promise<void>): Promise<void> {
  await start();
  await life();
  await stop();
  rmSync(join(dir, "journal", flatFiles().at(-2)!));
  await start({ acceptLoss: true });
}

/** Of both partitions, up to a transaction that is written now. */
async function committedValues(): Promise<string[]> {
  const writer = await writerOf("last", 2);
  await writer.send("last", [0, 1]);
  await writer.end("commit");
  let values: string[] = [];
  await until("the last transaction to be readable", async () => {
    const { records } = await json(`${node.url}/v1/topics/${topic}/records`);
    values = records.map(({ value }: { value: string }) => value);
    return values.filter((value) => value === "last").length === 2;
  });
  return values.filter((value) => value !== "last");
}

test.each([1, 2] as const)(
  "version %d: no producer commits what is left of its records",
  async (version) => {
    const [open, idle] = [await writerOf("open", version), await writerOf("idle", version)];
    expect(await open.send("half", [0])).toMatchObject(ok);
    await stop();
    await lose(async () => {
      // In version 2 its epoch is now the one that a plain fencing would give out.
      await idle.send("lost whole", [1]);
      await idle.end("commit");
      for (const writer of [open, idle])
        expect(await writer.send("lost half", [1])).toMatchObject(ok);
    });
    await idle.send("half", [0]);
    for (const writer of [open, idle])
      expect(await writer.end("commit")).toMatchObject({ ok: false });
    expect(await committedValues()).toEqual([]);
  },
);

test("what the coordinator has forgotten ends, as it did in other partitions", async () => {
  const [open, decided] = [await writerOf("open", 2), await writerOf("decided", 2)];
  await decided.send("decided", [0, 1]);
  await open.send("earlier", [0]);
  await open.end("commit");
  await open.send("open", [0, 1]);
  const producerEpoch = decided.producer.producerEpoch + 1;
  const marker = {
    ...decided.producer,
    producerEpoch,
    type: "commit",
    coordinatorEpoch: 1,
  } as const;
  expect(await node.broker.transactions.writeMarker({ topic, partition: 0 }, marker)).toMatchObject(
    ok,
  );
  const { topicId } = node.broker.topics.describe(transactionsTopic) as { topicId: string };
  await stop();
  // As if the lost file had held the coordinators' saved states.
  const journal = await new FolderJournal({}, join(dir, "journal")).open();
  const coordinators = [...journal.replicas()].filter(({ logId }) => logId.startsWith(topicId));
  await Promise.all(coordinators.map(({ replica }) => journal.drop(replica)));
  await journal.close();
  rmSync(join(dir, "journal", flatFiles().at(-1)!));
  const lines: string[] = [];
  await start({
    acceptLoss: true,
    log: { ...silentLog, write: (_, line) => void lines.push(line) },
  });
  expect((await committedValues()).sort()).toEqual(["decided", "decided", "earlier"]);
  expect(lines.filter((line) => line.includes("cannot be known"))).toHaveLength(2);
});

/** As if the coordinator had decided, written the marker of partition 0, and lost its decision. */
async function commitInOne(
  transactionalId: string,
  version: 1 | 2,
  writer?: Writer,
): Promise<void> {
  const { transactions } = node.broker;
  writer ??= await writerOf(transactionalId, version);
  await writer.send(transactionalId, [0, 1]);
  const place = { topic, partition: 0 };
  const who = { transactionalId, version, ...writer.producer };
  const { serial } = granted(await transactions.addPartitions({ ...who, partitions: [place] }));
  using naming = spyOn(PartitionLog.prototype, "atLeader");
  naming.mockImplementationOnce(function (this: PartitionLog, verb, marker) {
    return this.atLeader(verb, { ...marker, serial });
  });
  const producerEpoch = who.producerEpoch + version - 1;
  const marker = { ...writer.producer, producerEpoch, coordinatorEpoch: 1 };
  granted(await transactions.writeMarker(place, { ...marker, type: "commit" }));
}

test("a commit marker counts though its coordinator takes the transaction for open", async () => {
  await commitInOne("one", 1);
  await commitInOne("two", 2);
  await stop();
  rmSync(join(dir, "journal", flatFiles().at(-1)!));
  await start({ acceptLoss: true });
  expect((await committedValues()).sort()).toEqual(["one", "one", "two", "two"]);
});

test("it counts though a partition refuses the marker at first", async () => {
  await commitInOne("one", 1);
  await commitInOne("two", 2);
  await (await writerOf("open", 2)).send("open", [0, 1]);
  await stop();
  rmSync(join(dir, "journal", flatFiles().at(-1)!));
  const { endTransactions } = afterLoss;
  using refused = spyOn(afterLoss, "endTransactions");
  refused.mockImplementationOnce((broker, ...rest) => {
    spyOn(broker.transactions, "writeMarker").mockResolvedValue(refuse("storage_full", "No room"));
    return endTransactions(broker, ...rest);
  });
  await start({ acceptLoss: true });
  rmSync(lossFile(dir));
  expect((await committedValues()).sort()).toEqual(["one", "one", "two", "two"]);
});

test("it does not count for a later transaction that gets its serial while time stands still", async () => {
  await stop();
  const ahead = Date.now() + 1e6;
  await start({ world: withWallClock(systemWorld, () => ahead) });
  granted(await node.broker.topics.addPartitions(topic, 3));
  const writer = await writerOf("one", 1);
  const { transactions } = node.broker;
  const who = { transactionalId: "one", version: 1, ...writer.producer } as const;
  const partitions = [{ topic, partition: 2 }];
  const { serial } = granted(await transactions.addPartitions({ ...who, partitions }));
  await writer.end("commit");
  await until("its end", async () =>
    JSON.stringify(await transactions.list()).includes("Complete"),
  );
  // As if the coordinator's records of the next one lay in a hole.
  spyOn(transactions, "addPartitions").mockResolvedValue({ ok: true, serial: serial + 1 });
  await commitInOne("one", 1, writer);
  await stop();
  rmSync(join(dir, "journal", flatFiles().at(-1)!));
  const { endTransactions } = afterLoss;
  using refused = spyOn(afterLoss, "endTransactions");
  refused.mockImplementationOnce((broker, ...rest) => {
    const full = refuse("storage_full", "No room");
    spyOn(broker.transactions, "writeMarker").mockResolvedValueOnce(full);
    spyOn(broker.transactions, "init").mockResolvedValueOnce(full);
    return endTransactions(broker, ...rest);
  });
  await start({ acceptLoss: true });
  rmSync(lossFile(dir));
  await writer.init();
  expect(await writer.send("aborted", [1, 2])).toMatchObject(ok);
  expect(await writer.end("abort")).toMatchObject(ok);
  await writer.init();
  expect(await committedValues()).toEqual(["one", "one"]);
});

test("it counts though its coordinator wakes first, and finds the time up", async () => {
  await commitInOne("one", 2);
  await stop();
  rmSync(join(dir, "journal", flatFiles().at(-1)!));
  const { endTransactions } = afterLoss;
  using late = spyOn(afterLoss, "endTransactions");
  late.mockImplementationOnce(async function* (broker, ...rest) {
    await until("the timeout", async () =>
      JSON.stringify(await broker.transactions.list()).includes("Abort"),
    );
    yield* endTransactions(broker, ...rest);
  });
  await start({ acceptLoss: true, world: withWallClock(systemWorld, () => Date.now() + 1e6) });
  expect(await committedValues()).toEqual(["one", "one"]);
});

test("a transaction also ends in a partition that its coordinator has forgotten", async () => {
  const { transactions, records } = node.broker;
  const writer = await writerOf("open", 2);
  await writer.send("half", [0]);
  // As if the coordinator's record of the second partition lay in a hole.
  const who = { transactionalId: "open", version: 2, ...writer.producer } as const;
  const added = await transactions.addPartitions({ ...who, partitions: [{ topic, partition: 0 }] });
  spyOn(transactions, "addPartitions").mockResolvedValueOnce(added);
  expect(await writer.send("half", [1])).toMatchObject(ok);
  writeFileSync(lossFile(dir), "[]");
  await finishLoss(dir, node.broker, unheld);
  expect(await records.producers(topic, 1)).toMatchObject({
    producers: [{ transactionOffset: -1 }],
  });
  expect(await committedValues()).toEqual([]);
});

test("a refused step is done at the next start", async () => {
  const writer = await writerOf("open", 2);
  await writer.send("half", [0]);
  writeFileSync(lossFile(dir), "[]");
  spyOn(node.broker.transactions, "init").mockResolvedValueOnce(refuse("storage_full", "No room"));
  await finishLoss(dir, node.broker, unheld);
  await stop();
  await start();
  expect(await writer.end("commit")).toMatchObject({ ok: false });
  expect(existsSync(lossFile(dir))).toBe(false);
});

test("an aborted batch that compaction has left as its last stays aborted without the state", async () => {
  const [aborted, open] = [await writerOf("aborted", 2), await writerOf("open", 2)];
  await aborted.send("aborted", [0]);
  await open.send("holds the pass up", [0]);
  await aborted.end("abort");
  await stop();
  await start({ settings: { "log.cleaner.backoff.ms": "50" } });
  await connect(node.url).admin.alterConfigs(topic, { "cleanup.policy": "compact" });
  await until("a pass", async () =>
    /^rivulet_compaction_passes_total [1-9]/m.test(
      await (await fetch(`${node.url}/metrics`)).text(),
    ),
  );
  await stop();
  const [journal, segments] = [join(dir, "journal"), join(dir, "journal", "segments")];
  for (const name of readdirSync(journal)) if (name !== "segments") rmSync(join(journal, name));
  for (const name of readdirSync(segments).filter((one) => one.endsWith(".db"))) {
    using segment = new Database(join(segments, name));
    segment.run("DELETE FROM state");
  }
  await start({ acceptLoss: true });
  expect(await committedValues()).toEqual([]);
});
