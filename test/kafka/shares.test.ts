// Share sessions and acknowledgements on the wire. Kafka's own clients: test/clients/shares.ts, and kgo-suite.ts there.

import { afterAll, expect, spyOn, test } from "bun:test";
import { Waiter } from "../../src/broker/wait-room.ts";
import { LongRequests } from "../../src/kafka/long-requests.ts";
import { WaitingFetches } from "../../src/kafka/waiting-fetches.ts";
import { addAcls } from "../../src/security/acls.ts";
import { theNode } from "../../src/security/principals.ts";
import { must } from "../broker/harness.ts";
import { aclOf } from "../security/secure-node.ts";
import { send, topic } from "../shares/queue.ts";
import { startSaslNode } from "./sasl-client.ts";
import type { WireClient } from "./wire-client.ts";

const node = await startSaslNode({});
afterAll(node.stop);
const { broker } = node.node;
const { topicId } = must(await broker.topics.create({ name: topic }));
must(await send(broker, ["a", "b", "c", "d"]));
const shares = await broker.shares();

const [accept, release, reject, renew] = [1, 2, 3, 4];
type Acks = readonly (readonly [first: number, last: number, ...types: number[]])[];

/** A member of a group that starts at offset 0. */
async function memberOf(groupId: string) {
  must(await shares.setOffsets(groupId, [{ topicId, partition: 0, startOffset: 0 }]));
  return async (client: WireClient, shareSessionEpoch: number, acks: Acks = [], more = {}) => {
    const acknowledgementBatches = acks.map(([firstOffset, lastOffset, ...acknowledgeTypes]) => {
      return { firstOffset, lastOffset, acknowledgeTypes };
    });
    const topics = [{ topicId, partitions: [{ partitionIndex: 0, acknowledgementBatches }] }];
    const body = { groupId, memberId: "m", shareSessionEpoch, topics, maxRecords: 2, ...more };
    const answer = await client.ask({ name: "ShareFetch", version: 2, body });
    const [own] = answer["responses"] as { partitions: object[] }[];
    return { error: answer["errorCode"], ...own?.partitions[0] };
  };
}

const range = (firstOffset: number, lastOffset: number, deliveryCount: number) => {
  return { firstOffset, lastOffset, deliveryCount };
};

test("a batch is leased whole unless the limit is strict; acknowledgements count all or none", async () => {
  const ask = await memberOf("whole");
  await using client = await node.logIn(node.admin);
  const strict = { shareAcquireMode: 1, maxRecords: 1 };
  expect(await ask(client, 0, [], strict)).toMatchObject({ acquiredRecords: [range(0, 0, 1)] });
  expect(await ask(client, 1)).toMatchObject({ acquiredRecords: [range(1, 3, 1)] });
  expect(await ask(client, 2, [[0, 2 ** 40, accept]])).toMatchObject({ acknowledgeErrorCode: 121 });
  expect(await ask(client, 3, [[0, 3, accept, 9]])).toMatchObject({ acknowledgeErrorCode: 42 });
  expect(await ask(client, 4, [[0, 0, renew]])).toMatchObject({ acknowledgeErrorCode: 42 });
  const renewed = await ask(client, 5, [[0, 0, renew]], { isRenewAck: true });
  expect(renewed).toMatchObject({ acknowledgeErrorCode: 0 });
  const acks: Acks = [[0, 3, accept, release, release, reject]];
  expect(await ask(client, 6, acks, { maxWaitMs: 20_000 })).toMatchObject({
    acknowledgeErrorCode: 0,
    acquiredRecords: [range(1, 2, 2)],
  });
});

test("a session counts its epochs, and hands its records back when it or its connection ends", async () => {
  const ask = await memberOf("ending");
  await using second = await node.logIn(node.admin);
  {
    await using first = await node.logIn(node.admin);
    expect(await ask(first, 1)).toEqual({ error: 122 });
    expect(await ask(first, 0, [[0, 0, accept]])).toEqual({ error: 42 });
    await ask(first, 0);
    expect(await ask(first, 2)).toEqual({ error: 123 });
    expect(await ask(first, -1, [[0, 0, accept]])).toMatchObject({ acknowledgeErrorCode: 0 });
    expect(await ask(first, 0)).toMatchObject({ acquiredRecords: [range(1, 3, 2)] });
  }
  const other = { memberId: "other", maxWaitMs: 20_000 };
  expect(await ask(second, 0, [], other)).toMatchObject({ acquiredRecords: [range(1, 3, 3)] });
});

test("a topic needs its right, a session is its caller's, dead letters need the right to write", async () => {
  const ask = await memberOf("guarded");
  const rights = [
    aclOf("ann", "read", "group", "guarded"),
    aclOf("ann", "alter_configs", "group", "guarded"),
  ];
  await addAcls(node.security, theNode, rights);
  await using admin = await node.logIn(node.admin);
  await using ann = await node.logIn(await node.keyOf("ann"));
  await ask(admin, 0);
  expect(await ask(ann, 1, [[0, 3, accept]])).toEqual({ error: 122 });
  expect(await ask(ann, 0)).toMatchObject({ errorCode: 29, acquiredRecords: [] });
  expect(await ask(ann, 1, [[0, 3, accept]])).toMatchObject({ acknowledgeErrorCode: 29 });
  const name = (value: string, config = "topic.name") => {
    const configs = [{ name: `errors.deadletterqueue.${config}`, value }];
    const body = { resources: [{ resourceType: 32, resourceName: "guarded", configs }] };
    return ann.ask({ name: "IncrementalAlterConfigs", version: 1, body });
  };
  expect(await name(topic)).toHaveProperty("responses.0.errorCode", 29);
  await addAcls(node.security, theNode, [aclOf("ann", "all", "topic", "ann.*")]);
  expect(await name("ann.loot")).toHaveProperty("responses.0.errorCode", 29);
  expect(await name("false", "copy.record.enable")).toHaveProperty("responses.0.errorCode", 0);
  expect(await name("true", "copy.record.enable")).toHaveProperty("responses.0.errorCode", 29);
  await addAcls(node.security, theNode, [aclOf("ann", "read", "topic", topic)]);
  await addAcls(node.security, theNode, [aclOf("ann", "write", "topic", "unmade")]);
  expect(await name("unmade")).toHaveProperty("responses.0.errorCode", 29);
  expect(await name("ann.dead")).toHaveProperty("responses.0.errorCode", 0);
});

