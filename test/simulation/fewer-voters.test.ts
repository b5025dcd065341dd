// How many voters a partition has while a move goes back, and what a restore does to two. Whole nodes in virtual time.

import { expect, spyOn, test } from "bun:test";

import { logIdOf } from "../../src/cluster/initial-members.ts";
import { idsOf } from "../../src/cluster/layout.ts";
import { sameSet, succeeds } from "../../src/cluster/topic-state.ts";
import { raftIdOf } from "../../src/consensus/identity.ts";
import { HostedReplica } from "../../src/consensus/hosted-replica.ts";
import { NodeHeartbeats } from "../../src/consensus/liveness/node-heartbeats.ts";
import type { MemberProgress } from "../../src/consensus/replica.ts";
import { packetKinds } from "../../src/consensus/wire/packet-kinds.ts";
import { granted, refuse } from "../../src/errors.ts";
import { batchOf } from "../broker/batches.ts";
import { afterChanges } from "./controller/cancelled-move.ts";
import { Clients, placesAt } from "./controller/clients.ts";
import { Ledger } from "./controller/ledger.ts";
import { heal } from "./controller/operator.ts";
import { Site } from "./controller/site.ts";
import { demand } from "./controller/upkeep.ts";

/** Four nodes, and a partition that takes some seconds to copy. */
function formed(site: Site, replicas: number[]) {
  const ledger = new Ledger(site);
  const scene = { site, ledger, clients: new Clients(site, ledger) };
  const settings = { "cluster.move.bytes.per.second": "1000000" };
  site.configure = (node) => ({ ...node, settings });
  while (site.machines.length < 4) {
    const machine = site.add();
    demand(site, "it joins", () => machine.broker !== null);
  }
  site.run(1_500);
  const broker = () => site.brokers[0];
  site.await(broker().topics.create({ name: "t", replicas: [replicas.slice(0, 2)] }));
  const place = placesAt(broker()).find(({ topic }) => topic === "t")!;
  for (let n = 0; n < 6; n += 1) {
    const appends = [{ ...place, batch: batchOf(String(n).padEnd(500_000)) }];
    site.await(
      broker().records.produce({ acks: "all", timeoutMs: 4_000, trusted: false, appends }),
    );
  }
  const check = () => heal(scene, { mayRecover: false });
  const move = (nodes: number[] | null) =>
    granted(site.await(broker().cluster.reassign([{ ...place, nodes }]))![0]);
  move(replicas);
  check();
  // What is still in memory is not throttled.
  for (const machine of site.machines) machine.kill();
  check();
  const settle = () => demand(site, "it ends", () => broker().controller.state.unsettled === 0);
  const assigned = () => broker().controller.state.topic("t")!.assignments[0];
  /** Each set of voters from now on, as "124". */
  const watch = () => {
    const first = assigned();
    const seen = new Set([
      idsOf(first)
        .toSorted((a, b) => a - b)
        .join(""),
    ]);
    const end = afterChanges(logIdOf(place), ({ voters }) => {
      seen.add(
        idsOf(voters)
          .toSorted((a, b) => a - b)
          .join(""),
      );
    });
    /** The move has ended with the replicas from before, and no others have ever voted. */
    const expectUntouched = () => {
      settle();
      expect(seen.size).toBe(1);
      expect(sameSet(assigned(), first)).toBe(true);
      check();
    };
    return { seen, expectUntouched, ...end };
  };
  return { scene, place, broker, check, move, settle, assigned, watch };
}

test.each([
  ["a follower", [1, 2, 3], [1, 2, 4]],
  ["the leader", [3, 1, 2], [1, 2, 4]],
  ["one of two", [1, 2], [1, 4]],
  ["both of two", [1, 2], [3, 4]],
])(
  "a cancelled move of %s leaves the voters as they were",
  (_, before, away) => {
    using site = new Site(1);
    const { move, watch } = formed(site, before);
    using voters = watch();
    move(away);
    site.run(500);
    move(null);
    voters.expectUntouched();
  },
  60_000,
);

