// What one partition takes of transactions, and what its committed readers get.

import { expect, spyOn, test } from "bun:test";
import { BatchOrder } from "../../src/broker/batch-order.ts";
import { visibleBatches } from "../../src/broker/visible-batches.ts";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { refuse } from "../../src/errors.ts";
import { limits } from "../../src/limits.ts";
import { decodeDataMeta } from "../../src/partition/entry-meta.ts";
import { ProducerTable } from "../../src/partition/producers.ts";
import { Reader } from "../../src/partition/reader.ts";
import { noSerial, type TransactionMarker } from "../../src/partition/transaction-rules.ts";
import { logIndex } from "../../src/quantities.ts";
import { must } from "../broker/harness.ts";
import { recordsIn } from "../partition/batches.ts";
import { Bench } from "../partition/bench.ts";
import { transactionalBatch, type Answer } from "./writer.ts";

const seven = { producerId: 7, producerEpoch: 1 };
const codeOf = (answer: Answer): string => (answer.ok ? "ok" : answer.code);

class Log extends Bench {
  /** `serial` null: without a verification. */
  write(value: string, sequence: number, serial: number | null, more = {}): Promise<Answer> {
    const batch = privateSlice(transactionalBatch(value, { ...seven, ...more }, sequence));
    const verification = serial === null ? undefined : { serial, version: 1, ...more };
    return this.partition.append({ batch, acks: "all", verification });
  }

  end(type: TransactionMarker["type"], serial: number, more = {}): Promise<Answer> {
    return this.partition.endTransaction({ ...seven, type, serial, coordinatorEpoch: 3, ...more });
  }

  async codes(...asked: readonly Promise<Answer>[]): Promise<string[]> {
    return (await this.world.until(Promise.all(asked))).map(codeOf);
  }

  async fetch(offset = 0, maxBytes = 1 << 24) {
    return must(
      await this.world.until(Promise.resolve(this.partition.fetch({ offset, maxBytes }))),
    );
  }

  async committed(offset = 0, maxBytes?: number): Promise<string[]> {
    return recordsIn(visibleBatches(await this.fetch(offset, maxBytes)));
  }
}

async function ledLog(): Promise<Log> {
  const log = new Log();
  await log.codes(log.partition.warm());
  return log;
}

test("a committed read ends before the oldest open transaction, also within an entry, and after a restart", async () => {
  const log = await ledLog();
  const eight = { producerId: 8 };
  await log.codes(
    log.send({ values: ["plain"] }),
    log.write("a", 0, 1),
    log.write("x", 0, 1, eight),
    log.write("b", 1, null),
  );
  expect(await log.committed()).toEqual(["0:plain"]);
  await log.restart();
  expect(await log.committed()).toEqual(["0:plain"]);
  // Saves the state, from which the next start begins.
  await log.codes(log.partition.deleteRecords(1));
  await log.restart();
  expect(await log.committed(1)).toEqual([]);
  await log.codes(log.end("commit", 1));
  expect(await log.committed(1)).toEqual(["1:a"]);
  await log.codes(log.end("abort", 1, eight));
  await log.codes(log.partition.deleteRecords(2));
  await log.restart();
  expect(await log.committed(2)).toEqual(["3:b"]);
});

test("a batch without a verification names the transaction that is open, also behind a saved state", async () => {
  const log = await ledLog();
  const level = { level: 4, version: "" };
  log.host.levels.follow(level);
  await log.codes(log.send({ values: ["plain"] }), log.write("a", 0, 5), log.write("b", 1, null));
  await log.codes(log.partition.deleteRecords(1));
  await log.restart();
  log.host.levels.follow(level);
  await log.codes(log.partition.warm());
  await log.codes(log.write("c", 2, null));
  const { number: replica, lastIndex } = log.partition.replica;
  const range = { from: { index: lastIndex }, endIndex: logIndex(lastIndex + 1) };
  const reading = log.journal.read({ replica, ...range, maxBytes: 1, dataOnly: false });
  const [entry] = (await log.world.until(Promise.resolve(reading))).entries;
  expect(decodeDataMeta(entry).batchSerials).toEqual(new Map([[3, 5]]));
});

test("an abort is listed with its records or its marker, and not behind its marker", async () => {
  const log = await ledLog();
  await log.codes(
    log.write("a", 0, 1),
    log.write("b", 1, null),
    log.end("abort", 1),
    log.write("c", 2, 2),
    log.end("commit", 2),
  );
  const listed = [{ producerId: 7, firstOffset: 0, markerOffset: 2 }];
  expect((await log.fetch(1)).aborted).toEqual(listed);
  expect((await log.fetch(2)).aborted).toEqual(listed);
  expect((await log.fetch(3)).aborted).toEqual([]);
});

test("no batch opens a transaction without a verification, or behind its marker", async () => {
  const log = await ledLog();
  const again = "coordinator_not_available";
  expect(await log.codes(log.write("a", 0, null), log.write("b", 1, 1))).toEqual([again, again]);
  expect(await log.codes(log.end("abort", 1), log.write("late", 0, 1))).toEqual(["ok", again]);
  expect(log.partition.bounds()).toMatchObject({ highWatermark: 1, lastStableOffset: 1 });
});

