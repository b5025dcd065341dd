// A read that names no partitions must not take the partitions that its node knows for all there are.

import { expect, setDefaultTimeout, test } from "bun:test";
import { sessionText } from "../../edge/contract/session.ts";
// Loading it takes real time, in which virtual time would run on.
import "../../edge/server/many-topics/answer.ts";
import { must } from "../broker/harness.ts";
import { at, openDoors } from "./doors.ts";

setDefaultTimeout(60_000);
const topic = "GET /v1/topics/g";

/** Topic "g" has one record, and its only replica is on that node. */
async function openWithTopicAt(nodeId: number) {
  const doors = await openDoors();
  const { cluster, ask, world } = doors;
  const add = async (partition: number, value: string) => {
    const body = { records: [{ key: "k", value, partition }] };
    expect((await ask(1, "POST /v1/topics/g/records", {}, body)).status).toBe(200);
  };
  must(await cluster.until(cluster.broker(1).topics.create({ name: "g", replicas: [[nodeId]] })));
  await add(0, "old");
  await world.run(3_000);
  const grow = async () => {
    must(await cluster.until(cluster.broker(1).topics.addPartitions("g", 2, { replicas: [[1]] })));
    await add(1, "new");
  };
  return { ...doors, add, grow };
}

test("in a cut only reads that name their partitions are fresh", async () => {
  const { ask, cluster, world, grow, add } = await openWithTopicAt(3);
  await add(0, "old");
  const { cursor } = (await ask(3, `${topic}/records?partition=0`)).json;
  cluster.network.cutOff("ap");
  await world.run(4_000);
  await grow();
  await world.run(4_000);
  const whole = ["", "?last=1", "?key=k", "?before=latest", "?waitMs=100"]
    .map((query) => `${topic}/records${query}`)
    .concat(`${topic}/offsets?at=latest`, `${topic}/histogram`);
  const named = ["records?partition=0", `records?cursor=${cursor}`, "partitions/0/records"];
  for (const level of ["bounded=1s", "linearizable"]) {
    for (const line of [...whole, "HEAD /v1/topics/g/tail", "HEAD /v1/tail?topic=g"])
      expect([line, (await ask(3, line, at(level))).status]).toEqual([line, 503]);
    for (const path of named)
      expect([path, (await ask(3, `${topic}/${path}`, at(level))).status]).toEqual([path, 200]);
    expect((await ask(3, `${topic}/records?partition=1`, at(level))).status).toBe(503);
  }
  for (const level of ["local", "bounded=1m"])
    for (const line of whole)
      expect(Number((await ask(3, line, at(level))).age)).toBeWithin(8_000, 12_000);
  expect((await ask(3, `${topic}/records`)).status).toBe(200);
});

test("a description is no older than its bound", async () => {
  const { ask, cluster, world, grow } = await openWithTopicAt(3);
  await ask(3, topic, at("bounded=1s"));
  await world.run(1_000);
  expect(await ask(3, topic, at("bounded=1s"))).toMatchObject({ status: 200, trips: 0 });
  cluster.network.cutOff("ap");
  await world.run(4_000);
  await grow();
  await world.run(4_000);
  for (const line of [topic, `${topic}/configs`, `${topic}/partitions`, "GET /v1/topics"]) {
    expect([line, (await ask(3, line, at("bounded=1s"))).status]).toEqual([line, 503]);
    expect([line, (await ask(3, line, at("bounded=1m"))).status]).toEqual([line, 200]);
  }
});

test.each([
  ["", "linearizable"],
  ["?last=1", "linearizable"],
  ["?waitMs=9000", "linearizable"],
  ["", "bounded=1s"],
])("a node that hears late of a new partition shows it to a read%s, %s", async (query, level) => {
  const { ask, cluster, world, grow } = await openWithTopicAt(4);
  const { diskMs } = cluster.node(4);
  diskMs.append = 3_500;
  await grow();
  diskMs.append = 1;
  await world.run(1_100);
  expect(cluster.broker(4).topics.named("g")?.partitions).toBe(1);
  const { json } = await ask(4, `${topic}/records${query}`, at(level));
  expect(json.records.map(({ value }) => String(value)).sort()).toEqual(["new", "old"]);
});

