import { describe, expect, test } from "bun:test";

import type { AnswerOf, RequestOf } from "../../src/groups/requests.ts";
import type { Asked } from "../coordinator/trial.ts";
import { Club, idOf } from "./club.ts";
import { ClassicMember, NewMember } from "./members.ts";

type Heartbeat = Partial<RequestOf<"consumerHeartbeat">>;

const joining = { memberEpoch: 0, owned: [], rebalanceTimeoutMs: 60_000, topics: ["orders"] };
const owned = (...partitions: number[]) => [{ topicId: idOf("orders"), partitions }];

function join(club: Club, memberId: string, more: Heartbeat = {}) {
  return club.now("consumerHeartbeat", { ...joining, memberId, ...more });
}
function beat(club: Club, memberId: string, memberEpoch: number, more: Heartbeat = {}) {
  return club.now("consumerHeartbeat", { memberId, memberEpoch, ...more });
}
const codeOf = ({ answer }: Asked<AnswerOf<"consumerHeartbeat">>): string =>
  answer?.ok === false ? answer.code : "ok";

/** Everybody speaks every half second. */
function settle(club: Club, members: readonly (NewMember | ClassicMember)[], ms = 10_000): void {
  for (let at = 0; at < ms; at += 500) {
    for (const member of members) member.step();
    club.trial.pass(500);
  }
}
const counts = (members: readonly { has: ReadonlySet<string> }[]): number[] =>
  members.map(({ has }) => has.size);

/** Ben has said that he owns these, was given 2 and 3, and is to give up 3. */
function beforeRevocation(said: readonly number[]): Club {
  const club = new Club();
  join(club, "ana");
  join(club, "ben");
  club.trial.pass(1_000);
  beat(club, "ben", 1, { owned: [] });
  beat(club, "ana", 1, { owned: owned(0, 1) });
  expect(beat(club, "ben", 2, { owned: owned(...said) }).assignment).toEqual(owned(2, 3));
  for (const memberId of ["cleo", "dan"]) join(club, memberId);
  club.trial.pass(1_000);
  return club;
}

