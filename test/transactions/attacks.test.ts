// Courses of events that once gave half a transaction, a double one or none at all, and some from other brokers' bug reports.

import { expect, test } from "bun:test";
import type { AtomicCommit } from "../../src/broker/atomic/atomic.ts";
import { refuse } from "../../src/errors.ts";
import { groupMachine } from "../../src/groups/machine.ts";
import type { Topics } from "../../src/groups/turn.ts";
import { limits } from "../../src/limits.ts";
import { transactionMachine } from "../../src/transactions/machine.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { id } from "../cluster/states.ts";
import { Trial } from "../coordinator/trial.ts";
import { batchOf } from "../partition/batches.ts";
import { commitOf, fetchOffset, topic, Writer, type Call } from "./writer.ts";

async function started() {
  const cluster = await BrokerCluster.of(1);
  const call: Call = (ask) => cluster.until(ask(cluster.broker(1)));
  must(await cluster.until(cluster.broker(1).topics.create({ name: topic, partitions: 3 })));
  const { topicId } = cluster.broker(1).topics.named(topic)!;
  const writer = new Writer(call, { transactionalId: "a", version: 1 });
  must(await writer.init());
  const read = async () => {
    await cluster.world.run(100);
    const values = await cluster.until(cluster.read(1, topic, { plain: true }));
    // A marker's value begins with its version, 0.
    return [values].flat().filter((value) => !value.startsWith("\0"));
  };
  /** From now on these logs take nothing. */
  const fill = (isFull: (logId: string) => boolean): void => {
    for (const replica of cluster.node(1).host.led())
      if (isFull(replica.logId)) replica.admit = () => refuse("storage_full", "No room");
  };
  return { cluster, call, topicId, writer, read, fill };
}

function commitTo(...partitions: number[]): AtomicCommit {
  const record = { topic, key: null, value: Buffer.from("x"), headers: [], timestamp: -1 };
  return { records: partitions.map((partition) => ({ ...record, partition })), timeoutMs: 3_000 };
}

const newTrial = () => new Trial(transactionMachine({ newProducerId: () => 7 }));

test("the receipts of the largest commit fit into the coordinator's record", () => {
  const trial = newTrial();
  const who = { transactionalId: "__rivulet/key/k", producerId: 7, producerEpoch: 0 };
  const receipts = "[1000000000000,100,1800000000000],".repeat(limits.commitBatchesMax);
  trial.ask({ kind: "begin", ...who, topics: [], timeoutMs: 1, fenceEpoch: null, bodyHash: "h" });
  trial.ask({ kind: "end", ...who, outcome: "commit", version: 2, receipts });
  trial.moveLeader();
  expect(trial.states.get(who.transactionalId)?.receipts).toBe(receipts);
});

test("an id that begins with a byte order mark does not replace another at the next leader", () => {
  const trial = newTrial();
  trial.ask({ kind: "init", transactionalId: "pay", timeoutMs: 5, current: null });
  trial.ask({ kind: "raiseFence", transactionalId: "\uFEFFpay" });
  trial.moveLeader();
  expect(trial.states.get("pay")).toMatchObject({ timeoutMs: 5, fenceEpoch: 0 });
});

test("a commit that waits for its markers is not told that nothing happened when another's record fails", async () => {
  const { cluster, call, topicId, fill } = await started();
  // "Aa" and "BB" have one coordinator.
  const who = { transactionalId: "Aa", version: 2 } as const;
  const writer = new Writer(call, who);
  must(await writer.init());
  must(await writer.send("x"));
  fill((logId) => logId.startsWith(topicId));
  const commit = { ...who, ...writer.producer, outcome: "commit", awaitMarkers: true } as const;
  const ended = cluster.broker(1).transactions.end(commit);
  await cluster.world.run(200);
  fill(() => true);
  await new Writer(call, { ...who, transactionalId: "BB" }).init();
  expect(await cluster.until(ended)).toMatchObject({ sideEffects: "unknown" });
});

