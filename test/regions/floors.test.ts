// Whoever has less than a request knows to be there is passed over, on the ways to a log's end that are no plain read.

import { expect, setDefaultTimeout, test } from "bun:test";
import { mediaTypes } from "../../edge/contract/names.ts";
import { emptyBounds } from "../../src/partition/append.ts";
import { nothing } from "../../src/partition/reader.ts";
import { must } from "../broker/harness.ts";
import { at, openDoors } from "./doors.ts";

setDefaultTimeout(60_000);
const topic = "/v1/topics/t";

/** Node 2, the second voter, has answered the write of offset 1. The leader hears of that half a second later. */
async function openUncounted(partitions = 1) {
  const doors = await openDoors(partitions, { "replica.second.voter.enable": "true" });
  const { ask, cluster, world } = doors;
  const write = (timestamp: number) =>
    ask(2, `POST ${topic}/records`, {}, { records: [{ value: "x", partition: 0, timestamp }] });
  const now = world.now();
  await write(now - 1);
  await world.run(500);
  cluster.network.cut(1, 3);
  await write(now);
  cluster.network.clog(2, 1);
  world.setTimer(500, () => cluster.network.heal());
  return { ...doors, now };
}

test("a search by time finds the write that its caller has seen", async () => {
  const { cluster, now } = await openUncounted();
  const wanted = [{ topic: "t", partition: 0, at: { timestamp: now } }];
  const finding = cluster.broker(4).records.listOffsets(wanted, { seen: new Map([[0, 2]]) });
  expect(await cluster.until(finding)).toMatchObject([{ offset: 1 }]);
});

test("the ends of several partitions cover the write that their caller has seen", async () => {
  const { cluster } = await openUncounted(2);
  const asking = cluster.broker(4).records.currentBounds("t", [], "leader", new Map([[0, 2]]));
  const ends = await cluster.until(Promise.resolve(asking));
  expect(ends).toMatchObject([{ highWatermark: 2 }, { highWatermark: 0 }]);
});

test.each([1, 4])("an offset that was answered may be committed, at node %d", async (nodeId) => {
  const { ask } = await openUncounted();
  const offsets = [{ topic: "t", partition: 0, offset: 2 }];
  const { status, json } = await ask(nodeId, "POST /v1/groups/g/offsets", {}, { offsets });
  expect({ status, json }).toMatchObject({ status: 200 });
});

test("a local answer goes on to the end that it began with, though its replica has begun anew", async () => {
  const { cluster, doors, world, write, topicId } = await openDoors();
  for (let i = 0; i < 8; i++) await write(1, { value: "x".repeat(100_000) });
  await world.run(500);
  const headers = { accept: mediaTypes.lines, ...at("local") };
  const request = new Request(`http://localhost${topic}/records`, { headers });
  const answer = await cluster.until(Promise.resolve(doors[1].fetch(request)));
  const log = cluster.node(2).broker.internals.logs.log(`${topicId}/0`);
  const here = log.here!;
  const empty = { bounds: () => emptyBounds, fetch: () => nothing, onAdvance: () => () => {} };
  const replica = { highWatermark: 0, role: here.replica.role, members: here.replica.members };
  log.host({ ...empty, replica } as unknown as typeof here);
  const lines = (await cluster.until(answer.text())).trimEnd().split("\n");
  expect(JSON.parse(lines.at(-1)!)).toMatchObject({ done: true, count: 8 });
});

test("offsets wait for a new topic, though the session is of another one", async () => {
  const { ask, cluster, world, write } = await openDoors();
  const session = { "rivulet-session": (await write(1)).headers.get("rivulet-session")! };
  for (const from of [1, 2, 3]) cluster.network.clog(from, 4);
  must(await cluster.until(cluster.broker(1).topics.create({ name: "u", replicas: [[1]] })));
  world.setTimer(100, () => cluster.network.heal());
  const headers = { ...session, ...at("bounded=5s") };
  expect((await ask(4, "GET /v1/topics/u/offsets?at=latest", headers)).status).toBe(200);
});
