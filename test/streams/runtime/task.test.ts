import { expect, test } from "bun:test";
import assert from "node:assert";
import { join } from "node:path";
import { aggregate } from "../../../src/dataflow/aggregate.ts";
import { emit } from "../../../src/dataflow/emit.ts";
import { Graph, type Flow } from "../../../src/dataflow/graph.ts";
import { lookup } from "../../../src/dataflow/lookup.ts";
import { map, mapValues } from "../../../src/dataflow/map.ts";
import { view } from "../../../src/dataflow/ports.ts";
import { toTable } from "../../../src/dataflow/to-table.ts";
import { window } from "../../../src/dataflow/window.ts";
import { messageOf } from "../../../src/errors.ts";
import { openSqlite } from "../../../src/journal/sqlite.ts";
import { app, average, sum } from "../../../src/streams/index.ts";
import { Progress } from "../../../src/streams/runtime/progress.ts";
import { systemWorld } from "../../../src/world.ts";
import { jsonSink, jsonSource } from "./bank.ts";
import { dealtWith, readAll, Rig, until, type Network } from "./rig.ts";

const counter = { init: () => 0, add: (count: number) => count + 1 };

/** A graph that reads `in`. */
function graphOf<V>(build: (input: Flow<V>) => void): Graph {
  const graph = new Graph();
  build(jsonSource<V>(graph, "in"));
  return graph;
}

const counts = graphOf((input) => view(emit(aggregate(input, counter)), { name: "counts" }));
const keyed = (...keys: string[]) => keys.map((key) => ({ key, value: 1 }));
const valuesOf = async (rig: Rig, topic: string) =>
  (await readAll(rig.client, topic)).map((one) => one.json());

test("a task goes on from its file, from the changelog without one, and when the file is damaged", async () => {
  await using rig = await Rig.start();
  const runOnce = async (folder: string): Promise<number> => {
    await rig.broker.send("in", keyed("x", "y"));
    const task = rig.run({ graph: counts, folder });
    await dealtWith(task, 2);
    await task.stop();
    return task.reports[0].restored;
  };
  await runOnce("a");
  expect(await runOnce("a")).toBe(0);
  expect(await runOnce("b")).toBeGreaterThan(4);
  await Bun.write(join(rig.folder, "c", "shard-0.db"), "no database".repeat(1_000));
  await runOnce("c");
  expect(await rig.rows("counts")).toEqual({ x: { value: 4 }, y: { value: 4 } });
  const file = openSqlite(join(rig.folder, "c", "shard-0.db"), "rw");
  file.exec(`UPDATE checked_state SET key = CAST(key || 'z' AS BLOB)
    WHERE key = (SELECT max(key) FROM checked_state)`);
  file.close();
  await runOnce("c");
  expect(await rig.rows("counts")).toEqual({ x: { value: 5 }, y: { value: 5 } });
  expect(await rig.broker.lagOf("bank")).toBe(0);
});

test("an input that is made later is read from its start; of one that is there, latest is asked only once", async () => {
  await using rig = await Rig.start();
  const early = rig.run({ graph: counts, from: "latest" });
  await dealtWith(early, 0);
  expect(early.lines).toContain("Waiting for the topic in to be made");
  await rig.broker.send("in", keyed("x"));
  await dealtWith(early, 1);

  const graph = graphOf((input) => jsonSink(input, "out"));
  const late = rig.run({ graph, app: "late", folder: "b", from: "latest" });
  await dealtWith(late, 0);
  await late.crash();
  await rig.broker.send("in", { value: 2 });
  await dealtWith(rig.run({ graph, app: "late", folder: "c", from: "latest" }), 1);
  expect(await valuesOf(rig, "out")).toEqual([2]);
});

test("state of other operators, another input topic and a view's name that is taken are refused in words", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("in", keyed("x"));
  const task = rig.run({ graph: counts });
  await dealtWith(task, 1);
  await task.stop();
  const failureOf = (start: Parameters<Rig["run"]>[0]) =>
    rig.run(start).done.catch((error: unknown) => error);

  expect(
    await failureOf({ graph: graphOf((input) => view(toTable(input), { name: "counts" })) }),
  ).toMatchObject({
    code: "state_mismatch",
    message: expect.stringMatching(
      /was +aggregate-1.*\n.*is +toTable-1.*\n.*rivulet apps reset bank/,
    ),
  });
  expect(await failureOf({ graph: counts, shards: 2 })).toMatchObject({ code: "state_mismatch" });
  expect(await failureOf({ graph: counts, app: "other", folder: "b" })).toMatchObject({
    code: "view_name_taken",
  });
  await rig.client.admin.deleteTopic("in");
  await rig.broker.send("in", keyed("x", "y"));
  expect(await failureOf({ graph: counts })).toMatchObject({ code: "input_changed" });
  expect(await rig.broker.lagOf("bank")).toBe(2);
});

