// A leader that lost its leadership and has it again, while its disk was still reading for a follower.

import { expect, test } from "bun:test";

import { TestCluster, command, type TestNode } from "./cluster.ts";

/** Keeps back what the node's disk has read until release(). */
function holdReads({ store: { disk } }: TestNode) {
  const read = disk.read.bind(disk);
  const { promise: released, resolve: release } = Promise.withResolvers<void>();
  const held = { count: 0, release };
  disk.read = async (...range) => {
    held.count += 1;
    const bytes = await read(...range);
    await released;
    return bytes;
  };
  return held;
}

/** Node a has begun to read its own end for c; since then b has led, and written over that end. `between`: when b
 *  leads, and a has not heard of it. */
async function rewrittenUnderRead(between: (held: ReturnType<typeof holdReads>) => void) {
  const cluster = new TestCluster(13);
  cluster.journal.cacheBytesMax = 0;
  await cluster.add(3);
  cluster.group("g");
  cluster.wake();
  const { network, world } = cluster;
  const a = await cluster.leader();
  const b = cluster.node(2);
  expect(a.nodeId).toBe(1);
  await cluster.say(a, ["w0", "w1"]);
  await cluster.heard(["w0", "w1"]);
  network.isolate(3);
  await world.run(7_000); // until the connections broke
  await cluster.say(a, ["x0", "x1", "x2"]);
  await cluster.heard(["w0", "w1", "x0", "x1", "x2"], [a, b]);
  // a alone has u0 and u1; it meets c again, and begins to read for it from a slow disk.
  network.cut(1, 2);
  const held = holdReads(a);
  holdReads(b); // so that it is a who catches c up, later
  const { replica } = cluster.on(1);
  for (const word of ["u0", "u1"]) replica.propose(command(replica, word), replica.role.term);
  await world.run(50);
  network.heal(1, 3);
  await cluster.eventually("a to read for c", () => held.count > 0, 5_000);
  await world.run(20);
  network.cut(1, 3);
  network.heal(2, 3);
  await cluster.eventually("b to lead", () => cluster.on(2).replica.role.leader);
  await cluster.eventually("a to step down", () => !replica.role.leader);
  between(held);
  await world.run(50);
  network.heal(1, 2);
  await cluster.eventually("b to be ready", () => cluster.on(2).replica.ready);
  await cluster.say(b, ["v0", "v1"]);
  const words = ["w0", "w1", "x0", "x1", "x2", "v0", "v1"];
  await cluster.heard(words, [a, b]);
  network.heal(1, 3);
  network.cut(2, 3);
  await world.run(2_000); // until a and c are connected
  return { cluster, held, words };
}

test("a page that came while another led is not sent under the next leadership: every replica says the same", async () => {
  const { cluster, words } = await rewrittenUnderRead((held) => held.release());
  await cluster.world.until(cluster.on(2).replica.transferLeadership(1));
  await cluster.heard(words);
});

test("a read of the former leadership that ends while the next one waits for the same entries brings the new ones", async () => {
  const { cluster, held, words } = await rewrittenUnderRead(() => undefined);
  const { journal } = cluster.node(1);
  let asked = false;
  // No later read overtakes it.
  const later = Promise.withResolvers<void>();
  const read = journal.read.bind(journal);
  journal.read = (request) => {
    asked = true;
    return later.promise.then(() => read(request));
  };
  await cluster.world.until(cluster.on(2).replica.transferLeadership(1));
  await cluster.eventually("a to read for c again", () => asked);
  held.release();
  await cluster.world.run(50);
  later.resolve();
  await cluster.heard(words);
});
