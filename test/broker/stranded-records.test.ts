// What a cluster goes on without after a restore is set aside where a node has it, and somebody says so.

import { expect, spyOn, test } from "bun:test";

import { refuse } from "../../src/errors.ts";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { move } from "./lost-vote-sweep.ts";
import { backUp, written } from "./written-partition.ts";

const saying = (...parts: string[]): string[] =>
  parts.map((part) => expect.stringContaining(part) as string);

async function create(cluster: BrokerCluster, name: string, nodes: number[]): Promise<void> {
  const { topics } = cluster.broker(nodes[0]);
  must(await cluster.until(topics.create({ name, replicas: [nodes] })));
  must(await cluster.until(cluster.append(nodes[0], name, ["only"])));
  await cluster.world.run(1_000);
}

async function start(cluster: BrokerCluster, ...nodes: BrokerNode[]): Promise<void> {
  await cluster.until(Promise.all(nodes.map((node) => node.start())));
  await cluster.world.run(8_000);
}

test("a restored node names the partitions that it goes on with alone, also one that the copy lacks", async () => {
  const { cluster, write } = await written([5]);
  const node = cluster.node(5);
  await create(cluster, "replicated", [5, 4, 3]);
  node.crash();
  await start(cluster, node);
  expect(node.said).toEqual([]);
  const restore = backUp(node);
  await write("b");
  await create(cluster, "later", [5]);
  restore();
  await start(cluster, node);
  expect(node.said.toSorted()).toEqual(saying("later-0 has no", "t-0 has no"));
  expect(node.said.toSorted()).toEqual(saying("offset 0.", "offset 1."));
});

test("also one that has got a second voter since: it may have committed alone behind the promotion", async () => {
  const { cluster, moveTo, write } = await written([5]);
  const node = cluster.node(5);
  const restore = backUp(node);
  await moveTo([5, 4]);
  await write("b");
  restore();
  await start(cluster, node);
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b"]);
  expect(node.said).toEqual(saying("t-0 has no other voter"));
});

/** Node 4 is a learner with "b", which the folder of the only voter lacks; that node is down. */
async function learnerAhead() {
  const whole = await written([5]);
  const { cluster, logId, write } = whole;
  const [learner, voter] = [cluster.node(4), cluster.node(5)];
  const restore = backUp(voter);
  const leader = voter.host.replica(logId)!;
  const change = leader.changeMembers.bind(leader);
  leader.changeMembers = (target) =>
    target.voters.length === 1
      ? change(target)
      : Promise.resolve(refuse("request_timed_out", "a test says so"));
  await move(cluster, 1, [5, 4]);
  await write("b");
  restore();
  return { ...whole, learner, voter };
}

test("a learner sets aside what its restored sole voter has lost", async () => {
  const { cluster, learner, voter, write } = await learnerAhead();
  const logged: string[] = [];
  learner.host.onDamage(({ fault }) => logged.push(fault.message));
  await start(cluster, voter);
  await write("c");
  expect(await cluster.until(cluster.read(4, "t", { consistency: "local" }))).toEqual(["a", "c"]);
  expect(learner.setAside).toEqual(["b"]);
  expect(logged).toEqual(saying("1 records that the others have lost are kept in set-aside"));
  expect(voter.said).toEqual(saying("t-0 has no other voter"));
});

test("the voter waits for a slow copy, which is made once", async () => {
  const { cluster, learner, voter, write } = await learnerAhead();
  const read = learner.journal.read.bind(learner.journal);
  learner.journal.read = async (asked) => {
    await new Promise<void>((resolve) => void cluster.world.setTimer(3_000, resolve));
    return await read(asked);
  };
  await start(cluster, voter);
  await write("c");
  expect(learner.setAside).toEqual(["b"]);
});

test("a learner keeps what it has no room to set aside, and the partition goes on", async () => {
  const { cluster, learner, voter, write } = await learnerAhead();
  const full = spyOn(learner.setAside, "push").mockImplementation(() => {
    throw new Error("ENOSPC");
  });
  await start(cluster, voter);
  await write("c");
  await cluster.world.run(20_000);
  must(await cluster.until(cluster.append(4, "t", ["d"])));
  full.mockRestore();
  await cluster.world.run(15_000);
  expect([...learner.setAside]).toEqual(["b"]);
  const copied = await cluster.until(cluster.read(4, "t", { consistency: "local" }));
  expect(copied).toEqual(["a", "c", "d"]);
});

test("a topic that only the newest of all copies knows is set aside", async () => {
  const cluster = await BrokerCluster.of(3);
  await cluster.world.run(1_000);
  const [first, second, holder] = cluster.nodes;
  const restores = [first, second].map(backUp);
  await create(cluster, "t", [3, 1, 2]);
  holder.crash();
  for (const restore of restores) restore();
  await start(cluster, first, second);
  await create(cluster, "other", [1, 2]);
  await start(cluster, holder);
  expect(holder.broker.topics.named("t")).toBeNull();
  expect(holder.setAside).toEqual(["only"]);
  holder.crash();
  await start(cluster, holder);
  expect(holder.setAside).toEqual(["only"]);
  expect(holder.said).toEqual(saying("1 records are kept in", "does not know a replica"));
});

test.each(["runs on", "crashes"])(
  "a topic that was deleted since the copy is dropped or named, but not copied: the node %s",
  async (how) => {
    const cluster = await BrokerCluster.of(3, {
      settings: { "log.retention.check.interval.ms": "1000" },
    });
    const node = cluster.node(3);
    await create(cluster, "t", [3, 1, 2]);
    const restore = backUp(node);
    const { topics, controller } = cluster.node(1).broker;
    must(await cluster.until(topics.delete("t")));
    await cluster.eventually("its end", () => controller.state.deleted.size === 0);
    restore();
    if (how === "crashes") {
      node.start().catch(() => undefined);
      const isQuarantined = () => controller.state.nodes.get(3)?.quarantined;
      await cluster.eventually("its quarantine", isQuarantined);
      await cluster.eventually("its new replica of the metadata", () => !isQuarantined());
      await cluster.world.run(10);
      node.crash();
      node.said.length = 0;
    }
    await start(cluster, node);
    expect(node.setAside).toEqual([]);
    // A start replays the deletion, and so drops the replica.
    const stays = how === "runs on";
    expect(node.host.logIds()).toHaveLength(stays ? 2 : 1);
    expect(node.said).toEqual(stays ? saying("Unless its topic was deleted") : []);
  },
);

test.each(["in time", "late", "late, by a snapshot"])(
  "a topic that was moved off an absent node and deleted is dropped in silence: it hears %s",
  async (when) => {
    const settings = { "log.retention.check.interval.ms": "1000" };
    const cluster = await BrokerCluster.of(4, { settings });
    const [{ broker }, , , away] = cluster.nodes;
    await create(cluster, "t", [4, 1, 2]);
    away.crash();
    await cluster.until(broker.cluster.reassign([{ topic: "t", partition: 0, nodes: [1, 2, 3] }]));
    await cluster.eventually("the move", () => broker.controller.state.unsettled === 0);
    must(await cluster.until(broker.topics.delete("t")));
    await cluster.eventually("its end", () => broker.controller.state.deleted.size === 0);
    if (when.endsWith("snapshot")) cluster.leading("controller")!.broker.controller.cutLog();
    if (when !== "in time") cluster.network.isolate(4, [1, 2, 3]);
    await cluster.until(away.start());
    cluster.network.heal();
    await cluster.eventually("the drop", () => away.host.logIds().length === 1);
    expect(away.said).toEqual([]);
  },
);
