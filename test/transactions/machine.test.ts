// The coordinator's rules, without a log or a partition.

import { describe, expect, test } from "bun:test";
import { fenceIdOf } from "../../src/jobs/fence.ts";
import { transactionMachine, type Transactions } from "../../src/transactions/machine.ts";
import type { Producer, TransactionVersion } from "../../src/transactions/requests.ts";
import type { TransactionSettings } from "../../src/transactions/settings.ts";
import type { Status, TransactionState } from "../../src/transactions/transaction-record.ts";
import { completed, end, init, timedOut } from "../../src/transactions/transitions.ts";
import { id } from "../cluster/states.ts";
import { Trial } from "../coordinator/trial.ts";

const transactionalId = "pay";
const of = (...partitions: number[]) => [{ topic: "t", topicId: id(1), partitions }];
const epoch = (producerEpoch: number): Producer => ({ producerId: 7, producerEpoch });
const at = { time: 0, newProducerId: () => 8 };

function stateIn(status: Status, producerEpoch = 5): TransactionState {
  const previous = {
    previousProducerId: 7,
    previousEpoch: producerEpoch - 1,
    fenceEpoch: 0,
    bodyHash: "",
    receipts: "",
    nextProducerId: -1,
  };
  const times = { timeoutMs: 1, startTime: 0, updateTime: 0 };
  return {
    ...epoch(producerEpoch),
    ...previous,
    ...times,
    status,
    topics: [],
    version: 2,
    serial: 1,
  };
}

describe("end", () => {
  const [fenced, invalid] = ["producer_fenced", "invalid_txn_state"];
  // In epoch 5: abort of epoch 4, abort of 5, commit of 4, commit of 5.
  test.each<[TransactionVersion, Status, string[]]>([
    [1, "Empty", [fenced, invalid, fenced, invalid]],
    [1, "Ongoing", [fenced, "PrepareAbort 5", fenced, "PrepareCommit 5"]],
    [1, "CompleteAbort", [fenced, "ok", fenced, invalid]],
    [1, "CompleteCommit", [fenced, invalid, fenced, "ok"]],
    [2, "Empty", [fenced, "CompleteAbort 6", fenced, invalid]],
    [2, "Ongoing", [fenced, "PrepareAbort 6", fenced, "PrepareCommit 6"]],
    [2, "CompleteAbort", ["ok", "CompleteAbort 6", fenced, invalid]],
    [2, "CompleteCommit", [invalid, "CompleteAbort 6", "ok", invalid]],
  ])("of version %d in %s", (version, status, wanted) => {
    const found = (["abort", "commit"] as const).flatMap((outcome) =>
      [4, 5].map((n) => {
        const request = { kind: "end", transactionalId, ...epoch(n), outcome, version } as const;
        const { state, answer } = end(stateIn(status), request, at);
        if (state !== undefined) return `${state.status} ${state.producerEpoch}`;
        return answer === "later" ? answer : answer.ok ? "ok" : answer.code;
      }),
    );
    expect(found).toEqual(wanted);
  });
});

test("a new producer id takes over when the epochs are used up, and the old one's repeat hears of it", () => {
  const [last, next] = [epoch(32_766), { producerId: 8, producerEpoch: 0 }];
  const commit = { kind: "end", transactionalId, ...last, outcome: "commit", version: 2 } as const;
  const ended = end(stateIn("Ongoing", 32_766), commit, at);
  expect(ended).toMatchObject({ state: epoch(32_767), answer: next });
  expect(end(completed(ended.state!), commit, at).answer).toMatchObject(next);
  const again = { kind: "init", transactionalId, timeoutMs: 1, current: last } as const;
  expect(init(stateIn("Empty", 32_766), again, at)).toMatchObject({ state: next, answer: next });
  // KAFKA-19367: the abort and the new instance each raise the epoch.
  const anew = { ...again, current: null };
  const aborted = completed(init(stateIn("Ongoing", 32_766), anew, at).state!);
  expect(init(aborted, anew, at).answer).toMatchObject({ producerId: 8, producerEpoch: 1 });
  expect(completed(timedOut(stateIn("Ongoing", 32_766), at))).toMatchObject(next);
});

