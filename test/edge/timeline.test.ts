// Histograms and lag histories against what was done, in virtual time; the client's views at every node of a cluster.

import { afterEach, expect, test } from "bun:test";
import { connect } from "../../edge/client/client.ts";
import { createDoor } from "./web-door.ts";
import { createSlabPool } from "../../src/bytes/slab-pool.ts";
import { startCluster } from "../../src/testing/index.ts";
import { stopNodes, startNode } from "../broker/whole-node.ts";
import { checkAnswer } from "./conformance.ts";

afterEach(stopNodes);

/** A client of a node whose clock stands still; answers are held against the OpenAPI document. */
async function stillNode() {
  const { broker, world } = await startNode();
  const door = createDoor({ broker, world, slabs: createSlabPool(), options: {} });
  const client = connect("http://127.0.0.1", {
    async fetch(url, init) {
      const request = new Request(url, init);
      const answer = await door.fetch(request);
      const contentType = answer.headers.get("content-type") ?? "";
      checkAnswer(
        { method: request.method, path: new URL(request.url).pathname },
        { status: answer.status, contentType, text: await answer.clone().text() },
      );
      return answer;
    },
  });
  await client.admin.createTopic("t", { partitions: 2 });
  return { client, world };
}

async function commit(
  client: ReturnType<typeof connect>,
  group: string,
  offset: number,
  topic = "t",
) {
  const answer = await client.fetch(`/v1/groups/${group}/offsets`, {
    method: "POST",
    headers: { "content-type": "application/json" },
    body: JSON.stringify({ offsets: [{ topic, partition: 0, offset }] }),
  });
  expect(await answer.json()).toEqual({ committed: 1 });
}

test("a histogram counts each record in its bucket, also inside a batch", async () => {
  const { client, world } = await stillNode();
  expect((await client.admin.histogram("t", { buckets: 2 })).counts).toEqual([0, 0]);
  const from = world.now() - 9_999;
  const times = Array.from({ length: 100 }, (_, n) => n * n);
  await client.send(
    "t",
    times.map((ms) => ({ value: "", timestamp: from + ms, partition: ms % 2 })),
  );
  for (const buckets of [1, 7, 100]) {
    const counts = Array.from({ length: buckets }, () => 0);
    for (const ms of times) counts[Math.floor((ms * buckets) / 10_000)] += 1;
    expect(await client.admin.histogram("t", { buckets })).toEqual({
      from,
      to: from + 10_000,
      counts,
    });
  }
  await client.admin.deleteRecords("t", { partition: 0, before: 1 });
  const part = { from: new Date(from), to: from + 100, buckets: 2, partition: 0 };
  expect((await client.admin.histogram("t", part)).counts).toEqual([3, 1]);
  for (const wrong of [{ from: "yesterday" }, { from: 5, to: 5 }])
    expect(await client.admin.histogram("t", wrong).catch((error: unknown) => error)).toMatchObject(
      { code: "invalid_request" },
    );
});

test("a lag history says what describing the group said at each of its times", async () => {
  const { client, world } = await stillNode();
  await world.run(10_000 - (world.now() % 10_000));
  const seen: object[] = [];
  for (let step = 0; step < 70; step += 1) {
    await world.run(4_000);
    await client.send("t", [{ value: "" }, { value: "" }], { partition: 0 });
    // It falls behind, stands still, and catches up.
    if (step < 30 || step > 50) {
      await commit(client, "g", 0);
      await commit(client, "g", step < 30 ? step : 2 * step + 2);
    }
    await world.run(6_000);
    const { lag, lagMs, partitions } = await client.admin.describeGroup("g");
    const [{ offset, highWatermark }] = partitions;
    seen.push({
      at: world.now(),
      lag,
      lagMs,
      committed: [offset],
      highWatermarks: [highWatermark],
    });
    if (step % 23 === 0)
      expect((await client.admin.lagHistory("g")).samples as unknown).toEqual(seen.slice(-60));
  }
}, 60_000);

