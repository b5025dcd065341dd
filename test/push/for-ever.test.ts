// A subscription without `attempts` drops no record, however often its lease ends in nothing.

import { expect, test } from "bun:test";
import { granted } from "../../src/errors.ts";
import { SharePartition } from "../../src/shares/share-partition.ts";
import { startSite } from "../backup/site.ts";
import { until } from "../world/real-time.ts";
import { allowLoopback, startReceiver } from "./receiver.ts";

test("a record comes although the driver has lost 1,000 leases of it", async () => {
  await using site = await startSite(allowLoopback);
  await using receiver = startReceiver();
  await site.create("t");
  await site.write("t", ["a=kept"]);
  const shares = await site.broker.shares();
  const lease = shares.lease.bind(shares);
  const allLost = Promise.withResolvers<void>();
  shares.lease = async (request) => {
    shares.lease = lease;
    for (let lost = 0; lost < 1_000; lost += 1) {
      const [record] = granted(await lease(request)).records;
      // What a lease that lapses does, without the wait.
      await shares.settle({ groupId: "g", settlements: [{ lease: record.lease, type: "nack" }] });
    }
    await site.write("t", ["b=later"]);
    allLost.resolve();
    return await lease(request);
  };
  const settings = { group: "g", topics: ["t"], url: receiver.url };
  await site.send(site.admin, "PUT /v1/subscriptions/s", settings);
  // On a busy machine they take longer than until() waits.
  await allLost.promise;
  await until(() => receiver.values().includes("later"), "the later record");
  expect(receiver.values()).toEqual(["kept", "later"]);
}, 60_000);

test("without a limit, the count of deliveries stays within the 16 bits in which it is saved", () => {
  const partition = new SharePartition({ startOffset: 0, stateBatches: [] });
  const slot = partition.add(0);
  const terms = { holder: "h", leaseMs: 1, deliveryLimit: Infinity, deadLetterTopic: "" };
  for (let now = 0; now < 33_000; now += 1) {
    partition.acquire(0, terms, now);
    partition.expire(now + 1);
    partition.changes();
  }
  expect(slot).toMatchObject({ state: "available", count: 32_767 });
});
