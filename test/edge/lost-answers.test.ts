// A door forwards a change to its leader, and does not hear what became of it.

import { expect, setDefaultTimeout, spyOn, test } from "bun:test";
import { createDoor } from "./web-door.ts";
import { offsetsTopic, shareStateTopic } from "../../src/broker/coordinators.ts";
import { refuse } from "../../src/errors.ts";
// A first import takes real time.
import "../../src/transactions/machine.ts";
import { BrokerCluster } from "../broker/broker-cluster.ts";
import { must } from "../broker/harness.ts";
import { loadShares } from "../shares/queue.ts";
import type { Json } from "./harness.ts";

setDefaultTimeout(30_000);

type Asked = readonly [line: string, body?: object, headers?: Record<string, string>];

async function open() {
  await loadShares();
  const cluster = await BrokerCluster.of(3, { settings: { "auto.create.topics.enable": "false" } });
  const { world, network } = cluster;
  must(await cluster.until(cluster.broker(2).topics.create({ name: "t", replicas: [[1, 3, 2]] })));
  must(await cluster.until(cluster.append(2, "t", ["a", "b", "c"])));
  const doors = cluster.nodes.map(({ broker, slabs }) => createDoor({ broker, slabs, world }));
  const begin = async (nodeId: number, [line, body, more]: Asked, signal?: AbortSignal) => {
    const [method, path] = line.split(" ");
    const headers = { "content-type": "application/json", ...more };
    const init = { method, headers, body: JSON.stringify(body), signal };
    const answer = await doors[nodeId - 1].fetch(new Request(`http://localhost/v1${path}`, init));
    return (await answer.json()) as Json;
  };
  const ask = (nodeId: number, asked: Asked) => cluster.until(begin(nodeId, asked));
  return { cluster, world, network, begin, ask };
}

const offsets = "/groups/g/offsets";
const configs = "/groups/g/configs";
const upTo = (offset: number) => [{ topic: "t", partition: 0, offset }];
const setOffset = (offset: number): Asked => [`POST ${offsets}`, { offsets: upTo(offset) }];
const setConfig = (to: string): Asked => [`PATCH ${configs}`, { "share.auto.offset.reset": to }];

test.each<[string, string, Asked, Asked]>([
  ["commitOffsets", offsetsTopic, setOffset(3), setOffset(1)],
  ["deleteOffsets", offsetsTopic, [`DELETE ${offsets}?topic=t`], setOffset(1)],
  ["deleteGroup", offsetsTopic, ["DELETE /groups/g"], setOffset(1)],
  ["alterConfigs", offsetsTopic, setConfig("latest"), setConfig("earliest")],
  ["set", shareStateTopic, setOffset(3), setOffset(1)],
  ["delete", shareStateTopic, [`DELETE ${offsets}?topic=t`], setOffset(1)],
])("%s at %s is not done again over a later change", async (_, topic, first, later) => {
  const { cluster, world, network, begin, ask } = await open();
  if (topic === shareStateTopic) {
    const shares = await cluster.broker(1).shares();
    must(await cluster.until(shares.begin({ groupId: "g", topics: ["t"], from: "earliest" })));
  }
  await ask(2, setOffset(2));
  // Group "g" lies in partition 3.
  must(
    await cluster.until(cluster.broker(1).cluster.transferLeadership({ topic, partition: 3 }, 1)),
  );
  const state = async () => [await ask(3, [`GET ${offsets}`]), await ask(3, [`GET ${configs}`])];
  const before = await state();
  const stop = cluster.broker(1).topics.subscribe(topic, () => network.clog(1, 2));
  const changing = begin(2, first);
  await world.run(300);
  stop();
  expect(await state()).not.toEqual(before);
  expect(await ask(3, later)).not.toHaveProperty("code");
  const acknowledged = await state();
  network.reset(1, 2);
  network.heal();
  const told = await cluster.until(changing);
  expect(await state()).toEqual(acknowledged);
  expect(told).toMatchObject({ sideEffects: "unknown" });
});

