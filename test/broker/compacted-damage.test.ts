// The only voter of a compacted partition loses a compacted block while replicas are added.

import { expect, spyOn, test } from "bun:test";

import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { LogCleaner } from "../../src/journal/cleaning/log-cleaner.ts";
import { batchBytes, buildBatch } from "../../src/records/batch-builder.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { recover } from "./restore-sweep.ts";

const topic = "t";
const whole = ["a1", "b1", "c1", "d1"];

/** Node 3 alone has a1, b1 and c1, in one compacted block. */
async function compacted({
  lagMsMax,
  ...options
}: { readonly regions?: string[]; readonly lagMsMax?: number } = {}) {
  const settings = { "log.cleaner.backoff.ms": "500" };
  const cluster = await BrokerCluster.of(5, { settings, ...options });
  const [{ broker }, , voter, early, late] = cluster.nodes;
  const restart = async () => {
    voter.crash();
    await cluster.until(voter.start());
  };
  cluster.journal.cacheBytesMax = 0;
  await restart();
  const configs = {
    "cleanup.policy": "compact",
    "min.cleanable.dirty.ratio": "0",
    "min.compaction.lag.ms": "0",
    ...(lagMsMax && { "max.compaction.lag.ms": `${lagMsMax}` }),
  };
  must(await cluster.until(broker.topics.create({ name: topic, replicas: [[3]], configs })));
  const { topicId } = broker.topics.named(topic)!;
  const put = async (value: string) => {
    const record = { key: Buffer.from(value[0]), value: Buffer.from(value) };
    const records = [{ ...record, headers: [], timestamp: 1_700_000_000_000 }];
    const bytes = new Uint8Array(batchBytes(records));
    buildBatch(bytes, records, {});
    const appends = [{ topic, partition: 0, batch: privateSlice(bytes) }];
    const request = { acks: "all", timeoutMs: 30_000, appends, trusted: false } as const;
    must((await cluster.until(broker.records.produce(request)))[0]);
  };
  for (const value of ["a0", "a1", "b1", "c1"]) await put(value);
  const log = voter.host.replica(`${topicId}/0`)!.number;
  await cluster.eventually("compaction", () => voter.journal.state(log).cleaned.offset >= 4);
  await cluster.world.run(3_000);
  const block = voter.store.entries().find((one) => one.log === log)!;
  const flip = async () => {
    await put("d1");
    await cluster.world.run(100);
    expect(voter.store.flip(block)).toBe(true);
  };
  const move = async (nodes: number[]) =>
    must((await cluster.until(broker.cluster.reassign([{ topic, partition: 0, nodes }])))[0]);
  const read = (nodeId: number) =>
    cluster.until(cluster.read(nodeId, topic, { consistency: "local" }));
  const isOver = () =>
    broker.controller.state.unsettled === 0 &&
    [...voter.journal.replicas()].every(({ damage }) => damage.length === 0);
  const expectOn = async (nodeIds: number[], values: string[]) => {
    await cluster.world.run(40_000);
    await cluster.eventually("the move and the repair", isOver, 120_000);
    for (const nodeId of nodeIds) expect(await read(nodeId)).toEqual(values);
  };
  return { cluster, broker, topicId, voter, log, early, late, restart, put, flip, move, expectOn };
}

/** Node 4 has copied the block before it is damaged; node 5 is down. */
async function copiedByOne(nodes: number[]) {
  const steps = await compacted();
  await steps.move(nodes);
  steps.late.crash();
  await steps.cluster.world.run(5_000);
  await steps.flip();
  return steps;
}

test.each([[[3, 4, 5]], [[4, 5]]])(
  "all get the records that one learner has copied before the damage: move to %j",
  async (nodes) => {
    const { cluster, late, expectOn } = await copiedByOne(nodes);
    await cluster.until(late.start());
    await expectOn(nodes, whole);
  },
  60_000,
);

test("a learner that is down is waited for, also by a voter that has never heard of its copy", async () => {
  const { cluster, early, late, restart, expectOn } = await copiedByOne([3, 4, 5]);
  early.crash();
  await restart();
  await cluster.until(late.start());
  await cluster.world.run(30_000);
  await cluster.until(early.start());
  await expectOn([3, 4, 5], whole);
}, 60_000);

test("compaction does not leave a learner behind that is down and has the block", async () => {
  const { cluster, early, late, put, expectOn } = await copiedByOne([3, 4, 5]);
  early.crash();
  await cluster.world.run(5_000);
  await put("e1");
  await cluster.world.run(30_000);
  for (const node of [late, early]) await cluster.until(node.start());
  await expectOn([3, 4, 5], [...whole, "e1"]);
}, 60_000);

