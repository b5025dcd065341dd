import { describe, expect, test } from "bun:test";
import { RE2JS } from "re2js";

import { compilePattern } from "../../src/name-pattern.ts";
import { Club, idOf } from "./club.ts";

const joining = { memberEpoch: 0, owned: [], rebalanceTimeoutMs: 60_000 };

/** Topics that the first member is to read, once it has been heard and the group has had time. */
function targetOf(club: Club): readonly string[] {
  const member = () => {
    const group = club.now("describeGroup");
    if (group.type !== "consumer") throw new Error("A consumer group was expected");
    return group.members[0];
  };
  const { memberId, memberEpoch } = member();
  club.now("consumerHeartbeat", { memberId, memberEpoch });
  club.trial.pass(2_000);
  return member().target.map(({ topic }) => topic);
}

describe("a pattern", () => {
  test.each([
    ["a range may not end", "(?i)[B-\u{1e900}]"],
    ["a range may not end", "(?si:[B-\\x{1e900}])"],
    ["ranges may span", `(?i)[${"B-\u052f".repeat(160)}]`],
    ["Unicode classes", "\\pL|\\PC|".repeat(60)],
    ["written out", "^\\pL{450}$"],
    ["written out", `(${"a".repeat(480)}){1,1000}`],
    ["written out", `(${"a".repeat(480)})\\Q\\E{1000}`],
  ])("that takes long to compile is refused by its text: %s", (why, pattern) => {
    expect(compilePattern(pattern, 500)).toContain(why);
  });

  test.each([
    "(?i)orders-[a-z]+",
    `(?i)${"[\u0430-\u044f]".repeat(90)}`,
    "\\p{L}+\\.\\d{4}",
    "t-[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}",
  ])("of an ordinary kind is taken: %s", (pattern) =>
    expect(compilePattern(pattern, 500)).toBeObject(),
  );

  const optionals = Array.from({ length: 100 }, (_, i) => `${String.fromCharCode(256 + i)}?`).join(
    "",
  );

  test.each(["^", "\\A", "(?:^)", "(?s)^", "^[^\\s\\S]|^"])(
    "that is long and begins with %s gets no one-pass table",
    (start) => {
      const compiled = compilePattern(`${start}${optionals}(a)$`, 500);
      if (typeof compiled === "string") throw new Error(compiled);
      expect(compiled.re2().onepass === null).toBe(true);
      const found = ["a", "Āa", "", "ba"].map((name) => compiled.matcher(name).replaceAll("<$1>"));
      expect(found).toEqual(["<a>", "<a>", "", "ba"]);
      expect(compilePattern(`${start}${optionals}(`, 500)).toContain(`\`${start}Ā`);
    },
  );

  test.each(["token=([^&]{1,100})", "^ERROR (\\w{1,100})", "(?i)^[^a]{100}"])(
    "like %s keeps what spares a search the reading of a long text",
    (pattern) => {
      const plain = RE2JS.compile(pattern);
      const { cond, prefix, prefilter } = plain.re2();
      const ours = (compilePattern(pattern, plain.programSize()) as RE2JS).re2();
      expect([ours.cond & cond, ours.prefix, ours.prefilter]).toEqual([cond, prefix, prefilter]);
    },
  );

  test("is resolved by the next coordinator when the first one did not get to it", () => {
    const club = new Club();
    club.now("consumerHeartbeat", { ...joining, memberId: "ana", pattern: "o.*" });
    club.trial.moveLeader();
    expect(targetOf(club)).toEqual(["orders"]);
  });

  test.each([
    ["o.*", "group_subscribed_to_topic"],
    ["x.*", null],
  ] as const)("is searched before offsets are deleted: %s", (pattern, code) => {
    const club = new Club();
    club.commit({ 0: 1 });
    club.now("consumerHeartbeat", { ...joining, memberId: "ana", pattern });
    const topics = [{ topic: "orders", topicId: idOf("orders"), partitions: [0] }];
    expect(club.refused("deleteOffsets", { topics })).toBe("coordinator_load_in_progress");
    club.trial.pass(1);
    expect(club.now("deleteOffsets", { topics }).topics[0].partitions[0].code).toBe(code);
  });

  test("is searched before offsets expire", () => {
    const club = new Club({ orders: 4 }, { offsetsRetentionMs: 500, sweepIntervalMs: 1_000 });
    club.commit({ 0: 1 });
    club.now("consumerHeartbeat", { ...joining, memberId: "ana", topics: ["orders"] });
    club.trial.now += 1_001;
    club.now("consumerHeartbeat", { ...joining, memberId: "ana", pattern: "o.*" });
    club.trial.pass(1);
    expect(club.offsets()).toEqual({ 0: 1 });
  });

  test("finds a topic that was created just before a member left", () => {
    const club = new Club();
    for (const memberId of ["ana", "ben"])
      club.now("consumerHeartbeat", { ...joining, memberId, pattern: "o.*" });
    club.trial.pass(2_000);
    club.topics.set("offers", 1);
    club.now("consumerHeartbeat", { memberId: "ben", memberEpoch: -1 });
    expect(targetOf(club).toSorted()).toEqual(["offers", "orders"]);
  });

  test("gets its share of topics that other members read already", () => {
    const club = new Club();
    for (const pattern of ["o.*", "or.*"]) {
      club.now("consumerHeartbeat", { ...joining, memberId: pattern, pattern });
      club.trial.pass(5_000);
    }
    const half = { target: [{ partitions: [expect.any(Number), expect.any(Number)] }] };
    expect(club.now("describeGroup").members).toMatchObject([half, half]);
  });

  test("is not written again when a topic comes that it does not find", () => {
    const club = new Club();
    club.now("consumerHeartbeat", { ...joining, memberId: "ana", pattern: "o.*" });
    club.trial.pass(2_000);
    targetOf(club);
    const { length } = club.trial.log;
    club.topics.set("bills", 1);
    expect(targetOf(club)).toEqual(["orders"]);
    expect(club.trial.log).toHaveLength(length);
  });

  test.each([
    [{ pattern: "o.*" }, { topics: ["bills"] }],
    [{ topics: ["orders"] }, { pattern: "b.*" }],
  ])("and names do not add up when a static member restarts: %j, then %j", (before, after) => {
    const club = new Club({ orders: 1, bills: 1 });
    const instanceId = "host-1";
    club.now("consumerHeartbeat", { ...joining, memberId: "ana", instanceId, ...before });
    club.trial.pass(2_000);
    club.now("consumerHeartbeat", { memberId: "ana", instanceId, memberEpoch: -2 });
    club.now("consumerHeartbeat", { ...joining, memberId: "ben", instanceId, ...after });
    expect(targetOf(club)).toEqual(["bills"]);
  });

  test("finds the offsets topic for Kafka's clients, but not for a fetch loop, which would read its own commits for ever", () => {
    const found = (["consumerHeartbeat", "poll"] as const).map((kind) => {
      const club = new Club({ orders: 1, __consumer_offsets: 1 });
      club.now(kind, { ...joining, memberId: "ana", pattern: ".*" });
      return targetOf(club).toSorted();
    });
    expect(found).toEqual([["__consumer_offsets", "orders"], ["orders"]]);
  });
});
