// A driver whose node has not heard that its subscription was changed, as after a cut or a pause.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import type { Leased } from "../../src/broker/shares.ts";
import { History } from "../../src/push/history.ts";
import { SubscriptionLog } from "../../src/push/subscription-log.ts";
import type { Subscription } from "../../src/push/subscription.ts";
import { systemWorld } from "../../src/world.ts";
import { startSite, type Site } from "../backup/site.ts";
import { until } from "../world/real-time.ts";
import { allowLoopback, startReceiver, status } from "./receiver.ts";

setDefaultTimeout(60_000);

const fail = () => Promise.reject(new Error("No leader"));

const hearNothing = () =>
  spyOn(SubscriptionLog.prototype, "follow").mockImplementation(() => Promise.resolve());

const changeElsewhere = (site: Site, change: (before: Subscription) => Subscription) =>
  new SubscriptionLog(systemWorld, site.broker, () => undefined).change("s", (one) => change(one!));

async function subscribe(site: Site, settings: object) {
  await site.create("t");
  await site.write("t", ["a=first"]);
  const body = { group: "g", topics: ["t"], concurrency: 1, ...settings };
  await site.send(site.admin, "PUT /v1/subscriptions/s", body);
}

test("a former filter passes over no record", async () => {
  using _ = hearNothing();
  await using site = await startSite(allowLoopback);
  await using receiver = startReceiver();
  await subscribe(site, { url: receiver.url, filter: { key: "a" } });
  await until(() => receiver.values().includes("first"), "the first record");
  await changeElsewhere(site, (one) => ({ ...one, settings: { ...one.settings, filter: {} } }));
  await site.write("t", ["b=wanted", "a=last"]);
  await until(() => receiver.values().includes("last"), "the last record");
  expect(receiver.values()).toEqual(["first", "wanted", "last"]);
});

test("a former URL gets no further attempt", async () => {
  using _ = hearNothing();
  await using site = await startSite(allowLoopback);
  await using next = startReceiver();
  await using former = startReceiver(async () => {
    await changeElsewhere(site, (one) => ({ ...one, url: next.url }));
    return status(500);
  });
  await subscribe(site, { url: former.url, retry: { minMs: 1, maxMs: 1 } });
  await until(() => former.received.length + next.received.length > 1, "a second attempt");
  expect([former.values(), next.values()]).toEqual([["first"], ["first"]]);
});

test("a retry is not sent if its lease has ended while the driver caught up", async () => {
  await using site = await startSite(allowLoopback);
  const shares = await site.broker.shares();
  using leases = spyOn(shares, "lease");
  using catchUps = spyOn(SubscriptionLog.prototype, "current");
  const finishElsewhere = async () => {
    const [{ lease }] = ((await leases.mock.results[0].value) as Leased).records;
    await shares.settle({ groupId: "g", settlements: [{ lease, type: "ack" }] });
    await site.write("t", ["a=last"]);
    return new Map();
  };
  await using receiver = startReceiver(() => {
    if (receiver.received.length > 1) return status(204);
    catchUps.mockImplementationOnce(finishElsewhere);
    return status(500);
  });
  await subscribe(site, { url: receiver.url, retry: { minMs: 1, maxMs: 1 } });
  await until(() => receiver.values().includes("last"), "the last record");
  expect(receiver.values()).toEqual(["first", "last"]);
});

test("catch-ups that fail use up no attempt", async () => {
  await using site = await startSite(allowLoopback);
  using catchUps = spyOn(SubscriptionLog.prototype, "current");
  await using receiver = startReceiver(() => {
    if (receiver.received.length > 1) return status(204);
    // Before the retry, and behind the next lease.
    catchUps.mockImplementationOnce(fail).mockImplementationOnce(fail);
    return status(500);
  });
  await subscribe(site, { url: receiver.url, retry: { attempts: 2, minMs: 1, maxMs: 1 } });
  await until(() => receiver.received.length > 1, "a second attempt");
  expect(receiver.values()).toEqual(["first", "first"]);
});

test("batches wait for their catch-ups side by side", async () => {
  await using site = await startSite(allowLoopback);
  await using receiver = startReceiver();
  await subscribe(site, { url: receiver.url, concurrency: 3, batch: { maxRecords: 1 } });
  await until(() => receiver.received.length === 1, "the first record");
  const far = Promise.withResolvers<Map<string, Subscription>>();
  using catchUps = spyOn(SubscriptionLog.prototype, "current").mockReturnValue(far.promise);
  await site.write("t", ["a=1", "a=2", "a=3"]);
  await until(() => catchUps.mock.calls.length === 3, "three catch-ups");
  expect(receiver.values()).toEqual(["first"]);
  far.resolve(new Map());
  await until(() => receiver.received.length === 4, "all records");
});

test("a driver that cannot catch up leases no more, and says why", async () => {
  await using site = await startSite(allowLoopback);
  await using receiver = startReceiver();
  await subscribe(site, { url: receiver.url, filter: { key: "a" } });
  await until(() => receiver.received.length === 1, "the first record");
  using problems = spyOn(History.prototype, "cannotLease");
  using catchUps = spyOn(SubscriptionLog.prototype, "current");
  catchUps.mockImplementation(fail);
  await site.write("t", ["a=held"]);
  await until(() => problems.mock.calls.length > 0, "a problem");
  expect([problems.mock.calls[0][0], receiver.values()]).toEqual(["No leader", ["first"]]);
});
