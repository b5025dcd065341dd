// The longest copy has lost an entry that a shorter one has: `cluster recover` does not destroy it.

import { expect, spyOn, test } from "bun:test";

import { lostOffsets } from "../../src/cluster/holes.ts";
import { rowKinds } from "../../src/journal/control-rows.ts";
import { must } from "./harness.ts";
import { deposed, suffer } from "./lost-cut-sweep.ts";
import { recover } from "./restore-sweep.ts";
import { written } from "./written-partition.ts";

/** Nodes 4 and 5 have "a", "b" and "c". Node 5 alone has "tail", has lost "b", and is down. */
async function withHole(nodes: readonly number[]) {
  const whole = await written(nodes);
  const { cluster, logId, write } = whole;
  const node = cluster.node(5);
  await write("b");
  const { number, lastIndex } = node.host.replica(logId)!;
  await write("c");
  cluster.network.isolate(5, nodes.slice(1));
  await cluster.until(cluster.append(5, "t", ["tail"], { timeoutMs: 300 }));
  await cluster.world.run(300);
  for (const nodeId of nodes) cluster.node(nodeId).crash();
  cluster.network.heal();
  node.store.loseFlush({ log: number, index: lastIndex });
  await cluster.until(cluster.node(4).start());
  const read = async () => {
    must(await cluster.until(cluster.append(1, "t", ["d"], { timeoutMs: 30_000 }), 60_000));
    return await cluster.until(cluster.read(1, "t"));
  };
  // For up to 100 ms after its start a node may not answer yet, and a recovery is refused.
  const startUntilAsked = async () => {
    await cluster.until(node.start());
    const end = cluster.world.monotonic() + 200;
    while (!(await cluster.until(cluster.broker(1).cluster.recoveryPlan())).ok)
      expect(cluster.world.monotonic()).toBeLessThan(end);
  };
  return { ...whole, node, read, startUntilAsked };
}

const all = ["a", "b", "c", "tail", "d"];

test("a recovery just after the start of one of two voters loses no record", async () => {
  const { cluster, read, startUntilAsked } = await withHole([5, 4]);
  await startUntilAsked();
  await recover(cluster).catch((error: unknown) => expect(String(error)).toContain("meanwhile"));
  expect(await read()).toEqual(all);
});

test("the hole is filled where the cluster's majority is lost too", async () => {
  const { cluster, node, read } = await withHole([5, 4]);
  await cluster.until(node.start());
  for (const nodeId of [2, 3]) cluster.node(nodeId).crash();
  await cluster.eventually("a leader to be missed", () =>
    cluster.living.every(({ broker }) => !broker.controller.reachesLeader),
  );
  const { broker } = cluster.node(1);
  must(await cluster.until(broker.cluster.recover(broker.controller.state.clusterId!)));
  const survivors = cluster.living;
  for (const one of survivors) one.crash();
  await cluster.until(Promise.all(survivors.map((one) => one.start())));
  expect(await read()).toEqual(all);
});

/** The third voter is removed, and node 5 is silent for its lost write. */
async function withoutThird() {
  const whole = await withHole([5, 4, 3]);
  const { cluster, node, start } = whole;
  await start(node);
  must(await cluster.until(cluster.broker(1).cluster.removeNode(3, { force: true }), 60_000));
  await cluster.world.run(1_000);
  return whole;
}

test("and where the partition's is, also by two commands at once", async () => {
  const { cluster, node, read } = await withoutThird();
  const { broker } = node;
  const rival = broker.cluster.recover(broker.controller.state.clusterId!);
  await recover(cluster).catch(() => undefined);
  await cluster.until(rival);
  expect(cluster.node(4).setAside).toEqual([]);
  if (node.order === null) await recover(cluster);
  node.crash();
  await cluster.until(node.start());
  expect(await read()).toEqual(all);
});

test("a replica that has stepped aside for its hole is recovered all the same", async () => {
  const { cluster, node, logId, read, startUntilAsked } = await withHole([5, 4]);
  await startUntilAsked();
  await cluster.eventually("its damage", () => node.host.replica(logId)?.damaged);
  await recover(cluster);
  expect(await read()).toEqual(all);
});

test("nothing is recovered while the entries do not get through", async () => {
  const { cluster, read } = await withoutThird();
  cluster.network.cut(4, 5);
  expect(await recover(cluster).catch(() => "refused")).toBe("refused");
  cluster.network.heal();
  await cluster.world.run(5_000);
  await recover(cluster);
  expect(await read()).toEqual(all);
});