/** With the id in epoch 0, and a transaction open in two partitions. */
class OpenTrial extends Trial<Transactions> {
  constructor(settings: Partial<TransactionSettings> = {}) {
    super(transactionMachine({ newProducerId: () => 7, settings }));
    this.init();
    this.add(0, [0, 1]);
  }

  get state() {
    return this.states.get(transactionalId);
  }
  init(current: Producer | null = null, more = {}) {
    return this.ask({ kind: "init", transactionalId, timeoutMs: 10_000, current, ...more });
  }
  add(n: number, partitions: number[], more = {}) {
    const request = { transactionalId, ...epoch(n), topics: of(...partitions), verifyOnly: false };
    return this.ask({ kind: "addPartitions", version: 2, ...request, ...more });
  }
  end(n: number, outcome: "commit" | "abort", more = {}) {
    return this.ask({ kind: "end", transactionalId, ...epoch(n), outcome, version: 2, ...more });
  }
  hold(token: string, more = {}) {
    return this.ask({ kind: "holdCommits", transactionalId: "", token, releases: false, ...more })
      .answer;
  }
  written(left = of().slice(1), serial = this.state!.serial) {
    this.ask({ kind: "markersWritten", transactionalId, serial, left });
  }
}

test("markers are sent until each partition has one, by a new leader all again", () => {
  const trial = new OpenTrial();
  trial.end(0, "commit");
  trial.written(of(1));
  trial.pass(100);
  trial.moveLeader();
  trial.pass(0);
  expect(trial.tasks).toMatchObject(
    [of(0, 1), of(1), of(0, 1)].map((topics) => ({ type: "commit", ...epoch(1), topics })),
  );
  trial.written([], trial.state!.serial - 1);
  expect(trial.state?.status).toBe("PrepareCommit");
  trial.written();
  expect(trial.state).toMatchObject({ status: "CompleteCommit", topics: [] });
});

test("a hold parks commits until its release, and the next one waits as long", () => {
  const trial = new OpenTrial();
  const held = trial.hold("a");
  const ended = trial.end(0, "commit");
  trial.pass(500);
  expect([trial.state?.status, trial.hold("b")]).toMatchObject([
    "Ongoing",
    { code: "concurrent_transactions" },
  ]);
  expect(trial.hold("a", { releases: true })).toEqual(held);
  expect([ended.answer, trial.hold("b")]).toMatchObject([{ ok: true }, { ok: false }]);
  trial.pass(500);
  expect(trial.hold("b")).toMatchObject({ committing: 1 });
});

test.each<[string, (trial: OpenTrial) => void]>([
  ["its time", (trial) => trial.pass(10_000)],
  ["its leader", (trial) => trial.moveLeader()],
])("a hold ends with %s, and its holder hears of that", (_, happen) => {
  const trial = new OpenTrial();
  trial.hold("a");
  happen(trial);
  expect(trial.hold("a", { releases: true })).toMatchObject({ since: null });
});

test("the next transaction waits for the markers, a second at most", () => {
  const trial = new OpenTrial();
  const { serial } = trial.state!;
  const [ended, early] = [trial.end(0, "commit", { awaitMarkers: true }), trial.add(1, [0])];
  trial.pass(1_000);
  expect([ended.answer, early.answer]).toMatchObject([
    { ok: true, isComplete: false },
    { code: "concurrent_transactions" },
  ]);
  const [again, next] = [trial.end(0, "commit"), trial.add(1, [2])];
  trial.written();
  expect([again.answer, next.answer]).toMatchObject([{ isComplete: true }, { ok: true }]);
  expect(trial.state).toMatchObject({ status: "Ongoing", topics: of(2) });
  expect(trial.state!.serial).toBeGreaterThan(serial);
});

test("a new instance aborts what is open, and the old one learns no epoch", () => {
  const trial = new OpenTrial();
  const next = trial.init();
  expect(trial.tasks).toMatchObject([{ type: "abort", ...epoch(1) }]);
  trial.pass(1_000);
  expect(next.answer).toMatchObject({ code: "concurrent_transactions" });
  trial.written();
  for (const { answer } of [trial.end(0, "abort"), trial.init(epoch(0)), trial.add(0, [0])])
    expect(answer).toMatchObject({ code: "producer_fenced" });
  expect(trial.init().answer).toMatchObject(epoch(2));
});

