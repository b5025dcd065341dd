// A partition grows from one replica to three, and its only voter loses entries that one learner has and the other lacks.

import { expect, spyOn, test } from "bun:test";

import { visibleBatches } from "../../src/broker/visible-batches.ts";
import { Fault, granted } from "../../src/errors.ts";
import { raftIdOf } from "../../src/consensus/identity.ts";
import { Mending } from "../../src/consensus/mending.ts";
import type { StateMachine } from "../../src/consensus/replica.ts";
import { encodeStatePacket } from "../../src/consensus/wire/state-packets.ts";
import { rowKinds } from "../../src/journal/control-rows.ts";
import { offsetsSkipped } from "../../src/quantities.ts";
import { nextOffsetAt } from "../../src/records/batch-layout.ts";
import { topic, Writer, type Answer } from "../transactions/writer.ts";
import { valuesIn } from "./batches.ts";
import { BrokerCluster, type BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";

/** The voter has "a", and so has the learner `early`; `late` is down. */
async function growing() {
  const cluster = await BrokerCluster.of(5);
  const [{ broker }, , voter, early, late] = cluster.nodes;
  const done = async (step: Promise<Answer>) => must(await cluster.until(step, 60_000));
  const restart = async () => {
    voter.crash();
    await cluster.until(voter.start());
  };
  cluster.journal.cacheBytesMax = 0;
  await restart();
  must(await cluster.until(broker.topics.create({ name: topic, replicas: [[3]] })));
  const logId = `${broker.topics.named(topic)!.topicId}/0`;
  const last = () => {
    const { number: log, lastIndex: index } = voter.host.replica(logId)!;
    return { log, index };
  };
  const append = async (value: string) => {
    await done(cluster.append(1, topic, [value]));
    return last();
  };
  await append("a");
  await cluster.until(broker.cluster.reassign([{ topic, partition: 0, nodes: [3, 4, 5] }]));
  late.crash();
  await cluster.world.run(5_000);
  const stopEarly = async () => {
    await cluster.world.run(2_000);
    early.crash();
    await cluster.world.run(5_000);
  };
  const read = async (node: typeof voter) => {
    const values: string[] = [];
    for (let offset = 0; ;) {
      const positions = [{ topic, partition: 0, offset, maxBytes: 1 << 20 }];
      const request = { positions, maxBytes: 1 << 20, minBytes: 1, maxWaitMs: 0 };
      const got = await cluster.until(
        node.broker.records.fetch({ ...request, consistency: "local" }),
      );
      if ("ok" in got) throw new Error(got.detail);
      const page = granted(got.partitions[0]);
      if (page.batches.length === 0) return values.join(" ");
      values.push(...visibleBatches(page).flatMap(valuesIn));
      offset = nextOffsetAt(page.batches.at(-1)!, 0);
    }
  };
  const isOver = () =>
    broker.controller.state.unsettled === 0 &&
    [...voter.journal.replicas()].every(({ damage }) => damage.length === 0);
  const expectOnAll = async (values: string) => {
    await cluster.eventually("the move and the repair", isOver, 120_000);
    await cluster.world.run(2_000);
    for (const node of [voter, early, late]) expect(await read(node)).toBe(values);
  };
  return {
    cluster,
    broker,
    voter,
    early,
    late,
    logId,
    read,
    done,
    restart,
    last,
    append,
    stopEarly,
    expectOnAll,
  };
}

test.each(["runs", "is down for a minute"])(
  "nothing is given up that a learner has, which %s",
  async (how) => {
    const { cluster, voter, early, late, append, stopEarly, expectOnAll } = await growing();
    const damaged = await append("b");
    await append("c");
    await (how === "runs" ? cluster.world.run(2_000) : stopEarly());
    expect(voter.store.flip(damaged)).toBe(true);
    await cluster.until(late.start());
    if (!early.alive) {
      await cluster.world.run(60_000);
      await cluster.until(early.start());
    }
    await expectOnAll("a b c");
  },
  60_000,
);

test("a replay takes a lost entry from a learner, and so knows of the transaction that began in it", async () => {
  const { cluster, broker, voter, early, late, done, restart, last, append, ...steps } =
    await growing();
  const writer = new Writer((ask) => ask(broker), { transactionalId: "w", version: 2 });
  await done(writer.init());
  await done(writer.send("aborted"));
  const first = last();
  await steps.stopEarly();
  await append("b");
  const second = await append("c");
  await done(writer.end("abort"));
  await cluster.world.run(1_000);
  await append("d");
  await cluster.world.run(1_000);
  for (const entry of [first, second]) expect(voter.store.flip(entry)).toBe(true);
  await restart();
  await cluster.until(early.start());
  await cluster.world.run(10_000);
  await cluster.until(late.start());
  await steps.expectOnAll("a b d");
}, 60_000);

test("a replay goes on without learners that are down", async () => {
  const { cluster, voter, restart, append, stopEarly } = await growing();
  const damaged = await append("b");
  await append("c");
  await stopEarly();
  expect(voter.store.flip(damaged)).toBe(true);
  await restart();
  await cluster.world.run(15_000);
  expect((await append("d")).index).toBeGreaterThan(damaged.index + 1);
}, 60_000);

test("of a damaged block only what lies behind a learner's end is given up", async () => {
  const { cluster, broker, voter, early, late, done, append, ...steps } = await growing();
  const { log } = await append("b");
  await steps.stopEarly();
  for (const value of ["c", "d"]) await append(value);
  must(await cluster.until(broker.topics.create({ name: "filler", replicas: [[3]] })));
  for (let n = 0; n < 8; n += 1) await done(cluster.append(1, "filler", ["x".repeat(500_000)]));
  await cluster.world.run(10_000);
  await append("e");
  // An entry without a batch lies in the heads of the sealed block, which has "a" to "d".
  expect(voter.store.flip({ log, index: 1 })).toBe(true);
  for (const node of [early, late]) await cluster.until(node.start());
  await steps.expectOnAll("a b e");
}, 60_000);

const waitsOf = ({ broker }: BrokerNode) =>
  broker.warnings().filter((warning) => warning.startsWith("new replicas"));

test("nothing is given up while the learner that has it cannot read it", async () => {
  const { cluster, voter, early, late, append, expectOnAll } = await growing();
  const damaged = await append("b");
  await append("c");
  await cluster.world.run(2_000);
  // After a start it reads from segments.
  early.crash();
  await cluster.until(early.start());
  await cluster.world.run(2_000);
  expect(voter.store.flip(damaged)).toBe(true);
  const fault = new Fault("storage_failed", "EIO");
  const reads = spyOn(early.store.segments, "read").mockRejectedValue(fault);
  await cluster.until(late.start());
  await cluster.world.run(30_000);
  const waits = waitsOf(voter);
  reads.mockRestore();
  await expectOnAll("a b c");
  expect(waits).toEqual([expect.stringContaining("which node 4 may have")]);
}, 60_000);

test.each(["a cancel", "its removal"])(
  "the voter says that a learner waits for one that is down, and %s ends the wait",
  async (way) => {
    const { cluster, broker, voter, late, append, stopEarly, read } = await growing();
    await stopEarly();
    const damaged = await append("b");
    await append("c");
    await cluster.world.run(1_000);
    expect(voter.store.flip(damaged)).toBe(true);
    await cluster.until(late.start());
    await cluster.world.run(60_000);
    expect(await read(late)).toBe("a");
    expect(waitsOf(voter)).toEqual([expect.stringMatching(/-0 wait .* rivulet cluster remove 4$/)]);
    expect(voter.awaited).toEqual([4]);
    const isSettled = () => broker.controller.state.unsettled === 0;
    if (way === "its removal") must(await cluster.until(broker.cluster.removeNode(4), 60_000));
    else
      for (const nodes of [null, [3, 5]]) {
        must((await cluster.until(broker.cluster.reassign([{ topic, partition: 0, nodes }])))[0]);
        await cluster.world.run(5_000);
      }
    await cluster.eventually("the move", isSettled, 120_000);
    expect(await read(late)).toBe("a c");
    await cluster.eventually("the warning's end", () => waitsOf(voter).length === 0, 30_000);
  },
  60_000,
);

test("a cancel leaves a damaged voter in the lead, whatever its learner has lost", async () => {
  const { cluster, broker, voter, early, logId, append } = await growing();
  const damaged = await append("b");
  await append("c");
  await cluster.world.run(2_000);
  early.crash();
  await cluster.until(early.start());
  await cluster.world.run(5_000);
  for (const { store, host } of [voter, early])
    expect(store.flip({ ...damaged, log: host.replica(logId)!.number })).toBe(true);
  must((await cluster.until(broker.cluster.reassign([{ topic, partition: 0, nodes: null }])))[0]);
  await cluster.eventually("the cancel", () => broker.controller.state.unsettled === 0);
  expect((await append("d")).log).toBe(damaged.log);
}, 60_000);

test("a voter is repaired if the move ends with the learner that runs, before it goes back", async () => {
  const { cluster, broker, voter, append, read } = await growing();
  const damaged = await append("b");
  await append("c");
  await cluster.world.run(2_000);
  expect(voter.store.flip(damaged)).toBe(true);
  for (const nodes of [[3, 4], [3]]) {
    must((await cluster.until(broker.cluster.reassign([{ topic, partition: 0, nodes }])))[0]);
    await cluster.eventually("the move", () => broker.controller.state.unsettled === 0, 60_000);
  }
  expect(await read(voter)).toBe("a b c");
}, 60_000);

test.each([1, 2])(
  "a voter takes the end of its log back from a learner, at start %d",
  async (starts) => {
    const { cluster, broker, voter, early, late, append, read } = await growing();
    await append("b");
    const { log, index } = await append("c");
    await cluster.world.run(2_000);
    voter.crash();
    voter.store.loseFlush({ log, index });
    if (starts === 2) {
      await cluster.until(late.start());
      early.crash();
      await cluster.until(voter.start());
      voter.crash();
      await cluster.until(early.start());
    }
    await cluster.until(voter.start());
    if (starts === 1) await cluster.until(late.start());
    await append("d");
    await cluster.eventually("the move", () => broker.controller.state.unsettled === 0, 120_000);
    await cluster.world.run(2_000);
    for (const node of [voter, early, late]) expect(await read(node)).toBe("a b c d");
  },
  60_000,
);

test("a voter that lost its last writes takes what a learner has, and goes on far behind that", async () => {
  const { cluster, broker, voter, early, late, logId, append, stopEarly, read } = await growing();
  const { log, index } = await append("b");
  await stopEarly();
  await append("c");
  voter.crash();
  const flushes = voter.store.flushes();
  const first = flushes.findIndex(({ heads }) =>
    heads.some((head) => head.log === log && head.index === index),
  );
  for (const { garble } of flushes.slice(first)) garble();
  for (const node of [late, early, voter]) await cluster.until(node.start());
  await append("d");
  expect<number>(voter.host.replica(logId)!.highWatermark).toBe(2 + offsetsSkipped + 1);
  await cluster.eventually("the move", () => broker.controller.state.unsettled === 0, 120_000);
  await cluster.world.run(2_000);
  for (const node of [voter, early, late]) expect(await read(node)).toBe("a b d");
}, 60_000);

test.each([
  ["has it", "a b c d"],
  ["lacks it", "a b d"],
])(
  "a committed end of a log waits for a silent learner, which %s",
  async (how, values) => {
    const { cluster, broker, voter, early, late, logId, append, stopEarly, read } = await growing();
    await append("b");
    if (how === "lacks it") await stopEarly();
    const lost = await append("c");
    if (early.alive) await stopEarly();
    await cluster.until(voter.journal.sync());
    voter.crash();
    voter.store.loseFlush(lost);
    await cluster.until(late.start());
    await cluster.until(voter.start());
    // The node itself keeps it in quarantine meanwhile; a learner may fall silent after that too.
    const opened = voter.host.open(logId, {} as StateMachine);
    expect(await cluster.until(opened.catch(String))).toContain("was committed");
    await cluster.until(early.start());
    await cluster.world.run(30_000);
    await append("d");
    await cluster.eventually("the move", () => broker.controller.state.unsettled === 0, 120_000);
    await cluster.world.run(2_000);
    for (const node of [voter, early, late]) expect(await read(node)).toBe(values);
  },
  60_000,
);

test("a replica gives no entries in the name of its successor", async () => {
  const { cluster, voter, early, logId } = await growing();
  using answers = spyOn(Mending.prototype, "take");
  const { identity } = early.host.replica(logId)!;
  const from = raftIdOf(voter.host.replica(logId)!.identity);
  for (const incarnation of [identity.incarnation, identity.incarnation + 1]) {
    const to = raftIdOf({ ...identity, incarnation });
    const mark = { of: "range", logId, from, to, transfer: 0, index: 1, number: 1 } as const;
    const { head } = encodeStatePacket(mark, null);
    early.host.onPacket({ from: voter.nodeId, lane: "control", head, body: new Uint8Array(0) });
    await cluster.world.run(100);
  }
  expect(answers.mock.calls.map(([, page]) => page.length > 0)).toEqual([true, false]);
}, 60_000);

test("a learner keeps nothing of a term that its voter has lost", async () => {
  const { cluster, broker, voter, early, late, restart, append, read } = await growing();
  await restart();
  await append("b");
  await cluster.world.run(2_000);
  voter.crash();
  const flushes = voter.store.flushes();
  const newest = flushes.findLastIndex(({ heads }) => heads[0].kind === rowKinds.checkpoint);
  for (const { garble } of flushes.slice(newest + 1)) garble();
  for (const node of [late, voter]) await cluster.until(node.start());
  await append("c");
  await cluster.eventually("the move", () => broker.controller.state.unsettled === 0, 120_000);
  await cluster.world.run(2_000);
  for (const node of [voter, early, late]) expect(await read(node)).toBe("a c");
}, 60_000);

test.each([
  ["whose marker is lost with the note of its commit is in doubt", true, "storage_damaged"],
  ["that goes on over a jump is shown whole", false, "first,second"],
])(
  "a transaction %s",
  async (_, isAborted, found) => {
    const cluster = await BrokerCluster.of(4);
    const [{ broker }, , , voter] = cluster.nodes;
    const done = async (step: Promise<unknown>) => must(await cluster.until(step, 60_000));
    const writer = new Writer((ask) => ask(broker), { transactionalId: "w", version: 2 });
    await done(broker.topics.create({ name: topic, replicas: [[4]] }));
    await done(writer.init());
    await done(writer.send("first"));
    await cluster.world.run(2_000);
    const kept = voter.store.flushes().length;
    await done(isAborted ? writer.end("abort") : broker.topics.create({ name: "other" }));
    await cluster.world.run(2_000);
    voter.crash();
    for (const { garble } of voter.store.flushes().slice(kept)) garble();
    await cluster.until(voter.start());
    await cluster.world.run(5_000);
    await done(writer.send("second"));
    await done(writer.end("commit"));
    await cluster.world.run(2_000);
    const read = async (offset: number) => {
      const positions = [{ topic, partition: 0, offset, maxBytes: 1 << 20 }];
      const request = { positions, maxBytes: 1 << 20, minBytes: 1, maxWaitMs: 0 };
      const got = await cluster.until(
        voter.broker.records.fetch({ ...request, isolation: "committed" }),
      );
      if ("ok" in got) throw new Error(got.detail);
      const [page] = got.partitions;
      return page.ok ? visibleBatches(page).flatMap(valuesIn).join() : page.code;
    };
    expect([await read(0), await read(1)]).toEqual([found, "second"]);
  },
  60_000,
);
