// Every short history of transactions in one partition, with every choice of lost entries, replayed by a sole voter.
//
// The oracle knows no rule. It groups the histories by what is left of them: a record that has committed in all of a group must be
// shown, and only one that was aborted in all may be passed over. What the partition's log cannot tell is in doubt, and reported.

import { expect, test } from "bun:test";

import { privateSlice } from "../../src/bytes/slab-pool.ts";
import { entryKinds, type LogEntry } from "../../src/journal/journal.ts";
import { emptyEntry } from "../../src/journal/lost-entries.ts";
import type { OutcomeAtLoss } from "../../src/partition/aborted-transactions.ts";
import { encodeCommand, encodeDataMeta } from "../../src/partition/entry-meta.ts";
import { markerEntries } from "../../src/partition/lost-markers.ts";
import { PartitionState } from "../../src/partition/partition-state.ts";
import { noSerial } from "../../src/partition/transaction-rules.ts";
import { logIndex, offset, term } from "../../src/quantities.ts";
import { stampBatch } from "../../src/records/batch-layout.ts";
import { endedAtLoss } from "../../src/records/loss-batch.ts";
import { transactionalBatch } from "./writer.ts";

/** "fence": a timeout or a new instance aborts. In version 2 every abort is like that. */
const actions = { 1: ["write", "commit", "abort", "fence"], 2: ["write", "commit", "abort"] };

interface Shape {
  /** Of the protocol, by producer id. */
  readonly versions: readonly (1 | 2)[];
  readonly length: number;
  /** In level 3 batches do not name their transactions. */
  readonly level: 3 | 4;
}

interface Step {
  readonly producerId: number;
  readonly action: string;
}

interface Written extends Step {
  readonly entry: LogEntry;
  /** All that the entry says. */
  readonly text: string;
}

type Fate = "committed" | "aborted" | "open" | "in doubt";

function* histories(shape: Shape, before: readonly Step[] = []): Generator<readonly Step[]> {
  yield before;
  if (before.length === shape.length) return;
  for (const [producerId, version] of shape.versions.entries())
    for (const action of before.length === 0 ? ["write"] : actions[version])
      yield* histories(shape, [...before, { producerId, action }]);
}

const placeAt = (at: number) => ({
  index: logIndex(at + 1),
  term: term(1),
  baseOffset: offset(at),
  offsetCount: 1,
  time: 1,
});

function logOf(history: readonly Step[], { versions, level }: Shape): Written[] {
  const producers = versions.map(() => ({ producerEpoch: 0, sequence: 0, serial: 1 }));
  return history.map(({ producerId, action }, at) => {
    const own = producers[producerId];
    if (action === "write") {
      const batch = transactionalBatch("x", { producerId, ...own }, own.sequence++);
      stampBatch(batch, 0, { baseOffset: at, leaderEpoch: 1 });
      const batchSerials = level === 4 ? new Map([[at, own.serial]]) : undefined;
      const meta = encodeDataMeta({ receipts: [], serials: [], batchSerials }, at);
      const entry = { ...emptyEntry(placeAt(at)), meta, batch: privateSlice(batch) };
      const text = `${producerId} writes ${own.producerEpoch}.${own.sequence} ${batchSerials?.get(at)}`;
      return { producerId, action, entry, text };
    }
    if (action === "fence" || versions[producerId] === 2)
      Object.assign(own, { producerEpoch: own.producerEpoch + 1, sequence: 0 });
    const type = action === "commit" ? "commit" : "abort";
    const [entry] = markerEntries([{ ...own, producerId, coordinatorEpoch: 0, type }], placeAt(at));
    const text = `${producerId} ${type}s ${own.producerEpoch} ${own.serial++}`;
    return { producerId, action, entry, text };
  });
}

function trueFate(log: readonly Written[], at: number): Fate {
  const { producerId } = log[at];
  const end = log.slice(at).find((one) => one.producerId === producerId && one.action !== "write");
  if (end === undefined) return "open";
  return end.action === "commit" ? "committed" : "aborted";
}

function fateIn(
  { producers, aborted, doubts }: PartitionState,
  { producerId, entry }: Written,
): Fate {
  if (doubts.of(entry.batch!.bytes) !== null) return "in doubt";
  if (aborted.of(entry.batch!.bytes) !== null) return "aborted";
  return entry.baseOffset >= (producers.open.get(producerId) ?? Infinity) ? "open" : "committed";
}

/** Null: the entry is lost. */
type Left = readonly (Written | null)[];

function replayed(left: Left, between: (state: PartitionState) => void = () => undefined) {
  const told: OutcomeAtLoss[] = [];
  const state = new PartitionState((outcome) => told.push(outcome));
  for (const [at, one] of left.entries()) {
    if (one === null) state.passOver(at + 1);
    else state.apply(one.entry);
    between(state);
  }
  return { state, told };
}

/** A replica that is added to the one with that state. */
function added(left: Left, voter: PartitionState): PartitionState {
  const state = new PartitionState();
  for (const [at, one] of left.entries())
    state.apply(one?.entry ?? emptyEntry(placeAt(at), voter.outcomesAt(at)));
  return state;
}