describe("a member of a consumer group", () => {
  test("gets what is free with the first answer, and hears nothing while nothing changes", () => {
    const club = new Club();
    const { memberEpoch, assignment } = join(club, "ana");
    expect([memberEpoch, assignment]).toEqual([1, owned(0, 1, 2, 3)]);
    expect(beat(club, "ana", 1, { owned: owned(0, 1, 2, 3) }).assignment).toBeNull();
    expect(beat(club, "ana", 1).assignment).toBeNull();
  });

  test("gives up what another shall have before that one gets it", () => {
    const club = new Club();
    join(club, "ana");
    expect(join(club, "ben").assignment).toEqual([]);
    club.trial.pass(1_000);
    // The target is made; Ana is told what she keeps, and stays in her epoch.
    expect(beat(club, "ana", 1)).toMatchObject({ memberEpoch: 1, assignment: owned(0, 1) });
    expect(beat(club, "ben", 1)).toMatchObject({ memberEpoch: 2, assignment: null });
    expect(beat(club, "ana", 1, { owned: owned(0, 1, 2) }).memberEpoch).toBe(1);
    expect(beat(club, "ana", 1, { owned: owned(0, 1) }).memberEpoch).toBe(2);
    expect(beat(club, "ben", 2).assignment).toEqual(owned(2, 3));
  });

  test("hears its assignment again when it does not seem to know it", () => {
    const club = new Club();
    join(club, "ana");
    join(club, "ben");
    club.trial.pass(1_000);
    const lost = beat(club, "ana", 1);
    expect(beat(club, "ana", 1).assignment).toEqual(lost.assignment);
    beat(club, "ana", 1, { owned: owned(0, 1) });
    expect(beat(club, "ana", 1, { owned: owned(0, 1) })).toMatchObject({
      memberEpoch: 2,
      assignment: owned(0, 1),
    });
    expect(beat(club, "ben", 1).assignment).toEqual(owned(2, 3));
    expect(beat(club, "ben", 2, { owned: [] }).assignment).toEqual(owned(2, 3));
    expect(beat(club, "ben", 2, { owned: owned(2, 3) }).assignment).toBeNull();
  });

  test.each(["stays", "moves"])(
    "hears what a delayed heartbeat was given (the leader %s)",
    (leader) => {
      const club = new Club();
      join(club, "ana");
      join(club, "ben");
      club.trial.pass(1_000);
      beat(club, "ben", 1, { owned: [] });
      beat(club, "ana", 1, { owned: owned(0, 1) });
      // Of a connection that Ben has given up: nobody reads this answer.
      expect(beat(club, "ben", 2).assignment).toEqual(owned(2, 3));
      if (leader === "moves") club.trial.moveLeader();
      expect(beat(club, "ben", 2).assignment).toEqual(owned(2, 3));
      expect(beat(club, "ben", 2).assignment).toEqual(owned(2, 3));
      beat(club, "ben", 2, { owned: owned(2, 3) });
      expect(beat(club, "ben", 2).assignment).toBeNull();
    },
  );

  test("need not take what it is to give up, which costs a busy one of Java's client its place", () => {
    const club = beforeRevocation([2]);
    expect(beat(club, "ben", 2).assignment).toEqual(owned(2));
    expect(beat(club, "ben", 2, { owned: owned(2) }).memberEpoch).toBe(4);
  });

  test("hears again of what it never took if it is silent about what it keeps", () => {
    const club = beforeRevocation([2]);
    // It has missed 3. librdkafka says what it owns only when it hears something else than it has.
    beat(club, "ben", 2);
    expect(beat(club, "ben", 2).assignment).toEqual(owned(2, 3));
    expect(beat(club, "ben", 2).assignment).toEqual(owned(2, 3));
    expect(beat(club, "ben", 2, { owned: owned(2, 3) }).assignment).toEqual(owned(2));
    expect(beat(club, "ben", 2).assignment).toEqual(owned(2));
    expect(beat(club, "ben", 2, { owned: owned(2) }).memberEpoch).toBe(4);
  });

  test("hears only what it keeps if that is news to it", () => {
    const club = beforeRevocation([]);
    for (let beats = 0; beats < 3; beats += 1)
      expect(beat(club, "ben", 2).assignment).toEqual(owned(2));
  });

  test("hears its assignment when it has given up, for it may have put an earlier one aside", () => {
    const club = new Club({ orders: 1 });
    join(club, "ben");
    club.trial.pass(1_000);
    beat(club, "ben", 1, { topics: [] });
    expect(beat(club, "ben", 1, { owned: [] })).toMatchObject({ memberEpoch: 2, assignment: [] });
  });

  test("hears at once that it must give up what it has named, whatever else it never took", () => {
    const club = new Club({ orders: 4, audit: 1 });
    join(club, "ana");
    club.trial.pass(1_000);
    beat(club, "ana", 1, { owned: owned(0, 1, 2, 3), topics: ["orders", "audit"] });
    join(club, "ben");
    club.trial.pass(1_000);
    const { assignment } = beat(club, "ana", 2);
    expect(assignment?.flatMap(({ partitions }) => partitions)).toHaveLength(3);
  });

  test.each(["joins as a classic one", "leaves for now", "may not read it"])(
    "leaves nothing in memory of what it never took, and lost because it %s",
    (how) => {
      const club = new Club();
      join(club, "ana", { topics: [] });
      let { memberEpoch } = join(club, "ben", { topics: [], instanceId: "b" });
      const step = (more: Heartbeat = {}): void => {
        club.trial.pass(1_000);
        ({ memberEpoch } = beat(club, "ben", memberEpoch, more));
      };
      const untaken = () =>
        [...club.trial.memory.sessions.values()].flatMap(({ untaken = [] }) =>
          untaken.flatMap(({ partitions }) => partitions),
        );
      step({ pattern: "orders" });
      step();
      expect(untaken()).toHaveLength(4);
      if (how === "joins as a classic one") {
        const metadata = new Uint8Array([0, 1, 0, 0, 0, 0, 255, 255, 255, 255, 0, 0, 0, 0]);
        club.now("joinGroup", { memberId: "ben", protocols: [{ name: "range", metadata }] });
      } else if (how === "leaves for now") {
        step({ pattern: "" });
        beat(club, "ben", -2, { instanceId: "b" });
      } else {
        club.now("forbidTopics", { memberId: "ben", topics: ["orders"] });
        step();
      }
      expect(club.now("describeGroup").members).toMatchObject([{ assigned: [] }, { assigned: [] }]);
      expect(untaken()).toEqual([]);
    },
  );

  test("is dropped when it does not give up in time, also by another coordinator", () => {
    const club = new Club();
    join(club, "ana");
    const ben = new NewMember(club, "ben", ["orders"]);
    settle(club, [ben], 1_000);
    beat(club, "ana", 1);
    club.trial.moveLeader();
    for (let ms = 0; ms < 60_000; ms += 5_000) {
      club.ask("consumerHeartbeat", { memberId: "ana", memberEpoch: 1, owned: owned(0, 1, 2, 3) });
      settle(club, [ben], 5_000);
    }
    expect(club.now("describeGroup").members.map(({ memberId }) => memberId)).toEqual(["ben"]);
    expect(club.now("describeGroup").rebalance.reason).toBe(
      "ana did not take the next step in time",
    );
  });

  test("is fenced in any epoch but its own, and the one before when an answer was lost", () => {
    const club = new Club();
    join(club, "ana");
    beat(club, "ana", 1, { topics: ["orders", "none"] });
    club.trial.pass(1_000);
    expect(beat(club, "ana", 1, { owned: owned(0, 1, 2, 3) }).memberEpoch).toBe(2);
    const ask = (memberEpoch: number, had = owned(0)) =>
      codeOf(club.ask("consumerHeartbeat", { memberId: "ana", memberEpoch, owned: had }));
    expect([ask(1), ask(1, owned(7)), ask(3), ask(2)]).toEqual([
      "ok",
      "fenced_member_epoch",
      "fenced_member_epoch",
      "ok",
    ]);
    expect(club.refused("consumerHeartbeat", { memberId: "ben", memberEpoch: 1 })).toBe(
      "unknown_member_id",
    );
  });

  test("is not heard: its partitions go to the others after its session, which may be short", () => {
    const club = new Club();
    join(club, "ana", { sessionTimeoutMs: 6_000 });
    join(club, "ben");
    club.trial.pass(5_999);
    expect(club.now("describeGroup").members).toHaveLength(2);
    club.trial.pass(1);
    const ben = beat(club, "ben", 1);
    expect(ben.assignment ?? beat(club, "ben", ben.memberEpoch).assignment).toEqual(
      owned(0, 1, 2, 3),
    );
  });

  test("commits in its epoch, and in an older one what it has had since then", () => {
    const club = new Club();
    join(club, "ana");
    join(club, "ben");
    club.trial.pass(1_000);
    beat(club, "ana", 1);
    beat(club, "ana", 1, { owned: owned(0, 1) });
    beat(club, "ben", 1);
    const commit = (memberId: string, generation: number, partition: number): string => {
      const partitions = [{ partition, offset: 9, leaderEpoch: -1, metadata: "" }];
      const topics = [{ topic: "orders", topicId: idOf("orders"), partitions }];
      const { answer } = club.ask("commitOffsets", { memberId, generation, topics });
      return answer?.ok === false ? answer.code : "ok";
    };
    expect([commit("ana", 2, 0), commit("ana", 1, 0), commit("ben", 1, 3)]).toEqual([
      "ok",
      "ok",
      "stale_member_epoch",
    ]);
    expect([commit("cleo", 2, 0), commit("", -1, 0)]).toEqual([
      "unknown_member_id",
      "unknown_member_id",
    ]);
  });
});

