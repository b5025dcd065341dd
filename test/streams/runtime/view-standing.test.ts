// A view's tail at a node whose copy stands still while the changelog goes on.

import { expect, spyOn, test } from "bun:test";
import type { Broker } from "../../../src/broker/broker.ts";
import { Fault, refuse } from "../../../src/errors.ts";
import { viewRecord } from "../../../src/streams/runtime/view-row.ts";
import * as log from "../../../src/views/log-pages.ts";
import { Views } from "../../../src/views/views.ts";
import { sleep } from "../../../src/world.ts";
import { VirtualWorld } from "../../world/virtual-world.ts";

type Cause = "nothing" | "a cut" | "a replica that lags" | "a read that fails";

/** What a tail has come to, a minute after the cause began. */
async function outcomeOf(cause: Cause, { isMore } = { isMore: true }): Promise<string> {
  const world = new VirtualWorld();
  const topic = { name: "bank-changelog", topicId: "a", partitions: 1 };
  const claim = { key: Buffer.from("app"), value: Buffer.from('{"app":"bank"}'), offset: 0 };
  const row = viewRecord({ view: "v", id: "a", row: { key: "a", value: 1, time: 0 } }, undefined);
  const records = [
    { key: Buffer.from("d"), value: Buffer.from('[{"name":"v","indexes":[]}]') },
    { key: Buffer.from(row.key), value: row.value },
    { key: Buffer.from("e"), value: Buffer.from('{"time":0,"inputs":{}}') },
  ].map((record, offset) => ({ ...record, offset }));
  let now: Cause = "nothing";
  let leaderAsked = 0;
  const broker = {
    topics: { named: () => topic, withId: () => topic },
    cluster: { spansRegions: () => false },
    records: {
      cutOff: async () => (now === "a cut" ? refuse("node_unreachable", "It is cut off") : null),
      lags: async () => now === "a replica that lags",
    },
  } as unknown as Broker;
  using _named = spyOn(log, "topicNamed").mockResolvedValue(topic as never);
  using _claim = spyOn(log, "lastRecordOf").mockResolvedValue(claim);
  using _end = spyOn(log, "batchEndOf").mockResolvedValue(3);
  using _bounds = spyOn(log, "boundsOf").mockImplementation(async () => {
    leaderAsked += 1;
    if (now === "a cut") throw new Fault("node_unreachable", "No leader answers");
    return [{ lastStableOffset: now !== "nothing" && isMore ? 5 : 3 }] as never;
  });
  using _pages = spyOn(log, "readPages").mockImplementation(async (_broker, _topic, wanted) => {
    const [offset] = wanted.offsets;
    if (offset === 3) await sleep(world, 1_000);
    if (now === "a read that fails") throw new Fault("storage_full", "No byte is left");
    return [{ partition: 0, records: records.slice(offset), nextOffset: 3, endOffset: 3 }];
  });

  const views = new Views({ broker, world, folder: null });
  const tail = await world.until(views.tail("v", {}));
  const left = new AbortController();
  let outcome = "no rows";
  void (async () => {
    for await (const event of views.follow("v", tail, { signal: left.signal, async step() {} }))
      if (event?.rows.length === 1) [outcome, now, leaderAsked] = ["open", cause, 0];
  })().catch((thrown: Fault) => (outcome = thrown.code));
  await world.run(60_000);
  left.abort();
  views.close();
  return outcome === "open" && leaderAsked === 0 ? "open, and has asked no leader" : outcome;
}

test.each<[Cause, string]>([
  ["nothing", "open, and has asked no leader"],
  ["a cut", "node_unreachable"],
  ["a replica that lags", "view_unavailable"],
  ["a read that fails", "view_unavailable"],
])("a silent tail behind %s: %s", async (cause, outcome) => {
  expect(await outcomeOf(cause)).toBe(outcome);
});

test("a tail that has missed nothing outlasts reads that fail", async () => {
  expect(await outcomeOf("a read that fails", { isMore: false })).toBe("open");
});
