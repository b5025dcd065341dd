// A node in this process with the commands aimed at it, a folder for its backups, and short ways to write and to read all of it.

import { mkdtempSync, readdirSync, rmSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "../../edge/client/client.ts";
import { Archive } from "../../src/backup/archive.ts";
import { backUp, type BackupWish } from "../../src/backup/back-up.ts";
import { reachCluster, type Cluster } from "../../src/backup/cluster-client.ts";
import { FolderStore } from "../../src/backup/folder-store.ts";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { granted } from "../../src/errors.ts";
import type { NodeOptions } from "../../src/node/node.ts";
import { batchBytes, buildBatch, type BatchOptions } from "../../src/records/batch-builder.ts";
import { nextOffsetAt } from "../../src/records/batch-layout.ts";
import { isControlAt } from "../../src/records/control-batch.ts";
import { openRecords } from "../../src/records/record-iterator.ts";
import { systemWorld as world } from "../../src/world.ts";
import { at, fetchOf, produce } from "../broker/requests.ts";
import { runLine, type RunOptions } from "../cli/memory-terminal.ts";
import { startSecureNode } from "../security/secure-node.ts";

export type Site = Awaited<ReturnType<typeof startSite>>;
export type Folder = ReturnType<typeof newFolder>;

export const patience = { world, pause: (ms: number) => Bun.sleep(Math.min(ms, 20)) };

export function newFolder() {
  const path = mkdtempSync(join(tmpdir(), "rivulet-backup-"));
  return {
    path,
    archive: new Archive(new FolderStore(path), patience),
    /** Paths of the objects, in order. */
    objects: () =>
      readdirSync(path, { recursive: true, encoding: "utf8" })
        .filter((name) => name.endsWith(".log"))
        .map((name) => join(path, name))
        .sort(),
    [Symbol.dispose]: () => rmSync(path, { recursive: true }),
  };
}

/** "k=v" is a record, "k" a tombstone. */
function batchOf(texts: readonly string[], { timestamp = Date.now(), ...options }: Written) {
  const records = texts.map((text) => {
    const [key, value = null] = text.split("=").map((part) => Buffer.from(part));
    return { key, value, headers: [], timestamp };
  });
  const bytes = new Uint8Array(batchBytes(records));
  buildBatch(bytes, records, options);
  return privateSlice(bytes);
}

type Written = BatchOptions & { readonly timestamp?: number; readonly partition?: number };

export async function startSite(options: Partial<NodeOptions> = {}) {
  const secure = await startSecureNode(options);
  const { broker } = secure.node;
  const cluster = await reachCluster(connect(secure.url, { token: secure.admin }), patience);
  const run = (line: string, more: RunOptions = {}) =>
    runLine(line, {
      onPause: () => Bun.sleep(20),
      ...more,
      env: { RIVULET_URL: secure.url, RIVULET_TOKEN: secure.admin, ...more.env },
    });
  return {
    ...secure,
    broker,
    cluster,
    run,
    create: async (name: string, partitions = 1, configs: Record<string, string> = {}) =>
      granted(await broker.topics.create({ name, partitions, configs })),
    /** One batch. */
    async write(topic: string, texts: readonly string[], how: Written = {}) {
      const request = produce(topic, batchOf(texts, how), { partition: how.partition ?? 0 });
      return granted((await broker.records.produce(request))[0]);
    },
    begin: (topic: string, text: string, partitions = [0], times = 1) =>
      begin(broker, { topic, text, partitions, times }),
    read: (topic: string, partition = 0) => read(broker, topic, partition),
    bounds: async (topic: string) =>
      granted(await broker.records.currentBounds(topic)).map(
        (one) => `${one.logStartOffset}-${one.lastStableOffset}-${one.highWatermark}`,
      ),
    /** With tiny objects. `through` stands between it and the node. */
    backUp: (
      to: Pick<Folder, "archive">,
      wish: Partial<BackupWish> = {},
      through: Cluster = cluster,
    ) =>
      backUp(
        {
          world,
          cluster: through,
          archive: to.archive,
          onBytes: () => undefined,
          objectBytes: 1_000,
        },
        {
          topics: [],
          storedIn: null,
          withCredentials: false,
          isFull: false,
          everyMs: null,
          ...wish,
        },
      ),
  };
}

/** The cluster, with something that happens before each question. */
export function watched(cluster: Cluster, before: (verb: string) => unknown): Cluster {
  return {
    ...cluster,
    async ask(verb, question) {
      await before(verb);
      return await cluster.ask(verb, question);
    },
  };
}

type Broker = Awaited<ReturnType<typeof startSecureNode>>["node"]["broker"];

type Begun = { topic: string; text: string; partitions: readonly number[]; times: number };

/** A transaction with the record so many times in each of the partitions. Resolves to what ends it. */
async function begin({ transactions, records }: Broker, { topic, text, partitions, times }: Begun) {
  const transaction = { transactionalId: text, version: 1 } as const;
  const { producerId, producerEpoch } = granted(
    await transactions.init({ transactionalId: text, timeoutMs: 60_000, current: null }),
  );
  const known = { ...transaction, producerId, producerEpoch };
  const places = partitions.map((partition) => ({ topic, partition }));
  granted(await transactions.addPartitions({ ...known, partitions: places }));
  const producer = { id: producerId, epoch: producerEpoch, baseSequence: 0 };
  for (const partition of partitions) {
    const batch = batchOf(Array<string>(times).fill(text), { transactional: true, producer });
    granted((await records.produce(produce(topic, batch, { partition, transaction })))[0]);
  }
  return async (outcome: "commit" | "abort") =>
    granted(await transactions.end({ ...known, outcome, awaitMarkers: true }));
}

/** As a committed reader sees it: "offset k=v". */
async function read({ records }: Broker, topic: string, partition: number): Promise<string[]> {
  const lines: string[] = [];
  const [bounds] = granted(await records.currentBounds(topic, [partition]));
  for (let fromOffset = bounds.logStartOffset; fromOffset < bounds.lastStableOffset;) {
    const page = granted(
      await records.fetch({ ...fetchOf(topic, at(partition, fromOffset)), plain: true }),
    );
    for (const batch of granted(page.partitions[0]).batches) {
      const cursor = granted(openRecords(batch, 0, { decodedBytesMax: 1 << 26, fromOffset }));
      while (!isControlAt(batch, 0) && cursor.next()) {
        const parts = [cursor.key, cursor.value].flatMap((one) =>
          one ? Buffer.from(one).toString() : [],
        );
        lines.push(`${cursor.offset} ${parts.join("=")}`);
      }
      fromOffset = nextOffsetAt(batch, 0);
    }
    page.release();
  }
  return lines;
}
