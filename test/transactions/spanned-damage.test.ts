// A transaction that is open where the only replica has lost a batch of somebody else.

import { expect, spyOn, test } from "bun:test";

import { createDoor } from "../edge/web-door.ts";
import { visibleBatches } from "../../src/broker/visible-batches.ts";
import { verbs } from "../../src/broker/partition-verbs.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { granted } from "../../src/errors.ts";
import { PartitionState } from "../../src/partition/partition-state.ts";
import { logIndex } from "../../src/quantities.ts";
import { nextOffsetAt } from "../../src/records/batch-layout.ts";
import { isLossAt } from "../../src/records/loss-batch.ts";
import { valuesIn } from "../broker/batches.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { runLine } from "../cli/memory-terminal.ts";
import { topic, Writer, type Answer, type Call } from "./writer.ts";

const compacted = {
  "cleanup.policy": "compact",
  "min.cleanable.dirty.ratio": "0",
  "min.compaction.lag.ms": "0",
};

/** Node 3 alone has "before" of an open transaction at offset 0, and at 1 what flip() damages. */
async function spanning(version: 1 | 2, configs = {}) {
  const cluster = await BrokerCluster.of(3, { settings: { "log.cleaner.backoff.ms": "500" } });
  const [{ broker }, heir, node] = cluster.nodes;
  const done = async (step: Promise<Answer>) => must(await cluster.until(step, 60_000));
  const restart = async () => {
    node.crash();
    await cluster.until(node.start());
  };
  cluster.journal.cacheBytesMax = 0;
  await restart();
  must(await cluster.until(broker.topics.create({ name: topic, replicas: [[3]], configs })));
  const logId = `${broker.topics.named(topic)!.topicId}/0`;
  // Version 1 ends a transaction at its coordinator only.
  const call: Call = async (ask) => {
    let answer = await ask(broker);
    for (const next of [heir, node])
      if (!answer.ok && answer.code === "not_leader_or_follower") answer = await ask(next.broker);
    return answer;
  };
  const [writer, other] = ["w", "o"].map(
    (transactionalId) => new Writer(call, { transactionalId, version }),
  );
  for (const one of [writer, other]) await done(one.init());
  await done(writer.send("before"));
  await done(other.send("damaged"));
  const { number: log, lastIndex: index } = node.host.replica(logId)!;
  await done(other.end("commit"));
  const flip = async (at = index) => {
    await cluster.world.run(1_000);
    expect(node.store.flip({ log, index: at })).toBe(true);
  };
  const move = async () => {
    await cluster.until(broker.cluster.reassign([{ topic, partition: 0, nodes: [heir.nodeId] }]));
    await cluster.eventually("the move", () => broker.controller.state.unsettled === 0);
  };
  const answerAt = async (offset: number, maxBytes = 1) => {
    const positions = [{ topic, partition: 0, offset, maxBytes }];
    const request = { positions, maxBytes, minBytes: 1, maxWaitMs: 0 };
    const fetched = await cluster.until(broker.records.fetch(request));
    if ("ok" in fetched) throw new Error(fetched.detail);
    return fetched.partitions[0];
  };
  const page = async (offset: number, maxBytes = 1) => granted(await answerAt(offset, maxBytes));
  const read = async (from: number, end: number) => {
    const values: string[] = [];
    for (let next = from; next < end;) {
      const one = await page(next);
      values.push(...visibleBatches(one).flatMap(valuesIn));
      next = nextOffsetAt(one.batches.at(-1)!, 0);
    }
    return values;
  };
  const cleanedOffset = () => heir.journal.state(heir.host.replica(logId)!.number).cleaned.offset;
  const lastEntry = async () => {
    const { number: replica, lastIndex } = node.host.replica(logId)!;
    const range = { from: { index: lastIndex }, endIndex: logIndex(lastIndex + 1) };
    const reading = node.journal.read({ replica, ...range, maxBytes: 1, dataOnly: false });
    return (await cluster.until(reading)).entries[0];
  };
  /** Runs the command that the error of a read at offset 0 names, at a node without a replica. */
  const settler = async () => {
    const refused = await answerAt(0);
    const [, line] = /: rivulet (.*) OUTCOME$/.exec(refused.ok ? "" : refused.detail)!;
    const door = createDoor({ broker, slabs: createSlabPool(), world: cluster.world, options: {} });
    const send = (url: string, init: RequestInit) =>
      cluster.until(Promise.resolve(door.fetch(new Request(url, init))));
    return async (outcome: string) => {
      using _ = spyOn(globalThis, "fetch").mockImplementation(send as typeof fetch);
      return await runLine(`${line} ${outcome}`, { env: { RIVULET_URL: "http://127.0.0.1:7480" } });
    };
  };
  const reads = { settler, page, read, answerAt, cleanedOffset, lastEntry };
  return { cluster, broker, node, writer, done, restart, flip, move, ...reads };
}

