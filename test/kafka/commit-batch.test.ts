// Commits that are sent ahead, as by a consumer that commits asynchronously.

import { afterAll, afterEach, expect, spyOn, test } from "bun:test";
import { setImmediate } from "node:timers/promises";
import * as fc from "fast-check";
import type { RequestOf } from "../../src/broker/groups.ts";
import { codes } from "../../src/errors.ts";
import type { Call } from "../../src/kafka/api.ts";
import { commitInBatch } from "../../src/kafka/commit-batch.ts";
import { Groups } from "../../src/kafka/records.ts";
import { theNode } from "../../src/security/principals.ts";
import { alterQuota } from "../../src/security/quota-table.ts";
import { startCluster } from "../../src/testing/index.ts";
import { must } from "../broker/harness.ts";
import { met, openBarePort } from "./bare-port.ts";
import { answerOf, apiNamed, requestBytes, WireClient, type Asked } from "./wire-client.ts";

const cluster = await startCluster({ nodes: 1 });
afterAll(() => cluster[Symbol.asyncDispose]());
const { broker, security } = cluster.node(1).running!;
const { groups, topics } = broker;
for (const name of ["a", "b"]) await cluster.createTopic(name, { partitions: 2 });
const ask = groups.ask.bind(groups);
const asks = spyOn(groups, "ask");
afterEach(() => void asks.mockClear().mockImplementation(ask));

type Place = readonly [topic: string, partition: number, metadata?: string];

function commit(offset: number, places: readonly Place[], { version = 9, ...who }: Who = {}) {
  const named = places.map(([name, partitionIndex, committedMetadata = ""]) => ({
    name,
    topicId: topics.named(name)?.topicId,
    partitions: [{ partitionIndex, committedOffset: offset, committedMetadata }],
  }));
  const body = { groupId: "g", memberId: "", topics: named, ...who };
  return { name: "OffsetCommit", version, body, correlationId: offset };
}

type Who = { readonly version?: number } & Readonly<Record<string, unknown>>;

/** The error codes of each. All are sent before the first is answered. */
async function sendAhead(requests: readonly Asked[]): Promise<number[][]> {
  await using client = await WireClient.connect(cluster.node(1).kafka);
  await client.send(Buffer.concat(requests.map(requestBytes)));
  const heard = [];
  for (const asked of requests) {
    const answer = answerOf(asked, (await client.frame())!) as {
      correlationId: number;
      topics: { partitions: { errorCode: number }[] }[];
    };
    expect(answer.correlationId).toBe(asked.correlationId!);
    heard.push(answer.topics.flatMap(({ partitions }) => partitions.map((one) => one.errorCode)));
  }
  return heard;
}

async function stored(groupId: string): Promise<string[]> {
  const all = { groupId, memberId: null, memberEpoch: -1, topics: null };
  const told = must(await groups.ask({ kind: "fetchOffsets", ...all }, { where: "here" }));
  return told.topics
    .flatMap(({ topic, partitions }) =>
      partitions.map((one) => `${topic}-${one.partition} ${one.offset} ${one.metadata}`.trim()),
    )
    .sort();
}

const sentCommits = () =>
  asks.mock.calls.flatMap(([one]) =>
    one.kind === "commitOffsets" ? (one as RequestOf<"commitOffsets">) : [],
  );

const [first, last] = apiNamed("OffsetCommit").versions;
const versions = Array.from({ length: last - first + 1 }, (_, at) => first + at);

test.each(versions)("in version %d a hundred share a few flushes", async (version) => {
  const groupId = `version ${version}`;
  const requests = Array.from({ length: 100 }, (_, n) =>
    commit(n, [["a", n % 2]], { version, groupId }),
  );
  expect(await sendAhead(requests)).toEqual(requests.map(() => [0]));
  expect(sentCommits().length).toBeLessThan(20);
  expect(await stored(groupId)).toEqual(["a-0 98", "a-1 99"]);
});

test("in a long line none takes a flush alone", async () => {
  asks.mockImplementation(async (request, how) => {
    // However quick the disk is, it takes longer than reading the next ones.
    for (let turn = 0; turn < 20; turn += 1) await setImmediate();
    return await ask(request, how);
  });
  await sendAhead(Array.from({ length: 300 }, (_, n) => commit(n, [["a", n % 2]])));
  const between = sentCommits().slice(1, -1);
  expect(between.map((one) => one.topics.length)).not.toContain(1);
});

