// The last node that has some acknowledged records never drops them without a copy, and ordinary operation pays nothing for that.

import { describe, expect, setDefaultTimeout, spyOn, test } from "bun:test";

import { isGone, placeOf } from "../../src/cluster/initial-members.ts";
import type { JoinRequest } from "../../src/cluster/membership.ts";
import { Fault } from "../../src/errors.ts";
import { entryKinds } from "../../src/journal/journal.ts";
import { thisProgram } from "../../src/levels.ts";
import { askMembers, joinPatienceMs } from "../../src/node/joining.ts";
import type { BrokerCluster, BrokerNode } from "./broker-cluster.ts";
import { must } from "./harness.ts";
import { move } from "./lost-vote-sweep.ts";
import { backUp, written } from "./written-partition.ts";

setDefaultTimeout(30_000);

const keptBy = ({ setAside, unconfirmed }: BrokerNode) => ({
  setAside: setAside.join(""),
  unconfirmed: unconfirmed.join(""),
});

/** Node 5 has crashed, and alone has the letters of `lost`: nodes 3 and 4 have gone on with "x". */
async function goneOnWithout(lost: string) {
  const whole = await written([5, 4, 3]);
  const { cluster, write } = whole;
  const [, , lagging, restored, holder] = cluster.nodes;
  const restore = backUp(restored);
  lagging.crash();
  await cluster.world.run(5_000);
  for (const value of lost) await write(value);
  restore();
  // Nobody is left to warn it.
  for (const node of cluster.living) node.crash();
  await cluster.until(Promise.all(cluster.nodes.slice(0, 4).map((node) => node.start())));
  await cluster.world.run(20_000);
  await write("x");
  const { controller } = cluster.node(1).broker;
  const [replica] = controller.state.topic("t")!.assignments[0];
  const hasLeft = () => isGone(controller.state, whole.logId, replica);
  const moveTo = async (to: readonly number[]): Promise<void> => {
    await move(cluster, 1, to);
    await cluster.eventually("its removal", hasLeft);
  };
  return { ...whole, moveTo, holder, replica, hasLeft };
}

describe("a replica that was moved away while its node was down", () => {
  test.each([
    ["bcd", { setAside: "bcd", unconfirmed: "" }],
    ["bcdefghijklmnopqrst", { setAside: "bcdefghijklmnopqrst", unconfirmed: "" }],
    ["b", { setAside: "", unconfirmed: "b" }],
    ["", { setAside: "", unconfirmed: "" }],
  ])("keeps what the others lack: '%s'", async (lost, kept) => {
    const { cluster, logId, moveTo, start, holder } = await goneOnWithout(lost);
    await moveTo([4, 3, 2]);
    await start(holder);
    await cluster.eventually("its end", () => holder.host.stored(logId) === null);
    expect(keptBy(holder)).toEqual(kept);
  });

  test("keeps it before its successor begins", async () => {
    const { cluster, logId, start, holder, replica, hasLeft } = await goneOnWithout("bcd");
    const { controller } = cluster.node(1).broker;
    must(
      await cluster.until(
        controller.submit({ kind: "replaceReplica", ...placeOf(logId)!, replica }),
      ),
    );
    await cluster.eventually("its removal", hasLeft);
    await start(holder);
    expect(keptBy(holder).setAside).toBe("bcd");
    expect(holder.host.stored(logId)).toMatchObject({ nextOffset: 2 });
  });

  test("makes way soon after a split has healed, where its successor is one of two voters", async () => {
    const { cluster, logId, moveTo, start } = await written([4, 5]);
    const restored = cluster.node(5);
    const [restore, former] = [backUp(restored), restored.host.incarnationOf(logId)];
    for (const other of [3, 5]) {
      await moveTo([4, other]);
      await cluster.world.run(5_000);
    }
    restore();
    cluster.network.cut(4, 5);
    await start(restored);
    await cluster.world.run(16_000);
    expect(restored.host.incarnationOf(logId)).toBe(former);
    cluster.network.heal();
    must(await cluster.until(cluster.append(1, "t", ["b"], { timeoutMs: 5_000 })));
  });

  test("stays until the others answer", async () => {
    const { cluster, logId, moveTo, start, holder } = await goneOnWithout("bcd");
    await moveTo([4]);
    cluster.node(4).crash();
    await start(holder);
    await cluster.world.run(20_000);
    expect(holder.host.stored(logId)).not.toBeNull();
    await start(cluster.node(4));
    await cluster.eventually("its end", () => holder.host.stored(logId) === null);
    expect(keptBy(holder).setAside).toBe("bcd");
  });

  test("sets nothing aside that the others have deleted, and waits for no minority", async () => {
    const { cluster, logId, write, moveTo, start } = await written([5, 4, 3]);
    const drained = cluster.node(5);
    await cluster.until(drained.journal.sync());
    drained.crash();
    await moveTo([4, 3, 2]);
    for (const value of "bc") await write(value);
    must(await cluster.until(cluster.broker(4).records.deleteRecords("t", 0, 3)));
    await write("d");
    cluster.node(4).crash();
    await start(drained);
    await cluster.eventually("its end", () => drained.host.stored(logId) === null);
    expect(keptBy(drained)).toEqual({ setAside: "", unconfirmed: "" });
  });

  test("is deleted where the others run an older program", async () => {
    const { cluster, logId, moveTo, start, holder } = await goneOnWithout("");
    await moveTo([4]);
    cluster.network.cut(4, 5);
    await start(holder);
    const { calls } = holder;
    const call = calls.call.bind(calls);
    calls.call = (request) =>
      request.verb === "log-terms"
        ? Promise.reject(new Fault("invalid_request", "unknown verb"))
        : call(request);
    await cluster.world.run(40_000);
    // In this level all know the verb: they are starting, again and again.
    expect(holder.host.stored(logId)).not.toBeNull();
    holder.host.levels.follow({ level: 3, version: "0.2.0" });
    await cluster.world.run(15_000);
    // One refusal may come from a node that is starting.
    expect(holder.host.stored(logId)).not.toBeNull();
    await cluster.world.run(15_000);
    expect(holder.host.stored(logId)).toBeNull();
  });
});