test("a marker that comes again does not end the next transaction, nor counts before it is committed", async () => {
  const log = await ledLog();
  const first = [log.write("a", 0, 1), log.end("commit", 1), log.end("commit", 1)];
  expect(await log.codes(...first)).toEqual(["ok", "ok", "concurrent_transactions"]);
  expect(await log.codes(log.write("b", 1, 2), log.end("commit", 1))).toEqual(["ok", "ok"]);
  expect(await log.committed()).toEqual(["0:a"]);
});

test("what batches and an administrator's markers hear", async () => {
  const log = await ledLog();
  const rows = [
    [log.write("a", 1, 1, { version: 2 }), "out_of_order_sequence_number"],
    [log.write("a", 5, 1), "ok"],
    [
      log.send({ values: ["x"], producer: { id: 7, epoch: 1, baseSequence: 6 } }),
      "invalid_txn_state",
    ],
    [log.end("abort", 1, { producerEpoch: 2 }), "ok"],
    [log.write("b", 6, 2), "invalid_producer_epoch"],
    [log.write("b", 6, 2, { producerEpoch: 2 }), "out_of_order_sequence_number"],
    [log.write("b", 0, 2, { producerEpoch: 2 }), "ok"],
    [log.end("abort", noSerial), "invalid_producer_epoch"],
    [
      log.end("abort", noSerial, { producerEpoch: 2, coordinatorEpoch: 2 }),
      "transaction_coordinator_fenced",
    ],
    [log.end("abort", noSerial, { producerEpoch: 2 }), "ok"],
  ] as const;
  expect(await log.codes(...rows.map(([asked]) => asked))).toEqual(rows.map(([, code]) => code));
  expect(log.partition.bounds().lastStableOffset).toBe(4);
});

test("a producer with an open transaction is forgotten neither by age nor by number", () => {
  const table = new ProducerTable();
  const [batch, at] = [
    { ...seven, baseSequence: 0, recordCount: 1 },
    { baseOffset: 3, maxTimestamp: 0, time: 0 },
  ];
  table.apply({ ...batch, transactional: true }, at);
  for (let n = 0; n < limits.producersPerPartitionMax; n += 1)
    table.apply({ ...batch, producerId: 100 + n }, at);
  table.expire(48 * 3_600_000);
  expect(table.list()).toMatchObject([{ producerId: 7, transactionOffset: 3 }]);
});

test("aborts that memory has no room for are read from the log", async () => {
  const log = await ledLog();
  const asked = [log.write("long", 0, 1, { producerId: 8 })];
  for (let n = 0; n < 10_100; n += 1)
    asked.push(log.write(`${n}`, n, n), log.end(n === 5 ? "commit" : "abort", n));
  await log.codes(...asked, log.end("abort", 1, { producerId: 8 }));
  expect(await log.committed()).toEqual(["11:5"]);
  expect((await log.fetch()).aborted!.length).toBeLessThanOrEqual(5_000);
  expect([
    await log.committed(0, 1),
    await log.committed(9, 1),
    await log.committed(11, 1),
  ]).toEqual([[], [], ["11:5"]]);
});

test("behind forgotten aborts, a long transaction's marker is sought once, not for each page", async () => {
  const log = await ledLog();
  const [length, value] = [20, "x".repeat(limits.entryBytesMax / 2)];
  const types = ["commit", "abort", "commit"] as const;
  for (const [serial, type] of types.entries()) {
    for (let n = 0; n < length; n += 1)
      await log.codes(log.write(value, serial * length + n, serial));
    await log.codes(log.end(type, serial));
  }
  const eight = { producerId: 8 };
  const abort = (_: unknown, n: number) => [log.write("", n, n, eight), log.end("abort", n, eight)];
  await log.codes(...Array.from({ length: 10_001 }, abort).flat());
  using reads = spyOn(Reader.prototype, "fetch");
  // Three readers take turns, one in each transaction.
  for (let n = 0; n < length; n += 1)
    for (const [serial, type] of types.entries()) {
      const records = await log.committed(serial * (length + 1) + n, 1);
      expect(records.length).toBe(type === "commit" ? 1 : 0);
    }
  expect(reads.mock.calls.length).toBeLessThan(5 * length * types.length);
}, 60_000);

test("a reused sequence is refused for good, though the door once refused an earlier batch", async () => {
  const log = await ledLog();
  const [order, connection] = [new BatchOrder(log.world), {}];
  const begin = (sequence: number) =>
    order.begin(connection, { topic: "t", partition: 0 }, transactionalBatch("", seven, sequence))!;
  order.end(begin(0), refuse("not_leader_or_follower", "Another node leads"));
  await log.codes(log.write("a", 0, 1), log.write("b", 1, 1), log.end("abort", 1));
  const told = order.end(begin(1), await log.world.until(log.write("new", 1, 2)));
  expect(told).toMatchObject({ code: "out_of_order_sequence_number" });
});
