// Requests that read many tiered partitions, from a store that is well and from one that is silent.

import { expect, mock, setDefaultTimeout, spyOn, test } from "bun:test";
import { Fault } from "../../src/errors.ts";
import type { Manifest, TierObject } from "../../src/partition/tier-manifest.ts";
import type { Buckets } from "../../src/tier/buckets.ts";
import { encodeIndex } from "../../src/tier/object-format.ts";
import { TierReader } from "../../src/tier/tier-reader.ts";
import { sleep } from "../../src/world.ts";
import { batchOf } from "../broker/batches.ts";
import { StillWorld } from "../world/virtual-world.ts";
import { place, tiered, TieredSite } from "./tiered-site.ts";

setDefaultTimeout(120_000);

const unavailable = { code: "tier_unavailable" };

/** The places of a topic with one record in each partition, which only the tier has. */
function wideTopic(site: TieredSite, partitions: number) {
  const { topics, records } = site.broker;
  site.await(topics.create({ name: "wide", partitions, configs: tiered }));
  const places = Array.from({ length: partitions }, (_, one) => ({
    topic: "wide",
    partition: one,
  }));
  const appends = places.map((one) => ({ ...one, batch: batchOf({ value: "v", timestamp: 1 }) }));
  site.await(records.produce({ acks: "all", timeoutMs: 3_000, trusted: false, appends }));
  const starts = places.map((one) => ({ ...one, at: "earliestLocal" as const }));
  site.until("the disks are freed", () =>
    site.await(records.listOffsets(starts))!.every((one) => one.ok && one.offset === 1),
  );
  return places;
}

test("a search in a hundred tiered partitions finds all, or fails with the store's first timeouts", () => {
  using site = new TieredSite(1, 1);
  const wanted = wideTopic(site, 100).map((one) => ({ ...one, at: { timestamp: 1 } }));
  const search = () => site.await(site.broker.records.listOffsets(wanted));
  site.eu.mode = "silent";
  const began = site.time.now;
  expect(search()).toMatchObject(wanted.map(() => unavailable));
  expect(site.time.now - began).toBeLessThan(9_000);
  site.eu.mode = "healthy";
  site.run(4_000);
  expect(search()).toMatchObject(wanted.map(() => ({ offset: 0 })));
});

test("a silent store holds up a fetch for two timeouts, however many of its partitions are tiered", () => {
  using site = new TieredSite(1, 1, { "remote.storage.enable": "false" });
  site.fill(1);
  const places = wideTopic(site, 6);
  const positions = [...places, place].map((one) => ({ ...one, offset: 0, maxBytes: 400 }));
  site.eu.mode = "silent";
  const began = site.time.now;
  const how = { maxBytes: 400, minBytes: 1, maxWaitMs: 0 };
  const fetched = site.await(site.broker.records.fetch({ positions, ...how }));
  expect(site.time.now - began).toBeLessThan(9_000);
  expect(fetched).toMatchObject({ partitions: [...places.map(() => unavailable), { ok: true }] });
});

test.each([1, 2, 5])("%d objects that hang do not hide those behind them in a fetch", (hanging) => {
  using site = new TieredSite(1, 1);
  const positions = wideTopic(site, hanging + 1).map((one) => ({
    ...one,
    offset: 0,
    maxBytes: 400,
  }));
  const get = site.eu.get.bind(site.eu);
  using _ = spyOn(site.eu, "get").mockImplementation((key, range) =>
    Number(key.split("/")[2]) < hanging ? new Promise(() => undefined) : get(key, range),
  );
  const how = { maxBytes: 400, minBytes: 1, maxWaitMs: 0 };
  const fetch = (some: typeof positions) => {
    site.run(100);
    return site.await(site.broker.records.fetch({ positions: some, ...how }));
  };
  for (let n = 0; n < 2; n++) fetch(positions.slice(0, 1));
  const partitions = positions.map((__, i) => (i < hanging ? unavailable : { ok: true }));
  expect(Array.from({ length: 10 }, () => fetch(positions)).at(-1)).toMatchObject({ partitions });
});

const hangs = (partition: number) => partition < 10 || partition % 2 === 0;

test.each([".index", ".log"])(
  "where the %s of many objects hangs, no fetch waits three timeouts, and soon none waits at all",
  (suffix) => {
    using site = new TieredSite(1, 1);
    const positions = wideTopic(site, 40).map((one) => ({ ...one, offset: 0, maxBytes: 400 }));
    const { topicId } = site.broker.topics.named("wide")!;
    const get = site.eu.get.bind(site.eu);
    using spy = spyOn(site.eu, "get").mockImplementation((key, range) =>
      key.includes(topicId) && key.endsWith(suffix) && hangs(Number(key.split("/")[2]))
        ? new Promise(() => undefined)
        : get(key, range),
    );
    const how = { positions, maxBytes: 40_000, minBytes: 1, maxWaitMs: 0 };
    function fetch() {
      site.run(1_000);
      const began = site.time.now;
      return { ...site.await(site.broker.records.fetch(how)), ms: site.time.now - began };
    }
    const fetches = Array.from({ length: 40 }, fetch);
    expect(Math.max(...fetches.map(({ ms }) => ms))).toBeLessThan(9_000);
    const partitions = positions.map((_, i) => (hangs(i) ? unavailable : { ok: true }));
    expect(fetches.at(-1)).toMatchObject({ partitions, ms: 0 });
    // Nor is what is well refused at its first read.
    for (let n = 0; n < 4; n++) {
      site.fill(1);
      site.untilEvicted();
      fetch();
      expect(site.await(site.read(site.broker, 2 * n))).toBe(2 * n + 2);
    }
    spy.mockRestore();
    const healed = Array.from({ length: 8 }, fetch).at(-1);
    expect(healed).toMatchObject({ partitions: positions.map(() => ({ ok: true })) });
  },
);

