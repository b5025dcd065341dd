// Everybody who goes by a log's markers, over one in which a batch stands for lost entries.

import { expect, test } from "bun:test";

import { PartitionCopy, type CopyParts } from "../../src/backup/partition-copy.ts";
import type { CutTopic } from "../../src/backup/protocol.ts";
import { visibleBatches } from "../../src/broker/visible-batches.ts";
import { joinBytes } from "../../src/bytes/join.ts";
import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { logStartDraft } from "../../src/consensus/payload.ts";
import { granted, refusalOf, refuse } from "../../src/errors.ts";
import { entriesOf, type Block } from "../../src/journal/block.ts";
import { cleanPass, type CleanJob, type SealedLog } from "../../src/journal/cleaning/clean-pass.ts";
import { neverCleaned } from "../../src/journal/cleaning/cleaned.ts";
import { entryKinds, type LogEntry } from "../../src/journal/journal.ts";
import { emptyEntry } from "../../src/journal/lost-entries.ts";
import {
  CommittedReader,
  type CommittedReaderParts,
} from "../../src/partition/committed-reader.ts";
import { encodeCommand } from "../../src/partition/entry-meta.ts";
import { markerEntries } from "../../src/partition/lost-markers.ts";
import { PartitionState } from "../../src/partition/partition-state.ts";
import { noSerial, type TransactionMarker } from "../../src/partition/transaction-rules.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import { baseOffsetAt, stampBatch, splitBatches } from "../../src/records/batch-layout.ts";
import {
  isControlAt,
  isTransactionData,
  type MarkerType,
} from "../../src/records/control-batch.ts";
import { inDoubt, otherProducers, staysOpen, type Outcomes } from "../../src/records/loss-batch.ts";
import { valuesIn } from "../broker/batches.ts";
import { transactionalBatch } from "./writer.ts";

const producer = { producerId: 7, producerEpoch: 0 };
const placeAt = (at: number) => ({
  index: logIndex(at + 1),
  term: term(1),
  baseOffset: offset(at),
  time: 1,
});
const emptyAt = (at: number, outcomes: Outcomes | null = null) =>
  emptyEntry({ ...placeAt(at), offsetCount: 1 }, outcomes);

function dataAt(at: number, value: string, producerEpoch = 0): LogEntry {
  const bytes = transactionalBatch(value, { ...producer, producerEpoch }, at);
  stampBatch(bytes, 0, { baseOffset: at, leaderEpoch: 1 });
  return { ...emptyAt(at), batch: privateSlice(bytes) };
}

const markerAt = (at: number, type: MarkerType, more: Partial<TransactionMarker> = {}) =>
  markerEntries([{ ...producer, coordinatorEpoch: 0, serial: at, type, ...more }], placeAt(at))[0];

/** "before", an offset without a record, "behind", a marker. */
function logWith(outcomes: Outcomes | null, type: MarkerType): LogEntry[] {
  return [dataAt(0, "before"), emptyAt(1, outcomes), dataAt(2, "behind"), markerAt(3, type)];
}

const batchesOf = (log: readonly LogEntry[]) =>
  log.flatMap(({ batch }) => splitBatches(batch!.bytes));
const valuesOf = (batches: readonly Uint8Array[]) =>
  batches.filter((batch) => !isControlAt(batch, 0)).flatMap(valuesIn);

function stateOf(log: readonly LogEntry[]): PartitionState {
  const state = new PartitionState();
  for (const entry of log) state.apply(entry);
  return state;
}

/** Of each batch with records. */
const fatesIn = ({ aborted, doubts, producers }: PartitionState, log: readonly LogEntry[]) =>
  batchesOf(log)
    .filter(isTransactionData)
    .map((batch) => {
      if (baseOffsetAt(batch, 0) >= (producers.firstOpenOffset ?? Infinity)) return "open";
      if (doubts.of(batch) !== null) return "in doubt";
      return aborted.of(batch) === null ? "committed" : "aborted";
    });

async function committedRead(
  log: readonly LogEntry[],
  aborts: "kept" | "forgotten",
  state = stateOf(log),
) {
  if (aborts === "forgotten") state.aborted.forgetBefore(Infinity);
  const replica = { appliedIndex: 4, commitIndex: 4, highWatermark: 4, logStart: { offset: 0 } };
  const fetch = ({ offset: at }: { offset: number }) => ({
    ok: true,
    batches: batchesOf(log).slice(at, at + 1),
    release() {},
  });
  const parts = {
    replica: { ...replica, role: { term: 1 } },
    state,
    reader: { fetch },
  } as unknown as CommittedReaderParts;
  const values: string[] = [];
  for (const { baseOffset } of log) {
    const page = await new CommittedReader(parts).fetch({ offset: baseOffset, maxBytes: 1 });
    values.push(...valuesOf(visibleBatches(granted(page))));
  }
  return values;
}