test("a topic that is missing, or deleted under a running app, is made so that no row expires", async () => {
  await using rig = await Rig.start();
  const { admin } = rig.client;
  const bank = app("bank");
  const input = bank.stream("in");
  input.to("copies");
  input.groupByKey().count().to("counts");
  input.groupByKey().count().to("mixed");
  input.to("mixed");
  rig.run({ graph: bank.graph });
  const policiesAfter = async (key: string) => {
    await rig.broker.send("in", keyed(key));
    const hasKey = async () =>
      (await readAll(rig.client, "counts")).some((one) => one.toJSON().key === key);
    await until(`the count of ${key}`, hasKey);
    const names = ["copies", "mixed", "counts", "bank-changelog"];
    const topics = await Promise.all(names.map((name) => admin.describeTopic(name)));
    return topics.map(({ configs }) => configs["cleanup.policy"]);
  };
  const wanted = ["delete", "delete", "compact", "compact"];
  expect(await policiesAfter("x")).toEqual(wanted);
  await admin.deleteTopic("counts");
  await admin.deleteTopic("copies");
  expect(await policiesAfter("y")).toEqual(wanted);
  expect(await valuesOf(rig, "counts")).toEqual([1]);
  await admin.deleteTopic("bank-changelog");
  expect(await policiesAfter("z")).toEqual(wanted);
});

test("a table's topic is there before its first row, or a consumer would make it, and rows would expire", async () => {
  await using rig = await Rig.start();
  const { admin } = rig.client;
  await admin.ensureTopic("in");
  const bank = app("bank");
  bank.stream("in").groupByKey().count().to("counts");
  await dealtWith(rig.run({ graph: bank.graph }), 0);
  expect((await admin.describeTopic("counts")).configs).toMatchObject({
    "cleanup.policy": "compact",
    "min.compaction.lag.ms": "3600000",
  });
});

test("a node that promises compaction within the hour still makes a table's topic", async () => {
  await using rig = await Rig.start({
    settings: { "log.cleaner.max.compaction.lag.ms": "600000" },
  });
  await rig.broker.send("in", keyed("a"));
  const bank = app("bank");
  bank.table("in").to("rows");
  await dealtWith(rig.run({ graph: bank.graph }), 1);
  expect((await rig.client.admin.describeTopic("rows")).configs["cleanup.policy"]).toBe("compact");
});

test("a table's topic that somebody else makes a moment before the app does is taken as it is", async () => {
  await using rig = await Rig.start();
  const bank = app("bank");
  bank.stream("in").groupByKey().count().to("counts");
  const network: Network = async (_, send, { pathname }) => {
    const answer = await send();
    if (pathname === "/v1/topics/counts" && answer.status === 404)
      await rig.client.admin.createTopic("counts");
    return answer;
  };
  await rig.broker.send("in", keyed("x"));
  await dealtWith(rig.run({ graph: bank.graph, network }), 1);
  expect(await valuesOf(rig, "counts")).toEqual([1]);
});

test("a new member of an aggregate stops the app, whatever onError says, and spoils no total", async () => {
  await using rig = await Rig.start();
  const run = (...names: string[]) => {
    const bank = app("bank");
    const members = Object.fromEntries(names.map((name) => [name, sum(() => 1)]));
    bank.stream("in").groupByKey().aggregate(members).view("totals");
    return rig.run({ graph: bank.graph, onError: "skip" });
  };
  await rig.broker.send("in", keyed("x"));
  const first = run("a", "b");
  await dealtWith(first, 1);
  await first.stop();
  await rig.broker.send("in", keyed("x"));
  expect(await run("a", "c").done.catch((error: unknown) => error)).toMatchObject({
    code: "state_mismatch",
  });
  await dealtWith(run("b"), 1);
  expect(await rig.rows("totals")).toEqual({ x: { b: 2 } });
});

