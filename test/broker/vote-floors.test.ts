// Where the other replicas cannot make up for what a restored one has forgotten, the partition waits for `cluster recover`.

import { expect, test } from "bun:test";

import { decodeConfiguration } from "../../src/consensus/configuration.ts";
import type { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import type { Replica } from "../../src/consensus/replica.ts";
import { refuse } from "../../src/errors.ts";
import type { BrokerCluster, BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { move } from "./lost-vote-sweep.ts";
import { backUp, written } from "./written-partition.ts";

/** Of three voters only `holder` has "b". `loser` is restored, `lagging` knows of two voters; both are down. */
async function lostAfterPromotion() {
  const whole = await written([5, 3]);
  const { cluster, logId, write } = whole;
  const [, , lagging, holder, loser] = cluster.nodes;
  const restoreEmpty = backUp(holder);
  const leader = loser.host.replica(logId)!;
  loser.diskMs.append = 100;
  const { lastIndex } = leader;
  await move(cluster, 1, [5, 3, 4]);
  await cluster.eventually("the promotion", () => leader.lastIndex === lastIndex + 2);
  // It acknowledges that, but does not hear of the commit.
  await cluster.world.run(50);
  lagging.crash();
  await write("a");
  const [restoreHolder, restoreLoser] = [holder, loser].map(backUp);
  await write("b");
  restoreLoser();
  return { ...whole, lagging, holder, loser, restoreEmpty, restoreHolder };
}

test("a restored voter does not campaign below its floor", async () => {
  const { cluster, logId, lagging, holder, loser, write, start } = await lostAfterPromotion();
  cluster.network.isolate(3, [4]);
  await start(lagging, loser);
  loser.crash();
  await cluster.until(loser.start());
  const stored = [...loser.journal.replicas()].find((one) => one.logId === logId)!;
  await cluster.eventually("the floor", () => stored.voteFloor);
  holder.crash();
  const refused = await cluster.until(cluster.append(5, "t", ["x"], { timeoutMs: 8_000 }));
  expect(refused).toMatchObject({ ok: false });
  cluster.network.heal();
  await start(holder);
  await write("c");
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "a", "b", "c"]);
});

test.each(["is restored too", "has no copy", "is removed"])(
  "a restored voter elects none that lagged when the other holder %s",
  async (fate) => {
    const { cluster, lagging, holder, loser, restoreEmpty, restoreHolder, start, expectRecovery } =
      await lostAfterPromotion();
    (fate === "has no copy" ? restoreEmpty : restoreHolder)();
    await start(lagging, loser);
    if (fate === "is removed")
      must(await cluster.until(cluster.broker(1).cluster.removeNode(4, { force: true })));
    else await start(holder);
    loser.crash();
    await start(loser);
    await expectRecovery(["a", "a"]);
  },
);

test("a copy from a time of two voters does not vouch for another restored one", async () => {
  const { cluster, write, moveTo, start, expectRecovery } = await written([4, 5]);
  const [, , lagging, holder, loser] = cluster.nodes;
  const restoreHolder = backUp(holder);
  await moveTo([4, 5, 3]);
  await cluster.world.run(1_000);
  const restoreLoser = backUp(loser);
  lagging.crash();
  await write("b");
  restoreHolder();
  restoreLoser();
  await start(lagging, loser, holder);
  loser.crash();
  await start(loser);
  await expectRecovery(["a"]);
});

test("a learner that is ahead of all voters does not stop the recovery", async () => {
  const { cluster, logId, write, moveTo, start, expectRecovery } = await written([5, 4, 2]);
  const [, , learner, other, loser] = cluster.nodes;
  const restore = backUp(loser);
  await moveTo([5, 4]);
  const leader = loser.host.replica(logId)!;
  await move(cluster, 1, [5, 4, 3]);
  await cluster.eventually("the learner", () => leader.members.learners.length === 1);
  leader.changeMembers = () => Promise.resolve(refuse("request_timed_out", "a test says so"));
  await write("b");
  other.crash();
  await cluster.until(cluster.append(5, "t", ["tail"], { timeoutMs: 500 }));
  expect(learner.host.replica(logId)!.lastIndex).toBe(leader.lastIndex);
  restore();
  await start(other, loser);
  await expectRecovery(["a", "b", "tail"]);
});

