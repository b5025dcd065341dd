// What the quarantine keeps closed: replicas that a restored folder lacks, and those that only seem to decide alone.

import { expect, spyOn, test } from "bun:test";

import { placeOf } from "../../src/cluster/initial-members.ts";
import { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { refuse } from "../../src/errors.ts";
import { BrokerCluster } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { move } from "./lost-vote-sweep.ts";
import { backUp, written } from "./written-partition.ts";

/** Node 5 lacks its replica. The write that creates it lasts until `finish`. */
async function duringCreation() {
  const whole = await written([4]);
  const { cluster, moveTo, write, start } = whole;
  const node = cluster.node(5);
  const restore = backUp(node);
  await moveTo([4, 5]);
  await write("b");
  restore();
  cluster.network.isolate(5, [4]);
  await start(node);
  const { journal } = node;
  const enqueue = journal.enqueue.bind(journal);
  const [begun, finished] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
  journal.enqueue = (queued) => {
    if (journal.state(queued.replica).logId !== whole.logId) return enqueue(queued);
    journal.enqueue = enqueue;
    begun.resolve();
    return enqueue(queued).then((done) => finished.promise.then(() => done));
  };
  cluster.network.heal();
  await cluster.until(begun.promise);
  return { ...whole, node, finish: finished.resolve };
}

test("a replica goes whose topic is deleted while it is being created", async () => {
  const { cluster, logId, node, finish } = await duringCreation();
  must(await cluster.until(cluster.broker(1).topics.delete("t")));
  await cluster.world.run(500);
  finish();
  await cluster.world.run(8_000);
  expect(node.host.incarnationOf(logId)).toBeNull();
  expect(node.broker.controller.state.deletionsAwaiting(5).size).toBe(0);
});

test("no successor overtakes a replica that is being created", async () => {
  const { cluster, logId, node, write, finish } = await duringCreation();
  const { controller } = cluster.node(1).broker;
  const [, replica] = controller.state.topic("t")!.assignments[0];
  const command = { kind: "replaceReplica", ...placeOf(logId)!, replica } as const;
  must(await cluster.until(controller.submit(command)));
  await cluster.eventually("the successor", () => node.broker.controller.state.unsettled > 0);
  await cluster.until(cluster.append(5, "t", ["x"], { timeoutMs: 500 }));
  finish();
  await cluster.eventually("the replacement", () => controller.state.unsettled === 0);
  await write("c");
});

test("a crash between a replica's creation and its mark does not end the doubt", async () => {
  const cluster = await BrokerCluster.of(5);
  const [{ broker }, , lagging, holder, loser] = cluster.nodes;
  const restore = backUp(loser);
  must(await cluster.until(broker.topics.create({ name: "t", replicas: [[4, 5]] })));
  const logId = `${broker.topics.named("t")!.topicId}/0`;
  must(await cluster.until(cluster.append(1, "t", ["a"])));
  await move(cluster, 1, [4, 5, 3]);
  await cluster.world.run(4_000);
  lagging.crash();
  must(await cluster.until(cluster.append(1, "t", ["b"])));
  restore();
  // Nobody remembers its disk.
  for (const node of cluster.living) node.crash();
  cluster.network.isolate(3, [4]);
  await cluster.until(Promise.all(cluster.nodes.slice(0, 4).map((node) => node.start())));
  await cluster.world.run(3_000);
  await cluster.until(loser.start());
  await cluster.eventually("the creation", () => loser.host.stored(logId));
  loser.crash();
  holder.crash();
  await cluster.until(loser.start());
  await cluster.until(cluster.append(3, "t", ["x"], { timeoutMs: 8_000 }));
  cluster.network.heal();
  await cluster.until(holder.start());
  await cluster.world.run(10_000);
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b"]);
});

test("a restored sole voter gives up no learner that may have its vote by now", async () => {
  const { cluster, logId, start, expectRecovery } = await written([5]);
  const node = cluster.node(5);
  const restore = backUp(node);
  const leader = node.host.replica(logId)!;
  const { lastIndex } = leader;
  node.diskMs.append = 100;
  await move(cluster, 1, [5, 4]);
  await cluster.eventually("the promotion", () => leader.lastIndex === lastIndex + 2);
  const appended = cluster.append(5, "t", ["b"]);
  await cluster.world.run(30);
  cluster.network.isolate(5, [4]);
  must(await cluster.until(appended));
  await cluster.world.run(500);
  restore();
  cluster.network.heal();
  node.diskMs.append = 1;
  await start(node);
  node.crash();
  await start(node);
  await expectRecovery(["a", "b"]);
});

test("a copy from before it became the only voter elects none of its former voters", async () => {
  const { cluster, logId, write, start, moveTo, expectRecovery } = await written([5, 4]);
  const [, , , lagging, loser] = cluster.nodes;
  const restore = backUp(loser);
  await moveTo([5, 4, 3]);
  await cluster.world.run(500);
  lagging.crash();
  await write("b");
  loser.host.replica(logId)!.confirmMembers = () =>
    Promise.resolve(refuse("request_timed_out", "a test says so"));
  await move(cluster, 1, [5]);
  await cluster.world.run(5_000);
  restore();
  await start(lagging, loser);
  await expectRecovery(["a", "b"]);
});

/** No replica of the log gets an entry behind that index; or only that on `nodeId` gets none. */
function sendUpTo(logId: string, lastIndex: number, nodeId?: number) {
  // oxlint-disable-next-line typescript/unbound-method -- it is called with its replica
  const { receive } = HostedReplica.prototype;
  const spy = spyOn(HostedReplica.prototype, "receive");
  return spy.mockImplementation(function (this: HostedReplica, message) {
    const isMeant = this.logId === logId && [undefined, this.identity.nodeId].includes(nodeId);
    const isSent = ({ index }: { index: number }) => !isMeant || index <= lastIndex;
    receive.call(this, { ...message, entries: message.entries.filter(isSent) });
  });
}

test("a restored one of two voters is not elected by a third that has come and gone since", async () => {
  const { cluster, logId, write, moveTo, start } = await written([4, 5]);
  const [, , former, , loser] = cluster.nodes;
  const restore = backUp(loser);
  await moveTo([4, 5, 3]);
  await write("b");
  const { lastIndex } = loser.host.replica(logId)!;
  former.crash();
  await moveTo([4, 5]);
  await write("c");
  restore();
  // As in a log of many pages, it learns of the promotion before the removal.
  using paged = sendUpTo(logId, lastIndex);
  await cluster.until(loser.start());
  await cluster.eventually("that page", () => loser.host.replica(logId)?.commitIndex === lastIndex);
  for (const nodeId of [3, 5]) cluster.network.isolate(nodeId, [1, 2, 4]);
  paged.mockRestore();
  await start(former);
  const refused = await cluster.until(cluster.append(5, "t", ["x"], { timeoutMs: 8_000 }));
  expect(refused).toMatchObject({ ok: false });
  cluster.network.heal();
  await write("d");
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b", "c", "d"]);
});

test("what lies behind a lost entry is set aside too", async () => {
  const { cluster, logId, write, moveTo, start } = await written([5]);
  const node = cluster.node(5);
  await write("lost");
  const { number, lastIndex } = node.host.replica(logId)!;
  await write("b");
  await write("c");
  node.crash();
  node.store.loseFlush({ log: number, index: lastIndex });
  const restore = backUp(node);
  await start(node);
  for (const nodeId of [4, 5]) {
    await moveTo([nodeId]);
    await cluster.world.run(1_000);
  }
  restore();
  await start(node);
  expect(node.setAside).toEqual(["a", "b", "c"]);
});

test("a copy with former voters is recovered beside a learner that ends where it does", async () => {
  const { cluster, logId, moveTo, start, expectRecovery } = await written([3, 5]);
  const [, , , learner, loser] = cluster.nodes;
  const restore = backUp(loser);
  const { lastIndex } = loser.host.replica(logId)!;
  await moveTo([5]);
  using paged = sendUpTo(logId, lastIndex);
  await move(cluster, 1, [5, 4]);
  await cluster.eventually("that page", () => learner.host.stored(logId)?.lastIndex === lastIndex);
  restore();
  await cluster.world.run(500);
  paged.mockRestore();
  await start(loser);
  await expectRecovery(["a"]);
});

test("a recovered copy goes on beside a learner that was told of later voters", async () => {
  const { cluster, logId, write, moveTo, start, expectRecovery } = await written([5]);
  const [, , lost, learner, loser] = cluster.nodes;
  await moveTo([5, 3]);
  const restore = backUp(loser);
  const lastIndex = loser.host.replica(logId)!.lastIndex - 1;
  for (const value of "lost") await write(value);
  using paged = sendUpTo(logId, lastIndex, 4);
  await move(cluster, 1, [5, 3, 4]);
  await cluster.eventually("that page", () => learner.host.stored(logId)?.lastIndex === lastIndex);
  restore();
  lost.crash();
  await cluster.world.run(5_000);
  paged.mockRestore();
  must(await cluster.until(cluster.broker(1).cluster.removeNode(3, { force: true })));
  await start(loser);
  await expectRecovery(["a"]);
});

test("and beside a survivor whose log is longer, but of an earlier term", async () => {
  const { cluster, write } = await written([5, 4, 3, 2, 1]);
  cluster.network.isolate(5, [1, 2, 3, 4]);
  for (let n = 0; n < 12; n += 1)
    await cluster.until(cluster.append(5, "t", ["tail"], { timeoutMs: 5 }));
  await cluster.world.run(5_000);
  await write("b");
  for (const nodeId of [1, 2, 3]) cluster.node(nodeId).crash();
  cluster.network.heal();
  await cluster.world.run(5_000);
  const { broker } = cluster.node(4);
  must(await cluster.until(broker.cluster.recover(broker.controller.state.clusterId!)));
  const survivors = cluster.living;
  for (const node of survivors) node.crash();
  await cluster.until(Promise.all(survivors.map((node) => node.start())));
  must(await cluster.until(cluster.append(4, "t", ["c"], { timeoutMs: 20_000 })));
  expect(await cluster.until(cluster.read(4, "t"))).toEqual(["a", "b", "c"]);
});

test.each(["on its disk", "in memory alone"])(
  "a restored sole voter replaces a learner that has members of the lost time %s",
  async (where) => {
    const { cluster, logId, write, start } = await written([5]);
    const [{ broker }, , , learner, loser] = cluster.nodes;
    const restore = backUp(loser);
    for (const value of "lost") await write(value);
    using paged = sendUpTo(logId, 1, 4);
    if (where === "in memory alone") {
      const receive = paged.getMockImplementation()!;
      paged.mockImplementation(function (this: HostedReplica, message) {
        const isTold = this === learner.host.replica(logId) && this.members.voters.length > 0;
        if (!isTold) receive.call(this, message);
      });
    }
    await move(cluster, 1, [4]);
    await cluster.world.run(1_000);
    expect(learner.host.replica(logId)!.members.voters).toHaveLength(1);
    restore();
    await cluster.world.run(100);
    paged.mockRestore();
    await start(loser);
    await cluster.eventually("the move", () => broker.controller.state.unsettled === 0);
    await write("b");
    expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b"]);
  },
);

test("and one that has a state of the lost time, beyond its log", async () => {
  const { cluster, logId, write, start } = await written([5]);
  const [{ broker }, , , learner, loser] = cluster.nodes;
  await cluster.until(loser.cutLogs("t"));
  await write("b");
  using paged = sendUpTo(logId, 0, 4);
  const receive = paged.getMockImplementation()!;
  let isHeard = false;
  paged.mockImplementation(function (this: HostedReplica, message) {
    if (isHeard || this !== learner.host.replica(logId)) receive.call(this, message);
  });
  await move(cluster, 1, [4]);
  await cluster.world.run(1_000);
  const restore = backUp(loser);
  const end = loser.host.replica(logId)!.lastIndex;
  for (const value of "long lost") await write(value);
  isHeard = true;
  await cluster.world.run(15_000);
  const { snapshotIndex, incarnation } = learner.host.stored(logId)!;
  expect(snapshotIndex).toBeGreaterThan(end);
  restore();
  await cluster.world.run(100);
  paged.mockRestore();
  await start(loser);
  await cluster.eventually("the move", () => broker.controller.state.unsettled === 0);
  expect(learner.host.incarnationOf(logId)).toBeGreaterThan(incarnation);
  await write("c");
});

test("the replaced learner sets aside what is damaged at the restored voter", async () => {
  const { cluster, logId, write, start } = await written([5]);
  const [, , , learner, loser] = cluster.nodes;
  await write("only");
  const { number, lastIndex } = loser.host.replica(logId)!;
  for (const value of "bc") await write(value);
  using paged = sendUpTo(logId, loser.host.replica(logId)!.lastIndex, 4);
  const restore = backUp(loser);
  for (const value of "lost") await write(value);
  await move(cluster, 1, [4]);
  await cluster.world.run(1_000);
  restore();
  loser.store.loseFlush({ log: number, index: lastIndex });
  await cluster.world.run(100);
  paged.mockRestore();
  await start(loser);
  await cluster.world.run(30_000);
  expect(learner.setAside).toContain("only");
});
