import { describe, expect, test } from "bun:test";

import type { AnswerOf, RequestOf } from "../../src/groups/requests.ts";
import type { Asked } from "../coordinator/trial.ts";
import { Club } from "./club.ts";
import { subscriptionOf } from "./members.ts";

type Join = Extract<AnswerOf<"joinGroup">, { ok: true }>;
const bytes = (text: string): Uint8Array => new TextEncoder().encode(text);
const textOf = (of: Uint8Array): string => new TextDecoder().decode(of);
const delayMs = 500;

function join(club: Club, newMemberId: string, more: Partial<RequestOf<"joinGroup">> = {}) {
  return club.ask("joinGroup", { newMemberId, ...more });
}

const joined = ({ answer }: Asked<AnswerOf<"joinGroup">>): Join => {
  if (answer?.ok !== true) throw new Error(JSON.stringify(answer ?? "waits"));
  return answer;
};
const codeOf = ({ answer }: Asked<{ ok: boolean }>): string =>
  answer === undefined ? "waits" : "code" in answer ? String(answer.code) : "ok";

/** A stable group of these members; the first one leads. */
function stable(club: Club, ...names: string[]): Record<string, Join> {
  const asked = names.map((name) => [name, join(club, name)] as const);
  club.trial.pass(2 * delayMs);
  const members = Object.fromEntries(asked.map(([name, one]) => [name, joined(one)]));
  sync(club, members);
  return members;
}

/** Everybody syncs, the leader last; each is assigned its own name. */
function sync(club: Club, members: Record<string, Join>): Record<string, string> {
  const all = Object.values(members);
  const assignments = all.map(({ memberId }) => ({ memberId, assignment: bytes(memberId) }));
  const asked = all
    .toSorted((a, b) => a.members.length - b.members.length)
    .map(({ memberId, generation, leader }) => {
      const isLeader = memberId === leader;
      return club.ask("syncGroup", {
        memberId,
        generation,
        assignments: isLeader ? assignments : [],
      });
    });
  return Object.fromEntries(
    asked.map(({ answer }, at) => [at, answer?.ok === true ? textOf(answer.assignment) : "none"]),
  );
}

const generationOf = (club: Club): number => {
  const group = club.now("describeGroup");
  return group.type === "classic" ? group.generation : -1;
};
const stateOf = (club: Club): string => club.now("describeGroup").state;
const membersOf = (club: Club): string[] =>
  club.now("describeGroup").members.map(({ memberId }) => memberId);

describe("a new group", () => {
  test("waits for further members, and again as long as some come", () => {
    const club = new Club();
    const ana = join(club, "ana");
    club.trial.pass(delayMs - 1);
    const ben = join(club, "ben");
    club.trial.pass(delayMs);
    expect([codeOf(ana), codeOf(ben)]).toEqual(["waits", "waits"]);
    club.trial.pass(1);
    expect(joined(ana).members.map(({ memberId }) => memberId)).toEqual(["ana", "ben"]);
    expect(joined(ben)).toMatchObject({ leader: "ana", members: [], generation: 1 });
  });

  test("hands out what its leader decides, and only then writes it down", () => {
    const club = new Club();
    const [ana, ben] = [join(club, "ana"), join(club, "ben")];
    club.trial.pass(2 * delayMs);
    const waiting = club.ask("syncGroup", { memberId: "ben", generation: 1 });
    expect([codeOf(waiting), club.trial.log.length]).toEqual(["waits", 0]);
    sync(club, { ana: joined(ana) });
    expect([codeOf(waiting), club.trial.log.length, stateOf(club)]).toEqual(["ok", 1, "Stable"]);
    expect(joined(ben).protocolType).toBe("consumer");
  });

  test("gives new members an id first, to those who know of it", () => {
    const club = new Club();
    const first = join(club, "ana", { mustKnowId: true });
    expect(first.answer).toMatchObject({
      code: "member_id_required",
      members: { memberId: "ana" },
    });
    const second = club.ask("joinGroup", { memberId: "ana", mustKnowId: true });
    club.trial.pass(delayMs);
    expect(joined(second)).toMatchObject({ memberId: "ana", generation: 1 });
  });

  test("is forgotten when nobody comes back with the id", () => {
    const club = new Club();
    join(club, "ana", { mustKnowId: true });
    club.trial.pass(10_000);
    expect(club.refused("joinGroup", { memberId: "ana" })).toBe("unknown_member_id");
    expect(club.now("listGroups").groups).toEqual([]);
  });

  test("is of any protocol type: metadata are nobody's business", () => {
    const club = new Club();
    const protocols = [{ name: "v0", metadata: bytes("{}") }];
    const worker = join(club, "worker", { protocolType: "connect", protocols });
    club.trial.pass(delayMs);
    expect(joined(worker)).toMatchObject({ protocolType: "connect", protocol: "v0" });
    expect(codeOf(join(club, "other"))).toBe("inconsistent_group_protocol");
  });
});

