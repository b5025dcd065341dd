// The write side over a replica that does what a test says.

import { describe, expect, test } from "bun:test";
import type { Replica } from "../../src/consensus/replica.ts";
import { refuse } from "../../src/errors.ts";
import type { AppendOutcome, AppendRequest } from "../../src/partition/append.ts";
import type { LogEntry } from "../../src/journal/journal.ts";
import { Levels } from "../../src/levels.ts";
import { Appender } from "../../src/partition/appender.ts";
import { PartitionState } from "../../src/partition/partition-state.ts";
import { logIndex } from "../../src/quantities.ts";
import { batchOf, slabs } from "./batches.ts";

/** What the appender asks of its replica. */
const stub = {
  logId: "t/0",
  role: { leader: true, term: 1, leaderId: 1 },
  members: { voters: [1] },
  nextOffset: 0,
  admit: () => null,
  leave: () => undefined,
  clock: () => 1_000,
  wake: () => undefined,
};

function appenderOver(replica: object): Appender {
  const parts = { replica: replica as Replica, slabs, state: new PartitionState() };
  const appender = new Appender({ ...parts, lagMsMax: 0, levels: new Levels() });
  appender.begin();
  return appender;
}

test("what is refused behind an entry under way is not taken for written when it comes again", () => {
  let full = false;
  const propose = () =>
    full ? refuse("storage_full", "no room") : { ok: true, index: 1, term: 1, time: 1_000 };
  const appender = appenderOver({ ...stub, propose });
  const heard: string[] = [];
  const submit = (baseSequence: number): void => {
    const batch = batchOf({ values: ["a"], producer: { id: 7, epoch: 0, baseSequence } });
    const answer = (outcome: AppendOutcome): void =>
      void heard.push(`${baseSequence} ${outcome.ok ? "written" : outcome.code}`);
    appender.submit({ batch, acks: "all" }, answer);
  };
  const turn = (): void => {
    for (let turns = 0; turns < 10; turns += 1) appender.propose();
  };
  submit(0);
  turn();
  appender.flushed(logIndex(1));
  full = true;
  submit(1);
  turn();
  expect(heard).toEqual(["1 storage_full"]);
  submit(1);
  turn();
  expect(heard).toEqual(["1 storage_full", "1 storage_full"]);
});

test("a term that ends between an append and its turn leaves nothing behind: the next one's appends are proposed", () => {
  let wakes = 0;
  let proposed = 0;
  const appender = appenderOver({
    ...stub,
    wake: () => (wakes += 1),
    propose: () => ({ ok: true, index: (proposed += 1), term: 1, time: 1_000 }),
  });
  const submit = (answer: () => void): void =>
    appender.submit({ batch: batchOf({ values: ["a"] }), acks: "all" }, answer);
  let answers = 0;
  submit(() => (answers += 1));
  expect(wakes).toBe(1);
  // The turn finds a replica that leads no longer, so that propose() is not called.
  appender.lost(logIndex(1), refuse("not_leader_or_follower", "deposed"));
  expect(answers).toBe(1);
  appender.begin();
  submit(() => (answers += 1));
  expect(wakes).toBe(2);
  // It may gather for some turns.
  for (let turn = 0; turn < 10; turn += 1) appender.propose();
  expect(proposed).toBe(1);
});

type Ask = (appender: Appender, answer: (outcome: AppendOutcome | { ok: true }) => void) => void;
const submit =
  (baseSequence: number, more: Partial<AppendRequest> = {}): Ask =>
  (appender, answer) => {
    const batch = batchOf({ values: ["a"], producer: { id: 7, epoch: 0, baseSequence } });
    appender.submit({ batch, acks: "all", ...more }, answer);
  };