const failing = graphOf<number>((input) => {
  const checked = mapValues(input, (value) => {
    if (value === 3) throw new RangeError("three is bad luck");
    return value === 6 ? "x".repeat(2_000_000) : value;
  });
  jsonSink(checked, "out");
});
const eight = [1, 2, 3, 4, 5, 6, 7, 8].map((value) => ({ value }));

test("a record that fails stops the task behind those before it", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("in", eight);
  expect(await rig.run({ graph: failing }).done.catch((error: unknown) => error)).toMatchObject({
    code: "record_failed",
    message: "Cannot process the record at offset 2 of in-0: three is bad luck",
  });
  expect(await valuesOf(rig, "out")).toEqual([1, 2]);
  expect(await rig.broker.lagOf("bank")).toBe(6);
});

test("a task warns for as long as it cannot commit", async () => {
  await using rig = await Rig.start();
  await rig.broker.createTopic("in");
  const warnings = new Map<string, string | null>();
  let isCut = false;
  const task = rig.run({
    graph: counts,
    network: (step, send) =>
      isCut && step === "commit" ? Promise.reject(new TypeError("cut")) : send(),
    warn: (name, message) => warnings.set(name, message),
  });
  await dealtWith(task, 0);
  isCut = true;
  await rig.broker.send("in", keyed("x"));
  await until("a failure", () => task.lines.some((line) => line.startsWith("Going back")));
  expect(warnings.get("commit")).toContain("Cannot commit");
  isCut = false;
  await dealtWith(task, 1);
  expect(warnings.get("commit")).toBeNull();
});

test("a record that throws, and one whose result the log refuses, become dead letters", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("in", eight);
  rig.run({ graph: failing, onError: "dead-letter" });
  await until("the rest", async () => (await valuesOf(rig, "out")).includes(8));
  expect(await valuesOf(rig, "out")).toEqual([1, 2, 4, 5, 7, 8]);
  const letters = await readAll(rig.client, "bank-dead-letters");
  expect(letters.map((one) => [one.json(), Object.fromEntries(one.headers)])).toMatchObject([
    [3, { "__streams.errors.message": "three is bad luck", "__streams.errors.offset": "2" }],
    [6, { "__streams.errors.message": expect.stringContaining("message_too_large") }],
  ]);
});

const bad = () => assert.fail("bad");

test("a dead letter that fails in its own app is not written once more", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("bank-dead-letters", [{ value: 1 }]);
  const graph = new Graph();
  jsonSink(mapValues(jsonSource(graph, "bank-dead-letters"), bad), "out");
  const task = rig.run({ graph, onError: "dead-letter" });
  await dealtWith(task, 1);
  await task.stop();
  expect(await valuesOf(rig, "bank-dead-letters")).toEqual([1]);
});

test.each([1, 5])(
  "none of %d records is skipped for a result that fell due with it",
  async (count) => {
    await using rig = await Rig.start();
    await rig.client.admin.ensureTopic("in", { partitions: 2 });
    const bank = app("bank");
    const value = { encode: bad, decode: bad };
    const windows = bank.stream("in").groupByKey().window({ size: 10, grace: 0 });
    windows.count().suppress().to("out", { value });
    // While records come, the empty partition turns idle: by that alone the window closes, and after a restart it is not idle.
    let [now, isArmed] = [0, false];
    const world = { ...systemWorld, monotonic: () => now };
    const graph = bank.graph;
    bank.stream("in").peek(() => void (isArmed && ((now += 5_000), (isArmed = false))));
    const task = rig.run({ graph, world, onError: "skip" });
    const send = (times: number[]) =>
      rig.client.send(
        "in",
        times.map((timestamp) => ({ key: "a", value: 1, timestamp })),
        { partition: 0 },
      );
    await send([1, 20]);
    await dealtWith(task, 2);
    isArmed = true;
    await send(Array.from({ length: count }, () => 21));
    expect(await task.done.catch(messageOf)).toBe("Cannot process what fell due by time: bad");
    expect(task.reports.filter(({ failed }) => failed > 0)).toEqual([]);
  },
);