test("what a fetch lists takes room while it waits, and without room it does not wait", async () => {
  const ask = await memberOf("crowded");
  await using client = await node.logIn(node.admin);
  await ask(client, 0);
  using enter = spyOn(WaitingFetches.prototype, "enter").mockReturnValue(null);
  const forgottenTopicsData = [{ topicId, partitions: [1, 2, 3] }];
  const answer = await ask(client, 1, [[0, 3, accept]], { forgottenTopicsData, maxWaitMs: 30_000 });
  expect(answer).toMatchObject({ error: 0, acknowledgeErrorCode: 0, acquiredRecords: [] });
  expect(enter.mock.calls[0][1]).toEqual({ partitions: 4, recordBytes: 136 });
});

test("a fetch of a few bytes takes turns and room for all the partitions of its session", async () => {
  const ask = await memberOf("wide");
  await using client = await node.logIn(node.admin);
  const partitions = Array.from({ length: 40 }, (_, partitionIndex) => ({ partitionIndex }));
  await ask(client, 0, [], { topics: [{ topicId, partitions }], maxRecords: 0 });
  using queue = spyOn(LongRequests.prototype, "enter");
  using room = spyOn(WaitingFetches.prototype, "enter");
  await ask(client, 1, [], { topics: [] });
  expect([queue.mock.calls.at(0)?.[1], room.mock.calls[0][1].partitions]).toEqual([40, 40]);
});

test("what is leased when the session has ended counts as no delivery", async () => {
  const ask = await memberOf("gone");
  await using first = await node.logIn(node.admin);
  await using second = await node.logIn(node.admin);
  using slow = spyOn(shares, "fetch");
  slow.mockImplementationOnce(async (request) => {
    await ask(second, -1);
    return await shares.fetch(request);
  });
  await ask(first, 0);
  expect(await ask(second, 0)).toMatchObject({ acquiredRecords: [range(0, 3, 1)] });
});

test("a session that begins anew keeps what it holds, and its former fetch leases no more", async () => {
  const ask = await memberOf("anew");
  await using first = await node.logIn(node.admin);
  await using second = await node.logIn(node.admin);
  await ask(first, 0);
  const waits = Promise.withResolvers<void>();
  using pause = spyOn(Waiter.prototype, "pause");
  pause.mockImplementationOnce(() => Promise.resolve(waits.resolve()));
  const former = ask(first, 1, [], { maxWaitMs: 30_000 });
  await waits.promise;
  await ask(second, 0);
  await ask(second, 1, [[0, 3, release]], { maxRecords: 0 });
  expect(await former).toMatchObject({ acquiredRecords: [] });
  expect(await ask(second, 2)).toMatchObject({ acquiredRecords: [range(0, 3, 2)] });
});

test("a fetch waits for records beside an unknown topic, but not for that alone", async () => {
  const ask = await memberOf("beside");
  await using client = await node.logIn(node.admin);
  await using holder = await node.logIn(node.admin);
  await ask(holder, 0, [], { memberId: "holder" });
  const topics = [{ topicId: crypto.randomUUID(), partitions: [{ partitionIndex: 0 }] }];
  expect(await ask(client, 0, [], { topics, maxWaitMs: 30_000 })).toMatchObject({ errorCode: 100 });
  const waits = Promise.withResolvers<void>();
  using pause = spyOn(Waiter.prototype, "pause");
  pause.mockImplementationOnce(() => Promise.resolve(waits.resolve()));
  const answer = ask(client, 1, [], { maxWaitMs: 30_000 });
  await Promise.race([answer, waits.promise]);
  await ask(holder, -1, [], { memberId: "holder" });
  expect(await answer).toMatchObject({ acquiredRecords: [range(0, 3, 2)] });
});

test("a consumer group is not found as a share group", async () => {
  await using client = await node.logIn(node.admin);
  const errorOf = async (name: string, version: number, more: object) =>
    (await client.ask({ name, version, body: { groupId: "readers", ...more } }))["errorCode"];
  const member = { memberId: "m", memberEpoch: 0, subscribedTopicNames: [topic] };
  const consumer = { ...member, rebalanceTimeoutMs: 60_000, topicPartitions: [] };
  expect(await errorOf("ConsumerGroupHeartbeat", 1, consumer)).toBe(0);
  expect(await errorOf("ShareGroupHeartbeat", 1, member)).toBe(69);
  const topics = [{ topicName: topic, partitions: [{ partitionIndex: 0, startOffset: 0 }] }];
  expect(await errorOf("AlterShareGroupOffsets", 0, { topics })).toBe(69);
});
