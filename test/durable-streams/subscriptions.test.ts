// Subscriptions across nodes and their deaths, with leases that run out and webhooks that fail.

import { expect, setDefaultTimeout, test } from "bun:test";
import { offsetText } from "../../src/durable-streams/names.ts";
import { startBroker, startCluster } from "../../src/testing/index.ts";
import { until } from "../node/cluster-processes.ts";
import { ask, root, statusOf, textOf } from "./requests.ts";

setDefaultTimeout(60_000);

interface Wake {
  readonly wake_id: string;
  readonly generation: number;
  readonly token: string;
  readonly streams: readonly { path: string; acked_offset: string; tail_offset: string }[];
}

const path = "__ds/subscriptions/work";

test("a worker whose lease ran out moves no cursor, and the next gets its work", async () => {
  let aheadMs = 0;
  await using cluster = await startCluster({ now: () => Date.now() + aheadMs });
  const [one, two, three] = cluster.nodes;
  const claim = (node: typeof one) =>
    ask(node, `POST ${path}/claim`, { body: { worker: `w${node.id}` } });
  const finish = ({ token, streams, ...wake }: Wake) => {
    const acks = streams.map((link) => ({ stream: link.path, offset: link.tail_offset }));
    const body = { ...wake, acks, done: true };
    return statusOf(three, `POST ${path}/ack`, { body, authorization: `Bearer ${token}` });
  };
  await ask(one, "PUT wakes", { body: [] });
  await ask(one, "PUT jobs/old", { body: "before the subscription" });
  await ask(one, `PUT ${path}`, {
    body: { type: "pull-wake", pattern: "**", wake_stream: "wakes" },
  });
  expect((await claim(one)).status).toBe(409);

  await ask(two, "PUT jobs/new", { body: "work" });
  await until("the wake's event", async () => (await textOf(one, "wakes")).includes("jobs/new"));
  const claims = await Promise.all(cluster.nodes.map(claim));
  expect(claims.filter(({ ok }) => ok)).toHaveLength(1);
  const slow = (await claims.find(({ ok }) => ok)!.json()) as Wake;

  aheadMs = 31_000;
  const next = (await (await claim(two)).json()) as Wake;
  expect(next.streams).toEqual(slow.streams);
  expect(await finish(slow)).toBe(409);
  expect(await finish({ ...next, token: slow.token })).toBe(409);
  expect(await finish({ ...next, token: `${next.generation}.forged` })).toBe(401);
  expect(await finish(next)).toBe(200);
  expect((await claim(one)).status).toBe(409);
});

test("a webhook that failed is told again by the next leader, under the same key", async () => {
  const calls: { wake: Wake; kid: string | undefined }[] = [];
  using receiver = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      const kid = request.headers.get("webhook-signature")?.split(",")[1];
      calls.push({ wake: (await request.json()) as Wake, kid });
      return Response.json({ done: true }, { status: isUp ? 200 : 503 });
    },
  });
  let isUp = false;
  let aheadMs = 0;
  const jobs = { allowPrivate: ["127.0.0.1"] };
  await using cluster = await startCluster({ jobs, now: () => Date.now() + aheadMs });
  const body = { type: "webhook", streams: ["events"], webhook: { url: receiver.url.href } };
  expect(await statusOf(cluster, `PUT ${path}`, { body })).toBe(201);
  await ask(cluster, "PUT events", { body: "one" });
  await until("the failure is noted", async () =>
    (await textOf(cluster, path)).includes('"failed"'),
  );

  await cluster.kill(await cluster.leaderOf("__durable_streams", 0));
  isUp = true;
  // It may have died in the middle of an attempt.
  aheadMs = 32_000;
  const acked = `"acked_offset":"${calls[0].wake.streams[0].tail_offset}"`;
  await until("it is acknowledged", async () => (await textOf(cluster, path)).includes(acked));
  expect(calls.at(-1)).toEqual(calls[0]);
});

test("the same PUT at another address leads the callbacks there, and keeps the cursors", async () => {
  const called = Promise.withResolvers<Wake & { callback_url: string }>();
  using receiver = Bun.serve({
    hostname: "127.0.0.1",
    port: 0,
    async fetch(request) {
      called.resolve((await request.json()) as Awaited<typeof called.promise>);
      return Response.json({ done: true });
    },
  });
  await using cluster = await startCluster({ jobs: { allowPrivate: ["127.0.0.1"] } });
  const [one, two] = cluster.nodes;
  const body = { type: "webhook", streams: ["events"], webhook: { url: receiver.url.href } };
  await ask(one, "PUT events", { body: "before the subscription" });
  expect(await statusOf(one, `PUT ${path}`, { body })).toBe(201);
  expect(await statusOf(two, `PUT ${path}`, { body })).toBe(200);
  await ask(two, "POST events", { body: "work" });
  expect(await called.promise).toMatchObject({
    callback_url: `${two.url}${root}${path}/callback`,
    streams: [{ acked_offset: offsetText(1) }],
  });
});

test.each([{ pattern: "/jobs/*" }, { pattern: "jobs/*/" }, { streams: ["/jobs/a/"] }])(
  "slashes around the paths of a subscription mean nothing: %j",
  async (finding) => {
    await using node = await startBroker();
    await ask(node, "PUT wakes", { body: [] });
    const body = { type: "pull-wake", wake_stream: "/wakes", ...finding };
    await ask(node, `PUT ${path}`, { body });
    await ask(node, "PUT jobs/a", { body: "work" });
    const claimed = await ask(node, `POST ${path}/claim`, { body: { worker: "w" } });
    expect(claimed.status).toBe(200);
    const { token, streams, ...wake } = (await claimed.json()) as Wake;
    const acks = [{ stream: "/jobs/a", offset: streams[0].tail_offset }];
    const done = { body: { ...wake, acks, done: true }, authorization: `Bearer ${token}` };
    const told = await (await ask(node, `POST ${path}/ack`, done)).json();
    expect(told).toEqual({ ok: true, next_wake: false });
    await ask(node, "POST jobs/a", { body: "more" });
    await until("the wake's event", async () => (await textOf(node, "wakes")).includes("jobs/a"));
  },
);

test("a stream whose own path ends in a slash can be named", async () => {
  await using node = await startBroker();
  await ask(node, "PUT jobs/", { body: "old" });
  const body = { type: "pull-wake", wake_stream: "wakes", streams: ["jobs/"] };
  expect(await (await ask(node, `PUT ${path}`, { body })).json()).toMatchObject({
    streams: [{ path: "jobs/", acked_offset: offsetText(1) }],
  });
});