test("so does a cancel before the copy has begun", () => {
  using site = new Site(1);
  const { move, watch } = formed(site, [1, 2, 3]);
  using voters = watch();
  const refusal = refuse("not_leader_or_follower", "Not now");
  const idle = spyOn(HostedReplica.prototype, "changeMembers").mockResolvedValue(refusal);
  move([1, 2, 4]);
  move(null);
  idle.mockRestore();
  voters.expectUntouched();
}, 60_000);

test.each(["before", "after"])(
  "so does a cancel if the move's target dies %s it",
  (when) => {
    using site = new Site(1);
    const { move, watch } = formed(site, [1, 2, 3]);
    using voters = watch();
    move([1, 2, 4]);
    site.run(300);
    if (when === "after") move(null);
    site.machines[3].kill();
    site.run(2_000);
    if (when === "before") move(null);
    voters.expectUntouched();
  },
  60_000,
);

test("so does a cancel if the move's target runs and never catches up", () => {
  using site = new Site(1);
  const { move, assigned, watch } = formed(site, [1, 2, 3]);
  const receive = Reflect.get(HostedReplica.prototype, "receive");
  using voters = watch();
  move([1, 2, 4]);
  const deaf = raftIdOf(assigned()[2]);
  using _ = spyOn(HostedReplica.prototype, "receive").mockImplementation(function (
    this: HostedReplica,
    message,
  ) {
    if (message.from !== deaf) receive.call(this, message);
  });
  site.run(35_000);
  move(null);
  voters.expectUntouched();
}, 60_000);

test("so does a cancel if the disk of the move's target is full", () => {
  using site = new Site(1);
  const { broker, move, settle, watch } = formed(site, [1, 2, 3]);
  using voters = watch();
  site.machines[3].leaveRoom(1_000_000);
  move([1, 2, 4]);
  site.run(10_000);
  expect(site.await(broker().cluster.reassignments())).toMatchObject([
    { adding: [4], removing: [3] },
  ]);
  move(null);
  settle();
  expect(site.await(broker().cluster.reassignments())).toEqual([]);
  site.machines[3].leaveRoom(Infinity);
  voters.expectUntouched();
}, 60_000);

test("so does the planner, which turns a move around whose target is outside placement.only by now", () => {
  using site = new Site(1);
  site.hasRegions = true;
  const { place, broker, move, assigned, watch } = formed(site, [2, 3]);
  using voters = watch();
  move([2, 4]);
  site.run(500);
  const changes = { "placement.only": `${site.machines[1].region},${site.machines[2].region}` };
  granted(
    site.await(
      broker().controller.submit({ kind: "alterConfigs", topicId: place.topicId, changes }),
    )!,
  );
  demand(site, "it turns around", () => !idsOf(assigned()).includes(4));
  voters.expectUntouched();
}, 60_000);

/** Moves from 1, 2, 3 to 1, 2, 4, and back just before or after the leader's request to release node 3's replica. */
function cancelAtRelease(site: Site, whole: ReturnType<typeof formed>, when: "before" | "after") {
  const { place, broker, move } = whole;
  const cancel = () => broker().cluster.reassign([{ ...place, nodes: [1, 2, 3] }]);
  let isCancelled = false;
  const spies = site.brokers.map(({ controller }) => {
    const submit = controller.submit.bind(controller);
    return spyOn(controller, "submit").mockImplementation(async (command) => {
      if (command.kind !== "releaseReplicas" || isCancelled) return await submit(command);
      if (when === "before") await cancel();
      const applied = await submit(command);
      if (when === "after") await cancel();
      isCancelled = true;
      return applied;
    });
  });
  move([1, 2, 4]);
  demand(site, "it is cancelled", () => isCancelled);
  for (const spy of spies) spy.mockRestore();
}

test("so does a cancel that overtakes the leader's request to end the move", () => {
  using site = new Site(1);
  const whole = formed(site, [1, 2, 3]);
  using voters = whole.watch();
  cancelAtRelease(site, whole, "before");
  voters.expectUntouched();
}, 60_000);

test("a cancel right after that request is a new move, in which the finished copy votes", () => {
  using site = new Site(1);
  const whole = formed(site, [1, 2, 3]);
  const [, , released] = whole.assigned();
  using voters = whole.watch();
  cancelAtRelease(site, whole, "after");
  whole.settle();
  expect([...voters.seen]).toEqual(["123", "124"]);
  expect(idsOf(whole.assigned())).toEqual([1, 2, 3]);
  expect(whole.assigned()).not.toContainEqual(released);
  whole.check();
}, 60_000);

