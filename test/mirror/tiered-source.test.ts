// A mirror of a topic whose older records lie in a bucket.

import { expect, setDefaultTimeout, test } from "bun:test";
// A start loads it on demand, which takes real time.
import "../../src/broker/tier-rounds.ts";
import { verbs } from "../../src/broker/partition-verbs.ts";
import { granted } from "../../src/errors.ts";
import { appendPage } from "../../src/mirror/pages.ts";
import { endsOf, logOf } from "../../src/mirror/site.ts";
import { sleep } from "../../src/world.ts";
import { batchOf } from "../broker/batches.ts";
import { produce } from "../broker/requests.ts";
import { SimulatedBucket } from "../tier/simulated-bucket.ts";
import { Stream } from "../world/random.ts";
import { keyedBatch } from "./sites.ts";
import { commit, committed, partsOf, stateOf, switchTo, twoSites, write } from "./two-sites.ts";

setDefaultTimeout(120_000);

async function tieredSource() {
  const { world, a, b } = await twoSites();
  const bucket = new SimulatedBucket({ sleep: (ms) => sleep(world, ms) }, new Stream(1));
  const [node] = a.cluster.nodes;
  node.tier = { stores: new Map([["", bucket]]), onFault: () => undefined };
  a.kill(node);
  await world.until(a.start(node));
  const { topics } = a.broker;
  const tiered = { "remote.storage.enable": "true", "local.retention.bytes": "0" };
  granted(await world.until(topics.alterConfigs("t", tiered)));
  return { world, a, b, bucket };
}

test.each(["down", "silent"] as const)(
  "what is on the source's disk is copied while its store is %s",
  async (mode) => {
    const { world, a, b, bucket } = await tieredSource();
    await write(a, "a", "b");
    await b.mirror(a);
    await world.run(35_000);
    const localStart = a.broker.records.listOffsets([
      { topic: "t", partition: 0, at: "earliestLocal" },
    ]);
    expect(await world.until(localStart)).toMatchObject([{ offset: 2 }]);
    bucket.mode = mode;
    await write(a, "c");
    await world.run(15_000);
    expect(await b.read()).toEqual(["0 a", "1 b", "2 c"]);
  },
);

test("a new group gets the copy's start while the source's store is down, and the status says why", async () => {
  const { world, a, b, bucket } = await tieredSource();
  await write(a, "a", "b");
  await b.mirror(a);
  await world.run(35_000);
  const { mode } = bucket;
  bucket.mode = "down";
  await commit(a, 1);
  await world.run(12_000);
  expect(await committed(b)).toBe(0);
  expect(b.mirrors.list()[0].problems[0].detail).toContain("Groups are not moved on in t");
  bucket.mode = mode;
  await world.run(12_000);
  expect([await committed(b), b.mirrors.list()[0].problems]).toEqual([1, []]);
});

test("a silent store holds an answer up once, however many partitions it has", async () => {
  const { world, a, b, bucket } = await tieredSource();
  const partitions = [...Array(64).keys()];
  granted(await world.until(a.broker.topics.addPartitions("t", partitions.length)));
  const writeAll = () =>
    world.until(
      Promise.all(
        partitions.map((partition) =>
          a.broker.records.produce(produce("t", keyedBatch(["x"]), { partition })),
        ),
      ),
    );
  await writeAll();
  await b.mirror(a);
  await world.run(35_000);
  bucket.mode = "silent";
  a.isCutOff = true;
  await world.run(2_000);
  await writeAll();
  a.isCutOff = false;
  await world.run(12_000);
  expect(await world.until(endsOf(partsOf(b), "t"))).toEqual(partitions.map(() => 2));
});

test("a source that has lost a record is not followed while its store fails for some objects", async () => {
  const { world, a, b, bucket } = await tieredSource();
  await b.mirror(a);
  await world.run(3_000);
  a.isCutOff = true;
  await world.run(2_000);
  const { bytes } = batchOf({ value: "lost", timestamp: 1_700_000_000_001 });
  const log = logOf(partsOf(b), stateOf(b), 0);
  granted(await world.until(log.atLeader(verbs.setSeal, { epoch: 0, sealed: true })));
  const page = { problem: null, batches: [bytes], nextOffset: 1, logStartOffset: 0 };
  await world.until(appendPage(partsOf(b), { log, epoch: 0, offset: 0 }, page));
  await write(a, "other");
  await world.run(35_000);
  const first = [...bucket.objects.keys()];
  await write(a, "next");
  await world.run(35_000);
  for (const key of first) bucket.objects.delete(key);
  a.isCutOff = false;
  await world.run(10_000);
  expect(await b.read()).toEqual(["0 lost"]);
});

test("the source takes writes while a switch lacks records that lie in a store that is down", async () => {
  const { world, a, b, bucket } = await tieredSource();
  await write(a, "a", "b");
  await world.run(35_000);
  const { mode } = bucket;
  bucket.mode = "down";
  await b.mirror(a);
  await world.run(3_000);
  await world.until(b.mirrors.switchOver("m", b.endpoint));
  await world.run(10_000);
  expect(await write(a, "c")).toBe(2);
  expect(b.mirrors.list()[0].problems).toMatchObject([
    {
      topic: "t",
      detail: expect.stringMatching(/^Partition 0 stands still at offset 0: Cannot read/),
    },
  ]);
  bucket.mode = mode;
  await world.run(10_000);
  expect(await write(b, "d")).toBe(3);
});

test("a config that a tiered copy refuses holds up a switch, but no partition and no group", async () => {
  const { world, a, b } = await tieredSource();
  const alter = async ({ broker }: typeof a, configs: Record<string, string>) =>
    granted(await world.until(broker.topics.alterConfigs("t", configs)));
  await alter(a, { "local.retention.bytes": "2000000" });
  await b.mirror(a);
  await world.run(3_000);
  await switchTo(b);
  await world.run(3_000);
  await alter(b, { "retention.bytes": "1000000" });
  granted(await world.until(b.broker.topics.addPartitions("t", 3)));
  await write(b, "a", "b");
  await world.until(b.broker.records.produce(produce("t", keyedBatch(["x"]), { partition: 2 })));
  await commit(b, 1);
  await world.until(a.mirrors.switchOver("m", a.endpoint));
  await world.run(15_000);
  expect([await world.until(endsOf(partsOf(a), "t")), await committed(a)]).toEqual([[2, 0, 1], 1]);
  expect(a.mirrors.list()[0].problems[0].detail).toContain("must be at most retention.bytes");
  expect(await write(b, "c")).toBe(2);
  await alter(a, { "local.retention.bytes": "0" });
  await world.run(10_000);
  expect([await write(a, "d"), stateOf(a).configs["retention.bytes"]]).toEqual([3, "1000000"]);
});
