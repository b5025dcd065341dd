// Many groups that each keep records under way, on a node with little room for them.

import { expect, setDefaultTimeout, test } from "bun:test";
import { noUuid } from "../../src/schema/field.ts";
import { must } from "../broker/harness.ts";
import { Queue } from "./queue.ts";

setDefaultTimeout(60_000);

/** Its leaders have room for 8,192 records. */
async function smallQueue() {
  const queue = await Queue.of({ settings: { "coordinator.state.max.bytes": "1048576" } });
  await queue.send(Array.from({ length: 3_000 }, String));
  const lease = (groupId: string) => queue.lease({ groupId, maxRecords: 2_000, leaseMs: 600_000 });
  const ack = async (groupId: string, records: readonly { readonly lease: string }[]) => {
    const settlements = records.map((one) => ({ type: "ack", lease: one.lease }) as const);
    const shares = await queue.broker.shares();
    const { outcomes } = must(await queue.cluster.until(shares.settle({ groupId, settlements })));
    expect(outcomes.filter(Boolean)).toEqual([]);
  };
  const warnings = () => queue.broker.warnings().join();
  return { queue, lease, ack, warnings };
}

test("while a leader holds too many records, each queue goes on with a few", async () => {
  const { lease, ack, warnings } = await smallQueue();
  const held = [];
  for (let group = 0; group < 7; group += 1) held.push(await lease(`g${group}`));
  expect(held.map(({ length }) => length)).toEqual([2_000, 2_000, 2_000, 2_000, 192, 16, 16]);
  expect(warnings()).toContain("raise coordinator.state.max.bytes");
  await ack("g6", held[6]);
  expect(await lease("g6")).toHaveLength(16);
  await ack("g0", held[0]);
  expect(warnings()).toBe("");
  expect(await lease("g6")).toHaveLength(1_968);
});

test("what is done out of order counts at the coordinator, also after a restart", async () => {
  const { queue, lease, ack, warnings } = await smallQueue();
  const groups = Array.from({ length: 7 }, (_, at) => `g${at}`);
  for (const groupId of groups) {
    const odd = (await lease(groupId)).filter((_, at) => at % 2 === 1);
    await ack(groupId, odd);
  }
  expect(await lease("g6")).toEqual([]);
  expect(warnings()).toContain("raise coordinator.state.max.bytes");
  // It has written nothing since there was room.
  await queue.pass(20_000);
  expect(await lease("g0")).toEqual([]);
  await queue.restartAll();
  const shares = await queue.broker.shares();
  // A coordinator is loaded at its first use.
  for (const groupId of groups) must(await queue.cluster.until(shares.progress(groupId)));
  const again = await lease("g0");
  expect(again).toHaveLength(1_000);
  await ack("g0", again);
  await ack("g1", await lease("g1"));
  await queue.pass(20_000);
  expect(await lease("g0")).toHaveLength(1_000);
});

test("groups that lease at the same moment do not each find all of the room", async () => {
  const { queue, lease } = await smallQueue();
  const groups = Array.from({ length: 20 }, (_, at) => `g${at}`);
  for (const groupId of groups) await queue.lease({ groupId, from: "latest" });
  const waiting = groups.map((groupId) =>
    queue.asking({ groupId, maxRecords: 2_000, waitMs: 60_000 }),
  );
  await queue.pass(1_000);
  await queue.send(Array.from({ length: 2_000 }, String));
  const counts = (await queue.cluster.until(Promise.all(waiting))).map(
    (leased) => must(leased).records.length,
  );
  expect(Math.min(...counts)).toBe(16);
  expect(counts.reduce((sum, count) => sum + count)).toBeLessThanOrEqual(8_192 + 20 * 16);
  expect(await lease("late")).toHaveLength(16);
});

test("what queues write beyond their room takes none from groups and new queues", async () => {
  const { queue, lease, ack, warnings } = await smallQueue();
  for (const groupId of ["g0", "g1", "g2", "g3", "g4"]) {
    const odd = (await lease(groupId)).filter((_, at) => at % 2 === 1);
    await ack(groupId, odd);
  }
  // Each lease that runs out is written down.
  await queue.pass(601_000);
  expect(warnings()).toContain("raise coordinator.state.max.bytes");
  const partitions = [{ partition: 0, offset: 1, leaderEpoch: -1, metadata: "" }];
  const topics = [{ topic: "t", topicId: noUuid, partitions }];
  const who = { memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
  for (let at = 0; at < 400; at += 1) {
    const commit = { kind: "commitOffsets", groupId: `plain${at}`, ...who, topics } as const;
    const done = await queue.cluster.until(queue.broker.groups.ask(commit, { where: "anywhere" }));
    expect(must(done).topics[0].partitions).toEqual([{ partition: 0, code: null }]);
  }
  const shares = await queue.broker.shares();
  for (let at = 0; at < 50; at += 1)
    must(await queue.cluster.until(shares.begin({ groupId: `new${at}`, topics: ["t"] })));
});

test("while memory is short, records within their room keep no queue from opening", async () => {
  const queue = await Queue.of();
  let shortage = 0;
  Object.assign(queue.cluster.world, { memoryShortage: () => shortage });
  await queue.restartAll();
  await queue.send(Array.from({ length: 2_000 }, () => "key:"));
  // Each has 2,000 under way behind its one lease.
  for (let at = 0; at < 263; at += 1)
    await queue.lease({ groupId: `g${at}`, order: "key", leaseMs: 600_000 });
  shortage = 1;
  expect(await queue.lease()).toHaveLength(16);
});
