// What groups make a node keep and read: all coordinators together, the past of commits, lists within subscriptions.

import { expect, test } from "bun:test";
import { CommitHistory } from "../../src/groups/commit-history.ts";
import { readSubscription } from "../../src/groups/consumer-protocol.ts";
import { changedOffsets } from "../../src/groups/group-offsets.ts";
import { NodeRoom } from "../../src/groups/node-room.ts";
import { Club, idOf } from "./club.ts";

const full = "coordinator_not_available";
const long = "m".repeat(4_000);

function coordinators(): Club[] {
  const [room, settings] = [new NodeRoom(), { ownBytes: 100, sharedBytesMax: 36_000 }];
  return Array.from({ length: 10 }, () => new Club({ orders: 4 }, settings, room));
}

function commits(club: Club, metadata: string, groupId = "billing"): boolean {
  const partitions = [{ partition: 0, offset: club.trial.log.length, leaderEpoch: -1, metadata }];
  const topics = [{ topic: "orders", topicId: idOf("orders"), partitions }];
  return club.refused("commitOffsets", { groupId, topics }) !== full;
}

test.each([
  ["ASCII", 1, 4, long],
  ["wide characters", 1, 2, `ā${long}`],
  ["ASCII", 3, 1, long],
])(
  "metadata of %s with %d replicas fits %d times, and others go on",
  (_, replicas, count, text) => {
    const clubs = coordinators();
    for (const { trial } of clubs) trial.replicas = replicas;
    expect(clubs.filter((club) => commits(club, text)).length).toBe(count);
    expect(clubs.every((club) => commits(club, "short", "honest"))).toBe(true);
    expect(commits(clubs[0], text)).toBe(true);
  },
);

test("a new leader counts what it has once, and what was deleted is room for all", () => {
  const clubs = coordinators();
  for (const club of clubs) commits(club, long);
  clubs[0].trial.moveLeader();
  expect(commits(clubs[9], long)).toBe(false);
  clubs[0].now("deleteGroup");
  for (const { trial } of clubs) trial.pass(1_000);
  // One attempt has only a few counted again.
  expect(commits(clubs[9], long) || commits(clubs[9], long)).toBe(true);
});

test("large members and plain offsets are bounded too, and leave room for small members", () => {
  const clubs = coordinators();
  const protocols = [{ name: "range", metadata: new Uint8Array(8_000) }];
  expect(clubs.filter((club) => club.refused("joinGroup", { protocols }) !== full).length).toBe(3);
  expect(Array.from({ length: 40 }, (_, at) => commits(clubs[8], "", `g${at}`))).toContain(false);
  expect(clubs[8].refused("joinGroup")).toBeUndefined();
});

test.each([
  [1_000, 60, ""],
  [100, 60, long],
  [10_000, 7, ""],
])("of a group with %d partitions %d steps are remembered", (length, steps, metadata) => {
  const history = new CommitHistory();
  const presentAt = (time: number) => {
    const committed = { offset: time, leaderEpoch: -1, metadata, time };
    const rows = Array.from({ length }, (_, partition) => ({ partition, topicId: "t", committed }));
    const topics = new Map([["orders", changedOffsets(undefined, rows)!]]);
    return { offsets: { type: "offsets", topics }, time } as const;
  };
  for (let step = 0; step < 60; step += 1) history.keep("g", presentAt(step * 10_000));
  const asked = { groupId: "g", partitions: [{ topic: "orders", partition: 0 }], samplesMax: 60 };
  const told = history.read({ kind: "commitHistory", ...asked }, presentAt(600_000));
  expect(told.ok && told.samples.length).toBe(steps);
});

function subscription(topics: number): Uint8Array {
  const metadata = new Uint8Array(10 + 2 * topics);
  new DataView(metadata.buffer).setInt32(2, topics);
  return metadata;
}

test("a subscription counts by its topics, and one of too many is not read", () => {
  expect(readSubscription(subscription(20_000))?.topics.length).toBe(20_000);
  expect(readSubscription(subscription(999_000))?.topics.length).toBeUndefined();
  const protocols = [{ name: "range", metadata: subscription(999_000) }];
  expect(new Club().refused("joinGroup", { protocols })).toBe("group_max_size_reached");
});