/** By what is left: the true fates of each record, in all histories that leave it. */
function remainsOf(shape: Shape) {
  const remains = new Map<string, { readonly left: Left; readonly fates: Set<Fate>[] }>();
  for (const history of histories(shape)) {
    const log = logOf(history, shape);
    for (let lost = 0; lost < 2 ** log.length; lost += 1) {
      const left = log.map((one, at) => ((lost >> at) & 1 ? null : one));
      const text = left.map((one) => one?.text ?? "lost").join(" | ");
      if (!remains.has(text)) remains.set(text, { left, fates: log.map(() => new Set()) });
      for (const [at, fates] of remains.get(text)!.fates.entries()) fates.add(trueFate(log, at));
    }
  }
  return remains;
}

function faultsOf(left: Left, truths: readonly Set<Fate>[], { level, versions }: Shape): string[] {
  const { state, told } = replayed(left);
  const restored = replayed(left, (one) => one.restore(one.snapshot())).state;
  const replica = added(left, state);
  return left.flatMap((one, at) => {
    if (one?.action !== "write") return [];
    const [fate, truth] = [fateIn(state, one), truths[at]];
    const isCommitted = truth.size === 1 && truth.has("committed");
    const report = told.findLast(
      ({ producerId, firstOffset, markerOffset }) =>
        producerId === one.producerId && firstOffset <= at && at <= markerOffset,
    );
    const isAborted = truth.size === 1 && truth.has("aborted");
    const faults = {
      "is shown": !isCommitted && [fate, fateIn(restored, one)].includes("committed"),
      "is hidden": level === 4 && isCommitted && fate !== "committed",
      "holds readers up": fate === "open" && (truth.size > 1 || !truth.has("open")),
      "is passed over": !isAborted && [fate, fateIn(restored, one)].includes("aborted"),
      // In version 1 the model takes a raised epoch for proof of an abort, but a new instance raises it behind a commit too.
      "is in doubt without need":
        level === 4 && versions[one.producerId] === 2 && isAborted && fate !== "aborted",
      "is misreported": (fate === "in doubt") !== (report?.isInDoubt === true),
      "differs behind a snapshot": fateIn(restored, one) !== fate,
      "differs on a new replica": fateIn(replica, one) !== fate,
    };
    return Object.entries(faults).flatMap(([fault, is]) => (is ? `offset ${at} ${fault}` : []));
  });
}

test.each<Shape>([
  { versions: [1], length: 5, level: 4 },
  { versions: [2], length: 5, level: 4 },
  { versions: [1, 1], length: 4, level: 4 },
  { versions: [1, 2], length: 4, level: 4 },
  { versions: [1], length: 5, level: 3 },
  { versions: [2], length: 5, level: 3 },
])(
  "a replay over damage shows what has provably committed, and nothing else: %j",
  (shape) => {
    const faults = [...remainsOf(shape)].flatMap(([text, { left, fates }]) =>
      faultsOf(left, fates, shape).map((fault) => `${text}: ${fault}`),
    );
    expect(faults.slice(0, 5)).toEqual([]);
  },
  60_000,
);

const logWith = (...all: string[]) =>
  logOf(
    all.map((action) => ({ producerId: 0, action })),
    { versions: [1], length: all.length, level: 4 },
  );

test("a lost abort that the voter has seen is final, also an administrator's before a commit", () => {
  const [write, lost, commit] = logWith("write", "write", "commit");
  const producer = { producerId: 0, producerEpoch: 0, coordinatorEpoch: 0 };
  const [entry] = markerEntries([{ ...producer, type: "abort", serial: noSerial }], placeAt(1));
  const { state } = replayed([write, { ...lost, entry }, commit]);
  expect(added([write, null], state).doubts.all).toEqual([]);
  expect(fateIn(added([write, null, commit], state), write)).toBe("aborted");
});

test("who follows the markers learns of a withdrawn abort from the state, also from a saved one", () => {
  const [write, , commit] = logWith("write", "write", "commit");
  const replica = added([write, null, commit], replayed([write, null]).state);
  const restored = new PartitionState();
  restored.restore(replica.snapshot());
  const loss = emptyEntry(placeAt(1), replayed([write, null]).state.outcomesAt(1)).batch!.bytes;
  const typeOf = (producerId: number, firstOffset: number) =>
    endedAtLoss(loss, [[producerId, firstOffset]], restored.settledDoubts)[0].type;
  expect([typeOf(0, 0), typeOf(0, 3)]).toEqual(["commit", "abort"]);
});

test("a settlement ends the doubts that it names, and no marker undoes it", () => {
  const [first, , second, , commit] = logWith("write", "commit", "write", "write", "commit");
  const { state } = replayed([first, null, second, null]);
  const meta = encodeCommand({ kind: "settle", type: "abort", doubts: state.doubts.all.slice(1) });
  state.apply({ ...emptyEntry({ ...placeAt(4), offsetCount: 0 }), kind: entryKinds.command, meta });
  state.apply(commit.entry);
  expect([fateIn(state, first), fateIn(state, second)]).toEqual(["in doubt", "aborted"]);
});

