// A source after a recovery, with leader epochs as the test tells them.

import { afterAll, expect, spyOn, test } from "bun:test";
import { connect, RivuletError } from "../../edge/client/client.ts";
import { alterOffsets } from "../../src/connect/runtime/alter-offsets.ts";
import { run } from "../../src/connect/runtime/connector-job.ts";
import { StoredOffsets } from "../../src/connect/runtime/offsets.ts";
import { RecoveryWatch } from "../../src/connect/runtime/recovery-watch.ts";
import { startBroker } from "../../src/testing/index.ts";
import { systemWorld } from "../../src/world.ts";

const broker = await startBroker();
const client = connect(broker.url);
afterAll(() => broker[Symbol.asyncDispose]());

/** A session that writes the topic of its name and checks once, and again after each of `between`. */
async function warns(
  name: string,
  epochs: readonly number[],
  ...between: ((watch: RecoveryWatch) => unknown)[]
): Promise<boolean> {
  using listed = spyOn(client.admin, "listPartitions");
  listed.mockResolvedValue(epochs.map((leaderEpoch) => ({ leaderEpoch })) as never);
  const over = new AbortController();
  const endRound = async (due: () => void) => {
    await (between.shift() ?? (() => over.abort()))(watch);
    due();
  };
  const setTimer = (ms: number, due: () => void) =>
    systemWorld.setTimer(ms === 2_000 ? 60_000 : 0, ms === 60_000 ? () => void endRound(due) : due);
  let hasWarned = false;
  const warn = () => (hasWarned = true);
  const task = { client, index: 0, spec: { tasks: 1 }, world: { setTimer }, warn };
  const stored = new StoredOffsets(client, name);
  await stored.create();
  const watch = new RecoveryWatch(task as never, await stored.read());
  await watch.meet([{ topic: name }]);
  await broker.send(name, [{ value: 1 }]);
  await watch.run(over.signal);
  return hasWarned;
}

test.each([
  ["recovered", [[1], [100_002], [100_003]], 2],
  ["behind", [[100_900], [200_003]], 1],
  ["added", [[1], [1, 1], [1, 100_002]], 1],
  ["copyless", [[200_003], [100_002]], 1],
  ["leaderless", [[100_002], [0], [100_003]], 0],
  ["restored", [[], [63_000_001], [63_000_001, 63_000_001], [63_100_002]], 1],
  ["restarted", [[1], [40_000], [80_000], [120_000]], 0],
])("%s: epochs %j warn %d times", async (name, history, count) => {
  await client.admin.createTopic(name);
  const told = [];
  for (const epochs of history) told.push(await warns(name, epochs));
  expect(told).toEqual(history.map((_, at) => at >= history.length - count));
});

test("the watch begins again with changed offsets, and with a topic that is made anew", async () => {
  await warns("a", [1]);
  expect(await warns("a", [100_002])).toBe(true);
  await alterOffsets(
    client,
    { name: "a", spec: { type: "source" } as never, tasks: 1, offsets: [] },
    0,
  );
  using sent = spyOn(client, "send");
  for (const epoch of [100_002, 100_900]) expect(await warns("a", [epoch])).toBe(false);
  expect(sent).toHaveBeenCalledTimes(1);
  await client.admin.deleteTopic("a");
  expect(await warns("a", [1])).toBe(false);
  expect(await warns("a", [100_002])).toBe(true);
  await client.admin.deleteTopic("a");
  expect(await warns("a", [300_000])).toBe(false);
});

const watched = async (name: string) =>
  (await new StoredOffsets(client, name).read()).baselines().map(({ topic }) => topic);

test("a deleted topic is forgotten in the third round, until the next write", async () => {
  const counts: number[] = [];
  const count = async () => counts.push((await watched("b")).length);
  await warns(
    "b",
    [1],
    () => client.admin.deleteTopic("b"),
    count,
    count,
    count,
    (watch) => watch.meet([{ topic: "b" }]),
    count,
  );
  expect(counts).toEqual([1, 1, 0, 1]);
});

test("a topic that does not answer stays watched", async () => {
  await warns("d", [1]);
  const away = Object.assign(Object.create(RivuletError.prototype) as Error, { retryable: true });
  const describe = client.admin.describeTopic.bind(client.admin);
  using described = spyOn(client.admin, "describeTopic");
  described.mockImplementation((name) => (name === "d" ? Promise.reject(away) : describe(name)));
  await warns("d", [1], ...Array.from({ length: 3 }, () => () => null));
  expect(await watched("d")).toEqual(["d"]);
});

test("the watch does not make deleted offsets' topic anew, and saves when it is back", async () => {
  const topic = "__connect_offsets.c";
  await broker.send("late", [{ value: 1 }]);
  let found: unknown;
  await warns(
    "c",
    [1],
    (watch) => client.admin.deleteTopic(topic).then(() => watch.meet([{ topic: "late" }])),
    async () => {
      found = await client.admin.describeTopic(topic).catch(() => null);
      await client.admin.createTopic(topic).catch(() => null);
    },
  );
  expect(found).toBeNull();
  expect(await watched("c")).toEqual(["late"]);
});

test("a source warns and stores its baselines despite forged ones and refusals", async () => {
  const name = "whole";
  const stored = new StoredOffsets(client, name);
  await stored.create();
  await client.admin.createTopic("old");
  const rows = ["\ud800", "old"].map((topic) => ({ task: 1, topic, id: null, epochs: [] }));
  await broker.send(
    "__connect_offsets.whole",
    [{ task: 0, topic: "new" }, ...rows].map((value, at) => ({ key: `[${at}`, value })),
  );
  const ended = Promise.withResolvers<void>();
  using listed = spyOn(client.admin, "listPartitions");
  listed.mockImplementation(async (topic) => {
    if (topic !== "old") throw new Error("Refused");
    await ended.promise;
    return [{ leaderEpoch: 100_002 }] as never;
  });
  const over = new AbortController();
  const settings = { name, "connector.class": "datagen", topic: "new", iterations: "1" };
  await run({
    client,
    index: 0,
    spec: { name, tasks: 1, config: { settings, hidden: [] } },
    folders: { files: null, plugins: null, secrets: null },
    world: systemWorld,
    signal: over.signal,
    raiseFence: () => client.raiseFence(name),
    mayGoOn: async () => true,
    log: () => ended.resolve(),
    answer() {},
    warn: (about: string) => about === "recovery" && over.abort(),
    report() {},
  } as never);
  expect((await stored.read()).all()).toHaveLength(1);
  expect(stored.baselines()).toHaveLength(4);
});