test("a producer that recovers gets one new epoch, however often it asks", () => {
  const trial = new OpenTrial();
  const first = trial.init(epoch(0));
  trial.written();
  expect([first.answer, trial.init(epoch(0)).answer]).toMatchObject([epoch(1), epoch(1)]);
});

test("a timeout counts from the beginning, whoever leads; the producer cannot commit, and may go on", () => {
  const trial = new OpenTrial();
  trial.pass(9_000);
  trial.add(0, [2]);
  trial.moveLeader();
  trial.pass(999);
  expect(trial.state?.status).toBe("Ongoing");
  trial.pass(1);
  trial.written();
  expect(trial.end(0, "commit").answer).toMatchObject({ code: "producer_fenced" });
  expect(trial.end(0, "abort").answer).toMatchObject(epoch(1));
});

test("the timeout of one transaction does not end the next", () => {
  const trial = new OpenTrial();
  trial.pass(9_000);
  trial.end(0, "commit");
  trial.written();
  trial.add(1, [0]);
  trial.pass(9_000);
  expect(trial.state?.status).toBe("Ongoing");
});

test("a verification adds nothing", () => {
  const trial = new OpenTrial();
  const verifyOnly = { verifyOnly: true };
  expect(trial.add(0, [1], verifyOnly).answer).toMatchObject({ serial: trial.state!.serial });
  expect(trial.add(0, [1, 2], verifyOnly).answer).toMatchObject({ code: "transaction_abortable" });
});

test("names, timeouts, ids, partitions and waiting requests are bounded", () => {
  const trial = new OpenTrial({ idsMax: 1, partitionsMax: 3, openPartitionsMax: 2, parkedMax: 1 });
  const asked = [
    trial.init(null, { transactionalId: "" }),
    trial.init(null, { transactionalId: "x".repeat(1_025) }),
    trial.init(null, { timeoutMs: 900_001 }),
    trial.init(null, { transactionalId: "other" }),
    trial.add(0, [2, 3]),
    trial.add(0, [2]),
    trial.init(),
    trial.init(),
  ];
  expect(asked.map(({ answer }) => answer?.ok === false && answer.code)).toEqual([
    "invalid_request",
    "invalid_request",
    "invalid_transaction_timeout",
    "coordinator_not_available",
    "policy_violation",
    "coordinator_not_available",
    false,
    "concurrent_transactions",
  ]);
});

test("an id at rest expires and makes room, one whose markers are missing does not", () => {
  const trial = new OpenTrial({ idsMax: 1, idExpirationMs: 20_000 });
  trial.pass(100_000);
  trial.written();
  trial.pass(40_000);
  expect(trial.add(1, [0]).answer).toMatchObject({ code: "invalid_producer_id_mapping" });
  expect(trial.init(null, { transactionalId: "other" }).answer).toMatchObject({ ok: true });
});

test.each([
  ["a", true],
  ["ā", false],
])("behind a long id with %s there is room: %p", (first, ok) => {
  const trial = new OpenTrial({ idsMax: 10 });
  trial.init(null, { transactionalId: first.padEnd(1_024, "x") });
  expect(trial.init(null, { transactionalId: "other" }).answer).toMatchObject({ ok });
});

test("a producer whose id has expired may repeat its recovery, until another instance comes", () => {
  const trial = new OpenTrial({ idExpirationMs: 20_000 });
  trial.pass(100_000);
  trial.written();
  trial.pass(40_000);
  const old = { producerId: 3, producerEpoch: 9 };
  expect(trial.init(old).answer).toMatchObject(epoch(0));
  expect(trial.init(old).answer).toMatchObject(epoch(0));
  trial.init();
  expect(trial.init(old).answer).toMatchObject({ code: "producer_fenced" });
});

test("the fence of a connector's task stays for a week, however soon other ids expire", () => {
  const trial = new OpenTrial({ idExpirationMs: 3_600_000, sweepIntervalMs: 3_600_000 });
  const ids = [fenceIdOf({ kind: "connector", name: "shop", task: 0 }), "other"];
  for (const one of ids) trial.ask({ kind: "raiseFence", transactionalId: one });
  const known = () =>
    ids.filter((one) => trial.ask({ kind: "describe", transactionalId: one }).answer?.ok);
  trial.pass(6 * 86_400_000);
  expect(known()).toEqual([ids[0]]);
  trial.pass(2 * 86_400_000);
  expect(known()).toEqual([]);
});
