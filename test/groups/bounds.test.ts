import { describe, expect, test } from "bun:test";

import { Club, idOf } from "./club.ts";
import { NewMember, subscriptionOf } from "./members.ts";

const bytes = (length: number) => [{ name: "range", metadata: new Uint8Array(length) }];

describe("a coordinator", () => {
  test("refuses names that its records cannot hold, and shortens reasons", () => {
    const club = new Club();
    const long = "n".repeat(40_000);
    expect(club.commit({ 0: 1 }, { groupId: long }).answer).toMatchObject({
      code: "invalid_group_id",
    });
    for (const named of [
      { memberId: long },
      { instanceId: long },
      { clientId: long },
      { protocolType: long },
      { protocols: [{ name: long, metadata: new Uint8Array() }] },
    ])
      expect(club.refused("joinGroup", named)).toBe("invalid_request");
    const joining = { memberId: "ana", memberEpoch: 0, owned: [], rebalanceTimeoutMs: 1_000 };
    expect(club.refused("consumerHeartbeat", { ...joining, topics: [long] })).toBe(
      "invalid_request",
    );
    club.ask("joinGroup", { newMemberId: "ben", reason: long });
    club.trial.pass(1_000);
    const { rebalance } = club.now("describeGroup");
    expect(rebalance.reason.length).toBeLessThan(300);
    club.now("syncGroup", { memberId: "ben", generation: 1 });
  });

  test("takes no assignments that are too large for a record", () => {
    const club = new Club();
    club.ask("joinGroup", { newMemberId: "ana" });
    club.trial.pass(1_000);
    const ana = { memberId: "ana", generation: 1 };
    const assignments = [{ memberId: "ana", assignment: new Uint8Array(5 * 1_024 * 1_024) }];
    expect(club.refused("syncGroup", { ...ana, assignments })).toBe("message_too_large");
    club.now("syncGroup", ana);
  });

  test("lets no member wait for the leader with a long list of assignments", () => {
    const club = new Club();
    for (const newMemberId of ["ana", "ben"]) club.ask("joinGroup", { newMemberId });
    club.trial.pass(10_000);
    const assignments = Array.from({ length: 33 }, () => ({
      memberId: "",
      assignment: new Uint8Array(),
    }));
    const ben = { memberId: "ben", generation: 1, assignments };
    expect(club.refused("syncGroup", ben)).toBe("invalid_request");
    club.now("syncGroup", { ...ben, memberId: "ana" });
    club.now("syncGroup", ben);
  });

  test("has room for so many members of all groups, and forgets those who never came back", () => {
    const club = new Club({ orders: 4 }, { sessionsMax: 2 });
    for (const newMemberId of ["a", "b"])
      expect(
        club.refused("joinGroup", { groupId: newMemberId, newMemberId, mustKnowId: true }),
      ).toBe("member_id_required");
    expect(club.refused("joinGroup", { groupId: "c" })).toBe("coordinator_not_available");
    club.trial.pass(20_000);
    expect(club.ask("joinGroup", { groupId: "c" }).answer).toBeUndefined();
  });

  test("counts groups that have configs alone, and keeps one value of each config", () => {
    const club = new Club({ orders: 4 }, { groupsMax: 2 });
    const name = "consumer.session.timeout.ms";
    const changes = [`${"0".repeat(40_000)}7000`, "8000"].map((value) => ({ name, value }));
    for (const groupId of ["a", "b"]) club.now("alterConfigs", { groupId, changes });
    expect(club.refused("alterConfigs", { groupId: "c", changes })).toBe(
      "coordinator_not_available",
    );
    const { configs } = club.now("describeConfigs", { groupId: "a" });
    expect(configs.find((one) => one.name === name)?.value).toBe("8000");
  });

  test("that is full of configured names lets them be used, and reset to make room", () => {
    const club = new Club({ orders: 4 }, { groupsMax: 1 });
    const name = "consumer.session.timeout.ms";
    club.now("alterConfigs", { changes: [{ name, value: "8000" }] });
    expect(club.commit({ 0: 1 }).answer?.ok).toBe(true);
    club.now("deleteGroup");
    expect(club.commit({ 0: 1 }, { groupId: "other" }).answer?.ok).toBe(false);
    club.now("alterConfigs", { changes: [{ name, value: null }] });
    club.trial.pass(1_000);
    expect(club.commit({ 0: 1 }, { groupId: "other" }).answer?.ok).toBe(true);
  });

  test("takes no more groups than it has room for, and new ones when others have gone", () => {
    const club = new Club({ orders: 4 }, { groupsMax: 3 });
    for (const groupId of ["a", "b", "c"]) club.commit({ 0: 1 }, { groupId });
    expect(club.refused("joinGroup", { groupId: "d" })).toBe("coordinator_not_available");
    expect(club.commit({ 0: 2 }, { groupId: "a" }).answer?.ok).toBe(true);
    club.now("deleteGroup", { groupId: "b" });
    expect(club.commit({ 0: 1 }, { groupId: "d" }).answer?.ok).toBe(true);
    expect(club.commit({ 0: 1 }, { groupId: "e" }).answer?.ok).toBe(false);
  });

  test("that is full refuses what grows, and goes on with what does not", () => {
    const club = new Club({ orders: 4 }, { stateBytesMax: 10_000 });
    const commit = (groupId: string, offset: number) => {
      const partitions = [{ partition: 0, offset, leaderEpoch: -1, metadata: "m".repeat(4_000) }];
      const topics = [{ topic: "orders", topicId: idOf("orders"), partitions }];
      return club.refused("commitOffsets", { groupId, topics }) ?? "ok";
    };
    const full = "coordinator_not_available";
    expect([commit("a", 1), commit("b", 1), commit("c", 1)]).toEqual(["ok", "ok", full]);
    club.trial.moveLeader();
    expect([commit("c", 1), commit("a", 2)]).toEqual([full, "ok"]);
    expect(club.refused("joinGroup", { protocols: bytes(4_000) })).toBe(full);
    const topics = Array.from({ length: 1_000 }, () => "");
    expect(club.refused("poll", { memberId: "ana", memberEpoch: 0, topics })).toBe(full);
    club.now("deleteGroup", { groupId: "b" });
    club.trial.pass(1_000);
    expect(commit("c", 1)).toBe("ok");
  });

  test("does not spin on a static member that stays away with a rebalance timeout of 0", () => {
    const club = new Club();
    club.ask("joinGroup", { newMemberId: "ana", instanceId: "a", rebalanceTimeoutMs: 0 });
    club.ask("joinGroup", { newMemberId: "ben" });
    club.trial.pass(1_000);
    club.now("leaveGroup", { members: [{ memberId: "ben", instanceId: null, reason: null }] });
    club.trial.pass(20_000);
    expect(club.now("describeGroup").state).toBe("Empty");
  });

  test("keeps no more than 4 MiB of what the members of a group say", () => {
    const club = new Club();
    const big = { protocols: bytes(3 * 1_024 * 1_024) };
    expect(club.ask("joinGroup", { newMemberId: "ana", ...big }).answer).toBeUndefined();
    expect(club.refused("joinGroup", { newMemberId: "ben", ...big })).toBe(
      "group_max_size_reached",
    );
    const protocol = { name: "n".repeat(1_000), metadata: new Uint8Array() };
    const named = { protocols: Array.from({ length: 3_000 }, () => protocol) };
    expect(club.refused("joinGroup", { newMemberId: "bob", ...named })).toBe(
      "group_max_size_reached",
    );
    expect(
      club.ask("joinGroup", { newMemberId: "cleo", protocols: bytes(1_000) }).answer,
    ).toBeUndefined();
    const topics = Array.from(
      { length: 50_000 },
      (_, n) => `a topic with a long name ${"x".repeat(80)} ${n}`,
    );
    const joining = {
      memberId: "dan",
      memberEpoch: 0,
      owned: [],
      rebalanceTimeoutMs: 1_000,
      topics,
    };
    expect(club.refused("consumerHeartbeat", { groupId: "other", ...joining })).toBe(
      "group_max_size_reached",
    );
  });
});

test("a long name in a LeaveGroup does not reach the group's record", () => {
  const club = new Club();
  club.ask("joinGroup", { newMemberId: "ana" });
  club.trial.pass(500);
  club.ask("joinGroup", { newMemberId: "ben", mustKnowId: true });
  const members = [{ memberId: "ben", instanceId: "x".repeat(32_767), reason: null }];
  club.ask("leaveGroup", { members });
  club.trial.pass(60_000);
  expect(club.now("describeGroup").state).toBe("Empty");
});

test("a classic member with megabytes of metadata joins a consumer group again at little cost", () => {
  const club = new Club();
  new NewMember(club, "ana", ["orders"]).step();
  const [first, protocols] = [bytes(3_900_000), bytes(3_900_000)];
  for (const [{ metadata }] of [first, protocols]) metadata.set(subscriptionOf(["orders"]));
  const { memberId } = club.now("joinGroup", { protocols: first });
  const [before, written] = [process.cpuUsage(), club.trial.log.length];
  club.now("joinGroup", { memberId, protocols });
  expect(process.cpuUsage(before).user).toBeLessThan(500_000);
  expect(club.trial.log).toHaveLength(written);
});
