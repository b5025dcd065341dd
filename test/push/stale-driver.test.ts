// A driver whose node has not heard that its subscription was changed, as after a cut or a pause.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { SubscriptionLog } from "../../src/push/subscription-log.ts";
import type { Subscription } from "../../src/push/subscription.ts";
import { systemWorld } from "../../src/world.ts";
import { startSite, type Site } from "../backup/site.ts";
import { until } from "../world/real-time.ts";
import { allowLoopback, startReceiver, status } from "./receiver.ts";

setDefaultTimeout(60_000);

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
