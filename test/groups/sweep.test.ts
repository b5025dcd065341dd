import { expect, test } from "bun:test";

import { groupOf } from "../../src/connector-names.ts";
import { Club } from "./club.ts";
import { subscriptionOf } from "./members.ts";

test("a wide group expires a thousand offsets at a time, and goes behind the last", () => {
  const club = new Club({ orders: 1_100 }, { offsetsRetentionMs: 1_000, sweepIntervalMs: 2_000 });
  club.commit(Array.from({ length: 1_100 }, () => 1));
  const joining = { memberEpoch: 0, owned: [], rebalanceTimeoutMs: 60_000, topics: [] };
  club.now("consumerHeartbeat", { memberId: "ana", ...joining });
  club.now("consumerHeartbeat", { memberId: "ana", memberEpoch: -1 });
  club.trial.pass(2_000);
  expect(Object.keys(club.offsets())).toHaveLength(100);
  expect(club.now("describeGroup").type).toBe("consumer");
  club.trial.pass(200);
  expect(club.now("listGroups").groups).toEqual([]);
});

const dayMs = 24 * 3_600_000;
const short = { offsetsRetentionMs: 5_000, sweepIntervalMs: 1_000 };
const reading = (topic: string) => [{ name: "range", metadata: subscriptionOf([topic]) }];

test.each([
  ["first", {}],
  ["later", { 0: 6 }],
  ["repeated", { 0: 7 }],
])("a %s commit is kept as long as it asks, whoever else commits or leads", (_, before) => {
  const club = new Club({ orders: 2 }, short);
  club.commit(before);
  club.commit({ 0: 7 }, { retentionMs: 20_000 });
  club.commit({ 1: 1 });
  club.commit({ 1: 2 }, { retentionMs: 6_000 });
  club.trial.moveLeader();
  club.trial.pass(19_000);
  expect(club.offsets()[0]).toBe(7);
  club.trial.pass(3_000);
  expect(club.offsets()).toEqual({});
});

test("a commit cannot shorten the node's retention", () => {
  const club = new Club({ orders: 1 }, short);
  club.commit({ 0: 7 }, { retentionMs: 0 });
  club.trial.pass(4_000);
  expect(club.offsets()).toEqual({ 0: 7 });
});

test("an offset that asks to be kept for ever goes with its topic", () => {
  const club = new Club({ orders: 1 }, short);
  club.commit({ 0: 7 }, { retentionMs: 2 ** 63 });
  club.trial.moveLeader();
  club.trial.pass(9_000);
  expect(club.offsets()).toEqual({ 0: 7 });
  club.topics.delete("orders");
  club.trial.pass(2_000);
  expect(club.now("listGroups").groups).toEqual([]);
});

test.each([
  ["is told its id", { mustKnowId: true }],
  ["reads another topic, and has not synced", {}],
])("old offsets outlast a rebalance in which their readers have left and the next %s", (_, how) => {
  const club = new Club({ orders: 1 }, { ...short, initialRebalanceDelayMs: 0 });
  club.commit({ 0: 7 });
  club.ask("joinGroup", { newMemberId: "ana", protocols: reading("orders") });
  club.trial.pass(1);
  club.now("syncGroup", { memberId: "ana", generation: 1 });
  club.trial.pass(7_000);
  club.ask("joinGroup", { newMemberId: "ben", protocols: reading("audit"), ...how });
  club.ask("joinGroup", { newMemberId: "cem", protocols: reading("orders") });
  for (const memberId of ["cem", "ana"])
    club.now("leaveGroup", { members: [{ memberId, instanceId: null, reason: null }] });
  club.trial.pass(1_000);
  expect(club.offsets()).toEqual({ 0: 7 });
  club.trial.pass(20_000);
  expect(club.now("listGroups").groups).toEqual([]);
});

test("a sink's offsets stay for a week, however short the node's retention", () => {
  const club = new Club({ orders: 1 }, { offsetsRetentionMs: 60_000, sweepIntervalMs: dayMs });
  const groupId = groupOf("shop");
  club.commit({ 0: 7 }, { groupId });
  club.trial.pass(6 * dayMs);
  expect(club.offsets(groupId)).toEqual({ 0: 7 });
  club.trial.pass(2 * dayMs);
  expect(club.offsets(groupId)).toEqual({});
});
