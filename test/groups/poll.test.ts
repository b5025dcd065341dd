import { describe, expect, test } from "bun:test";
import { noUuid } from "../../src/schema/field.ts";
import type { OfTopic, PartitionOffset } from "../../src/groups/requests.ts";
import { Club, idOf, type TrialTopics } from "./club.ts";

const topicId = idOf("orders");
const both = [{ topicId, partitions: [0, 1] }];

const done = (offsets: Readonly<Record<number, number>>): readonly OfTopic<PartitionOffset>[] => [
  {
    topic: "orders",
    topicId,
    partitions: Object.entries(offsets).map(([partition, offset]) => {
      return { partition: Number(partition), offset, leaderEpoch: -1, metadata: "" };
    }),
  },
];

const joins = (club: Club, memberId: string) =>
  club.now("poll", { memberId, memberEpoch: 0, topics: ["orders"] });

describe("poll", () => {
  test("commits what is done, and lets go of what others are to have", () => {
    const club = new Club({ orders: 2 });
    const { memberEpoch } = joins(club, "a");
    joins(club, "b");
    club.trial.pass(1_000);
    const after = club.now("poll", { memberId: "a", memberEpoch, done: done({ 0: 5, 1: 7 }) });
    expect(after.assignment[0].partitions).toHaveLength(1);
    expect(club.offsets()).toEqual({ 0: 5, 1: 7 });
    expect(club.now("poll", { memberId: "b", memberEpoch: 1 }).assignment).toHaveLength(1);
  });

  test("keeps for a member what it has in hand, until it says that it is done", () => {
    const club = new Club({ orders: 2 });
    const { memberEpoch } = joins(club, "a");
    joins(club, "b");
    club.trial.pass(1_000);
    const working = { memberId: "a", memberEpoch, owned: both };
    expect(club.now("poll", working).assignment[0].partitions).toHaveLength(1);
    expect(club.now("poll", { memberId: "b", memberEpoch: 1 }).assignment).toEqual([]);
    club.now("poll", { memberId: "a", memberEpoch, done: done({ 0: 5, 1: 7 }) });
    expect(club.offsets()).toEqual({ 0: 5, 1: 7 });
    expect(club.now("poll", { memberId: "b", memberEpoch: 1 }).assignment).toHaveLength(1);
  });

  test.each<[string, (topics: TrialTopics) => void]>([
    ["no such topic", (topics) => topics.delete("orders")],
    ["a former topic of that name", (topics) => topics.set("orders", 2, idOf("former"))],
    ["fewer partitions", (topics) => topics.set("orders", 1)],
  ])("a new coordinator that knows %s waits for the metadata, and drops no commit", (_, lag) => {
    for (const stored of [[], done({ 1: 3 })]) {
      const club = new Club({ orders: 2 });
      const member = { memberId: "a", memberEpoch: joins(club, "a").memberEpoch };
      club.now("poll", { ...member, done: stored });
      lag(club.topics);
      club.topics.lags = true;
      club.trial.moveLeader();
      const poll = { ...member, done: done({ 1: 7 }) };
      expect(club.refused("poll", poll)).toBe("coordinator_load_in_progress");
      expect(club.refused("fetchOffsets")).toBe("coordinator_load_in_progress");
      expect(club.commit({ 0: 1 }).answer).toMatchObject({ code: "coordinator_load_in_progress" });
      expect(club.offsets("another")).toEqual({});
      club.topics.set("orders", 2);
      club.topics.lags = false;
      club.now("poll", poll);
      expect(club.offsets()).toEqual({ 1: 7 });
    }
  });

  test("takes no commit back, whichever request comes last", () => {
    const club = new Club({ orders: 2 });
    const { memberEpoch } = joins(club, "a");
    for (const offset of [3, 9, 3])
      club.now("poll", { memberId: "a", memberEpoch, done: done({ 0: offset }) });
    expect(club.offsets()).toEqual({ 0: 9 });
  });

  test("leaves a member no plain commit by token of what it lacks", () => {
    const club = new Club({ orders: 2, other: 1 });
    const { memberEpoch } = club.now("poll", { memberId: "a", memberEpoch: 0, topics: ["other"] });
    const commit = { memberId: "a", generation: memberEpoch, topics: done({ 0: 5 }) };
    expect(club.refused("commitOffsets", { ...commit, isByToken: true })).toBe(
      "stale_member_epoch",
    );
    club.now("commitOffsets", commit);
    expect(club.offsets()).toEqual({ 0: 5 });
  });

  test("that is refused for what it wants does not deny what it has committed", () => {
    const club = new Club({ orders: 2 });
    const poll = { memberId: "a", memberEpoch: joins(club, "a").memberEpoch, pattern: "(" };
    expect(club.ask("poll", poll).answer).toMatchObject({ sideEffects: "none" });
    const { answer } = club.ask("poll", { ...poll, done: done({ 0: 5 }) });
    expect(club.offsets()).toEqual({ 0: 5 });
    expect(answer).toMatchObject({ code: "invalid_regular_expression", sideEffects: "unknown" });
  });

  test("is fenced when the member is gone, or when another has what it did", () => {
    const club = new Club({ orders: 2 });
    const { memberEpoch } = joins(club, "a");
    joins(club, "b");
    club.trial.pass(1_000);
    const late = { memberId: "a", memberEpoch, done: done({ 0: 5, 1: 7 }) };
    const kept = club.now("poll", { memberId: "a", memberEpoch }).assignment[0].partitions;
    const { answer } = club.ask("poll", late);
    const lost = [{ topic: "orders", partition: 1 - kept[0] }];
    expect(answer).toMatchObject({ code: "fenced_member_epoch", members: { lost } });
    expect(club.refused("poll", { ...late, memberId: "c" })).toBe("fenced_member_epoch");
    expect(club.offsets()).toEqual({});
  });

  test("whose answer was lost while a partition went on is answered alike", () => {
    const club = new Club({ orders: 2 });
    const { memberEpoch } = joins(club, "a");
    joins(club, "b");
    club.trial.pass(1_000);
    const poll = { memberId: "a", memberEpoch, done: done({ 0: 5, 1: 7 }) };
    const lost = club.now("poll", poll);
    expect(club.now("poll", { memberId: "b", memberEpoch: 1 }).assignment).toHaveLength(1);
    expect(club.now("poll", poll)).toEqual(lost);
  });

  test("of a member that nobody hears any more ends with its session", () => {
    const club = new Club({ orders: 2 });
    const short = { memberId: "a", memberEpoch: 0, topics: ["orders"], sessionTimeoutMs: 6_000 };
    const { memberEpoch } = club.now("poll", short);
    club.trial.pass(5_900);
    club.now("poll", { memberId: "a", memberEpoch });
    club.trial.pass(5_900);
    expect(club.now("describeGroup").members[0]).toMatchObject({ silentMs: 5_900 });
    club.trial.pass(200);
    expect(club.refused("poll", { memberId: "a", memberEpoch })).toBe("fenced_member_epoch");
    expect(
      club.commit({ 0: 1 }, { topics: [{ ...done({ 0: 1 })[0], topicId: noUuid }] }).answer?.ok,
    ).toBe(true);
  });

  test("tells since when a member has a partition, and fences work on one that it lost and got again", () => {
    const club = new Club({ orders: 2 });
    const { memberEpoch } = joins(club, "a");
    joins(club, "b");
    club.trial.pass(1_000);
    const [{ partitions: kept }] = club.now("poll", { memberId: "a", memberEpoch }).assignment;
    club.now("consumerHeartbeat", { memberId: "b", memberEpoch: -1 });
    club.trial.pass(1_000);
    const [{ partitions, since }] = club.now("poll", { memberId: "a", memberEpoch }).assignment;
    expect(partitions).toHaveLength(2);
    for (const [at, partition] of partitions.entries())
      expect(since[at] > memberEpoch).toBe(partition !== kept[0]);
    expect(club.refused("poll", { memberId: "a", memberEpoch, owned: both })).toBe(
      "fenced_member_epoch",
    );
  });
});

test("a member with a short session is asked for three heartbeats within it", () => {
  const club = new Club();
  const short = { memberId: "a", memberEpoch: 0, topics: ["orders"], sessionTimeoutMs: 6_000 };
  const { memberEpoch } = club.now("poll", short);
  for (let polls = 0; polls < 4; polls += 1) {
    club.trial.pass(5_000);
    const { heartbeatIntervalMs } = club.now("poll", { memberId: "a", memberEpoch });
    expect(heartbeatIntervalMs).toBeLessThanOrEqual(2_000);
  }
});
