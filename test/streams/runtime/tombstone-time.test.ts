// Tombstones in topics whose times lie in the values: they have only their timestamps.

import { expect, test } from "bun:test";
import { app, json, type App } from "../../../src/streams/index.ts";
import { runTransient } from "../../../src/streams/runtime/transient.ts";
import { systemWorld } from "../../../src/world.ts";
import { Rig } from "./rig.ts";

const timed = { value: json<number>(), time: (at: number) => at };

async function resultsOf({ graph }: App, { client }: Rig): Promise<number[]> {
  const { signal } = new AbortController();
  const epochs = await Array.fromAsync(
    runTransient({ client, world: systemWorld, signal, graph, changes: "every", until: "end" }),
  );
  return epochs.flatMap(({ outputs }) => outputs.map(({ value }) => Number(value)));
}

function joining(): App {
  const shop = app("shop");
  const prices = shop.table("prices", timed);
  shop
    .stream("orders", timed)
    .leftJoin(prices, (_, price) => price ?? -1)
    .to("out");
  return shop;
}

test("one of today closes no window of a backfill", async () => {
  await using rig = await Rig.start();
  await rig.broker.send(
    "in",
    [1, null, 2].map((value) => ({ key: "a", value })),
  );
  const shop = app("shop");
  shop.stream("in", timed).groupByKey().window({ size: 10, grace: 0 }).count().to("out");
  expect(await resultsOf(shop, rig)).toEqual([1, 2]);
});

test.each([null, "null"])("a replay deletes a row when %p deleted it", async (value) => {
  await using rig = await Rig.start();
  await rig.broker.send("prices", [
    { key: "a", value: 10, timestamp: 10 },
    { key: "a", value, timestamp: 30 },
    { key: "a", value: 50, timestamp: 50 },
  ]);
  await rig.broker.send(
    "orders",
    [20, 40, 60].map((value) => ({ key: "a", value })),
  );
  expect(await resultsOf(joining(), rig)).toEqual([10, -1, 50]);
});

test("those of today hold no row of a backfill back, also at the end of a page", async () => {
  await using rig = await Rig.start();
  const times = Array.from({ length: 30 }, (_, at) => at * 10);
  const deleted = Array.from({ length: 400 }, () => ({ key: "b", value: null }));
  for (const value of times) await rig.broker.send("prices", [{ key: "a", value }, ...deleted]);
  await rig.broker.send(
    "orders",
    times.map((at) => ({ key: "a", value: at + 5 })),
  );
  expect(await resultsOf(joining(), rig)).toEqual(times);
});
