import { expect, spyOn, test } from "bun:test";
import { merged, type SavedProgress, type StateBatch } from "../../src/shares/state-batches.ts";
import { shareStateMachine, type ShareStates } from "../../src/shares/state-machine.ts";
import { Trial } from "../coordinator/trial.ts";
import { TrialTopics } from "../groups/club.ts";
import { VirtualWorld } from "../world/virtual-world.ts";

const batch = (firstOffset: number, lastOffset: number, deliveryState = 2, deliveryCount = 1) => {
  return { firstOffset, lastOffset, deliveryState, deliveryCount, deadLetterTopic: "", reason: "" };
};

/** The naive model: how far each offset has come, as one number. */
function rankOf({ deliveryState, deliveryCount }: StateBatch): number {
  return { 0: deliveryCount, 3: 100 + deliveryCount }[deliveryState] ?? 1_000;
}

function ranksOf(all: readonly SavedProgress[]): readonly number[] {
  const start = Math.max(...all.map(({ startOffset }) => startOffset));
  const batches = all.flatMap(({ stateBatches }) => stateBatches);
  return Array.from({ length: 40 }, (_, offset) => {
    const own = batches.filter((one) => one.firstOffset <= offset && offset <= one.lastOffset);
    return offset < start ? 1_000 : Math.max(-1, ...own.map(rankOf));
  });
}

test("merged() keeps the furthest of each offset, in batches that are in order and apart", () => {
  const world = new VirtualWorld(1);
  const drawn = (): StateBatch => {
    const first = world.below(30);
    return batch(first, first + world.below(9), [0, 0, 2, 3, 4][world.below(5)], world.below(4));
  };
  for (let round = 0; round < 300; round += 1) {
    const writes = Array.from({ length: 4 }, () => {
      return { startOffset: world.below(8), stateBatches: Array.from({ length: 3 }, drawn) };
    });
    const all = writes.reduce<SavedProgress>(merged, { startOffset: 0, stateBatches: [] });
    expect(ranksOf([all])).toEqual(ranksOf(writes));
    const ends = all.stateBatches.map(({ lastOffset }) => lastOffset);
    expect(all.stateBatches.every((one, at) => one.firstOffset > (ends[at - 1] ?? -1))).toBe(true);
  }
});

const place = { groupId: "g", topicId: "00000000-0000-4000-8000-000000000001", partition: 0 };

function begun(topics = new TrialTopics({})) {
  const trial = new Trial(shareStateMachine(topics));
  const ask = (request: ShareStates["request"]) => trial.ask(request).answer;
  ask({ kind: "begin", ...place, startOffsets: [5] });
  const open = (leaderEpoch: number, more = {}) =>
    ask({ kind: "open", ...place, leaderEpoch, endOffset: 100, isConfirmed: false, ...more });
  const createTimestamp = Date.UTC(2026, 0) + trial.now;
  const write = (leaderEpoch: number, stateEpoch: number) => {
    const progress = { createTimestamp, startOffset: 7, stateBatches: [batch(9, 20)] };
    return ask({ kind: "write", ...place, leaderEpoch, stateEpoch, ...progress });
  };
  return { trial, ask, open, write };
}

test("a leader writes nothing behind its successor's first read, or behind new offsets", () => {
  const { ask, open, write } = begun();
  expect(open(1)).toMatchObject({ state: { stateEpoch: 2, startOffset: 5 } });
  expect(write(1, 2)).toEqual({ ok: true });
  expect(open(2)).toMatchObject({ state: { startOffset: 7, deliveryCompleteCount: 12 } });
  expect(write(1, 2)).toMatchObject({ code: "fenced_leader_epoch" });
  expect(open(1)).toMatchObject({ code: "fenced_leader_epoch" });
  ask({ kind: "set", groupId: "g", offsets: [{ ...place, startOffset: 0 }] });
  expect(write(2, 3)).toMatchObject({ code: "fenced_state_epoch" });
});

test("a write that comes late does not count for a group that was deleted and has begun anew", () => {
  const { trial, ask, open, write } = begun();
  open(1);
  trial.pass(1);
  ask({ kind: "delete", groupId: "g", topicIds: null });
  ask({ kind: "begin", ...place, startOffsets: [0] });
  expect(open(1)).toMatchObject({ state: { stateEpoch: 2 } });
  expect(write(1, 2)).toMatchObject({ code: "fenced_state_epoch" });
});

test("a partition that a recovery has set back is read again from where it ends", () => {
  const { open, write } = begun();
  open(9);
  write(9, 2);
  expect(open(3, { isConfirmed: true, endOffset: 12 })).toMatchObject({
    state: { leaderEpoch: 3, startOffset: 7, stateBatches: [batch(9, 11)] },
  });
});

test("a beginning whose last batch was not written is completed by the next one", () => {
  const machine = shareStateMachine(new TrialTopics({}));
  const decide = machine.decide.bind(machine);
  spyOn(machine, "decide").mockImplementationOnce((...given) => ({
    records: decide(...given).records!.slice(0, -1),
  }));
  const trial = new Trial(machine);
  const beginning = { kind: "begin", ...place, startOffsets: [5, 6, 7] } as const;
  trial.ask(beginning);
  trial.ask(beginning);
  expect(trial.ask({ kind: "describe", groupId: "g" }).answer).toMatchObject({
    partitions: beginning.startOffsets.map((startOffset) => ({ startOffset })),
  });
});

test("the state of a deleted topic is swept", () => {
  const { trial, ask } = begun();
  trial.pass(1_300_000);
  expect(ask({ kind: "describe", groupId: "g" })).toEqual({ ok: true, partitions: [] });
});

test("the state of a topic that a lagging node does not know yet is not swept", () => {
  const topics = Object.assign(new TrialTopics({}), { lags: true });
  const { trial } = begun(topics);
  trial.pass(1_300_000);
  topics.set("orders", 1, place.topicId);
  topics.lags = false;
  trial.pass(1_300_000);
  expect([...trial.states.keys()]).toHaveLength(1);
});
