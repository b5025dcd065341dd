import { describe, expect, test } from "bun:test";

import { writeAssignment } from "../../src/groups/consumer-protocol.ts";
import { Club } from "./club.ts";
import { assignmentOf, ClassicMember, NewMember, subscriptionOf, type Member } from "./members.ts";

const topics = ["orders"];
const range = [{ name: "range", metadata: subscriptionOf(topics) }];

function settle(club: Club, members: readonly Member[]): void {
  for (let second = 0; second < 10; second += 1) {
    for (const member of members) member.step();
    club.trial.pass(1_000);
  }
}

/** A classic member with half of the partitions, which has not heard yet that the only new member has left. */
function leftAlone() {
  const club = new Club();
  const [modern, classic] = [
    new NewMember(club, "a", topics),
    new ClassicMember(club, "b", topics),
  ];
  settle(club, [modern, classic]);
  expect(classic.has.size).toBe(2);
  modern.leave();
  return { club, classic };
}

describe("a group that has just become classic", () => {
  test("does not give a new member what a classic one still reads", () => {
    const { club, classic } = leftAlone();
    const next = new NewMember(club, "c", topics);
    const another = new NewMember(club, "d", topics);
    settle(club, [next, another]);
    expect([...next.has, ...another.has].filter((one) => classic.has.has(one))).toEqual([]);
  });

  test("hands on the partitions of who left, also under another coordinator", () => {
    const { club, classic } = leftAlone();
    club.trial.moveLeader();
    settle(club, [classic]);
    expect(classic.has.size).toBe(4);
  });
});

test("members of both protocols may start at the same moment", () => {
  const club = new Club();
  const [classic, modern] = [
    new ClassicMember(club, "a", topics),
    new NewMember(club, "b", topics),
  ];
  classic.step();
  modern.step();
  expect(club.now("describeGroup").type).toBe("consumer");
  settle(club, [classic, modern]);
  expect([classic.has.size, modern.has.size]).toEqual([2, 2]);
});

test("a static classic member of a consumer group takes its own place after a restart", () => {
  const club = new Club();
  new NewMember(club, "a", topics).step();
  const protocols = [{ name: "range", metadata: subscriptionOf(topics) }];
  for (const newMemberId of ["before", "after"])
    club.now("joinGroup", { newMemberId, instanceId: "host-1", protocols, mustKnowId: true });
  expect(club.now("describeGroup").members.map(({ memberId }) => memberId)).toEqual(["a", "after"]);
});

test("a static member that goes back to the classic protocol takes the group along, and assigns again", () => {
  const club = new Club();
  const instanceId = "host-1";
  const joining = { memberEpoch: 0, owned: [], rebalanceTimeoutMs: 60_000, topics };
  club.now("consumerHeartbeat", { memberId: "a", instanceId, ...joining });
  club.now("consumerHeartbeat", { memberId: "a", instanceId, memberEpoch: -2 });
  const protocols = [{ name: "range", metadata: subscriptionOf(topics) }];
  const { memberId, generation } = club.now("joinGroup", { instanceId, protocols });
  expect(club.now("describeGroup").type).toBe("classic");
  expect(club.refused("syncGroup", { memberId, generation })).toBe("rebalance_in_progress");
  expect(club.now("joinGroup", { memberId, instanceId, protocols }).leader).toBe(memberId);
});

