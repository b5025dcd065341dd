import { expect, spyOn, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { lacks } from "../../src/mirror/divergence.ts";
import { lastBefore, lastIn } from "../../src/mirror/fingerprints.ts";
import { produce } from "../broker/requests.ts";
import { beginTransaction, keyedBatch } from "./sites.ts";
import { partsOf, twoSites, write } from "./two-sites.ts";

test("the last record before each offset is a reader's, and compaction changes no fingerprint", async () => {
  const { world, a } = await twoSites({ "compression.type": "gzip" });
  const [parts, place] = [partsOf(a), { topic: "t", partition: 0 }];
  await write(a, "x", "a", "b", "a", "a");
  granted(await world.until(a.broker.records.deleteRecords("t", 0, 1)));
  for (const outcome of ["commit", "abort", "abort"] as const) {
    await world.until((await world.until(beginTransaction(a.broker, outcome))).end(outcome));
    await world.run(100);
  }
  const values = ["d", "e", "d"].map((key) => key.repeat(1_000));
  await write(a, ...values);
  await write(a, "a");
  const lasts = async () => {
    const read = (await a.read()).map((line) => parseInt(line));
    const ends = [...Array(16).keys()];
    const found = await world.until(
      Promise.all(ends.map((end) => lastBefore(parts, place, { end }))),
    );
    expect(found.map((one) => one?.offset)).toEqual(
      ends.map((end) => read.findLast((one) => one < end)),
    );
    return found;
  };
  const before = await lasts();
  const compact = { "cleanup.policy": "compact", "max.compaction.lag.ms": "1000" };
  granted(await world.until(a.broker.topics.alterConfigs("t", compact)));
  await world.run(60_000);
  for (const one of await lasts()) expect(before).toContainEqual(one);
  const removed = [{}, { isFleeting: true }, { mayBeReplaced: true }].map((why) =>
    lacks(parts, place, { ...before[2]!, ...why }),
  );
  expect(await world.until(Promise.all(removed))).toEqual([true, false, false]);
}, 120_000);

test("of a page's last batch only the last record is unpacked", async () => {
  const { a } = await twoSites();
  const plain = spyOn(a.broker.internals.large, "plain");
  expect(await lastIn(partsOf(a), keyedBatch(["a", "b", "c"]).bytes)).toMatchObject({ offset: 2 });
  expect(plain.mock.calls.map(([, fromOffset]) => fromOffset)).toEqual([2]);
}, 120_000);

test.each([
  { batches: 30, records: 1 },
  { batches: 2, records: 600 },
])(
  "a few reads get past an aborted transaction: %j",
  async ({ batches, records }) => {
    const { world, a } = await twoSites();
    await write(a, "a");
    const { known, end } = await world.until(beginTransaction(a.broker, "x"));
    const values = Array<string>(records).fill("x".repeat(1_000));
    for (let baseSequence = 1; baseSequence <= batches * records; baseSequence += records) {
      const producer = { id: known.producerId, epoch: known.producerEpoch, baseSequence };
      const batch = keyedBatch(values, { transactional: true, producer });
      await world.until(a.broker.records.produce(produce("t", batch, { transaction: known })));
    }
    await world.until(end("abort"));
    await world.run(100);
    const search = { end: batches * records + 3, readsMax: 12 };
    const last = lastBefore(partsOf(a), { topic: "t", partition: 0 }, search);
    expect(await world.until(last)).toMatchObject({ offset: 0 });
  },
  120_000,
);
