// A replica that the others went on without: all that only it has is set aside, wherever the leader begins to compare.

import { expect, test } from "bun:test";

import { must } from "./harness.ts";
import { backUp, written } from "./written-partition.ts";

test("what lies before the leader's first probe is kept too", async () => {
  const { cluster, logId, write, start } = await written([5, 4, 3]);
  const [, , lagging, restored, holder] = cluster.nodes;
  const lost = Array.from({ length: 12 }, (_, at) => `lost-${at}`);
  const restore = backUp(restored);
  lagging.crash();
  await cluster.world.run(5_000);
  for (const value of lost) await write(value);
  await cluster.until(holder.journal.sync());
  holder.crash();
  restore();
  // Nobody is left to warn it.
  for (const node of cluster.living) node.crash();
  await cluster.until(Promise.all(cluster.nodes.slice(0, 4).map((node) => node.start())));
  await cluster.world.run(20_000);
  for (const value of ["u", "v", "w", "x", "y"]) await write(value);
  // A new leader probes at the end of its log.
  const [from, to] = lagging.host.replica(logId)!.role.leader ? [lagging, 4] : [restored, 3];
  must(await cluster.until(from.host.replica(logId)!.transferLeadership(to)));
  await start(holder);
  await write("z");
  await cluster.world.run(20_000);
  expect([...holder.setAside]).toEqual(lost);
  expect(holder.host.replica(logId)).toMatchObject({ damaged: false, nextOffset: 7 });
}, 30_000);

test.each([
  ["have elected again", 0, "bcdefghi"],
  ["have deleted their first records too", 3, "abcdefghi"],
])(
  "lost records are all set aside where the others %s",
  async (_, deleted, kept) => {
    const { cluster, write, start } = await written([5, 4, 3]);
    const [, , lagging, restored, holder] = cluster.nodes;
    const restore = backUp(restored);
    lagging.crash();
    await cluster.world.run(5_000);
    for (const value of "bcdefghi") await write(value);
    await cluster.until(holder.journal.sync());
    restore();
    // Nobody is left to warn it.
    for (const node of cluster.living) node.crash();
    await cluster.until(Promise.all(cluster.nodes.slice(0, 4).map((node) => node.start())));
    await cluster.world.run(20_000);
    for (const value of "wxyz") await write(value);
    if (deleted > 0)
      must(await cluster.until(lagging.broker.records.deleteRecords("t", 0, deleted)));
    for (const node of [lagging, restored]) node.crash();
    await start(lagging, restored, holder);
    await write("1");
    await cluster.world.run(15_000);
    expect([...holder.setAside].join("")).toBe(kept);
    expect(holder.broker.warnings()).toEqual([]);
  },
  30_000,
);

test("what is left of a trimmed log is set aside though the leader's first page ends before it", async () => {
  const { cluster, write, start } = await written([5, 4, 3]);
  const [, , lagging, restored, holder] = cluster.nodes;
  const restore = backUp(restored);
  lagging.crash();
  await cluster.world.run(5_000);
  for (const value of "bcdefghi") await write(value);
  must(await cluster.until(holder.broker.records.deleteRecords("t", 0, 6)));
  await cluster.until(holder.journal.sync());
  restore();
  // Nobody is left to warn it.
  for (const node of cluster.living) node.crash();
  await cluster.until(Promise.all(cluster.nodes.slice(0, 4).map((node) => node.start())));
  await cluster.world.run(20_000);
  for (let i = 0; i < 12; i++) await write("x".repeat(400_000));
  await start(holder);
  await write("1");
  await cluster.world.run(15_000);
  expect([...holder.setAside].join("")).toBe("ghi");
}, 30_000);
