// A leader's disk fails every write. Its process runs on, and clients go on asking it.

import { expect, spyOn, test } from "bun:test";
import { storageFault } from "../../src/journal/disk.ts";
import { place, TieredSite } from "../tier/tiered-site.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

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

/** The leader of "t" will fail at its next flush. */
async function failingLeader(replicationFactor: number) {
  const cluster = await BrokerCluster.of(3);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicationFactor })));
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await cluster.world.run(1_000);
  const leader = cluster.leaderOf("t")!;
  const other = cluster.nodes.find((node) => node !== leader)!;
  leader.store.disk.failNext("append", "storage_failed");
  return { cluster, leader, other };
}

test.each([
  [3, "not_leader_or_follower"],
  [1, "storage_failed"],
])("with %d replicas, the write whose flush fails hears %s", async (replicas, code) => {
  const { cluster, other } = await failingLeader(replicas);
  const outcome = await cluster.until(cluster.append(other.nodeId, "t", ["b"]));
  expect(outcome).toMatchObject({ code, sideEffects: "unknown" });
});

test("writes between a leader's failure and its handover go to its successor", async () => {
  const { cluster, leader, other } = await failingLeader(3);
  void other.broker.topics.create({ name: "u" });
  await cluster.eventually("the failure", () => leader.journal.healthState === "failed");
  const writes = [leader, other].map(({ nodeId }) => cluster.append(nodeId, "t", ["b"]));
  expect(await cluster.until(Promise.all(writes))).toMatchObject([{ ok: true }, { ok: true }]);
});
