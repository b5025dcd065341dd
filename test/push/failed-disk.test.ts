// Subscriptions whose node has a disk that has failed, so that it hears of no more changes, or is full, or is cut off; and those
// whose tier is down.

import { expect, spyOn, test } from "bun:test";
import { anonymous, callerOf } from "../../src/authorize.ts";
import { refuse } from "../../src/errors.ts";
import { Outbound } from "../../src/outbound.ts";
import { Partition } from "../../src/partition/partition.ts";
import { Push } from "../../src/push/push.ts";
import { DiskHold } from "../../src/security/disk-hold.ts";
import { Security } from "../../src/security/security.ts";
import { sleep } from "../../src/world.ts";
import { batchOf } from "../broker/batches.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { loadShares } from "../shares/queue.ts";

function pushAt(cluster: BrokerCluster, nodeId: number): Push {
  const [{ world }, broker] = [cluster, cluster.node(nodeId).broker];
  const security = new Security({ world });
  const { calls } = broker.internals;
  const onChange = () => security.changed();
  security.diskHold = new DiskHold({ world, calls, nodeId, cluster: broker.cluster, onChange });
  return new Push({
    world,
    broker,
    security,
    secrets: null,
    allow: ["127.0.0.1"],
    showOf: () => () => "{}",
    decode: () => Promise.resolve([]),
  });
}

function subscribe(push: Push, name: string) {
  const settings = {
    group: name,
    topics: ["t"],
    batch: { maxRecords: 1, lingerMs: 0 },
    concurrency: 1,
    retry: { attempts: null, minMs: 1, maxMs: 1 },
    deadLetterTopic: null,
    ordered: "partition",
    timeoutMs: 1_000,
  } as const;
  const [url, caller] = [`http://127.0.0.1/${name}`, callerOf(anonymous, "")];
  const wanted = { name, url, settings, from: undefined, secret: undefined, caller };
  return push.put(wanted, () => undefined);
}

test("a node that its disk keeps behind leaves its subscriptions to the others", async () => {
  await loadShares();
  const cluster = await BrokerCluster.of(3);
  const { world } = cluster;
  const served = new Set<string>();
  using _ = spyOn(Outbound.prototype, "send").mockImplementation(({ pathname }) => {
    served.add(pathname.slice(1));
    return Promise.resolve({ status: 204, headers: {}, text: "" });
  });
  const [push] = [1, 2, 3].map((nodeId) => pushAt(cluster, nodeId));
  const { topics } = cluster.broker(1);
  must(await cluster.until(topics.create({ name: "t", replicas: [[1, 2, 3]] })));
  await world.run(1_000);
  cluster.node(2).store.disk.failNext("append", "storage_failed");
  must(await cluster.until(cluster.append(1, "t", ["a"])));

  // For "b", node 2 ranks first.
  const names = ["a", "b"];
  for (const name of names) await cluster.until(subscribe(push, name));
  await world.run(10_000);
  expect([...served].sort()).toEqual(names);
}, 30_000);

test("so does one that is cut off from most nodes, also to a node that still hears it", async () => {
  await loadShares();
  const cluster = await BrokerCluster.of(4);
  using send = spyOn(Outbound.prototype, "send");
  send.mockResolvedValue({ status: 204, headers: {}, text: "" });
  const [push] = [1, 2, 3, 4].map((nodeId) => pushAt(cluster, nodeId));
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t", replicas: [[2, 3, 4]] })));
  // For "d", node 1 ranks first and node 4 second.
  await cluster.until(subscribe(push, "d"));
  for (const nodeId of [2, 3]) cluster.network.cut(1, nodeId);
  must(await cluster.until(cluster.append(4, "t", ["a"])));
  await cluster.world.run(15_000);
  expect(send).toHaveBeenCalled();
}, 30_000);

test("a node that reaches no leader, as a removed one, stops its subscriptions at once", async () => {
  await loadShares();
  const cluster = await BrokerCluster.of(3);
  const push = pushAt(cluster, 1);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
  await cluster.until(subscribe(push, "d"));
  for (const nodeId of [2, 3]) cluster.network.cut(1, nodeId);
  await cluster.world.run(20_000);
  const began = cluster.world.monotonic();
  await cluster.until(push.close(10_000));
  expect(cluster.world.monotonic() - began).toBeLessThan(100);
}, 30_000);