test("a copy from the change that made it the only voter does not go on", async () => {
  const { cluster, logId, write, start, expectRecovery } = await written([5, 4, 3]);
  const loser = cluster.node(5);
  const leader = loser.host.replica(logId)!;
  leader.confirmMembers = () => Promise.resolve(refuse("request_timed_out", "a test says so"));
  for (const nodeId of [3, 4]) cluster.node(nodeId).diskMs.append = 50;
  const { lastIndex } = leader;
  await move(cluster, 1, [5]);
  const stored = loser.journal.state(leader.number);
  await cluster.eventually("both entries", () => stored.lastIndex === lastIndex + 2);
  const restore = backUp(loser);
  await cluster.world.run(1_000);
  await write("b");
  restore();
  await start(loser);
  await expectRecovery(["a"]);
});

test.each(["voter", "learner"])(
  "a restored %s does not lead in its past as sole voter",
  async (as) => {
    const { cluster, logId, write, moveTo, start } = await written(
      as === "voter" ? [5, 4, 3] : [4],
    );
    const [, , , holder, loser] = cluster.nodes;
    holder.diskMs.append = 100;
    await move(cluster, 1, [5, 4, 3]);
    await cluster.eventually("its records", () => (loser.host.stored(logId)?.lastIndex ?? 0) > 0);
    const restore = backUp(loser);
    holder.diskMs.append = 1;
    await moveTo([5]);
    const alone = loser.host.replica(logId)!.lastIndex;
    for (let n = 0; n < 8; n += 1) await write("b".repeat(600_000));
    await moveTo([5, 4]);
    await write("c");
    restore();
    loser.diskMs.append = 50;
    await cluster.until(loser.start());
    await cluster.eventually(
      "its time alone",
      () => (loser.host.replica(logId)?.commitIndex ?? 0) > alone,
    );
    holder.crash();
    const refused = await cluster.until(cluster.append(5, "t", ["x"], { timeoutMs: 8_000 }));
    expect(refused).toMatchObject({ ok: false });
    await start(holder);
    await write("d");
    expect((await cluster.until(cluster.read(1, "t"))).slice(9)).toEqual(["c", "d"]);
  },
);

/** Node 5 leads. `nodeId` is down: it has acknowledged its removal, but not heard of the commit. Nor has the metadata. */
async function removeUntold(
  { cluster, logId }: { readonly cluster: BrokerCluster; readonly logId: string },
  nodeId: number,
): Promise<() => void> {
  const leader = cluster.node(5).host.replica(logId)!;
  leader.confirmMembers = () => Promise.resolve(refuse("request_timed_out", "a test says so"));
  const staying = leader.members.voters.map((one) => one.nodeId).filter((id) => id !== nodeId);
  for (const id of staying) cluster.node(id).diskMs.append = id === 5 ? 100 : 200;
  const { lastIndex } = leader;
  await move(cluster, 1, staying.toReversed());
  await cluster.eventually("the removal", () => leader.lastIndex > lastIndex);
  await cluster.world.run(50);
  cluster.node(nodeId).crash();
  const stored = cluster.node(5).journal.state(leader.number);
  await cluster.eventually("its flush", () => stored.lastIndex > lastIndex);
  for (const id of staying) cluster.node(id).diskMs.append = 1;
  const restore = backUp(cluster.node(5));
  await cluster.world.run(1_000);
  return restore;
}

/** As happens to a reader that has relieved a damaged sole voter. */
function keepAsLearner(leader: Replica, nodeId: number): void {
  const change = leader.changeMembers.bind(leader);
  const learners = leader.members.voters.filter((one) => one.nodeId === nodeId);
  leader.changeMembers = (target) => {
    leader.changeMembers = () => Promise.resolve(refuse("request_timed_out", "a test says so"));
    return change({ ...target, learners });
  };
}

const floorOf = ({ host }: BrokerNode, logId: string) => host.stored(logId)!.voteFloor;

test.each([
  ["as one of two", [5, 4]],
  ["without the replica", [4]],
])("a copy %s elects no third that has missed its removal", async (_, first) => {
  const whole = await written(first);
  const { cluster, logId, write, moveTo, start } = whole;
  const restore = backUp(cluster.node(5));
  await moveTo([5, 4, 3]);
  await cluster.until(cluster.leading(logId)!.host.replica(logId)!.transferLeadership(5));
  await cluster.world.run(1_000);
  await removeUntold(whole, 3);
  await write("b");
  restore();
  cluster.network.isolate(3, [4]);
  await start(cluster.node(3));
  await cluster.until(cluster.node(5).start());
  const { ok } = await cluster.until(cluster.append(3, "t", ["x"], { timeoutMs: 8_000 }));
  cluster.network.heal();
  await cluster.world.run(8_000);
  await write("c");
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b", ...(ok ? ["x"] : []), "c"]);
});

