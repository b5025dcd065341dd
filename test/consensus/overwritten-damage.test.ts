// Replicas that have stepped aside for damaged entries, which a leader has overwritten since.

import { expect, setDefaultTimeout, test } from "bun:test";

import { record, TestCluster } from "./cluster.ts";

setDefaultTimeout(60_000);

test("one of them leads when the leader is gone before it has replaced them", async () => {
  const cluster = await TestCluster.of(3);
  const { world, network } = cluster;
  const write = async (word: string): Promise<void> => {
    const node = await cluster.leader();
    const { replica } = cluster.on(node.nodeId);
    const draft = record(node, replica, word);
    expect(replica.propose(draft, replica.role.term).ok).toBe(true);
    draft.batch!.release();
    await world.run(50);
  };
  cluster.group("g");
  void cluster.on(1).replica.lead();
  for (const word of ["a", "b"]) {
    const node = await cluster.leader();
    network.isolate(node.nodeId);
    await write("never committed");
    node.crash();
    node.store.flip(node.store.entries().at(-1)!);
    network.heal();
    cluster.wake();
    await write(word);
    await node.start();
    expect(cluster.on(node.nodeId).replica.damaged).toBe(true);
    await cluster.eventually("the cut", () => node.host.stored("g")!.damage.length === 0);
    await world.run(1_000);
  }
  (await cluster.leader()).crash();
  await world.run(30_000);
  await write("c");
  await cluster.heard(["a", "b", "c"], [await cluster.leader()]);
});