test("one that stands still for a full disk says so", async () => {
  await loadShares();
  const cluster = await BrokerCluster.of(1);
  Object.assign(cluster.journal, { freeBytesMin: 1_000_000 });
  const node = cluster.node(1);
  node.crash();
  await cluster.until(node.start());
  const answer = Promise.withResolvers<void>();
  using send = spyOn(Outbound.prototype, "send").mockImplementation(async () => {
    await answer.promise;
    return { status: 204, headers: {}, text: "" };
  });
  const push = pushAt(cluster, 1);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
  must(await cluster.until(cluster.append(1, "t", ["a", "b"])));
  const { subscription } = await cluster.until(subscribe(push, "b"));
  await cluster.eventually("a request", () => send.mock.calls.length === 1);

  const { disk } = node.store;
  disk.capacityBytes = disk.usedBytes() + 900_000;
  await cluster.eventually("full", () => node.journal.healthState === "full");
  answer.resolve();
  await cluster.world.run(3_000);
  expect(send).toHaveBeenCalledTimes(1);
  expect((await push.report(subscription)).problem).toContain("the disk of node 1 is full");

  disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await cluster.eventually("the next record", () => send.mock.calls.length > 1);
  expect((await push.report(subscription)).problem).toBeNull();
});

test.each([[[0, 1]], [[1]]])(
  "one says so whose partitions %j are out of reach in the tier, and for how long",
  async (failing) => {
    await loadShares();
    const cluster = await BrokerCluster.of(1);
    using send = spyOn(Outbound.prototype, "send").mockResolvedValue({
      status: 204,
      headers: {},
      text: "",
    });
    const push = pushAt(cluster, 1);
    const { topics } = cluster.broker(1);
    must(await cluster.until(topics.create({ name: "t", partitions: 2 })));
    const { subscription } = await cluster.until(subscribe(push, "b"));
    const logIds = failing.map((partition) => `${topics.named("t")!.topicId}/${partition}`);
    const fetch = Reflect.get(Partition.prototype, "fetch");
    using outage = spyOn(Partition.prototype, "fetch").mockImplementation(function (
      this: Partition,
      from,
    ) {
      const fails = logIds.includes(this.logId);
      return fails ? refuse("tier_unavailable", "Cannot read s3://b") : fetch.call(this, from);
    });
    const write = (partition: number) => {
      const appends = [{ topic: "t", partition, batch: batchOf("a") }];
      const how = { acks: "all", timeoutMs: 3_000, trusted: false } as const;
      return cluster.until(cluster.broker(1).records.produce({ ...how, appends }));
    };
    await write(1);
    for (let n = 0; n < 5; n++) {
      await write(0);
      await cluster.world.run(2_000);
      expect((await push.report(subscription)).problem).toBe("Cannot read s3://b");
    }
    expect(push.samples()[0].value).toBeGreaterThan(9);

    outage.mockRestore();
    await cluster.eventually("all records", () => send.mock.calls.length === 6);
    await cluster.world.run(100);
    expect([(await push.report(subscription)).problem, push.samples()]).toEqual([null, []]);
  },
);

test.each(["its topic is made anew between two leases", "it is paused during a search"])(
  "the trouble of a partition does not stay for good when %s",
  async (change) => {
    await loadShares();
    const cluster = await BrokerCluster.of(1);
    const answer = Promise.withResolvers<Awaited<ReturnType<Outbound["send"]>>>();
    using send = spyOn(Outbound.prototype, "send").mockReturnValue(answer.promise);
    const push = pushAt(cluster, 1);
    const { topics, records } = cluster.broker(1);
    must(await cluster.until(topics.create({ name: "t", partitions: 2 })));
    const appends = [{ topic: "t", partition: 0, batch: batchOf("a") }];
    await cluster.until(
      records.produce({ acks: "all", timeoutMs: 3_000, trusted: false, appends }),
    );
    const { finder } = cluster.node(1).broker.internals.topics.byName("t")!.log(1)!;
    using _ = spyOn(finder, "now").mockReturnValue(null);
    using __ = spyOn(finder, "find").mockImplementation((ms) =>
      sleep(cluster.world, ms).then(() => refuse("not_leader_or_follower", "Nobody leads")),
    );
    const { subscription } = await cluster.until(subscribe(push, "b"));
    await cluster.eventually("a request", () => send.mock.calls.length > 0);
    if (change.includes("paused"))
      await cluster.until(push.setState("b", "paused", () => undefined));
    else {
      await cluster.world.run(1_000);
      expect((await push.report(subscription)).problem).toBe("Nobody leads");
      must(await cluster.until(topics.delete("t")));
      must(await cluster.until(topics.create({ name: "t", partitions: 1 })));
    }
    answer.resolve({ status: 204, headers: {}, text: "" });
    await cluster.world.run(5_000);
    expect([(await push.report(subscription)).problem, push.samples()]).toEqual([null, []]);
  },
);
