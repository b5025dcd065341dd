// A coordinator takes over in the middle of a rebalance, and may not know the group's topic yet.

import { expect, test } from "bun:test";

import { Club } from "./club.ts";
import { ClassicMember, NewMember, subscriptionOf, type Member } from "./members.ts";

function settle(club: Club, members: readonly Member[]): readonly number[] {
  for (let left = 20; left > 0; left -= 1) {
    for (const member of members) member.step();
    club.trial.pass(500);
  }
  return members.map(({ has }) => has.size);
}

function whileLagging(club: Club, act: () => void): void {
  club.topics.delete("orders");
  club.trial.moveLeader();
  act();
  club.topics.set("orders", 4);
}

test("a target that was made without the topic is made again", () => {
  const club = new Club();
  const members = ["ana", "ben"].map((name) => new NewMember(club, name, ["orders"]));
  for (const member of members) member.step();
  whileLagging(club, () => club.trial.pass(1_000));
  expect(settle(club, members)).toEqual([2, 2]);
});

test.each(["joinGroup", "syncGroup"] as const)(
  "a classic member whose %s was answered without the topic joins again",
  (kind) => {
    const club = new Club();
    const ana = new NewMember(club, "ana", ["orders"]);
    settle(club, [ana, new ClassicMember(club, "ben", ["orders"])]);
    const others = [ana, new NewMember(club, "cleo", ["orders"])];
    others[1].step();
    const protocols = [{ name: "range", metadata: subscriptionOf(["orders"]) }];
    const ben = { memberId: "ben", generation: 0 };
    const join = () => {
      const wants = { protocols, sessionTimeoutMs: 60_000 };
      ben.generation = club.now("joinGroup", { ...ben, ...wants }).generation;
    };
    if (kind === "syncGroup") join();
    whileLagging(club, kind === "joinGroup" ? join : () => void club.ask(kind, ben));
    settle(club, others);
    expect(club.refused("heartbeat", ben)).toBe("rebalance_in_progress");
  },
);

test("a classic group is converted only when the node knows whether its topics are gone", () => {
  const club = new Club();
  settle(club, [new ClassicMember(club, "ben", ["orders"])]);
  const wants = { topics: ["orders"], owned: [], rebalanceTimeoutMs: 60_000 };
  const join = () =>
    club.refused("consumerHeartbeat", { memberId: "ana", memberEpoch: 0, ...wants });
  club.topics.delete("orders");
  club.topics.lags = true;
  expect(join()).toBe("coordinator_load_in_progress");
  club.topics.lags = false;
  expect(join()).toBeUndefined();
});