test.each(["is not committed", "no copy has"])(
  "a hole that %s keeps no other open",
  async (how) => {
    const { cluster, logId, write, start } = await written([5, 4, 3]);
    const node = cluster.node(5);
    const replica = node.host.replica(logId)!;
    await write("x");
    const lacked = how === "no copy has" ? [replica.lastIndex] : [];
    await write("y");
    await write("b");
    const lost = [...lacked, replica.lastIndex];
    await write("c");
    cluster.network.isolate(5, [4, 3]);
    for (const value of ["unanswered", "tail", "tail"]) {
      await cluster.until(cluster.append(5, "t", [value], { timeoutMs: 100 }));
      if (value === "unanswered" && how === "is not committed") lost.push(replica.lastIndex);
    }
    for (const nodeId of [5, 4, 3]) cluster.node(nodeId).crash();
    cluster.network.heal();
    for (const index of lost) node.store.loseFlush({ log: replica.number, index });
    await cluster.until(cluster.node(4).start());
    const { copies } = cluster.node(4).journal;
    const readRange = copies.readRange.bind(copies);
    copies.readRange = async (of, range) =>
      lacked.some((index) => index === range.index) ? [] : await readRange(of, range);
    await start(node);
    must(await cluster.until(cluster.broker(1).cluster.removeNode(3, { force: true }), 60_000));
    await cluster.world.run(1_000);
    await recover(cluster);
    await cluster.world.run(8_000);
    expect(await cluster.until(cluster.read(1, "t"))).toContain("b");
  },
);

test("what cannot be filled in is set aside, or else nothing is recovered", async () => {
  const { cluster, node } = await withoutThird();
  const { setAside } = cluster.node(4);
  spyOn(node.journal.copies, "isMendable").mockReturnValue(false);
  const full = spyOn(setAside, "push").mockImplementation(() => {
    throw new Error("ENOSPC");
  });
  expect(await recover(cluster).catch(() => "refused")).toBe("refused");
  expect(node.order).toBeNull();
  full.mockRestore();
  const [{ best }] = (await recover(cluster)).partitions;
  expect([...setAside]).toEqual(["b"]);
  expect(lostOffsets(best!.holes!)).toEqual([{ offset: 1, endOffset: 2 }]);
});

test("a hole is filled as far as the other copy reaches, and the rest is named", async () => {
  const { cluster, logId, write, start } = await written([5, 4, 3]);
  const node = cluster.node(5);
  const replica = node.host.replica(logId)!;
  const lost: number[] = [];
  for (const value of ["b", "c", "x", "y"]) {
    if (value === "x") cluster.node(4).crash();
    await write(value);
    lost.push(replica.lastIndex);
  }
  for (const value of ["d", "e"]) await write(value);
  for (const nodeId of [5, 3]) cluster.node(nodeId).crash();
  for (const index of lost) node.store.loseFlush({ log: replica.number, index });
  await cluster.until(cluster.node(4).start());
  await start(node);
  must(await cluster.until(cluster.broker(1).cluster.removeNode(3, { force: true }), 60_000));
  await cluster.world.run(1_000);
  const [{ best }] = (await recover(cluster)).partitions;
  expect(lostOffsets(best!.holes!)).toEqual([{ offset: 3, endOffset: 5 }]);
  await cluster.world.run(20_000);
  node.crash();
  await start(node);
  await write("f");
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b", "c", "d", "e", "f"]);
});

test.each([
  ["ends with a record that was never committed", ["unanswered"]],
  ["has gone on under the next leader", ["x"]],
])("a hole with an election in it is filled up to that, by a copy that %s", async (_, rest) => {
  const { cluster, logId, write, start } = await written([4, 5, 3]);
  const [former, node] = [cluster.node(4), cluster.node(5)];
  const replica = node.host.replica(logId)!;
  const first = replica.lastIndex + 1;
  for (const value of ["b", "c"]) await write(value);
  cluster.network.isolate(4, [5, 3]);
  await cluster.until(cluster.append(4, "t", ["unanswered"], { timeoutMs: 100 }));
  former.crash();
  cluster.network.heal();
  await cluster.world.run(5_000);
  await write("x");
  const last = replica.lastIndex;
  if (rest.includes("x")) await start(former);
  former.crash();
  await cluster.world.run(5_000);
  for (const value of ["d", "e"]) await write(value);
  for (const nodeId of [5, 3]) cluster.node(nodeId).crash();
  for (let index = first; index <= last; index += 1)
    node.store.loseFlush({ log: replica.number, index });
  await cluster.until(former.start());
  await start(node);
  must(await cluster.until(cluster.broker(1).cluster.removeNode(3, { force: true }), 60_000));
  await cluster.world.run(1_000);
  const [{ best }] = (await recover(cluster)).partitions;
  expect(lostOffsets(best!.holes!)).toEqual([{ offset: 3, endOffset: 4 }]);
  expect([...former.setAside]).toEqual(rest);
  await cluster.world.run(8_000);
  await write("f");
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b", "c", "d", "e", "f"]);
});

test.each([
  ["starts, and is replaced", [5], [4, 5, 6]],
  ["is recovered without what it gave up there", [1, 1], [4]],
])(
  "a deposed leader that has lost the flush of its cut %s",
  async (_, tail, survivors) => {
    const past = await deposed({ tail, elections: 1, later: ["d", "e"] });
    const cut = past.stores[3]
      .flushes()
      .findIndex(({ heads }) => heads.some(({ kind }) => kind === rowKinds.truncate));
    await suffer(past, { lost: [[4, cut]], survivors });
  },
  60_000,
);
