// What the protocol's own suite cannot ask: several nodes, deaths, and the other doors.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { startBroker, startCluster, type TestCluster } from "../../src/testing/index.ts";
import { until } from "../node/cluster-processes.ts";
import { ask, by, forkOf, statusOf, textOf } from "./requests.ts";

setDefaultTimeout(60_000);

async function killAll(cluster: TestCluster): Promise<void> {
  for (const { id } of cluster.nodes) await cluster.kill(id);
  await Promise.all(cluster.nodes.map(({ id }) => cluster.restart(id)));
}

test("a stream is a topic: the other doors read it, and what they write is part of it", async () => {
  await using broker = await startBroker();
  const made = await ask(broker, "PUT chat/lobby", { body: [{ a: 1 }, { a: 2 }] });
  expect(made.headers.get("rivulet-topic")).toBe("chat.lobby");
  expect((await broker.read("chat.lobby")).map((record) => record.json())).toEqual([
    { a: 1 },
    { a: 2 },
  ]);

  const waiting = ask(
    broker,
    `GET chat/lobby?live=long-poll&offset=${made.headers.get("stream-next-offset")}`,
  );
  await broker.send("chat.lobby", [{ value: { a: 3 } }, { value: "no JSON" }]);
  expect(await (await waiting).json()).toEqual([{ a: 3 }, "no JSON"]);
  expect(await statusOf(broker, "POST chat/lobby", { body: 4 })).toBe(204);

  await broker.fetch("/v1/topics/chat.lobby", { method: "DELETE" });
  expect(await statusOf(broker, "GET chat/lobby")).toBe(404);
  expect(await statusOf(broker, "PUT chat/lobby", { body: "anew" })).toBe(201);
});

test("messages count as records written and read, but not those of a repeated request", async () => {
  await using broker = await startBroker();
  for (let round = 0; round < 2; round++) {
    await statusOf(broker, "PUT chat", { body: [1, 2] });
    await statusOf(broker, "POST chat", { body: [3], ...by("ann", 0, 0) });
  }
  await textOf(broker, "chat");
  const page = await (await broker.fetch("/metrics")).text();
  expect(page.match(/(?<=^rivulet_http_records_(written|read)_total\S* )\d+/gm)).toEqual([
    "3",
    "3",
  ]);
});

test("somebody else's topic is neither taken, read nor deleted", async () => {
  await using broker = await startBroker();
  await broker.send("orders", { value: "mine" });
  await broker.createTopic("empty");
  for (const name of ["orders", "empty"]) {
    const statuses = ["PUT", "GET", "DELETE"].map((method) =>
      statusOf(broker, `${method} ${name}`),
    );
    expect(await Promise.all(statuses)).toEqual([409, 404, 404]);
  }
  expect(await broker.read("orders")).toHaveLength(1);
});

test("a stream of HTML is no page of the node's origin", async () => {
  await using broker = await startBroker();
  await ask(broker, "PUT page", { body: "<script></script>", "content-type": "text/html" });
  expect((await ask(broker, "GET page")).headers.get("content-security-policy")).toStartWith(
    "sandbox",
  );
});

test("of requests that race through three nodes, one creates, one has a sequence, and none follows the close", async () => {
  await using cluster = await startCluster();
  const race = async (...asked: [string, Parameters<typeof ask>[2]]) =>
    (await Promise.all(cluster.nodes.map((node) => statusOf(node, ...asked)))).sort(
      (a, b) => a - b,
    );
  expect(await race("PUT s", { body: "a" })).toEqual([200, 200, 201]);
  expect(await race("POST s", { body: "b", ...by("p", 0, 0) })).toEqual([200, 204, 204]);
  expect(await race("POST s", { body: "c", "stream-seq": "1" })).toEqual([204, 409, 409]);

  const appends = Array.from({ length: 30 }, (_, at) =>
    statusOf(
      cluster.nodes[at % 3],
      "POST s",
      at === 15 ? { body: "!", "stream-closed": "true" } : { body: "x" },
    ),
  );
  const written = (await Promise.all(appends)).filter((status) => status === 204).length;
  for (const node of cluster.nodes)
    expect(await textOf(node, "s")).toBe(`abc${"x".repeat(written - 1)}!`);
  expect(await cluster.read("s")).toHaveLength(3 + written);
});