test("a transaction that times out on a full disk is tried ten times a second, and aborted when there is room", async () => {
  const { cluster, call, writer } = await started();
  must(await writer.init(1_000));
  must(await writer.send("aborted"));
  const { store, journal, host } = cluster.node(1);
  store.disk.capacityBytes = store.disk.usedBytes();
  await cluster.until(cluster.append(1, topic, ["finds no room"], { partition: 1 }));
  expect(journal.healthState).toBe("full");
  let tries = 0;
  for (const replica of host.led()) {
    const admit = replica.admit.bind(replica);
    replica.admit = (bytes) => {
      // Thrown from within, for a loop that never yields lets no timeout end the test.
      if (++tries > 100) throw new Error("The coordinator tries without a pause");
      return admit(bytes);
    };
  }
  await cluster.world.run(1_500);
  for (let n = 0; n < 5; n++) {
    expect(await writer.end("commit")).toMatchObject({ code: "storage_full" });
    await cluster.world.run(7);
  }
  tries = 0;
  await cluster.world.run(1_000);
  expect(tries).toBe(10);
  const { transactions_open, transactions_timed_out_total } = cluster.broker(1).metrics();
  expect([transactions_open, transactions_timed_out_total]).toEqual([1, 0]);
  store.disk.capacityBytes = Number.MAX_SAFE_INTEGER;
  await cluster.world.run(3_000);
  const described = await call(({ transactions }) => transactions.describe("a"));
  expect(described).toMatchObject({ status: "CompleteAbort" });
  expect(cluster.broker(1).metrics()).toMatchObject({
    transactions_open: 0,
    transactions_timed_out_total: 1,
  });
});

test("a partition that takes no marker does not stop atomic commits to others", async () => {
  const { call, topicId, fill } = await started();
  must(await call(({ atomic }) => atomic.commit(commitTo(0, 1, 2))));
  fill((logId) => logId === `${topicId}/2`);
  expect(await call(({ atomic }) => atomic.commit(commitTo(0, 2)))).toMatchObject({ ok: false });
  expect(await call(({ atomic }) => atomic.commit(commitTo(0, 1)))).toMatchObject({ ok: true });
});

test("a batch with the sequence of an aborted one is not acknowledged as its duplicate", async () => {
  const { call, writer } = await started();
  must(await writer.send("aborted"));
  must(await writer.end("abort"));
  // As kafkajs does after a send whose answer was lost: the same epoch, and the sequence taken back.
  const again = new Writer(call, { transactionalId: "a", version: 1 });
  again.producer = writer.producer;
  expect(await again.send("new")).toMatchObject({ code: "out_of_order_sequence_number" });
});

test("a member's late heartbeat does not take the offset out of its transaction", async () => {
  const { cluster, call, topicId, writer } = await started();
  const member = { groupId: "g", memberId: "m", clientId: "", clientHost: "", topics: [topic] };
  const unsaid = { instanceId: null, rackId: null, pattern: null, assignor: null, owned: [] };
  const words = { ...member, ...unsaid, rebalanceTimeoutMs: 60_000, sessionTimeoutMs: -1 };
  const poll = (memberEpoch: number, offsets: number[]) => {
    const done = offsets.map((offset) => ({ ...commitOf("g", offset).topics[0], topicId }));
    const request = { kind: "poll", ...words, memberEpoch, done } as const;
    return call(({ groups }) => groups.ask(request, { where: "anywhere" }));
  };
  const { memberEpoch } = must(await poll(0, []));
  must(await writer.commitOffset("g", 10));
  must(await poll(memberEpoch, [7]));
  must(await writer.end("commit"));
  await cluster.world.run(100);
  expect(await call((broker) => fetchOffset(broker, "g"))).toMatchObject({ offset: 10 });
});

test("the metadata of pending offsets takes room, though as much is stored already", () => {
  const topics = { named: () => ({ topicId: id(1), partitions: 1 }) } as unknown as Topics;
  const trial = new Trial(groupMachine({ topics, settings: { stateBytesMax: 10_000 } }));
  const commit = { kind: "commitOffsets", ...commitOf("g", 1) } as const;
  commit.topics[0].partitions[0].metadata = "x".repeat(4_000);
  trial.ask(commit);
  const answers = [1, 2].map((producerId) => {
    const transaction = { producerId, producerEpoch: 0, serial: 1, version: 2 };
    return trial.ask({ ...commit, transaction }).answer;
  });
  expect(answers).toMatchObject([{ ok: true }, { code: "coordinator_not_available" }]);
});

test("an open record at offset 0 is hidden, and so is each that is aborted later (redpanda 3036, kop 1283)", async () => {
  const { writer, read } = await started();
  for (let n = 0; n < 3; n++) {
    must(await writer.send("aborted"));
    expect(await read()).toEqual([]);
    must(await writer.end("abort"));
  }
  expect(await read()).toEqual([]);
});

