// The rounds of the broker, over a journal that answers as it is told.

import { expect, test } from "bun:test";
import { Compaction, type CompactionParts } from "../../src/broker/compaction.ts";
import { Fault } from "../../src/errors.ts";
import { Stream } from "../world/random.ts";
import { ProcessWorld, VirtualTime } from "../world/virtual-time.ts";

/** A round a second over one partition, whose last record is not committed yet. */
function startRounds(due: () => Promise<number | null>) {
  const time = new VirtualTime();
  const settings = { compaction: {}, tier: { mode: "off" } };
  const topic = {
    name: "t",
    logIds: () => ["t/0"],
    settings,
    state: { name: "t", assignments: [[1]] },
  };
  const state = { logId: "t/0", nextOffset: 10, damage: [] };
  const opened: string[] = [];
  const compaction = new Compaction({
    world: new ProcessWorld(time, new Stream(1)),
    settings: { cleanerBackoffMs: 1_000 },
    sessions: { catchUp: async () => ({ ok: true }) },
    defaults: { compare: async () => undefined, allows: () => true },
    topics: { all: () => [topic] },
    journal: { replicas: () => [state], cleaner: { due } },
    host: {
      clock: { fault: null, unconfirmedMs: 0, now: () => 0 },
      levels: { writes: () => true },
    },
    logs: { bounds: () => ({ highWatermark: 9 }), host: (id: string) => void opened.push(id) },
  } as unknown as CompactionParts);
  compaction.start();
  return { time, compaction, opened };
}

test("a round opens no partition after the stop, when the host may be closed", () => {
  const due = Promise.withResolvers<number>();
  const { time, compaction, opened } = startRounds(() => due.promise);
  time.run(1_500);
  compaction.stop();
  due.resolve(5);
  time.run(1_000);
  expect(opened).toEqual([]);
});

test("a partition that keeps failing is tried less and less often, and in each round once it works", () => {
  let [fails, looks] = [true, 0];
  const { time, compaction } = startRounds(async () => {
    if (fails) throw new Fault("storage_damaged", "A bit has flipped");
    looks += 1;
    return null;
  });
  time.run(200_500);
  expect(compaction.failures).toBe(8);
  fails = false;
  time.run(100_000);
  expect(looks).toBe(45);
});
