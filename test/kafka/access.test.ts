// Every API of the table with every kind of credential: one without a row in access-table.ts fails.

import { afterAll, expect, spyOn, test } from "bun:test";
import { Buffer } from "node:buffer";
import {
  actions,
  anonymous,
  type Action,
  type Credential,
  type ResourceType,
} from "../../src/authorize.ts";
import { WaitRoom } from "../../src/broker/wait-room.ts";
import { granted, refuse } from "../../src/errors.ts";
import { apis } from "../../src/kafka/api-table.ts";
import { addAcls, removeAcls } from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { systemWorld, withWallClock } from "../../src/world.ts";
import { until } from "../node/cluster-processes.ts";
import { aclOf } from "../security/secure-node.ts";
import { accessTable } from "./access-table.ts";
import { authenticate, bearerMessage, handshake, startSaslNode } from "./sasl-client.ts";
import { requestBytes, WireClient, type Asked } from "./wire-client.ts";

let aheadMs = 0;
const world = withWallClock(systemWorld, () => Date.now() + aheadMs);
const node = await startSaslNode({
  world,
  settings: { "group.consumer.assignment.interval.ms": "0" },
});
afterAll(node.stop);
const { security } = node;
const { broker } = node.node;

function asked(name: string, more = {}): Asked {
  const [version, body] = accessTable[name];
  return { name, version, body: { ...body, ...more } };
}

for (const name of ["x", "hidden"]) await broker.topics.create({ name });
await broker.transactions.init(
  { transactionalId: "x", timeoutMs: 1_000, current: null },
  "anywhere",
);
const admin = await node.logIn(node.admin);
await admin.ask(asked("FindCoordinator"));
await until("an offset", async () =>
  JSON.stringify(await admin.ask(asked("OffsetCommit", { memberId: "" }))).includes('Code":0'),
);
await admin.ask(asked("CreateDelegationToken"));
// Waits for the unused coordinators too.
await broker.groups.list({ where: "anywhere" });
await broker.transactions.list("anywhere");

let users = 0;

/** Each "action type" is for all names that begin with "x". */
function aclsOf(user: string, rights: readonly string[]) {
  return rights.map((right) => {
    const [action, type] = right.split(" ") as [Action, ResourceType];
    return aclOf(
      user,
      action,
      type,
      type === "cluster" ? undefined : type === "user" ? "User:x" : "x*",
    );
  });
}

async function userWith(allowed: readonly string[], denied: readonly string[] = []) {
  const user = `user-${++users}`;
  const denials = aclsOf(user, denied).map((acl) => ({ ...acl, permission: "deny" as const }));
  await addAcls(security, theNode, [...aclsOf(user, allowed), ...denials]);
  return await node.logIn(await node.keyOf(user));
}

/** Of a super user. */
function tokenWith(more: Partial<Credential>): Promise<WireClient> {
  security.checkToken = () => ({
    ...anonymous,
    principal: "User:admin",
    mechanism: "token",
    ...more,
  });
  return node.logIn("token");
}

async function answerTo(request: Asked, opened: Promise<WireClient>): Promise<string> {
  await using client = await opened;
  return JSON.stringify(await client.ask(request));
}

async function expectShutOut(client: WireClient, request: Asked): Promise<void> {
  await client.send(requestBytes(request));
  expect(await client.frame()).toBeNull();
}

const served = apis.filter((api) => !api.beforeLogin).map(({ name }) => name);
const signOf = (denial: number | string): string =>
  typeof denial === "number" ? `Code":${denial}` : denial;

test("three APIs come before the login, and all others have a row", () => {
  expect(apis.filter((api) => api.beforeLogin).map(({ key }) => key)).toEqual([17, 18, 36]);
  expect(Object.keys(accessTable)).toEqual(served);
});

test.each(served)(
  "%s: no, a wrong, an expired and a revoked credential get no answer",
  async (name) => {
    await expectShutOut(await WireClient.connect(node.kafka), asked(name));
    const wrong = await node.connect();
    await wrong.ask(handshake("OAUTHBEARER"));
    await wrong.send(
      Buffer.concat([authenticate(bearerMessage("rv_wrong")), asked(name)].map(requestBytes)),
    );
    await wrong.frame();
    expect(await wrong.frame()).toBeNull();
    const expired = await tokenWith({ expiresAt: world.now() + 30_000 });
    aheadMs += 30_000;
    await expectShutOut(expired, asked(name));
    let isRevoked = false;
    const revoked = await tokenWith({ isRevoked: () => isRevoked });
    isRevoked = true;
    await expectShutOut(revoked, asked(name));
  },
);

