import { describe, expect, spyOn, test } from "bun:test";

import { changedOffsets, offsetsOf, type OffsetChange } from "../../src/groups/group-offsets.ts";
import { applyMarker, pendingOffsets } from "../../src/groups/pending-offsets.ts";
import { noUuid } from "../../src/schema/field.ts";
import type { RequestOf } from "../../src/groups/requests.ts";
import { Club, idOf } from "./club.ts";
import { ClassicMember, NewMember, subscriptionOf } from "./members.ts";

const day = 24 * 3_600_000;

describe("committed offsets", () => {
  test("are told as they were committed, -1 where none is", () => {
    const club = new Club();
    club.commit({ 0: 7, 2: 9 });
    const wanted = [{ topic: "orders", topicId: noUuid, partitions: [0, 1, 2] }];
    const { topics } = club.now("fetchOffsets", { topics: wanted });
    expect(topics[0].partitions.map(({ offset }) => offset)).toEqual([7, -1, 9]);
    expect(club.offsets()).toEqual({ 0: 7, 2: 9 });
  });

  test("come back with leader epoch and metadata, also from another leader", () => {
    const club = new Club();
    const partitions = [{ partition: 1, offset: 5, leaderEpoch: 3, metadata: "é" }];
    club.now("commitOffsets", { topics: [{ topic: "orders", topicId: noUuid, partitions }] });
    club.trial.moveLeader();
    expect(club.now("fetchOffsets").topics[0].partitions).toEqual(partitions);
  });

  test("are not written again while they stay the same", () => {
    const club = new Club();
    for (const offset of [7, 7, 8, 8]) club.commit({ 0: offset });
    expect(club.trial.log).toHaveLength(2);
    club.trial.pass(3_600_000);
    club.commit({ 0: 8 });
    expect(club.trial.log).toHaveLength(3);
  });

  test("of a topic that was deleted and made anew are not told", () => {
    const club = new Club();
    club.commit({ 0: 7, 1: 8 });
    club.topics.set("orders", 4, idOf("orders again"));
    expect(club.offsets()).toEqual({});
    club.commit({ 1: 2 });
    expect(club.offsets()).toEqual({ 1: 2 });
  });

  test("of a deleted topic are not listed: kafka-consumer-groups would fail (automq 1262)", () => {
    const club = new Club();
    club.commit({ 0: 7 });
    club.topics.delete("orders");
    expect(club.offsets()).toEqual({});
  });

  test("of a former topic are not told to a door that knows no topic of that name", () => {
    const club = new Club();
    club.commit({ 0: 7 });
    const topics = [{ topic: "orders", topicId: noUuid, partitions: [0] }];
    const told = () => club.now("fetchOffsets", { topics }).topics[0].partitions[0].offset;
    club.topics.delete("orders");
    const whileDeleted = told();
    club.topics.set("orders", 4, idOf("orders again"));
    expect([whileDeleted, told()]).toEqual([-1, -1]);
  });

  test("of a former topic do not take the new one's away, sent late or in a transaction", () => {
    const club = new Club();
    const producerId = 7;
    club.commit({ 0: 7 }, { transaction: { producerId, producerEpoch: 0, version: 2, serial: 1 } });
    club.topics.set("orders", 4, idOf("orders again"));
    club.commit({ 1: 2 });
    const partitions = [{ partition: 0, offset: 8, leaderEpoch: -1, metadata: "" }];
    const topics = [{ topic: "orders", topicId: idOf("orders"), partitions }];
    const [late] = club.now("commitOffsets", { topics }).topics[0].partitions;
    expect(late.code).toBe("unknown_topic_or_partition");
    applyMarker(club.trial.states, { producerId, type: "commit" });
    expect(club.offsets()).toEqual({ 1: 2 });
  });

  test("are refused beyond the topic, and with too much metadata", () => {
    const club = new Club();
    const partitions = [
      { partition: 4, offset: 1, leaderEpoch: -1, metadata: "" },
      { partition: 0, offset: 1, leaderEpoch: -1, metadata: "x".repeat(4_097) },
    ];
    const topics = ["orders", "none"].map((topic) => ({ topic, topicId: noUuid, partitions }));
    const codes = club
      .now("commitOffsets", { topics })
      .topics.map(({ partitions: outcomes }) => outcomes.map(({ code }) => code));
    expect(codes).toEqual([
      ["unknown_topic_or_partition", "offset_metadata_too_large"],
      ["unknown_topic_or_partition", "unknown_topic_or_partition"],
    ]);
    expect(club.trial.log).toHaveLength(0);
  });

  test("go when nobody has committed for a week, and the group with them", () => {
    const club = new Club();
    club.commit({ 0: 7 });
    club.trial.pass(6 * day);
    club.commit({ 1: 8 });
    club.trial.pass(1.1 * day);
    expect(club.offsets()).toEqual({ 1: 8 });
    club.trial.pass(6 * day);
    expect(club.now("listGroups").groups).toEqual([]);
    expect([...club.trial.states.keys()]).toEqual([]);
  });

  test("of an unknown topic or partition are not told as deleted", () => {
    const club = new Club({ orders: 1 });
    club.commit({ 0: 7 });
    const topics = [
      { topic: "odrers", topicId: noUuid, partitions: [0] },
      { topic: "orders", topicId: noUuid, partitions: [-1, 0, 1] },
    ];
    const told = club.now("deleteOffsets", { topics }).topics.flatMap((one) => one.partitions);
    const unknown = "unknown_topic_or_partition";
    expect(told.map(({ code }) => code)).toEqual([unknown, unknown, null, unknown]);
  });

  test("are deleted one by one, or with the group", () => {
    const club = new Club();
    club.commit({ 0: 7, 1: 8 });
    const topics = [{ topic: "orders", topicId: noUuid, partitions: [1, 2] }];
    club.now("deleteOffsets", { topics });
    expect(club.offsets()).toEqual({ 0: 7 });
    club.now("deleteGroup");
    expect(club.refused("deleteGroup")).toBe("group_id_not_found");
    expect(club.refused("describeGroup")).toBe("group_id_not_found");
  });
});

