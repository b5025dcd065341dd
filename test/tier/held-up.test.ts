// What hangs or fails for some partitions or objects does not hold up the rest. Whole nodes in virtual time.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { Fault, granted } from "../../src/errors.ts";
import { PartitionTiering } from "../../src/tier/partition-tiering.ts";
import { batchOf } from "../broker/batches.ts";
import { tiered, TieredSite } from "./tiered-site.ts";

setDefaultTimeout(120_000);

test("a bucket that hangs has four uploads under way, and holds up no topic of another", () => {
  using site = new TieredSite(1, 2);
  const replicas = Array.from({ length: 12 }, () => [1]);
  granted(site.await(site.broker.topics.create({ name: "u", replicas, configs: tiered }))!);
  // Node 1, which is in eu, goes on leading them.
  site.machines[1].kill();
  granted(site.await(site.broker.topics.alterConfigs("u", { "placement.only": "us" }))!);
  site.run(2_000);
  site.us.mode = "silent";
  using put = spyOn(site.us, "put");
  const appends = replicas.map((_, partition) => ({ topic: "u", partition, batch: batchOf("x") }));
  site.await(
    site.broker.records.produce({ acks: "all", timeoutMs: 3_000, trusted: false, appends }),
  );
  site.run(1_000);
  site.fill(30);
  site.run(2_000);
  expect(site.offset("earliestLocal")).toBe(60);
  expect(put.mock.calls.filter(([key]) => key.endsWith(".log"))).toHaveLength(4);
});

test("a deleted topic is purged behind the upload that was under way", () => {
  using site = new TieredSite(1, 1);
  site.run(2_000);
  const put = site.eu.hold("put");
  site.fill(1);
  site.until("an upload begins", () => put.isReached);
  site.await(site.broker.topics.delete("t"));
  site.run(3_000);
  put.release();
  site.run(3_000);
  expect([site.keys, site.broker.controller.state.deleted.size]).toEqual([0, 0]);
});

/** Sixty records in eu, which only the tier has. */
function evicted(): TieredSite {
  const site = new TieredSite(1, 2);
  site.fill(30);
  site.untilEvicted();
  return site;
}

test("objects follow placement.only though uploads fail", () => {
  using site = evicted();
  using upload = spyOn(PartitionTiering.prototype, "upload");
  upload.mockImplementation(() => Promise.reject(new Fault("storage_damaged", "A bad batch")));
  site.alter({ "placement.only": "us" });
  site.until("all have moved", () => site.eu.objects.size === 0);
  site.readAll();
});

test("objects follow placement.only though the oldest is lost, and so does that once it is back", () => {
  using site = evicted();
  const [[key, bytes]] = site.eu.objects;
  site.eu.objects.delete(key);
  site.alter({ "placement.only": "us" });
  site.until("only its index is left", () => site.eu.objects.size === 1);
  expect(site.faults.at(-1)).toContain(key);
  site.eu.objects.set(key, bytes);
  site.until("all have moved", () => site.eu.objects.size === 0);
  site.readAll();
});