test("writers, closing and forks outlive the death of all nodes", async () => {
  await using cluster = await startCluster();
  const [one, two, three] = cluster.nodes;
  await ask(one, "PUT long", { body: [] });
  await ask(two, "POST long", { body: 0, ...by("p", 5, 0), "stream-seq": "m" });
  // So many that nobody reads back as far as the first.
  for (const node of cluster.nodes)
    await ask(node, "POST long", { body: Array.from({ length: 300 }, () => 1) });
  await ask(one, "PUT source", { body: "abc", "stream-closed": "true" });
  await ask(two, "PUT fork", { ...forkOf("source"), body: "d" });
  await ask(three, "DELETE source");

  await killAll(cluster);

  expect(await statusOf(one, "POST long", { body: 2, ...by("p", 4, 0) })).toBe(403);
  expect(await statusOf(two, "POST long", { body: 2, ...by("p", 5, 0) })).toBe(204);
  expect(await statusOf(three, "POST long", { body: 2, "stream-seq": "l" })).toBe(409);
  expect(JSON.parse(await textOf(three, "long"))).toHaveLength(901);
  expect(await statusOf(one, "GET source")).toBe(410);
  expect(await textOf(three, "fork")).toBe("abcd");
  await ask(one, "DELETE fork");
  expect(await statusOf(two, "GET source")).toBe(404);
  expect((await one.fetch("/v1/topics/source")).status).toBe(404);
});

test("a read through one node renews the TTL for all, also after their death; what nobody asks for is deleted", async () => {
  let aheadMs = 0;
  await using cluster = await startCluster({ now: () => Date.now() + aheadMs });
  const [one, two, three] = cluster.nodes;
  for (const path of ["used", "idle"])
    await ask(one, `PUT ${path}`, { body: "a", "stream-ttl": "30" });
  aheadMs = 20_000;
  await textOf(two, "used");
  for (const { id } of cluster.nodes) await cluster.kill(id);
  aheadMs = 35_000;
  await Promise.all(cluster.nodes.map(({ id }) => cluster.restart(id)));

  await until(
    "the idle one's topic is gone",
    async () => (await one.fetch("/v1/topics/idle")).status === 404,
  );
  expect(await statusOf(three, "HEAD used")).toBe(200);
  aheadMs = 55_000;
  expect(await statusOf(three, "HEAD used")).toBe(404);
  aheadMs = 0;
  expect(await statusOf(two, "HEAD used")).toBe(404);
});

test("large appends are read back page by page, and one that is too large leaves nothing", async () => {
  await using broker = await startBroker();
  await ask(broker, "PUT big", { body: "a".repeat(3_000_000) });
  await ask(broker, "PUT fork", { ...forkOf("big"), body: "b" });
  expect(await statusOf(broker, "POST fork", { body: "c".repeat(5_000_000) })).toBe(413);
  expect((await textOf(broker, "fork")).slice(2_999_999)).toBe("ab");
  const first = await ask(broker, "GET fork?offset=-1&live=long-poll");
  expect([(await first.text()).length, first.headers.get("stream-up-to-date")]).toEqual([
    3_000_000,
    null,
  ]);
  expect(await textOf(broker, `fork?offset=${first.headers.get("stream-next-offset")}`)).toBe("b");
});

test("a read that is not live has all messages, since clients do not ask again", async () => {
  await using broker = await startBroker();
  const messages = ["a", "b", "c", "d"].map((letter) => letter.repeat(700_000));
  await ask(broker, "PUT long", { body: [] });
  for (const message of messages) await ask(broker, "POST long", { body: [message] });
  const whole = await ask(broker, "GET long");
  expect(whole.headers.get("stream-up-to-date")).toBe("true");
  expect(Bun.deepEquals(await whole.json(), messages)).toBe(true);
  expect(await textOf(broker, `long?offset=${whole.headers.get("stream-next-offset")}`)).toBe("[]");
});

test.each([
  ["a long poll hears that its records are gone", "GET cut?live=long-poll&offset=now", 410],
  ["the stream is still described", "HEAD cut", 200],
])("records are deleted just before they are fetched: %s", async (_, line, status) => {
  await using cluster = await startCluster({ nodes: 1 });
  const node = cluster.node(1);
  await ask(node, "PUT cut", { body: [1] });
  if (status === 200) await cluster.send("cut", { value: 2 });
  const { records } = node.running!.broker;
  const fetch = records.fetch.bind(records);
  using spy = spyOn(records, "fetch").mockImplementation(async (request) => {
    if (request.positions[0].topic !== "cut") return await fetch(request);
    spy.mockRestore();
    await cluster.send("cut", { value: 3 });
    expect(await records.deleteRecords("cut", 0, -1)).toMatchObject({ ok: true });
    return await fetch(request);
  });
  expect(await statusOf(node, line)).toBe(status);
});

test.each(["POST", "DELETE"])(
  "%s under If-Match is refused, not done regardless",
  async (method) => {
    await using node = await startBroker();
    await ask(node, "PUT guarded", { body: "one" });
    const conditional = { "if-match": '"other"', ...(method === "POST" && { body: "two" }) };
    expect(await statusOf(node, `${method} guarded`, conditional)).toBe(400);
    expect(await textOf(node, "guarded")).toBe("one");
  },
);
