// Objects that `cluster recover` has left without a manifest may be the last copy of their records. And its jump of offsets.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { offsetsPassedOver } from "../../src/cluster/sole-survivor.ts";
import { Fault, granted, refuse } from "../../src/errors.ts";
import { Partition } from "../../src/partition/partition.ts";
import { Buckets } from "../../src/tier/buckets.ts";
import { epochMs } from "../world/virtual-time.ts";
import { tiered, TieredSite } from "./tiered-site.ts";

setDefaultTimeout(60_000);

/** The partition's only replica is lost, and the survivor's retention has passed the jump with an old record. Returns the keys of its object. */
function loseTiered(site: TieredSite): string[] {
  const [survivor, ...lost] = site.machines;
  const configs = { ...tiered, "retention.ms": "180000" };
  site.await(site.broker.topics.delete("t"));
  site.await(site.broker.topics.create({ name: "t", replicas: [[3]], configs }));
  site.await(site.write(site.broker, epochMs));
  site.untilEvicted();
  const keys = [...site.eu.objects.keys()];
  expect(keys).toHaveLength(2);
  for (const machine of lost) machine.kill();
  site.run(6_000);
  const { cluster, controller } = survivor.broker!;
  const failing = spyOn(Buckets.prototype, "upload").mockRejectedValue(
    new Fault("tier_unavailable", "SlowDown"),
  );
  try {
    site.await(cluster.recover(controller.state.clusterId!));
    site.run(10_000);
    survivor.kill();
    survivor.start();
    site.run(20_000);
    expect(site.offset("earliest")).toBe(0);
    site.await(site.write(survivor.broker!, epochMs - 180_000));
    site.run(20_000);
    expect(site.offset("earliest")).toBeGreaterThan(offsetsPassedOver);
  } finally {
    failing.mockRestore();
  }
  return keys;
}

test("they stay until they expire, though retention passes the jump", () => {
  using site = new TieredSite(1, 3);
  const [survivor] = site.machines;
  const keys = loseTiered(site);
  expect([...site.eu.objects.keys()]).toEqual(keys);
  survivor.kill();
  site.run(180_000);
  survivor.start();
  site.run(20_000);
  // No other clock is left to confirm the downtime.
  expect([...site.eu.objects.keys()]).toEqual(keys);
  site.run(180_000);
  survivor.kill();
  survivor.start();
  site.until("they have expired", () => site.keys === 0);
});

test("they do not expire by a default that members differ in", () => {
  using site = new TieredSite(1, 3);
  const [survivor, other] = site.machines;
  const keys = loseTiered(site);
  other.start();
  site.until("it is back", () => other.broker !== null);
  granted(site.alter({ "retention.ms": null })!);
  const { configure } = site;
  site.configure = (given) => {
    const options = configure(given);
    return { ...options, settings: { ...options.settings, "log.retention.ms": "1" } };
  };
  survivor.kill();
  survivor.start();
  site.run(20_000);
  expect([...site.eu.objects.keys()]).toEqual(expect.arrayContaining(keys));
});

/** Two records and then the jump, none of which is uploaded yet. */
function recoverBeforeUpload(site: TieredSite): void {
  const [survivor, ...lost] = site.machines;
  site.eu.mode = site.us.mode = "down";
  site.fill(1);
  site.run(1_000);
  for (const machine of lost) machine.kill();
  site.run(6_000);
  const { cluster, controller } = survivor.broker!;
  site.await(cluster.recover(controller.state.clusterId!));
  site.run(10_000);
  survivor.kill();
  survivor.start();
  site.run(20_000);
  site.eu.mode = site.us.mode = "healthy";
}

test("a jump stays until a record behind it expires, and keeps no expired object", () => {
  using site = new TieredSite(1, 3);
  recoverBeforeUpload(site);
  site.until("the records are uploaded", () => site.keys === 2);
  granted(site.alter({ "retention.ms": "5000" })!);
  site.run(20_000);
  expect([site.offset("earliest"), site.keys]).toEqual([2, 0]);
  site.fill(1);
  site.until("all has expired", () => site.offset("earliest") === offsetsPassedOver + 4);
});

test("uploads get to damage right behind a jump", () => {
  using site = new TieredSite(1, 3);
  recoverBeforeUpload(site);
  const fetch = Reflect.get(Partition.prototype, "fetch");
  using _ = spyOn(Partition.prototype, "fetch").mockImplementation(function (
    this: Partition,
    from,
  ) {
    if (from.offset === offsetsPassedOver + 2) return refuse("storage_damaged", "It is damaged");
    return fetch.call(this, { ...from, maxBytes: 1 });
  });
  site.fill(1);
  site.until("the jump is uploaded", () => site.offset("latestTiered") === offsetsPassedOver + 1);
});
