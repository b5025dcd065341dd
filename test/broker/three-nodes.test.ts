import { describe, expect, test } from "bun:test";
import { batchOf } from "./batches.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";

/** Each node of the cluster. */
const all = [1, 2, 3];

async function clusterWith(
  topic: { readonly partitions?: number; readonly replicationFactor?: number } = {},
): Promise<BrokerCluster> {
  const cluster = await BrokerCluster.of(3);
  must(await cluster.until(cluster.broker(2).topics.create({ name: "t", ...topic })));
  return cluster;
}

describe("three nodes", () => {
  test("create, append and read through any of them", async () => {
    const cluster = await clusterWith({ partitions: 3 });
    for (const nodeId of all)
      for (const partition of [0, 1, 2])
        must(await cluster.until(cluster.append(nodeId, "t", [`${nodeId}`], { partition })));
    for (const nodeId of all)
      for (const partition of [0, 1, 2])
        expect(await cluster.until(cluster.read(nodeId, "t", { partition }))).toEqual([
          "1",
          "2",
          "3",
        ]);
  });

  test("share the leaderships of a new topic, and each knows who leads", async () => {
    const cluster = await clusterWith({ partitions: 6 });
    const leaders = Array.from({ length: 6 }, (_, p) => cluster.leaderOf("t", p)?.nodeId ?? null);
    expect(leaders.map(String).sort()).toEqual(["1", "1", "2", "2", "3", "3"]);
    for (const nodeId of all) {
      const described = must(
        await cluster.until(cluster.broker(nodeId).topics.describePartitions("t")),
      );
      expect(described.map(({ leader }) => leader)).toEqual(leaders);
      for (const { replicas, inSyncReplicas } of described) {
        expect(replicas.toSorted((a, b) => a - b)).toEqual(all);
        expect(inSyncReplicas).toEqual(all);
      }
    }
  });

  test.each([
    [{}, 3],
    [{ replicationFactor: 1 }, 1],
  ])("tell how many replicas a topic with %j is to have", async (topic, replicationFactor) => {
    const cluster = await clusterWith(topic);
    const status = must(await cluster.until(cluster.broker(2).cluster.status({ topic: "t" })));
    expect(status.partitions).toMatchObject([{ replicationFactor }]);
  });

  test("serve a partition of one replica wherever it lies", async () => {
    const cluster = await clusterWith({ partitions: 3, replicationFactor: 1 });
    for (const nodeId of all)
      for (const partition of [0, 1, 2])
        must(await cluster.until(cluster.append(nodeId, "t", ["a", "b"], { partition })));
    for (const nodeId of all)
      expect(await cluster.until(cluster.read(nodeId, "t", { partition: 1 }))).toHaveLength(6);
    const holders = all.map((nodeId) => [...cluster.node(nodeId).host.logIds()].length);
    expect(holders).toEqual([2, 2, 2]);
  });

  test("warn of a partition without a leader by the nodes that are away, not by damage", async () => {
    const cluster = await clusterWith();
    for (const nodeId of [2, 3]) cluster.node(nodeId).crash();
    await cluster.world.run(5_000);
    await cluster.until(cluster.append(1, "t", ["a"], { timeoutMs: 2_000 }));
    expect(cluster.broker(1).warnings()).toEqual([
      expect.stringMatching(/^t-0 has no leader; .* no connection to node \d and \d$/),
    ]);
  });

  test("do not tell that a partition is led by a node that has died with its only replica", async () => {
    const cluster = await clusterWith({ replicationFactor: 1 });
    for (const nodeId of all) must(await cluster.until(cluster.append(nodeId, "t", ["a"])));
    const dead = cluster.leaderOf("t")!;
    dead.crash();
    const { cluster: view } = cluster.living[0].broker;
    await cluster.eventually("its silence", () => !view.reaches(dead.nodeId));
    const { partitions, nodes } = must(await cluster.until(view.status({ countsLeads: true })));
    expect(partitions.map(({ leader }) => leader)).toEqual([null]);
    expect(nodes.map(({ leads }) => leads)).toEqual([0, 0, 0]);
  });

  test("count the leaderships of partitions of which they have no replica, also after a move", async () => {
    const cluster = await clusterWith({ partitions: 6, replicationFactor: 2 });
    const expectCounted = async () => {
      const leaders = Array.from({ length: 6 }, (_, p) => cluster.leaderOf("t", p)?.nodeId);
      const led = all.map((nodeId) => leaders.filter((leader) => leader === nodeId).length);
      for (const { broker } of cluster.living) {
        const status = broker.cluster.status({ limit: 0, countsLeads: true });
        expect(must(await cluster.until(status)).nodes.map(({ leads }) => leads)).toEqual(led);
      }
    };
    await expectCounted();
    const { cluster: view } = cluster.leaderOf("t")!.broker;
    const [{ assigned, leader }] = must(await cluster.until(view.status())).partitions;
    const other = assigned.find((nodeId) => nodeId !== leader)!;
    must(await cluster.until(view.transferLeadership({ topic: "t", partition: 0 }, other)));
    await cluster.eventually("the move", () => cluster.leaderOf("t")?.nodeId === other);
    await expectCounted();
  });

  test("describe a partition whose remembered leader has restarted", async () => {
    const cluster = await clusterWith({ replicationFactor: 1 });
    for (const one of all) must(await cluster.until(cluster.append(one, "t", ["a"])));
    const { nodeId } = cluster.leaderOf("t")!;
    const asker = all.find((one) => one !== nodeId)!;
    cluster.node(nodeId).crash();
    await cluster.until(cluster.node(nodeId).start());
    await cluster.eventually("its return", () => cluster.broker(asker).cluster.reaches(nodeId));
    const told = must(await cluster.until(cluster.broker(asker).topics.describePartitions("t")));
    expect(told).toMatchObject([{ leader: nodeId, inSyncReplicas: [nodeId], highWatermark: 3 }]);
  });

  test("never tell a new leader with the term of the one before", async () => {
    // For one trip the winner of the election has not committed yet.
    const cluster = await BrokerCluster.of(3, { regions: ["eu", "us", "ap"], roundTripMs: 60 });
    must(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
    must(await cluster.until(cluster.append(1, "t", ["a"])));
    const dead = cluster.leaderOf("t")!;
    const [before] = must(await cluster.until(dead.broker.cluster.status())).partitions;
    dead.crash();
    const looks: ReturnType<typeof dead.broker.cluster.status>[] = [];
    await cluster.eventually("another leader", () => {
      for (const { broker } of cluster.living) looks.push(broker.cluster.status({ local: true }));
      return (
        cluster.leaderOf("t")?.broker.cluster.leaderOf("t", 0)?.leaderEpoch === before.term + 1
      );
    });
    const told = (await Promise.all(looks)).flatMap((status) => must(status).partitions);
    const terms = told.flatMap(({ leader, term }) =>
      leader === null || leader === dead.nodeId ? [] : term,
    );
    expect(new Set(terms)).toEqual(new Set([before.term + 1]));
  });

  test("go on without the leader: nothing acknowledged is lost, nothing is written twice", async () => {
    const cluster = await clusterWith();
    const leader = cluster.leaderOf("t")!;
    const [one, other] = cluster.living.filter((node) => node !== leader);
    const acked: string[] = [];
    let told = 0;
    let longest = 0;
    const write = async (nodeId: number, isOver: () => boolean): Promise<void> => {
      for (let n = 0; !isOver(); n += 1) {
        const began = cluster.world.monotonic();
        const value = `${nodeId}/${n}`;
        const outcome = await cluster.append(nodeId, "t", [value]);
        longest = Math.max(longest, cluster.world.monotonic() - began);
        if (outcome.ok) acked.push(value);
        else told += 1;
      }
    };
    let isOver = false;
    const writers = [one, other].map((node) => write(node.nodeId, () => isOver));
    await cluster.world.run(200);
    leader.crash();
    const before = acked.length;
    await cluster.eventually("appends after the kill", () => acked.length > before + 50);
    isOver = true;
    await cluster.until(Promise.all(writers));
    const read = await cluster.until(cluster.read(one.nodeId, "t"));
    const held = new Set(read);
    expect(acked.filter((value) => !held.has(value))).toEqual([]);
    expect(held.size).toBe(read.length);
    // What was under way at the kill: one append a writer at most.
    expect(told).toBeLessThanOrEqual(2);
    expect(longest).toBeLessThan(5_000);
    // The killed node comes back and holds the same.
    await cluster.until(leader.start());
    await cluster.eventually("the node's own copy", () => {
      const topicId = leader.broker.topics.named("t")?.topicId;
      return leader.host.replica(`${topicId}/0`)?.highWatermark === read.length;
    });
    expect(await cluster.until(cluster.read(leader.nodeId, "t", { consistency: "local" }))).toEqual(
      read as string[],
    );
  });

  test("keep a writer waiting for the election alone when the leader falls silent", async () => {
    for (const silence of ["cut off", "paused", "deaf"] as const) {
      const cluster = await clusterWith();
      const leader = cluster.leaderOf("t")!;
      const [one, other] = cluster.living.filter((node) => node !== leader);
      must(await cluster.until(cluster.append(one.nodeId, "t", ["a"])));
      const under = cluster.append(one.nodeId, "t", ["b"]);
      const { network } = cluster;
      if (silence === "cut off") network.isolate(leader.nodeId);
      else for (const { nodeId } of [one, other]) network.clog(nodeId, leader.nodeId);
      if (silence === "paused")
        for (const { nodeId } of [one, other]) network.clog(leader.nodeId, nodeId);
      const began = cluster.world.monotonic();
      await cluster.until(under);
      for (const { nodeId } of [one, other])
        must(await cluster.until(cluster.append(nodeId, "t", ["c"])));
      expect(cluster.world.monotonic() - began).toBeLessThan(2_500);
    }
  });

  test("wait at a follower for what is appended elsewhere, also across a change of leaders", async () => {
    const cluster = await clusterWith();
    const leader = cluster.leaderOf("t")!;
    const [one, other] = cluster.living.filter((node) => node !== leader);
    const waited = cluster.read(one.nodeId, "t", { consistency: "local", maxWaitMs: 20_000 });
    await cluster.world.run(100);
    must(await cluster.until(cluster.append(other.nodeId, "t", ["a"])));
    leader.crash();
    // What is sent before the connections' end is heard has an unknown fate, and says so.
    await cluster.world.run(10);
    must(await cluster.until(cluster.append(other.nodeId, "t", ["b"])));
    expect(await cluster.until(waited)).toEqual(["a", "b"]);
  });

  test("follow a log without a replica of it: one call waits at the leader, also at the next one", async () => {
    const cluster = await BrokerCluster.of(4);
    must(await cluster.until(cluster.broker(1).topics.create({ name: "t" })));
    const topicId = cluster.broker(1).topics.named("t")!.topicId;
    const outside = cluster.living.find(({ host }) => !host.logIds().includes(`${topicId}/0`))!;
    const leader = cluster.leaderOf("t")!;
    const writer = cluster.living.find((node) => node !== outside && node !== leader)!;
    const waited = cluster.read(outside.nodeId, "t", { maxWaitMs: 20_000 });
    await cluster.world.run(100);
    const asked = outside.broker.metrics()["forwarded_requests_total"];
    await cluster.world.run(5_000);
    // Nothing is polled while nothing comes.
    expect(outside.broker.metrics()["forwarded_requests_total"]).toBe(asked);
    must(await cluster.until(cluster.append(writer.nodeId, "t", ["a"])));
    await cluster.world.run(50);
    leader.crash();
    await cluster.world.run(10);
    must(await cluster.until(cluster.append(writer.nodeId, "t", ["b"])));
    expect(await cluster.until(waited)).toEqual(["a", "b"]);
    expect(outside.broker.topics.named("t")).not.toBeNull();
  });

  test("come back together after all were killed, with everything that was acknowledged", async () => {
    const cluster = await clusterWith({ partitions: 2 });
    for (const partition of [0, 1])
      must(await cluster.until(cluster.append(1, "t", ["a", "b"], { partition })));
    for (const nodeId of all) cluster.node(nodeId).crash();
    await cluster.until(Promise.all(all.map((nodeId) => cluster.node(nodeId).start())));
    // Nobody has used them since: asking for their leaders makes them hold their elections. One may take a few rounds,
    // when those that campaign first lack what others have.
    const describe = () => cluster.until(cluster.broker(2).topics.describePartitions("t"));
    must(await describe());
    await cluster.world.run(5_000);
    expect(must(await describe())).toMatchObject([{ highWatermark: 2 }, { highWatermark: 2 }]);
    for (const nodeId of all)
      for (const partition of [0, 1])
        expect(await cluster.until(cluster.read(nodeId, "t", { partition }))).toEqual(["a", "b"]);
    must(await cluster.until(cluster.append(3, "t", ["c"])));
  });

  test("delete a topic everywhere, and forget it when its last replica is gone", async () => {
    const cluster = await clusterWith();
    must(await cluster.until(cluster.append(1, "t", ["a"])));
    const topicId = cluster.broker(1).topics.named("t")!.topicId;
    must(await cluster.until(cluster.broker(3).topics.delete("t")));
    await cluster.eventually("the end of every replica", () =>
      cluster.living.every(({ host }) => !host.logIds().includes(`${topicId}/0`)),
    );
    await cluster.world.run(100);
    for (const { broker } of cluster.living) await cluster.until(broker.runRetention());
    expect([...cluster.node(1).broker.controller.state.deleted.keys()]).toEqual([]);
    expect(await cluster.until(cluster.append(2, "t", ["a"]))).toMatchObject({
      code: "unknown_topic_or_partition",
    });
  });

  test("retention is the leader's, and every copy follows", async () => {
    const cluster = await BrokerCluster.of(3);
    const configs = { "retention.ms": "1000" };
    must(await cluster.until(cluster.broker(1).topics.create({ name: "t", configs })));
    const stamped = [{ value: "old", timestamp: cluster.world.now() }];
    const appends = [{ topic: "t", partition: 0, batch: batchOf(...stamped) }];
    const request = { acks: "all", timeoutMs: 5_000, appends, trusted: false } as const;
    for (const nodeId of all)
      must((await cluster.until(cluster.broker(nodeId).records.produce(request)))[0]);
    await cluster.world.run(5_000);
    const leader = cluster.leaderOf("t")!;
    for (const node of cluster.living)
      if (node !== leader) await cluster.until(node.broker.runRetention());
    expect(must(leader.broker.records.bounds("t"))).toMatchObject([{ logStartOffset: 0 }]);
    await cluster.until(leader.broker.runRetention());
    const topicId = leader.broker.topics.named("t")!.topicId;
    await cluster.eventually("every copy's log start", () =>
      cluster.living.every(
        ({ host }) => host.replica(`${topicId}/0`)!.logStart.offset === all.length,
      ),
    );
  });

  test("hand over leaderships as asked of any of them, and tell the cluster's state", async () => {
    const cluster = await clusterWith();
    must(await cluster.until(cluster.append(1, "t", ["a"])));
    for (const nodeId of all) {
      const asked = (nodeId % 3) + 1;
      const place = { topic: "t", partition: 0 };
      must(await cluster.until(cluster.broker(asked).cluster.transferLeadership(place, nodeId)));
      await cluster.eventually("the new leader", () => cluster.leaderOf("t")?.nodeId === nodeId);
      must(
        await cluster.until(cluster.broker(asked).cluster.transferLeadership("controller", nodeId)),
      );
      must(await cluster.until(cluster.append(asked, "t", [`${nodeId}`])));
      const status = must(
        await cluster.until(cluster.broker(asked).cluster.status({ countsLeads: true })),
      );
      expect(status.controller).toMatchObject({ leader: nodeId, joint: false });
      expect(status.controller.members.map((one) => one.nodeId)).toEqual(all);
      expect(status.partitions).toMatchObject([{ topic: "t", partition: 0, leader: nodeId }]);
      expect(status.nodes.map(({ state, leads }) => [state, leads])).toEqual(
        all.map((one) => ["up", one === nodeId ? 1 : 0]),
      );
    }
    const refused = cluster.broker(2).cluster.transferLeadership({ topic: "t", partition: 0 }, 9);
    expect(await cluster.until(refused)).toMatchObject({ code: "invalid_request" });
  });

  test("acks=all waits for nobody when too few are in sync: it is refused before it is written", async () => {
    const cluster = await BrokerCluster.of(3, {
      settings: { "replica.lag.time.max.ms": "2000" },
    });
    const configs = { "min.insync.replicas": "3" };
    must(await cluster.until(cluster.broker(1).topics.create({ name: "t", configs })));
    must(await cluster.until(cluster.append(1, "t", ["a"])));
    const [follower, other] = cluster.living.filter((node) => node !== cluster.leaderOf("t"));
    follower.crash();
    must(await cluster.until(cluster.append(other.nodeId, "t", ["b"])));
    await cluster.world.run(3_000);
    expect(await cluster.until(cluster.append(other.nodeId, "t", ["c"]))).toMatchObject({
      code: "not_enough_replicas",
      sideEffects: "none",
    });
    expect(await cluster.until(cluster.read(other.nodeId, "t"))).toEqual(["a", "b"]);
  });
});
