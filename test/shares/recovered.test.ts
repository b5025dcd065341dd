// A share group whose state has outlived its records.

import { expect, test } from "bun:test";
import { must } from "../broker/harness.ts";
import { recover } from "../broker/restore-sweep.ts";
import { Queue, valuesOf } from "./queue.ts";

const topics = ["lost"];

/** The node is given up, and the partitions that only it had go on empty. */
async function lose(queue: Queue, nodeId: number): Promise<void> {
  const { cluster } = queue;
  cluster.node(nodeId).crash();
  await queue.pass(5_000);
  must(await cluster.until(queue.broker.cluster.removeNode(nodeId, { force: true }), 60_000));
  await queue.pass(10_000);
  await recover(cluster);
}

async function write({ cluster }: Queue, values: readonly string[]): Promise<void> {
  must(await cluster.until(cluster.append(1, "lost", values), 60_000));
}

async function work(queue: Queue): Promise<string[]> {
  const leased = await queue.lease({ topics, waitMs: 20_000 });
  await queue.settle(leased, { type: "ack" });
  return valuesOf(leased);
}

async function restartLeader({ cluster }: Queue): Promise<void> {
  const leader = cluster.leaderOf("lost")!;
  leader.crash();
  await cluster.until(leader.start(), 90_000);
}

/** The group has done three records behind a first recovery, in a later term, and a second one gives their offsets out again. */
async function recoveredTwice(): Promise<Queue> {
  const queue = await Queue.of({ nodes: 5 });
  const { cluster } = queue;
  must(await cluster.until(queue.broker.topics.create({ name: "lost", replicas: [[5]] })));
  await lose(queue, 5);
  await cluster.until(queue.broker.cluster.reassign([{ topic: "lost", partition: 0, nodes: [4] }]));
  await queue.pass(20_000);
  for (const value of ["a", "b", "c"]) {
    await write(queue, [value]);
    await restartLeader(queue);
  }
  expect(await work(queue)).toEqual(["a", "b", "c"]);
  await lose(queue, 4);
  return queue;
}

test("what is written between a recovery and the group's next lease is delivered", async () => {
  const queue = await Queue.of({ nodes: 4 });
  must(await queue.cluster.until(queue.broker.topics.create({ name: "lost", replicas: [[4]] })));
  await write(queue, ["a", "b", "c"]);
  const [a, , c] = await queue.lease({ topics });
  expect(await queue.settle([a, c], { type: "ack" })).toEqual(["ok", "ok"]);
  await lose(queue, 4);
  await write(queue, ["d", "e", "f", "g"]);
  const leased = await queue.lease({ topics, waitMs: 20_000 });
  expect(valuesOf(leased)).toEqual(["d", "e", "f", "g"]);
  await queue.settle(leased, { type: "ack" });
  expect(await queue.progress()).toMatchObject([{ lag: 0 }]);
}, 120_000);

test("a group that is beyond the end behind a second recovery gets the records of all terms, once", async () => {
  const queue = await recoveredTwice();
  await write(queue, ["d"]);
  await restartLeader(queue);
  await write(queue, ["e"]);
  expect(await work(queue)).toEqual(["d", "e"]);
  await restartLeader(queue);
  await write(queue, ["f"]);
  expect(await work(queue)).toEqual(["f"]);
}, 120_000);

test("so does one of a later term, though the log has grown past it", async () => {
  const queue = await recoveredTwice();
  await write(queue, ["d", "e", "f", "g"]);
  expect(await work(queue)).toEqual(["d", "e", "f", "g"]);
}, 120_000);
