// librdkafka gives up a heartbeat after one interval, a second while partitions move, and asks again without saying what it owns.

import { expect, test } from "bun:test";

import type { RequestOf } from "../../src/groups/requests.ts";
import { Club, idOf } from "./club.ts";

type Heartbeat = Partial<RequestOf<"consumerHeartbeat">>;

const owned = (...partitions: number[]) => [{ topicId: idOf("orders"), partitions }];

function beat(club: Club, memberId: string, memberEpoch: number, more: Heartbeat = {}) {
  return club.now("consumerHeartbeat", { memberId, memberEpoch, ...more });
}

function join(club: Club, memberId: string) {
  const answer = beat(club, memberId, 0, {
    owned: [],
    rebalanceTimeoutMs: 60_000,
    topics: ["orders"],
  });
  club.trial.pass(1_000);
  return answer;
}

function leave(club: Club, memberId: string): void {
  beat(club, memberId, -1);
  club.trial.pass(1_000);
}

/** Ana has 0 and 1 in epoch 2, and never heard that epoch 3 gave her the rest. */
function afterLostAnswer(): Club {
  const club = new Club();
  join(club, "ana");
  join(club, "ben");
  expect(beat(club, "ana", 1, { owned: owned(0, 1) }).memberEpoch).toBe(2);
  leave(club, "ben");
  expect(beat(club, "ana", 2)).toMatchObject({ memberEpoch: 3, assignment: owned(0, 1, 2, 3) });
  return club;
}

test("a member that missed an answer keeps its partitions without naming them", () => {
  const club = afterLostAnswer();
  expect(beat(club, "ana", 2)).toMatchObject({ memberEpoch: 3, assignment: owned(0, 1, 2, 3) });
});

test.each([2, 3])("a member in epoch %d may miss many epochs, and a move", (heard) => {
  const club = afterLostAnswer();
  for (const memberId of ["cleo", "dan"]) {
    join(club, memberId);
    leave(club, memberId);
    // If she did hear of epoch 3, these were held up on their way.
    beat(club, "ana", 2, { owned: owned(0, 1) });
  }
  club.trial.moveLeader();
  const ask = (memberEpoch: number, had: Heartbeat["owned"]) =>
    club.refused("consumerHeartbeat", { memberId: "ana", memberEpoch, owned: had });
  expect([ask(1, null), ask(8, null), ask(heard, owned(7))]).toEqual(
    Array.from({ length: 3 }, () => "fenced_member_epoch"),
  );
  expect(beat(club, "ana", heard)).toMatchObject({ memberEpoch: 7, assignment: owned(0, 1, 2, 3) });
});

test.each([1, 2])("an overtaken heartbeat frees no partition (step %d)", (missed) => {
  const club = afterLostAnswer();
  const late = { memberId: "ana", memberEpoch: 2, owned: owned(0, 1) };
  if (missed > 1) {
    join(club, "cleo");
    leave(club, "cleo");
  }
  const { memberEpoch } = club.now("consumerHeartbeat", late);
  beat(club, "ana", memberEpoch, { owned: owned(0, 1, 2, 3) });
  const ben = join(club, "ben");
  club.ask("consumerHeartbeat", late);
  expect(beat(club, "ben", ben.memberEpoch).assignment ?? []).toEqual([]);
  expect(beat(club, "ana", memberEpoch)).toMatchObject({ memberEpoch, assignment: owned(0, 1) });
});

test("an overtaken heartbeat frees no partition of a member that has joined again since", () => {
  const club = afterLostAnswer();
  beat(club, "ana", 3, { owned: owned(0, 1, 2, 3) });
  expect(join(club, "ana")).toMatchObject({ memberEpoch: 3, assignment: owned(0, 1, 2, 3) });
  const ben = join(club, "ben");
  club.ask("consumerHeartbeat", { memberId: "ana", memberEpoch: 2, owned: owned(0, 1) });
  expect(beat(club, "ben", ben.memberEpoch).assignment ?? []).toEqual([]);
});

test("an overtaken heartbeat brings no former subscription back", () => {
  const club = afterLostAnswer();
  beat(club, "ana", 3, { owned: owned(0, 1, 2, 3) });
  beat(club, "ana", 3, { topics: [] });
  club.ask("consumerHeartbeat", { memberId: "ana", memberEpoch: 2, topics: ["orders"] });
  club.trial.pass(1_000);
  expect(beat(club, "ana", 3, { owned: [] }).assignment).toEqual([]);
});

test("a member that joined anew is fenced in the epochs of its former life", () => {
  const club = afterLostAnswer();
  join(club, "ben");
  leave(club, "ana");
  join(club, "ana");
  const late = { memberId: "ana", memberEpoch: 3, owned: [] };
  expect(club.refused("consumerHeartbeat", late)).toBe("fenced_member_epoch");
});

test("a new coordinator knows by the epoch what a member never took, and does not wait for its word", () => {
  const club = afterLostAnswer();
  const ben = join(club, "ben");
  club.trial.moveLeader();
  // No news to her, so she says nothing.
  expect(beat(club, "ana", 2)).toMatchObject({ memberEpoch: 3, assignment: owned(0, 1) });
  expect(beat(club, "ben", ben.memberEpoch).assignment).toEqual([]);
  expect(beat(club, "ana", 3).assignment).toEqual(owned(0, 1, 2, 3));
  expect(beat(club, "ana", 3, { owned: owned(0, 1, 2, 3) }).assignment).toEqual(owned(0, 1));
});
