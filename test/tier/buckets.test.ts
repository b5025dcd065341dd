// A sweep may take hours, and a twin may show itself meanwhile.

import { expect, test } from "bun:test";
import type { TierObject } from "../../src/partition/tier-manifest.ts";
import { Buckets } from "../../src/tier/buckets.ts";
import { objectName } from "../../src/tier/object-format.ts";
import { sleep } from "../../src/world.ts";
import { Stream } from "../world/random.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { SimulatedBucket } from "./simulated-bucket.ts";

function oneObject() {
  const world = new VirtualWorld();
  const bucket = new SimulatedBucket({ sleep: (ms) => sleep(world, ms) }, new Stream(1));
  const name = objectName({ firstOffset: 0, term: 1, writer: "0".repeat(16), serial: 1 });
  bucket.objects.set(`c/t/0/${name}.log`, new Uint8Array(1));
  const faults: string[] = [];
  const start = (regions = [""]) =>
    new Buckets({
      world,
      journal: { sync: () => Promise.resolve() },
      stores: new Map(regions.map((region) => [region, bucket])),
      clusterId: () => "c",
      nodeId: 1,
      recovery: 0,
      leadsController: () => false,
      reachable: () => true,
      intervalMs: 1_000,
      onFault: ({ message }) => void faults.push(message),
    });
  return { world, bucket, faults, start };
}

test("a sweep that is under way deletes nothing once a copy of the node is noticed", async () => {
  const { world, bucket, faults, start } = oneObject();
  const first = start();
  await world.run(10_500);
  const isDead = Promise.withResolvers<boolean>();
  const swept = first.sweep("t", () => isDead.promise);
  start();
  await world.run(10_000);
  expect(faults.at(-1)).toContain("neither deletes objects");
  isDead.resolve(true);
  expect([await world.until(swept), bucket.objects.size]).toEqual([false, 1]);
});

test("regions that share a bucket do not take each other for copies of the node, and list it once", async () => {
  const { world, bucket, faults, start } = oneObject();
  const [log] = bucket.objects.keys();
  bucket.objects.set(log.replace(/log$/, "index"), new Uint8Array(1));
  const buckets = start(["", "eu"]);
  await world.run(10_500);
  expect(faults).toEqual([]);
  expect(await world.until(buckets.list("t/0"))).toHaveLength(1);
  expect(await world.until(buckets.sweep("t", async () => true))).toBe(true);
  expect(bucket.objects.size).toBe(0);
});

test("a bucket that takes no write is told of once, before anything is uploaded", async () => {
  const { world, bucket, faults, start } = oneObject();
  bucket.put = () => Promise.reject(new Error("NoSuchBucket"));
  start();
  await world.run(10_500);
  expect(faults).toEqual([expect.stringContaining("NoSuchBucket")]);
});

test("a failure says why, also where Deno has that in the cause", async () => {
  const { world, bucket, start } = oneObject();
  const thrown = new TypeError("fetch failed", { cause: new Error("Connection refused") });
  const buckets = start();
  await world.run(10_500);
  bucket.list = () => Promise.reject(thrown);
  expect(await world.until(buckets.sweep("t", async () => true).catch(String))).toContain(
    "Connection refused",
  );
});

const keyOf = (serial: number, suffix: string) =>
  `c/t/${objectName({ firstOffset: serial, term: 1, writer: "0".repeat(16), serial })}.${suffix}`;

test.each([
  "0.log 1.index 1.json | 1.log 2.index | 1.log 2.index 2.log 3.index | 3.log",
  "0.log 2.index 1.index 1.log | 2.index 2.log 3.index 3.log",
  "3.log 3.index 2.log | 2.index 1.log | 1.index 0.log",
  "1.log 1.log 2.log 3.log | 0.log | 1.index 2.index 3.index",
])("no object is missed or taken for half a one in the pages %s", async (text) => {
  const { world, bucket, start } = oneObject();
  const buckets = start();
  await world.run(10_500);
  const pages = text
    .split(" | ")
    .map((page) => page.split(" ").map((one) => keyOf(Number(one[0]), one.slice(2))));
  bucket.objects.clear();
  for (const key of pages.flat()) bucket.objects.set(key, new Uint8Array(1));
  const kept = [...bucket.objects.keys()].filter((key) => /-[12]\./.test(key));
  bucket.list = async (_prefix, cursor) => {
    const at = Number(cursor);
    return { keys: pages[at], cursor: at + 1 < pages.length ? String(at + 1) : null };
  };
  await world.until(buckets.sweep("t", async ({ serial, isWhole }) => !isWhole || serial === 3));
  expect([...bucket.objects.keys()]).toEqual(kept);
  expect(await buckets.list("t")).toHaveLength(3);
});

test("a sweep does not wait for the listing's end", async () => {
  const { world, bucket, start } = oneObject();
  const buckets = start();
  await world.run(10_500);
  const [log] = bucket.objects.keys();
  const page = { keys: [log.replace(".log", ".index"), log], cursor: "more" };
  bucket.list = async (_prefix, cursor) => (cursor === null ? page : Promise.reject(new Error()));
  await world.until(buckets.sweep("t", async () => true).catch(String));
  expect(bucket.objects.size).toBe(0);
});

test.each([
  [1, 10_000],
  [2 ** 22, 64],
])("an endless listing with keys of %d bytes fails after %d pages", async (bytes, wanted) => {
  const { bucket, start } = oneObject();
  const keys = ["x".repeat(bytes)];
  let pages = 0;
  bucket.list = async () => ({ keys, cursor: String((pages += 1)) });
  expect(await start().list("t").catch(String)).toContain("does not end");
  expect(pages).toBe(wanted);
});

test.each([
  [1, 30],
  [30, 10],
])("with %d of 30 keys that cannot be deleted, a sweep tries %d", async (locked, wanted) => {
  const { world, bucket, start } = oneObject();
  const buckets = start();
  await world.run(10_500);
  bucket.objects.clear();
  for (let at = 0; at < 30; at += 1) bucket.objects.set(keyOf(at, "log"), new Uint8Array(1));
  let tries = 0;
  bucket.delete = async () => {
    if (tries++ < locked) throw new Error("AccessDenied");
  };
  const told = await world.until(buckets.sweep("t", async () => true).catch(String));
  expect(told).toContain(`${keyOf(0, "log")}: AccessDenied`);
  expect(tries).toBe(wanted);
});

test("a block is not asked for beyond its object's length, whatever an index says", async () => {
  const { world, bucket, start } = oneObject();
  const object = { name: "any", region: "", bytes: 100 } as TierObject;
  const block = { position: 0, bytes: 2 ** 32, nextOffset: 1, maxTimestamp: 0, sum: 0 };
  const refusal = await world.until(start().block("t/0", object, block).catch(String));
  expect([refusal, bucket.requests]).toEqual([expect.stringContaining("bytes outside it"), 0]);
});