test("a write that was read before its topic was deleted is not said to have done nothing", async () => {
  const { cluster, world, network, begin, ask } = await open();
  network.clog(1, 2);
  const body = { records: [{ value: "d" }] };
  const writing = begin(2, [
    "POST /topics/t/partitions/0/records",
    body,
    { "idempotency-key": "k" },
  ]);
  await world.run(100);
  expect(await cluster.until(cluster.read(3, "t"))).toContain("d");
  await ask(3, ["DELETE /topics/t"]);
  network.reset(1, 2);
  network.heal();
  expect(await cluster.until(writing)).toMatchObject({ status: 404, sideEffects: "unknown" });
});

test("a member's commit is repeated, and its refusal keeps the doubt of the first try", async () => {
  const { cluster, ask } = await open();
  const { token } = await ask(2, ["POST /groups/g/poll", { topics: ["t"], from: "earliest" }]);
  spyOn(cluster.broker(2).groups, "ask")
    .mockResolvedValueOnce(refuse("node_unreachable", "no answer", { sideEffects: "unknown" }))
    .mockResolvedValueOnce(refuse("unknown_member_id", "gone"));
  const [line, body] = setOffset(1);
  const told = await ask(2, [line, { ...body, token }]);
  expect(told).toMatchObject({ code: "fenced_member_epoch", sideEffects: "unknown" });
});

/** Node 2 is cut off and holds the request; its caller hangs up. The answer ends the cut. */
async function abandon(opened: Awaited<ReturnType<typeof open>>, asked: Asked) {
  const { cluster, world, network, begin } = opened;
  network.isolate(2);
  await world.run(10_000);
  const caller = new AbortController();
  const held = begin(2, asked, caller.signal);
  await world.run(2_000);
  caller.abort();
  return async () => {
    network.heal();
    await cluster.until(held);
  };
}

test("a fence is not raised for a caller that has gone on at another node", async () => {
  const opened = await open();
  const raise: Asked = ["POST /transactions/fences/job"];
  await opened.ask(2, raise);
  const heal = await abandon(opened, raise);
  const fence = await opened.ask(3, raise);
  await heal();
  const body = { records: [{ topic: "t", value: "d" }], fence };
  expect(await opened.ask(3, ["POST /transactions", body])).not.toHaveProperty("code");
});

test.each(["an administrator", "a member", "a poll"])(
  "offsets are not set back for %s that has gone on at another node",
  async (who) => {
    const opened = await open();
    const { ask } = opened;
    await ask(2, setOffset(0));
    const poll = "POST /groups/g/poll";
    const joined =
      who === "an administrator" ? null : await ask(2, [poll, { topics: ["t"], maxRecords: 1 }]);
    const token = joined?.token;
    const commit = (to: number): Asked => [`POST ${offsets}`, { ...setOffset(to)[1], token }];
    const heal = await abandon(opened, who === "a poll" ? [poll, { token }] : commit(1));
    expect(await ask(3, commit(3))).not.toHaveProperty("code");
    const acknowledged = await ask(3, [`GET ${offsets}`]);
    await heal();
    expect(await ask(3, [`GET ${offsets}`])).toEqual(acknowledged);
  },
);

test("a partition's fence is not set for a caller that has hung up, over its successor's", async () => {
  const opened = await open();
  const set = "PUT /topics/t/partitions/0/fence";
  const heal = await abandon(opened, [set, { token: "old" }]);
  await opened.ask(3, [set, { token: "new" }]);
  await heal();
  expect(await opened.ask(3, [set, { token: "next", expected: "new" }])).not.toHaveProperty("code");
});

test("a caller that has closed its sending side still gets its fence, and commits", async () => {
  const { cluster, begin } = await open();
  const setFence: Asked = ["PUT /topics/t/partitions/0/fence", { token: "a" }];
  for (const asked of [["POST /transactions/fences/job"] as const, setFence, setOffset(1)]) {
    const caller = new AbortController();
    const asking = begin(2, asked, caller.signal);
    caller.abort();
    expect(await cluster.until(asking)).not.toHaveProperty("code");
  }
});

test("a member that sends its last commit and goes has it repeated while the coordinator moves", async () => {
  const { cluster, begin, ask } = await open();
  const { token } = await ask(2, ["POST /groups/g/poll", { topics: ["t"], from: "earliest" }]);
  const caller = new AbortController();
  spyOn(cluster.broker(2).groups, "ask").mockResolvedValueOnce(
    refuse("not_leader_or_follower", "moved", { sideEffects: "unknown" }),
  );
  const [line, body] = setOffset(1);
  const asking = begin(2, [line, { ...body, token }], caller.signal);
  caller.abort();
  expect(await cluster.until(asking)).not.toHaveProperty("code");
});