test.each(["function", "encoder"])(
  'nor with time: "highest", where its %s throws',
  async (which) => {
    await using rig = await Rig.start();
    await rig.broker.send(
      "in",
      [1, 20, 21].map((timestamp) => ({ key: "a", value: 1, timestamp })),
    );
    const bank = app("bank");
    const counts = bank.stream("in").groupByKey().window({ size: 10, grace: 0 }).count().suppress();
    if (which === "function") counts.mapValues(bad);
    else counts.to("out", { value: { encode: bad, decode: bad } });
    const task = rig.run({ graph: bank.graph, time: "highest", onError: "skip" });
    expect(await task.done.catch(messageOf)).toBe("Cannot process what fell due by time: bad");
  },
);

test("a record with the most headers becomes a dead letter too", async () => {
  await using rig = await Rig.start();
  const headers = Array.from({ length: 1_000 }, () => ["a", null] as const);
  await rig.broker.send("in", [{ ...eight[2], headers }, eight[7]]);
  const { done } = rig.run({ graph: failing, onError: "dead-letter" });
  await Promise.race([
    done,
    until("the rest", async () => (await valuesOf(rig, "out")).includes(8)),
  ]);
  const [letter] = await readAll(rig.client, "bank-dead-letters");
  expect(letter.headers.at(-1)).toEqual(["__streams.errors.offset", "0"]);
});

/** Sends `count` results of each number; the last of 2 has a time that the log refuses, that of 3 half a character. */
const spoiling = (count: number) =>
  graphOf<number>((input) => {
    const many = map<number, string>(input, ({ after, time }, send) => {
      for (let at = 1; at < count; at++) send({ key: null, after: "x".repeat(100_000), time });
      send({
        key: after === 3 ? "\ud83d" : null,
        after: String(after),
        time: after === 2 ? 2 ** 50 : time,
      });
    });
    jsonSink(many, "out");
  });

for (const [epoch, count] of [
  ["an epoch", 1],
  ["one too large for one commit", 100],
] as const)
  test(`a result with a time that the log refuses is a dead letter, and half a character is mended, in ${epoch}`, async () => {
    await using rig = await Rig.start();
    await rig.broker.send("in", count === 1 ? eight.slice(0, 3) : eight[1]);
    const { done } = rig.run({ graph: spoiling(count), onError: "dead-letter" });
    const letters = () => readAll(rig.client, "bank-dead-letters").catch(() => []);
    await Promise.race([done, until("a dead letter", async () => (await letters()).length === 1)]);
    const wanted = count === 1 ? 2 : count - 1;
    await until("the rest", async () => (await valuesOf(rig, "out")).length === wanted);
  }, 60_000);

// Of 3 parts: 3 writes of them, their number, and 3 commits.
for (const [step, lostAt] of [
  ["among its parts", 2],
  ["behind their number", 4],
  ["among its commits", 5],
] as const)
  test(`an epoch too large for one commit comes out once, after a crash ${step}`, async () => {
    await using rig = await Rig.start();
    const graph = graphOf((input) => {
      const many = map<unknown, string>(input, ({ time }, send) => {
        for (let at = 0; at < 100; at++) send({ key: `k-${at}`, after: "x".repeat(100_000), time });
      });
      jsonSink(many, "out");
      view(emit(aggregate(many, counter)), { name: "counts" });
    });
    let commits = -1;
    const network: Network = async (kind, send) => {
      const answer = await send();
      if (kind === "commit" && ++commits === lostAt) void first.crash();
      return answer;
    };
    await rig.broker.send("in", keyed("x"));
    const first = rig.run({ graph, network });
    await first.done;
    rig.run({ graph, folder: "b" });
    await until("the view", async () => (await rig.history("counts")).length >= 100);
    await until("the outputs", async () => (await readAll(rig.client, "out")).length >= 100);
    const keys = Array.from({ length: 100 }, (_, at) => `k-${at}`);
    expect((await readAll(rig.client, "out")).map(({ key }) => key)).toEqual(keys);
    expect(await rig.rows("counts")).toEqual(
      Object.fromEntries(keys.map((key) => [key, { value: 1 }])),
    );
  }, 120_000);

const named = graphOf<number>((input) => {
  const names = toTable(jsonSource<string>(input.graph, "names"));
  jsonSink(lookup(input, names, { type: "left", join: (left, right) => right ?? left }), "out");
});

/** The answers to waits for `names` never come. */
const deaf: Network = (_, send, url) =>
  url.pathname.includes("/names/") && url.searchParams.has("waitMs")
    ? new Promise(() => undefined)
    : send();

