// A successor delivers again what was not saved as done: so nothing that must follow it may have gone out.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { verbs } from "../../src/broker/partition-verbs.ts";
import { refuse } from "../../src/errors.ts";
import { Acquisition } from "../../src/shares/acquisition.ts";
import { SharePartition } from "../../src/shares/share-partition.ts";
import { must } from "../broker/harness.ts";
import { deadLetterTopic, Queue, topic, valuesOf } from "./queue.ts";

setDefaultTimeout(60_000);

function failSaves() {
  const run = verbs.coordinate.run.bind(verbs.coordinate);
  return spyOn(verbs.coordinate, "run").mockImplementation((log, asked, ...rest) =>
    "stateBatches" in asked.request
      ? Promise.resolve(refuse("coordinator_not_available", "Away"))
      : run(log, asked, ...rest),
  );
}

test.each([
  ["key", "ack", ["y:1"]],
  ["key", "reject", ["y:1"]],
  ["key", "expiry", ["y:1"]],
  ["partition", "ack", []],
] as const)(
  "by %s the next waits until the %s is saved, and is woken",
  async (order, type, free) => {
    const queue = await Queue.of({ nodes: 3 });
    await queue.send(["x:1", "x:2", "y:1"]);
    const how = { order, maxRecords: 1, deliveryLimit: 1, deadLetterTopic };
    const first = await queue.lease({ ...how, leaseMs: 1_000 });
    using failing = failSaves();
    if (type === "expiry") await queue.pass(2_000);
    else expect(await queue.settle(first, { type })).toEqual(["coordinator_not_available"]);
    expect(await queue.values({ order })).toEqual([...free]);
    const waiting = queue.asking({ ...how, waitMs: 10_000 });
    await queue.pass(3_000);
    failing.mockRestore();
    expect(valuesOf(must(await queue.cluster.until(waiting)).records)).toEqual(["x:2"]);
  },
);

test("a save frees no key whose record was settled after it had left", () => {
  const partition = new SharePartition({ startOffset: 0, stateBatches: [] });
  const terms = { holder: "h", leaseMs: 1, deliveryLimit: 5, deadLetterTopic: "" };
  const lease = () => {
    const walk = new Acquisition(partition, { ...terms, order: "key", slotsMax: 9 });
    return [0, 1, 2, 3].filter((offset) => walk.offer(offset, offset % 2, 0));
  };
  expect(lease()).toEqual([0, 1]);
  partition.acknowledge({ holder: "h", first: 0, last: 0, type: "accept" }, 0);
  partition.changes();
  partition.acknowledge({ holder: "h", first: 1, last: 1, type: "accept" }, 0);
  expect(lease()).toEqual([]);
  partition.saved();
  expect(lease()).toEqual([2]);
});

test("a key goes on at once when retention has taken its first record", async () => {
  const queue = await Queue.of();
  await queue.send(["x:1", "x:2"]);
  await queue.settle(await queue.lease({ order: "key" }), { type: "nack", delayMs: 20_000 });
  must(await queue.cluster.until(queue.broker.records.deleteRecords(topic, 0, 1)));
  expect(await queue.values({ order: "key" })).toEqual(["x:2"]);
});
