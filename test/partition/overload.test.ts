// How many bytes of appends may wait, for the disk or for a replica to get ready. In virtual time.

import { expect, spyOn, test } from "bun:test";

import { AppendQuota } from "../../src/consensus/append-quota.ts";
import { createPartition } from "../../src/partition/partition.ts";
import { batchOf, slabs } from "./batches.ts";
import { Bench } from "./bench.ts";

test.each(["is ready", "waits for its first flush"])(
  "more than the queue may hold is refused as overloaded by a replica that %s",
  async (state) => {
    const bench = new Bench();
    if (state === "is ready") await bench.append({ values: ["a"] });
    const value = "x".repeat(16 * 1024 * 1024 - 1_000);
    const sent = Array.from({ length: 6 }, () => bench.send({ values: [value] }));
    // No flush has ended yet. While a disk hangs none would, and all that came would be held.
    await bench.world.run(0);
    expect(await Promise.race([sent[5], Promise.resolve("held")])).toMatchObject({
      code: "overloaded",
    });
    const outcomes = await bench.world.until(Promise.all(sent));
    expect(outcomes.map((o) => (o.ok ? "ok" : o.code))).toEqual([
      "ok",
      "ok",
      "ok",
      "ok",
      "overloaded",
      "overloaded",
    ]);
    expect(await bench.append({ values: [value] })).toMatchObject({ ok: true });
  },
);

test("what waits for a replica that never gets ready keeps no other partition from writing", async () => {
  const bench = new Bench();
  const { host, journal, world } = bench;
  const parts = { host, journal, slabs, unready: new AppendQuota(journal) };
  const [stuck, asleep] = ["s/0", "a/0"].map((id) => createPartition({ ...parts, logId: id }));
  spyOn(stuck.replica, "lead").mockReturnValue(new Promise(() => undefined));
  const batch = batchOf({ values: ["x".repeat(1_000_000)] });
  const sent = Array.from({ length: 70 }, () => stuck.append({ batch, acks: "all" }));
  expect(await world.until(sent[69])).toMatchObject({ code: "overloaded" });
  for (const offset of [0, 1]) {
    const outcome = asleep.append({
      batch: batchOf({ values: ["y".repeat(1_000_000)] }),
      acks: "all",
    });
    expect(await world.until(outcome)).toMatchObject({ ok: true, baseOffset: offset });
  }
});

test("what waits is bounded however many replicas never get ready", async () => {
  const { host, journal, world } = new Bench();
  const parts = { host, journal, slabs, unready: new AppendQuota(journal) };
  const batch = batchOf({ values: ["x".repeat(1_000_000)] });
  let held = 0;
  for (let n = 0; n < 500; n += 1) {
    const stuck = createPartition({ ...parts, logId: `s/${n}` });
    spyOn(stuck.replica, "lead").mockReturnValue(new Promise(() => undefined));
    held += 1;
    stuck.submit({ batch, acks: "all" }, () => (held -= 1));
  }
  await world.run(0);
  expect(held).toBe(134);
});
