// What an app finds when it goes on: after a change of its code or its topics, or after a long time.

import { expect, spyOn, test } from "bun:test";
import { app, sum } from "../../../src/streams/index.ts";
import { Progress } from "../../../src/streams/runtime/progress.ts";
import { Copy } from "../../../src/views/copy.ts";
import { systemWorld } from "../../../src/world.ts";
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

test("a view's copy is trusted by the delete.retention.ms that its changelog has now", async () => {
  await using rig = await Rig.start();
  const made = app("bank");
  made.table("in").view("rows");
  await dealtWith(rig.run({ graph: made.graph }), 0);
  using begins = spyOn(Copy.prototype, "begin");
  await rig.broker.fetch("/v1/views/rows");
  await rig.client.admin.alterConfigs("bank-changelog", { "delete.retention.ms": 3_600_000 });
  const copy = begins.mock.contexts[0] as Copy;
  copy.endSeenAt -= 7_200_000;
  await rig.broker.send("in", { key: "k", value: 1 });
  await until("the row", () => copy.asOf.offsets["in"]?.[0] === 1);
  expect(copy.builds).toBe(2);
});