const inDoubt = { code: "storage_damaged", members: { offset: 0 } };

test.each([
  ["commit", "before", ["before", "later"]],
  ["commit", "behind", ["before", "later"]],
  ["abort", "before", ["later"]],
  ["abort", "behind", ["later"]],
] as const)(
  "a new replica and its compaction follow a transaction's %s %s the move",
  async (outcome, when, wanted) => {
    const { cluster, writer, done, flip, move, read, cleanedOffset } = await spanning(2, compacted);
    if (when === "before") await done(writer.end(outcome));
    await flip();
    await move();
    if (when === "behind") await done(writer.end(outcome));
    await done(writer.send("later"));
    await done(writer.end("commit"));
    await cluster.world.run(100);
    expect(await read(0, 5)).toEqual([...wanted]);
    await cluster.eventually("compaction", () => cleanedOffset() > 3);
    expect(await read(0, 5)).toEqual([...wanted]);
  },
  60_000,
);

test.each([1, 2] as const)(
  "a transaction of version %d that commits after a replay over damage is whole, also on a new replica",
  async (version) => {
    const { cluster, node, writer, done, restart, flip, move, read } = await spanning(version);
    await done(writer.send("behind"));
    await flip();
    await restart();
    await done(writer.end("commit"));
    await cluster.world.run(1_000);
    expect(node.abortedAtLoss).toMatchObject([{ type: "abort" }, { type: "withdrawn" }]);
    expect([await read(0, 1), await read(2, 5)]).toEqual([["before"], ["behind"]]);
    await move();
    expect(await read(0, 5)).toEqual(["before", "behind"]);
  },
  60_000,
);

test.each([
  [1, "before the replay"],
  [2, "before the replay"],
  [1, "behind the move"],
] as const)(
  "a transaction of version %d without records behind the damage is shown if it commits %s",
  async (version, when) => {
    const { cluster, writer, done, restart, flip, move, read } = await spanning(version);
    if (when === "before the replay") await done(writer.end("commit"));
    await flip();
    await restart();
    await move();
    if (when === "behind the move") await done(writer.end("commit"));
    await cluster.world.run(1_000);
    expect(await read(0, 4)).toEqual(["before"]);
  },
  60_000,
);

test.each([
  [1, "commit", ["before"]],
  [2, "commit", ["before"]],
  [2, "abort", []],
] as const)(
  "a new replica's compaction waits for a transaction in doubt, and follows its marker: version %d, %s",
  async (version, outcome, wanted) => {
    const steps = await spanning(version, compacted);
    const { cluster, writer, done, flip, restart, move, read, cleanedOffset } = steps;
    await flip();
    await restart();
    await move();
    await cluster.world.run(10_000);
    expect(cleanedOffset()).toBe(0);
    await done(writer.end(outcome));
    await cluster.eventually("compaction", () => cleanedOffset() > 3);
    await cluster.world.run(1_000);
    expect(await read(0, 4)).toEqual([...wanted]);
  },
  60_000,
);

test.each([
  ["commit", ["before"]],
  ["abort", []],
] as const)(
  "readers are told of a transaction that is under way at a replay, until its %s",
  async (outcome, wanted) => {
    const steps = await spanning(2);
    const { cluster, writer, done, flip, restart, move, read, answerAt } = steps;
    await flip();
    await restart();
    const settle = await steps.settler();
    expect((await settle("commit")).err).toContain("it may still be open");
    expect(await answerAt(0)).toMatchObject(inDoubt);
    await move();
    expect(await answerAt(0)).toMatchObject(inDoubt);
    await done(writer.end(outcome));
    await cluster.world.run(1_000);
    expect(await read(0, 4)).toEqual([...wanted]);
  },
  60_000,
);