function compacted(log: readonly LogEntry[]): string[] {
  const blocks: Block[] = [];
  const sealed: SealedLog = {
    firstJob: 1,
    read: ({ endIndex }) => ({ entries: [...log], nextIndex: endIndex, damage: null }),
    replace: (written) => (blocks.push(...written), []),
    spans: () => [],
    keep: () => false,
  };
  const job: CleanJob = {
    log: 1,
    logId: "t/0",
    start: { index: 1, offset: 0 },
    cleaned: neverCleaned,
    endIndex: 5,
    markersEndIndex: 5,
    expiredOffset: 0,
    keys: { bytesMax: 1 << 16, seed: 1 },
    fileBytes: 1 << 20,
  };
  Array.from(cleanPass(sealed, job));
  return valuesOf(batchesOf(blocks.flatMap((block) => [...entriesOf(block)])));
}

/** Of a log that is not stable at the cut. */
async function backedUp(log: readonly LogEntry[]): Promise<string[]> {
  const saved: Uint8Array[] = [];
  const page = () => ({ batches: joinBytes(batchesOf(log)), aborted: [] });
  const parts = {
    cluster: { ask: (verb: string) => (verb === "read" ? page() : { sample: null }) },
    archive: { addObject: (_: unknown, bytes: Uint8Array) => saved.push(...splitBatches(bytes)) },
    objectBytes: 1 << 20,
    nameFor: String,
    onBytes() {},
  } as unknown as CopyParts;
  const cut = { tombstoneMs: null, partitions: [{ start: 0, stable: 0, end: 4 }] };
  await new PartitionCopy(parts, cut as unknown as CutTopic, 0).save(undefined);
  return valuesOf(saved);
}

test.each([
  ["the state", (log: LogEntry[]) => committedRead(log, "kept")],
  ["a read of forgotten aborts", (log: LogEntry[]) => committedRead(log, "forgotten")],
  ["compaction", compacted],
  ["a backup", backedUp],
])("a transaction ends as a loss batch says, and not at a jump of offsets: %s", async (_, read) => {
  const cases: [row: [number, number] | null, MarkerType, string[]][] = [
    [null, "commit", ["before", "behind"]],
    [[7, 1], "commit", ["behind"]],
    [[7, 0], "commit", ["behind"]],
    [[otherProducers, 1], "commit", ["behind"]],
    [[8, 1], "abort", ["before"]],
    [[7, staysOpen], "commit", ["before", "behind"]],
    [[7, staysOpen], "abort", []],
  ];
  for (const [row, type, wanted] of cases) {
    const values = await read(logWith(row && new Map([row]), type));
    expect({ row, type, values }).toEqual({ row, type, values: wanted });
  }
});

const failure = (read: Promise<unknown>) => read.catch(refusalOf).then(JSON.stringify);

test("nobody passes over or removes a transaction that a loss batch has in doubt", async () => {
  const log = logWith(new Map([[otherProducers, inDoubt]]), "commit");
  const told = /"storage_damaged".*whether offset 0/;
  const sentAhead = stateOf([
    dataAt(0, "before"),
    markerAt(1, "commit"),
    dataAt(2, "x"),
    markerAt(3, "abort"),
  ]);
  expect(await failure(committedRead(log, "kept"))).toMatch(told);
  expect(await failure(committedRead(log, "forgotten"))).toMatch(told);
  expect(await failure(committedRead(log, "forgotten", sentAhead))).toMatch(told);
  expect(await failure(backedUp(log))).toMatch(told);
  // Nothing is rewritten.
  expect(compacted(log)).toEqual([]);
});

const data = (...offsets: number[]) => offsets.map((at) => dataAt(at, "x"));