describe("what a leader with peers refuses for good", () => {
  const wrongs: readonly (readonly [string, Ask])[] = [
    ["out_of_order_sequence_number", submit(5)],
    ["expected_offset_mismatch", submit(1, { conditions: { expectedOffset: 5 } })],
    ["fence_mismatch", submit(1, { conditions: { fence: "a" } })],
    [
      "fence_mismatch",
      (appender, answer) => appender.submitFence({ token: "a", expected: "b", answer }),
    ],
  ];

  /** A majority is heard of, and by then the replica has this role. */
  async function codeOf(ask: Ask, role: object): Promise<string> {
    const replica = {
      ...stub,
      logId: "t/0",
      members: { voters: [1, 2, 3] },
      logStart: { offset: 0 },
      propose: () => ({ ok: true, index: 1, term: 1, time: 1_000 }),
      readBarrier: () => {
        replica.role = { ...replica.role, ...role };
        return Promise.resolve({ ok: true });
      },
    };
    const appender = appenderOver(replica);
    submit(0)(appender, () => undefined);
    const outcome = await new Promise<AppendOutcome | { ok: true }>((answer) => {
      ask(appender, answer);
      for (let turn = 0; turn < 10; turn += 1) appender.propose();
      appender.applied({ index: 1, term: 1 } as LogEntry);
    });
    return "code" in outcome ? outcome.code : "ok";
  }

  test.each(wrongs)("%s is told while it leads, else another may take it", async (code, ask) => {
    expect(await codeOf(ask, {})).toBe(code);
    expect(await codeOf(ask, { leader: false, leaderId: 2 })).toBe("not_leader_or_follower");
    expect(await codeOf(ask, { term: 2 })).toBe("not_leader_or_follower");
  });
});

test("the node's own records take no room from others, and are not refused for the lack of it", () => {
  const counted: number[] = [];
  const appender = appenderOver({
    ...stub,
    admit: (bytes: number) => {
      counted.push(bytes);
      return bytes > 0 ? refuse("overloaded", "no room") : null;
    },
    leave: (bytes: number) => void counted.push(-bytes),
  });
  const heard: string[] = [];
  const answer = (outcome: AppendOutcome): void =>
    void heard.push(outcome.ok ? "ok" : outcome.code);
  for (const isOwn of [true, false])
    appender.submit({ batch: batchOf({ values: ["a"] }), acks: "all", isOwn }, answer);
  expect(heard).toEqual(["overloaded"]);
  appender.lost(logIndex(1), refuse("not_leader_or_follower", "deposed"));
  expect(counted.filter((bytes) => bytes < 0)).toEqual([]);
});

test("acks=leader does not wait for other voters", () => {
  const appender = appenderOver({
    ...stub,
    members: { voters: [1, 2] },
    logStart: { offset: 0 },
    propose: () => ({ ok: true, index: 1, term: 1, time: 1_000 }),
  });
  const heard: boolean[] = [];
  const batch = batchOf({ values: ["a"] });
  appender.submit({ batch, acks: "leader" }, ({ ok }) => void heard.push(ok));
  for (let turns = 0; turns < 10; turns += 1) appender.propose();
  appender.flushed(logIndex(1));
  expect(heard).toEqual([true]);
});

const idempotency = { principal: "p", key: "k", partitionCount: 1, bodyHash: new Uint8Array(16) };

test.each([
  ["mismatch", { conditions: { expectedOffset: 0 } }],
  ["duplicate", { idempotency }],
])("a %s that waits takes room, for its batch is held", (_, more) => {
  let held = 0;
  const appender = appenderOver({
    ...stub,
    admit: (bytes: number) => {
      if (held > bytes) return refuse("overloaded", "no room");
      held += bytes;
      return null;
    },
    leave: (bytes: number) => (held -= bytes),
  });
  const heard: string[] = [];
  for (let tries = 0; tries < 3; tries += 1)
    appender.submit({ batch: batchOf({ values: ["a"] }), acks: "all", ...more }, (outcome) =>
      heard.push(outcome.ok ? "ok" : outcome.code),
    );
  expect(heard).toEqual(["overloaded"]);
  appender.lost(logIndex(1), refuse("not_leader_or_follower", "deposed"));
  expect([heard.length, held]).toEqual([3, 0]);
});
