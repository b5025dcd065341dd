// More aborted records than a leader reads for one call.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { Taking } from "../../src/broker/shares/taking.ts";
import { sleep } from "../../src/world.ts";
import { must } from "../broker/harness.ts";
import { Writer } from "../transactions/writer.ts";
import { Queue, valuesOf } from "./queue.ts";

setDefaultTimeout(60_000);

const maxRecords = 10;

test("who does not wait gets what lies behind them, and asks once when nothing is left", async () => {
  const queue = await queueWithRun({ nodes: 2 });
  expect(await queue.values({ maxRecords })).toEqual(["behind"]);
  using runs = spyOn(Taking.prototype, "run");
  expect(await queue.values({ maxRecords })).toEqual([]);
  expect(runs).toHaveBeenCalledTimes(1);
});

test("who waits gets a record of another partition meanwhile", async () => {
  const queue = await queueWithRun({ partitions: 2 });
  using _ = slowRuns(queue);
  const asking = queue.asking({ maxRecords, waitMs: 5_000 });
  await queue.pass(250);
  await queue.send(["beside"], 1);
  expect(valuesOf(must(await queue.cluster.until(asking)).records)).toEqual(["beside"]);
});

test.each([
  ["whose wait is over", { waitMs: 250 }],
  ["that has left", { signal: AbortSignal.abort() }],
])("they are not read on for a caller %s", async (_, more) => {
  const queue = await queueWithRun({});
  using runs = slowRuns(queue);
  expect(await queue.values({ maxRecords, ...more })).toEqual([]);
  expect(runs.mock.calls.length).toBeLessThan(6);
});

/** Seven calls reach "behind". */
async function queueWithRun(shape: Parameters<typeof Queue.of>[0]): Promise<Queue> {
  const queue = await Queue.of(shape);
  await queue.lease();
  const writer = new Writer((ask) => queue.cluster.until(ask(queue.broker)), {
    transactionalId: "w",
    version: 2,
  });
  must(await writer.init());
  for (let sent = 0; sent < 100; sent += 1) must(await writer.send("x".repeat(20_000)));
  must(await writer.end("abort"));
  await queue.send(["behind"]);
  await queue.pass(1_000);
  return queue;
}

function slowRuns({ cluster }: Queue) {
  // oxlint-disable-next-line typescript/unbound-method
  const { run } = Taking.prototype;
  return spyOn(Taking.prototype, "run").mockImplementation(async function (this: Taking) {
    await sleep(cluster.world, 100);
    return await run.call(this);
  });
}