test("a learner whose copy ended before the damaged block has got it as entries, and gives it", async () => {
  const { cluster, voter, log, late, put, move, expectOn } = await compacted({ lagMsMax: 10_000 });
  await move([3, 4, 5]);
  late.crash();
  await cluster.world.run(5_000);
  const large = ["x", "y", "z"].map((key) => key.repeat(70_000));
  for (const value of large) await put(value);
  await cluster.eventually("compaction", () => voter.journal.state(log).cleaned.offset >= 7);
  await cluster.world.run(3_000);
  expect(voter.store.flip(voter.store.entries().findLast((one) => one.log === log)!)).toBe(true);
  await cluster.until(late.start());
  await expectOn([3, 4, 5], ["a1", "b1", "c1", ...large]);
}, 60_000);

test("a learner that is not wanted any more gives its copy before it leaves", async () => {
  const { cluster, late, move, expectOn } = await copiedByOne([3, 4, 5]);
  await move([3, 5]);
  await cluster.until(late.start());
  await expectOn([3, 5], whole);
}, 60_000);

test("the wait for a learner that stays down ends when the partition is moved without it", async () => {
  const { cluster, early, late, move, expectOn } = await copiedByOne([3, 4, 5]);
  early.crash();
  await cluster.until(late.start());
  await cluster.world.run(10_000);
  await move([3, 5, 2]);
  await expectOn([2, 3, 5], ["d1"]);
}, 60_000);

test("a block that no learner has is given up by all alike", async () => {
  const { flip, move, expectOn } = await compacted();
  await flip();
  await move([3, 4, 5]);
  await expectOn([3, 4, 5], ["d1"]);
}, 60_000);

test("a reader votes to give its copy, and is a reader again", async () => {
  const regions = ["eu", "eu", "eu", "us", "eu"];
  const { cluster, broker, topicId, early, late, flip, expectOn } = await compacted({ regions });
  const away = [cluster.nodes[1], late];
  const changes = [{ partition: 0, nodes: [3, 2, 5], readers: [4], expected: [3] }];
  must(await cluster.until(broker.controller.submit({ kind: "assignReplicas", topicId, changes })));
  for (const node of away) node.crash();
  await cluster.world.run(5_000);
  await flip();
  for (const node of away) await cluster.until(node.start());
  await expectOn([2, 3, 4, 5], whole);
  expect(early.host.replica(`${topicId}/0`)!.members.learners).toMatchObject([{ nodeId: 4 }]);
}, 60_000);

test.each([
  ["compacted entries", false, ["d1"]],
  ["later ones too", true, ["e1"]],
])(
  "a voter gets replicas whose lost segments held %s",
  async (_, isMoreSealed, values) => {
    const { cluster, voter, log, restart, put, move, expectOn } = await compacted();
    using _noPass = spyOn(LogCleaner.prototype, "clean").mockResolvedValue();
    await put("d1");
    if (isMoreSealed) {
      await cluster.until(voter.journal.sync());
      await restart();
      await cluster.world.run(5_000);
      await put("e1");
    }
    const { files } = voter.store.segments;
    const holdsEntries = (name: string) =>
      files
        .open(name)!
        .head()
        .spans.some((span) => span.log === log && span.firstIndex <= span.lastIndex);
    files.remove(files.list().filter(holdsEntries));
    await restart();
    await cluster.world.run(5_000);
    await move([3, 4, 5]);
    await expectOn([4, 5], values);
  },
  60_000,
);

test("a recovery keeps no shorter copy that has lost a block, though it lacks only no-ops", async () => {
  const { cluster, broker, topicId, voter, log, early, late, flip, move } = await compacted();
  await move([4, 3, 5]);
  await cluster.eventually("the move", () => broker.controller.state.unsettled === 0);
  await cluster.world.run(15_000);
  late.crash();
  await flip();
  const { lastIndex } = voter.journal.state(log);
  expect(early.store.flipStates()).toBe(true);
  for (const node of [early, voter]) node.crash();
  for (const node of [early, late]) await cluster.until(node.start());
  const read = () => cluster.until(cluster.read(1, topic));
  await read();
  const isLonger = () => early.host.stored(`${topicId}/0`)!.lastIndex > lastIndex;
  await cluster.eventually("a stand-in", isLonger, 120_000);
  late.crash();
  await cluster.world.run(4_000);
  must(await cluster.until(broker.cluster.removeNode(5, { force: true })));
  await cluster.until(voter.start());
  await cluster.world.run(1_000);
  expect((await recover(cluster)).partitions[0].best!.holes).toEqual([]);
  // Only a sole voter gives its state up.
  expect(await read()).toBe("storage_damaged");
  await recover(cluster);
  expect(await read()).toEqual(whole);
}, 60_000);
