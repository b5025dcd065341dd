// Plausible requests in which any field may have an extreme value, between deadlines and changes of leader. No machine may
// throw, and Trial compares its states with those of the log and of a snapshot. SEED=N draws others.

import { expect, test } from "bun:test";
import type { MachineTypes } from "../../src/coordinator/machine.ts";
import type { RequestKind, RequestOf } from "../../src/groups/requests.ts";
import { deadlineOf } from "../../src/groups/turn.ts";
import { transactionMachine, type Transactions } from "../../src/transactions/machine.ts";
import { Club, consumerHeartbeat, idOf } from "../groups/club.ts";
import { assignmentOf, subscriptionOf } from "../groups/members.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { Trial } from "./trial.ts";

const seeds = Array.from({ length: 8 }, (_, at) => Number(process.env["SEED"] ?? 1) * 8 + at);
const orders = { topic: "orders", topicId: idOf("orders") };
/** The node fills these in, not the caller. */
const ownFields = new Set(["kind", "topicId", "newMemberId", "version", "outcome"]);
const texts = ["", "/", "\0", "__proto__", "\ufeffa", "€".repeat(1_024)];
const longest = "x".repeat(32_767);

const pick = <T>(world: VirtualWorld, of: readonly T[]): T => of[world.below(of.length)];

function distorted(world: VirtualWorld, value: unknown): unknown {
  const isHit = world.below(15) === 0;
  if (typeof value === "string") return isHit ? pick(world, [longest, pick(world, texts)]) : value;
  if (typeof value === "number")
    return isHit ? pick(world, [-(2 ** 31), -2, -1, 0, 2 ** 31 - 1]) : value;
  if (typeof value === "boolean") return isHit !== value;
  if (value instanceof Uint8Array)
    return new Uint8Array(value).slice(0, isHit ? world.below(20) : undefined);
  if (Array.isArray(value))
    return (isHit ? pick(world, [[], value.concat(value)]) : value).map((one) =>
      distorted(world, one),
    );
  if (value === null) return null;
  const fields = Object.entries(value as Record<string, unknown>);
  return Object.fromEntries(
    fields.map(([name, one]) => [name, ownFields.has(name) ? one : distorted(world, one)]),
  );
}

function run<T extends MachineTypes>(world: VirtualWorld, trial: Trial<T>, ask: () => void): void {
  for (let left = 600; left > 0; left -= 1) {
    ask();
    if (world.below(10) === 0) trial.pass(pick(world, [1_000, 4_000, 60_000]));
    if (world.below(100) === 0) trial.moveLeader();
  }
  trial.pass(2_000_000);
  trial.moveLeader();
  expect(trial.log.length).toBeGreaterThan(0);
}

