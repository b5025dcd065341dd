import { expect, test } from "bun:test";

import { Club } from "./club.ts";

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

const short = { offsetsRetentionMs: 5_000, sweepIntervalMs: 1_000 };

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