describe("requests that nobody understands", () => {
  test.each<[string, Heartbeat]>([
    ["invalid_request", { ...joining, owned: null }],
    ["invalid_request", { ...joining, rebalanceTimeoutMs: -1 }],
    ["invalid_request", { ...joining, topics: null }],
    ["invalid_request", { ...joining, memberId: "" }],
    ["invalid_request", { ...joining, groupId: "" }],
    ["invalid_request", { memberEpoch: -3 }],
    ["unsupported_assignor", { ...joining, assignor: "mine" }],
    ["group_id_not_found", { memberEpoch: 3 }],
    ["invalid_regular_expression", { ...joining, topics: null, pattern: "(" }],
    ["invalid_regular_expression", { ...joining, topics: null, pattern: "(a?){1000}" }],
  ])("hear %s", (code, request) => {
    const club = new Club();
    expect(club.refused("consumerHeartbeat", { memberId: "ana", ...request })).toBe(code);
    expect(club.trial.log).toHaveLength(0);
  });
});

describe("static members", () => {
  const instanceId = "a";

  test("find their partitions again when they come back within their session", () => {
    const club = new Club();
    join(club, "a-1", { instanceId });
    join(club, "ben");
    expect(codeOf(club.ask("consumerHeartbeat", { ...joining, memberId: "a-2", instanceId }))).toBe(
      "unreleased_instance_id",
    );
    beat(club, "a-1", -2, { instanceId });
    const epochs = club.trial.log.length;
    expect(join(club, "a-2", { instanceId }).assignment).toEqual(owned(0, 1, 2, 3));
    expect(club.trial.log.length).toBeGreaterThan(epochs);
    expect(club.now("describeGroup").rebalance.reason).toBe("ben joined");
    expect(
      codeOf(club.ask("consumerHeartbeat", { memberId: "a-1", memberEpoch: 1, instanceId })),
    ).toBe("fenced_instance_id");
  });

  test.each(["stays", "moves"])("may leave while they revoke (the leader %s)", (leader) => {
    const club = new Club();
    join(club, "a-1", { instanceId, rebalanceTimeoutMs: 10_000 });
    join(club, "ben");
    club.trial.pass(1_000);
    beat(club, "a-1", 1);
    beat(club, "a-1", -2, { instanceId });
    if (leader === "moves") club.trial.moveLeader();
    club.trial.pass(20_000);
    expect(beat(club, "ben", 1).assignment).toEqual(owned(2, 3));
    expect(join(club, "a-2", { instanceId }).assignment).toEqual(owned(0, 1));
  });

  test("are not shut out by a start of theirs that was refused", () => {
    const club = new Club();
    join(club, "a-1", { instanceId });
    beat(club, "a-1", -2, { instanceId });
    const faulty = { ...joining, memberId: "a-2", instanceId, pattern: "(" };
    expect(club.refused("consumerHeartbeat", faulty)).toBe("invalid_regular_expression");
    expect(join(club, "a-3", { instanceId }).assignment).toEqual(owned(0, 1, 2, 3));
  });

  test("need no room beside their former selves", () => {
    const club = new Club();
    const topics = Array.from({ length: 2_500 }, (_, n) => `${n}`.padEnd(1_000, "t"));
    join(club, "a-1", { instanceId, topics });
    beat(club, "a-1", -2, { instanceId });
    expect(join(club, "a-2", { instanceId, topics }).memberId).toBe("a-2");
  });

  // https://github.com/apache/kafka/pull/23542
  test("are not replaced by another member, whose own partitions nobody would get", () => {
    const club = new Club();
    join(club, "a-1", { instanceId });
    join(club, "ben");
    beat(club, "a-1", -2, { instanceId });
    const request = { ...joining, memberId: "ben", instanceId };
    expect(codeOf(club.ask("consumerHeartbeat", request))).toBe("invalid_request");
    expect(club.now("describeGroup").members).toHaveLength(2);
  });
});

