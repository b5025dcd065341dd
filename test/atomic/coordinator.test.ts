// What the coordinator remembers of atomic commits, and for how long.

import { describe, expect, test } from "bun:test";
import { limits } from "../../src/limits.ts";
import { noUuid } from "../../src/schema/field.ts";
import { internalPrefix } from "../../src/transactions/internal-ids.ts";
import { transactionMachine, type Transactions } from "../../src/transactions/machine.ts";
import { Trial } from "../coordinator/trial.ts";

class Commits extends Trial<Transactions> {
  constructor() {
    let producerId = 0;
    const settings = { idsMax: 1, internalIdsKept: 2, keysMax: 4 };
    super(transactionMachine({ newProducerId: () => ++producerId, settings }));
  }

  get keys(): string {
    return Array.from(this.states.keys(), (id) => id.slice(internalPrefix.length))
      .sort()
      .join(" ");
  }

  tryBegin(key: string, bodyHash = "h") {
    const rest = { topics: [], timeoutMs: 900_000, fenceEpoch: null, bodyHash };
    return this.ask({ kind: "begin", transactionalId: internalPrefix + key, ...rest }).answer;
  }

  begin(key: string, bodyHash?: string) {
    const transactionalId = internalPrefix + key;
    this.tryBegin(key, bodyHash);
    const { producerId, producerEpoch, serial } = this.states.get(transactionalId)!;
    return { transactionalId, producerId, producerEpoch, serial, version: 2 } as const;
  }

  commit(key: string, receipts = "r") {
    const open = this.begin(key, receipts && "h");
    this.ask({ kind: "end", ...open, outcome: "commit", receipts });
    this.ask({ kind: "markersWritten", ...open, left: [] });
    this.pass(1);
    return open;
  }

  raise(): number {
    this.ask({ kind: "raiseFence", transactionalId: "job" });
    return this.states.get("job")!.fenceEpoch;
  }
}

test("the oldest keys make room, also under a new leader, but never an open one", () => {
  const trial = new Commits();
  trial.begin("open");
  for (const key of "dcb") trial.commit(key);
  trial.pass(limits.commitKeyAgeMsMin);
  trial.moveLeader();
  trial.commit("a", "long".repeat(200));
  expect(trial.keys).toBe("a b c open");
  trial.commit("e");
  expect(trial.keys).toBe("a e open");
  trial.pass(limits.idempotencyKeyAgeMsMax + 700_000);
  expect(trial.keys).toBe("open");
});

test("no flood evicts a key within its promised time: new keys are refused instead", () => {
  const trial = new Commits();
  for (const key of "abcd") trial.commit(key);
  trial.moveLeader();
  const retryAfterMs = limits.commitKeyAgeMsMin - 4;
  expect(trial.tryBegin("e")).toMatchObject({ code: "too_many_idempotency_keys", retryAfterMs });
  for (const keyless of "vwxyz") trial.commit(keyless, "");
  expect(trial.keys).toBe("a b c d x y z");
  expect(trial.tryBegin("a")).toMatchObject({ receipts: "r" });
  trial.pass(retryAfterMs - 5);
  expect(trial.tryBegin("e")).toMatchObject({ receipts: "" });
  expect(trial.keys).toBe("b c d e y z");
});

test("keys share a producer id one after the other, never at once", () => {
  const trial = new Commits();
  expect([trial.commit("a"), trial.begin("b"), trial.begin("c")]).toMatchObject([
    { producerId: 1, producerEpoch: 0 },
    { producerId: 1, producerEpoch: 1 },
    { producerId: 3, producerEpoch: 0 },
  ]);
});

test("a Kafka client can neither commit half of an atomic commit nor take its id", () => {
  const trial = new Commits();
  const open = trial.begin("a");
  for (const request of [
    { kind: "end", outcome: "commit" },
    { kind: "init", timeoutMs: 1, current: null },
    { kind: "addPartitions", topics: [], verifyOnly: false },
  ] as const)
    expect(trial.ask({ ...open, ...request }).answer).toMatchObject({
      code: "transactional_id_authorization_failed",
    });
});

test("a fence has room beside keys, and its epochs rise even after it has expired", () => {
  const trial = new Commits();
  trial.commit("a");
  const [first, second] = [trial.raise(), trial.raise()];
  expect(second).toBeGreaterThan(first);
  trial.pass(8 * 24 * 3_600_000);
  expect(trial.keys).toBe("");
  expect(trial.raise()).toBeGreaterThan(second);
});

const stalled = () => Object.assign(new Commits(), { stampedTime: Date.UTC(2027, 0) });

describe("while the time of the log stands still", () => {
  test("keys age, and make room", () => {
    const trial = stalled();
    for (const key of "abcd") trial.commit(key);
    expect(trial.tryBegin("e")).toMatchObject({ code: "too_many_idempotency_keys" });
    trial.pass(limits.commitKeyAgeMsMin);
    expect(trial.tryBegin("e")).toMatchObject({ ok: true });
  });

  test("late news of an id's markers does not complete its next transaction", () => {
    const trial = stalled();
    const first = trial.commit("a", "");
    trial.moveLeader();
    trial.ask({ kind: "end", ...trial.begin("a"), outcome: "commit", receipts: "r" });
    trial.ask({ kind: "markersWritten", ...first, left: [] });
    expect(trial.states.get(first.transactionalId)?.status).toBe("PrepareCommit");
  });

  test("a backup sees a break in its hold, and commits have their share of the time", () => {
    const trial = stalled();
    const hold = () =>
      trial.ask({ kind: "holdCommits", transactionalId: "", token: "t", releases: false }).answer;
    const first = hold();
    trial.pass(20_000);
    const second = hold();
    expect(second?.ok).toBe(true);
    expect(second).not.toEqual(first);
    trial.pass(11_000);
    expect(hold()).toMatchObject({ code: "concurrent_transactions" });
  });

  test("a new partition does not put a transaction's timeout off", () => {
    const trial = stalled();
    const who = { transactionalId: "pay", producerId: 1, producerEpoch: 0, version: 2 } as const;
    trial.ask({ kind: "init", ...who, timeoutMs: 1_000, current: null });
    for (const partition of [0, 1]) {
      const topics = [{ topic: "t", topicId: noUuid, partitions: [partition] }];
      trial.ask({ kind: "addPartitions", ...who, topics, verifyOnly: false });
      trial.pass(600);
    }
    expect(trial.states.get("pay")?.status).toBe("PrepareAbort");
  });
});
