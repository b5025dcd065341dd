// A replica that alone has some records, on a disk without room to set them aside.

import { expect, spyOn, test } from "bun:test";

import type { BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { backUp, written } from "./written-partition.ts";

const refuseRoom = ({ setAside }: BrokerNode) =>
  spyOn(setAside, "push").mockImplementation(() => {
    throw new Error("ENOSPC");
  });

const warningsOf = ({ broker }: BrokerNode) => broker.warnings().join("\n");

/** Node 5 alone has "b" and "c": nodes 3 and 4 have gone on with "x". */
async function parted() {
  const whole = await written([5, 4, 3]);
  const { cluster, write, start } = whole;
  const [, , lagging, restored, holder] = cluster.nodes;
  const restore = backUp(restored);
  lagging.crash();
  await cluster.world.run(5_000);
  for (const value of ["b", "c"]) await write(value);
  await cluster.until(holder.journal.sync());
  holder.crash();
  restore();
  // Nobody is left to warn it.
  for (const node of cluster.living) node.crash();
  await cluster.until(Promise.all(cluster.nodes.slice(0, 4).map((node) => node.start())));
  await cluster.world.run(20_000);
  await write("x");
  const full = refuseRoom(holder);
  const { incarnation } = [...restored.host.replica(whole.logId)!.members.voters].find(
    ({ nodeId }) => nodeId === 5,
  )!;
  await start(holder);
  await write("y");
  await cluster.world.run(40_000);
  return { ...whole, holder, full, incarnation };
}

test.each(["runs on", "restarts"])(
  "a replica that the others went on without is replaced only when its records are kept: it %s",
  async (how) => {
    const { cluster, logId, write, start, holder, full, incarnation } = await parted();
    if (how === "restarts") {
      holder.crash();
      await start(holder);
    }
    await write("z");
    expect(holder.host.incarnationOf(logId)).toBe(incarnation);
    expect(warningsOf(holder)).toContain("the first is t-0: ENOSPC");
    must(await cluster.until(holder.broker.topics.create({ name: "u", replicas: [[5]] })));
    must(await cluster.until(cluster.append(5, "u", ["u"])));
    full.mockRestore();
    await cluster.world.run(15_000);
    expect([...holder.setAside]).toEqual(["b", "c"]);
    expect(warningsOf(holder)).toBe("");
    expect(holder.host.replica(logId)).toMatchObject({ damaged: false, nextOffset: 4 });
  },
);

test("it stays when its partition is moved away", async () => {
  const { cluster, logId, moveTo, holder, full, incarnation } = await parted();
  await moveTo([4, 3, 2]);
  await cluster.world.run(20_000);
  expect(holder.host.incarnationOf(logId)).toBe(incarnation);
  full.mockRestore();
  await cluster.eventually("its end", () => holder.host.incarnationOf(logId) === null);
  expect([...holder.setAside]).toEqual(["b", "c"]);
});

test("it goes with its topic", async () => {
  const { cluster, logId, holder, full } = await parted();
  must(await cluster.until(holder.broker.topics.delete("t")));
  expect(holder.host.incarnationOf(logId)).toBeNull();
  full.mockRestore();
  await cluster.world.run(15_000);
  expect([[...holder.setAside], warningsOf(holder)]).toEqual([[], ""]);
});

test("a restored replica whose partition has moved away and back waits for room too", async () => {
  const { cluster, logId, moveTo, start } = await written([5]);
  const node = cluster.node(5);
  const [restore, incarnation] = [backUp(node), node.host.incarnationOf(logId)];
  for (const nodeId of [4, 5]) {
    await moveTo([nodeId]);
    await cluster.world.run(1_000);
  }
  restore();
  const full = refuseRoom(node);
  await start(node);
  const refused = await cluster.until(cluster.append(5, "t", ["x"], { timeoutMs: 5_000 }));
  expect(refused).toMatchObject({ ok: false, code: "storage_full" });
  expect(node.host.incarnationOf(logId)).toBe(incarnation);
  full.mockRestore();
  await cluster.world.run(15_000);
  expect([...node.setAside]).toEqual(["a"]);
  expect(node.host.incarnationOf(logId)).not.toBe(incarnation);
});