test("a static member that comes back with a faulty request keeps its place for a session, and no longer", () => {
  const club = new Club();
  const instanceId = "a";
  join(club, "a-1", { instanceId });
  beat(club, "a-1", -2, { instanceId });
  const faulty = { ...joining, memberId: "a-2", instanceId, pattern: "(" };
  expect(club.refused("consumerHeartbeat", faulty)).toBe("invalid_regular_expression");
  club.trial.pass(45_000);
  expect(club.now("describeGroup").members).toEqual([]);
});

describe("a consumer group", () => {
  test("assigns members together that come within a second, and settles soon after", () => {
    const club = new Club({ orders: 40 });
    const members = Array.from({ length: 20 }, (_, n) => new NewMember(club, `m${n}`, ["orders"]));
    for (const member of members) {
      member.step();
      club.trial.pass(20);
    }
    settle(club, members, 2_500);
    expect(counts(members)).toEqual(members.map(() => 2));
    const targets = club.trial.log.filter(({ key }) => key[1] === 6);
    expect(targets).toHaveLength(2);
  });

  test("finds topics by pattern, also those that come later", () => {
    const club = new Club({ "orders-eu": 2, "orders-us": 2, audit: 3 });
    const ana = new NewMember(club, "ana", []);
    join(club, "ana", { topics: null, pattern: "orders-.*" });
    ana.leave();
    const [ben] = [join(club, "ben", { topics: [], pattern: "orders-.*" })];
    club.trial.pass(1_100);
    const next = beat(club, "ben", ben.memberEpoch);
    expect(next.assignment).toHaveLength(2);
    club.topics.set("orders-jp", 1);
    beat(club, "ben", next.memberEpoch);
    club.trial.pass(1_100);
    expect(beat(club, "ben", next.memberEpoch).assignment).toHaveLength(3);
  });

  test("shares out partitions that a topic gains, and forgets a topic that is deleted", () => {
    const club = new Club({ orders: 2, audit: 1 });
    const ana = new NewMember(club, "ana", ["orders", "audit"]);
    settle(club, [ana], 1_000);
    club.topics.set("orders", 5);
    settle(club, [ana], 2_000);
    expect(counts([ana])).toEqual([6]);
    club.topics.delete("audit");
    settle(club, [ana], 2_000);
    expect(counts([ana])).toEqual([5]);
  });

  test("goes when it has neither members nor offsets", () => {
    const club = new Club();
    join(club, "ana");
    beat(club, "ana", -1);
    expect(club.now("listGroups").groups).toMatchObject([{ state: "Empty", type: "consumer" }]);
    club.trial.pass(600_000);
    expect(club.now("listGroups").groups).toEqual([]);
  });
});