test.each([
  [0.9, "committed"],
  [1, "in doubt"],
] as const)(
  "after days of downtime a doubt waits an hour for its marker: a commit %d hours later",
  (hours, fate) => {
    const [write, , commit] = logWith("write", "write", "commit");
    const { state } = replayed([write, null]);
    const time = 72 * 3_600_000;
    state.apply(emptyEntry({ ...placeAt(2), offsetCount: 0, time }));
    state.restore(state.snapshot());
    state.apply({ ...commit.entry, time: time + hours * 3_600_000 });
    expect(fateIn(state, write)).toBe(fate);
  },
);

test("a settlement does not end an earlier transaction when its damage has grown over that one's marker", () => {
  const [first, marker, second] = logWith("write", "abort", "write", "commit");
  const { doubts } = replayed([first, marker, second, null]).state;
  const { state } = replayed([first, null, null, null]);
  const meta = encodeCommand({ kind: "settle", type: "commit", doubts: doubts.all });
  state.apply({ ...emptyEntry({ ...placeAt(4), offsetCount: 0 }), kind: entryKinds.command, meta });
  expect(fateIn(state, first)).toBe("in doubt");
});

test.each([
  ["commit", "committed"],
  ["abort", "aborted"],
] as const)("a transaction with two losses is one doubt, and has one %s", (type, fate) => {
  const [first, , second, , next] = logWith("write", "write", "write", "commit", "write", "commit");
  const left = [first, null, second, null, next, null];
  const { state: voter } = replayed(left);
  const doubt = voter.doubts.of(second.entry.batch!.bytes)!;
  const meta = encodeCommand({ kind: "settle", type, doubts: [doubt] });
  const command = {
    ...emptyEntry({ ...placeAt(6), offsetCount: 0 }),
    kind: entryKinds.command,
    meta,
  };
  for (const state of [voter, added(left, voter)]) {
    state.apply(command);
    expect([first, second, next].map((one) => fateIn(state, one))).toEqual([
      fate,
      fate,
      "in doubt",
    ]);
  }
});

test("replicas agree on two rulings, though one of them has joined the two doubts", () => {
  const [first, , second] = logWith("write", "write", "write", "commit");
  const states = [replayed([first, null, second, null]).state, new PartitionState()];
  const types = ["commit", "abort"] as const;
  for (const [n, type] of types.entries()) {
    const doubts = [{ producerId: 0, firstOffset: 2 * n, markerOffset: 2 * n + 1 }];
    const meta = encodeCommand({ kind: "settle", type, doubts });
    const place = { ...placeAt(4), offsetCount: 0 };
    for (const state of states)
      state.apply({ ...emptyEntry(place), kind: entryKinds.command, meta });
  }
  for (const state of states)
    expect([0, 2].map((at) => state.settledAt(0, at)?.type)).toEqual([...types]);
});

test("batches that name no transaction are two doubts around a loss", () => {
  const history = ["write", "commit", "write"].map((action) => ({ producerId: 0, action }));
  const [first, , second] = logOf(history, { versions: [1], length: 3, level: 3 });
  expect(replayed([first, null, second, null]).state.doubts.all).toHaveLength(2);
});

/** What an added replica gets in place of the lost entry at that offset, from a voter that has replayed `left`. */
function lossAt(at: number, left: Left): LogEntry {
  return emptyEntry(placeAt(at), replayed(left).state.outcomesAt(at));
}

test.each(["commit", "abort"] as const)(
  "two doubts around a part that is known as aborted stay two, and the first has its own %s",
  (type) => {
    const [first, , second, lost, third] = logWith("write", "write", "write", "write", "write");
    const producer = { producerId: 0, producerEpoch: 0, coordinatorEpoch: 0 };
    const [abort] = markerEntries([{ ...producer, type: "abort", serial: noSerial }], placeAt(3));
    // An administrator's abort was lost after the voter had seen it.
    const left = [first, null, second, { ...lost, entry: abort }, third, null];
    const { state: voter } = replayed(left);
    const replica = added(left.with(3, null), voter);
    const doubts = [voter.doubts.of(first.entry.batch!.bytes)!];
    const command = {
      ...emptyEntry({ ...placeAt(6), offsetCount: 0 }),
      kind: entryKinds.command,
      meta: encodeCommand({ kind: "settle", type, doubts }),
    };
    for (const state of [voter, replica]) {
      state.apply(command);
      expect([first, second, third].map((one) => fateIn(state, one))).toEqual([
        type === "commit" ? "committed" : "aborted",
        "aborted",
        "in doubt",
      ]);
    }
  },
);

test("a marker ends a doubt also behind a loss that was sent when the voter knew that marker", () => {
  const [first, , second, , commit] = logWith("write", "write", "write", "write", "commit");
  const [early, late] = [lossAt(1, [first, null]), lossAt(3, [first, null, second, null, commit])];
  const replica = new PartitionState();
  for (const entry of [first.entry, early, second.entry, late, commit.entry]) replica.apply(entry);
  expect([first, second].map((one) => fateIn(replica, one))).toEqual(["committed", "committed"]);
});