describe("a last write whose commit is not on the disk", () => {
  test.each(["an append", "a snapshot"])("is copied before %s replaces it", async (how) => {
    const { cluster, logId, write, start, holder } = await goneOnWithout("b");
    if (how === "a snapshot")
      must(await cluster.until(cluster.broker(4).records.deleteRecords("t", 0, 2)));
    await start(holder);
    await write("y");
    expect(keptBy(holder)).toEqual({ setAside: "", unconfirmed: "b" });
    expect(holder.host.replica(logId)).toMatchObject({ damaged: false, nextOffset: 3 });
    expect([holder.said, holder.broker.warnings()]).toEqual([[], []]);
  });

  test("is not copied where the others have it", async () => {
    const { write, start, holder } = await goneOnWithout("");
    await start(holder);
    await write("y");
    expect(keptBy(holder)).toEqual({ setAside: "", unconfirmed: "" });
  });
});

async function deposed() {
  const { cluster, logId } = await written([5, 4, 3]);
  const leader = cluster.leaderOf("t")!;
  cluster.network.isolate(leader.nodeId);
  await cluster.until(cluster.append(leader.nodeId, "t", ["b"], { timeoutMs: 5_000 }));
  must(await cluster.until(cluster.append(1, "t", ["x", "y"])));
  const expectToFollowIn = async (ms: number): Promise<void> => {
    cluster.network.heal();
    await cluster.world.run(ms);
    expect(leader.host.replica(logId)).toMatchObject({ damaged: false, highWatermark: 3 });
  };
  return { cluster, logId, leader, expectToFollowIn };
}

describe("a deposed leader with a record that nobody else has", () => {
  test("follows within a second, with no further write", async () => {
    const { leader, expectToFollowIn } = await deposed();
    await expectToFollowIn(1_000);
    expect([leader.unconfirmed, leader.said]).toEqual([["b"], []]);
  });

  test("does not wait for room, and says so", async () => {
    const { leader, expectToFollowIn } = await deposed();
    spyOn(leader.unconfirmed, "push").mockImplementation(() => {
      throw new Error("ENOSPC");
    });
    await expectToFollowIn(1_000);
    expect(leader.said).toEqual(["Error: ENOSPC"]);
  });

  test("gives up a read that hangs, and says so", async () => {
    const { leader, expectToFollowIn } = await deposed();
    spyOn(leader.journal, "read").mockReturnValueOnce(new Promise(() => undefined));
    await expectToFollowIn(6_000);
    expect(leader.said.join()).toContain("took more than");
  });

  test("copies eight tails at a time", async () => {
    const { cluster, logId, leader } = await deposed();
    const read = spyOn(leader.journal, "read").mockReturnValue(new Promise(() => undefined));
    const log = leader.host.stored(logId)!;
    for (let n = 0; n < 20; n += 1) void leader.host.keepUnconfirmed({ ...log }, log.lastIndex);
    await cluster.world.run(100);
    expect(read).toHaveBeenCalledTimes(8);
  });
});

