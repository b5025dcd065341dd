// More ask for one share partition than its leader can read for.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { PartitionLog } from "../../src/broker/partition-log.ts";
import { sleep } from "../../src/world.ts";
import { must } from "../broker/harness.ts";
import { groupId, Queue, topic } from "./queue.ts";

setDefaultTimeout(60_000);

async function slowQueue(readMs: number) {
  const queue = await Queue.of();
  const { world } = queue.cluster;
  await queue.lease();
  await queue.send(Array.from({ length: 100 }, String));
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its own `this`
  const { fetch } = PartitionLog.prototype;
  const reads = spyOn(PartitionLog.prototype, "fetch");
  reads.mockImplementation(function (this: PartitionLog, from) {
    return sleep(world, readMs).then(() => fetch.call(this, from));
  });
  const shares = await queue.broker.shares();
  const places = [{ topicId: queue.broker.topics.named(topic)!.topicId, partition: 0 }];
  const sizes = { maxRecords: 1, maxBytes: 1_000, waitMs: 0, isRecordLimit: true };
  return {
    queue,
    reads,
    fetch: () => shares.fetch({ groupId, holder: "h", where: "here", places, ...sizes }),
    [Symbol.dispose]: () => reads.mockRestore(),
  };
}

test.each([
  [300, 4],
  [3_000, 1],
])(
  "with reads of %d ms all fetches are answered soon, and no read is in vain",
  async (ms, served) => {
    using slow = await slowQueue(ms);
    const all = Promise.all(Array.from({ length: 50 }, slow.fetch));
    const answers = await slow.queue.cluster.until(all, ms + 1_000);
    expect(answers.filter(({ ok }) => ok)).toHaveLength(served);
    expect(await slow.queue.lease({ maxRecords: 1 })).toMatchObject([{ offset: served }]);
    expect(slow.reads).toHaveBeenCalledTimes(served + 1);
  },
);

test("a fetch gets through workers who wait for long, and nothing is read for those who have left", async () => {
  using slow = await slowQueue(300);
  const { queue } = slow;
  const leaving = new AbortController();
  const asked = { maxRecords: 1, waitMs: 30_000, signal: leaving.signal };
  const workers = Promise.all(Array.from({ length: 50 }, () => queue.asking(asked)));
  await queue.pass(100);
  expect(must(await queue.cluster.until(slow.fetch())).partitions).toHaveLength(1);
  leaving.abort();
  expect((await queue.cluster.until(workers)).flatMap((one) => must(one).records)).toHaveLength(1);
  expect(slow.reads).toHaveBeenCalledTimes(3);
});
