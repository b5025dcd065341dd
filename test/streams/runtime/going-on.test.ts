// What an app finds when it goes on: after a change of its code or its topics, or after a long time.

import { expect, spyOn, test } from "bun:test";
import { app, sum } from "../../../src/streams/index.ts";
import { Progress } from "../../../src/streams/runtime/progress.ts";
import { Copy } from "../../../src/views/copy.ts";
import { Follower } from "../../../src/views/follower.ts";
import * as log from "../../../src/views/log-pages.ts";
import { systemWorld } from "../../../src/world.ts";
import { LiveView } from "./live-view.ts";
import { dealtWith, readAll, Rig, until } from "./rig.ts";

function copying(...topics: string[]) {
  const made = app("bank");
  for (const topic of topics) made.stream(topic).to("out");
  return made.graph;
}

async function outputsUpTo(rig: Rig, last: number): Promise<unknown[]> {
  const values = async () => (await readAll(rig.client, "out")).map((one) => one.json());
  await until("the last record", async () => (await values()).includes(last));
  return await values();
}

test("records between shards never reach another step than they were sent to", async () => {
  await using rig = await Rig.start();
  const run = (shard: number, topics: string[]) => {
    const made = app("bank");
    for (const name of topics)
      made
        .stream<string, number>(name)
        .groupBy((value) => `k${value}`)
        .aggregate(sum(Number), { name })
        .view(name);
    return rig.run({ graph: made.graph, shards: 2, shard });
  };
  await rig.broker.send(
    "sales",
    [1, 2, 3, 4, 5, 6].map((value) => ({ value })),
  );
  for (const shard of [1, 0]) {
    const task = run(shard, ["sales", "refunds"]);
    await dealtWith(task, shard === 0 ? 6 : 0);
    await task.stop();
  }
  const failure = await dealtWith(run(1, ["refunds", "sales"]), 1).catch((error: unknown) => error);
  expect(await rig.rows("refunds")).toEqual({});
  expect(failure).toMatchObject({ code: "state_mismatch" });
  await dealtWith(run(1, ["sales", "refunds"]), 1);
});

test("an idle shard with the state of an older build refuses what a busy one would", async () => {
  await using rig = await Rig.start();
  await rig.client.admin.createTopic("in");
  const older = copying("in");
  spyOn(older, "routes").mockReturnValue(undefined as never);
  for (const graph of [older, copying("in")]) {
    const task = rig.run({ graph, shards: 2 });
    await dealtWith(task, 0);
    await task.stop();
  }
  const made = app("bank");
  made.stream("in").repartition().to("out");
  const task = rig.run({ graph: made.graph, shards: 2 });
  const failure = await dealtWith(task, 0).catch((error: unknown) => error);
  expect(failure).toMatchObject({ code: "state_mismatch" });
});

test("branches that meet again before a repartition() leave its route as it is", () => {
  const [plain, branched] = [app("bank"), app("bank")];
  plain.stream("a").merge(plain.stream("b")).repartition();
  const { some, rest } = branched.stream("b").split({ some: Boolean });
  some.merge(branched.stream("a")).merge(rest).repartition();
  expect(branched.graph.routes()).toEqual(plain.graph.routes());
});

test.each(["goes on where it was", "may have been made anew"])(
  "an input that a version left out %s",
  async (how) => {
    await using rig = await Rig.start();
    for (const [value, topic] of ["a", "b", "b"].entries()) {
      await rig.broker.send(topic, { value });
      const task = rig.run({ graph: copying(topic) });
      await dealtWith(task, 1);
      await task.stop();
    }
    if (how.endsWith("anew")) await rig.client.admin.deleteTopic("a");
    await rig.broker.send("a", { value: 3 });
    rig.run({ graph: copying("a", "b") });
    expect(await outputsUpTo(rig, 3)).toEqual([0, 1, 2, 3]);
  },
);

test("an input that was waited for is read from its start, also by the next run", async () => {
  await using rig = await Rig.start();
  const start = { graph: copying("in"), from: "latest" } as const;
  const first = rig.run(start);
  await dealtWith(first, 0);
  await first.crash();
  await rig.broker.send("in", { value: 1 });
  await dealtWith(rig.run(start), 0);
  await rig.broker.send("in", { value: 2 });
  expect(await outputsUpTo(rig, 2)).toEqual([1, 2]);
});

test("a backlog for a slow function does not hold the thread for a member's session", async () => {
  await using rig = await Rig.start();
  let busyMs = 0;
  const world = { ...systemWorld, monotonic: () => systemWorld.monotonic() + busyMs };
  const made = app("bank");
  made.stream("in").peek(() => void (busyMs += 20));
  await rig.broker.send(
    "in",
    Array.from({ length: 2_000 }, () => ({ value: 1 })),
  );
  const task = rig.run({ graph: made.graph, world });
  await dealtWith(task, 1);
  expect(task.reports[1].records * 20).toBeLessThan(2_000);
});

test("partitions that are added to a busy input are read a second later", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("in", { value: 1 });
  const bank = app("bank");
  bank.stream("in").to("out");
  let now = 0;
  const task = rig.run({ graph: bank.graph, world: { ...systemWorld, monotonic: () => now } });
  await dealtWith(task, 1);
  await rig.client.admin.addPartitions("in", 2);
  await rig.client.send("in", { value: 2 }, { partition: 1 });
  now = 1_001;
  await dealtWith(task, 2);
});