/** The folder of node 5 ends with the promotion of node 4, which has "b" behind it. Both are down, and nobody can warn. */
async function restoredAtPromotion(commit: "heard" | "missed") {
  const whole = await written([5]);
  const { cluster, logId, start } = whole;
  const [learner, voter] = [cluster.node(4), cluster.node(5)];
  const leader = voter.host.replica(logId)!;
  const enqueue = voter.journal.enqueue.bind(voter.journal);
  let isPromoting = false;
  // From the promotion on its writes reach the disk, but it does not hear so.
  voter.journal.enqueue = (write) => {
    const done = enqueue(write);
    if (write.replica !== leader.number) return done;
    const isChange = write.entries?.some(({ kind }) => kind === entryKinds.config) === true;
    isPromoting ||= isChange && leader.members.learners.length > 0;
    return isPromoting ? new Promise(() => undefined) : done;
  };
  await move(cluster, 1, [5, 4]);
  await cluster.eventually("the promotion", () => isPromoting);
  await cluster.world.run(50);
  const restore = backUp(voter);
  cluster.append(5, "t", ["b"]).catch(() => undefined);
  await cluster.world.run(50);
  if (commit === "missed") cluster.network.cut(4, 5);
  voter.crash();
  await start(voter);
  expect(voter.host.replica(logId)).toMatchObject({ highWatermark: 2 });
  restore();
  for (const node of cluster.living) node.crash();
  cluster.network.heal();
  await cluster.until(Promise.all(cluster.nodes.slice(0, 3).map((node) => node.start())));
  return { ...whole, learner, voter };
}

describe("a record that a sole voter has committed behind an inherited promotion", () => {
  test("is copied by a learner that was down, and has missed the commit", async () => {
    const { write, start, learner, voter } = await restoredAtPromotion("missed");
    await start(voter);
    await start(learner);
    await write("x");
    expect(keptBy(learner)).toEqual({ setAside: "", unconfirmed: "b" });
  });

  test("is not taken for another that the restored voter commits in its place", async () => {
    const { cluster, start, learner, voter } = await restoredAtPromotion("heard");
    await start(voter);
    await cluster.until(cluster.append(1, "t", ["w"], { timeoutMs: 3_000 }));
    await start(learner);
    await cluster.until(cluster.append(1, "t", ["x"], { timeoutMs: 30_000 }));
    // The one that has drawn the lower term steps aside.
    expect([learner.setAside, voter.setAside]).toBeOneOf([
      [["b"], []],
      [[], ["w"]],
    ]);
  });

  test("leaves `cluster recover` as a way out when the two have parted", async () => {
    const { cluster, start, expectRecovery, learner, voter } = await restoredAtPromotion("heard");
    await start(voter);
    await cluster.until(cluster.append(1, "t", ["w"], { timeoutMs: 3_000 }));
    await start(learner);
    await cluster.until(cluster.append(1, "t", ["x"], { timeoutMs: 30_000 }));
    const [kept, lost] = learner.setAside.length > 0 ? "wb" : "bw";
    await expectRecovery(["a", kept]);
    const { controller } = cluster.node(1).broker;
    await cluster.eventually("two voters", () => controller.state.unsettled === 0);
    expect([...learner.setAside, ...voter.setAside]).toEqual([lost]);
  });

  test("stays in the log if the learner can tell of the forgotten term", async () => {
    const { cluster, write, start, learner, voter } = await restoredAtPromotion("heard");
    await start(learner, voter);
    await write("x");
    expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a", "b", "x"]);
  });
});

test.each([
  ["the planner's repair", null],
  ["a move away from both", [2, 3]],
  ["a move that only adds a replica", [5, 4, 3]],
  ["a move from both to three others", [1, 2, 3]],
  ["a move from the other to two more", [4, 2, 3]],
])("the last of two holders is not given up unasked amid %s", async (_, to) => {
  const { cluster } = await written([5, 4]);
  const { broker } = cluster.node(1);
  for (const nodeId of [5, 4]) cluster.node(nodeId).crash();
  await cluster.world.run(10_000);
  if (to !== null) await move(cluster, 1, to);
  must(await cluster.until(broker.cluster.removeNode(5, { force: true })));
  await cluster.world.run(20_000);
  expect(await newDisk(cluster, 4)).toMatchObject(lastHolder);
});

