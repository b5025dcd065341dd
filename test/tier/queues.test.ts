// A work queue over partitions of which some wait for a store that hangs.

import { expect, setDefaultTimeout, test } from "bun:test";
import { groupOverview } from "../../src/broker/group-overview.ts";
import { granted } from "../../src/errors.ts";
import { systemWorld } from "../../src/world.ts";
import { batchOf } from "../broker/batches.ts";
import { groupId, loadShares, usualLease } from "../shares/queue.ts";
import { tiered, TieredSite } from "./tiered-site.ts";

setDefaultTimeout(120_000);
await loadShares();

test.each([
  ["the leader", 0],
  ["another node", 1],
])("a silent store uses up no lease and no delivery of other records, at %s", async (_, at) => {
  using site = new TieredSite(1, 2, { "remote.storage.enable": "false" });
  const how = { acks: "all", timeoutMs: 3_000, trusted: false } as const;
  const replicas = [[1], [1], [1], [1]];
  site.await(site.broker.topics.create({ name: "cold", replicas, configs: tiered }));
  const appends = [0, 1, 2, 3].map((partition) => ({
    topic: "cold",
    partition,
    batch: batchOf("a"),
  }));
  site.await(site.broker.records.produce({ ...how, appends }));
  site.run(5_000);
  site.eu.mode = "silent";

  const shares = await site.brokers[at].shares();
  const deliveries: unknown[] = [];
  function work(): void {
    const leased = site.await(
      shares.lease({ ...usualLease, topics: ["t", "cold"], leaseMs: 3_000 }),
    )!;
    const records = leased.ok ? leased.records : [];
    const settlements = records.map(({ lease }) => ({ lease, type: "ack" }) as const);
    const { outcomes } = granted(site.await(shares.settle({ groupId, settlements }))!);
    deliveries.push(...records.map((one, nth) => outcomes[nth]?.code ?? one.deliveryCount));
  }
  // Which partition is read first is drawn by lot.
  for (let round = 0; round < 10; round += 1) {
    site.fill(1);
    work();
  }
  site.eu.mode = "healthy";
  site.run(60_000);
  work();
  expect(deliveries).toEqual(Array.from({ length: 24 }, () => 1));
});

test("a lost object that holds up one partition is logged with its offsets, and the queue does not look live", async () => {
  using site = new TieredSite(1, 1);
  const { broker } = site;
  site.await(broker.topics.create({ name: "idle", replicas: [[1]] }));
  site.fill(1);
  site.untilEvicted();
  site.eu.objects.clear();
  const shares = await broker.shares();
  const lease = () => site.await(shares.lease({ ...usualLease, topics: ["t", "idle"] }));
  expect(lease()).toMatchObject({ records: [] });
  const overview = site.await(groupOverview({ broker, world: systemWorld }, groupId));
  expect({ overview, logged: site.faults[0] }).toMatchObject({
    overview: { lag: 2, lagMs: null },
    logged: expect.stringContaining("(it holds offsets 0 to 1 of t-0)"),
  });

  site.await(site.deleteBefore(broker, 2));
  site.fill(1);
  expect(lease()).toMatchObject({ records: { length: 2 } });
});
