// What a request repeats, or many members say alike, costs once.

import { expect, test } from "bun:test";

import { uniform } from "../../src/groups/consumer/assignors.ts";
import { pendingOffsets } from "../../src/groups/pending-offsets.ts";
import type { RequestOf } from "../../src/groups/requests.ts";
import { Club, idOf } from "./club.ts";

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

test("the uniform assignor reads a subscription that members share once", () => {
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
  const assignment = uniform(members, new Map(ids.map((id) => [id, 1])));
  expect(Array.from(assignment.values(), ({ size }) => size)).toEqual(times(100, () => 2));
  expect(reads).toBe(1);
});