test.each(served)(
  "%s: its rights are enough, each is needed, and a token for one key has none",
  async (name) => {
    const needs = Object.entries(accessTable[name][2]);
    const rights = needs.map(([right]) => right);
    const allowed = await answerTo(asked(name), userWith(rights));
    expect(allowed).not.toMatch(/Code":(29|30|31|53|64|65)\b/);
    for (const [right, denial] of needs) {
      expect(allowed).not.toContain(signOf(denial));
      expect(
        await answerTo(asked(name), userWith(rights.filter((one) => one !== right))),
      ).toContain(signOf(denial));
      expect(await answerTo(asked(name), userWith(rights, [right]))).toContain(signOf(denial));
    }
    const narrowed = actions.slice(0, 2).map((action) => ({ do: action, topic: "x", key: "k" }));
    const denial = name.endsWith("DelegationToken") ? 64 : (needs[0]?.[1] ?? 0);
    expect(await answerTo(asked(name), tokenWith({ narrowed }))).toContain(signOf(denial));
  },
);

test("a token for one topic reads that one", async () => {
  await using client = await tokenWith({
    narrowed: [
      { do: "read", topic: "x" },
      { do: "describe", topic: "x" },
    ],
  });
  const all = { topics: null, includeTopicAuthorizedOperations: true };
  expect(await client.ask(asked("Metadata", all))).toMatchObject({
    topics: [{ name: "x", topicAuthorizedOperations: (1 << 3) | (1 << 8) }],
  });
  expect(await client.ask(asked("Fetch"))).toHaveProperty("responses.0.partitions.0.errorCode", 0);
});

test("a forbidden topic's id does not tell its name, nor its name that it is there", async () => {
  await using client = await userWith([]);
  const topics = [
    { topicId: broker.topics.named("hidden")!.topicId, name: null, partitionData: [{}] },
  ];
  for (const [name, version] of [
    ["Metadata", 12],
    ["DeleteTopics", 6],
    ["Produce", 13],
  ] as const) {
    const answer = async (named: object[]) =>
      JSON.stringify(
        await client.ask({ name, version, body: { acks: 1, topics: named, topicData: named } }),
      );
    expect(await answer(topics)).toContain('Code":29');
    expect(await answer(topics)).not.toContain("hidden");
    expect(await answer([{ name: "hidden" }])).toBe(
      (await answer([{ name: "absent" }])).replace("absent", "hidden"),
    );
  }
});

test("Metadata creates a topic only for who may create it", async () => {
  const request = asked("Metadata", { topics: [{ name: "x-new" }] });
  expect(await answerTo(request, userWith(["write topic"]))).toContain('Code":29');
  expect(await answerTo(request, userWith(["write topic", "create topic"]))).toContain("leaderId");
  await broker.topics.delete("x-new");
});

test("a fetch session is its principal's, and a waiting fetch loses its right", async () => {
  await broker.topics.create({ name: "x-wait" });
  await using other = await userWith(["read topic"]);
  await using reader = await userWith(["read topic"]);
  const topics = [{ topic: "x-wait", partitions: [{ partitionMaxBytes: 1_000 }] }];
  const { sessionId } = await reader.ask(asked("Fetch", { topics, sessionEpoch: 0 }));
  const next = asked("Fetch", {
    topics: [],
    sessionId,
    sessionEpoch: 1,
    minBytes: 1,
    maxWaitMs: 30_000,
  });
  expect(await other.ask(next)).toMatchObject({ errorCode: 70 });
  using enter = spyOn(WaitRoom.prototype, "enter");
  const waiting = reader.ask(next);
  await until("it waits", () => Promise.resolve(enter.mock.calls.length > 0));
  await removeAcls(security, theNode, aclsOf(`user-${users}`, ["read topic"]));
  await node.send(node.admin, "POST /v1/topics/x-wait/records", { records: [{ value: "secret" }] });
  expect(await waiting).toMatchObject({
    responses: [{ partitions: [{ errorCode: 29, highWatermark: -1 }] }],
  });
  await broker.topics.delete("x-wait");
});

test.each([
  ["a forbidden topic", { topic: "hidden" }, 0, 29],
  ["an unknown topic", { topic: "x-none" }, 0, 3],
  ["an unknown partition", { topic: "x" }, 1, 3],
  ["an unknown id", { topicId: crypto.randomUUID() }, 0, 100],
])("a fetch waits for records beside %s, but not for that alone", async (_, of, at, errorCode) => {
  const { name, topicId } = granted(await broker.topics.create({ name: "x-beside" }));
  await using reader = await userWith(["read topic"]);
  const fetch = (...topics: object[]) => {
    const body = { topics, minBytes: 1, maxWaitMs: 30_000 };
    return reader.ask({ name: "Fetch", version: "topicId" in of ? 13 : 12, body });
  };
  const refused = { ...of, partitions: [{ partition: at }] };
  expect(await fetch(refused)).toHaveProperty("responses.0.partitions.0.errorCode", errorCode);
  using enter = spyOn(WaitRoom.prototype, "enter");
  const own = { topic: name, topicId, partitions: [{ partitionMaxBytes: 1_000 }] };
  const answer = fetch(refused, own);
  await Promise.race([
    answer,
    until("it waits", () => Promise.resolve(enter.mock.calls.length > 0)),
  ]);
  await node.send(node.admin, `POST /v1/topics/${name}/records`, { records: [{ value: "new" }] });
  const told = await answer;
  await broker.topics.delete(name);
  expect(told).toMatchObject({
    responses: [{ partitions: [{ errorCode }] }, { partitions: [{ highWatermark: 1 }] }],
  });
});

test("a request under way at a node that begins to send callers away is not told that it lacks a right", async () => {
  await broker.topics.create({ name: "x-held" });
  await using reader = await userWith(["read topic"]);
  const topics = [{ topic: "x-held", partitions: [{ partitionMaxBytes: 1_000 }] }];
  using enter = spyOn(WaitRoom.prototype, "enter");
  await reader.send(requestBytes(asked("Fetch", { topics, minBytes: 1, maxWaitMs: 30_000 })));
  await until("it waits", () => Promise.resolve(enter.mock.calls.length > 0));
  await addAcls(security, theNode, aclsOf("another", ["read topic"]));
  using unavailable = spyOn(security, "unavailable");
  unavailable.mockReturnValue(refuse("shutting_down", "Its disk takes no changes"));
  await broker.topics.delete("x-held");
  expect(await reader.frame()).toBeNull();
});

test.each([
  ["OffsetCommit", { memberId: "" }],
  ["OffsetCommit", { memberId: "made-up" }],
  ["AlterShareGroupOffsets", {}],
])("%s from outside a group is in the audit log: %j", async (name, more) => {
  const groupId = `x-${name}`;
  using moved = spyOn(security.audit, "movedOffsets");
  await admin.ask(asked(name, { ...more, groupId, generationIdOrMemberEpoch: -1 }));
  expect(moved.mock.calls).toMatchObject([
    [{ principal: "User:admin" }, groupId, { topics: ["x"] }],
  ]);
});

test("so is a transaction's commit from outside a group, which its members do not hinder", async () => {
  const [transactionalId, groupId] = ["x-outsider", "x-moved"];
  const who = granted(
    await broker.transactions.init({ transactionalId, timeoutMs: 60_000, current: null }),
  );
  using moved = spyOn(security.audit, "movedOffsets");
  const more = { ...who, transactionalId, groupId, memberId: "" };
  // Version 2 cannot name a member: each of kafkajs's transactions would count.
  for (const version of [5, 2]) await admin.ask({ ...asked("TxnOffsetCommit", more), version });
  expect(moved.mock.calls).toMatchObject([
    [{ principal: "User:admin" }, groupId, { topics: ["x"] }],
  ]);
});

test.each([
  ["__audit_log", 17],
  ["__transaction_state", 17],
  ["__consumer_offsets", 0],
])("an administrator's marker for %s is answered with %i", async (name, errorCode) => {
  const markers = [{ topics: [{ name, partitionIndexes: [0] }] }];
  expect(await admin.ask(asked("WriteTxnMarkers", { markers }))).toMatchObject({
    markers: [{ topics: [{ partitions: [{ errorCode }] }] }],
  });
});

test("a transaction takes no internal topic, which would get its marker", async () => {
  const { transactions } = broker;
  const transactionalId = "x-internal";
  const who = granted(
    await transactions.init({ transactionalId, timeoutMs: 60_000, current: null }),
  );
  await admin.ask({
    name: "AddPartitionsToTxn",
    version: 3,
    body: {
      v3AndBelowTransactionalId: transactionalId,
      v3AndBelowProducerId: who.producerId,
      v3AndBelowProducerEpoch: who.producerEpoch,
      v3AndBelowTopics: ["__audit_log", "x"].map((name) => ({ name, partitions: [0] })),
    },
  });
  expect(await transactions.describe(transactionalId)).toMatchObject({ topics: [{ topic: "x" }] });
});

test("a pattern brings a member the topics that it may describe, also later", async () => {
  await using client = await userWith(["read group", "read topic"]);
  await client.ask(asked("FindCoordinator", { key: "x-pattern" }));
  let state: object = {
    memberEpoch: 0,
    rebalanceTimeoutMs: 9_000,
    subscribedTopicRegex: "x|hidden",
    topicPartitions: [],
  };
  const assigned = async (): Promise<unknown> => {
    let found: { topicId: string }[] = [];
    await until("an assignment", async () => {
      const { errorCode, memberEpoch, assignment } = await client.ask({
        name: "ConsumerGroupHeartbeat",
        version: 1,
        body: { groupId: "x-pattern", memberId: "m", ...state },
      });
      if (errorCode === 0) state = { memberEpoch };
      found = (assignment as { topicPartitions: typeof found } | null)?.topicPartitions ?? [];
      return found.length > 0;
    });
    return found.map(({ topicId }) => broker.topics.withId(topicId)!.name).sort();
  };
  expect(await assigned()).toEqual(["x"]);
  expect(
    JSON.stringify(await client.ask(asked("ConsumerGroupDescribe", { groupIds: ["x-pattern"] }))),
  ).not.toContain('"hidden"');
  await until("the hidden topic to be free for other members", async () => {
    const { errorCode, memberEpoch } = await client.ask({
      name: "ConsumerGroupHeartbeat",
      version: 1,
      body: { groupId: "x-pattern", memberId: "m", ...state },
    });
    expect(errorCode).toBe(0);
    state = { memberEpoch };
    const answer = await node.send(node.admin, "GET /v1/groups/x-pattern");
    const group = await answer.text();
    return /"state":"stable"/i.test(group) && !group.includes('"hidden"');
  });
  await node.allow(`user-${users}`, "read", "topic", "hidden");
  await until("both topics", async () => String(await assigned()) === "hidden,x");
}, 60_000);

const reads = () =>
  security.allows({ ...anonymous, principal: "User:z" }, "read", {
    type: "topic",
    name: "hidden",
  });

test("ACLs are created, matched and deleted by Kafka's numbers", async () => {
  const acl = {
    resourceType: 2,
    resourceName: "hid",
    resourcePatternType: 4,
    principal: "User:z",
    host: "*",
    operation: 3,
    permissionType: 3,
  };
  const creations = [acl, { ...acl, operation: 1 }, { ...acl, principal: "z" }];
  expect(await admin.ask(asked("CreateAcls", { creations }))).toMatchObject({
    results: [0, 42, 42].map((errorCode) => ({ errorCode })),
  });
  expect(reads()).toBe(true);
  const filter = {
    resourceTypeFilter: 1,
    resourceNameFilter: "hidden",
    patternTypeFilter: 2,
    principalFilter: "User:z",
    hostFilter: null,
    operation: 1,
    permissionType: 1,
  };
  expect(await admin.ask(asked("DescribeAcls", filter))).toMatchObject({
    resources: [{ resourceName: "hid", patternType: 4, acls: [{ operation: 3 }] }],
  });
  expect(
    await admin.ask(asked("DeleteAcls", { filters: [{ ...filter, operation: 99 }, filter] })),
  ).toMatchObject({ filterResults: [{ errorCode: 42 }, { matchingAcls: [{ errorCode: 0 }] }] });
  expect(reads()).toBe(false);
});
