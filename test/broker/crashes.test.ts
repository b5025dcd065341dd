// Crashes and faults of the disk, seen from where a door stands: what was acknowledged is there, whatever happened.

import { afterEach, describe, expect, test } from "bun:test";
import type { LocalBroker } from "../../src/broker/local-broker.ts";
import { entryKinds } from "../../src/journal/journal.ts";
import { SimulatedStore, type StoredEntry } from "../journal/simulated-store.ts";
import { batchOf, valuesIn, valuesOf } from "./batches.ts";
import { must } from "./harness.ts";
import { at, fetchOf, produce } from "./requests.ts";
import { settle, until } from "../world/real-time.ts";
import { StillWorld } from "../world/virtual-world.ts";
import { startNodeOn, stopNodes } from "./whole-node.ts";

afterEach(stopNodes);

const partitions = 3;

interface Acknowledged {
  readonly partition: number;
  readonly offset: number;
  readonly key: string;
}

const keyed = (partition: number, key: string) =>
  produce("t", batchOf(key), {
    partition,
    idempotency: { principal: "p", key, bodyHash: new Uint8Array(16), partitionCount: 1 },
  });

/** Every record of a partition: its value at each offset. */
async function readAll(broker: LocalBroker, partition: number): Promise<readonly string[]> {
  const values: string[] = [];
  for (;;) {
    const fetched = must(await broker.records.fetch(fetchOf("t", at(partition, values.length))));
    const [found] = fetched.partitions;
    if (!found.ok) throw new Error(found.detail);
    for (const batch of found.batches) values.push(...valuesIn(batch));
    fetched.release();
    if (found.batches.length === 0) return values;
  }
}

/** Writes until the disk has crashed; notes what was acknowledged. */
async function write(broker: LocalBroker, name: string, acknowledged: Acknowledged[]) {
  for (let i = 0; ; i += 1) {
    const key = `${name}-${i}`;
    const partition = i % partitions;
    const [outcome] = await broker.records.produce(keyed(partition, key));
    if (!outcome.ok) return;
    acknowledged.push({ partition, offset: outcome.baseOffset, key });
  }
}

async function checkAll(broker: LocalBroker, acknowledged: readonly Acknowledged[]) {
  const logs = await Promise.all(
    Array.from({ length: partitions }, (_, partition) => readAll(broker, partition)),
  );
  for (const { partition, offset, key } of acknowledged) expect(logs[partition][offset]).toBe(key);
  for (const values of logs) expect(new Set(values).size).toBe(values.length);
  for (const { partition, offset, key } of acknowledged.slice(-5))
    expect(await broker.records.produce(keyed(partition, key))).toMatchObject([
      { ok: true, baseOffset: offset, duplicate: true },
    ]);
}

describe("after a crash, every acknowledged record is there once, at its offset, its key remembered", () => {
  for (const kind of ["process", "power"] as const)
    test.each([1, 2, 3, 4, 5, 6, 7, 8])(`${kind}, seed %p`, async (seed) => {
      const world = new StillWorld(seed);
      const random = (): number => world.random();
      const delay = (): Promise<void> => settle(Math.floor(random() * 3));
      let store = new SimulatedStore({ random, delay });
      const acknowledged: Acknowledged[] = [];
      for (let life = 0; life < 4; life += 1) {
        const node = await startNodeOn(() => store, { world, journal: { fileBytesMax: 16_384 } });
        if (life === 0) must(await node.broker.topics.create({ name: "t", partitions }));
        await checkAll(node.broker, acknowledged);
        for (let w = 0; w < 4; w += 1) void write(node.broker, `${life}-${w}`, acknowledged);
        await settle(20 + Math.floor(random() * 60));
        node.abandon();
        store = store.crash(kind);
      }
      expect(acknowledged.length).toBeGreaterThan(0);
      const last = await startNodeOn(() => store, { world });
      await checkAll(last.broker, acknowledged);
    });
});