describe("a rebalance", () => {
  test("asks everybody to join again when somebody comes", () => {
    const club = new Club();
    stable(club, "ana", "ben");
    const cleo = join(club, "cleo");
    expect(codeOf(club.ask("heartbeat", { memberId: "ana", generation: 1 }))).toBe(
      "rebalance_in_progress",
    );
    const again = ["ana", "ben"].map((memberId) => club.ask("joinGroup", { memberId }));
    expect([cleo, ...again].map((one) => joined(one).generation)).toEqual([2, 2, 2]);
    expect(stateOf(club)).toBe("CompletingRebalance");
    const { rebalance } = club.now("describeGroup");
    expect(rebalance.reason).toBe("cleo joined");
  });

  test("ends without those who do not join in time", () => {
    const club = new Club();
    stable(club, "ana", "ben");
    const cleo = join(club, "cleo");
    const ana = club.ask("joinGroup", { memberId: "ana" });
    // Its session alone would drop Ben already: he sends heartbeats and does not join.
    for (let ms = 0; ms < 60_000; ms += 5_000) {
      club.ask("heartbeat", { memberId: "ben", generation: 1 });
      club.trial.pass(5_000);
    }
    expect([joined(ana).generation, joined(cleo).generation]).toEqual([2, 2]);
    expect(membersOf(club)).toEqual(["ana", "cleo"]);
  });

  test("begins anew without those who joined and never ask for their assignment", () => {
    const club = new Club();
    const ana = join(club, "ana", { sessionTimeoutMs: 100_000 });
    join(club, "ben", { sessionTimeoutMs: 100_000 });
    club.trial.pass(2 * delayMs);
    sync(club, { ana: joined(ana) });
    club.trial.pass(60_000);
    expect(membersOf(club)).toEqual(["ana"]);
    expect(stateOf(club)).toBe("PreparingRebalance");
  });

  test("follows when a member is not heard within its session", () => {
    const club = new Club();
    stable(club, "ana", "ben");
    club.trial.pass(6_000);
    club.ask("heartbeat", { memberId: "ana", generation: 1 });
    club.trial.pass(4_000);
    expect(membersOf(club)).toEqual(["ana"]);
    expect(club.now("describeGroup").rebalance.reason).toBe("ben was not heard within its session");
  });

  test("is not wanted by a member that joins again as it was", () => {
    const club = new Club();
    stable(club, "ana", "ben");
    expect(joined(club.ask("joinGroup", { memberId: "ben" }))).toMatchObject({ generation: 1 });
    expect(stateOf(club)).toBe("Stable");
    const protocols = [{ name: "range", metadata: bytes("more topics") }];
    expect(codeOf(club.ask("joinGroup", { memberId: "ben", protocols }))).toBe("waits");
  });

  test("refuses offsets until it is complete", () => {
    const club = new Club();
    const ana = join(club, "ana");
    club.trial.pass(delayMs);
    expect(codeOf(club.commit({ 0: 1 }, { memberId: "ana", generation: 1 }))).toBe(
      "rebalance_in_progress",
    );
    sync(club, { ana: joined(ana) });
    expect(codeOf(club.commit({ 0: 1 }, { memberId: "ana", generation: 1 }))).toBe("ok");
    expect(codeOf(club.commit({ 0: 1 }, { memberId: "ana", generation: 0 }))).toBe(
      "illegal_generation",
    );
    expect(codeOf(club.commit({ 0: 1 }))).toBe("unknown_member_id");
  });
});

