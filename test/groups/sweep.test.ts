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