test.each([
  ["commit", ["before", "damaged", "later"]],
  ["abort", ["damaged", "later"]],
] as const)(
  "a lost marker stops readers and compaction until an administrator's %s",
  async (type, wanted) => {
    const steps = await spanning(2, compacted);
    const { cluster, broker, writer, done, flip, restart, move, read, answerAt } = steps;
    await done(writer.end(type));
    await cluster.world.run(1_000);
    const { index } = await steps.lastEntry();
    await done(writer.send("later"));
    await done(writer.end("commit"));
    await flip(index);
    await restart();
    await move();
    await cluster.world.run(10_000);
    expect(await answerAt(0)).toMatchObject(inDoubt);
    expect([await read(1, 6), steps.cleanedOffset()]).toEqual([["damaged", "later"], 0]);
    const settle = await steps.settler();
    await done(writer.send("open"));
    expect(await settle("OUTCOME")).toMatchObject({ code: 1 });
    expect(await settle(type)).toMatchObject({ code: 0 });
    expect((await settle("abort")).err).toContain("none is in doubt there");
    const { producers } = granted(await cluster.until(broker.records.producers(topic, 0)));
    expect(producers.filter((one) => one.transactionOffset === 6)).toHaveLength(1);
    expect(await read(0, 6)).toEqual([...wanted]);
    await cluster.eventually("compaction", () => steps.cleanedOffset() > 3);
    expect(await read(0, 6)).toEqual([...wanted]);
  },
  60_000,
);

test.each([
  ["commit", "the voter", ["before", "behind"]],
  ["abort", "the voter", []],
  ["commit", "a replica whose state has not met it", ["before", "behind"]],
  ["abort", "a replica whose state has not met it", []],
] as const)(
  "an administrator's %s ends a doubt behind more aborts than are remembered, at %s",
  async (type, where, wanted) => {
    const steps = await spanning(2, where === "the voter" ? {} : compacted);
    const { cluster, writer, done, flip, restart, move, read, answerAt } = steps;
    await done(writer.send("behind"));
    await done(writer.end(type));
    await cluster.world.run(1_000);
    const { index } = await steps.lastEntry();
    await done(writer.send("later"));
    await done(writer.end("commit"));
    await flip(index);
    using apply = spyOn(PartitionState.prototype, "apply");
    await restart();
    if (where !== "the voter") await move();
    const settle = await steps.settler();
    for (const state of new Set(apply.mock.contexts as PartitionState[])) {
      if (state.doubts.all.length === 0) continue;
      state.aborted.forgetBefore(Infinity);
      if (where !== "the voter") state.doubts.forgetBefore(Infinity);
    }
    await cluster.world.run(10_000);
    expect(await answerAt(0)).toMatchObject(inDoubt);
    expect(await settle(type)).toMatchObject({ code: 0 });
    expect((await settle("abort")).err).toContain("none is in doubt there");
    expect([...(await read(0, 1)), ...(await read(3, 4))]).toEqual([...wanted]);
    if (where !== "the voter")
      await cluster.eventually("compaction", () => steps.cleanedOffset() > 3);
  },
  60_000,
);

