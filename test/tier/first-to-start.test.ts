// A node that starts before its peers opens its only replicas later, and with them what they know of the tier.

import { expect, test } from "bun:test";
import { tiered, TieredSite } from "./tiered-site.ts";

test("the first node to start after a power cut calls no tiered record deleted", () => {
  using site = new TieredSite(1, 3);
  site.await(site.broker.topics.delete("t"));
  site.run(3_000);
  site.await(site.broker.topics.create({ name: "t", replicas: [[1]], configs: tiered }));
  site.fill(30);
  site.untilEvicted();
  site.run(3_000);
  const { configure } = site;
  // The default interval: a round of tiering would load the state.
  site.configure = (options) => ({ ...configure(options), settings: {} });
  for (const machine of site.machines) machine.kill();
  const [first, ...others] = site.machines;
  first.start();
  site.until("it starts", () => first.broker !== null);
  const { topics, records } = first.broker!;
  const described = () => site.await(Promise.resolve(topics.describePartitions("t")));
  const bounds = () => site.await(Promise.resolve(records.currentBounds("t")));
  const whole = [{ logStartOffset: 0, highWatermark: 60 }];
  expect(described()).toMatchObject(whole);
  expect(bounds()).toMatchObject({ code: "not_leader_or_follower" });
  for (const machine of others) machine.start();
  site.until("all start", () => site.brokers.length === 3);
  site.run(2_000);
  expect([described(), bounds()]).toMatchObject([whole, whole]);
}, 60_000);