test("reads do not pile up without end before a store that is slow", async () => {
  const world = new StillWorld();
  const index = () => sleep(world, 2_000).then(() => encodeIndex([]));
  const failed = mock((fault: Fault) => fault);
  const reader = new TierReader(world, { index } as unknown as Buckets, failed);
  const ends: string[] = [];
  for (let n = 0; n < 1_000; n++) {
    const objects = [{ name: `${n}`, region: "", nextOffset: 1, maxTimestamp: 1 }];
    void reader.block("t/0", { objects } as unknown as Manifest, { offset: 0, timestamp: 0 }).then(
      () => ends.push("read"),
      ({ code }: Fault) => ends.push(code),
    );
  }
  await world.run(12_000);
  expect(ends.filter((one) => one === "read")).toHaveLength(80);
  expect(ends.filter((one) => one === unavailable.code)).toHaveLength(920);
  expect(failed).toHaveBeenCalledTimes(920);
});

/** A reader of objects without blocks, which answer in 50 ms unless they hang. */
function readerOf(isHanging: (object: TierObject) => boolean) {
  const world = new StillWorld();
  const index = mock(async (_: string, object: TierObject) => {
    if (!isHanging(object)) return await sleep(world, 50).then(() => encodeIndex([]));
    await sleep(world, 4_000);
    throw new Fault("tier_unavailable", "It hangs");
  });
  const reader = new TierReader(world, { index } as unknown as Buckets, (fault) => fault);
  function read(name: string, region = "eu"): Promise<string> {
    const objects = [{ name, region, nextOffset: 1, maxTimestamp: 1 }];
    const least = { offset: 0, timestamp: 0 };
    return reader.block("t/0", { objects } as unknown as Manifest, least).then(
      () => "read",
      ({ message }: Fault) => message,
    );
  }
  /** One after the other, as a fetch does. */
  async function readAll(prefix: string, count: number, ends: string[] = []): Promise<void> {
    for (let n = 0; n < count; n++) ends.push(await read(`${prefix}${n}`));
  }
  return { world, index, read, readAll };
}

test("a stall now and then fails its own reader alone", async () => {
  const { world, readAll } = readerOf(({ name }) => name.endsWith("50"));
  const ends: string[] = [];
  void readAll("", 300, ends);
  await world.run(30_000);
  expect(ends.filter((end) => end !== "read")).toEqual(["It hangs", "It hangs", "It hangs"]);
});

test("among the answers to others, a fetch that meets the same hangs again waits for two", async () => {
  const { world, readAll } = readerOf(({ name }) => name.startsWith("bad"));
  void readAll("good", 1_000);
  void readAll("bad", 6);
  await world.run(35_000);
  const ends: string[] = [];
  void readAll("bad", 6, ends);
  await world.run(9_000);
  expect(ends).toHaveLength(6);
});

test("a bucket that is back is read at once, however much waits for a silent one", async () => {
  const silent = new Set(["eu", "us"]);
  const { world, read, readAll } = readerOf(({ region }) => silent.has(region));
  void readAll("", 1_000);
  await world.run(9_000);
  void (async () => [await read("x", "us"), await read("x", "us"), await read("x", "us")])();
  await world.run(9_000);
  silent.delete("us");
  await world.run(15_000);
  const reading = read("x", "us");
  await world.run(50);
  expect(await reading).toBe("read");
});

test("the line of probes has an end", async () => {
  let isSilent = true;
  const { world, index, readAll } = readerOf(() => isSilent);
  void readAll("", 11_000);
  await world.run(9_000);
  isSilent = false;
  await world.run(100_000);
  expect(index).toHaveBeenCalledTimes(2 + 10_000);
});

test("who reads on has the next block fetched ahead, however much waits for another bucket", async () => {
  const blocks = [1, 2, 3].map((n) => ({
    position: n,
    bytes: 1,
    nextOffset: n,
    maxTimestamp: 1,
    sum: 0,
  }));
  const block = mock(() => Promise.resolve(new Uint8Array(1)));
  const index = (_: string, { region }: TierObject) =>
    region === "eu" ? new Promise(() => undefined) : Promise.resolve(encodeIndex(blocks));
  const buckets = { index, block } as unknown as Buckets;
  const reader = new TierReader(new StillWorld(), buckets, (fault) => fault);
  const read = (name: string, region: string) => {
    const objects = [{ name, region, nextOffset: 3, maxTimestamp: 1 }];
    return reader.block("t/0", { objects } as unknown as Manifest, { offset: 1, timestamp: 0 });
  };
  for (let n = 0; n < 16; n++) void read(String(n), "eu");
  await read("x", "us");
  expect(block).toHaveBeenCalledTimes(2);
});