test("a batch of wide commits has no more offsets than take one flush", async () => {
  const partitions = Array.from({ length: 100 }, () => ({
    partitionIndex: 0,
    committedOffset: 1,
    committedMetadata: "",
  }));
  const who = { version: 2, groupId: "wide", topics: [{ name: "a", partitions }] };
  await sendAhead(Array.from({ length: 20 }, (_, n) => commit(n, [], who)));
  const most = Math.max(...sentCommits().map((one) => 100 * one.topics.length));
  expect(most).toBeWithin(200, 1_000);
});

test.each<[number, Who]>([
  ...versions.map((version): [number, Who] => [version, { groupId: "h" }]),
  ...versions.map((version): [number, Who] => [version, { generationIdOrMemberEpoch: -2 }]),
  ...versions.map((version): [number, Who] => [version, { memberId: "m" }]),
  [7, { groupInstanceId: "i" }],
  [9, { groupInstanceId: "i" }],
  [4, { retentionTimeMs: 1 }],
  [8, { version: 9 }],
])("in version %d one with %j goes alone", async (version, other) => {
  await sendAhead([{}, {}, other, {}].map((who, n) => commit(n, [["a", 0]], { version, ...who })));
  expect(sentCommits()).toHaveLength(4);
});

test("a connection ends whose socket is reset while it is not read", async () => {
  using port = openBarePort(broker);
  const line = Array.from({ length: 200 }, (_, n) => requestBytes(commit(n, [["a", 0]])));
  const connection = port.call("gone", Buffer.concat(line));
  port.reset.add(connection);
  await met("the first answer", () => connection.answers > 0);
  for (const { fn } of port.timers.splice(0)) fn();
  expect([...port.dropped]).toEqual([0]);
});

test("a refusal is heard by all", async () => {
  const who = { groupId: "nobody's", generationIdOrMemberEpoch: 3 };
  const heard = await sendAhead([0, 1, 2].map((n) => commit(n, [["a", n % 2]], who)));
  expect(heard.flat()).toEqual([0, 1, 2].map(() => codes.group_id_not_found.kafka));
});

// Its client goes on by another connection, and what lands later would take the offsets back.
test.each([
  ["none of a batch", 3, []],
  ["a lone commit", 1, ["a-0 0"]],
])("once the client has left, %s is stored", async (groupId, commits, wanted) => {
  const signal = AbortSignal.abort();
  const services = { groups: new Groups(broker, "here") };
  const call = { connection: {}, services, signal, handedOver: () => undefined } as unknown as Call;
  const who = { groupId, memberId: "", generation: -1, instanceId: null, knowsEpochs: true };
  const answers = Array.from({ length: commits }, (_, offset) => {
    const committed = { partition: 0, offset, leaderEpoch: -1, metadata: "" };
    const partitions = [committed];
    const named = [{ topic: "a", topicId: topics.named("a")!.topicId, partitions }];
    return commitInBatch({ kind: "commitOffsets", ...who, topics: named }, call);
  });
  const told = await Promise.all(answers);
  expect(await stored(groupId)).toEqual(wanted);
  for (const { ok } of told) expect(ok).toBe(commits === 1);
});

test("answers and offsets are those of commits that are made one by one", async () => {
  const place = fc.tuple(
    fc.constantFrom("a", "a", "b", "missing"),
    fc.constantFrom(0, 0, 1, 2),
    fc.constantFrom("", "", "note", "x".repeat(5_000)),
  );
  let runs = 0;
  await fc.assert(
    fc.asyncProperty(
      fc.array(fc.array(place, { maxLength: 2 }), { size: "medium", maxLength: 30 }),
      async (all) => {
        const [ahead, inTurn] = [`ahead ${++runs}`, `in turn ${runs}`];
        const wanted = [];
        for (const [n, places] of all.entries())
          wanted.push(...(await sendAhead([commit(n, places, { groupId: inTurn })])));
        expect(
          await sendAhead(all.map((places, n) => commit(n, places, { groupId: ahead }))),
        ).toEqual(wanted);
        expect(await stored(ahead)).toEqual(await stored(inTurn));
      },
    ),
    { numRuns: 40 },
  );
});

test("a quota charges them no more than commits that are made one by one", async () => {
  must(await alterQuota(security, theNode, { user: null, rates: { request_percentage: 1e6 } }));
  using charges = spyOn(security.quotas, "chargeRequest");
  const steps = () => charges.mock.calls.splice(0).reduce((sum, [, work]) => sum + work.steps, 0);
  const requests = Array.from({ length: 50 }, (_, n) => commit(n, [["a", 0]]));
  for (const one of requests) await sendAhead([one]);
  const inTurn = steps();
  await sendAhead(requests);
  expect(steps()).toBeLessThan(2 * inTurn);
});