test("groups are listed by name in pages, also where one coordinator has many", async () => {
  const { client } = await stillNode();
  await client.admin.createTopic("u");
  const names = Array.from({ length: 400 }, (_, n) => `g${(n * 7_919) % 1_000}`);
  await Promise.all(names.map((name, n) => commit(client, name, 0, n < 3 ? "u" : "t")));
  for (const after of ["", "g3", "g55", "g8"]) {
    const page = await (await client.fetch(`/v1/groups?limit=1&after=${after}`)).json();
    const name = names.toSorted().find((one) => one > after);
    expect(page).toMatchObject({ items: [{ name }], next: name });
  }
  const all = await Array.fromAsync(client.admin.listGroups(), ({ name }) => name);
  expect(all).toEqual(names.toSorted());
  await commit(client, "g0-new", 0);
  await commit(client, "g0-gone", 0);
  const withPrefix = () =>
    Array.fromAsync(client.admin.listGroups({ prefix: "g0" }), ({ name }) => name);
  expect(await withPrefix()).toEqual(["g0", "g0-gone", "g0-new"]);
  await client.fetch("/v1/groups/g0-gone", { method: "DELETE" });
  expect(await withPrefix()).toEqual(["g0", "g0-new"]);
  const ofTopic = await Array.fromAsync(client.admin.listGroups({ topic: "u" }));
  expect(ofTopic).toMatchObject(
    names
      .slice(0, 3)
      .toSorted()
      .map((name) => ({ name, topics: [{ topic: "u", lag: 0, lagMs: 0 }] })),
  );
  const found = async (path: string): Promise<unknown> =>
    (await (await client.fetch(path)).json()).items;
  expect(await found("/v1/groups?topic=none&topic=u&contains=19")).toMatchObject([
    { name: "g919" },
  ]);
  expect(await found("/v1/topics?contains=U")).toMatchObject([{ name: "u" }]);
  expect((await client.fetch(`/v1/groups?limit=1${"&topic=t".repeat(101)}`)).status).toBe(400);
}, 60_000);

test("every node of a cluster answers alike, also of partitions that it does not hold", async () => {
  await using cluster = await startCluster();
  const writer = connect(cluster.url);
  await writer.admin.createTopic("t", { partitions: 3, replicationFactor: 1 });
  const from = Date.now() - 60_000;
  await writer.send(
    "t",
    [0, 1, 2, 3, 4, 5].map((n) => ({ value: { n }, partition: n % 3, timestamp: from + n })),
  );
  await commit(writer, "g", 1);
  for (const url of cluster.urls) {
    const client = connect(url);
    const { admin } = client;
    const page = await client.readBackwards("t", { where: "n<5", maxRecords: 2 });
    const rest = await client.readBackwards("t", { where: "n<5", before: page.cursor });
    const found = [...page.records, ...rest.records].map((one) => one.json());
    expect([found, page.more, rest.more]).toEqual([
      [4, 3, 2, 1, 0].map((n) => ({ n })),
      true,
      false,
    ]);
    const value = await client.readValue("t", { partition: 2, offset: 1 });
    expect(new TextDecoder().decode(value!)).toBe('{"n":5}');
    expect((await admin.histogram("t", { to: from + 8, buckets: 2 })).counts).toEqual([4, 2]);
    expect((await admin.lagHistory("g")).samples.at(-1)).toMatchObject({ lag: 1, committed: [1] });
    expect(await Array.fromAsync(admin.listGroups({ topic: "t" }))).toMatchObject([{ name: "g" }]);
    expect((await admin.describeCluster()).nodes).toHaveLength(3);
    const live = admin.followStats({ topics: ["t"] });
    expect((await live.next()).value).toMatchObject({ all: true, items: [{ records: 6 }] });
    await live.return();
  }
  const unhealthy = async () => {
    const answer = await writer.fetch("/v1/cluster/partitions?topic=t&unhealthy=true");
    return ((await answer.json()) as { items: readonly object[] }).items;
  };
  expect(await unhealthy()).toEqual([]);
  await cluster.kill(3);
  while ((await writer.admin.describeCluster()).nodes[2].state === "up");
  expect(await unhealthy()).toMatchObject([{ assigned: [3] }]);
}, 60_000);