describe("static members", () => {
  const instanceId = "a";

  test("come back under a new id without a rebalance, also after the coordinator moved", () => {
    const club = new Club();
    const first = join(club, "a-1", { instanceId });
    const ben = join(club, "ben");
    club.trial.pass(2 * delayMs);
    sync(club, { ana: joined(first), ben: joined(ben) });
    const back = joined(join(club, "a-2", { instanceId }));
    expect(back).toMatchObject({ generation: 1, leader: "a-2", skipAssignment: true });
    club.trial.moveLeader();
    const heartbeat = { instanceId, generation: 1 };
    expect(codeOf(club.ask("heartbeat", { ...heartbeat, memberId: "a-2" }))).toBe("ok");
    expect(codeOf(club.ask("heartbeat", { ...heartbeat, memberId: "a-1" }))).toBe(
      "fenced_instance_id",
    );
    expect(club.now("syncGroup", { memberId: "a-2", generation: 1 }).assignment).toEqual(
      bytes("a-1"),
    );
  });

  test("that lead are told so only when they can leave the assignment as it is", () => {
    const club = new Club();
    const first = join(club, "a-1", { instanceId });
    club.trial.pass(delayMs);
    sync(club, { ana: joined(first) });
    const back = joined(join(club, "a-2", { instanceId, maySkipAssignment: false }));
    expect(back).toMatchObject({ leader: "a-1", members: [], skipAssignment: false });
  });

  test("cause a rebalance when they come back with other topics (KAFKA-12759)", () => {
    const club = new Club();
    const start = (memberId: string, topics: readonly string[]) => {
      const protocols = [{ name: "range", metadata: subscriptionOf(topics) }];
      return join(club, memberId, { instanceId: "host-1", protocols });
    };
    const first = start("ana", ["a", "b"]);
    club.trial.pass(delayMs);
    sync(club, { ana: joined(first) });
    expect(joined(start("ben", ["b", "a"])).generation).toBe(1);
    expect(joined(start("cem", ["a", "b", "c"])).generation).toBe(2);
  });

  test("do not lose their instance to a member that was given an id without one", () => {
    const club = new Club();
    join(club, "a-1", { instanceId });
    club.ask("joinGroup", { newMemberId: "b", mustKnowId: true });
    expect(club.refused("joinGroup", { memberId: "b", instanceId })).toBe("fenced_instance_id");
  });

  test("are removed by their instance alone", () => {
    const club = new Club();
    join(club, "a-1", { instanceId });
    club.trial.pass(delayMs);
    const members = [{ memberId: "", instanceId, reason: null }];
    expect(club.now("leaveGroup", { members }).members[0].code).toBeNull();
    expect(membersOf(club)).toEqual([]);
  });
});

describe("another coordinator", () => {
  test("takes members over in their generation, with a whole session", () => {
    const club = new Club();
    stable(club, "ana", "ben");
    club.trial.pass(9_000);
    club.trial.moveLeader();
    club.trial.pass(9_000);
    expect(codeOf(club.ask("heartbeat", { memberId: "ana", generation: 1 }))).toBe("ok");
    club.trial.pass(1_000);
    expect(membersOf(club)).toEqual(["ana"]);
  });

  test("knows all protocols of the members, so that they can go over to another one", () => {
    const club = new Club();
    const protocols = ["range", "cooperative"].map((name) => ({ name, metadata: bytes(name) }));
    const [ana, ben] = ["ana", "ben"].map((id) => join(club, id, { protocols }));
    club.trial.pass(2 * delayMs);
    sync(club, { ana: joined(ana), ben: joined(ben) });
    club.trial.moveLeader();
    const strange = [{ name: "sticky", metadata: bytes("") }];
    expect(codeOf(join(club, "dan", { protocols: strange }))).toBe("inconsistent_group_protocol");
    const unchanged = club.ask("joinGroup", { memberId: "ben", protocols });
    const cleo = join(club, "cleo", { protocols: protocols.slice(1) });
    for (const memberId of ["ana", "ben"]) club.ask("joinGroup", { memberId, protocols });
    expect(joined(cleo).protocol).toBe("cooperative");
    expect(joined(unchanged).generation).toBe(1);
  });

  test("does not fence a static member that got its id in an unfinished rebalance", () => {
    const club = new Club();
    const instanceId = "a";
    const first = join(club, "a-1", { instanceId });
    club.trial.pass(delayMs);
    sync(club, { ana: joined(first) });
    join(club, "ben");
    const { memberId } = joined(join(club, "a-2", { instanceId }));
    club.trial.moveLeader();
    expect(club.now("joinGroup", { memberId, instanceId }).leader).toBe("a-2");
    expect(club.refused("joinGroup", { memberId: "a-1", instanceId })).toBe("fenced_instance_id");
  });

  test("knows nobody of a group that was about to begin", () => {
    const club = new Club();
    join(club, "ana");
    club.trial.moveLeader();
    expect(club.refused("joinGroup", { memberId: "ana" })).toBe("unknown_member_id");
  });
});

test("a group whose last member leaves is empty, and goes on counting", () => {
  const club = new Club();
  stable(club, "ana");
  const members = [{ memberId: "ana", instanceId: null, reason: "done" }];
  club.now("leaveGroup", { members });
  expect([stateOf(club), generationOf(club)]).toEqual(["Empty", 2]);
  expect(codeOf(club.commit({ 0: 1 }))).toBe("ok");
  expect(stable(club, "ben")["ben"].generation).toBe(3);
});

test("a group is gone when its only member leaves before it has joined with its id", () => {
  const club = new Club();
  expect(club.refused("joinGroup", { mustKnowId: true })).toBe("member_id_required");
  club.now("leaveGroup", { members: [{ memberId: "new", instanceId: null, reason: null }] });
  expect(club.now("listGroups").groups).toEqual([]);
});
