// What groups make a node keep and read: all coordinators together, the past of commits, lists within subscriptions.

import { expect, test } from "bun:test";
import { CommitHistory } from "../../src/groups/commit-history.ts";
import { readSubscription } from "../../src/groups/consumer-protocol.ts";
import { changedOffsets } from "../../src/groups/group-offsets.ts";
import { groupMachine } from "../../src/groups/machine.ts";
import { NodeRoom, Usage } from "../../src/coordinator/node-room.ts";
import { shareStateMachine } from "../../src/shares/state-machine.ts";
import { transactionMachine } from "../../src/transactions/machine.ts";
import { CoordinatorBench } from "../coordinator/bench.ts";
import { Trial } from "../coordinator/trial.ts";
import { Club, TrialTopics, idOf } from "./club.ts";

const full = "coordinator_not_available";
const long = "m".repeat(4_000);

function coordinators(): Club[] {
  const room = new NodeRoom({ ownBytes: 100, sharedBytes: 36_000 });
  return Array.from({ length: 10 }, () => new Club({ orders: 4 }, {}, room));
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
  expect(commits(clubs[9], long)).toBe(true);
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
  const history = new CommitHistory(new NodeRoom(), new Usage(() => ({ groups: 0, bytes: 0 })));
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

test("configs of groups take room, also at the next leader, and can always be deleted", () => {
  const club = new Club({}, {}, new NodeRoom({ sharedBytes: 1_000 }));
  const alter = (groupId: string, value: string | null = "t".repeat(249)) => {
    const changes = [{ name: "errors.deadletterqueue.topic.name", value }];
    return club.refused("alterConfigs", { groupId, changes });
  };
  expect([alter("a"), alter("b"), alter("c")]).toEqual([undefined, undefined, full]);
  club.trial.moveLeader();
  expect([alter("c"), alter("a", null)]).toEqual([full, undefined]);
});

const joiner = { memberId: "m", memberEpoch: 0, owned: [], rebalanceTimeoutMs: 1_000 };

test.each([{ topics: ["wide"] }, { pattern: "w.*" }])(
  "what is assigned for %j takes room, once for a group",
  (wish) => {
    const club = new Club({ wide: 400, orders: 4 }, {}, new NodeRoom({ sharedBytes: 36_000 }));
    const join = (groupId: string, more = {}) => {
      club.trial.pass(1_000);
      return club.refused("consumerHeartbeat", { groupId, ...joiner, ...wish, ...more });
    };
    expect([join("a"), join("b"), join("c")]).toEqual([undefined, undefined, full]);
    club.trial.moveLeader();
    expect([join("c"), join("a", { memberId: "other" })]).toEqual([full, undefined]);
    expect(join("c", { topics: ["orders"], pattern: null })).toBeUndefined();
  },
);

test("partitions take room until their member has given them up", () => {
  const club = new Club({ wide: 400 }, {}, new NodeRoom({ sharedBytes: 20_000 }));
  const wide = { ...joiner, topics: ["wide"], rebalanceTimeoutMs: 60_000 };
  const { memberEpoch } = club.now("consumerHeartbeat", wide);
  const join = () => {
    club.trial.pass(2_000);
    return club.refused("consumerHeartbeat", { ...wide, groupId: "other" });
  };
  club.now("consumerHeartbeat", { memberId: "m", memberEpoch, topics: [] });
  expect(join()).toBe(full);
  club.now("consumerHeartbeat", { memberId: "m", memberEpoch, owned: [] });
  expect(join()).toBeUndefined();
});

test("what a classic group has written takes room until its next rebalance is complete", () => {
  const club = new Club({}, {}, new NodeRoom({ sharedBytes: 20_000 }));
  const protocols = [{ name: "range", metadata: new Uint8Array(10_000) }];
  const join = () => {
    club.trial.pass(2_000);
    return club.refused("joinGroup", { groupId: "other", protocols });
  };
  club.ask("joinGroup", { protocols });
  club.trial.pass(500);
  club.now("syncGroup", { memberId: "new", generation: 1 });
  club.now("joinGroup", { memberId: "new" });
  expect(join()).toBe(full);
  club.now("syncGroup", { memberId: "new", generation: 2 });
  expect(join()).toBeUndefined();
});

test.each([
  ["names", (topics: string[]) => ({ topics })],
  ["a pattern", () => ({ pattern: "t.*" })],
])("groups of many members and topics by %s reserve what is counted", (_, wish) => {
  const names = Array.from({ length: 10 }, (_, at) => `t${at}`);
  const room = new NodeRoom();
  const club = new Club(Object.fromEntries(names.map((name) => [name, 8])), {}, room);
  for (let at = 0; at < 80; at += 1) {
    const who = { groupId: `g${at >> 3}`, memberId: `m${at}`, sessionTimeoutMs: 600_000 };
    club.refused("consumerHeartbeat", { ...joiner, ...who, ...wish(names) });
  }
  club.trial.pass(10_000);
  const [{ bytes: reserved }] = room.usages;
  club.trial.moveLeader();
  const [{ bytes: counted }] = room.usages;
  expect(reserved / counted).toBeCloseTo(1, 1);
});

test("a pattern reserves what it finds; what finds no room is looked for at the next heartbeat", () => {
  const club = new Club({ wide: 400, orders: 4 }, {}, new NodeRoom({ sharedBytes: 36_000 }));
  const join = (groupId: string, pattern: string) =>
    club.refused("consumerHeartbeat", { groupId, ...joiner, pattern });
  const hasTarget = (groupId: string): boolean =>
    club.now("consumerHeartbeat", { groupId, ...joiner, pattern: "w.*" }).assignment!.length > 0;
  const refusals = [join("small", "o.*"), ...["a", "b", "c"].map((name) => join(name, "w.*"))];
  expect(refusals).toEqual([undefined, undefined, undefined, undefined]);
  club.trial.pass(2_000);
  expect(["a", "b", "c"].map(hasTarget)).toEqual([true, true, false]);
  club.now("consumerHeartbeat", { groupId: "a", memberId: "m", memberEpoch: -1 });
  club.trial.pass(2_000);
  hasTarget("c");
  club.trial.pass(2_000);
  expect(hasTarget("c")).toBe(true);
});

test.each([
  ["stay", [0], 4],
  ["leave", [0, -1], 10],
])("long ids of members that %s take room", (_, epochs, count) => {
  const club = new Club({}, {}, new NodeRoom({ sharedBytes: 10_000 }));
  const member = { ...joiner, memberId: "m".repeat(1_000), topics: [] };
  const admitted = Array.from({ length: 12 }, (_, at) => `g${at}`).filter((groupId) => {
    club.trial.pass(1_000);
    return epochs.every(
      (memberEpoch) => !club.refused("consumerHeartbeat", { groupId, ...member, memberEpoch }),
    );
  });
  expect(admitted.length).toBe(count);
});

test("ids, queues and groups fill one room, and those that exist go on", () => {
  const room = new NodeRoom({ sharedBytes: 10_000 });
  const club = new Club({ orders: 4 }, {}, room);
  const settings = { idExpirationMs: 5_000 };
  const ids = new Trial(transactionMachine({ newProducerId: () => 7, settings, room }));
  const queues = new Trial(shareStateMachine(new TrialTopics({}), room));
  const init = (transactionalId: string) =>
    ids.ask({ kind: "init", transactionalId, timeoutMs: 1, current: null }).answer;
  const place = { topicId: idOf("orders"), partition: 0 };
  const set = (groupId: string) =>
    queues.ask({ kind: "set", groupId, offsets: [{ ...place, startOffset: 0 }] }).answer;
  const goOn = () => [commits(club, ""), init("old")?.ok, set("old")?.ok];
  goOn();
  for (let at = 0; at < 30; at += 1) init(`id${at}`);
  for (const trial of [ids, queues]) trial.moveLeader();
  for (const answer of [init("new"), set("new")])
    expect(JSON.stringify(answer)).toContain("coordinator.state.max.bytes");
  expect(commits(club, long)).toBe(false);
  expect(goOn()).toEqual([true, true, true]);
  for (const trial of [ids, queues]) trial.pass(11_000);
  expect(set("new")?.ok).toBe(true);
});

test("a node that has inherited too much takes members of known groups only", () => {
  const room = new NodeRoom({ sharedBytes: 10_000 });
  const club = new Club({ orders: 4 }, {}, room);
  commits(club, "");
  room.enter(new Usage(() => ({ groups: 0, bytes: 20_000 })), { now: 0 });
  expect(club.refused("joinGroup", { groupId: "new" })).toBe(full);
  expect(club.refused("joinGroup")).toBeUndefined();
});

test("members that have come and gone at many coordinators keep no queue out", () => {
  const room = new NodeRoom({ sharedBytes: 20_000 });
  const clubs = Array.from({ length: 30 }, () => new Club({ orders: 4 }, {}, room));
  for (const club of clubs) commits(club, "");
  for (const club of clubs) {
    const who = { memberId: "m", topics: ["orders"], owned: [], rebalanceTimeoutMs: 1_000 };
    club.now("consumerHeartbeat", { ...who, memberEpoch: 0 });
    club.now("consumerHeartbeat", { ...who, memberEpoch: -1 });
  }
  const queues = new Trial(shareStateMachine(new TrialTopics({}), room));
  queues.pass(60_000);
  const offsets = [{ topicId: idOf("orders"), partition: 0, startOffset: 0 }];
  expect(queues.ask({ kind: "set", groupId: "new", offsets }).answer).toEqual({ ok: true });
});

test("on a full node a transaction replaces short metadata, as Kafka Streams does, but piles none up", () => {
  const room = new NodeRoom({ sharedBytes: 10_000 });
  const club = new Club({ orders: 4 }, {}, room);
  const metadata = "AgAAAYzK7Q0A";
  commits(club, metadata);
  room.enter(new Usage(() => ({ groups: 0, bytes: 20_000 })), { now: 0 });
  const partitions = [{ partition: 0, offset: 9, leaderEpoch: -1, metadata }];
  const topic = { topic: "orders", topicId: idOf("orders"), partitions };
  const refused = (producerId: number, topics = [topic]) =>
    club.refused("commitOffsets", {
      topics,
      transaction: { producerId, producerEpoch: 0, serial: 1, version: 2 },
    });
  expect([refused(1, [topic, topic]), refused(1), refused(2)]).toEqual([full, undefined, full]);
});

test("the past of commits takes only what other coordinators have left", () => {
  const room = new NodeRoom({ sharedBytes: 12_000 });
  for (const club of [1, 2].map(() => new Club({ orders: 4 }, {}, room)))
    for (let step = 0; step < 20; step += 1) {
      commits(club, "");
      club.trial.pass(10_000);
    }
  expect([...room.usages].map(({ cachedBytes }) => cachedBytes / 224)).toEqual([8, 1]);
});

test("a wide group is saved in small parts, and comes back whole", async () => {
  const topic = { name: "orders", topicId: idOf("orders"), partitions: 10_000 };
  const topics = { named: () => topic, withId: () => topic } as never;
  const bench = new CoordinatorBench(groupMachine({ topics }));
  const partitions = Array.from({ length: 10_000 }, (_, partition) => {
    return {
      partition,
      offset: 2 * partition,
      leaderEpoch: 1,
      metadata: partition === 7_500 ? "m" : "",
    };
  });
  const who = { groupId: "g", memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
  await bench.ask({
    kind: "commitOffsets",
    ...who,
    topics: [{ topic: "orders", topicId: topic.topicId, partitions }],
  });
  const { coordinator } = bench;
  const states = () => Array.from(coordinator.states.keys(), (key) => coordinator.states.get(key));
  const [before, parts, sink] = [states(), [...coordinator.snapshot()], coordinator.restore()];
  expect(parts.length).toBe(10);
  for (const part of parts) sink.take(part);
  sink.end();
  expect(states()).toEqual(before);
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