test("positions that stand still are told again before the group forgets them", async () => {
  await using rig = await Rig.start();
  const { client } = rig;
  const { topicId } = await client.admin.createTopic("in");
  let now = 0;
  const world = { ...systemWorld, monotonic: () => now };
  const { signal } = new AbortController();
  const parts = { client, world, app: "bank", signal, warn: () => undefined };
  const progress = new Progress({ ...parts, repartitionTopics: [] });
  using asks = spyOn(client, "ask");
  for (now of [0, 2_000, 3_600_000])
    await progress.tellLast({ in: { topicId, offsets: [0], times: [0] } });
  expect(asks).toHaveBeenCalledTimes(2);
});

test.each([
  [86_400_000, 3_600_000],
  [3_600_000, 86_400_000],
])(
  "a view's copy is trusted by the lower delete.retention.ms of %d and then %d",
  async (before, now) => {
    await using rig = await Rig.start();
    const made = app("bank");
    made.table("in").view("rows");
    await dealtWith(rig.run({ graph: made.graph }), 0);
    using begins = spyOn(Copy.prototype, "begin");
    await rig.client.admin.alterConfigs("bank-changelog", { "delete.retention.ms": before });
    await rig.broker.fetch("/v1/views/rows");
    await rig.client.admin.alterConfigs("bank-changelog", { "delete.retention.ms": now });
    const copy = begins.mock.contexts[0] as Copy;
    copy.sawEnd({ now: copy.endSeenAt - 7_200_000, trustMs: copy.trustMs });
    await rig.broker.send("in", { key: "k", value: 1 });
    await until("the row", () => copy.asOf.offsets["in"]?.[0] === 1);
    expect(copy.builds).toBe(2);
  },
);

test("a longer delete.retention.ms revives neither a copy on the disk nor a cursor", async () => {
  await using rig = await Rig.start({ storage: "disk" });
  const made = app("bank");
  made.table("in").view("rows");
  await rig.broker.send("in", { key: "k", value: 1 });
  const task = rig.run({ graph: made.graph });
  await dealtWith(task, 1);
  await task.stop();
  await rig.client.admin.alterConfigs("bank-changelog", { "delete.retention.ms": 3_600_000 });
  await using live = new LiveView({ url: () => `${rig.broker.url}/v1/views/rows/tail` });
  await until("the row", () => live.rows.length === 1);
  await live.disconnect();
  await rig.broker.restart();

  using _ = spyOn(systemWorld, "now").mockImplementation(() => Date.now() + 7_200_000);
  await rig.client.admin.alterConfigs("bank-changelog", { "delete.retention.ms": 86_400_000 });
  using begins = spyOn(Copy.prototype, "begin");
  live.connect();
  await until("an event", () => live.events.length > 1);
  expect([begins.mock.calls.length, live.events[1].kind]).toEqual([1, "rows"]);
});

test("nor a state file", async () => {
  await using rig = await Rig.start();
  const configs = { "cleanup.policy": "compact", "delete.retention.ms": 3_600_000 };
  await rig.client.admin.createTopic("bank-changelog", { partitions: 1, configs });
  const first = rig.run({ graph: copying("in") });
  await dealtWith(first, 0);
  await first.stop();
  await rig.client.admin.alterConfigs("bank-changelog", { "delete.retention.ms": 86_400_000 });
  const world = { ...systemWorld, now: () => systemWorld.now() + 7_200_000 };
  const next = rig.run({ graph: copying("in"), world });
  await dealtWith(next, 0);
  expect(next.reports[0].restored).toBe(1);
});

test("a changelog that keeps no tombstones does not hang the node", async () => {
  await using rig = await Rig.start();
  const made = app("bank");
  made.table("in").view("rows");
  await dealtWith(rig.run({ graph: made.graph }), 0);
  await rig.client.admin.alterConfigs("bank-changelog", { "delete.retention.ms": 0 });
  using enters = spyOn(Follower.prototype, "enter");
  const answer = rig.broker.fetch("/v1/views/rows");
  await until("the reader", () => enters.mock.calls.length > 0);
  const follower = enters.mock.contexts[0] as Follower;
  const refusal = await follower.enter([], AbortSignal.abort()).catch(String);
  expect(refusal).toContain("Raise the delete.retention.ms");
  using reads = spyOn(log, "readPages");
  await rig.client.admin.alterConfigs("bank-changelog", { "delete.retention.ms": 10_000 });
  expect((await answer).status).toBe(200);
  // Else the copy expires while it waits for records.
  expect(reads.mock.calls[0][2].waitMs).toBeLessThan(follower.trustMs);
});

test("a view's name is not taken because its former app could not be asked for", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("view.rows", { key: "app", value: { app: "former" } });
  const made = app("bank");
  made.table("in").view("rows");
  let asked = 0;
  const task = rig.run({
    graph: made.graph,
    network: (_, send, { pathname }) =>
      pathname.endsWith("former-changelog") && asked++ === 0
        ? Promise.reject(new TypeError("Cut off"))
        : send(),
  });
  await dealtWith(task, 0);
  expect(asked).toBe(2);
});