test("records are taken by their time over partitions, and a table's row is never overtaken by a later record", async () => {
  await using rig = await Rig.start();
  await rig.broker.createTopic("in", { partitions: 3 });
  await rig.broker.createTopic("names");
  const times = [5, 1, 3, 6, 2, 4];
  await rig.broker.send(
    "in",
    times
      .toSorted((a, b) => a - b)
      .map((time) => ({
        key: "k",
        value: time,
        timestamp: time,
        partition: times.indexOf(time) % 3,
      })),
  );

  const task = rig.run({ graph: named, network: deaf });
  await dealtWith(task, 6);
  await rig.broker.send("names", { key: "k", value: '"Kim"', timestamp: 7 });
  await rig.broker.send("in", { key: "k", value: 8, timestamp: 8 });
  await dealtWith(task, 8);
  expect(await valuesOf(rig, "out")).toEqual([1, 2, 3, 4, 5, 6, "Kim"]);
});

test.each([
  ["is waited for", { failures: 2, failureMs: 0 }, "Kim"],
  ["is passed over in the end", { failures: Infinity, failureMs: 30_000 }, 8],
])("a table whose reads fail %s", async (_, { failures, failureMs }, wanted) => {
  await using rig = await Rig.start();
  await rig.broker.send("names", { key: "k", value: '"Kim"', timestamp: 7 });
  await rig.broker.send("in", { key: "k", value: 8, timestamp: 8 });
  let failed = 0;
  const world = { ...systemWorld, monotonic: () => systemWorld.monotonic() + failed * failureMs };
  const network: Network = (step, send, { pathname }) =>
    step === "input" && pathname.includes("/names/") && failed++ < failures
      ? Promise.reject(new TypeError("The link is cut"))
      : send();
  rig.run({ graph: named, world, network });
  await until("the result", async () => (await valuesOf(rig, "out")).length > 0);
  expect(await valuesOf(rig, "out")).toEqual([wanted]);
});

const perSecond = graphOf((input) => {
  const windows = window(input, { type: "tumbling", sizeMs: 1_000, graceMs: 0 }, counter);
  jsonSink(emit(windows, { when: "final" }), "out");
});

const at = (partition: number, timestamp: number) => ({
  key: "k",
  value: 1,
  partition,
  timestamp,
});

test("a partition out of reach holds stream time up, an idle one does not, and a time far ahead does not count", async () => {
  await using rig = await Rig.start();
  await rig.broker.createTopic("in", { partitions: 2 });

  await rig.broker.send("in", [at(0, 100), at(0, 5_000), at(1, 200)]);
  let isCut = true;
  const network: Network = async (step, send) => {
    const answer = await send();
    const page =
      step === "input" &&
      ((await answer.clone().json()) as { partitions: { partition: number }[] });
    if (isCut && page && page.partitions.some(({ partition }) => partition === 1))
      throw new TypeError("The link is cut");
    return answer;
  };
  const task = rig.run({ graph: perSecond, network });
  await dealtWith(task, 2);
  isCut = false;
  expect(await rig.broker.waitFor("out", 1)).toMatchObject([{ value: "2" }]);

  await rig.client.admin.alterConfigs("in", { "message.timestamp.after.max.ms": 1e12 });
  await rig.client.admin.alterConfigs("out", { "message.timestamp.after.max.ms": 1e12 });
  await rig.broker.send("in", [at(0, Date.now() + 1e9), at(1, Date.now() + 1e9), at(0, 5_001)]);
  await dealtWith(task, 6);
  expect(task.reports.at(-1)?.late).toBe(0);
});

test('with idle: "advance" the last window closes without more input', async () => {
  await using rig = await Rig.start();
  await rig.broker.send("in", { key: "k", value: 1, timestamp: 999 });
  rig.run({ graph: perSecond, idle: "advance" });
  expect(await rig.broker.waitFor("out", 1)).toMatchObject([{ value: "1" }]);
});

