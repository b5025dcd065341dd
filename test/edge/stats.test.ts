// GET /v1/stats and its live stream at the door.

import { afterEach, beforeEach, expect, test } from "bun:test";
import { events as scriptedEvents, scripted } from "./client/scripted-node.ts";
import { EventReader } from "./events.ts";
import { openDoor, type DoorUnderTest } from "./harness.ts";

let node: DoorUnderTest;
beforeEach(async () => {
  node = await openDoor();
  await node.ask("POST /v1/topics", { name: "a", partitions: 2 });
  await node.ask("POST /v1/topics", { name: "b" });
});
afterEach(() => node.close());

const write = (topic: string, ...values: string[]) =>
  node.ask(`POST /v1/topics/${topic}/partitions/0/records`, {
    records: values.map((value) => ({ value })),
  });

test("tells how far topics reach, a page at a time", async () => {
  await write("a", "1", "2");
  const { json } = await node.ask("GET /v1/stats?limit=1");
  expect(json).toMatchObject({ stepMs: 1_000, next: "a" });
  expect(json.items).toMatchObject([
    { topic: "a", records: 2, partitions: [{ highWatermark: 2 }, { highWatermark: 0, bytes: 0 }] },
  ]);
  const rest = await node.ask("GET /v1/stats?after=a&step=minute");
  expect(rest.json).toMatchObject({
    stepMs: 60_000,
    items: [{ topic: "b", records: 0 }],
    next: null,
  });
});

test("one topic comes with the history of each partition", async () => {
  const { json } = await node.ask("GET /v1/stats?topic=a");
  expect(json.items).toMatchObject([{ partitions: [{ written: {} }, { written: {} }] }]);
  const both = await node.ask("GET /v1/stats?topic=a&topic=b");
  expect(both.json.items.map(({ topic }) => topic)).toEqual(["a", "b"]);
});

test("a topic that is named twice is looked at once", async () => {
  expect((await node.ask("GET /v1/stats?topic=a&topic=a")).json.items).toHaveLength(1);
});

test.each<[string, string[], string | null]>([
  ["prefix=b", ["b"], null],
  ["limit=1", ["a"], "a"],
  ["limit=1&after=a", ["b"], null],
])("topics that are named are paged like all: %s", async (query, topics, next) => {
  const { json } = await node.ask(`GET /v1/stats?topic=b&topic=a&${query}`);
  expect(json).toMatchObject({ items: topics.map((topic) => ({ topic })), next });
});

test("refuses what is not there, and too much", async () => {
  expect((await node.ask("GET /v1/stats?topic=none")).status).toBe(404);
  expect((await node.ask("GET /v1/stats/live?topic=none")).status).toBe(404);
  const many = Array.from({ length: 101 }, () => "topic=a").join("&");
  for (const query of [many, "limit=101", "step=hour", "topics=a"])
    expect((await node.ask(`GET /v1/stats?${query}`)).status).toBe(400);
});

test("the live stream tells all topics first, then once a second what has changed", async () => {
  await write("a", "1");
  const events = new EventReader(await node.send("GET /v1/stats/live"));
  const next = async () => (await events.record()).json;
  expect(await next()).toMatchObject({
    all: true,
    items: [{ topic: "a", records: 1 }, { topic: "b" }],
  });
  await write("b", "1", "2");
  await node.world.run(1_000);
  expect(await next()).toMatchObject({ all: false, items: [{ topic: "b", records: 2 }] });
  await node.world.run(1_000);
  expect(await next()).toMatchObject({ items: [] });
  await node.ask("DELETE /v1/topics/b");
  await node.world.run(1_000);
  expect(await next()).toMatchObject({ all: true, items: [{ topic: "a" }] });
  await events.cancel();
});

test("who follows the live stream later gets all topics too, and a door that closes ends it", async () => {
  const first = new EventReader(await node.send("GET /v1/stats/live?topic=a"));
  await first.record();
  const second = new EventReader(await node.send("GET /v1/stats/live?topic=a"));
  expect((await second.record()).json).toMatchObject({ all: true, items: [{ topic: "a" }] });
  node.door.close();
  while ((await second.next()) !== null);
});

test("the client takes the problem that ends a live stream for no stats", async () => {
  const problem = { status: 403, code: "topic_authorization_failed", detail: "No more" };
  const { client } = scripted([
    scriptedEvents(`event: problem\ndata: ${JSON.stringify(problem)}\n\n`),
  ]);
  expect(
    await client.admin
      .followStats()
      .next()
      .catch((thrown: unknown) => thrown),
  ).toMatchObject({ code: problem.code });
});
