// What a request repeats, or many members say alike, costs once.

import { expect, test } from "bun:test";

import { range, uniform } from "../../src/groups/consumer/assignors.ts";
import { writeAssignment } from "../../src/groups/consumer-protocol.ts";
import { pendingOffsets } from "../../src/groups/pending-offsets.ts";
import type { RequestOf } from "../../src/groups/requests.ts";
import { Club, idOf } from "./club.ts";
import { subscriptionOf } from "./members.ts";

const times = <T>(length: number, make: (at: number) => T): T[] =>
  Array.from({ length }, (_, at) => make(at));

test("a protocol that a member repeats does not fill the next coordinator", () => {
  const club = new Club();
  const protocols = times(1_000, (at) => {
    return { name: "range", metadata: new Uint8Array(at === 0 ? 20_000 : 0) };
  });
  club.ask("joinGroup", { protocols });
  club.trial.pass(1_000);
  club.now("syncGroup", { memberId: "new", generation: 1 });
  club.trial.moveLeader();
  expect(club.commit({ 0: 1 }, { groupId: "other" }).answer).toMatchObject({ ok: true });
});

test("of a partition that a transaction's commit repeats, the last offset is pending", () => {
  const club = new Club();
  const partitions = times(5, (offset) => {
    return { partition: offset % 2, offset, leaderEpoch: -1, metadata: "" };
  });
  club.now("commitOffsets", {
    topics: [{ topic: "orders", topicId: idOf("orders"), partitions }],
    transaction: { producerId: 7 } as NonNullable<RequestOf<"commitOffsets">["transaction"]>,
  });
  expect(pendingOffsets(club.trial.states).map(({ value }) => value?.offset)).toEqual([3, 4]);
});

test("a member that a LeaveGroup repeats is removed once", () => {
  const [once, often] = [1, 100].map((count) => {
    const club = new Club();
    club.now("poll", { memberId: "a", instanceId: "i", memberEpoch: 0, topics: ["orders"] });
    const members = times(count, () => ({ memberId: "", instanceId: "i", reason: null }));
    club.now("leaveGroup", { members });
    return club.trial.log.length;
  });
  expect(often).toBe(once);
});

test.each([uniform, range])(
  "assignor %# reads a subscription that members share once",
  (assign) => {
    const ids = times(200, String);
    let reads = 0;
    const topics = new Set(ids);
    topics[Symbol.iterator] = () => {
      reads += 1;
      return topics.values();
    };
    const members = times(100, (at) => {
      return { memberId: `m${at}`, instanceId: null, topics, had: new Map() };
    });
    const assignment = assign(members, new Map(ids.map((id) => [id, 100])));
    const counts = Array.from(assignment.values(), (shares) => [...shares.values()].flat().length);
    expect(counts).toEqual(times(100, () => 200));
    expect(reads).toBe(1);
  },
);

test("a pattern counts anew for each list of topics that is named beside it", () => {
  const club = new Club();
  const join = (memberId: string, topic: string) =>
    club.ask("consumerHeartbeat", {
      memberId,
      memberEpoch: 0,
      pattern: ".*",
      topics: [topic],
      owned: [],
      rebalanceTimeoutMs: 9_000,
    }).answer;
  for (const at of times(50, String)) expect(join(at, `t${at}`)).toMatchObject({ ok: true });
  expect(join("alike", "t0")).toMatchObject({ ok: true });
  expect(join("other", "t50")).toMatchObject({ code: "group_max_size_reached" });
});

test("a classic group that lists 150,000 partitions is not converted", () => {
  const club = new Club();
  const protocols = [{ name: "range", metadata: subscriptionOf(["orders"]) }];
  const assignments = times(3, (at) => {
    club.ask("joinGroup", { protocols, newMemberId: `m${at}` });
    const partitions = times(50_000, (partition) => 50_000 * at + partition);
    return {
      memberId: `m${at}`,
      assignment: writeAssignment([{ topic: "orders", partitions }], 0),
    };
  });
  club.trial.pass(4_000);
  expect(club.now("syncGroup", { memberId: "m0", generation: 1, assignments }).ok).toBe(true);
  const { answer } = club.ask("poll", { memberId: "a", memberEpoch: 0, topics: ["orders"] });
  expect(answer).toMatchObject({ code: "group_max_size_reached" });
});