test.each([
  ["commit", "abort", 1, ["before", "first", "middle", "last"]],
  ["abort", "commit", 1, ["before"]],
  ["commit", "abort", 2, ["before", "first", "middle", "last"]],
] as const)(
  "a %s at the last offset of a doubt that no state has met holds for all of it, against a later %s: version %d",
  async (type, opposite, version, wanted) => {
    const steps = await spanning(version);
    const { cluster, broker, node, writer, done, flip, restart, move, read } = steps;
    await done(writer.end("commit"));
    await cluster.world.run(1_000);
    for (const value of ["first", "middle", "last"]) await done(writer.send(value));
    await done(writer.end(type));
    await cluster.world.run(1_000);
    const { index } = await steps.lastEntry();
    await done(cluster.append(1, topic, ["later"]));
    await flip(index);
    using apply = spyOn(PartitionState.prototype, "apply");
    await restart();
    await move();
    await steps.answerAt(0);
    for (const state of new Set(apply.mock.contexts as PartitionState[])) {
      state.aborted.forgetBefore(Infinity);
      state.doubts.forgetBefore(Infinity);
    }
    const [{ producerId }] = node.abortedAtLoss;
    const settle = (offset: number, outcome: typeof type) =>
      cluster.until(
        broker.transactions.settleDoubt(
          { topic, partition: 0 },
          { type: outcome, producerId, offset },
        ),
      );
    expect(await settle(6, type)).toMatchObject({ ok: true });
    for (const offset of [4, 5, 6])
      expect(await settle(offset, opposite)).toMatchObject({
        code: "invalid_txn_state",
        detail: expect.stringContaining(`it has ended with ${type}`),
      });
    expect([...(await read(0, 1)), ...(await read(4, 8))]).toEqual([...wanted]);
  },
  60_000,
);

test("an administrator's repeated abort of an open transaction leaves its producer's doubts", async () => {
  const { cluster, broker, node, writer, done, flip, restart, ...reads } = await spanning(2);
  await done(writer.end("commit"));
  await cluster.world.run(1_000);
  const { index } = await reads.lastEntry();
  await done(writer.send("open"));
  await flip(index);
  await restart();
  expect(await reads.answerAt(0)).toMatchObject(inDoubt);
  const [{ producerId }] = node.abortedAtLoss;
  const marker = { type: "abort", producerId, producerEpoch: 9, coordinatorEpoch: 99 } as const;
  const abort = () => done(broker.transactions.writeMarker({ topic, partition: 0 }, marker));
  await abort();
  await abort();
  expect(await reads.answerAt(0)).toMatchObject(inDoubt);
}, 60_000);

test("a page ends before the first batch in doubt", async () => {
  const { cluster, writer, done, flip, restart, page, answerAt, lastEntry } = await spanning(2);
  await done(writer.end("commit"));
  await cluster.world.run(1_000);
  await done(writer.send("in doubt"));
  await done(cluster.append(1, topic, ["damaged"]));
  const { index } = await lastEntry();
  await done(cluster.append(1, topic, ["last"]));
  await flip(index);
  await restart();
  const first = await page(0, 1 << 20);
  expect(nextOffsetAt(first.batches.at(-1)!, 0)).toBe(4);
  expect(await answerAt(4)).toMatchObject({ members: { offset: 4, nextOffset: 6 } });
}, 60_000);

test.each([
  ["commit", ["before"]],
  ["abort", []],
] as const)(
  "a sealed partition learns of the %s of a transaction in doubt, and its end stays",
  async (outcome, wanted) => {
    const { cluster, broker, writer, done, flip, restart, read, answerAt } = await spanning(2);
    await flip();
    await restart();
    expect(await answerAt(0)).toMatchObject(inDoubt);
    const log = broker.internals.topics.byName(topic)!.log(0)!;
    const seal = () => cluster.until(log.atLeader(verbs.setSeal, { epoch: 0, sealed: true }));
    const end = { ok: true, offset: 3, isFinal: true } as const;
    expect(await seal()).toEqual(end);
    await done(writer.end(outcome));
    await cluster.world.run(1_000);
    expect(await read(0, 1)).toEqual([...wanted]);
    await restart();
    expect(await read(0, 1)).toEqual([...wanted]);
    expect(await seal()).toEqual(end);
  },
  60_000,
);

test.each([3, 4])(
  "batches name their transaction from level 4 on: level %d",
  async (level) => {
    const { node, writer, done, lastEntry } = await spanning(1);
    Object.defineProperty(node.host.levels, "written", { value: level });
    await done(writer.send("behind"));
    expect((await lastEntry()).meta !== null).toBe(level === 4);
  },
  60_000,
);

test.each([3, 4])(
  "a loss batch is sent from level 4 on: level %d",
  async (level) => {
    const { node, writer, done, flip, move, page } = await spanning(2);
    await done(writer.end("commit"));
    await flip();
    Object.defineProperty(node.host.levels, "written", { value: level });
    await move();
    expect(isLossAt((await page(1)).batches[0], 0)).toBe(level === 4);
  },
  60_000,
);
