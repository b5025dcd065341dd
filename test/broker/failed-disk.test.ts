// A leader's disk fails every write. Its process runs on, and clients go on asking it.

import { expect, spyOn, test } from "bun:test";
import { storageFault } from "../../src/journal/disk.ts";
import { place, TieredSite } from "../tier/tiered-site.ts";

const untiered = { "remote.storage.enable": "false", "local.retention.bytes": "-2" };

test("a node whose disk has failed sends clients and writes to those who can lead", () => {
  using site = new TieredSite(1, 3, untiered);
  site.fill(1);
  const failed = site.leader!;
  const others = site.machines.filter((one) => one !== failed);
  const cause = Object.assign(new Error("i/o error"), { code: "EIO" });
  using append = spyOn(failed.store.disk, "append");
  append.mockImplementation(() => Promise.reject(storageFault("write", cause, "unknown")));
  site.await(site.write(failed.broker!));
  site.until("another node leads", () => others.includes(site.leader!));
  site.run(2_000);
  const voters = [failed, ...others].map(({ nodeId }) => nodeId);
  for (const { cluster } of site.brokers) expect(cluster.likelyLeader(voters)).toBe(voters[1]);

  const expectWritten = (): void => {
    const before = site.acknowledged.size;
    site.await(site.write(failed.broker!));
    expect(site.acknowledged.size).toBe(before + 2);
  };
  expectWritten();
  const next = others.find((one) => one !== site.leader)!;
  site.await(next.broker!.cluster.transferLeadership(place, next.nodeId));
  expect(site.leader?.nodeId).toBe(next.nodeId);
  expectWritten();
}, 60_000);
