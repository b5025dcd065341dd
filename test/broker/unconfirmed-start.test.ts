// A start that no other machine confirms cannot tell a downtime from a clock that is ahead.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import type { ConfigValues } from "../../src/cluster/topic-settings.ts";
import { leapMsMin } from "../../src/consensus/liveness/agreed-clock.ts";
import { granted } from "../../src/errors.ts";
// Loaded now: the broker loads them at their first use, for which virtual time does not wait.
import "../../src/groups/machine.ts";
import "../../src/transactions/machine.ts";
import { keyedBatch } from "../mirror/sites.ts";
import { commitOf, fetchOffset, topic, Writer, type Call } from "../transactions/writer.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { produce } from "./requests.ts";

setDefaultTimeout(60_000);

const [minute, day] = [60_000, 86_400_000];

async function writtenOn(machines: readonly string[], own: ConfigValues = {}) {
  const cluster = await BrokerCluster.of(machines.length, { machines });
  const configs = { "message.timestamp.type": "LogAppendTime", ...own };
  granted(await cluster.until(cluster.broker(1).topics.create({ name: topic, configs })));
  await write(cluster);
  for (const node of cluster.nodes) node.clockNote = [];
  await cluster.world.run(5_000);
  await restart(cluster, 0);
  await cluster.world.run(5_000);
  return cluster;
}

async function write(cluster: BrokerCluster) {
  const request = produce(topic, keyedBatch(["a"]));
  return granted((await cluster.until(cluster.broker(1).records.produce(request)))[0]);
}

async function restart(cluster: BrokerCluster, aheadMs: number): Promise<void> {
  for (const node of cluster.nodes) node.crash();
  for (const node of cluster.nodes) node.clockAheadMs = aheadMs;
  await cluster.until(Promise.all(cluster.nodes.map((node) => node.start())));
}

/** How many records are gone after a round of retention. Writes two. */
async function expired(cluster: BrokerCluster): Promise<number> {
  await write(cluster);
  for (const { broker } of cluster.living) await cluster.until(broker.runRetention(), minute);
  return (await write(cluster)).logStartOffset;
}

test.each([[["a"]], [["a", "a", "a"]]])(
  "nodes on %j stamp by their clock, warn of nothing and delete nothing, however often they start",
  async (machines) => {
    const cluster = await writtenOn(machines);
    for (let i = 0; i < 3; i += 1) {
      await restart(cluster, 40 * day);
      expect(await expired(cluster)).toBe(0);
      expect((await write(cluster)).logAppendTime).toBeGreaterThan(cluster.world.now() + 39 * day);
      expect(cluster.broker(1).warnings().join()).not.toContain("clock");
    }
  },
);

test("a downtime that other machines confirm counts at once", async () => {
  const cluster = await writtenOn(["a", "b", "c"]);
  await restart(cluster, 40 * day);
  expect(await expired(cluster)).toBe(1);
});

test("the ten minutes add up over short lives, and each downtime needs its own", async () => {
  const cluster = await writtenOn(["a"]);
  const counted: number[] = [];
  const began = cluster.world.now();
  for (const days of [40, 80, 120, 160]) {
    await restart(cluster, days * day);
    await cluster.world.run(4.5 * minute);
    await write(cluster);
    counted.push(Math.trunc((cluster.node(1).host.clock.passed() - began) / day));
  }
  expect(counted).toEqual([0, 0, 40, 80]);
  expect(await expired(cluster)).toBeGreaterThan(0);
});

test("what was old before the stop, or is too much, goes at once", async () => {
  const limits: ConfigValues[] = [{ "retention.ms": "30000" }, { "retention.bytes": "1" }];
  for (const configs of limits) {
    const cluster = await writtenOn(["a"], configs);
    await cluster.world.run(2 * minute);
    await restart(cluster, 40 * day);
    expect(await expired(cluster)).toBe(1);
  }
});

test("compaction waits longer by the unconfirmed time", async () => {
  const configs = { "cleanup.policy": "compact", "min.compaction.lag.ms": `${2 * day}` };
  const cluster = await writtenOn(["a"], configs);
  await restart(cluster, 40 * day);
  const due = spyOn(cluster.node(1).journal.cleaner, "due");
  const daysAfter = async (ms: number) => {
    await cluster.world.run(ms);
    const { tombstoneMs, lagMsMin } = due.mock.calls.at(-1)![1];
    return [tombstoneMs, lagMsMin].map((one) => Math.round(one / day));
  };
  expect(await daysAfter(leapMsMin - minute)).toEqual([41, 42]);
  expect(await daysAfter(2 * minute)).toEqual([1, 2]);
});

test("what a wrong start has stamped ends no offsets or transactional ids, and confirms no later start", async () => {
  const cluster = await writtenOn(["a"]);
  const call: Call = (ask) => cluster.until(ask(cluster.broker(1)));
  const commit = { kind: "commitOffsets", ...commitOf("g", 7) } as const;
  granted(await call(({ groups }) => groups.ask(commit, { where: "anywhere" })));
  granted(await new Writer(call, { transactionalId: "a", version: 2 }).init());
  const kept = async () => [
    granted(await call((broker) => fetchOffset(broker, "g"))).offset,
    (await call(({ transactions }) => transactions.describe("a"))).ok,
    await expired(cluster),
  ];
  await restart(cluster, 40 * day);
  expect(await kept()).toEqual([7, true, 0]);
  cluster.node(1).clockAheadMs = 0;
  await cluster.world.run(2 * leapMsMin + minute);
  expect(await kept()).toEqual([7, true, 0]);
  await restart(cluster, 40 * day);
  expect(await kept()).toEqual([7, true, 0]);
  await cluster.world.run(leapMsMin + minute);
  // The old record is sealed by now, in one block with younger ones.
  expect((await kept()).slice(0, 2)).toEqual([-1, false]);
});