test("a producer that crashes again and again aborts no more than its own (redpanda 3232, pinot 12318)", async () => {
  const { writer, read } = await started();
  for (let n = 0; n < 10; n++) {
    must(await writer.send("lost"));
    must(await writer.init());
  }
  must(await writer.send("kept"));
  must(await writer.end("commit"));
  expect(await read()).toEqual(["kept"]);
});

test("the offset of a producer that never comes back becomes stable (redpanda 6423)", async () => {
  const { cluster, call, writer } = await started();
  must(await writer.commitOffset("g", 1));
  cluster.node(1).crash();
  await cluster.until(cluster.node(1).start());
  await cluster.world.run(62_000);
  const { offset, isUnstable } = must(await call((broker) => fetchOffset(broker, "g")));
  expect([offset, isUnstable]).toEqual([-1, undefined]);
});

test.each(["answers", "is busy"])(
  "nobody writes into another's transaction under an id of their own, whose coordinator %s",
  async (coordinator) => {
    const { call, writer, read, fill, topicId } = await started();
    must(await writer.send("first"));
    const stranger = new Writer(call, { transactionalId: "b", version: 2 });
    must(await stranger.init());
    must(await stranger.send("own", [2]));
    if (coordinator === "is busy") fill((logId) => logId === `${topicId}/2`);
    must(await stranger.end("abort"));
    stranger.producer = writer.producer;
    stranger.prepare("takes sequence 0");
    expect(await stranger.send("forged")).toMatchObject({ ok: false });
    must(await writer.send("second"));
    must(await writer.end("commit"));
    expect(await read()).toEqual(["first", "second"]);
  },
);

test("a plain batch with its id and a high epoch does not fence a transactional producer", async () => {
  const { cluster, writer, read } = await started();
  const producer = { id: writer.producer.producerId, epoch: 30_000, baseSequence: 0 };
  // Before the partition knows the producer, and after.
  for (const value of ["first", "second"]) {
    const appends = [{ topic, partition: 0, batch: batchOf({ values: ["forged"], producer }) }];
    const forged = { appends, acks: "all", timeoutMs: 3_000, trusted: true } as const;
    await cluster.until(cluster.broker(1).records.produce(forged));
    must(await writer.send(value));
    must(await writer.end("commit"));
    await read();
  }
  expect(await read()).toEqual(["forged", "first", "second"]);
});

test("large transactions leave room for the offsets of small ones", () => {
  const topics = { named: () => ({ topicId: id(1), partitions: 1_000 }) } as unknown as Topics;
  const trial = new Trial(groupMachine({ topics, settings: { pendingOffsetsMax: 800 } }));
  const commit = (producerId: number, length: number, groupId = `g${producerId}`) => {
    const request = { kind: "commitOffsets", ...commitOf(groupId, 1) } as const;
    const [one] = request.topics[0].partitions;
    request.topics[0].partitions = Array.from({ length }, (_, partition) => ({
      ...one,
      partition,
    }));
    const transaction = { producerId, producerEpoch: 0, serial: 1, version: 2 };
    const answer = trial.ask({ ...request, transaction }).answer!;
    return answer.ok ? "ok" : answer.code;
  };
  expect(commit(1, 800)).toBe("policy_violation");
  expect([commit(1, 200), commit(2, 200), commit(1, 200)]).toEqual(["ok", "ok", "ok"]);
  expect(commit(1, 1, "another")).toBe("policy_violation");
  expect(commit(3, 200)).toBe("coordinator_not_available");
  for (const producerId of [4, 5, 6, 7]) expect(commit(producerId, 100)).toBe("ok");
  expect(commit(8, 1)).toBe("coordinator_not_available");
});

test("metrics tell of a transaction that holds readers up, also after a restart, and of its end", async () => {
  const { cluster, call, writer } = await started();
  must(await writer.send("open"));
  cluster.node(1).crash();
  await cluster.until(cluster.node(1).start());
  await cluster.world.run(30_000);
  const during = cluster.broker(1).metrics();
  expect(during["transactions_open"]).toBe(1);
  expect(during["transactions_oldest_open_seconds"]).toBeWithin(30, 40);
  await cluster.world.run(32_000);
  must(await call(({ atomic }) => atomic.commit(commitTo(0, 1))));
  await cluster.world.run(100);
  expect(cluster.broker(1).metrics()).toMatchObject({
    transactions_open: 0,
    transactions_oldest_open_seconds: 0,
    transactions_committed_total: 1,
    transactions_aborted_total: 1,
    transactions_timed_out_total: 1,
  });
});