describe("a classic group with user data in its assignments", () => {
  function assignedBy(name: string): Club {
    const club = new Club();
    club.ask("joinGroup", { protocols: [{ name, metadata: subscriptionOf(topics) }] });
    club.trial.pass(5_000);
    // Version 0, no partitions, one byte of user data.
    const assignment = Uint8Array.of(0, 0, 0, 0, 0, 0, 0, 0, 0, 1, 7);
    const memberId = "new";
    club.now("syncGroup", { memberId, generation: 1, assignments: [{ memberId, assignment }] });
    return club;
  }
  const joining = { memberId: "b", memberEpoch: 0, topics, owned: [], rebalanceTimeoutMs: 60_000 };

  test.each(["cooperative-sticky", "range"])("takes a new member if its assignor is %s", (name) => {
    const { answer } = assignedBy(name).ask("consumerHeartbeat", joining);
    expect(answer).toMatchObject({ ok: true });
  });

  test.each([
    ["consumerHeartbeat", "group_id_not_found"],
    ["poll", "inconsistent_group_protocol"],
  ] as const)("of another assignor refuses %s with %s", (kind, code) => {
    expect(assignedBy("stream").ask(kind, joining).answer).toMatchObject({ code });
  });
});

test("a new member that is refused does not end the rebalance of a classic group", () => {
  const club = new Club();
  const [stays, leaves] = ["a", "b"].map((id) => new ClassicMember(club, id, topics));
  settle(club, [stays, leaves]);
  leaves.leave();
  const joining = { memberId: "c", memberEpoch: 0, owned: [], rebalanceTimeoutMs: 60_000 };
  expect(club.refused("consumerHeartbeat", { ...joining, pattern: "orders(" })).toBe(
    "invalid_regular_expression",
  );
  settle(club, [stays]);
  expect(stays.has.size).toBe(4);
});

test("what a cooperative member keeps through a rebalance that begins anew is given to nobody else", () => {
  const club = new Club();
  settle(club, [new ClassicMember(club, "a", topics)]);
  club.now("joinGroup", { memberId: "a", protocols: range });
  club.ask("joinGroup", { newMemberId: "b", protocols: range });
  const modern = new NewMember(club, "c", topics);
  modern.step();
  expect([club.now("describeGroup").type, modern.has.size]).toEqual(["consumer", 0]);
});

const owning = (...owned: string[]) => [
  { name: "cooperative-sticky", metadata: subscriptionOf(topics, new Set(owned)) },
];

/** Static member a has both partitions, and is told to keep these. */
function keeping(...kept: string[]): Club {
  const club = new Club({ orders: 2 });
  club.ask("joinGroup", {
    newMemberId: "a",
    instanceId: "host",
    protocols: owning("orders:0", "orders:1"),
  });
  club.trial.pass(1_000);
  const assignments = [{ memberId: "a", assignment: assignmentOf(new Set(kept), "") }];
  club.now("syncGroup", { memberId: "a", generation: 1, assignments });
  return club;
}

describe("between the two rounds of a cooperative rebalance", () => {
  test("a new member gets a partition only when its owner has given it up", () => {
    const club = keeping("orders:0");
    const modern = new NewMember(club, "b", topics);
    modern.step();
    expect(modern.has.size).toBe(0);
    club.now("joinGroup", { memberId: "a", instanceId: "host", protocols: owning("orders:0") });
    modern.step();
    expect(modern.has.size).toBe(1);
  });

  test("a static member that restarts begins the second, if it had something to give up", () => {
    const back = { instanceId: "host", protocols: owning() };
    expect(keeping("orders:0").now("joinGroup", back).generation).toBe(2);
    expect(keeping("orders:0", "orders:1").now("joinGroup", back).generation).toBe(1);
  });
});

test("an assignment that names a topic many times becomes one entry, without repeats", () => {
  const club = new Club();
  const protocols = [{ name: "range", metadata: subscriptionOf(["orders"]) }];
  club.ask("joinGroup", { newMemberId: "ben", protocols });
  club.trial.pass(4_000);
  const named = [1, 0, 1, -1].map((partition) => ({ topic: "orders", partitions: [partition] }));
  const assignments = [{ memberId: "ben", assignment: writeAssignment(named, 0) }];
  club.now("syncGroup", { memberId: "ben", generation: 1, assignments });
  new NewMember(club, "ana", ["orders"]).step();
  const ben = club.now("describeGroup").members.find(({ memberId }) => memberId === "ben");
  expect(ben).toMatchObject({ assigned: [{ partitions: [0, 1] }] });
});
