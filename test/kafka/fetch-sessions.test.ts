import { afterAll, expect, test } from "bun:test";
import { FetchSession, FetchSessions } from "../../src/kafka/fetch-sessions.ts";
import { VirtualWorld } from "../world/virtual-world.ts";
import { startBroker } from "../../src/testing/index.ts";
import { WireClient } from "./wire-client.ts";

const broker = await startBroker({ settings: { "num.partitions": "2" } });
afterAll(() => broker[Symbol.asyncDispose]());

const position = (partition: number, fetchOffset: number) => ({
  partition,
  fetchOffset,
  partitionMaxBytes: 1_000_000,
});

test("an incremental fetch names what is new, and nothing else", async () => {
  await broker.createTopic("orders");
  await using client = await WireClient.connect(broker.kafka);
  const fetch = async (sessionId: number, sessionEpoch: number, more: object = {}) => {
    const body = { sessionId, sessionEpoch, maxWaitMs: 0, topics: [], forgottenTopicsData: [] };
    const answer = await client.ask({ name: "Fetch", version: 11, body: { ...body, ...more } });
    const topics = answer["responses"] as readonly {
      partitions: readonly { partitionIndex: number; highWatermark: number }[];
    }[];
    const told = topics.flatMap(({ partitions }) => partitions);
    return {
      id: answer["sessionId"] as number,
      errorCode: answer["errorCode"],
      told: told.map(({ partitionIndex, highWatermark }) => [partitionIndex, highWatermark]),
    };
  };
  const both = { topics: [{ topic: "orders", partitions: [position(0, 0), position(1, 0)] }] };
  const { id, told } = await fetch(0, 0, both);
  expect(id).toBeGreaterThan(0);
  expect(told).toEqual([
    [0, 0],
    [1, 0],
  ]);
  expect(await fetch(id, 1)).toEqual({ id, errorCode: 0, told: [] });
  await broker.send("orders", { value: "new", partition: 1 });
  expect(await fetch(id, 2)).toEqual({ id, errorCode: 0, told: [[1, 1]] });
  const moved = { topics: [{ topic: "orders", partitions: [position(1, 1)] }] };
  expect(await fetch(id, 3, moved)).toEqual({ id, errorCode: 0, told: [] });
  const beyond = { topics: [{ topic: "orders", partitions: [position(0, 9)] }] };
  expect((await fetch(id, 4, beyond)).told).toEqual([[0, -1]]);
  const forgotten = { forgottenTopicsData: [{ topic: "orders", partitions: [0] }] };
  expect((await fetch(id, 5, forgotten)).told).toEqual([]);
  expect(await fetch(id, 5)).toMatchObject({ errorCode: 71, told: [] });
  expect(await fetch(id, -1, both)).toMatchObject({ id: 0, errorCode: 0 });
  expect(await fetch(id, 6)).toMatchObject({ errorCode: 70, told: [] });
});

test.each([
  [12, 13],
  [13, 12],
])("a session that began in Fetch %d does not go on in %d", async (first, second) => {
  const topic = `from-${first}`;
  await broker.createTopic(topic);
  await broker.send(topic, { value: "old", partition: 0 });
  await using client = await WireClient.connect(broker.kafka);
  const described = await client.ask({ name: "Metadata", version: 12, body: { topics: null } });
  const all = described["topics"] as readonly { name: string; topicId: string }[];
  const { topicId } = all.find(({ name }) => name === topic)!;
  const fetch = (version: number, sessionId: unknown, sessionEpoch: number) => {
    const topics = [{ topic, topicId, partitions: [position(0, sessionEpoch)] }];
    const body = { sessionId, sessionEpoch, maxWaitMs: 0, topics, forgottenTopicsData: [] };
    return client.ask({ name: "Fetch", version, body });
  };
  const { sessionId } = await fetch(first, 0, 0);
  expect(await fetch(second, sessionId, 1)).toMatchObject({ errorCode: 106, responses: [] });
  const anew = await fetch(second, sessionId, 0);
  expect(await fetch(second, anew["sessionId"], 1)).toMatchObject({ errorCode: 0 });
  expect(await fetch(first, sessionId, 1)).toMatchObject({ errorCode: 70 });
});

const opening = (topic: string, partitions: number) => ({
  owner: "User:a",
  usesIds: false,
  sessionId: 0,
  sessionEpoch: 0,
  forgotten: [],
  wanted: Array.from({ length: partitions }, (_, partition) => {
    return {
      key: `${topic}/${partition}`,
      topic,
      topicId: "",
      currentLeaderEpoch: -1,
      ...position(partition, 0),
    };
  }),
});

test.each([
  [1_000, 1],
  [10, 20_000],
])(
  "%d sessions of %d partitions are all, and stay while they are used",
  async (count, size) => {
    const world = new VirtualWorld(1);
    const sessions = new FetchSessions(world);
    const request = opening("orders", size);
    for (let n = 0; n < count; n += 1) expect(sessions.of(request)).toBeInstanceOf(FetchSession);
    expect(sessions.of(request)).toBeNull();
    await world.run(121_000);
    expect(sessions.of(request)).toBeInstanceOf(FetchSession);
  },
  30_000,
);

test("a session that grows beyond the partitions of a node ends", () => {
  const sessions = new FetchSessions(new VirtualWorld(1));
  const { id: sessionId } = sessions.of(opening("a", 20_000)) as FetchSession;
  expect(sessions.of({ ...opening("b", 1), sessionId, sessionEpoch: 1 })).toEqual({ error: 70 });
});