async function faultyNode(capacityBytes?: number) {
  const world = new StillWorld();
  const random = (): number => world.random();
  const size = capacityBytes === undefined ? {} : { capacityBytes };
  const store = new SimulatedStore({ random, ...size });
  const node = await startNodeOn(() => store, { world, journal: { fileBytesMax: 16_384 } });
  must(await node.broker.topics.create({ name: "t", partitions }));
  return { ...node, store };
}

describe("a disk that fails", () => {
  test("EIO: the writer hears it, the node is not ready, what was acknowledged stays readable", async () => {
    const { broker, store } = await faultyNode();
    must((await broker.records.produce(produce("t", batchOf("kept"))))[0]);
    store.disk.failNext("append", "storage_failed");
    const [failed] = await broker.records.produce(produce("t", batchOf("lost")));
    expect(failed).toMatchObject({ code: "storage_failed", sideEffects: "unknown" });
    const [later] = await broker.records.produce(produce("t", batchOf("later")));
    expect(later).toMatchObject({ ok: false, code: "storage_failed" });
    expect(broker.status()).toMatchObject({ ready: false });
    expect(broker.status().reason).toContain("failed");
    expect(await readAll(broker, 0)).toEqual(["kept"]);
    expect(await broker.topics.create({ name: "u" })).toMatchObject({ code: "storage_failed" });
  });

  const cures: [string, (broker: LocalBroker) => Promise<unknown>][] = [
    ["deleted records", (broker) => broker.records.deleteRecords("t", 0, -1)],
    ["retention", (broker) => broker.runRetention()],
    ["a deleted topic", (broker) => broker.topics.delete("t")],
  ];
  test.each(cures)(
    "ENOSPC: appends are refused, %s free the disk, appends go on",
    async (_, cure) => {
      const { broker, world } = await faultyNode(200_000);
      const big = "x".repeat(4_000);
      const fill = async (): Promise<string> => {
        for (;;) {
          const [outcome] = await broker.records.produce(produce("t", batchOf(big)));
          if (!outcome.ok) return outcome.code;
        }
      };
      expect(await fill()).toBe("storage_full");
      const kept = await readAll(broker, 0);
      expect(kept.length).toBeGreaterThan(10);
      expect(broker.status()).toMatchObject({ ready: false });
      must(await broker.topics.alterConfigs("t", { "retention.bytes": "10000" }));
      await cure(broker);
      const room = (): boolean => {
        world.advance(1_000);
        return broker.status().ready;
      };
      await until(room, "room on the disk");
      must(await broker.topics.forWrite("t"));
      must((await broker.records.produce(produce("t", batchOf("again"))))[0]);
    },
  );
});

const isVictim = ({ kind, baseOffset }: StoredEntry): boolean =>
  kind === entryKinds.data && baseOffset === 2;

test("a damaged row is named, never served, and what is whole around it is", async () => {
  const { broker, store, world } = await faultyNode();
  for (const value of ["a", "b", "c", "d"])
    must((await broker.records.produce(produce("t", batchOf(value))))[0]);
  must((await broker.records.produce(produce("t", batchOf("other"), { partition: 1 })))[0]);
  await broker.close();
  expect(store.flip(store.entries().find(isVictim)!)).toBe(true);
  const after = (await startNodeOn(() => store, { world })).broker;
  const values = async (partition: number, offset: number) =>
    valuesOf(await after.records.fetch(fetchOf("t", at(partition, offset))))[0];
  expect(await values(0, 0)).toEqual(["a", "b"]);
  expect(await values(0, 2)).toBe("storage_damaged");
  expect(await values(0, 3)).toEqual(["d"]);
  expect(await values(1, 0)).toEqual(["other"]);
  expect(after.warnings()).toEqual([
    expect.stringMatching(
      /^stored data of 1 partition are damaged on this node, the first is t-0, at offset 2:/,
    ),
  ]);
  expect(await after.records.produce(produce("t", batchOf("e")))).toMatchObject([
    { baseOffset: 4 },
  ]);
});
