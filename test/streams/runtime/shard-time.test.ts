import { expect, test } from "bun:test";
import { emit } from "../../../src/dataflow/emit.ts";
import { Graph, type Flow } from "../../../src/dataflow/graph.ts";
import { joinStreams } from "../../../src/dataflow/join-streams.ts";
import { groupBy } from "../../../src/dataflow/map.ts";
import { view } from "../../../src/dataflow/ports.ts";
import { repartition } from "../../../src/dataflow/repartition.ts";
import { MemoryStore } from "../../../src/dataflow/store/memory.ts";
import { window } from "../../../src/dataflow/window.ts";
import { tags, type EpochEnd } from "../../../src/streams/runtime/changelog-format.ts";
import { Epochs } from "../../../src/streams/runtime/epochs.ts";
import { ShardMarks } from "../../../src/streams/runtime/stream-time.ts";
import { systemWorld } from "../../../src/world.ts";
import { jsonSource } from "./bank.ts";
import { readAll, Rig, until } from "./rig.ts";

const counted = (input: Flow) =>
  window(
    input,
    { type: "tumbling", sizeMs: 1_000, graceMs: 0 },
    { init: () => 0, add: (count) => count + 1 },
  );

const final = (input: Flow) => emit(counted(repartition(input)), { when: "final" });

const steps = {
  records: (input: Flow) => input,
  "records that travel twice": (input: Flow) => repartition(input),
  "final results": (input: Flow) => emit(counted(input), { when: "final" }),
  "records without a partner": (input: Flow) =>
    joinStreams(
      input,
      groupBy(input, () => null),
      { type: "left", beforeMs: 1, afterMs: 1, graceMs: 0, join: () => 1 },
    ),
};

/** Each shard has committed that it heard so of both. */
async function areIdle(rig: Rig): Promise<boolean> {
  const ends = (await readAll(rig.client, "bank-changelog")).filter(
    ({ key }) => Buffer.from(key!)[0] === tags.end,
  );
  return [0, 1].every((shard) => {
    const end = ends.findLast(({ partition }) => partition === shard)?.json() as
      EpochEnd | undefined;
    return end !== undefined && Object.values(end.heard!)[0].every(({ isIdle }) => isIdle);
  });
}

test.each([
  ["records", "idle"],
  ["records that travel twice", "idle"],
  ["final results", "new"],
  ["records without a partner", "new"],
] as const)(
  "%s are not late for their way between %s shards",
  async (step, state) => {
    await using rig = await Rig.start();
    await rig.broker.createTopic("in", { partitions: 1 });
    const graph = new Graph();
    const changes: Flow = steps[step](jsonSource(graph, "in"));
    view(counted(groupBy(changes, (_, { key }) => key)), { name: "counts" });
    const keys = ["a", "b", "c", "d", "e", "f"];
    const send = () =>
      rig.broker.send(
        "in",
        [...keys, "last"].map((key, at) => ({ key, value: 1, timestamp: 9_000 * (at + 1) })),
      );
    if (state === "new") await send();
    const tasks = [0, 1].map((shard) => rig.run({ graph, shards: 2, shard }));
    if (state === "idle") await until("idle shards", () => areIdle(rig)).then(send);
    const late = () => tasks.reduce((sum, { reports }) => sum + (reports.at(-1)?.late ?? 0), 0);
    await until("all to be counted", async () => {
      const rows = await rig.rows("counts");
      return late() > 0 || keys.every((key) => key in rows);
    });
    expect(late()).toBe(0);
  },
  30_000,
);

test('with idle: "advance" what shards tell each other is no input, and the last window closes', async () => {
  await using rig = await Rig.start();
  await rig.broker.send("in", { key: "k", value: 1, timestamp: 0 });
  const graph = new Graph();
  view(final(groupBy(final(jsonSource(graph, "in")), () => "all")), { name: "counts" });
  for (const shard of [0, 1]) rig.run({ graph, shards: 2, shard, idle: "advance" });
  await until("the last window", async () => "all" in (await rig.rows("counts")));
}, 30_000);

test("a shard that gets only marks hands time on while more of them wait", async () => {
  await using rig = await Rig.start();
  await rig.broker.createTopic("in", { partitions: 1 });
  await rig.broker.createTopic("between", { partitions: 2 });
  const marks = [
    { shard: 1, time: -1, isIdle: true },
    { shard: 0, time: 5_000, isIdle: false },
    { shard: 0, time: 6_000, isIdle: false },
  ];
  await rig.broker.send(
    "between",
    marks.map((mark) => ({
      partition: 1,
      value: 1,
      headers: { "rivulet.mark": JSON.stringify(mark) },
    })),
  );
  const graph = new Graph();
  counted(repartition(jsonSource(graph, "in")));
  const reading = new AbortController();
  using _ = { [Symbol.dispose]: () => reading.abort() };
  const epochs = new Epochs({
    graph,
    client: rig.client,
    world: systemWorld,
    signal: reading.signal,
    warn: () => undefined,
    shard: 1,
    shards: 2,
    store: new MemoryStore(),
    start: { inputs: {} },
    repartitionTopic: () => "between",
    onFailure: () => null,
  });
  await epochs.open();
  for (let taken = 0; taken < 2;) taken += (await epochs.gather(1, reading.signal)).count;
  const [[told], waiting] = [epochs.end().outputs, epochs.inputs.peek()!.head!];
  expect(told.headers![0][1]).toContain('"reached":5000');
  // The group's lag goes by a mark's timestamp; its turn among the inputs does not.
  expect(told.timestamp).toBeGreaterThan(Date.now() - 60_000);
  expect(waiting.time).toBe(0);
}, 30_000);

test.each([
  '{"shard":5,"time":1,"isIdle":true}',
  '{"shard":"length","time":1,"isIdle":true}',
  '{"shard":"__proto__","time":1,"isIdle":true}',
  '{"shard":1,"time":"soon","isIdle":true}',
  '{"shard":1,"time":1,"isIdle":true,"reached":1e999}',
  "null",
  "{",
])("the mark %s, which no shard can have sent, is passed over", (text) => {
  const marks = new ShardMarks({ shard: 0, shards: 2, topics: ["between"], heard: undefined });
  const before = structuredClone(marks.heard);
  const record = {
    topic: "between",
    partition: 0,
    offset: 0,
    timestamp: 0,
    time: 0,
    rank: 0,
    key: null,
  };
  expect(marks.hear({ ...record, value: null, headers: [["rivulet.mark", text]] })).toBe(true);
  expect(marks.advance({ time: 1, isIdle: false })).toEqual([-1, -1]);
  expect(marks.heard).toEqual(before);
});