/** The move to node 4 is cancelled right after the release, whose answer is lost. */
function cancelUnanswered(site: Site, whole: ReturnType<typeof formed>, then = (): void => {}) {
  const { controller } = site.brokers[0];
  const submit = controller.submit.bind(controller);
  const nodes = idsOf(whole.assigned());
  const expected = [...nodes.slice(0, -1), 4];
  const lost = spyOn(controller, "submit").mockImplementation(async (command) => {
    const applied = await submit(command);
    if (command.kind !== "releaseReplicas") return applied;
    lost.mockRestore();
    const changes = [{ partition: 0, nodes, expected }];
    await submit({ kind: "assignReplicas", topicId: whole.place.topicId, changes });
    site.time.after(0, then);
    return refuse("node_unreachable", "Lost");
  });
  whole.move(expected);
}

test.each([
  ["its leader never hears of that", [1, 2, 3], null, ["123", "124"]],
  ["its leader dies", [1, 2, 3], 1, ["123", "124"]],
  ["its target dies", [1, 2, 3], 4, ["123", "124"]],
  ["the leader of two dies", [1, 2], 1, ["12", "14"]],
])(
  "a move that is cancelled after the release has no fewer voters, though %s",
  (_, nodes, dead, seen) => {
    using site = new Site(1);
    const whole = formed(site, nodes);
    const released = whole.assigned().at(-1)!;
    using voters = whole.watch();
    cancelUnanswered(site, whole, () => void (dead !== null && site.machines[dead - 1].kill()));
    demand(
      site,
      "it is cancelled",
      () =>
        whole.assigned().at(-1)!.incarnation > released.incarnation &&
        whole.assigned().at(-1)!.nodeId === released.nodeId,
    );
    site.run(10_000);
    if (nodes.length === 3)
      expect(site.await(whole.scene.clients.write(whole.broker(), whole.place))).toHaveProperty(
        "offset",
      );
    whole.check();
    whole.settle();
    expect([...voters.seen]).toEqual(seen);
    expect(idsOf(whole.assigned())).toEqual(nodes);
  },
  60_000,
);

/** Cancelled after the release, while the copy on node 4 stays five seconds behind. */
function cancelBesideSlowCopy(site: Site, whole: ReturnType<typeof formed>) {
  const released = whole.assigned().at(-1)!;
  const isCancelled = () => succeeds(whole.assigned().at(-1)!, released);
  const progress = Reflect.get(HostedReplica.prototype, "progress");
  const slow = spyOn(HostedReplica.prototype, "progress").mockImplementation(function (
    this: HostedReplica,
  ) {
    const lags = (one: MemberProgress) =>
      this.logId === logIdOf(whole.place) && one.identity.nodeId === 4 && isCancelled();
    return progress.call(this).map((one) => (lags(one) ? { ...one, behindMs: 5_000 } : one));
  });
  cancelUnanswered(site, whole);
  demand(site, "it is cancelled", isCancelled);
  return slow;
}

test("such a cancel ends though the finished copy never catches up again", () => {
  using site = new Site(1);
  const whole = formed(site, [1, 2, 3]);
  using _ = cancelBesideSlowCopy(site, whole);
  site.run(45_000);
  expect(site.await(whole.broker().cluster.reassignments())).toEqual([]);
  whole.check();
}, 60_000);

test("it is listed with what comes and goes, and cancelling it keeps the nodes that vote", () => {
  using site = new Site(1);
  const whole = formed(site, [1, 2, 3]);
  using _ = cancelBesideSlowCopy(site, whole);
  expect(site.await(whole.broker().cluster.reassignments())).toMatchObject([
    { adding: [3], removing: [4] },
  ]);
  whole.move(null);
  expect(idsOf(whole.assigned())).toEqual([1, 2, 3]);
}, 60_000);

