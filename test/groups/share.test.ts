import { expect, test } from "bun:test";
import { Club } from "./club.ts";

const ask = (club: Club, ...request: Parameters<Club["ask"]>) => club.ask(...request).answer;
const joining = { memberId: "a", topics: ["orders", "later"] };

test("a member has all partitions of its topics, and hears of them when they change", () => {
  const club = new Club();
  const beat = (memberEpoch: number) => ask(club, "shareHeartbeat", { memberId: "a", memberEpoch });
  const all = { memberEpoch: 1, assignment: [{ partitions: [0, 1, 2, 3] }] };
  expect(ask(club, "shareHeartbeat", joining)).toMatchObject(all);
  expect(ask(club, "shareHeartbeat", { ...joining, memberId: "b" })).toMatchObject({
    ...all,
    memberEpoch: 2,
  });
  expect(beat(1)).toMatchObject({ memberEpoch: 1, assignment: null });
  club.topics.set("later", 1);
  const more = { memberEpoch: 3, assignment: [{ partitions: [0] }, { partitions: [0, 1, 2, 3] }] };
  expect(beat(1)).toMatchObject(more);
  expect(beat(1)).toMatchObject(more);
  expect(beat(2)).toMatchObject({ code: "fenced_member_epoch" });
  expect(beat(-1)).toMatchObject({ memberEpoch: -1 });
  expect(beat(3)).toMatchObject({ code: "unknown_member_id" });
});

test("members outlive a coordinator, but not their session; the group stays until it is deleted", () => {
  const club = new Club();
  ask(club, "shareHeartbeat", joining);
  club.trial.moveLeader();
  expect(ask(club, "deleteGroup", {})).toMatchObject({ code: "non_empty_group" });
  expect(ask(club, "joinGroup", {})).toMatchObject({ code: "inconsistent_group_protocol" });
  club.trial.pass(8 * 24 * 3_600_000);
  expect(ask(club, "listGroups", {})).toMatchObject({
    groups: [{ type: "share", state: "Empty" }],
  });
  expect(ask(club, "deleteGroup", {})).toEqual({ ok: true, wasShareGroup: true });
  expect(ask(club, "describeGroup", {})).toMatchObject({ code: "group_id_not_found" });
});

test.each([
  ["share.auto.offset.reset", "by_duration:P1DT2H0.5S", { from: 93_600_500 }],
  ["share.auto.offset.reset", "by_duration:PT", null],
  ["share.isolation.level", "read_uncommitted", { isolation: "uncommitted" }],
  ["share.isolation.level", "constructor", null],
  ["share.renew.acknowledge.enable", "false", { mayRenew: false }],
  ["share.renew.acknowledge.enable", "False", { mayRenew: false }],
  ["share.auto.offset.reset", "by_duration:pt1h", { from: 3_600_000 }],
  ["share.auto.offset.reset", "EARLIEST", null],
  ["errors.deadletterqueue.topic.name", "Dead", { deadLetterTopic: "Dead" }],
  ["share.delivery.count.limit", "0", null],
  ["share.delivery.count.limit", "00000000005", null],
  ["errors.deadletterqueue.topic.name", "__consumer_offsets", null],
])("%s=%s", (name, value, configs) => {
  const club = new Club();
  const altered = ask(club, "alterConfigs", { changes: [{ name, value }] });
  if (configs === null) expect(altered).toMatchObject({ code: "invalid_config" });
  else expect(ask(club, "useShareGroup", {})).toMatchObject({ configs });
});