test("with shards, the records of one that starts late are not late at the others", async () => {
  await using rig = await Rig.start();
  await rig.broker.createTopic("in", { partitions: 2 });
  const graph = graphOf<string>((input) => {
    const byValue = map<string, string>(
      input,
      (change, send) => send({ ...change, key: change.after }),
      { rekeys: true },
    );
    jsonSink(
      emit(window(byValue, { type: "tumbling", sizeMs: 1_000, graceMs: 0 }, counter), {
        when: "final",
      }),
      "out",
    );
  });
  const names = ["a", "b", "c", "d", "e", "f"];
  for (const partition of [0, 1])
    for (const timestamp of [100, 9_000])
      await rig.broker.send(
        "in",
        names.map((name) => ({ value: `"${name}"`, partition, timestamp })),
      );
  const first = rig.run({ graph, shards: 2, shard: 0 });
  await dealtWith(first, 14);
  rig.run({ graph, shards: 2, shard: 1 });
  const results = await rig.broker.waitFor("out", 6);
  expect(results.map(({ key, value }) => `${key}=${value}`).sort()).toEqual(
    names.map((name) => `${name}=2`),
  );
});

test("latest is asked only once of an input that is added, also if it is named constructor", async () => {
  await using rig = await Rig.start();
  for (const topic of ["in", "constructor"]) await rig.broker.send(topic, { value: 1 });
  const graph = new Graph();
  for (const topic of ["in", "constructor"]) {
    jsonSink(jsonSource(graph, topic), "out");
    const task = rig.run({ graph, from: "latest" });
    await dealtWith(task, 0);
    await task.crash();
  }
  await rig.broker.send("constructor", { value: 2 });
  const task = rig.run({ graph, from: "latest" });
  await dealtWith(task, 0);
  await rig.broker.send("constructor", { value: 3 });
  await until("the last record", async () => (await valuesOf(rig, "out")).includes(3));
  expect(await valuesOf(rig, "out")).toEqual([2, 3]);
});

test.each([
  ["sum", sum, 12],
  ["average", average, 6],
] as const)("a table's row that is skipped spoils no %s on another shard", async (_, of, total) => {
  const made = app("bank");
  made
    .table<string, { n: number }>("in")
    .groupBy(() => "all")
    .aggregate({
      total: of(({ n }: { n: number }) => n),
      last: sum((row: object) => +("last" in row)),
    })
    .to("out");
  await using rig = await Rig.start();
  const rows = [{ n: 1 }, { n: "100" }, { n: 2 }, {}, { n: 5 }].map((value) => ({
    key: "a",
    value,
  }));
  await rig.broker.send("in", [...rows, { key: "b", value: { n: 7, last: true } }]);
  for (const shard of [0, 1]) rig.run({ graph: made.graph, shards: 2, shard, onError: "skip" });
  const newest = async () => (await valuesOf(rig, "out")).at(-1) as { last: number } | undefined;
  await until("the last row", async () => (await newest())?.last === 1);
  expect(await newest()).toMatchObject({ total });
});

test("positions from before a reset delete nothing from the new repartition topic", async () => {
  await using rig = await Rig.start();
  const { client } = rig;
  const startAfter = async (topicId: string): Promise<number> => {
    const { signal } = new AbortController();
    const parts = { client, world: systemWorld, app: "bank", signal, warn: () => undefined };
    const positions = { r: { topicId, offsets: [1], times: [0] } };
    await new Progress({ ...parts, repartitionTopics: ["r"] }).tellLast(positions);
    return (await client.admin.listPartitions("r"))[0].logStartOffset;
  };
  const former = await client.admin.createTopic("r");
  await client.admin.deleteTopic("r");
  const present = await client.admin.createTopic("r");
  await rig.broker.send("r", keyed("x"));
  expect(await startAfter(former.topicId)).toBe(0);
  expect(await startAfter(present.topicId)).toBe(1);
});

test("pages of the input and of the changelog fit a slow line", async () => {
  await using rig = await Rig.start();
  const keys = Array.from({ length: 90 }, (_, at) => String(at).padEnd(10_000, "k"));
  await rig.broker.send("in", keyed(...keys));
  let lineMs = 0;
  const world = { ...systemWorld, monotonic: () => systemWorld.monotonic() + lineMs };
  const late = new Set<string>();
  const network: Network = async (step, send) => {
    const response = await send();
    const ms = (await response.clone().bytes()).length / 150;
    lineMs += ms;
    if (ms > 5_000) late.add(step);
    return response;
  };
  const first = rig.run({ graph: counts, world, network });
  await dealtWith(first, keys.length);
  await first.stop();
  await dealtWith(rig.run({ graph: counts, world, network, folder: "b" }), 0);
  expect([...late]).toEqual([]);
});