const change = (name: string, value: string | null) => ({ changes: [{ name, value }] });

describe("configs of a group", () => {
  const session = "consumer.session.timeout.ms";

  test("hold for it alone, also before it has members and under another coordinator", () => {
    const club = new Club();
    club.now("alterConfigs", change(session, "10000"));
    expect(club.now("listGroups").groups).toEqual([]);
    club.trial.moveLeader();
    join(club, "ana");
    join(club, "ana", { groupId: "other" });
    club.trial.pass(10_000);
    expect(club.now("describeGroup").members).toEqual([]);
    expect(club.now("describeGroup", { groupId: "other" }).members).toHaveLength(1);
    club.now("alterConfigs", change(session, null));
    expect(club.now("describeConfigs").configs[0]).toMatchObject({ value: "45000", isOwn: false });
  });

  test("give slow members more than a second for an answer also while partitions move", () => {
    const club = new Club();
    expect(join(club, "ana").heartbeatIntervalMs).toBe(1_000);
    club.now("alterConfigs", change("consumer.heartbeat.interval.ms", "15000"));
    expect(join(club, "ben").heartbeatIntervalMs).toBe(3_000);
  });

  test("are refused when there are none such, or out of bounds", () => {
    const club = new Club();
    expect(club.refused("alterConfigs", change("retention.ms", "1"))).toBe("invalid_config");
    expect(club.refused("alterConfigs", change(session, "5"))).toBe("invalid_config");
    expect(club.refused("alterConfigs", change(session, "x"))).toBe("invalid_config");
  });

  test.each([
    ["consumer", "consumerHeartbeat", { rebalanceTimeoutMs: 60_000, owned: [] }],
    ["share", "shareHeartbeat", {}],
  ] as const)("keep a %s member whose interval is longer than its session", (type, kind, first) => {
    const club = new Club();
    club.now("alterConfigs", change(`${type}.heartbeat.interval.ms`, "60000"));
    club.now("alterConfigs", change(`${type}.session.timeout.ms`, "6000"));
    let told = club.now(kind, { memberId: "a", memberEpoch: 0, topics: ["orders"], ...first });
    while (club.trial.now < 300_000) {
      club.trial.pass(told.heartbeatIntervalMs);
      told = club.now(kind, { memberId: "a", memberEpoch: told.memberEpoch });
    }
    expect(told.heartbeatIntervalMs).toBeLessThanOrEqual(3_000);
  });
});

