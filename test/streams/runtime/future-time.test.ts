// One record whose time is in microseconds, among sound ones.

import { expect, test } from "bun:test";
import { app, json } from "../../../src/streams/index.ts";
import { runTransient } from "../../../src/streams/runtime/transient.ts";
import { systemWorld } from "../../../src/world.ts";
import { Rig } from "./rig.ts";

test("a time far ahead neither passes on to other records' results nor holds a row back", async () => {
  await using rig = await Rig.start();
  const far = 1.8e15;
  const records = [far, 100, 200, 300].map((value) => ({ key: "a", value }));
  await rig.broker.send("in", records);
  const shop = app("shop");
  const times = shop.stream("in", { value: json<number>(), time: (at) => at });
  const odd = times.filter((at) => at === far).toTable();
  const sound = times.filter((at) => at !== far).toTable();
  times.groupByKey().count().to("count");
  times.toTable().suppress({ for: "10 ms" }).to("suppress");
  sound.join(odd, (at) => at).to("join");
  sound
    .join(
      odd,
      () => "a",
      (at) => at,
    )
    .to("foreign");

  const epochs = await Array.fromAsync(
    runTransient({
      client: rig.client,
      world: systemWorld,
      signal: new AbortController().signal,
      graph: shop.graph,
      changes: "every",
      until: "end",
    }),
  );
  const stamps: Record<string, number[]> = {};
  for (const { topic, timestamp } of epochs.flatMap(({ outputs }) => outputs))
    (stamps[topic] ??= []).push(timestamp);
  expect(stamps).toEqual({
    count: [far, 100, 200, 300],
    suppress: [0, 100, 200],
    join: [100, 200, 300],
    foreign: [100, 200, 300],
  });
});