test("a recovery does not count on a marked one of two voters that was to leave", async () => {
  const { cluster, logId, write, start, expectRecovery } = await written([5, 4]);
  const [, , , other, loser] = cluster.nodes;
  const restore = backUp(loser);
  await write("b");
  await cluster.until(other.loseVote(logId));
  restore();
  await cluster.world.run(3_000);
  await move(cluster, 1, [4, 3]);
  await start(loser);
  await expectRecovery(["a", "b"]);
});

test.each(["removed", "demoted"])("one of two elects no %s voter after a restart", async (fate) => {
  const whole = await written([5, 4, 3]);
  const { cluster, logId, write, start } = whole;
  const [, , former, holder, loser] = cluster.nodes;
  if (fate === "demoted") keepAsLearner(loser.host.replica(logId)!, 3);
  const restore = await removeUntold(whole, 3);
  await write("b");
  restore();
  cluster.network.isolate(3, [4]);
  await start(former);
  await cluster.until(loser.start());
  await cluster.eventually("the floor", () => floorOf(loser, logId));
  holder.crash();
  await cluster.world.run(5_000);
  loser.crash();
  await start(loser);
  await cluster.until(cluster.append(3, "t", ["x"], { timeoutMs: 8_000 }));
  cluster.network.heal();
  await start(holder);
  await write("c");
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b", "c"]);
});

test("a voter that may have been removed does not vouch for the one that it left alone", async () => {
  const whole = await written([5, 4, 3]);
  const { cluster, write, moveTo, start, expectRecovery } = whole;
  const [, , , former, loser] = cluster.nodes;
  const restore = backUp(loser);
  await moveTo([5, 4]);
  await cluster.world.run(1_000);
  await removeUntold(whole, 4);
  await write("b");
  restore();
  await cluster.world.run(3_000);
  await move(cluster, 1, [5, 2]);
  await start(former, loser);
  await expectRecovery(["a"]);
});

test("a partition is recovered when the only replica that reaches a floor is removed", async () => {
  const { cluster, logId, lagging, holder, loser, start, expectRecovery } =
    await lostAfterPromotion();
  cluster.network.isolate(3, [4]);
  await start(lagging, loser);
  loser.crash();
  await cluster.until(loser.start());
  await cluster.eventually("the floor", () => floorOf(loser, logId));
  holder.crash();
  await cluster.world.run(8_000);
  must(await cluster.until(cluster.broker(1).cluster.removeNode(4, { force: true })));
  await expectRecovery(["a", "a"]);
});

test("a partition that goes on with a floor is not recovered during the quarantine", async () => {
  const { cluster, logId, write, moveTo, start } = await written([5, 4, 3]);
  const [{ broker }, , away, holder, loser] = cluster.nodes;
  const restore = backUp(loser);
  await moveTo([5, 4]);
  // Its other replica is away, so the quarantine lasts.
  must(await cluster.until(broker.topics.create({ name: "beside", replicas: [[5]] })));
  await cluster.until(broker.cluster.reassign([{ topic: "beside", partition: 0, nodes: [5, 3] }]));
  await write("b");
  holder.host.replica(logId)!.changeMembers = () =>
    Promise.resolve(refuse("request_timed_out", "a test says so"));
  away.crash();
  restore();
  await start(loser);
  await write("c");
  expect(floorOf(loser, logId)).not.toBeNull();
  expect(broker.controller.state.nodes.get(5)!.quarantined).toBe(true);
  const outcome = await cluster.until(broker.cluster.recover(broker.controller.state.clusterId!));
  expect(outcome).toMatchObject({ ok: false, code: "policy_violation" });
});

test("no floor is granted between a recovery's survey and its order", async () => {
  const { cluster, logId, write, moveTo, start } = await written([5, 4, 2]);
  const [{ broker }, , learner, , loser] = cluster.nodes;
  const restore = backUp(loser);
  await moveTo([5, 4]);
  const leader = loser.host.replica(logId)!;
  await move(cluster, 1, [5, 4, 3]);
  await cluster.eventually("the learner", () => leader.members.learners.length === 1);
  leader.changeMembers = () => Promise.resolve(refuse("request_timed_out", "a test says so"));
  await write("b");
  restore();
  cluster.network.isolate(5, [3]);
  await start(loser);
  must(await cluster.until(broker.cluster.recover(broker.controller.state.clusterId!)));
  expect(learner.order).not.toBeNull();
  cluster.network.heal();
  await cluster.eventually("a floor", () => floorOf(loser, logId), 5_000).catch(() => null);
  learner.crash();
  const { ok } = await cluster.until(cluster.append(4, "t", ["x"], { timeoutMs: 8_000 }));
  await start(learner);
  await write("c");
  const read = await cluster.until(cluster.read(3, "t"));
  expect({ ok, read }).toEqual({ ok: false, read: ["a", "b", "c"] });
});