describe("an offset of a quiet partition, older than the retention,", () => {
  const settings = { offsetsRetentionMs: 5_000, sweepIntervalMs: 1_000 };
  const topics = [{ topic: "orders", topicId: noUuid, partitions: [0] }];

  function readBy(metadata: Uint8Array): Club {
    const club = new Club({ orders: 1 }, settings);
    club.commit({ 0: 7 });
    club.ask("joinGroup", { protocols: [{ name: "range", metadata }] });
    club.trial.pass(500);
    club.now("syncGroup", { memberId: "new", generation: 1 });
    club.trial.pass(8_000);
    return club;
  }

  test("stays for kafka-go, whose subscription says version 1 and has the fields of version 0", () => {
    const club = readBy(subscriptionOf(["orders"]).subarray(0, -4));
    expect(club.offsets()).toEqual({ 0: 7 });
    const [{ partitions }] = club.now("deleteOffsets", { topics }).topics;
    expect(partitions[0].code).toBe("group_subscribed_to_topic");
  });

  test("stays for a member whose subscription cannot be read", () => {
    expect(readBy(Uint8Array.of(1)).offsets()).toEqual({ 0: 7 });
  });

  test("goes when the members read other topics", () => {
    expect(readBy(subscriptionOf(["offers"])).offsets()).toEqual({});
  });

  test.each([
    ["classic", ClassicMember],
    ["consumer", NewMember],
  ])("stays while the only member of a %s group restarts and is told its id", (_, Member) => {
    const club = new Club({ orders: 1 }, settings);
    club.commit({ 0: 7 });
    const member = new Member(club, "a", ["orders"]);
    for (let second = 0; second < 8; second += 1) {
      member.step();
      club.trial.pass(1_000);
    }
    member.leave();
    expect(club.refused("joinGroup", { mustKnowId: true })).toBe("member_id_required");
    club.trial.pass(2_000);
    expect(club.offsets()).toEqual({ 0: 7 });
    club.trial.pass(20_000);
    expect([...club.trial.states.keys()]).toEqual([]);
  });
});

describe("columns of offsets", () => {
  test("hold what a map would", () => {
    const byPartition = new Map<number, object>();
    let columns: ReturnType<typeof changedOffsets> = null;
    let seed = 1;
    const random = (below: number): number => (seed = (seed * 48_271) % 2_147_483_647) % below;
    for (let round = 0; round < 500; round += 1) {
      const changes = Array.from({ length: 1 + random(5) }, (): OffsetChange => {
        const partition = random(20);
        const metadata = random(9) === 0 ? "m" : "";
        const committed = { offset: random(1_000), leaderEpoch: random(3), metadata, time: round };
        return { partition, topicId: noUuid, committed: random(4) === 0 ? null : committed };
      });
      columns = changedOffsets(columns ?? undefined, changes);
      for (const { partition, committed } of changes)
        if (committed === null) byPartition.delete(partition);
        else byPartition.set(partition, { partition, ...committed });
      const rows = columns === null ? [] : [...offsetsOf(columns)];
      expect(rows).toEqual(
        [...byPartition].sort(([a], [b]) => a - b).map(([, row]) => row) as typeof rows,
      );
    }
  });

  test("are copied in blocks, also where one of many has metadata, comes or goes", () => {
    const committed = { offset: 1, leaderEpoch: -1, metadata: "m", time: 0 };
    const rowOf = (partition: number): OffsetChange => ({ partition, topicId: noUuid, committed });
    const wide = changedOffsets(
      undefined,
      Array.from({ length: 1_000 }, (_, at) => rowOf(2 * at)),
    )!;
    using copies = spyOn(Float64Array.prototype, "set");
    changedOffsets(wide, [rowOf(10), rowOf(101), { ...rowOf(1_000), committed: null }]);
    expect(copies).toHaveBeenCalledTimes(6);
  });
});

test.each(["deleteGroup", "deleteOffsets"] as const)(
  "%s finds a group whose first offset waits for a transaction",
  (kind) => {
    const club = new Club();
    const transaction = { producerId: 7 } as NonNullable<RequestOf<"commitOffsets">["transaction"]>;
    club.commit({ 0: 5 }, { transaction });
    expect(club.ask("describeGroup", {}).answer).toMatchObject({ state: "Empty" });
    const topics = [{ topic: "orders", topicId: idOf("orders"), partitions: [0] }];
    expect(club.ask(kind, { topics }).answer).toMatchObject({ ok: true });
    expect(pendingOffsets(club.trial.states)).toEqual([]);
  },
);

test("a group whose first offset waits for a transaction has its place, also the last one", () => {
  const club = new Club({ orders: 4 }, { groupsMax: 1 });
  const transaction = { producerId: 7 } as NonNullable<RequestOf<"commitOffsets">["transaction"]>;
  club.commit({ 0: 5 }, { transaction });
  club.commit({ 1: 5 }, { transaction });
  expect(pendingOffsets(club.trial.states)).toHaveLength(2);
});