test.each<[string, LogEntry | "damage", number]>([
  ["its own batch", dataAt(3, "x"), 1],
  ["a loss that leaves it open", emptyAt(3, new Map([[7, staysOpen]])), 1],
  ["a marker", markerAt(3, "commit"), 4],
  ["a loss that ends one", emptyAt(3, new Map()), 4],
  ["the only voter's damage", "damage", 4],
])(
  "a doubt that only the log knows has one beginning, behind %s",
  async (_, third, firstOffset) => {
    const loss = emptyAt(9, new Map([[otherProducers, inDoubt]]));
    const log = [markerAt(0, "commit"), ...data(1, 2), third, ...data(4, 5, 6, 7, 8), loss];
    const fetch = ({ offset: at }: { offset: number }) => {
      const entry = log[at];
      if (entry !== "damage") return { ok: true, batches: batchesOf([entry]), release() {} };
      return refuse("storage_damaged", "", { members: { nextOffset: at + 1 } });
    };
    const replica = { highWatermark: 10, logStart: { offset: 0 }, members: { voters: [1] } };
    const state = stateOf([...data(8), markerAt(9, "abort")]);
    state.aborted.forgetBefore(Infinity);
    const parts = { replica, state, reader: { fetch, logStart: 0 } };
    const reader = new CommittedReader(parts as unknown as CommittedReaderParts);
    for (const at of [4, 5, 6, 7, 8])
      expect(await reader.doubtAt(7, at)).toMatchObject({ firstOffset, markerOffset: 9 });
  },
);

test("a ruling by the log ends a follower's doubt that began before the log's start", async () => {
  const loss = emptyAt(3, new Map([[otherProducers, inDoubt]]));
  const log = [dataAt(0, "deleted"), emptyAt(1), dataAt(2, "left"), loss];
  const fetch = ({ offset: at }: { offset: number }) => ({
    ok: true,
    batches: batchesOf([log[at]]),
    release() {},
  });
  const [leader, follower] = [stateOf([log[2], markerAt(3, "abort")]), stateOf(log)];
  leader.aborted.forgetBefore(Infinity);
  const replica = { highWatermark: 4, logStart: { offset: 1 } };
  const parts = { replica, state: leader, reader: { fetch, logStart: 1 } };
  const doubt = await new CommittedReader(parts as unknown as CommittedReaderParts).doubtAt(7, 2);
  if (doubt === null || "ok" in doubt) throw new Error("No doubt was found");
  const meta = encodeCommand({ kind: "settle", type: "commit", doubts: [doubt] });
  follower.apply({ ...emptyAt(4), offsetCount: 0, kind: entryKinds.command, meta });
  expect(fatesIn(follower, [log[2]])).toEqual(["committed"]);
});

test("whatever entries are lost, a state that has seen them passes on how each transaction ended", () => {
  const steps = ["data", "commit", "abort"] as const;
  const length = 6;
  for (let n = 0; n < steps.length ** length; n += 1) {
    const log = Array.from({ length }, (_, at) => {
      const step = steps[Math.floor(n / steps.length ** at) % steps.length];
      return step === "data" ? dataAt(at, "x") : markerAt(at, step);
    });
    const whole = stateOf(log);
    for (let from = 0; from < length; from += 1)
      for (let end = from + 1; end <= length; end += 1) {
        const loss = emptyEntry(
          { ...placeAt(from), offsetCount: end - from },
          whole.outcomesAt(from),
        );
        const left = log.toSpliced(from, end - from);
        const fates = fatesIn(stateOf(log.toSpliced(from, end - from, loss)), left);
        expect({ n, from, end, fates }).toEqual({ n, from, end, fates: fatesIn(whole, left) });
      }
  }
}, 60_000);

test("a state that has forgotten aborts behind a loss passes on no commit", () => {
  const log = [dataAt(0, "aborted"), markerAt(1, "abort")];
  const whole = stateOf(log);
  whole.aborted.forgetBefore(2);
  expect(fatesIn(stateOf([log[0], emptyAt(1, whole.outcomesAt(1))]), log)).toEqual(["in doubt"]);
});

const raised = { producerEpoch: 1 };
const goesOn = dataAt(2, "behind");

test.each<[string, "in doubt" | "committed", (LogEntry | number)[]]>([
  ["version 2 goes on and commits", "committed", [goesOn, markerAt(3, "commit", raised)]],
  [
    "it does so over two losses",
    "committed",
    [goesOn, 4, dataAt(4, "x"), markerAt(5, "commit", raised)],
  ],
  ["version 2 goes on and aborts", "in doubt", [goesOn, markerAt(3, "abort", raised)]],
  ["version 1 commits, perhaps its next one", "in doubt", [goesOn, markerAt(3, "commit")]],
  [
    "version 2 follows version 1",
    "in doubt",
    [goesOn, markerAt(3, "commit"), dataAt(4, "x"), markerAt(5, "commit", raised)],
  ],
  [
    "the next epoch writes and commits",
    "in doubt",
    [dataAt(2, "x", 1), markerAt(3, "commit", raised)],
  ],
  ["a commit comes without records", "in doubt", [markerAt(2, "commit", raised)]],
  [
    "an accepted loss commits",
    "in doubt",
    [goesOn, markerAt(3, "commit", { ...raised, serial: noSerial })],
  ],
])("a replay passes over a loss, and %s: what was open is %s", (_, fate, behind) => {
  const before = [dataAt(0, "before")];
  const state = stateOf(before);
  for (const step of [2, ...behind])
    if (typeof step === "number") state.passOver(step);
    else state.apply(step);
  expect(fatesIn(state, before)).toEqual([fate]);
});