test.each([{ to: [5, 4, 3] }, { to: [5, 4] }])(
  "nothing is committed alone behind a promotion: %j",
  async ({ to }) => {
    const { cluster, logId, moveTo, start, write } = await written([5, 2, 1]);
    const loser = cluster.node(5);
    const restore = backUp(loser);
    await moveTo([5]);
    const leader = loser.host.replica(logId)!;
    const change = leader.changeMembers.bind(leader);
    const promoted = Promise.withResolvers<void>();
    leader.changeMembers = (target, ...rest) => {
      if (target.voters.length === 1) return change(target, ...rest);
      const last = leader.lastIndex + 1;
      // They hear of the promotion and of its commit, but of no later entry.
      for (const nodeId of to.slice(1)) {
        const replica = cluster.node(nodeId).host.replica(logId) as HostedReplica;
        const receive = replica.receive.bind(replica);
        replica.receive = (message) => {
          if (message.term !== term) return receive(message);
          receive({ ...message, entries: message.entries.filter(({ index }) => index <= last) });
        };
      }
      promoted.resolve();
      return change(target, ...rest);
    };
    const { term } = leader.role;
    await move(cluster, 1, to);
    const behind = promoted.promise.then(() => cluster.append(5, "t", ["b"], { timeoutMs: 500 }));
    const { ok } = await cluster.until(behind);
    await cluster.world.run(500);
    restore();
    await start(loser);
    await write("c");
    const read = await cluster.until(cluster.read(1, "t"));
    expect({ ok, read }).toEqual({ ok: false, read: ["a", "c"] });
  },
);

test("a node starts that has lost a committed change which left it one of two voters", async () => {
  const { cluster, logId, start, expectRecovery } = await written([5, 3, 4]);
  const node = cluster.node(5);
  const leader = node.host.replica(logId)!;
  // That would append an entry behind the change.
  leader.confirmMembers = () => Promise.resolve(refuse("request_timed_out", "a test says so"));
  await move(cluster, 1, [5, 3]);
  await cluster.world.run(3_000);
  const { number, lastIndex } = leader;
  node.crash();
  node.store.loseFlush({ log: number, index: lastIndex });
  await start(node);
  await expectRecovery(["a"]);
});

type Written = Awaited<ReturnType<typeof written>>;

/** Node 5 loses a flush of another log, which marks its replicas. "t" gets "a" twice more. */
async function loseWrite({ cluster, start, write }: Written): Promise<void> {
  const node = cluster.node(5);
  const { topics } = node.broker;
  must(await cluster.until(topics.create({ name: "beside", replicas: [[5]] })));
  must(await cluster.until(cluster.append(5, "beside", ["x"])));
  const { number, lastIndex } = node.host.replica(`${topics.named("beside")!.topicId}/0`)!;
  await write("a");
  node.crash();
  node.store.loseFlush({ log: number, index: lastIndex });
  await start(node);
  await write("a");
}

/** Node 5 leaves while 3 joins it and 4. Then 2 takes the place of 3, "b" is written, and 4 dies. */
async function missTwoMoves({ cluster, logId, moveTo, write }: Written, leave: () => void) {
  const leader = cluster.node(4).host.replica(logId)!;
  const { lastIndex } = leader;
  cluster.node(4).diskMs.append = 100;
  await move(cluster, 1, [4, 5, 3]);
  await cluster.eventually("the promotion", () => leader.lastIndex === lastIndex + 2);
  await cluster.world.run(50);
  leave();
  cluster.node(4).diskMs.append = 1;
  await cluster.world.run(3_000);
  await moveTo([4, 5, 2]);
  await write("b");
  cluster.node(4).crash();
}

test("one of two voters with a lost vote elects a voter that has come since", async () => {
  const whole = await written([4, 5]);
  const { cluster, write } = whole;
  await loseWrite(whole);
  await missTwoMoves(whole, () => cluster.network.isolate(5, [1, 2, 3, 4]));
  cluster.network.heal();
  await cluster.world.run(8_000);
  await write("c");
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "a", "a", "b", "c"]);
});

