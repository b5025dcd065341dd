import { expect, spyOn, test } from "bun:test";
import { HeldBatches } from "../../src/broker/held-batches.ts";
import { PageSize } from "../../src/page-size.ts";
import { batchOf } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

const large = "x".repeat(200_000);

test("a large batch crosses the line once, and counts only while the leader has the same", async () => {
  const cluster = await BrokerCluster.of(2);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[1]] })));
  must(await cluster.until(cluster.append(1, "t", [large])));
  using fits = spyOn(PageSize.prototype, "fit");
  const read = () => cluster.until(cluster.read(2, "t"));
  expect(await read()).toEqual([large]);
  must(await cluster.until(cluster.append(1, "t", ["next"])));
  expect(await read()).toEqual([large, "next"]);
  expect(fits.mock.calls.filter(([{ bytes }]) => bytes > large.length)).toHaveLength(1);

  using finds = spyOn(HeldBatches.prototype, "find");
  finds.mockReturnValueOnce(batchOf(large.toUpperCase()).bytes);
  expect(await read()).toEqual([large, "next"]);
  must(await cluster.until(cluster.broker(1).records.deleteRecords("t", 0, 1)));
  expect(await read()).toBe("offset_out_of_range");
});

test("the oldest batches make room", () => {
  const [held, { bytes }] = [new HeldBatches(), batchOf(large)];
  for (let n = 0; n < 50; n += 1) held.keep(`t/${n}`, [bytes]);
  expect(held.find("t/0", 0)).toBeUndefined();
  expect(held.find("t/49", 0)).toBe(bytes);
  expect(held.find("t/49", 1)).toBeUndefined();
});
