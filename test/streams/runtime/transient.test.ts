import { expect, test } from "bun:test";
import { aggregate } from "../../../src/dataflow/aggregate.ts";
import { Graph } from "../../../src/dataflow/graph.ts";
import {
  runTransient,
  type TransientEpoch,
  type TransientOptions,
} from "../../../src/streams/runtime/transient.ts";
import { systemWorld } from "../../../src/world.ts";
import { jsonSink, jsonSource } from "./bank.ts";
import { Rig } from "./rig.ts";

const copying = new Graph();
jsonSink(jsonSource(copying, "in"), "reader");

const run = ({ client }: Rig, options: Partial<TransientOptions>) =>
  runTransient({
    client,
    world: systemWorld,
    signal: new AbortController().signal,
    graph: copying,
    ...options,
  });
const valuesOf = (epochs: readonly TransientEpoch[]) =>
  epochs.flatMap(({ outputs }) => outputs.map(({ value }) => value));

test("a transient run says where it begins, goes on from the positions of another, and writes nothing", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("in", { value: 1 });
  const live = run(rig, { from: "latest" });
  expect((await live.next()).value).toMatchObject({
    outputs: [],
    positions: { in: { offsets: [1] } },
  });
  await rig.broker.send("in", { value: 2 });
  const { outputs, positions } = (await live.next()).value!;
  expect(outputs).toMatchObject([{ value: "2" }]);
  await live.return();
  await rig.broker.send("in", { value: 3 });

  expect(
    valuesOf(await Array.fromAsync(run(rig, { from: "latest", positions, until: "end" }))),
  ).toEqual(["3"]);
  expect(valuesOf(await Array.fromAsync(run(rig, { until: "end" })))).toEqual(["1", "2", "3"]);
  expect(await Array.fromAsync(rig.client.admin.listTopics())).toMatchObject([{ name: "in" }]);
});

test("a transient run ends in words above its bound, and at a record that fails unless it is told to leave it out", async () => {
  await using rig = await Rig.start();
  await rig.broker.send("in", [
    ...Array.from({ length: 100 }, (_, at) => ({ key: `k-${at}`, value: 1 })),
    { value: "{" },
  ]);
  const failureOf = (options: Partial<TransientOptions>) =>
    Array.fromAsync(run(rig, options)).catch((error: unknown) => error);
  const graph = new Graph();
  aggregate(jsonSource(graph, "in"), { init: () => 0, add: (count) => count + 1 });

  expect(await failureOf({ graph, stateBytesMax: 10_000 })).toMatchObject({
    code: "state_too_large",
  });
  expect(await failureOf({})).toMatchObject({ code: "record_failed" });
  const failed: number[] = [];
  await Array.fromAsync(run(rig, { until: "end", onError: ({ offset }) => failed.push(offset) }));
  expect(failed).toEqual([100]);
});