describe("classic and new members", () => {
  test("share one group, whoever came first", () => {
    const club = new Club({ orders: 6 });
    const classic = [1, 2].map((n) => new ClassicMember(club, `c${n}`, ["orders"]));
    settle(club, classic, 3_000);
    expect([club.now("describeGroup").type, counts(classic)]).toEqual(["classic", [3, 3]]);
    const all = [...classic, new NewMember(club, "new", ["orders"])];
    settle(club, all);
    expect([club.now("describeGroup").type, counts(all)]).toEqual(["consumer", [2, 2, 2]]);
    all.pop()?.leave();
    settle(club, classic);
    expect([club.now("describeGroup").type, counts(classic)]).toEqual(["classic", [3, 3]]);
  });

  test.each<[string, (club: Club) => void]>([
    ["nothing happens", () => undefined],
    ["the coordinator moves", (club) => club.trial.moveLeader()],
    [
      "another comes and goes",
      (club) => {
        club.now("consumerHeartbeat", { ...joining, memberId: "guest" });
        club.now("consumerHeartbeat", { memberId: "guest", memberEpoch: -1 });
      },
    ],
  ])("go on without a classic one that never joins again, while %s", (what, happen) => {
    const club = new Club({ orders: 2 });
    const classic = new ClassicMember(club, "classic", ["orders"]);
    const first = new NewMember(club, "first", ["orders"]);
    settle(club, [first, classic], 5_000);
    const second = new NewMember(club, "second", ["orders"]);
    expect(counts([first, classic])).toEqual([1, 1]);
    const described = club.now("describeGroup");
    const generation = described.type === "consumer" ? described.epoch : 0;
    for (let ms = 0; ms < 75_000; ms += 5_000) {
      // A new coordinator grants the whole timeout.
      if (ms === 5_000 || what !== "the coordinator moves") happen(club);
      club.ask("heartbeat", { memberId: "classic", generation });
      settle(club, [first, second], 5_000);
    }
    expect(club.now("describeGroup").members.map(({ memberId }) => memberId)).toEqual([
      "first",
      "second",
    ]);
    expect(counts([first, second])).toEqual([1, 1]);
  });

  test("of a protocol of their own do not let new ones in", () => {
    const club = new Club();
    club.ask("joinGroup", { protocolType: "connect", newMemberId: "worker" });
    club.trial.pass(500);
    expect(club.refused("consumerHeartbeat", { ...joining, memberId: "ana" })).toBe(
      "group_id_not_found",
    );
  });
});

test("a delayed heartbeat does not take back the place that a static member has left", () => {
  const club = new Club();
  const instanceId = "a";
  join(club, "ben");
  club.trial.pass(1_000);
  join(club, "a-1", { instanceId });
  beat(club, "ben", 1, { owned: owned(0, 1) });
  beat(club, "a-1", 2);
  beat(club, "a-1", -2, { instanceId });
  club.ask("consumerHeartbeat", { memberId: "a-1", memberEpoch: 2, owned: owned(2, 3) });
  expect(join(club, "a-2", { instanceId }).assignment).toEqual(owned(2, 3));
});

test("a member that names a topic twice owns the partitions of both entries", () => {
  const club = new Club();
  join(club, "ana");
  club.trial.pass(1_000);
  join(club, "ben");
  beat(club, "ana", 1, { owned: [...owned(2, 3), ...owned(0, 1)] });
  expect(beat(club, "ben", 2, { wantsAssignment: true }).assignment).toEqual([]);
});
