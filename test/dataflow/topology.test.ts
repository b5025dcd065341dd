import { describe, expect, test } from "bun:test";
import type { InputRecord } from "../../src/dataflow/ports.ts";
import { readStateRow } from "../../src/dataflow/state.ts";
import { MemoryStore } from "../../src/dataflow/store/memory.ts";
import { Topology, type TopologyOptions } from "../../src/dataflow/topology.ts";
import { app, long, type App, type Stream } from "../../src/streams/index.ts";

const record = (key: string, value: string | null, timestamp = 0): InputRecord => ({
  topic: "in",
  partition: 0,
  offset: 0,
  timestamp,
  key,
  value,
  headers: [],
});

function appOf(build: (input: Stream<string | null, unknown>) => void): App {
  const built = app("test");
  build(built.stream("in", { tombstones: true }));
  return built;
}

const running = (built: App, options?: TopologyOptions): Topology =>
  new Topology(built.graph, new MemoryStore(), options);

describe("an epoch", () => {
  test("tells each row once, and nothing of one that came and went", () => {
    const topology = running(appOf((input) => input.toTable({ name: "t" }).to("out")));
    for (const [key, value] of [
      ["a", "1"],
      ["b", "1"],
      ["a", "2"],
      ["b", null],
    ])
      topology.process(record(key!, value));
    const { outputs, state } = topology.endEpoch();
    expect(outputs).toMatchObject([{ key: "a", value: "2" }]);
    expect(state.map(readStateRow)).toEqual([{ name: "t", key: "sa\0", value: 2 }]);
    expect(topology.endEpoch()).toEqual({ outputs: [], state: [], views: [], late: 0 });
  });

  test("has nothing of a record that failed, though it had written and changed a row", () => {
    const topology = running(
      appOf((input) => {
        input.to("copy");
        input.groupByKey().count().view("counts");
        input.to("numbers", { value: long() });
      }),
    );
    topology.process(record("a", "1"));
    expect(() => topology.process(record("a", "1.5"))).toThrow("Cannot write 1.5");
    const { outputs, views } = topology.endEpoch();
    expect(outputs.map(({ topic }) => topic)).toEqual(["copy", "numbers"]);
    expect(views).toMatchObject([{ view: "counts", row: { key: "a", value: 1 } }]);
  });

  test("is undone whole when its end fails", () => {
    const topology = running(
      appOf((input) => input.groupByKey().count().to("out")),
      {
        check({ key }) {
          if (key === "large") throw new Error("too large");
        },
      },
    );
    for (const key of ["a", "large"]) topology.process(record(key, "1"));
    expect(() => topology.endEpoch()).toThrow("too large");
    topology.process(record("a", "1"));
    expect(topology.endEpoch().outputs).toMatchObject([{ key: "a", value: "1" }]);
  });

  test("however long, makes no change late that it held back", () => {
    const topology = running(
      appOf((input) =>
        input
          .toTable()
          .toStream()
          .groupByKey()
          .window({ size: 10, grace: 0 })
          .count()
          .suppress()
          .to("out"),
      ),
    );
    for (const [key, time] of [
      ["a", 1],
      ["b", 50],
      ["c", 100],
    ] as const) {
      topology.advance(time);
      topology.process(record(key, "1", time));
    }
    const { outputs, late } = topology.endEpoch();
    expect([outputs.map(({ timestamp }) => timestamp), late]).toEqual([[1, 50], 0]);
  });
});

const counted = (input: Stream<string | null, unknown>, size = 10) =>
  input.groupByKey().window({ size, grace: 0 }).count().to("out");

describe("a graph", () => {
  test("keeps its fingerprint when steps without state change, and only then", () => {
    const [first, filtered, longer, stacked] = [
      appOf(counted),
      appOf((input) => counted(input.filter(Boolean).selectKey(String))),
      appOf((input) => counted(input, 20)),
      appOf((input) => counted(input.toTable().toStream())),
    ].map(({ graph }) => graph.fingerprint());
    expect(first).toBe("window-1: window(tumbling 10 ms, grace 0 ms) of topic in");
    expect([filtered === first, longer === first, stacked.includes(first)]).toEqual([
      true,
      false,
      false,
    ]);
  });

  test("describes itself, and needs a repartition topic only where the key has changed", () => {
    const built = appOf((input) => counted(input.selectKey(String, { name: "by-text" })));
    expect(built.describe().split("\n")).toEqual([
      "source-1  source topic in",
      "by-text   selectKey <- source-1",
      "window-1  window tumbling 10 ms, grace 0 ms [state] <- by-text (by key)",
      "emit-1    emit <- window-1",
      "sink-1    sink topic out <- emit-1",
    ]);
    expect([built.graph.repartitions, appOf(counted).graph.repartitions]).toEqual([
      ["repartition-1"],
      [],
    ]);
  });
});