const retain = (ms: string): Asked => ["PATCH /topics/t/configs", { "retention.ms": ms }];
const rebalance = (paused: boolean): Asked => ["PATCH /cluster/rebalance", { paused }];

test.each<[string, Asked, Asked]>([
  ["a share group's offset", setOffset(3), setOffset(1)],
  ["a share group's deletion of offsets", [`DELETE ${offsets}?topic=t`], setOffset(1)],
  ["a topic's config", retain("100000"), retain("-1")],
  ["a topic's deletion", ["DELETE /topics/u"], ["PUT /topics/u", {}]],
  ["a pause of rebalancing", rebalance(true), rebalance(false)],
])("%s of a caller that has hung up undoes no later change", async (_, first, later) => {
  const opened = await open();
  const { cluster, ask } = opened;
  const shares = await cluster.broker(1).shares();
  must(await cluster.until(shares.begin({ groupId: "g", topics: ["t"], from: "earliest" })));
  const heal = await abandon(opened, first);
  expect(await ask(3, later)).not.toHaveProperty("code");
  const state = async () => [
    await ask(3, [`GET ${offsets}`]),
    await ask(3, ["GET /topics/t/configs"]),
    cluster.broker(3).topics.named("u")?.topicId,
    (await ask(3, ["GET /cluster/rebalance"])).paused,
  ];
  const acknowledged = await state();
  await heal();
  await opened.world.run(500);
  expect(await state()).toEqual(acknowledged);
});

test("configs that were set and cannot be read back are not said to be unchanged", async () => {
  const { cluster, ask } = await open();
  const { groups } = cluster.broker(2);
  const askGroup = groups.ask.bind(groups);
  const away = refuse("coordinator_not_available", "No leader");
  spyOn(groups, "ask").mockImplementation((request, how) =>
    request.kind === "describeConfigs" ? Promise.resolve(away) : askGroup(request, how),
  );
  expect(await ask(2, setConfig("earliest"))).toMatchObject({ sideEffects: "unknown" });
});

test("a token commits nothing of a topic that a late poll has given up within its epoch", async () => {
  const { cluster, world, ask } = await open();
  must(await cluster.until(cluster.broker(1).topics.create({ name: "other" })));
  const poll = (body: object) => ask(1, ["POST /groups/g/poll", body]);
  const copy = ({ token, records }: Json) => {
    const copies = records.map(({ value }) => ({ topic: "other", value }));
    return ask(1, ["POST /transactions", { records: copies, offsets: { group: "g", token } }]);
  };
  const first = await poll({ topics: ["t", "other"] });
  const { token } = await poll({ topics: ["t"] });
  // The group assigns at most once a second: until then there is no new epoch.
  await poll({ token: first.token, topics: ["other"], done: false });
  await world.run(1_000);
  const second = await poll({ token });
  expect(second.records).toEqual(first.records);
  expect((await copy(second)).receipts).toHaveLength(3);
  expect(await copy(first)).toMatchObject({ code: "fenced_member_epoch", sideEffects: "none" });
});

test.each<[string, (token: Json["token"]) => Asked]>([
  ["a commit", (token) => [`POST ${offsets}`, { token, offsets: upTo(1) }]],
  ["a poll", (token) => ["POST /groups/g/poll", { token, done: upTo(1) }]],
  ["a heartbeat", (token) => ["POST /groups/g/heartbeat", { token, done: upTo(1) }]],
  ["a leave", (token) => ["POST /groups/g/leave", { token, done: upTo(1) }]],
])("%s by the token of a topic that was given up undoes no later commit", async (_, late) => {
  const { cluster, world, ask } = await open();
  must(await cluster.until(cluster.broker(1).topics.create({ name: "other" })));
  const poll = (body: object) => ask(1, ["POST /groups/g/poll", body]);
  const first = await poll({ topics: ["t", "other"] });
  const { token } = await poll({ topics: ["t"] });
  await poll({ token: first.token, topics: ["other"], done: false });
  await world.run(1_000);
  await poll({ token: (await poll({ token })).token });
  await ask(1, late(first.token));
  expect(await ask(1, [`GET ${offsets}?topic=t`])).toMatchObject({ items: [{ offset: 3 }] });
});