test("a replica that is found damaged while it is leaving is not taken back", () => {
  using site = new Site(1);
  const { broker, check, move, settle, assigned } = formed(site, [1, 2, 3]);
  const [, , leaving] = assigned();
  move([1, 2, 4]);
  site.machines[3].kill();
  const progress = Reflect.get(HostedReplica.prototype, "progress");
  const damage = spyOn(HostedReplica.prototype, "progress").mockImplementation(function (
    this: HostedReplica,
  ) {
    const isOfTopic = this.logId.startsWith(broker().controller.state.topic("t")!.topicId);
    return progress
      .call(this)
      .map((one) => ({ ...one, damaged: isOfTopic && one.identity.nodeId === 3 }));
  });
  site.run(16_000);
  damage.mockRestore();
  move(null);
  expect(assigned()).not.toContainEqual(leaving);
  settle();
  check();
}, 60_000);

test("a replica gets its successor though the reports that it has left were lost", () => {
  using site = new Site(1);
  const { place, broker, check, settle } = formed(site, [1, 2, 3]);
  const { controller } = broker();
  const submit = controller.submit.bind(controller);
  const losses = site.brokers.map((one) =>
    spyOn(one.controller, "submit").mockResolvedValue(refuse("node_unreachable", "Lost")),
  );
  const replica = controller.state.topic("t")!.assignments[0][2];
  site.await(submit({ kind: "replaceReplica", topicId: place.topicId, partition: 0, replica }));
  site.run(3_000);
  for (const loss of losses) loss.mockRestore();
  settle();
  check();
}, 60_000);

/** Node 3 is one of two voters, a third is being added, and its folder comes back from when the voters were `copiedOn`. */
function restoredInMove(site: Site, copiedOn: number[], meanwhile?: () => void) {
  const whole = formed(site, copiedOn);
  const { scene, place, broker, move, settle } = whole;
  const restored = site.machines[2];
  restored.backUp();
  const copy = restored.copies.at(-1)!;
  move([1, 2, 3]);
  settle();
  move([1, 3]);
  settle();
  expect(site.await(scene.clients.write(broker(), place))).toHaveProperty("offset");
  site.run(1_000);
  move([1, 3, 4]);
  site.run(500);
  restored.replaceFolder(copy);
  meanwhile?.();
  restored.start();
  site.run(10_000);
  return whole;
}

test("one of two voters that is restored during a move goes on, if it was one of two in the copy", () => {
  using site = new Site(1);
  restoredInMove(site, [1, 3]).check();
}, 60_000);

test("if it was one of three, the status shows no leader until all other replicas have answered", () => {
  using site = new Site(1);
  const { check } = restoredInMove(site, [1, 2, 3], () => site.machines[3].kill());
  expect(leadersByStatus(site)).toEqual([null, null, null]);
  site.machines[3].start();
  site.run(10_000);
  check();
}, 60_000);

test("nor does it show one that has stepped down, through a follower that has not heard of that", () => {
  using site = new Site(1);
  const { place } = formed(site, [1, 2, 3, 4]);
  const [first, second] = site.brokers;
  const leaderAt = ({ cluster }: typeof first) => cluster.leaderIdOf(place.topic, 0);
  // Heartbeats would soon correct the follower, but the answers to its questions are lost.
  const onPacket = Reflect.get(NodeHeartbeats.prototype, "onPacket");
  using _ = spyOn(NodeHeartbeats.prototype, "onPacket").mockImplementation(function (
    this: NodeHeartbeats,
    packet,
  ) {
    return packet.head[0] === packetKinds.page || onPacket.call(this, packet);
  });
  for (const machine of site.machines.slice(2)) machine.kill();
  site.time.runUntil(() => leaderAt(first) !== 1, 30_000);
  expect([leaderAt(first), leaderAt(second)]).toEqual([null, 1]);
  const { partitions } = granted(site.await(second.cluster.status({ topic: "t" }))!);
  expect(partitions[0].leader).toBeNull();
}, 60_000);

test("a partition that only sleeps is led by the status of a node that remembers its last leader", () => {
  using site = new Site(1);
  formed(site, [2]);
  site.machines[1].kill();
  site.machines[1].start();
  site.run(3_000);
  expect(leadersByStatus(site)).toEqual([2, 2, 2, 2]);
}, 60_000);

/** What `cluster status` says of the partition, through each node. */
function leadersByStatus(site: Site): readonly (number | null)[] {
  return site.brokers.map(
    ({ cluster }) => granted(site.await(cluster.status({ topic: "t" }))!).partitions[0].leader,
  );
}