test("the last of two holders is not given up unasked when the other has a new disk", async () => {
  const { cluster } = await written([5, 4]);
  for (const nodeId of [5, 4]) cluster.node(nodeId).crash();
  await cluster.world.run(10_000);
  must(await newDisk(cluster, 5));
  expect(await newDisk(cluster, 4)).toMatchObject(lastHolder);
  expect(await cluster.until(cluster.broker(1).cluster.removeNode(4))).toMatchObject(lastHolder);
});

test("a refused removal tells of a move that may show other copies, and only then", async () => {
  for (const nodes of [[5, 4], [4]]) {
    const { cluster } = await written(nodes);
    for (const nodeId of [5, 4]) cluster.node(nodeId).crash();
    await cluster.world.run(10_000);
    must(await newDisk(cluster, 5));
    const refusal = await cluster.until(cluster.broker(1).cluster.removeNode(4));
    expect(refusal).toMatchObject(lastHolder);
    expect(JSON.stringify(refusal).includes("try again in a minute")).toBe(nodes.length > 1);
  }
});

test("the oldest holder is replaced unasked once the loss of another is repaired", async () => {
  const { cluster } = await written([5, 4, 3]);
  cluster.node(5).crash();
  must(await cluster.until(cluster.broker(1).cluster.removeNode(5, { force: true })));
  await cluster.world.run(30_000);
  cluster.node(4).crash();
  await cluster.world.run(10_000);
  expect(await newDisk(cluster, 4)).toMatchObject({ nodeId: 4 });
});

async function renewed(nodes: readonly number[]) {
  const { cluster } = await written(nodes);
  const { world } = cluster;
  for (const nodeId of [4, 5]) cluster.node(nodeId).crash();
  await world.run(6_000);
  must(await cluster.until(cluster.broker(1).cluster.removeNode(4, { force: true })));
  const began = world.monotonic();
  const asked = askMembers(
    { world, urls: [], log: { level: "info", write: () => undefined } },
    [{ host: "memory", port: 1 }],
    () => askAt(cluster, 5, { renews: 5, holds: true }),
  );
  const outcome = await cluster.until(
    asked.catch((fault: unknown) => fault),
    60_000,
  );
  return { cluster, outcome, gaveUp: world.monotonic() - began > joinPatienceMs };
}

describe("a damaged folder, just after another node was removed", () => {
  test("is taken in when the repair has ended", async () => {
    const { cluster, outcome } = await renewed([5, 4, 3, 2, 1]);
    expect(outcome).toMatchObject({ ok: true, nodeId: 5 });
    expect(await cluster.until(cluster.read(1, "t"))).toEqual(["a"]);
  });

  test.each([
    ["in the end where the repair needs it", [5, 4], true],
    ["at once where nothing moves", [5], false],
  ])("is refused %s", async (_, nodes, gaveUp) => {
    const message = expect.stringContaining("t-0 is nowhere else");
    const outcome = { code: "policy_violation", message };
    expect(await renewed(nodes)).toMatchObject({ outcome, gaveUp });
  });
});

test("a new disk is taken in though a topic is deleted while its replicas are replaced", async () => {
  const { cluster } = await written([5, 4, 3]);
  cluster.node(5).crash();
  await cluster.world.run(5_000);
  const { controller } = cluster.node(1).broker;
  const submit = controller.submit.bind(controller);
  spyOn(controller, "submit").mockImplementation(async (command) => {
    if (command.kind === "replaceReplica")
      await submit({ kind: "deleteTopic", topicId: command.topicId });
    return await submit(command);
  });
  expect(await newDisk(cluster, 5)).toMatchObject({ ok: true, nodeId: 5 });
  expect(controller.state.topic("t")).toBeNull();
});

const lastHolder = { detail: expect.stringContaining("nobody else has t-0") };

/** An empty folder asks at the node's address. */
function newDisk(cluster: BrokerCluster, nodeId: number) {
  return cluster.until(askAt(cluster, nodeId));
}

function askAt(cluster: BrokerCluster, nodeId: number, more: Partial<JoinRequest> = {}) {
  const node = { version: "0.1.0", levels: thisProgram.levels, region: null, machine: null };
  const request = { requestId: `disk-${nodeId}`, peer: { host: "memory", port: nodeId }, ...node };
  return cluster.node(1).broker.join({ ...request, clusterId: null, ...more });
}
