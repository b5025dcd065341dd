import { afterEach, describe, expect, test } from "bun:test";
import { batchOf, valuesOf } from "./batches.ts";
import { must } from "./harness.ts";
import { at, fetchOf, produce } from "./requests.ts";
import { settle, until } from "../world/real-time.ts";
import { storeKinds, startNode, stopNodes } from "./whole-node.ts";

afterEach(stopNodes);

describe("deletion", () => {
  test("wakes who waits, refuses what is in flight or says its fate is unknown, and a new topic is empty", async () => {
    const { broker } = await startNode();
    must(await broker.topics.create({ name: "t" }));
    await broker.records.produce(produce("t", batchOf("a")));
    const waiting = broker.records.fetch({ ...fetchOf("t", at(0, 1)), maxWaitMs: 30_000 });
    await settle();
    const producing = broker.records.produce(produce("t", batchOf("b")));
    expect(await broker.topics.delete("t")).toEqual({ ok: true });
    const [produced] = await producing;
    if (!produced.ok) expect(produced.code).toBe("unknown_topic_or_partition");
    const [fetched] = valuesOf(await waiting);
    expect(["unknown_topic_or_partition", "b"]).toContain([fetched].flat()[0]);
    must(await broker.topics.create({ name: "t" }));
    expect(must(broker.records.bounds("t"))).toMatchObject([{ highWatermark: 0, logEndOffset: 0 }]);
    expect(await broker.records.produce(produce("t", batchOf("c")))).toMatchObject([
      { baseOffset: 0 },
    ]);
  });

  test("frees the topic's bytes", async () => {
    const node = await startNode();
    must(await node.broker.topics.create({ name: "t" }));
    await node.broker.records.produce(produce("t", batchOf("a")));
    await node.broker.topics.delete("t");
    expect([...node.journal.replicas()].map((state) => state.logId)).toEqual(["controller"]);
  });
});

describe.each(storeKinds)("a restart on a %s disk", (kind) => {
  test("keeps topics, records, bounds and epochs, and goes on behind them", async () => {
    const node = await startNode({}, kind);
    must(await node.broker.topics.create({ name: "t", partitions: 2 }));
    for (const value of ["a", "b", "c"])
      await node.broker.records.produce(produce("t", batchOf(value), { partition: 1 }));
    const before = node.broker.topics.describe("t");
    const { broker } = await node.restart();
    expect(broker.topics.describe("t")).toEqual(before);
    expect(must(broker.records.bounds("t"))).toMatchObject([
      { highWatermark: 0 },
      { highWatermark: 3, logEndOffset: 3 },
    ]);
    expect(valuesOf(await broker.records.fetch(fetchOf("t", at(0, 0), at(1, 1))))).toEqual([
      [],
      ["b", "c"],
    ]);
    const [outcome] = await broker.records.produce(produce("t", batchOf("d"), { partition: 1 }));
    expect(outcome).toMatchObject({ ok: true, baseOffset: 3 });
  });

  test("opens no partition before it is used", async () => {
    const node = await startNode({}, kind);
    must(await node.broker.topics.create({ name: "t", partitions: 200 }));
    await Promise.all(
      Array.from({ length: 200 }, (_, partition) =>
        node.broker.records.produce(produce("t", batchOf("a"), { partition })),
      ),
    );
    const { broker, host } = await node.restart();
    expect(host.metrics()).toMatchObject({ consensus_replicas_open: 1 });
    expect(must(broker.records.bounds("t")).every((b) => b.highWatermark === 1)).toBe(true);
    expect(must(await broker.topics.describePartitions("t"))[7]).toMatchObject({
      partition: 7,
      leader: 1,
      replicas: [1],
      highWatermark: 1,
    });
    expect(host.metrics()).toMatchObject({ consensus_replicas_open: 1 });
    expect(valuesOf(await broker.records.fetch(fetchOf("t", at(7, 0))))).toEqual([["a"]]);
    expect(host.metrics()).toMatchObject({ consensus_replicas_open: 2 });
  });
});

test("close() answers what is under way before it ends", async () => {
  const node = await startNode();
  must(await node.broker.topics.create({ name: "t" }));
  const producing = Promise.all(
    Array.from({ length: 50 }, (_, i) =>
      node.broker.records.produce(produce("t", batchOf(String(i)))),
    ),
  );
  await node.broker.close();
  const outcomes = (await producing).flat();
  expect(outcomes.every((one) => one.ok)).toBe(true);
  expect(await node.broker.records.produce(produce("t", batchOf("late")))).toMatchObject([
    { code: "shutting_down", partition: 0 },
  ]);
});

test("close() ends a fetch that was about to wait", async () => {
  const { broker } = await startNode();
  must(await broker.topics.create({ name: "t" }));
  await broker.records.produce(produce("t", batchOf("a")));
  const fetching = broker.records.fetch({ ...fetchOf("t", at(0, 1)), maxWaitMs: 3_600_000 });
  await broker.close();
  expect(await fetching).toMatchObject({ partitions: [{ batches: [] }] });
});

test("the controller's log is cut behind a snapshot, and a restart brings every topic back", async () => {
  const node = await startNode();
  const names = Array.from({ length: 1_100 }, (_, i) => `topic-${i}`);
  await Promise.all(names.map((name) => node.broker.topics.create({ name })));
  const controller = () => [...node.journal.replicas()].find((r) => r.logId === "controller")!;
  await until(() => controller().logStart.index > 1_000, "the controller's log to be cut");
  const all = { prefix: "", after: "", limit: 2_000, internal: false };
  const before = node.broker.topics.list(all);
  expect(before.items).toHaveLength(1_100);
  const { broker } = await node.restart();
  expect(broker.topics.list(all)).toEqual(before);
  must(await broker.topics.create({ name: "one-more" }));
});