test.each(["leader", "local"])(
  "also to a %s read whose session names no partitions",
  async (level) => {
    const { ask, cluster, grow } = await openWithTopicAt(4);
    const { diskMs } = cluster.node(4);
    diskMs.append = 2_500;
    await grow();
    diskMs.append = 1;
    const { topicId, partitions } = cluster.broker(4).topics.named("g")!;
    expect(partitions).toBe(1);
    const { json } = await ask(4, `${topic}/records`, { ...at(level), "rivulet-session": topicId });
    expect(json.records.map(({ value }) => String(value)).sort()).toEqual(["new", "old"]);
  },
);

test("in a cut history is served if it is one piece, also when that is sent as a stream", async () => {
  const { ask, write, cluster, world } = await openDoors();
  for (let n = 0; n < 6; n += 1) await write(1, { value: "x".repeat(50_000) });
  await world.run(3_000);
  cluster.network.cutOff("ap");
  await world.run(3_000);
  const headers = { ...at("linearizable"), accept: "application/x-ndjson" };
  const statusOf = async (query: string) =>
    (await ask(3, `GET /v1/topics/t/records${query}`, headers)).status;
  expect([await statusOf("?maxRecords=1"), await statusOf("")]).toEqual([200, 503]);
});

test("a node that hears late of a topic's deletion does not show it", async () => {
  const { ask, cluster } = await openWithTopicAt(4);
  cluster.node(4).diskMs.append = 2_500;
  void cluster.broker(1).topics.delete("g");
  await cluster.eventually("it is deleted", () => cluster.broker(1).topics.named("g") === null);
  cluster.node(4).diskMs.append = 1;
  expect(cluster.broker(4).topics.named("g")).not.toBeNull();
  expect((await ask(4, `${topic}/records`, at("linearizable"))).status).toBe(404);
});

test("the controller is asked while the leaders are, and only for linearizable", async () => {
  const { ask, write, world } = await openDoors();
  await write(1);
  await ask(2, "GET /v1/topics/t/records", at("local"));
  await world.run(500);
  const tripsOf = async (query: string, level: string) =>
    (await ask(2, `GET /v1/topics/t/records${query}`, at(level))).trips;
  for (const level of ["local", "bounded=1s", "leader", "linearizable"])
    expect([level, await tripsOf("", level)]).toEqual([
      level,
      await tripsOf("?partition=0", level),
    ]);
});

test("after a rest bounded=1s costs no trip at the topic's leader, far from the controller", async () => {
  const { ask, world } = await openWithTopicAt(3);
  await ask(3, `${topic}/records`, at("bounded=1s"));
  // Each ends at another moment between two questions.
  for (const restMs of [32_400, 32_900, 33_400, 33_900]) {
    await world.run(restMs);
    const { trips, age } = await ask(3, `${topic}/records`, at("bounded=1s"));
    expect([restMs, trips, age === null]).toEqual([restMs, 0, false]);
  }
});

test("a session waits only for the partitions that a cursor follows", async () => {
  const { ask, cluster, grow } = await openWithTopicAt(3);
  const all = (await ask(1, `${topic}/records`)).json.cursor;
  await grow();
  const some = (await ask(1, `${topic}/records?partition=1`)).json.cursor;
  const { topicId } = cluster.broker(1).topics.named("g")!;
  const statusOf = async (cursor: unknown, ...seen: number[]) => {
    const session = sessionText({ topicId, offsets: new Map(seen.entries()) });
    const line = `${topic}/records?cursor=${String(cursor)}`;
    return (await ask(1, line, { "rivulet-session": session })).status;
  };
  expect([await statusOf(all, 1, 9), await statusOf(some, 1, 9)]).toEqual([412, 412]);
  cluster.node(3).crash();
  expect(await statusOf(some, 1, 1)).toBe(200);
});

test("the age is that of the partitions that a cursor follows", async () => {
  const { ask, cluster, world } = await openWithTopicAt(3);
  const replicas = [[1, 2, 3]];
  must(await cluster.until(cluster.broker(1).topics.addPartitions("g", 2, { replicas })));
  await world.run(3_000);
  const { cursor } = (await ask(3, `${topic}/records?partition=0`)).json;
  cluster.network.cutOff("ap");
  await world.run(8_000);
  for (const line of [`${topic}/records`, "HEAD /v1/topics/g/tail"]) {
    const ageOf = async (query: string) => (await ask(3, `${line}?${query}`, at("local"))).age;
    expect([await ageOf("partition=0"), await ageOf(`cursor=${cursor}`)]).toEqual(["0", "0"]);
  }
});
