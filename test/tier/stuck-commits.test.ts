// A partition whose follower has a full disk keeps its leader, and commits nothing. Whole nodes in virtual time.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { Partition } from "../../src/partition/partition.ts";
import { batchOf } from "../broker/batches.ts";
import { tiered, TieredSite } from "./tiered-site.ts";

setDefaultTimeout(120_000);

const failures = (site: TieredSite) => site.broker.metrics()["tier_task_failures_total"];

test.each([
  ["an upload", Partition.prototype, "changeManifest"],
  ["an eviction", HostedReplica.prototype, "advanceLogStart"],
] as const)(
  "%s that cannot be committed holds up no other partition, and is told",
  (_, of, verb) => {
    using site = new TieredSite(1, 3);
    site.await(site.broker.topics.create({ name: "pair", replicas: [[1, 2]], configs: tiered }));
    const pair = { topic: "pair", partition: 0 };
    const propose = Reflect.get(of, verb) as (change: unknown) => Promise<unknown>;
    using proposals = spyOn(of as unknown as Record<typeof verb, typeof propose>, verb);
    proposals.mockImplementationOnce(function (this: unknown, change) {
      site.machines[1].leaveRoom(0);
      return propose.call(this, change);
    });
    const appends = [{ ...pair, batch: batchOf({ value: "x", timestamp: 1 }) }];
    site.await(
      site.broker.records.produce({ acks: "all", timeoutMs: 3_000, trusted: false, appends }),
    );
    site.run(2_000);
    site.fill(5);
    site.untilEvicted();
    site.run(10_000);
    expect(site.faults.at(-1)).toContain("has not committed");
    const [counted, proposed] = [failures(site), proposals.mock.calls.length];
    site.run(1_000);
    expect(failures(site)).toBeGreaterThan(counted);
    expect(proposals).toHaveBeenCalledTimes(proposed);

    site.machines[1].leaveRoom(Infinity);
    site.until("it goes on", () => {
      const found = site.await(site.broker.records.listOffsets([{ ...pair, at: "earliestLocal" }]));
      return found?.[0].ok === true && found[0].offset === 1;
    });
  },
);

test("an object is not swept while the entry that names it may still be committed", () => {
  using site = new TieredSite(1, 1);
  const change = Reflect.get(Partition.prototype, "changeManifest");
  using changes = spyOn(Partition.prototype, "changeManifest");
  changes.mockImplementation(async function (this: Partition, wanted) {
    if (wanted.kind === "add") await site.time.sleep(15_000);
    return await change.call(this, wanted);
  });
  site.fill(1);
  site.untilEvicted();
  expect(site.keys).toBe(2);
  site.readAll();
});

test("a partition whose every commit takes 15 s is tiered all the same", () => {
  using site = new TieredSite(1, 1);
  const change = Reflect.get(Partition.prototype, "changeManifest");
  using changes = spyOn(Partition.prototype, "changeManifest");
  changes.mockImplementation(async function (this: Partition, wanted) {
    await site.time.sleep(15_000);
    return await change.call(this, wanted);
  });
  site.fill(1);
  site.run(30_000);
  site.untilEvicted();
  site.readAll();
});