function groupRequests(
  world: VirtualWorld,
  club: Club,
): { [K in RequestKind]: Partial<RequestOf<K>> } {
  const { answer: group } = club.ask("describeGroup");
  const newMemberId = `m${world.below(1e9)}`;
  // Also those that were only told their id: they have a session, and are not described.
  const told = Array.from(club.trial.deadlines.keys(), (name) => ({
    memberId: deadlineOf(name).memberId,
    instanceId: "k",
  }));
  const members = pick(world, [told, group?.ok === true ? group.members : []]);
  const {
    memberId,
    instanceId,
    memberEpoch = 0,
  } = pick<{ memberId: string; instanceId: string | null; memberEpoch?: number }>(world, [
    ...members,
    { memberId: "", instanceId: pick(world, [null, null, "i"]) },
  ]);
  const generation = group !== undefined && "generation" in group ? group.generation : memberEpoch;
  const who = { memberId, instanceId, generation, clientId: "c", reason: "why" };
  const topics = [distorted(world, "orders") as string];
  const has = new Set([`orders:${world.below(6)}`]);
  const places = [{ ...orders, partitions: [world.below(4)] }];
  const done = [
    { ...orders, partitions: [{ partition: 0, offset: 1, leaderEpoch: 1, metadata: "m" }] },
  ];
  const timeouts = { sessionTimeoutMs: 10_000, rebalanceTimeoutMs: 5_000 };
  const wants = {
    topics,
    rackId: "r",
    assignor: "range",
    pattern: pick(world, [null, "o.*"]),
    owned: pick(world, [[], places]),
  };
  const beat = {
    ...consumerHeartbeat,
    ...who,
    ...timeouts,
    ...wants,
    memberId: memberId || newMemberId,
    memberEpoch,
  };
  const protocols = [
    { name: pick(world, ["range", "range", "other"]), metadata: subscriptionOf(topics, has) },
  ];
  return {
    joinGroup: {
      ...who,
      ...timeouts,
      newMemberId,
      protocols,
      protocolType: "consumer",
      mustKnowId: world.below(2) === 0,
    },
    syncGroup: {
      ...who,
      protocol: "range",
      assignments: [{ memberId, assignment: assignmentOf(has, "") }],
    },
    heartbeat: who,
    leaveGroup: { members: [distorted(world, who) as typeof who, who] },
    consumerHeartbeat: beat,
    poll: { ...beat, done: pick(world, [[], done]) },
    commitOffsets: { ...who, topics: done },
    fetchOffsets: { memberId, memberEpoch, topics: places },
    deleteOffsets: { topics: places },
    forbidTopics: { memberId, topics },
    alterConfigs: { changes: [{ name: "consumer.assignment.interval.ms", value: "500" }] },
    commitHistory: { partitions: [{ topic: "orders", partition: 0 }], samplesMax: 5 },
    shareHeartbeat: { ...beat, groupId: "queue" },
    useShareGroup: { groupId: "queue" },
    describeGroup: {},
    describeConfigs: {},
    deleteGroup: {},
    listGroups: {},
  };
}

test.each(seeds)("groups take extreme values, seed %d", (seed) => {
  const [world, club] = [new VirtualWorld(seed), new Club()];
  run(world, club.trial, () => {
    const all = groupRequests(world, club);
    const classic = ["joinGroup", "joinGroup", "syncGroup", "leaveGroup"] as const;
    // Among all requests a group seldom stays a classic one.
    const isClassic = seed % 2 === 0 || world.below(2) === 0;
    const kind = pick(world, isClassic ? classic : (Object.keys(all) as RequestKind[]));
    club.ask(kind, distorted(world, { groupId: "billing", ...all[kind] }) as object);
  });
});

test.each(seeds)("transactions take extreme values, and all end, seed %d", (seed) => {
  const world = new VirtualWorld(seed);
  const trial = new Trial(transactionMachine({ newProducerId: () => world.below(1e9) }));
  run(world, trial, () => {
    const transactionalId = pick(world, ["pay", ...trial.states.keys()]);
    const {
      producerId = 0,
      producerEpoch = 0,
      serial = 0,
      fenceEpoch = 0,
    } = trial.states.get(transactionalId) ?? {};
    const who = {
      transactionalId,
      producerId,
      producerEpoch,
      version: pick(world, [1, 2] as const),
    };
    const topics = [{ ...orders, partitions: [world.below(4)] }];
    const request = pick<Transactions["request"]>(world, [
      { kind: "init", ...who, timeoutMs: 3_000, current: pick(world, [null, who]) },
      { kind: "raiseFence", ...who },
      { kind: "begin", ...who, topics, timeoutMs: 3_000, fenceEpoch, bodyHash: "" },
      { kind: "addPartitions", ...who, topics, verifyOnly: false },
      {
        kind: "end",
        ...who,
        outcome: pick(world, ["commit", "abort"] as const),
        awaitMarkers: true,
      },
      { kind: "markersWritten", ...who, serial, left: [] },
      { kind: "holdCommits", ...who, token: "t", releases: false },
      { kind: pick(world, ["describe", "list"] as const), ...who },
    ]);
    trial.ask(distorted(world, request) as typeof request);
  });
  trial.pass(2 ** 31);
  expect(trial.states.committed().filter(([, { status }]) => status === "Ongoing")).toEqual([]);
});