test("a voter that has missed two moves waits for the leader's node: it may be an older copy", async () => {
  const whole = await written([4, 5]);
  const { cluster, write, start } = whole;
  const [first, lagging, third, holder, loser] = cluster.nodes;
  let restore!: () => void;
  await missTwoMoves(whole, () => (restore = backUp(loser)));
  await start(holder);
  lagging.crash();
  await write("c");
  restore();
  // Nobody remembers its disk, which is as after a crash at the time of the copy.
  for (const node of cluster.living) node.crash();
  await cluster.until(Promise.all([first, lagging, third].map((node) => node.start())));
  await start(loser);
  const refused = await cluster.until(cluster.append(1, "t", ["x"], { timeoutMs: 8_000 }));
  await start(holder);
  await write("d");
  expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b", "c", "d"]);
  expect(refused).toMatchObject({ ok: false });
});

test("a recovery does not count on a voter that is kept closed for having missed two moves", async () => {
  const whole = await written([4, 5]);
  const { cluster, start, expectRecovery } = whole;
  await missTwoMoves(whole, () => cluster.node(5).crash());
  await start(cluster.node(5));
  must(await cluster.until(cluster.broker(1).cluster.removeNode(4, { force: true })));
  await cluster.world.run(8_000);
  await expectRecovery(["a", "b"]);
});

test("nor on one that an old mark silences while it becomes the sole voter", async () => {
  const whole = await written([5, 4]);
  const { cluster, logId, moveTo, write, start, expectRecovery } = whole;
  await loseWrite(whole);
  await moveTo([5, 4, 3]);
  await write("b");
  await cluster.world.run(5_000);
  const node = cluster.node(5);
  node.diskMs.append = 30;
  const [own, other] = [5, 4].map((id) => cluster.node(id).host.replica(logId)!);
  const stored = node.journal.state(own.number);
  // The entry that ends the joint step never reaches its disk.
  const [enqueue, jointAt] = [node.journal.enqueue.bind(node.journal), own.lastIndex + 1];
  node.journal.enqueue = (write) =>
    write.replica === own.number && write.entries?.some(({ index }) => index > jointAt) === true
      ? new Promise(() => undefined)
      : enqueue(write);
  await move(cluster, 1, [5]);
  await cluster.eventually("the joint step", () => own.members.joint);
  await cluster.eventually("its entries", () => other.lastIndex === own.lastIndex);
  await cluster.eventually(
    "its flush",
    () => decodeConfiguration(stored.configuration!).state.votersOutgoing.length > 0,
  );
  node.crash();
  await start(node);
  await expectRecovery(["a", "a", "a", "b"]);
});

test("a restored one of two voters does not elect the other while a learner may be the third", async () => {
  const { cluster, logId, write, start, expectRecovery } = await written([5, 4]);
  const node = cluster.node(5);
  const restore = backUp(node);
  await write("a");
  const leader = node.host.replica(logId)!;
  const { lastIndex } = leader;
  node.diskMs.append = 100;
  await move(cluster, 1, [5, 4, 3]);
  await cluster.eventually("the promotion", () => leader.lastIndex === lastIndex + 2);
  await cluster.world.run(20);
  cluster.network.isolate(5, [4]);
  const appended = cluster.append(5, "t", ["b"]);
  await cluster.world.run(20);
  cluster.network.isolate(5, [3, 4]);
  must(await cluster.until(appended));
  restore();
  cluster.network.heal();
  await cluster.world.run(3_000);
  await start(node);
  await expectRecovery(["a", "a", "b"]);
});

test.each([
  { last: 5, isLate: false, kept: ["a"] },
  { last: 5, isLate: true, kept: ["a"] },
  { last: 3, isLate: false, kept: [] },
])("a restored replica that has left is set aside if it is the last: %j", async (row) => {
  const { cluster, moveTo, start } = await written([5]);
  const node = cluster.node(5);
  const restore = backUp(node);
  await moveTo([4]);
  await cluster.world.run(1_000);
  await moveTo([row.last]);
  await cluster.world.run(1_000);
  restore();
  if (row.isLate) cluster.network.isolate(5, [1, 2, 3, 4]);
  await start(node);
  cluster.network.heal();
  await cluster.world.run(8_000);
  expect(node.setAside).toEqual([...row.kept]);
});

test("a restored sole voter does not go on without what a former voter still has", async () => {
  const { cluster, logId, write, moveTo, start, expectRecovery } = await written([5]);
  const node = cluster.node(5);
  const restore = backUp(node);
  await moveTo([5, 4]);
  await write("b");
  node.host.replica(logId)!.confirmMembers = () =>
    Promise.resolve(refuse("request_timed_out", "a test says so"));
  await move(cluster, 1, [5]);
  await cluster.world.run(2_000);
  restore();
  await start(node);
  await expectRecovery(["a", "b"]);
});