test("a page ends before a producer's second abort if the first has no marker", async () => {
  const log = logWith(new Map([[7, 1]]), "abort");
  const replica = { appliedIndex: 4, commitIndex: 4, highWatermark: 4, logStart: { offset: 0 } };
  const fetch = (from: { offset: number }) => ({
    ok: true,
    batches: batchesOf(log).slice(from.offset),
  });
  const parts = { replica, state: stateOf(log), reader: { fetch } };
  const reader = new CommittedReader(parts as unknown as CommittedReaderParts);
  for (const from of [0, 2]) {
    const { batches, aborted } = granted(await reader.fetch({ offset: from, maxBytes: 1 << 20 }));
    expect(batches.map((batch) => baseOffsetAt(batch, 0))).toEqual([from, from + 1]);
    expect(aborted).toMatchObject([{ firstOffset: from }]);
  }
});

test.each(["a recovery", "a settlement", "a settlement behind an expired one"])(
  "a reader forgets the markers that it has seen ahead at %s",
  async (event) => {
    let log = [dataAt(1, "a"), markerAt(2, "abort")];
    const state = stateOf(log);
    state.aborted.forgetBefore(Infinity);
    const apply = (kind: LogEntry["kind"], meta: LogEntry["meta"]) =>
      state.apply({ ...emptyAt(3), offsetCount: 0, kind, meta });
    const settle = (firstOffset: number, markerOffset: number) => {
      const doubts = [{ producerId: 7, firstOffset, markerOffset }];
      apply(entryKinds.command, encodeCommand({ kind: "settle", type: "commit", doubts }));
    };
    const start = { index: logIndex(2), offset: offset(1), prevTerm: term(1) };
    const role = { term: 1 };
    const replica = { appliedIndex: 3, commitIndex: 3, highWatermark: 3, logStart: start, role };
    const fetch = ({ offset: at }: { offset: number }) => ({
      ok: true,
      batches: batchesOf([log[at - 1]]),
      release() {},
    });
    const parts = { replica, state, reader: { fetch } } as unknown as CommittedReaderParts;
    const reader = new CommittedReader(parts);
    const read = async () =>
      valuesOf(visibleBatches(granted(await reader.fetch({ offset: 1, maxBytes: 1 }))));
    settle(0, 0);
    expect(await read()).toEqual([]);
    if (event.includes("expired")) apply(entryKinds.logStart, logStartDraft(start, offset(3)).meta);
    if (event === "a recovery") {
      log = [log[0], markerAt(2, "commit")];
      role.term += 1;
    } else {
      log = [log[0], emptyAt(2, new Map([[7, inDoubt]]))];
      settle(1, 2);
    }
    expect(await read()).toEqual(["a"]);
  },
);

test("a read goes on behind a page that compaction has removed during the search for its markers", async () => {
  let log = [dataAt(0, "replaced"), dataAt(1, "stays"), markerAt(2, "commit")];
  const state = stateOf(log);
  state.aborted.mayLackBefore(3);
  const [logStart, role] = [{ offset: 0 }, { term: 1 }];
  const replica = { appliedIndex: 3, commitIndex: 3, highWatermark: 3, logStart, role };
  const fetch = (from: { offset: number }, end = 3) => {
    if (from.offset === 2) log = log.filter(({ baseOffset }) => baseOffset > 0);
    const left = log.filter(({ baseOffset }) => baseOffset >= from.offset && baseOffset < end);
    return { ok: true, batches: batchesOf(left.slice(0, 1)), release() {} };
  };
  const parts = { replica, state, reader: { fetch } } as unknown as CommittedReaderParts;
  const read = await new CommittedReader(parts).fetch({ offset: 0, maxBytes: 1 });
  expect(valuesOf(visibleBatches(granted(read)))).toEqual(["stays"]);
});
